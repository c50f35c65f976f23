//! The state and keys of the game that is hosted at the table: its lobby, re-buys, standings and
//! rematch, and the owner's tools.

use std::time::Instant;

use bitcraps_api::{GameView, OperationRequest};
use bitcraps_host::api::NightRequest;
use bitcraps_protocol::night::{BACK, BREAK};
use crossterm::event::KeyCode;

use super::autoplay::Autoplay;
use super::position::Position;
use super::stake::KeyGuard;
use super::{Game, Mode, Request, Screen};
use crate::cli::game::standings::{self, Period};
use crate::cli::game::text::{bought_in, news, wants_rebuy};
use crate::cli::game::{honours, plan, tournament};
use crate::cli::output::names::who;
use crate::cli::output::{hosting, quantity};

pub(in crate::cli::screen) const NO_GAME: &str =
    "no game is hosted at this table, so it has no standings or re-buys";

#[derive(Clone, Debug, Default, PartialEq)]
pub(in crate::cli::screen) struct Night {
    pub(in crate::cli::screen) game: Option<GameView>,
    pub(in crate::cli::screen) autoplay: Autoplay,
    pub(in crate::cli::screen) guard: KeyGuard,
    /// The result of a tournament that has closed.
    pub(in crate::cli::screen) outcome: Option<String>,
    /// Whether play has ceased because the host has stopped.
    pub(in crate::cli::screen) has_host_stopped: bool,
    /// The host's later night, at another table.
    pub(in crate::cli::screen) rematch: Option<GameView>,
    /// Whether this node's account hosts the game.
    pub(in crate::cli::screen) is_host: bool,
    /// Whether the account has played in the tournament that has closed.
    may_ask_for_rematch: bool,
    /// Whether the player has had a seat on this visit, so that standing up is not undone.
    has_come: bool,
    /// Approved re-buys that `game` does not show yet. The chain would pay one twice.
    granted: Vec<Granted>,
}

#[derive(Clone, Debug, PartialEq)]
struct Granted {
    request: u64,
    player: String,
    /// The player's buy-ins before it.
    bought_in: u64,
}

/// A page that replaces the table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::cli::screen) enum Page {
    /// The standings, scrolled down by `first` rows.
    Standings { period: Period, first: usize },
    /// The owner's tools. The selection is a key, because new requests reorder the list.
    Tools { chosen: Option<String>, is_confirming: bool },
}

/// A player in the owner's list.
pub(in crate::cli::screen) struct Row {
    pub(in crate::cli::screen) key: String,
    pub(in crate::cli::screen) label: String,
    pub(in crate::cli::screen) wish: Option<Wish>,
    pub(in crate::cli::screen) is_seated: bool,
    pub(in crate::cli::screen) is_shooter: bool,
    pub(in crate::cli::screen) is_muted: bool,
    pub(in crate::cli::screen) is_removed: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::cli::screen) enum Wish {
    Join,
    Rebuy,
}

impl Page {
    pub(in crate::cli::screen) const STANDINGS: Self =
        Self::Standings { period: Period::Tonight, first: 0 };
}

impl Night {
    /// Returns the game if it is in its lobby. The table's view is the more recent one.
    pub(in crate::cli::screen) fn lobby(&self, table: &Game) -> Option<&GameView> {
        let is_paused = table.seat.hosting.as_ref().is_some_and(|hosting| hosting.paused);
        self.game.as_ref().filter(|game| is_paused && game.is_in_lobby())
    }

    /// Returns the later night while its table is open.
    pub(in crate::cli::screen) fn open_rematch(&self) -> Option<&GameView> {
        self.rematch.as_ref().filter(|game| game.table_name.is_some())
    }

    /// Returns whether this account can begin the next night.
    pub(in crate::cli::screen) fn can_play_again(&self) -> bool {
        let latest = self.rematch.as_ref().or(self.game.as_ref());
        self.is_host && latest.is_some_and(|game| game.table_name.is_none())
    }

