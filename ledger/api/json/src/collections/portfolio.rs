//! Portfolio quality, roll rates and vintage curves.
//!
//! Each report is a list of rows of sums. The rows of shards are added, and the percentages are calculated
//! from the result. A month-end is reported only once every shard has closed it.

use super::lists::earlier_business_date;
use super::queries::PortfolioQuery;
use crate::responses::{Date, MinorUnits, responses};
use fen_book::Book;
use fen_book::collections::{
    CollectionsReportTotal, DAYS_PAST_DUE_BUCKETS, Measure, ROLL_RATE_STATES, month_number,
};
use fen_terms::Day;
use std::collections::BTreeMap;

responses! {
    /// The portfolio of one group at the end of a month, and its flows in that month.
    struct QualityRow: Default {
        ledger: u32,
        /// The product's id, the officer or the branch; empty for the total and for unassigned loans
        group: String,
        /// Null for the business date, with the flows of the month to date
        month_end: Option<Date>,
        /// The number of open loans
        loans: i64,
        /// The outstanding principal: the gross loan portfolio
        principal: MinorUnits,
        /// The outstanding principal of loans more than 30 days past due
        par_30: MinorUnits,
        /// The outstanding principal of loans more than 90 days past due
        par_90: MinorUnits,
        /// The outstanding principal of restructured loans under observation
        restructured: MinorUnits,
        /// The principal that is current, and 1-30, 31-60, 61-90, 91-180 and over 180 days past due
        ageing: Vec<MinorUnits>,
        /// The principal and interest that fell due for the first time
        due: MinorUnits,
        /// The principal and interest received
        collected: MinorUnits,
        disbursed: MinorUnits,
        /// The principal written off or charged off
        written_off: MinorUnits,
        par_30_percent: Option<String> as decimal,
        par_90_percent: Option<String> as decimal,
        /// The amount collected as a share of the amount due
        collection_percent: Option<String> as decimal,
    }

    /// Portfolio at risk, collection rate and flows, by currency, group and month.
    struct PortfolioQuality {
        business_date: Option<Date>,
        rows: Vec<QualityRow>,
    }

    /// The loans that moved from one bucket of days past due to another within a month.
    struct RollRow: Default {
        ledger: u32,
        group: String,
        /// Null for the month to date
        month_end: Option<Date>,
        /// The bucket at the previous month-end
        from: String,
        /// A bucket, or `repaid`, `written_off` or `sold`
        to: String,
        loans: i64,
        /// Their principal at the previous month-end
        principal: MinorUnits,
        /// Their share of the principal that was in the first bucket
        percent: Option<String> as decimal,
    }

    /// Roll rates, by currency, group and month.
    struct RollRates {
        business_date: Option<Date>,
        rows: Vec<RollRow>,
    }

    /// The loans first drawn in one month, at a later month-end.
    struct VintagePoint {
        ledger: u32,
        group: String,
        /// The month of the first draw, such as 2026-03
        vintage: String,
        /// Zero at the end of that month
        months_on_book: u32,
        month_end: Date,
        /// The number of loans drawn
        loans: i64,
        /// The total disbursed so far
        disbursed: MinorUnits,
        /// The outstanding principal
        principal: MinorUnits,
        par_30: MinorUnits,
        par_90: MinorUnits,
        /// The total principal written off so far
        written_off: MinorUnits,
        /// PAR 30 plus write-offs, as a share of the total disbursed
        bad_30_percent: Option<String> as decimal,
        /// PAR 90 plus write-offs, as a share of the total disbursed
        bad_90_percent: Option<String> as decimal,
    }

    /// Vintage curves, by currency, group, vintage and months on book.
    struct VintageCurves {
        business_date: Option<Date>,
        rows: Vec<VintagePoint>,
    }
}

/// Formats a share as a percentage with two decimals, rounded half away from zero.
fn format_percentage(part: i128, total: i128) -> Option<String> {
    let total = u128::try_from(total).ok().filter(|total| *total > 0)?;
    let hundredths = part.unsigned_abs().checked_mul(10_000)?.checked_add(total / 2)? / total;
    let sign = if part < 0 && hundredths > 0 { "-" } else { "" };
    Some(format!("{sign}{}.{:02}", hundredths / 100, hundredths % 100))
}

