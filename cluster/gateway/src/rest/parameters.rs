//! The query parameters of the REST routes. Handlers reject any parameter that is not in their list, and the
//! API description is generated from the same lists.

use fen_json::report::ReportParameters;

/// A query parameter.
#[derive(Clone, Copy)]
pub(super) struct RestQueryParameter {
    pub(super) name: &'static str,
    /// The type, in the notation of `schemas.rs`.
    pub(super) schema_type: &'static str,
    pub(super) description: &'static str,
    pub(super) is_required: bool,
}

const fn optional_parameter(
    name: &'static str,
    schema_type: &'static str,
    description: &'static str,
) -> RestQueryParameter {
    RestQueryParameter { name, schema_type, description, is_required: false }
}

const fn required_parameter(
    name: &'static str,
    schema_type: &'static str,
    description: &'static str,
) -> RestQueryParameter {
    RestQueryParameter { name, schema_type, description, is_required: true }
}

/// Returns the query parameters of a report.
pub(super) fn report_query_parameters(form: ReportParameters) -> Vec<RestQueryParameter> {
    let ReportParameters::Query(parameters) = form else { return Vec::new() };
    parameters
        .iter()
        .map(|parameter| optional_parameter(parameter.name, parameter.schema_type, parameter.description))
        .collect()
}

const FROM_DATE_PARAMETER: RestQueryParameter =
    optional_parameter("from", "date", "The first business date, such as 2026-03-01");
const TO_DATE_PARAMETER: RestQueryParameter = optional_parameter("to", "date", "The last business date");
const DATE_BASIS_PARAMETER: RestQueryParameter =
    optional_parameter("by", "DateBasis", "Which date of an entry the range applies to; defaults to booked");
const NEWEST_FIRST_PARAMETER: RestQueryParameter = optional_parameter("newest", "bool", "Newest first");
const LIMIT_PARAMETER: RestQueryParameter =
    optional_parameter("limit", "u16:1..8189", "Maximum number of results; defaults to 100");
const PAGE_CURSOR_PARAMETER: RestQueryParameter =
    optional_parameter("after", "text", "The `next` cursor of the previous page");
const INCLUDE_SUBMITTER_PARAMETER: RestQueryParameter = optional_parameter(
    "who",
    "bool",
    "Adds asked_by: the caller who submitted each transfer and the one who approved it",
);
const LEDGER_PARAMETER: RestQueryParameter = optional_parameter("ledger", "u32", "Currency or asset");
const CODE_PARAMETER: RestQueryParameter =
    optional_parameter("code", "u16", "The code of transfers and accounts");
const LEDGER_RANGE_PARAMETER: RestQueryParameter =
    optional_parameter("ledger", "text", "Currency or asset, a range");
const CODE_RANGE_PARAMETER: RestQueryParameter = optional_parameter("code", "text", "A range");
const ID_RANGE_PARAMETER: RestQueryParameter =
    optional_parameter("id", "text", "Range of ids: LOW..HIGH (inclusive), LOW.., ..HIGH, or a single value");
const REFERENCE_PARAMETER: RestQueryParameter =
    optional_parameter("reference", "text", "user_data_128, a range");
const USER_DATA_64_PARAMETER: RestQueryParameter = optional_parameter("user_data_64", "text", "A range");
const USER_DATA_32_PARAMETER: RestQueryParameter = optional_parameter("user_data_32", "text", "A range");
const REQUIRED_FLAGS_PARAMETER: RestQueryParameter =
    optional_parameter("flags", "text", "Flags that must be set, separated by commas");
const EXCLUDED_FLAGS_PARAMETER: RestQueryParameter =
    optional_parameter("without", "text", "Flags that must not be set");

