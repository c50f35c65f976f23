//! `relay`: forwards a network's messages until it receives a signal.

use bitcraps_api::ticket::{RoutedTicket, Ticket};
use bitcraps_host::config::{Settings, Source};
use bitcraps_host::net::tcp::Limits;
use bitcraps_protocol::night::counted;
use bitcraps_store::data_dir::DataDir;
use bitcraps_tokio_node::runtime::Running;

use crate::cli::args::Join;
use crate::cli::exit::Usage;
use crate::cli::keys;
use crate::cli::node::{accept_routes, check_exit, print_ready, stop};
use crate::cli::output::{Output, aside};
use crate::cli::sys::{Signals, supervisor};

fn read(arguments: &Join) -> Result<RoutedTicket, Usage> {
    arguments.ticket.parse().map_err(|error| Usage(format!("the ticket {error}")))
}

pub(crate) async fn run(
    mut config: Settings,
    arguments: Join,
    output: Output,
) -> anyhow::Result<()> {
    for (name, is_set) in [
        ("plugins", config.plugins.value.iter().any(|plugin| plugin.enabled)),
        ("`web`", config.web.value.is_some()),
        ("`backup`", config.backup.value.is_some()),
        ("`backup_every`", config.backup_every.source != Source::Default),
    ] {
        if is_set {
            let text = format!(
                "a relay cannot use {name}; remove that from its settings, and keep `security` at \
                 staging or lower, because higher levels need backups"
            );
            return Err(Usage(text).into());
        }
    }
    let RoutedTicket { invitation, pass, routes } = read(&arguments)?;
    let ticket = invitation.ticket;
    let data_dir = DataDir::new(&config.data_dir.value);
    if data_dir.has_genesis() {
        let directory = data_dir.directory().display();
        let text =
            format!("{directory} belongs to a node; choose another --data-dir for the relay");
        return Err(Usage(text).into());
    }
    if ticket.key.is_some() || ticket.voucher.is_some() || pass.is_some() {
        aside(
            "warning: this ticket is for a member; the relay uses neither its key nor its chips. \
             Create a relay ticket with: bitcraps invite --relay",
        );
    }
    let for_relay = Ticket { key: None, voucher: None, ..ticket };
    data_dir.accept(&for_relay)?;
    accept_routes(&data_dir, &routes)?;
    let mut signals = Signals::new()?;
    config.choose_port(&data_dir);
    let passphrase = keys::passphrase(&data_dir)?;
    let (identity, _) = keys::load_or_create(&data_dir, passphrase.as_ref())?;
    Limits::reserve_files(&config);
    let running = Running::launch_relay(&config, &for_relay, identity).await?;
    print_ready(&running, output)?;
    tokio::select! {
        exit = running.ended() => check_exit(exit, running.handle())?,
        () = supervisor::watch(running.handle().clone()) => {}
        () = signals.recv() => {}
    }
    supervisor::notify_stopping();
    let carried = running.handle().status().relay.map_or(0, |relay| relay.carried);
    let printed = output.words(&format!("stopping; relayed {}", counted(carried, "message")));
    stop(running).await?;
    Ok(printed?)
}
