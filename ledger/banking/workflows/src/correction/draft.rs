//! Chooses the events that correct a loan, by previewing them, and posts them.

use super::{CorrectedLoan, Correction, Mistake, Outcome, Selection};
use crate::formatting::{format_id, parse_amount};
use crate::loan::{ComponentAmounts, LoanResponse};
use crate::loan_history::{PostedLoanEvent, group_postings_into_events};
use fen_book::home::{home, id_at_home};
use fen_book::loan::bank_days::explicit_value_date;
use fen_book::loan::command::{LOAN_OPERATIONS_MAX, LoanCommand, LoanReply};
use fen_book::loan::event::ChargeKind;
use fen_book::loan::order::{LoanAction, LoanOperation, Reschedule, correction_id};
use fen_book::loan::status::LoanStatus;
use fen_book::{AccountId, Amount, BusinessDate, LoanNumber, ProductNumber, Reply, TransferId};
use fen_connection::{Connection, ConnectionError, ErrorCause, ErrorCode, report_query};
use fen_ledger::statement::LINES_MAX;
use fen_ledger::{Body, Direction, control_role, loan_posting};
use fen_terms::{Day, RateBasis};
use std::collections::HashMap;
use uuid::Uuid;

/// Returns the revised drafts of those loans that the correction affects. Each loan comes with the date of its first draw.
pub(super) fn draft_loans(
    books: &dyn Connection,
    correction: &Correction,
    loans: &[(LoanNumber, Day)],
    number: u64,
) -> Result<Vec<Draft>, ConnectionError> {
    let ids: Vec<_> = loans.iter().map(|(loan, _)| *loan).collect();
    let mut drafts = Vec::new();
    for (mut draft, (_, opened_on)) in read_loans(books, &ids, number)?.into_iter().zip(loans) {
        if correction.loans.includes(&draft, *opened_on) {
            draft.remove_error(books, &correction.mistake, *opened_on)?;
            drafts.push(draft);
        }
    }
    revise(books, &mut drafts)?;
    Ok(drafts)
}

impl Selection {
    fn includes(&self, draft: &Draft, opened_on: Day) -> bool {
        let loan = &draft.before;
        let disbursed_on = loan.migrated_draw_on.as_deref().and_then(Day::parse).unwrap_or(opened_on);
        loan.drawn.0 > 0
            && self.product.is_none_or(|product| product == draft.product)
            && self.branch.as_ref().is_none_or(|branch| *branch == draft.branch)
            && self.disbursed_from.is_none_or(|first| first <= disbursed_on)
            && self.disbursed_to.is_none_or(|last| disbursed_on <= last)
    }
}

pub(super) fn missing_loan(loan: LoanNumber) -> ConnectionError {
    ConnectionError::invalid_request(format!(
        "loan {} does not exist or was never drawn",
        format_id(loan.get())
    ))
}

/// Returns a draft without events for each loan.
fn read_loans(
    books: &dyn Connection,
    ids: &[LoanNumber],
    number: u64,
) -> Result<Vec<Draft>, ConnectionError> {
    let loans = books.run_report(report_query::Loans(ids.to_vec()))?;
    let cases = books.run_report(report_query::CollectionCases(ids.to_vec()))?;
    let drafts = ids.iter().zip(loans.into_iter().zip(cases)).map(|(loan, (before, case))| {
        let (before, case) = before.zip(case).ok_or_else(|| missing_loan(*loan))?;
        Ok(Draft {
            number,
            loan: *loan,
            account: AccountId::new(case.account_id.0),
            product: ProductNumber(case.product_id.0),
            ledger: case.ledger,
            branch: case.branch,
            after: None,
            before,
            interest_and_charges: (0, 0),
            events: Vec::new(),
            is_reversal: false,
            obstacle: None,
        })
    });
    drafts.collect()
}

fn recent_events(books: &dyn Connection, loan: LoanNumber) -> Result<Vec<PostedLoanEvent>, ConnectionError> {
    let mut postings = books.loan_postings(loan, Direction::NewestFirst, LINES_MAX)?;
    postings.reverse();
    Ok(group_postings_into_events(postings))
}

