//! A ticket, a receipt and a backup from a network's first epoch still work in epoch 5. The first
//! epoch is 0 if a program of the first release is available, and otherwise 1.

use std::path::{Path, PathBuf};

use bitcraps_api::{OperationRequest, TransactionState};
use bitcraps_tokio::api_client::Client;

use crate::cli::{BITCRAPS, answer, command, fails};
use crate::cluster::{Cluster, until};
use crate::epochs::RELEASED;
use crate::night::Terminal;
use crate::wait::in_time;

impl Cluster {
    /// A member bets and throws the dice; the roll's number.
    async fn rolls(&self, index: usize, table: u32) -> u64 {
        let member = &self.members[index];
        loop {
            let round = member.client.table(table).await.unwrap().round;
            let bet = "pass".to_owned();
            let bet = OperationRequest::Bet { table, round, bet, amount: 5 };
            // The house may be throwing.
            let _ = member.client.submit(bet, true).await;
            let roll = OperationRequest::Roll { table, round };
            if let Ok(done) = member.client.submit(roll, true).await
                && matches!(done.state, TransactionState::Final { .. })
            {
                let settled = async || {
                    let now = member.client.table(table).await.ok()?.round;
                    (now > round).then_some(())
                };
                until("the roll is settled", settled).await;
                return round;
            }
        }
    }

    async fn receipt(&self, index: usize, round: u64, name: &str) -> PathBuf {
        let file = self.home(name);
        let roll = format!("1:{round}");
        self.says(index, &["receipt", &roll, "--out", file.to_str().unwrap()]).await;
        file
    }

    /// An empty change: the validators make a new dice key.
    async fn renews(&self, epoch: u64) {
        self.changes_to(&[3, 2, 4, 5], &[], &[]).await;
        self.comes_to(epoch).await;
    }
}

/// Joins with a ticket, and waits until the node is ready and has its `chips`. A slow one reports
/// that it is ready first.
async fn join(home: &Path, ticket: &str, flags: &[&str], chips: u64) -> Terminal {
    let arguments = [&["join", ticket, "--listen", "127.0.0.1:0"], flags].concat();
    let mut node = Terminal::attach("newcomer", home.to_owned(), command(home, &arguments));
    node.prints_or_exits("ready: ").await.unwrap();
    let received = node.prints_or_exits(&format!("received {chips} ")).await;
    assert_eq!(received, Ok(format!("received {chips} chips")));
    node
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn a_ticket_a_receipt_and_a_backup_of_the_first_epoch_serve_in_epoch_5() {
    let released = std::env::var_os(RELEASED).map(PathBuf::from);
    let programs = vec![released.clone().unwrap_or_else(|| BITCRAPS.into()); 6];
    let others = |index| (0..6).filter(|other| *other != index).collect();
    let mut cluster = Cluster::with_guests(&programs, 4, others, &[], &[]).await;
    cluster.has_dice().await;
    for guest in [4, 5] {
        let address = cluster.members[guest].address().await;
        cluster.says(0, &["transfer", &address, "1000"]).await;
    }
    let table = cluster.members[3].open_table(100_000).await;
    cluster.members[3].execute(OperationRequest::Sit { table }).await;

    // From the first epoch: two tickets, a receipt, and a backup of a validator that stays.
    let round = cluster.rolls(3, table).await;
    let receipt = cluster.receipt(3, round, "old.receipt").await;
    let old = cluster.says(3, &["invite", "--chips", "100"]).await;
    let light = cluster.says(3, &["invite", "--chips", "70"]).await;
    let prefix = if released.is_some() { "ticket1" } else { "ticket2" };
    assert!(old.starts_with(prefix) && light.starts_with(prefix), "{old}");
    let backups = cluster.home("backups");
    let target = ["--target", backups.to_str().unwrap()];
    let backup = |what| [&["backup", what], &target[..]].concat();
    cluster.says(3, &backup("create")).await;

    if released.is_some() {
        for index in 0..6 {
            cluster.kill(index).await;
            cluster.members[index].program = BITCRAPS.into();
            cluster.restart(index).await;
        }
        cluster.upgrades(0..4).await;
    }
    cluster.comes_to(1).await;
    cluster.changes_to(&[0, 1, 2, 3], &[0, 1], &[4, 5]).await;
    cluster.comes_to(2).await;
    for former in 0..2 {
        until("a former validator is told that it may go", async || {
            let leaving = cluster.members[former].client.condition().await.unwrap().leaving;
            leaving.filter(|leaving| leaving.may_go)
        })
        .await;
        cluster.kill(former).await;
    }
    for epoch in 3..=5 {
        cluster.renews(epoch).await;
    }

    // The tickets: on a full node and on a light one.
    for (name, ticket, chips, flags) in
        [("carol", &old, 100, &[][..]), ("dave", &light, 70, &["--light"])]
    {
        let home = cluster.home(name);
        let mut node = join(&home, ticket, flags, chips).await;
        let client = Client::new(&home);
        let is_there = async || (client.status().await.ok()?.epoch == 5).then_some(());
        until("the newcomer is in epoch 5", is_there).await;
        node.process.kill().await.unwrap();
    }
    // A new ticket names the beginning of epoch 5.
    let new = cluster.says(3, &["invite", "--chips", "30"]).await;
    assert!(new.starts_with("ticket2"), "{new}");
    let erin = cluster.home("erin");
    join(&erin, &new, &[], 30).await.process.kill().await.unwrap();
    // In a network that began epoch 5 in another way, the same ticket leads nowhere.
    let milestone = std::fs::read_to_string(erin.join("milestone")).unwrap();
    let start = ["node", "--listen", "127.0.0.1:0"];
    for (kept, why) in [
        (format!("5 {}\n", "ab".repeat(32)), "contradicts the ticket"),
        (milestone[..9].to_owned(), "is damaged"),
    ] {
        std::fs::write(erin.join("milestone"), kept).unwrap();
        let said = in_time(fails(&erin, &start)).await.unwrap();
        assert!(said.contains(why), "{said}");
    }

    // The receipt, and one of the same roll that is made now.
    let genesis = cluster.members[0].data_dir.join("genesis").display().to_string();
    let again = cluster.receipt(3, round, "again.receipt").await;
    assert_eq!(std::fs::read(&receipt).unwrap(), std::fs::read(&again).unwrap());
    let round = cluster.rolls(3, table).await;
    let newest = cluster.receipt(3, round, "new.receipt").await;
    for file in [&receipt, &newest] {
        let verify = ["verify", file.to_str().unwrap(), "--genesis", &genesis];
        answer(&cluster.home("nobody"), &verify).await;
    }

    // The backup: its validator has lost everything else but its key, and validates again.
    cluster.kill(3).await;
    let lost = &cluster.members[3].data_dir;
    std::fs::remove_dir_all(lost.join("journal")).unwrap();
    cluster.says(3, &backup("restore")).await;
    cluster.restart(3).await;
    cluster.comes_to(5).await;
    let votes = async || {
        let status = cluster.members[3].client.status().await.ok()?;
        (status.validator.is_some() && status.abstains.is_none()).then_some(())
    };
    until("the restored validator votes", votes).await;
    cluster.rolls(3, table).await;
    // A later backup of the same chain holds the ends as well.
    cluster.says(3, &backup("create")).await;
    cluster.says(3, &backup("verify")).await;
    cluster.level().await;
    cluster.agreement.holds();
}
