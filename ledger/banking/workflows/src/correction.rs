//! Corrects an error of the bank on many loans, with ordinary loan events that carry the date of the error.
//!
//! The ledger recalculates each loan from its events and books the difference today. This module only chooses the events,
//! by previewing them: first those that remove the error, then those that compensate the borrower.
//!
//! **Invariants.** A loan's events are sent in one command, with ids that derive from the correction's number. Repeating
//! a correction therefore completes it and posts nothing twice, and no progress is stored. A loan that would reject the
//! removal of the error gets no event.
//!
//! **Limit.** The ids of the selected loans and one result for each are held in memory.

use crate::formatting::{format_id, parse_amount};
use crate::loan::{ComponentAmounts, LoanResponse};
use crate::loan_history::{PostedLoanEvent, group_postings_into_events};
use fen_book::home::{home, id_at_home};
use fen_book::loan::bank_days::explicit_value_date;
use fen_book::loan::codes::EVENT_CODE;
use fen_book::loan::command::{LoanCommand, LoanReply};
use fen_book::loan::event::ChargeKind;
use fen_book::loan::order::{LoanAction, LoanOperation, Reschedule, correction_id};
use fen_book::loan::status::LoanStatus;
use fen_book::operations::WriteOperation;
use fen_book::{AccountId, Amount, BusinessDate, Code, LoanNumber, ProductNumber, Reply, TransferId};
use fen_connection::{Connection, ConnectionError, ErrorCause, ErrorCode, report_query};
use fen_ledger::search::{Bounds, SEARCH_LIMIT_MAX};
use fen_ledger::statement::LINES_MAX;
use fen_ledger::{Body, Direction, Period, TransferSearch, control_role, loan_posting};
use fen_terms::{Day, Rate, RateBasis};
use std::collections::HashMap;
use std::num::NonZeroU64;
use std::panic::resume_unwind;
use std::thread;
use uuid::Uuid;

/// The number of loans in one command, which must fit into a proposal.
const LOANS_PER_COMMAND: usize = 64;

/// The number of loans in one preview, which starts with a clone of the book.
const LOANS_PER_PREVIEW: usize = 4 * LOANS_PER_COMMAND;

/// The number of previews that run at the same time.
const CONCURRENT_PREVIEWS: usize = 4;

/// An error, and the loans that have it.
#[derive(Clone, Debug)]
pub struct Correction {
    /// The loans. A [`Mistake::Payment`] names its own.
    pub loans: Selection,
    /// What was wrong.
    pub mistake: Mistake,
}

/// The open and settled loans that meet all of these conditions.
#[derive(Clone, Default, Debug)]
pub struct Selection {
    /// A list of loans, or none for the whole book.
    pub loans: Vec<LoanNumber>,
    /// The loans' product.
    pub product: Option<ProductNumber>,
    /// The branch to which they are assigned.
    pub branch: Option<String>,
    /// The earliest date of the first draw.
    pub disbursed_from: Option<Day>,
    /// The latest date of the first draw.
    pub disbursed_to: Option<Day>,
}

/// What was wrong.
#[derive(Clone, Debug)]
pub enum Mistake {
    /// The loans should have had another rate.
    Rate {
        /// The right rate.
        rate: Rate,
        /// Its first day. A later loan gets it from its first draw.
        from: Day,
    },
    /// The loans were charged a fee that they did not owe.
    Fee {
        /// The excess, in major units of each loan's currency.
        amount: String,
        /// The date of the charge.
        on: Day,
    },
    /// A repayment has the wrong loan or value date.
    Payment {
        /// The repayment's id.
        event: u128,
        /// The right loan, if it differs.
        loan: Option<LoanNumber>,
        /// The right value date, if it differs.
        on: Option<Day>,
    },
    /// The correction of a rate or a waived fee with this number was itself wrong.
    Correction(NonZeroU64),
}

/// The effect of a correction on a loan. Amounts are in minor units, and a negative difference favours the borrower.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CorrectedLoan {
    /// The loan.
    pub loan: LoanNumber,
    /// The borrower's account.
    pub account: AccountId,
    /// The loan's currency.
    pub ledger: u32,
    /// The difference in interest over the whole term. It is zero if the correction was posted earlier.
    pub interest: i128,
    /// The difference in fees and penalties, likewise.
    pub charges: i128,
    /// The amount that is returned to the borrower's account.
    pub refund: i128,
    /// Whether the correction is posted.
    pub outcome: Outcome,
}

/// The state of a loan's correction.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Outcome {
    /// It can be posted.
    Ready,
    /// It was posted by this call.
    Posted,
    /// An earlier call has posted it.
    AlreadyPosted,
    /// It awaits approval, as this message explains.
    Proposed(String),
    /// It is rejected with this status.
    Rejected(&'static str),
}

/// Returns what a correction would do to each loan that it affects, and changes nothing.
///
/// # Errors
/// Returns an error if a listed loan or the payment does not exist, or a request fails.
pub fn preview(
    books: &dyn Connection,
    correction: &Correction,
) -> Result<Vec<CorrectedLoan>, ConnectionError> {
    // No posted correction has this number.
    run(books, correction, 0)
}

