//! Prints the invitation of `host`, with its terms.

use bitcraps_host::api::{
    Code, GroupInvitationRequest, GroupInvitationView, HostLinkRequest, TrustView,
};
use bitcraps_tokio::client::ClientError;
use bitcraps_tokio::runtime::Running;
use serde::Serialize;

use super::{game, invite, night, reach};
use crate::cli::network::validators;
use crate::cli::output::{aside, grouped, plain, qr};
use crate::cli::session::Session;

const NO_LOCAL_LINK: &str = "For a private link to the host's tools, run this where no guest can \
                             see it: bitcraps game host-link --remote";

/// The JSON form of the announcement.
#[derive(Serialize)]
struct Announcement {
    hosting: String,
    night: u32,
    /// The URL for browsers, or the ticket if the page is not served; `None` if it was revoked.
    link: Option<String>,
    /// Whether the link works only on the local network.
    local_only: bool,
    /// The private link to the host's tools, if the page is served on a loopback address.
    host_link: Option<String>,
    #[serde(flatten)]
    invitation: Option<GroupInvitationView>,
    trust: Option<TrustView>,
}

/// Prints the current link with its terms, and the network's trust assumptions. Returns the host
/// link, if the page is served on a loopback address.
pub(super) async fn announce(
    session: &Session,
    running: &Running,
    is_new: bool,
    with_qr: bool,
) -> anyhow::Result<Option<String>> {
    let client = session.client.with_retries(night::RETRIES);
    let page = running.current_link_page();
    let page = page.as_deref();
    let status = client.status().await?;
    let game = client.game(&status.peer).await?;
    let request = GroupInvitationRequest { keep_current: true, ..Default::default() };
    let invitation = night::found(client.invite_group(&request).await)?;
    let link = invitation.as_ref().map(|it| match page {
        Some(page) => format!("{page}#{}", it.ticket),
        None => it.ticket.clone(),
    });
    if let Some(invitation) = invitation.as_ref().filter(|_| with_qr && !session.output.json) {
        aside(&qr::code(page, &invitation.ticket).unwrap_or_else(|it| format!("warning: {it}")));
    }
    let (hosting, trust) = (plain(&status.name), status.trust());
    let private = match running.page_url() {
        Some(_) => match client.host_link(&HostLinkRequest::default()).await {
            Err(ClientError::Refused(failure)) if failure.code == Code::Refused => None,
            result => Some(result?),
        },
        None => None,
    };
    let host_link = private.as_ref().map(|it| it.link.clone());
    let limit = invitation.as_ref().and_then(|it| reach::limit(page, &it.ticket));
    let local_only = limit.is_some();
    let view =
        Announcement { hosting, night: game.night, link, local_only, host_link, invitation, trust };
    session.output.answer(&view, || {
        let mut lines = vec![format!(
            "hosting \"{}\": night {} {} at table {}, with a bank of {} chips",
            view.hosting,
            game.night,
            if is_new { "begins" } else { "continues" },
            game.table,
            grouped(game.tonight.bank_chips)
        )];
        if let Some((link, invitation)) = view.link.as_ref().zip(view.invitation.as_ref()) {
            lines.push(format!("Send this link to the whole group:\n\n  {link}\n"));
            lines.push(invite::terms(invitation));
            lines.extend(
                limit
                    .filter(|_| !reach::is_loopback_link(running))
                    .map(|limit| format!("note: {limit}")),
            );
            lines.extend(reach::notes(running));
        }
        let obstacle = game.invitation.as_ref().and_then(|it| match it {
            _ if view.link.is_none() => Some("was revoked"),
            it if it.expired => Some("has expired"),
            it => (it.taken >= it.places).then_some("is full"),
        });
        lines.extend(
            obstacle.map(|it| format!("The link {it}. To admit new players, type: invite")),
        );
        lines.extend(view.trust.as_ref().map(validators::sentences));
        lines
            .push("A friend with a laptop becomes a validator with `join LINK --validate`.".into());
        lines.extend(private.as_ref().map(game::page::describe_link));
        if running.page_url().is_some() && private.is_none() {
            lines.push(NO_LOCAL_LINK.into());
        }
        lines.push("To play in another terminal, run: bitcraps play".into());
        lines.push("Type help for the host's commands. Ctrl-C stops; all chips are kept.".into());
        lines.join("\n")
    })?;
    Ok(view.host_link)
}
