//! This module defines the portfolio measures and calculates each loan's contribution to the totals of a month.
//!
//! Balances come from the loan as it is. Flows are the difference from its [`CollectionCaseRecord`], which holds its
//! figures at the previous month-end. A loan without a record is either new, so that everything about it is a
//! flow of this month, or older than the recording, so that its flows are unknown and left out.

use super::lending::{AllLoans, takings_performance};
use crate::ProductNumber;
use crate::loan::register::LoanSlot;
use crate::microfinance::takings::TakingsLoan;
use crate::quantity::Timestamp;
use fen_loans::money::Money;
use fen_loans::performance::{LoanPerformance, LoanPortfolioStatus};
use fen_terms::{Day, named};
use std::collections::BTreeMap;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// The buckets of days past due.
pub const DAYS_PAST_DUE_BUCKETS: [&str; 6] = ["current", "1-30", "31-60", "61-90", "91-180", "over 180"];

/// The states of a roll rate: the [`DAYS_PAST_DUE_BUCKETS`], then the ways of leaving the portfolio.
pub const ROLL_RATE_STATES: [&str; 9] =
    ["current", "1-30", "31-60", "61-90", "91-180", "over 180", "repaid", "written_off", "sold"];

// Indexes in `ROLL_RATE_STATES`.
const STATE_OVER_30_DAYS: u16 = 2;
const STATE_OVER_90_DAYS: u16 = 4;
const STATE_REPAID: u16 = 6;
const STATE_WRITTEN_OFF: u16 = 7;
const STATE_SOLD: u16 = 8;

named! {
    /// A total that is recorded for each month, product, officer and branch.
    Measure: u16 {
        /// The outstanding principal. The detail is an index in [`DAYS_PAST_DUE_BUCKETS`].
        Outstanding = 1, "outstanding";
        /// The outstanding principal of restructured loans under observation.
        Restructured = 2, "restructured";
        /// The principal and interest that fell due for the first time.
        Due = 3, "due";
        /// The principal and interest received.
        Collected = 4, "collected";
        /// The principal disbursed.
        Disbursed = 5, "disbursed";
        /// The principal written off, charged off or forgiven.
        WrittenOff = 6, "written_off";
        /// The principal at the previous month-end. The detail is `16 * from + to`, in [`ROLL_RATE_STATES`].
        Roll = 7, "roll";
        /// The change in a vintage's disbursements. For this and the following measures, the detail is the
        /// vintage's [`month_number`].
        VintageDisbursed = 8, "vintage_disbursed";
        /// The change in a vintage's write-offs and forgiven principal.
        VintageWrittenOff = 9, "vintage_written_off";
        /// A vintage's outstanding principal.
        VintageOutstanding = 10, "vintage_outstanding";
        /// The outstanding principal of a vintage's loans that are more than 30 days past due.
        VintageOver30 = 11, "vintage_over_30";
        /// The outstanding principal of a vintage's loans that are more than 90 days past due.
        VintageOver90 = 12, "vintage_over_90";
    }
}

/// A number of loans and an amount.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct CountAndAmountTally {
    /// The number of loans.
    pub loans: i64,
    /// The loans' total amount, in minor units.
    pub amount: i128,
}

impl CountAndAmountTally {
    /// Adds another tally.
    pub fn add(&mut self, other: Self) {
        self.loans = self.loans.saturating_add(other.loans);
        self.amount = self.amount.saturating_add(other.amount);
    }
}

/// The totals of one month, by product, team, measure and detail.
pub(super) type MonthlyLoanTotals = BTreeMap<(ProductNumber, u16, Measure, i32), CountAndAmountTally>;

/// Returns the number of months from January of the year 0 to a day's month.
pub fn month_number(day: Day) -> i32 {
    let (year, month, _) = day.ymd();
    year.saturating_mul(12).saturating_add_unsigned(month).saturating_sub(1)
}

/// Returns the first day of a day's month.
pub(super) fn month_start(day: Day) -> Day {
    let (year, month, _) = day.ymd();
    Day::from_ymd(year, month, 1).unwrap_or(Day::MIN)
}

