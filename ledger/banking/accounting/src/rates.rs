//! Exchange rates of days, from a table, and what they make of amounts.
//!
//! A row is a foreign currency and what it costs in the bank's own: `USD,7.1054`. `per` says for how many units, as many rates are
//! published for a hundred (`JPY,4.7120,100`); `date` lets one file keep many days, and the last on or before a day counts. A table that
//! may say this in another way, by a column that is not known, is refused, and so are two rates for one day.
//! Arithmetic is exact; a value is rounded once, half to even, and what a customer gets is rounded down.

use crate::error::AccountingError;
use fen_payments::rows::parse_date;
use fen_tabular::{AmountFormat, Separators, SeparatorDetector, Table, TableConfig, TableRow, folded, plain_number};
use fen_terms::{Currency, Day};
use num_bigint::BigUint;
use std::collections::HashMap;
use std::path::Path;

/// Rates are kept with so many decimals.
const DECIMALS: u8 = 9;

/// A margin is stated in parts of so many.
pub const PARTS: u128 = 1_000_000;

/// What banks call the column with the number of units.
const PER_COLUMN_NAMES: [&str; 14] = [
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

/// Units that rates are quoted for.
const QUOTATION_UNITS: [&str; 5] = ["10", "100", "1000", "10000", "100000"];

/// What a foreign currency costs on a day.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Rate {
    /// The foreign currency.
    pub currency: Currency,
    /// Of which day; none where the file does not tell.
    pub on: Option<Day>,
    /// In the bank's own currency, with nine decimals,
    cost: u128,
    /// for so many units.
    per: u128,
}

/// See the module.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Rates {
    base_currency: Currency,
    rates: Vec<Rate>,
}

/// The product of some factors over that of others; rounded half to even, or down.
fn ratio(numerator: &[u128], denominator: &[u128], round_half_even: bool) -> Option<u128> {
    let product =
        |factors: &[u128]| factors.iter().fold(BigUint::from(1_u8), |product, factor| product * *factor);
    let (numerator, denominator) = (product(numerator), product(denominator));
    if denominator == BigUint::ZERO {
        return None;
    }
    let (quotient, twice_remainder) = (&numerator / &denominator, (&numerator % &denominator) * 2_u8);
    let round_up = round_half_even && (twice_remainder > denominator || (twice_remainder == denominator && quotient.bit(0)));
    u128::try_from(quotient + u8::from(round_up)).ok()
}

fn units(currency: Currency) -> u128 {
    10_u128.pow(u32::from(currency.decimals()))
}

