//! The inputs and steps of a [`NightHost`](super::NightHost).

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::time::Duration;

use super::Movement;
use crate::chain::{Operation, TableAction, TableId};
use crate::chat::Room;
use crate::collections::{SortedMap, SortedSet};
use crate::craps::Round;
use crate::identity::PeerId;
use crate::night::director::{ChoiceError, Director, Scene, Settings};
use crate::night::{Anchor, BACK, BREAK, Dossier, NightView, REMATCH, Record, Roll, Stage};
use crate::receipt::{BuildReceiptError, Material};

/// The options of one start of the host's program.
#[derive(Clone, Debug, Default)]
pub struct Setup {
    /// The state of the last [`Step::Store`].
    pub stored: Director,
    /// The choices for the night. In a night that continues, only changed ones count.
    pub options: Settings,
    /// Whether every night waits in a lobby.
    pub has_lobby: bool,
    /// Whether players get no breaks.
    pub breaks_off: bool,
    /// Whether the host has chosen if the link needs approval, so that a tournament leaves it so.
    pub has_chosen_approval: bool,
}

/// The host's node at one moment. The driver must read it after the event that it reports.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Sight {
    /// The game on the chain.
    pub scene: Scene,
    /// The node's records of tonight.
    pub records: Option<Dossier>,
    /// The node's peers.
    pub links: SortedMap<PeerId, Link>,
    /// Whether a transaction of the host may still take effect.
    pub has_pending: bool,
}

/// A peer's connection to the host.
#[derive(Clone, Copy, Debug, Default)]
pub struct Link {
    /// Whether it is a page's.
    pub is_page: bool,
    /// The age of its heartbeat, if it sends any.
    pub heartbeat_age: Option<Duration>,
}

/// An event for the host's machine.
#[derive(Clone, Debug)]
pub enum Input {
    /// The deadline has come, or a block has.
    Tick,
    /// The game, its table or a link has changed.
    Changed,
    /// A player has asked for something in the chat.
    Request(Request),
    /// A command of the host, with a number for its [`Step::Reply`].
    Command(u64, Command),
    /// The result of [`Step::Store`]: the number of the oldest results that went to another file, or
    /// `None` if it has failed.
    Stored(Option<usize>),
    /// The response to [`Step::FetchRoll`].
    Roll(Fetched),
    /// The response to [`Step::ReadLedgers`], with the players whose history is available.
    Ledgers(SortedMap<PeerId, Vec<Movement>>),
    /// The end of a [`Step::Submit`], [`Step::RenewLink`] or [`Step::BeginNight`].
    Finished(Finished),
}

/// A player's request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Request {
    /// For a break at this table.
    Break(PeerId, TableId),
    /// For the end of a break or a rest at this table.
    Back(PeerId, TableId),
    /// For another tournament.
    Rematch(PeerId),
}

/// A command of the host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Command {
    /// Sets the number of rolls, or drops the goal.
    SetGoal(Option<u32>),
    /// Sets the limit on re-buys, or drops it.
    SetRebuys(Option<u32>),
    /// Sets the number of bots.
    SetBots(u8),
    /// Chooses a tournament with this many come-outs per round, or an ordinary night. If that needs
    /// another table, the next night begins.
    SetTournament(Option<u32>),
    /// Ends the lobby.
    Start,
    /// Begins the next night.
    Again {
        /// Whether it waits in a lobby.
        lobby: bool,
        /// Whether everybody is topped up to the largest stack.
        equal_chips: bool,
    },
    /// Passes the dice on from this shooter.
    Skip(PeerId),
    /// Bans this player from the table.
    Remove(PeerId),
    /// Announces an operation of the host's account that [touches the night](touches_night), such as
    /// a pause, a re-buy or `forget`. The sender submits it unless the reply is a refusal.
    Operate(Box<Operation>),
    /// Tells the guests that the program stops. The machine takes no further step.
    Stop,
}

/// The way in which a [`Command`] has succeeded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// It has taken effect.
    Done,
    /// It takes effect with the next roll, because the player's stake is up.
    AfterRoll,
}

/// A full node's response to a request for a roll.
#[derive(Clone, Debug)]
pub enum Fetched {
    /// The roll, with its anchor if it can be a night's first.
    Found(Box<Roll>, Option<Anchor>),
    /// The node's blocks have no such roll.
    Missing,
    /// The node cannot tell yet.
    Busy,
}

/// The end of a step that takes time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Finished {
    /// It has taken effect.
    Done,
    /// It was refused.
    Refused,
    /// It may still take effect.
    Unknown,
}

