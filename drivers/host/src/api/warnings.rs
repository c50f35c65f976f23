//! Finds what a request asks for in vain: a guard with a wrong name, a parameter that its route
//! does not read, or a time in the wrong unit. Released clients may send any of these, so they cause
//! a warning and never an error. The checks are pure. They quote names and numbers, but no key.

use super::query_string::parameters;
use super::{ApiRequest, Consistency, GroupRenewal, IdempotencyKey, OperationRequest};

/// The most characters of a client's text that a warning quotes or compares.
const QUOTE_CHARS: usize = 60;
/// The Unix milliseconds from 1973 to the year 5138. No recent time in another unit is among them.
const PLAUSIBLE_MS: std::ops::Range<u64> = 100_000_000_000..100_000_000_000_000;
/// Five minutes in milliseconds. As seconds, its multiples are whole days only every 125 days.
const ROUND_MS: u64 = 300_000;
/// The longest betting time that is more likely to be meant in seconds than for programs.
const SHORT_WINDOW_MS: u64 = 90;

/// A sentence for the author of a client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Warning {
    pub(super) subject: Subject,
    pub(super) text: String,
}

/// What a warning is about. Each subject has its own rate limit in the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Subject {
    Idempotency,
    /// Which block or event a response starts from.
    Position,
    Time,
    /// A parameter that resembles no guard.
    Parameter,
    /// An amount or a rule in the body.
    Value,
}

/// A header or parameter that protects a client from a repeated payment or an old response.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Guard {
    Key,
    MinHeight,
    Fresh,
    LastEventId,
}

/// Checks the query in `target`, and the names of the headers, of a request that was routed.
pub(super) fn of_head(request: &ApiRequest, target: &str, headers: &[&str]) -> Vec<Warning> {
    let query = target.split_once('?').map_or("", |(_, query)| query);
    let in_headers = headers.iter().filter_map(|name| header(request, name, headers));
    let in_query = parameters(query).filter_map(|(name, value)| parameter(request, &name, &value));
    in_headers.chain(since(request)).chain(in_query).collect()
}

/// Returns the warning for a write that has not used its idempotency key.
pub(super) fn unused_key() -> Warning {
    let text = "the header Idempotency-Key is ignored, so a retry repeats this request: a key \
                covers only transactions, invitations with chips and renewals of a group's link";
    Warning { subject: Subject::Idempotency, text: text.into() }
}

/// Checks the lifetime of a group's link.
pub(super) fn of_renewal(renewal: &GroupRenewal) -> Option<Warning> {
    let seconds = renewal.expires_in_seconds.filter(|seconds| seconds.is_multiple_of(ROUND_MS))?;
    let taken = format!("seconds, about {} days", seconds / (24 * 60 * 60));
    let advice = format!("write {} if it is in milliseconds", seconds / 1000);
    Some(wrong_unit("expires_in_seconds", seconds, &taken, &advice))
}

/// Checks the betting time of a new table.
pub(super) fn of_operation(operation: &OperationRequest) -> Option<Warning> {
    let OperationRequest::OpenTable { rules: Some(rules), .. } = operation else { return None };
    let ms = rules.window_ms;
    let advice = || format!("write {} if it is in seconds", ms * 1000);
    (1..=SHORT_WINDOW_MS)
        .contains(&ms)
        .then(|| wrong_unit("window_ms", ms, "milliseconds", &advice()))
}

/// Returns the start of a client's text in quotes, as printable ASCII.
pub(super) fn quoted(text: &str) -> String {
    let start: String = text.chars().take(QUOTE_CHARS).collect();
    let rest = if start.len() < text.len() { "..." } else { "" };
    format!("\"{}{rest}\"", start.escape_default())
}

fn header(request: &ApiRequest, name: &str, all: &[&str]) -> Option<Warning> {
    let guard = Guard::resembled_by(name)?;
    // A client may send the right header in addition, for several servers.
    let lacks = |right: &str| !all.iter().any(|name| name.eq_ignore_ascii_case(right));
    let is_missed = match guard {
        Guard::Key => request.is_write() && lacks(IdempotencyKey::HEADER),
        Guard::MinHeight | Guard::Fresh => true,
        Guard::LastEventId => matches!(request, ApiRequest::Events(_)) && lacks("last-event-id"),
    };
    is_missed.then(|| guard.warning("header", name))
}

