//! Runs a node in this process for `node`, `join`, `relay` and `host`: its start, the report that
//! it is ready, and its stop.

pub(crate) mod admission;
mod arrival;
pub(crate) mod founding;
pub(crate) mod metrics;
pub(crate) mod stop_wait;
pub(crate) mod validators;

use std::pin::pin;
use std::time::Duration;

use bitcraps_api::TrustView;
use bitcraps_api::gateway::Routes;
use bitcraps_host::config::Settings;
use bitcraps_host::launch::redeem::Claim;
use bitcraps_host::net::tcp::Limits;
use bitcraps_host::net::via::Via;
use bitcraps_host::{Exit, Handle};
use bitcraps_protocol::node::Abstention;
use bitcraps_store::Identity;
use bitcraps_store::data_dir::DataDir;
use bitcraps_store::rescue::{Start, clear_acceptance};
use bitcraps_store::role::Role;
use bitcraps_tokio_node::backup::target;
use bitcraps_tokio_node::runtime::Running;
use bitcraps_tokio_node::web::fingerprint;
use serde::Serialize;
use tokio::time::timeout;

use self::arrival::Arrival;
use super::exit::Stopped;
use super::keys;
use super::output::names::short;
use super::output::{Output, abstention, aside, quantity};
use super::restore::{advice, backup_wait};
use super::sys::{Signals, supervisor};

/// How long startup waits for the ticket's chips before reporting ready.
const REDEEM_TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Serialize)]
struct Ready {
    ready: bool,
    address: String,
    network: String,
    name: String,
    listen: Option<String>,
    bluetooth: bool,
    api: Option<String>,
    /// The address for health checks and metrics, if any.
    #[serde(skip_serializing_if = "Option::is_none")]
    monitor: Option<String>,
    /// The URL of the web page, if it is served, and the hash of its files.
    #[serde(skip_serializing_if = "Option::is_none")]
    web: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    web_hash: Option<String>,
    data_dir: String,
    /// Absent until the node has reached its ticket's epoch.
    #[serde(skip_serializing_if = "Option::is_none")]
    trust: Option<TrustView>,
}

/// Stores a ticket's gateways and nodes for this and later starts.
pub(crate) fn accept_routes(data_dir: &DataDir, routes: &Routes) -> anyhow::Result<()> {
    Via::accept(&routes.gateways, data_dir)?;
    // A dial tries a key at every gateway.
    for peer in routes.iroh_endpoints().filter(|it| Some(&it.gateway) == routes.gateways.first()) {
        data_dir.remember_peer(&peer.to_string())?;
    }
    Ok(())
}

/// Runs the node until it receives a signal or halts.
pub(crate) async fn serve(
    config: Settings,
    accept_lost_journal: bool,
    name: Option<String>,
    output: Output,
    on_start: impl FnOnce(&Running),
) -> anyhow::Result<()> {
    let work = async |running: &Running| {
        on_start(running);
        play(running, name, output).await
    };
    let start = Start { hosts: false, accepts_loss: accept_lost_journal };
    let prepare = |identity: &Identity| advice::start(&config, &identity.keypair, start, None);
    serve_with(config.clone(), accept_lost_journal, false, output, prepare, work, async |_| {})
        .await
}

