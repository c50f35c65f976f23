//! Downloads a state snapshot from several neighbours in parallel. Every part is verified against a
//! state root that a quorum has certified, so senders need not be trusted. A neighbour that sends
//! an invalid part is blamed and not used again.
//!
//! The holders of the chosen snapshot may all be slow. So a long download is compared from time to
//! time with a trial download of another snapshot, which takes over once it is ahead.
//!
//! The caller verifies the certificates and reports only verified offers.

#[cfg(any(test, feature = "simulation"))]
mod self_check;

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::time::Duration;

use serde::{Deserialize, Serialize};

use super::snapshot::{Assembly, Part, PartId};
use super::state::State;
use crate::block::{BlockHash, Height};
use crate::collections::{SortedMap, SortedSet};
use crate::link::LinkId;
use crate::time::Time;
use crate::wire::Hash;

/// The depth of the first requests: 64 parts.
const DEPTH: u8 = 6;

/// Concurrent requests per neighbour: two, so that it is never idle.
const MAX_REQUESTS_PER_SOURCE: usize = 2;

/// The maximum request timeout, as a multiple of the initial one.
const MAX_BACKOFF: u32 = 4;

/// The pause after a failed trial, as a multiple of its length. Links may share their bandwidth.
const TRIAL_PAUSE_FACTOR: u32 = 4;

/// The maximum length of a trial, as a multiple of the initial request timeout.
const MAX_TRIAL_FACTOR: u32 = 8;

/// A snapshot that a neighbour offers, at a certified block.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Offer {
    /// The block.
    pub block: BlockHash,
    /// That block's height.
    pub height: Height,
    /// The state root in its header.
    pub root: Hash,
}

/// A neighbour's response to a request for a part.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PartAnswer {
    /// The part.
    Part(Part),
    /// The part is too large: request its halves.
    Split(PartId),
    /// The neighbour no longer has that state.
    Gone,
}

/// A running download.
#[derive(Clone, Debug)]
pub(crate) struct Download {
    timeout: Duration,
    /// The factor of `timeout`. It doubles when the last source times out: the path may be slow.
    backoff: u32,
    /// The neighbours with a state. Bounded by the number of links.
    sources: SortedMap<LinkId, Offer>,
    /// The neighbours that sent a bad part. Bounded by the number of links.
    bad_sources: SortedSet<LinkId>,
    /// The latest response time of each source.
    latencies: SortedMap<LinkId, Duration>,
    target: Option<Target>,
    trial: Option<Trial>,
    /// The most advanced download that was set aside. Otherwise a source could undo all progress
    /// again and again, by taking over and then stalling.
    suspended: Option<Target>,
    /// When to evaluate the trial, or to start the next one.
    review_at: Time,
    /// It doubles after a failed trial, which may have been too short for a response.
    trial_length: Duration,
    last_tried: Option<LinkId>,
    /// The sources that have sent a slice. Others may be too old to decode slice requests.
    slicing: SortedSet<LinkId>,
    outputs: VecDeque<Output>,
}

/// A snapshot that is being downloaded.
#[derive(Clone, Debug)]
struct Target {
    offer: Offer,
    assembly: Assembly,
    /// Outstanding requests, by missing part.
    asked: SortedMap<PartId, Request>,
    /// The halves that each source has split off. It is asked for these first, the smallest first,
    /// so that it cannot fragment the work of the others.
    halves: SortedMap<LinkId, Vec<PartId>>,
    /// The assembly's progress at the last review.
    reviewed: usize,
}

/// The download of a second snapshot from one source.
#[derive(Clone, Debug)]
struct Trial {
    link: LinkId,
    target: Target,
}

#[derive(Clone, Copy, Debug)]
struct Request {
    link: LinkId,
    part: PartId,
    sent: Time,
    expires: Time,
}

/// An input to a download.
#[derive(Clone, Debug)]
pub(crate) enum Input {
    /// A neighbour has a state; the offer was verified.
    Offered { link: LinkId, offer: Offer },
    /// A neighbour responded.
    Answered { link: LinkId, block: BlockHash, answer: PartAnswer },
    /// A link went down.
    LinkDown { link: LinkId },
    /// The deadline has passed.
    Tick,
}

