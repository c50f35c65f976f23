//! The short announcement for one person who plays with bots, and needs no invitation.

use bitcraps_host::api::HostLinkRequest;

use super::layout::INDENT;
use crate::cli::args::Host;
use crate::cli::game::condition::Condition;
use crate::cli::game::find;
use crate::cli::night::start::DEFAULT_NAME;
use crate::cli::output::Output;
use crate::cli::requests;
use crate::cli::session::Session;

/// Whether nothing suggests guests. A script always gets the link.
pub(crate) fn applies(host: &Host, network: &str, output: Output) -> bool {
    const FOR_GUESTS: [&str; 8] =
        ["players", "expires", "approve", "new-link", "lobby", "public", "via", "bluetooth"];
    let expects_guests = network != DEFAULT_NAME
        || host.typed.iter().any(|option| FOR_GUESTS.contains(&option.flag.as_str()));
    host.bots > 0 && host.open && !expects_guests && output.is_screen()
}

/// Prints and returns the host link. Prints nothing if there is none.
pub(crate) async fn announce(session: &Session) -> anyhow::Result<Option<String>> {
    let client = session.client.with_retries(requests::RETRIES);
    // The full announcement reports the reason.
    let Ok(private) = client.host_link(&HostLinkRequest::default()).await else { return Ok(None) };
    let mut lines =
        vec![format!("Play with the bots in your browser:\n\n{INDENT}{}\n", private.link)];
    lines.extend(Condition::of(&find::game(&client, None).await?).terms);
    lines.push("To invite friends, type: link".into());
    lines.push("Type help for the host's commands. Ctrl-C stops; all chips are kept.".into());
    session.output.words(&lines.join("\n"))?;
    Ok(Some(private.link))
}
