//! Runs a single validator with several players, a simulated clock and a real journal. The history
//! must add up to the chain's balances, whatever happens to the files.

use std::fs;

use bitcraps_protocol::chain::game::{Claim, GameOperation, InvitationTerms};
use bitcraps_protocol::chain::{
    BlockError, Operation, Replica, TableAction, TableId, Transaction, ValidatorCard, rules,
};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::craps::{Bet, Chips, Phase, Round, Rules};
use bitcraps_protocol::event::{Action, Command, Event, Notice};
use bitcraps_protocol::identity::{Address, Keypair, PeerId, ProofOfWork};
use bitcraps_protocol::journal::Entry as JournalEntry;
use bitcraps_protocol::ledger::Nonce;
use bitcraps_protocol::node::{Config, Node, Setup, SnapshotConfig};
use bitcraps_protocol::receipt::{Asked, Trust};
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::time::{BlockTime, Time};
use bitcraps_protocol::wire::Text;

use super::indexing::FAST_POLL;
use super::*;
use crate::deadline::Deadline;
use crate::journal::{Journal, Origin, Recovery};

const START: u64 = 1_800_000_000_000;
const CHIPS: u64 = 100_000;
const PLAYERS: usize = 5;
const TABLE: TableId = TableId(1);
/// Snapshots are this many blocks apart, so that a test sees many.
const INTERVAL: u64 = 64;
/// The limit of a wait without progress.
const TIMEOUT: Duration = Duration::from_secs(60);

struct HistoryFixture {
    directory: tempfile::TempDir,
    genesis: Genesis,
    /// The first one is the validator, which owns the table.
    keys: Vec<Keypair>,
    nonces: SortedMap<PeerId, u64>,
    node: Node,
    journal: Journal,
    now: Time,
    rng: Rng,
    rolls: Vec<(Round, u64)>,
}

impl HistoryFixture {
    fn new() -> Self {
        Self::called("history")
    }

    fn called(name: &str) -> Self {
        Self::with_rules(name, rules::FIRST)
    }