    /// Returns the host's key, while this account can ask for a rematch.
    pub(in crate::cli::screen) fn host_for_rematch(&self) -> Option<&str> {
        let game = self.game.as_ref()?;
        (self.may_ask_for_rematch && self.rematch.is_none()).then_some(&game.host.peer)
    }

    pub(in crate::cli::screen) fn are_breaks_off(&self) -> bool {
        self.game.as_ref().is_some_and(plan::are_breaks_off)
    }

    /// Allows a re-buy to be approved again, because the request with this id has failed.
    pub(super) fn failed(&mut self, request: u64) {
        self.granted.retain(|granted| granted.request != request);
    }

    fn wish(&self, player: &str) -> Option<Wish> {
        let game = self.game.as_ref()?;
        if game.waiting.iter().any(|it| it.peer == player) {
            return Some(Wish::Join);
        }
        let is_granted = self.granted.iter().any(|granted| granted.player == player);
        (wants_rebuy(game, player) && !is_granted).then_some(Wish::Rebuy)
    }
}

impl Game {
    /// Whether this node's account owns the table, and the rules give it tools.
    pub(in crate::cli::screen) fn has_tools(&self) -> bool {
        self.table.owner == self.seat.player && self.seat.hosting.is_some()
    }
}

impl Screen {
    /// Updates the hosted game, and announces what is new for the account `own`.
    pub(in crate::cli::screen) fn show_night(&mut self, game: Option<GameView>, own: &str) {
        if let Some(now) = &game {
            self.night.is_host = now.host.peer == own;
            self.night.may_ask_for_rematch = honours::may_ask_for_rematch(now, own);
            let before = self.night.game.as_ref();
            let mut news = news(before, now, own);
            news.extend(before.and_then(|before| tournament::round_news(before, now)));
            let news = news.join(" ");
            let is_away_from_tools = !matches!(self.mode, Mode::Night(Page::Tools { .. }));
            let has_requests = !now.waiting.is_empty() || !now.rebuys.is_empty();
            match (news.is_empty(), now.host.peer == own && has_requests && is_away_from_tools) {
                (true, _) => {}
                (false, true) => self.show_info(&format!("{news} Press H to answer.")),
                (false, false) => self.show_info(&news),
            }
            self.night.granted.retain(|it| {
                wants_rebuy(now, &it.player) && bought_in(now, &it.player) == it.bought_in
            });
        }
        self.night.game = game;
        self.night.rematch = None;
    }

    /// Shows the standings in place of the table for as long as the host has stopped.
    pub(in crate::cli::screen) fn show_host_stop(&mut self, has_stopped: bool) {
        self.night.has_host_stopped = has_stopped;
        self.mode = self.home();
        self.show_info(if has_stopped { "" } else { "the host is back." });
    }

    pub(in crate::cli::screen) fn position(&self) -> Option<Position> {
        Position::of(self.night.game.as_ref()?, self.game.as_ref()?)
    }

    /// Returns whether the stake is unknown until the host has scored the last roll.
    pub(in crate::cli::screen) fn awaits_scores(&self) -> bool {
        self.position().is_some_and(|it| self.night.autoplay.come_outs.is_stale(&it))
    }

    /// Notes what is about to be drawn, which decides whether a key may bet the stake.
    pub(in crate::cli::screen) fn observe_stake(&mut self, now: Instant) {
        let Some(position) = self.position() else { return };
        self.night.autoplay.come_outs.observe(&position, now);
        let is_offered = self.next_step().is_some_and(|step| step.is_stake());
        self.night.guard.observe(&position, is_offered, self.pending.is_empty(), now);
    }

    /// Returns whether time alone can change the stake, or make a step due.
    pub(in crate::cli::screen) fn is_in_tournament(&self) -> bool {
        self.game.is_some() && self.night.game.as_ref().and_then(GameView::tournament).is_some()
    }

