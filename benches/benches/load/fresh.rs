//! A fresh read on an idle network, compared with a lone bet, and many fresh reads at once.
//!
//! Bets and reads take turns on one network. Reads go to each validator's API in turn, and include
//! the time to connect. The account's nonce shows how many transactions a burst of reads has cost.

use std::path::Path;
use std::thread;
use std::time::Instant;

use anyhow::{Context as _, Result};
use bitcraps_protocol::chain::Operation;
use bitcraps_protocol::craps::Chips;
use serde_json::Value;

use crate::lone::Contender;
use crate::report::Section;
use crate::tally::{LONE_PAUSE, Tally};
use crate::{Bench, api};

const MAX_TIMES_A_BET: f64 = 1.2;
const READS_PER_ROUND: usize = 20;
const BURST: usize = 100;
/// Two if the whole burst arrives during the first transaction. Accepting it can take longer.
const MAX_TRANSACTIONS_PER_BURST: f64 = 5.0;
/// Enough that the account's allowance delays no read.
const FUNDS: Chips = Chips(1_000_000);

pub(crate) fn run(bench: &Bench) -> Result<Section> {
    let mut bets = Contender::start(bench, "fresh-bets", &bench.options.program)?;
    let mut nodes = Vec::new();
    for socket in bets.client.network.api_sockets().collect::<Vec<_>>() {
        let status: Value = api::get(&socket, "status")?;
        let address = status["address"].as_str().context("no address")?;
        let to = address.parse().ok().context("invalid address")?;
        let payment = (0, Operation::Transfer { to, amount: FUNDS });
        bets.client.set_up("funding a validator", [payment].into_iter())?;
        nodes.push((socket, format!("accounts/{address}?fresh")));
    }

    let (mut lone, mut bursts, mut transactions) = (Tally::default(), Tally::default(), 0);
    let deadline = Instant::now() + 2 * bench.options.phase();
    while Instant::now() < deadline {
        bets.play_round()?;
        for (socket, route) in nodes.iter().cycle().take(READS_PER_ROUND) {
            timed(&mut lone, || read(socket, route, 1))?;
        }
        let (socket, route) = &nodes[bursts.count() % nodes.len()];
        let before = read(socket, route, 1)?;
        transactions += timed(&mut bursts, || read(socket, route, BURST))? - before;
    }

    let (bet_ms, read_ms) = (bets.measured.tally.percentile_ms(50), lone.percentile_ms(50));
    let mut section = Section::default();
    section.add("bet_p50_ms", "a lone bet, median, ms", bet_ms);
    section.add("p50_ms", "a fresh read, median, ms", read_ms);
    section.add("times_a_bet", "  in lone bets", read_ms / bet_ms).at_most(MAX_TIMES_A_BET);
    section.add("burst_p50_ms", "100 fresh reads at once, median, ms", bursts.percentile_ms(50));
    section
        .add("burst_transactions", "  transactions", transactions as f64 / bursts.count() as f64)
        .at_most(MAX_TRANSACTIONS_PER_BURST);
    bets.measured.tally.report_failures(&mut section);
    Ok(section)
}

fn timed(tally: &mut Tally, work: impl FnOnce() -> Result<u64>) -> Result<u64> {
    thread::sleep(LONE_PAUSE);
    let started = Instant::now();
    let result = work()?;
    tally.record(&Ok(started.elapsed()));
    Ok(result)
}

/// Reads an account `count` times at once, and returns its highest nonce.
fn read(socket: &Path, route: &str, count: usize) -> Result<u64> {
    let requests = (0..count).map(|_| api::send(socket, "GET", route));
    let mut nonce = 0;
    for stream in requests.collect::<Result<Vec<_>>>()? {
        let account: Value = serde_json::from_str(&api::receive(stream)?)?;
        nonce = nonce.max(account["nonce"].as_u64().context("no nonce")?);
    }
    anyhow::ensure!(nonce > 0, "this program ignores `fresh`");
    Ok(nonce)
}
