//! Decides what the host's program does during a night: when it calls the last hand, declines a
//! re-buy, pauses and resumes. It does no I/O and reads no clock.
//!
//! Each decision follows from the [`Scene`] and is repeated until a scene shows its effect, so a
//! restart or a failed transaction loses none. The [`NightHost`](super::NightHost) finishes one step's
//! actions before it takes the next scene.

mod choice;
mod contest;
mod departures;
mod error;
mod first_stake;
mod hold;
mod presence;
mod recording;
mod scene;
mod scoring;
#[cfg(test)]
mod tests;
mod tournament;
mod view;

use alloc::collections::VecDeque;
use alloc::vec;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::collections::{SortedMap, SortedSet};

pub use self::contest::Lobby;
use self::contest::{Carryover, Contest};
use self::departures::Departures;
pub use self::error::ChoiceError;
use self::first_stake::FirstStakes;
pub(super) use self::presence::{Linked, Presence};
use self::recording::Recording;
pub use self::scene::{Member, Scene, Seat, Table};
use self::tournament::Approval;
use super::{Hold, HoldKind, NextBreak, NightGoal, NightResults, Tournament};
use crate::identity::PeerId;

/// The highest goal.
pub const MAX_ROLLS: u32 = 10_000;
/// The highest limit on re-buys.
pub const MAX_REBUYS: u32 = 100;
/// The most bots at a table.
pub const MAX_BOTS: u8 = 8;
const MINUTE_MS: u64 = 60_000;
/// The longest break.
const BREAK_MS: u64 = 15 * MINUTE_MS;
/// The time from the start of a player's break to their next one.
const BREAK_INTERVAL_MS: u64 = 30 * MINUTE_MS;
/// The longest rest, which equals the table's own limit on a pause.
const REST_MS: u64 = 60 * MINUTE_MS;

/// The state of the host's program, all of which survives a restart.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Director {
    /// The options of the latest start.
    options: Settings,
    settings: Settings,
    tonight: Tonight,
    /// The members who had a bet decided on any night.
    season_bettors: SortedSet<PeerId>,
    /// The players who have been on a page since they sat down. A page's link can look like a
    /// program's while it closes, so that does not remove them.
    pages: SortedSet<PeerId>,
    bots: SortedSet<PeerId>,
    /// Oldest first.
    earlier: VecDeque<NightResults>,
    /// The chips for a rematch that is being started.
    #[serde(skip_serializing_if = "Option::is_none")]
    carryover: Option<Carryover>,
    /// The rest of the last earlier night's record, which a crash may have kept from being signed.
    #[serde(skip_serializing_if = "Option::is_none")]
    previous: Option<Recording>,
    #[serde(skip_serializing_if = "Approval::is_unused")]
    approval: Approval,
    /// Whether the record has yet to note this start of the program.
    #[serde(skip)]
    is_restarted: bool,
}

/// The host's choices for a night.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Settings {
    /// The number of rolls before the last hand.
    pub rolls: Option<u32>,
    /// The number of re-buys per player.
    pub rebuys: Option<u32>,
    /// The number of bots, which the driver runs.
    pub bots: u8,
    /// The number of come-outs in each round of a tournament, which suspends the goal and the limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tournament: Option<u32>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
struct Tonight {
    results: NightResults,
    first_round: u64,
    /// The round in which the goal's last hand was first seen.
    called_in: Option<u64>,
    hold: Option<Hold>,
    /// Whether `hold` only waits for the table to resume.
    is_hold_over: bool,
    next_break: NextBreak,
    /// Whether a rest was ended although its players are still away.
    is_rest_waived: bool,
    /// Whether this run of the program has seen the table paused for the current rest.
    #[serde(skip)]
    is_rest_seen: bool,
    /// The number of rests in a row whose pause had no effect.
    #[serde(skip)]
    failed_pauses: u8,
    /// The player who ended a rest, for as long as they are present.
    plays_on: Option<PeerId>,
    #[serde(skip_serializing_if = "Contest::is_default")]
    contest: Contest,
    /// The players whose seats are being freed, by a removal and a readmission.
    #[serde(skip_serializing_if = "SortedSet::is_empty")]
    unseating: SortedSet<PeerId>,
    #[serde(skip_serializing_if = "Departures::is_unused")]
    departures: Departures,
    #[serde(skip_serializing_if = "SortedMap::is_empty")]
    colours: SortedMap<PeerId, u8>,
    #[serde(skip_serializing_if = "FirstStakes::is_unused")]
    first_stakes: FirstStakes,
    /// The players who have asked for a rematch.
    #[serde(skip_serializing_if = "SortedSet::is_empty")]
    rematch: SortedSet<PeerId>,
    #[serde(skip_serializing_if = "Option::is_none")]
    recording: Option<Recording>,
    /// Whether a night without a recording has had all the rolls of its closed table.
    #[serde(skip)]
    is_scored: bool,
}

