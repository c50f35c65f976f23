//! The longest turn of the node thread, while a network with many accounts is saturated with
//! transfers and takes snapshots.
//!
//! The figure is the largest `bitcraps_node_turn_cpu_max_seconds`, which includes creating the
//! accounts. That turn handles one block, and waits mostly for cache misses. A virtual machine
//! whose host withholds CPU time charges some of that to the thread.

use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use anyhow::Result;
use bitcraps_protocol::chain::Operation;
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::identity::{Address, PeerId};
use serde_json::Value;

use crate::client::Client;
use crate::report::Section;
use crate::wallet::{self, NO_WORK, SENDERS};
use crate::{Bench, api, operations, saturation};

const MAX_TURN_MS: f64 = 20.0;

const LONGEST_TURN: &str = "bitcraps_node_turn_cpu_max_seconds";
const TURNS: &str = "bitcraps_node_turn_cpu_seconds_count";
const SHORT_TURNS: &str = "bitcraps_node_turn_cpu_seconds_bucket{le=\"0.02\"}";

/// The time between snapshot requests to each validator.
const SNAPSHOT_INTERVAL: Duration = Duration::from_secs(2);

/// Accounts that are created between two progress messages.
const PROGRESS_ACCOUNTS: usize = 10_000;

/// The turns of all validators since they started.
#[derive(Default)]
struct Turns {
    longest_ms: f64,
    too_long: f64,
}

pub(crate) fn run(bench: &Bench) -> Result<Section> {
    let options = &bench.options;
    let mut client = Client::start(bench, &options.program, options.links)?;
    let payees = create_accounts(&mut client, options.accounts)?;
    let sockets: Vec<_> = client.network.api_sockets().collect();
    let steps = operations::transfers(payees);
    let mut script = client.presign(steps, saturation::presigned(options.phase()));

    let before = turns(&sockets)?;
    let (stop, stopped) = mpsc::channel();
    let requests = thread::spawn({
        let sockets = sockets.clone();
        move || request_snapshots(&sockets, &stopped)
    });
    let measured =
        client.measure("accounts", &mut script, saturation::pacing(options), options.phase());
    drop(stop);
    let snapshots = requests.join().expect("the thread does not panic");
    let (measured, snapshots, after) = (measured?, snapshots?, turns(&sockets)?);

    let mut section = Section::default();
    section.add("accounts", "accounts", options.accounts as f64);
    section
        .add("snapshots", "snapshots in the phase, fewest of any validator", snapshots as f64)
        .at_least(1.0);
    let longest = |turns: &Option<Turns>| turns.as_ref().map(|it| it.longest_ms);
    section
        .add("longest_turn_ms", "longest turn of a node thread, CPU ms", longest(&after))
        .at_most(MAX_TURN_MS);
    section.add("longest_set_up_turn_ms", "  before the phase", longest(&before));
    if after.is_none() {
        section.notes.push(format!("this program has no {LONGEST_TURN} metric; use a newer one"));
    }
    let too_long = before.zip(after).map(|(before, after)| after.too_long - before.too_long);
    section.add("long_turns", "turns above 20 ms in the phase, all validators", too_long);
    section.add("cpu_us", "CPU per validator and transfer, with snapshots, µs", measured.micros());
    section.add("checks", "  in signature checks", measured.checks());
    section.add("p99_ms", "time to final, 99th percentile, ms", measured.tally.percentile_ms(99));
    let rss = client.network.peak_rss_bytes().map(|bytes| bytes as f64 / 1e6);
    section.add("largest_rss_mb", "largest validator RSS, MB", rss);
    measured.tally.report_failures(&mut section);
    section.notes.extend(client.notes());
    Ok(section)
}

/// Pays new accounts until there are `total`, and returns all addresses.
fn create_accounts(client: &mut Client<'_>, total: usize) -> Result<Vec<Address>> {
    // These accounts never sign, so they need no keys.
    let address = |index| Address { peer: PeerId(wallet::seed("payee", index)), proof: NO_WORK };
    let mut addresses = client.addresses();
    while addresses.len() < total {
        eprintln!("creating accounts: {} of {total}", addresses.len());
        let new = addresses.len()..total.min(addresses.len() + PROGRESS_ACCOUNTS);
        addresses.extend(new.clone().map(address));
        let pay = |to| Operation::Transfer { to, amount: Chips(1000) };
        client.set_up("creating accounts", new.map(|it| (it % SENDERS, pay(addresses[it]))))?;
    }
    Ok(addresses)
}

/// Requests snapshots until stopped. Returns the fewest that any validator has completed.
fn request_snapshots(sockets: &[PathBuf], stopped: &Receiver<()>) -> Result<usize> {
    let mut heights = vec![SortedSet::new(); sockets.len()];
    let mut is_running = true;
    loop {
        for (socket, heights) in sockets.iter().zip(&mut heights) {
            heights.insert(api::get::<Value>(socket, "status")?["snapshot"].as_u64());
            if is_running {
                api::request(socket, "POST", "snapshots")?;
            }
        }
        if !is_running {
            // The first height is from before the phase.
            return Ok(heights.iter().map(|heights| heights.len() - 1).min().unwrap_or(0));
        }
        is_running = stopped.recv_timeout(SNAPSHOT_INTERVAL) == Err(RecvTimeoutError::Timeout);
    }
}

/// Returns `None` if the program does not have these metrics.
fn turns(sockets: &[PathBuf]) -> Result<Option<Turns>> {
    let mut turns = Turns::default();
    for socket in sockets {
        let [Some(longest), Some(all), Some(short)] =
            metrics(socket, [LONGEST_TURN, TURNS, SHORT_TURNS])?
        else {
            return Ok(None);
        };
        turns.longest_ms = turns.longest_ms.max(1e3 * longest);
        turns.too_long += all - short;
    }
    Ok(Some(turns))
}

fn metrics<const N: usize>(socket: &Path, names: [&str; N]) -> Result<[Option<f64>; N]> {
    let text = api::request(socket, "GET", "metrics")?;
    let value = |line: &str, name| line.strip_prefix(name)?.strip_prefix(' ')?.parse().ok();
    Ok(names.map(|name| text.lines().find_map(|line| value(line, name))))
}
