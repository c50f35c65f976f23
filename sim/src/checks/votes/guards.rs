//! The guards of `protocol/proof/steps.py` for casting a vote, under the same names. Both are
//! tested against `protocol/proof/cases.txt`.

use bitcraps_protocol::block::{BlockHash, Closing, Parent, View};
use bitcraps_protocol::consensus::Statement;

use crate::checks::{Check, Known};

/// A nullify vote that covers at least this many views is a jump.
pub(super) const MIN_JUMP: u64 = 1 << 20;

/// A rule's name, and the check that fails if it is broken.
pub(super) type Rule = (&'static str, Check);

/// One validator's durable votes since it last lost its journal.
#[derive(Clone, Debug, Default)]
pub(super) struct Ballot {
    notarized: Known<View, BlockHash>,
    /// The `highest` of each nullify vote.
    nullified: Known<View, View>,
    finalized: Known<View, ()>,
    /// The highest view of a lost vote.
    lost: Option<View>,
    /// The view m + 1 of its amnesia recovery.
    bar: Option<View>,
}

/// The blocks of an epoch, and the certificates that could be assembled. As in the proof,
/// validators that are not sound are taken to sign anything.
#[derive(Clone, Debug)]
pub(super) struct Facts {
    root: Parent,
    /// Number of sound votes that complete a quorum.
    needed: usize,
    /// The parent and the closing contents of each stored block.
    blocks: Known<BlockHash, (Parent, Option<Closing>)>,
    /// Number of notarize votes, by view and block.
    notarize: Known<View, Known<BlockHash, usize>>,
    /// Number of nullify votes, by view and `highest`.
    nullify: Known<View, Known<View, usize>>,
    /// The highest view with a certificate.
    certified: View,
}

impl Ballot {
    /// Returns the rules that a new vote breaks.
    pub(super) fn broken_by(&self, statement: Statement, facts: &Facts) -> Vec<Rule> {
        let is_above = |last: Option<View>| last < Some(statement.view());
        let is_barred = |view: View| Some(view) <= self.lost.max(self.bar);
        match statement {
            Statement::Notarize { view, block, .. } => {
                let is_in_order = last_view(&self.notarized) <= Some(view)
                    && is_above(last_view(&self.finalized))
                    && is_above(last_view(&self.nullified));
                let guards = [
                    ("amnesia-vote", !is_barred(view)),
                    ("S1-notarize", !self.notarized.contains_key(&view)),
                    ("S1-order", is_in_order),
                ];
                [broken(Check::VoteDiscipline, &guards), facts.broken_by_block(view, block)]
                    .concat()
            }
            Statement::Finalize { view, block } => {
                let guards = [
                    ("amnesia-vote", !is_barred(view)),
                    ("S1-finalize", !self.finalized.contains_key(&view)),
                    ("S3-notarized", facts.is_notarized(Parent { view, hash: block })),
                    (
                        "S3-promise",
                        self.nullified.range(view..).all(|(_, highest)| view <= *highest),
                    ),
                    ("S3-other", self.notarized.get(&view).is_none_or(|it| *it == block)),
                ];
                broken(Check::VoteDiscipline, &guards)
            }
            Statement::Nullify { view, highest } => {
                // Late offers can raise a target by less than a jump.
                let is_jump = view.0.saturating_sub(highest.0) >= MIN_JUMP
                    || facts.certified.0 - facts.root.view.0 >= MIN_JUMP;
                let guards = [
                    ("amnesia-nullify", !is_barred(highest)),
                    ("S1-nullify", is_above(last_view(&self.nullified))),
                    ("S2-promise", last_view(&self.finalized) <= Some(highest)),
                    ("S2-highest", facts.has_notarization(highest)),
                    ("S1-current", is_jump || facts.is_open(view)),
                ];
                broken(Check::VoteDiscipline, &guards)
            }
        }
    }

    pub(super) fn record(&mut self, statement: Statement) {
        match statement {
            Statement::Notarize { view, block, .. } => {
                self.notarized.insert(view, block);
            }
            Statement::Nullify { view, highest } => {
                self.nullified.insert(view, highest);
            }
            Statement::Finalize { view, .. } => {
                self.finalized.insert(view, ());
            }
        }
    }

    /// Forgets the votes, and bars their views.
    pub(super) fn lose(&mut self) {
        let voted = last_view(&self.notarized).max(last_view(&self.nullified));
        *self =
            Self { lost: self.lost.max(voted).max(last_view(&self.finalized)), ..Self::default() };
    }

    /// Records a journaled `maximum`. The highest possible one only marks the start of a recovery.
    pub(super) fn recover(&mut self, maximum: View) {
        self.bar = maximum.0.checked_add(1).map(View);
    }
}

impl Facts {
    pub(super) const fn new(root: Parent, needed: usize) -> Self {
        Self {
            root,
            needed,
            blocks: Known::new(),
            notarize: Known::new(),
            nullify: Known::new(),
            certified: root.view,
        }
    }

    pub(super) fn add_block(&mut self, hash: BlockHash, parent: Parent, closing: Option<Closing>) {
        self.blocks.insert(hash, (parent, closing));
    }

    /// Counts a sound validator's vote.
    pub(super) fn count(&mut self, statement: Statement) {
        let is_certified = match statement {
            Statement::Notarize { view, block, .. } => {
                *self.notarize.entry(view).or_default().entry(block).or_default() += 1;
                self.is_notarized(Parent { view, hash: block })
            }
            Statement::Nullify { view, highest } => {
                *self.nullify.entry(view).or_default().entry(highest).or_default() += 1;
                self.is_nullified(view, view)
            }
            Statement::Finalize { .. } => false,
        };
        if is_certified {
            self.certified = self.certified.max(statement.view());
        }
    }

    /// Returns the rules that forbid notarizing a block. A vote for a block that was never stored
    /// is left to the checks of restarts.
    fn broken_by_block(&self, view: View, block: BlockHash) -> Vec<Rule> {
        let Some((parent, closing)) = self.blocks.get(&block) else { return Vec::new() };
        let previous = View(view.0.saturating_sub(1));
        let skips_views = parent.view < previous;
        let has_failed = self.is_nullified(previous, previous);
        let closing = closing.as_ref();
        let inherited = self.blocks.get(&parent.hash).and_then(|(_, closing)| closing.as_ref());
        let guards = [
            ("S4-parent", self.is_notarized(*parent) && parent.view < view),
            ("S4-gap", !skips_views || has_failed),
            ("S4-highest", !skips_views || !has_failed || self.is_nullified(previous, parent.view)),
            ("E1", inherited.is_none() || closing.is_some()),
            ("E2-last", inherited.is_some() || closing.is_none_or(|it| it.last == *parent)),
            ("E2-same", closing.zip(inherited).is_none_or(|(own, inherited)| own == inherited)),
        ];
        broken(Check::Linkage, &guards)
    }

    fn is_notarized(&self, block: Parent) -> bool {
        let votes = self.notarize.get(&block.view).and_then(|it| it.get(&block.hash));
        block == self.root || votes.copied().unwrap_or(0) >= self.needed
    }

    fn has_notarization(&self, view: View) -> bool {
        let votes = self.notarize.get(&view).and_then(|it| it.values().max());
        view == self.root.view || votes.copied().unwrap_or(0) >= self.needed
    }

    /// Whether `view` can have a nullification whose votes state at most `highest`.
    fn is_nullified(&self, view: View, highest: View) -> bool {
        let votes = self.nullify.get(&view).into_iter().flat_map(|it| it.range(..=highest));
        votes.map(|(_, count)| count).sum::<usize>() >= self.needed
    }

    fn is_open(&self, view: View) -> bool {
        self.needed == 0 || view <= self.certified.next()
    }
}

fn last_view<T>(votes: &Known<View, T>) -> Option<View> {
    votes.last_key_value().map(|(view, _)| *view)
}

fn broken(check: Check, guards: &[(&'static str, bool)]) -> Vec<Rule> {
    guards.iter().filter(|(_, holds)| !holds).map(|(name, _)| (*name, check)).collect()
}