/// The reason for a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Input {
    /// Time has passed, or a block has arrived.
    Tick,
    /// This player has said [`BREAK`](super::BREAK).
    BreakRequested(PeerId),
    /// This player has said [`BACK`](super::BACK).
    PlayRequested(PeerId),
    /// This player has sent the host [`REMATCH`](super::REMATCH).
    RematchRequested(PeerId),
    /// The host has chosen to pass the dice on from this shooter.
    SkipChosen(PeerId),
    /// The host has chosen to remove this player.
    BanChosen(PeerId),
    /// The host has chosen a number of rolls, or none.
    GoalChosen(Option<u32>),
    /// The host has chosen a limit on re-buys, or none.
    RebuysChosen(Option<u32>),
    /// The host has chosen a number of bots.
    BotsChosen(u8),
    /// The host has chosen a tournament with this many come-outs per round, or an ordinary night.
    TournamentChosen(Option<u32>),
    /// The host has chosen whether the link needs approval, so the director leaves it as it is.
    ApprovalChosen,
    /// `host` was started with `--lobby`, possibly during a night.
    LobbyChosen,
    /// The host has said that everybody is in.
    StartChosen,
    /// The host is about to begin the next night.
    RematchChosen {
        /// Whether everybody is topped up to the largest stack.
        equal_chips: bool,
    },
    /// The rematch has begun, or has failed to.
    RematchAttempted,
}

/// An operation of the host's account, at the game's table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Action {
    /// Calls the last hand.
    CallLastHand,
    /// Withdraws that call.
    CancelLastHand,
    /// Pauses the table.
    Pause,
    /// Ends the pause.
    Resume,
    /// Restarts the betting time, by a pause and a resume that are submitted together.
    RestartBetting,
    /// Declines this player's request for a re-buy.
    DeclineRebuy(PeerId),
    /// Grants chips.
    TopUp {
        /// The player.
        player: PeerId,
        /// The chips.
        amount: u64,
    },
    /// Frees this player's seat, by a removal and a readmission.
    Unseat(PeerId),
    /// Readmits this player, whose removal was only meant to free the seat.
    Readmit(PeerId),
    /// Removes this player for good.
    Ban(PeerId),
    /// Closes the table of a tournament that is over.
    Close,
    /// Renews the game's link, with or without the host's approval of each new player.
    RequireApproval(bool),
}

impl Director {
    /// Applies the options of a start of `host`. In a night that continues, only changed options
    /// count, so that repeating the command keeps what the host has chosen since.
    pub fn start(&mut self, options: Settings, started_ms: u64) {
        let before = core::mem::replace(&mut self.options, options);
        self.is_restarted = true;
        if started_ms != self.tonight.results.started_ms {
            self.settings = options;
            return;
        }
        let changed = |now: Option<u32>, before| if now == before { None } else { now };
        if !self.is_closed() {
            // A restore may have undone them.
            self.tonight.results.received.clear();
        }
        if let Some(rolls) = changed(options.rolls, before.rolls) {
            self.settings.rolls = Some(rolls);
        }
        if let Some(rebuys) = changed(options.rebuys, before.rebuys) {
            self.settings.rebuys = Some(rebuys);
        }
        if let Some(come_outs) = changed(options.tournament, before.tournament) {
            self.settings.tournament = Some(come_outs);
        }
        if options.bots != before.bots {
            self.settings.bots = options.bots;
        }
    }

