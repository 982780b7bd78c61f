//! The REST API for users and tools: the JSON format of `fen exec` over HTTP. Its description is served at
//! `/v1/openapi.json`.
//!
//! For the ledger, a request body is a `fen exec` command without its `op` field, and a response is the line
//! that `fen exec` prints. An invalid body returns 400 with the path of the field. A rejection by the ledger is
//! a normal result, as everywhere: 200 with a status for each event. A request that the caller's grants do not
//! allow returns 403, and an unauthenticated one 401. `Busy` is 503 with `Retry-After`, and a full disk is 507.
//! `Fen-Timeout-Ms` sets the timeout. `Fen-Read: member` lets any replica serve a read, and the response then
//! carries `Fen-Age-Ms`. `Fen-Read: per-shard` lets a read of accounts show each shard at a different instant.
//! `Fen-Fail-Fast: true` limits waiting for a lost shard.
//! `Fen-Allow-Future: true` permits a day-end or a first business date after today.
//! `Fen-Numbers: text` encodes integers that can exceed 2^53 as strings.

mod access;
pub(super) mod body;
mod commands;
mod customers;
mod decisions;
mod described;
mod feed;
mod general_ledger;
mod history;
mod openapi;
pub(super) mod operations;
mod parameters;
mod payments;
mod records;
mod reports;
pub(super) mod routes;
mod schemas;
mod workflows;

use crate::{CallContext, ExecuteError, Gateway, OVERLOAD_RETRY_DELAY_MS, is_grpc, to_grpc_status};
use axum::Router;
use axum::body::{Body, Bytes, to_bytes};
use axum::extract::{DefaultBodyLimit, Path, RawPathParams, RawQuery, Request, State};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::middleware::{Next, from_fn};
use axum::response::{IntoResponse, Response};
use axum::routing::{MethodFilter, MethodRouter, get, on, post};
use body::FullBody;
use commands::ParsedCommand;
use fen_api::{ErrorCause, ErrorCode, RESPONSE_AGE_METADATA_KEY, TIMEOUT_METADATA_KEY, wire};
use fen_base::config::REQUEST_MB_MAX;
use fen_base::error::{ServeError, client_message, error_code_headers};
use fen_book::operations::{OperationArea, WriteOperation};
use fen_json::report::{ParameterType, Report, ReportParameters, ReportRoute};
use fen_json::schema::StringKind;
use fen_json::{FieldError, FieldPath as Place, Json, abbreviate, quote_large_numbers};
use fen_ledger::payment::StepKind;
use fen_shard::caller::Caller;
use futures_util::TryStreamExt as _;
use futures_util::future::BoxFuture;
use parameters::RestQueryParameter;
use reports::ParsedQueryString;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::{Value, json};
use std::time::Duration;
use workflows::{workflow_get_route, workflow_post_route};

const BODY_BYTES_MAX: usize = REQUEST_MB_MAX << 20;
/// The header that requests integers that can exceed 2^53 as strings.
const NUMBER_ENCODING_HEADER: &str = "fen-numbers";
/// The default number of account entries returned.
const ACCOUNT_ENTRIES_LIMIT_DEFAULT: &str = "100";

