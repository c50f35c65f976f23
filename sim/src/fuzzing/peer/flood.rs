//! Floods a copy of a node, and measures its memory. Its disk and its other peers stand still, so
//! that the chain does not grow.

use std::sync::OnceLock;
use std::time::Duration;

use bitcraps_protocol::event::{Action, Direction, Endpoint, Event, LinkId, LinkKind};
use bitcraps_protocol::identity::{Address, Keypair, ProofOfWork};
use bitcraps_protocol::node::tap::Message;
use bitcraps_protocol::node::{LightEvent, LightOutput};
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::session::{LocalIdentity, Outcome, Session};
use bitcraps_protocol::time::Time;
use bitcraps_protocol::wire::Hash;
use bytes::Bytes;

use super::forge::Forger;
use super::host::Process;
use super::net::{MTU, Net, endpoint};
use crate::checks::Check;
use crate::checks::memory::{bytes_of, check_flood};

/// The lengths of the shortest and the longest flood. Every limit must be reached within a tenth of
/// the longest.
const LENGTHS: (u64, u64) = (20, 200_000);
/// Each new identity costs a key pair, and often a key exchange. These lengths pass the limits of
/// 1,024 identities with the fewest messages.
const IDENTITY_LENGTHS: (u64, u64) = (12, 120_000);
/// More than the links that a node accepts.
const CROWD_LENGTH: u64 = 450;
/// Within the rate limits of a link.
const INTERVAL: Duration = Duration::from_micros(250);

const SLOW_INTERVAL: Duration = Duration::from_secs(2);

/// The way in which the messages of a flood arrive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Origin {
    OneLink,
    NewLinks,
    NewIdentities,
    /// One link, slowly enough to pass the rate limits of authors.
    Slow,
    /// One link, whose replies the flooder never reads.
    Deaf,
    /// New identities at many addresses, whose links stay open.
    Crowd,
}

struct Flooded {
    process: Process,
    now: Time,
    /// The flooder's link, while it is open.
    link: Option<LinkId>,
    is_deaf: bool,
}

impl Origin {
    pub(super) const ALL: [Self; 6] =
        [Self::OneLink, Self::NewLinks, Self::NewIdentities, Self::Slow, Self::Deaf, Self::Crowd];

    pub(super) const fn lengths(self) -> (u64, u64) {
        if self.has_strangers() { IDENTITY_LENGTHS } else { LENGTHS }
    }

    pub(super) const fn has_strangers(self) -> bool {
        matches!(self, Self::NewIdentities | Self::Crowd)
    }

    pub(super) const fn description(self) -> &'static str {
        match self {
            Self::OneLink => "",
            Self::Slow => ", one every two seconds",
            Self::Deaf => ", reading no reply",
            Self::NewLinks => ", each on a new link",
            Self::NewIdentities => ", each from a new identity",
            Self::Crowd => ", each from a new identity that stays linked",
        }
    }
}

