//! The named schemas of the REST API.
//!
//! The requests of ledger commands and the responses that `fen-json` declares as structs bring their own schemas,
//! and enumerations come from the Rust enums. Everything else is declared in the files of `schemas/`:
//!
//! ```text
//! Side = debit credit                      an enumeration
//! Period: The interval between payments.   an object and its description
//!   unit! PeriodUnit                       a required field and its type
//!   every u16 Defaults to 1                an optional field, with a description
//!   ..Fee                                  the fields of an object that is declared earlier
//! ```
//!
//! A type is a name that [`field_type_schema`] knows or the name of a schema. `T?` may be null, `[T]` is a list,
//! `[T]..16` has at most 16 elements, `{T}` is a map, and `u8:1..3` is a range.
//!
//! `ops/fen/tests/rest_schemas.rs` compares the schemas with what a running node accepts and returns.

use fen_access::Role;
use fen_json::schema::{Schemas, integer_schema, nullable_schema, schema_reference, string_schema};
use fen_json::{command, enums, may_exceed_f64, report};
use serde_json::{Value, json};

const SCHEMA_DECLARATION_FILES: [&str; 2] =
    [include_str!("schemas/ledger.txt"), include_str!("schemas/bank.txt")];

/// The statuses with which an event has taken effect.
const SUCCESS_STATUSES: [&str; 3] = ["created", "exists", "set"];

/// Returns all named schemas.
pub(super) fn all_named_schemas() -> Schemas {
    let mut schemas = command::request_schemas();
    schemas.extend(report::response_schemas());
    for text in SCHEMA_DECLARATION_FILES {
        add_declared_schemas(text, &mut schemas);
    }
    add_enumerations(&mut schemas);
    for (name, schema) in &mut schemas {
        if name.ends_with("Request") {
            schema["additionalProperties"] = json!(false);
        }
        if schema.get("properties").is_some() && schema.get("required").is_none() {
            schema["required"] = json!([]);
        }
        for (field, schema) in
            schema.get_mut("properties").and_then(Value::as_object_mut).into_iter().flatten()
        {
            if may_exceed_f64(field) && schema["format"] == "int64" {
                schema["x-fen-uint64"] = json!(true);
            }
        }
    }
    schemas
}

/// Returns the name of the schema of a `fen exec` response that lists `result`, and adds that schema.
pub(super) fn add_results_schema(result: &str, schemas: &mut Schemas) -> String {
    let name = format!("{result}Results");
    let properties =
        json!({"op": string_schema("text"), "results": {"type": "array", "items": schema_reference(result)}});
    let schema = json!({"type": "object", "required": ["op", "results"], "properties": properties});
    schemas.insert(name.clone(), schema);
    name
}

fn add_enumerations(schemas: &mut Schemas) {
    for (name, values) in
        enums::response_enumerations().into_iter().chain([("Role", Role::ALL.map(Role::name).to_vec())])
    {
        schemas.insert(name.to_owned(), json!({"type": "string", "enum": values}));
    }
    for (name, values) in enums::status_enumerations() {
        let success: Vec<&str> =
            SUCCESS_STATUSES.into_iter().filter(|status| values.contains(status)).collect();
        schemas.insert(name.to_owned(), json!({"type": "string", "enum": values, "x-fen-success": success}));
    }
}

/// Adds the schemas that a file declares.
fn add_declared_schemas(text: &str, schemas: &mut Schemas) {
    let mut current = "";
    for line in text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        if let Some(field) = line.strip_prefix("  ") {
            let inherited = field.strip_prefix("..").and_then(|other| schemas.get(other)).cloned();
            match (schemas.get_mut(current), inherited) {
                (Some(object), Some(other)) => inherit_schema_properties(object, &other),
                (Some(object), None) => add_field(object, field),
                (None, _) => {}
            }
        } else if let Some((name, values)) = line.split_once(" = ") {
            let values: Vec<&str> = values.split(' ').collect();
            schemas.insert(name.to_owned(), json!({"type": "string", "enum": values}));
        } else if let Some((name, description)) = line.split_once(':') {
            current = name;
            schemas.insert(
                name.to_owned(),
                json!({"type": "object", "description": description.trim(), "required": [], "properties": {}}),
            );
        }
    }
}

fn inherit_schema_properties(object: &mut Value, other: &Value) {
    for (name, schema) in other["properties"].as_object().into_iter().flatten() {
        object["properties"][name.as_str()] = schema.clone();
    }
    if let (Some(required), Some(more)) = (object["required"].as_array_mut(), other["required"].as_array()) {
        required.extend(more.iter().cloned());
    }
}

fn add_field(object: &mut Value, declaration: &str) {
    let mut words = declaration.splitn(3, ' ');
    let name = words.next().unwrap_or_default();
    let mut schema = field_type_schema(words.next().unwrap_or_default());
    if let Some(description) = words.next() {
        schema["description"] = json!(description);
    }
    if let (Some(name), Some(required)) = (name.strip_suffix('!'), object["required"].as_array_mut()) {
        required.push(json!(name));
    }
    object["properties"][name.trim_end_matches('!')] = schema;
}

/// Returns the schema of a type in the notation of this module.
pub(super) fn field_type_schema(text: &str) -> Value {
    if let Some(inner) = text.strip_suffix('?') {
        return nullable_schema(field_type_schema(inner));
    }
    if let Some((item, bound)) = text.strip_prefix('[').and_then(|rest| rest.rsplit_once(']')) {
        let mut list = json!({"type": "array", "items": field_type_schema(item)});
        if let Ok(length_max) = bound.trim_start_matches('.').parse::<u64>() {
            list["maxItems"] = json!(length_max);
        }
        return list;
    }
    if let Some(value) = text.strip_prefix('{').and_then(|rest| rest.strip_suffix('}')) {
        return json!({"type": "object", "additionalProperties": field_type_schema(value)});
    }
    if let Some((integer, range)) = text.split_once(':') {
        let mut schema = field_type_schema(integer);
        for (key, bound) in ["minimum", "maximum"].into_iter().zip(range.split("..")) {
            schema[key] = json!(bound.parse::<u64>().ok());
        }
        return schema;
    }
    match text {
        "any" => json!({}),
        "bool" => json!({"type": "boolean"}),
        "u8" => integer_schema::<u8>(),
        "u16" => integer_schema::<u16>(),
        "u32" => integer_schema::<u32>(),
        "u64" => integer_schema::<u64>(),
        other => string_schema(other).to_value(),
    }
}
