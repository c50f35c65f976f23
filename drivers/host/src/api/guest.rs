//! Authorization of plugins: the rights that a plugin has.

use std::path::PathBuf;

use bitcraps_api::{CauseCode, Code, OperationRequest, RequestError};

use super::purse::Purse;
use super::request::Permission;
use crate::config::Rights;
use crate::sys::sync::StdArc;

/// A plugin with restricted rights.
pub struct Guest {
    name: String,
    rights: Rights,
    purse: Option<StdArc<Purse>>,
}

impl Guest {
    /// Creates a plugin with these rights. Its budget usage is stored in the file `record`.
    pub fn new(name: &str, rights: Rights, record: PathBuf) -> Self {
        let purse = rights.play.map(|budget| StdArc::new(Purse::open(budget, record)));
        Self { name: name.into(), rights, purse }
    }

    pub(super) fn name(&self) -> &str {
        &self.name
    }

    pub(super) fn hears_chat(&self) -> bool {
        self.rights.chat
    }

    /// Returns the remaining budget as of the last bet or status request, if the plugin may play.
    pub fn left(&self) -> Option<u64> {
        self.purse.as_ref().map(|purse| purse.left())
    }

    /// Returns the plugin's budget.
    pub(super) fn purse(&self) -> Option<&StdArc<Purse>> {
        self.purse.as_ref()
    }

    /// Refuses a request for which the plugin lacks the right.
    pub(super) fn admit(&self, permission: Permission) -> Result<(), RequestError> {
        let (has, right) = match permission {
            Permission::Anybody => return Ok(()),
            Permission::Read => (self.rights.read, "read"),
            Permission::Chat => (self.rights.chat, "chat"),
            Permission::Play => (self.rights.play.is_some(), "play"),
            Permission::Owner | Permission::Page => {
                let message = format!("the plugin {:?} may not do this: only you may", self.name);
                return Err(RequestError::new(Code::Forbidden, CauseCode::MISSING_RIGHT, message));
            }
        };
        if has {
            return Ok(());
        }
        let message = format!(
            "the plugin {:?} lacks the right {right:?}: add it to its rights in bitcraps.toml",
            self.name
        );
        Err(RequestError::new(Code::Forbidden, CauseCode::MISSING_RIGHT, message))
    }

    /// Refuses any operation other than playing at a table.
    pub(super) fn admit_operation(&self, operation: &OperationRequest) -> Result<(), RequestError> {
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
            | OperationRequest::SetName { .. }
            | OperationRequest::Remove { .. }
            | OperationRequest::Readmit { .. }
            | OperationRequest::Mute { .. }
            | OperationRequest::Unmute { .. }
            | OperationRequest::Pause { .. }
            | OperationRequest::Resume { .. }
            | OperationRequest::LastHand { .. }
            | OperationRequest::CancelLastHand { .. }
            | OperationRequest::StartNight { .. }
            | OperationRequest::Revoke {}
            | OperationRequest::Admit { .. }
            | OperationRequest::RequestRebuy { .. }
            | OperationRequest::WithdrawRebuy { .. }
            | OperationRequest::Grant { .. }
            | OperationRequest::Decline { .. }
            | OperationRequest::Forget { .. } => {
                let message = format!("the plugin {:?} may play, and nothing else", self.name);
                Err(RequestError::new(Code::Forbidden, CauseCode::MISSING_RIGHT, message))
            }
        }
    }
}
