//! `POST /v1/rotations`: computes the member list for a new network key, and proposes or approves
//! a key.

use bitcraps_api::names::Directory;
use bitcraps_api::{CauseCode, Code, Names, RequestError, RotationRequest, RotationView};
use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::Replica;
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::event::{Command, CommandError};
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::journal::Entry;
use bitcraps_protocol::keyring::MEMBERS;
use bitcraps_protocol::node::{MemberChanges, Membership, Roster, Sponsors};
use bitcraps_protocol::wire::Hash;
use serde::{Deserialize, Serialize};

use super::blocking::spawn_blocking;
use super::invite::Inviter;
use super::{Answer, ask};
use crate::runtime::Handle;

/// The maximum length of each list in a response. A player can create any number of accounts.
const MAX_SHOWN: usize = 4 * MEMBERS;

/// The options for proposing a new network key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct NewKeyRequest {
    /// The members to exclude, together with those they invited, by name, address or public key.
    pub without: Vec<String>,
    /// The names, addresses or public keys to always include.
    pub with: Vec<String>,
    /// Only return the member list.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub dry_run: bool,
    /// Leave undecided accounts out instead of refusing.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub without_undecided: bool,
    /// Refuse unless the member list has this digest, as returned by a dry run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub digest: Option<String>,
}

/// A proposed network key and its member list.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
#[non_exhaustive]
pub struct NewKeyView {
    /// The proposal id, which other validators use to approve it; `None` after a dry run.
    pub id: Option<String>,
    /// A hash of the members' keys.
    pub digest: String,
    /// The accounts that receive the key.
    pub members: Vec<MemberView>,
    /// The accounts that do not receive it.
    pub left_out: Vec<MemberView>,
}

/// An account and the reason why it is or is not a member.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct MemberView {
    /// The account's public key.
    pub peer: String,
    /// The display name, or a key prefix.
    pub called: String,
    /// `validator`, `listed`, `added` or `invited`; otherwise `excluded`, `excluded_earlier`, `linked`,
    /// `ticket`, `unapproved` or `undecided`.
    pub reason: String,
    /// A human-readable form of the reason.
    pub explanation: String,
}

/// A request to propose or approve a new key for a private network.
#[derive(Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema), schemars(rename = "RotationRequest"))]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub(super) enum Request {
    /// Proposes a new key.
    Make(NewKeyRequest),
    /// Approves the proposal with this id.
    Endorse(String),
}

pub(super) async fn answer(
    handle: &Handle,
    request: Request,
    inviter: &Inviter,
) -> Result<Answer, RequestError> {
    match request {
        Request::Make(request) => Ok(Answer::of(&make(handle, request, inviter).await?)),
        Request::Endorse(id) => {
            let id = ask::submit(handle, RotationRequest::Endorse(id).into_command()?).await?;
            Ok(Answer::of(&RotationView { id: id.to_string() }))
        }
    }
}

async fn make(
    handle: &Handle,
    request: NewKeyRequest,
    inviter: &Inviter,
) -> Result<NewKeyView, RequestError> {
    let peers = |ids: Vec<String>| {
        ask::query(handle, move |node| {
            let directory = Directory::of(node.state());
            ids.iter().map(|id| directory.find(id)).collect::<Result<_, _>>()
        })
    };
    let mut changes = MemberChanges::default();
    changes.without = peers(request.without).await??;
    changes.with = peers(request.with).await??;
    changes.tickets = inviter.ticket_keys()?;
    let roster = traced_roster(handle).await?;
    let (mut view, plan) = spawn_blocking(move || {
        let plan = roster.plan(&changes);
        Ok((NewKeyView::of(&plan, &Names::of(roster.state())), plan))
    })
    .await?;
    if request.dry_run {
        return Ok(view);
    }
    if request.digest.is_some_and(|digest| digest != view.digest) {
        let message = "the member list has changed since it was shown; review it again";
        return Err(RequestError::new(Code::Refused, CauseCode::OUTDATED_REQUEST, message));
    }
    let undecided = plan.values().filter(|it| **it == Membership::Undecided).count();
    if undecided > 0 && !request.without_undecided && handle.status().validator.is_some() {
        let message = format!(
            "this node cannot tell whether {undecided} of the accounts are members. Add \
             --dry-run to list them, name the members with --with, and leave out the \
             rest with --without-undecided"
        );
        return Err(RequestError::new(Code::Refused, CauseCode::MEMBERS_UNKNOWN, message));
    }
    // Every key is named, because the node itself has seen fewer blocks.
    let (with, without) = plan.keys().partition(|peer| plan[*peer].is_member());
    view.id = Some(ask::submit(handle, Command::Rotate { without, with }).await?.to_string());
    Ok(view)
}

