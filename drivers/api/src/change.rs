//! The validator set, the rules version, and proposals to change them.

pub(crate) mod applicants;

use alloc::boxed::Box;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use bitcraps_protocol::beacon::threshold;
use bitcraps_protocol::chain::{
    Change, Operation, PROPOSAL_MS, Preparation, Proposal, Reconfiguration, State, ValidatorCard,
    rules,
};
use bitcraps_protocol::event::Command;
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::node::{Marked, Node};
use bitcraps_protocol::time::BlockTime;
use bitcraps_protocol::wire::List;
use serde::{Deserialize, Serialize};

use self::applicants::{ApplicantView, ApplicationView, Applications};
use crate::names::Directory;
use crate::{CauseCode, Code, RequestError, parse_peer};

/// A request to propose or approve a change of the validator set or the rules version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum ChangeRequest {
    /// Proposes a change and approves it.
    Propose {
        /// The cards (`card1…`) of the validators to add.
        #[serde(default)]
        add: Vec<String>,
        /// The validators to remove, by name, address or public key.
        #[serde(default)]
        remove: Vec<String>,
        /// The new rules version, if it changes.
        #[serde(default)]
        rules: Option<u32>,
    },
    /// Approves a proposal.
    Approve {
        /// The proposer's name, address or public key. Optional if there is only one proposal.
        #[serde(default)]
        proposer: Option<String>,
    },
    /// Votes to upgrade to the newest rules. Takes effect once enough validators have voted.
    Upgrade {},
    /// Withdraws this node's approval of a proposal, or its own proposal. Requires rules 3.
    Withdraw {
        /// The proposer's name, address or public key. Optional if this node has approved only one
        /// proposal.
        #[serde(default)]
        proposer: Option<String>,
    },
    /// Applies to become a validator. The node then approves any change that adds it, removes
    /// nobody and keeps the rules. Requires rules 3.
    Apply {
        /// Whether to withdraw the application instead.
        #[serde(default)]
        withdraw: bool,
    },
    /// Proposes adding applicants as validators, or approves the matching proposal.
    Confirm {
        /// The applicants, by name, address or public key.
        #[serde(default)]
        applicants: Vec<String>,
    },
    /// Removes an application, and withdraws this validator's approvals of it.
    Decline {
        /// The applicant's name, address or public key.
        applicant: String,
    },
}

/// The validator set, the rules version and pending changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct ChangesView {
    /// The network's rules version.
    pub rules: u32,
    /// The latest rules version that this node supports.
    pub known_rules: u32,
    /// The current epoch. Every change starts a new one.
    pub epoch: u64,
    /// The number of validators that must approve a change.
    pub approvals_needed: u16,
    /// The validators, ordered by index.
    pub validators: Vec<PersonView>,
    /// Proposals awaiting approval.
    pub proposals: Vec<ProposalView>,
    /// The approved change that is being prepared, if any.
    pub preparing: Option<PreparationView>,
    /// Validators with proven misbehaviour. The next change removes them.
    #[serde(default)]
    pub marked: Vec<MarkView>,
    /// The players who have applied to become validators, oldest first.
    #[serde(default)]
    pub applicants: Vec<ApplicantView>,
    /// This node's own application, or the outcome of its last one since it started.
    #[serde(default)]
    pub application: Option<ApplicationView>,
    /// In the response to a request: the id of its transaction, if the wait ended before that was
    /// final. The other fields then do not include the request.
    #[serde(default)]
    pub pending: Option<String>,
}

/// A validator with proven misbehaviour.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct MarkView {
    /// The validator.
    pub validator: PersonView,
    /// The offence, as a phrase that follows the validator's name.
    pub what: String,
}

/// A public key and its display name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct PersonView {
    /// The public key.
    pub peer: String,
    /// The label: the chosen name, followed by `#` and a key prefix if it could be mistaken, or
    /// only a key prefix if there is no name.
    pub called: String,
}

impl PersonView {
    /// Describes the account `peer` with this label.
    pub fn new(peer: PeerId, called: String) -> Self {
        Self { peer: peer.to_string(), called }
    }
}

