//! The fuzz target `light`: a light node whose neighbours forge responses.

pub(crate) mod cluster;
mod forgeries;
mod pushes;
mod steps;

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;
use std::sync::LazyLock;

use bytes::Bytes;

use crate::block::{Header, Height, View};
use crate::chain::{Operation, State, StateKey, TableId};
use crate::choices::{Choices, Decisions};
use crate::collections::{SortedMap, SortedSet};
use crate::consensus;
use crate::craps::{Chips, Round};
use crate::event::{Action, LinkId, Notice};
use crate::identity::PeerId;
use crate::light::{Found, MAX_HEADERS, Proven, Query, Recent, Request, Response, Unavailable};
use crate::light::{QueryError, RequestId};
use crate::node::Packet;
use crate::receipt::Receipt;
use crate::receipt::model::{Net, keypair};
use crate::testing::{TABLE, address};
use crate::wire::Hash;
use cluster::{LightCluster, answer, found};
use forgeries::{bend, changed};
pub(super) use pushes::sample_push;

/// More steps make inputs slower and find nothing that fewer do not.
const STEPS: usize = 64;
/// The maximum number of neighbours at a time.
const NEIGHBOURS: usize = 4;
/// The time within which a query must complete.
const QUERY_TIMEOUT: Duration = Duration::from_secs(20);
/// The maximum bytes, apart from headers, that neighbours can make a light node hold.
const HELD: usize = 4 << 20;
/// The number of validators that sign anything. Two of four is more than f, but not a quorum.
const HOSTILE: u16 = 2;

/// The four validators and a stranger. Cached, because deriving a public key is slow.
static PEERS: LazyLock<[PeerId; 5]> =
    LazyLock::new(|| [0, 1, 2, 3, 4].map(|index| keypair(index).peer()));

/// A network after one of its blocks.
struct Moment {
    header: Header,
    recent: Recent,
    state: State,
    receipts: SortedMap<(Round, Option<PeerId>), Result<Box<Receipt>, Unavailable>>,
}

/// Two chains with the same genesis. A quorum has signed only the first.
struct History {
    net: Net,
    true_and_false: [Vec<Moment>; 2],
    headers: SortedSet<Hash>,
    receipts: SortedSet<Vec<u8>>,
}

static HISTORY: LazyLock<History> = LazyLock::new(|| {
    let mut headers = SortedSet::new();
    let (net, moments) = record(false, &mut headers);
    let (_, forgeries) = record(true, &mut SortedSet::new());
    let receipts = moments.iter().flat_map(|moment| moment.receipts.values().flatten());
    let receipts = receipts.map(|receipt| receipt.encode()).collect();
    History { net, true_and_false: [moments, forgeries], headers, receipts }
});

/// Builds a chain of two rolls, more blocks than fit in one response, and another roll. Only the
/// hostile validators sign the false chain.
fn record(is_false: bool, headers: &mut SortedSet<Hash>) -> (Net, Vec<Moment>) {
    let mut net = Net::new(4, "light");
    let signers = if is_false { HOSTILE } else { net.ledger.genesis.dice_threshold() };
    let (mut recent, mut known) = (Recent::default(), Height(0));
    let mut follow = |net: &Net| {
        let header_chain = cluster::recent(net).above(known).expect("every block is signed");
        for header in header_chain.headers.iter() {
            recent.note(header, Some(&net.sign_with(header, signers)));
            headers.insert(header.hash());
            known = header.height;
        }
        recent.clone()
    };
    let (mut moments, mut rounds) = (Vec::new(), Vec::new());
    for step in 0..6 {
        if is_false {
            let to = address(&keypair(2));
            net.act(1, Operation::Transfer { to, amount: Chips(1_000 + step) });
        }
        for _ in 0..if step == 3 { MAX_HEADERS + 4 } else { 1 } {
            net.advance();
            follow(&net);
        }
        if step % 2 == 1 {
            rounds.push(net.roll());
        }
        let recent = follow(&net);
        let newest = recent.above(net.ledger.tip.slot.height).expect("every block is signed");
        let mut receipts = SortedMap::new();
        for round in rounds.iter().copied() {
            for player in [None, Some(PEERS[1]), Some(PEERS[2])] {
                let material = net.rolls.material(TABLE, round);
                let receipt =
                    material.and_then(|material| material.receipt(player)).map(|mut receipt| {
                        let last = receipt.header_chain.last().copied().unwrap_or(receipt.header);
                        receipt.finalization = net.sign_with(&last, signers);
                        Box::new(receipt)
                    });
                receipts.insert((round, player), receipt.map_err(Unavailable::from));
            }
        }
        let (header, state) = (newest.headers[0], net.ledger.state().clone());
        moments.push(Moment { header, recent, state, receipts });
    }
    (net, moments)
}

