//! The peers that a light node links with, and the limit on peers.

use alloc::vec;

use bytes::Bytes;

use super::*;

const STEP: Duration = Duration::from_millis(50);
const SECOND: Duration = Duration::from_secs(1);
/// The time until a dial to an unused address fails.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// The longest pause between two requests for contacts.
const LONGEST_PAUSE: Duration = Duration::from_millis(22_500);

fn endpoint(address: u8) -> Endpoint {
    Endpoint { transport: Endpoint::TCP, bytes: Bytes::from(vec![address]) }
}

const fn peer(node: u8) -> PeerId {
    PeerId([node; 32])
}

/// A light node that starts with the address of node 0.
struct Guest {
    now: Time,
    membership: Membership,
    /// The node that runs at each address.
    running: SortedMap<u8, u8>,
    /// The nodes and addresses that each node responds with.
    reports: SortedMap<u8, Vec<(u8, u8)>>,
    links: SortedMap<LinkId, u8>,
    next_link: u64,
    timeouts: VecDeque<(Time, Endpoint)>,
}

impl Guest {
    /// Each of `nodes` runs at its own number, and names the first eight others.
    fn new(validators: u8, nodes: u8) -> Self {
        let mut membership = Membership::new(peer(u8::MAX), &Config::default(), Rng::new([1; 32]));
        membership.become_client();
        let others = |node| (0..nodes).filter(move |other| *other != node).take(SAMPLE);
        let reports = (0..nodes).map(|node| (node, others(node).zip(others(node)).collect()));
        let mut guest = Self {
            now: Time::ZERO,
            membership,
            running: (0..nodes).zip(0..nodes).collect(),
            reports: reports.collect(),
            links: SortedMap::new(),
            next_link: 0,
            timeouts: VecDeque::new(),
        };
        guest.elect(validators);
        guest.handle(Input::Discovered { endpoint: endpoint(0) });
        guest
    }

    fn handle(&mut self, input: Input) {
        self.membership.handle(self.now, input);
    }

    fn elect(&mut self, validators: u8) {
        self.handle(Input::Validators { peers: (0..validators).map(peer).collect() });
    }

    fn stop(&mut self, node: u8) {
        self.running.retain(|_, running| *running != node);
        while let Some((&link, _)) = self.links.iter().find(|(_, linked)| **linked == node) {
            self.links.remove(&link);
            self.handle(Input::LinkDown { link, ending: Ending::Lost });
        }
    }

    fn tell(&mut self, link: LinkId, contacts: &[(u8, u8)]) {
        let contact = |&(node, address)| Contact { peer: peer(node), endpoint: endpoint(address) };
        let sample = List::new(contacts.iter().map(contact).collect()).unwrap();
        self.handle(Input::Told { link, message: MembershipMessage::Exchanged(sample) });
    }

    /// Returns the nodes that are linked after `span`.
    fn run(&mut self, span: Duration) -> Vec<u8> {
        let end = self.now + span;
        while self.now < end {
            while let Some(output) = self.membership.poll() {
                self.execute(output);
            }
            self.now = self.now + STEP;
            while self.timeouts.front().is_some_and(|(at, _)| *at <= self.now) {
                let (_, endpoint) = self.timeouts.pop_front().unwrap();
                self.handle(Input::DialFailed { endpoint });
            }
            self.handle(Input::Tick);
        }
        SortedSet::from_iter(self.links.values().copied()).into_iter().collect()
    }

    fn execute(&mut self, output: Output) {
        match output {
            Output::Dial { endpoint } => {
                let Some(&node) = self.running.get(&endpoint.bytes[0]) else {
                    return self.timeouts.push_back((self.now + CONNECT_TIMEOUT, endpoint));
                };
                let (link, direction) = (LinkId(self.next_link), Direction::Outbound);
                self.next_link += 1;
                self.links.insert(link, node);
                self.handle(Input::LinkUp { link, is_radio: false, direction, endpoint });
                self.handle(Input::Met { link, peer: peer(node) });
            }
            Output::Tell { link, message: MembershipMessage::Exchange(_) } => {
                if let Some(node) = self.links.get(&link) {
                    self.tell(link, &self.reports.get(node).cloned().unwrap_or_default());
                }
            }
            Output::Tell { .. } => {}
            Output::Close { link } => {
                self.links.remove(&link);
                self.handle(Input::LinkDown { link, ending: CloseReason::Full.into() });
            }
        }
    }
}

#[test]
fn light_node_links_with_up_to_six_validators_and_no_other_node() {
    assert_eq!(Guest::new(4, 8).run(SECOND), [0, 1, 2, 3]);
    assert_eq!(Guest::new(9, 9).run(60 * SECOND).len(), 6);
}

#[test]
fn light_node_links_with_new_validators_at_once() {
    let mut guest = Guest::new(1, 4);
    let friends = guest.reports.insert(0, Vec::new()).unwrap();
    assert_eq!(guest.run(SECOND), [0]);
    guest.reports.insert(0, friends);
    guest.elect(4);
    assert_eq!(guest.run(SECOND), [0, 1, 2, 3]);
}

