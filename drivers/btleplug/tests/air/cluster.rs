//! Nodes that are linked only by their transports and scripted radios.

use std::time::Duration;

use bitcraps_btleplug::greeting::MOST_FRAME_BYTES;
use bitcraps_btleplug::join::{self, Credential, Found, JoinError, Search};
use bitcraps_btleplug::radio::{Command, Condition, Event as Heard};
use bitcraps_btleplug::transport::{Input, Key, Output, Transport, reaches_game};
use bitcraps_btleplug::{Card, Profile};
use bitcraps_protocol::chain::Operation;
use bitcraps_protocol::cluster::EventQueue;
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::event::{Action, CommandId, Event, LinkId, LinkKind, Notice};
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::testing::{MINUTE, Network, NetworkBuilder, SECOND, TABLE, quick_rules};
use bitcraps_protocol::time::Time;
use bitcraps_protocol::wire::Text;

use crate::air::{Air, Faults, Later, adapter};

/// The limit on pending radio events.
const MOST_QUEUED: usize = 4_000;

pub(crate) struct Station {
    pub(crate) transport: Transport,
    /// Only Linux does.
    pub(crate) advertises: bool,
    /// Has the radio until the node starts.
    search: Option<Search>,
    pub(crate) found: Option<Result<Found, JoinError>>,
    links: SortedMap<Key, LinkId>,
    /// How many frames of each link the radio has and has not sent.
    in_flight: SortedMap<Key, usize>,
    next_link: u64,
}

impl Station {
    fn deadline(&self) -> Option<Time> {
        self.search.as_ref().map(Search::deadline).or(self.transport.deadline())
    }
}

fn transport(net: &Network, index: usize, rng: Rng) -> Transport {
    let card = Card::of(net.genesis.network(), net.peer(index));
    Transport::new(card, 0, Profile::Desktop.policy(), rng)
}

enum Step {
    Heard { station: usize, event: Heard },
    Tick { station: usize },
    Beacons,
    Reachability,
}

pub(crate) struct RadioCluster {
    pub(crate) net: Network,
    rng: Rng,
    pub(crate) stations: Vec<Station>,
    queue: EventQueue<Step>,
    pub(crate) air: Air,
}

impl RadioCluster {
    pub(crate) fn new(stations: usize, faults: Faults, sizes: &[u16]) -> Self {
        Self::seeded(0, stations, faults, sizes)
    }

    /// All validators, with chips. They have rules 1, so that the dice key is dealt.
    pub(crate) fn seeded(seed: u8, stations: usize, faults: Faults, sizes: &[u16]) -> Self {
        let net = Network::validators(stations).rules(bitcraps_protocol::chain::rules::FIRST);
        let mut cluster = Self::stopped(seed, net, faults, sizes);
        (0..stations).for_each(|index| cluster.start(index));
        cluster
    }

    /// Returns a cluster in which no node runs yet.
    pub(crate) fn stopped(seed: u8, net: NetworkBuilder, faults: Faults, sizes: &[u16]) -> Self {
        let mut net = net.links(|_, _| false).build().with_transport();
        net.any_may_close = true;
        let rng = Rng::new([seed; 32]);
        let station = |index| Station {
            transport: transport(&net, index, rng.fork(&format!("radio {index}"))),
            advertises: true,
            search: None,
            found: None,
            links: SortedMap::new(),
            in_flight: SortedMap::new(),
            next_link: 0,
        };
        let stations = (0..net.nodes.len()).map(station).collect();
        for (index, host) in net.nodes.iter_mut().enumerate() {
            host.seed = rng.fork(&format!("node {index}")).bytes32();
        }
        let air = Air::new(rng.fork("air"), faults, sizes);
        let mut cluster = Self { net, rng, stations, queue: EventQueue::default(), air };
        cluster.later(Duration::ZERO, Step::Beacons);
        cluster.later(Duration::ZERO, Step::Reachability);
        cluster
    }

    pub(crate) fn start(&mut self, index: usize) {
        self.net.start(index);
        self.return_radio(index);
    }

    /// Kills a node with its driver, and starts both again after `downtime`.
    pub(crate) fn restart(&mut self, index: usize, downtime: Duration) {
        self.net.crash(index);
        self.lose_radio(index);
        self.stations[index].transport = transport(&self.net, index, Rng::new(self.rng.bytes32()));
        self.net.nodes[index].seed = self.rng.bytes32();
        self.run_for(downtime);
        self.start(index);
    }

    /// Starts the search of `bitcraps join`, whose result appears in [`Station::found`].
    pub(crate) fn search(&mut self, index: usize, credential: Credential) {
        let rng = Rng::new(self.rng.bytes32());
        let search = Search::new(self.net.now, credential, MOST_FRAME_BYTES, rng);
        self.stations[index].search = Some(search);
        self.return_radio(index);
    }

    pub(crate) fn return_radio(&mut self, index: usize) {
        let condition = Condition::On { advertises: self.stations[index].advertises };
        let event = Heard::Adapter { adapter: adapter(), condition };
        self.handle(index, Input::Radio(event));
    }

