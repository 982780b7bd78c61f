//! The loan data that collections and portfolio reports read, for either in-memory form of a loan.

use super::lifecycle::LoanLifecycle;
use super::loans::Loans;
use super::money::{Money, Parts};
use super::order::LoanId;
use super::position::watch_period_end;
use super::register::LoanSlot;
use super::row::{RowKind, ScheduleRow};
use crate::accounts::Accounts;
use crate::quantity::Timestamp;
use fen_terms::Day;

/// The number of due dates that a scan remembers. It is a power of two.
const DUE_DATES_CACHED: usize = 4_096;

/// The agreement number, disbursement date and number of settled instalments of a compact loan, which determine
/// its next due date.
type DueDateKey = (u32, Day, u16);

/// Whether a loan is part of the portfolio.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum LoanPortfolioStatus {
    /// The borrower owes the bank something.
    Open,
    /// Nothing is owed: the loan is repaid or undrawn.
    Repaid,
    /// The loan was written off or charged off.
    WrittenOff,
    Sold,
}

/// A loan's repayment performance at the start of a day.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LoanPerformance {
    pub(crate) portfolio_status: LoanPortfolioStatus,
    pub(crate) first_drawn_on: Option<Day>,
    pub(crate) drawn: Money,
    /// The outstanding principal or, for a loan that was written off, the principal lost.
    pub(crate) principal: Money,
    pub(crate) overdue_since: Option<Day>,
    /// The past-due amount, with fees and penalties.
    pub(crate) overdue: Money,
    /// The date and unpaid amount of the next instalment that is not past due.
    pub(crate) next_due: Option<(Day, Money)>,
    /// Whether the loan was restructured and is still under observation.
    pub(crate) is_restructured: bool,
    /// All principal and interest paid, excluding recoveries.
    pub(crate) principal_interest_paid: Money,
    /// Everything that the borrower has paid.
    pub(crate) total_paid: Money,
    /// The principal and interest that fell due for the first time in the requested period.
    pub(crate) due_in_period: Money,
    /// For a repaid loan, the principal and interest that were scheduled after the period.
    pub(crate) due_after_period: Money,
}

impl LoanPerformance {
    /// Returns the days past due at the start of a day.
    pub(crate) fn days_past_due(&self, as_of: Day) -> u32 {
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

    /// Returns the due date of the oldest unsettled row, if the loan is an open asset of the bank.
    pub(crate) fn oldest_unpaid_due_date(&self) -> Option<Day> {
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

    fn performance(&self, first: Day, as_of: Day, is_restructured: bool) -> LoanPerformance {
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
            due_in_period: self
                .originally_due_between(first, left_on.into_iter().flatten().fold(as_of, Day::min)),
            due_after_period,
        }
    }
}

impl Loans {
    /// Returns the due date of an open loan's oldest unsettled instalment. It neither folds the loan nor
    /// calculates its schedule, so that a work list can scan all loans.
    #[inline]
    pub(crate) fn oldest_unpaid_due_date(&self, slot: LoanSlot) -> Option<Day> {
        match self.register.record(slot).compact_state() {
            Some(compact) => {
                compact.oldest_unpaid_due_date(self.register.agreement(slot).compact_terms.as_ref()?)
            }
            None => self.register.expanded_loans.get(&slot)?.oldest_unpaid_due_date,
        }
    }

    /// Visits each open loan that this book serves, with its id, its principal and its oldest unpaid date. The
    /// scan reads each record once, and loans that share their terms and dates share the calendar arithmetic.
    #[inline]
    pub(crate) fn for_each_open(&self, mut visit: impl FnMut(LoanSlot, LoanId, Money, Day)) {
        let mut cache: Vec<Option<(DueDateKey, Option<Day>)>> = vec![None; DUE_DATES_CACHED];
        let served =
            self.register.records.resident_records().filter(|(_, record)| !record.has_moved_to_other_shard());
        served.for_each(|(index, record)| {
            let slot = LoanSlot::try_from(index).expect("a shard holds fewer than 2^32 loans");
            let unpaid_on = record.compact_state().map_or_else(
                || self.oldest_unpaid_due_date(slot),
                |compact| {
                    let key =
                        (record.agreement_number, compact.disbursed_on, compact.settled_instalment_count);
                    let hash = key.0.wrapping_mul(397).wrapping_add(u32::from(key.2).wrapping_mul(1_021));
                    let hash = usize::try_from(hash.wrapping_add_signed(key.1.number())).unwrap_or(0);
                    let entry = &mut cache[hash % DUE_DATES_CACHED];
                    let cached = entry.filter(|(cached, _)| *cached == key);
                    entry.insert(cached.unwrap_or_else(|| (key, self.oldest_unpaid_due_date(slot)))).1
                },
            );
            if let Some(day) = unpaid_on {
                visit(slot, record.id, record.principal_towards_limits(), day);
            }
        });
    }

    /// Returns when a loan's first command was accepted.
    pub(crate) fn first_command_timestamp(&self, slot: LoanSlot) -> Timestamp {
        let first = self.register.first_event_slot(slot);
        first.map_or(Timestamp::ZERO, |event| self.register.events.record(event).timestamp)
    }

    /// Returns when a loan's last command was accepted.
    pub(crate) fn last_command_timestamp(&self, slot: LoanSlot) -> Timestamp {
        let last = self.register.record(slot).last_event_slot();
        last.map_or(Timestamp::ZERO, |event| self.register.events.record(event).timestamp)
    }

    /// Returns a loan's performance at the start of `as_of`, or of the business date if that is later, with
    /// the amounts that fell due since `first`. Returns `None` if its events cannot be folded.
    pub(crate) fn performance(
        &self,
        slot: LoanSlot,
        (first, as_of): (Day, Day),
        accounts: &Accounts,
    ) -> Option<LoanPerformance> {
        let as_of = as_of.max(self.today());
        let Some(mut run) = self.register.compact_loan(slot) else {
            let loan = self.loan_at(slot, accounts);
            let lifecycle = loan.replay_events(&loan.events, as_of).ok()?;
            let state = LoanLifecycle { posting_behaviour: loan.behaviour, ..lifecycle };
            let is_restructured =
                watch_period_end(&state, self.product_of(&loan)).is_some_and(|end| as_of < end);
            return Some(state.performance(first, as_of, is_restructured));
        };
        run.advance_to(as_of);
        let (compact, is_closed) = (run.state, run.is_closed());
        let principal_interest_paid =
            compact.disbursed_principal - compact.outstanding_principal + compact.interest_paid;
        Some(LoanPerformance {
            portfolio_status: if is_closed { LoanPortfolioStatus::Repaid } else { LoanPortfolioStatus::Open },
            first_drawn_on: Some(compact.disbursed_on),
            drawn: compact.disbursed_principal,
            principal: compact.outstanding_principal,
            overdue_since: run.overdue_since(as_of),
            overdue: as_of.plus_days(-1).map_or(Money::ZERO, |yesterday| run.amount_due_through(yesterday)),
            next_due: run.next_due_date_and_amount(as_of),
            is_restructured: false,
            principal_interest_paid,
            total_paid: principal_interest_paid
                + compact.settled_penalty_interest
                + compact.current_penalty_paid,
            due_in_period: run.scheduled_amount_between_dates(first, as_of),
            due_after_period: if is_closed {
                run.scheduled_amount_between_dates(as_of, Day::MAX)
            } else {
                Money::ZERO
            },
        })
    }
}