impl Moment {
    fn answer(&self, request: Request) -> Response {
        let found = found(&self.state, &request.query).unwrap_or_else(|| {
            let Query::Receipt { table, round, player } = request.query else {
                return Found::Headers;
            };
            let receipt = if table == TABLE { self.receipts.get(&(round, player)) } else { None };
            match receipt.cloned().unwrap_or(Err(Unavailable::Unknown)) {
                Ok(receipt) => Found::Receipt(receipt),
                Err(reason) => Found::Nothing(reason),
            }
        });
        answer(&self.recent, request, found)
    }
}

/// Fuzzes a light node. The input chooses its neighbours, its queries, the timing of honest
/// responses, and how the other neighbours forge theirs: with headers and proofs for other heights,
/// for other keys or from another chain with the same genesis; with certificates of two validators,
/// with a repeated voter or with votes for something else; or with malformed bytes.
///
/// The node accepts only headers that the quorum signed. Every entry and receipt that it accepts is
/// from the honest state at or above the height that it knew when the query began. Its height never
/// decreases, its memory is bounded, and it blames no honest neighbour. Each query completes once
/// and in time, and succeeds if only an honest neighbour is left. That neighbour's push then completes
/// the receipts of the subscribed table, each of which is reported once.
pub fn light(bytes: &[u8]) {
    let mut choices = Choices::new(bytes);
    let mut play = Play::new();
    steps::explained(|| {
        for _ in 0..STEPS {
            if choices.is_over() {
                break;
            }
            play.step(&mut choices);
            play.check();
        }
        play.end();
    });
}

struct Play {
    cluster: LightCluster,
    /// The index of the honest network's current state.
    newest: usize,
    honest: SortedSet<LinkId>,
    waiting: SortedMap<RequestId, PendingQuery>,
    /// The highest height that the light node has known.
    height: Height,
    /// The height of the newest pushed entries.
    pushed: Height,
    /// The subscribed table, and its rounds that were reported since the user chose it.
    table: Option<TableId>,
    reported: SortedSet<Round>,
    kept: Option<Bytes>,
    proven: Vec<Proven>,
}

/// A query that the light node has not answered yet.
#[derive(Debug)]
struct PendingQuery {
    query: Query,
    /// The height that the light node knew when the query began.
    height: Height,
    deadline: crate::time::Time,
}

impl Play {
    fn new() -> Self {
        Self {
            cluster: LightCluster::new(HISTORY.net.ledger.genesis.clone(), None),
            newest: 0,
            honest: SortedSet::new(),
            waiting: SortedMap::new(),
            height: Height(0),
            pushed: Height(0),
            table: None,
            reported: SortedSet::new(),
            kept: None,
            proven: Vec::new(),
        }
    }