fn parameter(request: &ApiRequest, name: &str, value: &str) -> Option<Warning> {
    if request.reads_chain()
        && let Some(demand) = Consistency::of_parameter(name, value)
    {
        let text = format!("the parameter {name} is ignored: {}", demand.err()?);
        return Some(Warning { subject: Subject::Position, text });
    }
    if request.reads_query() {
        return None;
    }
    Some(match Guard::resembled_by(name) {
        Some(guard) => guard.warning("parameter", name),
        None => {
            let text = format!("the parameter {} is ignored: see /v1/openapi.json", quoted(name));
            Warning { subject: Subject::Parameter, text }
        }
    })
}

fn since(request: &ApiRequest) -> Option<Warning> {
    let (ApiRequest::History(query) | ApiRequest::HistoryPage(query, _)) = request.route_only()
    else {
        return None;
    };
    // Zero is the start in any unit.
    let ms = query.since.filter(|ms| *ms != 0 && !PLAUSIBLE_MS.contains(ms))?;
    let (taken, advice) = if ms < PLAUSIBLE_MS.start {
        ("Unix milliseconds, before 1974", "multiply a time in seconds by 1000")
    } else {
        ("Unix milliseconds, after the year 5000", "convert microseconds or nanoseconds")
    };
    Some(wrong_unit("since", ms, taken, advice))
}

fn read_as(text: &str, taken: &str, advice: &str) -> String {
    bitcraps_api::user_text::line(&format!("{text:?} is read as {taken}: {advice}"))
}

fn wrong_unit(name: &str, value: u64, taken: &str, advice: &str) -> Warning {
    let text = format!("{name}: {}", read_as(&value.to_string(), taken, advice));
    Warning { subject: Subject::Time, text }
}

impl Guard {
    /// Compares only letters and digits, without a prefix such as `X-`, and allows for typos.
    fn resembled_by(name: &str) -> Option<Self> {
        let letters = name.chars().filter(char::is_ascii_alphanumeric).take(QUOTE_CHARS);
        let letters = letters.collect::<String>().to_ascii_lowercase();
        let word = letters.trim_start_matches('x').trim_start_matches("bitcraps");
        let has = |parts: &[&str]| parts.iter().any(|part| word.contains(part));
        let is_near = |right: &str, typos: usize| {
            word.len().abs_diff(right.len()) <= typos && strsim::osa_distance(word, right) <= typos
        };
        if has(&["idem", "potenc", "dedup", "repeatability"]) || is_near("idempotencykey", 3) {
            Some(Self::Key)
        } else if has(&["minheight", "minimumheight", "minblock", "blockheight"])
            || word == "height"
            || is_near("minheight", 2)
        {
            Some(Self::MinHeight)
        } else if has(&["consisten", "lineariz", "linearis"])
            || word.starts_with("fresh")
            || is_near("fresh", 1)
        {
            Some(Self::Fresh)
        } else {
            is_near("lasteventid", 2).then_some(Self::LastEventId)
        }
    }

    /// Says that the header or parameter `name` is ignored, and how to write this guard.
    fn warning(self, kind: &str, name: &str) -> Warning {
        let (subject, advice) = match self {
            Self::Key => (
                Subject::Idempotency,
                "only the header Idempotency-Key keeps a retry from paying twice",
            ),
            Self::MinHeight => {
                (Subject::Position, "a read of the chain takes the parameter min_height")
            }
            Self::Fresh => (Subject::Position, "a read of the chain takes the parameter fresh"),
            Self::LastEventId => {
                (Subject::Position, "a stream of events takes the header Last-Event-ID")
            }
        };
        Warning { subject, text: format!("the {kind} {} is ignored: {advice}", quoted(name)) }
    }
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::craps::Rules;

    use super::*;

    const PAY: &str = "POST /v1/transactions";

    fn check(line: &str, headers: &str) -> Vec<String> {
        let (method, target) = line.split_once(' ').unwrap();
        let request = ApiRequest::parse(method, target).ok().expect(line);
        let headers: Vec<_> = headers.split_whitespace().collect();
        of_head(&request, target, &headers).into_iter().map(|warning| warning.text).collect()
    }

