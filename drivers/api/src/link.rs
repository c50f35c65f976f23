//! Invitation links as messengers and mail filters rewrite them.

use alloc::format;
use alloc::string::String;

/// A link's `#` after one, two or three rounds of percent-encoding.
const ENCODED_HASH: [&str; 3] = ["%23", "%2523", "%252523"];

/// Returns the part of pasted text in which to look for a ticket. This leaves out the start of a
/// link, whose host name could look like a ticket.
pub(crate) fn strip_url(text: &str) -> &str {
    let lower = text.to_ascii_lowercase();
    let after = |mark: &str| {
        let mut ends = lower.match_indices(mark).map(|(at, _)| at + mark.len());
        ends.find(|end| lower[*end..].starts_with("ticket"))
    };
    // Proofpoint's URL Defense writes `-23`.
    let start = ENCODED_HASH.into_iter().chain(["#", "-23"]).filter_map(after).min();
    let fragment = || lower.find('#').filter(|at| lower[*at..].contains("ticket"));
    &text[start.or_else(fragment).unwrap_or(0)..]
}

/// Returns the relative URL to redirect to if a request's `target` (path and query) contains a
/// link's fragment, because its `#` was percent-encoded. Both may contain a secret: do not log them.
pub fn redirect(target: &str) -> Option<String> {
    let (before, fragment) = ENCODED_HASH.iter().find_map(|mark| target.split_once(mark))?;
    // The browser resolves the URL against the directory of the whole path.
    let path = target.split('?').next().unwrap_or_default();
    let depth = path.get(before.len()..).unwrap_or_default().matches('/').count();
    Some(format!("./{}#{fragment}", "../".repeat(depth)))
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::wire::{armor, dearmor};

    use super::*;

    #[test]
    fn a_ticket_survives_rewritten_links() {
        let ticket = armor("ticket1", &[7; 80]);
        let (start, end) = ticket.split_at(50);
        let page = "http%3A%2F%2Fticket1.example%3A7713%2F";
        for link in [
            format!("http://ticket1.example/#{ticket}"),
            format!("http://ticket1.example/%23{ticket}"),
            format!("(http://a/%23{}).", ticket.to_uppercase()),
            format!("http://a/?fbclid=x#{ticket}?utm_source=mail#top"),
            format!("http://a/#table=1&{ticket}&utm_medium=chat"),
            format!("{ticket} #gamenight"),
            format!("https://filter.example/?url={page}%23{ticket}&data=05%7C02#x"),
            format!("https://filter.example/?q={}%2523{ticket}%26a", page.replace('%', "%25")),
            format!("https://filter.example/v2/url?u=http-3A__a-3A7713_-23{ticket}&d=Dw"),
            format!("https://filter.example/v3/__http://a/*{ticket}__;Iw!!x$"),
            format!("http://a/#{start}%0D%0A%3E%20{end}"),
            format!("http://a/#{start}%E2%80%8B{end}"),
            format!("http://a/#tic\r\n> {}", &ticket[3..]),
        ] {
            assert_eq!(dearmor("ticket1", strip_url(&link)), Ok([7; 80].into()), "{link}");
        }
    }

    #[test]
    fn an_encoded_fragment_redirects_to_the_page_and_nowhere_else() {
        for (target, expected) in [
            ("/%23ticket1a&table=1", Some("./#ticket1a&table=1")),
            ("/%2523ticket1a?utm=a/b", Some("./#ticket1a?utm=a/b")),
            ("/?fbclid=x%23ticket1a", Some("./#ticket1a")),
            ("/%23//other.example", Some("./../../#//other.example")),
            ("/main.js?v=1", None),
        ] {
            assert_eq!(redirect(target).as_deref(), expected);
        }
    }
}