pub(super) const STATEMENT_PARAMETERS: &[RestQueryParameter] = &[
    FROM_DATE_PARAMETER,
    TO_DATE_PARAMETER,
    DATE_BASIS_PARAMETER,
    NEWEST_FIRST_PARAMETER,
    LIMIT_PARAMETER,
    PAGE_CURSOR_PARAMETER,
    INCLUDE_SUBMITTER_PARAMETER,
];
pub(super) const LOAN_STATEMENT_PARAMETERS: &[RestQueryParameter] =
    &[NEWEST_FIRST_PARAMETER, LIMIT_PARAMETER, INCLUDE_SUBMITTER_PARAMETER];
pub(super) const GENERAL_LEDGER_PARAMETERS: &[RestQueryParameter] =
    &[optional_parameter("as_of", "date", "A business date; defaults to now")];
pub(super) const SINGLE_DATE_PARAMETERS: &[RestQueryParameter] =
    &[required_parameter("date", "date", "A business date")];
pub(super) const DATE_RANGE_PARAMETERS: &[RestQueryParameter] = &[
    required_parameter("from", "date", "The first business date"),
    required_parameter("to", "date", "The last business date"),
];
pub(super) const FEED_PARAMETERS: &[RestQueryParameter] = &[
    optional_parameter(
        "from",
        "text",
        "The position of the last line processed; omit it to start at the beginning of history",
    ),
    optional_parameter(
        "follow",
        "bool",
        "Keep waiting for new changes instead of ending at the end of the feed",
    ),
    LEDGER_PARAMETER,
    CODE_PARAMETER,
    optional_parameter("product", "id", "Postings and control accounts of one loan product"),
];
/// Lists the parameters common to both searches, followed by the given ones.
macro_rules! search {
    ($($own:expr,)+) => {
        &[ID_RANGE_PARAMETER, REFERENCE_PARAMETER, USER_DATA_64_PARAMETER, USER_DATA_32_PARAMETER, LEDGER_RANGE_PARAMETER, CODE_RANGE_PARAMETER, REQUIRED_FLAGS_PARAMETER, EXCLUDED_FLAGS_PARAMETER, FROM_DATE_PARAMETER, TO_DATE_PARAMETER, NEWEST_FIRST_PARAMETER, LIMIT_PARAMETER, PAGE_CURSOR_PARAMETER, $($own,)+]
    };
}

pub(super) const SEARCH_TRANSFERS_PARAMETERS: &[RestQueryParameter] = search![
    optional_parameter("account", "id", "The account on either side"),
    optional_parameter("debit", "id", "The debited account"),
    optional_parameter("credit", "id", "The credited account"),
    optional_parameter("amount", "text", "A range, in minor units"),
    optional_parameter("pending", "text", "The id of the pending transfer that it posts or voids, a range"),
    optional_parameter("timeout", "text", "Seconds, a range"),
];
pub(super) const SEARCH_ACCOUNTS_PARAMETERS: &[RestQueryParameter] = search![
    optional_parameter(
        "customer",
        "u64",
        "The upper half of the id, or the whole id if the upper half is zero"
    ),
    optional_parameter("debits_pending", "text", "A range"),
    optional_parameter("debits_posted", "text", "A range"),
    optional_parameter("credits_pending", "text", "A range"),
    optional_parameter("credits_posted", "text", "A range"),
];
pub(super) const TURNOVER_PARAMETERS: &[RestQueryParameter] = &[
    FROM_DATE_PARAMETER,
    TO_DATE_PARAMETER,
    optional_parameter("by_day", "bool", "Report each day separately"),
    optional_parameter("account", "id", "The entries of one account"),
    LEDGER_PARAMETER,
    CODE_PARAMETER,
];
pub(super) const EXPORT_TRANSFERS_PARAMETERS: &[RestQueryParameter] = &[
    FROM_DATE_PARAMETER,
    TO_DATE_PARAMETER,
    DATE_BASIS_PARAMETER,
    optional_parameter("ledger", "text", "Ledgers, separated by commas"),
    optional_parameter("account", "text", "Accounts, separated by commas"),
];
pub(super) const EXPORT_ACCOUNTS_PARAMETERS: &[RestQueryParameter] =
    &[FROM_DATE_PARAMETER, TO_DATE_PARAMETER, LEDGER_RANGE_PARAMETER, CODE_RANGE_PARAMETER];
