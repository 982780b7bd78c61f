//! Finds loans whose amounts are consistent with their events but wrong: the loan and the general ledger
//! disagree, a non-accrual loan has income that was not paid, or a rule that has since been corrected gave a
//! different result.
//!
//! A finding is not corruption. Acknowledged results never change, so the bank corrects them with new events.

use super::loans::Loans;
use crate::LoanNumber;
use crate::accounts::Accounts;
use crate::behaviour::Behaviour;
use crate::quantity::LedgerCode;
use core::fmt;
use fen_loans::control::{Position, Role};
use fen_loans::event_behaviours::EventBehaviourVersions;
use fen_loans::lifecycle::LoanLifecycle;
use fen_loans::money::{Money, Parts};
use fen_loans::position::compute_loan_position;
use fen_loans::product::Product;
use fen_loans::record::Loan;
use fen_loans::row::{RowKind, ScheduleRow};
use fen_loans::share::bank_share;
use fen_loans::status::LoanStatus;
use fen_loans::unbilled::{ProductUnbilledInterest, UnbilledAccrual};
use fen_terms::Day;

const INTEREST_INCOME_LABEL: &str = "interest income";
const NON_ACCRUAL_INCOME_LABEL: &str = "income during non-accrual";

/// An amount of a loan that differs from its correct value.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct LoanAmountDiscrepancy {
    /// The name of the amount.
    pub name: &'static str,
    /// The amount as posted.
    pub posted: Money,
    /// The correct amount.
    pub correct: Money,
}

/// A loan that needs review.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct LoanFinding {
    /// The id of the loan that needs review.
    pub loan_id: LoanNumber,
    /// The loan's currency.
    pub ledger: LedgerCode,
    /// The amounts that differ.
    pub differences: Vec<LoanAmountDiscrepancy>,
    /// The status with which the current rules would reject one of the loan's events, if any.
    pub rejection: Option<LoanStatus>,
}

impl fmt::Display for LoanFinding {
    /// Describes the loan and the difference in each amount.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let money = |amount: Money| fen_terms::shown::money(self.ledger.get(), amount.get());
        let describe = |difference: &LoanAmountDiscrepancy| {
            let LoanAmountDiscrepancy { name, posted, correct } = *difference;
            let [posted, correct, excess] = [posted, correct, posted - correct].map(money);
            format!("{name} is {posted}, should be {correct} (difference {excess})")
        };
        let rejection =
            self.rejection.map(|status| format!("one of its events would now be rejected: {status}"));
        let details: Vec<String> = self.differences.iter().map(describe).chain(rejection).collect();
        match u64::try_from(self.loan_id.get()) {
            Ok(id) => write!(f, "loan {id}")?,
            Err(_) => write!(f, "loan {}", uuid::Uuid::from_u128(self.loan_id.get()))?,
        }
        write!(f, " needs review: {}", details.join("; "))
    }
}

impl Loans {
    /// Reviews up to `count` loans, starting at `first` in creation order.
    pub fn find_loans_needing_review(&self, accounts: &Accounts, first: u32, count: u32) -> Vec<LoanFinding> {
        self.check_each(first, count, |slot| {
            let as_of = self.today().max(self.register.record(slot).position_date());
            self.find_loan_discrepancies(&self.loan_at(slot, accounts), as_of)
        })
    }

    fn find_loan_discrepancies(&self, loan: &Loan, as_of: Day) -> Option<LoanFinding> {
        let product = self.product_of(loan);
        // The audit reports a loan whose events cannot be folded.
        let mut state = loan.replay_events(&loan.events, as_of).ok()?.with_event_behaviour(self.behaviour);
        state.posting_behaviour = loan.behaviour;
        let mut differences = ledger_differences(&state, &loan.posted_position, product, as_of);
        let mut rejection = None;
        // Later versions correct only new events, so their loans need no review.
        if loan.contract.behaviour < Behaviour::V6 {
            let newest = EventBehaviourVersions::uniform(Behaviour::NEWEST);
            match LoanLifecycle::replay_with_behaviour_versions(&loan.contract, &loan.events, &newest, as_of)
            {
                Ok(mut corrected) => {
                    corrected.posting_behaviour = loan.behaviour;
                    let pairs = compared_amounts(&state, product, as_of).into_iter();
                    let pairs = pairs.zip(compared_amounts(&corrected, product, as_of));
                    let compare =
                        |((name, posted), (_, correct))| LoanAmountDiscrepancy { name, posted, correct };
                    let recalculated: Vec<_> =
                        pairs.map(compare).filter(differs_from_correct_amount).collect();
                    // If the recalculation reports the exact interest income, drop the non-accrual check's duplicate.
                    if recalculated.iter().any(|difference| difference.name == INTEREST_INCOME_LABEL) {
                        differences.retain(|difference| difference.name != NON_ACCRUAL_INCOME_LABEL);
                    }
                    differences.extend(recalculated);
                }
                Err(status) => rejection = Some(status),
            }
        }
        differences.retain(differs_from_correct_amount);
        let is_found = !differences.is_empty() || rejection.is_some();
        is_found.then_some(LoanFinding { loan_id: loan.id, ledger: product.ledger, differences, rejection })
    }
}

