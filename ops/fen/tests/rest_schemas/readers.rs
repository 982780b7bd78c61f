//! Compares request schemas with what the node accepts. Requests have checks that their structs do not express.

use super::validator::ApiDescription;
use fen_json::FieldError;
use fen_json::command::{ExecCommand, parse_command};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// The `fen exec` commands of the routes that have no row in the operation table.
const EXEC_COMMANDS_OF_UNLISTED_ROUTES: [(&str, &str); 8] = [
    ("createAccounts", "create_accounts"),
    ("createTransfers", "create_transfers"),
    ("setLimits", "set_limits"),
    ("postPendingChains", "post_pending_chains"),
    ("voidPendingChains", "void_pending_chains"),
    ("putProduct", "put_product"),
    ("putDepositProduct", "put_deposit_product"),
    ("closeDays", "day_end"),
];

/// A place in a request: its JSON pointer, its schema, and a request that has a sample value there.
struct RequestField<'a> {
    pointer: String,
    schema: &'a Value,
    request: Value,
}

impl RequestField<'_> {
    fn request_with(&self, value: Value) -> Value {
        let mut request = self.request.clone();
        *request.pointer_mut(&self.pointer).unwrap() = value;
        request
    }

    /// Returns the path by which errors name this place.
    fn field(&self) -> String {
        self.pointer.replace("/0", "[0]").replace('/', ".").trim_start_matches('.').to_owned()
    }
}

/// Returns the fields of an object, except those that the node takes off a request before it reads the command.
fn own_properties(schema: &Value) -> impl Iterator<Item = (&String, &Value)> {
    let properties = schema["properties"].as_object().into_iter().flatten();
    properties.filter(|(_, schema)| schema.get("x-fen-envelope").is_none())
}

/// Returns every place that an operation's request schema declares, at any depth.
fn request_fields<'a>(description: &'a ApiDescription, operation: &'a Value) -> Vec<RequestField<'a>> {
    let body = &operation["requestBody"]["content"]["application/json"];
    let schema = description.resolve(&body["schema"]);
    let mut pending = vec![RequestField { pointer: String::new(), schema, request: body["example"].clone() }];
    let mut places = Vec::new();
    while let Some(place) = pending.pop() {
        for (name, schema) in own_properties(place.schema) {
            let mut request = place.request.clone();
            request.pointer_mut(&place.pointer).unwrap()[name.as_str()] = description.sample(schema);
            let pointer = format!("{}/{name}", place.pointer);
            pending.push(RequestField { pointer, schema: description.resolve(schema), request });
        }
        if let Some(items) = place.schema.get("items") {
            let (pointer, request) = (format!("{}/0", place.pointer), place.request.clone());
            pending.push(RequestField { pointer, schema: description.resolve(items), request });
        }
        places.push(place);
    }
    places
}

/// Sends an unknown field in every object of a request. The error lists the fields that the reader accepts
/// there, which must be exactly those of the schema.
pub(super) fn assert_same_fields(
    description: &ApiDescription,
    operation: &Value,
    send: &dyn Fn(&Value) -> Value,
) {
    for place in request_fields(description, operation) {
        if place.schema.get("properties").is_none() {
            continue;
        }
        let response = send(&place.request_with(json!({"probe": 1})));
        let location = format!("{} {}: {response}", operation["operationId"], place.pointer);
        let reason = response["error"]["reason"].as_str().expect(&location);
        let (_, known) = reason.split_once("expected one of ").expect(&location);
        let accepted: BTreeSet<&str> = known.split(", ").filter(|name| *name != "op").collect();
        assert_eq!(
            accepted,
            own_properties(place.schema).map(|(name, _)| name.as_str()).collect(),
            "{location}"
        );
    }
}

/// Parses a request body as the given command.
pub(super) fn parse(op: &str, body: &Value) -> Result<ExecCommand, FieldError> {
    let mut command = body.clone();
    command["op"] = json!(op);
    let text = command.to_string();
    parse_command(&fen_json::parse(&text).unwrap())
}

/// Checks that the reader of a ledger command accepts a value of each field's type, has the same bounds as
/// the schema, and requires no field of the example that the schema calls optional.
pub(super) fn assert_same_types(description: &ApiDescription, operation: &Value) {
    let other = EXEC_COMMANDS_OF_UNLISTED_ROUTES
        .into_iter()
        .find(|(id, _)| operation["operationId"] == *id)
        .map(|(_, op)| op);
    let Some(op) = operation["x-fen-op"].as_str().or(other) else { return };
    for place in request_fields(description, operation) {
        let rejects = |value: Value| {
            parse(op, &place.request_with(value)).err().filter(|error| {
                // The sample can conflict with the example's other fields.
                let is_conflict = ["conflicts", "combined", "entries exactly once"]
                    .iter()
                    .any(|text| error.reason.contains(text));
                error.field == place.field() && !is_conflict
            })
        };
        let location = format!("{op} {}", place.pointer);
        let sample = place.request.pointer(&place.pointer).unwrap();
        assert_eq!(rejects(sample.clone()), None, "{location}");
        for keyword in place.schema["x-fen-keywords"].as_array().into_iter().flatten() {
            assert_eq!(rejects(keyword.clone()), None, "{location}");
        }
        if let Some(maximum) = place.schema["maximum"].as_u64() {
            assert!(rejects(json!(maximum + 1)).is_some(), "{location}");
            // A deposit's ledger must also be a currency.
            if location != "put_deposit_product /ledger" {
                assert_eq!(rejects(json!(maximum)), None, "{location}");
            }
        }
        if let Some(length) = place.schema["maxItems"].as_u64() {
            let list = |length: u64| Value::Array((0..length).map(|_| sample[0].clone()).collect());
            assert_eq!(rejects(list(length)), None, "{location}");
            assert!(rejects(list(length + 1)).is_some(), "{location}");
        }
        // A deposit product and a migration need one of several fields.
        if place.pointer.is_empty() && !matches!(op, "put_deposit_product" | "migrate_loan") {
            let (mut minimal, required) =
                (place.request.clone(), place.schema["required"].as_array().unwrap());
            minimal.as_object_mut().unwrap().retain(|name, _| required.contains(&json!(name)));
            assert_eq!(parse(op, &minimal).err(), None, "{op}");
        }
    }
}
