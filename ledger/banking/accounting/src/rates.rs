//! Exchange rates of days, from a table, and what they make of amounts.
//!
//! A row is a foreign currency and what it costs in the bank's own: `USD,7.1054`. `per` says for how many units, as many rates are
//! published for a hundred (`JPY,4.7120,100`); `date` lets one file keep many days, and the last on or before a day counts. A table that
//! may say this in another way, by a column that is not known, is refused, and so are two rates for one day.
//! Arithmetic is exact; a value is rounded once, half to even, and what a customer gets is rounded down.

use crate::fault::AccountingFault;
use fen_payments::rows::written_day;
use fen_tabular::{AmountForm, Signs, SignsSeen, Table, TableForm, TableRow, folded, plain_number};
use fen_terms::{Currency, Day};
use num_bigint::BigUint;
use std::collections::HashMap;
use std::path::Path;

/// Rates are kept with so many decimals.
const DECIMALS: u8 = 9;

/// A margin is stated in parts of so many.
pub const PARTS: u128 = 1_000_000;

/// What banks call the column with the number of units.
const PER: [&str; 14] = [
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
const QUOTED: [&str; 5] = ["10", "100", "1000", "10000", "100000"];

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
    own: Currency,
    rates: Vec<Rate>,
}

/// The product of some factors over that of others; rounded half to even, or down.
fn ratio(times: &[u128], over: &[u128], is_rounded: bool) -> Option<u128> {
    let product =
        |factors: &[u128]| factors.iter().fold(BigUint::from(1_u8), |product, factor| product * *factor);
    let (times, over) = (product(times), product(over));
    if over == BigUint::ZERO {
        return None;
    }
    let (whole, twice_rest) = (&times / &over, (&times % &over) * 2_u8);
    let is_up = is_rounded && (twice_rest > over || (twice_rest == over && whole.bit(0)));
    u128::try_from(whole + u8::from(is_up)).ok()
}

fn units(currency: Currency) -> u128 {
    10_u128.pow(u32::from(currency.decimals()))
}

impl Rates {
    /// Reads a table with the columns `currency` and `rate`, and `per` and `date` where it has them.
    ///
    /// # Errors
    /// Every fault, with its line.
    pub fn parse(own: Currency, bytes: &[u8]) -> Result<Self, Vec<String>> {
        let one = |what: String| vec![what];
        let columns = ["currency", "rate", "per", "date"];
        let form = TableForm {
            columns: columns.map(str::to_owned).to_vec(),
            may_be_short: true,
            ..TableForm::default()
        };
        let mut table = Table::open(bytes, &form).map_err(|fault| one(fault.to_string()))?;
        let mut places = [None; 4];
        for (place, column) in places.iter_mut().zip(columns) {
            *place = table.column(column).map_err(|fault| one(fault.to_string()))?;
        }
        if places[2].is_none() {
            places[2] = units_column(bytes, &form, table.header());
        }
        let [Some(_), Some(_), _, _] = places else {
            return Err(one(
                "rates are a table with the columns currency and rate; per and date may stand beside".into(),
            ));
        };
        // Where no rate shows it, a comma is the decimal sign between semicolons.
        let usual = Signs::of(if table.delimiter() == b',' { '.' } else { ',' });
        let signs = signs(bytes, &form, places[1])?.unwrap_or(usual);
        let unknown: Vec<(usize, String)> = table.header().iter().cloned().enumerate().collect();
        let unknown: Vec<_> =
            unknown.into_iter().filter(|(column, _)| !places.contains(&Some(*column))).collect();
        let (mut rates, mut faults) = (Vec::<Rate>::new(), Vec::new());
        let mut lines: HashMap<(u32, Option<Day>), (Rate, u64)> = HashMap::new();
        while let Some(row) = table.next_row().map_err(|fault| one(fault.to_string()))? {
            let may_be_units = |(column, _): &&(usize, String)| QUOTED.contains(&row.cell(*column));
            if let Some((column, name)) = unknown.iter().find(may_be_units) {
                faults.push(format!(
                    "line {}: the column '{name}' has {}: if the rate is for so many units, call it `per`; else take it out",
                    row.line(),
                    row.cell(*column)
                ));
            }
            let rate = match rate(row, places, signs) {
                Ok(rate) => rate,
                Err(what) => {
                    faults.push(format!("line {}: {what}", row.line()));
                    continue;
                }
            };
            let (known, line) = *lines.entry((rate.currency.number(), rate.on)).or_insert((rate, row.line()));
            if known != rate {
                let day = rate.on.map_or_else(String::new, |day| format!(" on {day}"));
                faults.push(format!(
                    "line {}: {} has another rate{day} on line {line}: leave the one that counts",
                    row.line(),
                    rate.currency
                ));
            }
            rates.push(rate);
        }
        if faults.is_empty() { Ok(Self { own, rates }) } else { Err(faults) }
    }

