//! The `OpenAPI` description of the REST API, from which clients are generated. It is derived from the route
//! table, the tables of write operations and reports, and the named schemas. `cluster/api/openapi.json` is a
//! copy for use without a running node, and the test below regenerates it. `docs/reference/rest.md` explains
//! the `x-fen-` extensions.
//!
//! With `?numbers=text` it describes the responses to `Fen-Numbers: text` and makes every call of the
//! generated client send that header. This is for languages whose numbers are doubles.

use super::parameters::RestQueryParameter;
use super::routes::{GeneratedClientUsage, ROUTES, RestRoute, RouteBody, RouteResponse};
use super::{error_response_for_status, json_response_with_status, operations, schemas};
use axum::extract::RawQuery;
use axum::http::StatusCode;
use axum::response::Response;
use fen_book::operations::{OperationArea, WriteOperation};
use fen_json::may_exceed_f64;
use fen_json::report::{ParameterType, Report, ReportParameters, ReportRoute};
use fen_json::schema::{Schemas, schema_reference};
use serde_json::{Map, Value, json as value};
use std::sync::LazyLock;

const API_OVERVIEW_TEXT: &str = "A double-entry ledger API for users and tools. Requests and replies use the JSON format of `fen \
     exec`: ids and amounts are strings, and amounts are in minor units. A rejection by the ledger is a \
     result with a status for each event, not an error. A call that gets no response can be retried \
     unchanged: ids are idempotency keys, so nothing is applied twice. Integers that can exceed 2^53 \
     (timestamps, `user_data_64`) are returned as strings if the request has `Fen-Numbers: text`.";

const JSON_MEDIA_TYPE: &str = "application/json";
const BINARY_MEDIA_TYPE: &str = "application/octet-stream";

/// The calls that can return an error response.
#[derive(Clone, Copy)]
enum ErrorApplicability {
    Always,
    OnReads,
    OnWrites,
    OnLookupsById,
    OnHttpPost,
}

/// The error responses, each with its name, HTTP status and description.
const ERROR_RESPONSES: [(&str, &str, ErrorApplicability, &str); 11] = [
    (
        "Wrong",
        "400",
        ErrorApplicability::Always,
        "`invalid_request`: the request is invalid; nothing was applied, unless the response has `Fen-Outcome-Unknown`",
    ),
    (
        "Unknown",
        "401",
        ErrorApplicability::Always,
        "`unauthenticated`: use a certificate or `Authorization: Bearer TOKEN`",
    ),
    (
        "Forbidden",
        "403",
        ErrorApplicability::OnReads,
        "`permission_denied`: the caller's grants do not allow the request, or it is a cross-site browser request",
    ),
    (
        "ForbiddenOrPending",
        "403",
        ErrorApplicability::OnWrites,
        "`awaiting_approval`: the request is stored as the proposal in `error.proposal`, and is executed when a \
         second person approves it. `permission_denied` or `approval_required`: nothing was applied or stored, unless the response has `Fen-Outcome-Unknown`",
    ),
    ("Nothing", "404", ErrorApplicability::OnLookupsById, "`not_found`: no record has this id"),
    (
        "TooSlow",
        "408",
        ErrorApplicability::OnHttpPost,
        "`unavailable`: the request was not completely received in time",
    ),
    ("TooLarge", "413", ErrorApplicability::OnHttpPost, "`invalid_request`: the body exceeds 16 MiB"),
    (
        "NoJson",
        "415",
        ErrorApplicability::OnHttpPost,
        "`invalid_request`: a browser request has a content type other than application/json",
    ),
    (
        "TooMany",
        "429",
        ErrorApplicability::Always,
        "`overloaded`: too many requests are in flight from this address; retry unchanged",
    ),
    (
        "NotNow",
        "503",
        ErrorApplicability::Always,
        "`overloaded`, `unavailable` or `shard_unavailable`: the outcome may be unknown; retry unchanged",
    ),
    (
        "NoRoom",
        "507",
        ErrorApplicability::OnHttpPost,
        "`disk_full`: a disk is full; nothing was applied, unless the response has `Fen-Outcome-Unknown`",
    ),
];

