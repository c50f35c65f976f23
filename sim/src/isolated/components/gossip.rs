//! Checks what a mesh delivers, pushes, announces, requests and serves, with four neighbours.

use anyhow::{Context as _, Result, ensure};
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::event::LinkId;
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::mesh::{Attempt, Config, Input, Lane, Mesh, Output, Rate, Serial};
use bytes::Bytes;

use super::fixture::Identity;
use super::neighbours::{MessageId, Rig, Wire, message_id};
use super::same;

const SEEN_MESSAGES: usize = 32;
const CACHE_BYTES: usize = 8 * 1024;
/// The longest delay of an announcement.
const ANNOUNCE_MS: u64 = 250;
const TREES: u8 = 32;

/// The duplicates that a grafted link may deliver, and for how long.
const REPEATED: Rate = Rate { burst: 3, per_second: 1 };
const GRAFT_MS: u64 = 10_000;

const SERIAL: Serial = Serial { series: 3, number: 5 };

/// How a neighbour learns of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Told {
    Not,
    Pushed,
    Announced,
    Twice,
}
use Told::{Announced, Not, Pushed};

use crate::isolated::rng::TestRng;

struct Test {
    rig: Rig<Mesh>,
    links: [LinkId; 4],
    author: PeerId,
    rng: TestRng,
}

pub(super) fn test(rng: &mut TestRng) -> Result<()> {
    type Step = fn(&mut Test) -> Result<()>;
    let steps: [(&str, Step); 7] = [
        ("trees", Test::trees),
        ("neighbour lists", Test::neighbour_lists),
        ("requests", Test::requests),
        ("duplicates", Test::duplicates),
        ("grafts", Test::grafts),
        ("cache", Test::cache),
        ("new links", Test::new_links),
    ];
    for (name, step) in steps {
        let config = Config {
            seen_messages: SEEN_MESSAGES,
            kept_bytes: CACHE_BYTES,
            repeated: REPEATED,
            ..Config::default()
        };
        let (mut rig, mut links) = (Rig::of_mesh(config, rng), [LinkId(0); 4]);
        for link in &mut links {
            *link = rig.connect(&Identity::new(rng))?;
        }
        let (author, rng) = (PeerId(rng.bytes32()), rng.split());
        step(&mut Test { rig, links, author, rng }).context(name)?;
    }
    Ok(())
}

impl Test {
    /// A duplicate or a prune takes a link out of a tree, and a graft puts it back.
    fn trees(&mut self) -> Result<()> {
        let [_, second, third, _] = self.links;
        let (first, tree) = (self.relay([Not, Pushed, Pushed, Pushed])?, self.tree());
        same("deliveries of a duplicate", self.receive(second, &first, 0)?, 0)?;
        same("the response to a duplicate", self.rig.received(second), vec![Wire::Prune(tree)])?;
        self.rig.send(third, &Wire::Prune(tree))?;
        let missed = self.relay([Not, Announced, Announced, Pushed]).context("after pruning")?;
        self.author.0[0] ^= 1;
        self.relay([Not, Pushed, Pushed, Pushed]).context("in another tree")?;
        self.author.0[0] ^= 1;
        ensure!(self.is_served(second, &missed)?, "a request for a relayed message is ignored");
        self.relay([Not, Pushed, Announced, Pushed]).context("after a graft")?;
        let own = self.broadcast()?;
        same("an author's message", self.told(&own)?, [Pushed; 4])?;
        same("deliveries of its own message", self.receive(second, &own, 0)?, 0)
    }

    /// A relay skips the author's neighbours, and links that want no gossip.
    fn neighbour_lists(&mut self) -> Result<()> {
        let [_, _, quiet, near] = self.links;
        let author = *self.author.0.first_chunk().context("a key has eight bytes")?;
        self.relay([Not, Pushed, Pushed, Pushed])?;
        self.rig.send(near, &Wire::Neighbours(vec![author]))?;
        self.relay([Not, Pushed, Pushed, Not]).context("with a neighbour of the author")?;
        self.rig.send(near, &Wire::Neighbours(vec![[0xff; 8]]))?;
        self.rig.input(Input::Quiet { link: quiet })?;
        self.relay([Not, Pushed, Not, Pushed]).context("with a quiet link")?;
        self.rig.input(Input::Loud { link: quiet })?;
        self.relay([Not, Pushed, Pushed, Pushed]).context("after a quiet link").map(drop)
    }

