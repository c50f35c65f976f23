//! Conservative parallel simulation: see "Threads" in `docs/world.md`.
//!
//! A *window* is no longer than the shortest link delay, so its nodes cannot affect each other. In
//! each *round* of a window, all nodes with events take a [`Turn`], on any thread. The world then
//! applies their effects in the order of the nodes, which makes the run independent of the threads.

mod agenda;
mod pool;
#[cfg(test)]
mod tests;
mod turn;

use std::collections::VecDeque;
use std::mem::take;
use std::time::Duration;

use bitcraps_protocol::cluster::edge_of;
use bitcraps_protocol::event::{Event, LinkId};
use bitcraps_protocol::time::Time;

use super::{Step, Task, World};
use crate::decision::Decisions;
use crate::process::Process;
use crate::recorder::Kind;
pub use agenda::Agenda;
use pool::Pool;
use turn::{Effect, Inbox, Log, Turn};

/// The largest buffer that is reused, in items. Otherwise each would grow to the largest burst.
const MAX_SPARE_CAPACITY: usize = 64;

/// The state of the scheduler.
#[derive(Debug, Default)]
pub(super) struct Windows {
    /// The events of the running window, by node.
    inboxes: Vec<Inbox>,
    /// The nodes whose inboxes are not empty.
    ready: Vec<usize>,
    /// Events that one node has caused at another without a frame. They follow the window.
    deferred: Vec<(usize, Event)>,
    /// The empty buffers of finished turns.
    spare_effects: Vec<Vec<Effect>>,
    pool: Pool<Box<Turn>>,
}

impl Windows {
    /// Drops the events of a link that its node has closed.
    pub(super) fn forget_link(&mut self, node: usize, closed: LinkId) {
        let is_stale = |event: &Event| match event {
            Event::Received { link, .. } | Event::Sent { link } | Event::LinkDown { link } => {
                *link == closed
            }
            _ => false,
        };
        self.deferred.retain(|(_, event)| !is_stale(event));
        for (_, event) in self.inboxes.get_mut(node).into_iter().flatten() {
            event.take_if(|event| is_stale(event));
        }
    }
}

impl World {
    /// Sets the number of threads of a run with [windows](crate::config::Scheduler::Windows). It
    /// does not influence the run.
    pub fn set_threads(&mut self, threads: usize) {
        if self.lookahead().is_some() {
            self.windows.pool = Pool::new(threads.min(self.nodes.len()));
        }
    }

    /// Returns the length of a window; `None` if the run is sequential.
    pub(super) fn lookahead(&self) -> Option<Duration> {
        self.run_config.lookahead().filter(|_| !self.extensions.changes_run())
    }

    /// Keeps an event until the end of the running window. Returns it if there is none.
    pub(super) fn defer(&mut self, node: usize, event: Event) -> Option<Event> {
        if self.queue.window_end.is_none() {
            return Some(event);
        }
        self.windows.deferred.push((node, event));
        None
    }

    /// Runs the window that begins with `first`. Returns the step that ends it early, if one does:
    /// such a step may concern any node.
    pub(super) fn run_window(&mut self, first: Step, length: Duration) -> Option<Step> {
        self.windows.inboxes.resize_with(self.nodes.len(), Inbox::new);
        let mut last = self.distribute(first);
        if self.windows.ready.is_empty() {
            return last;
        }
        let latest_end = self.now + length;
        self.cluster.schedule(latest_end, Task::WindowEnd);
        while last.is_none() && self.now < latest_end {
            let (now, step) = self.queue.pop().expect("the end of the window is in the queue");
            self.now = now;
            last = self.distribute(step);
        }

        let end = self.now;
        self.queue.window_end = Some(end);
        while !self.windows.ready.is_empty() && !self.checks.is_violated() {
            self.run_round(end);
        }
        self.queue.window_end = None;
        self.now = end;
        if self.checks.is_violated() {
            // The run ends here.
            self.windows = Windows::default();
            self.queue.within_window.clear();
            return None;
        }
        for (node, event) in take(&mut self.windows.deferred) {
            self.give(node, event);
        }
        last
    }