fn add_saturating(sum: &mut MinorUnits, amount: MinorUnits) {
    sum.0 = sum.0.saturating_add(amount.0);
}

fn business_date(book: &Book) -> Option<Date> {
    book.loans().business_date().and_then(Date::from_business_date)
}

/// Returns the last day of the month with this [`month_number`].
fn last_day_of_numbered_month(month: i32) -> Option<Day> {
    let next = month.checked_add(1)?;
    Day::from_ymd(next.div_euclid(12), next.rem_euclid(12).unsigned_abs() + 1, 1)?.plus_days(-1)
}

/// Returns the figures of the requested months.
fn monthly_portfolio_totals(book: &Book, query: &PortfolioQuery) -> Vec<CollectionsReportTotal> {
    let Some(last) = query.as_of.or(business_date(book).map(|date| date.0)) else { return Vec::new() };
    let first =
        last_day_of_numbered_month(month_number(last).saturating_sub_unsigned(query.earlier_month_count))
            .unwrap_or(Day::MIN);
    book.collections().monthly_report_totals(
        (&query.filter, query.group_by),
        (first, last),
        query.as_of.is_none(),
    )
}

/// The part of a row that determines its position: currency, group (numbers in numeric order) and date.
type RowSortKey = (u32, Option<u128>, String, Day);

fn row_sort_key(ledger: u32, group: &str, date: Option<Date>) -> RowSortKey {
    (ledger, group.parse().ok(), group.to_owned(), date.map_or(Day::MAX, |date| date.0))
}

/// Returns whether a row is of the current month or of one that is closed.
fn is_current_or_closed_month(month_end: Option<Date>, business_date: Option<Date>) -> bool {
    month_end.is_none_or(|end| business_date.is_some_and(|today| end.0 < today.0))
}

impl QualityRow {
    fn from_report_total(figure: &CollectionsReportTotal) -> Option<Self> {
        let (amount, ledger, month_end) =
            (MinorUnits(figure.tally.amount), figure.ledger.get(), figure.month_end.map(Date));
        let ageing = vec![MinorUnits(0); DAYS_PAST_DUE_BUCKETS.len()];
        let mut row = Self { ledger, group: figure.group.clone(), month_end, ageing, ..Self::default() };
        match figure.measure {
            Measure::Outstanding => {
                row.loans = figure.tally.loans;
                *row.ageing.get_mut(usize::try_from(figure.measure_bucket).ok()?)? = amount;
            }
            Measure::Restructured => row.restructured = amount,
            Measure::Due => row.due = amount,
            Measure::Collected => row.collected = amount,
            Measure::Disbursed => row.disbursed = amount,
            Measure::WrittenOff => row.written_off = amount,
            Measure::Roll
            | Measure::VintageDisbursed
            | Measure::VintageWrittenOff
            | Measure::VintageOutstanding
            | Measure::VintageOver30
            | Measure::VintageOver90 => return None,
        }
        Some(row)
    }

    fn add_row_totals(&mut self, other: &Self) {
        self.loans = self.loans.saturating_add(other.loans);
        for (sum, amount) in self.ageing.iter_mut().zip(&other.ageing) {
            add_saturating(sum, *amount);
        }
        add_saturating(&mut self.restructured, other.restructured);
        add_saturating(&mut self.due, other.due);
        add_saturating(&mut self.collected, other.collected);
        add_saturating(&mut self.disbursed, other.disbursed);
        add_saturating(&mut self.written_off, other.written_off);
    }

    fn with_calculated_ratios(mut self) -> Self {
        let from_bucket =
            |bucket: usize| MinorUnits(self.ageing.iter().skip(bucket).map(|amount| amount.0).sum::<i128>());
        (self.principal, self.par_30, self.par_90) = (from_bucket(0), from_bucket(2), from_bucket(4));
        self.par_30_percent = format_percentage(self.par_30.0, self.principal.0);
        self.par_90_percent = format_percentage(self.par_90.0, self.principal.0);
        self.collection_percent = format_percentage(self.collected.0, self.due.0);
        self
    }
}

impl PortfolioQuality {
    /// Calculates the report of a book.
    pub fn from_book(book: &Book, query: &PortfolioQuery) -> Self {
        Self::from_summed_rows(
            business_date(book),
            monthly_portfolio_totals(book, query).iter().filter_map(QualityRow::from_report_total).collect(),
        )
    }

