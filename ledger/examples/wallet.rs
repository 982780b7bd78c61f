//! A wallet example: accounts that cannot be overdrawn, an idempotent payment, and a card payment that is
//! reserved and then settled.
//!
//! `cargo run -p fen-ledger --example wallet -- ./books` stores the ledger in that directory. Running it
//! twice pays nothing twice.

use fen_ledger::{
    Account, AccountId, AllCreated, Amount, Code, Ledger, LedgerCode, NewAccount, TimeoutSeconds, Transfer,
    TransferFlags, TransferId,
};
use std::error::Error;

const CNY: LedgerCode = LedgerCode::new(156);
const CASH: AccountId = AccountId::new(1);

fn pay(id: u128, from: AccountId, to: AccountId, fen: u128) -> Transfer {
    Transfer {
        id: TransferId::new(id),
        debit_account_id: from,
        credit_account_id: to,
        amount: Amount::new(fen),
        ledger: CNY,
        code: Code::new(10),
        ..Transfer::default()
    }
}

fn main() -> Result<(), Box<dyn Error>> {
    let directory = std::env::args().nth(1).unwrap_or_else(|| "books".to_owned());
    let ledger = Ledger::open(&directory)?;

    // The bank's cash account may go below zero. Customer accounts may not.
    let cash = Account { id: CASH, ledger: CNY, code: Code::new(1), ..Account::default() };
    ledger.create_accounts(&[cash])?.all_created()?;
    let anna = ledger.create_customer(NewAccount::new(1, CNY))?.account_id;
    let shop = ledger.create_customer(NewAccount::new(2, CNY))?.account_id;

    // The id is an idempotency key: a retry after a lost connection returns `exists`.
    ledger.create_transfers(&[pay(7001, CASH, anna, 10_000)])?.all_created()?;

    // A card payment reserves 60.00 for an hour and settles 45.50 of it.
    let reserve = Transfer {
        flags: TransferFlags::PENDING,
        timeout: TimeoutSeconds::new(3_600),
        ..pay(7002, anna, shop, 6_000)
    };
    let settle = Transfer {
        id: TransferId::new(7003),
        pending_id: reserve.id,
        amount: Amount::new(4_550),
        flags: TransferFlags::POST_PENDING_TRANSFER,
        ..Transfer::default()
    };
    ledger.create_transfers(&[reserve, settle])?.all_created()?;

    // A payment that exceeds the balance is rejected with a named status.
    let rejected = ledger.create_transfers(&[pay(7004, anna, shop, 100_000)])?.all_created();
    println!(
        "1,000.00 from Anna: {}",
        rejected.map_or_else(|rejected| rejected.to_string(), |_| "paid".to_owned())
    );

    for (name, found) in ["cash", "Anna", "shop"].iter().zip(ledger.lookup_accounts(&[CASH, anna, shop])?) {
        let account = found.ok_or("an opened account was not found")?;
        println!("{name}: {} fen in, {} fen out", account.credits_posted, account.debits_posted);
    }
    Ok(())
}
