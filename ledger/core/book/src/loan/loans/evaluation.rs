//! Folds a loan's events into what the book stores and posts, within the borrower's subsidy cap.

use super::Loans;
use crate::ProductNumber;
use crate::behaviour::Behaviour;
use crate::home::customer_id_of;
use crate::quantity::AccountId;
use fen_loans::compact::{CompactLoanState, CompactLoanTerms};
use fen_loans::control::Position;
use fen_loans::event::Event;
use fen_loans::lifecycle::LoanLifecycle;
use fen_loans::money::Money;
use fen_loans::position::{compute_loan_position, next_position_change_date};
use fen_loans::product::Product;
use fen_loans::record::{Loan, UnpaidInstalments};
use fen_loans::status::LoanStatus;
use fen_loans::unbilled::UnbilledAccrual;
use fen_terms::Day;

pub(crate) const EVENTS_ARE_VALID: &str =
    "a loan's events were folded successfully before they were accepted";

/// The result of evaluating a loan as of a date.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct LoanEvaluation {
    pub(crate) position: Position,
    pub(crate) exposure: Money,
    pub(crate) next_processing_day: Option<Day>,
    /// The compact state, if the loan can still be represented by one.
    pub(crate) compact_state: Option<CompactLoanState>,
    /// The unbilled interest.
    pub(crate) unbilled_interest: UnbilledAccrual,
    /// The part of the borrower's subsidy cap that the loan uses.
    pub(crate) subsidy_cap_used: Money,
    /// The due date of the oldest unsettled row, if the loan is open.
    pub(crate) oldest_unpaid_due_date: Option<Day>,
    pub(crate) unpaid_instalments: UnpaidInstalments,
}