static DESCRIPTION: LazyLock<Value> = LazyLock::new(build_openapi_document);

/// Builds the `OpenAPI` document.
fn build_openapi_document() -> Value {
    let mut schemas = schemas::all_named_schemas();
    let mut paths = value!({});
    for route in ROUTES {
        paths[route.path][route.method] = describe_route_operation(route, &mut schemas);
    }
    for report in Report::REST_ROUTES {
        paths[report.path]["get"] = describe_report_operation(report, &mut schemas);
    }
    for &operation in WriteOperation::ALL {
        paths[operations::path(operation)]["post"] = describe_write_operation(operation, &mut schemas);
    }
    for (_, methods) in paths.as_object().into_iter().flatten().filter(|(path, _)| *path != "/v1/day-ends") {
        if methods["post"].get("x-fen-result").is_some() {
            describe_preview(&methods["post"], &mut schemas);
        }
    }
    value!({
        "openapi": "3.1.0",
        "info": {"title": "Fen", "version": "1", "description": API_OVERVIEW_TEXT},
        "security": [{"clientCertificate": []}, {"bearerToken": []}, {}],
        "paths": paths,
        "components": {
            "parameters": header_parameters(),
            "responses": error_responses(),
            "schemas": schemas,
            "securitySchemes": security_schemes(),
        },
    })
}

/// Adds `preview` to the request and the response of a ledger command.
fn describe_preview(operation: &Value, schemas: &mut Schemas) {
    let flag = value!({"type": "boolean", "x-fen-envelope": true,
        "description": "Returns what the request would do, and changes nothing"});
    for (message, field) in
        [(&operation["requestBody"], flag), (&operation["responses"]["200"], schema_reference("Preview"))]
    {
        let reference = message["content"][JSON_MEDIA_TYPE]["schema"]["$ref"].as_str().unwrap_or_default();
        if let Some(schema) = reference.rsplit('/').next().and_then(|name| schemas.get_mut(name)) {
            schema["properties"]["preview"] = field;
        }
    }
}

fn security_schemes() -> Value {
    value!({
        "clientCertificate": {"type": "mutualTLS", "description": "A certificate from `fen access issue`. A \
            cluster without certificates accepts anonymous callers"},
        "bearerToken": {"type": "http", "scheme": "bearer", "bearerFormat": "JWT",
            "description": "A token from the issuer in the node's `security.tokens` configuration"},
    })
}

fn header_parameters() -> Value {
    value!({
        "TimeoutMs": {"name": "Fen-Timeout-Ms", "in": "header", "schema": ParameterType::U64.schema(),
            "description": "The request timeout; defaults to 10 s, at most one minute"},
        "FailFast": {"name": "Fen-Fail-Fast", "in": "header", "schema": {"type": "string", "enum": ["true"]},
            "description": "`true`: fail at once with `shard_unavailable` if the request's shard is down and many \
                requests already wait for it. Wait at least 250 ms before a retry"},
        "Read": {"name": "Fen-Read", "in": "header", "schema": {"type": "string", "enum": ["member", "per-shard", "snapshot"]},
            "description": "`member`: any replica of the shard may serve the read from its own, possibly \
                 stale, state; the response carries Fen-Age-Ms. By default the leader serves the \
                 read, which reflects every earlier acknowledged write. Accounts and totals show one point in \
                 time across shards. `per-shard`: each shard may show a different instant, which is faster. \
                 `snapshot`: fail where no such point can be read, as on a standby site"},
        "RequestId": {"name": "Fen-Request-Id", "in": "header", "schema": {"type": "string"},
            "description": "`new`: the request is not executed, and the response is 428 with an id in this header. \
                Every attempt with that id, for one hour, applies the change at most once"},
        "FeedErrors": {"name": "Fen-Feed-Errors", "in": "header", "schema": {"type": "string", "enum": ["true"]},
            "description": "`true`: a feed that fails ends with an error object as its last line, and a feed with \
                `follow` lists the unavailable shards in `{missing_shards}` lines"},
        "Reason": {"name": "Fen-Reason", "in": "header", "schema": ParameterType::Text.schema(),
            "description": "The justification that the approver reads if the request needs approval: at most \
                500 bytes of UTF-8, which may be percent-encoded after the prefix `UTF-8''` (RFC 8187)"},
    })
}

