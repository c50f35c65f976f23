//! `dev`: a local test network. Real nodes with their own data directories connect over TCP, bots
//! play through their APIs, and all nodes are compared at the end.

mod chaos;
mod clients;
mod cluster;
mod faults;
mod funds;
mod members;
mod play;
mod power;
mod proxy;
mod report;
mod screen;
mod timeouts;
mod verdict;
mod volume;

use std::io;
use std::time::Duration;

use anyhow::bail;
use tokio::sync::watch;
use tokio::time::sleep;

use self::cluster::Cluster;
use self::play::Game;
use super::args::{Dev, Fault};
use super::exit::Usage;
use super::measure::Shared;
use super::output::{self, Output};
use super::sys::Signals;

/// The delay after the first signal before a second one forces an exit.
const FORCE_EXIT_DELAY: Duration = Duration::from_secs(1);

pub(crate) async fn run(arguments: Dev, output: Output) -> anyhow::Result<()> {
    if cfg!(windows) && arguments.chaos.contains(&Fault::Pause) {
        bail!(Usage("Windows cannot pause a process; use --chaos kill,partition,power".into()));
    }
    let can_fail_disks = arguments.clients && cfg!(target_os = "linux");
    if arguments.chaos.contains(&Fault::Disk) && !can_fail_disks {
        bail!(Usage("the fault `disk` needs --clients and Linux".into()));
    }
    output::fail_on_closed_pipe();
    let stop = stop_signal()?;
    if arguments.clients {
        return clients::run(&arguments, output, stop).await;
    }
    if !arguments.chaos.is_empty() {
        return chaos::run(arguments, output, stop).await;
    }
    let measurements = Shared::default();
    let mut cluster = Cluster::prepare(&arguments, &measurements).await?;
    output.words(&format!(
        "validators: {}, bots: {}, data: {}",
        arguments.nodes,
        arguments.bots,
        cluster.directory().display()
    ))?;
    let played = match cluster.start(&measurements).await {
        Ok(()) => Game::new(&arguments, &cluster, output, measurements).play(stop).await,
        Err(error) => Err(error),
    };
    let succeeded = played.as_ref().is_ok_and(|report| report.problems.is_empty());
    let stopped = cluster.stop(succeeded).await;
    let report = played?;
    output.answer(&report, || report.words())?;
    stopped?;
    if succeeded { Ok(()) } else { bail!(report.problems.join("; ")) }
}

/// Returns a flag that the first request to stop sets. A later one exits immediately.
fn stop_signal() -> io::Result<watch::Receiver<bool>> {
    let mut first = Signals::new()?;
    let (sender, receiver) = watch::channel(false);
    tokio::spawn(async move {
        first.recv().await;
        sender.send_replace(true);
        // Some process managers send the signal twice.
        sleep(FORCE_EXIT_DELAY).await;
        if let Ok(mut second) = Signals::new() {
            second.recv().await;
            std::process::exit(130);
        }
    });
    Ok(receiver)
}
