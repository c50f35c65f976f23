//! A guest's side of a game's nights, as one pure machine (`docs/nights.md`, The machines).
//!
//! It follows the host's records, has the receipts of their rolls fetched, and runs an [`Audit`] of
//! each tournament.

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::mem;
use core::time::Duration;

use super::{
    Alarm, Audit, Dossier, NightId, NightProof, NightView, ProofError, Report, Roll, Stage, Story,
};
use crate::chain::{Genesis, TableId};
use crate::collections::SortedMap;
use crate::craps::Round;
use crate::identity::PeerId;
use crate::receipt::Receipt;
use crate::time::Time;
use crate::wire::{decode, encode};

/// The latest night, and those before it that are checked.
const MAX_NIGHTS: usize = 3;
/// The most receipts that are kept of a night, about 6 MB. The longest tournament has half as many.
const MAX_RECEIPTS: usize = 2048;
/// The size limit of stored rolls.
const STORED_BYTES: usize = 16 << 20;
/// The first and the longest delay before a receipt is requested again. A request that gets no
/// response counts as failed after the longest.
const MIN_RETRY: Duration = Duration::from_millis(100);
const MAX_RETRY: Duration = Duration::from_secs(30);
/// The interval between requests for the end of an earlier night, and their number.
const EARLIER_INTERVAL: Duration = Duration::from_secs(10);
const EARLIER_REQUESTS: u8 = 30;
/// Their number if the guest has an end, which a restore may have undone in its absence.
const END_REQUESTS: u8 = 3;

/// The options of a [`NightGuest`].
#[derive(Clone, Copy, Debug, Default)]
pub struct GuestSetup<'a> {
    /// Whether receipts are kept for a [proof](NightGuest::proof).
    pub keeps_receipts: bool,
    /// The bytes of the last [`GuestStep::StoreRolls`]. Damaged ones are ignored.
    pub rolls: &'a [u8],
}

/// A night as the chain shows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ChainNight {
    /// The night.
    pub id: NightId,
    /// Its table.
    pub table: TableId,
    /// Whether that is open.
    pub is_open: bool,
}