    pub(crate) fn merge(mut self, other: Self) -> Self {
        self.rows.extend(other.rows);
        Self::from_summed_rows(earlier_business_date(self.business_date, other.business_date), self.rows)
    }

    fn from_summed_rows(business_date: Option<Date>, rows: Vec<QualityRow>) -> Self {
        let mut sums: BTreeMap<RowSortKey, QualityRow> = BTreeMap::new();
        for row in rows.into_iter().filter(|row| is_current_or_closed_month(row.month_end, business_date)) {
            let key = row_sort_key(row.ledger, &row.group, row.month_end);
            sums.entry(key).and_modify(|sum| sum.add_row_totals(&row)).or_insert(row);
        }
        Self { business_date, rows: sums.into_values().map(QualityRow::with_calculated_ratios).collect() }
    }
}

impl RollRow {
    fn of(figure: &CollectionsReportTotal) -> Option<Self> {
        let transition =
            usize::try_from(figure.measure_bucket).ok().filter(|_| figure.measure == Measure::Roll)?;
        Some(Self {
            ledger: figure.ledger.get(),
            group: figure.group.clone(),
            month_end: figure.month_end.map(Date),
            from: (*ROLL_RATE_STATES.get(transition / 16)?).to_owned(),
            to: (*ROLL_RATE_STATES.get(transition % 16)?).to_owned(),
            loans: figure.tally.loans,
            principal: MinorUnits(figure.tally.amount),
            percent: None,
        })
    }
}

impl RollRates {
    /// Calculates the report of a book.
    pub fn of(book: &Book, query: &PortfolioQuery) -> Self {
        Self::from_summed_rows(
            business_date(book),
            monthly_portfolio_totals(book, query).iter().filter_map(RollRow::of).collect(),
        )
    }

    pub(crate) fn merge(mut self, other: Self) -> Self {
        self.rows.extend(other.rows);
        Self::from_summed_rows(earlier_business_date(self.business_date, other.business_date), self.rows)
    }

    fn from_summed_rows(business_date: Option<Date>, rows: Vec<RollRow>) -> Self {
        let index = |state: &str| ROLL_RATE_STATES.iter().position(|name| *name == state).unwrap_or_default();
        let mut buckets: BTreeMap<(RowSortKey, usize), BTreeMap<usize, RollRow>> = BTreeMap::new();
        for row in rows.into_iter().filter(|row| is_current_or_closed_month(row.month_end, business_date)) {
            let bucket =
                buckets.entry((row_sort_key(row.ledger, &row.group, row.month_end), index(&row.from)));
            let transition = bucket.or_default().entry(index(&row.to)).and_modify(|sum| {
                sum.loans = sum.loans.saturating_add(row.loans);
                add_saturating(&mut sum.principal, row.principal);
            });
            transition.or_insert(row);
        }
        let rows = buckets.into_values().flat_map(|transitions| {
            let total: i128 = transitions.values().map(|row| row.principal.0).sum();
            transitions
                .into_values()
                .map(move |row| RollRow { percent: format_percentage(row.principal.0, total), ..row })
        });
        Self { business_date, rows: rows.collect() }
    }
}

impl VintagePoint {
    /// Returns the point of a vintage at the end of a month, from all of the vintage's figures.
    fn from_report_totals(figures: &[&CollectionsReportTotal], month: i32) -> Option<Self> {
        let (first, end) = (figures.first()?, last_day_of_numbered_month(month)?);
        let selected = |measure: Measure, is_cumulative: bool| {
            let is_counted = move |day: Day| day == end || (is_cumulative && day < end);
            figures
                .iter()
                .filter(move |figure| figure.measure == measure && figure.month_end.is_some_and(is_counted))
        };
        let total = |measure: Measure, is_cumulative: bool| {
            MinorUnits(selected(measure, is_cumulative).map(|figure| figure.tally.amount).sum::<i128>())
        };
        Some(Self {
            ledger: first.ledger.get(),
            group: first.group.clone(),
            vintage: format!("{:04}-{:02}", first.measure_bucket / 12, first.measure_bucket % 12 + 1),
            months_on_book: u32::try_from(month - first.measure_bucket).ok()?,
            month_end: Date(end),
            loans: selected(Measure::VintageDisbursed, true).map(|figure| figure.tally.loans).sum(),
            disbursed: total(Measure::VintageDisbursed, true),
            principal: total(Measure::VintageOutstanding, false),
            par_30: total(Measure::VintageOver30, false),
            par_90: total(Measure::VintageOver90, false),
            written_off: total(Measure::VintageWrittenOff, true),
            bad_30_percent: None,
            bad_90_percent: None,
        })
    }

