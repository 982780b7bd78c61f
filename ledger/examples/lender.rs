//! A lending example: a product, a loan of 10,000 yuan in five monthly instalments, day-end processing, and
//! the first repayment.
//!
//! `cargo run -p fen-ledger --example lender -- ./books` stores the ledger in that directory.

use fen_ledger::lending::{
    Amortisation, Day, LoanNumber, LoanRequest, NewLoan, Percent, Period, PeriodUnit, Product, Rate,
    SpecifiedTerms,
};
use fen_ledger::{Amount, Ledger, LedgerCode, NewAccount, TransferId};
use std::error::Error;

const CNY: LedgerCode = LedgerCode::new(156);
const LOAN: LoanNumber = LoanNumber(5);

fn day(text: &str) -> Result<Day, String> {
    Day::parse(text).ok_or_else(|| format!("{text} is not a date"))
}

fn main() -> Result<(), Box<dyn Error>> {
    let directory = std::env::args().nth(1).unwrap_or_else(|| "loans".to_owned());
    let ledger = Ledger::open(&directory)?;
    let anna = ledger.create_customer(NewAccount::new(1, CNY))?.account_id;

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
    let product = ledger.register_product(product)?;

    let rate = Percent::parse("0.05").ok_or("invalid percentage rate")?;
    let terms =
        SpecifiedTerms { rate: Some(Rate::daily(rate)), periods: Some(5), ..SpecifiedTerms::default() };
    // Each request has its own id, so running the program again lends and collects nothing more.
    let request = |id| LoanRequest::new(TransferId::new(id), LOAN);
    let loan = NewLoan::new(product, anna, Amount::new(1_000_000)).with_terms(terms);
    ledger.disburse(request(1).on(day("2026-03-02")?), loan)?;

    ledger.close_day(day("2026-04-01")?)?;
    ledger.repay(request(2).on(day("2026-04-02")?), Amount::new(215_000))?;

    let loan = ledger.lookup_loan(LOAN)?.ok_or("the disbursed loan was not found")?;
    for row in &loan.rows {
        let (due, owed) = (row.due.total(), row.outstanding().total());
        println!("{}: {} fen due, {} fen still owed", row.due_on, due.get(), owed.get());
    }
    println!("settled today with {} fen", loan.payoff.get());
    Ok(())
}