impl Rates {
    /// Reads a table with the columns `currency` and `rate`, and `per` and `date` where it has them.
    ///
    /// # Errors
    /// Every fault, with its line.
    pub fn parse(base_currency: Currency, bytes: &[u8]) -> Result<Self, Vec<String>> {
        let single_error = |message: String| vec![message];
        let columns = ["currency", "rate", "per", "date"];
        let form = TableConfig {
            columns: columns.map(str::to_owned).to_vec(),
            allow_short_rows: true,
            ..TableConfig::default()
        };
        let mut table = Table::open(bytes, &form).map_err(|error| single_error(error.to_string()))?;
        let mut column_indexes = [None; 4];
        for (index, column) in column_indexes.iter_mut().zip(columns) {
            *index = table.column(column).map_err(|error| single_error(error.to_string()))?;
        }
        if column_indexes[2].is_none() {
            column_indexes[2] = units_column(bytes, &form, table.header());
        }
        let [Some(_), Some(_), _, _] = column_indexes else {
            return Err(single_error(
                "rates are a table with the columns currency and rate; per and date may stand beside".into(),
            ));
        };
        // Where no rate shows it, a comma is the decimal sign between semicolons.
        let default_separators = Separators::of(if table.delimiter() == b',' { '.' } else { ',' });
        let separators = detect_separators(bytes, &form, column_indexes[1])?.unwrap_or(default_separators);
        let unknown: Vec<(usize, String)> = table.header().iter().cloned().enumerate().collect();
        let unknown: Vec<_> =
            unknown.into_iter().filter(|(column, _)| !column_indexes.contains(&Some(*column))).collect();
        let (mut rates, mut errors) = (Vec::<Rate>::new(), Vec::new());
        let mut lines: HashMap<(u32, Option<Day>), (Rate, u64)> = HashMap::new();
        while let Some(row) = table.next_row().map_err(|error| single_error(error.to_string()))? {
            let may_be_units = |(column, _): &&(usize, String)| QUOTATION_UNITS.contains(&row.cell(*column));
            if let Some((column, name)) = unknown.iter().find(may_be_units) {
                errors.push(format!(
                    "line {}: the column '{name}' has {}: if the rate is for so many units, call it `per`; else take it out",
                    row.line(),
                    row.cell(*column)
                ));
            }
            let rate = match rate(row, column_indexes, separators) {
                Ok(rate) => rate,
                Err(message) => {
                    errors.push(format!("line {}: {message}", row.line()));
                    continue;
                }
            };
            let (previous, line) = *lines.entry((rate.currency.number(), rate.on)).or_insert((rate, row.line()));
            if previous != rate {
                let day = rate.on.map_or_else(String::new, |day| format!(" on {day}"));
                errors.push(format!(
                    "line {}: {} has another rate{day} on line {line}: leave the one that counts",
                    row.line(),
                    rate.currency
                ));
            }
            rates.push(rate);
        }
        if errors.is_empty() { Ok(Self { base_currency, rates }) } else { Err(errors) }
    }

    /// The same from a file.
    ///
    /// # Errors
    /// In words: where it cannot be read, or has faults.
    pub fn read(base_currency: Currency, path: &Path) -> Result<Self, String> {
        let bytes = std::fs::read(path).map_err(|error| error.to_string())?;
        Self::parse(base_currency, &bytes).map_err(|errors| errors.join("\n"))
    }

    /// The bank's own currency.
    pub fn base_currency(&self) -> Currency {
        self.base_currency
    }

    /// The days on which a rate changes.
    pub(crate) fn change_dates(&self) -> impl Iterator<Item = Day> {
        self.rates.iter().filter_map(|rate| rate.on)
    }

    /// The first day of which there is a rate of a ledger; none where one counts for all days.
    pub(crate) fn first_rate_date(&self, ledger: u32) -> Option<Day> {
        let ledger_rates = || self.rates.iter().filter(|rate| rate.currency.number() == ledger);
        if ledger_rates().any(|rate| rate.on.is_none()) { None } else { ledger_rates().filter_map(|rate| rate.on).min() }
    }

    /// A ledger's rate of a day: the last that is not of a later one.
    ///
    /// # Errors
    /// Where there is none.
    pub fn of(&self, ledger: u32, day: Day) -> Result<Rate, AccountingError> {
        let is_in_force =
            |rate: &&Rate| rate.currency.number() == ledger && rate.on.is_none_or(|on| on <= day);
        self.rates.iter().filter(is_in_force).max_by_key(|rate| rate.on).copied().ok_or_else(|| {
            let name = Currency::from_number(ledger)
                .map_or_else(|| format!("ledger {ledger}"), |currency| currency.code().to_owned());
            AccountingError::rejected(
                format!("there is no rate of {name} for {day}"),
                "add a row with the currency, its rate, and the date if the file has dates",
            )
        })
    }

    /// What an amount of a ledger is worth in minor units of the bank's own currency, on a day.
    ///
    /// # Errors
    /// Where there is no rate, or the value is too large for an amount.
    pub fn value(&self, ledger: u32, amount: u128, day: Day) -> Result<u128, AccountingError> {
        if ledger == self.base_currency.number() {
            return Ok(amount);
        }
        let rate = self.of(ledger, day)?;
        let (numerator, denominator) = rate.fraction(self.base_currency);
        ratio(&[amount, numerator[0], numerator[1]], &denominator, true).ok_or_else(too_large)
    }