    /// The same from a file.
    ///
    /// # Errors
    /// In words: where it cannot be read, or has faults.
    pub fn read(own: Currency, path: &Path) -> Result<Self, String> {
        let bytes = std::fs::read(path).map_err(|error| error.to_string())?;
        Self::parse(own, &bytes).map_err(|faults| faults.join("\n"))
    }

    /// The bank's own currency.
    pub fn own(&self) -> Currency {
        self.own
    }

    /// The days on which a rate changes.
    pub(crate) fn changes(&self) -> impl Iterator<Item = Day> {
        self.rates.iter().filter_map(|rate| rate.on)
    }

    /// The first day of which there is a rate of a ledger; none where one counts for all days.
    pub(crate) fn first_of(&self, ledger: u32) -> Option<Day> {
        let own = || self.rates.iter().filter(|rate| rate.currency.number() == ledger);
        if own().any(|rate| rate.on.is_none()) { None } else { own().filter_map(|rate| rate.on).min() }
    }

    /// A ledger's rate of a day: the last that is not of a later one.
    ///
    /// # Errors
    /// Where there is none.
    pub fn of(&self, ledger: u32, day: Day) -> Result<Rate, AccountingFault> {
        let is_in_force =
            |rate: &&Rate| rate.currency.number() == ledger && rate.on.is_none_or(|on| on <= day);
        self.rates.iter().filter(is_in_force).max_by_key(|rate| rate.on).copied().ok_or_else(|| {
            let name = Currency::from_number(ledger)
                .map_or_else(|| format!("ledger {ledger}"), |known| known.code().to_owned());
            AccountingFault::refused(
                format!("there is no rate of {name} for {day}"),
                "add a row with the currency, its rate, and the date if the file has dates",
            )
        })
    }

    /// What an amount of a ledger is worth in minor units of the bank's own currency, on a day.
    ///
    /// # Errors
    /// Where there is no rate, or the value is too large for an amount.
    pub fn value(&self, ledger: u32, amount: u128, day: Day) -> Result<u128, AccountingFault> {
        if ledger == self.own.number() {
            return Ok(amount);
        }
        let rate = self.of(ledger, day)?;
        let (times, over) = rate.fraction(self.own);
        ratio(&[amount, times[0], times[1]], &over, true).ok_or_else(too_large)
    }

    /// What somebody gets for an amount, when the bank keeps so many of a million [`PARTS`] of it.
    ///
    /// # Errors
    /// As [`Rates::value`].
    pub fn exchanged(
        &self,
        amount: u128,
        (from, to): (u32, u32),
        kept: u128,
        day: Day,
    ) -> Result<u128, AccountingFault> {
        let fraction = |ledger: u32| -> Result<([u128; 2], [u128; 3]), AccountingFault> {
            if ledger == self.own.number() {
                return Ok(([1; 2], [1; 3]));
            }
            Ok(self.of(ledger, day)?.fraction(self.own))
        };
        let ((sold, sold_over), (bought, bought_over)) = (fraction(from)?, fraction(to)?);
        let left = PARTS.saturating_sub(kept);
        let times = [&[amount, left][..], &sold[..], &bought_over[..]].concat();
        let over = [&[PARTS][..], &sold_over[..], &bought[..]].concat();
        ratio(&times, &over, false).ok_or_else(too_large)
    }
}

impl Rate {
    /// By what an amount in minor units is multiplied and divided, to be one of the bank's own.
    fn fraction(&self, own: Currency) -> ([u128; 2], [u128; 3]) {
        ([self.cost, units(own)], [10_u128.pow(u32::from(DECIMALS)), self.per, units(self.currency)])
    }
}

fn too_large() -> AccountingFault {
    AccountingFault::refused("an amount is too large to be converted", "look at its rate: is `per` missing?")
}