    fn with_rules(name: &str, version: u32) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let keys: Vec<_> = (1..=PLAYERS).map(|it| Keypair::from_seed([it as u8; 32])).collect();
        let card = ValidatorCard::new(&keys[0], ProofOfWork(0));
        let funds = keys.iter().map(|it| (address(it), Chips(CHIPS))).collect();
        let name = Text::new(name).unwrap();
        let genesis = Genesis::new(name, vec![card], funds, BlockTime(START), 0).unwrap();
        journal::prepare(&journal::directory(directory.path())).unwrap();
        let (mut node, journal) = open(directory.path(), &genesis, &keys[0], None, Time::ZERO);
        node.begin_with_rules(version);
        let (nonces, rng) = (SortedMap::new(), Rng::new([9; 32]));
        let (now, rolls) = (Time::ZERO, Vec::new());
        let mut fixture = Self { directory, genesis, keys, nonces, node, journal, now, rng, rolls };
        fixture.until(|node| node.state().meta().dice_key.is_some());
        fixture
    }

    /// Stops the node, and starts it from its journal.
    fn restart(self, keep: Option<u64>) -> Self {
        let Self { directory, genesis, keys, nonces, node, journal, now, rng, rolls } = self;
        drop((node, journal));
        let (node, journal) = open(directory.path(), &genesis, &keys[0], keep, now);
        Self { directory, genesis, keys, nonces, node, journal, now, rng, rolls }
    }

    /// Runs the node until `holds` is true.
    fn until(&mut self, holds: impl Fn(&Node) -> bool) {
        for _ in 0..100_000 {
            while let Some(action) = self.node.poll() {
                match action {
                    Action::Persist { position, record } => {
                        self.journal.append(position, &record).unwrap();
                    }
                    Action::Load { key } => {
                        let bytes = self.journal.load(key).unwrap();
                        self.node.handle(self.now, Event::Loaded { key, bytes });
                    }
                    Action::Notify(Notice::Settled { round, .. }) => {
                        self.rolls.push((round, self.node.header().height.0));
                    }
                    _ => {}
                }
            }
            if let Some(position) = self.journal.sync().unwrap() {
                self.node.handle(self.now, Event::Persisted { position });
            } else if holds(&self.node) {
                return;
            } else {
                self.now = self.node.deadline().unwrap().max(self.now);
                let unix_ms = START + self.now.as_micros() / 1000;
                self.node.handle(self.now, Event::WallClock { unix_ms });
                self.node.handle(self.now, Event::Tick);
            }
        }
        panic!("it never happens");
    }

    /// Submits an operation of a player; a refused one changes nothing.
    fn submit(&mut self, player: usize, operation: Operation) -> bool {
        let key = &self.keys[player];
        let nonce = self.nonces.get(&key.peer()).copied().unwrap_or_default() + 1;
        let expires = Height(self.node.header().height.0 + 1000);
        let transaction =
            Transaction { sender: address(key), nonce: Nonce(nonce), expires, operation };
        let signed = transaction.sign(key, self.genesis.network()).signed().clone();
        let is_accepted = self.node.submit(self.now, Command::Submit(signed)).is_ok();
        if is_accepted {
            self.nonces.insert(key.peer(), nonce);
        }
        is_accepted
    }

    /// Waits until nothing is pending.
    fn calm(&mut self) {
        self.until(|node| node.status().waiting_transactions == 0);
    }

    fn open_table(&mut self) {
        let (name, bank) = (Text::new("=home").unwrap(), Chips(50_000));
        let rules = Rules::default();
        assert!(self.submit(0, Operation::OpenTable { name, rules, bank }));
        self.calm();
    }

    /// Players come, bet, pay one another and leave, and the owner moves chips, while dice roll.
    fn play(&mut self, rolls: usize) {
        const BETS: [Bet; 4] = [Bet::Pass, Bet::DontPass, Bet::Field, Bet::Come];
        let end = self.rolls.len() + rolls;
        while self.rolls.len() < end {
            for player in 0..PLAYERS {
                let round = self.node.state().table(TABLE).unwrap().table.round();
                let amount = Chips(5 * (1 + self.rng.below(8)));
                let table = TABLE;
                let bet = BETS[self.rng.below(BETS.len() as u64) as usize];
                match self.rng.below(12) {
                    0 => self.submit(player, Operation::Stand { table }),
                    1 => {
                        let to = address(&self.keys[(player + 1) % PLAYERS]);
                        self.submit(player, Operation::Transfer { to, amount })
                    }
                    2 => self.submit(player, Operation::Fund { table, amount }),
                    3 => self.submit(0, Operation::Draw { table, amount }),
                    4 => {
                        let down = Operation::TakeDown { table, round, bet, amount: None };
                        self.submit(player, down)
                    }
                    _ => {
                        self.submit(player, Operation::Sit { table });
                        self.submit(player, Operation::Bet { table, round, bet, amount })
                    }
                };
            }
            self.calm();
            self.roll();
        }
    }

    fn roll(&mut self) {
        let game = &self.node.state().table(TABLE).unwrap().table;
        let (round, shooter, table) = (game.round(), game.shooter(), TABLE);
        for player in 0..PLAYERS {
            self.submit(player, Operation::Ready { table, round });
        }
        let shooter = self.keys.iter().position(|it| Some(it.peer().0) == shooter.map(|it| it.0));
        let Some(shooter) = shooter else { return };
        self.calm();
        if !self.submit(shooter, Operation::Roll { table, round }) {
            return;
        }
        if self.rng.below(4) == 0 {
            // While the dice are in the air.
            self.submit(0, Operation::Fund { table, amount: Chips(7) });
            self.submit(0, Operation::Draw { table, amount: Chips(11) });
        }
        let is_settled = |node: &Node| {
            let game = &node.state().table(TABLE).unwrap().table;
            game.round() > round && matches!(game.phase(), Phase::Betting { .. })
        };
        self.until(is_settled);
    }

    fn keep(&self) -> Indexer {
        Indexer::start(self.directory.path(), self.genesis.clone()).unwrap()
    }

    /// Asserts that the history of every account and bank adds up to its balance in the state.
    fn adds_up(&self, history: &History) {
        wait(history, self.node.header().height.0);
        let state = self.node.state();
        let accounts = state.accounts().map(|(peer, it)| (Owner::Account(peer), it.balance));
        let banks = state.tables().map(|(id, it)| (Owner::Bank(id.0), it.table.funds()));
        for (owner, balance) in accounts.chain(banks) {
            let page = all(history, owner);
            let book = page.book.unwrap();
            assert_eq!(book.balance, balance, "{owner:?}");
            assert_eq!(page.entries.len() as u64, book.entries);
            let mut sum = 0;
            for entry in &page.entries {
                sum += entry.change;
                assert_eq!(i128::from(entry.balance.0), sum, "{owner:?}: {entry:?}");
            }
            assert_eq!(sum, i128::from(balance.0));
            for session in page.sessions.iter().filter(|it| it.ended.is_none()) {
                let bets = state.table(TableId(session.table)).unwrap().table.bets();
                let own = bets.filter(|(whose, ..)| Owner::Account(PeerId(whose.0)) == owner);
                assert_eq!(session.up.0, own.map(|(.., stake)| stake.0).sum::<u64>(), "{owner:?}");
            }
        }
    }
}

fn address(keypair: &Keypair) -> Address {
    Address { peer: keypair.peer(), proof: ProofOfWork(0) }
}

