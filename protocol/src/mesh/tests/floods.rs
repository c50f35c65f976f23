//! All kinds of floods against a real mesh: its memory stays below [`Config::most_bytes`], and
//! honest peers keep hearing each other.

use alloc::format;
use alloc::vec;
use alloc::vec::Vec;
use core::time::Duration;
use std::eprintln;

use bytes::Bytes;

use crate::cpu_time::thread_time;
use crate::identity::PeerId;
use crate::link::{Direction, Endpoint, LinkId, LinkKind};
use crate::mesh::broadcast::{Hops, MessageId, Tree};
use crate::mesh::cluster::{End, MTU, MeshCluster, NETWORK, Wired, mesh_on, peer, words};
use crate::mesh::datagrams;
use crate::mesh::membership::{Contact, MembershipMessage, SAMPLE};
use crate::mesh::packet::{IDS, Packet, Shorthand};
use crate::mesh::{Attempt, Config, Input, Lane, PAYLOAD_BYTES};
use crate::wire::List;
use crate::wire::limits::NEIGHBOURS;

const VICTIM: usize = 0;
/// Honest peers are linked only with the victim, so that it relays their messages.
const HONEST: [usize; 2] = [1, 2];
/// A banned attacker returns with the next of these identities.
const HOSTILE: core::ops::Range<usize> = 3..9;

/// How long a flood lasts, and how often honest peers send a message meanwhile.
const ROUNDS: u32 = 60;
const ROUND: Duration = Duration::from_millis(50);

/// The share of a core that one link at its rate limits may cost at most, which honest traffic then
/// lacks. Measured are three hundredths.
const SHARE_OF_ONE_LINK_PERCENT: u32 = 10;

struct Siege {
    cluster: MeshCluster,
    config: Config,
    /// The attacker's end of its link.
    link: Option<End>,
    attacker: usize,
    kind: LinkKind,
    most_held: usize,
    most_links: usize,
}

impl Siege {
    fn new(kind: LinkKind) -> Self {
        let config = Config::default();
        let meshes = (0..HOSTILE.end).map(|node| mesh_on(NETWORK, node, 0, config.clone()));
        let mut cluster = MeshCluster::of(meshes.collect());
        cluster.is_forged = |message| message.ends_with(b"forged");
        HONEST.into_iter().for_each(|node| cluster.join_all(node, [VICTIM]));
        cluster.pass(Duration::from_secs(1));
        let (attacker, link) = (HOSTILE.start, None);
        Self { cluster, config, link, attacker, kind, most_held: 0, most_links: 0 }
    }

    /// The attacker's end of a link that is up, if the victim still wants one.
    fn enter(&mut self) -> Option<End> {
        if let Some(end) = self.link.filter(|end| self.cluster.open.contains_key(end)) {
            return Some(end);
        }
        for attacker in self.attacker..HOSTILE.end {
            self.attacker = attacker;
            let (near, _) = self.cluster.connect(attacker, VICTIM, self.kind, MTU);
            self.cluster.settle();
            if self.cluster.meshes[attacker].is_linked(peer(VICTIM)) {
                self.link = Some(near);
                return self.link;
            }
        }
        None
    }

    fn inject(&mut self, packet: &Packet) {
        if let Some(end) = self.enter() {
            self.cluster.inject(end, packet.encode());
        }
    }

    /// Bytes that reach the victim as a frame of the attacker's link.
    fn inject_frame(&mut self, frame: Bytes) {
        if let Some(end) = self.enter() {
            let far = self.cluster.opposite[&end];
            self.cluster.transit.entry(far).or_default().push_back(Wired::Frame(frame));
            self.cluster.settle();
        }
    }

    fn look(&mut self) {
        let mesh = &self.cluster.meshes[VICTIM];
        self.most_held = self.most_held.max(mesh.held());
        self.most_links = self.most_links.max(mesh.links.len());
    }

