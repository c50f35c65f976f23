//! The screen's state and actions. Does no I/O.

pub(super) mod autoplay;
pub(super) mod countdown;
mod input;
pub(super) mod night;
pub(super) mod position;
mod stake;

use bitcraps_api::{LineView, OperationRequest, PlayerView, TableSummary, TableView, TrustView};
use bitcraps_host::api::NightRequest;
use bitcraps_protocol::craps::{Bet, BetChoice};

use self::night::{Night, Page};
use super::pick::{Item, Task};
use crate::cli::outcome::ASKING;
use crate::cli::output::names::bet_name;
use crate::cli::output::{grouped, hosting, seat};

/// All that is drawn. It is drawn again after any change, so it has no clock that always runs.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Screen {
    pub(super) tables: Vec<TableSummary>,
    pub(super) game: Option<Game>,
    pub(super) night: Night,
    pub(super) mode: Mode,
    /// The stake that a key bets, before rounding to the table's unit and limits.
    pub(super) chip: u64,
    /// The outcome of the player's last request.
    pub(super) notice: Notice,
    pub(super) pending: Vec<PendingRequest>,
    /// The reason the node is unreachable, if it is.
    pub(super) connection_error: Option<String>,
    /// The bets placed in this round, oldest first, for undo.
    placed: Vec<PlacedBet>,
    last_id: u64,
}

/// The latest state fetched from the node.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Game {
    pub(super) table: TableView,
    pub(super) seat: PlayerView,
    pub(super) trust: Option<TrustView>,
    /// Whether the dice can wait for a validator without the node's knowledge.
    pub(super) has_hidden_waits: bool,
    pub(super) chat: Vec<LineView>,
    /// Dice that have been rolled but not settled yet.
    pub(super) thrown: Option<[u8; 2]>,
    /// The reason the network has stalled or the dice wait; empty otherwise.
    pub(super) stall: String,
    /// Whether a roll is overdue on such a node.
    pub(super) is_roll_late: bool,
    /// The time from fetching `seat` to the countdown's latest frame.
    pub(super) age_ms: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Mode {
    /// Keys bet, roll and switch to the other modes.
    Table,
    /// The table picker.
    Tables { chosen: usize },
    /// The bet search.
    Pick { task: Task, text: String, chosen: usize },
    /// Typing a chat message.
    Chat { text: String },
    /// Typing the player's name.
    Name { text: String },
    /// The help pages.
    Help { page: usize },
    /// The standings or the owner's tools.
    Night(Page),
}

/// A message in the status line.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Notice {
    pub(super) text: String,
    pub(super) is_error: bool,
}

/// The player's next action.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Step {
    pub(super) hint: &'static str,
    /// The label in the status line.
    name: &'static str,
    operation: OperationRequest,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct PendingRequest {
    id: u64,
    operations: Vec<OperationRequest>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct PlacedBet {
    bet: String,
    amount: u64,
    round: u64,
}

/// News of a request.
#[derive(Debug)]
pub(super) enum Progress {
    /// An error has left its outcome open, and the node is being asked for it.
    Asking,
    /// Its outcome has stayed open.
    Unknown,
    Done(Result<(), String>),
}

/// An effect for the event loop to perform.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Request {
    /// Submit these operations in order.
    Act {
        id: u64,
        label: String,
        operations: Vec<OperationRequest>,
    },
    /// Pass the dice on from this shooter, as the table's owner.
    Skip {
        id: u64,
        label: String,
        shooter: String,
    },
    /// Send a request to the running `host`.
    Night {
        id: u64,
        label: String,
        request: NightRequest,
    },
    /// Send a chat message to the table.
    Say {
        id: u64,
        text: String,
    },
    /// Ask this host for another tournament.
    Rematch {
        id: u64,
        host: String,
    },
    /// Switch to a table, or to the table picker.
    Visit(Option<u32>),
    Redraw,
    Suspend,
    Quit,
}

impl Screen {
    pub(super) fn new(chip: u64) -> Self {
        Self {
            tables: Vec::new(),
            game: None,
            night: Night::default(),
            mode: Mode::Tables { chosen: 0 },
            chip,
            notice: Notice::default(),
            pending: Vec::new(),
            connection_error: None,
            placed: Vec::new(),
            last_id: 0,
        }
    }

    pub(super) fn show(&mut self, game: Game) {
        if matches!(self.mode, Mode::Tables { .. }) {
            self.mode = Mode::Table;
        }
        self.placed.retain(|placed| placed.round == game.seat.round);
        self.connection_error = None;
        let before = self.game.as_ref().filter(|before| before.seat.table == game.seat.table);
        let changes =
            before.map(|it| hosting::changes(&it.seat, &game.seat, "press the space bar"));
        if let Some(changes) = changes.filter(|changes| !changes.is_empty()) {
            self.show_info(&changes.join(" "));
        }
        self.game = Some(game);
    }

