//! Validation of loan terms.

use crate::money::Money;
use crate::periods::{Span, spans};
use crate::rate::RateBasis;
use crate::terms::{DRAWS_MAX, FEES_MAX, Grace, Terms, TermsStatus};

impl Terms {
    /// Validates the terms and returns the loan's periods.
    ///
    /// # Errors
    /// Returns the status of the first rule that the terms violate.
    pub fn check(&self) -> Result<Vec<Span>, TermsStatus> {
        if self.principal.is_zero() {
            return Err(TermsStatus::PrincipalMustNotBeZero);
        }
        if self.principal > Money::PRINCIPAL_MAX {
            return Err(TermsStatus::PrincipalTooLarge);
        }
        if self.rate.basis == RateBasis::Daily && self.rate.percent.exceeds_hundred() {
            return Err(TermsStatus::RateTooLarge);
        }
        let spans = spans(self)?;
        self.check_rounding()?;
        if self.down_payment.is_some_and(|percent| percent.is_hundred() || percent.exceeds_hundred()) {
            return Err(TermsStatus::DownPaymentTooLarge);
        }
        let periods = spans.len();
        let Grace { principal, interest, interest_free } = self.grace;
        if usize::from(principal.max(interest)) >= periods || usize::from(interest_free) > periods {
            return Err(TermsStatus::GraceTooLong);
        }
        self.check_draws(&spans)?;
        self.check_fees()?;
        Ok(spans)
    }

    /// Validates the rounding units.
    pub(crate) fn check_rounding(&self) -> Result<(), TermsStatus> {
        if self.rounding.to.is_zero() {
            return Err(TermsStatus::RoundingUnitMustNotBeZero);
        }
        if self.rounding.to > Money::PRINCIPAL_MAX {
            return Err(TermsStatus::RoundingUnitTooLarge);
        }
        match self.rounding.instalment_to {
            Some(unit) if unit.is_zero() => Err(TermsStatus::InstalmentUnitMustNotBeZero),
            Some(unit) if unit > Money::PRINCIPAL_MAX => Err(TermsStatus::InstalmentUnitTooLarge),
            Some(_) | None => Ok(()),
        }
    }

    fn check_draws(&self, spans: &[Span]) -> Result<(), TermsStatus> {
        if self.disbursements.is_empty() {
            return Ok(());
        }
        if self.disbursements.len() > DRAWS_MAX {
            return Err(TermsStatus::TooManyDraws);
        }
        if self.disbursements.iter().any(|draw| draw.amount.is_zero()) {
            return Err(TermsStatus::DrawMustNotBeZero);
        }
        if self.disbursements.iter().any(|draw| draw.on < self.disbursed_on) {
            return Err(TermsStatus::DrawMustNotPrecedeDisbursement);
        }
        let last_due = spans.last().map(|span| span.due);
        if self.disbursements.iter().any(|draw| Some(draw.on) >= last_due) {
            return Err(TermsStatus::DrawMustPrecedeLastDue);
        }
        let drawn = self.disbursements.iter().try_fold(Money::ZERO, |sum, draw| sum.checked_add(draw.amount));
        if drawn != Some(self.principal) {
            return Err(TermsStatus::DrawsMustAddUp);
        }
        Ok(())
    }

    fn check_fees(&self) -> Result<(), TermsStatus> {
        if self.fees.len() > FEES_MAX {
            return Err(TermsStatus::TooManyFees);
        }
        if self.fees.iter().any(|fee| fee.on < self.disbursed_on) {
            return Err(TermsStatus::FeeMustNotPrecedeDisbursement);
        }
        let fees = self.fees.iter().try_fold(Money::ZERO, |sum, fee| sum.checked_add(fee.amount));
        if fees.is_none_or(|fees| fees > Money::PRINCIPAL_MAX) {
            return Err(TermsStatus::FeesTooLarge);
        }
        Ok(())
    }
}