    /// Announced messages are requested from one holder after the other, until they arrive. More
    /// are announced than a link may have open, half of them in vain.
    fn requests(&mut self) -> Result<()> {
        let [first, second, ..] = self.links;
        for _ in 0..20 {
            let bodies: Vec<Bytes> = (0..60).map(|_| self.body()).collect();
            let ids: Vec<MessageId> = bodies.iter().map(|it| message_id(it)).collect();
            self.rig.send(first, &Wire::Announce(ids.clone()))?;
            self.rig.send(second, &Wire::Announce(ids.clone()))?;
            same("requests before the tree could deliver", self.requested(first).len(), 0)?;
            self.rig.wait_ms(200)?;
            let asked = (self.requested(first).len(), self.requested(second).len());
            same("requests to the first and the second holder", asked, (60, 0))?;
            for body in &bodies[..30] {
                same("deliveries of a requested message", self.receive(first, body, 0)?, 1)?;
            }
            self.rig.send(first, &Wire::Announce(ids[..30].to_vec()))?;
            self.rig.wait_ms(1_000)?;
            let rest = ids[30..].iter().copied().collect();
            ensure!(self.requested(second) == rest, "the second holder gets other requests");
            same("requests for known messages", self.requested(first).len(), 0)?;
        }
        Ok(())
    }

    /// Each attempt is delivered once, unless the message is forgotten.
    fn duplicates(&mut self) -> Result<()> {
        let ([first, second, ..], body) = (self.links, self.body());
        same("deliveries of a new message", self.receive(first, &body, 0)?, 1)?;
        self.rig.input(Input::Forget { message: body.clone() })?;
        same("deliveries of a forgotten message", self.receive(second, &body, 0)?, 1)?;
        same("deliveries of an attempt without a pause", self.receive(first, &body, 1)?, 0)?;
        for _ in 0..6 {
            let attempt = 2 + self.rng.below(254) as u8;
            let body = self.body();
            self.receive(first, &body, 0)?;
            for expected in [1, 0] {
                self.rig.wait_ms(200)?;
                same(
                    "deliveries of a later attempt",
                    self.receive(first, &body, attempt)?,
                    expected,
                )?;
            }
            for _ in 1..SEEN_MESSAGES {
                let other = self.body();
                self.receive(first, &other, 0)?;
            }
            if attempt.is_multiple_of(2) {
                same("deliveries of a recent message", self.receive(second, &body, 0)?, 0)?;
            }
            self.rig.input(Input::Forget { message: body.clone() })?;
            same("deliveries of an old, forgotten message", self.receive(second, &body, 0)?, 1)?;
        }
        Ok(())
    }

    /// A link that has served a request is not pruned for a few duplicates. Many are no fault.
    fn grafts(&mut self) -> Result<()> {
        let [_, noisy, calm, _] = self.links;
        let bodies = [self.body(), self.body()];
        for (link, body) in [noisy, calm].into_iter().zip(&bodies) {
            self.rig.send(link, &Wire::Announce(vec![message_id(body)]))?;
            self.rig.wait_ms(200)?;
            same("deliveries of a requested message", self.receive(link, body, 0)?, 1)?;
        }
        for count in 0..10 * REPEATED.burst {
            let is_pruned = self.is_pruned(noisy, &bodies[0])?;
            same(&format!("pruned after {count} duplicates"), is_pruned, count >= REPEATED.burst)?;
        }
        same("the link of many duplicates", self.rig.closed(noisy), None)?;
        for (pause_ms, expected) in [(GRAFT_MS - 1, false), (1, true)] {
            self.rig.wait_ms(pause_ms)?;
            same(
                "pruned at the end of its protection",
                self.is_pruned(calm, &bodies[1])?,
                expected,
            )?;
        }
        Ok(())
    }

    fn is_pruned(&mut self, link: LinkId, duplicate: &Bytes) -> Result<bool> {
        self.receive(link, duplicate, 0)?;
        Ok(self.rig.received(link).contains(&Wire::Prune(self.tree())))
    }

