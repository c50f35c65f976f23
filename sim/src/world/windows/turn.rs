//! One node's share of a round. It has no access to the world, so any thread can run it.

use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind};

use bitcraps_protocol::event::{Action, Event, LinkId};
use bitcraps_protocol::time::Time;
use bytes::Bytes;

use super::pool::Task;
use crate::decision::Decisions;
use crate::digest::Digest;
use crate::process::Process;
use crate::recorder::Kind;
use crate::run::Panic;
use crate::world::actions;
use crate::world::steps::describe;
use bitcraps_protocol::cluster::{Clock, Timed as _};

/// A node's events in the order of time. `None` only wakes it.
pub(super) type Inbox = VecDeque<(Time, Option<Event>)>;

/// A process that handles events until the window ends, or until it does more than send frames.
/// Checks therefore see it as it is right after the event that concerns them.
#[derive(Debug)]
pub(super) struct Turn {
    pub(super) node: usize,
    pub(super) process: Process,
    pub(super) clock: Clock,
    pub(super) decisions: Decisions,
    pub(super) inbox: Inbox,
    /// The links whose frames have just left. They follow the inbox's events of the same time.
    pub(super) sent: VecDeque<LinkId>,
    pub(super) window_end: Time,
    /// Whether frames leave at once, so that [`Event::Sent`] needs no step of its own.
    pub(super) sends_at_once: bool,
    /// Whether the world must see the node after every event.
    pub(super) is_watched: bool,
    pub(super) log: Log,
}

/// The record of a turn, which the world applies.
#[derive(Debug, Default)]
pub(super) struct Log {
    pub(super) effects: Vec<Effect>,
    /// The time of the last event.
    pub(super) now: Time,
    /// The number of final effects that the last event caused, if that event ended the turn. Their
    /// frames have not been reported as sent.
    pub(super) last_actions: Option<usize>,
    /// The process's next deadline, in local time.
    pub(super) deadline: Option<Time>,
    /// The digest of the frames.
    pub(super) digest: Digest,
    pub(super) panic: Option<Panic>,
    /// The previous frame and its digest. A broadcast sends one buffer on many links.
    previous: (Bytes, Digest),
}

#[derive(Debug)]
pub(super) enum Effect {
    Handled { at: Time, kind: Kind, what: u64 },
    Send { link: LinkId, frame: Bytes },
    Other(Box<Action>),
}

impl Task for Box<Turn> {
    fn key(&self) -> usize {
        self.node
    }

    fn run(&mut self) {
        let result = catch_unwind(AssertUnwindSafe(|| self.handle_events()));
        self.log.panic = result.err().map(Panic::caught);
    }
}

impl Turn {
    fn handle_events(&mut self) {
        self.log.now = self.inbox.front().map_or(self.window_end, |(at, _)| *at);
        self.log.deadline = self.process.deadline();
        while self.log.last_actions.is_none()
            && let Some((at, event)) = self.next_event()
        {
            self.log.now = at;
            if let Some(event) = event {
                self.handle(event);
            }
        }
        for link in self.sent.drain(..) {
            insert(&mut self.inbox, self.log.now, Some(Event::Sent { link }));
        }
    }

    fn next_event(&mut self) -> Option<(Time, Option<Event>)> {
        let (now, first) = (self.log.now, self.inbox.front().map(|(at, _)| *at));
        let is_sent_next = !self.sent.is_empty() && first.is_none_or(|at| at > now);
        let next = if is_sent_next { now } else { first.unwrap_or(self.window_end) };
        match self.log.deadline.map(|deadline| self.clock.simulated(deadline)) {
            Some(due) if due <= next => Some((due.max(now), Some(Event::Tick))),
            Some(_) | None if is_sent_next => {
                self.sent.pop_front().map(|link| (now, Some(Event::Sent { link })))
            }
            Some(_) | None => self.inbox.pop_front(),
        }
    }

    fn handle(&mut self, event: Event) {
        let at = self.log.now;
        let (kind, what) = describe(&event);
        self.log.effects.push(Effect::Handled { at, kind, what });
        let first = self.log.effects.len();
        let local = self.clock.local(at);
        self.process.handle(local, event, &mut self.decisions);
        // The world checks a light node's headers before it polls its actions.
        let is_light = self.process.light().is_some();
        while !is_light && let Some(action) = self.process.poll() {
            self.log.push(action);
        }
        self.log.deadline = self.process.deadline();

        let caused = &self.log.effects[first..];
        let sent_on = |effect: &Effect| match effect {
            Effect::Send { link, .. } if self.sends_at_once => Some(*link),
            Effect::Send { .. } | Effect::Handled { .. } | Effect::Other(_) => None,
        };
        let needs_world = is_light
            || self.is_watched
            || self.process.has_observations()
            || self.log.deadline.is_some_and(|deadline| deadline <= local)
            || caused.len() > actions::most(0)
            || caused.iter().any(|effect| sent_on(effect).is_none());
        if needs_world {
            self.log.last_actions = Some(caused.len());
            return;
        }
        self.sent.extend(caused.iter().filter_map(sent_on));
    }
}

impl Log {
    /// Creates a log that fills an empty buffer of an earlier one.
    pub(super) fn reusing(effects: Vec<Effect>) -> Self {
        Self { effects, ..Self::default() }
    }

    fn push(&mut self, action: Action) {
        let Action::Send { link, frame } = action else {
            return self.effects.push(Effect::Other(Box::new(action)));
        };
        if !std::ptr::eq(&frame[..], &self.previous.0[..]) && frame != self.previous.0 {
            self.previous = (frame.clone(), Digest::default());
            self.previous.1.bytes(&frame);
        }
        self.digest.word(link.0);
        self.digest.word(self.previous.1.value());
        self.effects.push(Effect::Send { link, frame });
    }
}

/// Adds an event after those of the same time.
pub(super) fn insert(inbox: &mut Inbox, at: Time, event: Option<Event>) {
    if inbox.back().is_none_or(|(last, _)| *last <= at) {
        return inbox.push_back((at, event));
    }
    inbox.insert(inbox.partition_point(|(other, _)| *other <= at), (at, event));
}
