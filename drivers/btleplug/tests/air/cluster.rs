//! Nodes that are linked only by their transports and scripted radios.

use std::collections::BTreeMap;
use std::time::Duration;

use bitcraps_btleplug::radio::{Condition, Event as Heard};
use bitcraps_btleplug::transport::{Input, Key, Output, Transport};
use bitcraps_btleplug::{Card, Profile};
use bitcraps_protocol::chain::Operation;
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::event::{Action, Event, LinkId, LinkKind, Notice};
use bitcraps_protocol::keyring::StoredKeys;
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::testing::{EventQueue, MINUTE, Network, SECOND, TABLE, quick_rules};
use bitcraps_protocol::time::Time;
use bitcraps_protocol::wire::Text;

use crate::air::{Air, Faults, adapter};

/// The limit on pending radio events.
const MOST_QUEUED: usize = 4_000;

struct Station {
    transport: Transport,
    links: BTreeMap<Key, LinkId>,
    /// How many frames of each link the radio has and has not sent.
    in_flight: BTreeMap<Key, usize>,
    next_link: u64,
}

enum Step {
    Heard { station: usize, event: Heard },
    Tick { station: usize },
    Beacons,
}

pub(crate) struct RadioCluster {
    net: Network,
    stations: Vec<Station>,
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
        let mut net = net.links(|_, _| false).build().with_transport();
        net.any_may_close = true;
        let rng = Rng::new([seed; 32]);
        let station = |index| {
            let card = Card::of(net.genesis.network(), net.peer(index));
            let own = rng.fork(&format!("radio {index}"));
            let transport = Transport::new(card, 0, Profile::Desktop.policy(), own);
            Station { transport, links: BTreeMap::new(), in_flight: BTreeMap::new(), next_link: 0 }
        };
        let stations = (0..stations).map(station).collect();
        let air = Air::new(rng.fork("air"), faults, sizes);
        let mut cluster = Self { net, stations, queue: EventQueue::default(), air };
        for index in 0..cluster.stations.len() {
            cluster.net.hosts[index].seed = rng.fork(&format!("node {index}")).bytes32();
            cluster.net.start(index);
            cluster.return_radio(index);
        }
        cluster.later(Duration::ZERO, Step::Beacons);
        cluster
    }

    pub(crate) fn return_radio(&mut self, index: usize) {
        let condition = Condition::On { advertises: true };
        let event = Heard::Adapter { adapter: adapter(), condition };
        self.handle(index, Input::Radio(event));
    }

    pub(crate) fn lose_radio(&mut self, index: usize) {
        for (delay, station, event) in self.air.silence(index) {
            self.later(delay, Step::Heard { station, event });
        }
        self.handle(index, Input::Lost);
    }

    pub(crate) fn drop_connections(&mut self) {
        for (delay, station, event) in self.air.disconnect_all() {
            self.later(delay, Step::Heard { station, event });
        }
        self.run_for(Duration::from_millis(50));
        assert_eq!(self.links(), 0);
    }

    fn later(&mut self, delay: Duration, step: Step) {
        self.queue.push(self.net.now + delay, step);
        assert!(self.queue.events.len() < MOST_QUEUED, "frames pile up");
    }

    fn handle(&mut self, index: usize, input: Input) {
        self.stations[index].transport.handle(self.net.now, input);
        self.radio(index);
    }

    /// Executes a transport's outputs.
    fn radio(&mut self, index: usize) {
        while let Some(output) = self.stations[index].transport.poll() {
            match output {
                Output::Radio(command) => {
                    for (delay, station, event) in self.air.execute(self.net.now, index, command) {
                        self.later(delay, Step::Heard { station, event });
                    }
                }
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
                for (delay, station, event) in self.air.beacons() {
                    self.later(delay, Step::Heard { station, event });
                }
                self.later(SECOND, Step::Beacons);
            }
        }
    }

    /// Runs until `done`, for at most `span`. Returns whether it is done.
    fn run_until(&mut self, span: Duration, mut done: impl FnMut(&Self) -> bool) -> bool {
        let end = self.net.now + span;
        while !done(self) {
            let stations = self.stations.iter().zip(0..);
            let timer = stations
                .filter_map(|(station, index)| Some((station.transport.deadline()?, index)))
                .min();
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

    /// Submits, and waits until it is final there and for the player, station 1.
    fn complete(&mut self, index: usize, operation: Operation) {
        let id = self.net.submit(index, operation).expect("the operation is valid");
        self.execute();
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
        for host in &self.net.hosts {
            assert_eq!(host.keys, StoredKeys::nothing(), "this network is not private");
            let blamed = host.notices.iter().find(|notice| {
                matches!(notice, Notice::Evidence { .. } | Notice::Misbehaved { .. })
            });
            assert_eq!(blamed, None);
        }
    }
}
