//! `invite`: creates tickets.

use bitcraps_host::api::{GroupInvitationRequest, GroupInvitationView, InvitationRequest};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde::Serialize;

use super::reach;
use crate::cli::args::Invite;
use crate::cli::exit::Usage;
use crate::cli::output::{aside, grouped, qr};
use crate::cli::session::Session;

#[derive(Serialize)]
struct Invited<'a, T> {
    #[serde(flatten)]
    invitation: &'a T,
    #[serde(skip_serializing_if = "Option::is_none")]
    link: Option<&'a str>,
    /// Whether the link, or else the ticket, works only on the local network.
    local_only: bool,
}

/// Prints a ticket or a link that contains it, optionally with a QR code.
pub(crate) async fn run(session: &Session, invite: Invite) -> anyhow::Result<()> {
    let Invite { chips, table, relay, link, qr, .. } = invite;
    let page = if link { Some(page(session).await?) } else { None };
    if invite.group {
        let invitation = session.client.invite_group(&group_request(&invite)).await?;
        aside(&terms(&invitation));
        return print(session, &invitation, &invitation.ticket, page, qr);
    }
    let chips = chips.unwrap_or(0);
    let request = InvitationRequest { chips, table, relay };
    let client = session.client.with_idempotency_key(invite.idempotency_key);
    let invitation = client.invite(&request).await?;
    if relay && session.client.status().await?.private.is_none() {
        aside(
            "warning: a relay forwards only the traffic of a private network, and this one is \
             open: run a full node there instead, or use --via GATEWAY",
        );
    }
    if chips > 0 {
        let how = if link { "by joining in a browser" } else { "bitcraps join TICKET" };
        aside(&format!(
            "this ticket carries {} of your chips: whoever redeems it first gets them ({how})",
            grouped(chips)
        ));
    }
    print(session, &invitation, &invitation.ticket, page, qr)
}

async fn page(session: &Session) -> anyhow::Result<String> {
    let condition = session.client.condition().await?;
    let missing = match condition.gateways.is_empty() {
        true => "this node does not serve the web page; start it with --web, or with --via GATEWAY",
        false => reach::NO_PUBLIC_PAGE,
    };
    Ok(condition.link_page.or(condition.web).ok_or_else(|| Usage(missing.into()))?)
}

pub(crate) fn group_request(invite: &Invite) -> GroupInvitationRequest {
    let default = GroupInvitationRequest::default();
    GroupInvitationRequest {
        buy_in: invite.chips,
        places: invite.players.unwrap_or(default.places),
        expires_in_seconds: invite.expires.unwrap_or(default.expires_in_seconds),
        needs_approval: invite.approve,
        new_link: invite.new_link,
        table: invite.table,
        keep_current: false,
    }
}

/// Describes a group invitation's terms and budget.
pub(crate) fn terms(invitation: &GroupInvitationView) -> String {
    let GroupInvitationView { table, buy_in, places, budget, expires_ms, .. } = *invitation;
    let expires =
        i64::try_from(expires_ms).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok());
    let expires = expires.unwrap_or(Timestamp::MAX).to_zoned_datetime(TimeZone::system());
    format!(
        "{} link admits up to {places} new {} to table {table} until {}{}\n\
         each gets {} chips once; a leaked link costs at most {} chips",
        if invitation.is_new_link { "this new" } else { "the" },
        if places == 1 { "player" } else { "players" },
        expires.strftime("%Y-%m-%d %H:%M"),
        if invitation.needs_approval { ", with your approval" } else { "" },
        grouped(buy_in),
        grouped(budget)
    )
}

fn print(
    session: &Session,
    invitation: &impl Serialize,
    ticket: &str,
    page: Option<String>,
    with_qr: bool,
) -> anyhow::Result<()> {
    if with_qr {
        aside(&qr::code(page.as_deref(), ticket)?);
    }
    let limit = reach::limit(page.as_deref(), ticket);
    limit.iter().for_each(|limit| aside(&format!("note: {limit}")));
    // Browsers do not send the fragment, so no server or proxy sees the ticket.
    let link = page.map(|page| format!("{page}#{ticket}"));
    let link = link.as_deref();
    let view = Invited { invitation, link, local_only: limit.is_some() };
    session.output.answer(&view, || link.unwrap_or(ticket).to_owned())
}