    /// Returns the step that is due by itself in a tournament.
    pub(in crate::cli::screen) fn autoplay(&mut self, now: Instant) -> Option<OperationRequest> {
        if !self.pending.is_empty()
            || self.connection_error.is_some()
            || self.night.has_host_stopped
        {
            return None;
        }
        let step = self.night.autoplay.poll(self.night.game.as_ref()?, self.game.as_ref()?, now)?;
        if matches!(step, OperationRequest::Sit { .. }) {
            self.show_info("taking your seat again. To leave, press S.");
        }
        Some(step)
    }

    /// Notes that the game has moved on to a later night. Standings stay only if they are final.
    pub(in crate::cli::screen) fn show_rematch(&mut self, game: GameView) {
        self.night.game.take_if(|game| game.table_name.is_some());
        self.night.rematch = Some(game);
    }

    /// Takes a seat, once per visit, if the night needs that to count the player in.
    pub(in crate::cli::screen) fn come_to_night(&mut self) -> Option<Request> {
        let seat = &self.game.as_ref()?.seat;
        self.night.has_come |= seat.seated;
        if self.night.has_come || !plan::needs_seat(self.night.game.as_ref()?, &seat.player) {
            return None;
        }
        self.night.has_come = true;
        let table = seat.table;
        self.act("your seat", OperationRequest::Sit { table })
    }

    /// Handles Enter, which follows a rematch, and with which the host ends the lobby.
    pub(super) fn press_enter(&mut self) -> Option<Request> {
        if let Some(game) = self.night.open_rematch() {
            return Some(Request::Visit(Some(game.table)));
        }
        let can_start = self.mode == Mode::Table
            && self.night.is_host
            && self.night.lobby(self.game.as_ref()?).is_some();
        can_start.then(|| self.change_night("starting the night", NightRequest::Start {}))
    }

    /// Shows the standings after the table has closed, if it had a game.
    pub(in crate::cli::screen) fn show_final_standings(&mut self) {
        if self.night.game.is_some() || self.night.rematch.is_some() {
            self.mode = Mode::Night(Page::STANDINGS);
        }
    }

    /// Handles the keys `s`, `r`, `B` and `H` at the table.
    pub(super) fn press_night_key(&mut self, letter: char) -> Option<Request> {
        let table = self.game.as_ref()?;
        let (own, is_owner) = (table.seat.player.clone(), table.table.owner == table.seat.player);
        let why_not = match (letter, &self.night.game) {
            _ if table.seat.hosting.is_none() => {
                "this needs newer rules: the validators must run bitcraps network upgrade"
            }
            ('H', _) if is_owner => {
                let chosen = self.rows().into_iter().next().map(|row| row.key);
                self.mode = Mode::Night(Page::Tools { chosen, is_confirming: false });
                self.show_info("");
                return None;
            }
            ('H', _) => "only the table's owner has the host's tools",
            (_, None) => NO_GAME,
            ('s', Some(_)) => {
                self.mode = Mode::Night(Page::STANDINGS);
                return None;
            }
            ('B', Some(game)) if game.is_in_lobby() => hosting::LOBBY,
            ('B', Some(game)) if !game.paused && plan::are_breaks_off(game) => plan::NO_BREAKS,
            ('B', Some(game)) if plan::is_tournament_resting(game) => plan::TOURNAMENT_REST,
            ('B', Some(_)) if !table.seat.seated => "only seated players can ask for a break",
            ('B', Some(game)) => return Some(self.say(if game.paused { BACK } else { BREAK })),
            (_, Some(_)) if is_owner => "you host this game: press H to approve re-buys",
            (_, Some(game)) if plan::is_out_of_rebuys(game, &own) => plan::no_rebuys(game),
            (_, Some(game)) => {
                let host = game.host.peer.clone();
                return if wants_rebuy(game, &own) {
                    self.act("withdrawing your request", OperationRequest::WithdrawRebuy { host })
                } else {
                    self.act("asking for a re-buy", OperationRequest::RequestRebuy { host })
                };
            }
        };
        self.show_error(why_not);
        None
    }