fn open(
    directory: &Path,
    genesis: &Genesis,
    keypair: &Keypair,
    keep: Option<u64>,
    now: Time,
) -> (Node, Journal) {
    let origin = Origin { network: genesis.network(), peer: keypair.peer() };
    let recovery = Recovery::open(&journal::directory(directory), origin).unwrap();
    let mut recovery = recovery.with_segment_bytes(200_000).keeping(keep);
    let snapshots = SnapshotConfig { interval: INTERVAL, ..SnapshotConfig::default() };
    let setup = Setup {
        config: Config { snapshots, ..Config::default() },
        begins: recovery.begins(),
        ..Setup::new(genesis.clone(), keypair.clone(), ProofOfWork(0), [3; 32])
    };
    let node = Node::new(setup, now, recovery.by_ref()).unwrap();
    (node, recovery.finish().unwrap())
}

fn wait(history: &History, height: u64) {
    let (mut deadline, mut highest) = (Deadline::after(TIMEOUT), None);
    loop {
        let indexed = history.facts().ok().flatten().map(|facts| facts.height);
        if indexed >= Some(height) {
            return;
        }
        if indexed > highest {
            (deadline, highest) = (Deadline::after(TIMEOUT), indexed);
        }
        assert!(!deadline.has_passed(), "history stays at {indexed:?}, short of block {height}");
        let (reply, _) = oneshot::channel();
        let _ = history.waiters.send(Waiter { height, until: Instant::now() + FAST_POLL, reply });
        thread::sleep(FAST_POLL);
    }
}

impl History {
    /// Blocks until a request for the block at `height` would be answered.
    pub(crate) fn wait_for(&self, height: u64) {
        let mut deadline = Deadline::after(TIMEOUT);
        // The request's own limit would not grow on a busy machine.
        let mut request = std::pin::pin!(self.catch_up_within(height, 100 * TIMEOUT));
        let mut context = std::task::Context::from_waker(std::task::Waker::noop());
        while request.as_mut().poll(&mut context).is_pending() && !deadline.has_passed() {
            thread::sleep(FAST_POLL);
        }
    }
}

