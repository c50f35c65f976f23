//! A queue of events on simulated time.

use super::Step;
use crate::collections::SortedMap;
use crate::time::Time;

/// The queue of a cluster.
pub trait Schedule: Default {
    /// The client's own steps.
    type Task;

    /// Schedules a step.
    fn push(&mut self, at: Time, step: Step<Self::Task>);
}

/// Within one time, the wake-ups come last, in the order of the nodes.
impl<T> Schedule for EventQueue<Step<T>> {
    type Task = T;

    fn push(&mut self, at: Time, step: Step<T>) {
        match step {
            Step::Wake { node } => drop(self.events.insert((at, 1 << 63 | u64::from(node)), step)),
            _ => Self::push(self, at, step),
        }
    }
}

/// Events in order of time, and of insertion within the same time.
#[derive(Clone, Debug)]
pub struct EventQueue<T> {
    /// The pending events, by time and sequence number.
    pub events: SortedMap<(Time, u64), T>,
    sequence: u64,
}

impl<T> EventQueue<T> {
    /// Schedules an event.
    pub fn push(&mut self, at: Time, event: T) {
        self.sequence += 1;
        self.events.insert((at, self.sequence), event);
    }

    /// The time of the next event.
    pub fn deadline(&self) -> Option<Time> {
        self.events.first_key_value().map(|((at, _), _)| *at)
    }

    /// Takes the next event that is due by `end`, or returns `timer` if that is due earlier.
    pub fn pop(&mut self, timer: Option<(Time, T)>, end: Time) -> Option<(Time, T)> {
        let timer = timer.filter(|(at, _)| *at <= end);
        let limit = timer.as_ref().map_or(end, |(at, _)| *at);
        match self.events.first_entry() {
            Some(first) if first.key().0 <= limit => Some((first.key().0, first.remove())),
            _ => timer,
        }
    }
}

impl<T> Default for EventQueue<T> {
    fn default() -> Self {
        Self { events: SortedMap::new(), sequence: 0 }
    }
}