/// Calls `prepare` with the identity, then runs the node until `work` ends, a signal arrives or the
/// node halts. Before a deliberate stop, `warn` can report its consequences. A game that
/// `is_practice` has no chips that would need a passphrase.
pub(crate) async fn serve_with(
    mut config: Settings,
    accept_lost_journal: bool,
    is_practice: bool,
    output: Output,
    prepare: impl FnOnce(&Identity) -> anyhow::Result<()>,
    work: impl AsyncFnOnce(&Running) -> anyhow::Result<()>,
    warn: impl AsyncFnOnce(&Running),
) -> anyhow::Result<()> {
    let mut signals = Signals::new()?;
    let data_dir = DataDir::new(&config.data_dir.value);
    // The launch checks this too, but only after `prepare` may have founded a network.
    target::check(&config)?;
    advice::check_move(&config)?;
    config.choose_port(&data_dir);
    let passphrase = keys::passphrase(&data_dir)?;
    let (identity, created) = keys::load_or_create(&data_dir, passphrase.as_ref())?;
    if created {
        let directory = data_dir.directory().display();
        output.words(&format!("created an identity in {directory}: {}", identity.address()))?;
    }
    if passphrase.is_none() && !is_practice {
        aside(
            "warning: the identity has no passphrase: anyone who can read its file can spend its \
             chips. Set one with: bitcraps key seal",
        );
    }
    if !config.light.value && Role::of(&data_dir) == Role::Light {
        aside("note: this was a light node; it now runs as a full node, and downloads the blocks");
    }
    backup_wait::at_start(&config, || prepare(&identity))??;
    Limits::reserve_files(&config);
    // Replaying a long journal takes minutes, and can be interrupted at any time.
    let mut running = tokio::select! {
        running = Running::launch(&config, passphrase, accept_lost_journal) => running?,
        () = signals.recv() => return Ok(output.words("stopping")?),
    };
    let played = tokio::select! {
        played = work(&running) => played,
        () = supervisor::watch(running.handle().clone()) => Ok(()),
        exit = running.ended() => Err(check_exit(exit, running.handle()).err().map_or_else(
            || anyhow::anyhow!("the node has stopped"), Into::into)),
        () = signals.recv() => Ok(()),
    };
    supervisor::notify_stopping();
    if played.is_ok() {
        let warnings = async { tokio::join!(warn(&running), validators::warn_if_needed(&running)) };
        stop_wait::warn(running.handle(), warnings).await;
    }
    let printed = output.words("stopping");
    let backups = running.take_backups();
    let has_accepted = running.voted_without_journal();
    let mut stopped = played.and(stop(running).await);
    // A node that has stopped cleanly has recorded the acceptance in its journal. This precedes
    // the backups, during which a supervisor may kill the process.
    if has_accepted && stopped.is_ok() {
        stopped = clear_acceptance(&data_dir).map_err(Into::into);
    }
    if let Some(backups) = backups {
        backup_wait::at_stop(backups).await;
    }
    // Report why the node stopped in preference to an output error.
    stopped?;
    Ok(printed?)
}

/// Says why a validator does not vote, if it does not.
pub(crate) fn warn_if_abstaining(running: &Running) {
    let status = running.handle().status();
    let reason = match running.handle().standing().abstention {
        None => return,
        Some(cause @ Abstention::JournalLost) => {
            abstention::lost_journal(cause.reason(), status.validators, status.height.0)
        }
        Some(cause) => cause.reason().into(),
    };
    aside(&format!("this validator is not voting: {reason}"));
}

/// Stops the node before a supervisor would kill it.
pub(crate) async fn stop(running: Running) -> anyhow::Result<()> {
    let handle = running.handle().clone();
    let exit = stop_wait::stop(running).await?;
    Ok(check_exit(exit, &handle)?)
}

/// Fails unless the node behind `handle` stopped on request.
pub(crate) fn check_exit(exit: Exit, handle: &Handle) -> Result<(), Stopped> {
    let cause = handle.halted().map(|halt| halt.cause.into());
    Stopped::check(exit).map_err(|stopped| stopped.because(cause))
}

/// Redeems the ticket's chips, reports ready, and then waits forever.
async fn play(running: &Running, name: Option<String>, output: Output) -> anyhow::Result<()> {
    let mut arrival = pin!(async {
        take_chips(running, output).await;
        Arrival::begin(running, name, output).await
    });
    let in_time = timeout(REDEEM_TIMEOUT, &mut arrival).await;
    let trust = print_ready(running, output)?;
    let arrival = match in_time {
        Ok(arrival) => arrival,
        Err(_) => {
            aside("the ticket's chips have not arrived yet; still trying");
            explain_missing_link(running);
            arrival.await
        }
    };
    let ((), never) = tokio::join!(arrival.finish(), validators::report(running, trust, output));
    match never {}
}

