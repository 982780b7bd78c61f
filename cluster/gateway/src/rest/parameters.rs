//! The query parameters of the REST routes. Handlers reject any parameter that is not in their list, and the
//! API description is generated from the same lists.

use fen_json::report::ParameterType::{self, Between, Boolean, Date, Enumeration, Id, Text, U16, U32, U64};
use fen_json::report::ReportParameters;

/// A query parameter.
#[derive(Clone, Copy)]
pub(super) struct RestQueryParameter {
    pub(super) name: &'static str,
    pub(super) value_type: ParameterType,
    pub(super) description: &'static str,
    pub(super) is_required: bool,
}

const fn optional_parameter(
    name: &'static str,
    value_type: ParameterType,
    description: &'static str,
) -> RestQueryParameter {
    RestQueryParameter { name, value_type, description, is_required: false }
}

const fn required_parameter(
    name: &'static str,
    value_type: ParameterType,
    description: &'static str,
) -> RestQueryParameter {
    RestQueryParameter { name, value_type, description, is_required: true }
}

/// Returns the query parameters of a report.
pub(super) fn report_query_parameters(form: ReportParameters) -> Vec<RestQueryParameter> {
    let ReportParameters::Query(parameters) = form else { return Vec::new() };
    parameters
        .iter()
        .map(|parameter| optional_parameter(parameter.name, parameter.value_type, parameter.description))
        .collect()
}

const FROM_DATE_PARAMETER: RestQueryParameter =
    optional_parameter("from", Date, "The first business date, such as 2026-03-01");
const TO_DATE_PARAMETER: RestQueryParameter = optional_parameter("to", Date, "The last business date");
const DATE_BASIS_PARAMETER: RestQueryParameter = optional_parameter(
    "by",
    Enumeration("DateBasis"),
    "Which date of an entry the range applies to; defaults to booked",
);
const NEWEST_FIRST_PARAMETER: RestQueryParameter = optional_parameter("newest", Boolean, "Newest first");
const LIMIT_PARAMETER: RestQueryParameter =
    optional_parameter("limit", Between(1, 8189), "Maximum number of results; defaults to 100");
const PAGE_CURSOR_PARAMETER: RestQueryParameter =
    optional_parameter("after", Text, "The `next` cursor of the previous page");
const INCLUDE_SUBMITTER_PARAMETER: RestQueryParameter = optional_parameter(
    "who",
    Boolean,
    "Adds asked_by: the caller who submitted each transfer and the one who approved it",
);
const LEDGER_PARAMETER: RestQueryParameter = optional_parameter("ledger", U32, "Currency or asset");
const CODE_PARAMETER: RestQueryParameter =
    optional_parameter("code", U16, "The code of transfers and accounts");
const LEDGER_RANGE_PARAMETER: RestQueryParameter =
    optional_parameter("ledger", Text, "Currency or asset, a range");
const CODE_RANGE_PARAMETER: RestQueryParameter = optional_parameter("code", Text, "A range");
const ID_RANGE_PARAMETER: RestQueryParameter =
    optional_parameter("id", Text, "Range of ids: LOW..HIGH (inclusive), LOW.., ..HIGH, or a single value");
const REFERENCE_PARAMETER: RestQueryParameter =
    optional_parameter("reference", Text, "user_data_128, a range");
const USER_DATA_64_PARAMETER: RestQueryParameter = optional_parameter("user_data_64", Text, "A range");
const USER_DATA_32_PARAMETER: RestQueryParameter = optional_parameter("user_data_32", Text, "A range");
const REQUIRED_FLAGS_PARAMETER: RestQueryParameter =
    optional_parameter("flags", Text, "Flags that must be set, separated by commas");
const EXCLUDED_FLAGS_PARAMETER: RestQueryParameter =
    optional_parameter("without", Text, "Flags that must not be set");

pub(super) const STATEMENT_PARAMETERS: &[RestQueryParameter] = &[
    FROM_DATE_PARAMETER,
    TO_DATE_PARAMETER,
    DATE_BASIS_PARAMETER,
    NEWEST_FIRST_PARAMETER,
    LIMIT_PARAMETER,
    PAGE_CURSOR_PARAMETER,
    INCLUDE_SUBMITTER_PARAMETER,
    optional_parameter(
        "timestamp_max",
        U64,
        "Instead of dates: ends the period at this time, in nanoseconds since the Unix epoch",
    ),
    optional_parameter(
        "details",
        Boolean,
        "Adds each entry's description and counterparty, and what has become of each reservation. It needs the right \
         to read customers",
    ),
];
pub(super) const LOAN_STATEMENT_PARAMETERS: &[RestQueryParameter] =
    &[NEWEST_FIRST_PARAMETER, LIMIT_PARAMETER, INCLUDE_SUBMITTER_PARAMETER];