/// Drafts the reversal of a repayment, and the same payment from the same account with the right loan and date.
pub(super) fn draft_moved_payment(
    books: &dyn Connection,
    event: u128,
    loan: Option<LoanNumber>,
    on: Option<Day>,
    number: u64,
) -> Result<Vec<Draft>, ConnectionError> {
    let missing =
        || ConnectionError::invalid_request(format!("{} is not a repayment of a loan", format_id(event)));
    let first = books.transfer(TransferId::new(event))?.ok_or_else(missing)?;
    let kind =
        loan_posting(&first).filter(|kind| ["repaid", "prepaid"].contains(kind)).ok_or_else(missing)?;
    let wrong = LoanNumber(first.user_data_128);
    let paid = recent_events(books, wrong)?.into_iter().find(|paid| paid.id == event).ok_or_else(missing)?;
    let mut debited = paid.postings.iter().map(|posting| posting.debit_account_id);
    let account_id = debited.find(|account| control_role(*account).is_none()).ok_or_else(missing)?;
    let amount = Amount::new(paid.paid_amount());
    let payment = if kind == "repaid" {
        LoanAction::Repay { account_id, amount, in_advance: None }
    } else {
        LoanAction::Prepay { account_id, amount }
    };
    let ids: Vec<_> = [wrong].into_iter().chain(loan.filter(|right| *right != wrong)).collect();
    let mut drafts = read_loans(books, &ids, number)?;
    drafts[0].add(Step::RemoveError, None, LoanAction::Reverse { event_id: event });
    drafts[ids.len() - 1].add(Step::Repay, on.or_else(|| explicit_value_date(&first)), payment);
    revise(books, &mut drafts)?;
    // The payment leaves one loan only if the other takes it.
    let rejection = drafts.iter().find_map(Draft::rejection);
    for draft in &mut drafts {
        draft.obstacle = rejection;
    }
    Ok(drafts)
}

/// The purpose of an event within a loan's correction. It is part of the event's id.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Step {
    RemoveError = 0,
    Repay = 1,
    WaivePenalties = 2,
    WaiveFees = 3,
    Refund = 4,
    TakeBackRefund = 5,
}

struct DraftEvent {
    step: Step,
    operation: LoanOperation,
    /// The result of the last preview or posting, unless the draft has changed since.
    status: Option<LoanStatus>,
}

/// A loan, and the events that would correct it.
pub(super) struct Draft {
    number: u64,
    loan: LoanNumber,
    account: AccountId,
    product: ProductNumber,
    ledger: u32,
    branch: String,
    before: LoanResponse,
    /// The loan in the last preview.
    after: Option<LoanResponse>,
    /// The differences, once the draft is complete.
    interest_and_charges: (i128, i128),
    events: Vec<DraftEvent>,
    /// Whether the events take back an earlier correction, which calls for no compensation.
    is_reversal: bool,
    /// A reason for rejection other than the status of one of the events.
    obstacle: Option<&'static str>,
}

impl Draft {
    fn after(&self) -> &LoanResponse {
        self.after.as_ref().unwrap_or(&self.before)
    }

    fn event_id(&self, number: u64, step: Step) -> u128 {
        let name = format!("correction {number} {}", step as u8);
        let hash = Uuid::new_v5(&Uuid::from_u128(self.loan.get()), name.as_bytes());
        id_at_home(correction_id(hash.as_u128()), self.account)
    }

    /// Adds an event that is effective on a date, or else on the business date.
    fn add(&mut self, step: Step, on: Option<Day>, act: LoanAction) {
        let effective_on = on.map_or_default(BusinessDate::from);
        let operation =
            LoanOperation { id: self.event_id(self.number, step), loan_id: self.loan, effective_on, act };
        self.events.push(DraftEvent { step, operation, status: None });
    }

