//! Tests both sides of the transfer of final blocks (`protocol/docs/messages.md`, "Vote sync and
//! catch-up").

use std::collections::VecDeque;
use std::time::Duration;

use bitcraps_protocol::block::{Height, View};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::consensus::{
    Decided, Finalization, Input, JournalState, Message, Notarization, Request, Status,
};
use bitcraps_protocol::event::LinkId;
use bitcraps_protocol::wire::encode;

use super::harness::{Harness, Outputs};
use super::peers::{list, weaken};
use super::{Outcome, expect, pick, require};
use crate::isolated::rng::TestRng;

const BATCH_BLOCKS: usize = 64;
const BATCH_BYTES: usize = 48 * 1024;

/// A neighbour's turn, and the multiple of its predecessor's that it gets if it is twice as fast.
const TURN_MS: u64 = 1_000;
const FAST_TURNS: u64 = 8;

/// The backlog of responses to one neighbour above which its requests are dropped.
const BACKLOG_BYTES: usize = 16_000_000;

/// Each request gets a drawn response. The next one must go to the right neighbour at once.
pub(super) fn fetching(rng: &mut TestRng) -> Outcome {
    let mut it = Harness::new(&[4, 5], rng)?;
    it.serves_blocks = false;
    // It abstains, so that no view is measured and the timeouts stay the same.
    it.restart(0, JournalState::Lost)?;
    let mut chain = it.peers.chain([0; 10]);
    chain[..9].iter_mut().filter(|_| rng.below(2) == 0).for_each(|it| it.finalization = None);
    let status = Message::Status(Status { view: View(1), finalized: Height(chain.len() as u64) });
    let mut queue = VecDeque::from(it.links.clone());
    it.step(Input::Fetching(true))?;
    for link in queue.iter().rev() {
        let outputs = it.receive_on(*link, status.clone())?;
        require(asked(&outputs).is_empty(), "it requests blocks while it downloads a snapshot")?;
    }
    let mut outputs = it.step(Input::Fetching(false))?;
    let (mut timeouts, mut received, mut may_fork) = (Timeouts::default(), 0, true);
    while it.node.finalized().height.0 < chain.len() as u64 {
        let next = received.max(it.node.finalized().height.0 as usize);
        let (link, from) = (queue[0], Height(next as u64 + 1));
        expect("its requests for final blocks", asked(&outputs), vec![(link, from)])?;
        let respond = |it: &mut Harness, link, blocks: &[Decided]| {
            it.receive_on(link, Message::Decided(list(blocks.to_vec())))
        };
        let unsolicited = respond(&mut it, queue[1], &[])?;
        require(asked(&unsolicited).is_empty(), "another neighbour's response ends its request")?;
        outputs = match rng.below(10) {
            0..3 => timeouts.expire(&mut it, link)?,
            3 => respond(&mut it, link, &[])?,
            4 => {
                let outputs = it.step(Input::LinkDown { link })?;
                it.step(it.link_up(link))?;
                timeouts.doublings.remove(&link);
                outputs
            }
            5 | 6 => {
                let outputs = respond(&mut it, link, &[forge(&chain, next, rng)])?;
                require(outputs.blamed() == [link], "it does not reject a forged final block")?;
                outputs
            }
            7 if may_fork && next + 1 < chain.len() => {
                // A notarized block that is never finalized, and then the real chain above it.
                let header = chain[next].block.header;
                let block = it.peers.block(View(header.view.0 - 1), header.parent);
                let fork = Decided { finalization: None, ..it.peers.decided(block) };
                respond(&mut it, link, &[fork])?;
                (received, may_fork) = (0, false);
                respond(
                    &mut it,
                    link,
                    &[Decided { finalization: None, ..chain[next + 1].clone() }],
                )?
            }
            _ => {
                received = chain.len().min(next + 1 + rng.below(4) as usize);
                outputs = respond(&mut it, link, &chain[next..received])?;
                require(outputs.blamed().is_empty(), "it rejects valid final blocks")?;
                continue;
            }
        };
        queue.rotate_left(1);
        outputs.add(it.receive_on(link, status.clone())?);
    }
    expect("its final block", it.node.finalized_hash(), chain[chain.len() - 1].block.hash())
}

