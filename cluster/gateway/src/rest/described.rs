//! The schemas of JSON that other crates read or write without a struct that derives one. Nothing constructs these
//! types, so only `ops/fen/tests/rest_schemas.rs` detects a difference.

#![allow(dead_code, reason = "only the schemas are used")]

use fen_json::loan_reply::LoanResponse;
use fen_json::reply::{AccountResponse, TransferResponse};
use fen_json::responses::{Date, Id, MinorUnits};
use fen_json::schema::StringKind;
use schemars::JsonSchema;
use serde_json::Value;

/// A command of `fen exec`, with the fields of its `op`.
#[derive(JsonSchema)]
pub(super) struct Command {
    /// The command's name
    op: String,
}

/// A credit application, as `fen decide` reads it.
#[derive(JsonSchema)]
pub(super) struct DecideRequest {
    /// The name of a file `policies/NAME.toml` in the node's files directory
    policy: String,
    /// The product under which an approved loan is disbursed
    disburse: Option<Id>,
    /// The lender's id of the application, and the idempotency key
    id: String,
    customer: Option<String>,
    account: Option<Id>,
    amount: Option<MinorUnits>,
    first_time_borrower: Option<bool>,
    /// Signed records that supply features
    shared: Option<Vec<String>>,
    /// The value of each feature; null if it is unknown
    #[schemars(extend("additionalProperties" = {}))]
    features: serde_json::Map<String, Value>,
}

/// The response of `fen exec`.
#[derive(JsonSchema)]
pub(super) struct Reply {
    op: String,
    #[schemars(extend("items" = {}))]
    results: Vec<Value>,
}

/// What a write would do.
#[derive(JsonSchema)]
pub(super) struct Preview {
    postings: Vec<TransferResponse>,
    /// The accounts afterwards
    accounts: Vec<AccountResponse>,
    /// The loans afterwards
    loans: Vec<LoanResponse>,
    /// Whether the write would first wait for a second person's approval
    needs_approval: bool,
}

/// The reason why a request failed. Each name has its own fields.
#[derive(JsonSchema)]
pub(super) struct ErrorCause {
    /// A stable name, such as `missing_role`. Later releases may add names
    name: String,
    #[serde(flatten)]
    fields: Option<ErrorCauseFields>,
}

/// The fields of all causes together.
#[derive(JsonSchema)]
struct ErrorCauseFields {
    /// The path of the invalid field
    field: String,
    /// The maximum that the request exceeds
    limit: u64,
    /// The number of the shard
    shard: u32,
    /// The id of the node
    node: u64,
    /// The id of the proposal
    proposal: u64,
    /// The behaviour version that the request needs
    behaviour_version: u16,
    /// The caller
    principal: String,
    /// The requested operation
    operation: String,
}

/// One change that a proposal would make, as text with amounts in major units.
#[derive(JsonSchema)]
pub(super) struct ProposalEffect {
    what: String,
    before: String,
    after: String,
}

/// One call in the audit trail.
#[derive(JsonSchema)]
pub(super) struct AuditEntry {
    #[schemars(transform = StringKind("time"))]
    at: String,
    node: u64,
    /// The caller; empty if anonymous
    who: String,
    /// The operation
    op: String,
    /// `answered`, `refused`, `busy` or `unavailable`
    ended: String,
    #[serde(flatten)]
    details: Option<AuditDetails>,
}

/// The fields of an audit entry that are omitted if they are empty.
#[derive(JsonSchema)]
struct AuditDetails {
    /// The approver
    released_by: String,
    /// The authentication method
    by: String,
    /// The source address
    from: String,
    /// Its subject
    about: String,
    /// The route or gRPC method
    call: String,
    /// The reason for a rejection
    why: String,
    /// The number of entries that were dropped before this one
    lost: u64,
}

/// The result of posting or reversing a voucher.
#[derive(JsonSchema)]
pub(super) struct VoucherOutcome {
    /// The id of the first transfer
    id: Id,
    /// created, exists, or the reason for the rejection
    status: String,
}

/// Vouchers, oldest first.
#[derive(JsonSchema)]
pub(super) struct VoucherList {
    vouchers: Vec<PostedVoucher>,
}

/// A voucher in the ledger. Its narrative is empty if it was erased.
#[derive(JsonSchema)]
struct PostedVoucher {
    booked_on: Date,
    reversed: bool,
}

/// One statement for each currency.
#[derive(JsonSchema)]
pub(super) struct FinancialStatements {
    statements: Vec<FinancialStatement>,
}

/// A balance sheet or an income statement in one currency.
#[derive(JsonSchema)]
struct FinancialStatement {
    ledger: u32,
    sections: Vec<FinancialStatementSection>,
    /// The profit; on a balance sheet, that of the years not yet closed, which the total of equity excludes
    result: MinorUnits,
}

/// The accounts of one kind.
#[derive(JsonSchema)]
struct FinancialStatementSection {
    /// asset, liability, equity, income or expense
    kind: String,
    lines: Vec<FinancialStatementLine>,
    total: MinorUnits,
}

/// An account of the chart.
#[derive(JsonSchema)]
struct FinancialStatementLine {
    number: String,
    name: String,
    /// Positive on the account's normal side
    amount: MinorUnits,
}

/// The postings of a day, summed by chart account.
#[derive(JsonSchema)]
pub(super) struct DayJournal {
    lines: Vec<JournalLine>,
}

/// One side of a journal entry.
#[derive(JsonSchema)]
struct JournalLine {
    /// The entry's number within the day
    entry: u32,
    ledger: u32,
    branch: String,
    number: String,
    name: String,
    debit: MinorUnits<u128>,
    credit: MinorUnits<u128>,
    effective_on: Date,
}