/// An action that a download requests.
#[derive(Clone, Debug)]
pub(crate) enum Output {
    /// Request a part from a neighbour.
    Ask { link: LinkId, block: BlockHash, part: PartId },
    /// A neighbour sent a bad part.
    Blame { link: LinkId },
    /// The state is complete.
    Complete { offer: Offer, state: State },
}

impl Download {
    /// Creates a download in which requests initially time out after `timeout`.
    pub(crate) fn new(timeout: Duration) -> Self {
        Self {
            timeout,
            backoff: 1,
            sources: SortedMap::new(),
            bad_sources: SortedSet::new(),
            latencies: SortedMap::new(),
            target: None,
            trial: None,
            suspended: None,
            review_at: Time::ZERO,
            trial_length: timeout,
            last_tried: None,
            slicing: SortedSet::new(),
            outputs: VecDeque::new(),
        }
    }

    /// Handles an input at `now`.
    pub(crate) fn handle(&mut self, now: Time, input: Input) {
        match input {
            Input::Offered { link, offer } => {
                if !self.bad_sources.contains(&link) {
                    self.sources.insert(link, offer);
                }
            }
            Input::Answered { link, block, answer } => self.on_answer(now, link, block, answer),
            Input::LinkDown { link } => {
                self.bad_sources.remove(&link);
                self.drop_source(link);
            }
            Input::Tick => {}
        }
        let late = self.requests().filter(|request| request.expires <= now);
        let late: SortedSet<LinkId> = late.map(|request| request.link).collect();
        for link in late {
            self.drop_source(link);
            if self.sources.is_empty() {
                self.backoff = (self.backoff * 2).min(MAX_BACKOFF);
            }
        }
        self.complete();
        self.choose_target(now);
        self.review(now);
        self.ask(now);
    }