/// Builds the router for all REST paths.
pub(crate) fn build_rest_router(gateway: Gateway) -> Router {
    let reports = Report::REST_ROUTES.iter().fold(Router::new(), |router, route| {
        let handler = move |gateway, path, query, headers| serve_report(route, gateway, path, query, headers);
        router.route(route.path, get(handler))
    });
    // Loan events share their route with the lookup of a loan, whose id is in the same place.
    let writes = WriteOperation::ALL.iter().filter(|operation| operation.spec().area != OperationArea::Loans);
    let writes = writes.fold(reports, |router, &operation| {
        router.route(&operations::path(operation), command_route(operation.name()))
    });
    writes
        .merge(bank_routes())
        .merge(payment_routes())
        .route("/v1/commands", post(handle_exec_line))
        .route("/v1/accounts", command_route("create_accounts"))
        .route("/v1/accounts/{id}", lookup_route("lookup_positions"))
        .route("/v1/accounts/{id}/transfers", account_entries_route("get_account_transfers"))
        .route("/v1/accounts/{id}/balances", account_entries_route("get_account_balances"))
        .route(
            "/v1/accounts/{id}/statement",
            json_get_route(parameters::STATEMENT_PARAMETERS, reports::serve_account_statement),
        )
        .route("/v1/transfers", command_route("create_transfers"))
        .route("/v1/transfers/{id}", lookup_route("lookup_transfers"))
        .route("/v1/limits", command_route("set_limits"))
        .route("/v1/chains/post", command_route("post_pending_chains"))
        .route("/v1/chains/void", command_route("void_pending_chains"))
        .route("/v1/records/accounts", post(records::create_packed_accounts))
        .route("/v1/records/transfers", post(records::post_packed_transfers))
        .route("/v1/records/statuses", get(records::list_status_names))
        .route("/v1/products", command_route("put_product"))
        .route("/v1/products/{id}", lookup_route("lookup_products"))
        .route("/v1/deposit-products", command_route("put_deposit_product"))
        .route("/v1/loans/{what}", post(handle_loan_event))
        .route(
            "/v1/loans/{what}/statement",
            json_get_route(parameters::LOAN_STATEMENT_PARAMETERS, reports::serve_loan_statement),
        )
        .route(
            "/v1/day-ends",
            json_get_route(&[], reports::day_end_status).merge(post(workflows::close_days)),
        )
        .route("/v1/feed", get(feed::stream_change_feed))
        .route(
            "/v1/general-ledger",
            json_get_route(parameters::GENERAL_LEDGER_PARAMETERS, reports::serve_general_ledger),
        )
        .route("/v1/portfolio", json_get_route(&[], reports::serve_portfolio))
        .route(
            "/v1/search/transfers",
            json_get_route(parameters::SEARCH_TRANSFERS_PARAMETERS, history::handle_transfer_search),
        )
        .route(
            "/v1/search/accounts",
            json_get_route(parameters::SEARCH_ACCOUNTS_PARAMETERS, history::handle_account_search),
        )
        .route("/v1/turnover", json_get_route(parameters::TURNOVER_PARAMETERS, history::serve_turnover))
        .route("/v1/export/transfers", get(history::export_transfers))
        .route("/v1/export/accounts", get(history::export_accounts))
        .route(
            "/v1/proof/heads",
            json_get_route(parameters::HISTORY_HEADS_PARAMETERS, history::handle_history_heads),
        )
        .route(
            "/v1/proof/inclusion",
            json_get_route(parameters::INCLUSION_PROOF_PARAMETERS, history::handle_inclusion_proof),
        )
        .route(
            "/v1/proof/consistency",
            json_get_route(parameters::CONSISTENCY_PROOF_PARAMETERS, history::handle_consistency_proof),
        )
        .route("/v1/trial-balance", json_get_route(&[], reports::serve_trial_balance))
        .route("/v1/openapi.json", get(openapi::serve_openapi_document))
        .layer(from_fn(apply_body_limit_and_number_encoding))
        .method_not_allowed_fallback(async || {
            error_response_for_status(
                StatusCode::METHOD_NOT_ALLOWED,
                "",
                "method not allowed for this path: see /v1/openapi.json",
            )
        })
        .with_state(gateway)
}

/// Builds the router for payments with legs and for labels.
fn payment_routes() -> Router<Gateway> {
    let search = json_get_route(parameters::FIND_PAYMENTS_PARAMETERS, payments::find_by_reference);
    let label = json_get_route(parameters::LABEL_PARAMETERS, payments::lookup_label);
    Router::new()
        .route("/v1/payments", command_route("create_payment").merge(search))
        .route("/v1/payments/{id}", lookup_route("lookup_payments"))
        .route("/v1/payments/{id}/captures", payments::step_route(StepKind::Capture))
        .route("/v1/payments/{id}/void", payments::step_route(StepKind::Void))
        .route("/v1/payments/{id}/refunds", payments::step_route(StepKind::Refund))
        .route("/v1/labels", command_route("put_label").merge(label))
}

