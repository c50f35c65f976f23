//! Players who apply to become validators, and the transactions that admit or remove them.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use bitcraps_protocol::chain::game::GameOperation;
use bitcraps_protocol::chain::game::GameRejection;
use bitcraps_protocol::chain::{
    Change, JOINING, Operation, PROPOSAL_MS, Proposal, Reconfiguration, State, ValidatorCard, rules,
};
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::node::Node;
use bitcraps_protocol::time::BlockTime;
use bitcraps_protocol::wire::List;
use serde::{Deserialize, Serialize};

use super::{Names, list};
use crate::{Cause, CauseCode, Code, RequestError};

/// A player who has applied to become a validator.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct ApplicantView {
    /// The public key.
    pub peer: String,
    /// The display name, followed by a key prefix.
    pub called: String,
    /// The time at which the application expires, in Unix milliseconds.
    pub expires_ms: u64,
}

/// The progress of this node's own application.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct ApplicationView {
    /// The stage.
    pub stage: ApplicationStage,
    /// A human-readable description, with the next step.
    pub state: String,
}

/// A stage of an application.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum ApplicationStage {
    /// The application is not on the chain yet.
    Waiting,
    /// The application awaits approvals.
    Applied,
    /// The next validators, including this node, are generating their dice key.
    Preparing,
    /// The node has become a validator.
    Validating,
    /// The application was withdrawn or declined, or has expired.
    Ended,
}

/// The outcome that a request asks for, which may take several transactions.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Goal {
    /// This node's card is among the applications.
    Apply(Box<ValidatorCard>),
    /// This node has approved a change that adds exactly these validators.
    Confirm(Vec<ValidatorCard>),
    /// This player has no application, and this node approves no change that adds it.
    Remove(PeerId),
}

/// One node's view of the applications and proposals in the finalized state.
pub struct Applications<'a> {
    state: &'a State,
    own: PeerId,
    time: BlockTime,
}

impl ApplicationView {
    /// Creates a view of an application at `stage`.
    pub fn new(stage: ApplicationStage, state: impl Into<String>) -> Self {
        Self { stage, state: state.into() }
    }

    /// Returns whether the application has no outcome yet.
    pub const fn is_open(&self) -> bool {
        !matches!(self.stage, ApplicationStage::Validating | ApplicationStage::Ended)
    }
}

impl<'a> Applications<'a> {
    /// Reads the finalized state of `node`.
    pub fn of(node: &'a Node) -> Self {
        Self { state: node.state(), own: node.address().peer, time: node.header().time }
    }

    /// Returns the cards of the applicants, oldest first.
    pub fn cards(&self) -> impl Iterator<Item = ValidatorCard> {
        self.state.applicants().into_iter().flat_map(|it| it.current(self.time)).map(|it| it.card)
    }

    /// Returns whether `peer` has applied.
    pub fn has(&self, peer: &PeerId) -> bool {
        self.cards().any(|card| card.address.peer == *peer)
    }

    /// Returns whether the change that is being prepared makes `peer` a validator.
    pub fn is_joining(&self, peer: &PeerId) -> bool {
        let preparing = self
            .state
            .reconfiguration()
            .and_then(|reconfiguration| reconfiguration.preparing.as_ref());
        preparing.is_some_and(|it| includes(&it.cards, peer))
    }

    /// Checks that this node can apply.
    pub fn check_eligible(&self) -> Result<(), RequestError> {
        // Checked first: a new node has the genesis rules until it has caught up with its chips.
        if self.state.account(&self.own).is_none_or(|account| account.balance.0 == 0) {
            return Err(refused(
                &GameRejection::NoChips,
                "an applicant needs at least one chip: ask a player to send one",
            ));
        }
        if self.reconfiguration()?.has(&self.own) {
            return Err(refused(
                &GameRejection::AlreadyValidator,
                "this node is already a validator",
            ));
        }
        Ok(())
    }