    fn moments() -> &'static [Moment] {
        &HISTORY.true_and_false[0]
    }

    fn step(&mut self, choices: &mut Choices<'_>) {
        match choices.below(KINDS) {
            0 | 1 if self.cluster.neighbours.len() < NEIGHBOURS => {
                let is_honest = choices.rarely(3);
                let kind = if is_honest { "an honest" } else { "a hostile" };
                steps::step(format_args!("{kind} neighbour connects"));
                let link = self.cluster.link();
                steps::detail(format_args!("it is neighbour {}", link.0));
                if is_honest {
                    self.honest.insert(link);
                }
            }
            0..=2 => {
                let query = query(choices);
                steps::step(format_args!("the user asks for {query:?}"));
                let (deadline, height) = (self.cluster.now + QUERY_TIMEOUT, self.height);
                if let Ok(id) = self.cluster.ask(query) {
                    self.waiting.insert(id, PendingQuery { query, height, deadline });
                }
            }
            3 => {
                self.newest = (self.newest + 1).min(Self::moments().len() - 1);
                let height = Self::moments()[self.newest].header.height;
                steps::step(format_args!("the chain reaches height {height}"));
            }
            4 => {
                let span = choices.pick(&[100, 1_000, 5_000, 20_000]);
                steps::step(format_args!("{span} ms pass"));
                self.pass(Duration::from_millis(span));
            }
            5 => {
                let links: Vec<LinkId> = self.cluster.neighbours.keys().copied().collect();
                if !links.is_empty() {
                    let link = choices.pick(&links);
                    steps::step(format_args!("neighbour {} leaves", link.0));
                    self.cluster.unlink(link);
                }
            }
            6 => {
                steps::step(format_args!("the node restarts from its saved headers"));
                let kept = self.kept.clone().map(|kept| changed(&kept, choices));
                self.waiting.clear();
                self.cluster.restart(kept);
                self.pushed = Height(0);
                self.follow(None);
                self.height = self.cluster.light.follower().height();
            }
            7 => self.babble(choices),
            13 => self.subscribe(choices),
            14 | 15 => self.push(choices),
            _ => self.reply(choices),
        }
    }

    /// Responds to the oldest request.
    fn reply(&mut self, choices: &mut Choices<'_>) {
        let Some((link, request)) = self.cluster.asked.pop_front() else {
            return self.babble(choices);
        };
        if self.honest.contains(&link) {
            steps::step(format_args!("neighbour {} answers {:?}", link.0, request.query));
            let answer = Self::moments()[self.newest].answer(request);
            return self.cluster.tell(link, Packet::Light(answer).encode());
        }
        self.forgery(link, request, choices);
    }

    fn forgery(&mut self, link: LinkId, request: Request, choices: &mut Choices<'_>) {
        steps::step(format_args!("neighbour {} forges an answer to {:?}", link.0, request.query));
        let mut forgery = any_moment(choices).answer(request);
        for _ in 0..choices.below(4) {
            bend(&mut forgery, request, choices);
        }
        let message = Packet::Light(forgery).encode();
        let message = if choices.rarely(8) { changed(&message, choices) } else { message };
        self.cluster.tell(link, message);
    }

    /// Sends an unsolicited message.
    fn babble(&mut self, choices: &mut Choices<'_>) {
        let hostile = self.cluster.neighbours.keys().filter(|link| !self.honest.contains(link));
        let hostile: Vec<LinkId> = hostile.copied().collect();
        if hostile.is_empty() {
            return;
        }
        let link = choices.pick(&hostile);
        let request = Request { above: Height(choices.below(4)), query: query(choices) };
        let packet = match choices.below(4) {
            0 => {
                steps::step(format_args!("neighbour {} claims the highest height", link.0));
                let status = consensus::Status { view: View(9), finalized: Height(u64::MAX) };
                Packet::Consensus(consensus::Message::Status(status))
            }
            1 => {
                steps::step(format_args!("neighbour {} asks for {:?}", link.0, request.query));
                Packet::AskLight(request)
            }
            2 => return self.forgery(link, request, choices),
            _ => {
                let bytes = choices.bytes(64);
                steps::step(format_args!("neighbour {} sends {} raw bytes", link.0, bytes.len()));
                return self.cluster.tell(link, bytes.into());
            }
        };
        self.cluster.tell(link, packet.encode());
    }

    fn pass(&mut self, span: Duration) {
        let end = self.cluster.now + span;
        while self.cluster.tick(end) {
            self.check();
        }
    }

    fn check_action(&self, action: Action) {
        match action {
            Action::Notify(Notice::Misbehaved { link, fault, .. }) => {
                assert!(!self.honest.contains(&link), "an honest one is blamed: {fault:?}");
            }
            Action::Notify(Notice::Halted { reason }) => panic!("it halts: {reason}"),
            Action::KeepKeys(_) => panic!("this network is not private"),
            Action::Persist { .. } | Action::Load { .. } | Action::Run(_) => {
                panic!("there is no journal, and no job")
            }
            Action::Notify(Notice::Accepted { .. } | Notice::Failed { .. }) => {
                panic!("nothing was submitted")
            }
            Action::Notify(_)
            | Action::KeepHeaders(_)
            | Action::Close { .. }
            | Action::Dial { .. }
            | Action::Send { .. } => {}
        }
    }

    /// Checks the light node's outputs against the honest chain.
    fn check(&mut self) {
        for output in core::mem::take(&mut self.cluster.said) {
            match output {
                Action::Notify(Notice::Answered { request, result: answer }) => {
                    let waited = self.waiting.remove(&request);
                    let Some(PendingQuery { query, height, deadline }) = waited else {
                        panic!("{request:?} is answered once")
                    };
                    assert!(self.cluster.now <= deadline, "{request:?} is answered in time");
                    match answer {
                        Ok(proven) => self.check_proven(&query, height, proven),
                        Err(QueryError::Halted | QueryError::Full) => panic!("it goes on"),
                        Err(
                            QueryError::NoNeighbour
                            | QueryError::Unavailable(_)
                            | QueryError::TooSlow
                            | QueryError::InvalidProofs,
                        ) => {}
                    }
                }
                Action::Notify(Notice::Pushed { query, proven }) => self.check_push(&query, proven),
                Action::KeepHeaders(bytes) => self.kept = Some(bytes),
                action => self.check_action(action),
            }
        }
        let follower = self.cluster.light.follower();
        if let Some(tip) = follower.tip() {
            assert_signed(tip);
        }
        assert!(follower.height() >= self.height, "it goes back");
        self.height = follower.height();
        for PendingQuery { query, deadline, .. } in self.waiting.values() {
            assert!(self.cluster.now <= *deadline, "{query:?} is never answered");
        }
        assert_eq!(self.cluster.light.self_check(), Ok(()));
        let held = self.cluster.light.held();
        assert!(held <= HELD, "{held} bytes are held");
    }

    fn check_proven(&mut self, query: &Query, known: Height, proven: Proven) {
        let at = |header: &Header| {
            assert_signed(header);
            let height = header.height;
            assert!(height >= known, "it answers at height {height}, but knew height {known}");
            let root = header.commitments.state;
            Self::moments().iter().find(move |moment| moment.header.commitments.state == root)
        };
        match (query, &proven) {
            (Query::Headers, Proven::Headers(header)) => _ = at(header),
            (Query::Entry(key), Proven::Entry(header, entry)) => {
                let moment = at(header).expect("forged responses use only known states");
                let true_entry = moment.state.prove(key).map(|(entry, _)| entry);
                let is_true = entry.as_deref() == true_entry;
                assert!(is_true, "it believes a false {key:?} at {}", describe(header));
            }
            (Query::Receipt { table, round, player }, Proven::Receipt(receipt, shown)) => {
                let is_true = HISTORY.receipts.contains(&receipt.encode());
                assert!(is_true, "it believes a false receipt with {:?}", receipt.claim);
                assert_eq!((*table, *round, *player), (shown.table, shown.round, shown.player));
            }
            (Query::Headers | Query::Entry(_) | Query::Receipt { .. }, _) => {
                panic!("{query:?} gets the answer to another kind of query")
            }
        }
        self.proven.push(proven);
    }

    /// Responds honestly until no request is left.
    fn answer_all(&mut self) {
        while let Some((link, request)) = self.cluster.asked.pop_front() {
            let answer = Self::moments()[self.newest].answer(request);
            self.cluster.tell(link, Packet::Light(answer).encode());
        }
    }

    /// Leaves only one honest neighbour, and checks that queries then succeed.
    fn end(&mut self) {
        steps::step(format_args!("all neighbours leave; an honest one answers two queries"));
        for link in self.cluster.neighbours.keys().copied().collect::<Vec<_>>() {
            self.cluster.unlink(link);
        }
        self.pass(QUERY_TIMEOUT);
        assert!(self.waiting.is_empty(), "no peer is left to answer {:?}", self.waiting);
        self.newest = Self::moments().len() - 1;
        let newest = &Self::moments()[self.newest];
        let link = self.cluster.link();
        self.honest.insert(link);
        self.cluster.asked.retain(|(asked, _)| *asked == link);
        let round = newest.receipts.keys().next().expect("there was a roll").0;
        let key = StateKey::Account(PEERS[2]);
        let receipt = Query::Receipt { table: TABLE, round, player: None };
        for query in [Query::Entry(key), receipt] {
            let id = self.cluster.ask(query).expect("there is room");
            let deadline = self.cluster.now + QUERY_TIMEOUT;
            self.waiting.insert(id, PendingQuery { query, height: self.height, deadline });
            self.answer_all();
            let before = self.proven.len();
            self.check();
            assert_eq!(self.proven.len(), before + 1, "{query:?} is proved");
        }
        assert_eq!(self.height, newest.header.height, "it knows what there is to know");
        self.complete_receipts(link);
    }
}