fn all(history: &History, owner: Owner) -> Page {
    history.page(Scope { owner, table: None, last: usize::MAX, since: 0 }).unwrap()
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn history_adds_up_to_the_balances_through_many_rolls_restarts_and_lost_files() {
    let mut fixture = HistoryFixture::new();
    fixture.open_table();
    let mut keeper = fixture.keep();
    for _ in 0..bitcraps_protocol::testing::sampling::choose(2, 4) {
        fixture.play(60);
        fixture.adds_up(&keeper.history());
        drop(keeper);
        // Blocks added while indexing is stopped are indexed after the next start.
        fixture.play(5);
        fixture = fixture.restart(None);
        keeper = fixture.keep();
        fixture.adds_up(&keeper.history());
    }
    let history = keeper.history();
    let facts = history.facts().unwrap().unwrap();
    assert_eq!((facts.begins, facts.fetched), (0, false));
    let player = Owner::Account(fixture.keys[1].peer());
    let (page, bank) = (all(&history, player), all(&history, Owner::Bank(1)));
    assert!(page.sessions.len() > 3, "players come and go");
    for session in &page.sessions {
        assert!(session.whole && session.ended.is_none_or(|ended| ended >= session.begun));
    }
    let played = page.entries.iter().filter(|entry| entry.session > 0);
    let net: i128 = played.map(|entry| entry.change).sum();
    assert_eq!(net, page.sessions.iter().map(|session| session.change).sum());
    drop((keeper, history));

    // The blocks alone give the same result, whether the file is missing, damaged or foreign.
    let path = fixture.directory.path().join(store::FILE);
    let damages: [&dyn Fn(); 3] =
        [&|| fs::remove_file(&path).unwrap(), &|| fs::write(&path, [7; 9000]).unwrap(), &|| {
            let other = HistoryFixture::called("other");
            let keeper = other.keep();
            wait(&keeper.history(), other.node.header().height.0);
            drop(keeper);
            fs::copy(other.directory.path().join(store::FILE), &path).unwrap();
        }];
    for damage in damages {
        damage();
        let keeper = fixture.keep();
        fixture.adds_up(&keeper.history());
        assert_eq!(all(&keeper.history(), player).entries, page.entries);
        assert_eq!(all(&keeper.history(), Owner::Bank(1)).entries, bank.entries);
    }
    assert!(fixture.directory.path().join(store::DAMAGED_FILE).is_file());
}

#[test]
#[cfg_attr(windows, ignore = "redb's lock keeps the test from copying an open database")]
fn reading_the_indexed_height_changes_neither_a_closed_file_nor_that_of_a_crash() {
    let mut fixture = HistoryFixture::new();
    fixture.open_table();
    fixture.adds_up(&fixture.keep().history());
    let (home, network) = (fixture.directory.path(), fixture.genesis.network());
    let file = home.join(store::FILE);
    let closed = fs::read(&file).unwrap();
    let database = redb::Database::open(&file).unwrap();
    let crashed = fs::read(&file).unwrap();
    drop(database);
    assert!(crashed != closed);
    for bytes in [closed, crashed] {
        fs::write(&file, &bytes).unwrap();
        assert_eq!(indexed_height(home, network), fixture.node.header().height);
        assert!(fs::read(&file).unwrap() == bytes);
    }
}

#[test]
fn index_of_a_discarded_branch_is_rebuilt() {
    let indexed = |seed: u8, rolls: usize| {
        let mut fixture = HistoryFixture::new();
        fixture.rng = Rng::new([seed; 32]);
        fixture.open_table();
        fixture.play(rolls);
        fixture.adds_up(&fixture.keep().history());
        fixture
    };
    let file = |fixture: &HistoryFixture| fixture.directory.path().join(store::FILE);
    let fixture = indexed(1, 4);
    // Another branch that is longer or shorter, and this branch, each also as 0.3.0 indexed it.
    for (seed, rolls, has_hashes, rebuilds) in
        [(2, 8, true, 1), (2, 2, true, 1), (2, 2, false, 1), (1, 8, true, 0), (1, 2, false, 0)]
    {
        let other = indexed(seed, rolls);
        fs::copy(file(&other), file(&fixture)).unwrap();
        if !has_hashes {
            let database = redb::Database::open(file(&fixture)).unwrap();
            let writing = database.begin_write().unwrap();
            assert!(writing.delete_table(store::BLOCKS).unwrap());
            writing.commit().unwrap();
        }
        let indexer = fixture.keep();
        let history = indexer.history();
        history.wait_for(fixture.node.header().height.0);
        assert_eq!(history.store.rebuilds(), rebuilds, "{seed} {rolls} {has_hashes}");
        let is_ahead = seed == 1 && rolls > 4;
        if is_ahead { &other } else { &fixture }.adds_up(&history);
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn counted_play_survives_a_rebuild_without_the_pruned_blocks() {
    let mut fixture = HistoryFixture::new();
    fixture.open_table();
    fixture.play(30);
    fixture = fixture.restart(Some(INTERVAL));
    let keeper = fixture.keep();
    fixture.adds_up(&keeper.history());
    fixture.play(80);
    fixture.adds_up(&keeper.history());
    let (player, mut played) = (fixture.keys[1].peer(), Played::with_stakes(0));
    keeper.history().follow_play(player, TABLE.0, 0, &mut played).unwrap();
    assert!(!played.has_gap);
    drop(keeper);

    fs::write(fixture.directory.path().join(store::FILE), [7; 9000]).unwrap();
    let keeper = fixture.keep();
    fixture.adds_up(&keeper.history());
    assert_eq!(fs::read(fixture.directory.path().join(store::DAMAGED_FILE)).unwrap(), [7; 9000]);
    for mut again in [played, Played::resume(played.height, played.change)] {
        keeper.history().follow_play(player, TABLE.0, 0, &mut again).unwrap();
        assert_eq!((again.change, again.has_gap), (played.change, false));
    }
    let mut late = Played::with_stakes(0);
    keeper.history().follow_play(player, TABLE.0, 0, &mut late).unwrap();
    assert!(late.has_gap);
}

#[test]
fn a_wrong_state_root_is_found_after_any_number_of_unchecked_blocks() {
    let mut fixture = HistoryFixture::new();
    fixture.open_table();
    fixture.play(2);
    let mut follower = Follower::new(&journal::directory(fixture.directory.path()), Position(0));
    let mut blocks = Vec::new();
    while let Some((_, record)) = follower.next().unwrap() {
        if let Ok(JournalEntry::Decided(decided)) = JournalEntry::from_bytes(&record.bytes) {
            blocks.push(decided.block);
        }
    }
    let last = blocks.pop().unwrap();
    let mut wrong = last.header;
    wrong.commitments.state.0[0] ^= 1;
    for (header, verdict) in [(last.header, Ok(())), (wrong, Err(BlockError::WrongCommitments))] {
        let mut replica = Replica::new(&fixture.genesis);
        let genesis_root = replica.state().root();
        assert_eq!(replica.execute(&header, &last.body), Err(BlockError::UnknownParent));
        for block in &blocks {
            replica.execute(&block.header, &block.body).unwrap();
        }
        assert_eq!(replica.execute(&header, &[0; 5]), Err(BlockError::WrongBody));
        replica.execute(&header, &last.body).unwrap();
        assert_eq!(replica.state().root(), genesis_root, "nothing was hashed");
        assert_eq!(replica.check_root(), verdict);
        assert_eq!(replica.state().root(), fixture.node.state().root());
    }
}

#[test]
fn pages_match_the_filtered_full_history() {
    let mut fixture = HistoryFixture::new();
    fixture.open_table();
    fixture.play(40);
    let keeper = fixture.keep();
    fixture.adds_up(&keeper.history());
    let history = keeper.history();
    let owner = Owner::Account(fixture.keys[2].peer());
    let whole = all(&history, owner).entries;
    let middle = whole[whole.len() / 2].time;
    for (table, last, since) in [
        (None, 7, 0),
        (None, usize::MAX, middle),
        (None, 3, middle),
        (Some(1), 5, 0),
        (Some(1), usize::MAX, middle + 1),
        (Some(2), 5, 0),
        (None, 5, u64::MAX),
    ] {
        let page = history.page(Scope { owner, table, last, since }).unwrap();
        let wanted =
            |entry: &&Entry| table.is_none_or(|table| entry.table == table) && entry.time >= since;
        let wanted: Vec<Entry> = whole.iter().filter(wanted).cloned().collect();
        let first = wanted.len().saturating_sub(last);
        assert_eq!(page.entries, wanted[first..], "{table:?} {last} {since}");
        assert_eq!(page.has_more, first > 0);
        let (mut paged, mut next) =
            history.page_from(Scope { owner, table, last, since }, 0).unwrap();
        while let Some(from) = next {
            let scope = Scope { owner, table, last: usize::MAX, since };
            let (more, after) = history.page_from(scope, from).unwrap();
            paged.entries.extend(more.entries);
            next = after;
        }
        assert_eq!((&paged.entries, paged.has_more), (&page.entries, page.has_more));
        let is_named = page.entries.iter().any(|entry| entry.table == 1);
        assert_eq!(page.names.get(&1).map(String::as_str), is_named.then_some("=home"));
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn pruned_blocks_are_reported_missing_and_carried_in() {
    let mut fixture = HistoryFixture::new();
    fixture.open_table();
    fixture.play(30);
    fixture = fixture.restart(Some(INTERVAL));
    let keeper = fixture.keep();
    fixture.adds_up(&keeper.history());
    fixture.play(80);
    fixture.adds_up(&keeper.history());
    let history = keeper.history();
    let facts = history.facts().unwrap().unwrap();
    assert_eq!(facts.begins, 0, "what was read before it was removed stays");
    assert!(!Follower::has(&history.journal, Position(0)), "old blocks are removed");
    let first = Round(1);
    let removed = history.material(TABLE, first).unwrap().unwrap_err();
    assert!(matches!(removed, NoBlocks::Removed(_)), "{removed:?}");
    let first_item = history.table_replay(TABLE, Height(0)).unwrap().next().unwrap();
    assert!(matches!(first_item, TableItem::Missing(_)));
    drop((history, keeper));

    fs::remove_file(fixture.directory.path().join(store::FILE)).unwrap();
    let keeper = fixture.keep();
    fixture.adds_up(&keeper.history());
    let history = keeper.history();
    let facts = history.facts().unwrap().unwrap();
    assert!(facts.begins > 0 && !facts.fetched);
    let page = all(&history, Owner::Account(fixture.keys[1].peer()));
    let missing = Some((1, facts.begins));
    assert_eq!(page.entries[0].what, EntryKind::Carried { missing });
    let unknown = history.material(TABLE, first).unwrap().unwrap_err();
    assert!(matches!(unknown, NoBlocks::NoRoll { newest: Some(_) }), "{unknown:?}");
    // A gap from losing the file and pruning while indexing is stopped is carried in, too.
    drop((history, keeper));
    fixture.play(120);
    let keeper = fixture.keep();
    fixture.adds_up(&keeper.history());
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn table_replay_starts_at_the_checkpoint_before_its_table_and_ends_with_it() {
    let mut fixture = HistoryFixture::new();
    fixture.open_table();
    fixture.play(50);
    fixture.open_table();
    let (late, opened) = (TableId(2), fixture.node.header().height);
    fixture.play(2);
    assert!(fixture.submit(0, Operation::CloseTable { table: late }));
    fixture.calm();
    fixture.play(20);
    let keeper = fixture.keep();
    fixture.adds_up(&keeper.history());
    let end = fixture.node.header().height;
    // Returns the number of items, and the heights of the table's blocks and rolls.
    let replay = |table, from| {
        let mut replay = keeper.history().table_replay(table, from).unwrap();
        let (mut items, mut heights, mut rolls) = (0, Vec::new(), Vec::new());
        while replay.height() < end && !replay.has_closed() {
            items += 1;
            match replay.next().unwrap() {
                TableItem::Block(height, block) => {
                    heights.push(height);
                    rolls.extend(block.1.settled.iter().map(|(_, round, _)| *round));
                }
                TableItem::Missing(height) => panic!("{height} is missing"),
                TableItem::Nothing => {}
            }
        }
        replay.check().unwrap();
        (items, heights, rolls)
    };
    let (items, heights, _) = replay(late, Height(0));
    assert!(opened.0 > 2 * INTERVAL && heights[0].0.abs_diff(opened.0) <= 2, "{heights:?}");
    assert!(items <= heights.len() + INTERVAL as usize + 4 && heights.len() < 30, "{items}");
    let all = Vec::from_iter(fixture.rolls.iter().map(|(round, _)| *round));
    assert_eq!(replay(TABLE, Height(0)).2, all);
    let (_, heights, rolls) = replay(TABLE, opened);
    assert_eq!((heights[0], &rolls[..]), (opened, &all[50..]));
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn every_roll_in_retained_blocks_has_a_receipt() {
    let mut fixture = HistoryFixture::new();
    fixture.open_table();
    fixture.play(50);
    fixture = fixture.restart(None);
    let keeper = fixture.keep();
    fixture.adds_up(&keeper.history());
    let history = keeper.history();
    assert!(fixture.node.rolls().len() < fixture.rolls.len(), "the node has forgotten some");
    for (round, _) in &fixture.rolls {
        let material = history.material(TABLE, *round).unwrap().unwrap();
        let receipt = material.receipt(None).unwrap();
        let asked = Asked { table: Some(TABLE), round: Some(*round), player: None };
        let proven = receipt.verify(Trust::Genesis(&fixture.genesis), &asked).result;
        assert!(proven.is_ok(), "{round:?}: {proven:?}");
    }
    let none = history.material(TABLE, Round(9999)).unwrap().unwrap_err();
    assert!(matches!(none, NoBlocks::NoRoll { newest: Some(_) }), "{none:?}");
}

#[test]
fn history_accounts_for_every_movement_of_a_hosted_game() {
    use ActivityKind::*;
    let mut fixture = HistoryFixture::with_rules("night", rules::HOSTED);
    assert_eq!(fixture.node.state().rules(), rules::HOSTED);
    fixture.open_table();
    let peers: Vec<PeerId> = fixture.keys.iter().map(Keypair::peer).collect();
    let (host, table, link) = (peers[0], TABLE, Keypair::from_seed([99; 32]));
    let act = |fixture: &mut HistoryFixture, player: usize, operation: Operation| {
        assert!(fixture.submit(player, operation.clone()), "{operation:?}");
        fixture.calm();
    };
    let invite = |needs_approval| {
        let (key, buy_in, expires) = (link.peer(), Chips(100), BlockTime(2 * START));
        GameOperation::Invite(InvitationTerms { key, buy_in, places: 3, expires, needs_approval })
    };
    let network = fixture.genesis.network();
    let claim =
        |player: usize| GameOperation::Claim(Claim::sign(&link, network, host, peers[player]));
    let grant = GameOperation::Grant { player: address(&fixture.keys[1]), amount: Chips(40) };
    for (player, operation) in [
        (0, GameOperation::StartNight { table, buy_in: Chips(100) }),
        (0, invite(false)),
        (1, claim(1)),
        (0, invite(true)),
        (2, claim(2)),
        (0, GameOperation::Admit { player: peers[2] }),
        (1, GameOperation::RequestRebuy { host, wanted: true }),
        (0, grant),
        (0, GameOperation::Revoke),
    ] {
        act(&mut fixture, player, operation.into());
    }
    let bet = |fixture: &mut HistoryFixture, player, bet, amount| {
        let round = fixture.node.state().table(table).unwrap().table.round();
        act(fixture, player, Operation::Bet { table, round, bet, amount: Chips(amount) });
    };
    for player in 0..3 {
        act(&mut fixture, player, Operation::Sit { table });
    }
    while fixture.node.state().table(table).unwrap().table.point().is_none() {
        bet(&mut fixture, 0, Bet::Pass, 10);
        fixture.roll();
    }
    let round = fixture.node.state().table(table).unwrap().table.round().0;
    for player in 0..3 {
        bet(&mut fixture, player, Bet::Field, 5 + player as u64);
    }
    let action = TableAction::Remove { player: peers[1] };
    act(&mut fixture, 0, Operation::Manage { table, action });
    // It returns the sender's own field bet. The pass bet plays out, and its settlement closes.
    act(&mut fixture, 0, Operation::CloseTable { table });
    fixture.until(|node| node.state().table(table).is_none());
    // An empty table closes within the transaction.
    fixture.open_table();
    act(&mut fixture, 0, Operation::CloseTable { table: TableId(2) });

    let keeper = fixture.keep();
    let history = keeper.history();
    fixture.adds_up(&history);
    for table in [1, 2] {
        assert_eq!(all(&history, Owner::Bank(table)).book.unwrap().balance, Chips::ZERO);
    }
    let page = all(&history, Owner::Account(peers[1]));
    let entries: Vec<_> = page.entries[1..].iter().map(|it| (it.what.clone(), it.change)).collect();
    let bought_in = EntryKind::BoughtIn { host };
    let expected = [
        (bought_in.clone(), 100),
        (bought_in, 40),
        (EntryKind::Sat, 0),
        (EntryKind::Bet { round, bet: Bet::Field, amount: Chips(6) }, -6),
        (EntryKind::Unseated, 0),
        (EntryKind::Returned { bet: Bet::Field }, 6),
    ];
    assert_eq!(entries, expected);
    assert!(matches!(page.sessions[..], [Session { change: 0, ended: Some(_), .. }]));

    let log = history.activity(0, usize::MAX).unwrap().events;
    let of_game = log.iter().filter(|(.., it)| it.host.is_some());
    let of_game: Vec<_> = of_game.map(|(.., it)| (it.kind, it.chips.map(|it| it.0))).collect();
    let expected = [
        (NightStarted, None),
        (Invited, Some(300)),
        (Joined, Some(100)),
        (Invited, Some(300)),
        (Waiting, None),
        (Joined, Some(100)),
        (RebuyRequested, None),
        (Granted, Some(40)),
        (Revoked, Some(200)),
    ];
    assert_eq!(of_game, expected);
    let at_table = log.iter().filter(|(.., it)| it.host.is_none()).map(|(.., it)| it.kind);
    let expected = [
        Removed, Unseated, Returned, Closing, Unseated, Returned, Unseated, Returned, Closed,
        Closing, Closed,
    ];
    assert_eq!(at_table.collect::<Vec<_>>(), expected);
    let first = history.activity(0, 1).unwrap();
    let rest = history.activity(first.height, usize::MAX).unwrap();
    assert_eq!((first.events.len(), [first.events, rest.events].concat()), (1, log));
}

/// Returns the offsets of the pages in use, after the header.
fn used_pages(file: &[u8]) -> Vec<usize> {
    let pages = file.chunks(PAGE_BYTES).enumerate().skip(1);
    let used = pages.filter(|(_, page)| page.iter().any(|byte| *byte != 0));
    used.map(|(index, _)| index * PAGE_BYTES).collect()
}

const PAGE_BYTES: usize = 4096;

#[test]
fn any_damaged_page_is_rebuilt_at_the_next_start() {
    let mut fixture = HistoryFixture::new();
    fixture.open_table();
    fixture.play(3);
    let keeper = fixture.keep();
    fixture.adds_up(&keeper.history());
    let entries = all(&keeper.history(), Owner::Bank(1)).entries;
    drop(keeper);
    let path = fixture.directory.path().join(store::FILE);
    let intact = fs::read(&path).unwrap();
    let damages: [fn(&mut [u8]); 2] = [|page| page.fill(0), |page| page[40] ^= 1];
    let mut rebuilds = 0;
    for (at, damage) in used_pages(&intact).into_iter().zip(damages.iter().cycle()) {
        let mut file = intact.clone();
        damage(&mut file[at..][..PAGE_BYTES]);
        fs::write(&path, file).unwrap();
        let keeper = fixture.keep();
        fixture.adds_up(&keeper.history());
        assert_eq!(all(&keeper.history(), Owner::Bank(1)).entries, entries, "byte {at}");
        rebuilds += keeper.history().store.rebuilds();
    }
    assert!(rebuilds > 0);
}

#[test]
fn damage_that_a_query_meets_is_rebuilt_each_time() {
    let mut fixture = HistoryFixture::new();
    fixture.open_table();
    fixture.play(3);
    let keeper = fixture.keep();
    let history = keeper.history();
    for round in 1..=2 {
        fixture.adds_up(&history);
        // The reply shows that the thread has seen the end of the journal.
        for _ in 0..2 {
            let (reply, mut done) = oneshot::channel();
            history.waiters.send(Waiter { height: 0, until: Instant::now(), reply }).unwrap();
            while done.try_recv().unwrap().is_none() {
                thread::sleep(FAST_POLL);
            }
        }
        let error = history.store.read::<()>(|_| panic!("as redb does")).unwrap_err();
        assert_eq!(error.to_string(), "the history database is unusable: a page cannot be read");
        let mut deadline = Deadline::after(TIMEOUT);
        while history.store.rebuilds() < round {
            assert!(!deadline.has_passed(), "the history is not rebuilt");
            let (reply, _) = oneshot::channel();
            history.waiters.send(Waiter { height: 0, until: Instant::now(), reply }).unwrap();
            thread::sleep(FAST_POLL);
        }
    }
    fixture.adds_up(&history);
}

#[test]
fn database_is_not_closed_at_a_low_priority_and_keeps_its_last_batch() {
    let mut fixture = HistoryFixture::new();
    fixture.open_table();
    let mut indexer = fixture.keep();
    let history = indexer.history();
    fixture.adds_up(&history);
    // Only the first batch is committed durably.
    fixture.play(1);
    fixture.adds_up(&history);
    history.is_stopped.store(true, Ordering::Relaxed);
    history.request(0);
    indexer.thread.take().unwrap().join().unwrap();
    assert_eq!((history.store.is_open(), history.has_ended()), (true, false));
    drop(indexer);
    assert_eq!((history.store.is_open(), history.has_ended()), (false, true));
    let height = indexed_height(fixture.directory.path(), fixture.genesis.network());
    assert_eq!(height, fixture.node.header().height);
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
#[cfg(not(windows))] // redb's lock keeps the test from copying an open database.
fn empty_blocks_are_readable_at_once_but_only_play_is_synced() {
    let mut fixture = HistoryFixture::new();
    fixture.open_table();
    let indexer = fixture.keep();
    let history = indexer.history();
    fixture.adds_up(&history);
    let file = fixture.directory.path().join(store::FILE);
    let network = fixture.genesis.network();
    let height_after_crash = || {
        let copy = tempfile::tempdir().unwrap();
        fs::copy(&file, copy.path().join(store::FILE)).unwrap();
        indexed_height(copy.path(), network)
    };
    let add_empty_block = |fixture: &mut HistoryFixture| {
        let height = fixture.node.header().height;
        fixture.until(|node| node.header().height > height);
        fixture.adds_up(&history);
    };
    // The sync of play that came too soon after the first one is made up for by an empty block.
    fixture.play(1);
    fixture.adds_up(&history);
    let played = fixture.node.header().height;
    thread::sleep(indexing::SYNC_INTERVAL);
    add_empty_block(&mut fixture);
    assert!(height_after_crash() >= played);

    let synced = fs::read(&file).unwrap();
    thread::sleep(indexing::SYNC_INTERVAL);
    add_empty_block(&mut fixture);
    add_empty_block(&mut fixture);
    assert!(fixture.node.header().height.0 < INTERVAL, "a checkpoint would be synced");
    assert!(fs::read(&file).unwrap() == synced, "an empty block has written to the file");

    drop(indexer);
    fs::write(&file, synced).unwrap();
    fixture.adds_up(&fixture.keep().history());
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn history_resumes_after_a_full_disk_without_a_rebuild() {
    let mut fixture = HistoryFixture::new();
    fixture.open_table();
    let keeper = fixture.keep();
    let history = keeper.history();
    fixture.adds_up(&history);
    history.store.is_full.store(true, Ordering::SeqCst);
    // A durable commit fails at once, and leaves redb refusing every other user.
    let commit = || history.store.write(&mut buffer::RowCache::default(), |_| Ok(true));
    assert_eq!([commit(), commit()].map(|it| it.unwrap_err().is_damage()), [false; 2]);
    fixture.play(2);
    let height = fixture.node.header().height.0;
    let wait_until = |next: Option<&str>| {
        let mut deadline = Deadline::after(TIMEOUT);
        while history.outage().map(|it| it.next) != next {
            assert!(!deadline.has_passed(), "{:?}", history.outage());
            history.wait_for(height);
        }
    };
    wait_until(Some("free some disk space, and it resumes by itself"));

    history.store.is_full.store(false, Ordering::SeqCst);
    wait_until(None);
    fixture.adds_up(&history);
    assert_eq!(history.store.rebuilds(), 0, "a pruned node would lose its older history");
}

#[test]
#[expect(clippy::print_stdout, reason = "a failure shows its case")]
fn file_that_a_power_cut_left_empty_torn_or_zeroed_is_rebuilt() {
    let mut fixture = HistoryFixture::new();
    fixture.open_table();
    fixture.play(1);
    let path = fixture.directory.path().join(store::FILE);
    let keeper = fixture.keep();
    fixture.adds_up(&keeper.history());
    // Windows does not let us read the open file.
    let in_use = fs::read(&path).ok();
    drop(keeper);
    for intact in in_use.into_iter().chain([fs::read(&path).unwrap()]) {
        let length = intact.len();
        for at in [0, 9, 64, 512, PAGE_BYTES, length / 2, length - 1] {
            let (head, tail) = intact.split_at(at);
            let zeros = vec![0; length];
            for parts in [[head, &[]], [head, &zeros[at..]], [&zeros[..at], tail]] {
                println!("byte {at} of {length}");
                fs::write(&path, parts.concat()).unwrap();
                fixture.adds_up(&fixture.keep().history());
            }
        }
    }
}
