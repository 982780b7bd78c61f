//! The suspense accounts, which hold received money until it is assigned to a loan.
//!
//! A receipt is an ordinary transfer to such an account, so it is booked whatever it quotes. Its `user_data_32` is the
//! number of the day on which the money was received.

use fen_book::{Account, AccountId, Code, LedgerCode};

/// The account code of other liabilities in the sample charts of accounts.
const ACCOUNT_CODE: u16 = 2_801;

/// The last byte of a suspense account's id. No control, clearing or general ledger account has it.
const ID_MARKER: u128 = 0xfb;

/// Returns the suspense account of a currency. Every shard has a part of it, so it can pay any loan.
pub fn suspense_account(ledger: u32) -> Account {
    Account {
        id: AccountId::new(u128::MAX << 64 | u128::from(ledger) << 8 | ID_MARKER),
        ledger: LedgerCode::new(ledger),
        code: Code::new(ACCOUNT_CODE),
        ..Account::default()
    }
}