/// Posts a correction under a number, which is its idempotency key.
///
/// # Errors
/// Same as [`preview`]. Some loans may be corrected by then, and repeating the call corrects the others.
pub fn post(
    books: &dyn Connection,
    correction: &Correction,
    number: NonZeroU64,
) -> Result<Vec<CorrectedLoan>, ConnectionError> {
    run(books, correction, number.get())
}

fn run(
    books: &dyn Connection,
    correction: &Correction,
    number: u64,
) -> Result<Vec<CorrectedLoan>, ConnectionError> {
    if let Mistake::Payment { event, loan, on } = correction.mistake {
        let mut drafts = draft_moved_payment(books, event, loan, on, number)?;
        revise(books, &mut drafts)?;
        // The payment leaves one loan only if the other takes it.
        let rejection = drafts.iter().find_map(Draft::rejection);
        for draft in &mut drafts {
            draft.obstacle = rejection;
        }
        return finish(books, &mut drafts, number);
    }
    let first_draws = find_first_draws(books, &correction.loans.loans)?;
    let (mut results, mut drafted) = (Vec::new(), Vec::<Draft>::new());
    // Each round posts the drafts of the previous one. Between rounds, no clone of the book exists.
    for round in first_draws.chunks(CONCURRENT_PREVIEWS * LOANS_PER_PREVIEW).chain([&[][..]]) {
        thread::scope(|scope| {
            let spawn = |batch| scope.spawn(move || draft_loans(books, correction, batch, number));
            let threads: Vec<_> = round.chunks(LOANS_PER_PREVIEW).map(spawn).collect();
            for command in drafted.chunks_mut(LOANS_PER_COMMAND) {
                results.extend(finish(books, command, number)?);
            }
            drafted.clear();
            for thread in threads {
                drafted.extend(thread.join().unwrap_or_else(|panic| resume_unwind(panic))?);
            }
            Ok::<(), ConnectionError>(())
        })?;
    }
    results.sort_by_key(|result| result.loan);
    Ok(results)
}

/// Returns the revised drafts of those loans that the correction affects. Each loan comes with the date of its first draw.
fn draft_loans(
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

/// Returns the date of the first draw or the migration of the listed loans, or else of all loans. The postings have it
/// even for loans that are settled and retired. The loans are in order of creation, so neighbours share their pages in memory.
fn find_first_draws(
    books: &dyn Connection,
    listed: &[LoanNumber],
) -> Result<Vec<(LoanNumber, Day)>, ConnectionError> {
    let mut found = Vec::new();
    for loan in listed {
        let first = books.loan_postings(*loan, Direction::OldestFirst, 1)?;
        let first =
            first.first().and_then(|posting| Some((explicit_value_date(posting)?, posting.timestamp)));
        found.push((*loan, first.ok_or_else(|| missing_loan(*loan))?));
    }
    let is_opening = |(operation, _): &(&WriteOperation, u16)| {
        listed.is_empty() && [WriteOperation::Disburse, WriteOperation::MigrateLoan].contains(operation)
    };
    for (_, code) in WriteOperation::ALL.iter().zip(EVENT_CODE + 1..).filter(is_opening) {
        let search = TransferSearch {
            code: Bounds::only(Code::new(code)),
            limit: SEARCH_LIMIT_MAX,
            ..TransferSearch::default()
        };
        let mut cursor = None;
        loop {
            let (page, next) = books.find_transfers(search.clone(), Period::All, cursor)?;
            if let Some(fault) = page.faults.first() {
                return Err(ConnectionError::Unreachable(fault.to_string()));
            }
            let mut draws: Vec<_> =
                page.transfers.iter().filter(|posting| posting.is_loan_posting()).collect();
            draws.dedup_by_key(|posting| (posting.user_data_128, explicit_value_date(posting)));
            found.extend(draws.into_iter().filter_map(|posting| {
                Some((LoanNumber(posting.user_data_128), (explicit_value_date(posting)?, posting.timestamp)))
            }));
            cursor = next;
            if cursor.is_none() {
                break;
            }
        }
    }
    found.sort_unstable();
    found.dedup_by_key(|(loan, _)| *loan);
    found.sort_by_key(|(_, (_, timestamp))| *timestamp);
    Ok(found.into_iter().map(|(loan, (day, _))| (loan, day)).collect())
}

fn missing_loan(loan: LoanNumber) -> ConnectionError {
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
fn draft_moved_payment(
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
struct Draft {
    number: u64,
    loan: LoanNumber,
    account: AccountId,
    product: ProductNumber,
    ledger: u32,
    branch: String,
    before: LoanResponse,
    /// The loan in the last preview.
    after: Option<LoanResponse>,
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
            interest = self.difference(|cost| cost.interest.0);
            charges = self.difference(|cost| cost.fees.0 + cost.penalties.0);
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
    let is_too_much = |error: &ConnectionError| {
        matches!(error.cause(), Some(ErrorCause::SpansShards | ErrorCause::LimitExceeded { .. }))
    };
    let preview = match books.preview(Body::Loans(LoanCommand::Orders(operations(drafts)).encode())) {
        Err(error) if drafts.len() > 1 && is_too_much(&error) => {
            // A shard serves ranges of slots.
            drafts.sort_by_key(|draft| home(draft.account).slot());
            let half = drafts.len().div_ceil(2);
            return drafts.chunks_mut(half).try_for_each(|part| preview_drafts(books, part));
        }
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

/// Posts the drafts that are ready, unless the number is zero, and returns the results of all.
fn finish(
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
