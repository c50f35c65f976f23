//! A table's chat as people see it: with a mark for the host, and without programs' signals.

use bitcraps_host::api::LineView;
use bitcraps_host::api::night::{STOPPED, is_signal};

use super::plain;

/// Returns the author and the text of a message, or `None` if it is a signal. `label` is its
/// author's, and `host` is the key of the table's owner.
///
/// No name can imitate the mark, because the label of one with parentheses ends with key digits.
pub(crate) fn shown(line: &LineView, label: &str, host: &str) -> Option<(String, String)> {
    let is_from_host = line.from == host;
    let text = match line.text.as_str() {
        // No other part of a terminal shows this notice.
        STOPPED if is_from_host => "the host has stopped".to_owned(),
        text if is_signal(text, is_from_host) => return None,
        text => plain(text),
    };
    Some((if is_from_host { format!("{label} (host)") } else { label.to_owned() }, text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signals_are_hidden_and_only_the_host_is_marked() {
        for (from, text, expected) in [
            ("ben", "/break", None),
            ("ben", "/back", None),
            ("anna", "[night] no goal, limit or break", None),
            ("anna", "welcome", Some("anna (host): welcome")),
            ("anna", STOPPED, Some("anna (host): the host has stopped")),
            ("ben", STOPPED, Some("ben: [night] the host has stopped")),
        ] {
            let line = LineView { from: from.into(), at_ms: 0, text: text.into() };
            let line = shown(&line, from, "anna").map(|(from, text)| format!("{from}: {text}"));
            assert_eq!(line.as_deref(), expected);
        }
    }
}