    fn remove_error(
        &mut self,
        books: &dyn Connection,
        mistake: &Mistake,
        opened_on: Day,
    ) -> Result<(), ConnectionError> {
        match mistake {
            Mistake::Rate { rate, from } => {
                let basis = if rate.basis == RateBasis::Daily { "day" } else { "year" };
                if self.before.rate_per.as_deref() == Some(basis) {
                    let change = Reschedule { rate: Some(rate.percent), ..Reschedule::default() };
                    self.add(Step::RemoveError, Some(opened_on.max(*from)), LoanAction::Reschedule(change));
                } else {
                    self.obstacle = Some("rate_has_another_basis");
                }
            }
            Mistake::Fee { amount, on } if opened_on <= *on => {
                let invalid = || ConnectionError::invalid_request(format!("fee: {amount} is not an amount"));
                let amount = Amount::new(parse_amount(amount, self.ledger).ok_or_else(invalid)?);
                self.remove_fee(&recent_events(books, self.loan)?, amount, *on);
            }
            Mistake::Correction(wrong) => {
                self.is_reversal = true;
                for (step, reversed) in
                    [(Step::TakeBackRefund, Step::Refund), (Step::RemoveError, Step::RemoveError)]
                {
                    self.add(
                        step,
                        None,
                        LoanAction::Reverse { event_id: self.event_id(wrong.get(), reversed) },
                    );
                }
            }
            Mistake::Fee { .. } | Mistake::Payment { .. } => {}
        }
        Ok(())
    }

    /// Reverses the charge of that amount and date. A part of a charge, or a fee that the product charged, is waived.
    fn remove_fee(&mut self, events: &[PostedLoanEvent], amount: Amount, on: Day) {
        let day = on.to_string();
        let is_charge = |event: &&PostedLoanEvent| {
            let mut legs = event.postings.iter().map(|leg| (control_role(leg.debit_account_id), leg.amount));
            event.name == "charged"
                && event.value_date == day
                && legs.any(|leg| leg == (Some("fee_receivable"), amount))
        };
        if let Some(charge) = events.iter().rfind(is_charge) {
            self.add(Step::RemoveError, None, LoanAction::Reverse { event_id: charge.id });
        } else if self.before.payoff.0 > 0 || events.iter().any(|event| event.value_date >= day) {
            let waiver = LoanAction::Waive { event_id: 0, forgive: Some((ChargeKind::Fee, amount)) };
            self.add(Step::RemoveError, Some(on), waiver);
        }
    }

    /// Omits the reversals of events that the loan never got, and starts a higher rate after the billed instalments.
    fn fit_to_history(&mut self) {
        self.events.retain(|event| !self.is_reversal || event.status != Some(LoanStatus::EventNotFound));
        let due_dates = self.before.instalments.iter().map(|row| &row.due_on);
        let last_due_on =
            due_dates.filter(|day| **day <= self.before.as_of).max().and_then(|day| Day::parse(day));
        // The second status is that of a repeated correction whose date was moved.
        if let [DraftEvent { operation, status, .. }] = &mut self.events[..]
            && matches!(operation.act, LoanAction::Reschedule(_))
            && matches!(
                status,
                Some(LoanStatus::RaisesBilledInstalments | LoanStatus::ExistsWithDifferentEffectiveOn)
            )
            && let Some(day) = last_due_on.filter(|day| Some(*day) > operation.effective_on.day())
        {
            (operation.effective_on, *status) = (BusinessDate::from(day), None);
        }
    }

    /// Returns whether the loan had ended before a wrong rate, never had it, or was settled for too little.
    fn is_unaffected(&self) -> bool {
        let (before, after) = (&self.before, self.after());
        let [DraftEvent { operation, status: Some(status), .. }] = &self.events[..] else { return false };
        if !matches!(operation.act, LoanAction::Reschedule(_)) {
            return false;
        }
        // A negotiated settlement has this status too, whatever its date.
        let is_repaid =
            before.instalments.iter().all(|row| row.waived.principal.0 + row.waived.interest.0 == 0);
        let given_up_on = before.given_up_on.as_deref().and_then(Day::parse);
        let is_same = (&before.instalments, &before.rate) == (&after.instalments, &after.rate);
        let charges_settled_loan = before.payoff.0 <= 0 && self.difference(|cost| cost.total().0) > 0;
        (*status == LoanStatus::LoanClosed && is_repaid)
            || (*status == LoanStatus::LoanWrittenOff && given_up_on <= operation.effective_on.day())
            || (*status == LoanStatus::Created && (is_same || charges_settled_loan))
    }

