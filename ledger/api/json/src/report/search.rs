//! Search results and turnover in JSON.

use crate::reply::{AccountResponse, TransferResponse, to_json};
use crate::responses::{Date, MinorUnits, ToResponse as _, responses};
use fen_ledger::{Account, FoundTransfers, Total, Turnover, Turnovers};

responses! {
    /// A page of matching transfers.
    struct TransferPageResponse {
        transfers: Vec<TransferResponse>,
        /// The cursor of the next page
        next: Option<String>,
        /// One error for each part of the history that could not be read
        faults: Vec<String>,
    }

    /// A page of matching accounts.
    struct AccountPageResponse {
        accounts: Vec<AccountResponse>,
        /// The cursor of the next page
        next: Option<String>,
    }

    /// The posted and reserved totals for one code.
    struct TurnoverRow of |line: &Turnover| {
        date: Option<Date> = line.date.and_then(Date::from_business_date),
        ledger: u32,
        code: u16,
        posted_count: u64,
        posted: MinorUnits<Total>,
        reserved_count: u64,
        reserved: MinorUnits<Total>,
    }

    /// Turnover by ledger and code.
    struct TurnoversResponse of |found: &Turnovers| {
        lines: Vec<TurnoverRow>,
        /// One error for each part of the history that could not be read
        faults: Vec<String>,
    }
}

/// Formats a page of matching transfers, the cursor of the next page, and any errors from reading the
/// history.
pub fn format_transfer_page(found: &FoundTransfers, next: Option<&str>) -> String {
    to_json(&TransferPageResponse {
        transfers: found.transfers.to_response(),
        next: next.map(str::to_owned),
        faults: found.faults.to_response(),
    })
}

/// Formats a page of matching accounts and the cursor of the next page.
pub fn format_account_page(found: &[Account], next: Option<&str>) -> String {
    let accounts = found.iter().map(AccountResponse::from).collect();
    to_json(&AccountPageResponse { accounts, next: next.map(str::to_owned) })
}

/// Formats totals and counts by ledger and code, and any errors from reading the history.
pub fn format_turnover(found: &Turnovers) -> String {
    to_json(&TurnoversResponse::from(found))
}
