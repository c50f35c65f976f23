//! A table's chat as people see it: with a mark for the host, and without the requests to its program.

use bitcraps_api::LineView;
use bitcraps_protocol::night::is_request;

use super::plain;

/// Returns the author and the text of a message, or `None` if it is a request. `label` is its
/// author's, and `host` is the key of the table's owner.
///
/// No name can imitate the mark, because the label of one with parentheses ends with key digits.
pub(crate) fn shown(line: &LineView, label: &str, host: &str) -> Option<(String, String)> {
    let author = if line.from == host { format!("{label} (host)") } else { label.to_owned() };
    (!is_request(&line.text)).then(|| (author, plain(&line.text)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_are_hidden_and_only_the_host_is_marked() {
        for (from, text, expected) in [
            ("ben", "/break", None),
            ("ben", "/back", None),
            ("anna", "welcome", Some("anna (host): welcome")),
        ] {
            let line = LineView { from: from.into(), at_ms: 0, text: text.into() };
            let line = shown(&line, from, "anna").map(|(from, text)| format!("{from}: {text}"));
            assert_eq!(line.as_deref(), expected);
        }
    }
}