fn error_responses() -> Value {
    let mut responses = value!({});
    for (name, _, _, summary) in ERROR_RESPONSES {
        responses[name] = value!({"description": summary, "content": {JSON_MEDIA_TYPE: {"schema": schema_reference("Error")}},
            "headers": {"Fen-Error-Code": {"schema": schema_reference("ErrorCode")},
                "Fen-Error-Cause": {"schema": ParameterType::Text.schema(), "description": "The body's `cause`, as JSON text"}}});
    }
    for (response, header, schema) in [
        ("NotNow", "Retry-After", ParameterType::U64.schema()),
        ("NotNow", "Fen-Retry-Ms", ParameterType::U64.schema()),
        ("NotNow", "Fen-Shard", ParameterType::U32.schema()),
        ("Unknown", "WWW-Authenticate", ParameterType::Text.schema()),
        ("ForbiddenOrPending", "Fen-Proposal", ParameterType::U64.schema()),
    ] {
        responses[response]["headers"][header] = value!({ "schema": schema });
    }
    responses
}

/// Describes what all calls with this method, path and usage have in common: parameters, errors and
/// extensions.
fn describe_base_operation(method: &str, path: &str, usage: GeneratedClientUsage) -> Value {
    let is_post = method == "post";
    let is_write = is_post && usage != GeneratedClientUsage::Read;
    let mut responses = value!({"200": {"description": "Success"}});
    for (name, status, occurs, _) in ERROR_RESPONSES {
        let is_possible = match occurs {
            ErrorApplicability::Always => true,
            ErrorApplicability::OnReads => !is_write,
            ErrorApplicability::OnWrites => is_write,
            ErrorApplicability::OnLookupsById => path.contains('{') || path.ends_with("/inclusion"),
            ErrorApplicability::OnHttpPost => is_post,
        };
        if is_possible {
            responses[status] = value!({"$ref": format!("#/components/responses/{name}")});
        }
    }
    let headers = [
        ("TimeoutMs", true),
        ("FailFast", true),
        ("Read", !is_post || path == "/v1/commands"),
        ("Reason", is_write),
        ("RequestId", is_write && uses_request_id(path, usage)),
        ("FeedErrors", path == "/v1/feed"),
    ]
    .into_iter();
    let headers = headers.filter(|(_, applies)| *applies);
    let headers = headers.map(|(name, _)| value!({"$ref": format!("#/components/parameters/{name}")}));
    let parameters: Vec<Value> = describe_path_parameter(path).into_iter().chain(headers).collect();
    let tag = path.split('/').nth(2).unwrap_or("monitoring");
    let mut operation = value!({"tags": [tag], "parameters": parameters, "responses": responses});
    if usage != GeneratedClientUsage::NoTypedMethod {
        operation["x-fen-kind"] = value!(if is_write { "write" } else { "read" });
        operation["x-fen-idempotent"] = value!(usage != GeneratedClientUsage::NonIdempotentWrite);
    }
    operation
}

/// Returns whether a request id makes a write apply at most once.
fn uses_request_id(path: &str, usage: GeneratedClientUsage) -> bool {
    let is_setting = usage == GeneratedClientUsage::NonIdempotentWrite && !path.starts_with("/v1/proposals");
    is_setting
        || path == "/v1/commands"
        || path.starts_with("/v1/customers/{id}")
        || path.ends_with("/description")
}

/// Describes the path parameter in braces, if there is one.
fn describe_path_parameter(path: &str) -> Option<Value> {
    let name = path.split_once('{')?.1.split_once('}')?.0;
    let (schema, description) = if path.starts_with("/v1/proposals/") {
        (ParameterType::U64.schema(), "The proposal's id")
    } else {
        (ParameterType::Id.schema(), "Decimal, 0x hexadecimal or a UUID")
    };
    Some(value!({"name": name, "in": "path", "required": true, "schema": schema, "description": description}))
}

