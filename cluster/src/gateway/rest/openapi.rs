//! The `OpenAPI` description of the REST API, from which clients are generated. It is derived from
//! `routes.rs` and the response type declarations. `cluster/api/openapi.json` is a copy for use without a
//! running node, and the test below regenerates it.
//!
//! With `?numbers=text` it describes the responses to `Fen-Numbers: text` and makes every call of the
//! generated client send that header. This is for languages whose numbers are doubles.

use super::routes::{self, Parameter, ParameterKind, ROUTES, Route, RouteResponse};
use super::{error, json};
use axum::extract::RawQuery;
use axum::http::StatusCode;
use axum::response::Response;
use fen_json::may_exceed_f64;
use fen_json::reply::{
    AccountResponse, BalanceLineResponse, BalancesResponse, PositionResponse, TransferResponse,
};
use fen_json::report::{Report, ReportParameters, ReportRoute};
use fen_json::responses::{HasSchema, Minor, object};
use serde_json::{Map, Value, json as value};
use std::sync::LazyLock;

const ABOUT: &str = "A double-entry ledger API for users and tools. Requests and replies use the JSON format of `fen \
     exec`: ids and amounts are strings, and amounts are in minor units. A rejection by the ledger is a \
     result with a status for each event, not an error. A call that gets no response can be retried \
     unchanged: ids are idempotency keys, so nothing is applied twice. Integers that can exceed 2^53 \
     (timestamps, `user_data_64`) are returned as strings if the request has `Fen-Numbers: text`.";

/// The error responses, each with its name, HTTP status and description.
const ERROR_RESPONSES: [(&str, &str, &str); 10] = [
    (
        "Wrong",
        "400",
        "The body is not a valid command, or the cluster cannot accept it as a whole; nothing was applied",
    ),
    ("Unknown", "401", "Not authenticated: use a certificate or `Authorization: Bearer TOKEN`"),
    (
        "Forbidden",
        "403",
        "The caller's grants do not allow the request, or it is a cross-site browser request",
    ),
    ("Nothing", "404", "No record has this id"),
    ("TooSlow", "408", "The request was not completely received in time"),
    ("TooLarge", "413", "The body exceeds the maximum command size"),
    ("NoJson", "415", "A browser request has a content type other than application/json"),
    ("TooMany", "429", "Too many requests are in flight from this address: retry unchanged"),
    ("NotNow", "503", "The node is overloaded or there is currently no leader: retry unchanged"),
    ("NoRoom", "507", "A disk is full; nothing was applied"),
];
/// The error statuses of a request without a body.
const READ_ERROR_STATUSES: [&str; 5] = ["400", "401", "403", "429", "503"];

static DESCRIPTION: LazyLock<Value> = LazyLock::new(description);

/// Builds the `OpenAPI` document.
fn description() -> Value {
    let mut paths = Map::new();
    for route in ROUTES {
        paths.entry(route.path).or_insert_with(|| value!({}))[route.method] = route_operation(route);
    }
    for report in Report::ROUTES {
        paths.entry(report.path).or_insert_with(|| value!({}))["get"] = report_operation(report);
    }
    let headers =
        value!({"Retry-After": {"schema": u64::schema()}, "Fen-Retry-Ms": {"schema": u64::schema()}});
    let error_responses = ERROR_RESPONSES.iter().map(|(name, _, summary)| {
        let error = value!({"$ref": "#/components/schemas/Error"});
        let mut response =
            value!({"description": summary, "content": {"application/json": {"schema": error}}});
        match *name {
            "NotNow" => response["headers"] = headers.clone(),
            "Unknown" => response["headers"] = value!({"WWW-Authenticate": {"schema": String::schema()}}),
            _ => {}
        }
        ((*name).to_owned(), response)
    });
    let schemas = schemas();
    let mut paths = Value::Object(paths);
    replace_with_refs(&mut paths, &schemas);
    let mut components = schemas.clone();
    for (name, schema) in components.as_object_mut().into_iter().flatten() {
        let mut others = schemas.clone();
        others.as_object_mut().and_then(|others| others.remove(name));
        replace_with_refs(schema, &others);
    }
    value!({
        "openapi": "3.1.0",
        "info": {"title": "Fen", "version": "1", "description": ABOUT},
        "paths": paths,
        "components": {
            "parameters": {
                "TimeoutMs": {"name": "Fen-Timeout-Ms", "in": "header", "schema": u64::schema(),
                    "description": "The request timeout; defaults to 10 s, at most one minute"},
                "Read": {"name": "Fen-Read", "in": "header", "schema": {"type": "string", "enum": ["member", "snapshot"]},
                    "description": "`member`: any replica of the shard may serve the read from its own, possibly \
                         stale, state; the response carries Fen-Age-Ms. By default the leader serves the \
                         read, which reflects every earlier acknowledged write. `snapshot`: `lookup_accounts` \
                         shows all accounts at one point in time, across shards"},
            },
            "responses": error_responses.collect::<Map<String, Value>>(),
            "schemas": components,
        },
    })
}

