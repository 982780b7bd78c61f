//! What was searched for, and turnover.

use crate::answers::{AsAnswer as _, Date, Minor, answers};
use crate::reply::{AccountPaper, TransferPaper, in_json};
use fen_ledger::{Account, FoundTransfers, Total, Turnover, Turnovers};

answers! {
    /// A page of transfers that were found.
    struct FoundTransfersPaper {
        transfers: Vec<TransferPaper>,
        /// The cursor of the next page
        next: Option<String>,
        /// Each piece of history that could not be read
        faults: Vec<String>,
    }

    /// A page of accounts that were found.
    struct FoundAccountsPaper {
        accounts: Vec<AccountPaper>,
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
    struct TurnoversPaper of |found: &Turnovers| {
        lines: Vec<TurnoverRow>,
        /// Each piece of history that could not be read
        faults: Vec<String>,
    }
}

/// A page of transfers that were found, the cursor of the next one, and what of history could not be read.
pub fn found_transfers(found: &FoundTransfers, next: Option<&str>) -> String {
    in_json(&FoundTransfersPaper {
        transfers: found.transfers.as_answer(),
        next: next.map(str::to_owned),
        faults: found.faults.as_answer(),
    })
}

/// A page of accounts that were found, and the cursor of the next one.
pub fn found_accounts(found: &[Account], next: Option<&str>) -> String {
    let accounts = found.iter().map(AccountPaper::from).collect();
    in_json(&FoundAccountsPaper { accounts, next: next.map(str::to_owned) })
}

/// Sums and counts by ledger and code, and what of history could not be read.
pub fn turnover(found: &Turnovers) -> String {
    in_json(&TurnoversPaper::from(found))
}