    #[test]
    fn any_spelling_of_a_guard_names_the_right_one() {
        let keys = "X-Idempotency-Key idempotency_key IdempotencyKey Idempotence-Key Idempotent \
                    Idempotency-Token Indempotency-Key Idmepotnecy-Key Bitcraps-Idempotency-Id \
                    Repeatability-Request-ID X-Dedup-Id";
        let heights =
            "min-height minHeight MIN_HEIGHT min_heigth X-Min-Height Bitcraps-Height height";
        for (line, names, advice) in [
            (PAY, keys, "only the header Idempotency-Key keeps a retry from paying twice"),
            ("GET /v1/tables", heights, "a read of the chain takes the parameter min_height"),
            (
                "GET /v1/status",
                "Fresh frehs X-Fresh consistency",
                "a read of the chain takes the parameter fresh",
            ),
        ] {
            for name in names.split_whitespace() {
                let expected = |kind| [format!("the {kind} \"{name}\" is ignored: {advice}")];
                assert_eq!(check(line, name), expected("header"));
                assert_eq!(check(&format!("{line}?{name}=1"), ""), expected("parameter"));
            }
        }
    }

    #[test]
    fn whatever_has_no_effect_causes_one_warning() {
        for (line, headers, start) in [
            (
                "POST /v1/transactions?Idempotency-Key=a",
                "",
                "the parameter \"Idempotency-Key\" is ignored: only",
            ),
            ("POST /v1/transactions?wait=true", "", "the parameter \"wait\" is ignored: see"),
            ("GET /v1/metrics?fresh", "", "the parameter \"fresh\" is ignored: a read"),
            ("GET /v1/peers/anna/chat?min_height=1", "", "the parameter \"min_height\" is"),
            ("GET /v1/tables?fresh&min-height=1", "", "the parameter \"min-height\" is"),
            ("GET /v1/tables?min_height=-1", "", "the parameter min_height is ignored: it is not"),
            ("GET /v1/history?fresh=17", "", "the parameter fresh is ignored: it is neither"),
            ("GET /v1/events", "X-Last-Event-Id", "the header \"X-Last-Event-Id\" is ignored"),
            (
                "GET /v1/history?since=1800000000",
                "",
                "since: \"1800000000\" is read as Unix milliseconds, before",
            ),
            ("GET /v1/history/pages?player=anna&fresh&since=60", "", "since: \"60\""),
            (
                "GET /v1/history?since=1800000000000000",
                "",
                "since: \"1800000000000000\" is read as Unix milliseconds, after",
            ),
        ] {
            let warnings = check(line, headers);
            assert!(matches!(&warnings[..], [only] if only.starts_with(start)), "{warnings:?}");
        }
    }

    #[test]
    fn usual_request_causes_none() {
        let usual = "Host User-Agent Accept Accept-Encoding Authorization Content-Type Expect \
                     Refresh Cache-Control X-Request-Id X-Forwarded-For \
                     Sec-CH-Viewport-Height traceparent";
        for (line, headers) in [
            (PAY, usual),
            (PAY, "IDEMPOTENCY-KEY X-Idempotency-Key"),
            ("POST /v1/night?", ""),
            ("GET /v1/status?min_height=3&&fresh=False", "X-Idempotency-Key"),
            ("GET /v1/events?after=3", "Last-Event-ID"),
            ("GET /v1/history?since=0", ""),
            ("GET /v1/history?player=anna&since=1800000000000&fresh", ""),
        ] {
            assert_eq!(check(line, headers), [""; 0], "{line}");
        }
    }

    #[test]
    fn quoted_name_is_short_and_printable() {
        assert_eq!(quoted("a\r\n\"\u{1b}\u{202e}"), r#""a\r\n\"\u{1b}\u{202e}""#);
        assert_eq!(quoted(&"a".repeat(1000)), format!("\"{}...\"", "a".repeat(QUOTE_CHARS)));
    }

    #[test]
    fn only_a_duration_that_fits_another_unit_causes_a_warning() {
        let lifetime = |seconds| {
            let renewal =
                GroupRenewal { expires_in_seconds: Some(seconds), ..GroupRenewal::default() };
            of_renewal(&renewal).map(|warning| warning.text)
        };
        let warning = "expires_in_seconds: \"43200000\" is read as seconds, about 500 days: write \
                       43200 if it is in milliseconds";
        assert_eq!(lifetime(43_200_000).as_deref(), Some(warning));
        assert_eq!(
            [1, 7, 30, 100, 365, 3650].map(|days| lifetime(days * 86_400)),
            [const { None }; 6]
        );
        let is_short = |window_ms| {
            let rules = Some(Box::new(Rules { window_ms, ..Rules::default() }));
            of_operation(&OperationRequest::OpenTable { name: "a".into(), rules, bank: 1 })
                .is_some()
        };
        assert_eq!([0, 20, 90, 100, 20_000].map(is_short), [false, true, true, false, false]);
    }
}
