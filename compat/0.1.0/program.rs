//! A small bank, as somebody wrote it against the libraries of release 0.1.0. It is never changed: what stops it from
//! compiling or running breaks their program, too.

use fen_book::loan::command::{LoanCommand, LoanReply};
use fen_book::loan::control::{Role, control_account};
use fen_book::loan::money::Money;
use fen_book::loan::order::{LoanAct, LoanOrder, Opening};
use fen_book::loan::product::{Band, Product, StatedTerms};
use fen_book::loan::product_status::ProductStatus;
use fen_book::loan::status::LoanStatus;
use fen_ledger::{
    Account, AccountFilter, AccountFlags, AccountId, AccountOpening, Amount, BusinessDate, Code,
    CreateAccountStatus, CreateTransferStatus, Direction, Ledger, LedgerCode, Options, Period, QueryFilter,
    Stamp, StatementAsked, Transfer, TransferFlags, TransferId,
};
use fen_terms::{Amortisation, Day, Percent, PeriodUnit, Rate, RoundingMode};
use std::error::Error;
use std::path::Path;

const CNY: LedgerCode = LedgerCode::new(156);
const CASH: AccountId = AccountId::new(1);
const ANNA: AccountId = AccountId::new(2);
const SHOP: AccountId = AccountId::new(3);
const MICROLOAN: u128 = 7;

fn transfer(id: u128, from: AccountId, to: AccountId, amount: u128) -> Transfer {
    Transfer {
        id: TransferId::new(id),
        debit_account_id: from,
        credit_account_id: to,
        amount: Amount::new(amount),
        ledger: CNY,
        code: Code::new(10),
        ..Transfer::default()
    }
}

fn date(text: &str) -> Result<BusinessDate, Box<dyn Error>> {
    Ok(BusinessDate::new(Day::parse(text).ok_or("a day")?.number()))
}

fn open_accounts(ledger: &Ledger) -> Result<(), Box<dyn Error>> {
    let account = |id, flags| Account { id, ledger: CNY, code: Code::new(1), flags, ..Account::default() };
    let customer = AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS;
    let outcomes = ledger.create_accounts(&[account(CASH, AccountFlags::NONE), account(ANNA, customer)])?;
    assert!(outcomes.iter().all(|outcome| outcome.status == CreateAccountStatus::Created));
    let opening =
        AccountOpening { account: account(SHOP, AccountFlags::HISTORY), ..AccountOpening::default() };
    assert_eq!(ledger.open_accounts(&[opening])?[0].status.account, CreateAccountStatus::Created);
    Ok(())
}

fn pay(ledger: &Ledger) -> Result<(), Box<dyn Error>> {
    let salary = transfer(1, CASH, ANNA, 100_000);
    assert_eq!(ledger.create_transfers(&[salary])?[0].status, CreateTransferStatus::Created);
    assert_eq!(ledger.create_transfers(&[salary])?[0].status, CreateTransferStatus::Exists);
    // A card reserves, and the shop takes less.
    let hold = Transfer { flags: TransferFlags::PENDING, ..transfer(2, ANNA, SHOP, 5_000) };
    let take = Transfer {
        pending_id: hold.id,
        flags: TransferFlags::POST_PENDING_TRANSFER,
        ..transfer(3, ANNA, SHOP, 4_200)
    };
    let too_much = transfer(4, ANNA, SHOP, 1_000_000);
    let receipts = ledger.create_transfers_with_balances(&[hold, take, too_much])?;
    assert_eq!(receipts[2].outcome.status.name(), "exceeds_credits");
    let ticket = ledger.submit(fen_ledger::Body::Transfers(vec![transfer(5, ANNA, SHOP, 800)]))?;
    let fen_ledger::Reply::Transfers(outcomes) = ticket.wait()? else {
        return Err("transfers are answered".into());
    };
    assert_eq!(outcomes.len(), 1);
    Ok(())
}

fn product() -> Result<Product, Box<dyn Error>> {
    let percent = |text| Percent::parse(text).ok_or("a percentage");
    Ok(Product {
        id: MICROLOAN,
        ledger: CNY,
        terms: StatedTerms {
            rate: Some(Rate::daily(percent("0.05")?)),
            period: Some(fen_terms::Period { unit: PeriodUnit::Month, every: 1 }),
            amortisation: Some(Amortisation::EqualPrincipal),
            rounding: Some(fen_terms::Rounding {
                mode: RoundingMode::HalfUp,
                to: fen_terms::Money::new(1),
                instalment_to: None,
            }),
            ..StatedTerms::default()
        },
        amount: Band { min: Some(Money::new(50_000)), max: Some(Money::new(30_000_000)) },
        penalty_multiple: Some(percent("1.5")?),
        ..Product::default()
    })
}

