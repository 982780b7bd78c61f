//! The REST route table: each path with its required permission, its parameters and its response.
//!
//! Handlers parse query strings using these lists, the gateway looks up a call's operation here, and
//! `description.rs` generates the `OpenAPI` document from them. The paths of reports are defined in
//! `fen_json::report`.

use CallAccess::{ByContent, Unrestricted};
use ParameterKind::{Date, Flag, LargeInteger, OneOf, SmallInteger, Text};
use fen_access::Operation as Op;
use fen_json::loans::LOAN_OPS;
use fen_json::reply::{BalanceLineResponse, PositionResponse, TransferResponse};
use fen_json::report::{
    AccountPageResponse, DayEndResponse, LoanStatementResponse, PortfolioResponse, StatementResponse,
    TransferPageResponse, TrialBalanceResponse, TurnoversResponse,
};
use fen_json::responses::{HasSchema, object};
use serde_json::{Value, json};

/// How a call is authorised, based on its name.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum CallAccess {
    /// Available to every admitted caller: metrics, health and the API description.
    Unrestricted,
    /// Requires permission for this operation.
    Operation(Op),
    /// The operation depends on the request's content, which the gateway authorises.
    ByContent,
    /// The call is not in the table.
    Unknown,
}

/// The type of a query parameter.
#[derive(Clone, Copy)]
pub(super) enum ParameterKind {
    Text,
    Date,
    Flag,
    /// An integer of up to 32 bits.
    SmallInteger,
    /// An integer of up to 64 bits.
    LargeInteger,
    OneOf(&'static [&'static str]),
}

/// A query parameter.
#[derive(Clone, Copy)]
pub(super) struct Parameter {
    pub(super) name: &'static str,
    pub(super) kind: ParameterKind,
    pub(super) description: &'static str,
    pub(super) is_required: bool,
}

const fn optional(name: &'static str, kind: ParameterKind, description: &'static str) -> Parameter {
    Parameter { name, kind, description, is_required: false }
}

const fn required(name: &'static str, kind: ParameterKind, description: &'static str) -> Parameter {
    Parameter { name, kind, description, is_required: true }
}

const FROM: Parameter = optional("from", Date, "The first business date, such as 2026-03-01");
const TO: Parameter = optional("to", Date, "The last business date");
const BY: Parameter = optional(
    "by",
    OneOf(&["booked", "value"]),
    "Which date of an entry the range applies to; defaults to booked",
);
const NEWEST: Parameter = optional("newest", Flag, "Newest first");
const LIMIT: Parameter =
    optional("limit", SmallInteger, "Maximum number of results, 1 to 8189; defaults to 100");
const AFTER: Parameter = optional("after", Text, "The `next` cursor of the previous page");
const WHO: Parameter = optional(
    "who",
    Flag,
    "Adds asked_by: the caller who submitted each transfer and the one who approved it",
);
const LEDGER: Parameter = optional("ledger", LargeInteger, "Currency or asset");
const CODE: Parameter = optional("code", SmallInteger, "The code of transfers and accounts");
const LEDGERS: Parameter = optional("ledger", Text, "Currency or asset, a range");
const CODES: Parameter = optional("code", Text, "A range");
const IDS: Parameter =
    optional("id", Text, "Range of ids: LOW..HIGH (inclusive), LOW.., ..HIGH, or a single value");
const REFERENCE: Parameter = optional("reference", Text, "user_data_128, a range");
const DATA_64: Parameter = optional("user_data_64", Text, "A range");
const DATA_32: Parameter = optional("user_data_32", Text, "A range");
const FLAGS: Parameter = optional("flags", Text, "Flags that must be set, separated by commas");
const WITHOUT: Parameter = optional("without", Text, "Flags that must not be set");

pub(super) const STATEMENT: &[Parameter] = &[FROM, TO, BY, NEWEST, LIMIT, AFTER, WHO];
pub(super) const LOAN_STATEMENT: &[Parameter] = &[NEWEST, LIMIT, WHO];
pub(super) const GENERAL_LEDGER: &[Parameter] =
    &[optional("as_of", Date, "A business date; defaults to now")];