/// A loan's assignment and reminders, and its figures at the last month-end.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub(crate) struct CollectionCaseRecord {
    /// The loan's principal at the last month-end; see [`LoanPerformance::principal`].
    principal: u64,
    collected: u64,
    drawn: u64,
    padding: u32,
    /// The [`month_number`] of the month-end that the record's figures describe, or zero if it has no figures.
    pub(super) reported_month: i32,
    /// The [`month_number`] of the loan's first draw.
    vintage: i32,
    /// The day number of the last reminder, if there is one.
    pub(super) reminded_on: i32,
    pub(super) reminder_count: u16,
    /// The number of the loan's current team, which is a combination of officer and branch; zero means neither.
    pub(super) team_number: u16,
    /// The number of the loan's team at the last month-end.
    team_at_last_month_end: u16,
    /// The loan's state at the last month-end, as an index in [`ROLL_RATE_STATES`].
    roll_rate_state: u16,
}

const _: () = assert!(size_of::<CollectionCaseRecord>() == 48);

impl CollectionCaseRecord {
    /// Returns whether the loan had left the portfolio by the last month-end.
    fn has_left_portfolio(&self) -> bool {
        self.reported_month != 0 && self.roll_rate_state >= STATE_REPAID
    }

    /// Returns whether the loan was in the portfolio at the last month-end.
    fn is_in_portfolio(&self) -> bool {
        self.reported_month != 0 && self.roll_rate_state < STATE_REPAID
    }

    /// Returns whether month-ends can skip the loan until its next event: it has left the portfolio and has not
    /// been reassigned since. After a reassignment, its vintage totals must still move to the new team.
    pub(super) fn needs_no_month_end_reporting(&self) -> bool {
        self.has_left_portfolio() && self.team_number == self.team_at_last_month_end
    }

    fn written_off_principal(&self) -> i128 {
        if self.roll_rate_state == STATE_WRITTEN_OFF { self.principal.into() } else { 0 }
    }

    fn with_month_end_figures(&self, loan: &LoanPerformance, month: &ReportingMonth) -> Self {
        let stored = |money: Money| u64::try_from(money.clamp_to_non_negative().get()).unwrap_or(u64::MAX);
        let roll_rate_state = match (loan.portfolio_status, loan.days_past_due(month.end_day_exclusive)) {
            (LoanPortfolioStatus::Open, 0) => 0,
            (LoanPortfolioStatus::Open, 1..=30) => 1,
            (LoanPortfolioStatus::Open, 31..=60) => STATE_OVER_30_DAYS,
            (LoanPortfolioStatus::Open, 61..=90) => 3,
            (LoanPortfolioStatus::Open, 91..=180) => STATE_OVER_90_DAYS,
            (LoanPortfolioStatus::Open, _) => 5,
            (LoanPortfolioStatus::Repaid, _) => STATE_REPAID,
            (LoanPortfolioStatus::WrittenOff, _) => STATE_WRITTEN_OFF,
            (LoanPortfolioStatus::Sold, _) => STATE_SOLD,
        };
        Self {
            principal: stored(loan.principal),
            collected: stored(loan.principal_interest_paid),
            drawn: stored(loan.drawn),
            reported_month: month_number(month.first_day),
            vintage: loan.first_drawn_on.map_or(0, month_number),
            team_at_last_month_end: self.team_number,
            roll_rate_state,
            ..*self
        }
    }
}

/// The figures of a scheduled loan at a month-end.
#[derive(Clone, Copy, Debug)]
pub(super) struct LoanFigures {
    pub(super) case: CollectionCaseRecord,
    /// See [`LoanPerformance::forgiven`].
    pub(super) forgiven: Money,
}

/// The case record of a takings loan.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(super) struct TakingsLoanCaseRecord {
    pub(super) case: CollectionCaseRecord,
    /// The total repaid plus the amount overdue, as of the last month-end.
    pub(super) repaid_plus_overdue: Money,
}

/// The month, or the month to date, that is being totalled.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct ReportingMonth {
    pub(super) first_day: Day,
    /// The day after the last day that the reporting month includes.
    pub(super) end_day_exclusive: Day,
    /// When the previous month ended, if it was recorded.
    pub(super) began_at: Option<Timestamp>,
}

/// Adds to the totals of one product.
struct ProductTallyWriter<'a> {
    tallies: &'a mut MonthlyLoanTotals,
    product: ProductNumber,
}

