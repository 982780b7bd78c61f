//! The loan data that collections and portfolio reports read, for either in-memory form of a loan.

use crate::lifecycle::LoanLifecycle;
use crate::money::{Money, Parts};
use crate::row::{RowKind, ScheduleRow};
use fen_terms::Day;

/// Whether a loan is part of the portfolio.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum LoanPortfolioStatus {
    /// The borrower owes the bank something.
    Open,
    /// Nothing is owed: the loan is repaid or undrawn.
    Repaid,
    /// The loan was written off or charged off.
    WrittenOff,
    /// The loan was sold.
    Sold,
}

/// A loan's repayment performance at the start of a day.
#[derive(Clone, Copy, Debug)]
pub struct LoanPerformance {
    /// Whether the loan is part of the portfolio.
    pub portfolio_status: LoanPortfolioStatus,
    /// The date of the first draw.
    pub first_drawn_on: Option<Day>,
    /// The total amount disbursed.
    pub drawn: Money,
    /// The outstanding principal or, for a loan that was written off, the principal lost.
    pub principal: Money,
    /// The due date of the oldest past-due amount.
    pub overdue_since: Option<Day>,
    /// The past-due amount, with fees and penalties.
    pub overdue: Money,
    /// The date and unpaid amount of the next instalment that is not past due.
    pub next_due: Option<(Day, Money)>,
    /// Whether the loan was restructured and is still under observation.
    pub is_restructured: bool,
    /// All principal and interest paid, excluding recoveries.
    pub principal_interest_paid: Money,
    /// Everything that the borrower has paid.
    pub total_paid: Money,
    /// The amount recovered after a write-off, if `total_paid` does not include it.
    pub recovered: Money,
    /// The principal waived before any charge-off.
    pub forgiven: Money,
    /// For a loan that was written off or charged off and is still owed, since when it is unpaid, and the amount.
    pub recoverable: Option<(Day, Money)>,
    /// The principal and interest that fell due for the first time in the requested period.
    pub due_in_period: Money,
    /// For a repaid loan, the principal and interest that were scheduled after the period.
    pub due_after_period: Money,
}

impl LoanPerformance {
    /// Returns all payments, including recoveries.
    pub fn received(&self) -> Money {
        self.total_paid + self.recovered
    }

    /// Returns the days past due at the start of a day.
    pub fn days_past_due(&self, as_of: Day) -> u32 {
        self.overdue_since.map_or(0, |since| since.days_until(as_of).max(0).unsigned_abs())
    }
}

fn principal_and_interest(parts: &Parts) -> Money {
    parts.principal + parts.interest
}

impl LoanLifecycle<'_> {
    fn portfolio_status(&self) -> LoanPortfolioStatus {
        if self.charged_off.is_some() || self.written_off_on.is_some() {
            LoanPortfolioStatus::WrittenOff
        } else if self.sold.is_some() {
            LoanPortfolioStatus::Sold
        } else if self.outstanding().total().is_positive() {
            LoanPortfolioStatus::Open
        } else {
            LoanPortfolioStatus::Repaid
        }
    }

    /// Returns the principal that was waived before any charge-off.
    pub fn forgiven_principal(&self) -> Money {
        self.forgiven_debt.principal_expensed
    }

    fn recoverable(&self, as_of: Day) -> Option<(Day, Money)> {
        let (lost_on, owed) = match self.written_off_on {
            Some(on) => (on, self.owed_at_write_off - self.recovered),
            None => (self.charged_off.as_ref()?.on, self.payoff(as_of)),
        };
        let unpaid = self.rows.iter().find(|row| !row.is_settled() || row.written_off.total().is_positive());
        owed.is_positive().then(|| (unpaid.map_or(lost_on, |row| row.due_on.min(lost_on)), owed))
    }

    /// Returns the due date of the oldest unsettled row, if the loan is an open asset of the bank.
    pub fn oldest_unpaid_due_date(&self) -> Option<Day> {
        let is_asset = self.charged_off.is_none() && self.written_off_on.is_none() && self.sold.is_none();
        self.rows.iter().find(|row| is_asset && !row.is_settled()).map(|row| row.due_on)
    }

    /// Returns the principal and interest that the borrower was to pay from `first` up to, but excluding,
    /// `end`. Rescheduled arrears have been due before, so they do not count again.
    fn originally_due_between(&self, first: Day, end: Day) -> Money {
        let is_counted =
            |row: &&ScheduleRow| row.kind != RowKind::Arrears && (first..end).contains(&row.due_on);
        self.rows.iter().filter(is_counted).map(|row| principal_and_interest(&row.due) - row.subsidised).sum()
    }

    /// Returns the performance at the start of `as_of`, with the amounts that fell due since `first`.
    pub fn performance(&self, first: Day, as_of: Day, is_restructured: bool) -> LoanPerformance {
        let portfolio_status = self.portfolio_status();
        let paid: Parts = self.rows.iter().map(|row| row.paid).sum();
        let principal = match (&self.charged_off, self.written_off_on) {
            (Some(charged_off), _) => charged_off.outstanding.principal,
            (None, Some(_)) => self.rows.iter().map(|row| row.written_off.principal).sum(),
            (None, None) => self.outstanding().principal,
        };
        let left_on = [
            self.charged_off.as_ref().map(|charged_off| charged_off.on),
            self.written_off_on,
            self.sold.as_ref().map(|sold| sold.on),
        ];
        let unpaid = || {
            self.rows.iter().filter(|row| portfolio_status == LoanPortfolioStatus::Open && !row.is_settled())
        };
        let next_due_on = unpaid().map(|row| row.due_on).find(|due_on| *due_on >= as_of);
        let unpaid_on = |day: Day| -> Money {
            unpaid().filter(|row| row.due_on == day).map(|row| row.outstanding().total()).sum()
        };
        let due_after_period = if portfolio_status == LoanPortfolioStatus::Repaid {
            self.originally_due_between(as_of, Day::MAX)
        } else {
            Money::ZERO
        };
        LoanPerformance {
            portfolio_status,
            first_drawn_on: self.draws.first().map(|draw| draw.on),
            drawn: self.drawn(),
            principal,
            overdue_since: self.oldest_unpaid_due_date().filter(|due_on| *due_on < as_of),
            overdue: unpaid().filter(|row| row.due_on < as_of).map(|row| row.outstanding().total()).sum(),
            next_due: next_due_on.map(|day| (day, unpaid_on(day))),
            is_restructured,
            principal_interest_paid: principal_and_interest(
                self.charged_off.as_ref().map_or(&paid, |before| &before.paid),
            ),
            total_paid: paid.total() + self.overpaid,
            recovered: self.recovered,
            forgiven: self.forgiven_principal(),
            recoverable: self.recoverable(as_of),
            due_in_period: self
                .originally_due_between(first, left_on.into_iter().flatten().fold(as_of, Day::min)),
            due_after_period,
        }
    }
}
