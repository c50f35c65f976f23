//! `invite`: creates tickets.

use anyhow::bail;
use bitcraps_api::InvitationRequest;
use bitcraps_api::group::{GroupInvitationView, GroupRenewal};
use bitcraps_tokio::api_client::Client;
use serde::Serialize;

use crate::cli::args::Invite;
use crate::cli::exit::Usage;
use crate::cli::game::invitation::{approval, terms};
use crate::cli::game::{find, room};
use crate::cli::night::announce::bluetooth::BluetoothInvitation;
use crate::cli::night::reach;
use crate::cli::night::start::plan;
use crate::cli::outcome::explain;
use crate::cli::output::qr::Qr;
use crate::cli::output::{aside, grouped};
use crate::cli::replay::Reply;
use crate::cli::requests;
use crate::cli::session::Session;

/// The number of retries while another renewal is in progress.
const BUSY_RETRIES: u32 = 2;
const PUBLIC_RELAY: &str = "a relay forwards only the traffic of a private network, and this one is \
                            public: run a full node there instead, or use --via GATEWAY";

#[derive(Serialize)]
struct Invited<'a, T> {
    #[serde(flatten)]
    invitation: &'a T,
    #[serde(skip_serializing_if = "Option::is_none")]
    link: Option<&'a str>,
    /// Whether the link, or else the ticket, works only on the local network.
    local_only: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    bluetooth: Option<BluetoothInvitation>,
}

/// Prints a ticket or a link that contains it, optionally with a QR code.
pub(crate) async fn run(session: &Session, invite: Invite) -> anyhow::Result<()> {
    let Invite { chips, table, relay, link, qr, .. } = invite;
    let page = if link { Some(page(session).await?) } else { None };
    if invite.group {
        let mut invitation = renew(&session.client, &invite).await?;
        let short_code = invitation.view.short_code.take();
        aside(&terms(&invitation.view));
        if link && let Some(short) = short_code {
            aside(&format!("on the same Wi-Fi, open {} and type {}", short.address, short.code));
        }
        let has_radio = session.client.condition().await.is_ok_and(|it| it.bluetooth.is_some());
        let bluetooth = BluetoothInvitation::of(&invitation.view.ticket).filter(|_| has_radio);
        bluetooth.iter().for_each(|bluetooth| aside(&bluetooth.lines().join("\n")));
        return print(session, &invitation, &invitation.view.ticket, page, qr, bluetooth);
    }
    let chips = chips.unwrap_or(0);
    let request = InvitationRequest { chips, table, relay };
    if chips == 0 && invite.idempotency_key.is_some() {
        bail!(Usage(
            "a ticket without chips pays nothing: omit --idempotency-key, or add --chips".into()
        ));
    }
    if relay && session.client.status().await?.private.is_none() {
        bail!(Usage(PUBLIC_RELAY.into()));
    }
    let client = session.client.with_idempotency_key(invite.idempotency_key);
    let invitation = Reply::of(&client, client.invite(&request).await);
    let invitation = invitation.map_err(|error| if chips > 0 { explain(error) } else { error })?;
    if chips > 0 {
        let how = if link { "by joining in a browser" } else { "bitcraps join TICKET" };
        aside(&format!(
            "this ticket carries {} of your chips: whoever redeems it first gets them ({how})",
            grouped(chips)
        ));
    }
    print(session, &invitation, &invitation.view.ticket, page, qr, None)
}

async fn page(session: &Session) -> anyhow::Result<String> {
    let condition = session.client.condition().await?;
    let missing = match condition.gateways.is_empty() {
        true => "this node does not serve the web page; start it with --web, or with --via GATEWAY",
        false => reach::NO_PUBLIC_PAGE,
    };
    Ok(condition.link_page.or(condition.web).ok_or_else(|| Usage(missing.into()))?)
}

/// Creates or renews the group invitation, which keeps the terms that `invite` does not name. Warns
/// if the new players could not play.
pub(crate) async fn renew(
    client: &Client,
    invite: &Invite,
) -> anyhow::Result<Reply<GroupInvitationView>> {
    if let Some(chips) = invite.chips {
        check_buy_in(client, invite.table, chips).await?;
    }
    let mut renewal = GroupRenewal::default();
    renewal.buy_in = invite.chips;
    renewal.places = invite.players;
    renewal.set_lifetime(invite.expires);
    renewal.needs_approval = approval(invite.approve, invite.no_approve);
    renewal.new_link = invite.new_link;
    renewal.table = invite.table;
    let keyed = client.with_idempotency_key(invite.idempotency_key.clone());
    let reply = Reply::of(&keyed, keyed.with_retries(BUSY_RETRIES).renew_group(&renewal).await)?;
    let invitation = &reply.view;
    // The link is renewed even if this query fails.
    let obstacles = match requests::found(client.table(invitation.table).await) {
        Ok(Some(table)) => {
            let players = u64::from(invitation.places) + table.seats.len() as u64;
            plan::obstacles(invitation.buy_in, players, &table.rules, table.bank)
        }
        Ok(None) => {
            vec!["the table has closed; start `bitcraps host` again for a new night".into()]
        }
        Err(_) => Vec::new(),
    };
    obstacles.iter().for_each(|obstacle| aside(&format!("warning: {obstacle}")));
    if let Ok(status) = client.status().await
        && let Some(advice) =
            find::try_hosted(client, &status.peer).await.as_ref().and_then(room::advice)
    {
        aside(&format!("warning: {advice}"));
    }
    Ok(reply)
}

/// Refuses a buy-in with which nobody could bet at `table`, or else at the game's.
async fn check_buy_in(client: &Client, table: Option<u32>, buy_in: u64) -> anyhow::Result<()> {
    let game = find::try_hosted(client, &client.status().await?.peer).await;
    // The renewal reports a table that is missing.
    if let Some(table) = table.or(game.map(|game| game.table))
        && let Ok(table) = client.table(table).await
    {
        plan::check_buy_in(buy_in, &table.rules, "raise --chips")?;
    }
    Ok(())
}

fn print(
    session: &Session,
    invitation: &impl Serialize,
    ticket: &str,
    page: Option<String>,
    with_qr: bool,
    bluetooth: Option<BluetoothInvitation>,
) -> anyhow::Result<()> {
    if with_qr {
        Qr::of_ticket(page.as_deref(), ticket)?.show();
    }
    let limit = reach::limit(page.as_deref(), ticket);
    let exception = if bluetooth.is_some() { "except over Bluetooth, " } else { "" };
    limit.iter().for_each(|limit| aside(&format!("note: {exception}{limit}")));
    // Browsers do not send the fragment, so no server or proxy sees the ticket.
    let link = page.map(|page| format!("{page}#{ticket}"));
    let link = link.as_deref();
    let view = Invited { invitation, link, local_only: limit.is_some(), bluetooth };
    session.output.answer(&view, || link.unwrap_or(ticket).to_owned())
}
