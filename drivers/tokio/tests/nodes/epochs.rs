//! Validators that come and go, and releases that follow one another, in real processes.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use bitcraps_api::{ChangesView, OperationRequest};
use bitcraps_tokio::api_client::Client;
use tokio::time::sleep;

use crate::cli::{BITCRAPS, answer, command};
use crate::cluster::{Cluster, LOOK, until};
use crate::kill::seeded;

/// Names a program of the first release, 0.1.0.
pub(crate) const RELEASED: &str = "BITCRAPS_RELEASED";

/// A player that keeps playing through validator changes.
struct Bot {
    rolls: Arc<AtomicU64>,
    goes_on: Arc<AtomicBool>,
}

impl Bot {
    fn at(client: Client, table: u32) -> Self {
        let (rolls, goes_on) = (Arc::new(AtomicU64::new(0)), Arc::new(AtomicBool::new(true)));
        let bot = Self { rolls: rolls.clone(), goes_on: goes_on.clone() };
        tokio::spawn(async move {
            while goes_on.load(Ordering::Relaxed) {
                // Refusals are part of the game: the house may throw first.
                let Ok(view) = client.table(table).await else {
                    sleep(LOOK).await;
                    continue;
                };
                let round = view.round;
                let bet = "pass".to_owned();
                let bet = OperationRequest::Bet { table, round, bet, amount: 5 };
                let _ = client.submit(bet, true).await;
                if client.submit(OperationRequest::Roll { table, round }, true).await.is_ok() {
                    rolls.fetch_add(1, Ordering::Relaxed);
                }
            }
        });
        bot
    }

    /// Waits for so many more rolls.
    async fn rolls(&self, more: u64) {
        let wanted = self.rolls.load(Ordering::Relaxed) + more;
        let done = async || (self.rolls.load(Ordering::Relaxed) >= wanted).then_some(());
        until("the game goes on", done).await;
    }
}

impl Drop for Bot {
    fn drop(&mut self) {
        self.goes_on.store(false, Ordering::Relaxed);
    }
}

impl Cluster {
    /// Runs a command of a member.
    pub(crate) async fn says(&self, index: usize, arguments: &[&str]) -> String {
        answer(&self.members[index].data_dir, arguments).await
    }

    pub(crate) async fn changes(&self, index: usize) -> ChangesView {
        self.members[index].client.changes().await.unwrap()
    }

    /// Waits until this epoch has begun everywhere and has its dice.
    pub(crate) async fn comes_to(&self, epoch: u64) {
        until(&format!("epoch {epoch}"), async || {
            for member in self.running() {
                let status = member.client.status().await.ok()?;
                (status.epoch == epoch && status.dice.version.is_some()).then_some(())?;
            }
            Some(())
        })
        .await;
    }

    pub(crate) async fn upgrades(&self, owners: impl Iterator<Item = usize>) {
        for index in owners {
            self.says(index, &["network", "upgrade"]).await;
        }
    }

    /// The first of the present validators proposes that these leave and join; the others approve.
    pub(crate) async fn changes_to(&self, present: &[usize], leave: &[usize], join: &[usize]) {
        let mut words = vec!["network".to_owned(), "change".to_owned()];
        for index in join {
            words.extend(["--add".to_owned(), self.says(*index, &["key", "card"]).await]);
        }
        for index in leave {
            words.extend(["--remove".to_owned(), self.members[*index].address().await]);
        }
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        let epoch = self.changes(present[0]).await.epoch;
        self.says(present[0], &words).await;
        for index in join.iter().chain(&present[1..]) {
            self.spread().await;
            // Once enough have approved, the change goes ahead at any moment, without the rest.
            let is_decided = async || {
                let changes = self.changes(*index).await;
                changes.preparing.is_some() || changes.epoch > epoch
            };
            if is_decided().await {
                return;
            }
            let home = &self.members[*index].data_dir;
            let mut approve = command(home, &["network", "approve"]);
            let output = approve.output().await.unwrap();
            assert!(output.status.success() || is_decided().await, "{output:?}");
        }
    }
}