    /// Floods while honest peers send messages, all of which must arrive.
    #[track_caller]
    #[expect(clippy::print_stderr, reason = "figures, for whoever asks with --nocapture")]
    fn withstands(mut self, what: &str, mut flood: impl FnMut(&mut Self, u32)) -> Self {
        let mut heard = 0;
        for round in 0..ROUNDS {
            flood(&mut self, round);
            self.look();
            let text = format!("round {round}");
            HONEST.into_iter().for_each(|node| self.cluster.say(node, 0, &text));
            self.cluster.pass(ROUND);
            self.look();
            for [node, other] in [[1, 2], [2, 1]] {
                let said = words(other, &text);
                heard += u32::from(self.cluster.read(node).contains(&said));
            }
            self.cluster.forget();
        }
        let (most, bound) = (self.most_held, self.config.most_bytes());
        eprintln!(
            "{what}: {most} bytes held at most, of {bound}; {} links; {heard} of {} heard; {} bans",
            self.most_links,
            2 * ROUNDS,
            self.cluster.meshes[VICTIM].bans().count()
        );
        assert!(most <= bound, "{most} bytes held, {bound} allowed");
        // One hostile link at a time: the bound of one link holds, beside what is shared.
        let one = self.config.bytes_per_link() + self.config.shared_bytes();
        assert!(most <= one, "{most} bytes held because of one link, {one} allowed");
        assert!(self.most_links <= self.config.links + self.config.extra_links);
        assert_eq!(heard, 2 * ROUNDS);
        self
    }

    fn bans(&self) -> usize {
        self.cluster.meshes[VICTIM].bans().count()
    }
}

fn gossip(number: u32, ending: &str) -> Packet {
    let body = words(HONEST[0], &format!("{number} {ending}"));
    let (attempt, hops, tree) = (Attempt(0), Hops(1), Tree::of(Some(peer(HONEST[0]))));
    Packet::Gossip { attempt, hops, tree, body }
}

fn invented(number: u32) -> MessageId {
    MessageId::of(Attempt(0), &number.to_le_bytes())
}

fn ids(first: u32) -> List<MessageId, IDS> {
    List::new((first..first + IDS as u32).map(invented).collect()).unwrap()
}

#[test]
fn forged_messages_end_with_a_ban_of_each_identity() {
    let siege = Siege::new(LinkKind::Stream).withstands("forged", |siege, round| {
        (0..20).for_each(|number| siege.inject(&gossip(100 * round + number, "forged")));
    });
    assert_eq!(siege.bans(), HOSTILE.len());
}

#[test]
fn replayed_records_end_the_link_each_time() {
    Siege::new(LinkKind::Stream).withstands("replayed records", |siege, round| {
        siege.inject(&gossip(round, "once"));
        siege.cluster.settle();
        let sent = siege.cluster.frames.iter().rev().find(|(end, _)| Some(*end) == siege.link);
        let Some((_, frame)) = sent.cloned() else { return };
        siege.inject_frame(frame);
        let is_open = siege.link.is_some_and(|end| siege.cluster.open.contains_key(&end));
        assert!(!is_open, "a repeated record closes the link");
    });
}

