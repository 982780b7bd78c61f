//! The named schemas of the REST API.
//!
//! schemars derives them from the structs that are parsed and serialized, with the doc comments as descriptions. Those
//! of ledger commands and reports are in `fen-json`, and the others are next to their handlers. Those in
//! `described.rs` only describe JSON that another crate writes.
//!
//! `ops/fen/tests/rest_schemas.rs` compares the schemas with what a running node accepts and returns.

use super::{ErrorBody, access, customers, described, general_ledger, history, records, reports, workflows};
use fen_access::Role;
use fen_api::ErrorCode;
use fen_console::services::Language;
use fen_json::schema::{DescribeType, Schemas, describe_requests, describe_responses, schema_reference};
use fen_json::{command, enums, may_exceed_f64, report};
use schemars::SchemaGenerator;
use serde_json::{Value, json};

/// The request bodies that are not ledger commands.
const REQUESTS: &[DescribeType] = &[
    SchemaGenerator::subschema_for::<described::Command>,
    SchemaGenerator::subschema_for::<described::DecideRequest>,
    SchemaGenerator::subschema_for::<access::ApproveProposalRequest>,
    SchemaGenerator::subschema_for::<access::GrantRoleRequest>,
    SchemaGenerator::subschema_for::<access::RevokeRoleRequest>,
    SchemaGenerator::subschema_for::<customers::AddContactNoteRequest>,
    SchemaGenerator::subschema_for::<customers::PutCustomerRequest>,
    SchemaGenerator::subschema_for::<customers::PutPaymentDescriptionRequest>,
    SchemaGenerator::subschema_for::<customers::SearchCustomersRequest>,
    SchemaGenerator::subschema_for::<general_ledger::PostVoucherRequest>,
];

/// The responses that `fen-json` does not describe. The objects within them need no entry.
const RESPONSES: &[DescribeType] = &[
    SchemaGenerator::subschema_for::<ErrorBody>,
    SchemaGenerator::subschema_for::<described::Preview>,
    SchemaGenerator::subschema_for::<described::Reply>,
    SchemaGenerator::subschema_for::<access::AuditTrail>,
    SchemaGenerator::subschema_for::<access::Confirmation>,
    SchemaGenerator::subschema_for::<access::GrantList>,
    SchemaGenerator::subschema_for::<access::ProposalList>,
    SchemaGenerator::subschema_for::<customers::ContactNoteList>,
    SchemaGenerator::subschema_for::<customers::CustomerChange>,
    SchemaGenerator::subschema_for::<customers::CustomerMatches>,
    SchemaGenerator::subschema_for::<customers::PaymentDescription>,
    SchemaGenerator::subschema_for::<described::DayJournal>,
    SchemaGenerator::subschema_for::<described::FinancialStatements>,
    SchemaGenerator::subschema_for::<described::VoucherList>,
    SchemaGenerator::subschema_for::<described::VoucherOutcome>,
    SchemaGenerator::subschema_for::<history::ConsistencyProof>,
    SchemaGenerator::subschema_for::<history::InclusionProof>,
    SchemaGenerator::subschema_for::<history::ProofHeads>,
    SchemaGenerator::subschema_for::<records::StatusNames>,
    SchemaGenerator::subschema_for::<reports::LedgerTotalsList>,
    SchemaGenerator::subschema_for::<workflows::PaymentFileList>,
];

/// The responses that begin with the fields of a request, and those requests.
const RESPONSES_THAT_EXTEND_REQUESTS: [(&str, &str); 4] = [
    ("ContactNote", "AddContactNoteRequest"),
    ("Customer", "PutCustomerRequest"),
    ("LoanProduct", "PutProductRequest"),
    ("PostedVoucher", "PostVoucherRequest"),
];

/// The statuses with which an event has taken effect.
const SUCCESS_STATUSES: [&str; 3] = ["created", "exists", "set"];

/// Returns all named schemas.
pub(super) fn all_named_schemas() -> Schemas {
    let mut schemas = command::request_schemas();
    schemas.extend(report::response_schemas());
    schemas.extend(describe_responses(RESPONSES.iter().copied()));
    // This comes last, so that an object in both a request and a response keeps its optional fields.
    schemas.extend(describe_requests(|generator| {
        for describe in REQUESTS {
            describe(generator);
        }
        Schemas::new()
    }));
    for (response, request) in RESPONSES_THAT_EXTEND_REQUESTS {
        let request = schemas[request].clone();
        prepend_fields(&mut schemas[response], &request);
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
    let suffix = if ["Transfer", "BalanceLine"].contains(&result) { "s" } else { "Results" };
    let name = format!("{result}{suffix}");
    let properties =
        json!({"op": {"type": "string"}, "results": {"type": "array", "items": schema_reference(result)}});
    let schema = json!({"type": "object", "required": ["op", "results"], "properties": properties});
    schemas.insert(name.clone(), schema);
    name
}

fn prepend_fields(object: &mut Value, other: &Value) {
    for (name, schema) in other["properties"].as_object().into_iter().flatten() {
        object["properties"][name.as_str()] = schema.clone();
    }
    let required = [other, object].into_iter().filter_map(|schema| schema["required"].as_array());
    object["required"] = required.flatten().cloned().collect();
}

fn add_enumerations(schemas: &mut Schemas) {
    let error_codes = [
        ErrorCode::InvalidRequest,
        ErrorCode::Unauthenticated,
        ErrorCode::PermissionDenied,
        ErrorCode::ApprovalRequired,
        ErrorCode::AwaitingApproval { proposal_id: 0 },
        ErrorCode::NotFound,
        ErrorCode::Unsupported,
        ErrorCode::Overloaded,
        ErrorCode::DiskFull,
        ErrorCode::Unavailable,
        ErrorCode::ShardUnavailable { shard_number: 0 },
    ];
    let own = [
        ("AccessMode", vec!["open", "administered", "closed"]),
        ("AssignmentKind", vec!["confirmed", "passed", "sold", "paid", "returned"]),
        ("AssignmentStatus", vec!["done", "under_way", "failed"]),
        ("DateBasis", vec!["booked", "value"]),
        ("DocumentFormat", workflows::DOCUMENT_FORMATS.map(|(name, _)| name).to_vec()),
        ("DocumentLanguage", Language::ALL.map(Language::tag).to_vec()),
        ("DuplicatePolicy", workflows::DUPLICATE_POLICIES.map(|(name, _)| name).to_vec()),
        ("ErrorCode", error_codes.map(ErrorCode::name).to_vec()),
        ("FileReportFormat", workflows::FILE_REPORT_FORMATS.map(|(name, _)| name).to_vec()),
        ("NumberEncoding", vec!["text"]),
        ("ProposalStatus", access::PROPOSAL_STATUSES.to_vec()),
        ("Role", Role::ALL.map(Role::name).to_vec()),
    ];
    for (name, values) in enums::response_enumerations().into_iter().chain(own) {
        schemas.insert(name.to_owned(), json!({"type": "string", "enum": values}));
    }
    for (name, values) in enums::status_enumerations() {
        let success: Vec<&str> =
            SUCCESS_STATUSES.into_iter().filter(|status| values.contains(status)).collect();
        schemas.insert(name.to_owned(), json!({"type": "string", "enum": values, "x-fen-success": success}));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn schema_lists_every_field_of_an_error_cause() {
        let schemas = all_named_schemas();
        for field in fen_api::ErrorCause::NAMES_AND_FIELDS.iter().flat_map(|(_, fields)| *fields) {
            assert!(schemas["ErrorCause"]["properties"].get(field).is_some(), "{field}");
        }
    }
}