const KINDS: u64 = 16;

#[track_caller]
fn assert_signed(header: &Header) {
    let is_signed = HISTORY.headers.contains(&header.hash());
    assert!(is_signed, "it believes {}, which no quorum has signed", describe(header));
}

fn describe(header: &Header) -> String {
    format!("header {:?} of height {}", header.hash(), header.height)
}

fn any_moment(choices: &mut Choices<'_>) -> &'static Moment {
    let which = choices.pick(&[0, 0, 0, 1]);
    let moments = &HISTORY.true_and_false[which];
    let moment = &moments[choices.index(moments.len())];
    let chain = ["true", "false"][which];
    steps::detail(format_args!("from height {} of the {chain} chain", moment.header.height));
    moment
}

fn key(choices: &mut Choices<'_>) -> StateKey {
    match choices.below(6) {
        0 | 1 => StateKey::Account(PEERS[2]),
        2 => StateKey::Account(PEERS[choices.index(PEERS.len())]),
        3 => StateKey::Table(TABLE),
        4 => StateKey::Table(TableId(2)),
        _ => StateKey::Meta,
    }
}

fn query(choices: &mut Choices<'_>) -> Query {
    match choices.below(6) {
        0 => Query::Headers,
        1..=3 => Query::Entry(key(choices)),
        _ => {
            let player = choices.pick(&[None, Some(PEERS[2]), Some(PEERS[3])]);
            Query::Receipt { table: TABLE, round: Round(choices.below(5)), player }
        }
    }
}

/// Inputs with honest neighbours, and with each kind of forgery.
pub(super) fn seeds() -> Vec<Vec<u8>> {
    let mut seeds = Vec::new();
    for bent in 0..11 {
        for query in [0, 1, 4] {
            let mut decisions = Decisions::default();
            for honest in [0, 0, 2] {
                decisions.put(0, KINDS).put(honest, 3);
            }
            for step in 0..5 {
                decisions.put(2, KINDS).put(query, 6);
                match query {
                    0 => {}
                    1 => _ = decisions.put(step % 6, 6),
                    _ => _ = decisions.put(1, 3).put(1 + step % 3, 5),
                }
                for reply in 0..3 {
                    decisions.put(8, KINDS).put(reply, 4).put(step, 6);
                    match bent {
                        0 => _ = decisions.put(0, 4),
                        bent => _ = decisions.put(1, 4).put(bent - 1, 10).put(step % 4, 4),
                    }
                    decisions.put(0, 8);
                }
                decisions.put(3, KINDS).put(4, KINDS).put(step % 4, 4);
            }
            seeds.push(decisions.into_bytes());
        }
    }
    seeds.extend(pushes::seeds());
    seeds
}
