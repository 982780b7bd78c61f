//! Executes lines of `fen exec` input on an embedded ledger.

use crate::products::lookup_products;
use fen_book::agreement::command::AgreementCommand;
use fen_book::loan::command::LoanReply;
use fen_book::{Reply, TIMESTAMP_MAX, Timestamp};
use fen_json::command::ExecCommand;
use fen_json::loans::LoanEventRequest;
use fen_json::payments::PaymentResponse;
use fen_json::reply::format_response;
use fen_ledger::past::HistorySource as _;
use fen_ledger::{Body, Ledger, LedgerError};

/// Executes a `fen exec` command on an embedded ledger and returns the reply as a line of JSON.
///
/// # Errors
/// Returns any [`LedgerError`] from the ledger. In that case no part of the line was applied.
pub(crate) fn execute_command(ledger: &Ledger, command: ExecCommand) -> Result<String, LedgerError> {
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
        ExecCommand::CreateDescribedTransfers(..)
        | ExecCommand::PutLabel(..)
        | ExecCommand::LookupLabel(_) => Err(fen_ledger::InvalidRequest::NoCustomerFile.into()),
        ExecCommand::Payment(_, texts) if !texts.is_empty() => {
            Err(fen_ledger::InvalidRequest::NoCustomerFile.into())
        }
        ExecCommand::Payment(command, _) => Ok(format_response(op, &[ledger.execute_payment(&command)?])),
        ExecCommand::LookupPayments(ids) => {
            let find = |id| Ok(ledger.lookup_payment(id)?.map(|payment| PaymentResponse::new(&payment, &[])));
            Ok(format_response(op, &ids.into_iter().map(find).collect::<Result<Vec<_>, LedgerError>>()?))
        }
        ExecCommand::SetLimits(events) => execute_write(ledger, op, Body::Limits(events)),
        ExecCommand::PostPendingChains(events) | ExecCommand::VoidPendingChains(events) => {
            execute_write(ledger, op, Body::ChainEnds(events))
        }
        ExecCommand::PutProducts(products) => {
            let outcomes = products.into_iter().map(|product| ledger.put_product(product));
            Ok(format_response(op, &outcomes.collect::<Result<Vec<_>, _>>()?))
        }
        ExecCommand::LoanEvents(_, events) => {
            let events: Vec<_> = events.into_iter().map(LoanEventRequest::into_command).collect();
            Ok(format_response(op, &ledger.apply_loan_events(&events)?))
        }
        ExecCommand::PutDepositProducts(products) => {
            let outcomes = products.into_iter().map(|product| ledger.put_deposit_product(product));
            Ok(format_response(op, &outcomes.collect::<Result<Vec<_>, _>>()?))
        }
        ExecCommand::Agreements(_, operations) => {
            execute_write(ledger, op, Body::Agreements(AgreementCommand::Orders(operations).encode()))
        }
        ExecCommand::Report(report) => {
            Ok(format_response(op, &ledger.look(move |book| report.compute_results(book))?.into_documents()))
        }
        ExecCommand::DayEnd(through) => Ok(format_response(op, &[ledger.run_day_end(through)?])),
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
    Ok(format_reply(op, &ledger.submit(body)?.wait()?))
}

pub(crate) fn format_reply(op: &str, reply: &Reply) -> String {
    match reply {
        Reply::Accounts(outcomes) => format_response(op, outcomes),
        Reply::Openings(outcomes) => format_response(op, outcomes),
        Reply::Transfers(outcomes) => format_response(op, outcomes),
        Reply::Receipts(receipts) => format_response(op, receipts),
        Reply::Limits(outcomes) => format_response(op, outcomes),
        Reply::ChainEnds(outcomes) => format_response(op, outcomes),
        Reply::Loans(LoanReply::Product(outcome)) => format_response(op, &[*outcome]),
        Reply::Loans(LoanReply::Orders(outcomes)) => format_response(op, outcomes),
        Reply::Loans(LoanReply::DayEnd(step)) => format_response(op, &[*step]),
        Reply::Agreements(outcomes) => format_response(op, outcomes),
        Reply::Batch(_) | Reply::Done => format_response::<Timestamp>(op, &[]),
    }
}