fn describe_query_parameter(parameter: &RestQueryParameter) -> Value {
    let mut schema = parameter.value_type.schema();
    if may_exceed_f64(parameter.name) && schema["format"] == "int64" {
        schema["x-fen-uint64"] = value!(true);
    }
    let mut spec = value!({"name": parameter.name, "in": "query", "description": parameter.description, "schema": schema});
    if parameter.is_required {
        spec["required"] = value!(true);
    }
    spec
}

fn set_json_response(operation: &mut Value, schema: &str) {
    operation["responses"]["200"]["content"] =
        value!({JSON_MEDIA_TYPE: {"schema": schema_reference(schema)}});
}

/// Describes a `fen exec` response, of which a typed method returns the `first` result or the whole `list`.
fn set_results_response(operation: &mut Value, result: &str, selection: &str, schemas: &mut Schemas) {
    set_json_response(operation, &schemas::add_results_schema(result, schemas));
    operation["x-fen-result"] = value!(selection);
}

fn describe_json_request_body(schema: &str, example: &Value) -> Value {
    value!({"required": true, "content": {JSON_MEDIA_TYPE: {"schema": schema_reference(schema), "example": example}}})
}

fn describe_route_operation(route: &RestRoute, schemas: &mut Schemas) -> Value {
    let mut operation = describe_base_operation(route.method, route.path, route.generated_client_usage);
    operation["operationId"] = value!(route.client_method_name);
    operation["summary"] = value!(route.summary);
    if let Some(parameters) = operation["parameters"].as_array_mut() {
        parameters.extend(route.parameters.iter().map(describe_query_parameter));
    }
    let binary = value!({"type": "string", "format": "binary"});
    match route.body {
        RouteBody::Empty => {}
        RouteBody::Json(schema, example) => {
            operation["requestBody"] =
                describe_json_request_body(schema, &serde_json::from_str(example).unwrap_or_default());
        }
        RouteBody::Binary(description) => {
            operation["requestBody"] = value!({"required": true, "description": description, "content": {BINARY_MEDIA_TYPE: {"schema": binary}}});
        }
    }
    match route.response {
        RouteResponse::Object(schema) => set_json_response(&mut operation, schema),
        RouteResponse::Page(schema, items) => {
            set_json_response(&mut operation, schema);
            operation["x-fen-paging"] = value!({"items": items, "cursor": "after", "next": "next"});
        }
        RouteResponse::SingleCommandResult(result) => {
            set_results_response(&mut operation, result, "first", schemas);
        }
        RouteResponse::CommandResultList(result) => {
            set_results_response(&mut operation, result, "list", schemas);
        }
        RouteResponse::Binary(content_types) => {
            let content: Map<String, Value> =
                content_types.iter().map(|kind| ((*kind).to_owned(), value!({ "schema": binary }))).collect();
            operation["responses"]["200"]["content"] = Value::Object(content);
        }
        RouteResponse::Stream(content_type) => {
            operation["responses"]["200"]["content"] =
                value!({content_type: {"schema": ParameterType::Text.schema()}});
        }
        RouteResponse::PlainPage => {
            operation["parameters"] = route.parameters.iter().map(describe_query_parameter).collect();
            if let Some(responses) = operation["responses"].as_object_mut() {
                responses.retain(|status, _| status == "200" || status == "503");
            }
        }
    }
    operation
}

fn describe_report_operation(report: &ReportRoute, schemas: &mut Schemas) -> Value {
    let mut operation = describe_base_operation("get", report.path, GeneratedClientUsage::Read);
    operation["operationId"] = value!(report_operation_id(report));
    operation["summary"] = value!(report.description.trim());
    operation["x-fen-op"] = value!(report.op);
    let result = &report.result_schema_name();
    match report.parameters {
        ReportParameters::Ids => set_json_response(&mut operation, result),
        ReportParameters::Query(_) => {
            let mut parameters = operation["parameters"].as_array().cloned().unwrap_or_default();
            parameters.extend(
                super::parameters::report_query_parameters(report.parameters)
                    .iter()
                    .map(describe_query_parameter),
            );
            operation["parameters"] = Value::Array(parameters);
            set_json_response(&mut operation, result);
        }
        ReportParameters::NoParameters | ReportParameters::AccountId => {
            set_results_response(&mut operation, result, "list", schemas);
        }
    }
    operation
}