pub(super) const GENERAL_LEDGER_PARAMETERS: &[RestQueryParameter] =
    &[optional_parameter("as_of", Date, "A business date; defaults to now")];
pub(super) const SINGLE_DATE_PARAMETERS: &[RestQueryParameter] =
    &[required_parameter("date", Date, "A business date")];
pub(super) const DATE_RANGE_PARAMETERS: &[RestQueryParameter] = &[
    required_parameter("from", Date, "The first business date"),
    required_parameter("to", Date, "The last business date"),
];
pub(super) const FEED_PARAMETERS: &[RestQueryParameter] = &[
    optional_parameter(
        "from",
        Text,
        "The position of the last line processed; omit it to start at the beginning of history",
    ),
    optional_parameter(
        "follow",
        Boolean,
        "Keep waiting for new changes instead of ending at the end of the feed",
    ),
    LEDGER_PARAMETER,
    CODE_PARAMETER,
    optional_parameter("product", Id, "Postings and control accounts of one loan product"),
];
/// Lists the parameters common to both searches, followed by the given ones.
macro_rules! search {
    ($($own:expr,)+) => {
        &[ID_RANGE_PARAMETER, REFERENCE_PARAMETER, USER_DATA_64_PARAMETER, USER_DATA_32_PARAMETER, LEDGER_RANGE_PARAMETER, CODE_RANGE_PARAMETER, REQUIRED_FLAGS_PARAMETER, EXCLUDED_FLAGS_PARAMETER, FROM_DATE_PARAMETER, TO_DATE_PARAMETER, NEWEST_FIRST_PARAMETER, LIMIT_PARAMETER, PAGE_CURSOR_PARAMETER, $($own,)+]
    };
}

pub(super) const SEARCH_TRANSFERS_PARAMETERS: &[RestQueryParameter] = search![
    optional_parameter("account", Id, "The account on either side"),
    optional_parameter("debit", Id, "The debited account"),
    optional_parameter("credit", Id, "The credited account"),
    optional_parameter("amount", Text, "A range, in minor units"),
    optional_parameter("pending", Text, "The id of the pending transfer that it posts or voids, a range"),
    optional_parameter("timeout", Text, "Seconds, a range"),
];
pub(super) const SEARCH_ACCOUNTS_PARAMETERS: &[RestQueryParameter] = search![
    optional_parameter(
        "customer",
        U64,
        "The upper half of the id, or the whole id if the upper half is zero"
    ),
    optional_parameter("debits_pending", Text, "A range"),
    optional_parameter("debits_posted", Text, "A range"),
    optional_parameter("credits_pending", Text, "A range"),
    optional_parameter("credits_posted", Text, "A range"),
];
pub(super) const TURNOVER_PARAMETERS: &[RestQueryParameter] = &[
    FROM_DATE_PARAMETER,
    TO_DATE_PARAMETER,
    optional_parameter("by_day", Boolean, "Report each day separately"),
    optional_parameter("account", Id, "The entries of one account"),
    LEDGER_PARAMETER,
    CODE_PARAMETER,
];
pub(super) const EXPORT_TRANSFERS_PARAMETERS: &[RestQueryParameter] = &[
    FROM_DATE_PARAMETER,
    TO_DATE_PARAMETER,
    DATE_BASIS_PARAMETER,
    optional_parameter("ledger", Text, "Ledgers, separated by commas"),
    optional_parameter("account", Text, "Accounts, separated by commas"),
];
pub(super) const EXPORT_ACCOUNTS_PARAMETERS: &[RestQueryParameter] =
    &[FROM_DATE_PARAMETER, TO_DATE_PARAMETER, LEDGER_RANGE_PARAMETER, CODE_RANGE_PARAMETER];