/// Builds the router for customer records, access control, documents and payment files.
fn bank_routes() -> Router<Gateway> {
    let customer = json_get_route(&[], customers::lookup_customer)
        .merge(json_post_route(customers::put_customer_details));
    let description = json_get_route(&[], customers::lookup_payment_description)
        .merge(json_post_route(customers::put_payment_description));
    let notes = json_get_route(&[], customers::list_contact_notes)
        .merge(json_post_route(customers::add_contact_note));
    let vouchers = workflow_get_route(parameters::DATE_RANGE_PARAMETERS, general_ledger::list_vouchers)
        .merge(workflow_post_route(&[], general_ledger::post_voucher));
    let statement =
        workflow_get_route(parameters::STATEMENT_DOCUMENT_PARAMETERS, workflows::download_statement);
    let files = workflow_get_route(&[], workflows::list_files)
        .merge(workflow_post_route(parameters::SUBMIT_FILE_PARAMETERS, workflows::submit_file));
    Router::new()
        .route("/v1/customers", command_route("create_customer"))
        .route("/v1/customers/accounts", command_route("add_account"))
        .route("/v1/customers/{id}", customer)
        .route("/v1/customers/{id}/erase", workflow_post_route(&[], workflows::erase_customer))
        .route("/v1/customers/{id}/contact-notes", notes)
        .route("/v1/credit-applications", workflow_post_route(&[], decisions::decide))
        .route("/v1/vouchers", vouchers)
        .route("/v1/vouchers/{id}/reverse", workflow_post_route(&[], general_ledger::reverse_voucher))
        .route(
            "/v1/accounting/balance-sheet",
            workflow_get_route(parameters::SINGLE_DATE_PARAMETERS, general_ledger::serve_balance_sheet),
        )
        .route(
            "/v1/accounting/income-statement",
            workflow_get_route(parameters::DATE_RANGE_PARAMETERS, general_ledger::serve_income_statement),
        )
        .route(
            "/v1/accounting/journal",
            workflow_get_route(parameters::SINGLE_DATE_PARAMETERS, general_ledger::serve_journal),
        )
        .route("/v1/customers/search", json_post_route(customers::search_customers))
        .route("/v1/transfers/{id}/description", description)
        .route("/v1/proposals", json_get_route(parameters::PROPOSAL_LIST_PARAMETERS, access::list_proposals))
        .route("/v1/proposals/{id}", json_get_route(&[], access::lookup_proposal))
        .route("/v1/proposals/{id}/approve", json_post_route(access::handle_approve_proposal))
        .route("/v1/proposals/{id}/withdraw", json_post_route(access::handle_withdraw_proposal))
        .route(
            "/v1/grants",
            json_get_route(&[], access::list_grants).merge(json_post_route(access::handle_grant_role)),
        )
        .route("/v1/grants/revoke", json_post_route(access::handle_revoke_role))
        .route("/v1/audit", json_get_route(parameters::AUDIT_PARAMETERS, access::query_audit_stream))
        .route("/v1/accounts/{id}/documents/statement", statement)
        .route(
            "/v1/loans/{what}/documents/schedule",
            workflow_get_route(parameters::DOCUMENT_PARAMETERS, workflows::download_schedule),
        )
        .route(
            "/v1/loans/{what}/documents/reminder",
            workflow_get_route(parameters::DOCUMENT_PARAMETERS, workflows::download_reminder),
        )
        .route(
            "/v1/transfers/{id}/documents/receipt",
            workflow_get_route(parameters::DOCUMENT_PARAMETERS, workflows::download_receipt),
        )
        .route("/v1/payment-files", files)
        .route("/v1/payment-files/{id}", workflow_get_route(&[], workflows::lookup_file))
        .route("/v1/payment-files/{id}/approve", workflow_post_route(&[], workflows::approve_file))
        .route("/v1/payment-files/{id}/cancel", workflow_post_route(&[], workflows::cancel_file))
        .route("/v1/payment-files/{id}/resume", workflow_post_route(&[], workflows::resume_file))
        .route(
            "/v1/payment-files/{id}/report",
            workflow_get_route(parameters::FILE_REPORT_PARAMETERS, workflows::download_payment_file_report),
        )
}