    /// Waives the penalties and late fees that the correction causes, and refunds what it leaves overpaid.
    fn compensate(&mut self) {
        if self.is_unaffected() {
            self.events.clear();
        }
        if self.is_reversal || !self.is_ready() {
            return;
        }
        let positive = |amount: i128| (amount > 0).then(|| Amount::new(amount.unsigned_abs()));
        let penalties = self.difference(|cost| cost.penalties.0).min(self.after().balances.penalties.0);
        let fees = self.difference(|cost| cost.fees.0).min(self.after().overdue.fees.0);
        for (step, kind, rise) in
            [(Step::WaivePenalties, ChargeKind::Penalty, penalties), (Step::WaiveFees, ChargeKind::Fee, fees)]
        {
            if let Some(amount) = positive(rise) {
                self.add(step, None, LoanAction::Waive { event_id: 0, forgive: Some((kind, amount)) });
            }
        }
        if let Some(amount) = positive(self.after().overpaid.0 - self.before.overpaid.0) {
            self.add(Step::Refund, None, LoanAction::Refund { account_id: AccountId::default(), amount });
        }
    }

    /// Leaves the money on the loan if the borrower's account cannot take it, for example because it is closed.
    fn omit_rejected_refund(&mut self) {
        self.events.retain(|event| event.step != Step::Refund || event.status == Some(LoanStatus::Created));
    }

    /// Returns the change in a part of what the borrower pays over the whole term.
    fn difference(&self, part: fn(&ComponentAmounts) -> i128) -> i128 {
        let cost = |loan: &LoanResponse| -> i128 {
            loan.instalments.iter().map(|row| part(&row.due) - part(&row.waived)).sum()
        };
        cost(self.after()) - cost(&self.before)
    }

    /// Drops the schedules, which take most of a draft's memory.
    fn keep_only_differences(&mut self) {
        self.interest_and_charges =
            (self.difference(|cost| cost.interest.0), self.difference(|cost| cost.fees.0 + cost.penalties.0));
        (self.before.instalments, self.after) = (Vec::new(), None);
    }

    fn rejection(&self) -> Option<&'static str> {
        let mut statuses = self.events.iter().filter_map(|event| event.status);
        let rejected = statuses.find(|status| ![LoanStatus::Created, LoanStatus::Exists].contains(status));
        self.obstacle.or(rejected.map(LoanStatus::name))
    }

    fn is_ready(&self) -> bool {
        self.rejection().is_none()
            && self.events.iter().any(|event| event.status == Some(LoanStatus::Created))
    }

    fn to_result(&self, books: &dyn Connection, outcome: Outcome) -> Result<CorrectedLoan, ConnectionError> {
        let (mut interest, mut charges, mut refund) = (0, 0, None);
        if outcome == Outcome::AlreadyPosted {
            let id = TransferId::new(self.event_id(self.number, Step::Refund));
            refund = books.transfer(id)?.map(|refund| refund.amount);
        } else if self.rejection().is_none() {
            (interest, charges) = self.interest_and_charges;
            let event = self.events.iter().find(|event| event.step == Step::Refund);
            refund = event.and_then(|event| event.operation.act.amount());
        }
        let refund = refund.map_or(0, |refund| refund.get().cast_signed());
        Ok(CorrectedLoan {
            loan: self.loan,
            account: self.account,
            ledger: self.ledger,
            interest,
            charges,
            refund,
            outcome,
        })
    }
}