    pub(super) fn press_in_page(&mut self, code: KeyCode, page: Page) -> Option<Request> {
        match code {
            KeyCode::Char('q') if self.night.has_host_stopped => return Some(Request::Quit),
            KeyCode::Char('m') if self.night.has_host_stopped => return Some(Request::Visit(None)),
            _ => {}
        }
        if matches!(code, KeyCode::Esc | KeyCode::Char('q')) {
            self.mode = self.home();
            return None;
        }
        match page {
            Page::Standings { .. } if code == KeyCode::Enter => self.press_enter(),
            Page::Standings { .. }
                if matches!(code, KeyCode::Char('a' | 'e')) && self.night.can_play_again() =>
            {
                let equal_chips = code == KeyCode::Char('e');
                Some(self.change_night(
                    "playing again",
                    NightRequest::Rematch { lobby: true, equal_chips },
                ))
            }
            Page::Standings { .. } if code == KeyCode::Char('a') => {
                let host = self.night.host_for_rematch()?.to_owned();
                Some(self.ask_for_rematch(host))
            }
            Page::Standings { period, first } => {
                let game = self.night.game.as_ref();
                let rows = game.map_or(0, |game| {
                    standings::lines(game, period).len() - 1
                        + standings::verdict(game, period).len()
                });
                let (period, first) = match (code, period) {
                    (KeyCode::Char(' '), Period::Tonight) => (Period::Overall, 0),
                    (KeyCode::Char(' '), Period::Overall) => (Period::Tonight, 0),
                    (KeyCode::Up | KeyCode::Char('k'), _) => (period, first.saturating_sub(1)),
                    (KeyCode::Down | KeyCode::Char('j'), _) => {
                        (period, (first + 1).min(rows.saturating_sub(1)))
                    }
                    _ => (period, first),
                };
                self.mode = Mode::Night(Page::Standings { period, first });
                None
            }
            Page::Tools { chosen, is_confirming } => {
                self.press_in_tools(code, chosen.as_deref(), is_confirming)
            }
        }
    }

    fn press_in_tools(
        &mut self,
        code: KeyCode,
        chosen: Option<&str>,
        was_confirming: bool,
    ) -> Option<Request> {
        let seat = &self.game.as_ref()?.seat;
        let (table, hosting) = (seat.table, seat.hosting.as_ref()?);
        let (is_paused, is_last_hand) = (hosting.paused, hosting.last_hand);
        let rows = self.rows();
        let at = rows.iter().position(|row| Some(row.key.as_str()) == chosen);
        let at = match code {
            KeyCode::Up | KeyCode::Char('k') => Some(at.map_or(0, |at| at.saturating_sub(1))),
            KeyCode::Down | KeyCode::Char('j') => {
                Some(at.map_or(0, |at| (at + 1).min(rows.len() - 1)))
            }
            _ => at,
        };
        let row = at.and_then(|at| rows.get(at));
        let is_confirming = code == KeyCode::Char('l') && !is_last_hand && !was_confirming;
        self.mode =
            Mode::Night(Page::Tools { chosen: row.map(|it| it.key.clone()), is_confirming });
        if was_confirming {
            self.show_info("");
        }
        let KeyCode::Char(letter) = code else { return None };
        match (letter, row) {
            ('p', _) if is_paused => self.act("resuming", OperationRequest::Resume { table }),
            ('p', _) => self.act("pausing", OperationRequest::Pause { table }),
            ('l', _) if is_last_hand => {
                self.act("cancelling the last hand", OperationRequest::CancelLastHand { table })
            }
            ('l', _) if is_confirming => {
                self.show_info(
                    "press l again to call the last hand. The table closes after the seven-out, \
                     or at once if no hand is under way.",
                );
                None
            }
            ('l', _) => self.act("calling the last hand", OperationRequest::LastHand { table }),
            ('g', Some(row)) if row.is_shooter => {
                let label = format!(
                    "passing the dice on, which frees the seat of {} and returns their \
                     removable bets",
                    row.label
                );
                Some(self.skip(label, row.key.clone()))
            }
            ('g', _) => {
                self.show_error("first choose the shooter with the arrow keys");
                None
            }
            ('a' | 'd' | 'r' | 'm', Some(row)) => self.use_tool(letter, table, row),
            ('a' | 'd' | 'r' | 'm', None) => {
                self.show_error("first choose a player with the arrow keys");
                None
            }
            _ => None,
        }
    }