/// Middleware that limits the request's size, and converts numbers in the response to the form requested by
/// [`NUMBER_ENCODING_HEADER`].
async fn apply_body_limit_and_number_encoding(mut request: Request, next: Next) -> Response {
    DefaultBodyLimit::max(BODY_BYTES_MAX).apply(&mut request);
    match request.headers().get(NUMBER_ENCODING_HEADER).map(HeaderValue::as_bytes) {
        None => return next.run(request).await,
        Some(b"text") => {}
        Some(_) => {
            return error_response_for_status(
                StatusCode::BAD_REQUEST,
                "Fen-Numbers",
                "the only supported value is `text`",
            );
        }
    }
    let (mut parts, body) = next.run(request).await.into_parts();
    match parts.headers.get(header::CONTENT_TYPE).map(HeaderValue::as_bytes) {
        Some(b"application/json") => {}
        // A feed is unbounded, so convert it as a stream. Each chunk consists of complete lines.
        Some(b"application/x-ndjson") => {
            let lines = body.into_data_stream();
            let lines =
                lines.map_ok(|lines| Bytes::from(quote_large_numbers(&String::from_utf8_lossy(&lines))));
            return Response::from_parts(parts, Body::from_stream(lines));
        }
        _ => return Response::from_parts(parts, body),
    }
    let body_text =
        to_bytes(body, usize::MAX).await.ok().and_then(|bytes| String::from_utf8(bytes.into()).ok());
    let Some(text) = body_text else {
        return error_response_for_status(
            StatusCode::SERVICE_UNAVAILABLE,
            "",
            "the response was interrupted: retry the request",
        );
    };
    parts.headers.remove(header::CONTENT_LENGTH);
    Response::from_parts(parts, Body::from(quote_large_numbers(&text)))
}

/// Reads the timeout and the read consistency from the request headers.
fn call_from_headers(headers: &HeaderMap) -> CallContext {
    let text = |key: &str| headers.get(key).and_then(|value| value.to_str().ok());
    let timeout = text(TIMEOUT_METADATA_KEY).and_then(|text| text.parse().ok()).map(Duration::from_millis);
    CallContext::with_headers(timeout, text)
}

fn json_response_with_status(status: StatusCode, body: String) -> Response {
    (status, [(header::CONTENT_TYPE, "application/json")], body).into_response()
}

/// Builds an error response with the code and the cause that the HTTP status implies.
pub(crate) fn error_response_for_status(status: StatusCode, field: &str, reason: &str) -> Response {
    let code = match status.as_u16() {
        401 => ErrorCode::Unauthenticated,
        403 => ErrorCode::PermissionDenied,
        404 => ErrorCode::NotFound,
        429 => ErrorCode::Overloaded,
        408 | 500.. => ErrorCode::Unavailable,
        _ => ErrorCode::InvalidRequest,
    };
    let cause = match status.as_u16() {
        401 | 404 | 429 => None,
        403 => Some(ErrorCause::AccessRule),
        408 => Some(ErrorCause::Timeout),
        500.. => Some(ErrorCause::Internal),
        _ => Some(ErrorCause::for_field_path(field)),
    };
    error_response_with_code(status, (code, cause.as_ref()), field, reason)
}

/// The body of every error response.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Error")]
struct ErrorBody<'a> {
    error: ErrorDetail<'a>,
}

