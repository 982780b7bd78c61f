//! Daily exchange rates read from a table, and currency conversion.
//!
//! Each row gives a foreign currency and its price in the base currency: `USD,7.1054`. `per` is the number of
//! units quoted, since many rates are published per hundred (`JPY,4.7120,100`). `date` allows one file to
//! cover many days; the latest rate on or before a day applies, for up to a quarter. A table is rejected if an unknown column
//! might give the number of units, or if it has two rates for the same day. The [rates in the
//! ledger](ExchangeRates::from_ledger) form such a table too.

mod error;

pub use error::{RateRowError, RatesError};

use crate::error::AccountingError;
use fen_book::Amount;
use fen_book::exchange::{ExchangeRate, RATE_DECIMALS};
use fen_connection::{Connection, report_query};
use fen_messages::message;
use fen_payments::rows::parse_date;
use fen_tabular::{
    AmountFormat, SeparatorDetector, Separators, TableConfig, TableReader, TableRow, canonical_name,
    parse_formatted_integer,
};
use fen_terms::{Currency, Day, shown};
use std::collections::HashMap;

/// The number of days after its date for which a rate applies, so that a quarterly table suffices.
const RATE_AGE_DAYS_MAX: i32 = 92;

/// Names that banks use for the column with the number of units.
const QUOTATION_UNIT_COLUMN_NAMES: [&str; 14] = [
    "per",
    "unit",
    "units",
    "quantity",
    "nominal",
    "multiplier",
    "einheit",
    "einheiten",
    "unité",
    "množství",
    "номинал",
    "单位",
    "报价单位",
    "数量",
];

/// Unit counts that rates are commonly quoted for.
const COMMON_QUOTATION_UNITS: [&str; 5] = ["10", "100", "1000", "10000", "100000"];

/// A row of a table.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct DatedRate {
    /// The foreign currency.
    pub currency: Currency,
    /// The date of the rate; `None` if the file gives none.
    pub date: Option<Day>,
    /// The rate.
    pub rate: ExchangeRate,
}

/// A table of exchange rates. See the module documentation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ExchangeRates {
    base_currency: Currency,
    rates: Vec<DatedRate>,
}

impl ExchangeRates {
    /// Parses a table with the columns `currency` and `rate`, and optionally `per` and `date`.
    ///
    /// # Errors
    /// Returns all errors found, each with its line number.
    pub fn parse(base_currency: Currency, bytes: &[u8]) -> Result<Self, Vec<RatesError>> {
        let columns = ["currency", "rate", "per", "date"];
        let form = TableConfig {
            expected_column_names: columns.map(str::to_owned).to_vec(),
            allow_short_rows: true,
            ..TableConfig::default()
        };
        let mut table = TableReader::open(bytes, &form).map_err(|error| vec![error.into()])?;
        let mut column_indexes = [None; 4];
        for (index, column) in column_indexes.iter_mut().zip(columns) {
            *index = table.find_column(column).map_err(|error| vec![error.into()])?;
        }
        if column_indexes[2].is_none() {
            column_indexes[2] = find_quotation_unit_column(bytes, &form, table.header());
        }
        let [Some(_), Some(_), _, _] = column_indexes else {
            return Err(vec![RatesError::MissingColumn]);
        };
        // If no rate reveals the decimal separator, assume a comma in a semicolon-delimited file.
        let default_separators =
            Separators::from_decimal_separator(if table.delimiter() == b',' { '.' } else { ',' });
        let separators = detect_separators(bytes, &form, column_indexes[1])?.unwrap_or(default_separators);
        let unknown: Vec<(usize, String)> = table.header().iter().cloned().enumerate().collect();
        let unknown: Vec<_> =
            unknown.into_iter().filter(|(column, _)| !column_indexes.contains(&Some(*column))).collect();
        let (mut rates, mut errors) = (Vec::new(), Vec::new());
        let mut lines: HashMap<(u32, Option<Day>), (DatedRate, u64)> = HashMap::new();
        while let Some(row) = table.next_row().map_err(|error| vec![error.into()])? {
            let row_error = |error| RatesError::Row { line: row.line(), error };
            let may_be_units =
                |(column, _): &&(usize, String)| COMMON_QUOTATION_UNITS.contains(&row.cell(*column));
            if let Some((column, name)) = unknown.iter().find(may_be_units) {
                let (column, cell) = (name.clone(), row.cell(*column).to_owned());
                errors.push(row_error(RateRowError::PossibleUnitsColumn { column, cell }));
            }
            let rate = match parse_rate_row(row, column_indexes, separators, base_currency) {
                Ok(rate) => rate,
                Err(error) => {
                    errors.push(row_error(error));
                    continue;
                }
            };
            let (previous, other_line) =
                *lines.entry((rate.currency.number(), rate.date)).or_insert((rate, row.line()));
            if previous != rate {
                errors.push(row_error(RateRowError::ConflictingRate {
                    currency: rate.currency,
                    date: rate.date,
                    other_line,
                }));
            }
            rates.push(rate);
        }
        if errors.is_empty() { Ok(Self { base_currency, rates }) } else { Err(errors) }
    }

