//! A sole validator with a real data directory and a simulated clock, and a record of everything
//! that it has signed and finalized.

use std::error::Error;
use std::path::{Path, PathBuf};

use bitcraps_protocol::block::{BlockHash, Header, Height, View};
use bitcraps_protocol::chain::game::GameOperation;
use bitcraps_protocol::chain::{Genesis, Operation, ValidatorCard};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::consensus::JournalState;
use bitcraps_protocol::craps::{Chips, Rules};
use bitcraps_protocol::event::{Action, Command, Event, Label};
use bitcraps_protocol::identity::{Address, Epoch, Keypair, ProofOfWork};
use bitcraps_protocol::journal::Entry;
use bitcraps_protocol::node::{Node, Setup};
use bitcraps_protocol::time::{BlockTime, Time};
use bitcraps_protocol::wire::Text;

use crate::backup::{Backup, BackupError, Catalog, Kind, Retention, Subject};
use crate::data_dir::DataDir;
use crate::history::{EntryKind, Indexer, Owner, Scope};
use crate::journal::{self, Journal, Origin, Recovery};

pub(super) const START_SECONDS: u64 = 1_800_000_000;
/// The number of blocks between snapshots.
pub(super) const INTERVAL: u64 = 6;

pub(super) struct Machine {
    pub(super) data_dir: DataDir,
    pub(super) genesis: Genesis,
    pub(super) keypair: Keypair,
    /// The number of blocks that the journal retains, or `None` for all.
    pub(super) keep: Option<u64>,
    /// The node crashes instead of storing the block at this height.
    pub(super) crashes_at: Option<Height>,
    pub(super) running: Option<(Node, Journal)>,
    /// The final blocks of all branches.
    pub(super) blocks: SortedMap<BlockHash, Header>,
    /// The durable proposals since the operator last accepted a loss.
    pub(super) signed: SortedMap<(Epoch, View), BlockHash>,
    /// The friend's balance after some of the blocks.
    pub(super) balances: SortedMap<BlockHash, Chips>,
    friend: Address,
    payments: u64,
    now: Time,
}

impl Machine {
    pub(super) fn new(parent: &Path, name: &str, key: u8) -> Self {
        let machine =
            Self::found(DataDir::new(&parent.join(name)), name, Keypair::from_seed([key; 32]));
        journal::prepare(&machine.journal()).unwrap();
        machine
    }

    /// Founds a network in `data_dir`. The key votes only if the directory shows that it is new.
    pub(super) fn found(data_dir: DataDir, name: &str, keypair: Keypair) -> Self {
        let address = |keypair: &Keypair| Address { peer: keypair.peer(), proof: ProofOfWork(0) };
        let cards = vec![ValidatorCard::new(&keypair, ProofOfWork(0))];
        let chips = vec![(address(&keypair), Chips(1_000_000))];
        let time = BlockTime(START_SECONDS * 1000);
        let genesis = Genesis::new(Text::new(name).unwrap(), cards, chips, time, 0).unwrap();
        data_dir.adopt(&genesis).unwrap();
        Self {
            data_dir,
            genesis,
            keypair,
            keep: None,
            crashes_at: None,
            running: None,
            blocks: SortedMap::new(),
            signed: SortedMap::new(),
            balances: SortedMap::new(),
            friend: address(&Keypair::from_seed([99; 32])),
            payments: 0,
            now: Time::ZERO,
        }
    }

    pub(super) fn continue_clock_of(&mut self, other: &Self) {
        self.now = other.now;
    }

    pub(super) fn sleep(&mut self, seconds: u64) {
        self.now = self.now + std::time::Duration::from_secs(seconds);
    }

    pub(super) fn journal(&self) -> PathBuf {
        journal::directory(self.data_dir.directory())
    }