/// The column that says for how many units a rate is, under another name: nothing but whole numbers stand in it.
fn units_column(bytes: &[u8], form: &TableForm, header: &[String]) -> Option<usize> {
    let column = header.iter().position(|name| PER.contains(&&*folded(name)))?;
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
fn signs(bytes: &[u8], form: &TableForm, column: Option<usize>) -> Result<Option<Signs>, Vec<String>> {
    let (Ok(mut table), Some(column)) = (Table::open(bytes, form), column) else { return Ok(None) };
    let mut seen = SignsSeen::default();
    while let Ok(Some(row)) = table.next_row() {
        seen.look(row.cell(column));
    }
    seen.signs().map_err(|[point, comma]| {
        vec![format!("some rates have a decimal point ('{point}') and others a decimal comma ('{comma}')")]
    })
}

fn rate(row: TableRow<'_>, places: [Option<usize>; 4], signs: Signs) -> Result<Rate, String> {
    let [currency, cost, per, date] = places.map(|place| place.map_or("", |place| row.cell(place).trim()));
    let currency = Currency::from_code(&folded(currency).to_uppercase())
        .ok_or_else(|| format!("'{currency}' is no ISO 4217 code such as USD"))?;
    let form = AmountForm { decimal: Some(signs.decimal), ..AmountForm::of(DECIMALS) };
    let cost = form.read(cost).map_err(|fault| format!("{fault}; {}", fault.help()))?;
    let cost = u128::try_from(cost).ok().filter(|cost| *cost > 0).ok_or("a rate is above nothing")?;
    let digits = plain_number(per).map_or(per.into(), |(digits, _)| digits);
    let per = if per.is_empty() { Some(1) } else { digits.parse().ok().filter(|per| *per > 0) };
    let per = per.ok_or("`per` is a whole number of units, such as 100")?;
    let on = if date.is_empty() {
        None
    } else {
        Some(written_day(date).ok_or_else(|| format!("invalid date '{date}': use YYYY-MM-DD"))?)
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
        let own = Currency::from_code("CNY").unwrap();
        let rates = Rates::parse(own, FILE.as_bytes()).unwrap();
        let [thirtieth, last] = ["2026-12-30", "2027-01-02"].map(day);
        assert_eq!(rates.value(840, 10_000, thirtieth).unwrap(), 71_054);
        assert_eq!(rates.value(840, 10_000, last).unwrap(), 72_000, "the last rate counts on");
        // 1,000 yen cost 47.125 yuan, half way between two fen: to the even one.
        assert_eq!(rates.value(392, 1_000, last).unwrap(), 4_712);
        assert_eq!(rates.value(156, 5, last).unwrap(), 5);
        // 100 yuan less half a percent, at 7.2.
        assert_eq!(rates.exchanged(10_000, (156, 840), 5_000, last).unwrap(), 1_381);
        assert_eq!(rates.exchanged(1_381, (840, 392), 0, last).unwrap(), 2_109);
        let fault = rates.value(840, 1, day("2026-12-29")).unwrap_err();
        assert!(fault.to_string().contains("no rate of USD for 2026-12-29"), "{fault}");
        assert!(rates.value(840, u128::MAX, last).is_err(), "too large for an amount");
    }

    #[test]
    fn rates_are_read_as_people_save_them() {
        let own = Currency::from_code("CNY").unwrap();
        let rates = Rates::parse(own, "Currency;Rate\nusd;7,2\n".as_bytes()).unwrap();
        assert_eq!(rates.value(840, 100, Day::MIN).unwrap(), 720);
        let faults = Rates::parse(own, b"currency,rate\nUSX,7\nUSD,-7\nUSD,0\n").unwrap_err();
        assert_eq!(faults.len(), 3, "{faults:?}");
        assert!(faults[0].starts_with("line 2: 'USX'"), "{faults:?}");
    }

    #[test]
    fn a_rate_for_a_hundred_units_is_never_taken_for_one() {
        let own = Currency::from_code("CNY").unwrap();
        for name in ["per", "Unit", "单位"] {
            let table = format!("currency,name,rate,{name}\nUSD,dollar,710.54,100\nEUR,euro,8.1,\n");
            let rates = Rates::parse(own, table.as_bytes()).unwrap();
            assert_eq!(rates.value(840, 100, Day::MIN).unwrap(), 711, "{name}");
        }
        let faults = Rates::parse(own, b"currency,rate,lot,note\nUSD,710.54,100,x\n").unwrap_err();
        assert!(faults[0].starts_with("line 2: the column 'lot' has 100"), "{faults:?}");
    }

    #[test]
    fn two_rates_of_one_day_are_refused() {
        let own = Currency::from_code("CNY").unwrap();
        let faults = Rates::parse(own, b"currency,rate\nUSD,7.1054\nUSD,7.2054\n").unwrap_err();
        assert_eq!(faults, ["line 3: USD has another rate on line 2: leave the one that counts"]);
        let twice = "currency,rate,date\nUSD,7.1,2026-12-30\nUSD,7.10,2026-12-30\nUSD,7.2,2026-12-31\n";
        assert!(Rates::parse(own, twice.as_bytes()).is_ok(), "the same one says nothing new");
    }
}