pub(super) const FEED: &[Parameter] = &[
    optional(
        "from",
        Text,
        "The position of the last line processed; omit it to start at the beginning of history",
    ),
    optional("follow", Flag, "Keep waiting for new changes instead of ending at the end of the feed"),
    LEDGER,
    CODE,
    optional("product", Text, "Postings and control accounts of one loan product"),
];
/// Lists the parameters common to both searches, followed by the given ones.
macro_rules! search {
    ($($own:expr,)+) => {
        &[IDS, REFERENCE, DATA_64, DATA_32, LEDGERS, CODES, FLAGS, WITHOUT, FROM, TO, NEWEST, LIMIT, AFTER, $($own,)+]
    };
}

pub(super) const SEARCH_TRANSFERS: &[Parameter] = search![
    optional("account", Text, "The account on either side"),
    optional("debit", Text, "The debited account"),
    optional("credit", Text, "The credited account"),
    optional("amount", Text, "A range, in minor units"),
    optional("pending", Text, "The id of the pending transfer that it posts or voids, a range"),
    optional("timeout", Text, "Seconds, a range"),
];
pub(super) const SEARCH_ACCOUNTS: &[Parameter] = search![
    optional("customer", LargeInteger, "The upper half of the id, or the whole id if the upper half is zero"),
    optional("debits_pending", Text, "A range"),
    optional("debits_posted", Text, "A range"),
    optional("credits_pending", Text, "A range"),
    optional("credits_posted", Text, "A range"),
];
pub(super) const TURNOVER: &[Parameter] = &[
    FROM,
    TO,
    optional("by_day", Flag, "Report each day separately"),
    optional("account", Text, "The entries of one account"),
    LEDGER,
    CODE,
];
pub(super) const EXPORT_TRANSFERS: &[Parameter] = &[
    FROM,
    TO,
    BY,
    optional("ledger", Text, "Ledgers, separated by commas"),
    optional("account", Text, "Accounts, separated by commas"),
];
pub(super) const EXPORT_ACCOUNTS: &[Parameter] = &[FROM, TO, LEDGERS, CODES];
pub(super) const HEADS: &[Parameter] = &[
    optional("shard", LargeInteger, "One shard only"),
    optional("books", Flag, "Also return the digest of the entire ledger state"),
];
pub(super) const INCLUSION: &[Parameter] = &[
    required("shard", LargeInteger, "The shard"),
    required("transfer", Text, "The transfer id"),
    required("records", LargeInteger, "The number of records that the digest covers"),
    optional("who", Flag, "Also return the preceding records that identify its submitter"),
];
pub(super) const CONSISTENCY: &[Parameter] = &[
    required("shard", LargeInteger, "The shard"),
    required("older", LargeInteger, "The number of records in the older digest"),
    required("newer", LargeInteger, "The number of records in the newer digest"),
];
/// Parameters that are parsed as a `fen exec` filter.
const ENTRIES: &[Parameter] = &[
    LIMIT,
    optional("debits", Flag, "Include entries that debit the account; defaults to true"),
    optional("credits", Flag, "Include entries that credit the account; defaults to true"),
    optional("reversed", Flag, "Newest first"),
    optional("timestamp_min", LargeInteger, "Inclusive, nanoseconds since 1970"),
    optional("timestamp_max", LargeInteger, "Inclusive"),
    optional("code", SmallInteger, "Only this code"),
];
const NUMBERS: &[Parameter] = &[optional(
    "numbers",
    OneOf(&["text"]),
    "`text`: for clients whose numbers are doubles; their calls request timestamps as strings",
)];

