//! REST endpoints for staff workflows that take several requests: documents, payment files, and erasing a
//! customer.
//!
//! They run the console's code on a blocking thread, over an in-memory connection that carries the caller's
//! identity. Each of their requests is therefore authorised and audited like that of any other client.

use super::body::FullBody;
use super::customers::{CustomerChange, customer_number};
use super::parameters::RestQueryParameter;
use super::reports::{ParsedQueryString, invalid_field, parse_id};
use super::{
    error_response, error_response_for_status, error_response_with_code, execute_body_as_op, ok_json, to_json,
};
use crate::{ExecuteError, Gateway};
use axum::body::to_bytes;
use axum::extract::{RawPathParams, State};
use axum::http::request::Parts;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::{MethodFilter, MethodRouter, on};
use fen_access::audit::format_timestamp;
use fen_api::OUTCOME_UNKNOWN_METADATA_KEY;
use fen_api::request_id::RequestId;
use fen_book::BusinessDate;
use fen_book::loan::status::LoanStatus;
use fen_book::payment_files::{BatchEntry, BatchState};
use fen_console::services::{
    DocumentFormat, DocumentSubject, Download, DuplicatePolicy, Language, PaymentFileAction, ReportFormat,
    ServiceError, UserWorkflows,
};
use fen_console::{AuthenticationError, Credential, Host};
use fen_json::responses::{Date, Id, MinorUnits};
use fen_json::schema::StringKind;
use fen_terms::Day;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;
use std::sync::Arc;
use thiserror::Error;

pub(super) const DOCUMENT_FORMATS: [(&str, DocumentFormat); 2] =
    [("pdf", DocumentFormat::Pdf), ("csv", DocumentFormat::Csv)];
pub(super) const DUPLICATE_POLICIES: [(&str, DuplicatePolicy); 3] = [
    ("hold", DuplicatePolicy::Hold),
    ("pay_again", DuplicatePolicy::PayAgain),
    ("pay_only_new", DuplicatePolicy::PayOnlyNew),
];
pub(super) const FILE_REPORT_FORMATS: [(&str, ReportFormat); 3] =
    [("csv", ReportFormat::Csv), ("ndjson", ReportFormat::Ndjson), ("xml", ReportFormat::StatusReport)];

/// A request to a workflow.
pub(super) struct WorkflowRequest<'a> {
    pub(super) user_workflows: &'a UserWorkflows,
    /// The id in the path, if there is one.
    pub(super) path_id: &'a str,
    pub(super) query: &'a ParsedQueryString<'a>,
    pub(super) body: &'a [u8],
}

/// The reason why a workflow failed.
#[derive(derive_more::From)]
pub(super) enum WorkflowFailure {
    Request(ExecuteError),
    Service(ServiceError),
}