pub(super) const HISTORY_HEADS_PARAMETERS: &[RestQueryParameter] = &[
    optional_parameter("shard", U32, "One shard only"),
    optional_parameter("books", Boolean, "Also return the digest of the entire ledger state"),
];
pub(super) const INCLUSION_PROOF_PARAMETERS: &[RestQueryParameter] = &[
    required_parameter("shard", U32, "The shard"),
    required_parameter("transfer", Id, "The transfer id"),
    required_parameter("records", U64, "The number of records that the digest covers"),
    optional_parameter("who", Boolean, "Also return the preceding records that identify its submitter"),
];
pub(super) const CONSISTENCY_PROOF_PARAMETERS: &[RestQueryParameter] = &[
    required_parameter("shard", U32, "The shard"),
    required_parameter("older", U64, "The number of records in the older digest"),
    required_parameter("newer", U64, "The number of records in the newer digest"),
];
/// Parameters that are parsed as a `fen exec` filter.
pub(super) const ACCOUNT_ENTRIES_PARAMETERS: &[RestQueryParameter] = &[
    LIMIT_PARAMETER,
    optional_parameter("debits", Boolean, "Include entries that debit the account; defaults to true"),
    optional_parameter("credits", Boolean, "Include entries that credit the account; defaults to true"),
    optional_parameter("reversed", Boolean, "Newest first"),
    optional_parameter("timestamp_min", U64, "Inclusive, nanoseconds since 1970"),
    optional_parameter("timestamp_max", U64, "Inclusive"),
    optional_parameter("code", U16, "Only this code"),
];
pub(super) const NUMBER_ENCODING_PARAMETERS: &[RestQueryParameter] = &[optional_parameter(
    "numbers",
    Enumeration("NumberEncoding"),
    "`text`: for clients whose numbers are doubles; their calls request timestamps as strings",
)];

pub(super) const PROPOSAL_LIST_PARAMETERS: &[RestQueryParameter] =
    &[optional_parameter("status", Enumeration("ProposalStatus"), "Only proposals with this status")];
pub(super) const AUDIT_PARAMETERS: &[RestQueryParameter] = &[
    optional_parameter("who", Text, "The caller or approver, such as person/clerk-1"),
    optional_parameter("op", Text, "The operation"),
    optional_parameter("about", Text, "The subject, such as `loan 17`"),
    optional_parameter("from", Text, "The earliest time in UTC, or a prefix of one, such as a date"),
    optional_parameter("to", Text, "The latest time; a date includes the whole day"),
    optional_parameter("changes", Boolean, "Only changes, without reads"),
    LIMIT_PARAMETER,
];
const FORMAT_PARAMETER: RestQueryParameter =
    optional_parameter("format", Enumeration("DocumentFormat"), "Defaults to pdf");
const LANGUAGE_PARAMETER: RestQueryParameter =
    optional_parameter("language", Enumeration("DocumentLanguage"), "Defaults to en");
pub(super) const STATEMENT_DOCUMENT_PARAMETERS: &[RestQueryParameter] =
    &[FROM_DATE_PARAMETER, TO_DATE_PARAMETER, FORMAT_PARAMETER, LANGUAGE_PARAMETER];
pub(super) const DOCUMENT_PARAMETERS: &[RestQueryParameter] = &[FORMAT_PARAMETER, LANGUAGE_PARAMETER];
pub(super) const SUBMIT_FILE_PARAMETERS: &[RestQueryParameter] = &[
    optional_parameter("message_id", Text, "The file's id, if it does not contain one"),
    optional_parameter("rules", Text, "The name of one of the bank's rule sets on the node"),
    optional_parameter(
        "duplicates",
        Enumeration("DuplicatePolicy"),
        "What to do with payments that an earlier file made; defaults to hold",
    ),
];
pub(super) const FILE_REPORT_PARAMETERS: &[RestQueryParameter] =
    &[optional_parameter("format", Enumeration("FileReportFormat"), "Defaults to csv; xml is pain.002")];

pub(super) const LABEL_PARAMETERS: &[RestQueryParameter] = &[
    optional_parameter("customer_id", Id, "The customer's number. Give only one of the three"),
    optional_parameter("account_id", Id, "The account"),
    optional_parameter("loan_id", Id, "The loan"),
];
pub(super) const FIND_PAYMENTS_PARAMETERS: &[RestQueryParameter] =
    &[required_parameter("reference", Text, "The reference, exactly as it was given"), PAGE_CURSOR_PARAMETER];
