//! The lifecycle steps that are specific to bullet loans.

use super::merge_spans;
use super::{BulletInterestMethod, is_bullet_since_v5, supports_daily_accrual};
use crate::loan::lifecycle::LoanLifecycle;
use fen_terms::{Amortisation, Grace, InterestMethod, Span};

impl LoanLifecycle<'_> {
    /// Returns whether an instalment's interest is fixed at the outset and accrues evenly.
    pub(in crate::loan) fn is_interest_fixed(&self) -> bool {
        self.terms.interest == InterestMethod::Flat
            || (self.terms.amortisation == Amortisation::Bullet
                && self.bullet_interest_method == BulletInterestMethod::Fixed)
    }

    /// Switches a bullet loan to daily accrual. Has no effect on other loans.
    pub(in crate::loan) fn switch_bullet_to_daily(&mut self) {
        if supports_daily_accrual(self.contract) {
            self.bullet_interest_method = BulletInterestMethod::Daily;
        }
    }

    /// Returns the grace counted in instalments. A bullet loan's grace counts periods within its single
    /// instalment and is already part of the plan.
    pub(in crate::loan) fn grace_in_instalments(&self) -> Grace {
        if is_bullet_since_v5(self.contract) { Grace::default() } else { self.terms.grace }
    }

    /// Returns one span per instalment. A bullet loan's last span covers all remaining periods.
    pub(in crate::loan) fn instalment_interest_spans(
        &self,
        mut spans: Vec<Span>,
        instalments: usize,
    ) -> Vec<Span> {
        if supports_daily_accrual(self.contract) && instalments < spans.len() {
            let merged = spans.drain(instalments.saturating_sub(1)..).reduce(merge_spans);
            spans.extend(merged);
        }
        spans
    }
}