/// Neighbours of drawn speeds answer in time, with one block each. Each gets exactly its turn.
pub(super) fn turns(rng: &mut TestRng) -> Outcome {
    let (mut it, chain, mut outputs) = far_behind(80, rng)?;
    let mut queue: VecDeque<_> =
        it.links.iter().map(|link| (*link, pick(&[200, 250, 450], rng))).collect();
    let mut turn_ms = TURN_MS;
    let mut waited_ms = 0;
    for decided in chain {
        let (link, latency_ms) = queue[0];
        expect("its requests", asked(&outputs), vec![(link, decided.block.header.height)])?;
        outputs = respond_after(&mut it, link, latency_ms, decided)?;
        waited_ms += latency_ms;
        if waited_ms >= turn_ms {
            queue.rotate_left(1);
            turn_ms = if 2 * queue[0].1 < latency_ms { FAST_TURNS * waited_ms } else { TURN_MS };
            waited_ms = 0;
        }
    }
    Ok(())
}

/// Failures in a row count as one turn without blocks. A neighbour that takes over at the end of a
/// turn gets the timeout of its predecessor, because its link may be as slow.
pub(super) fn turns_after_timeouts(rng: &mut TestRng) -> Outcome {
    let (mut it, chain, _) = far_behind(20, rng)?;
    let status = Message::Status(Status { view: View(1), finalized: Height(chain.len() as u64) });
    let [first, second, third] = it.links[..] else { unreachable!("it has three neighbours") };
    let mut timeouts = Timeouts::default();
    timeouts.expire(&mut it, first)?;
    it.receive_on(first, status.clone())?;
    it.receive_on(second, Message::Decided(list(Vec::new())))?;
    it.receive_on(second, status.clone())?;
    let mut outputs = timeouts.expire(&mut it, third)?;
    it.receive_on(third, status)?;

    let timeout_ms = timeouts.first.unwrap_or_default().as_millis() as u64;
    for decided in chain.into_iter().take(2 * FAST_TURNS as usize) {
        expect("its requests", asked(&outputs), vec![(first, decided.block.header.height)])?;
        outputs = respond_after(&mut it, first, timeout_ms, decided)?;
    }
    expect(
        "its requests after the turn",
        asked(&outputs),
        vec![(second, Height(2 * FAST_TURNS + 1))],
    )?;
    timeouts.doublings.insert(second, 1);
    timeouts.expire(&mut it, second).map(drop)
}

/// A node whose neighbours all have this many blocks of one size. Also returns its first request.
fn far_behind(blocks: usize, rng: &mut TestRng) -> Outcome<(Harness, Vec<Decided>, Outputs)> {
    let mut it = Harness::new(&[4], rng)?;
    it.serves_blocks = false;
    it.restart(0, JournalState::Lost)?;
    let chain = it.peers.chain(vec![0; blocks]);
    let status = Message::Status(Status { view: View(1), finalized: Height(blocks as u64) });
    let mut outputs = Outputs::default();
    for link in it.links.clone() {
        outputs.add(it.receive_on(link, status.clone())?);
    }
    Ok((it, chain, outputs))
}

fn respond_after(
    it: &mut Harness,
    link: LinkId,
    millis: u64,
    decided: Decided,
) -> Outcome<Outputs> {
    let mut outputs = it.wait(Duration::from_millis(millis))?;
    outputs.add(it.receive_on(link, Message::Decided(list(vec![decided])))?);
    Ok(outputs)
}

/// The timeouts of requests for final blocks.
#[derive(Debug, Default)]
struct Timeouts {
    first: Option<Duration>,
    doublings: SortedMap<LinkId, u32>,
}

impl Timeouts {
    /// Lets a request time out, which doubles that neighbour's next timeout, at most twice.
    fn expire(&mut self, it: &mut Harness, link: LinkId) -> Outcome<Outputs> {
        let start = it.now;
        let outputs = it.wait_for(Duration::from_secs(60), |outputs| !asked(outputs).is_empty())?;
        let (waited, doublings) = (it.now.since(start), self.doublings.entry(link).or_default());
        let first = *self.first.get_or_insert(waited);
        let is_reasonable = (500..=5_000).contains(&first.as_millis());
        require(is_reasonable, "its first request does not time out within 0.5 to 5 s")?;
        expect("the timeout of a request", waited, first * 2_u32.pow(*doublings))?;
        *doublings = 2.min(*doublings + 1);
        Ok(outputs)
    }
}