/// Completes drafts from their previews, and removes those that have nothing to correct.
fn revise(books: &dyn Connection, drafts: &mut Vec<Draft>) -> Result<(), ConnectionError> {
    for revision in [Draft::fit_to_history, Draft::compensate, Draft::omit_rejected_refund] {
        let is_changed = |draft: &&mut Draft| draft.events.iter().any(|event| event.status.is_none());
        preview_drafts(books, &mut drafts.iter_mut().filter(is_changed).collect::<Vec<_>>())?;
        drafts.iter_mut().for_each(revision);
    }
    drafts.retain(|draft| !draft.events.is_empty() || draft.obstacle.is_some());
    drafts.iter_mut().for_each(Draft::keep_only_differences);
    Ok(())
}

fn operations(drafts: &[&mut Draft]) -> Vec<LoanOperation> {
    drafts.iter().flat_map(|draft| &draft.events).map(|event| event.operation.clone()).collect()
}

fn record_statuses(drafts: &mut [&mut Draft], statuses: impl Iterator<Item = LoanStatus>) {
    for (event, status) in drafts.iter_mut().flat_map(|draft| &mut draft.events).zip(statuses) {
        event.status = Some(status);
    }
}

fn preview_drafts(books: &dyn Connection, drafts: &mut [&mut Draft]) -> Result<(), ConnectionError> {
    if drafts.is_empty() {
        return Ok(());
    }
    let operations = operations(drafts);
    if operations.len() > LOAN_OPERATIONS_MAX {
        return preview_halves(books, drafts);
    }
    let is_too_much = |error: &ConnectionError| {
        matches!(error.cause(), Some(ErrorCause::SpansShards | ErrorCause::LimitExceeded { .. }))
    };
    let preview = match books.preview(Body::Loans(LoanCommand::Orders(operations).encode())) {
        Err(error) if drafts.len() > 1 && is_too_much(&error) => return preview_halves(books, drafts),
        preview => preview?,
    };
    let Reply::Loans(LoanReply::Orders(outcomes)) = preview.reply else {
        return Err(ConnectionError::Unreachable("the preview has no results of loan events".to_owned()));
    };
    record_statuses(drafts, outcomes.iter().map(|outcome| outcome.status));
    let mut loans: HashMap<_, _> = preview.loans.into_iter().map(|loan| (loan.id.clone(), loan)).collect();
    for draft in drafts {
        draft.after = loans.remove(&draft.before.id).or(draft.after.take());
    }
    Ok(())
}

fn preview_halves(books: &dyn Connection, drafts: &mut [&mut Draft]) -> Result<(), ConnectionError> {
    // A shard serves ranges of slots.
    drafts.sort_by_key(|draft| home(draft.account).slot());
    let half = drafts.len().div_ceil(2);
    drafts.chunks_mut(half).try_for_each(|part| preview_drafts(books, part))
}

/// Posts the drafts that are ready, unless the number is zero, and returns the results of all.
pub(super) fn finish(
    books: &dyn Connection,
    drafts: &mut [Draft],
    number: u64,
) -> Result<Vec<CorrectedLoan>, ConnectionError> {
    let mut ready: Vec<&mut Draft> = drafts.iter_mut().filter(|draft| draft.is_ready()).collect();
    let mut outcome = Outcome::Ready;
    if number > 0 && !ready.is_empty() {
        outcome = match books.apply_loan_events(&operations(&ready)) {
            Err(error) if matches!(error.code(), ErrorCode::AwaitingApproval { .. }) => {
                Outcome::Proposed(error.to_string())
            }
            results => {
                record_statuses(&mut ready, results?.iter().map(|result| result.status));
                Outcome::Posted
            }
        };
    }
    let outcome_of = |draft: &Draft| match draft.rejection() {
        Some(status) => Outcome::Rejected(status),
        None if draft.is_ready() => outcome.clone(),
        None => Outcome::AlreadyPosted,
    };
    drafts.iter().map(|draft| draft.to_result(books, outcome_of(draft))).collect()
}
