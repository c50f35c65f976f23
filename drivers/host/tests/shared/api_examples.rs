//! Reads the examples in the API reference. They are copied into `openapi.json`, and the tests of
//! `bitcraps-tokio` run them against a node.
//!
//! An example is an `http` code block: a request, an empty line and a response. Each has a
//! first line, any headers and any body.

use bitcraps_protocol::craps::Rules;
use serde_json::{Deserializer, Value};

pub(crate) const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/reference/api.md");

pub(crate) const JSON: &str = "application/json";

pub(crate) struct Example {
    pub(crate) request: Message,
    pub(crate) response: Message,
}

pub(crate) struct Message {
    /// Such as `GET /v1/status` or `200 OK`.
    pub(crate) first_line: String,
    pub(crate) headers: Vec<String>,
    pub(crate) body: String,
}

/// Returns the examples in the order of the page.
pub(crate) fn examples() -> Vec<Example> {
    let page = std::fs::read_to_string(PAGE).unwrap().replace('\r', "");
    let blocks = page.split("```http\n").skip(1).map(|rest| rest.split("```").next().unwrap());
    let examples = blocks.map(|block| {
        let (request, response) = block.split_once("\n\n").unwrap_or_else(|| panic!("{block}"));
        Example { request: Message::parse(request), response: Message::parse(response) }
    });
    examples.collect()
}

impl Example {
    pub(crate) fn status(&self) -> &str {
        self.response.first_line.split(' ').next().unwrap()
    }
}

impl Message {
    fn parse(text: &str) -> Self {
        let mut lines = text.lines().peekable();
        let first_line = lines.next().unwrap().to_owned();
        let is_header = |line: &&str| line.starts_with(char::is_uppercase);
        let headers = std::iter::from_fn(|| lines.next_if(is_header)).map(str::to_owned).collect();
        Self { first_line, headers, body: lines.collect::<Vec<_>>().join("\n") }
    }

    pub(crate) fn media_type(&self) -> &str {
        self.headers.iter().find_map(|it| it.strip_prefix("Content-Type: ")).unwrap_or(JSON)
    }

    /// Parses the body's JSON values. `"rules":{…}` stands for the standard rules, and any other
    /// `{…}` becomes an empty object.
    pub(crate) fn values(&self) -> Vec<Value> {
        let rules = format!("\"rules\":{}", serde_json::to_string(&Rules::default()).unwrap());
        let body = self.body.replace("\"rules\":{…}", &rules).replace("{…}", "{}");
        let values = Deserializer::from_str(&body).into_iter();
        values.map(|value| value.unwrap_or_else(|error| panic!("{error}: {body}"))).collect()
    }
}