    /// Returns the rates that the ledger has in this base currency, if there are any.
    ///
    /// # Errors
    /// Returns an error if the ledger request fails.
    pub fn from_ledger(
        books: &dyn Connection,
        base_currency: Currency,
    ) -> Result<Option<Self>, AccountingError> {
        let stored = books.run_report(report_query::ExchangeRates(()))?.into_iter().flatten();
        let rates = stored.filter(|row| row.base_ledger == base_currency.number()).filter_map(|row| {
            let currency = Currency::from_number(row.ledger)?;
            Some(DatedRate { currency, date: Some(row.from.0), rate: row.to_rate()? })
        });
        Ok(Some(Self { base_currency, rates: rates.collect() }).filter(|table| !table.rates.is_empty()))
    }

    /// Returns the rows.
    pub fn rows(&self) -> &[DatedRate] {
        &self.rates
    }

    /// Returns the bank's base currency.
    pub fn base_currency(&self) -> Currency {
        self.base_currency
    }

    /// Returns the days on which a rate changes.
    pub(crate) fn rate_change_dates(&self) -> impl Iterator<Item = Day> {
        self.rates.iter().filter_map(|rate| rate.date)
    }

    /// Returns the first day with a rate for a ledger, or `None` if an undated rate applies to all days.
    pub(crate) fn first_rate_date(&self, ledger: u32) -> Option<Day> {
        let ledger_rates = || self.rates.iter().filter(|rate| rate.currency.number() == ledger);
        if ledger_rates().any(|rate| rate.date.is_none()) {
            None
        } else {
            ledger_rates().filter_map(|rate| rate.date).min()
        }
    }

    /// Returns the latest rate of a ledger on or before `day`.
    ///
    /// # Errors
    /// Returns an error if there is no such rate, or if it is more than 92 days old.
    pub fn rate_on(&self, ledger: u32, day: Day) -> Result<ExchangeRate, AccountingError> {
        if ledger == self.base_currency.number() {
            return Ok(ExchangeRate::of_base(ledger.into()));
        }
        let is_in_force =
            |rate: &&DatedRate| rate.currency.number() == ledger && rate.date.is_none_or(|on| on <= day);
        let latest = self.rates.iter().filter(is_in_force).max_by_key(|rate| rate.date).copied();
        // A ledger without business dates asks for the last day, and gets the latest rates.
        let is_stale = |date: &Day| day != Day::MAX && date.days_until(day) > RATE_AGE_DAYS_MAX;
        let stale = latest.and_then(|rate| rate.date).filter(is_stale);
        latest.filter(|_| stale.is_none()).map(|row| row.rate).ok_or_else(|| {
            let currency = shown::currency(ledger);
            let message = match stale {
                Some(date) => message!("error-exchange-rate-is-stale", currency, day, date),
                None => message!("error-no-exchange-rate-for-on", currency, day),
            };
            AccountingError::rejected(message, message!("error-add-row-with-currency"))
        })
    }

    /// Converts an amount of a ledger to minor units of the base currency at the rate of `day`.
    ///
    /// # Errors
    /// Returns an error if there is no rate or the value overflows an amount.
    pub fn to_base_currency(&self, ledger: u32, amount: u128, day: Day) -> Result<u128, AccountingError> {
        if amount == 0 {
            return Ok(amount);
        }
        let value = self.rate_on(ledger, day)?.value_of(Amount::new(amount));
        value.map(Amount::get).ok_or_else(conversion_overflow_error)
    }
}

