//! Prints the invitation of `host`, with its terms and the next step.

pub(crate) mod bluetooth;
mod layout;
pub(crate) mod practice;

use anyhow::ensure;
use bitcraps_api::group::{GroupInvitationView, GroupRenewal, ShortCodeView};
use bitcraps_api::{CauseCode, Code, GameView, TrustView};
use bitcraps_host::api::{HostLinkRequest, HostLinkView};
use bitcraps_protocol::night::NightPlan;
use bitcraps_tokio::api_client::ClientError;
use bitcraps_tokio_node::runtime::Running;
use serde::Serialize;

use self::bluetooth::BluetoothInvitation;
use self::layout::{INDENT, Layout};
use super::{reach, start};
use crate::cli::exit::refusal;
use crate::cli::game::condition::Condition;
use crate::cli::game::{self, invitation};
use crate::cli::output::qr::Qr;
use crate::cli::output::{aside, plain, quantity};
use crate::cli::requests;
use crate::cli::session::Session;

/// The background that the console's `help` prints after the commands.
pub(crate) const ABOUT_HOSTING: &str = "\
Dice      While this computer is the only validator, it can know the dice in
          advance, and play stops when it is off. A friend with a laptop shares
          that role with `join LINK --validate`. Type status to see who
          validates.
Distance  Without a gateway, guests must be on your local network. For players
          elsewhere, restart with --via GATEWAY. Without any network, a host on
          Linux can restart with --bluetooth on.
Keys      This computer stores your key, and spare keys for players in browsers.
          Unless you set a passphrase with `key seal`, anyone who can read its
          files can spend those chips.";

const NO_LOCAL_LINK: &str = "For a private link to the host's tools, run this where no guest can \
                             see it: bitcraps game host-link --remote";
const LOST_LINK: &str =
    "The link still admits, but its secret is lost. To admit new players, type: invite";
const PLAY_IN_TERMINAL: &str = "To play in another terminal, run: bitcraps play";
const TV_BY_CODE: &str = "For a TV, type the code in its browser, then choose \"Show on this TV\".";
const TV_BY_LINK: &str = "To show the game on a TV, open the link there with &tv appended.";

/// The JSON form of the announcement.
#[derive(Serialize)]
struct Announcement {
    hosting: String,
    night: u32,
    /// The night's terms.
    plan: Option<NightPlan>,
    /// The URL for browsers, or the ticket if the page is not served; `None` if it was revoked or
    /// its secret is lost.
    link: Option<String>,
    /// Whether the link works only on the local network.
    local_only: bool,
    /// The address of the previous invitation, if its links no longer work.
    #[serde(skip_serializing_if = "Option::is_none")]
    dead_address: Option<String>,
    /// The link's short forms, if it leads to this node's page on the local network.
    short_code: Option<ShortCodeView>,
    /// The way to join over Bluetooth, if that is on and the link has not expired.
    #[serde(skip_serializing_if = "Option::is_none")]
    bluetooth: Option<BluetoothInvitation>,
    /// The private link to the host's tools, if the page is served on a loopback address.
    host_link: Option<String>,
    #[serde(flatten)]
    invitation: Option<GroupInvitationView>,
    trust: Option<TrustView>,
}

/// Prints the current invitation. Returns the host link, if the page is served on a loopback
/// address.
pub(crate) async fn announce(
    session: &Session,
    running: &Running,
    is_new: bool,
    with_qr: bool,
) -> anyhow::Result<Option<String>> {
    let client = session.client.with_retries(requests::RETRIES);
    let page = running.current_link_page();
    let page = page.as_deref();
    let status = client.status().await?;
    let game = client.game(&status.peer).await?;
    // The request below would create one, without the terms that the start is about to set.
    ensure!(
        game.invitation.is_some(),
        refusal(
            CauseCode::NO_INVITATION,
            "there is no link yet, because the night has not started"
        )
    );
    let mut invitation = requests::found(client.current_invitation().await)?;
    let short_code = invitation.as_mut().and_then(|invitation| invitation.short_code.take());
    let ticket = invitation.as_ref().map(|invitation| invitation.ticket.clone());
    let link = ticket.as_ref().map(|ticket| match page {
        Some(page) => format!("{page}#{ticket}"),
        None => ticket.clone(),
    });
    let (hosting, trust) = (plain(&status.name), status.trust());
    let private = match running.page_url() {
        Some(_) => match client.host_link(&HostLinkRequest::default()).await {
            Err(ClientError::Refused(failure)) if failure.code == Code::Refused => None,
            result => Some(result?),
        },
        None => None,
    };
    let limit = ticket.as_ref().and_then(|ticket| reach::limit(page, ticket));
    let has_expired = game.invitation.as_ref().is_some_and(|invitation| invitation.expired);
    let by_radio = ticket.as_deref().filter(|_| running.is_on_bluetooth() && !has_expired);
    let view = Announcement {
        hosting,
        night: game.night,
        plan: game.plan.clone(),
        link,
        local_only: limit.is_some(),
        dead_address: reach::record_address(running),
        short_code,
        bluetooth: by_radio.and_then(BluetoothInvitation::of),
        host_link: private.as_ref().map(|private| private.link.clone()),
        invitation,
        trust,
    };
    if session.output.json {
        session.output.answer(&view, String::new)?;
        return Ok(view.host_link);
    }

    // The text for a short code names the local network itself. With gateways, the note is news.
    let has_gateways = !running.handle().gateways().with_tokens().is_empty();
    let limit = limit.filter(|_| view.short_code.is_none() || has_gateways);
    let limit = limit.filter(|_| !reach::is_loopback_link(running));
    let moved = view.dead_address.iter().flat_map(|address| reach::dead_link_note(address));
    let notes = moved.chain(limit.map(|limit| format!("note: {limit}")));
    let notes = notes.chain(reach::notes(running));

    // No phone can open the page of a computer without a network.
    let is_for_phones = !reach::has_only_bluetooth(running);
    let bluetooth = view.bluetooth.iter().flat_map(BluetoothInvitation::lines);
    let with_qr = with_qr && is_for_phones && !has_expired;
    let qr = ticket.filter(|_| with_qr).map(|ticket| match &view.short_code {
        Some(short) => Qr::of(&short.qr_link.to_uppercase()),
        None => Qr::of_ticket(page, &ticket),
    });
    let qr = qr.and_then(|qr| qr.inspect_err(|error| aside(&format!("warning: {error}"))).ok());
    let invitation = how_to_join(&view, page.is_some(), qr.is_some()).filter(|_| is_for_phones);
    let condition = Condition::fetch(&client, &game).await;
    let mut layout = Layout {
        details: details(&view, &game, is_new, private.as_ref(), running.page_url().is_some()),
        invitation: invitation.into_iter().collect(),
        qr,
        status: bluetooth.chain(terms_line(&view, &game, &condition)).chain(notes).collect(),
        terms: condition.terms,
        next_steps: next_steps(private.is_some(), game.is_in_lobby()),
    };
    layout.details.splice(1..1, condition.house_rules.map(|it| format!("house rules: {it}")));
    layout.status.extend(private.is_none().then(|| PLAY_IN_TERMINAL.into()));
    layout.print(session.output)?;
    Ok(view.host_link)
}