    fn use_tool(&mut self, letter: char, table: u32, row: &Row) -> Option<Request> {
        let player = row.key.clone();
        let (verb, operation) = match (letter, row.wish) {
            ('r', _) if row.is_removed => {
                ("readmitting", OperationRequest::Readmit { table, player })
            }
            ('r', _)
                if self.night.game.as_ref().is_some_and(|game| game.tournament().is_some()) =>
            {
                let label = format!("removing {}, who loses their place", row.label);
                return self.act(&label, OperationRequest::Remove { table, player });
            }
            ('r', _) => ("removing", OperationRequest::Remove { table, player }),
            ('m', _) if row.is_muted => ("unmuting", OperationRequest::Unmute { table, player }),
            ('m', _) => ("muting", OperationRequest::Mute { table, player }),
            ('a', Some(Wish::Join)) => ("admitting", OperationRequest::Admit { player }),
            ('a', Some(Wish::Rebuy)) => return self.grant(row),
            (_, Some(_)) => ("declining", OperationRequest::Decline { player }),
            (_, None) => {
                self.show_error(&format!("there is no request from {}", row.label));
                return None;
            }
        };
        self.act(&format!("{verb} {}", row.label), operation)
    }

    fn grant(&mut self, row: &Row) -> Option<Request> {
        let game = self.night.game.as_ref()?;
        let (player, amount, bought_in) = (row.key.clone(), game.buy_in, bought_in(game, &row.key));
        let label = format!("paying {} {}", row.label, quantity(amount, "chip"));
        let request = self.act(&label, OperationRequest::Grant { player: player.clone(), amount });
        if let Some(Request::Act { id, .. }) = &request {
            self.night.granted.push(Granted { request: *id, player, bought_in });
        }
        request
    }

    /// Lists the other players, those with a request first.
    pub(in crate::cli::screen) fn rows(&self) -> Vec<Row> {
        let Some(Game { table, seat, .. }) = &self.game else { return Vec::new() };
        let Some(hosting) = &seat.hosting else { return Vec::new() };
        let game = self.night.game.iter();
        let asking = game.clone().flat_map(|game| game.waiting.iter().chain(&game.rebuys));
        let members = game.flat_map(|game| game.overall.players.iter().map(|row| &row.player));
        let known: Vec<_> = asking.clone().chain(members).collect();
        let seated = table.seats.iter().map(|it| &it.player);
        let keys = asking.map(|it| &it.peer).chain(seated.clone());
        let mut rows: Vec<Row> = Vec::new();
        for key in keys.chain(&hosting.muted).chain(&hosting.removed) {
            if *key == seat.player || rows.iter().any(|row| row.key == *key) {
                continue;
            }
            let person = known.iter().find(|it| it.peer == *key);
            rows.push(Row {
                key: key.clone(),
                label: person.map_or_else(|| who(seat, key), |it| it.called.clone()),
                wish: self.night.wish(key),
                is_seated: seated.clone().any(|it| it == key),
                is_shooter: table.shooter.as_ref() == Some(key),
                is_muted: hosting.muted.contains(key),
                is_removed: hosting.removed.contains(key),
            });
        }
        rows
    }
}
