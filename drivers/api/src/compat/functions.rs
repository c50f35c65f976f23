//! The functions and methods that return a [`Failure`].

use alloc::string::String;
use alloc::vec::Vec;

use bitcraps_protocol::chain::{Genesis, Operation, State, TableId};
use bitcraps_protocol::chat::{Room, Words};
use bitcraps_protocol::craps::{Player, Round, Table};
use bitcraps_protocol::event::Command;
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::node::Node;
use bitcraps_protocol::receipt::{BuildReceiptError, Material, Thrown};
use bitcraps_protocol::time::BlockTime;

use super::Failure;
use crate::names::Directory;
use crate::seat::Sight;
use crate::{
    AccountView, Applications, ChangeRequest, ChatRequest, GameSummary, GameView, Goal,
    OperationRequest, ReceiptView, RequestError, RotationRequest, TableView,
};

/// The predecessor of `parse_peer`.
#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `parse_peer`")]
pub fn peer(id: &str) -> Result<PeerId, Failure> {
    Ok(crate::parse_peer(id)?)
}

/// The predecessor of `find_account`.
#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `find_account`")]
pub fn account(state: &State, id: &str) -> Result<AccountView, Failure> {
    Ok(crate::find_account(state, id)?)
}

/// The predecessor of `find_table`.
#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `find_table`")]
pub fn table(state: &State, id: TableId) -> Result<TableView, Failure> {
    Ok(crate::find_table(state, id)?)
}

/// The predecessor of `table_not_found`.
#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `table_not_found`")]
pub fn no_table(id: TableId) -> Failure {
    crate::table_not_found(id).into()
}

/// The predecessor of `list_games`.
#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `list_games`")]
pub fn games(state: &State, own: PeerId) -> Result<Vec<GameSummary>, Failure> {
    Ok(crate::list_games(state, own)?)
}

/// The predecessor of `find_game`.
#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `find_game`")]
pub fn game(state: &State, host: PeerId, now: BlockTime) -> Result<GameView, Failure> {
    Ok(crate::find_game(state, host, now)?)
}

/// The predecessor of `find_receipt_material`.
#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `find_receipt_material`")]
pub fn receipt_material(
    node: &Node,
    table: TableId,
    round: Round,
) -> Result<(Material, Genesis), Failure> {
    Ok(crate::find_receipt_material(node, table, round)?)
}

/// The predecessor of `build_receipt`.
#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `build_receipt`")]
pub fn receipt(
    material: (Material, Genesis),
    player: Option<PeerId>,
) -> Result<ReceiptView, Failure> {
    Ok(crate::build_receipt(material, player)?)
}

/// The predecessor of `RequestError::from`.
#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `RequestError::from`")]
pub fn no_receipt(none: BuildReceiptError) -> Failure {
    RequestError::from(none).into()
}

impl OperationRequest {
    /// The predecessor of `into_operation`.
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `into_operation`")]
    pub fn operation(self) -> Result<Operation, Failure> {
        Ok(self.into_operation()?)
    }

    /// The predecessor of `resolve_odds`.
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `resolve_odds`")]
    pub fn with_odds_named(self, table: &Table, player: Player) -> Result<Self, Failure> {
        Ok(self.resolve_odds(table, player)?)
    }
}

impl RotationRequest {
    /// The predecessor of `into_command`.
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `into_command`")]
    pub fn command(self) -> Result<Command, Failure> {
        Ok(self.into_command()?)
    }
}

impl ChangeRequest {
    /// The predecessor of `into_command`.
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `into_command`")]
    pub fn command(self, state: &State) -> Result<Command, Failure> {
        Ok(self.into_command(state)?)
    }
}

impl ChatRequest {
    /// The predecessor of `into_message`.
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `into_message`")]
    pub fn said(self) -> Result<(Room, Words), Failure> {
        Ok(self.into_message()?)
    }
}

impl Directory {
    /// The predecessor of `find`.
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `find`")]
    pub fn resolve(&self, who: &str) -> Result<PeerId, Failure> {
        Ok(self.find(who)?)
    }
}

impl Sight {
    /// The predecessor of `capture`.
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `capture`")]
    pub fn of(node: &Node, id: TableId, player: PeerId) -> Result<(Self, Option<Thrown>), Failure> {
        Ok(Self::capture(node, id, player)?)
    }
}

impl Applications<'_> {
    /// The predecessor of `check_eligible`.
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `check_eligible`")]
    pub fn may_apply(&self) -> Result<(), Failure> {
        Ok(self.check_eligible()?)
    }

    /// The predecessor of `plan_confirmation`.
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `plan_confirmation`")]
    pub fn confirm(&self, who: &[String]) -> Result<Goal, Failure> {
        Ok(self.plan_confirmation(who)?)
    }

    /// The predecessor of `plan_decline`.
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `plan_decline`")]
    pub fn decline(&self, who: &str) -> Result<Goal, Failure> {
        Ok(self.plan_decline(who)?)
    }

    /// The predecessor of `plan_removal`.
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `plan_removal`")]
    pub fn remove(&self, peer: PeerId) -> Result<Goal, Failure> {
        Ok(self.plan_removal(peer)?)
    }

    /// The predecessor of `plan_withdrawal`.
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `plan_withdrawal`")]
    pub fn withdrawal(&self, proposer: Option<&str>) -> Result<Operation, Failure> {
        Ok(self.plan_withdrawal(proposer)?)
    }
}
