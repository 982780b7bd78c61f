//! The end of an accounting period: revaluation, and closing a month, a quarter or a year.
//!
//! **Invariant.** A period in which the bank had currency positions is closed only with their value posted on its last
//! day. Every step is idempotent, so an interrupted close resumes. A user who may not read totals, as an operator,
//! cannot check the positions, so the ledger accepts that user's close only in a bank that has none.

use crate::order::{CommandError, CommandOutcome, change_agreement};
use fen_accounting::business_year::BusinessYear;
use fen_accounting::close::{YearEndClosePlan, plan_year_end_close};
use fen_accounting::days::ensure_day_closed;
use fen_accounting::exchange::{self, PositionRevaluation};
use fen_accounting::omissions::{PeriodEndOmission, check_period_end, find_open_positions};
use fen_accounting::rates::ExchangeRates;
use fen_accounting::{AccountingError, Chart};
use fen_book::agreement::command::AgreementAction;
use fen_book::voucher::PositionValuation;
use fen_connection::{Connection, ErrorCode};
use fen_terms::Day;
use thiserror::Error;

/// Plans the revaluation of all positions at the end of a closed day, or else on the business date.
///
/// # Errors
/// Returns an error if the day is still open, a rate is missing or a ledger request fails.
pub fn plan_revaluation(
    books: &dyn Connection,
    chart: &Chart,
    rates: &ExchangeRates,
    closed_day: Option<Day>,
) -> Result<Vec<PositionRevaluation>, AccountingError> {
    let day = match closed_day {
        Some(day) => ensure_day_closed(books, day).map(|()| day)?,
        None => exchange::current_rate_date(books)?,
    };
    exchange::plan_revaluation(books, chart, rates, day)
}

/// Returns the rates that value a period's end: the given ones, or else the ledger's if there is a chart.
///
/// # Errors
/// Returns an error if the ledger request fails.
pub fn closing_rates(
    books: &dyn Connection,
    chart: Option<&Chart>,
    given: Option<ExchangeRates>,
) -> Result<Option<ExchangeRates>, AccountingError> {
    match (given, chart) {
        (None, Some(chart)) => match ExchangeRates::from_ledger(books, chart.currency) {
            // The ledger rejects a close that needs them.
            Err(AccountingError::Ledger(error)) if error.code() == ErrorCode::PermissionDenied => Ok(None),
            stored => stored,
        },
        (given, _) => Ok(given),
    }
}

/// The reason why a period was not closed.
#[derive(Debug, Error)]
pub enum CloseError {
    /// The bank had currency positions, and there are no rates or no chart to value them.
    #[error("the bank's currency positions must be valued before the period is closed")]
    MissingRates,
    /// The ledger rejected the missing revaluation, for example because the period is already closed.
    #[error(transparent)]
    RevaluationRejected(AccountingError),
    /// A step before the close failed.
    #[error(transparent)]
    Accounting(#[from] AccountingError),
    /// The command that closes the period has no outcome.
    #[error(transparent)]
    Command(#[from] CommandError),
}

/// The result of closing a period.
#[derive(Debug)]
pub struct ClosedPeriod {
    /// The outcome of the command that closes the period, which the ledger may have rejected.
    pub outcome: CommandOutcome,
    /// Whether a missing revaluation was posted first.
    pub is_revalued: bool,
    /// The likely omissions that do not prevent the close.
    pub omissions: Vec<PeriodEndOmission>,
}

/// The end of a month or a quarter. Closing it posts nothing but a missing revaluation.
#[derive(Clone, Copy, Debug)]
pub struct PeriodEnd<'a> {
    /// The period's last day.
    pub last_day: Day,
    /// The chart of accounts. Without one, balances are not checked and positions cannot be valued.
    pub chart: Option<&'a Chart>,
    /// The exchange rates, which a bank with currency positions needs.
    pub rates: Option<&'a ExchangeRates>,
}

impl PeriodEnd<'_> {
    /// Returns the likely omissions, and changes nothing.
    ///
    /// # Errors
    /// May return any [`AccountingError`].
    pub fn find_omissions(&self, books: &dyn Connection) -> Result<Vec<PeriodEndOmission>, AccountingError> {
        Ok(self.check(books)?.0)
    }