/// An error. Branch on `code`, never on `reason`.
#[derive(Serialize, JsonSchema)]
struct ErrorDetail<'a> {
    /// The path of the invalid field, such as `events[0].flags[1]`; empty if there is none
    field: &'a str,
    /// A message for a person
    reason: &'a str,
    #[schemars(transform = StringKind("ErrorCode"))]
    code: &'a str,
    /// With `awaiting_approval`: the id of the proposal
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "u64")]
    proposal: Option<u64>,
    /// With `shard_unavailable`: the number of the shard
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "u32")]
    shard: Option<u32>,
    /// Absent if the code says everything
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "described::ErrorCause")]
    cause: Option<Value>,
}

/// Builds an error response, with the code's own field and the cause, if any.
fn error_response_with_code(
    status: StatusCode,
    (code, cause): (ErrorCode, Option<&ErrorCause>),
    field: &str,
    reason: &str,
) -> Response {
    let field = if let Some(ErrorCause::InvalidField { field }) = cause { field } else { field };
    let error = ErrorDetail {
        field: &abbreviate(field),
        reason: &client_message(code, reason),
        code: code.name(),
        proposal: code.pending_proposal_id(),
        shard: if let ErrorCode::ShardUnavailable { shard_number } = code {
            Some(shard_number)
        } else {
            None
        },
        cause: cause.map(ErrorCause::to_json),
    };
    let body = serde_json::to_string(&ErrorBody { error }).expect("serializing an error cannot fail");
    let mut response = json_response_with_status(status, body);
    response.headers_mut().extend(error_code_headers(code, cause));
    response
}

/// Handles an unknown path. gRPC calls get a gRPC status instead of JSON.
pub(crate) async fn handle_unknown_path(headers: HeaderMap) -> Response {
    if is_grpc(&headers) {
        return tonic::Status::unimplemented("unknown method").into_http();
    }
    error_response_for_status(StatusCode::NOT_FOUND, "", "unknown path; /v1/openapi.json lists all paths")
}

/// A response extension that marks a retryable error as caused by overload. Clients get the same status when
/// there is no leader; this lets metrics distinguish the two.
#[derive(Clone, Copy)]
pub(super) struct OverloadMarker;

/// Builds the response to a call that is not admitted, in the caller's protocol.
pub(super) fn rejection_response(headers: &HeaderMap, error: ServeError) -> Response {
    if is_grpc(headers) { to_grpc_status(error).into_http() } else { serve_error_response(&error) }
}

fn error_response(failure: &ExecuteError) -> Response {
    match failure {
        ExecuteError::Invalid(invalid) => {
            error_response_for_status(StatusCode::BAD_REQUEST, &invalid.field, &invalid.reason)
        }
        ExecuteError::Serve(failure) => serve_error_response(failure),
    }
}

pub(super) fn serve_error_response(failure: &ServeError) -> Response {
    let status = match failure {
        ServeError::InvalidRequest(_) => StatusCode::BAD_REQUEST,
        ServeError::Forbidden(_) | ServeError::NeedsApproval(_) | ServeError::AwaitingApproval { .. } => {
            StatusCode::FORBIDDEN
        }
        ServeError::DiskFull(_) => StatusCode::INSUFFICIENT_STORAGE,
        ServeError::Busy
        | ServeError::NotLeader(_)
        | ServeError::Unavailable(_)
        | ServeError::ShardUnavailable { .. } => StatusCode::SERVICE_UNAVAILABLE,
    };
    let (message, headers) = failure.message_and_outcome_headers(Caller::current_may_have_executed());
    let mut response = error_response_with_code(status, (failure.code(), failure.cause()), "", &message);
    response.headers_mut().extend(headers);
    if status == StatusCode::SERVICE_UNAVAILABLE {
        // `Retry-After` has a resolution of seconds, so a second header gives the precise delay.
        response.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from_static("1"));
        response
            .headers_mut()
            .insert(fen_api::RETRY_DELAY_METADATA_KEY, HeaderValue::from(OVERLOAD_RETRY_DELAY_MS));
    }
    if *failure == ServeError::Busy {
        response.extensions_mut().insert(OverloadMarker);
    }
    response
}