    /// Returns the next output.
    pub(crate) fn poll(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    /// When the next request times out.
    pub(crate) fn deadline(&self) -> Option<Time> {
        self.requests().map(|request| request.expires).min()
    }

    /// Whether a request has timed out.
    pub(crate) fn deadline_passed(&self, now: Time) -> bool {
        self.deadline().is_some_and(|deadline| deadline <= now)
    }

    /// Whether any neighbour offers a snapshot.
    pub(crate) fn has_sources(&self) -> bool {
        !self.sources.is_empty()
    }

    pub(crate) fn is_source(&self, link: LinkId) -> bool {
        self.sources.contains_key(&link)
    }

    /// Whether any neighbour offers the snapshot of this block.
    pub(crate) fn is_offered(&self, block: BlockHash) -> bool {
        self.sources.values().any(|offer| offer.block == block)
    }

    fn requests(&self) -> impl Iterator<Item = &Request> {
        let targets = self.target.iter().chain(self.trial.iter().map(|trial| &trial.target));
        targets.flat_map(|target| target.asked.values())
    }

    fn on_answer(&mut self, now: Time, link: LinkId, block: BlockHash, answer: PartAnswer) {
        let mut targets =
            self.target.iter_mut().chain(self.trial.as_mut().map(|trial| &mut trial.target));
        let Some(Target { assembly, asked, halves, .. }) =
            targets.find(|target| target.offer.block == block)
        else {
            // For a state that is no longer being fetched.
            return;
        };
        let id = match &answer {
            PartAnswer::Part(part) => part.id(),
            PartAnswer::Split(id) => *id,
            PartAnswer::Gone => return self.drop_source(link),
        };
        let request = asked
            .get(&id.whole())
            .filter(|request| request.link == link && id.answers(request.part));
        let Some(request) = request else {
            // Not requested from this neighbour, or timed out.
            return;
        };
        self.latencies.insert(link, now.since(request.sent));
        asked.remove(&id.whole());
        if id.is_slice() {
            self.slicing.insert(link);
        }
        let taken = match answer {
            PartAnswer::Part(part) => assembly.add(part),
            PartAnswer::Split(id) => {
                halves.entry(link).or_default().extend(id.halves().into_iter().flatten());
                assembly.split(id)
            }
            PartAnswer::Gone => return,
        };
        if taken.is_err() {
            self.bad_sources.insert(link);
            self.drop_source(link);
            self.outputs.push_back(Output::Blame { link });
        }
    }

    /// Drops a neighbour as a source. Its open requests go to others.
    fn drop_source(&mut self, link: LinkId) {
        self.sources.remove(&link);
        self.slicing.remove(&link);
        self.latencies.remove(&link);
        self.trial.take_if(|trial| trial.link == link);
        if let Some(target) = &mut self.target {
            target.asked.retain(|_, request| request.link != link);
            target.halves.remove(&link);
        }
    }

    /// Keeps the current target while any neighbour has it, else switches to that of the trial,
    /// to the suspended one or to the newest state.
    fn choose_target(&mut self, now: Time) {
        if self.target.as_ref().is_some_and(|target| self.is_offered(target.offer.block)) {
            return;
        }
        let newest = self.sources.values().max_by_key(|offer| offer.height).copied();
        let tried = self.trial.take().map(|trial| trial.target);
        let next = self.resumable().map(|target| target.offer).or(newest);
        if let Some(target) = tried.or_else(|| next.map(|offer| self.start_or_resume(offer))) {
            self.target = Some(target);
            self.review_at = now + self.timeout;
        }
    }

    /// Starts a trial, or evaluates it. It continues while it is twice as fast as the target, and
    /// replaces that only when it is ahead, so a source cannot undo progress with a short burst.
    fn review(&mut self, now: Time) {
        if now < self.review_at {
            return;
        }
        let Some(target) = &mut self.target else { return };
        let Some(mut trial) = self.trial.take() else { return self.start_trial(now) };
        self.review_at = now + self.trial_length;
        if trial.target.take_gain() <= 2 * target.take_gain() {
            self.review_at = now + self.trial_length * TRIAL_PAUSE_FACTOR;
            self.trial_length = (self.trial_length * 2).min(self.timeout * MAX_TRIAL_FACTOR);
            self.suspend(trial.target);
        } else if trial.target.reviewed > target.reviewed {
            let overtaken = core::mem::replace(target, trial.target);
            self.suspend(overtaken);
        } else {
            self.trial = Some(trial);
        }
    }

    /// The suspended download, if it still has a source.
    fn resumable(&self) -> Option<&Target> {
        self.suspended.as_ref().filter(|target| self.is_offered(target.offer.block))
    }

    fn suspend(&mut self, target: Target) {
        if self.resumable().is_none_or(|suspended| suspended.reviewed < target.reviewed) {
            self.suspended =
                Some(Target { asked: SortedMap::new(), halves: SortedMap::new(), ..target });
        }
    }

    fn start_or_resume(&mut self, offer: Offer) -> Target {
        self.suspended.take_if(|target| target.offer == offer).unwrap_or_else(|| Target::new(offer))
    }

    /// Tries the next source that offers another snapshot, in round-robin order.
    fn start_trial(&mut self, now: Time) {
        let Some(target) = &mut self.target else { return };
        let others = self.sources.iter().filter(|(_, offer)| offer.block != target.offer.block);
        // `false` sorts first, so this is the first link after the last one tried, if there is one.
        let next = others.min_by_key(|(link, _)| Some(**link) <= self.last_tried);
        let Some((&link, &offer)) = next else { return };
        // The trial may take half of the bandwidth, which must not time out the target's sources.
        self.backoff = (self.backoff * 2).min(MAX_BACKOFF);
        for request in target.asked.values_mut() {
            request.expires = request.sent + self.timeout * self.backoff;
        }
        target.take_gain();
        self.trial = Some(Trial { link, target: self.start_or_resume(offer) });
        self.last_tried = Some(link);
        self.review_at = now + self.trial_length;
    }

    /// Sends requests to each source, up to its concurrency limit. The fastest get the last parts.
    fn ask(&mut self, now: Time) {
        let expires = now + self.timeout * self.backoff;
        let mut sources: Vec<_> = self.sources.iter().collect();
        sources.sort_by_key(|(link, _)| self.latencies.get(link));
        for (&link, &Offer { block, .. }) in sources {
            let target = match &mut self.trial {
                Some(trial) if trial.link == link => Some(&mut trial.target),
                Some(_) | None => self.target.as_mut(),
            };
            let Some(Target { offer, assembly, asked, halves, .. }) = target else { continue };
            if offer.block != block {
                continue;
            }
            let busy = asked.values().filter(|request| request.link == link).count();
            for _ in busy..MAX_REQUESTS_PER_SOURCE {
                let own = core::iter::from_fn(|| halves.get_mut(&link)?.pop());
                let mut parts = own.filter(|part| assembly.lacks(*part)).chain(assembly.missing());
                let Some(part) = parts.find(|part| !asked.contains_key(part)) else { break };
                let part =
                    if self.slicing.contains(&link) { assembly.remainder(part) } else { part };
                asked.insert(part.whole(), Request { link, part, sent: now, expires });
                self.outputs.push_back(Output::Ask { link, block, part });
            }
        }
    }

    fn complete(&mut self) {
        if let Some(trial) = self.trial.take_if(|trial| trial.target.is_complete()) {
            self.target = Some(trial.target);
        }
        let Some(target) = self.target.take_if(|target| target.is_complete()) else { return };
        self.sources.clear();
        self.trial = None;
        if let Some(state) = target.assembly.finish() {
            self.outputs.push_back(Output::Complete { offer: target.offer, state });
        }
    }
}

impl Target {
    fn new(offer: Offer) -> Self {
        Self {
            offer,
            assembly: Assembly::new(offer.root, DEPTH),
            asked: SortedMap::new(),
            halves: SortedMap::new(),
            reviewed: 0,
        }
    }