    /// Updates the list of open tables.
    pub(super) fn list(&mut self, tables: Vec<TableSummary>) {
        self.connection_error = None;
        self.tables = tables;
        if let Mode::Tables { chosen } = &mut self.mode {
            *chosen = (*chosen).min(self.tables.len().saturating_sub(1));
        }
    }

    /// Returns to the table picker.
    pub(super) fn leave(&mut self) {
        self.game = None;
        self.night.has_host_stopped = false;
        self.placed.clear();
        self.mode = Mode::Tables { chosen: 0 };
    }

    /// Returns a reminder to print on exit if the player is still seated.
    pub(super) fn seat_reminder(&self) -> Option<String> {
        let seat = &self.game.as_ref().filter(|game| game.seat.seated)?.seat;
        let id = seat.table;
        Some(format!(
            "You are still seated at table {id}, with {} in bets. To leave: bitcraps stand {id}",
            grouped(seat.on_table)
        ))
    }

    pub(super) fn progress(&mut self, id: u64, label: &str, progress: Progress) {
        match progress {
            Progress::Asking => self.show_info(&format!("{label}: {ASKING}")),
            // Unlike after a failure, a re-buy is not offered for approval again.
            Progress::Unknown => {
                self.pending.retain(|pending| pending.id != id);
                self.show_error(&format!(
                    "{label}: not known yet; do not repeat it, the table will show if it took effect"
                ));
            }
            Progress::Done(outcome) => self.done(id, label, outcome),
        }
    }

    pub(super) fn done(&mut self, id: u64, label: &str, outcome: Result<(), String>) {
        let pending = self
            .pending
            .iter()
            .position(|pending| pending.id == id)
            .map(|at| self.pending.remove(at));
        match outcome {
            Ok(()) => {
                self.show_info(&format!("{label}: final"));
                for operation in pending.into_iter().flat_map(|pending| pending.operations) {
                    if let OperationRequest::Bet { bet, amount, round, .. } = operation {
                        self.placed.push(PlacedBet { bet, amount, round });
                    }
                }
            }
            Err(why) => {
                self.night.failed(id);
                if pending.is_some_and(|it| it.has_line_bet()) {
                    self.night.guard.on_stake_failed();
                }
                self.show_error(&format!("{label}: {why}"));
            }
        }
    }

    pub(super) fn show_info(&mut self, text: &str) {
        self.notice = Notice { text: seat::capital(text), is_error: false };
    }

    pub(super) fn show_error(&mut self, text: &str) {
        self.notice = Notice { text: seat::capital(text), is_error: true };
    }

    /// Returns the default mode.
    pub(super) const fn home(&self) -> Mode {
        if self.night.has_host_stopped {
            Mode::Night(Page::STANDINGS)
        } else if self.game.is_some() {
            Mode::Table
        } else {
            Mode::Tables { chosen: 0 }
        }
    }

    /// Returns the results of a bet search.
    pub(super) fn items(&self, task: Task, text: &str) -> Vec<Item> {
        self.game.as_ref().map_or_else(Vec::new, |game| task.items(&game.seat, text))
    }

    /// Applies `task` to the selected bet.
    fn take(&mut self, task: Task, item: Item) -> Option<Request> {
        let (table, round) = self.round()?;
        let Item { bet, name, amount, is_on, .. } = item;
        match task {
            Task::Bet => self.bet(&bet, amount),
            Task::Down => {
                let label = format!("taking down {name}");
                self.act(&label, OperationRequest::TakeDown { table, round, bet, amount })
            }
            Task::Toggle => {
                let label = format!("turning {name} {}", if is_on { "off" } else { "on" });
                self.act(&label, OperationRequest::SetWorking { table, round, bet, on: !is_on })
            }
        }
    }

    /// Returns the current table and roll numbers.
    fn round(&mut self) -> Option<(u32, u64)> {
        self.game.as_ref().map(|game| (game.seat.table, game.seat.round))
    }

    fn bet(&mut self, bet: &str, amount: Option<u64>) -> Option<Request> {
        self.bet_all(&[(bet, amount)])
    }