    /// What somebody gets for an amount, when the bank keeps so many of a million [`PARTS`] of it.
    ///
    /// # Errors
    /// As [`Rates::value`].
    pub fn exchanged(
        &self,
        amount: u128,
        (from, to): (u32, u32),
        margin_ppm: u128,
        day: Day,
    ) -> Result<u128, AccountingError> {
        let fraction = |ledger: u32| -> Result<([u128; 2], [u128; 3]), AccountingError> {
            if ledger == self.base_currency.number() {
                return Ok(([1; 2], [1; 3]));
            }
            Ok(self.of(ledger, day)?.fraction(self.base_currency))
        };
        let ((sold, sold_divisors), (bought, bought_divisors)) = (fraction(from)?, fraction(to)?);
        let net_ppm = PARTS.saturating_sub(margin_ppm);
        let numerator = [&[amount, net_ppm][..], &sold[..], &bought_divisors[..]].concat();
        let denominator = [&[PARTS][..], &sold_divisors[..], &bought[..]].concat();
        ratio(&numerator, &denominator, false).ok_or_else(too_large)
    }
}

impl Rate {
    /// By what an amount in minor units is multiplied and divided, to be one of the bank's own.
    fn fraction(&self, base_currency: Currency) -> ([u128; 2], [u128; 3]) {
        ([self.cost, units(base_currency)], [10_u128.pow(u32::from(DECIMALS)), self.per, units(self.currency)])
    }
}

fn too_large() -> AccountingError {
    AccountingError::rejected("an amount is too large to be converted", "look at its rate: is `per` missing?")
}

/// The column that says for how many units a rate is, under another name: nothing but whole numbers stand in it.
fn units_column(bytes: &[u8], form: &TableConfig, header: &[String]) -> Option<usize> {
    let column = header.iter().position(|name| PER_COLUMN_NAMES.contains(&&*folded(name)))?;
    let mut table = Table::open(bytes, form).ok()?;
    while let Ok(Some(row)) = table.next_row() {
        let cell = row.cell(column);
        let digits = plain_number(cell).map_or(cell.into(), |(digits, _)| digits);
        if !digits.bytes().all(|byte| byte.is_ascii_digit()) {
            return None;
        }
    }
    Some(column)
}

/// The signs that the rates of a file show.
fn detect_separators(bytes: &[u8], form: &TableConfig, column: Option<usize>) -> Result<Option<Separators>, Vec<String>> {
    let (Ok(mut table), Some(column)) = (Table::open(bytes, form), column) else { return Ok(None) };
    let mut seen = SeparatorDetector::default();
    while let Ok(Some(row)) = table.next_row() {
        seen.observe(row.cell(column));
    }
    seen.separators().map_err(|[point, comma]| {
        vec![format!("some rates have a decimal point ('{point}') and others a decimal comma ('{comma}')")]
    })
}

