//! Export rows: the columns in order, and their values as text. No value needs quoting in CSV.
//!
//! Amounts are integers in minor units. Ids and `user_data_128` have 128 bits, which exceeds the integers of
//! most tools, so they are decimal strings, as in all of Fen's JSON. In a cluster, record numbers are per
//! shard. A standalone ledger in a directory is shard 0.

use super::format_business_date;
use fen_book::Account;
use fen_ledger::export::{ExportLine, RecordKind};

/// The columns of a transfer row.
pub const TRANSFER_COLUMNS: [&str; 18] = [
    "number",
    "id",
    "kind",
    "debit_account_id",
    "credit_account_id",
    "amount",
    "ledger",
    "code",
    "booked_on",
    "value_on",
    "timestamp",
    "pending_id",
    "timeout",
    "user_data_128",
    "user_data_64",
    "user_data_32",
    "flags",
    "shard",
];

/// The columns of an account row.
pub const ACCOUNT_COLUMNS: [&str; 12] = [
    "id",
    "ledger",
    "code",
    "debits_posted",
    "credits_posted",
    "debits_pending",
    "credits_pending",
    "timestamp",
    "user_data_128",
    "user_data_64",
    "user_data_32",
    "flags",
];

/// The last column of an account row: the limit by which the account may exceed its balance constraint.
pub const LIMIT_COLUMN: &str = "limit";

/// Returns the name of the record's kind.
pub fn record_kind_name(line: &ExportLine) -> &'static str {
    RecordKind::of(&line.record).name()
}

/// Returns the row for a transfer record.
pub fn transfer_row(shard: u32, line: &ExportLine) -> [String; TRANSFER_COLUMNS.len()] {
    let record = &line.record;
    [
        line.number.to_string(),
        record.id.to_string(),
        record_kind_name(line).to_owned(),
        record.debit_account_id.to_string(),
        record.credit_account_id.to_string(),
        record.amount.get().to_string(),
        record.ledger.get().to_string(),
        record.code.get().to_string(),
        format_business_date(line.booked_on),
        format_business_date(line.value_on),
        record.timestamp.get().to_string(),
        record.pending_id.to_string(),
        record.timeout.get().to_string(),
        record.user_data_128.to_string(),
        record.user_data_64.to_string(),
        record.user_data_32.to_string(),
        record.flags.bits().to_string(),
        shard.to_string(),
    ]
}

/// Returns the row for an account.
pub fn account_row(account: &Account) -> [String; ACCOUNT_COLUMNS.len()] {
    [
        account.id.to_string(),
        account.ledger.get().to_string(),
        account.code.get().to_string(),
        account.debits_posted.get().to_string(),
        account.credits_posted.get().to_string(),
        account.debits_pending.get().to_string(),
        account.credits_pending.get().to_string(),
        account.timestamp.get().to_string(),
        account.user_data_128.to_string(),
        account.user_data_64.to_string(),
        account.user_data_32.to_string(),
        account.flags.bits().to_string(),
    ]
}