    /// Returns the actions that are due. Fails only for a choice of the host, which is ignored.
    pub(crate) fn handle(
        &mut self,
        scene: &Scene,
        input: Input,
    ) -> Result<Vec<Action>, ChoiceError> {
        self.note_restart(scene);
        self.note_restore(scene);
        self.observe(scene);
        // The record must not change without its revision, even if the choice is refused.
        self.revise();
        let mut actions = Vec::from_iter(self.apply(scene, input)?);
        if let Some(table) = &scene.table
            && !table.is_closing
        {
            actions.extend(self.prepare_tournament(scene, table));
            actions.extend(self.follow_goal(table));
            actions.extend(self.follow_hold(scene, table));
            actions.extend(self.follow_departures(scene, table));
            if !actions.contains(&Action::Pause) {
                actions.extend(self.follow_first_stakes(scene, table));
            } else if !table.is_paused {
                self.tonight.first_stakes.yield_pause(scene.now_ms);
            }
            // Chips are paid before the table resumes.
            actions = [self.follow_contest(scene, table), actions].concat();
        }
        let is_running = scene.table.is_some() && self.lobby() != Lobby::Waiting;
        let wants_approval = is_running && self.is_fair();
        actions.extend(self.approval.follow(scene, wants_approval));
        self.record_view(scene);
        self.revise();
        let plan = self.terms(scene);
        let refused = scene.members.iter().filter(|(key, member)| {
            member.wants_rebuy && !plan.allows_rebuy(key, member.bought_in, scene.buy_in)
        });
        actions.extend(refused.map(|(key, _)| Action::DeclineRebuy(*key)));
        Ok(actions)
    }

    /// Returns the settings of the current night or, once its table has closed, of the next.
    pub const fn settings(&self) -> Settings {
        self.settings
    }

    /// Adds the results in `lost`, an earlier state that a restore lacked.
    pub fn recover(&mut self, lost: &Self) {
        self.season_bettors.extend(lost.season_bettors.iter().copied());
        let last = |own: &Self| {
            own.earlier.back().map(|night| (night.started_ms, night.tournament.clone()))
        };
        let recorded = last(self);
        for night in lost.results() {
            // A restore can reopen tonight's table, but not that of an earlier night.
            let is_earlier = night.started_ms != self.tonight.results.started_ms;
            let mut own = self.earlier.iter_mut().chain(Some(&mut self.tonight.results));
            if let Some(own) = own.find(|own| own.started_ms == night.started_ms) {
                let has_close = own.recover(night, is_earlier || own.closed.is_some());
                if has_close && is_earlier {
                    own.tournament.clone_from(&night.tournament);
                } else if has_close {
                    self.recover_tournament(night.tournament.as_ref());
                }
            } else if night.started_ms < self.tonight.results.started_ms {
                let index = self.earlier.partition_point(|own| own.started_ms < night.started_ms);
                self.earlier.insert(index, night.clone());
            }
        }
        // The recording belongs to the results that were replaced.
        if last(self) != recorded {
            self.previous = None;
        }
    }

    /// Returns the recorded results of all nights, oldest first.
    #[doc(hidden)]
    pub fn results(&self) -> impl DoubleEndedIterator<Item = &NightResults> {
        self.earlier.iter().chain([&self.tonight.results])
    }

    /// Drops the `count` oldest results, which the driver has stored elsewhere.
    #[doc(hidden)]
    pub fn drop_results(&mut self, count: usize) {
        // The last earlier night stays, because its record may still have to be signed.
        self.earlier.drain(..count.min(self.earlier.len().saturating_sub(1)));
    }

    /// Adds such results again, unless this state has their night.
    #[doc(hidden)]
    pub fn add_results(&mut self, night: NightResults) {
        let index = self.earlier.binary_search_by_key(&night.started_ms, |own| own.started_ms);
        if let Err(index) = index
            && night.started_ms < self.tonight.results.started_ms
        {
            self.earlier.insert(index, night);
        }
    }

    /// Returns the members who had a bet decided on any night.
    pub const fn season_bettors(&self) -> &SortedSet<PeerId> {
        &self.season_bettors
    }

    /// Returns the terms and scores, if the latest night is a tournament.
    pub const fn tournament(&self) -> Option<&Tournament> {
        self.tonight.results.tournament.as_ref()
    }

    /// Returns the number of come-outs in each round, if the latest night is a tournament.
    pub fn come_outs(&self) -> Option<u32> {
        self.tournament().map(|own| own.come_outs)
    }