    /// Puts a step into the inbox of its node. Returns it if the world has to handle it.
    fn distribute(&mut self, step: Step) -> Option<Step> {
        let node = match step {
            Step::Frame { link, .. } if !self.repeats_next_frame() => {
                self.pairs.receiver(edge_of(link))
            }
            Step::Sent { link } => self.pairs.sender(edge_of(link)),
            Step::Synced { node, .. } | Step::Wake { node } => node as usize,
            Step::Task(Task::WindowEnd) => return None,
            _ => return Some(step),
        };
        if self.nodes[node].suspension.is_some() {
            return Some(step);
        }
        let event = match step {
            Step::Frame { link, frame } => {
                Some(Event::Received { link: self.arrival(link, &frame)?, frame })
            }
            Step::Sent { link } if self.pairs.is_open(link) => Some(Event::Sent { link }),
            Step::Synced { life, count, .. } if self.nodes[node].life == life => {
                Some(Event::Persisted { position: self.nodes[node].disk.unsynced(count as usize)? })
            }
            Step::Wake { .. } if self.take_wake(node) => None,
            _ => return None,
        };
        let inbox = &mut self.windows.inboxes[node];
        if inbox.is_empty() {
            self.windows.ready.push(node);
        }
        turn::insert(inbox, self.cluster.now, event);
        None
    }

    fn run_round(&mut self, end: Time) {
        let mut ready = take(&mut self.windows.ready);
        ready.sort_unstable();
        let turns = ready.into_iter().filter_map(|node| self.begin_turn(node, end)).collect();
        let turns = self.windows.pool.run(turns);
        // All processes return first, since a check may look at any of them.
        let logs: Vec<_> = turns.into_iter().map(|turn| self.end_turn(*turn)).collect();
        for (node, log) in logs {
            self.apply(node, log);
            if self.checks.is_violated() {
                return;
            }
            for (at, step) in take(&mut self.queue.within_window) {
                self.now = at;
                assert!(self.distribute(step).is_none(), "a running node is not suspended");
            }
        }
    }

    fn begin_turn(&mut self, node: usize, window_end: Time) -> Option<Box<Turn>> {
        let inbox = take(&mut self.windows.inboxes[node]);
        let process = self.nodes[node].process.take()?;
        let decisions = match process {
            Process::Hostile(_) => self.decisions.fork(node as u16),
            Process::Honest(_) | Process::Light(_) | Process::Relay(_) => Decisions::drawn(&[]),
        };
        Some(Box::new(Turn {
            node,
            process,
            clock: self.nodes[node].clock.clone(),
            decisions,
            inbox,
            sent: VecDeque::new(),
            window_end,
            sends_at_once: self.run_config.link.kilobits_per_second == 0,
            // Jobs can start with any event.
            is_watched: self.run_config.offloading,
            log: Log::reusing(self.windows.spare_effects.pop().unwrap_or_default()),
        }))
    }

    fn end_turn(&mut self, turn: Turn) -> (usize, Log) {
        let Turn { node, process, decisions, inbox, log, .. } = turn;
        self.nodes[node].process = Some(process);
        self.decisions.join(decisions);
        if !inbox.is_empty() {
            self.windows.ready.push(node);
        }
        if !inbox.is_empty() || inbox.capacity() <= MAX_SPARE_CAPACITY {
            self.windows.inboxes[node] = inbox;
        }
        (node, log)
    }

    /// Executes the actions of a turn, each at its own time, and checks the node.
    fn apply(&mut self, node: usize, mut log: Log) {
        let height = self.nodes[node].height;
        let last_actions = log.last_actions.unwrap_or(0);
        let reported = log.effects.len() - last_actions;
        self.digest.word(log.digest.value());
        for (index, effect) in log.effects.drain(..).enumerate() {
            match effect {
                Effect::Handled { at, kind, what } => {
                    self.now = at;
                    self.events += 1;
                    self.note(kind, node, what);
                    if kind == Kind::Persisted {
                        self.nodes[node].disk.synced(what as usize + 1);
                        self.promise(node);
                    }
                }
                Effect::Send { link, frame } => {
                    let left = self.transmit(node, link, frame);
                    if let Some(left) = left.filter(|_| index >= reported) {
                        self.schedule_sent(left, link);
                    }
                }
                Effect::Other(action) => {
                    self.execute(node, *action);
                    if self.nodes[node].process.is_none() {
                        break;
                    }
                }
            }
        }
        if log.effects.capacity() <= MAX_SPARE_CAPACITY {
            self.windows.spare_effects.push(log.effects);
        }
        self.now = log.now;
        if let Some(panic) = log.panic {
            panic.resume();
        }
        let is_hostile = matches!(self.nodes[node].process, Some(Process::Hostile(_)));
        if log.last_actions.is_some() || is_hostile || self.diagnosis.is_sample_due(self.now) {
            self.drain_remaining_actions(node, height, last_actions);
        } else if let Some(deadline) = log.deadline {
            self.await_time(node, deadline);
        }
    }
}