fn order(ledger: &Ledger, id: u128, on: &str, act: LoanAct) -> Result<LoanStatus, Box<dyn Error>> {
    let order = LoanOrder { id, loan_id: 9, effective_on: date(on)?, act };
    match ledger.loans(&LoanCommand::Orders(vec![order]))? {
        LoanReply::Orders(outcomes) => Ok(outcomes[0].status),
        _other => Err("orders are answered".into()),
    }
}

fn lend(ledger: &Ledger) -> Result<(), Box<dyn Error>> {
    let LoanReply::Product(put) = ledger.loans(&LoanCommand::PutProduct(Box::new(product()?)))? else {
        return Err("a product is answered".into());
    };
    assert_eq!(put.status, ProductStatus::Created);
    let opening = Opening {
        product_id: MICROLOAN,
        account_id: ANNA,
        amount: Amount::new(1_000_000),
        terms: StatedTerms { periods: Some(5), ..StatedTerms::default() },
        ..Opening::default()
    };
    assert_eq!(order(ledger, 100, "2026-01-11", LoanAct::Disburse(Box::new(opening)))?, LoanStatus::Created);
    loop {
        let through = date("2026-02-10")?;
        let LoanReply::DayEnd(day_end) = ledger.loans(&LoanCommand::DayEnd { through, loans_max: 0 })? else {
            return Err("day-end is answered".into());
        };
        if day_end.is_done {
            break;
        }
    }
    let repay = LoanAct::Repay { account_id: ANNA, amount: Amount::new(215_500), in_advance: None };
    assert_eq!(order(ledger, 101, "2026-02-11", repay)?, LoanStatus::Created);
    Ok(())
}

fn read(ledger: &Ledger) -> Result<(), Box<dyn Error>> {
    let found = ledger.lookup_accounts(&[ANNA, AccountId::new(99)])?;
    let anna = found[0].ok_or("Anna has an account")?;
    assert!(found[1].is_none());
    assert_eq!(anna.credits_posted.get() - anna.debits_posted.get(), 100_000 - 5_000 + 1_000_000 - 215_500);
    assert_eq!(
        ledger.lookup_transfers(&[TransferId::new(3)])?[0].ok_or("it was posted")?.amount,
        Amount::new(4_200)
    );
    let loan = ledger.lookup_loans(&[9])?.remove(0).ok_or("the loan was paid out")?;
    assert_eq!((loan.drawn, loan.rows.len()), (Money::new(1_000_000), 5));
    assert_eq!(loan.outstanding.principal, Money::new(800_000));
    let principal = control_account(MICROLOAN, Role::Principal);
    assert_eq!(
        ledger.lookup_accounts(&[principal])?[0].ok_or("it is open")?.debits_posted,
        Amount::new(1_000_000)
    );
    let asked = StatementAsked {
        account_id: ANNA,
        period: Period::All,
        direction: Direction::OldestFirst,
        after: None,
        limit: 100,
    };
    let statement = ledger.statement(&asked)?.ok_or("she has a statement")?;
    assert_eq!(statement.lines[0].balances.credits_posted, Amount::new(100_000));
    let filter = AccountFilter { account_id: SHOP, limit: 10, credits: true, ..AccountFilter::default() };
    assert_eq!(ledger.account_transfers(&filter)?.len(), 3);
    assert_eq!(ledger.account_balances(&filter)?.len(), 3);
    let filter = QueryFilter { ledger: CNY.get(), code: 10, limit: 100, ..QueryFilter::default() };
    assert_eq!(ledger.query_transfers(&filter)?.len(), 4);
    assert_eq!(ledger.business_date()?, Some(date("2026-02-11")?));
    assert!(ledger.audit()?.faults.is_empty());
    Ok(())
}

/// Runs the bank in a directory, opens it again, and once more in memory.
pub fn run(directory: &Path) -> Result<(), Box<dyn Error>> {
    let in_memory = Ledger::in_memory(Stamp::new(1));
    let durable = Ledger::open(directory)?;
    for ledger in [&in_memory, &durable] {
        open_accounts(ledger)?;
        pay(ledger)?;
        lend(ledger)?;
        read(ledger)?;
    }
    let digest = durable.digest()?;
    drop(durable);
    let again = Ledger::open_with(directory, &Options::default())?;
    read(&again)?;
    assert_eq!(again.digest()?, digest);
    Ok(())
}
