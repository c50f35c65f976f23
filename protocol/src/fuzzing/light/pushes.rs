//! The light node's subscription, and its neighbours' honest and forged pushes.

use alloc::boxed::Box;
use alloc::vec::Vec;

use super::{HISTORY, KINDS, Moment, PEERS, Play, any_moment, bend, changed, key, steps};
use crate::block::Height;
use crate::chain::{StateKey, TableId};
use crate::choices::{Choices, Decisions};
use crate::collections::SortedSet;
use crate::craps::Round;
use crate::event::LinkId;
use crate::light::{EntryProof, Found, Proven, Push, PushMessage, Query, Request, Subscription};
use crate::testing::TABLE;
use crate::wire::List;

/// The tables to subscribe to. Only [`TABLE`] exists.
const TABLES: [Option<TableId>; 4] = [Some(TABLE), None, Some(TABLE), Some(TableId(2))];

impl Play {
    pub(super) fn subscribe(&mut self, choices: &mut Choices<'_>) {
        let keys: Vec<_> = (0..choices.below(4)).map(|_| key(choices)).collect();
        let table = choices.pick(&TABLES);
        steps::step(format_args!("the user subscribes to {keys:?} and the rolls of {table:?}"));
        self.cluster.light.subscribe(self.cluster.now, List::new(keys).expect("few enough"), table);
        self.follow(table);
        self.cluster.carry();
    }

    /// Notes the subscribed table. Reports start anew when it changes.
    pub(super) fn follow(&mut self, table: Option<TableId>) {
        if core::mem::replace(&mut self.table, table) != table {
            self.reported.clear();
        }
    }

    /// A neighbour offers pushes, or sends the next one.
    pub(super) fn push(&mut self, choices: &mut Choices<'_>) {
        let links: Vec<LinkId> = self.cluster.neighbours.keys().copied().collect();
        if links.is_empty() {
            return;
        }
        self.push_from(choices.pick(&links), choices);
    }

    fn push_from(&mut self, link: LinkId, choices: &mut Choices<'_>) {
        let Some((subscription, count)) = self.cluster.subscriptions.get_mut(&link) else {
            steps::step(format_args!("neighbour {} offers pushes", link.0));
            return self.cluster.tell(link, PushMessage::Offer.encode());
        };
        let sequence = core::mem::replace(count, *count + 1);
        steps::step(format_args!("neighbour {} sends push {sequence}", link.0));
        let is_honest = self.honest.contains(&link);
        let moment = if is_honest { &Self::moments()[self.newest] } else { any_moment(choices) };
        let push = build(moment, subscription, sequence, (!is_honest).then_some(&mut *choices));
        let message = PushMessage::Push(Box::new(push)).encode();
        let is_damaged = !is_honest && choices.rarely(8);
        self.cluster.tell(link, if is_damaged { changed(&message, choices) } else { message });
    }

    /// After the offer and a push of a new, honest neighbour, no roll of the table is unreported.
    pub(super) fn complete_receipts(&mut self, link: LinkId) {
        if self.table != Some(TABLE) {
            return;
        }
        for _ in 0..2 {
            self.push_from(link, &mut Choices::new(&[]));
        }
        self.answer_all();
        self.check();
        let rounds = Self::moments()[self.newest].receipts.keys().map(|(round, _)| *round);
        assert_eq!(self.reported, SortedSet::from_iter(rounds), "the reported rolls");
    }

    /// Everything that was pushed is true, no entry is older than an earlier one, and each receipt is
    /// a new one of the subscribed table.
    pub(super) fn check_push(&mut self, query: &Query, proven: Proven) {
        let least = self.pushed;
        if let Proven::Entry(header, _) = &proven {
            self.pushed = header.height;
        }
        if let Query::Receipt { table, round, .. } = *query {
            assert_eq!(Some(table), self.table, "the table of a pushed receipt");
            assert!(self.reported.insert(round), "{round:?} is reported twice");
        }
        self.check_proven(query, least, proven);
    }
}

/// Builds a push from the answers at `moment`, which a liar changes with its `choices`.
fn build(
    moment: &Moment,
    subscription: &Subscription,
    sequence: u64,
    mut choices: Option<&mut Choices<'_>>,
) -> Push {
    let mut answer = |query| {
        let request = Request { above: subscription.above, query };
        let (mut answer, mut claims_unchanged) = (moment.answer(request), false);
        match choices.as_deref_mut().map(|choices| (choices.below(6), choices)) {
            Some((1, choices)) => bend(&mut answer, request, choices),
            Some((2, _)) => {
                steps::detail(format_args!("with {query:?} said to be unchanged"));
                claims_unchanged = true;
            }
            Some(_) | None => {}
        }
        (answer, claims_unchanged)
    };
    let honest = || moment.recent.above(subscription.above).expect("every block is signed");
    let header_chain = answer(Query::Headers).0.header_chain.unwrap_or_else(honest);
    let entries = subscription.keys.iter().map(|key| {
        let (answer, claims_unchanged) = answer(Query::Entry(*key));
        match answer.found {
            Found::Entry(_, proof) if claims_unchanged => EntryProof::SameEntry(proof),
            Found::Entry(entry, proof) => EntryProof::Entry(entry, proof),
            Found::Absent(part) if !claims_unchanged => EntryProof::Absent(part),
            Found::Absent(_) | Found::Nothing(_) | Found::Headers | Found::Receipt(_) => {
                EntryProof::SameState
            }
        }
    });
    let entries = List::new(entries.collect()).expect("one for each key");
    let rolls =
        subscription.table.into_iter().flat_map(|table| (1..=4).map(move |round| (table, round)));
    let receipts = rolls.filter_map(|(table, round)| {
        let found = answer(Query::Receipt { table, round: Round(round), player: None }).0.found;
        if let Found::Receipt(receipt) = found { Some(*receipt) } else { None }
    });
    let receipts = List::new(receipts.collect()).expect("at most four");
    Push { id: subscription.id, sequence, header_chain, entries, receipts }
}

/// Returns an honest push with an entry, an absence and a receipt.
pub(in crate::fuzzing) fn sample_push() -> PushMessage {
    let keys = Vec::from([StateKey::Table(TABLE), StateKey::Account(PEERS[4])]);
    let keys = List::new(keys).expect("few enough");
    let subscription =
        Subscription { id: 1, above: Height(0), keys, table: Some(TABLE), from: None };
    PushMessage::Push(Box::new(build(&HISTORY.true_and_false[0][1], &subscription, 0, None)))
}

/// One neighbour, honest or not, that pushes each state of the chain. The user then visits each table.
pub(super) fn seeds() -> impl Iterator<Item = Vec<u8>> {
    (0..3).map(|honest| {
        let mut decisions = Decisions::default();
        decisions.put(0, KINDS).put(honest, 3);
        decisions.put(13, KINDS).put(2, 4).put(0, 6).put(3, 6).put(0, TABLES.len() as u64);
        for _ in 0..6 {
            decisions.put(14, KINDS).put(0, 1).put(3, KINDS);
        }
        for table in (0..TABLES.len() as u64).rev() {
            decisions.put(13, KINDS).put(0, 4).put(table, TABLES.len() as u64);
        }
        decisions.into_bytes()
    })
}
