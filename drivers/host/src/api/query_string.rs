//! Decodes query strings, as `application/x-www-form-urlencoded`.

use std::borrow::Cow;
use std::str::FromStr;

use super::RequestError;

/// A decoded name and value. A name without `=` has an empty value.
pub(super) type Parameter<'a> = (Cow<'a, str>, Cow<'a, str>);

/// Returns the parameters in order. `+` is a space, and a `%` that starts no escape is kept.
pub(super) fn parameters(query: &str) -> impl Iterator<Item = Parameter<'_>> {
    form_urlencoded::parse(query.as_bytes())
}

/// Returns the value of `name`, which must be the query's only parameter.
pub(super) fn only<'a>(query: &'a str, name: &str) -> Result<Option<Cow<'a, str>>, RequestError> {
    let mut found = None;
    for (key, value) in parameters(query) {
        if key != name || found.replace(value).is_some() {
            let message = format!("unexpected {key:?}: the only parameter is {name}=…, given once");
            return Err(RequestError::invalid(message));
        }
    }
    Ok(found)
}

/// Parses a number or a cursor. These contain no spaces, so a space is the decoded sign of `+5`.
pub(super) fn numeric<T: FromStr>(value: &str) -> Result<T, T::Err> {
    with_plus(value).parse()
}

/// Restores the plus signs of a number, which a query string turns into spaces.
pub(super) fn with_plus(value: &str) -> String {
    value.replace(' ', "+")
}