/// Returns the named schemas, which become types in generated clients.
fn schemas() -> Value {
    let text = String::schema;
    let (amount, flags) = (Minor::<u128>::schema(), Vec::<String>::schema());
    let error = object([
        ("field", "Path of the invalid field, such as events[0].flags[1]", text(), ""),
        ("reason", "", text(), ""),
        (
            "code",
            "Stable error code, such as permission_denied. Absent in release 0.3.0 and earlier",
            text(),
            "skip_serializing_if",
        ),
        (
            "proposal",
            "With awaiting_approval: the id of the proposal",
            value!({"type": "integer", "format": "int64"}),
            "skip_serializing_if",
        ),
        ("shard", "With shard_unavailable: the number of the shard", u32::schema(), "skip_serializing_if"),
    ]);
    let data =
        value!({"user_data_128": text(), "user_data_64": u64::schema(), "user_data_32": u32::schema()});
    let opening = value!({"type": "object", "properties": {"side": {"type": "string", "enum": ["debit", "credit"]},
        "amount": amount, "contra_account_id": text(), "transfer_id": text()}});
    let mut account = value!({"type": "object", "required": ["id", "ledger", "code"], "properties": {"id": text(),
        "ledger": u32::schema(), "code": u16::schema(), "flags": flags, "limit": amount, "opening_balance": opening}});
    let mut transfer = value!({"type": "object", "required": ["id"], "properties": {"id": text(), "debit_account_id": text(),
        "credit_account_id": text(), "amount": amount, "pending_id": text(), "timeout": u32::schema(), "ledger": u32::schema(),
        "code": u16::schema(), "flags": flags, "timestamp": u64::schema()}});
    for event in [&mut account, &mut transfer] {
        if let (Some(fields), Some(data)) = (event["properties"].as_object_mut(), data.as_object()) {
            fields.extend(data.clone());
        }
    }
    value!({
        "Error": object([("error", "", error, "")]),
        "Reply": routes::reply(&value!({})),
        "Outcomes": routes::reply(&routes::outcome()),
        "Transfers": routes::reply(&TransferResponse::schema()),
        "BalanceLines": routes::reply(&BalanceLineResponse::schema()),
        "AccountEvent": account,
        "TransferEvent": transfer,
        "Position": PositionResponse::schema(),
        "Balances": BalancesResponse::schema(),
        "Account": AccountResponse::schema(),
        "Transfer": TransferResponse::schema(),
        "BalanceLine": BalanceLineResponse::schema(),
        "Outcome": routes::outcome(),
    })
}

