//! The connection between the API and the program that runs a night, `bitcraps host`. That program
//! shows the night, and receives the host's commands.

use std::future::poll_fn;
use std::pin::Pin;
use std::task::Poll;

use bitcraps_api::names::BANK_PREFIX;
#[doc(hidden)]
use bitcraps_api::names::UNNAMED_HOST;
use bitcraps_api::{CauseCode, Code, RequestError};
use bitcraps_protocol::chain::Operation;
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::night::director::MAX_BOTS;
use bitcraps_protocol::night::host::{Command, Outcome, Shown, touches_night};
use bitcraps_protocol::wire::limits::NAME_BYTES;
use futures_channel::{mpsc, oneshot};
use serde::{Deserialize, Serialize};

use super::hub::Timeout;
use crate::sys::sync::{Mutex, StdArc, lock};

/// The path to which a [`NightRequest`] is posted.
pub const NIGHT_PATH: &str = "/v1/night";
/// The maximum number of requests that wait for the program.
const MAX_PENDING: usize = 8;

/// A request to the running `bitcraps host`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(tag = "type", rename_all = "snake_case", deny_unknown_fields)]
#[non_exhaustive]
pub enum NightRequest {
    /// Changes nothing. Any node accepts it.
    Show {},
    /// Sets the goal, and cancels a last hand that the previous goal has called.
    SetGoal {
        /// The number of rolls from the start of the night, up to 10,000; `None` for no goal.
        rolls: Option<u32>,
    },
    /// Sets the limit on re-buys.
    SetRebuys {
        /// The number of re-buys per player, up to 100; `None` for no limit.
        limit: Option<u32>,
    },
    /// Adds or removes bots.
    SetBots {
        /// The number of bots, up to 8.
        count: u8,
    },
    /// Starts the next night, once the table has closed.
    PlayAgain {},
    /// Ends the wait in the lobby: everybody is in. Repeating it changes nothing.
    Start {},
    /// Starts the next night on these terms, once the table has closed.
    Rematch {
        /// Whether it waits in the lobby, as every night of `host --lobby` does.
        #[serde(default)]
        lobby: bool,
        /// Whether the host tops up every member to the largest stack of the last night.
        #[serde(default)]
        equal_chips: bool,
    },
    /// Chooses whether the night is a tournament, before its first roll. Once the table has closed,
    /// it applies to the next night. A tournament's table has limits, so the choice can replace the
    /// night with a new one, at another table.
    SetTournament {
        /// The number of come-outs in each of the three rounds, usually 8 and at most 100; `None`
        /// for an ordinary night.
        come_outs: Option<u32>,
    },
    /// Passes the dice on from the shooter. In a tournament, a line bet first has its come-out roll.
    Skip {
        /// The shooter's key.
        player: PeerId,
    },
    /// Bans a player from the table. In a tournament, a line bet first has its come-out roll.
    Remove {
        /// The player's key.
        player: PeerId,
    },
}

/// The settings of the current night or, once its table has closed, of the next one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct NightSettings {
    /// The number of rolls; `None` without a goal.
    pub rolls: Option<u32>,
    /// The number of re-buys per player; `None` without a limit.
    pub rebuys: Option<u32>,
    /// The number of bots.
    pub bots: u8,
    /// The maximum number of bots; 0 unless `bitcraps host` runs this node.
    pub max_bots: u8,
    /// Whether the night waits for the host to say that everybody is in.
    #[serde(default)]
    pub in_lobby: bool,
    /// The number of come-outs in each round of a tournament; `None` for an ordinary night.
    pub tournament: Option<u32>,
    /// Whether that tournament has the fair terms, as all do that began under 0.9.0 or later.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_fair: bool,
    /// Whether the request takes effect only with the next roll, because the player's stake is up.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub waits_for_roll: bool,
}

/// The part of the API that the program shares.
#[derive(Default)]
#[doc(hidden)]
pub struct NightLink {
    state: Mutex<Option<StdArc<Shown>>>,
    commands: Mutex<Option<mpsc::Sender<PendingCommand>>>,
    announcements: Mutex<Option<mpsc::UnboundedSender<PendingCommand>>>,
}

/// A command whose sender waits for the result.
#[doc(hidden)]
pub struct PendingCommand {
    pub command: Command,
    pub reply: oneshot::Sender<Result<Outcome, RequestError>>,
}

impl NightRequest {
    const fn command(self) -> Option<Command> {
        Some(match self {
            Self::Show {} => return None,
            Self::SetGoal { rolls } => Command::SetGoal(rolls),
            Self::SetRebuys { limit } => Command::SetRebuys(limit),
            Self::SetBots { count } => Command::SetBots(count),
            Self::PlayAgain {} => Command::Again { lobby: false, equal_chips: false },
            Self::Start {} => Command::Start,
            Self::Rematch { lobby, equal_chips } => Command::Again { lobby, equal_chips },
            Self::SetTournament { come_outs } => Command::SetTournament(come_outs),
            Self::Skip { player } => Command::Skip(player),
            Self::Remove { player } => Command::Remove(player),
        })
    }
}

