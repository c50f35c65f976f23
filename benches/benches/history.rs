//! Does it take longer to look something up in a longer history?
//!
//! A single validator makes blocks with a transfer each, so that its account has one entry a block.
//! At each length a node derives the history from its journal, and then answers `GET /v1/history`.
//!
//! `cargo bench -p bitcraps-benches --bench history [-- BLOCKS…]`

use std::io::Write as _;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use bitcraps_host::api::{ApiRequest, Body, Call, Caller, HistoryView, Service};
use bitcraps_host::observe::audit::Auditor;
use bitcraps_host::{Host, Options};
use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::{Genesis, Operation, ValidatorCard};
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::event::{Action, Command, Event};
use bitcraps_protocol::identity::{Address, Keypair, ProofOfWork};
use bitcraps_protocol::node::{Node, Setup};
use bitcraps_protocol::time::{BlockTime, Time};
use bitcraps_protocol::wire::Text;
use bitcraps_store::journal::{Journal, Origin, Recovery};
use bitcraps_store::{Identity, journal};

const LENGTHS: [u64; 3] = [10_000, 100_000, 1_000_000];
const START_MS: u64 = 1_700_000_000_000;
const ANSWERS: usize = 1_000;
/// Records between two syncs. Durability does not matter here.
const BATCH: u64 = 5_000;

fn main() {
    let lengths: Vec<u64> =
        std::env::args().skip(1).filter_map(|argument| argument.parse().ok()).collect();
    let lengths = if lengths.is_empty() { LENGTHS.to_vec() } else { lengths };
    let directory = tempfile::tempdir().expect("a directory can be made");
    let directory = directory.path();
    journal::prepare(&journal::directory(directory)).expect("it is empty");
    let validator = Keypair::from_seed([1; 32]);
    let card = ValidatorCard::new(&validator, ProofOfWork(0));
    let funds = vec![(address(&validator), Chips(1 << 40))];
    let name = Text::new("old").expect("a short name");
    let genesis = Genesis::new(name, vec![card], funds, BlockTime(START_MS), 0);
    let genesis = genesis.expect("a sound genesis");
    let mut now = Time::ZERO;
    for blocks in lengths {
        now = grow(directory, &genesis, &validator, now, blocks);
        look_up(directory, &genesis, &validator, blocks);
    }
}

fn address(keypair: &Keypair) -> Address {
    Address { peer: keypair.peer(), proof: ProofOfWork(0) }
}

/// Runs the validator until its journal has this many blocks.
fn grow(
    directory: &Path,
    genesis: &Genesis,
    validator: &Keypair,
    mut now: Time,
    blocks: u64,
) -> Time {
    let origin = Origin { network: genesis.network(), peer: validator.peer() };
    let recovery = Recovery::open(&journal::directory(directory), origin);
    let mut recovery = recovery.expect("it is sound");
    let setup = Setup::new(genesis.clone(), validator.clone(), ProofOfWork(0), [7; 32]);
    let setup = Setup { begins: recovery.begins(), ..setup };
    let mut node = Node::new(setup, now, recovery.by_ref()).expect("it is sound");
    let mut journal = recovery.finish().expect("it is sound");
    let to = address(&Keypair::from_seed([2; 32]));
    while node.status().height < Height(blocks) {
        let unix_ms = START_MS + now.as_micros() / 1_000;
        node.handle(now, Event::WallClock { unix_ms });
        let transfer = Operation::Transfer { to, amount: Chips(1) };
        node.submit(now, Command::Operate(transfer)).expect("it has chips");
        let height = node.status().height;
        while node.status().height == height {
            perform(&mut node, &mut journal, now);
            now = now + Duration::from_millis(1);
            node.handle(now, Event::Tick);
        }
        now = now + Duration::from_millis(100);
    }
    perform(&mut node, &mut journal, now);
    journal.sync().expect("room");
    now
}

fn perform(node: &mut Node, journal: &mut Journal, now: Time) {
    while let Some(action) = node.poll() {
        match action {
            Action::Persist { position, record } => {
                journal.append(position, &record).expect("room");
                if position.0.is_multiple_of(BATCH) {
                    journal.sync().expect("room");
                }
                node.handle(now, Event::Persisted { position });
            }
            Action::Load { key } => {
                let bytes = journal.load(key).expect("it is sound");
                node.handle(now, Event::Loaded { key, bytes });
            }
            _ => {}
        }
    }
}

/// Starts a node in `directory` and measures its response times.
fn look_up(directory: &Path, genesis: &Genesis, validator: &Keypair, blocks: u64) {
    let identity = Identity { keypair: validator.clone(), proof: ProofOfWork(0) };
    let options = Options::new(directory, genesis.clone(), identity);
    let host = Host::start(options).expect("the journal is sound");
    let (auditor, _) = Auditor::new();
    let service = Service::new(host.handle(), directory, Vec::new(), auditor);
    let begun = Instant::now();
    while ask(&service, "last=1").is_none_or(|view| view.height < blocks) {
        thread::sleep(Duration::from_millis(10));
    }
    let derived = begun.elapsed();
    let middle = START_MS + (blocks / 2) * 101;
    let figures = ["last=50".to_owned(), format!("since={middle}&last=50")].map(|query| {
        let mut times: Vec<Duration> = (0..ANSWERS)
            .map(|_| {
                let begun = Instant::now();
                ask(&service, &query).expect("it was there before");
                begun.elapsed()
            })
            .collect();
        times.sort_unstable();
        times[ANSWERS / 2]
    });
    let file = std::fs::metadata(directory.join("history.redb")).map_or(0, |file| file.len());
    let mut out = std::io::stdout().lock();
    writeln!(
        out,
        "{blocks} blocks: the newest 50 entries {:.0?}, of the newer half {:.0?} (medians); new \
         blocks read in {derived:.1?}; {} MB",
        figures[0],
        figures[1],
        file / 1_000_000
    )
    .expect("standard output is there");
}

fn ask(service: &Service, query: &str) -> Option<HistoryView> {
    let route = ApiRequest::parse("GET", &format!("/v1/history?{query}")).ok()?;
    let answer = smol::block_on(service.respond(
        route,
        Call::new(Caller::Owner, &[]),
        std::future::pending(),
    ));
    match answer.body {
        Body::Json(json) => serde_json::from_slice(&json).ok(),
        Body::Metrics(_) | Body::Lines(_) => None,
    }
}
