//! The page's own check of a tournament's scores: an [`Audit`] for each night that it shows.
//!
//! The script chooses the nights. It also requests the rolls that an audit wants, because it keeps
//! all requests for receipts within a link's budget. Every receipt that a task has verified ends up
//! here.
#![cfg_attr(not(target_arch = "wasm32"), allow(dead_code, reason = "only `abi` chooses nights"))]

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::mem::{replace, take};
use core::time::Duration;

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::TableId;
use bitcraps_protocol::craps::Round;
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::night::{Audit, Dossier, NightId, NightProof, Roll};
use bitcraps_protocol::node::LightNode;
use bitcraps_protocol::receipt::Receipt;
use bitcraps_protocol::time::{BlockTime, Time};
use bitcraps_protocol::wire::{decode, encode};

/// The latest night, and the one before it.
const MAX_NIGHTS: usize = 2;
/// The most receipts that are kept of a night, about 6 MB. The longest tournament has half as many.
const MAX_RECEIPTS: usize = 2048;
/// The interval between requests for the end of the night before.
const EARLIER_INTERVAL: Duration = Duration::from_secs(10);

/// The checks of one page.
#[derive(Default)]
pub(crate) struct Scores {
    /// The latest night is the last.
    nights: Vec<Checked>,
    /// The followed table, and its proved round.
    round: Option<(TableId, Round)>,
    /// The records from an earlier visit, until the node has them.
    stored: Vec<Dossier>,
    /// The height at which the node was last told to follow the nights.
    requested_at: Option<Height>,
    earlier_due_at: Time,
    has_changed: bool,
}

/// A night as the chain shows it.
#[derive(Clone, Copy)]
pub(crate) struct Night {
    pub(crate) id: NightId,
    pub(crate) table: TableId,
    pub(crate) is_open: bool,
}

struct Checked {
    night: Night,
    /// `None` until the record and the table's round are known.
    audit: Option<Audit>,
    /// The verified receipts, by round, and whether the audit has had each.
    receipts: BTreeMap<u64, (Box<Receipt>, bool)>,
}

impl Scores {
    /// Takes over the output of [`read_records`](Self::read_records). The node verifies it.
    pub(crate) fn restore(&mut self, bytes: &[u8]) {
        self.stored = decode(bytes, MAX_NIGHTS * Dossier::MAX_BYTES).unwrap_or_default();
    }

    /// Replaces the list of nights. Those that stay keep their progress.
    pub(crate) fn choose(&mut self, nights: &[Night]) {
        let mut before = take(&mut self.nights);
        for &night in &nights[nights.len().saturating_sub(MAX_NIGHTS)..] {
            let is_same =
                |old: &Checked| (old.night.id, old.night.table) == (night.id, night.table);
            self.nights.push(match before.iter().position(is_same) {
                Some(index) => Checked { night, ..before.swap_remove(index) },
                None => Checked { night, audit: None, receipts: BTreeMap::new() },
            });
        }
        (self.requested_at, self.earlier_due_at) = (None, Time::default());
    }

    /// Notes the proved round of the followed table.
    pub(crate) fn note_round(&mut self, table: TableId, round: Round) {
        self.has_changed |= self.round.replace((table, round)) != Some((table, round));
    }

    /// Keeps a verified receipt if it is of a night that has a record.
    pub(crate) fn add_receipt(&mut self, receipt: &Receipt) {
        let (table, round) = (receipt.claim.table, receipt.claim.round.0);
        for Checked { night, audit, receipts } in &mut self.nights {
            let Some(audit) = audit else { continue };
            if night.table != table {
                continue;
            }
            if audit.wanted_roll() == Some(round) {
                // The audit may want a roll again, if it suspects a restore.
                receipts.remove(&round);
            }
            if receipts.len() == MAX_RECEIPTS {
                receipts.pop_last();
            }
            receipts.entry(round).or_insert_with(|| (Box::new(receipt.clone()), false));
        }
    }

    /// Notes that the peers know no such roll.
    pub(crate) fn note_missing_receipt(&mut self, table: TableId, round: Round) {
        for Checked { night, audit, .. } in &mut self.nights {
            if let Some(audit) = audit
                && night.table == table
                && audit.wanted_roll() == Some(round.0)
            {
                audit.note_missing_roll();
                self.has_changed |= audit.wanted_roll().is_none();
            }
        }
    }