    /// Returns the goal of confirming the applicants `who`. There is no way to confirm all of them,
    /// because anybody could apply at the last moment.
    pub fn plan_confirmation(&self, who: &[String]) -> Result<Goal, RequestError> {
        if who.is_empty() {
            return Err(RequestError::invalid("name at least one applicant"));
        }
        if self.own_reconfiguration()?.preparing.is_some() {
            let message = "another change is being prepared: confirm once it has taken effect. If a new \
                           validator's node is offline, cancel it with \"bitcraps network change\"";
            return Err(RequestError::new(Code::Busy, CauseCode::ALREADY_PREPARING, message));
        }
        let mut peers = SortedSet::new();
        for who in who {
            peers.insert(self.find(who)?);
        }
        let cards = |peers: &SortedSet<PeerId>| -> Vec<ValidatorCard> {
            let mut cards: Vec<_> =
                self.cards().filter(|card| peers.contains(&card.address.peer)).collect();
            // Simultaneous proposals must have the same hash.
            cards.sort_by_key(|card| card.address.peer);
            cards
        };
        let is_proposed = self.matching(&cards(&peers)).next().is_some();
        let own = self.open().find(|(by, it)| *by == self.own && it.approvals.contains(by));
        if let Some((_, own)) = own.filter(|_| !is_proposed) {
            if !only_adds(&own.change) {
                return Err(refused(
                    CauseCode::PROPOSAL_EXISTS,
                    "confirming would replace your proposal of another change; withdraw it first: \
                     bitcraps network withdraw",
                ));
            }
            // The new proposal replaces this one. Applicants who have not responded are dropped,
            // so that one who is offline does not block the others.
            peers.extend(own.approvals.iter().filter(|peer| includes(&own.change.join, peer)));
        }
        Ok(Goal::Confirm(cards(&peers)))
    }

    /// Returns the goal of declining the applicant `who`.
    pub fn plan_decline(&self, who: &str) -> Result<Goal, RequestError> {
        self.own_reconfiguration()?;
        // An applicant who has removed its application can still approve a proposal that adds it.
        let approved = self.open().filter(|(_, it)| it.approvals.contains(&self.own));
        let joiners = approved.flat_map(|(_, it)| it.change.join.iter().map(|it| it.address.peer));
        let mut peers: Vec<PeerId> = joiners.filter(|peer| !self.has(peer)).collect();
        peers.sort();
        peers.dedup();
        let joiner = Names::of(self.state).find_exactly(who, &peers).ok();
        self.plan_removal(
            joiner.filter(|it| peers.contains(it)).map_or_else(|| self.find(who), Ok)?,
        )
    }

    /// Returns the goal of removing the application of `peer`.
    pub fn plan_removal(&self, peer: PeerId) -> Result<Goal, RequestError> {
        if self.state.reconfiguration().is_some_and(|it| it.has(&peer)) || self.is_joining(&peer) {
            let message = format!(
                "too late: the change has been approved. Until it takes effect, the validators can \
                 cancel it with \"bitcraps network change\"; afterwards, add \"--remove {}\"",
                peer.short()
            );
            return Err(refused(CauseCode::ALREADY_APPROVED, &message));
        }
        Ok(Goal::Remove(peer))
    }

    /// Returns the next transaction towards `goal`, or `None` if this node has done its part.
    pub fn next(&self, goal: &Goal) -> Option<Operation> {
        let reconfiguration = self.state.reconfiguration()?;
        match goal {
            Goal::Apply(card) => (!self.has(&self.own) && !reconfiguration.has(&self.own))
                .then(|| Operation::Game(GameOperation::Apply { card: card.clone() })),
            Goal::Confirm(cards) => {
                if reconfiguration.preparing.is_some()
                    || cards.iter().any(|it| reconfiguration.has(&it.address.peer))
                {
                    return None;
                }
                // Validators who confirm at the same time each propose, then approve each other's.
                if self.matching(cards).next().is_some() {
                    return self.approval(self.matching(cards));
                }
                let join = List::<_, JOINING>::new(cards.clone()).ok()?;
                let change = Change { leave: List::new(Vec::new()).ok()?, join, rules: None };
                Some(Operation::Propose { change: Box::new(change) })
            }
            Goal::Remove(applicant) => {
                let approved = self.open().find(|(_, it)| {
                    includes(&it.change.join, applicant) && it.approvals.contains(&self.own)
                });
                if let Some((proposer, it)) = approved {
                    return Some(Operation::WithdrawApproval {
                        proposer,
                        change: it.change.hash(),
                    });
                }
                let removal = GameOperation::RemoveApplicant { applicant: *applicant };
                self.has(applicant).then_some(Operation::Game(removal))
            }
        }
    }

