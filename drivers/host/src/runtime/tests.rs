//! Tests that the journal's check and repair agree with the start of a real node.

use bitcraps_protocol::chain::{Genesis, Operation, ValidatorCard};
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::event::{Action, Command, Event, Label, Record};
use bitcraps_protocol::journal::Entry;
use bitcraps_protocol::node::{Node, Setup};
use bitcraps_protocol::time::{BlockTime, Time};
use bitcraps_protocol::wire::Text;
use bitcraps_store::Identity;
use bitcraps_store::data_dir::DataDir;
use bitcraps_store::journal::{Origin, begin_after_loss, check_start, directory, repair_start};
use bytes::Bytes;

use crate::config::Options;
use crate::runtime::Host;

/// The journal of a lone validator with at least 10 blocks and a snapshot at height 8.
fn records(genesis: &Genesis, identity: &Identity) -> Vec<Record> {
    let mut setup = Setup::new(genesis.clone(), identity.keypair.clone(), identity.proof, [1; 32]);
    setup.config.snapshots.interval = 8;
    let (mut now, mut records) = (Time::ZERO, Vec::new());
    let mut node = Node::new(setup, now, []).unwrap();
    while node.status().height.0 < 10 {
        let transfer = Operation::Transfer { to: identity.address(), amount: Chips(1) };
        node.submit(now, Command::Operate(transfer)).unwrap();
        while let Some(action) = node.poll() {
            if let Action::Persist { position, record } = action {
                records.push(record);
                node.handle(now, Event::Persisted { position });
            }
        }
        now = node.deadline().unwrap();
        node.handle(now, Event::Tick);
    }
    records
}

#[test]
fn check_and_repair_agree_with_a_start() {
    let identity = Identity::generate(0).unwrap();
    let cards = vec![ValidatorCard::new(&identity.keypair, identity.proof)];
    let (name, chips) = (Text::new("alone").unwrap(), vec![(identity.address(), Chips(100))]);
    let genesis = Genesis::new(name, cards, chips, BlockTime(1_700_000_000_000), 0).unwrap();
    let intact = records(&genesis, &identity);
    let blocks = intact.iter().filter(|it| matches!(it.label, Label::Block(_))).count() as u64;
    let mut without_parts = intact.clone();
    without_parts.retain(|it| !matches!(Entry::from_bytes(&it.bytes), Ok(Entry::Part { .. })));
    let mut unreadable = intact.clone();
    let last = unreadable.iter_mut().rfind(|it| matches!(it.label, Label::Block(_)));
    last.unwrap().bytes = Bytes::from_static(&[3]);

    for (records, is_sound, height) in
        [(intact, true, blocks), (without_parts, false, blocks), (unreadable, false, blocks - 1)]
    {
        let home = tempfile::tempdir().unwrap();
        let data_dir = DataDir::new(home.path());
        data_dir.adopt(&genesis).unwrap();
        let origin = Origin { network: genesis.network(), peer: identity.keypair.peer() };
        let mut journal = begin_after_loss(&directory(home.path()), origin).unwrap();
        for record in &records {
            journal.append(journal.next(), record).unwrap();
        }
        journal.sync().unwrap();
        drop(journal);
        let start = || Host::start(Options::new(home.path(), genesis.clone(), identity.clone()));
        let findings = check_start(&data_dir, |_| {}).unwrap();
        assert_eq!((findings.damage.is_none(), findings.blocks), (is_sound, height));
        assert_eq!(start().is_ok(), is_sound);
        assert_eq!(repair_start(&data_dir, false).unwrap().is_none(), is_sound);
        assert!(start().unwrap().handle().status().height.0 >= height);
    }
}
