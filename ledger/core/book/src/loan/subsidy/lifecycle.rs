//! Calculates the subsidised part of a loan's interest.

use crate::loan::lifecycle::LoanLifecycle;
use crate::loan::money::Money;
use crate::loan::row::RowKind;
use fen_terms::Day;
use num_rational::BigRational;

impl LoanLifecycle<'_> {
    /// Assigns each row the subsidised part of its interest, in due date order, up to the loan's allowance.
    /// Interest that the borrower has already paid stays paid.
    pub(in crate::loan) fn subsidise(&mut self) {
        let Some(subsidy) = self.contract.subsidy else { return };
        let fraction = subsidy.fraction(self.terms.rate, self.contract.terms.day_count.year_days());
        let mut remaining_cap = self.contract.subsidy_room;
        for row in &mut self.rows {
            if row.kind != RowKind::Prepayment {
                let unpaid_interest =
                    row.due.interest - row.paid.interest - row.waived.interest - row.written_off.interest;
                row.subsidised =
                    part_of(row.due.interest, &fraction).min(remaining_cap).min(unpaid_interest).or_zero();
            }
            remaining_cap -= row.subsidised;
        }
    }

    /// Returns the part of the borrower's cap that this loan reserves: its scheduled subsidy up to any
    /// write-off. Under earlier behaviour versions, a loan reserves the maximum that it could ever claim.
    pub(in crate::loan) fn subsidy_reserved(&self) -> Money {
        let is_capped = self.contract.subsidy.is_some_and(|subsidy| subsidy.borrower_max.is_some());
        if !is_capped || !self.contract.behaviour.reserves_only_scheduled_subsidy() {
            return self.contract.subsidy_room;
        }
        let until = self.written_off_on.unwrap_or(Day::MAX);
        self.rows.iter().filter(|row| row.due_on <= until).map(|row| row.subsidised).sum()
    }

    /// Returns the subsidy on interest that is about to be paid, given the subsidy already used by earlier
    /// rows.
    pub(in crate::loan) fn subsidy_on(&self, interest: Money, rows_before: usize) -> Money {
        let Some(subsidy) = self.contract.subsidy else { return Money::ZERO };
        let fraction = subsidy.fraction(self.terms.rate, self.contract.terms.day_count.year_days());
        let used: Money = self.rows.iter().take(rows_before).map(|row| row.subsidised).sum();
        part_of(interest, &fraction).min(self.contract.subsidy_room - used).or_zero()
    }
}

fn part_of(interest: Money, fraction: &BigRational) -> Money {
    crate::loan::rational::round_down(&(crate::loan::rational::exact(interest.or_zero()) * fraction))
}
