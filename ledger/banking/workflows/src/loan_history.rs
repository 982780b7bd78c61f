//! A loan's events and its principal over time, derived from its postings and the ledger's list of its events.

use crate::formatting::is_first_posting_of_loan_event;
use crate::loan::LoanResponse;
use fen_book::clearing::{Step, step_id};
use fen_book::microfinance::TAKINGS_REPAYMENT_CODE;
use fen_book::operations::WriteOperation;
use fen_book::{LoanNumber, Transfer, TransferFlags};
use fen_connection::{Connection, ConnectionError, report_query};
use fen_json::loan_queries::LoanEventResponse;
use fen_ledger::Direction;
use fen_ledger::loan_postings::{loan_statement_date, loan_statement_entry};
use std::collections::BTreeMap;

/// An event with its postings.
#[derive(Clone, Debug)]
pub struct PostedLoanEvent {
    /// The event's id, which is that of its first posting.
    pub id: u128,
    /// What happened, such as `disbursed`.
    pub name: &'static str,
    /// The value date, or an empty text if the postings have none.
    pub value_date: String,
    /// The postings, in order.
    pub postings: Vec<Transfer>,
    /// The operation, if [`load_history`] has found one. Most postings of day-end have none.
    pub operation: Option<LoanEventResponse>,
}

/// Returns all events of a loan in the order of booking, with up to `postings_max` of its first postings.
///
/// # Errors
/// Returns an error if a request fails.
pub fn load_history(
    books: &dyn Connection,
    loan: LoanNumber,
    postings_max: u32,
) -> Result<Vec<PostedLoanEvent>, ConnectionError> {
    let found = books.run_report(report_query::LoanEvents(vec![loan]))?.pop().flatten();
    let mut operations: BTreeMap<u128, LoanEventResponse> =
        found.into_iter().flat_map(|found| found.events).map(|event| (event.id.0, event)).collect();
    let mut events =
        group_postings_into_events(books.loan_postings(loan, Direction::OldestFirst, postings_max)?);
    for event in &mut events {
        event.operation = operations.remove(&event.id);
    }
    events.extend(operations.into_iter().map(|(id, operation)| {
        let row = WriteOperation::ALL.iter().find(|row| row.name() == operation.op);
        let name = row.map_or("loan event", |row| row.spec().posting_name);
        let value_date = operation.effective_on.0.to_string();
        PostedLoanEvent { id, name, value_date, postings: Vec::new(), operation: Some(operation) }
    }));
    events.sort_by_key(|event| {
        let posted_at = event.postings.first().map(|posting| posting.timestamp.get());
        posted_at.or(event.operation.as_ref().map(|operation| operation.timestamp))
    });
    Ok(events)
}

/// Groups postings into events, in order.
pub fn group_postings_into_events(postings: Vec<Transfer>) -> Vec<PostedLoanEvent> {
    let mut events: Vec<PostedLoanEvent> = Vec::new();
    for posting in postings {
        let name = loan_statement_entry(&posting).unwrap_or_default();
        let day = loan_statement_date(&posting).map_or_else(String::new, |day| day.to_string());
        let is_same = |event: &PostedLoanEvent| {
            // With an account on another shard, each further leg's id derives from that of the leg before it.
            let is_next_leg =
                event.postings.last().is_some_and(|last| step_id(last.id, Step::LoanLeg) == posting.id);
            let follows_chain =
                event.postings.last().is_some_and(|last| !last.flags.contains(TransferFlags::LINKED));
            let is_first = is_first_posting_of_loan_event(&posting) && !is_next_leg
                || follows_chain && posting.code.get() == TAKINGS_REPAYMENT_CODE;
            !is_first && event.name == name && event.value_date == day
        };
        match events.last_mut().filter(|event| is_same(event)) {
            Some(event) => event.postings.push(posting),
            None => events.push(PostedLoanEvent {
                id: posting.id.get(),
                name,
                value_date: day,
                postings: vec![posting],
                operation: None,
            }),
        }
    }
    events
}

impl PostedLoanEvent {
    /// Returns whether a user requested the event, and it is not itself a reversal.
    pub fn is_reversible(&self) -> bool {
        let is_event = |first| self.operation.is_some() || is_first_posting_of_loan_event(first);
        self.postings.first().is_some_and(is_event) && self.name != "reversed"
    }

    /// Returns the change in the bank's outstanding principal.
    pub fn principal_change(&self) -> i128 {
        let is_principal = |account| i128::from(fen_ledger::control_role(account) == Some("principal"));
        let change = |posting: &Transfer| {
            let sign = is_principal(posting.debit_account_id) - is_principal(posting.credit_account_id);
            sign * i128::try_from(posting.amount.get()).unwrap_or(i128::MAX)
        };
        self.postings.iter().map(change).sum()
    }

    /// Returns the amount that moved between a customer and the bank, in either direction.
    pub fn paid_amount(&self) -> u128 {
        let is_control = |account| fen_ledger::control_role(account).is_some();
        let is_paid = |posting: &&Transfer| {
            is_control(posting.debit_account_id) != is_control(posting.credit_account_id)
        };
        self.postings.iter().filter(is_paid).map(|posting| posting.amount.get()).sum()
    }
}

/// Returns the outstanding principal at the end of each day. Co-lenders' shares are not in the loan's own
/// postings, so for such loans the series starts today.
pub fn daily_outstanding_principal(loan: &LoanResponse, events: &[PostedLoanEvent]) -> Vec<(String, i128)> {
    let mut days: BTreeMap<String, i128> = BTreeMap::new();
    for event in events.iter().filter(|event| !event.postings.is_empty()) {
        *days.entry(event.value_date.clone()).or_default() += event.principal_change();
    }
    let mut sum = 0;
    let past = days.into_iter().map(|(day, change)| {
        sum += change;
        (day, sum)
    });
    let mut points: Vec<(String, i128)> = past.collect();
    let today = loan.balances.principal.0;
    let is_co_funded = events
        .iter()
        .filter(|event| event.name.ends_with("disbursed"))
        .flat_map(|event| &event.postings)
        .any(|posting| {
            fen_ledger::control_role(posting.credit_account_id).is_none()
                && fen_ledger::control_role(posting.debit_account_id) != Some("principal")
        });
    if is_co_funded || points.last().is_none_or(|(_, last)| *last != today) {
        points.clear();
    }
    if points.last().is_none_or(|(day, _)| *day < loan.as_of) {
        points.push((loan.as_of.clone(), today));
    }
    // Assume that overdue principal is paid with the next instalment.
    let late = loan.instalments.iter().filter(|row| row.due_on < loan.as_of);
    let mut remaining = today - late.map(|row| row.outstanding.principal.0).sum::<i128>();
    for row in loan.instalments.iter().filter(|row| row.due_on >= loan.as_of) {
        remaining -= row.outstanding.principal.0;
        match points.last_mut().filter(|(day, _)| *day == row.due_on) {
            Some((_, value)) => *value = remaining,
            None => points.push((row.due_on.clone(), remaining)),
        }
    }
    points
}
