//! Detects that play has stopped, says who is missing, and says when play continues.

use std::convert::Infallible;
use std::time::Duration;

use bitcraps_api::ConditionView;
use bitcraps_host::api::condition;
use bitcraps_host::runtime::Handle;
use serde_json::json;
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep, timeout};

use super::signal;
use crate::cli::output::{absence, aside};
use crate::cli::session::Session;

/// The interval between polls, which begin when a block is overdue or the quorum is lost.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The polls without a block after which missing votes count as a halt. Polls are counted instead
/// of time, which also passes while the process is suspended.
const POLLS_WITHOUT_QUORUM: u32 = 5;
/// The same for any other cause. An idle network finalizes a block every ten seconds.
const POLLS_WITHOUT_BLOCK: u32 = 45;
/// The number of those polls that one wait for a block replaces.
const POLLS_UNTIL_OVERDUE: u32 = 25;
const RECOVERED: &str = "warning: a player's node has returned play that this computer had lost, \
                         and may have withheld some; ask the players to check their chips";

/// Keeps `is_halted` current, and prints its changes. Returns only if printing fails.
pub(crate) async fn report(
    session: &Session,
    handle: &Handle,
    has_started: &watch::Sender<bool>,
    is_halted: &watch::Sender<bool>,
) -> anyhow::Result<()> {
    let say = |line: String| {
        // Programs expect the invitation first on standard output.
        if !*has_started.borrow() {
            aside(&line);
            return Ok(());
        }
        session.output.answer(&json!({ "news": [&line] }), || line)
    };
    let mut blocks = signal::blocks(handle);
    // Gives the validators time to connect.
    sleep(POLL_INTERVAL).await;
    loop {
        let mut polls = wait_for_trouble(handle, &mut blocks).await;
        let height = handle.status().height.0;
        let mut polls_without_quorum = 0;
        let mut reported = None;
        loop {
            let condition = condition(handle);
            if condition.status.height != height {
                break;
            }
            polls_without_quorum =
                if has_quorum(&condition) { 0 } else { polls_without_quorum + 1 };
            if polls_without_quorum >= POLLS_WITHOUT_QUORUM || polls >= POLLS_WITHOUT_BLOCK {
                is_halted.send_replace(true);
                // Validators that return are not reported one by one, so none can flood the
                // terminal.
                let missing = condition.away.len() + condition.silent.len();
                if reported < Some(missing) {
                    reported = Some(missing);
                    say(format!("Play has stopped. {}", cause(session, &condition).await))?;
                }
            }
            sleep(POLL_INTERVAL).await;
            polls += 1;
        }
        is_halted.send_replace(false);
        if reported.is_some() {
            say("Play continues.".into())?;
        }
    }
}

/// Waits until a block is overdue or the quorum is lost. Returns the time without a block, in polls.
async fn wait_for_trouble(handle: &Handle, blocks: &mut mpsc::Receiver<()>) -> u32 {
    let own = handle.clone();
    let lost_quorum = handle.wait_for(move |_| (!has_quorum(&condition(&own))).then_some(()));
    polls_without_block(blocks, lost_quorum).await
}

/// Waits until a block is overdue or `interruption` completes. The timer is not the node's, because
/// a disk can block that thread.
async fn polls_without_block(
    blocks: &mut mpsc::Receiver<()>,
    interruption: impl Future<Output = ()>,
) -> u32 {
    let mut block_at = Instant::now();
    let overdue = async {
        while let Ok(Some(())) = timeout(POLLS_UNTIL_OVERDUE * POLL_INTERVAL, blocks.recv()).await {
            block_at = Instant::now();
        }
    };
    tokio::select! {
        () = overdue => {}
        () = interruption => {}
    }
    let polls = block_at.elapsed().div_duration_f32(POLL_INTERVAL) as u32;
    polls.min(POLLS_UNTIL_OVERDUE)
}

fn has_quorum(condition: &ConditionView) -> bool {
    absence::spare_votes(condition) >= 0
}

/// Says so if friends' nodes have returned blocks that a restored game lacked. Never returns.
pub(crate) async fn report_recovery(handle: &Handle) -> Infallible {
    let recovered = handle.wait_for(|node| {
        let node = node.filter(|node| !node.awaits_lost_blocks())?;
        Some(node.recovered_blocks().map(|(_, blocks)| blocks).sum::<u64>())
    });
    if recovered.await > 0 {
        aside(RECOVERED);
    }
    std::future::pending().await
}

async fn cause(session: &Session, condition: &ConditionView) -> String {
    let mut lines = vec![absence::obstacle(&session.client, condition).await];
    lines.extend(absence::silent(&session.client, condition).await);
    lines.retain(|line| !line.is_empty());
    if lines.is_empty() { "For details, type: status".into() } else { lines.join("\n") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn wait_counts_from_the_last_block_and_outlasts_idle_blocks() {
        for (interrupted_at, expected) in [(3_600, (125, 25)), (103, (103, 3))] {
            let (sender, mut blocks) = mpsc::channel(1);
            let start = Instant::now();
            let produce = async {
                for _ in 0..10 {
                    sleep(Duration::from_secs(10)).await;
                    sender.send(()).await.unwrap();
                }
            };
            let interruption = sleep(Duration::from_secs(interrupted_at));
            let (polls, ()) = tokio::join!(polls_without_block(&mut blocks, interruption), produce);
            assert_eq!((start.elapsed().as_secs(), polls), expected);
        }
    }
}
