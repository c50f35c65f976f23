//! A network that has lost its quorum is continued by a successor, in real processes.

use std::fs;
use std::process::Stdio;

use bitcraps_api::ticket::Ticket;
use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::{
    DiceSetup, Heir, Inheritance, Name, OwnBlock, StateEntry, Succession, SuccessionError,
    ValidatorCard,
};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::identity::{Epoch, PeerId};
use bitcraps_protocol::time::BlockTime;
use bitcraps_protocol::wire::{Hash, List, Text, encode, limits};
use bitcraps_store::Identity;
use bitcraps_store::data_dir::DataDir;
use bitcraps_tokio::api_client::Client;

use crate::cli::{answer, command, fails, json};
use crate::cluster::{Agreement, CHIPS, Cluster, until};
use crate::receipts::{python, verify_in_python};
use crate::support::one_validator;

fn read(path: &str) -> Succession {
    Succession::decode(&fs::read(path).unwrap()).unwrap()
}

fn heirs(succession: &mut Succession) -> &mut Vec<Heir> {
    let DiceSetup::Successor(inheritance) = &mut succession.genesis.dice else { panic!() };
    &mut inheritance.heirs
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn two_of_four_keys_are_lost_and_a_successor_keeps_every_chip() {
    let mut cluster = Cluster::start(4).await;
    cluster.comes_to(1).await;
    let homes: Vec<_> = cluster.members.iter().map(|it| it.data_dir.clone()).collect();
    let peers: Vec<PeerId> =
        homes.iter().map(|it| Identity::outside(it).unwrap().unwrap().address.peer).collect();
    let [early, file, forged] = ["early", "file", "forged"].map(|it| cluster.home(it));
    let [early, file, forged] = [&early, &file, &forged].map(|it| it.to_str().unwrap());
    let (anna, bert) =
        (cluster.says(0, &["key", "card"]).await, cluster.says(1, &["key", "card"]).await);
    let found =
        ["network", "successor", "found", "--validator", &anna, "--validator", &bert, "--out"];

    // Chips rest in a bank, in bets, in a game's escrow and in an unclaimed ticket.
    cluster.says(0, &["name", "anna"]).await;
    cluster.says(3, &["name", "dora"]).await;
    cluster.members[0].open_patient_table(100_000).await;
    cluster.says(0, &["invite", "--group", "--table", "1", "--chips", "50"]).await;
    let ticket: Ticket = cluster.says(0, &["invite", "--chips", "500"]).await.parse().unwrap();
    cluster.says(0, &[&found[..], &[early]].concat()).await;
    cluster.spread().await;
    for (player, bet) in [(1, "pass"), (3, "buy:4")] {
        cluster.says(player, &["sit", "1"]).await;
        cluster.says(player, &["bet", "1", bet, "100"]).await;
    }
    cluster.says(0, &["invite", "--group", "--approve"]).await;
    cluster.says(2, &["transfer", &cluster.members[1].address().await, "7"]).await;
    cluster.spread().await;
    let voucher = ticket.voucher.unwrap();
    let balances = [CHIPS - 500, CHIPS + 7, CHIPS - 7, CHIPS, 500];
    let owners = peers.iter().copied().chain([voucher.address().peer]);
    let expected: SortedMap<PeerId, u64> = owners.zip(balances).collect();

    cluster.kill(2).await;
    cluster.kill(3).await;
    let said = fails(&homes[0], &["network", "change", "--remove", "dora"]).await;
    assert!(
        said.contains("tolerates no faulty validator") && said.contains("is not final"),
        "{said}"
    );
    until("status names the way out", async || {
        cluster.says(1, &["status"]).await.contains("if their keys are lost").then_some(())
    })
    .await;

    cluster.says(0, &[&found[..], &[file]].concat()).await;
    let mut honest = read(file);
    let inherited = heirs(&mut honest).iter().map(|heir| (heir.peer, heir.balance.0));
    assert_eq!(inherited.collect::<SortedMap<_, _>>(), expected);
    refuses_every_forgery(&honest, peers[0], peers[3]);

    let mut tampered = honest.clone();
    heirs(&mut tampered).retain(|heir| heir.peer != peers[1]);
    fs::write(forged, tampered.encode()).unwrap();
    let refused = cluster.home("refused");
    for (file, why) in [(forged, "the chips that it had"), (early, "later final block")] {
        let join = ["network", "successor", "join", file, "--into", refused.to_str().unwrap()];
        let said = fails(&homes[1], &join).await;
        assert!(said.contains(why) && !refused.exists(), "{said}");
    }
    let (old, dora) = (ticket.network.to_string(), peers[3].to_string());
    let verify = ["network", "successor", "verify", file, "--network", &old, "--account", &dora];
    assert_eq!(json(&cluster.home("no chain"), &verify).await["account"]["balance"], CHIPS);

    let mut tickets = Vec::new();
    for (index, home) in homes.iter().enumerate().take(2) {
        cluster.kill(index).await;
        let old = home.with_extension("old");
        fs::rename(home, &old).unwrap();
        let join = ["network", "successor", "join", file, "--into", home.to_str().unwrap()];
        let joined = json(&old, &join).await;
        tickets.extend(joined["tickets"].as_array().unwrap().clone());
        assert_eq!(joined["journal_lost"], false);
        assert_eq!(joined["account"]["was_host"], index == 0);
        assert_eq!(DataDir::new(&old).genesis().unwrap(), honest.predecessor);
    }
    // A key never gets a second fresh journal.
    let again = ["network", "successor", "join", file, "--into", refused.to_str().unwrap()];
    let said = fails(&homes[1], &[&again[..], &["--network", &old]].concat()).await;
    assert!(said.contains("already joined") && !refused.exists(), "{said}");
    let remembered = [
        ("via", "a.test?token=A\n"),
        ("via-roots", "/a.pem"),
        ("ticket-gateways", "b.test\n"),
        ("remove-dealers", "off\n"),
    ];
    for (name, text) in remembered {
        fs::write(homes[1].with_extension("old").join(name), text).unwrap();
    }
    let said = answer(&homes[1].with_extension("old"), &again).await;
    assert!(said.contains("--accept-lost-journal") && said.contains("KEY@GATEWAY"), "{said}");
    for (name, text) in remembered {
        assert_eq!(fs::read_to_string(refused.join(name)).unwrap(), text);
    }
    let [renewed] = &tickets[..] else { panic!("{tickets:?}") };
    let renewed: Ticket = renewed["ticket"].as_str().unwrap().parse().unwrap();
    assert_eq!((renewed.network, renewed.voucher), (honest.genesis.network(), Some(voucher)));

    cluster.agreement = Agreement::default();
    cluster.restart(0).await;
    cluster.restart(1).await;
    cluster.comes_to(1).await;
    for (peer, balance) in &expected {
        let account = cluster.members[1].client.account(&peer.to_string()).await.unwrap();
        assert_eq!(account.balance, *balance, "{peer}");
    }
    assert_eq!(json(&homes[1], &["balance", "dora"]).await["peer"], dora);
    cluster.members[0].open_patient_table(100_000).await;
    cluster.spread().await;
    cluster.says(1, &["sit", "1"]).await;
    cluster.says(1, &["bet", "1", "pass", "10"]).await;
    cluster.says(1, &["roll", "1"]).await;
    assert_eq!(cluster.members[1].client.table(1).await.unwrap().round, 2);
    if let Some(python) = python() {
        let (receipt, genesis) = (cluster.home("receipt"), homes[1].join("genesis"));
        cluster.says(1, &["receipt", "1:1", "--out", receipt.to_str().unwrap()]).await;
        let (text, code) =
            verify_in_python(&python, &receipt, &["--genesis", genesis.to_str().unwrap()]);
        assert_eq!(code, Some(0), "{text}");
    }
    let renewed = json(&homes[0], &["invite", "--group", "--table", "1"]).await;
    assert!(renewed["needs_approval"] == true && renewed["buy_in"] == 50, "{renewed}");
    cluster.level().await;
    cluster.agreement.holds();
}

/// Tries what a dishonest founder could do to `victim`.
fn refuses_every_forgery(honest: &Succession, founder: PeerId, victim: PeerId) {
    let network = honest.predecessor.network();
    let verdict = |forge: &dyn Fn(&mut Succession)| {
        let mut forged = honest.clone();
        forge(&mut forged);
        forged.verify(network).err()
    };
    let edit = |it: &mut Succession, peer: PeerId, change: &dyn Fn(&mut Heir)| {
        heirs(it).iter_mut().filter(|heir| heir.peer == peer).for_each(change);
    };
    let steal_chip = |it: &mut Succession| {
        edit(it, victim, &|heir| heir.balance.0 -= 1);
        edit(it, founder, &|heir| heir.balance.0 += 1);
    };
    let dora = honest.genesis.inheritance().unwrap().heir(&victim).unwrap().name.clone();
    let mint = List::new(vec![(honest.genesis.validators[0].address, Chips(1))]).unwrap();
    let is_account = |entry: &StateEntry| matches!(entry, StateEntry::Account(_));
    let is_end = |entry: &StateEntry| matches!(entry, StateEntry::End(_));
    let verdicts = [
        verdict(&|_| {}),
        verdict(&steal_chip),
        verdict(&|it| heirs(it).retain(|heir| heir.peer != victim)),
        verdict(&|it| edit(it, founder, &|heir| heir.name.clone_from(&dora))),
        verdict(&|it| it.genesis.allocations = mint.clone()),
        verdict(&|it| it.genesis.proof_of_work_bits = 0),
        verdict(&|it| it.entries.retain(|(_, entry)| !is_account(entry))),
        verdict(&|it| it.entries.retain(|(_, entry)| !is_end(entry))),
        verdict(&|it| it.header.commitments.state = Hash::default()),
        verdict(&|it| it.predecessor = honest.genesis.clone()),
    ];
    let expected = [
        None,
        Some(SuccessionError::OtherBalance(founder.min(victim))),
        Some(SuccessionError::OtherBalance(victim)),
        Some(SuccessionError::OtherName(founder)),
        Some(SuccessionError::OtherGenesis),
        Some(SuccessionError::OtherGenesis),
        Some(SuccessionError::OtherState),
        Some(SuccessionError::NotFinal),
        Some(SuccessionError::NotFinal),
        Some(SuccessionError::OtherNetwork(honest.genesis.network())),
    ];
    assert_eq!(verdicts, expected);

    // Former validators can sign a fork at any height.
    let height = honest.header.height.0;
    let position = |epoch, height| {
        let mut own = honest.header;
        (own.epoch, own.height, own.time) = (Epoch(epoch), Height(height), BlockTime(1));
        honest.compare(Some(&own), &[]).unwrap()
    };
    assert_eq!(honest.compare(Some(&honest.header), &[]), Some(OwnBlock::Same));
    assert_eq!(
        [position(1, height - 1), position(1, height + 1)],
        [OwnBlock::Earlier, OwnBlock::Later]
    );
    let forks = [position(1, height), position(2, height - 1), position(0, height + 1)];
    assert_eq!(forks, [OwnBlock::Conflicting; 3]);
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn full_genesis_is_inherited_from_a_snapshot_and_overflows_by_its_smallest_accounts() {
    let directory = tempfile::tempdir().unwrap();
    let (home, _) = one_validator(directory.path());
    let mut genesis = DataDir::new(&home).genesis().unwrap();
    let heir = |index: u64| Heir {
        peer: PeerId(Hash::of("test", &index).0),
        balance: Chips(index),
        name: Some(Name {
            name: Text::new(format!("p{index}")).unwrap(),
            since: BlockTime(1 << 40),
        }),
    };
    let (network, block) = (Hash::default(), Hash::default());
    let mut size_with = |heirs: &[Heir]| {
        let inheritance = Inheritance { network, height: Height(1), block, heirs: heirs.to_vec() };
        genesis.dice = DiceSetup::Successor(Box::new(inheritance));
        genesis.encode().len()
    };
    // The room that is left is enough for the next genesis, but not for a second validator.
    let mut expected: Vec<Heir> = (0..5000).map(heir).collect();
    let room = limits::GENESIS_BYTES - 32 - size_with(&expected);
    expected.extend((5000..).map(heir).take(room / encode(&heir(5000)).len()));
    assert!(size_with(&expected) < limits::GENESIS_BYTES);
    fs::write(home.join("genesis"), genesis.encode()).unwrap();
    let card: ValidatorCard = genesis.validators[0];
    expected.push(Heir { peer: card.address.peer, balance: Chips(CHIPS), name: None });
    expected.sort_by_key(|heir| heir.peer);

    let mut node = command(&home, &["node", "--listen", "127.0.0.1:0", "--lan", "off"]);
    let mut node = node.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    let client = Client::new(&home);
    until("it has a snapshot", async || {
        client.status().await.ok()?.dice.version?;
        let snapshot = client.make_snapshot().await.ok()?.newest;
        let _ = command(&home, &["name", "--clear"]).output().await;
        snapshot
    })
    .await;
    node.kill().await.unwrap();

    let mut files = Vec::new();
    for name in ["first", "second"] {
        let (card, file) = (card.to_string(), directory.path().join(name));
        let out = file.to_str().unwrap();
        answer(&home, &["network", "successor", "found", "--validator", &card, "--out", out]).await;
        files.push(read(out));
    }
    assert!(files[0] == files[1] && *heirs(&mut files[0]) == expected);

    let (other, file) = (directory.path().join("other"), directory.path().join("overflow"));
    let (card, second) = (card.to_string(), answer(&other, &["key", "card"]).await);
    let out = file.to_str().unwrap();
    let validators = ["--validator", &card, "--validator", &second];
    let found =
        [&["network", "successor", "found", "--private", "--out", out], &validators[..]].concat();
    let said = fails(&home, &found).await;
    assert!(said.contains("--drop-smallest") && !file.exists(), "{said}");
    let view = json(&home, &[&found[..], &["--drop-smallest"]].concat()).await;
    let (mut overflow, dropped) = (read(out), view["left_out_accounts"].as_u64().unwrap());
    expected.retain(|heir| heir.balance.0 >= dropped);
    assert!(*heirs(&mut overflow) == expected);
    assert_eq!(view["left_out_chips"], (0..dropped).sum::<u64>());
    let one_more = overflow.genesis.encode().len() + encode(&heir(dropped - 1)).len();
    assert!(one_more > limits::GENESIS_BYTES);

    let (old, smallest) = (genesis.network().to_string(), heir(0).peer.to_string());
    let verify = ["network", "successor", "verify", out, "--network", &old, "--account", &smallest];
    assert_eq!(json(&other, &verify).await["account"]["left_out"], true);
    let join = ["network", "successor", "join", out, "--network", &old];
    let said = fails(&other, &join).await;
    assert!(said.contains("the successor is private"), "{said}");
    let key = view["network_key"].as_str().unwrap();
    let said = answer(&other, &[&join[..], &["--network-key", key]].concat()).await;
    assert!(said.contains("is not among them") && !said.contains("lost-journal"), "{said}");
}

/// The file was written by a network with an open bet, whose four validators started with 1,000
/// chips each.
#[test]
fn version_1_file_still_verifies() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/nodes/successor-1.golden");
    let golden = read(path);
    let state = golden.verify(golden.predecessor.network()).unwrap();
    assert_eq!((state.supply(), state.tables().count()), (Chips(4000), 1));
    assert_eq!(golden.encode(), fs::read(path).unwrap());
}