/// A proposed change awaiting approval.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct ProposalView {
    /// The proposer.
    pub proposer: PersonView,
    /// The hash of the change.
    pub change: String,
    /// The validators to remove.
    pub leave: Vec<PersonView>,
    /// The validators to add.
    pub join: Vec<PersonView>,
    /// The new rules version, if it changes.
    pub rules: Option<u32>,
    /// The approvals so far.
    pub approved_by: Vec<PersonView>,
    /// The number of validator approvals still needed.
    pub approvals_missing: u16,
    /// The joining validators that have not approved yet.
    pub joiners_missing: Vec<PersonView>,
    /// A human-readable summary.
    pub state: String,
    /// The proposal's progress.
    #[serde(default)]
    pub stage: ProposalStage,
}

/// The progress of a proposal. One that takes effect is no longer listed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum ProposalStage {
    /// It awaits approvals.
    #[default]
    Open,
    /// It is approved, and the next validators are generating their dice key.
    Preparing,
    /// Its preparation timed out, or another change displaced it. It can be approved again.
    Lapsed,
    /// It is older than 14 days, and must be proposed again.
    Expired,
}

/// An approved change whose validators are generating their dice key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct PreparationView {
    /// The next epoch's validators.
    pub validators: Vec<PersonView>,
    /// The next epoch's rules version.
    pub rules: u32,
    /// The block height by which key generation must finish.
    pub until: u64,
    /// A human-readable progress summary.
    pub state: String,
}

/// Resolves public keys to display names and back.
pub struct Names<'a> {
    state: &'a State,
    directory: Directory,
}

impl<'a> Names<'a> {
    /// Indexes the names in `state`.
    pub fn of(state: &'a State) -> Self {
        Self { state, directory: Directory::of(state) }
    }

    /// Returns the [label](crate::names) of `peer`.
    pub fn called(&self, peer: &PeerId) -> String {
        self.directory.label(peer)
    }

    fn person(&self, peer: &PeerId) -> PersonView {
        PersonView { peer: peer.to_string(), called: self.called(peer) }
    }

    fn people<'b>(&self, peers: impl IntoIterator<Item = &'b PeerId>) -> Vec<PersonView> {
        peers.into_iter().map(|peer| self.person(peer)).collect()
    }

    /// Resolves an address or public key, or else a name or key prefix of a peer in `among`.
    fn find(&self, who: &str, among: &[PeerId]) -> Result<PeerId, RequestError> {
        self.search(who, among, true)
    }

    /// As [`find`](Self::find), but a name must be unique in the whole network. Anybody can become
    /// an applicant, so the only applicant called anna need not be the one who is meant.
    fn find_exactly(&self, who: &str, among: &[PeerId]) -> Result<PeerId, RequestError> {
        self.search(who, among, false)
    }

    fn search(&self, who: &str, among: &[PeerId], is_local: bool) -> Result<PeerId, RequestError> {
        let who = who.trim();
        if let Ok(found) = parse_peer(who) {
            return Ok(found);
        }
        // A name only has to be unique among the candidates, so an outsider cannot take it away.
        let name = |peer: &PeerId| (*peer, self.state.name(peer).map_or("", |it| &*it.name));
        let is_key = who.len() >= 8 && who.bytes().all(|it| it.is_ascii_hexdigit());
        let candidates = among.iter().filter(|_| is_local && !is_key);
        let named = Directory::among(candidates.map(name)).namesakes(who);
        let labelled = self.directory.find(who).ok();
        let matches = |peer: &&PeerId| {
            named.contains(peer)
                || labelled == Some(**peer)
                || who == format!("{} ({})", name(peer).1, peer.short())
                || (who.len() >= 4 && peer.to_string().starts_with(&who.to_lowercase()))
        };
        let found: Vec<&PeerId> = among.iter().filter(matches).collect();
        match found[..] {
            [one] => Ok(*one),
            [] => {
                let known: Vec<String> = among.iter().map(|peer| self.called(peer)).collect();
                let message = format!("{who:?} matches none of {}", list(&known));
                Err(RequestError::new(Code::BadRequest, CauseCode::UNKNOWN_PLAYER, message))
            }
            [..] => {
                let labels: Vec<String> = found.iter().map(|peer| self.called(peer)).collect();
                let message = format!("{who:?} is ambiguous: use {}", labels.join(" or "));
                Err(RequestError::new(Code::BadRequest, CauseCode::AMBIGUOUS_PLAYER, message))
            }
        }
    }
}

