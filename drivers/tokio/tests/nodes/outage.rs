//! Play resumes within seconds of a long outage. This measures wall-clock time, so only
//! `.ci/long outage` runs it. Several copies can run at once.

use std::time::{Duration, Instant};

use bitcraps_api::OperationRequest;
use rustix::process::{Pid, Signal, kill_process};
use tokio::time::sleep;

use crate::cluster::{Cluster, Member, until};

const OUTAGE: Duration = Duration::from_secs(120);
/// The time limit of a bet and its roll.
const ROLL_LIMIT: Duration = Duration::from_secs(5);
/// Enough rolls for the missing validator to be the leader several times.
const LATER_ROLLS: usize = 12;

fn signal(members: &[&Member], signal: Signal) {
    for member in members {
        let id = member.process.as_ref().unwrap().id().unwrap();
        kill_process(Pid::from_raw(id.cast_signed()).unwrap(), signal).unwrap();
    }
}

/// Bets and throws, and returns when the roll was settled.
async fn roll(player: &Member, table: u32) -> Instant {
    let view = player.client.table(table).await.unwrap();
    let round = view.round;
    let bet = if view.bets.is_empty() { "pass" } else { "field" }.to_owned();
    player.execute(OperationRequest::Bet { table, round, bet, amount: 5 }).await;
    player.execute(OperationRequest::Roll { table, round }).await;
    until("the roll is settled", async || {
        (player.client.table(table).await.unwrap().round > round).then(Instant::now)
    })
    .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "takes over two minutes; `.ci/long outage` runs it"]
async fn play_resumes_when_a_sleeping_validator_restores_the_quorum() {
    let mut cluster = Cluster::start(4).await;
    let [player, other, sleeper, lost] = &cluster.members[..] else { unreachable!() };
    let table = player.open_patient_table(500_000).await;
    player.execute(OperationRequest::Sit { table }).await;
    roll(player, table).await;

    // The others pause, so that the sleeper is sure to be waiting for a block when it stops.
    let payment = OperationRequest::Transfer { to: player.address().await, amount: 1 };
    signal(&[player, other, lost], Signal::STOP);
    let is_waiting = until("the sleeper waits for a block", async || {
        (sleeper.client.status().await.unwrap().waiting_transactions > 0).then_some(())
    });
    tokio::select! {
        _ = sleeper.execute(payment) => panic!("a payment is final without a quorum"),
        () = is_waiting => {}
    }
    signal(&[sleeper], Signal::STOP);
    signal(&[player, other, lost], Signal::CONT);
    roll(player, table).await;
    roll(player, table).await;

    cluster.kill(3).await;
    let player = &cluster.members[0];
    let wake = async {
        sleep(OUTAGE).await;
        let woken = Instant::now();
        signal(&[&cluster.members[2]], Signal::CONT);
        woken
    };
    let (woken, settled) = tokio::join!(wake, roll(player, table));
    let first = settled.checked_duration_since(woken).expect("a roll needs a quorum");
    let mut later = Vec::new();
    for _ in 0..LATER_ROLLS {
        let began = Instant::now();
        later.push(roll(player, table).await - began);
    }
    let slowest = *later.iter().max().unwrap();
    println!("first roll after {first:.2?}; slowest later roll {slowest:.2?}, of {later:.0?}");
    assert!(first <= ROLL_LIMIT && slowest <= ROLL_LIMIT);
    cluster.level().await;
    cluster.agreement.holds();
}
