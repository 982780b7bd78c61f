//! Rows formatted for spreadsheets: amounts in major units, dates, and ids that are not rounded.
//!
//! Spreadsheets keep fifteen digits of a number and replace the rest with zeros. Longer ids are therefore
//! written in hexadecimal with `0x`, which a spreadsheet treats as text and every Fen command accepts as an
//! id. The file starts with a byte-order mark so that spreadsheets detect UTF-8.

use crate::text::write;
use crate::{ExportError, ExportSelection, ExportSummary};
use fen_json::report::export::record_kind_name;
use fen_ledger::export::ExportLine;
use fen_ledger::{Account, AccountFlags, Amount, BusinessDate, Timestamp};
use fen_terms::{Currency, Day};
use std::path::Path;

/// The columns of a transfer row.
pub const TRANSFER_COLUMNS: [&str; 11] = [
    "booked_on",
    "value_on",
    "id",
    "kind",
    "debit_account",
    "credit_account",
    "amount",
    "currency",
    "code",
    "pending_id",
    "reference",
];

/// The columns of an account row.
pub const ACCOUNT_COLUMNS: [&str; 10] = [
    "id",
    "currency",
    "code",
    "opened_on",
    "debits",
    "credits",
    "debits_reserved",
    "credits_reserved",
    "reference",
    "flags",
];

/// The largest integer that spreadsheets represent exactly.
const SPREADSHEET_EXACT_INTEGER_MAX: u128 = 999_999_999_999_999;

/// The byte-order mark.
const BYTE_ORDER_MARK: &str = "\u{feff}";

/// Writes the records to a file or to standard output.
///
/// # Errors
/// Returns any [`ExportError`].
pub fn write_transfers(
    selection: &ExportSelection,
    path: Option<&Path>,
) -> Result<ExportSummary, ExportError> {
    write(path, BYTE_ORDER_MARK, &TRANSFER_COLUMNS, &mut |write_row| {
        selection.for_each_record(&mut |_shard, line| write_row(&format_transfer_row(line)))
    })
}

/// Writes the accounts to a file or to standard output.
///
/// # Errors
/// Returns any [`ExportError`].
pub fn write_accounts(
    selection: &ExportSelection,
    path: Option<&Path>,
) -> Result<ExportSummary, ExportError> {
    write(path, BYTE_ORDER_MARK, &ACCOUNT_COLUMNS, &mut |write_row| {
        selection.for_each_account(&mut |_shard, account| write_row(&format_account_row(account)))
    })
}

fn format_transfer_row(line: &ExportLine) -> [String; TRANSFER_COLUMNS.len()] {
    let record = &line.record;
    let ledger = record.ledger.get();
    [
        format_date(line.booked_on),
        format_date(line.value_on),
        id(record.id.get()),
        record_kind_name(line).to_owned(),
        id(record.debit_account_id.get()),
        id(record.credit_account_id.get()),
        major_units(record.amount, ledger),
        format_currency(ledger),
        record.code.get().to_string(),
        format_id_or_blank(record.pending_id.get()),
        format_id_or_blank(record.user_data_128),
    ]
}

fn format_account_row(account: &Account) -> [String; ACCOUNT_COLUMNS.len()] {
    let ledger = account.ledger.get();
    let flags = AccountFlags::NAMES.iter().filter(|(_, flag)| account.flags.contains(*flag));
    [
        id(account.id.get()),
        format_currency(ledger),
        account.code.get().to_string(),
        calendar_day(account.timestamp),
        major_units(account.debits_posted, ledger),
        major_units(account.credits_posted, ledger),
        major_units(account.debits_pending, ledger),
        major_units(account.credits_pending, ledger),
        format_id_or_blank(account.user_data_128),
        flags.map(|(name, _)| *name).collect::<Vec<_>>().join(" "),
    ]
}

fn id(id: u128) -> String {
    if id <= SPREADSHEET_EXACT_INTEGER_MAX { id.to_string() } else { format!("0x{id:032x}") }
}

fn format_id_or_blank(value: u128) -> String {
    if value == 0 { String::new() } else { id(value) }
}

fn format_date(date: BusinessDate) -> String {
    crate::to_calendar_day(date).to_string()
}

/// Formats the UTC date of a timestamp.
fn calendar_day(timestamp: Timestamp) -> String {
    let days = i32::try_from(timestamp.get() / 86_400_000_000_000).ok();
    days.and_then(Day::from_number).map_or_default(|day| day.to_string())
}

/// Returns a ledger's alphabetic currency code, or its number if it is not a currency.
fn format_currency(ledger: u32) -> String {
    Currency::from_number(ledger).map_or_else(|| ledger.to_string(), |currency| currency.code().to_owned())
}

/// Formats minor units as a decimal amount in major units.
fn major_units(amount: Amount, ledger: u32) -> String {
    fen_terms::shown::plain_money(amount.get(), ledger)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_keep_all_digits_and_amounts_are_decimal() {
        assert_eq!(id(999_999_999_999_999), "999999999999999");
        assert_eq!(id(1_000_000_000_000_000), "0x000000000000000000038d7ea4c68000");
        assert_eq!(major_units(Amount::new(5), 156), "0.05");
        assert_eq!(major_units(Amount::new(123_456), 978), "1234.56");
        assert_eq!(major_units(Amount::new(500), 392), "500");
        assert_eq!((format_currency(156), format_currency(9)), ("CNY".to_owned(), "9".to_owned()));
        assert_eq!(calendar_day(Timestamp::new(20_151 * 86_400_000_000_000)), "2025-03-04");
    }
}
