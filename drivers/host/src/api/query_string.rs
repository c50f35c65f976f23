//! Reads query strings, as `application/x-www-form-urlencoded`.
//!
//! A route declares a parameter by reading it from a [`Query`]. Any other parameter is refused, so
//! that no request is handled without a guard that its sender relies on.

use std::borrow::Cow;
use std::str::FromStr;

use bitcraps_api::RequestError;
use bitcraps_protocol::collections::SortedSet;

/// The parameters of one request.
pub(super) struct Query<'a> {
    /// Decoded names and values. A name without `=` has an empty value.
    given: Vec<(Cow<'a, str>, Cow<'a, str>)>,
    /// The names that the route has asked for.
    known: SortedSet<&'static str>,
}

impl<'a> Query<'a> {
    /// Splits a target into its path and its query, in which `+` is a space, and a `%` that starts
    /// no escape is kept.
    pub(super) fn split(target: &'a str) -> (&'a str, Self) {
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let given = form_urlencoded::parse(query.as_bytes()).collect();
        (path, Self { given, known: SortedSet::new() })
    }

    /// Reads a parameter, which may be given at most once.
    pub(super) fn text(&mut self, name: &'static str) -> Result<Option<&str>, RequestError> {
        self.known.insert(name);
        let mut values = self.given.iter().filter(|(given, _)| given == name);
        match (values.next(), values.next()) {
            (first, None) => Ok(first.map(|(_, value)| value.as_ref())),
            (_, Some(_)) => Err(RequestError::invalid(format!("give {name} only once"))),
        }
    }

    /// Reads a whole number.
    pub(super) fn number<T: FromStr>(
        &mut self,
        name: &'static str,
    ) -> Result<Option<T>, RequestError> {
        let Some(value) = self.text(name)? else { return Ok(None) };
        with_plus(value).parse().map(Some).map_err(|_| {
            RequestError::invalid(format!("{name} must be a whole number in range, not {value:?}"))
        })
    }

    /// Reads a boolean, which is false if it is absent, and true if it has no value.
    pub(super) fn flag(&mut self, name: &'static str) -> Result<bool, RequestError> {
        let Some(value) = self.text(name)? else { return Ok(false) };
        match &*value.to_lowercase() {
            "" | "true" | "1" | "yes" => Ok(true),
            "false" | "0" | "no" => Ok(false),
            _ => Err(RequestError::invalid(format!("{name} must be true or false, not {value:?}"))),
        }
    }

    /// Refuses any parameter that has not been read.
    pub(super) fn finish(self) -> Result<(), RequestError> {
        let unknown = self.given.iter().find(|(name, _)| !self.known.contains(name.as_ref()));
        let Some((name, _)) = unknown else { return Ok(()) };
        let known = Vec::from_iter(self.known).join(", ");
        let known = if known.is_empty() { "no parameters" } else { &format!("only {known}") };
        Err(RequestError::invalid(format!("unknown parameter {name:?}: this route takes {known}")))
    }
}

/// Restores the plus sign of a number or cursor, which a query string turns into a space.
pub(super) fn with_plus(value: &str) -> String {
    value.replace(' ', "+")
}