    fn is_complete(&self) -> bool {
        self.assembly.missing().next().is_none()
    }

    /// Returns the progress since the last call.
    fn take_gain(&mut self) -> usize {
        let before = core::mem::replace(&mut self.reviewed, self.assembly.progress());
        self.reviewed - before
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chain::tests::{crowd, wide_state};

    const TIMEOUT: Duration = Duration::from_secs(1);
    const BLOCK: BlockHash = Hash([8; 32]);

    fn offer(state: &State) -> Offer {
        Offer { block: BLOCK, height: Height(9), root: state.root() }
    }

    fn drain(download: &mut Download) -> Vec<Output> {
        core::iter::from_fn(|| download.poll()).collect()
    }

    /// Answers all requests: the `honest` links correctly, the others with a part that lacks an
    /// entry.
    fn run(download: &mut Download, state: &State, honest: &[u64], bytes: usize) -> Outcome {
        let mut outcome = Outcome::default();
        let mut now = Time::ZERO;
        loop {
            let outputs = drain(download);
            if outputs.is_empty() {
                let Some(deadline) = download.deadline() else { return outcome };
                now = deadline;
                download.handle(now, Input::Tick);
            }
            for output in outputs {
                match output {
                    Output::Ask { link, block, part } => {
                        *outcome.asked.entry(link).or_default() += 1_u32;
                        let right = state.part(part, bytes);
                        let answer = match (right, honest.contains(&link.0)) {
                            (Some(right), true) => PartAnswer::Part(right),
                            (Some(_), false) => {
                                PartAnswer::Part(wide_state(7).part(part, 1 << 20).unwrap())
                            }
                            (None, _) => PartAnswer::Split(part),
                        };
                        download.handle(now, Input::Answered { link, block, answer });
                    }
                    Output::Blame { link } => outcome.blamed.push(link),
                    Output::Complete { state, .. } => outcome.root = Some(state.root()),
                }
            }
        }
    }

    #[derive(Debug, Default)]
    struct Outcome {
        asked: SortedMap<LinkId, u32>,
        blamed: Vec<LinkId>,
        root: Option<Hash>,
    }

    #[test]
    fn download_is_parallel_and_replaces_a_bad_source() {
        let state = wide_state(500);
        let mut download = Download::new(TIMEOUT);
        for link in 1..=3 {
            let input = Input::Offered { link: LinkId(link), offer: offer(&state) };
            download.handle(Time::ZERO, input);
        }
        let outcome = run(&mut download, &state, &[1, 3], 600);
        assert_eq!(outcome.root, Some(state.root()));
        assert_eq!(outcome.blamed, [LinkId(2)]);
        assert!(outcome.asked[&LinkId(1)] > 20 && outcome.asked[&LinkId(3)] > 20);
        assert!(outcome.asked[&LinkId(2)] <= MAX_REQUESTS_PER_SOURCE as u32);
    }

    #[test]
    fn unresponsive_or_disconnected_source_is_replaced() {
        let state = wide_state(50);
        let mut download = Download::new(TIMEOUT);
        let input = Input::Offered { link: LinkId(1), offer: offer(&state) };
        download.handle(Time::ZERO, input);
        assert_eq!(drain(&mut download).len(), MAX_REQUESTS_PER_SOURCE);
        download.handle(Time::ZERO + TIMEOUT, Input::Tick);
        assert!(!download.has_sources());
        assert!(drain(&mut download).is_empty() && download.deadline().is_none());
        for link in [2, 3] {
            let input = Input::Offered { link: LinkId(link), offer: offer(&state) };
            download.handle(Time::ZERO + TIMEOUT, input);
        }
        download.handle(Time::ZERO + TIMEOUT, Input::LinkDown { link: LinkId(2) });
        let asked_2 = |output: &Output| matches!(output, Output::Ask { link: LinkId(2), .. });
        let outputs = drain(&mut download);
        assert!(outputs.iter().any(asked_2));
        for output in outputs {
            if let Output::Ask { link: link @ LinkId(3), block, part } = output {
                let answer = PartAnswer::Part(state.part(part, 1 << 20).unwrap());
                download.handle(Time::ZERO + TIMEOUT, Input::Answered { link, block, answer });
            }
        }
        let outcome = run(&mut download, &state, &[3], 1 << 20);
        assert_eq!(outcome.root, Some(state.root()));
        assert_eq!(outcome.blamed, []);
    }

    #[test]
    fn the_timeout_doubles_up_to_a_limit_when_the_last_source_times_out() {
        let (offer, link) = (offer(&wide_state(5)), LinkId(1));
        let (mut download, mut now) = (Download::new(TIMEOUT), Time::ZERO);
        for factor in [1, 2, 4, 4] {
            download.handle(now, Input::Offered { link, offer });
            now = now + TIMEOUT * factor;
            assert_eq!(download.deadline(), Some(now));
            download.handle(now, Input::Tick);
        }
    }

    /// Downloads from two sources with different snapshots. `arrival` maps a request's link and
    /// time to the time of its response, in milliseconds. Returns the winner and the duration.
    fn race(mut arrival: impl FnMut(u64, u64) -> u64) -> (u8, u64) {
        let state = wide_state(50);
        let mut download = Download::new(TIMEOUT);
        for link in [1, 2] {
            let offer = Offer { block: Hash([link; 32]), ..offer(&state) };
            download.handle(Time::ZERO, Input::Offered { link: LinkId(link.into()), offer });
        }
        let mut responses = SortedSet::new();
        let mut now = 0;
        loop {
            for output in drain(&mut download) {
                match output {
                    Output::Ask { link, block, part } => {
                        responses.insert((arrival(link.0, now), link, block, part));
                    }
                    Output::Blame { link } => panic!("{link} is blamed"),
                    Output::Complete { offer, .. } => return (offer.block.0[0], now),
                }
            }
            let (at, link, block, part) = responses.pop_first().unwrap();
            let answer = PartAnswer::Part(state.part(part, 1 << 20).unwrap());
            now = at;
            download
                .handle(Time::from_micros(now * 1_000), Input::Answered { link, block, answer });
        }
    }

    #[test]
    fn a_faster_source_of_another_snapshot_takes_over() {
        assert_eq!(race(|link, now| now + if link == 1 { 900 } else { 100 }), (2, 1_800 + 3_200));
    }

    #[test]
    fn a_source_that_takes_over_and_stalls_undoes_no_progress() {
        let mut requests = [0; 3];
        let (winner, _) = race(|link, now| {
            requests[link as usize] += 1;
            match link {
                1 => now + 300,
                _ if requests[2] <= 24 => now + 100,
                _ => now + 1_900,
            }
        });
        assert_eq!(winner, 1);
        assert!(requests[1] <= 64 + MAX_REQUESTS_PER_SOURCE, "{requests:?}");
    }

    #[test]
    fn trials_cost_little_on_a_shared_slow_channel() {
        let mut busy_until = 0;
        let (winner, millis) = race(|_, now| {
            busy_until = now.max(busy_until) + 450;
            busy_until
        });
        assert_eq!(winner, 1);
        assert!(millis <= 64 * 450 * 5 / 4, "{millis}");
    }

    #[test]
    fn needless_splits_do_not_multiply_the_requests() {
        let state = wide_state(50);
        let mut download = Download::new(TIMEOUT);
        for link in [LinkId(1), LinkId(2)] {
            download.handle(Time::ZERO, Input::Offered { link, offer: offer(&state) });
        }
        let mut requests = 0;
        while let Some(Output::Ask { link, block, part }) = download.poll() {
            let answer = if link == LinkId(1) && part.halves().is_some() {
                PartAnswer::Split(part)
            } else {
                PartAnswer::Part(state.part(part, 1 << 20).unwrap())
            };
            requests += u32::from(link == LinkId(2));
            download.handle(Time::ZERO, Input::Answered { link, block, answer });
        }
        assert!(!download.has_sources() && requests < 80, "{requests}");
    }

    #[test]
    fn unsolicited_responses_are_ignored() {
        let state = wide_state(5);
        let mut download = Download::new(TIMEOUT);
        let link = LinkId(1);
        let part = state.part(PartId::all(DEPTH).next().unwrap(), 1 << 20).unwrap();
        let answer =
            |block| Input::Answered { link, block, answer: PartAnswer::Part(part.clone()) };
        download.handle(Time::ZERO, answer(BLOCK));
        download.handle(Time::ZERO, Input::Offered { link: LinkId(2), offer: offer(&state) });
        download.handle(Time::ZERO, answer(BLOCK));
        download.handle(Time::ZERO, answer(Hash([1; 32])));
        let outputs = drain(&mut download);
        assert_eq!(outputs.len(), MAX_REQUESTS_PER_SOURCE);
        assert!(outputs.iter().all(|it| matches!(it, Output::Ask { link: LinkId(2), .. })));
    }

    #[test]
    fn unavailable_snapshot_is_abandoned_for_the_newest() {
        let (old, new) = (wide_state(5), wide_state(6));
        let mut download = Download::new(TIMEOUT);
        download.handle(Time::ZERO, Input::Offered { link: LinkId(1), offer: offer(&old) });
        let newer = Offer { block: Hash([9; 32]), height: Height(10), root: new.root() };
        download.handle(Time::ZERO, Input::Offered { link: LinkId(2), offer: newer });
        let gone = Input::Answered { link: LinkId(1), block: BLOCK, answer: PartAnswer::Gone };
        download.handle(Time::ZERO, gone);
        drop(drain(&mut download).drain(..MAX_REQUESTS_PER_SOURCE));
        let mut again = Download::new(TIMEOUT);
        again.handle(Time::ZERO, Input::Offered { link: LinkId(2), offer: newer });
        let outcome = run(&mut again, &new, &[2], 1 << 20);
        assert_eq!(outcome.root, Some(new.root()));
        assert_eq!(download.target.as_ref().map(|it| it.offer.block), Some(newer.block));
    }

    #[test]
    fn a_bucket_is_completed_by_another_source_when_one_repeats_its_first_slice() {
        let state = crowd(&wide_state(0), 5_000);
        for is_released in [false, true] {
            let mut download = Download::new(TIMEOUT);
            let mut root = None;
            for (link, now) in [(LinkId(1), Time::ZERO), (LinkId(2), Time::ZERO + TIMEOUT)] {
                assert_eq!(root, None);
                download.handle(now, Input::Offered { link, offer: offer(&state) });
                while let Some(output) = download.poll() {
                    let id = match output {
                        Output::Ask { part, .. } => part,
                        Output::Blame { link } => panic!("{link} is blamed"),
                        Output::Complete { state, .. } => {
                            root = Some(state.root());
                            break;
                        }
                    };
                    let part = state.subtree(id, 1 << 16).or_else(|| match link {
                        LinkId(1) => state.slice(id.whole()),
                        _ if is_released => state.part(id, 1 << 16),
                        _ => state.slice(id),
                    });
                    let answer = part.map_or(PartAnswer::Split(id), PartAnswer::Part);
                    download.handle(now, Input::Answered { link, block: BLOCK, answer });
                }
            }
            assert_eq!(root, Some(state.root()));
        }
    }
}