/// An event for a guest's machine.
#[derive(Clone, Copy, Debug)]
pub enum GuestInput<'a> {
    /// The deadline has come.
    Tick,
    /// A block has come, which is the occasion to repeat lost requests for records.
    Block,
    /// The nights of one game that the guest knows from the chain, the latest last.
    Nights(&'a [ChainNight]),
    /// The proved round of a table.
    Round(TableId, Round),
    /// The node's verified records of a night.
    Records(&'a Dossier),
    /// A verdict that this node has stored for these records. A final one is not made again.
    Checked(&'a Dossier, &'a Report),
    /// A verified receipt, requested or not.
    Receipt(&'a Receipt),
    /// The peers, or the node's own blocks, have no such roll.
    NoRoll(TableId, Round),
    /// A request for this roll has failed for now.
    Unavailable(TableId, Round),
    /// The user wants the proof of this night, which needs all its receipts.
    Export(NightId),
}

/// A task for the driver of a guest.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum GuestStep {
    /// Have the node follow this night.
    Follow(NightId),
    /// Answer with [`GuestInput::Receipt`], [`GuestInput::NoRoll`] or [`GuestInput::Unavailable`].
    FetchRoll(TableId, Round),
    /// The records have changed. Store [them](NightGuest::dossiers), unless the node's are stored.
    StoreRecords,
    /// The verified rolls have changed. If they are slow to fetch, store
    /// [them](NightGuest::encode_rolls).
    StoreRolls,
    /// A view or a report may have changed.
    Show,
}

/// The checks of one game's latest nights.
#[derive(Clone, Debug, Default)]
pub struct NightGuest {
    keeps_receipts: bool,
    nights: SortedMap<NightId, Followed>,
    latest: Option<ChainNight>,
    round: Option<(TableId, Round)>,
    /// The rolls from an earlier visit, until their night has an audit.
    stored: Vec<(NightId, Vec<Roll>)>,
    earlier_due_at: Time,
    steps: VecDeque<GuestStep>,
}

#[derive(Clone, Debug, Default)]
struct Followed {
    /// The night's table on the chain, if the guest has seen it.
    table: Option<TableId>,
    dossier: Option<Dossier>,
    /// `None` until the record and the table's round are known.
    audit: Option<Audit>,
    /// A final verdict from an earlier run, which stands in for the audit.
    settled: Option<Report>,
    /// The verified receipts, by round, and whether the audit has had each.
    receipts: SortedMap<u64, (Box<Receipt>, bool)>,
    is_exporting: bool,
    /// The roll that is being fetched.
    fetching: Option<u64>,
    /// The time at which that request fails or, without one, before which none is made.
    due_at: Option<Time>,
    delay: Duration,
    /// The number of requests for the night's end, since a later night began.
    requests: u8,
}

impl NightGuest {
    /// Returns a machine that knows no night yet.
    pub fn new(GuestSetup { keeps_receipts, rolls }: GuestSetup<'_>) -> Self {
        let stored = decode(rolls, STORED_BYTES).unwrap_or_default();
        Self { keeps_receipts, stored, ..Self::default() }
    }

    /// Handles an event. Call [`poll`](Self::poll) afterwards, until it returns `None`.
    pub fn handle(&mut self, now: Time, input: GuestInput<'_>) {
        match input {
            GuestInput::Tick => {}
            GuestInput::Block => self.follow(now),
            GuestInput::Nights(nights) => self.choose(now, nights),
            GuestInput::Round(table, round) => {
                if self.round.replace((table, round)) == Some((table, round)) {
                    return;
                }
                self.nights.values_mut().for_each(Followed::retry);
                self.push(GuestStep::Show);
            }
            GuestInput::Records(dossier) => self.add_records(dossier),
            GuestInput::Checked(dossier, report) => {
                self.add_records(dossier);
                if let Some(night) = self.nights.get_mut(&dossier.night())
                    && night.audit.is_none()
                {
                    night.settled = report.check.is_final.then(|| report.clone());
                }
            }
            GuestInput::Receipt(receipt) => self.add_receipt(receipt),
            GuestInput::NoRoll(table, round) => self.on_failure(now, table, round, true),
            GuestInput::Unavailable(table, round) => self.on_failure(now, table, round, false),
            GuestInput::Export(id) => {
                if let Some(night) = self.nights.get_mut(&id) {
                    (night.is_exporting, night.settled) = (true, None);
                    night.retry();
                }
            }
        }
        for id in Vec::from_iter(self.nights.keys().rev().copied()) {
            self.advance(now, id);
        }
    }

    /// Returns the next task for the driver.
    pub fn poll(&mut self) -> Option<GuestStep> {
        self.steps.pop_front()
    }

    /// Returns the time at which [`GuestInput::Tick`] is due.
    pub fn deadline(&self) -> Option<Time> {
        self.nights.values().filter_map(|night| night.due_at).min()
    }

    /// Lists the nights that are followed, oldest first.
    pub fn nights(&self) -> impl DoubleEndedIterator<Item = NightId> {
        self.nights.keys().copied()
    }

    /// Lists their records, apart from any that name another table than the chain.
    pub fn dossiers(&self) -> impl DoubleEndedIterator<Item = &Dossier> {
        self.nights.values().filter_map(Followed::dossier)
    }

    /// Returns a night's plan and results, with this guest's own scores once it has them.
    pub fn view(&self, id: NightId) -> Option<NightView> {
        Some(self.nights.get(&id)?.dossier()?.view(self.report(id).as_ref()))
    }

    /// Returns the scores and the verdict of a tournament that has started.
    pub fn report(&self, id: NightId) -> Option<Report> {
        let night = self.nights.get(&id).filter(|night| night.dossier().is_some())?;
        let Some(audit) = &night.audit else { return night.settled.clone() };
        let mut report = audit.report()?;
        if audit.has_same_rolls() && audit.record().has_rolls() && !audit.is_of_its_night() {
            report.check.alarms.push(Alarm::OtherNight);
        }
        Some(report)
    }

    /// Returns the course of a night's verified rolls.
    pub fn story(&self, id: NightId) -> Option<&Story> {
        Some(self.nights.get(&id)?.audit.as_ref()?.story())
    }

    /// Returns the number of receipts that a night's proof still lacks; `None` unless the rolls are
    /// those that the host has signed, and are all verified.
    pub fn missing_receipts(&self, id: NightId) -> Option<usize> {
        let night = self.nights.get(&id)?;
        let audit = night.audit.as_ref().filter(|audit| audit.has_same_rolls())?;
        let is_complete = audit.wanted_roll().is_none() && audit.is_of_its_night();
        is_complete.then(|| night.lacking().count())
    }

    /// Returns the file that proves a night, with the exporter's `labels` for its players.
    pub fn proof<'a>(
        &self,
        id: NightId,
        genesis: &Genesis,
        labels: impl IntoIterator<Item = (PeerId, &'a str)>,
    ) -> Result<NightProof, ProofError> {
        let night = self.nights.get(&id).ok_or(ProofError::NoTournament)?;
        let audit = night.audit.as_ref().filter(|audit| audit.report().is_some());
        let audit = audit.ok_or(ProofError::NoTournament)?;
        let signed = audit.wanted_roll().filter(|round| *round < audit.record().next_roll);
        if let Some(round) = signed.or_else(|| night.lacking().next()) {
            return Err(ProofError::MissingRoll(round));
        }
        let receipts = audit.rolls().map(|roll| Receipt::clone(&night.receipts[&roll.round].0));
        Ok(NightProof::new(genesis.clone(), audit.dossier().clone(), receipts.collect(), labels))
    }

    /// Encodes the verified rolls, so that a later run fetches only those that it has missed.
    pub fn encode_rolls(&self) -> Vec<u8> {
        let audits = self.nights.iter().filter_map(|(id, night)| Some((id, night.audit.as_ref()?)));
        let mut all =
            Vec::from_iter(audits.map(|(id, audit)| (*id, Vec::from_iter(audit.rolls().cloned()))));
        all.extend(self.stored.iter().filter(|(id, _)| self.nights.contains_key(id)).cloned());
        encode(&all)
    }

    fn choose(&mut self, now: Time, nights: &[ChainNight]) {
        let Some(&latest) = nights.last() else { return };
        // A restore has undone the later ones.
        self.nights.retain(|id, _| id.host == latest.id.host && id.started <= latest.id.started);
        for ChainNight { id, table, .. } in nights {
            self.nights.entry(*id).or_default().table = Some(*table);
        }
        while self.nights.len() > MAX_NIGHTS.max(nights.len()) {
            let unlisted = self.nights().find(|id| nights.iter().all(|night| night.id != *id));
            self.nights.retain(|id, _| Some(*id) != unlisted);
        }
        if self.latest.replace(latest) != Some(latest) {
            self.earlier_due_at = now;
            self.nights.values_mut().for_each(Followed::retry);
            self.follow(now);
            self.push(GuestStep::Show);
        }
    }

    /// The node follows one night of a game, and asks its peers whenever that changes.
    fn follow(&mut self, now: Time) {
        let Some(latest) = self.latest else { return };
        if now >= self.earlier_due_at {
            self.earlier_due_at = now + EARLIER_INTERVAL;
            for (id, night) in self.nights.iter_mut().filter(|(id, _)| **id != latest.id) {
                let has_end = night.dossier.as_ref().is_some_and(|own| own.latest().is_complete());
                if night.requests < if has_end { END_REQUESTS } else { EARLIER_REQUESTS } {
                    night.requests += 1;
                    self.steps.push_back(GuestStep::Follow(*id));
                }
            }
        }
        self.steps.push_back(GuestStep::Follow(latest.id));
    }

    fn add_records(&mut self, dossier: &Dossier) {
        let id = dossier.night();
        let Some(latest) = self.latest.map(|latest| latest.id) else { return };
        if !self.nights.contains_key(&id) {
            let has_room = self.nights.len() < MAX_NIGHTS;
            if id.host != latest.host || id > latest || !has_room && self.nights().next() > Some(id)
            {
                return;
            }
            if !has_room {
                self.nights.pop_first();
            }
        }
        let night = self.nights.entry(id).or_default();
        if night.dossier.as_ref() == Some(dossier) {
            return;
        }
        if !night.dossier.as_ref().is_some_and(|own| own.has_same_scores(dossier)) {
            night.settled = None;
            night.retry();
        }
        night.dossier = Some(dossier.clone());
        self.push(GuestStep::StoreRecords);
        self.push(GuestStep::Show);
    }

    fn add_receipt(&mut self, receipt: &Receipt) {
        let (table, round) = (receipt.claim.table, receipt.claim.round.0);
        for night in self.nights.values_mut().filter(|night| night.is_at(table)) {
            if night.fetching.take_if(|fetching| *fetching == round).is_some() {
                // The audit may want a roll again, if it suspects a restore.
                night.receipts.remove(&round);
                night.retry();
                // A stored roll that a restore has undone gives way.
                if let Some(audit) = &mut night.audit {
                    audit.drop_unless(round, Roll::id_of(receipt));
                }
            }
            if night.receipts.len() == MAX_RECEIPTS {
                night.receipts.pop_last();
            }
            night.receipts.entry(round).or_insert_with(|| (Box::new(receipt.clone()), false));
        }
    }

    fn on_failure(&mut self, now: Time, table: TableId, Round(round): Round, is_unknown: bool) {
        for night in self.nights.values_mut().filter(|night| night.is_at(table)) {
            if night.fetching.take_if(|fetching| *fetching == round).is_none() {
                continue;
            }
            night.delay = (2 * night.delay).clamp(MIN_RETRY, MAX_RETRY);
            night.due_at = Some(now + night.delay);
            let audit = night.audit.as_mut();
            if let Some(audit) =
                audit.filter(|audit| is_unknown && audit.wanted_roll() == Some(round))
            {
                audit.note_missing_roll();
            }
        }
        self.push(GuestStep::Show);
    }

    /// Returns the round of a table as [`Audit::set_round`] takes it, once it is known.
    fn round_of(&self, table: TableId) -> Option<Option<u64>> {
        if self.latest.is_some_and(|latest| latest.table == table && latest.is_open) {
            return self.round.filter(|(own, _)| *own == table).map(|(_, round)| Some(round.0));
        }
        Some(None)
    }

    /// Brings a night's audit up to date, and requests the receipt that it needs next.
    fn advance(&mut self, now: Time, id: NightId) {
        let table = self.nights[&id].dossier().map(|dossier| dossier.latest().table);
        let round = table.and_then(|table| self.round_of(table));
        let night = self.nights.get_mut(&id).expect("the night is followed");
        // A restore can open the table again.
        night.settled.take_if(|_| round != Some(None));
        let (Some(table), Some(round), Some(dossier), None) =
            (table, round, &night.dossier, &night.settled)
        else {
            night.due_at = None;
            return;
        };
        let is_new = night.audit.is_none();
        let audit = night.audit.get_or_insert_with(|| Audit::new(dossier.clone(), round));
        audit.set_round(round);
        audit.set_dossier(dossier);
        let stored = self.stored.extract_if(.., |(own, _)| *own == id);
        for roll in stored.flat_map(|(_, rolls)| rolls) {
            audit.add_roll(roll);
        }
        let mut has_scored = false;
        while let Some(round) = audit.wanted_roll()
            && let Some((receipt, is_used)) = night.receipts.get_mut(&round)
            && !mem::replace(is_used, true)
            && let Some(roll) = Roll::of(receipt)
        {
            audit.add_roll(roll);
            has_scored = true;
        }
        if !self.keeps_receipts {
            night.receipts.retain(|_, (_, is_used)| !*is_used);
        }
        let wanted = audit.wanted_roll();
        if night.due_at.take_if(|at| *at <= now).is_some() {
            night.fetching = None;
        }
        match wanted.or_else(|| night.lacking().next().filter(|_| night.is_exporting)) {
            Some(round) if night.due_at.is_none() => {
                (night.fetching, night.due_at) = (Some(round), Some(now + MAX_RETRY));
                self.steps.push_back(GuestStep::FetchRoll(table, Round(round)));
            }
            Some(_) => {}
            None => (night.fetching, night.due_at) = (None, None),
        }
        if has_scored {
            self.push(GuestStep::StoreRolls);
        }
        if has_scored || is_new {
            self.push(GuestStep::Show);
        }
    }

    /// Queues a step that need not be taken twice.
    fn push(&mut self, step: GuestStep) {
        self.steps.retain(|queued| *queued != step);
        self.steps.push_back(step);
    }
}

impl Followed {
    /// Returns the records, unless the rolls of another table would pass for the night's.
    fn dossier(&self) -> Option<&Dossier> {
        let is_misplaced =
            |own: &Dossier| self.table.is_some_and(|table| table != own.latest().table);
        self.dossier.as_ref().filter(|dossier| !is_misplaced(dossier))
    }

    /// Whether the night is a tournament that is being checked at `table`.
    fn is_at(&self, table: TableId) -> bool {
        let record = self.audit.as_ref().map(Audit::record);
        let is_wanted = self.fetching.is_some();
        record.is_some_and(|record| {
            record.table == table && (is_wanted || record.stage != Stage::Ordinary)
        })
    }

    /// Ends the delay after a failed request.
    const fn retry(&mut self) {
        if self.fetching.is_none() {
            (self.due_at, self.delay) = (None, Duration::ZERO);
        }
    }

    /// Lists the verified rolls whose receipts are not at hand.
    fn lacking(&self) -> impl Iterator<Item = u64> {
        let rolls = self.audit.iter().flat_map(Audit::rolls);
        let lacks = |roll: &&Roll| {
            self.receipts
                .get(&roll.round)
                .is_none_or(|(receipt, _)| Roll::id_of(receipt) != roll.id)
        };
        rolls.filter(lacks).map(|roll| roll.round)
    }
}