    /// Places bets, or shows why the table rejects one. An amount defaults to the chip value,
    /// rounded to the table's unit and limits, or to the stake that is due.
    fn bet_all(&mut self, stakes: &[(&str, Option<u64>)]) -> Option<Request> {
        let seat = &self.game.as_ref()?.seat;
        let (table, round) = (seat.table, seat.round);
        let sit = OperationRequest::Sit { table };
        let is_sitting = self.pending.iter().any(|pending| pending.operations.contains(&sit));
        let mut operations = Vec::from_iter((!seat.seated && !is_sitting).then_some(sit));
        let mut labels = Vec::new();
        let position = self.position();
        let mut room = self.room();
        let mut has_stake = false;
        for &(bet, amount) in stakes {
            let name = bet_name(bet);
            let choice = seat.choices.iter().find(|choice| choice.bet.to_string() == bet);
            let Some(choice) = choice else {
                let closed = seat.closed.iter().find(|it| it.bets.iter().any(|it| it == bet));
                let why = closed.map_or("not offered at this table", |closed| &*closed.why);
                self.show_error(&format!("{name}: {why}"));
                return None;
            };
            let stake = position.as_ref().and_then(|position| position.stake_on(choice.bet));
            if stake.is_some() && self.awaits_scores() {
                self.show_error("the host is counting the scores: try again in a moment");
                return None;
            }
            if stake.is_some() && self.is_stake_on_its_way() {
                return None;
            }
            has_stake |= stake.is_some();
            let stake = stake.map(|stake| round_stake(stake, choice));
            let amount = amount.or(stake).unwrap_or_else(|| round_stake(self.chip, choice));
            if let Some(position) = &position {
                let Some(left) = room.checked_sub(amount.saturating_sub(stake.unwrap_or(0))) else {
                    let [limit, room] = [position.limit(), room].map(grouped);
                    self.show_error(&format!(
                        "{name}: your limit of {limit} leaves room for {room} more"
                    ));
                    return None;
                };
                room = left;
            }
            operations.push(OperationRequest::Bet { table, round, bet: bet.to_owned(), amount });
            labels.push(format!("{} on {name}", grouped(amount)));
        }
        if let Some(position) = position.filter(|_| has_stake) {
            self.night.guard.on_stake(&position);
        }
        self.send(labels.join(", "), operations)
    }

    fn is_stake_on_its_way(&self) -> bool {
        self.pending.iter().any(PendingRequest::has_line_bet)
            || self.position().is_some_and(|it| self.night.guard.is_stake_unseen(&it))
    }

    /// Returns the chips that a tournament's limit leaves, after the pending bets.
    fn room(&self) -> u64 {
        let pending = self.pending.iter().flat_map(|it| it.bets().map(|bet| it.on(&bet)));
        self.position().map_or(u64::MAX, |it| pending.fold(it.room(), u64::saturating_sub))
    }

    /// Takes odds if exactly one bet can have them; with several, opens the search.
    fn odds(&mut self, is_full: bool) -> Option<Request> {
        let seat = &self.game.as_ref()?.seat;
        let odds: Vec<&BetChoice> =
            seat.choices.iter().filter(|choice| choice.bet.flat().is_some()).collect();
        match odds[..] {
            [] => self.bet(&Bet::PassOdds.to_string(), None),
            [one] => {
                let room = self.room();
                let most = one.maximum.0.min(room - room % one.unit.0.max(1)).max(one.minimum.0);
                let bet = one.bet.to_string();
                self.bet(&bet, is_full.then_some(most))
            }
            [..] => {
                self.mode = pick_at(Task::Bet, "odds ", 0);
                None
            }
        }
    }

    /// Takes down the last bet placed in this round.
    fn undo(&mut self) -> Option<Request> {
        let (table, _) = self.round()?;
        let Some(PlacedBet { bet, amount, round }) = self.placed.pop() else {
            let is_early = self.pending.iter().any(|pending| pending.bets().next().is_some());
            self.show_error(if is_early {
                "your last bet is not final yet: try again in a moment"
            } else {
                "nothing to undo: x takes a bet down"
            });
            return None;
        };
        let label = format!("taking down {} on {}", grouped(amount), bet_name(&bet));
        self.act(&label, OperationRequest::TakeDown { table, round, bet, amount: Some(amount) })
    }

    /// Returns the action of the space bar, if any.
    pub(super) fn next_step(&self) -> Option<Step> {
        let Game { seat, table: view, .. } = self.game.as_ref()?;
        let (table, round) = (seat.table, seat.round);
        let is_ready = view.seats.iter().any(|it| it.player == seat.player && it.ready);
        let step = |hint, name, operation| Some(Step { hint, name, operation });
        if !seat.seated {
            return step("sit down", "your seat", OperationRequest::Sit { table });
        }
        if seat.away {
            return step("I'm back", "coming back", OperationRequest::Sit { table });
        }
        if seat.rolling || self.night.lobby(self.game.as_ref()?).is_some() {
            return None;
        }
        if let Some(position) = self.position().filter(|position| position.due > 0) {
            let bet = position.side().to_string();
            let stake = OperationRequest::Bet { table, round, bet, amount: position.due };
            return step("bet the stake", "your stake", stake);
        }
        if seat.shooter.as_ref() == Some(&seat.player) {
            let roll = OperationRequest::Roll { table, round };
            return step("roll the dice", "your roll", roll).filter(|_| seat.cannot_roll.is_none());
        }
        let ready = OperationRequest::Ready { table, round };
        // A hosted table also waits for players without bets.
        let can_agree = (seat.hosting.is_some() || !seat.bets.is_empty()) && !is_ready;
        step("ready to roll", "ready", ready).filter(|_| can_agree)
    }