/// The success response of a route.
#[derive(Clone, Copy)]
pub(super) enum RouteResponse {
    /// A single JSON object, or 404 if the id does not exist.
    Found(fn() -> Value),
    /// A JSON response that always exists.
    Json(fn() -> Value),
    /// A stream with the given content type.
    Stream(&'static str),
    /// A plain page for users and monitoring systems.
    Plain,
}

/// A request body's content type, schema and example.
pub(super) type RouteBody = (&'static str, Value, Value);

/// A REST endpoint: its method, path, name in generated clients and summary.
pub(crate) struct Route {
    pub(crate) method: &'static str,
    pub(crate) path: &'static str,
    pub(super) name: &'static str,
    pub(super) summary: &'static str,
    /// How the call is authorised.
    pub(crate) access: CallAccess,
    pub(super) parameters: &'static [Parameter],
    pub(super) response: RouteResponse,
    /// The request body, if any.
    pub(super) body: Option<fn() -> RouteBody>,
}

const fn get(
    (path, name): (&'static str, &'static str),
    summary: &'static str,
    access: CallAccess,
    parameters: &'static [Parameter],
    response: RouteResponse,
) -> Route {
    Route { method: "get", path, name, summary, access, parameters, response, body: None }
}

const fn post(
    (path, name): (&'static str, &'static str),
    summary: &'static str,
    response: RouteResponse,
    body: fn() -> RouteBody,
) -> Route {
    Route {
        method: "post",
        path,
        name,
        summary,
        access: ByContent,
        parameters: &[],
        response,
        body: Some(body),
    }
}

const fn requires(operation: Op) -> CallAccess {
    CallAccess::Operation(operation)
}

const JSON: &str = "application/json";
const BINARY: &str = "application/octet-stream";

fn any_object() -> Value {
    json!({"type": "object"})
}

/// Returns the schema of a `fen exec` reply with the given result type.
pub(super) fn reply(result: &Value) -> Value {
    json!({"type": "object", "required": ["op", "results"],
        "properties": {"op": {"type": "string"}, "results": {"type": "array", "items": result}}})
}

pub(super) fn outcome() -> Value {
    let balances = json!({"description": "Present if `balances` was set; null if the event was rejected",
        "oneOf": [{"$ref": "#/components/schemas/Balances"}, {"type": "null"}]});
    json!({"type": "object", "required": ["timestamp", "status"], "properties": {
        "timestamp": {"type": "integer", "format": "int64"},
        "status": {"type": "string", "description": "`created`, `exists`, or the first rule that rejected the event"},
        "opening_balance": {"type": "string", "description": "Status of the transfer that posts the account's opening balance"},
        "debit_balances": balances, "credit_balances": balances}})
}

fn outcomes() -> Value {
    reply(&outcome())
}

fn binary() -> Value {
    json!({"type": "string", "format": "binary"})
}

fn events(event: &str, extra_fields: &Value, example: &Value) -> RouteBody {
    let mut schema = json!({"type": "object", "required": ["events"], "properties": {
        "events": {"type": "array", "items": {"$ref": format!("#/components/schemas/{event}")}}}});
    if let (Some(fields), Some(extra_fields)) =
        (schema["properties"].as_object_mut(), extra_fields.as_object())
    {
        fields.extend(extra_fields.clone());
    }
    (JSON, schema, json!({ "events": [example] }))
}

fn loan_event() -> RouteBody {
    let schema = json!({"type": "object", "properties": {
        "id": {"type": "string"}, "loan_id": {"type": "string"}, "account_id": {"type": "string"},
        "amount": {"type": "string", "description": "Minor units, decimal digits"},
        "effective_on": {"type": "string", "format": "date"}, "product_id": {"type": "string"}}});
    let example = json!({"id": "100", "loan_id": "50", "product_id": "1", "account_id": "7", "amount": "90000",
        "effective_on": "2026-03-02"});
    (JSON, schema, example)
}

fn head() -> Value {
    let head = [("shard", u32::schema()), ("records", u64::schema()), ("identity", String::schema())];
    let head = object(head.into_iter().map(|(name, schema)| (name, "", schema, "")));
    object([("heads", "", json!({"type": "array", "items": head}), "")])
}

fn statuses() -> Value {
    let names = json!({"type": "object", "additionalProperties": {"type": "string"}});
    object([("accounts", "", names.clone(), ""), ("transfers", "", names, "")])
}

fn totals() -> Value {
    let sums = ["debits_posted", "credits_posted", "debits_pending", "credits_pending"];
    let sums = sums.map(|name| (name, "Minor units, decimal digits", String::schema(), ""));
    let counts = [("ledger", "", u32::schema(), ""), ("accounts", "", u64::schema(), "")];
    let totals = object(counts.into_iter().chain(sums));
    object([("ledgers", "", json!({"type": "array", "items": totals}), "")])
}

const PACKED: &str = "At most 8,189 records of 128 bytes, little-endian, in the log's layout. The response has 16 bytes \
     per record: timestamp (8), status number (2), padding (6).";

/// All routes except reports.
pub(crate) const ROUTES: &[Route] = &[
    post(
        ("/v1/commands", "executeCommand"),
        "Executes any `fen exec` command",
        RouteResponse::Json(|| reply(&json!({}))),
        || {
            let op = json!({"type": "string", "description": "The command's name"});
            let schema = json!({"type": "object", "required": ["op"], "properties": {"op": op}});
            (JSON, schema, json!({"op": "lookup_accounts", "ids": ["1"]}))
        },
    ),
    post(
        ("/v1/accounts", "createAccounts"),
        "Opens accounts, with optional limits and opening balances",
        RouteResponse::Json(outcomes),
        || events("AccountEvent", &json!({}), &json!({"id": "1", "ledger": 156, "code": 1})),
    ),
    get(
        ("/v1/accounts/{id}", "lookupAccount"),
        "Returns an account with its limit and reserved amounts, read at one point in time",
        ByContent,
        &[],
        RouteResponse::Found(PositionResponse::schema),
    ),
    get(
        ("/v1/accounts/{id}/transfers", "getAccountTransfers"),
        "Lists an account's transfers, oldest first",
        ByContent,
        ENTRIES,
        RouteResponse::Json(|| reply(&TransferResponse::schema())),
    ),
    get(
        ("/v1/accounts/{id}/balances", "getAccountBalances"),
        "Lists an account's balances after each of its transfers, oldest first; requires the \
         account's history flag",
        ByContent,
        ENTRIES,
        RouteResponse::Json(|| reply(&BalanceLineResponse::schema())),
    ),
    get(
        ("/v1/accounts/{id}/statement", "getAccountStatement"),
        "Returns a page of an account's statement: entries with the balance after each. For an \
         internal bank account, the parts on all shards are merged in timestamp order",
        requires(Op::ReadTransfers),
        STATEMENT,
        RouteResponse::Found(StatementResponse::schema),
    ),
    post(
        ("/v1/transfers", "createTransfers"),
        "Posts transfers; with `balances`, each result includes the resulting balances of both accounts",
        RouteResponse::Json(outcomes),
        || {
            let example = json!({"id": "9", "debit_account_id": "1", "credit_account_id": "2", "amount": "100", "ledger": 156, "code": 1});
            events("TransferEvent", &json!({"balances": {"type": "boolean"}}), &example)
        },
    ),
    get(
        ("/v1/transfers/{id}", "lookupTransfer"),
        "A transfer",
        ByContent,
        &[],
        RouteResponse::Found(TransferResponse::schema),
    ),
    post(
        ("/v1/records/accounts", "createAccountRecords"),
        "Opens accounts given as packed records",
        RouteResponse::Json(binary),
        || (BINARY, binary(), json!(PACKED)),
    ),
    post(
        ("/v1/records/transfers", "createTransferRecords"),
        "Posts transfers given as packed records",
        RouteResponse::Json(binary),
        || (BINARY, binary(), json!(PACKED)),
    ),
    get(
        ("/v1/records/statuses", "getStatuses"),
        "Lists status names by number. Numbers never change; later releases may add more",
        Unrestricted,
        &[],
        RouteResponse::Json(statuses),
    ),
    post(
        ("/v1/products", "putProduct"),
        "Activates a product on every shard; terms and rules use the field names of put_product in \
         `fen exec`",
        RouteResponse::Json(outcomes),
        || {
            let example = json!({"id": 1, "ledger": 156, "annual_rate": "12", "periods": 3, "period": {"unit": "month", "every": 1}});
            (JSON, json!({"type": "object", "required": ["id", "ledger"]}), example)
        },
    ),
    post(
        ("/v1/loans/{what}", "createLoanEvents"),
        "Applies one loan event, or several in `events`",
        RouteResponse::Json(outcomes),
        loan_event,
    ),
    get(
        ("/v1/loans/{what}/statement", "getLoanStatement"),
        "Lists the postings of one loan's events",
        requires(Op::ReadLoans),
        LOAN_STATEMENT,
        RouteResponse::Found(LoanStatementResponse::schema),
    ),
    post(
        ("/v1/day-ends", "closeDays"),
        "Closes a business day on every shard; if the call is interrupted, the cluster continues, \
         and repeating the call waits for completion",
        RouteResponse::Json(|| reply(&json!({}))),
        || {
            let through = json!({"type": "string", "format": "date"});
            let schema =
                json!({"type": "object", "required": ["through"], "properties": {"through": through}});
            (JSON, schema, json!({"through": "2026-03-31"}))
        },
    ),
    get(
        ("/v1/day-ends", "getDayEnd"),
        "Returns the progress of end-of-day processing, which is that of the slowest shard",
        requires(Op::ReadProducts),
        &[],
        RouteResponse::Json(DayEndResponse::schema),
    ),
    get(
        ("/v1/trial-balance", "getTrialBalance"),
        "Returns the totals of each ledger over all shards",
        requires(Op::ReadSums),
        &[],
        RouteResponse::Json(totals),
    ),
    get(
        ("/v1/feed", "readFeed"),
        "Streams the change feed from any position as newline-delimited JSON, one change per line, \
         ordered within each shard. Resuming from the position of the last processed line delivers \
         every change at least once; if the connection ends early, reconnect. Lines are {position, \
         change, account or transfer}, where change is opened, transfer, expired or burned; or \
         {position, gap} for a range of history that cannot be read",
        requires(Op::ReadFeed),
        FEED,
        RouteResponse::Stream("application/x-ndjson"),
    ),
    get(
        ("/v1/general-ledger", "getGeneralLedger"),
        "Returns account totals by ledger and code over all shards, either now or at the end of a \
         business date",
        requires(Op::ReadSums),
        GENERAL_LEDGER,
        RouteResponse::Json(TrialBalanceResponse::schema),
    ),
    get(
        ("/v1/portfolio", "getPortfolio"),
        "Returns the loan portfolio by product, class, stage, age and vintage, over all shards",
        requires(Op::ReadSums),
        &[],
        RouteResponse::Json(PortfolioResponse::schema),
    ),
    get(
        ("/v1/search/transfers", "searchTransfers"),
        "Searches transfers by any combination of fields and ranges. A cross-shard payment is \
         returned once, from payer to payee",
        requires(Op::Search),
        SEARCH_TRANSFERS,
        RouteResponse::Json(TransferPageResponse::schema),
    ),
    get(
        ("/v1/search/accounts", "searchAccounts"),
        "Searches the current state of accounts by any combination of fields and ranges. An internal \
         bank account shows the sums of its parts",
        requires(Op::Search),
        SEARCH_ACCOUNTS,
        RouteResponse::Json(AccountPageResponse::schema),
    ),
    get(
        ("/v1/turnover", "getTurnover"),
        "Returns sums and counts by ledger and code, for a period or per day. A cross-shard transfer \
         is counted once",
        requires(Op::ReadSums),
        TURNOVER,
        RouteResponse::Json(TurnoversResponse::schema),
    ),
    get(
        ("/v1/export/transfers", "exportTransfers"),
        "Exports all records in a range as CSV, with a header and one row per record, shard by \
         shard, as of the start of the export; unreadable history aborts the response",
        requires(Op::Export),
        EXPORT_TRANSFERS,
        RouteResponse::Stream("text/csv"),
    ),
    get(
        ("/v1/export/accounts", "exportAccounts"),
        "Exports all accounts as CSV in the order they were opened; the date range selects the \
         opening date",
        requires(Op::Export),
        EXPORT_ACCOUNTS,
        RouteResponse::Stream("text/csv"),
    ),
    get(
        ("/v1/proof/heads", "getProofHeads"),
        "Returns the digest contents of each shard, for the key holder to sign",
        requires(Op::ReadHeads),
        HEADS,
        RouteResponse::Json(head),
    ),
    get(
        ("/v1/proof/inclusion", "proveInclusion"),
        "Proves that a transfer is among the first records of a shard: {records, root, record, \
         index, covered, path}, plus excerpt {first, records, path} if `who` is set",
        requires(Op::Prove),
        INCLUSION,
        RouteResponse::Json(any_object),
    ),
    get(
        ("/v1/proof/consistency", "proveConsistency"),
        "Proves that a shard's history extends its earlier history: {records, older_root, \
         newer_root, path}",
        requires(Op::ReadHeads),
        CONSISTENCY,
        RouteResponse::Json(any_object),
    ),
    get(
        ("/v1/openapi.json", "getDescription"),
        "Returns this API description",
        Unrestricted,
        NUMBERS,
        RouteResponse::Plain,
    ),
    get(("/metrics", "getMetrics"), "Returns Prometheus metrics", Unrestricted, &[], RouteResponse::Plain),
    get(
        ("/healthz", "isAlive"),
        "Liveness check; returns 503 with the reason if the process must be restarted",
        Unrestricted,
        &[],
        RouteResponse::Plain,
    ),
    get(
        ("/readyz", "isReady"),
        "Readiness check; returns 503 with one reason per line if the node should not receive traffic",
        Unrestricted,
        &[],
        RouteResponse::Plain,
    ),
];

const LOAN_EVENTS: &[&str] = &LOAN_OPS;

/// Returns the operations that a path's `{what}` can name, unless it is an id.
pub(super) fn ops(route: &Route) -> Option<&'static [&'static str]> {
    (route.path == "/v1/loans/{what}").then_some(LOAN_EVENTS)
}
