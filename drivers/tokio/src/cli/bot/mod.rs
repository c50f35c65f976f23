//! A bot that sits down, places random bets, signals ready, and rolls when it is the shooter. It
//! uses a node's API like any other player.

pub(crate) mod humans;

use std::pin::pin;
use std::time::{Duration, Instant};

use bitcraps_api::{Code, EventView, OperationRequest, TableView, TransactionState};
use bitcraps_host::sys::clock::unix_ms;
use bitcraps_protocol::craps::Bet;
use bitcraps_protocol::night::Tournament;
use bitcraps_protocol::rng::Rng;
use bitcraps_tokio::api_client::{Client, ClientError, Events};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use self::humans::Humans;
use super::environment::entropy;
use super::events::{QUIET_INTERVAL, non_table_event};
use super::game::tournament::line;
use super::measure::Shared;
use super::which_table::find;

/// The polling interval while there are no events, and the table is in play.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The maximum number of bets per roll.
const MAX_BETS: u64 = 3;
/// The bots' delay before rolling when a user is watching.
pub(super) const ROLL_DELAY: Duration = Duration::from_secs(2);

#[derive(Clone)]
pub(super) struct Bot {
    pub(super) client: Client,
    pub(super) table: u32,
    pub(super) rng: Rng,
    pub(super) humans: Humans,
    pub(super) roll_delay: Duration,
    /// The round after which it stops playing, even if nobody has told it to stop yet.
    pub(super) last_round: Option<u64>,
    pub(super) measurements: Shared,
}

/// A bot's progress in the current round.
struct Turn {
    own: String,
    /// The round for which it has bet.
    bet_for: Option<u64>,
    /// Whether it waits for a transaction, which ends a pause or brings a human.
    is_idle: bool,
}

impl Bot {
    /// Plays until `stop` is set or the node fails.
    pub(super) async fn play(mut self, mut stop: watch::Receiver<bool>) -> Result<(), ClientError> {
        self.client = self.client.with_retries(u32::MAX);
        let play = async {
            let mut events = self.client.events().await?;
            let own = self.client.status().await?.peer;
            let mut turn = Turn { own, bet_for: None, is_idle: false };
            loop {
                self.act(&mut turn).await?;
                let limit = if turn.is_idle { QUIET_INTERVAL } else { POLL_INTERVAL };
                wait_for_change(&mut events, limit).await?;
            }
        };
        tokio::select! {
            ended = play => ended,
            _ = stop.wait_for(|stopping| *stopping) => Ok(()),
        }
    }

    async fn act(&mut self, turn: &mut Turn) -> Result<(), ClientError> {
        let table = self.table;
        // A player's node may still be catching up.
        let playable = self.playable_table().await?;
        turn.is_idle = playable.is_none();
        let Some((view, is_last_hand)) = playable else { return Ok(()) };
        let is_seated = view.seats.iter().any(|seat| seat.player == turn.own && !seat.leaving);
        if view.rolling || self.last_round.is_some_and(|last| view.round > last) {
            return Ok(());
        }
        if !is_seated {
            self.attempt(OperationRequest::Sit { table }).await?;
            return Ok(());
        }
        let round = view.round;
        // This also notes who is the shooter now.
        if self.humans.want_the_dice(&view) && view.shooter.as_ref() == Some(&turn.own) {
            self.attempt(OperationRequest::PassDice { table, round }).await?;
            return Ok(());
        }
        // The table closes only after the last hand has been played.
        if self.humans.are_expected(&view) && !is_last_hand {
            turn.is_idle = true;
            return Ok(());
        }
        if turn.bet_for != Some(round) {
            let operations = match self.humans.tournament() {
                None => choose(&mut self.rng, &view, &turn.own),
                Some(it) if it.is_over() || it.next_roll != Some(round) => return Ok(()),
                Some(it) => {
                    let bet = self.bet_in_tournament(&view, &turn.own, &it).await?;
                    // A bot that is broke tries again once the host has paid its stake.
                    if let Some(bet) = bet
                        && !self.attempt(bet).await?
                        && view.point.is_none()
                    {
                        return Ok(());
                    }
                    Vec::new()
                }
            };
            turn.bet_for = Some(round);
            for operation in operations {
                let started = Instant::now();
                let is_bet = matches!(operation, OperationRequest::Bet { .. });
                if self.attempt(operation).await? && is_bet {
                    let mut measurements = self.measurements.lock();
                    measurements.bets += 1;
                    measurements.bet_to_final.add(started.elapsed());
                }
            }
            self.attempt(OperationRequest::Ready { table, round }).await?;
        }
        if view.shooter.as_ref() == Some(&turn.own) {
            self.shoot(turn, round).await?;
        }
        Ok(())
    }