    /// Returns this applicant's approval of a change that adds it, removes nobody and keeps the
    /// rules. Any other change needs the operator's approval.
    pub fn consent(&self) -> Option<Operation> {
        self.approval(self.adding_self().filter(|(_, it)| only_adds(&it.change)))
    }

    /// Describes what this node's application is waiting for.
    pub fn progress(&self) -> String {
        let Some(reconfiguration) = self.state.reconfiguration() else { return String::new() };
        let names = Names::of(self.state);
        let best = self.adding_self().min_by_key(|(_, it)| reconfiguration.lacks(it, None).0);
        let all = reconfiguration.cards.len();
        let (missing, command) = match best {
            None => {
                let quorum = usize::from(bitcraps_protocol::beacon::threshold(all));
                (quorum, format!("confirm {}", self.own.short()))
            }
            Some((by, it)) if !only_adds(&it.change) && !it.approvals.contains(&self.own) => {
                return format!(
                    "{} proposes to add you as part of a larger change; see `bitcraps network \
                     changes`, and agree with: bitcraps network approve {}",
                    names.called(&by),
                    by.short()
                );
            }
            Some((by, it)) => match reconfiguration.lacks(it, None) {
                (0, silent) => {
                    let silent: Vec<_> = silent.iter().map(|peer| names.called(peer)).collect();
                    let silent = list(&silent);
                    return format!(
                        "the validators have confirmed; waiting for the node of {silent}"
                    );
                }
                (missing, _) if only_adds(&it.change) => {
                    let keys = it.change.join.iter().map(|card| card.address.peer.short());
                    (missing, format!("confirm {}", keys.collect::<Vec<_>>().join(" ")))
                }
                (missing, _) => (missing, format!("approve {}", by.short())),
            },
        };
        let who = match (missing, all) {
            (_, 1) => "the host".into(),
            _ if best.is_none() => format!("{missing} of the {all} validators"),
            _ => format!("{missing} more of the {all} validators"),
        };
        format!("you have applied to validate; {who} must now run \"bitcraps network {command}\"")
    }

    pub(super) fn views(&self, names: &Names<'_>) -> Vec<ApplicantView> {
        let applicants = self.state.applicants().into_iter().flat_map(|it| it.current(self.time));
        let views = applicants.map(|it| {
            let (name, key) = (names.called(&it.peer()), it.peer().short());
            // Anybody can take any name, so validators must see the key that they confirm.
            let is_unnamed = self.state.name(&it.peer()).is_none();
            let called = if is_unnamed { name } else { format!("{name} ({key})") };
            ApplicantView {
                peer: it.peer().to_string(),
                called,
                expires_ms: it.expires.as_millis(),
            }
        });
        views.collect()
    }

    /// Returns the withdrawal of this node's approval of a proposal, or of its own proposal.
    pub fn plan_withdrawal(&self, proposer: Option<&str>) -> Result<Operation, RequestError> {
        self.reconfiguration()?;
        let is_own =
            |by: &PeerId, it: &Proposal| *by == self.own || it.approvals.contains(&self.own);
        let own: Vec<_> = self.state.proposals().filter(|(by, it)| is_own(by, it)).collect();
        let proposers: Vec<PeerId> = own.iter().map(|(by, _)| *by).collect();
        let none = || {
            RequestError::new(
                Code::NotFound,
                CauseCode::NO_SUCH_PROPOSAL,
                "this node has not approved such a proposal",
            )
        };
        let selected = match (proposer, &proposers[..]) {
            (_, []) => return Err(none()),
            (Some(who), _) => Names::of(self.state).find(who, &proposers)?,
            (None, [one]) => *one,
            (None, _) => {
                let message = "this node has approved several proposals: name the proposer";
                return Err(RequestError::new(
                    Code::BadRequest,
                    CauseCode::AMBIGUOUS_PROPOSAL,
                    message,
                ));
            }
        };
        let (_, proposal) = own.iter().find(|(by, _)| *by == selected).ok_or_else(none)?;
        Ok(Operation::WithdrawApproval { proposer: selected, change: proposal.change.hash() })
    }

