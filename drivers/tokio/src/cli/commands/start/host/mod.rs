//! `host`: a game night in one command. It creates or resumes the network, runs the node, starts
//! the night, prints the group link, and then takes the host's commands from standard input.

mod console;

use std::cell::Cell;

use anyhow::bail;
use bitcraps_host::config::{DEFAULT_WEB, Settings, Source};
use bitcraps_protocol::chain::{Genesis, ValidatorCard};
use bitcraps_protocol::identity::ProofOfWork;
use bitcraps_protocol::keyring::NetworkKey;
use bitcraps_protocol::wire::Text;
use bitcraps_store::Identity;
use bitcraps_store::data_dir::DataDir;
use bitcraps_store::rescue::{ASK_FRIENDS, Privacy, Start, is_loss_accepted};
use bitcraps_tokio_node::runtime::Running;
use tokio::sync::watch;

use self::console::Console;
use crate::cli::args::Host;
use crate::cli::bot::humans::Humans;
use crate::cli::browser;
use crate::cli::environment::{entropy, now};
use crate::cli::exit::Usage;
use crate::cli::night::announce::{self, announce, practice};
use crate::cli::night::director::{Driver, Machine};
use crate::cli::night::start::{self, DEFAULT_NAME, HouseRules, Night, Rematch, SUPPLY};
use crate::cli::night::{backups, bots, fast_clock, halt, news, reach, stop};
use crate::cli::node::{self, validators};
use crate::cli::output::{aside, plain};
use crate::cli::restore::advice;
use crate::cli::session::Session;
use crate::cli::sys::SleepLock;

const SLEEP_PREVENTED: &str =
    "note: idle sleep is blocked during the game; keep a laptop's lid open";
const SLEEP_NOT_PREVENTED: &str =
    "warning: cannot prevent sleep; turn it off in this computer's power settings";

const PUBLIC: &str = "note: this game is public: anybody who can reach this computer can see its \
                      players, bets and chat, without the link";

/// Refuses options that cannot take effect with these settings, or in this data directory.
pub(crate) fn check_options(config: &Settings, host: &Host) -> Result<(), Usage> {
    let config = config.for_start();
    let data_dir = DataDir::new(&config.data_dir.value);
    if !data_dir.has_genesis() {
        host.check_new_name().map_err(Usage)?;
    }
    // The start reports keys that it cannot read.
    if host.public && data_dir.keys().is_ok_and(|stored| !stored.keys.is_empty()) {
        return Err(Usage(format!(
            "the game in {} is private, and stays so: omit --public, or choose another --data-dir \
             for a new game",
            data_dir.directory().display()
        )));
    }
    if host.bots > 0 && config.listen.value.is_none() {
        return Err(Usage(bots::NO_LISTENER.into()));
    }
    let is_page_off = config.web.value.is_none() && config.web.source != Source::Default;
    if host.open && (is_page_off || config.isolated.value) {
        let text = "--open needs the web page: omit it, or start with --web on and not isolated";
        return Err(Usage(text.into()));
    }
    Ok(())
}