    pub(crate) fn lose_radio(&mut self, index: usize) {
        self.on_air(|air| air.silence(index));
        self.handle(index, Input::Lost);
    }

    pub(crate) fn drop_connections(&mut self) {
        self.on_air(Air::disconnect_all);
        self.run_for(Duration::from_millis(50));
        assert_eq!(self.links(), 0);
    }

    /// Changes the medium, and schedules the resulting events.
    pub(crate) fn on_air(&mut self, change: impl FnOnce(&mut Air) -> Vec<Later>) {
        for (delay, station, event) in change(&mut self.air) {
            self.later(delay, Step::Heard { station, event });
        }
    }

    fn command(&mut self, index: usize, command: Command) {
        let now = self.net.now;
        self.on_air(|air| air.execute(now, index, command));
    }

    fn later(&mut self, delay: Duration, step: Step) {
        self.queue.push(self.net.now + delay, step);
        assert!(self.queue.events.len() < MOST_QUEUED, "frames pile up");
    }

    fn handle(&mut self, index: usize, input: Input) {
        let Some(mut search) = self.stations[index].search.take() else {
            self.stations[index].transport.handle(self.net.now, input);
            return self.radio(index);
        };
        if let Input::Radio(event) = input {
            search.handle(self.net.now, event);
        } else {
            search.tick(self.net.now);
        }
        while let Some(output) = search.poll() {
            match output {
                join::Output::Radio(command) => self.command(index, command),
                join::Output::Progress(_) => {}
                join::Output::Done(found) => {
                    self.stations[index].found = Some(*found);
                    return;
                }
            }
        }
        assert!(search.deadline() > self.net.now, "the search spins");
        self.stations[index].search = Some(search);
    }

    /// Executes a transport's outputs.
    fn radio(&mut self, index: usize) {
        while let Some(output) = self.stations[index].transport.poll() {
            match output {
                Output::Radio(command) => self.command(index, command),
                Output::Up { link: key, mtu, direction, endpoint } => {
                    let station = &mut self.stations[index];
                    station.next_link += 1;
                    let link = LinkId(station.next_link);
                    station.links.insert(key, link);
                    let kind = LinkKind::Datagram;
                    self.deliver(index, Event::LinkUp { link, kind, mtu, direction, endpoint });
                }
                Output::Received { link, frame } => {
                    if let Some(link) = self.link(index, link) {
                        self.deliver(index, Event::Received { link, frame });
                    }
                }
                Output::Sent { link: key } => {
                    *self.stations[index].in_flight.entry(key).or_default() -= 1;
                    if let Some(link) = self.link(index, key) {
                        self.deliver(index, Event::Sent { link });
                    }
                }
                Output::Down { link } => {
                    self.stations[index].in_flight.remove(&link);
                    if let Some(link) = self.stations[index].links.remove(&link) {
                        self.deliver(index, Event::LinkDown { link });
                    }
                }
                Output::DialFailed { endpoint } => {
                    self.deliver(index, Event::DialFailed { endpoint });
                }
                Output::Discovered { endpoint } => {
                    self.deliver(index, Event::Discovered { endpoint });
                }
            }
        }
    }

    fn link(&self, index: usize, key: Key) -> Option<LinkId> {
        self.stations[index].links.get(&key).copied()
    }

    fn deliver(&mut self, index: usize, event: Event) {
        self.net.deliver(index, event);
        self.execute();
    }

    /// Passes the nodes' link actions to their transports.
    fn execute(&mut self) {
        while let Some((index, action)) = self.net.poll_transport() {
            match action {
                Action::Send { link, frame } => {
                    let Some(key) = self.key(index, link) else { continue };
                    let in_flight = self.stations[index].in_flight.entry(key).or_default();
                    *in_flight += 1;
                    assert!(*in_flight <= 16, "a window of 16 frames");
                    self.handle(index, Input::Send { link: key, frame });
                }
                Action::Dial { endpoint } => self.handle(index, Input::Dial { endpoint }),
                Action::Close { link, .. } => {
                    if let Some(key) = self.key(index, link) {
                        self.stations[index].links.remove(&key);
                        self.handle(index, Input::Close { link: key });
                    }
                }
                other => unreachable!("{other:?} is not for a transport"),
            }
        }
    }

    fn key(&self, index: usize, link: LinkId) -> Option<Key> {
        let links = &self.stations[index].links;
        links.iter().find(|(_, it)| **it == link).map(|(key, _)| *key)
    }

    fn step(&mut self, step: Step) {
        match step {
            Step::Heard { station, event } => self.handle(station, Input::Radio(event)),
            Step::Tick { station } => self.handle(station, Input::Tick),
            Step::Beacons => {
                self.on_air(Air::beacons);
                self.later(self.air.advertising_interval, Step::Beacons);
            }
            Step::Reachability => {
                for status in self.net.running().map(|node| node.status()) {
                    let index =
                        (0..self.stations.len()).find(|it| self.net.peer(*it) == status.peer);
                    let station = &mut self.stations[index.expect("each node has a station")];
                    station.transport.set_reaches_game(reaches_game(&status));
                }
                self.later(2 * SECOND, Step::Reachability);
            }
        }
    }