    /// Returns the bot's bet for this roll of a tournament, within the table's limits.
    async fn bet_in_tournament(
        &mut self,
        view: &TableView,
        own: &str,
        tournament: &Tournament,
    ) -> Result<Option<OperationRequest>, ClientError> {
        let Some((bet, mut amount)) = choose_in_tournament(&mut self.rng, view, own, tournament)
        else {
            return Ok(None);
        };
        if bet == Bet::PassOdds {
            let choices = match self.client.seat(view.id, None).await {
                Ok(seat) => seat.choices,
                // The table has closed, or the node is busy. Odds are optional.
                Err(ClientError::Refused(_)) => return Ok(None),
                Err(error) => return Err(error),
            };
            let Some(choice) = choices.iter().find(|choice| choice.bet == bet) else {
                return Ok(None);
            };
            amount = amount.min(choice.maximum.0);
            amount -= amount % choice.unit.0.max(1);
            if amount < choice.minimum.0 {
                return Ok(None);
            }
        }
        let (table, round, bet) = (view.id, view.round, bet.to_string());
        Ok(Some(OperationRequest::Bet { table, round, bet, amount }))
    }

    /// Returns the table and whether this is its last hand, or `None` while it takes no bets. It
    /// omits the seats of players who are away, so a bot that is away sits down again, and none
    /// waits for an absent human.
    async fn playable_table(&self) -> Result<Option<(TableView, bool)>, ClientError> {
        let Some(mut view) = find(&self.client, self.table).await? else { return Ok(None) };
        let hosting = view.hosting.clone().unwrap_or_default();
        view.seats.retain(|seat| !hosting.away.contains(&seat.player));
        Ok((!hosting.paused && !hosting.closing).then_some((view, hosting.last_hand)))
    }

    /// Rolls the dice once all other players are ready.
    async fn shoot(&self, turn: &Turn, round: u64) -> Result<(), ClientError> {
        let Some((view, _)) = self.playable_table().await? else { return Ok(()) };
        let waits =
            view.seats.iter().any(|seat| seat.player != turn.own && !seat.ready && !seat.leaving);
        // The table waits for players who are not ready only until the betting window ends, in
        // agreed time, which tracks the wall clock unless it is ahead.
        let now_ms = unix_ms().max(self.client.status().await?.time_ms);
        let is_open = view.window_ends_ms.is_some_and(|end| end > now_ms);
        let humans_betting = self.humans.are_betting(&view, now_ms);
        if view.round != round || view.rolling || (waits && is_open) || humans_betting {
            return Ok(());
        }
        sleep(self.roll_delay).await;
        let mut events = self.client.events().await?;
        let started = Instant::now();
        let mut roll = pin!(self.attempt(OperationRequest::Roll { table: self.table, round }));
        // The response arrives after settlement; the dice are known earlier.
        let dice = async {
            while let Some(event) = events.next().await? {
                if matches!(event, EventView::Rolled { table, .. } if table == self.table) {
                    return Ok(started.elapsed());
                }
            }
            Err(ClientError::Broken("the node has stopped".into()))
        };
        let taken = tokio::select! {
            taken = dice => taken?,
            refused = &mut roll => return refused.map(drop),
        };
        if roll.await? {
            self.measurements.lock().roll_to_dice.add(taken);
        }
        Ok(())
    }

    /// Executes an operation. Returns `false` if it was rejected, which is normal in play.
    async fn attempt(&self, operation: OperationRequest) -> Result<bool, ClientError> {
        match self.client.execute(operation, |_| {}).await {
            Ok(view) => {
                let is_final = matches!(view.state, TransactionState::Final { .. });
                if is_final && let Some(acknowledged) = &mut self.measurements.lock().acknowledged {
                    acknowledged.push(view.id);
                }
                Ok(is_final)
            }
            Err(ClientError::Refused(failure))
                if matches!(failure.code, Code::Refused | Code::Failed | Code::Busy) =>
            {
                tracing::debug!(%failure, "a bot's action was rejected");
                self.measurements.lock().refusals += 1;
                Ok(false)
            }
            Err(error) => Err(error),
        }
    }
}

/// Waits for an event that may change the table, or for the polling interval.
async fn wait_for_change(events: &mut Events, limit: Duration) -> Result<(), ClientError> {
    let something = async {
        loop {
            match events.next().await? {
                Some(EventView::Finalized { transactions: 0, .. }) => {}
                Some(
                    EventView::Finalized { .. }
                    | EventView::Settled { .. }
                    | EventView::Missed { .. },
                ) => return Ok(()),
                Some(
                    non_table_event!()
                    | EventView::Rolled { .. }
                    | EventView::Said { .. }
                    | EventView::Halted { .. },
                ) => {}
                None => return Err(ClientError::Broken("the node has stopped".into())),
            }
        }
    };
    timeout(limit, something).await.unwrap_or(Ok(()))
}

