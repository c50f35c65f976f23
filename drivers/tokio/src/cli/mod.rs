//! The `bitcraps` command. This file loads the settings, and dispatches to [`commands`], which has
//! a module for each group of `bitcraps -h`. Three commands have modules of their own: `play` is
//! the terminal UI in [`screen`], [`dev`] the local test network, and [`manual`] the book.
//!
//! The code that commands share is below them: [`night`] runs a hosted game, [`game`] reads and
//! describes one, [`node`] runs a node, and [`restore`] recovers one. [`args`] defines the command
//! line, [`output`] prints results, and [`exit`] maps errors to messages and exit codes. [`sys`]
//! has what differs between Unix and Windows.
//!
//! The modules form layers, which the `layers` test of `bitcraps-host` lists and checks.

mod args;
mod bot;
mod browser;
mod commands;
mod consistency;
mod dev;
mod environment;
mod events;
mod exit;
mod game;
mod house_rules;
mod keys;
mod manual;
mod measure;
mod night;
mod node;
mod outcome;
mod output;
mod replay;
mod requests;
mod restore;
mod screen;
mod session;
mod shell;
mod suspended;
mod sys;
mod which_table;

use std::io::IsTerminal as _;
use std::process::ExitCode;

use bitcraps_host::api::Consistency;
use bitcraps_host::config::{LoadedSettings, Overrides, Problems, Settings};
use bitcraps_host::net::tcp::wait_for_addresses;
use bitcraps_host::observe::log;
use bitcraps_store::data_dir::DataDir;
use bitcraps_tokio::api_client::Client;
use bitcraps_tokio_node::runtime::RunError;

use self::args::game::GameCommand;
use self::args::{Cli, Command, TableNames};
use self::commands::account::{self, cancel, history, rebuy, receipt};
use self::commands::hosting::{self, invite, standings, table};
use self::commands::network::{self, change, export_page, nearby, relay};
use self::commands::operate::{
    self, audit, backup, bugreport, configuration, doctor, health, key, status, store,
};
use self::commands::play::{self, chat, hand, odds, take_break};
use self::commands::start::{host, join};
use self::environment::{start_client_runtime, start_runtime, variables};
use self::output::Output;
use self::restore::advice;
use self::session::Session;

/// The default log level of `dev` and `host`, which report on their nodes themselves.
const QUIET_LOG: &str = "warn,bitcraps_host::runtime::lost_blocks=off,\
    bitcraps_host::runtime::diagnosis=info,bitcraps_host::runtime::diagnosis::block_time=off";

pub(crate) fn main() -> ExitCode {
    sys::prepare_terminal();
    let names = TableNames::default();
    let cli = Cli::read(&names);
    let output = Output { json: cli.global.json, plain: false };
    let is_stream = prints_stream(&cli.command);
    let code = match run(cli, &names.unknown(), output) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            // A command that fails after printing its result must not print a second document.
            let json = output.json && (is_stream || !output::has_printed_json());
            exit::report(&error, Output { json, ..output })
        }
    };
    bitcraps_host::sys::output::flush();
    code
}

/// Returns whether `command` runs a node or gateway, which must not wait for its output.
const fn is_server(command: &Command) -> bool {
    matches!(
        command,
        Command::Dev(_)
            | Command::Host(_)
            | Command::Node(_)
            | Command::Join(_)
            | Command::Relay(_)
            | Command::Gateway(args::gateway::Gateway { show_address: false, .. })
    )
}

/// Returns whether `command` runs no node, and never waits for a bucket of backups.
const fn needs_one_thread(command: &Command) -> bool {
    matches!(
        command,
        Command::Screen(_)
            | Command::Play(_)
            | Command::Table(_)
            | Command::Chat(_)
            | Command::Balance { .. }
            | Command::Health { .. }
            | Command::History(_)
            | Command::Standings(_)
            | Command::Odds(_)
            | Command::Hand(_)
    )
}

/// Returns whether `command` prints a JSON document per event instead of a single result.
const fn prints_stream(command: &Command) -> bool {
    matches!(
        command,
        Command::Dev(_)
            | Command::Host(_)
            | Command::Node(_)
            | Command::Join(_)
            | Command::Relay(_)
            | Command::Screen(_)
            | Command::Table(args::Table::Watch { .. })
            | Command::Chat(args::Chat { follow: true, .. })
    )
}

