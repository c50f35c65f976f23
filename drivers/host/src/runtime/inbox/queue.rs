//! The scheduling of queued inputs.
//!
//! If all inputs fit into one batch, they are handled in arrival order. In a backlog, batches are
//! filled by [`Priority`], so that votes do not wait behind transactions, and round-robin among
//! links of equal priority. The inputs of one link always stay in order.

use std::collections::VecDeque;

use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::event::LinkId;

/// The minimum share of each priority in a batch, which prevents starvation.
const GUARANTEED: usize = 4;

/// The priority of a link's inputs, highest first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Priority {
    /// A link to a validator. Inputs that belong to no link have this priority, too.
    Validator,
    /// Any other link.
    #[default]
    Peer,
    /// A link to a light node, which relays nothing.
    Client,
}

/// A link, or `None` for the inputs that belong to no link.
pub(super) type Source = Option<LinkId>;

/// Waiting inputs by source.
pub(super) struct Queue<T> {
    /// The inputs of each source that has any, numbered in the order of arrival.
    sources: SortedMap<Source, VecDeque<(u64, T)>>,
    /// The round-robin order of these sources, per priority.
    turns: [VecDeque<Source>; 3],
    priorities: SortedMap<LinkId, Priority>,
    arrivals: u64,
    len: usize,
}

impl<T> Default for Queue<T> {
    fn default() -> Self {
        let (sources, turns, priorities) = Default::default();
        Self { sources, turns, priorities, arrivals: 0, len: 0 }
    }
}

impl<T> Queue<T> {
    pub(super) const fn len(&self) -> usize {
        self.len
    }

    /// Replaces the priorities of all links. Each applies from the link's next turn.
    pub(super) fn prioritize(&mut self, priorities: SortedMap<LinkId, Priority>) {
        self.priorities = priorities;
    }

    pub(super) fn push(&mut self, source: Source, input: T) {
        if !self.sources.contains_key(&source) {
            self.enqueue(source);
        }
        self.arrivals += 1;
        self.len += 1;
        self.sources.entry(source).or_default().push_back((self.arrivals, input));
    }

    /// Removes at most `most` inputs, and returns them in the order of arrival.
    pub(super) fn take(&mut self, most: usize) -> Vec<T> {
        let mut batch = Vec::with_capacity(most.min(self.len));
        for share in [GUARANTEED, most] {
            for priority in 0..self.turns.len() {
                let room = share.min(most - batch.len());
                batch.extend(std::iter::from_fn(|| self.next_turn(priority)).take(room));
            }
        }
        batch.sort_unstable_by_key(|(number, _)| *number);
        batch.into_iter().map(|(_, input)| input).collect()
    }

    fn next_turn(&mut self, priority: usize) -> Option<(u64, T)> {
        let source = self.turns[priority].pop_front()?;
        let inputs = self.sources.get_mut(&source)?;
        let input = inputs.pop_front()?;
        self.len -= 1;
        if inputs.is_empty() {
            self.sources.remove(&source);
        } else {
            self.enqueue(source);
        }
        Some(input)
    }

    fn enqueue(&mut self, source: Source) {
        let of_link = |link| self.priorities.get(&link).copied().unwrap_or_default();
        let priority = source.map_or(Priority::Validator, of_link);
        self.turns[priority as usize].push_back(source);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const VALIDATOR: LinkId = LinkId(1);
    const FLOODER: LinkId = LinkId(2);
    const PLAYER: LinkId = LinkId(3);

    /// Creates a queue with the given number of inputs per link, arriving link by link.
    fn queue(counts: [(LinkId, usize); 3]) -> Queue<(LinkId, usize)> {
        let mut queue = Queue::default();
        let clients = [FLOODER, PLAYER].map(|link| (link, Priority::Client));
        queue.prioritize(clients.into_iter().chain([(VALIDATOR, Priority::Validator)]).collect());
        for (link, count) in counts {
            (0..count).for_each(|number| queue.push(Some(link), (link, number)));
        }
        queue
    }

    fn first(link: LinkId, count: usize) -> Vec<(LinkId, usize)> {
        (0..count).map(|number| (link, number)).collect()
    }

    #[test]
    fn votes_and_other_clients_overtake_a_flood() {
        let mut queue = queue([(FLOODER, 1000), (PLAYER, 1), (VALIDATOR, 10)]);
        let expected = [first(FLOODER, 5), first(PLAYER, 1), first(VALIDATOR, 10)];
        assert_eq!(queue.take(16), expected.concat());
        assert_eq!(queue.len(), 995);
    }

    #[test]
    fn flooding_validator_does_not_starve_other_links() {
        let mut queue = queue([(VALIDATOR, 1000), (FLOODER, 1000), (PLAYER, 1)]);
        let expected = [first(VALIDATOR, 12), first(FLOODER, 3), first(PLAYER, 1)];
        assert_eq!(queue.take(16), expected.concat());
    }

    #[test]
    fn a_link_stays_in_order_when_its_priority_changes() {
        let mut queue = queue([(FLOODER, 40), (VALIDATOR, 40), (PLAYER, 0)]);
        let mut taken = queue.take(16);
        queue.prioritize([(FLOODER, Priority::Validator), (VALIDATOR, Priority::Client)].into());
        while queue.len() > 0 {
            taken.extend(queue.take(16));
        }
        for link in [FLOODER, VALIDATOR] {
            let of_link: Vec<_> = taken.iter().copied().filter(|(it, _)| *it == link).collect();
            assert_eq!(of_link, first(link, 40));
        }
    }
}