    /// Returns the table's round of the latest night's first roll.
    pub const fn first_round(&self) -> u64 {
        self.tonight.first_round
    }

    /// Returns the state of the latest night's lobby.
    pub const fn lobby(&self) -> Lobby {
        self.tonight.contest.lobby
    }

    /// Whether the latest night's table has closed.
    pub const fn is_closed(&self) -> bool {
        self.tonight.results.closed.is_some()
    }

    /// Whether a seated player is neither on a page nor one of the host's bots.
    fn is_program(&self, key: &PeerId, seat: &Seat) -> bool {
        (seat.is_page == Some(false) || !self.pages.contains(key)) && !self.bots.contains(key)
    }

    /// Whether the latest night is a tournament, other than one stored by 0.8.0 without the fair
    /// terms.
    fn is_fair(&self) -> bool {
        self.tournament().is_some_and(|tournament| tournament.is_fair)
    }

    fn observe(&mut self, scene: &Scene) {
        if scene.started_ms != self.tonight.results.started_ms {
            self.begin_night(scene);
        }
        let results = &mut self.tonight.results;
        let bettors = scene.members.iter().filter(|(_, member)| member.has_bet);
        results.bettors.extend(bettors.map(|(key, _)| *key));
        self.season_bettors.extend(results.bettors.iter().copied());
        for players in [&mut results.bettors, &mut self.season_bettors] {
            players.retain(|key| scene.members.contains_key(key));
        }
        self.bots.extend(scene.bots.iter().copied());
        self.tonight.contest.observe(scene);
        // A restore from a backup can reopen the table.
        if scene.table.is_some() && results.closed.take().is_some() {
            results.nets.clear();
            results.received.clear();
        }
        if results.closed.is_none() {
            let known = scene.members.iter().filter_map(|(key, member)| {
                Some((*key, self.tonight.contest.received(key, member)?))
            });
            results.received.extend(known);
            results.received.retain(|key, chips| *chips > 0 && scene.members.contains_key(key));
        }
        let Some(table) = &scene.table else {
            if results.closed.is_none() {
                let players = scene.members.iter().filter(|(_, member)| member.takes_part);
                let net = |member: &Member| i64::try_from(member.net).unwrap_or_default();
                results.nets = players.clone().map(|(key, member)| (*key, net(member))).collect();
                results.closed =
                    Some(players.map(|(key, member)| (*key, member.bought_in)).collect());
            }
            self.tonight.hold = None;
            return;
        };
        self.begin_recording(scene);
        self.assign_colours(scene);
        self.tonight.rematch.clear();
        self.follow_members(scene, table);
        let is_page = |(key, seat): &(&PeerId, &Seat)| {
            seat.is_page == Some(true) || self.pages.contains(*key)
        };
        let seated = Vec::from_iter(table.seats.iter().filter(is_page).map(|(key, _)| *key));
        // A player whose seat was freed must still count as offline after a restart.
        let is_tournament = self.tournament().is_some();
        self.pages.retain(|key| is_tournament && scene.members.contains_key(key));
        self.pages.extend(seated);
        let tonight = &mut self.tonight;
        tonight.next_break.players.retain(|_, from_ms| scene.now_ms < *from_ms);
        // The clock may have been set back.
        for from_ms in tonight.next_break.players.values_mut() {
            *from_ms = (*from_ms).min(scene.now_ms + BREAK_INTERVAL_MS);
        }
        if let Some(hold) = &mut tonight.hold {
            let longest = if hold.kind == HoldKind::Break { BREAK_MS } else { REST_MS };
            hold.until_ms = hold.until_ms.min(Some(scene.now_ms + longest));
        }
        tonight.plays_on.take_if(|key| table.seated(key).is_none_or(|seat| seat.is_away));
        if scene.breaks_off {
            // A break from before this start.
            tonight.is_hold_over |=
                tonight.hold.as_ref().is_some_and(|hold| hold.kind == HoldKind::Break);
        }
        self.observe_hold(table);
    }