pub(crate) async fn run(mut config: Settings, host: Host, session: &Session) -> anyhow::Result<()> {
    if config.light.value {
        bail!(Usage("a host needs a full node: turn the setting `light` off".into()));
    }
    if config.web.source == Source::Default {
        config.web.value = Some(DEFAULT_WEB.parse()?);
    }
    // At its first start, the directory is not yet a game's.
    config.backup_every.value = config.backup_interval(true);
    // Invalid options must not leave a new network behind.
    let rules = HouseRules::named(&host.house)?;
    let data_dir = DataDir::new(&config.data_dir.value);
    let name = network_name(&data_dir, &host)?;
    if !data_dir.has_genesis() {
        start::check_first(&host, &data_dir, rules.clone(), SUPPLY)?;
    }
    let is_practice = practice::applies(&host, &name, session.output);
    let has_started = watch::Sender::new(false);
    let prepare = |identity: &Identity| {
        let start = Start { hosts: true, accepts_loss: host.accept_lost_journal };
        let private = host.private.then_some(Privacy::Private);
        let declared = private.or(host.public.then_some(Privacy::Public));
        advice::start(&config, &identity.keypair, start, declared)?;
        if !data_dir.has_genesis() {
            create_network(&data_dir, identity, &name, !host.public)?;
        }
        backups::note_target(&config);
        Ok(())
    };
    let is_restored = is_loss_accepted(&data_dir);
    let machine = Machine::default();
    let work = async |running: &Running| {
        node::warn_if_abstaining(running);
        if is_restored {
            aside(ASK_FRIENDS);
        }
        let is_halted = watch::Sender::new(false);
        let is_new = Cell::new(false);
        let announce = async || announce(session, running, is_new.take(), !host.no_qr).await;
        let print_link = async || announce().await.map(drop);
        let console = Console {
            session,
            data_dir: &data_dir,
            print_link,
            has_started: has_started.subscribe(),
            is_halted: is_halted.subscribe(),
        };
        let night = async {
            let starting = running.handle().begin_night();
            let night = Night::start(running.handle(), &session.client, &host, &name, rules);
            let (night, sleep_lock) = tokio::join!(night, SleepLock::acquire());
            let night = night?;
            is_new.set(night.is_new);
            announce::replace_lost_link(session, running).await?;
            let humans = Humans::default();
            let requests = running.service().night().commands();
            let rematch = Rematch { host: &host, name: &name, rules: night.rules };
            let breaks_off = !config.breaks.value;
            let driver =
                Driver::start(running, &machine, &session.client, &humans, rematch, breaks_off)
                    .await?;
            drop(starting);
            let _bots = bots::start(running, &session.client, driver.bots(), &humans);
            let mut link = if is_practice { practice::announce(session).await? } else { None };
            if link.is_none() {
                link = announce().await?;
            }
            if let Some(link) = link.filter(|_| host.open) {
                browser::open_in_browser(&link);
            }
            // Before the QR code, it would scroll out of sight.
            if running.handle().status().private.is_none() {
                aside(PUBLIC);
            }
            if config.isolated.value {
                aside("warning: nobody can use this link until you restart without --isolated");
            }
            let stays_awake = sleep_lock.as_ref().is_some_and(SleepLock::is_effective);
            aside(if stays_awake { SLEEP_PREVENTED } else { SLEEP_NOT_PREVENTED });
            has_started.send_replace(true);
            running.back_up_game();
            let trust = validators::trust(running);
            tokio::select! {
                never = driver.run(requests) => match never {},
                ended = news::report(session, running.handle(), &humans) => ended,
                never = fast_clock::report(running.handle()) => match never {},
                never = announce::bluetooth::report(running, session.output) => match never {},
                never = reach::watch(running, session.output, print_link) => match never {},
                never = validators::report(running, trust, session.output) => match never {},
            }
        };
        tokio::select! {
            ended = night => ended,
            ended = halt::report(session, running.handle(), &has_started, &is_halted) => ended,
            never = halt::report_recovery(running.handle()) => match never {},
            ended = console.run() => ended,
        }
    };
    let accepts_loss = host.accept_lost_journal || is_restored;
    let stop = async |running: &Running| stop::report(&config, session, running, &machine).await;
    let is_first = !data_dir.has_genesis();
    let output = session.output;
    node::serve_with(config.clone(), accepts_loss, is_practice, output, prepare, work, stop)
        .await?;
    // The QR code has pushed the start's note out of sight.
    if is_first && let Some(note) = advice::guide(&data_dir).unjoined_note() {
        aside(&note.to_string());
    }
    Ok(())
}

/// Returns the name of the existing network, or of the one to create.
fn network_name(data_dir: &DataDir, host: &Host) -> anyhow::Result<String> {
    let wanted = host.name.as_deref().map(str::trim).filter(|name| !name.is_empty());
    if !data_dir.has_genesis() {
        return Ok(wanted.unwrap_or(DEFAULT_NAME).to_owned());
    }
    let (name, directory) = (data_dir.genesis()?.name.to_string(), data_dir.directory().display());
    if wanted.is_some_and(|wanted| wanted.to_lowercase() != name.to_lowercase()) {
        bail!(Usage(format!(
            "{directory} holds the network \"{}\": omit the name to host there, or choose another \
             --data-dir for a new network",
            plain(&name)
        )));
    }
    Ok(name)
}

/// Creates a network whose only validator is the host.
fn create_network(
    data_dir: &DataDir,
    identity: &Identity,
    name: &str,
    is_private: bool,
) -> anyhow::Result<()> {
    let name = Text::new(name).map_err(|error| Usage(format!("the name is {error}")))?;
    let cards = vec![ValidatorCard::new(&identity.keypair, identity.proof)];
    let chips = vec![(identity.address(), SUPPLY)];
    let genesis = Genesis::new(name, cards, chips, now(), ProofOfWork::DEFAULT_BITS);
    let genesis = genesis.map_err(|refusal| Usage(refusal.to_string()))?;
    // The key comes first, so that a crash cannot leave a public network behind.
    if is_private {
        data_dir.adopt_key(NetworkKey::first(&mut entropy()?))?;
    }
    Ok(data_dir.adopt(&genesis)?)
}