/// Executes a command and returns its reply line.
async fn execute_to_reply_line(
    gateway: &Gateway,
    command: ParsedCommand,
    call: &CallContext,
) -> Result<String, ExecuteError> {
    Box::pin(gateway.dispatch_command(command?, call)).await
}

/// Executes a command and converts its reply line to a response with `render`.
async fn execute_command(
    gateway: &Gateway,
    headers: &HeaderMap,
    command: ParsedCommand,
    render: impl FnOnce(String) -> Response,
) -> Response {
    let call = call_from_headers(headers);
    match execute_to_reply_line(gateway, command, &call).await {
        Err(reason) => error_response(&reason),
        Ok(reply) => {
            let mut response = render(reply);
            if let Some(age) = call.staleness_ms() {
                response.headers_mut().insert(RESPONSE_AGE_METADATA_KEY, HeaderValue::from(age));
            }
            response
        }
    }
}

/// Serializes a response, with the fields of its objects in alphabetical order.
fn to_json(response: &impl Serialize) -> String {
    json!(response).to_string()
}

fn ok_json(reply: String) -> Response {
    json_response_with_status(StatusCode::OK, reply)
}

/// Responds with the single result of a reply, or 404 if there is none.
fn single_result_response(reply: &str) -> Response {
    let results =
        reply.find("\"results\":[").and_then(|offset| reply.get(offset + 11..reply.len().checked_sub(2)?));
    match results {
        Some(result) if result != "null" => json_response_with_status(StatusCode::OK, result.to_owned()),
        _nothing => error_response_for_status(StatusCode::NOT_FOUND, "id", "no record has this id"),
    }
}

async fn execute_body_as_op(op: &str, gateway: &Gateway, headers: &HeaderMap, body: &[u8]) -> Response {
    execute_text(gateway, headers, body, |text| commands::parse_command_from_body(op, text.as_bytes())).await
}

/// Executes the command that `parse` reads from a body, or previews it if the body has `"preview": true`.
async fn execute_text(
    gateway: &Gateway,
    headers: &HeaderMap,
    body: &[u8],
    parse: impl FnOnce(&str) -> ParsedCommand,
) -> Response {
    let text = match std::str::from_utf8(body) {
        Ok(text) => text,
        Err(error) => {
            let reason = format!("invalid UTF-8 after byte {}", error.valid_up_to());
            return error_response_for_status(StatusCode::BAD_REQUEST, "", &reason);
        }
    };
    let (text, is_preview) = fen_api::preview::take_preview_flag(text);
    match parse(&text) {
        Ok(command) if is_preview => {
            let reply = gateway.preview_line(command, &call_from_headers(headers)).await;
            reply.map_or_else(|error| error_response(&error), ok_json)
        }
        command => execute_command(gateway, headers, command, ok_json).await,
    }
}

async fn handle_exec_line(
    State(gateway): State<Gateway>,
    headers: HeaderMap,
    FullBody(body): FullBody,
) -> Response {
    execute_text(&gateway, &headers, &body, commands::parse_command_from_line).await
}

/// Creates a POST handler whose body is a `fen exec` command without its `op` field.
fn command_route(op: &'static str) -> MethodRouter<Gateway> {
    post(async move |State(gateway): State<Gateway>, headers: HeaderMap, FullBody(body): FullBody| {
        execute_body_as_op(op, &gateway, &headers, &body).await
    })
}

/// A request to an endpoint that returns JSON.
#[derive(Clone, Copy)]
struct JsonEndpointRequest<'a> {
    gateway: &'a Gateway,
    call_context: &'a CallContext,
    /// The id in the path, if there is one.
    path_id: &'a str,
    query: &'a ParsedQueryString<'a>,
    body: &'a [u8],
}

