//! What was searched for, and turnover.

use crate::responses::{ToResponse as _, Date, Minor, responses};
use crate::reply::{AccountResponse, TransferResponse, to_json};
use fen_ledger::{Account, FoundTransfers, Total, Turnover, Turnovers};

responses! {
    /// A page of transfers that were found.
    struct TransferPageResponse {
        transfers: Vec<TransferResponse>,
        /// The cursor of the next page
        next: Option<String>,
        /// Each piece of history that could not be read
        faults: Vec<String>,
    }

    /// A page of accounts that were found.
    struct AccountPageResponse {
        accounts: Vec<AccountResponse>,
        /// The cursor of the next page
        next: Option<String>,
    }

    /// What was posted and reserved under one code.
    struct TurnoverRow of |line: &Turnover| {
        date: Option<Date> = line.date.and_then(Date::of),
        ledger: u32,
        code: u16,
        posted_count: u64,
        posted: Minor<Total>,
        reserved_count: u64,
        reserved: Minor<Total>,
    }

    /// Turnover by ledger and code.
    struct TurnoversResponse of |found: &Turnovers| {
        lines: Vec<TurnoverRow>,
        /// Each piece of history that could not be read
        faults: Vec<String>,
    }
}

/// A page of transfers that were found, the cursor of the next one, and what of history could not be read.
pub fn transfer_page(found: &FoundTransfers, next: Option<&str>) -> String {
    to_json(&TransferPageResponse {
        transfers: found.transfers.to_response(),
        next: next.map(str::to_owned),
        faults: found.faults.to_response(),
    })
}

/// A page of accounts that were found, and the cursor of the next one.
pub fn account_page(found: &[Account], next: Option<&str>) -> String {
    let accounts = found.iter().map(AccountResponse::from).collect();
    to_json(&AccountPageResponse { accounts, next: next.map(str::to_owned) })
}

/// Sums and counts by ledger and code, and what of history could not be read.
pub fn turnover(found: &Turnovers) -> String {
    to_json(&TurnoversResponse::from(found))
}