impl ProductTallyWriter<'_> {
    fn add_to_measure(&mut self, team: u16, measure: Measure, detail: i32, loans: i64, amount: i128) {
        if loans != 0 || amount != 0 {
            self.tallies
                .entry((self.product, team, measure, detail))
                .or_default()
                .add(CountAndAmountTally { loans, amount });
        }
    }

    fn add_balance_measures(&mut self, now: &CollectionCaseRecord, is_restructured: bool) {
        let measures = [
            (Measure::Outstanding, i32::from(now.roll_rate_state), true),
            (Measure::Restructured, 0, is_restructured),
            (Measure::VintageOutstanding, now.vintage, true),
            (Measure::VintageOver30, now.vintage, now.roll_rate_state >= STATE_OVER_30_DAYS),
            (Measure::VintageOver90, now.vintage, now.roll_rate_state >= STATE_OVER_90_DAYS),
        ];
        for (measure, detail, applies) in measures {
            if applies {
                self.add_to_measure(now.team_number, measure, detail, 1, now.principal.into());
            }
        }
    }

    fn add_flow_measures(
        &mut self,
        before: &CollectionCaseRecord,
        now: &CollectionCaseRecord,
        loan: &LoanPerformance,
    ) {
        let change = |now: u64, before: u64| i128::from(now).saturating_sub(before.into());
        self.add_to_measure(now.team_number, Measure::Disbursed, 0, 0, change(now.drawn, before.drawn));
        self.add_to_measure(
            now.team_number,
            Measure::WrittenOff,
            0,
            0,
            now.written_off_principal().saturating_sub(before.written_off_principal()),
        );
        if before.roll_rate_state <= STATE_REPAID || now.roll_rate_state <= STATE_REPAID {
            self.add_to_measure(
                now.team_number,
                Measure::Collected,
                0,
                0,
                change(now.collected, before.collected),
            );
        }
        // A loan that is repaid early has nothing to collect later, so its remaining instalments count now.
        let was_undrawn = before.drawn == 0;
        if was_undrawn || !before.has_left_portfolio() || !now.has_left_portfolio() {
            self.add_to_measure(
                now.team_number,
                Measure::Due,
                0,
                0,
                (loan.due_in_period + loan.due_after_period).get(),
            );
        }
        if before.is_in_portfolio() {
            self.add_roll(now.team_number, before, now.roll_rate_state, 1, before.principal.into());
        }
    }

    /// Counts the principal forgiven in the month as written off, also in the loan's roll. The loan itself counts
    /// there if that has closed it.
    fn add_forgiven_flow(&mut self, before: &LoanFigures, now: &LoanFigures) {
        let (team, forgiven) = (now.case.team_number, (now.forgiven - before.forgiven).get());
        self.add_to_measure(team, Measure::WrittenOff, 0, 0, forgiven);
        if forgiven > 0 && before.case.is_in_portfolio() {
            let (to, lost) = (now.case.roll_rate_state, forgiven.min(before.case.principal.into()));
            let loans = i64::from(to == STATE_REPAID);
            self.add_roll(team, &before.case, to, loans.saturating_neg(), lost.saturating_neg());
            self.add_roll(team, &before.case, STATE_WRITTEN_OFF, loans, lost);
        }
    }

    fn add_roll(&mut self, team: u16, before: &CollectionCaseRecord, to: u16, loans: i64, principal: i128) {
        let detail = i32::from(before.roll_rate_state).saturating_mul(16).saturating_add(to.into());
        self.add_to_measure(team, Measure::Roll, detail, loans, principal);
    }

    /// Replaces the loan's contribution to its vintage's totals. If the loan was reassigned, the contribution moves
    /// to the new team.
    fn replace_vintage_contribution(&mut self, before: &CollectionCaseRecord, now: &CollectionCaseRecord) {
        let share = |record: &CollectionCaseRecord| {
            (record.team_at_last_month_end, record.vintage, record.drawn, record.written_off_principal())
        };
        if share(before) == share(now) {
            return;
        }
        for (record, sign) in [(before, -1_i64), (now, 1)] {
            let (team, vintage, drawn, lost) = share(record);
            if drawn > 0 {
                let signed = |amount: i128| amount.saturating_mul(sign.into());
                self.add_to_measure(team, Measure::VintageDisbursed, vintage, sign, signed(drawn.into()));
                self.add_to_measure(team, Measure::VintageWrittenOff, vintage, 0, signed(lost));
            }
        }
    }
}

