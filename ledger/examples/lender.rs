//! A lending example: a product, a loan of 10,000 yuan in five monthly instalments, day-end processing, and
//! the first repayment.
//!
//! `cargo run -p fen-ledger --example lender -- ./books` stores the ledger in that directory.

use fen_ledger::lending::{
    Amortisation, Day, LoanAction, LoanCommand, LoanOrder, LoanReply, Opening, Percent, Period, PeriodUnit,
    Product, ProductStatus, Rate, SpecifiedTerms,
};
use fen_ledger::{
    Account, AccountFlags, AccountId, AllCreated, Amount, BusinessDate, Code, Ledger, LedgerCode,
};
use std::error::Error;

const CNY: LedgerCode = LedgerCode::new(156);
const ANNA: AccountId = AccountId::new(2);

fn day(text: &str) -> Result<BusinessDate, String> {
    let day = Day::parse(text).ok_or_else(|| format!("{text} is not a date"))?;
    Ok(BusinessDate::new(day.number()))
}

fn main() -> Result<(), Box<dyn Error>> {
    let directory = std::env::args().nth(1).unwrap_or_else(|| "loans".to_owned());
    let ledger = Ledger::open(&directory)?;
    let flags = AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS;
    let anna = Account { id: ANNA, ledger: CNY, code: Code::new(1), flags, ..Account::default() };
    ledger.create_accounts(&[anna])?.all_created()?;

    // The terms shared by all loans of the product. Each loan specifies the remaining ones.
    let product = Product {
        id: 101,
        ledger: CNY,
        terms: SpecifiedTerms {
            period: Some(Period { unit: PeriodUnit::Month, every: 1 }),
            amortisation: Some(Amortisation::EqualPrincipal),
            ..SpecifiedTerms::default()
        },
        ..Product::default()
    };
    let reply = ledger.loans(&LoanCommand::PutProduct(Box::new(product)))?;
    if let LoanReply::Product(outcome) = reply
        && !matches!(outcome.status, ProductStatus::Created | ProductStatus::Exists)
    {
        return Err(outcome.status.help().into());
    }

    let rate = Percent::parse("0.05").ok_or("invalid percentage rate")?;
    let terms =
        SpecifiedTerms { rate: Some(Rate::daily(rate)), periods: Some(5), ..SpecifiedTerms::default() };
    let opening = Opening {
        product_id: 101,
        account_id: ANNA,
        amount: Amount::new(1_000_000),
        terms,
        ..Opening::default()
    };
    let order = |id, on: &str, action| {
        day(on).map(|effective_on| LoanOrder { id, loan_id: 5, effective_on, act: action })
    };
    let events = vec![order(1, "2026-03-02", LoanAction::Disburse(Box::new(opening)))?];
    if let LoanReply::Orders(outcomes) = ledger.loans(&LoanCommand::Orders(events))? {
        outcomes.all_created()?;
    }

    // Day-end runs in steps, and customers can continue to pay between them.
    let through = day("2026-04-01")?;
    while let LoanReply::DayEnd(step) = ledger.loans(&LoanCommand::DayEnd { through, loans_max: 0 })? {
        if step.is_done {
            break;
        }
    }
    let repay = LoanAction::Repay { account_id: ANNA, amount: Amount::new(215_000), in_advance: None };
    if let LoanReply::Orders(outcomes) =
        ledger.loans(&LoanCommand::Orders(vec![order(2, "2026-04-02", repay)?]))?
    {
        outcomes.all_created()?;
    }

    let loan = ledger.lookup_loans(&[5])?.remove(0).ok_or("the disbursed loan was not found")?;
    for row in &loan.rows {
        let (due, owed) = (row.due.total(), row.outstanding().total());
        println!("{}: {} fen due, {} fen still owed", row.due_on, due.get(), owed.get());
    }
    println!("settled today with {} fen", loan.payoff.get());
    Ok(())
}