/// A JSON response body, or `None` if the id does not exist.
type JsonEndpointResponse<'a> = BoxFuture<'a, Result<Option<String>, ExecuteError>>;

type JsonEndpoint = fn(JsonEndpointRequest<'_>) -> JsonEndpointResponse<'_>;

/// Creates a GET handler that returns JSON and accepts the given query parameters.
fn json_get_route(parameters: &'static [RestQueryParameter], handler: JsonEndpoint) -> MethodRouter<Gateway> {
    json_route(MethodFilter::GET, parameters, handler)
}

/// Creates a POST handler that returns JSON and accepts no query parameters.
fn json_post_route(handler: JsonEndpoint) -> MethodRouter<Gateway> {
    json_route(MethodFilter::POST, &[], handler)
}

fn json_route(
    method: MethodFilter,
    parameters: &'static [RestQueryParameter],
    handler: JsonEndpoint,
) -> MethodRouter<Gateway> {
    on(
        method,
        async move |State(gateway): State<Gateway>,
                    path: RawPathParams,
                    parts: Parts,
                    FullBody(body): FullBody| {
            let (gateway, call_context) = (&gateway, &call_from_headers(&parts.headers));
            let path_id = path.iter().next().map_or("", |(_, path_id)| path_id);
            let result = match ParsedQueryString::from_query_string(parts.uri.query(), parameters) {
                Ok(query) => {
                    handler(JsonEndpointRequest {
                        gateway,
                        call_context,
                        path_id,
                        query: &query,
                        body: &body,
                    })
                    .await
                }
                Err(invalid) => Err(invalid),
            };
            reports::json_response(result, call_context)
        },
    )
}

/// Executes a command that lists records of an account. Returns `None` if the account does not exist.
async fn list_account_records(
    gateway: &Gateway,
    call: &CallContext,
    account: u128,
    command: ParsedCommand,
) -> Result<Option<String>, ExecuteError> {
    let reply = execute_to_reply_line(gateway, command, call).await?;
    if reply.ends_with("\"results\":[]}") {
        let ids = wire::Ids::new([account]);
        if gateway.lookup_accounts(&ids, call).await?.found.iter().all(|found| found.account.is_none()) {
            return Ok(None);
        }
    }
    Ok(Some(reply))
}

async fn handle_loan_event(
    State(gateway): State<Gateway>,
    Path(op): Path<String>,
    headers: HeaderMap,
    FullBody(body): FullBody,
) -> Response {
    if !fen_json::loans::LOAN_OPS.contains(&op.as_str()) {
        let known_ops = fen_json::loans::LOAN_OPS.join(", ");
        return error_response_for_status(
            StatusCode::NOT_FOUND,
            "op",
            &format!("unknown loan event; expected one of {known_ops}"),
        );
    }
    execute_body_as_op(&op, &gateway, &headers, &body).await
}

/// Looks up one id. The id is passed to the command as a string, so that it is validated as in `fen exec`.
async fn lookup_one(op: &str, gateway: &Gateway, headers: &HeaderMap, id: &str) -> Response {
    // Report an invalid id against the path, not against the generated command.
    if let Err(invalid) = fen_json::id(&Json::Text(id.into()), &Place::Root.field("id")) {
        return error_response(&ExecuteError::Invalid(invalid));
    }
    execute_command(gateway, headers, commands::build_lookup_command(op, id), |reply| {
        single_result_response(&reply)
    })
    .await
}

fn lookup_route(op: &'static str) -> MethodRouter<Gateway> {
    get(
        async move |State(gateway): State<Gateway>,
                    Path(id): Path<String>,
                    RawQuery(query): RawQuery,
                    headers: HeaderMap| {
            match ParsedQueryString::from_query_string(query.as_deref(), &[]) {
                Ok(_nothing) => lookup_one(op, &gateway, &headers, &id).await,
                Err(invalid) => error_response(&invalid),
            }
        },
    )
}

/// Serves a `fen exec` report for the id in the path.
async fn serve_report(
    route: &'static ReportRoute,
    State(gateway): State<Gateway>,
    path: RawPathParams,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
) -> Response {
    let parameters = parameters::report_query_parameters(route.parameters);
    let query = match ParsedQueryString::from_query_string(query.as_deref(), &parameters) {
        Ok(query) => query,
        Err(invalid) => return error_response(&invalid),
    };
    let path_id = path.iter().next().map_or_default(|(_, id)| id);
    match route.parameters {
        ReportParameters::Query(_) => {
            let values = parameters.iter().filter_map(|parameter| {
                Some((
                    parameter.name,
                    commands::query_value_to_json(
                        query.parameter_text(parameter.name)?,
                        parameter.value_type == ParameterType::Boolean,
                    ),
                ))
            });
            let command = commands::build_report_command(route.op, path_id, values.collect());
            execute_command(&gateway, &headers, command, |reply| single_result_response(&reply)).await
        }
        ReportParameters::Ids => lookup_one(route.op, &gateway, &headers, path_id).await,
        ReportParameters::NoParameters => {
            execute_command(
                &gateway,
                &headers,
                commands::parse_command_from_fields(route.op, Vec::new()),
                ok_json,
            )
            .await
        }
        ReportParameters::AccountId => {
            match fen_json::id(&Json::Text(path_id.into()), &Place::Root.field("id")) {
                Err(invalid) => error_response(&ExecuteError::Invalid(invalid)),
                Ok(account) => {
                    let command = commands::account_report_command(route.op, account);
                    let call = call_from_headers(&headers);
                    reports::json_response(
                        list_account_records(&gateway, &call, account, command).await,
                        &call,
                    )
                }
            }
        }
    }
}

/// Creates a handler that lists the entries of an account that match a filter. Errors use the field names of
/// the path and query string.
fn account_entries_route(op: &'static str) -> MethodRouter<Gateway> {
    get(
        async move |State(gateway): State<Gateway>,
                    Path(id): Path<String>,
                    RawQuery(query): RawQuery,
                    headers: HeaderMap| {
            let account = match reports::parse_id(&id) {
                Ok(account) => account,
                Err(invalid) => return error_response(&invalid),
            };
            let (call, query) = (call_from_headers(&headers), query.unwrap_or_default());
            let pairs = reports::split_query_string(&query);
            let limit = pairs.iter().find(|(name, _)| *name == "limit").map(|(_, value)| &**value);
            if let Err(invalid) = reports::parse_limit(limit) {
                return error_response(&invalid);
            }
            let command = commands::parse_account_filter_command(op, &id, &query);
            let result = list_account_records(&gateway, &call, account, command).await;
            let result = result.map_err(|reason| match reason {
                ExecuteError::Invalid(FieldError { field, reason }) => {
                    let field = field.strip_prefix("filter.").map_or_else(|| field.clone(), str::to_owned);
                    ExecuteError::Invalid(FieldError { field, reason })
                }
                error @ ExecuteError::Serve(_) => error,
            });
            reports::json_response(result, &call)
        },
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_path_is_described() {
        let reports = Report::REST_ROUTES.iter().map(|report| report.path);
        let described: Vec<&str> = routes::ROUTES.iter().map(|route| route.path).chain(reports).collect();
        let source = include_str!("rest.rs");
        let served: Vec<&str> = source
            .lines()
            .filter_map(|line| line.trim().strip_prefix(".route(\"")?.split('"').next())
            .collect();
        assert!(served.len() > 10, "{served:?}");
        for path in served {
            assert!(described.contains(&path), "{path} is served but not described");
        }
    }

    #[test]
    fn overload_rejections_are_counted_as_busy() {
        let outcome =
            |error| crate::outcome::call_outcome_label(&error_response(&ExecuteError::Serve(error)));
        assert_eq!(outcome(ServeError::Busy), "busy");
        assert_eq!(outcome(ServeError::no_quorum("no leader")), "unavailable");
    }
}