    /// Has the node ask for the records, once per block. Returns whether it may have output.
    pub(crate) fn request_records(
        &mut self,
        node: &mut LightNode,
        now: Time,
        height: Height,
    ) -> bool {
        let Some((latest, earlier)) = self.nights.split_last() else { return false };
        if self.requested_at.replace(height) == Some(height) {
            return false;
        }
        for dossier in take(&mut self.stored) {
            // It fails for the records of another network.
            let _ = node.add_night_records(&dossier);
        }
        // The node follows one night of a game, and asks its peers whenever that changes.
        for Checked { night, .. } in earlier {
            let has_end = node.night_records(night.id).is_some_and(|own| own.latest().is_final());
            if !has_end && now >= self.earlier_due_at {
                self.earlier_due_at = now + EARLIER_INTERVAL;
                node.follow_night(now, night.id);
            }
        }
        node.follow_night(now, latest.night.id);
        true
    }

    /// Brings the audits up to date. Returns the records to store, if they have changed.
    pub(crate) fn read_records(&mut self, node: &LightNode) -> Option<Vec<u8>> {
        let latest = self.nights.last()?.night;
        let mut has_news = false;
        for checked in &mut self.nights {
            let Some(dossier) = node.night_records(checked.night.id) else { continue };
            let Some(round) = checked.round(dossier, latest, self.round) else { continue };
            has_news |= checked.follow(dossier, round);
            self.has_changed |= checked.score();
        }
        self.has_changed |= has_news;
        let audits = self.nights.iter().filter_map(|checked| checked.audit.as_ref());
        has_news.then(|| encode(&Vec::from_iter(audits.map(|audit| audit.dossier().clone()))))
    }

    /// Returns whether a report may have changed since the last call.
    pub(crate) fn take_change(&mut self) -> bool {
        take(&mut self.has_changed) && self.nights.iter().any(|checked| checked.audit.is_some())
    }

    pub(crate) fn table_of(&self, started: BlockTime) -> Option<TableId> {
        Some(self.find(started)?.night.table)
    }

    /// Returns a night's audit, unless its record is about another table than the chain's.
    pub(crate) fn audit_of(&self, started: BlockTime) -> Option<&Audit> {
        let Checked { night, audit, .. } = self.find(started)?;
        audit.as_ref().filter(|audit| audit.dossier().latest().table == night.table)
    }

    /// Collects a night's records with the receipts that count, if those are the host's.
    pub(crate) fn proof<'a>(
        &self,
        started: BlockTime,
        labels: impl IntoIterator<Item = (PeerId, &'a str)>,
    ) -> Option<NightProof> {
        let (known, dossier) = (&self.find(started)?.receipts, self.audit_of(started)?.dossier());
        let mut audit = Audit::new(dossier.clone(), None);
        let mut receipts: Vec<Receipt> = Vec::new();
        while let Some((receipt, _)) = audit.wanted_roll().and_then(|round| known.get(&round)) {
            // The audit starts over if they are not the host's.
            if receipts.last().is_some_and(|last| last.claim.round >= receipt.claim.round) {
                return None;
            }
            audit.add_roll(Roll::of(receipt)?);
            receipts.push(Receipt::clone(receipt));
        }
        audit.has_same_rolls().then(|| NightProof::new(dossier.clone(), receipts, labels))
    }

    fn find(&self, started: BlockTime) -> Option<&Checked> {
        self.nights.iter().find(|checked| checked.night.id.started == started)
    }
}

impl Checked {
    /// Returns the round as [`Audit::set_round`] takes it, once it is known.
    fn round(
        &self,
        dossier: &Dossier,
        latest: Night,
        followed: Option<(TableId, Round)>,
    ) -> Option<Option<u64>> {
        let (Night { id, table, is_open }, record) = (self.night, dossier.latest());
        if id != latest.id && table == latest.table && !record.is_final() {
            // The next night has kept the table, and only the record tells their rolls apart.
            return Some(Some(record.next_roll));
        }
        if id != latest.id || !is_open {
            return Some(None);
        }
        followed.filter(|(followed, _)| *followed == table).map(|(_, round)| Some(round.0))
    }

    /// Passes the records and the round to the audit. Returns whether the records are new to it.
    fn follow(&mut self, dossier: &Dossier, round: Option<u64>) -> bool {
        let Some(audit) = &mut self.audit else {
            self.audit = Some(Audit::new(dossier.clone(), round));
            return true;
        };
        let is_news = audit.dossier() != dossier;
        audit.set_round(round);
        audit.set_dossier(dossier);
        is_news
    }

    /// Gives the audit the wanted receipts that it has not had. Returns whether there were any.
    fn score(&mut self) -> bool {
        let Some(audit) = &mut self.audit else { return false };
        let mut has_scored = false;
        while let Some(round) = audit.wanted_roll()
            && let Some((receipt, is_used)) = self.receipts.get_mut(&round)
            && !replace(is_used, true)
            && let Some(roll) = Roll::of(receipt)
        {
            audit.add_roll(roll);
            has_scored = true;
        }
        has_scored
    }
}
