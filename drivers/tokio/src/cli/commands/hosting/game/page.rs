//! The subcommands of `game` for the web page: `return`, `key-copies` and `host-link`.

use bitcraps_host::api::{HostLinkRequest, KeyReturnRequest};

use crate::cli::game::page::{describe_link, notices};
use crate::cli::output::qr::Qr;
use crate::cli::session::Session;

pub(super) async fn return_key(
    session: &Session,
    player: String,
    code: Vec<String>,
) -> anyhow::Result<()> {
    let player =
        session.client.return_key(&KeyReturnRequest { player, code: code.concat() }).await?;
    session.output.answer(&player, || {
        format!(
            "approved; the page has two minutes to collect the key of {}. If it shows another code \
             by now, enter that one",
            player.called
        )
    })
}

pub(super) async fn key_copies(session: &Session, switch: Option<String>) -> anyhow::Result<()> {
    let copies = match switch {
        Some(switch) => session.client.set_key_copies(switch == "on").await?,
        None => session.client.key_copies().await?,
    };
    session.output.answer(&copies, || {
        let names: Vec<&str> = copies.players.iter().map(|player| player.called.as_str()).collect();
        let names = if names.is_empty() { "nobody".into() } else { names.join(", ") };
        let state = if copies.enabled { "on" } else { "off" };
        let text = format!("new key copies are {state}; stored for: {names}\n{}", notices(&copies));
        text.trim_end().to_owned()
    })
}

pub(super) async fn host_link(session: &Session, new: bool, remote: bool) -> anyhow::Result<()> {
    let view = session.client.host_link(&HostLinkRequest { new_link: new, remote }).await?;
    if remote
        && !session.output.json
        && let Some((page, secret)) = view.link.split_once('#')
    {
        Qr::of_ticket(Some(page), secret)?.show();
    }
    session.output.answer(&view, || describe_link(&view))
}