pub(super) type WorkflowResult = Result<Response, WorkflowFailure>;
type WorkflowHandler = fn(&WorkflowRequest<'_>) -> WorkflowResult;

/// Creates the GET handler of a workflow that accepts the given query parameters.
pub(super) fn workflow_get_route(
    parameters: &'static [RestQueryParameter],
    workflow: WorkflowHandler,
) -> MethodRouter<Gateway> {
    workflow_route(MethodFilter::GET, parameters, workflow)
}

/// Creates the POST handler of a workflow that accepts the given query parameters.
pub(super) fn workflow_post_route(
    parameters: &'static [RestQueryParameter],
    workflow: WorkflowHandler,
) -> MethodRouter<Gateway> {
    workflow_route(MethodFilter::POST, parameters, workflow)
}

fn workflow_route(
    method: MethodFilter,
    parameters: &'static [RestQueryParameter],
    workflow: WorkflowHandler,
) -> MethodRouter<Gateway> {
    on(method, async move |path: RawPathParams, parts: Parts, FullBody(body): FullBody| {
        let id = path.iter().next().map_or("", |(_, id)| id).to_owned();
        let query = parts.uri.query().map(str::to_owned);
        let services = match services_for_caller(&parts) {
            Ok(services) => services,
            Err(error) => return error_response_for_status(StatusCode::FORBIDDEN, "", &error.to_string()),
        };
        let work = move || match ParsedQueryString::from_query_string(query.as_deref(), parameters) {
            Ok(query) => workflow(&WorkflowRequest {
                user_workflows: &services,
                path_id: &id,
                query: &query,
                body: &body,
            })
            .unwrap_or_else(|failure| failure_response(&failure)),
            Err(invalid) => error_response(&invalid),
        };
        let request_id = RequestId::current();
        let task = tokio::task::spawn_blocking(move || RequestId::run_in_blocking_scope(request_id, work));
        task.await.unwrap_or_else(|_| {
            error_response_for_status(
                StatusCode::SERVICE_UNAVAILABLE,
                "",
                "the request was interrupted: retry it",
            )
        })
    })
}

/// The reason why a caller cannot use the workflows.
#[derive(Debug, Error)]
enum WorkflowAccessError {
    #[error("this connection does not serve workflows")]
    NotServedOnThisConnection,
    #[error(transparent)]
    Authentication(#[from] AuthenticationError),
}

/// Returns the workflows, acting on behalf of the caller, who is authenticated by a token or a certificate.
fn services_for_caller(parts: &Parts) -> Result<UserWorkflows, WorkflowAccessError> {
    let host =
        parts.extensions.get::<Arc<dyn Host>>().ok_or(WorkflowAccessError::NotServedOnThisConnection)?;
    let authorization = parts.headers.get(header::AUTHORIZATION).filter(|_| host.accepts_tokens());
    let token = authorization.and_then(|value| value.to_str().ok()?.split_once(' '));
    let credential =
        token.map_or(Credential::ClientCertificateOrNone, |(_, token)| Credential::Token(token.trim()));
    Ok(UserWorkflows::new(host.authenticate(&parts.extensions, credential)?, host.files_directory()))
}

fn failure_response(failure: &WorkflowFailure) -> Response {
    let ServiceError { code, cause, message, is_outcome_unknown } = match failure {
        WorkflowFailure::Request(invalid) => return error_response(invalid),
        WorkflowFailure::Service(error) => error,
    };
    let status = match code.name() {
        "invalid_request" | "unsupported" => StatusCode::BAD_REQUEST,
        "unauthenticated" => StatusCode::UNAUTHORIZED,
        "permission_denied" | "approval_required" | "awaiting_approval" => StatusCode::FORBIDDEN,
        "not_found" => StatusCode::NOT_FOUND,
        "disk_full" => StatusCode::INSUFFICIENT_STORAGE,
        _ => StatusCode::SERVICE_UNAVAILABLE,
    };
    let mut response = error_response_with_code(status, (*code, cause.as_ref()), "", message);
    if *is_outcome_unknown {
        response.headers_mut().insert(OUTCOME_UNKNOWN_METADATA_KEY, HeaderValue::from_static("true"));
    }
    response
}

/// Parses a parameter with a fixed set of values. The first is the default.
fn parse_choice_parameter<T: Copy>(
    query: &ParsedQueryString<'_>,
    name: &str,
    values: &[(&str, T)],
) -> Result<T, ExecuteError> {
    let given = query.parameter_text(name);
    let found = values.iter().find(|(text, _)| given.is_none_or(|given| given == *text));
    found.map(|(_, value)| *value).ok_or_else(|| {
        let known: Vec<&str> = values.iter().map(|(text, _)| *text).collect();
        invalid_field(name, format!("must be one of {}", known.join(", ")))
    })
}

fn download_response(download: Download) -> Response {
    let headers = [
        (header::CONTENT_TYPE, download.media_type.to_owned()),
        (header::CONTENT_DISPOSITION, format!("attachment; filename=\"{}\"", download.name)),
    ];
    (headers, download.content).into_response()
}

pub(super) fn erase_customer(request: &WorkflowRequest<'_>) -> WorkflowResult {
    let missing = request.user_workflows.erase_customer(customer_number(parse_id(request.path_id)?))?;
    Ok(ok_json(to_json(&CustomerChange { missing })))
}

/// Closes days. If standing instructions are due on them, it first runs the workflow that executes those.
pub(super) async fn close_days(
    State(gateway): State<Gateway>,
    parts: Parts,
    FullBody(body): FullBody,
) -> Response {
    let (head, reply) = execute_body_as_op("day_end", &gateway, &parts.headers, &body).await.into_parts();
    let reply = to_bytes(reply, usize::MAX).await.unwrap_or_default();
    let parse = |bytes: &[u8]| serde_json::from_slice::<Value>(bytes).unwrap_or_default();
    let is_due = parse(&reply)["results"][0]["status"] == LoanStatus::StandingInstructionsDue.name();
    let through = parse(&body)["through"].as_str().and_then(Day::parse).filter(|_| is_due);
    let Some((through, services)) = through.and_then(|day| Some((day, services_for_caller(&parts).ok()?)))
    else {
        return Response::from_parts(head, reply.into());
    };
    let opened = tokio::task::spawn_blocking(move || services.open_day(BusinessDate::from(through)));
    if let Ok(Err(error)) = opened.await {
        return failure_response(&error.into());
    }
    execute_body_as_op("day_end", &gateway, &parts.headers, &body).await
}

fn download_document(request: &WorkflowRequest<'_>, subject: DocumentSubject) -> WorkflowResult {
    let format = parse_choice_parameter(request.query, "format", &DOCUMENT_FORMATS)?;
    let language = parse_choice_parameter(
        request.query,
        "language",
        &Language::ALL.map(|language| (language.tag(), language)),
    )?;
    Ok(download_response(request.user_workflows.render_document(subject, format, language)?))
}

pub(super) fn download_statement(request: &WorkflowRequest<'_>) -> WorkflowResult {
    let day = |name: &str| request.query.parse_date(name).map(|day| day.map(|day| Date::from(day).0));
    // Rejects a range that ends before it starts.
    request.query.parse_period()?;
    download_document(
        request,
        DocumentSubject::Statement(parse_id(request.path_id)?, (day("from")?, day("to")?)),
    )
}

pub(super) fn download_schedule(request: &WorkflowRequest<'_>) -> WorkflowResult {
    download_document(request, DocumentSubject::LoanSchedule(parse_id(request.path_id)?))
}

pub(super) fn download_reminder(request: &WorkflowRequest<'_>) -> WorkflowResult {
    download_document(request, DocumentSubject::OverdueLoanReminder(parse_id(request.path_id)?))
}

pub(super) fn download_receipt(request: &WorkflowRequest<'_>) -> WorkflowResult {
    download_document(request, DocumentSubject::Receipt(parse_id(request.path_id)?))
}

/// Payment files, newest first.
#[derive(Serialize, JsonSchema)]
pub(super) struct PaymentFileList {
    files: Vec<PaymentFile>,
}

/// A submitted payment file and its progress.
#[derive(Serialize, JsonSchema)]
struct PaymentFile {
    id: Id,
    message_id: String,
    format: String,
    #[schemars(transform = StringKind("PaymentFileState"))]
    state: &'static str,
    /// The currency; 0 if there are several or the caller may not see the sum
    ledger: u32,
    items: u64,
    sum: MinorUnits<u128>,
    /// The number of items with an outcome
    processed: u64,
    accepted: u64,
    accepted_sum: MinorUnits<u128>,
    rejected: u64,
    /// With state `waits`: the date on which the next items are due
    next_on: Option<Date>,
    submitted_by: String,
    approved_by: String,
    cancelled_by: String,
    #[schemars(transform = StringKind("time"))]
    submitted_at: String,
}

impl From<BatchEntry> for PaymentFile {
    fn from(entry: BatchEntry) -> Self {
        let (file, progress) = (entry.file, entry.progress);
        Self {
            id: Id(file.key),
            message_id: file.message_id,
            format: file.format,
            state: entry.state.name(),
            ledger: file.ledger.get(),
            items: file.items,
            sum: MinorUnits(file.sum.get()),
            processed: progress.position,
            accepted: progress.taken,
            accepted_sum: MinorUnits(progress.taken_sum.get()),
            rejected: progress.refused,
            next_on: Date::from_business_date(entry.next_on).filter(|_| entry.state == BatchState::Waits),
            submitted_by: file.submitted_by,
            approved_by: entry.released_by,
            cancelled_by: entry.cancelled_by,
            submitted_at: format_timestamp(entry.submitted_at.get() / 1_000_000),
        }
    }
}

fn payment_file_response(entry: BatchEntry) -> Response {
    ok_json(to_json(&PaymentFile::from(entry)))
}

pub(super) fn list_files(request: &WorkflowRequest<'_>) -> WorkflowResult {
    let files = request.user_workflows.list_payment_files()?.into_iter().map(Into::into).collect();
    Ok(ok_json(to_json(&PaymentFileList { files })))
}

pub(super) fn lookup_file(request: &WorkflowRequest<'_>) -> WorkflowResult {
    Ok(payment_file_response(request.user_workflows.find_payment_file(parse_id(request.path_id)?)?))
}

pub(super) fn submit_file(request: &WorkflowRequest<'_>) -> WorkflowResult {
    let duplicates = parse_choice_parameter(request.query, "duplicates", &DUPLICATE_POLICIES)?;
    let (rules, message_id) = (
        request.query.parameter_text("rules").unwrap_or_default(),
        request.query.parameter_text("message_id"),
    );
    let entry = request.user_workflows.submit_file(request.body, rules, message_id, duplicates)?;
    Ok(payment_file_response(entry))
}

fn apply_file_action(request: &WorkflowRequest<'_>, action: PaymentFileAction) -> WorkflowResult {
    Ok(payment_file_response(request.user_workflows.apply_file_action(parse_id(request.path_id)?, action)?))
}

pub(super) fn approve_file(request: &WorkflowRequest<'_>) -> WorkflowResult {
    apply_file_action(request, PaymentFileAction::Approve)
}

pub(super) fn cancel_file(request: &WorkflowRequest<'_>) -> WorkflowResult {
    apply_file_action(request, PaymentFileAction::Cancel)
}

pub(super) fn resume_file(request: &WorkflowRequest<'_>) -> WorkflowResult {
    apply_file_action(request, PaymentFileAction::Resume)
}

pub(super) fn download_payment_file_report(request: &WorkflowRequest<'_>) -> WorkflowResult {
    let format = parse_choice_parameter(request.query, "format", &FILE_REPORT_FORMATS)?;
    Ok(download_response(
        request.user_workflows.build_file_status_report(parse_id(request.path_id)?, format)?,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_connection::{ConnectionError, ErrorCode, RejectedRequest};

    #[test]
    fn rejected_workflow_reports_an_unknown_outcome() {
        for is_outcome_unknown in [false, true] {
            let rejected = |code| RejectedRequest {
                code,
                cause: None,
                message: "detail".to_owned(),
                is_outcome_unknown,
            };
            for (error, status) in [
                (ConnectionError::Rejected(rejected(ErrorCode::PermissionDenied)), StatusCode::FORBIDDEN),
                (ConnectionError::DiskFull(rejected(ErrorCode::DiskFull)), StatusCode::INSUFFICIENT_STORAGE),
            ] {
                let response = failure_response(&WorkflowFailure::Service(ServiceError::from(error)));
                assert_eq!(response.status(), status);
                assert_eq!(response.headers().contains_key(OUTCOME_UNKNOWN_METADATA_KEY), is_outcome_unknown);
            }
        }
    }
}