impl ChangeRequest {
    /// Converts the request to a node command, resolving names against `state`. Fails for
    /// requests that depend on their sender; those are served by [`Applications`].
    pub fn into_command(self, state: &State) -> Result<Command, RequestError> {
        let reconfiguration = || state.reconfiguration().ok_or_else(upgrade_required);
        let operation = match self {
            Self::Upgrade {} => return Ok(Command::Upgrade),
            Self::Withdraw { .. }
            | Self::Apply { .. }
            | Self::Confirm { .. }
            | Self::Decline { .. } => {
                let message = "this request is not a single command: send it to POST /v1/changes";
                return Err(RequestError::invalid(message));
            }
            Self::Propose { add, remove, rules } => {
                let (names, present) =
                    (Names::of(state), reconfiguration()?.peers().collect::<Vec<_>>());
                let leave = remove.iter().map(|who| names.find(who, &present));
                let join = add.iter().map(|card| {
                    let read = card.trim().parse::<ValidatorCard>();
                    let message = |error| format!("the card {}… {error}", short(card));
                    read.map_err(|error| RequestError::invalid(message(error)))
                });
                let (leave, join) =
                    (leave.collect::<Result<_, _>>()?, join.collect::<Result<_, _>>()?);
                let too_many = |_| {
                    RequestError::new(
                        Code::BadRequest,
                        CauseCode::BAD_CHANGE,
                        "too many validators in one change",
                    )
                };
                let leave = List::new(leave).map_err(too_many)?;
                let change = Change { leave, join: List::new(join).map_err(too_many)?, rules };
                Operation::Propose { change: Box::new(change) }
            }
            Self::Approve { proposer } => {
                reconfiguration()?;
                let proposals: Vec<(PeerId, &Proposal)> = state.proposals().collect();
                let proposers: Vec<PeerId> = proposals.iter().map(|(peer, _)| *peer).collect();
                let selected = match (proposer, &proposers[..]) {
                    (_, []) => Err(RequestError::new(
                        Code::NotFound,
                        CauseCode::NO_SUCH_PROPOSAL,
                        "nobody has proposed a change",
                    )),
                    (Some(who), _) => Names::of(state).find(&who, &proposers),
                    (None, [one]) => Ok(*one),
                    (None, _) => {
                        let message = "there are several proposals: name the proposer";
                        Err(RequestError::new(
                            Code::BadRequest,
                            CauseCode::AMBIGUOUS_PROPOSAL,
                            message,
                        ))
                    }
                }?;
                let proposal = proposals.iter().find(|(peer, _)| *peer == selected);
                let none = || {
                    RequestError::new(
                        Code::NotFound,
                        CauseCode::NO_SUCH_PROPOSAL,
                        "this validator has no proposal",
                    )
                };
                let (proposer, proposal) = proposal.ok_or_else(none)?;
                Operation::Approve { proposer: *proposer, change: proposal.change.hash() }
            }
        };
        Ok(Command::Operate(operation))
    }
}

/// `GET /v1/changes`: returns the validator set and pending changes.
pub fn changes(node: &Node) -> ChangesView {
    let (state, names) = (node.state(), Names::of(node.state()));
    let founders = || node.genesis().validators.iter().map(|card| card.address.peer).collect();
    let reconfiguration = state.reconfiguration();
    let validators: Vec<PeerId> = reconfiguration.map_or_else(founders, |it| it.peers().collect());
    let proposals = reconfiguration.into_iter().flat_map(|reconfiguration| {
        let (names, now) = (&names, node.status().time);
        state
            .proposals()
            .map(move |(peer, it)| ProposalView::of(peer, it, reconfiguration, state, names, now))
    });
    let preparing = reconfiguration.and_then(|reconfiguration| {
        let preparation = reconfiguration.preparing.as_ref()?;
        Some(PreparationView::of(preparation, state, &names))
    });
    ChangesView {
        rules: state.rules(),
        known_rules: rules::NEWEST,
        epoch: state.meta().epoch.0,
        // Consensus enters the next epoch one block before the state does.
        approvals_needed: threshold(validators.len()),
        validators: names.people(&validators),
        proposals: proposals.collect(),
        preparing,
        applicants: Applications::of(node).views(&names),
        application: None,
        pending: None,
        marked: node.standing().marked.iter().map(MarkView::of).collect(),
    }
}

