//! `join`: joins a network with a ticket or link, and runs the node until it receives a signal.

use bitcraps_api::ticket::{GroupTicket, RoutedTicket};
use bitcraps_host::api::{RadioOffer, apply_on_start};
use bitcraps_host::config::Settings;
use bitcraps_host::runtime::old_branch;
use bitcraps_store::data_dir::DataDir;
use bitcraps_tokio_node::runtime::Running;
use jiff::Timestamp;

use crate::cli::args::JoinAs;
use crate::cli::node::{accept_routes, admission, serve, validators};
use crate::cli::output::{Output, aside};
use crate::cli::restore::reset::reset;

pub(crate) async fn run(
    mut config: Settings,
    JoinAs { join: arguments, name, validate, genesis }: JoinAs,
    output: Output,
) -> anyhow::Result<()> {
    if validate {
        validators::check_settings(&config)?;
    }
    let (routed, genesis) =
        admission::resolve(&mut config, &arguments.ticket, genesis.as_deref()).await?;
    admission::check_peers(&config)?;
    let RoutedTicket { invitation, pass, routes } = routed.clone();
    let ticket = &invitation.ticket;
    let data_dir = DataDir::new(&config.data_dir.value);
    data_dir.check_network(ticket.network)?;
    output.words(&format!("joining \"{}\" ({})", ticket.name, ticket.network.short()))?;
    let is_new = !data_dir.has_genesis();
    if is_new {
        let genesis = match genesis {
            Some(genesis) => genesis,
            None => admission::fetch(&config, &data_dir, &routed).await?,
        };
        data_dir.adopt(&genesis)?;
        if let Some(inherited) = genesis.inheritance() {
            aside(&format!(
                "note: this network claims to continue {}. Your chips from there belong to your \
                 old key: see `bitcraps network successor --help`",
                inherited.network.short()
            ));
        }
    }
    let group = pass.map(|pass| GroupTicket { invitation: invitation.clone(), pass });
    let accept = || match &group {
        Some(group) => data_dir.accept_group(group),
        None => data_dir.accept_invitation(&invitation),
    };
    accept()?;
    accept_routes(&data_dir, &routes)?;
    if config.bluetooth.value && group.is_some() {
        RadioOffer::store_ticket(&data_dir, &routed)?;
    }
    if let Some(table) = ticket.table {
        output.words(&format!(
            "you are invited to table {0}; play there with: bitcraps play {0}",
            table.0
        ))?;
    }
    if validate {
        apply_on_start(&data_dir)?;
    }
    let started_ms = Timestamp::now().as_millisecond().cast_unsigned();
    let mut handle = None;
    let on_start = |running: &Running| handle = Some(running.handle().clone());
    let served = serve(config.clone(), false, name.clone(), output, on_start).await;
    // Blocks from before its start have nothing of this player's, and their sender keeps them.
    let is_unused = handle.is_some_and(|node| node.status().time.as_millis() < started_ms);
    if !(is_new && is_unused && old_branch::is_marked(data_dir.directory())) {
        return served;
    }
    aside("note: a peer has sent blocks that the game's host no longer has; joining again");
    reset(&data_dir, false)?;
    accept()?;
    serve(config, false, name, output, |_| {}).await
}