/// A task for the driver, which executes them in order.
#[derive(Clone, Debug)]
pub enum Step {
    /// Store this state before the next step, and answer with [`Input::Stored`].
    Store(Box<Director>),
    /// Have the node sign this record.
    Publish(Box<Record>),
    /// Show the night like this, from now on.
    Show(Box<Shown>),
    /// Tell the host.
    Tell(News),
    /// The result of the command with this number.
    Reply(u64, Result<Outcome, ChoiceError>),
    /// Answer with [`Input::Roll`].
    FetchRoll(TableId, Round),
    /// Read these players' chips since this block time, and answer with [`Input::Ledgers`]. Other
    /// inputs may go first.
    ReadLedgers(u64, Vec<PeerId>),
    /// Submit these operations without waiting between them, and answer with [`Input::Finished`].
    Submit(Vec<Operation>),
    /// Renew the game's link, with or without approval, and answer with [`Input::Finished`].
    RenewLink {
        /// Whether new players need the host's approval.
        needs_approval: bool,
    },
    /// Open a table with the house's rules, begin this night at it, and answer with
    /// [`Input::Finished`].
    BeginNight(NextNight),
}

/// The night after the latest step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Shown {
    /// The plan and the results.
    pub view: NightView,
    /// The choices for this night or, once its table has closed, for the next.
    pub settings: Settings,
    /// Whether the table is open.
    pub is_open: bool,
    /// The table.
    pub table: TableId,
    /// The usual number of chips in a re-buy.
    pub buy_in: u64,
}

/// The terms on which the next night begins.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NextNight {
    /// Whether its table is paused before it begins.
    pub has_lobby: bool,
    /// Whether it needs a table of its own, with [`fair_rules`](crate::night::fair_rules).
    pub is_tournament: bool,
    /// The players who stay removed.
    pub removed: SortedSet<PeerId>,
    /// The players who stay muted.
    pub muted: SortedSet<PeerId>,
}

/// Something that the host should know.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum News {
    /// A tournament is chosen, and the stored state lacks this night although it has had bets.
    StateLost,
    /// The tournament continues from the record that a guest has kept.
    Recovered,
    /// The night has entered its lobby, or has left it.
    Lobby(bool),
    /// The night has left a lobby in which nobody was seated.
    EmptyStart,
    /// The tournament goes on although over half of its players are offline.
    MostOffline,
    /// The scores cannot go on, because the node lacks the block of this roll.
    LacksRoll(u64),
    /// The host's account has not paid a player's equal chips.
    TopUpRefused,
    /// The seat of this player is being freed.
    FreeingSeat(PeerId),
    /// The betting time restarts for a player's first stake.
    RestartingBetting,
}

/// Whether the host's account must [announce](Command::Operate) an operation.
pub const fn touches_night(operation: &Operation) -> bool {
    use crate::chain::game::GameOperation::{Forget, Grant};
    matches!(
        operation,
        Operation::Manage { .. }
            | Operation::CloseTable { .. }
            | Operation::Game(Forget { .. } | Grant { .. })
    )
}

impl Sight {
    /// Judges an operation of the host's account by the signed record, while no machine runs.
    pub fn review(&self, operation: &Operation) -> Result<(), ChoiceError> {
        let Operation::Manage { table, action: TableAction::Remove { player } } = operation else {
            return Ok(());
        };
        let record = self.records.as_ref().map(Dossier::latest);
        let competes = record.is_some_and(|own| {
            own.table == *table
                && own.stage == Stage::Running
                && !own.as_signed().is_excluded(player)
        });
        let has_stake = self.scene.table.as_ref().is_some_and(|table| table.holds_stake(player));
        if competes && has_stake && self.scene.members.get(player).is_some_and(|own| own.is_player)
        {
            Err(ChoiceError::StakeIsUp)
        } else {
            Ok(())
        }
    }
}

impl Request {
    /// Reads a chat message.
    pub fn of(room: Room, from: PeerId, text: &str) -> Option<Self> {
        let is = |request: &str| text.trim().eq_ignore_ascii_case(request);
        match room {
            Room::Table(table) if is(BREAK) => Some(Self::Break(from, table)),
            Room::Table(table) if is(BACK) => Some(Self::Back(from, table)),
            Room::Peer(_) if is(REMATCH) => Some(Self::Rematch(from)),
            Room::Table(_) | Room::Peer(_) => None,
        }
    }
}

impl Fetched {
    /// Reads a roll from a full node's own blocks.
    pub fn of(material: Result<Material, BuildReceiptError>) -> Self {
        let found = material.and_then(|material| Ok((material.anchor(), material.receipt(None)?)));
        match found.map(|(anchor, receipt)| (Roll::of(&receipt), anchor)) {
            Ok((Some(roll), anchor)) => Self::Found(Box::new(roll), anchor),
            Err(BuildReceiptError::Unknown) => Self::Missing,
            Ok((None, _)) | Err(_) => Self::Busy,
        }
    }
}
