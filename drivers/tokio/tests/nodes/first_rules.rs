//! The rules of new and existing networks, and founders who have created two networks.

use std::fs;
use std::path::Path;
use std::process::Stdio;

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::rules;
use bitcraps_protocol::event::{Action, Event};
use bitcraps_protocol::node::{Node, Setup};
use bitcraps_protocol::time::Time;
use bitcraps_store::backup::Subject;
use bitcraps_store::data_dir::DataDir;
use bitcraps_store::journal::Recovery;
use bitcraps_store::{Identity, journal};

use crate::cli::blocking::{answer, command, json, run};
use crate::cli::text;
use crate::cluster::{block_until, free_place};
use crate::process::Process;

fn start(home: &Path, flags: &[&str]) -> Process {
    Process::spawn_ready(command(home, &["node", "--lan", "off"]).args(flags))
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn two_founders_reach_the_newest_rules_by_following_the_advice() {
    let directory = tempfile::tempdir().unwrap();
    let [anna, ben, moved] = ["anna", "ben", "moved"].map(|name| directory.path().join(name));
    let [one, two] = [&anna, &ben].map(|home| answer(home, &["key", "card"]));
    let new = ["network", "new", "--validator", &one, "--validator", &two];
    assert!(answer(&anna, &new).contains("node --genesis FILE"));
    // Stored by 0.8.0 for `--first-rules 4`.
    fs::write(anna.join("first-rules"), "4\n").unwrap();
    answer(&ben, &[&new[..], &["--name", "second"]].concat());
    let at = free_place();
    let _anna = start(&anna, &["--listen", &at]);
    let status = answer(&anna, &["status"]);
    assert!(status.contains("the same genesis"), "{status}");
    assert!(!status.contains("successor") && !status.contains("upgrade"), "{status}");

    let genesis = anna.join("genesis");
    let joining = ["--genesis", genesis.to_str().unwrap(), "--listen", "off", "--peers", &at];
    let refusal = text(&run(&ben, &[&["node"], &joining[..]].concat()).stderr);
    assert!(refusal.contains("take your key along"), "{refusal}");
    fs::create_dir(&moved).unwrap();
    fs::copy(ben.join("identity"), moved.join("identity")).unwrap();
    let _ben = start(&moved, &[&joining[..], &["--accept-lost-journal"]].concat());
    block_until("the first block", || (json(&anna, &["status"])["height"] != 0).then_some(()));
    assert_eq!(json(&anna, &["network", "changes"])["rules"], rules::NEWEST);
}

/// Makes the first block of the sole validator in `home`, under rules 1.
fn begin_with_rules_1(home: &Path) {
    let genesis = DataDir::new(home).genesis().unwrap();
    let (identity, _) = Identity::load_or_create(home, genesis.proof_of_work_bits, None).unwrap();
    let origin = Subject::new(home, &genesis, &identity.keypair).origin();
    let mut recovery = Recovery::open(&journal::directory(home), origin).unwrap();
    let unix_ms = genesis.time.as_millis();
    let setup = Setup::new(genesis, identity.keypair, identity.proof, [3; 32]);
    let mut now = Time::ZERO;
    let mut node = Node::new(setup, now, recovery.by_ref()).unwrap();
    let mut journal = recovery.finish().unwrap();
    node.begin_with_rules(rules::FIRST);
    node.handle(now, Event::WallClock { unix_ms });
    while node.header().height == Height(0) {
        now = node.deadline().unwrap();
        node.handle(now, Event::Tick);
        while let Some(action) = node.poll() {
            if let Action::Persist { position, record } = action {
                journal.append(position, &record).unwrap();
                journal.sync().unwrap();
                node.handle(now, Event::Persisted { position });
            }
        }
    }
}

#[test]
fn host_keeps_the_rules_of_an_existing_network_and_awaits_its_upgrade() {
    let directory = tempfile::tempdir().unwrap();
    let home = directory.path().join("host");
    let host = ["host", "--listen", "off", "--web", "off", "--lan", "off"];
    answer(&home, &["network", "new", "--validator", &answer(&home, &["key", "card"])]);
    begin_with_rules_1(&home);
    let log = directory.path().join("stderr");
    let stderr = fs::File::create(&log).unwrap();
    let _host = Process::spawn(command(&home, &host).stdout(Stdio::null()).stderr(stderr));
    block_until("the advice", || {
        text(&fs::read(&log).unwrap()).contains("waiting for an upgrade").then_some(())
    });
    block_until("the upgrade", || {
        answer(&home, &["network", "upgrade"]).contains("nothing to upgrade").then_some(())
    });
}