    pub(super) fn subject(&self) -> Subject<'_> {
        Subject::new(self.data_dir.directory(), &self.genesis, &self.keypair)
    }

    /// Does what `backup create` does.
    pub(super) fn back_up(
        &self,
        catalog: &mut Catalog<'_>,
        kind: Kind,
    ) -> Result<Backup, BackupError> {
        let backup = self.subject().create(catalog, kind)?.backup;
        let retention = Retention { seconds: u64::MAX, blocks: self.keep };
        self.subject().add_history(catalog, &backup, retention).map(|_| backup)
    }

    pub(super) fn origin(&self) -> Origin {
        self.subject().origin()
    }

    /// Returns the last block in the journal, if a node can start from it.
    pub(super) fn stored_tip(&self) -> Option<Header> {
        let mut recovery = Recovery::open(&self.journal(), self.origin()).ok()?;
        let mut chain = recovery
            .by_ref()
            .filter(|record| Entry::from_bytes(&record.bytes).unwrap().proves_itself());
        let reached = journal::start(&self.genesis, &mut chain).ok()?;
        recovery.verified().ok().map(|_| reached.header)
    }

    /// Returns the hashes of `tip` and its ancestors, by height.
    pub(super) fn ancestry(&self, tip: &Header) -> SortedMap<Height, BlockHash> {
        let parent = |header: &&Header| self.blocks.get(&header.parent.hash);
        let headers = std::iter::successors(self.blocks.get(&tip.hash()), parent);
        headers.map(|header| (header.height, header.hash())).collect()
    }

    /// Returns whether `block` is `tip` or one of its ancestors.
    pub(super) fn leads_to(&self, tip: &Header, block: &Header) -> bool {
        self.ancestry(tip).get(&block.height) == Some(&block.hash())
    }

    /// Returns the last block of the running node.
    pub(super) fn tip(&self) -> Header {
        *self.running.as_ref().unwrap().0.header()
    }

    /// Makes the running node the host of a game, unless it is one.
    pub(super) fn host_game(&mut self) {
        let (mut node, mut journal) = self.running.take().unwrap();
        if node.state().game(&self.keypair.peer()).is_none() {
            let name = self.genesis.name.clone();
            let open = Operation::OpenTable { name, rules: Rules::default(), bank: Chips(50_000) };
            self.finalize(&mut node, &mut journal, &open).unwrap();
            let table = node.state().tables().next().expect("the table opens").0;
            let start = Operation::Game(GameOperation::StartNight { table, buy_in: Chips(100) });
            self.finalize(&mut node, &mut journal, &start).unwrap();
            assert!(node.state().game(&self.keypair.peer()).is_some(), "the night does not start");
        }
        self.running = Some((node, journal));
    }

    /// Starts the node if needed, and makes payments. Returns whether all became final.
    pub(super) fn play(&mut self, payments: u8, accept_loss: bool) -> bool {
        let Some((mut node, mut journal)) = self.running.take().or_else(|| self.start(accept_loss))
        else {
            return false;
        };
        let is_voting = node.status().abstains.is_none();
        for _ in 0..payments {
            if is_voting && self.pay(&mut node, &mut journal).is_err() {
                return false;
            }
        }
        self.running = is_voting.then_some((node, journal));
        is_voting
    }

    /// Returns the friend's balance on the running node.
    pub(super) fn balance(&self) -> Chips {
        self.balance_on(&self.running.as_ref().unwrap().0)
    }

    fn balance_on(&self, node: &Node) -> Chips {
        let account = node.state().accounts().find(|(peer, _)| *peer == self.friend.peer);
        account.map_or(Chips::ZERO, |(_, account)| account.balance)
    }

    /// Indexes the running node's journal, and compares the friend's history with the chain.
    pub(super) fn check_history(&self) {
        let tip = self.running.as_ref().unwrap().0.header();
        let chain = self.ancestry(tip);
        let indexer = Indexer::start(self.data_dir.directory(), self.genesis.clone()).unwrap();
        let owner = Owner::Account(self.friend.peer);
        // The indexer has a low priority, so on a busy machine one wait may be too short.
        let mut pages = (0..8).filter_map(|_| {
            indexer.history().wait_for(tip.height.0);
            indexer.history().page(Scope { owner, table: None, last: usize::MAX, since: 0 }).ok()
        });
        let is_current = |facts: &Option<_>| {
            facts.is_some_and(|it: crate::history::Coverage| it.height >= tip.height.0)
        };
        let page = pages.find(|page| is_current(&page.facts)).expect("the history catches up");
        assert_eq!(page.facts.unwrap().height, tip.height.0, "the height of the history");
        assert_eq!(page.book.unwrap().balance, self.balances[&tip.hash()]);
        for entry in page.entries {
            let hash = chain[&Height(entry.height)];
            assert_eq!(entry.time, self.blocks[&hash].time.as_millis(), "{entry:?}");
            assert!(self.balances.get(&hash).is_none_or(|chips| *chips == entry.balance));
            assert!(matches!(entry.what, EntryKind::Received { .. } | EntryKind::Carried { .. }));
        }
    }

    fn start(&mut self, accept_loss: bool) -> Option<(Node, Journal)> {
        self.now = self.now + std::time::Duration::from_secs(1);
        let recovery = Recovery::open(&self.journal(), self.origin()).ok()?;
        let mut recovery = recovery.with_segment_bytes(8000).keeping(self.keep);
        let mut setup =
            Setup::new(self.genesis.clone(), self.keypair.clone(), ProofOfWork(0), [3; 32]);
        setup.config.snapshots.interval = INTERVAL;
        setup.begins = recovery.begins();
        setup.past = match (recovery.opened().journal_lost, accept_loss) {
            (false, false) => JournalState::Known,
            (false, true) => JournalState::Accepted,
            (true, false) => JournalState::Lost,
            (true, true) => JournalState::Overridden,
        };
        // Views follow the clock, so it must pass those of the last jump.
        self.now = self.now + std::time::Duration::from_secs(5);
        let node = Node::new(setup, self.now, recovery.by_ref()).ok()?;
        Some((node, recovery.finish().ok()?))
    }

    /// Pays an amount that no other payment has.
    fn pay(&mut self, node: &mut Node, journal: &mut Journal) -> Result<(), Box<dyn Error>> {
        self.payments += 1;
        let transfer = Operation::Transfer { to: self.friend, amount: Chips(self.payments) };
        self.finalize(node, journal, &transfer)
    }

    fn finalize(
        &mut self,
        node: &mut Node,
        journal: &mut Journal,
        operation: &Operation,
    ) -> Result<(), Box<dyn Error>> {
        let mut is_submitted = false;
        for _ in 0..1000 {
            let unix_ms = START_SECONDS * 1000 + self.now.as_micros() / 1000;
            node.handle(self.now, Event::WallClock { unix_ms });
            node.handle(self.now, Event::Tick);
            self.persist(node, journal)?;
            if !is_submitted {
                is_submitted = node.submit(self.now, Command::Operate(operation.clone())).is_ok();
                self.persist(node, journal)?;
            }
            if is_submitted && node.status().waiting_transactions == 0 {
                return Ok(());
            }
            self.now = node.deadline().expect("it has not halted").max(self.now);
        }
        panic!("{operation:?} does not become final: {:?}", node.status());
    }

    fn persist(&mut self, node: &mut Node, journal: &mut Journal) -> Result<(), Box<dyn Error>> {
        loop {
            let mut proposals = Vec::new();
            while let Some(action) = node.poll() {
                if let Action::Persist { position, record } = action {
                    match Entry::from_bytes(&record.bytes).unwrap() {
                        Entry::Block(block) => proposals.push(block.header),
                        Entry::Decided(last) => {
                            self.blocks.insert(last.block.hash(), last.block.header);
                        }
                        _ => {}
                    }
                    if Some(record.label) == self.crashes_at.map(Label::Block) {
                        journal.sync()?;
                        return Err("it crashes".into());
                    }
                    journal.append(position, &record)?;
                }
            }
            self.balances.insert(node.header().hash(), self.balance_on(node));
            let Some(position) = journal.sync()? else { return Ok(()) };
            for header in proposals {
                let first = self.signed.entry((header.epoch, header.view)).or_insert(header.hash());
                assert_eq!(*first, header.hash(), "it signs twice in view {}", header.view);
            }
            node.handle(self.now, Event::Persisted { position });
        }
    }
}