    fn take_next_step(&mut self) -> Option<Request> {
        if let Some(Step { name, operation, .. }) = self.next_step() {
            if let OperationRequest::Bet { bet, .. } = &operation {
                if self.night.guard.is_offer_new {
                    self.show_info("a stake is due: press the space bar again to bet it.");
                    return None;
                }
                return self.bet(bet, None);
            }
            return self.act(name, operation);
        }
        let game = self.game.as_ref()?;
        let why = match &game.seat.cannot_roll {
            Some(why) if !game.seat.rolling => why.clone(),
            _ => "nothing to do right now".to_owned(),
        };
        self.show_error(&why);
        None
    }

    pub(super) fn act(&mut self, label: &str, operation: OperationRequest) -> Option<Request> {
        self.send(label.to_owned(), vec![operation])
    }

    pub(super) fn say(&mut self, text: &str) -> Request {
        self.last_id += 1;
        Request::Say { id: self.last_id, text: text.to_owned() }
    }

    pub(super) fn ask_for_rematch(&mut self, host: String) -> Request {
        self.last_id += 1;
        self.show_info("asking the host for a rematch");
        Request::Rematch { id: self.last_id, host }
    }

    pub(super) fn skip(&mut self, label: String, shooter: String) -> Request {
        self.last_id += 1;
        self.show_info(&format!("{label}: sent"));
        Request::Skip { id: self.last_id, label, shooter }
    }

    pub(super) fn change_night(&mut self, label: &str, request: NightRequest) -> Request {
        self.last_id += 1;
        self.show_info(&format!("{label}: sent"));
        Request::Night { id: self.last_id, label: label.to_owned(), request }
    }

    fn send(&mut self, label: String, operations: Vec<OperationRequest>) -> Option<Request> {
        self.last_id += 1;
        let id = self.last_id;
        self.pending.push(PendingRequest { id, operations: operations.clone() });
        self.show_info(&format!("{label}: sent"));
        Some(Request::Act { id, label, operations })
    }
}

impl Step {
    pub(super) const fn is_stake(&self) -> bool {
        matches!(self.operation, OperationRequest::Bet { .. })
    }
}

impl PendingRequest {
    pub(super) fn is_roll(&self) -> bool {
        matches!(self.operations[..], [OperationRequest::Roll { .. }])
    }

    fn has_line_bet(&self) -> bool {
        self.on("pass") > 0 || self.on("dont_pass") > 0
    }

    /// Returns the bets that this request places.
    pub(super) fn bets(&self) -> impl Iterator<Item = String> {
        self.operations.iter().filter_map(|operation| match operation {
            OperationRequest::Bet { bet, .. } => Some(bet.clone()),
            _ => None,
        })
    }

    /// Returns the chips that this request adds to `bet`.
    pub(super) fn on(&self, bet: &str) -> u64 {
        let amounts = self.operations.iter().map(|operation| match operation {
            OperationRequest::Bet { bet: on, amount, .. } if on == bet => *amount,
            _ => 0,
        });
        amounts.sum()
    }
}

fn pick_at(task: Task, text: &str, chosen: usize) -> Mode {
    Mode::Pick { task, text: text.to_owned(), chosen }
}

/// The bets that have their own key. Capital letters bet against the shooter.
pub(super) const KEYS: [(char, &str); 11] = [
    ('p', "pass"),
    ('P', "dont_pass"),
    ('c', "come"),
    ('C', "dont_come"),
    ('f', "field"),
    ('4', "place:4"),
    ('5', "place:5"),
    ('6', "place:6"),
    ('8', "place:8"),
    ('9', "place:9"),
    ('0', "place:10"),
];

/// Returns a bet's spoken name, capitalized.
pub(super) fn title(bet: &str) -> String {
    seat::capital(&bet_name(bet))
}

/// Rounds the chip value to the bet's unit and limits.
fn round_stake(chip: u64, choice: &BetChoice) -> u64 {
    let unit = choice.unit.0.max(1);
    let whole = chip.div_ceil(unit).saturating_mul(unit);
    whole.min(choice.maximum.0).max(choice.minimum.0)
}
