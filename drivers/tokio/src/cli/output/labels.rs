//! Players' labels for text output.

use std::time::Duration;

use bitcraps_tokio::api_client::Client;
use ratatui::text::Span;
use tokio::time::timeout;

use super::names::short;

/// The time limit of a lookup. `status` has to work while the node is stuck.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(3);

pub(crate) use bitcraps_api::names::UNNAMED_HOST;

/// The labels of some accounts.
#[derive(Debug, Default)]
pub(crate) struct Labels(bitcraps_api::names::Labels);

impl Labels {
    /// Fetches the labels of these public keys. If that fails, short keys stand in for them.
    /// Last known names will do, because an outage's messages need them.
    pub(crate) async fn fetch<'a>(
        client: &Client,
        keys: impl IntoIterator<Item = &'a String>,
    ) -> Self {
        let mut keys: Vec<&str> = keys.into_iter().map(String::as_str).collect();
        keys.sort_unstable();
        keys.dedup();
        let labels = timeout(LOOKUP_TIMEOUT, client.accepting_stale().labels(&keys)).await;
        Self(labels.ok().and_then(Result::ok).unwrap_or_default())
    }

    pub(crate) fn of<'a>(&'a self, key: &'a str) -> &'a str {
        self.0.get(key).map_or_else(|| short(key), String::as_str)
    }
}

/// Fetches the label of one public key.
pub(crate) async fn label(client: &Client, key: &str) -> String {
    Labels::fetch(client, [&key.to_owned()]).await.of(key).to_owned()
}

/// Returns whether a label is a name, and not the start of the public `key`.
pub(crate) fn has_name(key: &str, label: &str) -> bool {
    !key.starts_with(label)
}

/// Returns a player as one argument of a command, for a shell or the console of `host`.
pub(crate) fn argument(key: &str, label: &str) -> String {
    if label.starts_with(['-', '#']) {
        return short(key).to_owned();
    }
    if label.chars().all(|letter| letter.is_alphanumeric() || "#_-.".contains(letter)) {
        return label.to_owned();
    }
    crate::cli::sys::quote(label).unwrap_or_else(|| short(key).to_owned())
}

/// Shortens a label to `width` columns. The end of a label may be all that distinguishes it, so a
/// shortened one ends with the start of the player's `key`.
pub(crate) fn fit(label: &str, key: &str, width: usize) -> String {
    let columns = |text: &str| Span::raw(text).width();
    if columns(label) <= width {
        return label.to_owned();
    }
    let (name, digits) = label.rsplit_once('#').unwrap_or((label, ""));
    let suffix = format!("…#{}", digits.max(short(key)));
    let mut name = name.to_owned();
    while columns(&name) + columns(&suffix) > width && name.pop().is_some() {}
    name + &suffix
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_label_is_one_harmless_argument() {
        let key = "0123456789abcdef";
        assert_eq!(argument(key, "anna#0123"), "anna#0123");
        assert_eq!(argument(key, "Mary Ann"), "'Mary Ann'");
        assert_eq!(argument(key, "--all"), "01234567");
        for label in ["O'Brien", "$(reboot); x", "a\"b", "a`b`!"] {
            assert_eq!(shlex::split(&argument(key, label)).unwrap(), [label]);
        }
    }

    #[test]
    fn shortened_label_keeps_its_key_digits() {
        let key = "0123456789abcdef";
        assert_eq!(fit("anna#0123", key, 14), "anna#0123");
        assert_eq!(fit("anna the second", key, 14), "anna…#01234567");
        assert_eq!(fit("annabel#0123456789", key, 14), "an…#0123456789");
    }
}
