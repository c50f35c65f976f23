//! `invite`: creates tickets.

use bitcraps_host::api::{InvitationRequest, InvitationView};
use serde::Serialize;

use super::args::Invite;
use super::exit::Usage;
use super::output::{aside, grouped, qr};
use super::session::Session;

#[derive(Serialize)]
struct Invited {
    #[serde(flatten)]
    invitation: InvitationView,
    #[serde(skip_serializing_if = "Option::is_none")]
    link: Option<String>,
}

/// Prints a ticket or a link that contains it, optionally with a QR code.
pub(crate) async fn run(session: &Session, invite: Invite) -> anyhow::Result<()> {
    let Invite { chips, table, relay, link, qr, idempotency_key } = invite;
    let page = if link { Some(page(session).await?) } else { None };
    let request = InvitationRequest { chips, table, relay };
    let invitation = session.client.with_idempotency_key(idempotency_key).invite(&request).await?;
    if chips > 0 {
        let how = if link { "the browser that opens it first" } else { "bitcraps join TICKET" };
        aside(&format!(
            "this ticket carries {} of your chips: whoever redeems it first gets them ({how})",
            grouped(chips)
        ));
    }
    if qr {
        aside(&qr::code(page.as_deref(), &invitation.ticket)?);
    }
    // Browsers do not send the fragment, so no server or proxy sees the ticket.
    let link = page.map(|page| format!("{page}#{}", invitation.ticket));
    let invited = Invited { invitation, link };
    session.output.answer(&invited, || {
        invited.link.clone().unwrap_or_else(|| invited.invitation.ticket.clone())
    })
}

async fn page(session: &Session) -> anyhow::Result<String> {
    let web = session.client.condition().await?.web;
    let missing = "this node does not serve the web page; start it with --web, or set `web` in \
                   bitcraps.toml";
    Ok(web.ok_or_else(|| Usage(missing.into()))?)
}