    fn add_point_totals(&mut self, other: &Self) {
        self.loans = self.loans.saturating_add(other.loans);
        add_saturating(&mut self.disbursed, other.disbursed);
        add_saturating(&mut self.principal, other.principal);
        add_saturating(&mut self.par_30, other.par_30);
        add_saturating(&mut self.par_90, other.par_90);
        add_saturating(&mut self.written_off, other.written_off);
    }

    fn is_empty(&self) -> bool {
        self.loans == 0 && [self.disbursed, self.principal, self.written_off] == [MinorUnits(0); 3]
    }

    fn with_bad_loan_ratios(mut self) -> Self {
        self.bad_30_percent =
            format_percentage(self.par_30.0.saturating_add(self.written_off.0), self.disbursed.0);
        self.bad_90_percent =
            format_percentage(self.par_90.0.saturating_add(self.written_off.0), self.disbursed.0);
        self
    }
}

impl VintageCurves {
    /// Calculates the curves of a book up to the requested month-end, or else the last closed one.
    pub fn of(book: &Book, query: &PortfolioQuery) -> Self {
        let today = business_date(book);
        let last_closed = today.map_or(0, |today| month_number(today.0) - 1);
        let last = query.as_of.map_or(last_closed, |day| month_number(day).min(last_closed));
        let figures = book.collections().monthly_report_totals(
            (&query.filter, query.group_by),
            (Day::MIN, Day::MAX),
            false,
        );
        let mut vintages: BTreeMap<(u32, &str, i32), Vec<&CollectionsReportTotal>> = BTreeMap::new();
        for figure in figures.iter().filter(|figure| figure.measure >= Measure::VintageDisbursed) {
            vintages
                .entry((figure.ledger.get(), figure.group.as_str(), figure.measure_bucket))
                .or_default()
                .push(figure);
        }
        let mut rows = Vec::new();
        for ((_, _, vintage), figures) in &vintages {
            rows.extend(
                (*vintage..=last).filter_map(|month| VintagePoint::from_report_totals(figures, month)),
            );
        }
        Self::from_summed_points(today, rows)
    }

    pub(crate) fn merge(mut self, other: Self) -> Self {
        self.rows.extend(other.rows);
        Self::from_summed_points(earlier_business_date(self.business_date, other.business_date), self.rows)
    }

    fn from_summed_points(business_date: Option<Date>, rows: Vec<VintagePoint>) -> Self {
        let mut sums: BTreeMap<(RowSortKey, String, u32), VintagePoint> = BTreeMap::new();
        for row in
            rows.into_iter().filter(|row| is_current_or_closed_month(Some(row.month_end), business_date))
        {
            let key = (row_sort_key(row.ledger, &row.group, None), row.vintage.clone(), row.months_on_book);
            sums.entry(key).and_modify(|sum| sum.add_point_totals(&row)).or_insert(row);
        }
        let rows = sums.into_values().filter(|row| !row.is_empty());
        Self { business_date, rows: rows.map(VintagePoint::with_bad_loan_ratios).collect() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentages_round_half_away_from_zero() {
        let cases =
            [(1, 3, "33.33"), (2, 3, "66.67"), (1, 20_000, "0.01"), (-1, 8, "-12.50"), (5, 4, "125.00")];
        for (part, total, expected) in cases {
            assert_eq!(format_percentage(part, total).as_deref(), Some(expected));
        }
        assert_eq!(format_percentage(1, 0), None);
    }

    #[test]
    fn month_numbers_convert_to_month_ends() {
        for (day, end) in
            [("2028-02-01", "2028-02-29"), ("2026-12-31", "2026-12-31"), ("2027-01-15", "2027-01-31")]
        {
            assert_eq!(last_day_of_numbered_month(month_number(Day::parse(day).unwrap())), Day::parse(end));
        }
    }
}