    /// Runs until `done`, for at most `span`. Returns whether it is done.
    pub(crate) fn run_until(
        &mut self,
        span: Duration,
        mut done: impl FnMut(&Self) -> bool,
    ) -> bool {
        let end = self.net.now + span;
        while !done(self) {
            let stations = self.stations.iter().zip(0..);
            let timer =
                stations.filter_map(|(station, index)| Some((station.deadline()?, index))).min();
            let timer = timer.map(|(at, station)| (at, Step::Tick { station }));
            let deadlines =
                self.queue.deadline().into_iter().chain(timer.as_ref().map(|(at, _)| *at));
            if self.net.step(deadlines.fold(end, Time::min)) {
                self.execute();
            } else if let Some((_, step)) = self.queue.pop(timer, end) {
                self.step(step);
            } else {
                return false;
            }
        }
        true
    }

    pub(crate) fn run_for(&mut self, span: Duration) {
        self.run_until(span, |_| false);
    }

    /// Runs for `span`, and asserts that the nodes remain a full mesh.
    pub(crate) fn run_linked_for(&mut self, span: Duration) {
        let lacks = |cluster: &Self| cluster.links() < cluster.pairs();
        assert!(!self.run_until(span, lacks), "{} links at {:?}", self.links(), self.net.now);
    }

    pub(crate) fn pairs(&self) -> usize {
        self.stations.len() * (self.stations.len() - 1) / 2
    }

    /// Established links, each counted once.
    pub(crate) fn links(&self) -> usize {
        (0..self.stations.len()).map(|index| self.links_of(index)).sum::<usize>() / 2
    }

    pub(crate) fn links_of(&self, index: usize) -> usize {
        self.net.node(index).status().peers.len()
    }

    /// Waits until the nodes form a full mesh.
    pub(crate) fn gather(&mut self) {
        let all = |cluster: &Self| cluster.links() >= cluster.pairs();
        let is_linked = self.run_until(3 * MINUTE, all);
        let links: Vec<usize> = (0..self.stations.len()).map(|it| self.links_of(it)).collect();
        assert!(is_linked, "links of each: {links:?}");
    }

    /// Opens a table if there is none, and settles `rolls` rolls, each with a bet.
    pub(crate) fn play(&mut self, rolls: usize) {
        if self.net.node(0).state().table(TABLE).is_none() {
            let name = Text::new("bar").expect("a short name");
            let rules = quick_rules();
            self.complete(0, Operation::OpenTable { name, rules, bank: Chips(5_000) });
            self.complete(1, Operation::Sit { table: TABLE });
        }
        for _ in 0..rolls {
            let round = self.net.table(1).round();
            // The shooter needs a bet on the line.
            let bet = if self.net.table(1).bets().count() == 0 { "pass" } else { "field" };
            let (bet, amount) = (bet.parse().expect("a bet"), Chips(10));
            self.complete(1, Operation::Bet { table: TABLE, round, bet, amount });
            self.roll();
        }
    }

    /// Rolls until no bet is up, so that the network becomes idle.
    pub(crate) fn finish_the_hand(&mut self) {
        while self.net.table(1).bets().count() > 0 {
            self.roll();
        }
    }

    fn roll(&mut self) {
        let round = self.net.table(1).round();
        self.complete(1, Operation::Roll { table: TABLE, round });
        let settled = |cluster: &Self| cluster.net.table(1).round() > round;
        assert!(self.run_until(5 * MINUTE, settled), "{}", self.net.node(1).waiting_for());
    }

    pub(crate) fn submit(&mut self, index: usize, operation: Operation) -> CommandId {
        let id = self.net.submit(index, operation).expect("the operation is valid");
        self.execute();
        id
    }

    /// Submits, and waits until it is final there and for the player, station 1.
    fn complete(&mut self, index: usize, operation: Operation) {
        let id = self.submit(index, operation);
        let done = |cluster: &Self| {
            let height = cluster.net.done(index, id);
            height.is_some_and(|height| cluster.net.node(1).status().height >= height)
        };
        assert!(self.run_until(5 * MINUTE, done), "{}", self.net.node(index).waiting_for());
    }

    /// Asserts that all nodes reach the same state, and that none reports a fault.
    pub(crate) fn assert_agreement(&mut self) {
        assert!(self.run_until(2 * MINUTE, |cluster| cluster.net.is_level()));
        self.net.assert_equal_states();
        for host in &self.net.nodes {
            assert_eq!(host.keys, self.net.nodes[0].keys);
            let blamed = host.notices.iter().find(|notice| {
                matches!(notice, Notice::Evidence { .. } | Notice::Misbehaved { .. })
            });
            assert_eq!(blamed, None);
        }
    }
}
