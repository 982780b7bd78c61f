//! The query parameters of the REST routes. Handlers reject any parameter that is not in their list, and the
//! API description is generated from the same lists.

use fen_json::report::ReportParameters;

/// A query parameter.
#[derive(Clone, Copy)]
pub(super) struct RestQueryParameter {
    pub(super) name: &'static str,
    /// The type, in the notation of `schemas.rs`.
    pub(super) kind: &'static str,
    pub(super) description: &'static str,
    pub(super) is_required: bool,
}

const fn optional(name: &'static str, kind: &'static str, description: &'static str) -> RestQueryParameter {
    RestQueryParameter { name, kind, description, is_required: false }
}

const fn required(name: &'static str, kind: &'static str, description: &'static str) -> RestQueryParameter {
    RestQueryParameter { name, kind, description, is_required: true }
}

/// Returns the query parameters of a report.
pub(super) fn of_report(form: ReportParameters) -> Vec<RestQueryParameter> {
    let ReportParameters::Query(parameters) = form else { return Vec::new() };
    parameters
        .iter()
        .map(|parameter| optional(parameter.name, parameter.kind, parameter.description))
        .collect()
}

const FROM_DATE_PARAMETER: RestQueryParameter =
    optional("from", "date", "The first business date, such as 2026-03-01");
const TO_DATE_PARAMETER: RestQueryParameter = optional("to", "date", "The last business date");
const DATE_BASIS_PARAMETER: RestQueryParameter =
    optional("by", "DateBasis", "Which date of an entry the range applies to; defaults to booked");
const NEWEST_FIRST_PARAMETER: RestQueryParameter = optional("newest", "bool", "Newest first");
const LIMIT: RestQueryParameter =
    optional("limit", "u16:1..8189", "Maximum number of results; defaults to 100");
const PAGE_CURSOR_PARAMETER: RestQueryParameter =
    optional("after", "text", "The `next` cursor of the previous page");
const INCLUDE_SUBMITTER_PARAMETER: RestQueryParameter = optional(
    "who",
    "bool",
    "Adds asked_by: the caller who submitted each transfer and the one who approved it",
);
const LEDGER: RestQueryParameter = optional("ledger", "u32", "Currency or asset");
const CODE: RestQueryParameter = optional("code", "u16", "The code of transfers and accounts");
const LEDGER_RANGE_PARAMETER: RestQueryParameter = optional("ledger", "text", "Currency or asset, a range");
const CODE_RANGE_PARAMETER: RestQueryParameter = optional("code", "text", "A range");
const ID_RANGE_PARAMETER: RestQueryParameter =
    optional("id", "text", "Range of ids: LOW..HIGH (inclusive), LOW.., ..HIGH, or a single value");
const REFERENCE: RestQueryParameter = optional("reference", "text", "user_data_128, a range");
const USER_DATA_64_PARAMETER: RestQueryParameter = optional("user_data_64", "text", "A range");
const USER_DATA_32_PARAMETER: RestQueryParameter = optional("user_data_32", "text", "A range");
const REQUIRED_FLAGS_PARAMETER: RestQueryParameter =
    optional("flags", "text", "Flags that must be set, separated by commas");
const EXCLUDED_FLAGS_PARAMETER: RestQueryParameter =
    optional("without", "text", "Flags that must not be set");

pub(super) const STATEMENT: &[RestQueryParameter] = &[
    FROM_DATE_PARAMETER,
    TO_DATE_PARAMETER,
    DATE_BASIS_PARAMETER,
    NEWEST_FIRST_PARAMETER,
    LIMIT,
    PAGE_CURSOR_PARAMETER,
    INCLUDE_SUBMITTER_PARAMETER,
];
pub(super) const LOAN_STATEMENT: &[RestQueryParameter] =
    &[NEWEST_FIRST_PARAMETER, LIMIT, INCLUDE_SUBMITTER_PARAMETER];
pub(super) const GENERAL_LEDGER: &[RestQueryParameter] =
    &[optional("as_of", "date", "A business date; defaults to now")];
pub(super) const SINGLE_DATE_PARAMETERS: &[RestQueryParameter] =
    &[required("date", "date", "A business date")];
pub(super) const DATE_RANGE_PARAMETERS: &[RestQueryParameter] =
    &[required("from", "date", "The first business date"), required("to", "date", "The last business date")];
pub(super) const FEED: &[RestQueryParameter] = &[
    optional(
        "from",
        "text",
        "The position of the last line processed; omit it to start at the beginning of history",
    ),
    optional("follow", "bool", "Keep waiting for new changes instead of ending at the end of the feed"),
    LEDGER,
    CODE,
    optional("product", "id", "Postings and control accounts of one loan product"),
];
/// Lists the parameters common to both searches, followed by the given ones.
macro_rules! search {
    ($($own:expr,)+) => {
        &[ID_RANGE_PARAMETER, REFERENCE, USER_DATA_64_PARAMETER, USER_DATA_32_PARAMETER, LEDGER_RANGE_PARAMETER, CODE_RANGE_PARAMETER, REQUIRED_FLAGS_PARAMETER, EXCLUDED_FLAGS_PARAMETER, FROM_DATE_PARAMETER, TO_DATE_PARAMETER, NEWEST_FIRST_PARAMETER, LIMIT, PAGE_CURSOR_PARAMETER, $($own,)+]
    };
}