pub(super) const HISTORY_HEADS_PARAMETERS: &[RestQueryParameter] = &[
    optional_parameter("shard", "u32", "One shard only"),
    optional_parameter("books", "bool", "Also return the digest of the entire ledger state"),
];
pub(super) const INCLUSION_PROOF_PARAMETERS: &[RestQueryParameter] = &[
    required_parameter("shard", "u32", "The shard"),
    required_parameter("transfer", "id", "The transfer id"),
    required_parameter("records", "u64", "The number of records that the digest covers"),
    optional_parameter("who", "bool", "Also return the preceding records that identify its submitter"),
];
pub(super) const CONSISTENCY_PROOF_PARAMETERS: &[RestQueryParameter] = &[
    required_parameter("shard", "u32", "The shard"),
    required_parameter("older", "u64", "The number of records in the older digest"),
    required_parameter("newer", "u64", "The number of records in the newer digest"),
];
/// Parameters that are parsed as a `fen exec` filter.
pub(super) const ACCOUNT_ENTRIES_PARAMETERS: &[RestQueryParameter] = &[
    LIMIT_PARAMETER,
    optional_parameter("debits", "bool", "Include entries that debit the account; defaults to true"),
    optional_parameter("credits", "bool", "Include entries that credit the account; defaults to true"),
    optional_parameter("reversed", "bool", "Newest first"),
    optional_parameter("timestamp_min", "u64", "Inclusive, nanoseconds since 1970"),
    optional_parameter("timestamp_max", "u64", "Inclusive"),
    optional_parameter("code", "u16", "Only this code"),
];
pub(super) const NUMBER_ENCODING_PARAMETERS: &[RestQueryParameter] = &[optional_parameter(
    "numbers",
    "NumberEncoding",
    "`text`: for clients whose numbers are doubles; their calls request timestamps as strings",
)];

pub(super) const PROPOSAL_LIST_PARAMETERS: &[RestQueryParameter] =
    &[optional_parameter("status", "ProposalStatus", "Only proposals with this status")];
pub(super) const AUDIT_PARAMETERS: &[RestQueryParameter] = &[
    optional_parameter("who", "text", "The caller or approver, such as person/clerk-1"),
    optional_parameter("op", "text", "The operation"),
    optional_parameter("about", "text", "The subject, such as `loan 17`"),
    optional_parameter("from", "text", "The earliest time in UTC, or a prefix of one, such as a date"),
    optional_parameter("to", "text", "The latest time; a date includes the whole day"),
    optional_parameter("changes", "bool", "Only changes, without reads"),
    LIMIT_PARAMETER,
];
const FORMAT_PARAMETER: RestQueryParameter =
    optional_parameter("format", "DocumentFormat", "Defaults to pdf");
const LANGUAGE_PARAMETER: RestQueryParameter =
    optional_parameter("language", "DocumentLanguage", "Defaults to en");
pub(super) const STATEMENT_DOCUMENT_PARAMETERS: &[RestQueryParameter] =
    &[FROM_DATE_PARAMETER, TO_DATE_PARAMETER, FORMAT_PARAMETER, LANGUAGE_PARAMETER];
pub(super) const DOCUMENT_PARAMETERS: &[RestQueryParameter] = &[FORMAT_PARAMETER, LANGUAGE_PARAMETER];
pub(super) const SUBMIT_FILE_PARAMETERS: &[RestQueryParameter] = &[
    optional_parameter("message_id", "text", "The file's id, if it does not contain one"),
    optional_parameter("rules", "text", "The name of one of the bank's rule sets on the node"),
    optional_parameter(
        "duplicates",
        "DuplicatePolicy",
        "What to do with payments that an earlier file made; defaults to hold",
    ),
];
pub(super) const FILE_REPORT_PARAMETERS: &[RestQueryParameter] =
    &[optional_parameter("format", "FileReportFormat", "Defaults to csv; xml is pain.002")];