pub(crate) fn conversion_overflow_error() -> AccountingError {
    AccountingError::rejected(
        "an amount is too large to be converted",
        "check its rate: `per` may be missing",
    )
}

/// Finds a `per` column under an alternative name. The column must contain only integers.
fn find_quotation_unit_column(bytes: &[u8], form: &TableConfig, header: &[String]) -> Option<usize> {
    let column =
        header.iter().position(|name| QUOTATION_UNIT_COLUMN_NAMES.contains(&&*canonical_name(name)))?;
    let mut table = TableReader::open(bytes, form).ok()?;
    while let Ok(Some(row)) = table.next_row() {
        let cell = row.cell(column);
        let digits = parse_formatted_integer(cell).map_or(cell.into(), |(digits, _)| digits);
        if !digits.bytes().all(|byte| byte.is_ascii_digit()) {
            return None;
        }
    }
    Some(column)
}

/// Detects the numeric separators that the rates in a file use.
fn detect_separators(
    bytes: &[u8],
    form: &TableConfig,
    column: Option<usize>,
) -> Result<Option<Separators>, Vec<RatesError>> {
    let (Ok(mut table), Some(column)) = (TableReader::open(bytes, form), column) else { return Ok(None) };
    let mut seen = SeparatorDetector::default();
    while let Ok(Some(row)) = table.next_row() {
        seen.observe(row.cell(column));
    }
    seen.separators().map_err(|[point, comma]| {
        vec![RatesError::MixedSeparators { point: point.to_owned(), comma: comma.to_owned() }]
    })
}

fn parse_rate_row(
    row: TableRow<'_>,
    column_indexes: [Option<usize>; 4],
    separators: Separators,
    base_currency: Currency,
) -> Result<DatedRate, RateRowError> {
    let [currency, cost, per, date] =
        column_indexes.map(|index| index.map_or("", |index| row.cell(index).trim()));
    let currency = Currency::from_code(&canonical_name(currency).to_uppercase())
        .ok_or_else(|| RateRowError::UnknownCurrency(currency.to_owned()))?;
    let form = AmountFormat {
        decimal_separator: Some(separators.decimal),
        ..AmountFormat::with_decimals(RATE_DECIMALS)
    };
    let cost = form.read(cost).map_err(RateRowError::InvalidRate)?;
    let cost = u128::try_from(cost).ok().filter(|cost| *cost > 0).ok_or(RateRowError::NotPositive)?;
    let digits = parse_formatted_integer(per).map_or(per.into(), |(digits, _)| digits);
    let per = if per.is_empty() { Some(1) } else { digits.parse().ok().filter(|per| *per > 0) };
    let per = per.ok_or(RateRowError::InvalidUnits)?;
    let on = if date.is_empty() {
        None
    } else {
        Some(parse_date(date).ok_or_else(|| RateRowError::InvalidDate(date.to_owned()))?)
    };
    let (ledger, base_ledger) = (currency.number().into(), base_currency.number().into());
    let rate = ExchangeRate { ledger, base_ledger, price: cost, units: per, margin_ppm: 0 };
    Ok(DatedRate { currency, date: on, rate })
}

#[cfg(test)]
mod tests {
    use super::*;

    const SAMPLE_RATES_FILE: &str =
        "currency,rate,per,date\nUSD,7.1054,,2026-12-30\nUSD,7.2,1,2026-12-31\nJPY,4.7125,100,2026-12-30\n";

    fn parse_day(text: &str) -> Day {
        Day::parse(text).unwrap()
    }