impl NightLink {
    /// Returns the stream of the host's commands, which may wait for their turn.
    pub fn commands(&self) -> mpsc::Receiver<PendingCommand> {
        let (sender, receiver) = mpsc::channel(MAX_PENDING);
        *lock(&self.commands) = Some(sender);
        receiver
    }

    /// Returns the stream of the operations that the host is about to submit. Each holds up its
    /// request until it is answered.
    pub fn announcements(&self) -> mpsc::UnboundedReceiver<PendingCommand> {
        let (sender, receiver) = mpsc::unbounded();
        *lock(&self.announcements) = Some(sender);
        receiver
    }

    /// Replaces the state that the API shows.
    pub fn show(&self, state: Shown) {
        *lock(&self.state) = Some(StdArc::new(state));
    }

    /// Whether the program has shown a night.
    pub fn is_shown(&self) -> bool {
        self.state().is_some()
    }

    pub(super) fn state(&self) -> Option<StdArc<Shown>> {
        lock(&self.state).clone()
    }

    pub(super) fn settings(&self) -> Option<NightSettings> {
        let Shown { view, settings, is_open, .. } = &*self.state()?;
        let tonight = view.plan.tournament.as_ref().filter(|_| *is_open);
        Some(NightSettings {
            rolls: settings.rolls,
            rebuys: settings.rebuys,
            bots: settings.bots,
            max_bots: MAX_BOTS,
            in_lobby: view.plan.lobby,
            tournament: settings.tournament,
            is_fair: tonight.map_or(settings.tournament.is_some(), |own| own.is_fair),
            waits_for_roll: false,
        })
    }

    /// Lets the program, if one runs, refuse an operation that touches its night.
    pub(super) async fn announce(&self, operation: &Operation) -> Result<(), RequestError> {
        let sender = lock(&self.announcements).clone().filter(|_| touches_night(operation));
        let Some(sender) = sender else { return Ok(()) };
        let (reply, result) = oneshot::channel();
        let command = Command::Operate(Box::new(operation.clone()));
        // A program that has stopped drops the reply.
        drop(sender.unbounded_send(PendingCommand { command, reply }));
        result.await.map_or(Ok(()), |result| result.map(drop))
    }

    /// Passes a request to the program, and returns the settings after it.
    pub(super) async fn request(
        &self,
        request: NightRequest,
        mut timeout: Timeout<'_>,
    ) -> Result<NightSettings, RequestError> {
        let mut outcome = Outcome::Done;
        if let Some(command) = request.command() {
            let mut result = self.send(command)?;
            let replied = poll_fn(|context| match Pin::new(&mut result).poll(context) {
                Poll::Ready(result) => Poll::Ready(result.unwrap_or(Err(RequestError::halted()))),
                Poll::Pending => timeout.as_mut().poll(context).map(|()| {
                    let message = "it is still waiting for the network; check `bitcraps status`";
                    Err(RequestError::new(Code::Failed, CauseCode::NOT_FINAL, message))
                }),
            });
            outcome = replied.await?;
        }
        let waits_for_roll = outcome == Outcome::AfterRoll;
        Ok(NightSettings { waits_for_roll, ..self.settings().unwrap_or_default() })
    }

    fn send(
        &self,
        command: Command,
    ) -> Result<oneshot::Receiver<Result<Outcome, RequestError>>, RequestError> {
        let mut commands = lock(&self.commands);
        let Some(commands) = commands.as_mut() else {
            let message = "only a running `bitcraps host` can do this: start it, or ask the host";
            return Err(RequestError::new(Code::Refused, CauseCode::NOT_HOSTING, message));
        };
        let (reply, result) = oneshot::channel();
        match commands.try_send(PendingCommand { command, reply }) {
            Ok(()) => Ok(result),
            Err(error) if error.is_full() => Err(RequestError::new(
                Code::Busy,
                CauseCode::TOO_MANY_REQUESTS,
                "earlier requests are still waiting: try again",
            )),
            Err(_) => Err(RequestError::halted()),
        }
    }
}

/// Returns the name of the bank's account while the host plays as `name` on the page.
#[doc(hidden)]
pub fn bank_name(name: &str) -> String {
    let mut name = format!("{BANK_PREFIX}{name}");
    while name.len() > NAME_BYTES {
        name.pop();
    }
    name
}

/// Returns the name that the host has chosen, given that of the bank's account.
pub(super) fn own_name(account: &str) -> Option<&str> {
    let name = account.strip_prefix(BANK_PREFIX).unwrap_or(account);
    (!name.is_empty() && name != UNNAMED_HOST).then_some(name)
}