/// Returns the consistency level of a command's reads.
fn demand(cli: &Cli) -> Consistency {
    match cli.command {
        // Both work during an outage, and report it themselves.
        Command::Status | Command::Host(_) => Consistency::STALE,
        // Messages need no blocks, and only their recipients are looked up.
        Command::Chat(_) => Consistency::STALE,
        _ => cli.demand.unwrap_or_default(),
    }
}

/// Executes the command. `tables` lists the table names that must be resolved first.
fn run(cli: Cli, tables: &[String], output: Output) -> anyhow::Result<()> {
    shell::set_paths(cli.global.data_dir.as_deref(), cli.global.config.as_deref());
    if let Command::Config(asked) = cli.command {
        return configuration::run(asked, cli.flags(), output);
    }
    // These must run with an invalid configuration, which they report or explain.
    let flags = cli.flags();
    match cli.command {
        Command::Manual { topic, text } => return manual::run(&topic, text, output),
        Command::Doctor => return start_runtime()?.block_on(doctor::run(flags, output)),
        Command::Bugreport { out } => {
            return start_runtime()?.block_on(bugreport::run(flags, out, output));
        }
        _ => {}
    }
    let config = load_settings(&cli, flags)?.settings;
    let default_log = match cli.command {
        Command::Dev(_) | Command::Host(_) => Some(QUIET_LOG.to_owned()),
        // A guest needs no line for each connection, but a log file keeps them.
        Command::Join(_) if std::io::stderr().is_terminal() => {
            Some(format!("{},bitcraps_host::launch=warn", config.log.value))
        }
        _ => None,
    };
    if is_server(&cli.command) {
        log::init_queued(&config, default_log.as_deref())?;
    } else {
        log::init(&config, None);
    }
    if let Command::Game(GameCommand::Restore(arguments)) = &cli.command {
        backup::warn_of_target(&config, arguments.target.as_deref());
    }
    if let Command::Host(arguments) = &cli.command {
        host::check_options(&config, arguments)?;
    }
    config.remember_flags()?;
    let runtime =
        if needs_one_thread(&cli.command) { start_client_runtime() } else { start_runtime() }?;
    // A note would garble the full-screen table, which shows its own errors.
    let is_client = !is_server(&cli.command) && !matches!(cli.command, Command::Screen(_));
    let work = Box::pin(async {
        let client = Client::new(DataDir::new(&config.data_dir.value).directory());
        let client = consistency::client(&client, demand(&cli)).await?;
        let command = if tables.is_empty() {
            cli.command
        } else {
            Cli::read(&TableNames::new(which_table::numbers(&client, tables).await?)).command
        };
        dispatch(command, config.clone(), Session { client, output }).await
    });
    let done = runtime.block_on(async {
        tokio::select! {
            done = work => done,
            never = suspended::report(&config.data_dir.value), if is_client => match never {},
        }
    });
    let done = done.map_err(|error| {
        // A bucket needs the runtime.
        let _runtime = runtime.enter();
        advice::explain(&config, error)
    });
    // Blocking tasks that are still running have no state left to save.
    runtime.shutdown_timeout(std::time::Duration::from_secs(1));
    done
}

/// Loads the settings. A command that needs a full node overrides a remembered light role.
fn load_settings(cli: &Cli, flags: Overrides) -> Result<LoadedSettings, Problems> {
    let loaded = Settings::load(flags, variables())?;
    let needs_full_node = matches!(
        cli.command,
        Command::Host(_) | Command::Join(args::JoinAs { validate: true, .. })
    );
    if !needs_full_node || !loaded.settings.has_remembered_role() {
        return Ok(loaded);
    }
    let mut flags = cli.flags();
    flags.layer.light = Some("off".into());
    Settings::load(flags, variables())
}

/// Waits for the addresses on which `command` listens. No signal handler is installed yet, so a
/// signal ends the wait.
async fn wait_to_listen(command: &Command, config: &Settings) -> Result<(), RunError> {
    let web = match command {
        Command::Host(_) | Command::Node(_) | Command::Join(_) => config.web.value,
        Command::Relay(_) => None,
        _ => return Ok(()),
    };
    let addresses = [config.monitor.value, config.listen.value, web];
    let waited = wait_for_addresses(&addresses, config.listen_wait.value, tokio::time::sleep).await;
    waited.map_err(|(at, source)| RunError::Listen { at, source })
}