pub(super) const SEARCH_TRANSFERS: &[RestQueryParameter] = search![
    optional("account", "id", "The account on either side"),
    optional("debit", "id", "The debited account"),
    optional("credit", "id", "The credited account"),
    optional("amount", "text", "A range, in minor units"),
    optional("pending", "text", "The id of the pending transfer that it posts or voids, a range"),
    optional("timeout", "text", "Seconds, a range"),
];
pub(super) const SEARCH_ACCOUNTS: &[RestQueryParameter] = search![
    optional("customer", "u64", "The upper half of the id, or the whole id if the upper half is zero"),
    optional("debits_pending", "text", "A range"),
    optional("debits_posted", "text", "A range"),
    optional("credits_pending", "text", "A range"),
    optional("credits_posted", "text", "A range"),
];
pub(super) const TURNOVER: &[RestQueryParameter] = &[
    FROM_DATE_PARAMETER,
    TO_DATE_PARAMETER,
    optional("by_day", "bool", "Report each day separately"),
    optional("account", "id", "The entries of one account"),
    LEDGER,
    CODE,
];
pub(super) const EXPORT_TRANSFERS: &[RestQueryParameter] = &[
    FROM_DATE_PARAMETER,
    TO_DATE_PARAMETER,
    DATE_BASIS_PARAMETER,
    optional("ledger", "text", "Ledgers, separated by commas"),
    optional("account", "text", "Accounts, separated by commas"),
];
pub(super) const EXPORT_ACCOUNTS: &[RestQueryParameter] =
    &[FROM_DATE_PARAMETER, TO_DATE_PARAMETER, LEDGER_RANGE_PARAMETER, CODE_RANGE_PARAMETER];
pub(super) const HISTORY_HEADS_PARAMETERS: &[RestQueryParameter] = &[
    optional("shard", "u32", "One shard only"),
    optional("books", "bool", "Also return the digest of the entire ledger state"),
];
pub(super) const INCLUSION_PROOF_PARAMETERS: &[RestQueryParameter] = &[
    required("shard", "u32", "The shard"),
    required("transfer", "id", "The transfer id"),
    required("records", "u64", "The number of records that the digest covers"),
    optional("who", "bool", "Also return the preceding records that identify its submitter"),
];
pub(super) const CONSISTENCY_PROOF_PARAMETERS: &[RestQueryParameter] = &[
    required("shard", "u32", "The shard"),
    required("older", "u64", "The number of records in the older digest"),
    required("newer", "u64", "The number of records in the newer digest"),
];
/// Parameters that are parsed as a `fen exec` filter.
pub(super) const ACCOUNT_ENTRIES_PARAMETERS: &[RestQueryParameter] = &[
    LIMIT,
    optional("debits", "bool", "Include entries that debit the account; defaults to true"),
    optional("credits", "bool", "Include entries that credit the account; defaults to true"),
    optional("reversed", "bool", "Newest first"),
    optional("timestamp_min", "u64", "Inclusive, nanoseconds since 1970"),
    optional("timestamp_max", "u64", "Inclusive"),
    optional("code", "u16", "Only this code"),
];
pub(super) const NUMBER_ENCODING_PARAMETERS: &[RestQueryParameter] = &[optional(
    "numbers",
    "NumberEncoding",
    "`text`: for clients whose numbers are doubles; their calls request timestamps as strings",
)];

pub(super) const PROPOSALS: &[RestQueryParameter] =
    &[optional("status", "ProposalStatus", "Only proposals with this status")];
pub(super) const AUDIT: &[RestQueryParameter] = &[
    optional("who", "text", "The caller or approver, such as person/clerk-1"),
    optional("op", "text", "The operation"),
    optional("about", "text", "The subject, such as `loan 17`"),
    optional("from", "text", "The earliest time in UTC, or a prefix of one, such as a date"),
    optional("to", "text", "The latest time; a date includes the whole day"),
    optional("changes", "bool", "Only changes, without reads"),
    LIMIT,
];
const FORMAT: RestQueryParameter = optional("format", "DocumentFormat", "Defaults to pdf");
const LANGUAGE: RestQueryParameter = optional("language", "DocumentLanguage", "Defaults to en");
pub(super) const STATEMENT_DOCUMENT: &[RestQueryParameter] =
    &[FROM_DATE_PARAMETER, TO_DATE_PARAMETER, FORMAT, LANGUAGE];
pub(super) const DOCUMENT: &[RestQueryParameter] = &[FORMAT, LANGUAGE];
pub(super) const SUBMIT_FILE: &[RestQueryParameter] = &[
    optional("message_id", "text", "The file's id, if it does not contain one"),
    optional("rules", "text", "The name of one of the bank's rule sets on the node"),
    optional(
        "duplicates",
        "DuplicatePolicy",
        "What to do with payments that an earlier file made; defaults to hold",
    ),
];
pub(super) const FILE_REPORT: &[RestQueryParameter] =
    &[optional("format", "FileReportFormat", "Defaults to csv; xml is pain.002")];