/// Says why a node on Bluetooth has no peer, if it has none.
fn explain_missing_link(running: &Running) {
    let handle = running.handle();
    let radio = handle.services().bluetooth().filter(|_| handle.status().peers.is_empty());
    let Some(radio) = radio else { return };
    aside(
        "no node of the game is connected. Move closer to the host; if its Bluetooth links are all \
         taken, a guest on Linux must be among them. For the nodes in range, run: bitcraps status",
    );
    radio.problems().iter().for_each(|problem| aside(&format!("warning: Bluetooth: {problem}")));
}

async fn take_chips(running: &Running, output: Output) {
    let printed = match running.redeem_ticket().await {
        Ok(Claim::Received(amount)) => {
            output.words(&format!("received {}", quantity(amount, "chip")))
        }
        Ok(Claim::ReceivedBefore(amount)) => output.words(&format!(
            "you have already received this ticket's {}",
            quantity(amount, "chip")
        )),
        Ok(Claim::TakenBefore) => {
            output.words("someone else has already redeemed this ticket's chips")
        }
        Ok(Claim::Gone) => output.words("this ticket's chips have already been redeemed"),
        Ok(_) => Ok(()),
        Err(error) => output.words(&format!("cannot redeem the ticket's chips: {error}")),
    };
    if let Err(error) = printed {
        tracing::debug!(%error, "cannot write to standard output");
    }
}

/// Reports that the node is ready, and returns the trust assumptions that it printed.
pub(crate) fn print_ready(running: &Running, output: Output) -> anyhow::Result<Option<TrustView>> {
    let status = running.handle().status();
    let ready = Ready {
        ready: true,
        address: running.address().to_string(),
        network: status.network.to_string(),
        name: status.name.clone(),
        listen: running.listens_on().map(|address| address.to_string()),
        bluetooth: running.is_on_bluetooth(),
        api: running.api_tcp_addr().map(|address| address.to_string()),
        monitor: running.monitor_addr().map(|address| address.to_string()),
        web: running.page_url().map(Into::into),
        web_hash: running.page_url().map(|_| fingerprint()),
        data_dir: running.data_dir().display().to_string(),
        trust: validators::trust(running),
    };
    warn_if_abstaining(running);
    if running.voted_without_journal() {
        aside(
            "WARNING: this validator will vote despite a lost journal (--accept-lost-journal). \
             If it contradicts an earlier vote, that is evidence against it",
        );
    }
    let role = match status.validator {
        Some(_) if status.validators == 1 => "the only validator".to_owned(),
        Some(index) => format!("validator {index} of {} (zero-based)", status.validators),
        None if status.light => "a light node".into(),
        None if status.relay.is_some() => "a relay".into(),
        None => "a player".into(),
    };
    output.answer(&ready, || {
        let listen = ready.listen.as_ref();
        let listen = listen.map_or(String::new(), |address| format!(", listening on {address}"));
        let bluetooth = if ready.bluetooth { ", on Bluetooth" } else { "" };
        let page = ready.web.as_ref().zip(ready.web_hash.as_ref());
        let page = page.map_or(String::new(), |(url, hash)| {
            format!("\nplay in a browser: {url} (SHA-256 of its files: {hash})")
        });
        let api = ready.api.as_ref().map_or(String::new(), |api| format!(", API on {api}"));
        let monitor = ready.monitor.as_ref();
        let monitor = monitor.map_or(String::new(), |address| format!(", health on {address}"));
        let trust = ready.trust.as_ref();
        let trust = trust.map_or(String::new(), |it| format!("\n{}", validators::sentences(it)));
        let id = short(&ready.network);
        // A relay has no genesis, and so does not know the name.
        let network = match ready.name.as_str() {
            "" => format!("network {id}"),
            name => format!("\"{name}\" ({id})"),
        };
        format!(
            "ready: {} on {network}, {role}{listen}{bluetooth}{api}{monitor}, data in {}{page}{trust}",
            short(&status.peer.to_string()),
            ready.data_dir
        )
    })?;
    Ok(ready.trust)
}