async fn dispatch(command: Command, config: Settings, session: Session) -> anyhow::Result<()> {
    if config.isolated.value && matches!(command, Command::Join(_) | Command::Relay(_)) {
        let source = &config.isolated.source;
        let text = format!("`join` and `relay` need other nodes: remove `isolated` ({source})");
        return Err(exit::Usage(text).into());
    }
    let is_start = matches!(command, Command::Host(_) | Command::Node(_));
    let config = if is_start { config.for_start() } else { config };
    wait_to_listen(&command, &config).await?;
    let data_dir = DataDir::new(&config.data_dir.value);
    let output = session.output;
    match command {
        Command::Dev(arguments) => dev::run(arguments, output).await,
        Command::Host(arguments) => host::run(config, arguments, &session).await,
        Command::Node(arguments) => operate::node::run(config, arguments, output).await,
        Command::Join(arguments) => join::run(config, arguments, output).await,
        Command::Relay(arguments) => relay::run(config, arguments, output).await,
        #[cfg(feature = "internet")]
        Command::Gateway(arguments) => {
            network::gateway::run(data_dir.directory(), arguments, output).await
        }
        #[cfg(not(feature = "internet"))]
        Command::Gateway(_) => Err(exit::Usage(format!(
            "this build has no gateway; reinstall with: {}",
            bitcraps_tokio_node::features::install_command("internet")
        ))
        .into()),
        Command::ExportPage { directory } => export_page::run(&directory, output),
        Command::Nearby { seconds } => nearby::run(seconds, output).await,
        Command::Status => status::run(&session).await,
        Command::Health { probe } => health::run(&session, probe).await,
        Command::Transaction { id } => account::transaction(&session, &id.to_string()).await,
        Command::Cancel => cancel::run(&session).await,
        Command::Balance { address } => account::balance(&session, address).await,
        Command::Transfer { address, amount, change } => {
            account::transfer(&session, address, amount, change).await
        }
        Command::Name { name, clear: _, change } => account::name(&session, name, change).await,
        Command::Table(command) => table::run(&session, command).await,
        Command::Screen(arguments) => screen::run(session, arguments).await,
        Command::Play(command) => play::run(&session, command).await,
        Command::Rebuy(arguments) => rebuy::run(&session, arguments).await,
        Command::Break(arguments) => take_break::run(&session, arguments).await,
        Command::Standings(arguments) => standings::run(&session, arguments).await,
        Command::Game(GameCommand::Tool(command)) => hosting::game::run(&session, command).await,
        Command::Game(GameCommand::Restore(arguments)) => {
            hosting::game::restore::run(&config, arguments, output).await
        }
        Command::Game(GameCommand::Export { file }) => {
            hosting::game::moving::export(&config, &file, output)
        }
        Command::Game(GameCommand::Import { file }) => {
            hosting::game::moving::import(&config, &file, output)
        }
        Command::History(arguments) => history::run(&session, arguments).await,
        Command::Chat(arguments) => chat::run(&session.client, arguments, output).await,
        Command::Odds(arguments) => odds::run(&arguments, output),
        Command::Receipt(arguments) => receipt::write(&data_dir, &session, arguments).await,
        Command::Verify(arguments) => receipt::verify(&data_dir, arguments, output),
        Command::Hand(command) => hand::run(&session, command).await,
        Command::Invite(arguments) => invite::run(&session, arguments).await,
        Command::Network(command) => {
            network::run(&data_dir, &session, command, change::Consent::Prompt).await
        }
        Command::Key(command) => key::run(&config, command, output),
        Command::Store(command) => store::run(&config, &session, command).await,
        Command::Backup(command) => backup::run(&config, command, output),
        Command::Audit(command) => audit::run(&data_dir, command, output),
        // Handled in `run`, before the configuration is validated.
        Command::Config(_)
        | Command::Doctor
        | Command::Bugreport { .. }
        | Command::Manual { .. } => Ok(()),
        Command::Completions { shell } => Ok(commands::shell::completions(shell)?),
        Command::Man { out } => commands::shell::manual(out, output),
    }
}