/// The node's roster, completed from the journal if that has all blocks since the genesis.
async fn traced_roster(handle: &Handle) -> Result<Roster, RequestError> {
    let current = async || {
        Ok::<_, RequestError>(
            ask::query(handle, |node| node.roster()).await?.map_err(CommandError::from)?,
        )
    };
    let mut roster = current().await?;
    if roster.is_traced() {
        return Ok(roster);
    }
    let genesis = ask::query(handle, |node| node.genesis().clone()).await?;
    let start = spawn_blocking(move || {
        Ok(Sponsors::starting_at(Height(0), Replica::new(&genesis).state()))
    });
    let sponsors = index_blocks(handle, start.await?, roster.height()).await?;
    roster = current().await?;
    roster.trace(&index_blocks(handle, sponsors, roster.height()).await?);
    Ok(roster)
}

/// Adds the blocks up to `height`, or up to the first missing one.
async fn index_blocks(
    handle: &Handle,
    mut sponsors: Sponsors,
    height: Height,
) -> Result<Sponsors, RequestError> {
    while sponsors.height() < height {
        let before = sponsors.height();
        let page = ask::blocks(handle, before.next()).await?;
        let note = move || {
            for (_, record) in page {
                if let Ok(Entry::Decided(decided)) = Entry::from_bytes(&record) {
                    sponsors.note(&decided.block);
                }
            }
            Ok(sponsors)
        };
        sponsors = spawn_blocking(note).await?;
        if sponsors.height() == before {
            break;
        }
    }
    Ok(sponsors)
}

impl NewKeyView {
    fn of(plan: &SortedMap<PeerId, Membership>, names: &Names<'_>) -> Self {
        let select = |is_member| plan.iter().filter(move |(_, it)| it.is_member() == is_member);
        let show = |is_member| {
            let shown = select(is_member).take(MAX_SHOWN);
            shown.map(|(peer, membership)| MemberView::of(peer, *membership, names)).collect()
        };
        let members: Vec<&PeerId> = select(true).map(|(peer, _)| peer).collect();
        let digest = Hash::of("bitcraps 2026 member list", &members).to_string();
        Self { id: None, digest, members: show(true), left_out: show(false) }
    }
}

impl MemberView {
    fn of(peer: &PeerId, membership: Membership, names: &Names<'_>) -> Self {
        let (reason, explanation) = match membership {
            Membership::Validator => ("validator", "validator".into()),
            Membership::Listed => ("listed", "already a member".into()),
            Membership::Added => ("added", "added by request".into()),
            Membership::InvitedBy(by) => {
                ("invited", format!("new, invited by {}", names.called(&by)))
            }
            Membership::Excluded => ("excluded", "excluded by request".into()),
            Membership::ExcludedEarlier => {
                ("excluded_earlier", "left out of an earlier key".into())
            }
            Membership::LinkedTo(to) => {
                ("linked", format!("a guest or second key of {}", names.called(&to)))
            }
            Membership::Ticket => ("ticket", "the one-time key of a ticket".into()),
            Membership::Unapproved(host) => {
                ("unapproved", format!("asked to join, not approved by {}", names.called(&host)))
            }
            _ => ("undecided", "undecided: this node lacks its history".into()),
        };
        Self {
            peer: peer.to_string(),
            called: names.called(peer),
            reason: reason.into(),
            explanation,
        }
    }
}
