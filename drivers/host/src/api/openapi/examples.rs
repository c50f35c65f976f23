//! Copies the examples of the API reference into the description.

#[path = "../../../tests/shared/api_examples.rs"]
mod api_examples;

use serde_json::Value;

use self::api_examples::{JSON, Message, examples};

/// Gives each request body and successful response its first example. Nodes embed the description,
/// so later ones are left out.
pub(super) fn add(paths: &mut Value) {
    for example in examples().iter().filter(|example| example.status().starts_with('2')) {
        let line = &example.request.first_line;
        let (method, target) = line.split_once(' ').unwrap();
        let mut all = paths.as_object_mut().unwrap().iter_mut();
        let (_, methods) = all.find(|(path, _)| is_instance(target, path)).expect(line);
        let operation = methods.get_mut(method.to_lowercase()).expect(line);
        if let Some(body) = operation.get_mut("requestBody") {
            set_example(body, &example.request);
        }
        let response = operation["responses"].get_mut(example.status()).expect(line);
        set_example(response, &example.response);
    }
}

fn is_instance(target: &str, template: &str) -> bool {
    let path = target.split('?').next().unwrap();
    let mut segments = path.split('/').zip(template.split('/'));
    path.matches('/').count() == template.matches('/').count()
        && segments.all(|(given, wanted)| given == wanted || wanted.starts_with('{'))
}

fn set_example(body: &mut Value, message: &Message) {
    let media_type = message.media_type();
    let mut example = match media_type {
        // The schema of a stream describes one line.
        JSON | super::NDJSON => message.values().remove(0),
        _ => message.body.clone().into(),
    };
    lengthen_ids(&mut example);
    let content = body["content"].get_mut(media_type).expect(media_type);
    content.as_object_mut().unwrap().entry("example").or_insert(example);
}

/// Gives abbreviated keys and hashes, such as `85080820…`, their 64 digits.
fn lengthen_ids(value: &mut Value) {
    let lengthen = |text: &str| match text.strip_suffix('…') {
        Some(digits) if digits.len() == 8 && digits.bytes().all(|it| it.is_ascii_hexdigit()) => {
            digits.repeat(8)
        }
        Some(_) | None => text.to_owned(),
    };
    match value {
        Value::String(text) => *text = lengthen(text),
        Value::Array(items) => items.iter_mut().for_each(lengthen_ids),
        Value::Object(fields) => {
            fields.values_mut().for_each(lengthen_ids);
            let renamed = std::mem::take(fields).into_iter();
            *fields = renamed.map(|(name, value)| (lengthen(&name), value)).collect();
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

#[test]
fn every_operation_has_an_example() {
    let has_example = |body: &Value| {
        let mut contents = body["content"].as_object().into_iter().flatten();
        contents.any(|(_, content)| content.get("example").is_some())
    };
    for (method, path, operation) in super::operations() {
        let mut responses = operation["responses"].as_object().unwrap().values();
        assert!(
            responses.any(has_example) && operation.get("requestBody").is_none_or(has_example),
            "add an example of {method} {path} to the API reference"
        );
    }
}