    /// The cache serves recent and re-announced messages, and no old or obsolete ones.
    fn cache(&mut self) -> Result<()> {
        let (link, old) = (self.links[1], self.broadcast()?);
        let recent = (0..100).map(|_| self.broadcast()).collect::<Result<Vec<_>>>()?;
        ensure!(!self.is_served(link, &old)?, "the cache exceeds its size");
        let Serial { series, number } = SERIAL;
        self.rig.input(Input::Obsolete { series, below: number })?;
        self.rig.input(Input::Obsolete { series: series + 1, below: number + 1 })?;
        ensure!(self.is_served(link, &recent[80])?, "a recent message is not served");
        self.rig.input(Input::Obsolete { series, below: number + 1 })?;
        ensure!(!self.is_served(link, &recent[99])?, "an obsolete message is served");
        self.told(&old)?;
        self.rig.input(Input::Remind { lane: Lane::Votes, author: None, message: old.clone() })?;
        same("a reminder", self.told(&old)?, [Announced; 4])?;
        ensure!(self.is_served(link, &old)?, "a message is not served after a reminder");
        Ok(())
    }

    /// A new neighbour is told of recent messages.
    fn new_links(&mut self) -> Result<()> {
        let body = self.relay([Not, Pushed, Pushed, Pushed])?;
        self.rig.wait_ms(self.rng.below(29_000))?;
        let link = self.rig.connect(&Identity::new(&mut self.rng))?;
        let expected = vec![Wire::Announce(vec![message_id(&body)])];
        same("the first packets on a new link", self.rig.received(link), expected)
    }

    const fn tree(&self) -> u8 {
        self.author.0[0] % TREES
    }

    fn body(&mut self) -> Bytes {
        self.rng.bytes32().to_vec().into()
    }

    /// Pushes a message as a relay does. Returns how often it is delivered.
    fn receive(&mut self, link: LinkId, body: &Bytes, attempt: u8) -> Result<usize> {
        self.rig.reports.clear();
        self.rig.send(
            link,
            &Wire::Gossip { attempt, hops: 2, tree: self.tree(), body: body.clone() },
        )?;
        let is_it = |it: &&Output| {
            matches!(it, Output::Deliver { link: over, message, gossip, .. }
                if (*over, message, *gossip) == (link, body, Some(Attempt(attempt))))
        };
        Ok(self.rig.reports.iter().filter(is_it).count())
    }

    /// Relays a new message from the first neighbour.
    fn relay(&mut self, expected: [Told; 4]) -> Result<Bytes> {
        let (from, body) = (self.links[0], self.body());
        same("deliveries of a new message", self.receive(from, &body, 0)?, 1)?;
        self.say(&body, Some(from))?;
        same("a relayed message", self.told(&body)?, expected)?;
        Ok(body)
    }

    fn broadcast(&mut self) -> Result<Bytes> {
        let body = self.body();
        self.say(&body, None).map(|()| body)
    }

    fn say(&mut self, body: &Bytes, from: Option<LinkId>) -> Result<()> {
        let (lane, author, serial) = (Lane::Votes, Some(self.author), Some(SERIAL));
        let (attempt, message) = (Attempt(0), body.clone());
        self.rig.input(Input::Broadcast { lane, author, serial, attempt, message, from })
    }

    /// Waits for announcements, and returns how each neighbour has learned of a message.
    fn told(&mut self, message: &Bytes) -> Result<[Told; 4]> {
        self.rig.wait_ms(ANNOUNCE_MS)?;
        let (id, own_tree) = (message_id(message), self.tree());
        let how = |wire| match wire {
            Wire::Gossip { body, tree, .. } if body == *message && tree == own_tree => Some(Pushed),
            Wire::Announce(ids) if ids.contains(&id) => Some(Announced),
            _ => None,
        };
        Ok(self.links.map(|link| {
            let told = self.rig.received(link).into_iter().filter_map(how);
            told.reduce(|_, _| Told::Twice).unwrap_or(Not)
        }))
    }

    fn is_served(&mut self, link: LinkId, message: &Bytes) -> Result<bool> {
        self.rig.received(link);
        self.rig.send(link, &Wire::Graft(vec![message_id(message)]))?;
        let is_it = |it: &Wire| matches!(it, Wire::Gossip { body, .. } if body == message);
        Ok(self.rig.received(link).iter().any(is_it))
    }

    fn requested(&mut self, link: LinkId) -> SortedSet<MessageId> {
        let ids = |wire| if let Wire::Graft(ids) = wire { ids } else { Vec::new() };
        self.rig.received(link).into_iter().flat_map(ids).collect()
    }
}