/// Four validators who can be changed, and four guests, of whom the last one plays.
async fn game_in_epoch_1() -> (Cluster, Bot) {
    let programs = vec![PathBuf::from(BITCRAPS); 8];
    let others = |index| (0..8).filter(|other| *other != index).collect();
    let cluster = Cluster::with_guests(&programs, 4, others, &[], &[]).await;
    cluster.has_dice().await;
    for guest in 4..8 {
        let address = cluster.members[guest].address().await;
        cluster.says(0, &["transfer", &address, "100000"]).await;
    }
    let table = cluster.members[0].open_table(100_000).await;
    cluster.spread().await;
    let player = &cluster.members[7];
    player.execute(OperationRequest::Sit { table }).await;
    let bot = Bot::at(Client::new(&player.data_dir), table);
    bot.rolls(2).await;

    cluster.upgrades(0..4).await;
    cluster.comes_to(1).await;
    let again = cluster.says(0, &["network", "upgrade"]).await;
    assert!(again.starts_with("nothing to upgrade"), "{again}");
    bot.rolls(2).await;
    (cluster, bot)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn all_validators_are_replaced_during_play_and_crashes() {
    let (mut cluster, bot) = game_in_epoch_1().await;
    cluster.says(7, &["name", "anna"]).await;
    cluster.changes_to(&[0, 1, 2, 3], &[], &[4, 5, 6]).await;
    cluster.comes_to(2).await;
    assert_eq!(cluster.changes(7).await.validators.len(), 7);
    cluster.kill(2).await;
    bot.rolls(2).await;
    cluster.restart(2).await;
    cluster.changes_to(&[4, 5, 6, 1, 3, 0, 2], &[0, 1], &[]).await;
    cluster.comes_to(3).await;
    cluster.kill(5).await;
    cluster.restart(5).await;
    cluster.changes_to(&[4, 5, 6, 3, 2], &[2, 3], &[7]).await;
    cluster.comes_to(4).await;
    for former in 0..4 {
        cluster.kill(former).await;
    }
    bot.rolls(3).await;
    let validators = cluster.changes(7).await.validators;
    let called: Vec<&str> = validators.iter().map(|it| it.called.as_str()).collect();
    assert!(called.len() == 4 && called.contains(&"anna"), "{called:?}");
    drop(bot);
    cluster.level().await;
    cluster.agreement.holds();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "another run each time, with figures: see .ci/long"]
async fn no_payment_is_lost_when_validators_die_at_random_while_they_change() {
    let mut rng = seeded();
    let (mut cluster, bot) = game_in_epoch_1().await;
    let (payer, to) = (cluster.members[7].client.clone(), cluster.members[6].address().await);
    let mut balance = payer.account(&to).await.unwrap().balance;
    let changes: [[&[usize]; 3]; 3] = [
        [&[0, 1, 2, 3], &[], &[4, 5, 6]],
        [&[4, 5, 6, 1, 3, 0, 2], &[0, 1], &[]],
        [&[4, 5, 6, 3, 2], &[2, 3], &[7]],
    ];
    for (epoch, [present, leave, join]) in (2..).zip(changes) {
        let victim = present[rng.below(present.len() as u64) as usize];
        let has_begun = AtomicBool::new(false);
        let changing = async {
            cluster.changes_to(present, leave, join).await;
            sleep(Duration::from_millis(rng.below(200))).await;
            cluster.kill(victim).await;
            cluster.restart(victim).await;
            cluster.comes_to(epoch).await;
            bot.rolls(2).await;
            has_begun.store(true, Ordering::Relaxed);
        };
        let paying = async {
            let mut waits = Vec::new();
            while !has_begun.load(Ordering::Relaxed) {
                let began = Instant::now();
                let payment = OperationRequest::Transfer { to: to.clone(), amount: 1 };
                payer.execute(payment, |_| {}).await.unwrap();
                waits.push(began.elapsed());
            }
            waits
        };
        let ((), waits) = tokio::join!(changing, paying);
        let (count, longest) = (waits.len() as u64, waits.iter().max().unwrap());
        println!(
            "epoch {epoch}, node {victim} killed: {count} payments, each within {longest:.0?}"
        );
        balance += count;
    }
    for former in 0..4 {
        cluster.kill(former).await;
    }
    bot.rolls(3).await;
    drop(bot);
    cluster.level().await;
    cluster.agreement.holds();
    for member in cluster.running() {
        assert_eq!(member.client.account(&to).await.unwrap().balance, balance, "{}", member.name);
    }
}

/// Runs where a program of the first release is at hand.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nodes_of_the_first_release_are_exchanged_one_by_one_and_one_is_left_behind() {
    let Some(released) = std::env::var_os(RELEASED).map(PathBuf::from) else {
        crate::skip::left_out(&format!("the first release's program, named by {RELEASED}"));
        return;
    };
    let others = |index| (0..4).filter(|other| *other != index).collect();
    let mut cluster = Cluster::made_of(&vec![released.clone(); 4], others, &[]).await;
    let table = cluster.members[3].open_table(100_000).await;
    cluster.members[3].execute(OperationRequest::Sit { table }).await;
    // Its process stays of the first release, and so does the bot's node.
    let bot = Bot::at(Client::new(&cluster.members[3].data_dir), table);
    bot.rolls(1).await;
    let new = PathBuf::from(BITCRAPS);
    for (index, program) in [(0, &new), (1, &new), (1, &released), (1, &new), (2, &new)] {
        cluster.kill(index).await;
        cluster.members[index].program.clone_from(program);
        cluster.restart(index).await;
        bot.rolls(1).await;
    }
    cluster.level().await;
    cluster.agreement.holds();
    cluster.upgrades(0..3).await;
    let mut left_behind = cluster.members[3].process.take().unwrap();
    until("the old program stops", async || {
        let log = std::fs::read_to_string(cluster.members[3].data_dir.join("log")).unwrap();
        log.contains("finds invalid").then_some(())
    })
    .await;
    left_behind.kill().await.unwrap();
    cluster.comes_to(1).await;
    // The new program resumes from the same journal.
    cluster.members[3].program.clone_from(&new);
    cluster.restart(3).await;
    cluster.comes_to(1).await;
    cluster.level().await;
    cluster.agreement.holds();
}