    fn reconfiguration(&self) -> Result<&'a Reconfiguration, RequestError> {
        self.state.reconfiguration().filter(|it| it.rules >= rules::HOSTED).ok_or_else(|| {
            let message = format!(
                "this needs rules {}, and the network has rules {}: its validators must first run \
                 \"bitcraps network upgrade\"",
                rules::HOSTED,
                self.state.rules()
            );
            refused(CauseCode::OLD_RULES, &message)
        })
    }

    fn own_reconfiguration(&self) -> Result<&'a Reconfiguration, RequestError> {
        let reconfiguration = Some(self.reconfiguration()?).filter(|it| it.has(&self.own));
        reconfiguration.ok_or_else(|| {
            refused(
                CauseCode::NOT_A_VALIDATOR,
                "only a validator can confirm or decline an applicant",
            )
        })
    }

    fn peers(&self) -> Result<Vec<PeerId>, RequestError> {
        let peers: Vec<PeerId> = self.cards().map(|card| card.address.peer).collect();
        let message = "nobody has applied; a player applies with \"bitcraps join LINK --validate\"";
        if peers.is_empty() {
            Err(RequestError::new(Code::NotFound, &GameRejection::NoApplication, message))
        } else {
            Ok(peers)
        }
    }

    fn find(&self, who: &str) -> Result<PeerId, RequestError> {
        let peer = Names::of(self.state).find_exactly(who, &self.peers()?)?;
        let message =
            || format!("{} has not applied, or the application has expired", peer.short());
        if self.has(&peer) {
            Ok(peer)
        } else {
            Err(RequestError::new(Code::NotFound, &GameRejection::NoApplication, message()))
        }
    }

    /// Returns the proposals that have not expired.
    fn open(&self) -> impl Iterator<Item = (PeerId, &'a Proposal)> {
        self.state.proposals().filter(|(_, it)| self.time <= it.made.plus_millis(PROPOSAL_MS))
    }

    fn adding_self(&self) -> impl Iterator<Item = (PeerId, &'a Proposal)> {
        self.open().filter(|(_, it)| includes(&it.change.join, &self.own))
    }

    /// Returns the proposals that add exactly the owners of `cards`, and change nothing else.
    fn matching(&self, cards: &[ValidatorCard]) -> impl Iterator<Item = (PeerId, &'a Proposal)> {
        self.open().filter(move |(_, Proposal { change, .. })| {
            only_adds(change)
                && change.join.len() == cards.len()
                && cards.iter().all(|card| includes(&change.join, &card.address.peer))
        })
    }

    /// Returns an approval of the most approved of `proposals` that lacks this node's approval.
    fn approval(
        &self,
        proposals: impl Iterator<Item = (PeerId, &'a Proposal)>,
    ) -> Option<Operation> {
        let lacking = proposals.filter(|(_, it)| !it.approvals.contains(&self.own));
        let (proposer, proposal) = lacking.max_by_key(|(_, it)| it.approvals.len())?;
        Some(Operation::Approve { proposer, change: proposal.change.hash() })
    }
}

fn includes(cards: &[ValidatorCard], peer: &PeerId) -> bool {
    cards.iter().any(|card| card.address.peer == *peer)
}

fn only_adds(change: &Change) -> bool {
    change.leave.is_empty() && change.rules.is_none()
}

fn refused(cause: impl Into<Cause>, message: &str) -> RequestError {
    RequestError::new(Code::Refused, cause, message)
}
