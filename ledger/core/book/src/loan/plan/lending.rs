//! Planning of credit lines and draws: whether a loan is created or increased, on which terms, and the amount
//! disbursed.

use super::{CompactLoanDestination, LoanPlan, LoanPlanner, LoanRegisterUpdate, Status};
use crate::LoanNumber;
use crate::loan::lending_limits::{DrawLimitInputs, check_amount_in_product_range};
use crate::loan::loans::Loans;
use crate::loan::order::{LoanOperation, Opening};
use crate::quantity::AccountSlot;
use fen_loans::compact::{CompactLoan, CompactLoanState};
use fen_loans::control::Position;
use fen_loans::event::{Event, EventKind};
use fen_loans::event_behaviours::EventBehaviourVersions;
use fen_loans::money::Money;
use fen_loans::product::{LineKind, Product, SpecifiedTerms};
use fen_loans::record::Loan;
use fen_loans::unbilled::UnbilledAccrual;
use fen_terms::Day;

impl LoanPlanner<'_> {
    pub(super) fn plan_credit_line(
        &self,
        operation: &LoanOperation,
        opening: &Opening,
        line: Money,
        today: Day,
    ) -> Result<LoanPlan, Status> {
        let product = self.product_open_for_lending(opening.product_id)?;
        if self.loans.register.slot_of(operation.loan_id).is_some() {
            return Err(Status::LoanExists);
        }
        self.check_account(opening.account_id, product)?;
        check_amount_in_product_range(product, line)?;
        let mut loan = self.new_loan(operation, opening, product)?;
        loan.line = Some(line);
        self.check_credit_line_terms(operation, &loan, product, line)?;
        let evaluation = Loans::evaluate_with_product(&loan, product, &[], today, self.loans.behaviour)?;
        Ok(LoanPlan::for_expanded_loan(loan, evaluation, None, None, today))
    }

    /// Checks that a credit line's terms would be valid if it were fully drawn on its opening date.
    pub(super) fn check_credit_line_terms(
        &self,
        operation: &LoanOperation,
        loan: &Loan,
        product: &Product,
        line: Money,
    ) -> Result<(), Status> {
        let full_draw = self.build_event(operation, loan.opened_on, EventKind::Disburse { amount: line });
        Loans::evaluate_with_product(loan, product, &[full_draw], loan.opened_on, self.loans.behaviour)
            .map(|_| ())
    }

    pub(super) fn plan_draw(
        &self,
        operation: &LoanOperation,
        opening: &Opening,
        amount: Money,
        draw_date: Day,
        today: Day,
    ) -> Result<LoanPlan, Status> {
        let product = self.product_open_for_lending(opening.product_id)?;
        let existing = self.loans.loan(operation.loan_id, self.accounts);
        let is_new = existing.is_none();
        let mut loan = if let Some(loan) = existing {
            self.check_further_draw(&loan, opening)?;
            loan
        } else {
            let account = self.check_account(opening.account_id, product)?;
            if let Some(plan) =
                self.plan_new_compact_loan(opening, account, product, amount, (draw_date, today))?
            {
                return Ok(plan);
            }
            self.new_loan(operation, opening, product)?
        };
        let account = self.check_account(loan.account_id, product)?;
        let product = if loan.events.is_empty() { product } else { self.loans.product_of(&loan) };
        let exposure_before = if is_new { Money::ZERO } else { self.exposure_of(operation.loan_id) };
        loan.push_event(
            self.build_event(operation, draw_date, EventKind::Disburse { amount }),
            self.loans.behaviour,
        );
        loan.contract.subsidy_room = self.loans.claimable_subsidy(&loan, product, draw_date)?;
        let evaluation = self.loans.evaluate_within_subsidy_cap(&mut loan, product, today, None)?;
        let draws = past_disbursement_amounts(&loan);
        let drawn = draws.iter().copied().sum();
        let used = match self.loans.product(loan.product_id).map(|product| product.line) {
            Some(LineKind::ClosedEnd) => drawn,
            Some(LineKind::Revolving) | None => evaluation.exposure,
        };
        let draw = DrawLimitInputs {
            draw_date,
            amount: if loan.line.is_some() { amount } else { drawn },
            account_id: loan.account_id,
            facts: loan.facts,
            exposure_increase: evaluation.exposure - exposure_before,
            exceeds_credit_line: loan.line.is_some_and(|line| used > line),
            draw_count: draws.len(),
        };
        self.check_disbursement_limits(loan.product_id, &draw)?;
        let external = Some((account, -net_disbursement(&loan, amount)));
        Ok(LoanPlan::for_expanded_loan(loan, evaluation, external, None, today))
    }

    pub(super) fn new_loan(
        &self,
        operation: &LoanOperation,
        opening: &Opening,
        product: &Product,
    ) -> Result<Loan, Status> {
        let opened_on = operation.effective_on.day().ok_or(Status::DateOutOfRange)?;
        let terms = self.loans.terms_of_new_loan(opening, opened_on);
        Ok(Loan {
            id: operation.loan_id,
            product_id: product.number(),
            product_version: self.loans.product_version(product.number()).unwrap_or(0),
            account_id: opening.account_id,
            provision_rates: product.classes.provision,
            contract: product.contract_for_behaviour(&terms, self.loans.behaviour)?,
            facts: opening.facts,
            line: None,
            is_cancelled: false,
            opened_on,
            events: Vec::new(),
            posted_position: Position::default(),
            unbilled_interest: UnbilledAccrual::default(),
            oldest_unpaid_due_date: None,
            subsidy_cap_used: Money::ZERO,
            behaviour: self.loans.behaviour,
            event_behaviours: EventBehaviourVersions::default(),
        })
    }

    /// Returns the principal of a loan that counts towards limits.
    pub(super) fn exposure_of(&self, loan_id: LoanNumber) -> Money {
        let slot = self.loans.register.slot_of(loan_id);
        slot.map_or(Money::ZERO, |slot| self.loans.register.record(slot).principal_towards_limits())
    }

    /// Plans a new loan in compact state, on terms that are already stored as an agreement.
    pub(super) fn plan_new_compact_loan(
        &self,
        opening: &Opening,
        account: AccountSlot,
        product: &Product,
        amount: Money,
        (draw_date, today): (Day, Day),
    ) -> Result<Option<LoanPlan>, Status> {
        let register = &self.loans.register;
        let version = self.loans.product_version(product.number()).unwrap_or(0);
        let terms = self.loans.terms_of_new_loan(opening, draw_date);
        let agreement_index =
            register.agreements.find_number(product.number(), version, &terms, self.loans.behaviour);
        let Some(agreement_index) = agreement_index else { return Ok(None) };
        let Some(compact_terms) = &register.agreements.get(agreement_index).compact_terms else {
            return Ok(None);
        };
        let target = CompactLoanDestination::New { agreement: agreement_index, account };
        if !compact_terms.can_calculate_schedule(amount, draw_date) {
            return Ok(None);
        }
        let mut run = CompactLoan::load(CompactLoanState::new(amount, draw_date), compact_terms);
        run.advance_to(today);
        let draw = DrawLimitInputs {
            draw_date,
            amount,
            account_id: opening.account_id,
            facts: opening.facts,
            exposure_increase: amount,
            exceeds_credit_line: false,
            draw_count: 1,
        };
        self.check_disbursement_limits(product.number(), &draw)?;
        let unbilled = (UnbilledAccrual::default(), run.unbilled_accrual());
        let register_update = LoanRegisterUpdate::CompactState {
            target,
            compact: run.state,
            next_processing_day: run.next_change_date(),
            unbilled,
        };
        let external_account_change = Some((account, -amount));
        Ok(Some(LoanPlan {
            product_id: product.number(),
            control_account_change: run.control_account_position(),
            unbilled_interest_increase: Money::ZERO,
            sale_gain: Money::ZERO,
            merchant_fee: None,
            external_account_change,
            remote_payee: None,
            today,
            register_update,
        }))
    }

    /// Checks that a further draw does not change the loan's original parameters. It may repeat them.
    pub(super) fn check_further_draw(&self, loan: &Loan, opening: &Opening) -> Result<(), Status> {
        if loan.product_id != opening.product_id {
            return Err(Status::LoanHasDifferentProduct);
        }
        if !opening.account_id.is_zero() && loan.account_id != opening.account_id {
            return Err(Status::LoanHasDifferentAccount);
        }
        if loan.is_cancelled {
            return Err(Status::LoanClosed);
        }
        let state = self.loans.lifecycle(loan);
        if state.written_off_on.is_some() {
            return Err(Status::LoanWrittenOff);
        }
        if state.charged_off.is_some() {
            return Err(Status::LoanAlreadyChargedOff);
        }
        if state.sold.is_some() {
            return Err(Status::LoanSold);
        }
        // Tranches need a credit line, or a product that states their number.
        let product = self.loans.product_of(loan);
        let is_paid_out_once =
            product.line == LineKind::ClosedEnd && product.draws_max.is_none() && loan.line.is_none();
        if is_paid_out_once && !state.draws.is_empty() && self.loans.behaviour.pays_out_closed_end_loan_once()
        {
            return Err(Status::ExceedsDraws);
        }
        let days_past_due = state.days_past_due_for_non_accrual(self.loans.today());
        if self.loans.behaviour.rejects_draws_in_non_accrual()
            && self.loans.product_of(loan).classes.is_non_accrual(days_past_due)
        {
            return Err(Status::LoanInNonAccrual);
        }
        let specifies_terms = opening.terms != SpecifiedTerms::default();
        if specifies_terms {
            let (product, behaviour) = (self.loans.product_of(loan), loan.contract.behaviour);
            // The reference on the loan's first day need not be that of its product version.
            let floats = product.pricing.floating_rate.is_some() && behaviour.dates_product_rates();
            let rate = opening.terms.rate.or(floats.then_some(loan.contract.terms.rate));
            let mut specified = product
                .contract_for_behaviour(&SpecifiedTerms { rate, ..opening.terms.clone() }, behaviour)?;
            specified.subsidy_room = loan.contract.subsidy_room;
            if specified != loan.contract {
                return Err(Status::TermFixedByProduct);
            }
        }
        Ok(())
    }
}

/// Returns the net amount of a draw that the borrower receives.
pub(super) fn net_disbursement(loan: &Loan, drawn: Money) -> Money {
    drawn - loan.contract.withheld_from_draw(drawn).total()
}

/// Returns the amounts of a loan's draws, in order of arrival.
fn past_disbursement_amounts(loan: &Loan) -> Vec<Money> {
    let amount = |event: &Event| {
        if let EventKind::Disburse { amount } | EventKind::Migrate { amount, .. } = event.kind {
            Some(amount)
        } else {
            None
        }
    };
    loan.events.iter().filter_map(amount).collect()
}
