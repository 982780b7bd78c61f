//! The named schemas of the REST API.
//!
//! Responses that `fen-json` declares as structs bring their own schemas, and enumerations come from the
//! Rust enums. The request of a write operation is declared by its row in the operation table. Everything
//! else, including the usual types of its fields, is declared in the files of `schemas/`:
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
use fen_book::operations::WriteOperation;
use fen_json::enums;
use fen_json::may_exceed_f64;
use fen_json::reply::{BalanceLineResponse, PositionResponse};
use fen_json::report::{
    AccountPageResponse, DayEndResponse, LoanStatementResponse, PortfolioResponse, Report, StatementResponse,
    TransferPageResponse, TrialBalanceResponse, TurnoversResponse,
};
use fen_json::responses::{HasSchema, MinorUnits, nullable_schema, schema_reference, string_schema};
use serde_json::{Map, Value, json};

/// Schemas by name.
pub(super) type SchemasByName = Map<String, Value>;

const SCHEMA_DECLARATION_FILES: [&str; 3] = [
    include_str!("schemas/ledger.txt"),
    include_str!("schemas/products.txt"),
    include_str!("schemas/bank.txt"),
];
const OPERATION_FIELDS: &str = include_str!("schemas/operations.txt");

/// The statuses with which an event has taken effect.
const SUCCESS_STATUSES: [&str; 3] = ["created", "exists", "set"];

/// Returns all named schemas.
pub(super) fn all_named_schemas() -> SchemasByName {
    let mut schemas = SchemasByName::new();
    for text in SCHEMA_DECLARATION_FILES {
        add_declared_schemas(text, &mut schemas);
    }
    add_operation_requests(&mut schemas);
    add_enumerations(&mut schemas);
    let responses = [
        PositionResponse::schema(),
        BalanceLineResponse::schema(),
        StatementResponse::schema(),
        LoanStatementResponse::schema(),
        DayEndResponse::schema(),
        TrialBalanceResponse::schema(),
        PortfolioResponse::schema(),
        TransferPageResponse::schema(),
        AccountPageResponse::schema(),
        TurnoversResponse::schema(),
    ];
    for mut response in
        responses.into_iter().chain(Report::REST_ROUTES.iter().map(|report| (report.result_schema)()))
    {
        extract_titled_schemas(&mut response, &mut schemas);
    }
    for (name, schema) in &mut schemas {
        if name.ends_with("Request") {
            schema["additionalProperties"] = json!(false);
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
pub(super) fn add_results_schema(result: &str, schemas: &mut SchemasByName) -> String {
    let name = format!("{result}Results");
    let properties =
        json!({"op": String::schema(), "results": {"type": "array", "items": schema_reference(result)}});
    let schema = json!({"type": "object", "required": ["op", "results"], "properties": properties});
    schemas.insert(name.clone(), schema);
    name
}

/// Returns the name of a write operation's request schema.
pub(super) fn request_schema_name(operation: WriteOperation) -> String {
    format!("{operation:?}Request")
}

fn add_operation_requests(schemas: &mut SchemasByName) {
    let mut declared = SchemasByName::new();
    add_declared_schemas(OPERATION_FIELDS, &mut declared);
    let declared = Value::Object(declared);
    let usual = &declared["fields"];
    let loan_terms = schemas.get("LoanTerms").and_then(|terms| terms["properties"].as_object()).cloned();
    for &operation in WriteOperation::ALL {
        let spec = operation.spec();
        let mut own = json!({"required": [], "properties": {}});
        for declaration in spec.field_types {
            add_field(&mut own, declaration);
        }
        let has_terms = matches!(operation, WriteOperation::OpenLine | WriteOperation::Disburse);
        let mut properties = loan_terms.clone().filter(|_| has_terms).unwrap_or_default();
        for &field in spec.area.common_fields().iter().chain(spec.fields) {
            if let Some(schema) = own["properties"].get(field).or_else(|| usual["properties"].get(field)) {
                properties.insert(field.to_owned(), schema.clone());
            }
        }
        let description = format!("The fields of `{}`.", spec.name);
        schemas.insert(
            request_schema_name(operation),
            json!({"type": "object", "description": description, "required": spec.required, "properties": properties}),
        );
    }
}

fn add_enumerations(schemas: &mut SchemasByName) {
    for (name, values) in
        enums::non_status_enumerations().into_iter().chain([("Role", Role::ALL.map(Role::name).to_vec())])
    {
        schemas.insert(name.to_owned(), json!({"type": "string", "enum": values}));
    }
    for (name, values) in enums::status_enumerations() {
        let success: Vec<&str> =
            SUCCESS_STATUSES.into_iter().filter(|status| values.contains(status)).collect();
        schemas.insert(name.to_owned(), json!({"type": "string", "enum": values, "x-fen-success": success}));
    }
}

/// Moves every schema that has a title into `schemas`, and leaves a reference in its place.
fn extract_titled_schemas(node: &mut Value, schemas: &mut SchemasByName) {
    let Some(fields) = node.as_object_mut() else { return };
    for child in fields.values_mut() {
        extract_titled_schemas(child, schemas);
    }
    let Some(name) = fields.get("title").and_then(Value::as_str).map(str::to_owned) else { return };
    fields.remove("title");
    let field_description = fields.remove("description");
    if let Some(description) = fields.remove("$comment") {
        fields.insert("description".to_owned(), description);
    }
    let is_nullable = fields.insert("type".to_owned(), json!("object")).is_some_and(|kind| kind.is_array());
    let mut replacement =
        if is_nullable { nullable_schema(schema_reference(&name)) } else { schema_reference(&name) };
    if let Some(description) = field_description {
        replacement["description"] = description;
    }
    schemas.insert(name, std::mem::replace(node, replacement));
}

/// Adds the schemas that a file declares.
fn add_declared_schemas(text: &str, schemas: &mut SchemasByName) {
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
        "text" => String::schema(),
        "bool" => bool::schema(),
        "u8" => u8::schema(),
        "u16" => u16::schema(),
        "u32" => u32::schema(),
        "u64" => u64::schema(),
        "uint128" => json!({"type": "string", "format": "id", "pattern": "^[0-9]+$"}),
        "signed_money" => MinorUnits::<i128>::schema(),
        "sum" => MinorUnits::<fen_ledger::Total>::schema(),
        "time" => json!({"type": "string", "format": "date-time"}),
        "hash" => json!({"type": "string", "pattern": "^[0-9a-fA-F]{64}$"}),
        other => string_schema(other),
    }
}
