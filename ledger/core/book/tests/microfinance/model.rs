//! A naive model of a takings loan, written from the manual. It keeps every repayment, finds arrears with a
//! queue, and amortises in floating point.

#![allow(clippy::cast_precision_loss, reason = "the amounts in these tests are far below 2^53")]

use super::bank::day;
use fen_book::microfinance::TakingsTerms;
use std::collections::{BTreeMap, VecDeque};

/// What the bank has changed, and the event that made the last change.
#[derive(Clone, Copy)]
pub(super) struct Amendment {
    pub(super) event: u128,
    pub(super) on: i64,
    pub(super) waived: i128,
    pub(super) is_settlement: bool,
    /// The day from which minimums count.
    pub(super) first_day: i64,
    pub(super) minimum: i128,
    pub(super) final_day: i64,
}

pub(super) struct ModelLoan {
    pub(super) id: u128,
    pub(super) terms: TakingsTerms,
    pub(super) disbursement_day: i64,
    /// The contract, and then each amendment that is in force.
    pub(super) amendments: Vec<Amendment>,
    /// The repayments that were loan events, and so can be reversed.
    pub(super) reversible: Vec<u128>,
    /// The day and the amount of each repayment, by the id of its cause.
    pub(super) repayments: BTreeMap<u128, (i64, i128)>,
    pub(super) is_written_off: bool,
    /// The total paid and the fee earned after each expected payment.
    schedule: Vec<(f64, f64)>,
}

impl ModelLoan {
    pub(super) fn new(id: u128, terms: TakingsTerms, disbursement_day: i64) -> Self {
        let (amount, total) = (terms.amount.get() as f64, (terms.amount.get() + terms.fee.get()) as f64);
        let share = terms.share.numerator() as f64 / terms.share.denominator() as f64 / 100.0;
        let payment = (terms.yearly_takings.get() as f64 * share / f64::from(terms.year_days)).round();
        let schedule_at = |rate: f64| {
            let mut rows = vec![(0.0, 0.0)];
            while let Some((paid, earned)) = rows.last().copied().filter(|(paid, _)| *paid < total) {
                rows.push((total.min(paid + payment), earned + (amount - paid + earned) * rate));
            }
            rows
        };
        let (mut low, mut high) = (0.0_f64, 0.1);
        for _ in 0..45 {
            let rate = low.midpoint(high);
            if schedule_at(rate).last().unwrap().1 < total - amount { low = rate } else { high = rate }
        }
        Self {
            id,
            terms,
            disbursement_day,
            amendments: vec![Amendment {
                event: 0,
                on: disbursement_day,
                waived: 0,
                is_settlement: false,
                first_day: disbursement_day,
                minimum: terms.minimum.get().cast_signed(),
                final_day: i64::from(day(0).days_until(terms.final_due_date)),
            }],
            reversible: Vec::new(),
            repayments: BTreeMap::new(),
            is_written_off: false,
            schedule: schedule_at(low),
        }
    }

    pub(super) fn current(&self) -> Amendment {
        *self.amendments.last().unwrap()
    }

    pub(super) fn repaid(&self) -> i128 {
        self.repayments.values().map(|(_, amount)| amount).sum()
    }

    pub(super) fn owed(&self) -> i128 {
        (self.terms.amount.get() + self.terms.fee.get()).cast_signed() - self.repaid() - self.current().waived
    }

    pub(super) fn share_of(&self, sale: i128) -> i128 {
        let share = self.terms.share;
        (sale * i128::from(share.numerator()) / (100 * i128::from(share.denominator()))).min(self.owed())
    }

    /// Returns whether the fee earned is within rounding of the exact schedule.
    pub(super) fn matches_fee_earned(&self, earned: i128) -> bool {
        let repaid = self.repaid() as f64;
        let rows = self.schedule.windows(2).find(|rows| repaid <= rows[1].0).unwrap();
        let exact = rows[0].1 + (rows[1].1 - rows[0].1) * (repaid - rows[0].0) / (rows[1].0 - rows[0].0);
        (exact - earned as f64).abs() <= 1.01
    }

    /// Returns the amount overdue on a day and its days past due.
    pub(super) fn arrears(&self, today: i64) -> (i128, i64) {
        let Amendment { first_day, minimum, final_day: last, .. } = self.current();
        let period = i64::from(self.terms.period_days);
        let mut unpaid: VecDeque<(i64, i128)> = VecDeque::new();
        let (mut after, mut due_on) = (i64::MIN, self.disbursement_day + period);
        loop {
            let has_ended = due_on < today && due_on <= last;
            let is_within = |on: i64| on > after && (on <= due_on || !has_ended);
            let mut paid: i128 =
                self.repayments.values().filter(|(on, _)| is_within(*on)).map(|one| one.1).sum();
            if has_ended && due_on >= first_day {
                unpaid.push_back((due_on, minimum));
            }
            for (_, amount) in &mut unpaid {
                let part = paid.min(*amount);
                (*amount, paid) = (*amount - part, paid - part);
            }
            unpaid.retain(|(_, amount)| *amount > 0);
            if !has_ended {
                break;
            }
            (after, due_on) = (due_on, due_on + period);
        }
        let minimums: i128 = unpaid.iter().map(|(_, amount)| amount).sum();
        let overdue = if today > last { self.owed() } else { minimums.min(self.owed()) };
        (overdue, if overdue == 0 { 0 } else { today - unpaid.front().map_or(last, |(on, _)| *on) })
    }
}