impl ReportingMonth {
    /// Adds a scheduled loan to the month's totals, and returns its record with the figures of this month.
    /// Returns `None` if the loan had left the portfolio before and has not changed since.
    pub(super) fn add_scheduled_loan_to_totals(
        &self,
        book: AllLoans<'_>,
        slot: LoanSlot,
        before: &LoanFigures,
        tallies: &mut MonthlyLoanTotals,
    ) -> Option<LoanFigures> {
        let loans = book.loans;
        if before.case.needs_no_month_end_reporting()
            && self.began_at.is_some_and(|began_at| loans.last_command_timestamp(slot) <= began_at)
        {
            return None;
        }
        let loan = loans.performance(slot, (self.first_day, self.end_day_exclusive), book.accounts)?;
        let has_baseline = before.case.reported_month != 0
            || loan.first_drawn_on.is_none_or(|day| day >= self.first_day)
            || self.began_at.is_some_and(|began_at| loans.first_command_timestamp(slot) > began_at);
        let mut contribution =
            ProductTallyWriter { tallies, product: loans.register.agreement(slot).product_id };
        let now = LoanFigures {
            case: self.tally_loan_performance(&mut contribution, &loan, &before.case, has_baseline),
            forgiven: if loans.behaviour.reports_forgiven_principal() { loan.forgiven } else { Money::ZERO },
        };
        self.tally_forgiven_principal(&mut contribution, before, &now, has_baseline);
        Some(now)
    }

    fn tally_forgiven_principal(
        &self,
        contribution: &mut ProductTallyWriter<'_>,
        before: &LoanFigures,
        now: &LoanFigures,
        has_baseline: bool,
    ) {
        if has_baseline {
            contribution.add_forgiven_flow(before, now);
        }
        if has_baseline || self.began_at.is_none() {
            for (case, lost) in [(before.case, -before.forgiven), (now.case, now.forgiven)] {
                let team = case.team_at_last_month_end;
                contribution.add_to_measure(team, Measure::VintageWrittenOff, case.vintage, 0, lost.get());
            }
        }
    }

    /// Adds a takings loan to the month's totals, and returns its record with the figures of this month. A
    /// share of each sale falls due as it is collected, so the amount due is the amount collected plus the
    /// growth of the arrears.
    pub(super) fn add_takings_loan_to_totals(
        &self,
        loan: &TakingsLoan,
        before: &TakingsLoanCaseRecord,
        tallies: &mut MonthlyLoanTotals,
    ) -> TakingsLoanCaseRecord {
        let mut performance = takings_performance(loan, self.end_day_exclusive);
        let mut repaid_plus_overdue = performance.principal_interest_paid + performance.overdue;
        // Arrears that were written off or rescheduled have still been due.
        if loan.repaid_at_write_off.is_some() || loan.amendments.last.is_some() {
            repaid_plus_overdue = repaid_plus_overdue.max(before.repaid_plus_overdue);
        }
        performance.due_in_period = repaid_plus_overdue - before.repaid_plus_overdue;
        let contribution = &mut ProductTallyWriter { tallies, product: loan.product_id };
        let case = self.tally_loan_performance(contribution, &performance, &before.case, true);
        let forgiven = self.began_at.map_or(Money::ZERO, |began_at| loan.waived_principal_at(began_at));
        let now = LoanFigures { case, forgiven: performance.forgiven };
        self.tally_forgiven_principal(contribution, &LoanFigures { case: before.case, forgiven }, &now, true);
        TakingsLoanCaseRecord { case, repaid_plus_overdue }
    }

    fn tally_loan_performance(
        &self,
        contribution: &mut ProductTallyWriter<'_>,
        loan: &LoanPerformance,
        before: &CollectionCaseRecord,
        has_baseline: bool,
    ) -> CollectionCaseRecord {
        let now = before.with_month_end_figures(loan, self);
        if !now.has_left_portfolio() {
            contribution.add_balance_measures(&now, loan.is_restructured);
        }
        if has_baseline {
            contribution.add_flow_measures(before, &now, loan);
        }
        // The first recorded month brings the older loans forward into their vintages.
        if has_baseline || self.began_at.is_none() {
            contribution.replace_vintage_contribution(before, &now);
        }
        now
    }
}
