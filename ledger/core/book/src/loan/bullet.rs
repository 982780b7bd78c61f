//! Bullet loans: one instalment that bears the interest of all periods.
//!
//! As long as a bullet runs as it was paid out, its interest is a fixed sum that is earned evenly. Once the days differ from each other (by a
//! further draw, another rate or due day, or principal that interest follows) each day bears interest on what is owed on it, at its rate, as in any other loan.
//!
//! **Limits.** Flat interest stays fixed. So does that of a bullet whose first periods are free of interest, and of loans of earlier rules.

use super::contract::{Contract, InterestOn};
use super::lifecycle::LoanLifecycle;
use crate::behaviour::Behaviour;
use fen_terms::{Amortisation, Grace, InterestMethod, Period, Share, Span};

/// How a bullet's interest is reckoned.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum BulletInterest {
    /// A sum that is earned evenly.
    Fixed,
    /// On what is owed from day to day. It never becomes fixed again.
    Daily,
}

impl BulletInterest {
    /// As a loan begins.
    pub(super) fn initial(contract: &Contract) -> Self {
        let follows_balance = contract.interest_on == InterestOn::Balance && supports_daily_accrual(contract);
        if follows_balance { Self::Daily } else { Self::Fixed }
    }
}

fn is_bullet_since_v5(contract: &Contract) -> bool {
    contract.terms.amortisation == Amortisation::Bullet && contract.behaviour >= Behaviour::FIFTH
}

fn supports_daily_accrual(contract: &Contract) -> bool {
    is_bullet_since_v5(contract)
        && contract.terms.interest == InterestMethod::Declining
        && contract.terms.grace.interest_free == 0
}

impl LoanLifecycle<'_> {
    /// Whether an instalment's interest is fixed at the outset, and earned evenly.
    pub(super) fn is_interest_fixed(&self) -> bool {
        self.terms.interest == InterestMethod::Flat
            || (self.terms.amortisation == Amortisation::Bullet && self.bullet == BulletInterest::Fixed)
    }

    /// From now on the days of a bullet differ from each other; other loans stay as they are.
    pub(super) fn switch_bullet_to_daily(&mut self) {
        if supports_daily_accrual(self.contract) {
            self.bullet = BulletInterest::Daily;
        }
    }

    /// The grace that counts instalments. That of a bullet counts periods within its only one, and is in the plan.
    pub(super) fn grace_of_instalments(&self) -> Grace {
        if is_bullet_since_v5(self.contract) { Grace::default() } else { self.terms.grace }
    }

    /// One period for each of so many instalments: the last one of a bullet runs to the end of all.
    pub(super) fn spans_of_instalments(&self, mut spans: Vec<Span>, instalments: usize) -> Vec<Span> {
        if supports_daily_accrual(self.contract) && instalments < spans.len() {
            let merged = spans.drain(instalments.saturating_sub(1)..).reduce(merge_spans);
            spans.extend(merged);
        }
        spans
    }
}

/// Two periods that follow each other as one, which bears what both do.
fn merge_spans(first: Span, second: Span) -> Span {
    let charged = first.charged.zip(second.charged).and_then(|(first, second)| {
        let every = first.every.checked_add(second.every)?;
        (first.unit == second.unit).then_some(Period { unit: first.unit, every })
    });
    let thirty_days = sum(first.thirty_days, second.thirty_days);
    Span { from: first.from, due: second.due, charged, thirty_days }
}

/// In lowest terms. Denominators are days of months, so their least common multiple is small.
fn sum(one: Share, other: Share) -> Share {
    let to_ratio = |share: Share| num_rational::Ratio::new(share.numerator, share.denominator);
    let sum = num_traits::CheckedAdd::checked_add(&to_ratio(one), &to_ratio(other));
    let sum = sum.expect("a loan's days are bounded");
    Share { numerator: *sum.numer(), denominator: *sum.denom() }
}