impl Net {
    /// Checks that a flood of numbered messages takes a limited amount of memory.
    pub(super) fn flood(
        &self,
        node: usize,
        origin: Origin,
        lengths: (u64, u64),
        message: impl Fn(u64, Forger<'_>) -> Option<Message>,
    ) {
        let (Some(process), plan) = (&self.hosts[node].process, &self.plan) else { return };
        let (network, bits) = (plan.genesis.network(), plan.genesis.proof_of_work_bits);
        let held_after = |length| {
            let link = self.link(node, plan.neighbour);
            let mut flooded = Flooded {
                process: process.clone(),
                now: self.now,
                link,
                is_deaf: origin == Origin::Deaf,
            };
            // Otherwise their timeouts would free memory in the middle of the flood.
            for peer in self
                .peers(node)
                .into_iter()
                .filter(|it| origin == Origin::Slow && *it != plan.neighbour)
            {
                self.link(node, peer).map(|link| flooded.give(Event::LinkDown { link }));
            }
            let neighbour = Forger { node: None, ..self.forger() };
            for count in 0..length {
                flooded.now =
                    flooded.now + if origin == Origin::Slow { SLOW_INTERVAL } else { INTERVAL };
                let stranger = origin
                    .has_strangers()
                    .then(|| plan.simulation.signatures.equip(&stranger(count)));
                let forger = stranger.as_ref().map_or(neighbour, |keypair| {
                    let (peer, proof) = (keypair.peer(), ProofOfWork::mine(keypair.peer(), bits));
                    Forger { keypair, address: Address { peer, proof }, ..neighbour }
                });
                if origin == Origin::NewLinks || origin.has_strangers() {
                    let identity = LocalIdentity::in_the_clear(forger.address, network, bits);
                    let from = if origin == Origin::Crowd {
                        // It forgets the previous link, which therefore stays open.
                        flooded.link = None;
                        crowd_endpoint(count)
                    } else {
                        endpoint(plan.neighbour)
                    };
                    flooded.reconnect(LinkId((1 << 20) + count), from, &identity);
                }
                let Some(link) = flooded.link else {
                    if origin == Origin::Crowd {
                        continue;
                    }
                    break;
                };
                if let Some(frame) = message(count, forger)
                    .and_then(|it| self.tap.write(&it, forger.address.peer, plan.peer(node)))
                {
                    flooded.give(Event::Received { link, frame });
                }
            }
            if let Err(rule) = flooded.process.self_check() {
                self.fail(Check::Differential, node, &rule);
            }
            bytes_of(flooded.process)
        };
        if origin == Origin::Crowd {
            // Each event costs time for each open link, so measuring would take ten seconds.
            held_after(CROWD_LENGTH);
        } else if let Err((check, message)) = check_flood(lengths, held_after) {
            self.fail(check, node, &message);
        }
    }
}

/// Returns the key pair of a new identity. Deriving it would take a third of a flood's time.
fn stranger(count: u64) -> Keypair {
    const CACHED: usize = (IDENTITY_LENGTHS.1 / 10) as usize;
    static CACHE: [OnceLock<Box<Keypair>>; CACHED] = [const { OnceLock::new() }; CACHED];
    let derive = || Keypair::from_seed(Hash::of("bitcraps-sim 2027 flooder", &count).0);
    let slot = CACHE.get(count as usize);
    slot.map_or_else(derive, |it| Keypair::clone(it.get_or_init(|| Box::new(derive()))))
}

fn crowd_endpoint(count: u64) -> Endpoint {
    // The first address has many links, so that later ones can displace them.
    let [.., high, low] = count.saturating_sub(100).to_be_bytes();
    Endpoint { transport: Endpoint::TCP, bytes: format!("198.18.{high}.{low}:7000").into() }
}

impl Flooded {
    fn reconnect(
        &mut self,
        link: LinkId,
        endpoint: Endpoint,
        identity: &LocalIdentity,
    ) -> Option<()> {
        if let Some(link) = self.link.replace(link) {
            self.give(Event::LinkDown { link });
        }
        let (kind, direction) = (LinkKind::Stream, Direction::Inbound);
        self.give(Event::LinkUp { link, kind, mtu: MTU, direction, endpoint });
        let (mut session, frame) = Session::initiate(identity, Rng::new([0; 32]), MTU, kind);
        let reply = self.give(Event::Received { link: self.link?, frame })?;
        if let Outcome::Reply(frame) = session.handle(&reply).ok()?.into_iter().next()? {
            self.give(Event::Received { link: self.link?, frame });
        }
        Some(())
    }

    /// Passes an event, and takes all outputs. Returns the first frame to the flooder.
    fn give(&mut self, event: Event) -> Option<Bytes> {
        let (mut events, mut reply) = (vec![event], None);
        while let Some(event) = events.pop() {
            self.process.handle(self.now, event);
            self.process.run_jobs(self.now);
            while let Some(output) = self.process.poll() {
                let LightEvent::Output(LightOutput::Action(action)) = output else { continue };
                match action {
                    Action::Send { link, frame } => {
                        reply = reply.or((Some(link) == self.link).then_some(frame));
                        let is_read = !self.is_deaf || Some(link) != self.link;
                        events.extend(is_read.then_some(Event::Sent { link }));
                    }
                    Action::Close { link, .. } => drop(self.link.take_if(|own| *own == link)),
                    Action::Load { key } => events.push(Event::Loaded { key, bytes: None }),
                    _ => {}
                }
            }
        }
        match &mut self.process {
            Process::Full(node) => {
                while node.observation().is_some() || node.poll_diagnostic().is_some() {}
            }
            Process::Light(node) => while node.poll_update().is_some() {},
            Process::Relay(_) => {}
        }
        reply
    }
}
