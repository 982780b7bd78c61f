//! A line of `fen exec`, carried out or answered by a ledger in this process.

use fen_book::agreement::command::AgreementCommand;
use fen_book::deposit::product::DepositProduct;
use fen_book::loan::command::{LoanCommand, LoanReply, ORDERS_MAX};
use fen_book::loan::product::{Product, ProductId};
use fen_book::{BusinessDate, Outcome, Reply, STAMP_MAX, Stamp};
use fen_json::loans::LoanEvent;
use fen_json::order::ExecCommand;
use fen_json::product_reply::ToldProduct;
use fen_json::reply::reply;
use fen_ledger::past::Past as _;
use fen_ledger::{Body, Fault, Ledger};

/// The ledger's reply, as a line.
///
/// # Errors
/// Any [`Fault`]: nothing of the line was done.
pub fn answer(ledger: &Ledger, order: ExecCommand) -> Result<String, Fault> {
    let op = order.op();
    match order {
        ExecCommand::CreateAccounts(events) => changed(ledger, op, Body::Accounts(events)),
        ExecCommand::OpenAccounts(events) => changed(ledger, op, Body::Openings(events)),
        ExecCommand::CreateTransfers(events) => changed(ledger, op, Body::Transfers(events)),
        ExecCommand::CreateTransfersWithBalances(events) => {
            changed(ledger, op, Body::TransfersWithBalances(events))
        }
        ExecCommand::SetLimits(events) => changed(ledger, op, Body::Limits(events)),
        ExecCommand::PostPendingChains(events) | ExecCommand::VoidPendingChains(events) => {
            changed(ledger, op, Body::ChainEnds(events))
        }
        ExecCommand::PutProducts(products) => put_products(ledger, op, products),
        ExecCommand::Loans(_, events) => loan_events(ledger, op, events),
        ExecCommand::PutDepositProducts(products) => put_deposit_products(ledger, op, products),
        ExecCommand::Agreements(_, orders) => {
            changed(ledger, op, Body::Agreements(AgreementCommand::Orders(orders).encode()))
        }
        ExecCommand::Report(report) => {
            Ok(reply(op, &ledger.look(move |book| report.answer(book))?.documents()))
        }
        ExecCommand::DayEnd(through) => day_end(ledger, op, through),
        ExecCommand::LookupProducts(ids) => Ok(reply(op, &lookup_products(ledger, ids)?)),
        ExecCommand::LookupAccounts(ids) => Ok(reply(op, &ledger.lookup_accounts(&ids)?)),
        ExecCommand::LookupTransfers(ids) => Ok(reply(op, &ledger.lookup_transfers(&ids)?)),
        ExecCommand::LookupPositions(ids) => Ok(reply(op, &ledger.lookup_positions(&ids)?)),
        ExecCommand::AccountTransfers(filter) => Ok(reply(op, &ledger.account_transfers(&filter)?)),
        ExecCommand::AccountBalances(filter) => Ok(reply(op, &ledger.account_balances(&filter)?)),
        ExecCommand::QueryAccounts(filter) => Ok(reply(op, &ledger.query_accounts(&filter)?)),
        ExecCommand::QueryTransfers(filter) => Ok(reply(op, &ledger.query_transfers(&filter)?)),
        ExecCommand::Tick(nanoseconds) => {
            let room = STAMP_MAX.get().saturating_sub(ledger.clock().get());
            Ok(reply(op, &[ledger.tick(room.min(nanoseconds))?]))
        }
    }
}

/// The reply to a command that changes the books.
fn changed(ledger: &Ledger, op: &str, body: Body) -> Result<String, Fault> {
    Ok(match ledger.submit(body)?.wait()? {
        Reply::Accounts(outcomes) => reply(op, &outcomes),
        Reply::Openings(outcomes) => reply(op, &outcomes),
        Reply::Transfers(outcomes) => reply(op, &outcomes),
        Reply::Receipts(receipts) => reply(op, &receipts),
        Reply::Limits(outcomes) => reply(op, &outcomes),
        Reply::ChainEnds(outcomes) => reply(op, &outcomes),
        Reply::Loans(LoanReply::Product(outcome)) => reply(op, &[outcome]),
        Reply::Loans(LoanReply::Orders(outcomes)) => reply(op, &outcomes),
        Reply::Loans(LoanReply::DayEnd(step)) => reply(op, &[step]),
        Reply::Agreements(outcomes) => reply(op, &outcomes),
        Reply::Batch(_) | Reply::Done => reply::<Stamp>(op, &[]),
    })
}

/// Products in the versions in force; `None` for an unknown one.
fn lookup_products(ledger: &Ledger, ids: Vec<ProductId>) -> Result<Vec<Option<ToldProduct>>, Fault> {
    ledger.look(move |book| {
        let loans = book.loans();
        let told = |id: &ProductId| {
            let (product, version) = (loans.product(*id)?.clone(), loans.product_version(*id)?);
            Some(ToldProduct { product, version })
        };
        ids.iter().map(told).collect()
    })
}

/// Products, each a command of its own.
fn put_products(ledger: &Ledger, op: &str, products: Vec<Product>) -> Result<String, Fault> {
    let mut outcomes = Vec::with_capacity(products.len());
    for product in products {
        if let LoanReply::Product(told) = ledger.loans(&LoanCommand::PutProduct(Box::new(product)))? {
            outcomes.push(told);
        }
    }
    Ok(reply(op, &outcomes))
}

/// Deposit products, each a command of its own.
fn put_deposit_products(ledger: &Ledger, op: &str, products: Vec<DepositProduct>) -> Result<String, Fault> {
    let mut outcomes = Vec::with_capacity(products.len());
    for product in products {
        let command = AgreementCommand::PutProduct(Box::new(product));
        if let Some(status) = command.refusal() {
            outcomes.push(Outcome { timestamp: ledger.clock(), status });
        } else if let Reply::Agreements(told) = ledger.submit(Body::Agreements(command.encode()))?.wait()? {
            outcomes.extend(told);
        }
    }
    Ok(reply(op, &outcomes))
}

/// Loan events, in as many commands as they need: each stands for itself.
fn loan_events(ledger: &Ledger, op: &str, events: Vec<LoanEvent>) -> Result<String, Fault> {
    let mut outcomes = Vec::with_capacity(events.len());
    let mut events = events.into_iter();
    while events.len() > 0 {
        let orders = events.by_ref().take(ORDERS_MAX).map(LoanEvent::order).collect();
        if let LoanReply::Orders(told) = ledger.loans(&LoanCommand::Orders(orders))? {
            outcomes.extend(told);
        }
    }
    Ok(reply(op, &outcomes))
}

/// The end of a day, chunk after chunk until it is closed or refused.
fn day_end(ledger: &Ledger, op: &str, through: BusinessDate) -> Result<String, Fault> {
    let mut loans = 0_u32;
    loop {
        let LoanReply::DayEnd(mut step) = ledger.loans(&LoanCommand::DayEnd { through, loans_max: 0 })?
        else {
            return Ok(reply::<Stamp>(op, &[]));
        };
        loans = loans.saturating_add(step.loans);
        if step.is_done {
            step.loans = loans;
            return Ok(reply(op, &[step]));
        }
    }
}