impl Loans {
    /// Computes a loan's state as of the business date.
    pub fn lifecycle<'a>(&self, loan: &'a Loan) -> LoanLifecycle<'a> {
        self.with_behaviours(loan, loan.replay_events(&loan.events, self.today()).expect(EVENTS_ARE_VALID))
    }

    /// Gives a loan's state the rules for its next event, and those by which it is posted.
    pub(crate) fn with_behaviours<'a>(&self, loan: &Loan, state: LoanLifecycle<'a>) -> LoanLifecycle<'a> {
        state.with_event_behaviour(self.behaviour).with_posting_behaviour(loan.behaviour)
    }

    /// Evaluates a loan as of a date with the given events, under the current behaviour version.
    pub(crate) fn evaluate_loan(
        &self,
        loan: &Loan,
        events: &[Event],
        as_of: Day,
    ) -> Result<LoanEvaluation, LoanStatus> {
        Self::evaluate_with_product(loan, self.product_of(loan), events, as_of, self.behaviour)
    }

    /// Evaluates a loan under the behaviour version with which its position was last posted.
    pub(crate) fn evaluate_as_posted(&self, loan: &Loan, as_of: Day) -> Result<LoanEvaluation, LoanStatus> {
        Self::evaluate_with_product(loan, self.product_of(loan), &loan.events, as_of, loan.behaviour)
    }

    /// Evaluates a loan under a given product. The loan need not be in the book yet.
    pub(crate) fn evaluate_with_product(
        loan: &Loan,
        product: &Product,
        events: &[Event],
        as_of: Day,
        behaviour: Behaviour,
    ) -> Result<LoanEvaluation, LoanStatus> {
        Ok(Self::evaluate_state(
            loan,
            product,
            &loan.replay_events(events, as_of)?.with_posting_behaviour(behaviour),
            as_of,
        ))
    }

    fn evaluate_state(
        loan: &Loan,
        product: &Product,
        state: &LoanLifecycle<'_>,
        as_of: Day,
    ) -> LoanEvaluation {
        let is_derecognised = state.charged_off.is_some() || state.sold.is_some();
        let compact_terms =
            if loan.line.is_none() { CompactLoanTerms::from_contract(&loan.contract, product) } else { None };
        LoanEvaluation {
            position: compute_loan_position(state, product, &loan.provision_rates, as_of),
            exposure: if is_derecognised { Money::ZERO } else { state.outstanding_principal() },
            next_processing_day: next_position_change_date(state, product, as_of),
            compact_state: compact_terms
                .and_then(|compact_terms| CompactLoanState::from_lifecycle(state, &compact_terms, as_of)),
            unbilled_interest: state.unbilled_accrual(product, as_of),
            subsidy_cap_used: state.subsidy_reserved(),
            oldest_unpaid_due_date: state.oldest_unpaid_due_date(),
            unpaid_instalments: UnpaidInstalments::of(state, as_of),
        }
    }

    /// Evaluates a loan after its last event. If its schedule reclaims subsidy that it had released to the
    /// borrower's other loans, the claim is limited to what those loans leave of the cap. For `earlier`, see [`Loan::replay_from`].
    pub(crate) fn evaluate_within_subsidy_cap(
        &self,
        loan: &mut Loan,
        product: &Product,
        as_of: Day,
        earlier: Option<LoanLifecycle<'_>>,
    ) -> Result<LoanEvaluation, LoanStatus> {
        let state = loan.replay_from(earlier, as_of)?.with_posting_behaviour(self.behaviour);
        let evaluation = Self::evaluate_state(loan, product, &state, as_of);
        let cap = loan.contract.subsidy.and_then(|subsidy| subsidy.borrower_max);
        let available = cap.map(|cap| self.subsidy_available(loan, cap));
        match available.filter(|available_max| evaluation.subsidy_cap_used > *available_max) {
            Some(available_max) if loan.contract.behaviour.reserves_only_scheduled_subsidy() => {
                loan.contract.subsidy_room = available_max;
                Self::evaluate_with_product(loan, product, &loan.events, as_of, self.behaviour)
            }
            Some(_) | None => Ok(evaluation),
        }
    }

    /// Returns the most that a loan can use of its borrower's subsidy cap: its current use plus the unused
    /// remainder.
    fn subsidy_available(&self, loan: &Loan, cap: Money) -> Money {
        let entry = self.products.get(&loan.product_id);
        let held =
            entry.and_then(|entry| entry.subsidy_used_by_borrower.get(&customer_id_of(loan.account_id)));
        loan.subsidy_cap_used + (cap - held.copied().unwrap_or_default()).clamp_to_non_negative()
    }

    /// Returns the subsidy that a loan may claim after its last event, a further draw or a reschedule. This
    /// is what the new plan requires, limited by the remainder of the borrower's cap, and never less than it
    /// could claim before.
    pub(crate) fn claimable_subsidy(
        &self,
        loan: &Loan,
        product: &Product,
        on: Day,
    ) -> Result<Money, LoanStatus> {
        let allowance = loan.contract.subsidy_room;
        let Some(cap) = product.subsidy.and_then(|subsidy| subsidy.borrower_max) else {
            return Ok(allowance);
        };
        let available = self.subsidy_available(loan, cap);
        let subsidy_within = |subsidy_room: Money, events: &[Event]| {
            let mut contract = loan.contract.clone();
            contract.subsidy_room = subsidy_room;
            let state =
                LoanLifecycle::replay_with_behaviour_versions(&contract, events, &loan.event_behaviours, on)?;
            Ok::<Money, LoanStatus>(state.rows.iter().map(|row| row.subsidised).sum())
        };
        let subsidy_after = |events: &[Event]| {
            let unbounded = subsidy_within(Money::from_minor(fen_loans::money::MONEY_MAX), events);
            if !self.behaviour.checks_events_within_subsidy_cap() {
                return unbounded;
            }
            // More subsidy can invalidate an earlier event, such as a waiver of the borrower's part of the interest.
            Ok(unbounded.or_else(|_| subsidy_within(available, events)).unwrap_or(allowance))
        };
        let mut planned = subsidy_after(&loan.events)?;
        if self.behaviour.allows_subsidy_of_backdated_plan() {
            let earlier = loan.events_through(on);
            if earlier.len() < loan.events.len() {
                planned = planned.max(subsidy_after(&earlier)?);
            }
        }
        Ok(planned.min(available).max(allowance))
    }

    /// Records a change in a loan's use of its borrower's subsidy cap.
    pub(crate) fn record_subsidy_usage(
        &mut self,
        product_id: ProductNumber,
        account_id: AccountId,
        delta: Money,
    ) {
        if delta.is_zero() {
            return;
        }
        let entry = self.products.get_mut(&product_id).expect("a loan's product is in the catalog");
        let held = entry.subsidy_used_by_borrower.entry(customer_id_of(account_id)).or_default();
        *held += delta;
        if held.is_zero() {
            entry.subsidy_used_by_borrower.remove(&customer_id_of(account_id));
        }
    }
}