    /// Returns the likely omissions, and whether the positions could be checked.
    fn check(
        &self,
        books: &dyn Connection,
    ) -> Result<(Vec<PeriodEndOmission>, PositionValuation), AccountingError> {
        let found = match self.chart {
            Some(chart) => check_period_end(books, chart, self.rates, self.last_day),
            None => find_open_positions(books, self.last_day).map(Vec::from_iter),
        };
        match found {
            // Operators also close months, but may not read totals.
            Err(AccountingError::Ledger(error))
                if error.code() == ErrorCode::PermissionDenied && self.rates.is_none() =>
            {
                Ok((Vec::new(), PositionValuation::Unchecked))
            }
            found => Ok((found?, PositionValuation::Checked)),
        }
    }

    /// Posts a missing revaluation, and closes all value dates through the last day.
    ///
    /// # Errors
    /// May return any [`CloseError`].
    pub fn close(&self, books: &dyn Connection) -> Result<ClosedPeriod, CloseError> {
        let (mut omissions, valuation) = self.check(books)?;
        let is_revalued = self.post_missing_revaluation(books, &mut omissions)?;
        Ok(ClosedPeriod { outcome: self.close_value_dates(books, valuation)?, is_revalued, omissions })
    }

    /// Posts the revaluations that `omissions` lists, and removes them from it. Returns whether there were any.
    fn post_missing_revaluation(
        &self,
        books: &dyn Connection,
        omissions: &mut Vec<PeriodEndOmission>,
    ) -> Result<bool, CloseError> {
        let is_note =
            |omission: &PeriodEndOmission| matches!(omission, PeriodEndOmission::AbnormalBalance { .. });
        if omissions.iter().all(is_note) {
            return Ok(false);
        }
        let (chart, rates) = self.chart.zip(self.rates).ok_or(CloseError::MissingRates)?;
        let planned = plan_revaluation(books, chart, rates, Some(self.last_day))?;
        match exchange::post_revaluation(books, chart.currency, &planned) {
            Err(error @ AccountingError::Rejected { .. }) => {
                return Err(CloseError::RevaluationRejected(error));
            }
            posted => posted?,
        };
        omissions.retain(is_note);
        Ok(true)
    }

    fn close_value_dates(
        &self,
        books: &dyn Connection,
        valuation: PositionValuation,
    ) -> Result<CommandOutcome, CommandError> {
        change_agreement(books, 0, None, AgreementAction::ClosePeriod { through: self.last_day, valuation })
    }
}

/// The end of a business year. Closing it also transfers its result to retained earnings.
#[derive(Clone, Copy, Debug)]
pub struct YearEnd<'a> {
    /// The year.
    pub year: BusinessYear,
    /// The chart of accounts.
    pub chart: &'a Chart,
    /// The rates of the year's days, which a bank with currency positions or income needs.
    pub rates: Option<&'a ExchangeRates>,
}

/// The result of closing a business year.
#[derive(Debug)]
pub struct ClosedYear {
    /// The close of its value dates.
    pub period: ClosedPeriod,
    /// The closing entries, including those of earlier closes.
    pub plan: YearEndClosePlan,
    /// The number of transfers that this close posted.
    pub posted_count: usize,
    /// The number of transfers that earlier closes posted.
    pub already_posted_count: usize,
}

impl<'a> YearEnd<'a> {
    /// Returns the end of the year's last month.
    pub fn period_end(&self) -> PeriodEnd<'a> {
        PeriodEnd { last_day: self.year.last_day, chart: Some(self.chart), rates: self.rates }
    }

    /// Returns the closing entries, and changes nothing.
    ///
    /// # Errors
    /// May return any [`AccountingError`].
    pub fn plan(&self, books: &dyn Connection) -> Result<YearEndClosePlan, AccountingError> {
        plan_year_end_close(books, self.chart, self.year, self.rates)
    }

    /// Posts a missing revaluation and the closing entries, and closes all value dates through the last day.
    ///
    /// # Errors
    /// May return any [`CloseError`].
    pub fn close(&self, books: &dyn Connection) -> Result<ClosedYear, CloseError> {
        // Planning comes first, so that a year that cannot be closed is not revalued either.
        let (mut plan, end) = (self.plan(books)?, self.period_end());
        let (mut omissions, valuation) = end.check(books)?;
        let is_revalued = end.post_missing_revaluation(books, &mut omissions)?;
        if is_revalued {
            plan = self.plan(books)?;
        }
        let (posted_count, already_posted_count) = plan.execute(books)?;
        let period =
            ClosedPeriod { outcome: end.close_value_dates(books, valuation)?, is_revalued, omissions };
        Ok(ClosedYear { period, plan, posted_count, already_posted_count })
    }
}