impl MarkView {
    pub(crate) fn of(marked: &Marked) -> Self {
        let peer = &marked.peer;
        // Names are not unique, so an accusation always includes the key prefix.
        let called = match &marked.name {
            Some(name) => format!("{} ({})", &**name, peer.short()),
            None => peer.short(),
        };
        let validator = PersonView { peer: peer.to_string(), called };
        Self { validator, what: marked.offence.what().into() }
    }
}

impl ProposalView {
    fn of(
        proposer: PeerId,
        proposal: &Proposal,
        reconfiguration: &Reconfiguration,
        state: &State,
        names: &Names<'_>,
        now: BlockTime,
    ) -> Self {
        let Proposal { change, approvals, made } = proposal;
        let join: Vec<PeerId> = change.join.iter().map(|card| card.address.peer).collect();
        let (missing, unapproved) = reconfiguration.lacks(proposal, state.generation());
        let called = |peers: &[PeerId]| {
            list(&peers.iter().map(|peer| names.called(peer)).collect::<Vec<_>>())
        };
        let mut parts: Vec<String> = Vec::new();
        if !join.is_empty() {
            parts.push(format!("{} would join", called(&join)));
        }
        if !change.leave.is_empty() {
            parts.push(format!("{} would leave", called(&change.leave)));
        }
        if let Some(rules) = change.rules {
            parts.push(format!("rules {rules} would begin"));
        }
        if parts.is_empty() {
            parts.push("the validators would generate a new dice key".into());
        }
        let mut awaited: Vec<String> = Vec::new();
        if missing > 0 {
            let plural = if missing == 1 { "" } else { "s" };
            awaited.push(format!("{missing} more validator{plural}"));
        }
        if !unapproved.is_empty() {
            awaited.push(called(&unapproved));
        }
        let stage =
            if reconfiguration.preparing.as_ref().is_some_and(|it| it.change == change.hash()) {
                ProposalStage::Preparing
            } else if now > made.plus_millis(PROPOSAL_MS) {
                ProposalStage::Expired
            } else if awaited.is_empty() || !approvals.contains(&proposer) {
                // Rules 2 keep the approvals of a failed change; rules 3 clear even the proposer's.
                ProposalStage::Lapsed
            } else {
                ProposalStage::Open
            };
        let (what, who) = (list(&parts), list(&awaited));
        let state = match stage {
            ProposalStage::Open => format!("{what}, once approved by {who}"),
            ProposalStage::Preparing => format!("{what}: approved, but not in effect yet"),
            ProposalStage::Lapsed => format!(
                "{what}, but it did not happen: the new validators were not ready in time, or \
                 another change or a stuck roll came first. To try again, {} must run: \
                 bitcraps network approve {}",
                if who.is_empty() { "a validator" } else { &who },
                proposer.short()
            ),
            ProposalStage::Expired => format!("{what}, but the proposal expired: propose it again"),
        };
        Self {
            proposer: names.person(&proposer),
            change: change.hash().to_string(),
            leave: names.people(change.leave.iter()),
            join: names.people(&join),
            rules: change.rules,
            approved_by: names.people(approvals),
            approvals_missing: u16::try_from(missing).unwrap_or(u16::MAX),
            joiners_missing: names.people(&unapproved),
            state,
            stage,
        }
    }
}

impl PreparationView {
    fn of(preparation: &Preparation, state: &State, names: &Names<'_>) -> Self {
        let members: Vec<PeerId> = preparation.cards.iter().map(|card| card.address.peer).collect();
        let until = preparation.until().0;
        let attested = state.next_generation().map_or(0, |next| next.attested.len());
        let described = format!(
            "{attested} of {} next validators have their shares of the new dice key; unless they are \
             ready by height {until}, nothing changes",
            members.len()
        );
        Self {
            validators: names.people(&members),
            rules: preparation.rules,
            until,
            state: described,
        }
    }
}

fn upgrade_required() -> RequestError {
    let message = "this network still has the first rules, under which validators cannot change: the \
                   owners of its validators have to run `bitcraps network upgrade` first";
    RequestError::new(Code::Refused, CauseCode::OLD_RULES, message)
}

fn short(word: &str) -> String {
    word.trim().chars().take(12).collect()
}

/// Joins items as "a", "a and b" or "a, b and c".
fn list(items: &[String]) -> String {
    match items {
        [] => String::new(),
        [one] => one.clone(),
        [start @ .., last] => format!("{} and {last}", start.join(", ")),
    }
}