/// Returns a report's operation id: `lookup_loans` becomes the singular `lookupLoan`, and `get_account_loans`
/// becomes `getAccountLoans`.
fn report_operation_id(report: &ReportRoute) -> String {
    let mut words = report.op.split('_');
    let mut name = words.next().unwrap_or_default().to_owned();
    for word in words {
        let (first, rest) = word.split_at(1);
        name += &(first.to_uppercase() + rest);
    }
    let is_single = report.parameters == ReportParameters::Ids;
    name.strip_suffix('s').filter(|_| is_single).map_or(name.clone(), str::to_owned)
}

fn describe_write_operation(write: WriteOperation, schemas: &mut Schemas) -> Value {
    let request = fen_json::command::request_schema_name(write);
    let mut schema = schemas.get(&request).cloned().unwrap_or_default();
    let remark = schema["description"].as_str().unwrap_or_default();
    schema["description"] = value!(format!("The fields of `{}`. {remark}", write.name()).trim_end());
    schemas.insert(request.clone(), schema.clone());
    let usage = if write.has_id() {
        GeneratedClientUsage::IdempotentWrite
    } else {
        GeneratedClientUsage::NonIdempotentWrite
    };
    let mut operation = describe_base_operation("post", &operations::path(write), usage);
    operation["operationId"] = value!(operations::operation_id(write));
    operation["summary"] = value!(write.summary());
    operation["x-fen-op"] = value!(write.name());
    operation["requestBody"] =
        describe_json_request_body(&request, &operations::example_request_body(write, &schema));
    let result = if write.spec().area == OperationArea::Loans { "LoanOutcome" } else { "AgreementOutcome" };
    set_results_response(&mut operation, result, "first", schemas);
    operation
}

/// Serves the requested variant of the description.
pub(super) async fn serve_openapi_document(RawQuery(query): RawQuery) -> Response {
    match query.as_deref().unwrap_or_default() {
        "" => json_response_with_status(StatusCode::OK, DESCRIPTION.to_string()),
        "numbers=text" => {
            json_response_with_status(StatusCode::OK, with_numbers_as_text(DESCRIPTION.clone()).to_string())
        }
        _other => error_response_for_status(
            StatusCode::BAD_REQUEST,
            "",
            "the only supported query is `numbers=text`",
        ),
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
                for schema in properties.values_mut().filter(|schema| schema.get("x-fen-uint64").is_some()) {
                    let is_nullable = schema["type"].is_array();
                    schema["type"] = if is_nullable { value!(["string", "null"]) } else { value!("string") };
                    if let Some(schema) = schema.as_object_mut() {
                        schema.remove("format");
                        schema.remove("minimum");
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
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../api/openapi.json");
        let current = serde_json::to_string_pretty(&build_openapi_document()).unwrap() + "\n";
        if std::fs::read_to_string(path).unwrap() != current {
            std::fs::write(path, current).unwrap();
            panic!("{path} was out of date and has been regenerated");
        }
    }

    #[test]
    fn references_resolve_and_operation_ids_are_unique() {
        let description = build_openapi_document();
        for rest in description.to_string().split("\"$ref\":\"#").skip(1) {
            let pointer = rest.split('"').next().unwrap();
            assert!(description.pointer(pointer).is_some(), "{pointer} is not declared");
        }
        let mut ids = std::collections::BTreeSet::new();
        for path in description["paths"].as_object().unwrap().values() {
            for operation in path.as_object().unwrap().values() {
                assert!(ids.insert(operation["operationId"].as_str().unwrap()), "{operation}");
            }
        }
    }

    #[test]
    fn text_variant_describes_timestamps_as_strings() {
        let description = with_numbers_as_text(build_openapi_document());
        let transfer = &description["components"]["schemas"]["Transfer"]["properties"];
        assert_eq!(transfer["timestamp"]["type"], "string");
        assert_eq!(transfer["ledger"]["type"], "integer");
        assert_eq!(description["paths"]["/v1/transfers"]["parameters"][0]["name"], "Fen-Numbers");
    }
}
