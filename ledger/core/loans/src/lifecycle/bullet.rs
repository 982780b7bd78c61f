//! Bullet loans: a single instalment that carries the interest of all periods.
//!
//! While a bullet loan runs as disbursed, its interest is a fixed amount that accrues evenly. Once the interest is no
//! longer the same for every day (after a further draw, a change of rate or due date, or when interest follows the
//! principal balance), each day accrues interest on that day's balance at that day's rate, as for any other loan.
//!
//! **Limits.** Interest stays fixed for flat-rate loans, for bullet loans with initial interest-free periods,
//! and for loans under earlier behaviour versions.

use crate::contract::{Contract, InterestOn};
use crate::lifecycle::LoanLifecycle;
use fen_terms::{Amortisation, Grace, InterestMethod, Period, Share, Span};

/// How a bullet loan's interest is calculated.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum BulletInterestMethod {
    /// The loan's interest is a fixed amount that accrues evenly.
    Fixed,
    /// The loan's interest accrues daily on the outstanding balance. The method never reverts to fixed.
    Daily,
}

impl BulletInterestMethod {
    /// Returns the initial method for a loan.
    pub(crate) fn initial(contract: &Contract) -> Self {
        let follows_balance = contract.interest_on == InterestOn::Balance && supports_daily_accrual(contract);
        if follows_balance { Self::Daily } else { Self::Fixed }
    }
}

fn is_bullet_since_v5(contract: &Contract) -> bool {
    contract.terms.amortisation == Amortisation::Bullet && contract.behaviour.accrues_bullet_loans_daily()
}

fn supports_daily_accrual(contract: &Contract) -> bool {
    is_bullet_since_v5(contract)
        && contract.terms.interest == InterestMethod::Declining
        && contract.terms.grace.interest_free == 0
}

/// Merges two consecutive periods into one that accrues the interest of both.
fn merge_spans(first: Span, second: Span) -> Span {
    let charged = first.charged.zip(second.charged).and_then(|(first, second)| {
        let every = first.every.checked_add(second.every)?;
        (first.unit == second.unit).then_some(Period { unit: first.unit, every })
    });
    let thirty_days = add_fractions(first.thirty_days, second.thirty_days);
    Span { from: first.from, due: second.due, charged, thirty_days }
}

/// Adds two fractions, in lowest terms. Denominators are month lengths in days, so their least common
/// multiple is small.
fn add_fractions(one: Share, other: Share) -> Share {
    let to_ratio = |share: Share| num_rational::Ratio::new(share.numerator, share.denominator);
    let sum = num_traits::CheckedAdd::checked_add(&to_ratio(one), &to_ratio(other));
    let sum = sum.expect("a loan's days are bounded");
    Share { numerator: *sum.numer(), denominator: *sum.denom() }
}

impl LoanLifecycle<'_> {
    /// Returns whether an instalment's interest is fixed at the outset and accrues evenly.
    pub(crate) fn is_interest_fixed(&self) -> bool {
        self.terms.interest == InterestMethod::Flat
            || (self.terms.amortisation == Amortisation::Bullet
                && self.bullet_interest_method == BulletInterestMethod::Fixed)
    }

    /// Switches a bullet loan to daily accrual. Has no effect on other loans.
    pub(crate) fn switch_bullet_to_daily(&mut self) {
        if supports_daily_accrual(self.contract) {
            self.bullet_interest_method = BulletInterestMethod::Daily;
        }
    }

    /// Returns the grace counted in instalments. A bullet loan's grace counts periods within its single
    /// instalment and is already part of the plan.
    pub(crate) fn grace_in_instalments(&self) -> Grace {
        if is_bullet_since_v5(self.contract) { Grace::default() } else { self.terms.grace }
    }

    /// Returns one span per instalment. A bullet loan's last span covers all remaining periods.
    pub(crate) fn instalment_interest_spans(&self, mut spans: Vec<Span>, instalments: usize) -> Vec<Span> {
        if supports_daily_accrual(self.contract) && instalments < spans.len() {
            let merged = spans.drain(instalments.saturating_sub(1)..).reduce(merge_spans);
            spans.extend(merged);
        }
        spans
    }
}