/// Returns the block at `index` with one part forged or taken from another block.
fn forge(chain: &[Decided], index: usize, rng: &mut TestRng) -> Decided {
    let (mut forged, last) = (chain[index].clone(), &chain[chain.len() - 1]);
    let (view, hash) = (forged.block.header.view, forged.block.hash());
    let other = &chain[(index + 1) % chain.len()];
    match (rng.below(6), forged.finalization.take()) {
        (0, _) => forged.block.body = vec![1].into(),
        (1, _) => forged.block.justification = other.block.justification.clone(),
        (2, _) => forged.notarization = other.notarization.clone(),
        (3, _) if last.block.hash() != hash => forged.finalization = last.finalization.clone(),
        (4, Some(real)) => {
            forged.finalization =
                Finalization::forge(view, hash, &weaken(real.votes().collect(), rng));
        }
        _ => {
            let votes = weaken(forged.notarization.votes().collect(), rng);
            forged.notarization = Notarization::forge(view, hash, &votes).expect("the votes match");
        }
    }
    forged
}

fn asked(outputs: &Outputs) -> Vec<(LinkId, Height)> {
    let from = |(link, request)| match request {
        Request::Decided { from } => Some((link, from)),
        _ => None,
    };
    outputs.requests().into_iter().filter_map(from).collect()
}

/// Responses have as many consecutive blocks as fit, and none if the first is pruned.
pub(super) fn serving(rng: &mut TestRng) -> Outcome {
    let mut it = Harness::new(&[4], rng)?;
    let sizes: Vec<usize> = match rng.below(4) {
        0 => vec![0; BATCH_BLOCKS + 2],
        _ => (0..6).map(|_| pick(&[0, 0, 20_000, 30_000, 50_000], rng)).collect(),
    };
    let (chain, link) = (it.peers.chain(sizes), it.links[1]);
    let newest = chain.len() as u64;
    it.receive(Message::Status(Status { view: View(1), finalized: Height(newest) }))?;
    for batch in chain.chunks(8) {
        it.receive(Message::Decided(list(batch.to_vec())))?;
    }
    for (from, oldest) in [(1, 0), (1 + rng.below(newest), 0), (newest, 0), (1, 2), (2, 2)] {
        it.oldest = Height(oldest);
        let (mut bytes, mut expected) = (0, Vec::new());
        for decided in (from..).map_while(|height| it.load(Height(height))).take(BATCH_BLOCKS) {
            bytes += encode(decided).len();
            if bytes <= BATCH_BYTES || expected.is_empty() {
                expected.push(decided.block.header.height.0);
            }
        }
        let outputs =
            it.receive_on(link, Message::Request(Request::Decided { from: Height(from) }))?;
        expect("the heights that it serves", served(&outputs), vec![expected])?;
    }
    Ok(())
}

fn served(outputs: &Outputs) -> Vec<Vec<u64>> {
    let heights = |(_, message): (LinkId, &Message)| match message {
        Message::Decided(blocks) => {
            Some(blocks.iter().map(|it| it.block.header.height.0).collect())
        }
        _ => None,
    };
    outputs.sent().filter_map(heights).collect()
}

/// A neighbour's requests are delayed above a backlog of 8 MB, and dropped above 16 MB.
pub(super) fn throttle(rng: &mut TestRng) -> Outcome {
    const BYTES: usize = 200_000;
    let mut it = Harness::new(&[4], rng)?;
    it.grow(1)?;
    it.skip_own_view()?;
    let block = it.peers.block_with(it.node.view(), it.node.tip(), vec![0; BYTES].into());
    it.propose(&block)?;
    let request = Message::Request(Request::Block { hash: block.hash() });
    let mut responses = 0;
    for _ in 0..BACKLOG_BYTES / BYTES + 4 {
        let outputs = it.receive(request.clone())?;
        require(outputs.blamed().is_empty(), "it blames a neighbour for its requests")?;
        responses += outputs.sent().count();
    }
    expect("its responses of 200 kB to a burst", responses, BACKLOG_BYTES / BYTES)?;
    let other = it.receive_on(it.links[1], request)?;
    require(other.sent().count() == 1, "one neighbour's requests exhaust another's limit")?;
    it.wait(Duration::from_millis(500))?;
    let outputs = it.receive(Message::Request(Request::Decided { from: Height(1) }))?;
    require(served(&outputs).is_empty(), "it serves final blocks with a backlog of 12 MB")?;
    expect("its delayed response", served(&it.wait(Duration::from_millis(600))?), vec![vec![1]])
}