    fn begin_night(&mut self, scene: &Scene) {
        self.pages
            .retain(|key| scene.table.as_ref().is_some_and(|own| own.seats.contains_key(key)));
        let results = NightResults { started_ms: scene.started_ms, ..NightResults::default() };
        let first_round = scene.table.as_ref().map_or(1, |table| table.round);
        let contest = Contest::begin(scene, self.carryover.take());
        let tonight = Tonight { results, first_round, contest, ..Tonight::default() };
        self.revise();
        let Tonight { results: ended, recording, .. } =
            core::mem::replace(&mut self.tonight, tonight);
        self.previous = recording;
        // Before its first night, the director has only empty results.
        if ended != NightResults::default() {
            self.earlier.push_back(ended);
        }
    }

    /// Applies the choice of a tournament until the first roll, which fixes its terms.
    fn prepare_tournament(&mut self, scene: &Scene, table: &Table) -> Option<Action> {
        let come_outs =
            self.settings.tournament.filter(|chosen| Some(*chosen) != self.come_outs())?;
        let has_begun = table.round != self.tonight.first_round || table.is_rolling;
        if has_begun && self.tournament().is_some() || !self.is_tournament_table(scene, table) {
            return None;
        }
        // All rolls of its table count, even if a restore has lost the night's state.
        let first_roll = if self.tournament().is_some() { table.round } else { 1 };
        let chips = scene.starting_score();
        let mut tournament = Tournament::new(chips, come_outs, &table.rules, first_roll);
        tournament.has_entry_list = true;
        (self.tonight.first_round, self.tonight.results.tournament) =
            (first_roll, Some(tournament));
        self.tonight.contest.set_level(Some(chips));
        self.record_terms(scene);
        // A guest may yet return the lost terms.
        if first_roll < table.round || table.is_rolling {
            Some(self.wait_for_start())
        } else {
            self.open_lobby(table)
        }
    }

    fn follow_contest(&mut self, scene: &Scene, table: &Table) -> Vec<Action> {
        let goal = self.goal();
        let Tonight { contest, results, called_in, .. } = &mut self.tonight;
        if let Some(scores) = &results.tournament {
            if scores.is_over() {
                return vec![Action::Close];
            }
            let payments = contest.top_ups(scene);
            return if payments.is_empty() {
                tournament::stakes(scores, scene, table)
            } else {
                payments
            };
        }
        contest.is_cut_short |=
            called_in.is_none() && (goal.is_some() || contest.lobby != Lobby::Unused);
        contest.is_cut_short &= table.is_last_hand;
        let is_over = contest.is_cut_short || goal.is_some_and(|goal| goal.left(table.round) == 0);
        contest.follow_count(scene, table, is_over, results);
        if is_over { Vec::new() } else { contest.top_ups(scene) }
    }

    fn follow_first_stakes(&mut self, scene: &Scene, table: &Table) -> Option<Action> {
        let Tonight { first_stakes, hold, contest, results, .. } = &mut self.tonight;
        let tournament = results.tournament.as_ref()?;
        if !table.is_paused && (hold.is_some() || contest.lobby == Lobby::Waiting) {
            first_stakes.yield_pause(scene.now_ms);
        }
        first_stakes.follow(tournament, scene, table)
    }

    fn follow_goal(&mut self, table: &Table) -> Option<Action> {
        // The last roll can be a seven-out only if a point is on. Calling before it then closes the
        // table in time, however fast the next shooter is.
        let early = u64::from(table.has_point);
        let is_due = self.goal().is_some_and(|goal| goal.left(table.round) <= early);
        // A later round than the table's was undone by a restore.
        let was_called = self.tonight.called_in.is_some_and(|round| round <= table.round);
        match (is_due, table.is_last_hand) {
            (true, true) => {
                self.tonight.called_in.get_or_insert(table.round);
                None
            }
            // The host has chosen a later goal, or none.
            (false, true) => was_called.then_some(Action::CancelLastHand),
            // The host has cancelled the last hand.
            (true, false) if was_called => {
                self.settings.rolls = None;
                self.tonight.called_in = None;
                None
            }
            (_, false) => {
                self.tonight.called_in = None;
                is_due.then_some(Action::CallLastHand)
            }
        }
    }

    fn goal(&self) -> Option<NightGoal> {
        if self.tournament().is_some() {
            return None;
        }
        self.settings.rolls.map(|rolls| NightGoal::new(rolls, self.tonight.first_round))
    }
}