#[test]
fn light_node_turns_to_a_friend_only_without_its_host_and_follows_every_move() {
    let mut guest = Guest::new(1, 2);
    assert_eq!(guest.run(60 * SECOND), [0]);
    // More moves than a peer has places in the address book.
    for address in 10..20 {
        guest.stop(0);
        assert_eq!(guest.run(SECOND), [1]);
        guest.running.insert(address, 0);
        guest.reports.insert(1, vec![(0, address)]);
        assert_eq!(guest.run(LONGEST_PAUSE + SECOND), [0, 1], "at address {address}");
    }
}

#[test]
fn false_addresses_do_not_hide_a_validator() {
    let unused = (100..108).map(|address| (2 + address % 2, address)).collect();
    let mislabelled = vec![(0, 2), (0, 3)];
    for lies in [unused, mislabelled] {
        let mut guest = Guest::new(4, 4);
        guest.reports.insert(0, lies);
        assert_eq!(guest.run(SECOND), [0]);
        guest.handle(Input::Discovered { endpoint: endpoint(1) });
        assert_eq!(guest.run(2 * CONNECT_TIMEOUT), [0, 1, 2, 3]);
    }
}

#[test]
fn impostors_do_not_fill_a_light_nodes_links() {
    let mut guest = Guest::new(4, 100);
    guest.reports.values_mut().for_each(Vec::clear);
    guest.run(SECOND);
    for impostor in 4..100 {
        guest.tell(LinkId(0), &[(1, impostor)]);
        assert!(guest.run(SECOND).len() <= 6);
    }
    guest.tell(LinkId(0), &[(1, 1)]);
    assert_eq!(guest.run(SECOND)[..2], [0, 1]);
}

#[test]
fn liar_cannot_relabel_a_validators_address() {
    let mut guest = Guest::new(4, 2);
    assert_eq!(guest.run(SECOND), [0, 1]);
    guest.tell(LinkId(1), &[(2, 20)]);
    guest.run(SECOND);
    guest.tell(LinkId(0), &[(0, 20)]);
    guest.running.insert(20, 2);
    assert_eq!(guest.run(2 * CONNECT_TIMEOUT), [0, 1, 2]);
}

#[test]
fn flood_of_invented_peers_displaces_no_address_of_another_reporter() {
    let mut guest = Guest::new(4, 2);
    guest.run(SECOND);
    guest.tell(LinkId(1), &[(2, 20)]);
    guest.run(2 * CONNECT_TIMEOUT);
    for number in 0..1_000_u16 {
        let [high, low] = number.to_be_bytes();
        let endpoint = Endpoint { bytes: Bytes::from(vec![100 + high, low]), ..endpoint(0) };
        let contact = Contact { peer: peer(100 + low % 100), endpoint };
        guest.membership.learn(guest.now, LinkId(0), vec![contact]);
    }
    guest.running.insert(20, 2);
    assert_eq!(guest.run(4 * CONNECT_TIMEOUT), [0, 1, 2]);
}

/// Connects these nodes to one that has room for one peer. Returns the links that it closes, if the
/// last node declares on its first link that it `needs_link`.
fn closed_links(nodes: &[u8], needs_link: bool) -> Vec<u64> {
    let config = Config { links: 1, ..Config::default() };
    let mut membership = Membership::new(peer(u8::MAX), &config, Rng::new([1; 32]));
    for (link, node) in (0..).map(LinkId).zip(nodes) {
        membership.handle(Time::ZERO, Input::Met { link, peer: peer(*node) });
    }
    if needs_link {
        let first = nodes.iter().position(|node| Some(node) == nodes.last()).unwrap();
        let message = MembershipMessage::Introduction { needs_link, reachable: List::default() };
        membership.handle(Time::ZERO, Input::Told { link: LinkId(first as u64), message });
    }
    membership.handle(Time::ZERO + PROBATION, Input::Tick);
    let closed = core::iter::from_fn(|| membership.poll()).filter_map(|output| match output {
        Output::Close { link } => Some(link.0),
        Output::Dial { .. } | Output::Tell { .. } => None,
    });
    closed.collect()
}

#[test]
fn a_second_link_does_not_get_a_peer_past_the_limit() {
    assert_eq!(closed_links(&[0, 1, 1], false), [1, 2], "the newcomer is refused");
    assert_eq!(closed_links(&[0, 1, 1], true), [0], "the newcomer replaces one peer");
    assert_eq!(closed_links(&[0, 0, 1], true), [0, 1], "a replaced peer loses all links");
}

#[test]
fn a_request_for_contacts_is_ignored_if_their_exchange_is_disabled() {
    for exchanges_contacts in [true, false] {
        let config = Config { exchanges_contacts, ..Config::default() };
        let mut membership = Membership::new(peer(u8::MAX), &config, Rng::new([1; 32]));
        let link = LinkId(0);
        membership.handle(Time::ZERO, Input::Met { link, peer: peer(0) });
        while membership.poll().is_some() {}
        let message = MembershipMessage::Exchange(List::default());
        membership.handle(Time::ZERO, Input::Told { link, message });
        assert_eq!(membership.poll().is_some(), exchanges_contacts);
    }
}
