//! Executes lines of `fen exec` input on an embedded ledger.

use crate::products::lookup_products;
use fen_book::agreement::command::AgreementCommand;
use fen_book::deposit::product::DepositProduct;
use fen_book::loan::command::{LOAN_OPERATIONS_MAX, LoanCommand, LoanReply};
use fen_book::loan::product::Product;
use fen_book::{BusinessDate, Reply, TIMESTAMP_MAX, Timestamp, TimestampedStatus};
use fen_json::command::ExecCommand;
use fen_json::loans::LoanEventRequest;
use fen_json::reply::format_response;
use fen_ledger::past::HistorySource as _;
use fen_ledger::{Body, Ledger, LedgerError};

/// Executes a `fen exec` command on an embedded ledger and returns the reply as a line of JSON.
///
/// # Errors
/// Returns any [`LedgerError`] from the ledger. In that case no part of the line was applied.
pub fn execute_command(ledger: &Ledger, command: ExecCommand) -> Result<String, LedgerError> {
    let op = command.operation_name();
    match command {
        ExecCommand::OpenCustomerAccount(customer, account) => {
            customer.map_or(Ok(()), |customer| ledger.require_customer(customer))?;
            let outcomes = ledger.create_accounts(&[account.to_account(customer)])?;
            Ok(format_response(op, &[(outcomes[0], account.ids(customer))]))
        }
        ExecCommand::CreateAccounts(events) => execute_write(ledger, op, Body::Accounts(events)),
        ExecCommand::CreateAccountsWithOpening(events) => execute_write(ledger, op, Body::Openings(events)),
        ExecCommand::CreateTransfers(events) => execute_write(ledger, op, Body::Transfers(events)),
        ExecCommand::CreateTransfersWithBalances(events) => {
            execute_write(ledger, op, Body::TransfersWithBalances(events))
        }
        ExecCommand::SetLimits(events) => execute_write(ledger, op, Body::Limits(events)),
        ExecCommand::PostPendingChains(events) | ExecCommand::VoidPendingChains(events) => {
            execute_write(ledger, op, Body::ChainEnds(events))
        }
        ExecCommand::PutProducts(products) => put_products(ledger, op, products),
        ExecCommand::LoanEvents(_, events) => execute_loan_events(ledger, op, events),
        ExecCommand::PutDepositProducts(products) => put_deposit_products(ledger, op, products),
        ExecCommand::Agreements(_, operations) => {
            execute_write(ledger, op, Body::Agreements(AgreementCommand::Orders(operations).encode()))
        }
        ExecCommand::Report(report) => {
            Ok(format_response(op, &ledger.look(move |book| report.compute_results(book))?.into_documents()))
        }
        ExecCommand::DayEnd(through) => execute_day_end(ledger, op, through),
        ExecCommand::LookupProducts(ids) => Ok(format_response(op, &lookup_products(ledger, ids)?)),
        ExecCommand::LookupAccounts(ids) => Ok(format_response(op, &ledger.lookup_accounts(&ids)?)),
        ExecCommand::LookupTransfers(ids) => Ok(format_response(op, &ledger.lookup_transfers(&ids)?)),
        ExecCommand::LookupPositions(ids) => Ok(format_response(op, &ledger.lookup_positions(&ids)?)),
        ExecCommand::AccountTransfers(filter) => Ok(format_response(op, &ledger.account_transfers(&filter)?)),
        ExecCommand::AccountBalances(filter) => Ok(format_response(op, &ledger.account_balances(&filter)?)),
        ExecCommand::QueryAccounts(filter) => Ok(format_response(op, &ledger.query_accounts(&filter)?)),
        ExecCommand::QueryTransfers(filter) => Ok(format_response(op, &ledger.query_transfers(&filter)?)),
        ExecCommand::AdvanceClock(nanoseconds) => {
            let headroom = TIMESTAMP_MAX.get().saturating_sub(ledger.clock().get());
            Ok(format_response(op, &[ledger.tick(headroom.min(nanoseconds))?]))
        }
    }
}

/// Submits a write command and formats its reply.
fn execute_write(ledger: &Ledger, op: &str, body: Body) -> Result<String, LedgerError> {
    Ok(match ledger.submit(body)?.wait()? {
        Reply::Accounts(outcomes) => format_response(op, &outcomes),
        Reply::Openings(outcomes) => format_response(op, &outcomes),
        Reply::Transfers(outcomes) => format_response(op, &outcomes),
        Reply::Receipts(receipts) => format_response(op, &receipts),
        Reply::Limits(outcomes) => format_response(op, &outcomes),
        Reply::ChainEnds(outcomes) => format_response(op, &outcomes),
        Reply::Loans(LoanReply::Product(outcome)) => format_response(op, &[outcome]),
        Reply::Loans(LoanReply::Orders(outcomes)) => format_response(op, &outcomes),
        Reply::Loans(LoanReply::DayEnd(step)) => format_response(op, &[step]),
        Reply::Agreements(outcomes) => format_response(op, &outcomes),
        Reply::Batch(_) | Reply::Done => format_response::<Timestamp>(op, &[]),
    })
}

/// Registers loan products, one command per product.
fn put_products(ledger: &Ledger, op: &str, products: Vec<Product>) -> Result<String, LedgerError> {
    let mut outcomes = Vec::with_capacity(products.len());
    for product in products {
        if let LoanReply::Product(outcome) = ledger.loans(&LoanCommand::PutProduct(Box::new(product)))? {
            outcomes.push(outcome);
        }
    }
    Ok(format_response(op, &outcomes))
}

/// Registers deposit products, one command per product.
fn put_deposit_products(
    ledger: &Ledger,
    op: &str,
    products: Vec<DepositProduct>,
) -> Result<String, LedgerError> {
    let mut outcomes = Vec::with_capacity(products.len());
    for product in products {
        let command = AgreementCommand::PutProduct(Box::new(product));
        if let Some(status) = command.encoding_rejection() {
            outcomes.push(TimestampedStatus { timestamp: ledger.clock(), status });
        } else if let Reply::Agreements(results) =
            ledger.submit(Body::Agreements(command.encode()))?.wait()?
        {
            outcomes.extend(results);
        }
    }
    Ok(format_response(op, &outcomes))
}

/// Applies loan events, split into as many commands as needed. The events are independent of each other.
fn execute_loan_events(
    ledger: &Ledger,
    op: &str,
    events: Vec<LoanEventRequest>,
) -> Result<String, LedgerError> {
    let mut outcomes = Vec::with_capacity(events.len());
    let mut events = events.into_iter();
    while events.len() > 0 {
        let operations =
            events.by_ref().take(LOAN_OPERATIONS_MAX).map(LoanEventRequest::into_command).collect();
        if let LoanReply::Orders(results) = ledger.loans(&LoanCommand::Orders(operations))? {
            outcomes.extend(results);
        }
    }
    Ok(format_response(op, &outcomes))
}

/// Runs day-end in chunks until the day is closed or the command is rejected.
fn execute_day_end(ledger: &Ledger, op: &str, through: BusinessDate) -> Result<String, LedgerError> {
    let mut loans = 0_u32;
    loop {
        let LoanReply::DayEnd(mut step) = ledger.loans(&LoanCommand::DayEnd { through, loans_max: 0 })?
        else {
            return Ok(format_response::<Timestamp>(op, &[]));
        };
        loans = loans.saturating_add(step.loans);
        if step.is_done {
            step.loans = loans;
            return Ok(format_response(op, &[step]));
        }
    }
}