#[test]
fn replayed_gossip_attempts_are_rate_limited() {
    let mut delivered = 0;
    let siege = Siege::new(LinkKind::Stream);
    let siege = siege.withstands("replayed messages", |siege, round| {
        for attempt in 0..=u8::MAX {
            let Packet::Gossip { hops, tree, body, .. } = gossip(0, "again") else { return };
            let attempt = Attempt(attempt.wrapping_add(round as u8));
            siege.inject(&Packet::Gossip { attempt, hops, tree, body });
        }
        siege.cluster.settle();
        delivered += siege.cluster.read(VICTIM).len();
    });
    assert!(delivered <= 8, "{delivered}");
    assert_eq!(siege.bans(), 0, "an honest peer relays attempts that others forge");
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn new_messages_earn_a_duplicate_allowance() {
    let siege = Siege::new(LinkKind::Stream).withstands("news, each five times", |siege, round| {
        for number in 0..60 {
            (0..5).for_each(|_| siege.inject(&gossip(100 * round + number, "five times")));
        }
    });
    assert_eq!(siege.bans(), 0);
}

#[test]
fn oversized_message_is_not_cached() {
    let siege = Siege::new(LinkKind::Stream).withstands("oversized", |siege, round| {
        siege.inject(&Packet::Payload(Bytes::from(vec![1; PAYLOAD_BYTES + 1])));
        siege.inject_frame(Bytes::from(vec![4; MTU as usize]));
        siege.inject_frame(Bytes::from(vec![round as u8; 2 * MTU as usize]));
    });
    assert!(siege.bans() > 0);
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn incomplete_fragments_buffer_at_most_one_frame() {
    for step in [1u16, 2, 0] {
        let mut number = 0u16;
        let what = format!("fragments, each {step} after the last");
        Siege::new(LinkKind::Datagram).withstands(&what, |siege, _| {
            for _ in 0..400 {
                let mut datagram = vec![0x20, 0, 0, 0, 0, 0, 0];
                datagram[1..3].copy_from_slice(&number.to_le_bytes());
                datagram.resize(datagrams::HEADER_BYTES + 1000, 7);
                siege.inject_frame(Bytes::from(datagram));
                number = number.wrapping_add(step);
            }
        });
    }
}

#[test]
fn fake_digest_flood_is_bounded_and_banned() {
    let mut next = 0;
    let siege = Siege::new(LinkKind::Stream).withstands("digests", |siege, _| {
        for _ in 0..40 {
            siege.inject(&Packet::Announce(ids(next)));
            next += IDS as u32;
        }
    });
    assert!(siege.bans() > 0);
}

#[test]
fn digests_within_the_budget_cause_no_ban() {
    let mut next = 0;
    let siege = Siege::new(LinkKind::Stream).withstands("digests within the budget", |siege, _| {
        for _ in 0..7 {
            siege.inject(&Packet::Announce(ids(next)));
            next += IDS as u32;
        }
    });
    assert_eq!(siege.bans(), 0);
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn graft_responses_are_bounded() {
    let siege = Siege::new(LinkKind::Stream);
    let body = |number: u8| {
        let mut body = words(1, "large").to_vec();
        body.resize(100_000, number);
        Bytes::from(body)
    };
    let siege = siege.withstands("grafts", |siege, round| {
        if round == 0 {
            for number in 0..8 {
                let (lane, author) = (Lane::Votes, Some(peer(1)));
                let (serial, attempt, from) = (None, Attempt(0), None);
                let message = body(number);
                let said = Input::Broadcast { lane, author, serial, attempt, message, from };
                siege.cluster.input(1, said);
                siege.cluster.settle();
            }
        }
        // It takes nothing of what it asks for.
        if let Some(end) = siege.enter() {
            let far = siege.cluster.opposite[&end];
            siege.cluster.stuck.entry(far).or_insert(0);
        }
        for _ in 0..10 {
            let all = (0..8).map(|number| MessageId::of(Attempt(0), &body(number)));
            siege.inject(&Packet::Graft(List::new(all.collect()).unwrap()));
        }
    });
    assert!(siege.most_held > 900_000, "{} bytes: there was something to pull", siege.most_held);
}

#[test]
fn half_open_links_are_bounded() {
    // From everywhere, and from one address.
    for one_address in [false, true] {
        let what = if one_address { "dials from one address" } else { "dials" };
        let mut next = 1_000_000;
        Siege::new(LinkKind::Stream).withstands(what, |siege, _| {
            for _ in 0..100 {
                next += 1;
                let (link, kind, direction) = (LinkId(next), LinkKind::Stream, Direction::Inbound);
                let host = if one_address { 0 } else { next };
                let bytes = Bytes::from(format!("{host}:{next}"));
                let endpoint = Endpoint { transport: 0, bytes };
                siege.cluster.open.insert((VICTIM, link), MTU);
                siege.cluster.opposite.insert((VICTIM, link), (usize::MAX, link));
                let up = Input::LinkUp { link, kind, mtu: MTU, direction, endpoint };
                siege.cluster.input(VICTIM, up);
            }
        });
    }
}

#[test]
fn fake_contacts_are_bounded_by_the_address_book() {
    let mut next = 0u32;
    Siege::new(LinkKind::Stream).withstands("contacts", |siege, _| {
        for _ in 0..20 {
            let contacts = (0..SAMPLE).map(|_| {
                next += 1;
                let mut bytes = format!("{next}:").into_bytes();
                bytes.resize(128, b'7');
                let mut key = [9; 32];
                key[..4].copy_from_slice(&next.to_le_bytes());
                let endpoint = Endpoint { transport: 0, bytes: Bytes::from(bytes) };
                Contact { peer: PeerId(key), endpoint }
            });
            let contacts = List::new(contacts.collect()).unwrap();
            siege.inject(&Packet::Membership(MembershipMessage::Exchanged(contacts)));
        }
    });
}

#[test]
fn fake_neighbour_flood_causes_a_ban() {
    let mut next = 0u64;
    let siege = Siege::new(LinkKind::Stream).withstands("neighbours", |siege, _| {
        for _ in 0..20 {
            let named = (0..NEIGHBOURS as u64).map(|_| {
                next += 1;
                let mut key = [9; 32];
                key[..8].copy_from_slice(&next.to_le_bytes());
                Shorthand::of(PeerId(key))
            });
            let named = List::new(named.collect()).unwrap();
            siege.inject(&Packet::Neighbours(named));
        }
    });
    assert!(siege.bans() > 0);
}

/// Returns the victim's CPU load from `packet`s at their budget's rate, in thousandths of a core.
#[expect(clippy::print_stderr, reason = "figures, for whoever asks with --nocapture")]
fn cost(what: &str, rate: u64, mut packet: impl FnMut(u32) -> Packet) -> u32 {
    let mut siege = Siege::new(LinkKind::Stream);
    let end = siege.enter().unwrap();
    let far = siege.cluster.opposite[&end];
    siege.cluster.frames.clear();
    for number in 0..rate as u32 {
        siege.inject(&packet(number));
        // They wait on the wire until it is measured.
    }
    let frames: Vec<Wired> = siege.cluster.transit.remove(&far).into_iter().flatten().collect();
    let mesh = &mut siege.cluster.meshes[VICTIM];
    let (now, start) = (siege.cluster.now, thread_time());
    for wired in frames {
        let Wired::Frame(frame) = wired else { continue };
        mesh.handle(now, Input::Received { link: far.1, frame });
        while mesh.poll().is_some() {}
    }
    let took = thread_time() - start;
    eprintln!("{what}: {rate} a second cost {took:?} of a core a second");
    assert!(mesh.is_linked(peer(siege.attacker)), "within its budget");
    (took.as_micros() / 1000) as u32
}

#[test]
#[ignore = "measures processor time; benches/README.md says how to run it"]
fn link_at_its_budgets_stays_within_its_cpu_share() {
    let allowance = Config::default().allowance;
    let (frames, repeated) = (allowance.frames.per_second, Config::default().repeated.burst);
    let digests = allowance.digests.per_second / IDS as u64;
    let neighbours = allowance.digests.per_second / NEIGHBOURS as u64;
    let costs = [
        cost("known messages", repeated, |number| gossip(number % 2, "known")),
        cost("new messages", frames, |number| gossip(number, "new")),
        cost("digests", digests, |number| Packet::Announce(ids(number * IDS as u32))),
        cost("grafts", digests, |number| Packet::Graft(ids(number * IDS as u32))),
        cost("pings", frames, |_| Packet::Ping),
        cost("neighbours", neighbours, |number| {
            let named = (0..NEIGHBOURS as u32).map(|index| {
                let mut key = [9; 32];
                key[..4].copy_from_slice(&(number * 1000 + index).to_le_bytes());
                Shorthand::of(PeerId(key))
            });
            Packet::Neighbours(List::new(named.collect()).unwrap())
        }),
    ];
    let most = costs.into_iter().max().unwrap();
    assert!(most <= 10 * SHARE_OF_ONE_LINK_PERCENT, "{most} thousandths of a core");
}