fn rate(row: TableRow<'_>, column_indexes: [Option<usize>; 4], separators: Separators) -> Result<Rate, String> {
    let [currency, cost, per, date] = column_indexes.map(|index| index.map_or("", |index| row.cell(index).trim()));
    let currency = Currency::from_code(&folded(currency).to_uppercase())
        .ok_or_else(|| format!("'{currency}' is no ISO 4217 code such as USD"))?;
    let form = AmountFormat { decimal: Some(separators.decimal), ..AmountFormat::of(DECIMALS) };
    let cost = form.read(cost).map_err(|error| format!("{error}; {}", error.help()))?;
    let cost = u128::try_from(cost).ok().filter(|cost| *cost > 0).ok_or("a rate is above nothing")?;
    let digits = plain_number(per).map_or(per.into(), |(digits, _)| digits);
    let per = if per.is_empty() { Some(1) } else { digits.parse().ok().filter(|per| *per > 0) };
    let per = per.ok_or("`per` is a whole number of units, such as 100")?;
    let on = if date.is_empty() {
        None
    } else {
        Some(parse_date(date).ok_or_else(|| format!("invalid date '{date}': use YYYY-MM-DD"))?)
    };
    Ok(Rate { currency, on, cost, per })
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: &str =
        "currency,rate,per,date\nUSD,7.1054,,2026-12-30\nUSD,7.2,1,2026-12-31\nJPY,4.7125,100,2026-12-30\n";

    fn day(text: &str) -> Day {
        Day::parse(text).unwrap()
    }

    #[test]
    fn amounts_are_converted_exactly_and_rounded_once() {
        let base_currency = Currency::from_code("CNY").unwrap();
        let rates = Rates::parse(base_currency, FILE.as_bytes()).unwrap();
        let [thirtieth, last] = ["2026-12-30", "2027-01-02"].map(day);
        assert_eq!(rates.value(840, 10_000, thirtieth).unwrap(), 71_054);
        assert_eq!(rates.value(840, 10_000, last).unwrap(), 72_000, "the last rate counts on");
        // 1,000 yen cost 47.125 yuan, half way between two fen: to the even one.
        assert_eq!(rates.value(392, 1_000, last).unwrap(), 4_712);
        assert_eq!(rates.value(156, 5, last).unwrap(), 5);
        // 100 yuan less half a percent, at 7.2.
        assert_eq!(rates.exchanged(10_000, (156, 840), 5_000, last).unwrap(), 1_381);
        assert_eq!(rates.exchanged(1_381, (840, 392), 0, last).unwrap(), 2_109);
        let error = rates.value(840, 1, day("2026-12-29")).unwrap_err();
        assert!(error.to_string().contains("no rate of USD for 2026-12-29"), "{error}");
        assert!(rates.value(840, u128::MAX, last).is_err(), "too large for an amount");
    }

    #[test]
    fn rates_parse_in_spreadsheet_formats() {
        let base_currency = Currency::from_code("CNY").unwrap();
        let rates = Rates::parse(base_currency, "Currency;Rate\nusd;7,2\n".as_bytes()).unwrap();
        assert_eq!(rates.value(840, 100, Day::MIN).unwrap(), 720);
        let errors = Rates::parse(base_currency, b"currency,rate\nUSX,7\nUSD,-7\nUSD,0\n").unwrap_err();
        assert_eq!(errors.len(), 3, "{errors:?}");
        assert!(errors[0].starts_with("line 2: 'USX'"), "{errors:?}");
    }

    #[test]
    fn per_hundred_rate_is_never_read_as_per_unit() {
        let base_currency = Currency::from_code("CNY").unwrap();
        for name in ["per", "Unit", "单位"] {
            let table = format!("currency,name,rate,{name}\nUSD,dollar,710.54,100\nEUR,euro,8.1,\n");
            let rates = Rates::parse(base_currency, table.as_bytes()).unwrap();
            assert_eq!(rates.value(840, 100, Day::MIN).unwrap(), 711, "{name}");
        }
        let errors = Rates::parse(base_currency, b"currency,rate,lot,note\nUSD,710.54,100,x\n").unwrap_err();
        assert!(errors[0].starts_with("line 2: the column 'lot' has 100"), "{errors:?}");
    }

    #[test]
    fn conflicting_rates_for_one_day_are_rejected() {
        let base_currency = Currency::from_code("CNY").unwrap();
        let errors = Rates::parse(base_currency, b"currency,rate\nUSD,7.1054\nUSD,7.2054\n").unwrap_err();
        assert_eq!(errors, ["line 3: USD has another rate on line 2: leave the one that counts"]);
        let twice = "currency,rate,date\nUSD,7.1,2026-12-30\nUSD,7.10,2026-12-30\nUSD,7.2,2026-12-31\n";
        assert!(Rates::parse(base_currency, twice.as_bytes()).is_ok(), "the same one says nothing new");
    }
}