/// Replaces a link that still admits players although its secret is lost, as after the restore of an
/// old backup. Otherwise the host could neither show it nor know that it is open.
pub(crate) async fn replace_lost_link(session: &Session, running: &Running) -> anyhow::Result<()> {
    let client = session.client.with_retries(requests::RETRIES);
    let game = client.game(&running.address().peer.to_string()).await?;
    let is_open = game.invitation.is_some_and(|it| !it.revoked && !it.expired);
    if !is_open || requests::found(client.current_invitation().await)?.is_some() {
        return Ok(());
    }
    match start::renew_link(&client, &GroupRenewal::default()).await {
        Ok(()) => aside(
            "note: the link's secret was lost, so a new link replaces it. Players who have joined \
             keep their places",
        ),
        Err(error) => aside(&format!("warning: cannot replace the link: {error}")),
    }
    Ok(())
}

/// Returns the text above the QR code. The private link comes early, so that it has scrolled away
/// when guests look at the screen.
fn details(
    view: &Announcement,
    game: &GameView,
    is_new: bool,
    private: Option<&HostLinkView>,
    serves_page: bool,
) -> Vec<String> {
    let mut lines = vec![format!(
        "hosting \"{}\": night {} {} at table {}, with a bank of {}",
        view.hosting,
        game.night,
        if is_new { "begins" } else { "continues" },
        game.table,
        quantity(game.tonight.bank_chips, "chip")
    )];
    match private {
        Some(private) => {
            lines.extend([game::page::describe_link(private), PLAY_IN_TERMINAL.into()])
        }
        None => lines.extend(serves_page.then(|| NO_LOCAL_LINK.into())),
    }
    if let Some((link, invitation)) = view.link.as_ref().zip(view.invitation.as_ref()) {
        lines.push(invitation::terms(invitation));
        lines.push(format!("Send this link to the whole group:\n\n{INDENT}{link}\n"));
    }
    lines
}

fn how_to_join(view: &Announcement, has_page: bool, has_qr: bool) -> Option<String> {
    match &view.short_code {
        Some(short) => {
            Some(how_to_join_by_code(&view.hosting, &short.address, &short.code, has_qr))
        }
        None => (has_page && view.link.is_some()).then(|| TV_BY_LINK.into()),
    }
}

fn how_to_join_by_code(name: &str, address: &str, code: &str, has_qr: bool) -> String {
    let verb = if has_qr { "scan the QR code, or open" } else { "open" };
    format!(
        "Join \"{name}\"\n\nOn the same Wi-Fi, {verb} this address in a browser and type the \
         code:\n\n{INDENT}Address  {address}\n{INDENT}Code     {code}\n\n{TV_BY_CODE}\n"
    )
}

fn next_steps(has_host_link: bool, is_in_lobby: bool) -> Vec<String> {
    let play = has_host_link.then_some("To play in your browser, type: host-link");
    let others = [
        if is_in_lobby { game::plan::HOW_TO_START } else { "To end the night, type: last-hand" },
        "Type help for the host's commands.",
        "Ctrl-C stops; all chips are kept.",
    ];
    play.into_iter().chain(others).map(String::from).collect()
}

/// Returns the invitation's terms in one line, or why it admits nobody.
fn terms_line(view: &Announcement, game: &GameView, condition: &Condition) -> Option<String> {
    let invitation = game.invitation.as_ref()?;
    if let Some(advice) =
        game::room::advice(game).filter(|_| view.link.is_some() && !invitation.expired)
    {
        return Some(advice);
    }
    let link = condition.link.as_ref()?;
    Some(link.advice().unwrap_or_else(|| match view.link {
        Some(_) => link.to_string(),
        None => LOST_LINK.into(),
    }))
}