    #[test]
    fn amounts_are_converted_exactly_and_rounded_once() {
        let base_currency = Currency::from_code("CNY").unwrap();
        let rates = ExchangeRates::parse(base_currency, SAMPLE_RATES_FILE.as_bytes()).unwrap();
        let [thirtieth, last] = ["2026-12-30", "2027-01-02"].map(parse_day);
        assert_eq!(rates.to_base_currency(840, 10_000, thirtieth).unwrap(), 71_054);
        assert_eq!(
            rates.to_base_currency(840, 10_000, last).unwrap(),
            72_000,
            "the latest rate still applies"
        );
        // 1,000 yen cost 47.125 yuan, exactly halfway between two fen, so it rounds to even.
        assert_eq!(rates.to_base_currency(392, 1_000, last).unwrap(), 4_712);
        assert_eq!(rates.to_base_currency(156, 5, last).unwrap(), 5);
        // 100 yuan less a margin of 0.5%, at 7.2.
        let proceeds = |amount, from, to, margin| {
            let [sold, bought] = [from, to].map(|ledger| rates.rate_on(ledger, last).unwrap());
            fen_book::exchange::Quote::new(Amount::new(amount), (&sold, &bought), margin)
                .unwrap()
                .received
                .get()
        };
        assert_eq!(proceeds(10_000, 156, 840, 5_000), 1_381);
        assert_eq!(proceeds(1_381, 840, 392, 0), 2_109);
        let error = rates.to_base_currency(840, 1, parse_day("2026-12-29")).unwrap_err();
        assert!(error.to_string().contains("no exchange rate for USD on 2026-12-29"), "{error}");
        assert!(rates.to_base_currency(840, u128::MAX, last).is_err(), "too large for an amount");
    }

    #[test]
    fn rate_expires_after_a_quarter() {
        let rates =
            ExchangeRates::parse(Currency::from_code("CNY").unwrap(), SAMPLE_RATES_FILE.as_bytes()).unwrap();
        assert_eq!(rates.to_base_currency(840, 100, parse_day("2027-04-02")).unwrap(), 720);
        let day = parse_day("2027-04-03");
        for result in [rates.to_base_currency(840, 100, day).map(drop), rates.rate_on(840, day).map(drop)] {
            let error = result.unwrap_err().to_string();
            assert!(error.contains("USD") && error.contains("2026-12-31"), "{error}");
        }
        assert_eq!(rates.to_base_currency(840, 0, day).unwrap(), 0, "a closed position needs no rate");
    }

    #[test]
    fn rates_parse_in_spreadsheet_formats() {
        let base_currency = Currency::from_code("CNY").unwrap();
        let rates = ExchangeRates::parse(base_currency, "Currency;Rate\nusd;7,2\n".as_bytes()).unwrap();
        assert_eq!(rates.to_base_currency(840, 100, Day::MIN).unwrap(), 720);
        let errors =
            ExchangeRates::parse(base_currency, b"currency,rate\nUSX,7\nUSD,-7\nUSD,0\n").unwrap_err();
        assert_eq!(errors.len(), 3, "{errors:?}");
        assert!(errors[0].to_string().starts_with("line 2: 'USX'"), "{errors:?}");
    }

    #[test]
    fn per_hundred_rate_is_never_read_as_per_unit() {
        let base_currency = Currency::from_code("CNY").unwrap();
        for name in ["per", "Unit", "单位"] {
            let table = format!("currency,name,rate,{name}\nUSD,dollar,710.54,100\nEUR,euro,8.1,\n");
            let rates = ExchangeRates::parse(base_currency, table.as_bytes()).unwrap();
            assert_eq!(rates.to_base_currency(840, 100, Day::MIN).unwrap(), 711, "{name}");
        }
        let errors =
            ExchangeRates::parse(base_currency, b"currency,rate,lot,note\nUSD,710.54,100,x\n").unwrap_err();
        assert!(errors[0].to_string().starts_with("line 2: the column 'lot' has 100"), "{errors:?}");
    }

    #[test]
    fn conflicting_rates_for_one_day_are_rejected() {
        let base_currency = Currency::from_code("CNY").unwrap();
        let errors =
            ExchangeRates::parse(base_currency, b"currency,rate\nUSD,7.1054\nUSD,7.2054\n").unwrap_err();
        let errors: Vec<String> = errors.iter().map(ToString::to_string).collect();
        assert_eq!(errors, ["line 3: USD has another rate on line 2: keep only the correct one"]);
        let twice = "currency,rate,date\nUSD,7.1,2026-12-30\nUSD,7.10,2026-12-30\nUSD,7.2,2026-12-31\n";
        assert!(
            ExchangeRates::parse(base_currency, twice.as_bytes()).is_ok(),
            "a duplicate of the same rate is accepted"
        );
    }
}