/// Chooses a random set of valid bets, starting with a line bet.
fn choose(rng: &mut Rng, view: &TableView, own: &str) -> Vec<OperationRequest> {
    let (table, round) = (view.id, view.round);
    let mine = view.bets.iter().filter(|bet| bet.player == own).map(|bet| bet.bet.as_str());
    let mine = mine.collect::<Vec<_>>();
    let has_line = mine.contains(&"pass") || mine.contains(&"dont_pass");
    let mut bets = Vec::new();
    if view.point.is_none() && !has_line {
        let line = if rng.below(4) == 0 { "dont_pass" } else { "pass" };
        bets.push((line.to_owned(), 10));
    }
    for _ in 0..rng.below(MAX_BETS) {
        bets.push(candidate(rng, view.point, &mine));
    }
    // A multiple of a stake is still a multiple of its unit.
    let min = view.rules.limits.line.min.0.max(1);
    let bets = bets.into_iter().map(|(bet, amount)| (bet, amount * min.div_ceil(amount)));
    let mut operations = bets
        .map(|(bet, amount)| OperationRequest::Bet { table, round, bet, amount })
        .collect::<Vec<_>>();
    if let Some(bet) = mine.iter().find(|bet| bet.starts_with("place:"))
        && rng.below(8) == 0
    {
        operations.push(OperationRequest::TakeDown {
            table,
            round,
            bet: (*bet).to_owned(),
            amount: None,
        });
    }
    operations
}

/// Bets the stake at a come-out, and later sometimes backs a pass bet with odds.
fn choose_in_tournament(
    rng: &mut Rng,
    view: &TableView,
    own: &str,
    tournament: &Tournament,
) -> Option<(Bet, u64)> {
    let (line, has_point) = (line(view, own), view.point.is_some());
    let is_daring = rng.below(3) == 0;
    let due = tournament.due(line, has_point);
    if due > 0 {
        let is_against = line < 0 || line == 0 && is_daring && !view.rules.crapless;
        return Some((if is_against { Bet::DontPass } else { Bet::Pass }, due));
    }
    let has_only_pass = line > 0 && view.bets.iter().filter(|bet| bet.player == own).count() == 1;
    let stake = tournament.stake();
    let has_room = tournament.position(&own.parse().ok()?, has_point).limit / 3 >= stake;
    (has_point && has_only_pass && is_daring && has_room).then(|| (Bet::PassOdds, 2 * stake))
}

/// Chooses one bet, with a stake that is a multiple of its unit.
fn candidate(rng: &mut Rng, point: Option<u8>, mine: &[&str]) -> (String, u64) {
    const ANY_TIME: [(&str, u64); 18] = [
        ("field", 5),
        ("any7", 1),
        ("any_craps", 1),
        ("two", 1),
        ("three", 1),
        ("yo", 1),
        ("boxcars", 1),
        ("hard:4", 2),
        ("hard:6", 2),
        ("hard:8", 2),
        ("hard:10", 2),
        ("place:4", 10),
        ("place:5", 10),
        ("place:6", 12),
        ("place:8", 12),
        ("place:9", 10),
        ("place:10", 10),
        ("field", 10),
    ];
    let flats = mine.iter().filter(|bet| {
        let is_line = point.is_some() && (**bet == "pass" || **bet == "dont_pass");
        is_line || bet.starts_with("come:") || bet.starts_with("dont_come:")
    });
    // Odds are the best bet on the table; 30 is a multiple of every odds unit.
    let odds = flats.map(|flat| (format!("odds:{flat}"), 30)).collect::<Vec<_>>();
    match rng.below(4) {
        0 if !odds.is_empty() => {
            let index = rng.below(odds.len() as u64) as usize;
            odds.into_iter().nth(index).expect("an index below the length")
        }
        1 if point.is_some() => {
            let come = if rng.below(3) == 0 { "dont_come" } else { "come" };
            (come.to_owned(), 10)
        }
        _ => {
            let (bet, amount) = ANY_TIME[rng.below(ANY_TIME.len() as u64) as usize];
            (bet.to_owned(), amount)
        }
    }
}

/// Plays as a bot at a table with human players. Returns only if the node fails.
pub(crate) async fn play_as_bot(client: Client, table: u32, humans: Humans) -> anyhow::Result<()> {
    let bot = Bot {
        client,
        table,
        rng: entropy()?,
        humans,
        roll_delay: ROLL_DELAY,
        last_round: None,
        measurements: Shared::default(),
    };
    let (_running, stop) = watch::channel(false);
    Ok(bot.play(stop).await?)
}

pub(crate) fn bot_name(number: usize) -> String {
    format!("bot-{number}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bots_choose_valid_bet_names() {
        let mut rng = Rng::new([5; 32]);
        let mine = ["pass", "come:6", "dont_come:10", "dont_pass", "field"];
        for round in 0..1000 {
            let point = if round % 2 == 0 { Some(6) } else { None };
            let (bet, _) = candidate(&mut rng, point, &mine);
            assert!(bet.parse::<Bet>().is_ok(), "{bet}");
        }
    }
}