/// Replaces inline copies of named schemas with references.
fn replace_with_refs(node: &mut Value, schemas: &Value) {
    let matching = schemas.as_object().into_iter().flatten().find(|(_, schema)| **schema == *node);
    if let Some((name, _)) = matching {
        *node = value!({"$ref": format!("#/components/schemas/{name}")});
        return;
    }
    match node {
        Value::Object(fields) => fields.values_mut().for_each(|field| replace_with_refs(field, schemas)),
        Value::Array(items) => items.iter_mut().for_each(|item| replace_with_refs(item, schemas)),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

fn responses(
    summary: &str,
    content: Option<(&str, Value)>,
    error_responses: impl Iterator<Item = &'static str>,
) -> Value {
    let mut success = value!({ "description": summary });
    if let Some((content_type, schema)) = content {
        success["content"] = value!({content_type: {"schema": schema}});
    }
    let mut responses = value!({ "200": success });
    for status in error_responses {
        if let Some((name, _, _)) = ERROR_RESPONSES.iter().find(|(_, known, _)| *known == status) {
            responses[status] = value!({"$ref": format!("#/components/responses/{name}")});
        }
    }
    responses
}

/// Describes the path parameter in braces, if there is one.
fn path_parameter(path: &str, ops: Option<&[&str]>) -> Option<Value> {
    let name = path.split_once('{')?.1.split_once('}')?.0;
    Some(match ops {
        Some(ops) => {
            value!({"name": name, "in": "path", "required": true, "schema": {"type": "string", "enum": ops}})
        }
        None => value!({"name": name, "in": "path", "required": true, "schema": {"type": "string"},
            "description": "Decimal, 0x hexadecimal or a UUID"}),
    })
}

fn query_parameter(parameter: &Parameter) -> Value {
    let schema = match parameter.kind {
        ParameterKind::Text => String::schema(),
        ParameterKind::Date => value!({"type": "string", "format": "date"}),
        ParameterKind::Flag => bool::schema(),
        ParameterKind::SmallInteger => u16::schema(),
        ParameterKind::LargeInteger => u64::schema(),
        ParameterKind::OneOf(values) => value!({"type": "string", "enum": values}),
    };
    let mut spec = value!({"name": parameter.name, "in": "query", "description": parameter.description, "schema": schema});
    if parameter.is_required {
        spec["required"] = value!(true);
    }
    spec
}

fn route_operation(route: &Route) -> Value {
    let mut parameters: Vec<Value> = path_parameter(route.path, routes::ops(route)).into_iter().collect();
    parameters.extend(route.parameters.iter().map(query_parameter));
    let is_json = matches!(route.response, RouteResponse::Found(_) | RouteResponse::Json(_));
    if is_json && route.path != "/v1/records/statuses" {
        parameters.push(value!({"$ref": "#/components/parameters/TimeoutMs"}));
        if route.body.is_none() || route.path == "/v1/commands" {
            parameters.push(value!({"$ref": "#/components/parameters/Read"}));
        }
    }
    let body = route.body.map(|body| body());
    let content_type = body.as_ref().map_or("application/json", |(content_type, _, _)| *content_type);
    let content = match route.response {
        RouteResponse::Found(schema) | RouteResponse::Json(schema) => Some((content_type, schema())),
        RouteResponse::Stream(content_type) => Some((content_type, String::schema())),
        RouteResponse::Plain => None,
    };
    let is_possible = |status: &&'static str| match route.response {
        RouteResponse::Plain => {
            *status == "503" && !route.path.starts_with("/v1/") && route.path != "/metrics"
        }
        RouteResponse::Found(_) => READ_ERROR_STATUSES.contains(status) || *status == "404",
        RouteResponse::Json(_) | RouteResponse::Stream(_) => {
            (READ_ERROR_STATUSES.contains(status) || route.body.is_some()) && *status != "404"
        }
    };
    let error_responses = ERROR_RESPONSES.iter().map(|(_, status, _)| *status).filter(is_possible);
    let responses = responses("Success", content, error_responses);
    let mut operation = value!({"operationId": route.name, "summary": route.summary, "parameters": parameters, "responses": responses});
    if let Some((content_type, schema, example)) = body {
        operation["requestBody"] =
            value!({"required": true, "content": {content_type: {"schema": schema, "example": example}}});
    }
    operation
}

fn report_operation(report: &ReportRoute) -> Value {
    let schema = (report.schema)();
    let (schema, is_single) = match report.form {
        ReportParameters::Ids => (schema, true),
        ReportParameters::Nothing | ReportParameters::Account => (routes::reply(&schema), false),
    };
    let headers =
        ["TimeoutMs", "Read"].map(|name| value!({"$ref": format!("#/components/parameters/{name}")}));
    let parameters: Vec<Value> = path_parameter(report.path, None).into_iter().chain(headers).collect();
    let error_responses = ERROR_RESPONSES.iter().map(|(_, status, _)| *status);
    let error_responses = error_responses
        .filter(|status| READ_ERROR_STATUSES.contains(status) || is_single && *status == "404");
    value!({"operationId": operation_id(report), "summary": report.description.trim(), "parameters": parameters,
        "responses": responses("Success", Some(("application/json", schema)), error_responses)})
}

/// Returns a report's operation id: `lookup_loans` becomes the singular `lookupLoan`, and `get_account_loans`
/// becomes `getAccountLoans`.
fn operation_id(report: &ReportRoute) -> String {
    let mut words = report.op.split('_');
    let mut name = words.next().unwrap_or_default().to_owned();
    for word in words {
        let (first, rest) = word.split_at(1);
        name += &(first.to_uppercase() + rest);
    }
    let is_single = report.form == ReportParameters::Ids;
    name.strip_suffix('s').filter(|_| is_single).map_or(name.clone(), str::to_owned)
}

/// Serves the requested variant of the description.
pub(super) async fn serve_description(RawQuery(query): RawQuery) -> Response {
    match query.as_deref().unwrap_or_default() {
        "" => json(StatusCode::OK, DESCRIPTION.to_string()),
        "numbers=text" => json(StatusCode::OK, with_numbers_as_text(DESCRIPTION.clone()).to_string()),
        _other => error(StatusCode::BAD_REQUEST, "", "the only supported query is `numbers=text`"),
    }
}

fn with_numbers_as_text(mut description: Value) -> Value {
    stringify_large_integers(&mut description);
    let numbers_header = value!({
        "name": "Fen-Numbers", "in": "header", "required": true,
        "description": "Integers that can exceed 2^53 are returned as strings",
        "schema": {"type": "string", "enum": ["text"], "default": "text"}
    });
    let paths = description["paths"].as_object_mut().into_iter().flat_map(|paths| paths.iter_mut());
    for (_, path) in paths.filter(|(name, _)| name.starts_with("/v1/")) {
        path["parameters"] = value!([numbers_header]);
    }
    description
}

/// Changes the type of every field whose value can exceed 2^53 to string, recursively.
fn stringify_large_integers(node: &mut Value) {
    match node {
        Value::Object(fields) => {
            if let Some(Value::Object(properties)) = fields.get_mut("properties") {
                for (_, schema) in properties.iter_mut().filter(|(name, _)| may_exceed_f64(name)) {
                    if schema["type"] == "integer" {
                        schema["type"] = value!("string");
                    } else if schema["type"] == value!(["integer", "null"]) {
                        schema["type"] = value!(["string", "null"]);
                    }
                    if schema["type"] != "integer"
                        && let Some(schema) = schema.as_object_mut()
                    {
                        schema.remove("format");
                    }
                }
            }
            fields.values_mut().for_each(stringify_large_integers);
        }
        Value::Array(items) => items.iter_mut().for_each(stringify_large_integers),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// If the copy is out of date, the test regenerates it and fails once. Review the changes and commit
    /// them.
    #[test]
    fn committed_openapi_matches_the_served_description() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/api/openapi.json");
        let current = serde_json::to_string_pretty(&description()).unwrap() + "\n";
        if std::fs::read_to_string(path).unwrap() != current {
            std::fs::write(path, current).unwrap();
            panic!("{path} was out of date and has been regenerated");
        }
    }

    #[test]
    fn text_variant_describes_timestamps_as_strings() {
        let description = with_numbers_as_text(description());
        let transfer = &description["components"]["schemas"]["Transfer"]["properties"];
        assert_eq!(transfer["timestamp"]["type"], "string");
        assert_eq!(transfer["ledger"]["type"], "integer");
        assert_eq!(description["paths"]["/v1/transfers"]["parameters"][0]["name"], "Fen-Numbers");
    }
}