fn differs_from_correct_amount(amount: &LoanAmountDiscrepancy) -> bool {
    amount.posted != amount.correct
}

/// Compares the posted position of a loan on the balance sheet with what the borrower owes and has paid.
fn ledger_differences(
    state: &LoanLifecycle<'_>,
    posted: &Position,
    product: &Product,
    as_of: Day,
) -> Vec<LoanAmountDiscrepancy> {
    if state.sold.is_some() || state.charged_off.is_some() {
        return Vec::new();
    }
    let owed = state.ledger_amounts_owed_on(as_of);
    let difference = |name, posted, correct| LoanAmountDiscrepancy { name, posted, correct };
    let mut differences = vec![
        difference("principal", posted[Role::Principal], bank_share(owed.principal, &product.funders)),
        difference("penalties receivable", posted[Role::PenaltyReceivable], owed.penalties),
    ];
    if state.written_off_on.is_none() {
        // The general ledger books the current instalment's fee on its due date.
        let current = state.current_instalment_index(as_of).and_then(|index| state.rows.get(index));
        let fees = owed.fees - current.map_or(Money::ZERO, |row| row.fees_deferred(as_of).0);
        differences.push(difference("fees receivable", posted[Role::FeeReceivable], fees));
    }
    let interest = posted[Role::InterestReceivable];
    let billed = sum_outstanding(state, |row| row.due_on <= as_of).interest;
    let arrears = sum_outstanding(state, |row| row.due_on > as_of && row.kind == RowKind::Arrears).interest;
    // Each funder's share is rounded on running totals.
    let rounding = Money::new(i128::try_from(product.funders.len()).unwrap_or(0));
    // Rescheduled arrears are a receivable before they are due only if they are in suspense.
    let [lowest, highest] = [billed, billed + arrears].map(|amount| bank_share(amount, &product.funders));
    if interest < lowest - rounding || interest > highest + rounding {
        differences.push(difference("interest receivable", interest, interest.max(lowest).min(highest)));
    }
    // Principal that was charged back can bear interest again.
    if state.is_settled_early && state.rows.iter().all(|row| row.credited.is_zero()) {
        let unpaid = state.outstanding().interest;
        let allowed =
            state.early_settlements.last().map_or(Money::ZERO, |settlement| settlement.interest_unpaid);
        let correct = unpaid.min(allowed).clamp_to_non_negative();
        differences.push(difference("interest owed after settlement", unpaid, correct));
    }
    if let Some(income_max) = non_accrual_income_max(state, product, as_of) {
        let income = -(posted[Role::InterestIncome] + posted[Role::PenaltyIncome]);
        differences.push(difference(NON_ACCRUAL_INCOME_LABEL, income, income.min(income_max)));
    }
    differences
}

fn sum_outstanding(state: &LoanLifecycle<'_>, is_in_accrual_totals: impl Fn(&&ScheduleRow) -> bool) -> Parts {
    state.rows.iter().filter(is_in_accrual_totals).map(ScheduleRow::outstanding).sum()
}

/// Returns the highest income from interest and penalties that invariant L4 in `docs/loans.md` allows, if the
/// loan is in non-accrual or was written off in non-accrual. A restructured loan accrues income again, so its
/// income can be checked only by recalculating it.
fn non_accrual_income_max(state: &LoanLifecycle<'_>, product: &Product, as_of: Day) -> Option<Money> {
    let days_at_write_off = state.written_off_on.and_then(|on| {
        let oldest = state.rows.iter().find(|row| row.written_off.total().is_positive())?;
        u32::try_from(oldest.due_on.days_until(on)).ok()
    });
    let days = state.days_past_due(as_of).max(days_at_write_off.unwrap_or(0));
    let cleared: Parts = state.rows.iter().map(|row| row.paid + row.waived).sum();
    let subsidy: Money = state.rows.iter().map(|row| row.subsidised).sum();
    product.classes.is_non_accrual(days).then(|| cleared.interest + cleared.penalties + subsidy)
}

/// Returns the amounts that a corrected rule can change.
fn compared_amounts(state: &LoanLifecycle<'_>, product: &Product, as_of: Day) -> [(&'static str, Money); 9] {
    let position = compute_loan_position(state, product, &product.classes.provision, as_of);
    let mut accruals = ProductUnbilledInterest::default();
    accruals.replace_accrual(&UnbilledAccrual::default(), &state.unbilled_accrual(product, as_of));
    [
        ("settlement amount", state.payoff(as_of)),
        ("total still to pay", state.outstanding().total()),
        (INTEREST_INCOME_LABEL, accruals.accrued_as_of(as_of) - position[Role::InterestIncome]),
        ("penalty income", -position[Role::PenaltyIncome]),
        ("suspense", -position[Role::Suspense]),
        ("write-off expense", position[Role::WrittenOff]),
        ("provision", -position[Role::Provision]),
        ("subsidy billed", position[Role::SubsidyReceivable]),
        ("compensation billed", position[Role::CompensationReceivable]),
    ]
}
