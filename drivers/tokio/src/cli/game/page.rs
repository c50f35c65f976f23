//! The web page's part of a game, as text: key copies, requests for their return, and the host link.

use bitcraps_api::PersonView;
use bitcraps_host::api::{HostLinkView, KeyCopiesView};
use bitcraps_tokio::api_client::Client;

use super::find;
use crate::cli::output::labels;

/// The next step if the file of key copies is damaged.
pub(crate) const REPAIR: &str = "stop the node, and restore the file or delete its damaged lines; \
                                 players who still have their key can store it again from the menu";

/// The number of requests for keys that are listed. Anybody can make one.
const MAX_LISTED: usize = 5;

/// Presents the host link, with its risks.
pub(crate) fn describe_link(view: &HostLinkView) -> String {
    let reach = if !view.remote {
        "It works only on this computer; for your phone, use `game host-link --remote`."
    } else if view.link.starts_with("https:") {
        "Anyone who has it can approve buy-ins and take web players' chips."
    } else {
        "Without HTTPS, others on this network can intercept it, and then approve buy-ins and take \
         web players' chips."
    };
    format!("To play and manage the game, open your private link:\n\n  {}\n\n{reach}", view.link)
}

/// Returns the waiting requests for keys and any damage, as lines for `status`.
pub(crate) async fn status(client: &Client) -> String {
    try_key_copies(client).await.as_ref().map(notices).unwrap_or_default()
}

/// Returns the key copies, for commands that must work while the node is stuck.
pub(crate) async fn try_key_copies(client: &Client) -> Option<KeyCopiesView> {
    tokio::time::timeout(find::STATUS_TIMEOUT, client.key_copies()).await.ok()?.ok()
}

pub(crate) fn notices(copies: &KeyCopiesView) -> String {
    let requests = copies.waiting.iter().map(|player| request(player, "run: bitcraps game"));
    let more = copies.waiting.len().saturating_sub(MAX_LISTED);
    let more = (more > 0).then(|| format!("further requests for players' chips: {more}"));
    let requests = requests.take(MAX_LISTED).chain(more);
    let problem = copies.problem.iter().map(|problem| format!("{problem}; {REPAIR}"));
    requests.chain(problem).map(|line| line + "\n").collect()
}

/// Describes a request for a player's key. `verb` introduces the command.
pub(crate) fn request(player: &PersonView, verb: &str) -> String {
    let (label, word) = (&player.called, word(player));
    format!(
        "a browser asks for the chips of {label}; if {label} shows you its code, {verb} return \
         {word} CODE"
    )
}

/// Returns a player as one argument of a command.
pub(crate) fn word(player: &PersonView) -> String {
    labels::argument(&player.peer, &player.called)
}
