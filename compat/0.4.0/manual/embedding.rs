use fen_ledger::{Account, AccountId, AllCreated, Amount, Code, Ledger, LedgerCode, Transfer, TransferId};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let ledger = Ledger::open("books")?;
    let account = |id| Account { id: AccountId::new(id), ledger: LedgerCode::new(156), code: Code::new(1), ..Account::default() };
    ledger.create_accounts(&[account(1), account(2)])?.all_created()?;
    let pay = Transfer {
        id: TransferId::new(7001),
        debit_account_id: AccountId::new(1),
        credit_account_id: AccountId::new(2),
        amount: Amount::new(250_00),
        ledger: LedgerCode::new(156),
        code: Code::new(10),
        ..Transfer::default()
    };
    ledger.create_transfers(&[pay])?.all_created()?;
    Ok(())
}
