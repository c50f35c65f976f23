//! Programs that may ask a node for some things only: what each request needs, and who has it.

use std::path::PathBuf;

use super::purse::Purse;
use super::{Code, Failure, OperationRequest, Route};
use crate::config::Rights;
use crate::sys::sync::StdArc;

/// A program with some rights at a node.
pub struct Guest {
    name: String,
    rights: Rights,
    purse: Option<StdArc<Purse>>,
}

/// What a request needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Need {
    Read,
    Chat,
    Play,
    /// Only the node's owner may ask for it.
    Owner,
}

impl Guest {
    /// The program with this name and these rights. What it has lost is kept in `record`.
    pub fn new(name: &str, rights: Rights, record: PathBuf) -> Self {
        let purse = rights.play.map(|budget| StdArc::new(Purse::open(budget, record)));
        Self { name: name.into(), rights, purse }
    }

    pub(super) fn name(&self) -> &str {
        &self.name
    }

    /// Whether it hears what people say.
    pub(super) fn hears_chat(&self) -> bool {
        self.rights.chat
    }

    /// What is left of its budget, as far as that is known.
    pub fn left(&self) -> Option<u64> {
        self.purse.as_ref().map(|purse| purse.left())
    }

    /// Its budget.
    pub(super) fn purse(&self) -> Option<&StdArc<Purse>> {
        self.purse.as_ref()
    }

    /// Refuses a request that it has no right to.
    pub(super) fn admit(&self, route: &Route) -> Result<(), Failure> {
        let (has, right) = match need(route) {
            Need::Read => (self.rights.read, "read"),
            Need::Chat => (self.rights.chat, "chat"),
            Need::Play => (self.rights.play.is_some(), "play"),
            Need::Owner => {
                let message = format!("the plugin {:?} may not do this: only you may", self.name);
                return Err(Failure::new(Code::Forbidden, message));
            }
        };
        if has {
            return Ok(());
        }
        let message = format!(
            "the plugin {:?} lacks the right {right:?}: add it to its rights in bitcraps.toml",
            self.name
        );
        Err(Failure::new(Code::Forbidden, message))
    }

    /// Refuses an operation that does anything but play.
    pub(super) fn admit_operation(&self, operation: &OperationRequest) -> Result<(), Failure> {
        match operation {
            OperationRequest::Sit { .. }
            | OperationRequest::Stand { .. }
            | OperationRequest::Bet { .. }
            | OperationRequest::TakeDown { .. }
            | OperationRequest::SetWorking { .. }
            | OperationRequest::Ready { .. }
            | OperationRequest::PassDice { .. }
            | OperationRequest::Roll { .. } => Ok(()),
            OperationRequest::Transfer { .. }
            | OperationRequest::OpenTable { .. }
            | OperationRequest::CloseTable { .. }
            | OperationRequest::Fund { .. }
            | OperationRequest::Draw { .. }
            | OperationRequest::SetName { .. } => {
                let message = format!("the plugin {:?} may play, and nothing else", self.name);
                Err(Failure::new(Code::Forbidden, message))
            }
        }
    }
}

fn need(route: &Route) -> Need {
    match route {
        Route::Status
        | Route::Metrics
        | Route::Health(_)
        | Route::Supply
        | Route::Account(_)
        | Route::Tables
        | Route::Table(_)
        | Route::Odds(_)
        | Route::Seat(..)
        | Route::Hands(_)
        | Route::Receipt(..)
        | Route::History(_)
        | Route::Header
        | Route::Blocks(_)
        | Route::Transaction { .. }
        | Route::Changes
        | Route::Events
        | Route::Follow(_)
        | Route::Life => Need::Read,
        Route::Say | Route::Lines(_) => Need::Chat,
        Route::Submit => Need::Play,
        Route::Cancel | Route::Invite | Route::Rotate | Route::Change | Route::Snapshot => {
            Need::Owner
        }
    }
}
