//! The rules under which a bank takes files, in TOML: what columns mean, which accounts are opened, whose release a
//! file waits for, and which days it is done on. A key that is not known is refused.

use crate::values::{self, AmountSeparators};
use crate::legacy_accounts::legacy_ids;
use fen_book::loan::holidays::{Holidays, Roll, WEEKDAYS};
use fen_book::{AccountFlags, Code};
use fen_tabular::{Separators, TextEncoding};
use fen_terms::Day;
use jiff::Timestamp;
use jiff::tz::{Offset, TimeZone};
use serde::Deserialize;
use std::collections::BTreeMap;
use unicode_normalization::UnicodeNormalization as _;
use uuid::Uuid;

/// Every field of an item in CSV and NDJSON.
pub const FIELDS: [&str; 17] = [
    "id",
    "instruction_id",
    "act",
    "loan_id",
    "product_id",
    "debit_account",
    "credit_account",
    "amount",
    "currency",
    "on",
    "periods",
    "annual_rate",
    "daily_rate",
    "first_due_on",
    "remittance",
    "debtor_name",
    "creditor_name",
];

/// The rules as they are written; the example that comes with Fen, `ops/examples/batch.toml`, explains each key.
#[derive(Deserialize, Clone, Default, Debug)]
#[serde(deny_unknown_fields, default)]
pub struct Rules {
    /// Names of accounts and loans that are no numbers become ids under this; without it they are refused.
    pub namespace: Option<String>,
    /// What is true of every item that does not say otherwise: field names and their values.
    pub every: BTreeMap<String, String>,
    /// The outer form of CSV files.
    pub csv: CsvFormat,
    /// Plain transfers.
    pub transfer: TransferRule,
    /// Accounts that are opened when money comes for them.
    pub open: Option<OpenRule>,
    /// Four eyes.
    pub release: ApprovalRule,
    /// Days.
    pub dates: DateRule,
    /// Direct debits and collections.
    pub collect: CollectRule,
}

/// The outer form of CSV files.
#[derive(Deserialize, Clone, Debug)]
#[serde(deny_unknown_fields, default)]
pub struct CsvFormat {
    /// Between columns; one ASCII character.
    pub delimiter: char,
    /// Around texts; one ASCII character.
    pub quote: char,
    /// Fields of an item, and the columns (by their names in the header) where they stand; a column with a field's
    /// own name needs no entry.
    pub columns: BTreeMap<String, String>,
    /// Columns that mean nothing here.
    pub ignore: Vec<String>,
    /// How bytes are letters, where the file does not show it: `windows-1252`, `gb18030`; also of NDJSON.
    pub encoding: Option<String>,
    /// What stands before the decimals of amounts, `.` or `,`; where it is not stated, the amounts tell it.
    pub decimal: Option<char>,
    /// What stands between thousands; where only the decimal sign is stated, the other one.
    pub thousands: Option<char>,
    /// Which comes first in days with slashes; where it is not stated, the days tell it.
    pub dates: Option<DateOrder>,
}

/// Which comes first where a day is written as `04/11/2026`.
#[derive(Deserialize, Clone, Copy, PartialEq, Eq, Debug)]
pub enum DateOrder {
    /// As in most countries.
    #[serde(rename = "dd/mm/yyyy")]
    DayFirst,
    /// As in the United States.
    #[serde(rename = "mm/dd/yyyy")]
    MonthFirst,
}

impl CsvFormat {
    /// The signs in amounts, as far as they are stated.
    pub(crate) fn separators(&self) -> AmountSeparators {
        let other = self.decimal.map(|decimal| Separators::of(decimal).thousands);
        AmountSeparators { decimal: self.decimal, thousands: self.thousands.or(other) }
    }
}

impl Default for CsvFormat {
    fn default() -> Self {
        Self {
            delimiter: ',',
            quote: '"',
            columns: BTreeMap::new(),
            ignore: Vec::new(),
            encoding: None,
            decimal: None,
            thousands: None,
            dates: None,
        }
    }
}

/// Plain transfers.
#[derive(Deserialize, Clone, Debug)]
#[serde(deny_unknown_fields, default)]
pub struct TransferRule {
    /// The reason's code in the bank's chart.
    pub code: u16,
}

impl Default for TransferRule {
    fn default() -> Self {
        Self { code: 1 }
    }
}

/// Accounts that are opened when money comes for them.
#[derive(Deserialize, Clone, Debug)]
#[serde(deny_unknown_fields)]
pub struct OpenRule {
    /// Their code in the bank's chart.
    pub code: u16,
    /// Their flags, by the names of `fen exec`.
    #[serde(default)]
    pub flags: Vec<String>,
}

/// Four eyes.
#[derive(Deserialize, Clone, Default, Debug)]
#[serde(deny_unknown_fields, default)]
pub struct ApprovalRule {
    /// A file that comes to more than this, in major units, waits for a second person; nothing is never.
    pub above: Option<String>,
}

/// What is done with a day that is past.
#[derive(Deserialize, Clone, Copy, Default, PartialEq, Eq, Debug)]
#[serde(rename_all = "snake_case")]
pub enum PastDates {
    /// On the bank's day.
    #[default]
    Today,
    /// Loan events count from the day that they state.
    AsStated,
    /// It is refused.
    Refuse,
}

/// Days.
#[derive(Deserialize, Clone, Default, Debug)]
#[serde(deny_unknown_fields, default)]
pub struct DateRule {
    /// What is done with a day that is past.
    pub past: PastDates,
    /// A file that comes later than this time (`16:30`) of the bank's day, by the bank's zone, is for the next business day.
    pub cut_off: Option<String>,
    /// The bank's zone, as hours from Greenwich.
    pub zone_hours: i8,
    /// The same by its name (`Asia/Kolkata`, with summer time where it has one) or as `+05:30`.
    pub zone: Option<String>,
    /// Days of the week without business; what is for one of them is done on the next business day.
    pub weekend: Vec<String>,
    /// Days off beside them, rising.
    pub days_off: Vec<String>,
    /// Days that are worked although they fall on a weekend, rising.
    pub working_days: Vec<String>,
}

/// Direct debits and collections.
#[derive(Deserialize, Clone, Copy, Default, Debug)]
#[serde(deny_unknown_fields, default)]
pub struct CollectRule {
    /// Whether a repayment takes what is there, if it is not all.
    pub partly: bool,
    /// On how many later days what was not there is asked for again.
    pub retry_days: u16,
}

impl CollectRule {
    /// Whether more is done about a repayment that was short.
    pub(crate) fn allows_partial_or_retry(self) -> bool {
        self.partly || self.retry_days > 0
    }
}

impl Rules {
    /// Reads rules.
    ///
    /// # Errors
    /// In words, with the place.
    pub fn parse(decode: &str) -> Result<Self, String> {
        let rules: Self = fen_tabular::from_toml(decode).map_err(|error| simplify_parse_error(&error))?;
        rules.check()?;
        Ok(rules)
    }

    /// The text of a file of rules, however an editor saved it.
    ///
    /// # Errors
    /// In words, where its bytes are no text that shows its encoding.
    pub fn decode(bytes: &[u8]) -> Result<String, String> {
        fen_tabular::read_document(bytes).map_err(|error| error.to_string())
    }

    fn check(&self) -> Result<(), String> {
        if !self.csv.delimiter.is_ascii() || !self.csv.quote.is_ascii() {
            return Err("csv: delimiter and quote must be ASCII characters".into());
        }
        if self.csv.encoding.is_some() && self.encoding().is_none() {
            return Err("csv.encoding: no encoding that is known; utf-8, windows-1252 or gb18030 are".into());
        }
        let is_decimal = |separator: char| matches!(separator, '.' | ',');
        if !self.csv.decimal.is_none_or(is_decimal)
            || (self.csv.decimal.is_some() && self.csv.decimal == self.csv.thousands)
        {
            return Err("csv.decimal: '.' or ',', and another sign than csv.thousands".into());
        }
        if self.transfer.code == 0 || self.open.as_ref().is_some_and(|open| open.code == 0) {
            return Err("transfer.code, open.code: no code may be 0".into());
        }
        let is_field = |name: &String| FIELDS.contains(&name.as_str());
        if let Some(name) = self.csv.columns.keys().chain(self.every.keys()).find(|name| !is_field(name)) {
            return Err(format!("'{name}' is not a field; fields are {}", FIELDS.join(", ")));
        }
        self.open_flags()?;
        self.cut_off_minutes()?;
        self.holidays()?;
        if let Some(above) = &self.release.above {
            crate::item::Sum::parse(above)
                .ok_or_else(|| format!("release.above: '{above}' is not an amount"))?;
        }
        if !(-12..=14).contains(&self.dates.zone_hours) {
            return Err("dates.zone_hours: from -12 to 14".into());
        }
        self.zone()?;
        Ok(())
    }

    /// The encoding that is stated for files that do not show theirs.
    pub(crate) fn encoding(&self) -> Option<TextEncoding> {
        self.csv.encoding.as_deref().and_then(TextEncoding::from_label)
    }

    /// The id that a name stands for.
    pub(crate) fn id(&self, name: &str) -> Option<u128> {
        if let Some(id) = values::id(name) {
            return Some(id);
        }
        let namespace = self.uuid().filter(|_| !name.is_empty())?;
        Some(Uuid::new_v5(&namespace, normalize(name).as_bytes()).as_u128())
    }

    /// The namespace under which names become ids.
    fn uuid(&self) -> Option<Uuid> {
        let name = self.namespace.as_deref()?;
        let derive_from_name = || Uuid::new_v5(&Uuid::NAMESPACE_OID, normalize(name).as_bytes());
        Some(Uuid::parse_str(name).unwrap_or_else(|_| derive_from_name()))
    }

    /// The ids that earlier releases made of an IBAN; none of any other name.
    pub(crate) fn former_ids(&self, name: &str) -> Vec<u128> {
        let namespace = self.uuid().filter(|_| values::lenient_iban(name).is_some());
        namespace.map(|namespace| legacy_ids(&namespace, &normalize(name))).unwrap_or_default()
    }

    /// The flags of accounts that are opened.
    ///
    /// # Errors
    /// Names one that is none.
    pub(crate) fn open_flags(&self) -> Result<AccountFlags, String> {
        let mut flags = AccountFlags::NONE;
        for name in self.open.iter().flat_map(|open| &open.flags) {
            let disallowed = [AccountFlags::LINKED, AccountFlags::IMPORTED, AccountFlags::CLOSED];
            let found = AccountFlags::NAMES
                .iter()
                .find(|(known, flag)| known == name && !disallowed.contains(flag));
            let (_, flag) = found.ok_or_else(|| format!("open.flags: '{name}' is not a flag here"))?;
            flags = flags.with(*flag);
        }
        Ok(flags)
    }

    /// The code of plain transfers.
    pub(crate) fn transfer_code(&self) -> Code {
        Code::new(self.transfer.code)
    }

    /// Whether a file that comes to so much waits for a second person.
    pub fn needs_approval(&self, sum: crate::item::Sum) -> bool {
        let above = self.release.above.as_deref().and_then(crate::item::Sum::parse);
        above.is_some_and(|above| sum > above)
    }

    /// The bank's days off.
    pub(crate) fn holidays(&self) -> Result<Holidays, String> {
        let days = |name: &str, texts: &[String]| -> Result<Vec<Day>, String> {
            let day = |decode: &String| {
                Day::parse(decode)
                    .ok_or_else(|| format!("dates.{name}: '{decode}' is not a date like 2026-10-01"))
            };
            texts.iter().map(day).collect()
        };
        let weekday = |decode: &String| {
            let known = WEEKDAYS.iter().find(|(_, name)| name.eq_ignore_ascii_case(decode));
            known
                .map(|(day, _)| *day)
                .ok_or_else(|| format!("dates.weekend: '{decode}' is not a day of the week"))
        };
        let holidays = Holidays {
            roll: Roll::Following,
            weekend: self.dates.weekend.iter().map(weekday).collect::<Result<_, _>>()?,
            days_off: days("days_off", &self.dates.days_off)?,
            working_days: days("working_days", &self.dates.working_days)?,
        };
        if !holidays.rises() || WEEKDAYS.iter().all(|(day, _)| holidays.weekend.contains(day)) {
            return Err("dates: list each day once, in order, and leave a day for business".to_owned());
        }
        Ok(holidays)
    }

    /// The first business day on which something of a file can be done that comes at an instant of the calendar, while
    /// the bank's day is `today`.
    pub(crate) fn earliest_business_day(&self, today: Day, now: (Day, u16)) -> Day {
        let cut_off = self.cut_off_minutes().ok().flatten();
        let is_after_cut_off = cut_off.is_some_and(|cut_off| now > (today, cut_off));
        let day = if is_after_cut_off { today.plus_days(1).unwrap_or(today) } else { today };
        self.holidays().map_or(day, |holidays| holidays.rolled(day))
    }

    /// The bank's zone.
    fn zone(&self) -> Result<TimeZone, String> {
        let Some(name) = &self.dates.zone else {
            return Ok(TimeZone::fixed(Offset::constant(self.dates.zone_hours)));
        };
        if self.dates.zone_hours != 0 {
            return Err("dates: give zone or zone_hours, not both".to_owned());
        }
        let offset =
            name.strip_prefix('+').map(|decode| (1, decode)).or(name.strip_prefix('-').map(|decode| (-1, decode)));
        let zone = match offset {
            Some((sign, decode)) => minutes(decode)
                .and_then(|minutes| Offset::from_seconds(sign * i32::from(minutes) * 60).ok())
                .map(TimeZone::fixed),
            None => TimeZone::get(name).ok(),
        };
        zone.ok_or_else(|| format!("dates.zone: '{name}' is not a zone like Europe/Berlin or +05:30"))
    }

    /// The day and its minute in the bank's zone, by seconds since 1970.
    pub fn local_time(&self, seconds: i64) -> (Day, u16) {
        let local_time = self.zone().ok().zip(Timestamp::from_second(seconds).ok());
        let Some(local_time) = local_time.map(|(zone, instant)| zone.to_datetime(instant)) else {
            return (Day::MIN, 0);
        };
        let (hour, minute) = (local_time.hour().unsigned_abs(), local_time.minute().unsigned_abs());
        (Day::parse(&local_time.date().to_string()).unwrap_or(Day::MIN), u16::from(hour) * 60 + u16::from(minute))
    }

    /// The day of an instant as it is written; in the bank's own zone where both name one.
    pub(crate) fn day_of_instant(&self, decode: &str) -> Option<Day> {
        let written = Day::parse(decode.get(..10)?)?;
        let has_zone = self.dates.zone.is_some() || self.dates.zone_hours != 0;
        let instant = decode.parse::<Timestamp>().ok().filter(|_| has_zone);
        Some(instant.map_or(written, |instant| self.local_time(instant.as_second()).0))
    }

    /// The cut-off, in minutes of the day.
    fn cut_off_minutes(&self) -> Result<Option<u16>, String> {
        let Some(decode) = &self.dates.cut_off else { return Ok(None) };
        minutes(decode).map(Some).ok_or_else(|| format!("dates.cut_off: '{decode}' is not a time like 16:30"))
    }

    /// The default of a field, if it has one.
    pub(crate) fn default_of(&self, field: &str) -> &str {
        self.every.get(field).map_or("", String::as_str)
    }
}

/// A fault of the parser without the names that programmers have for values.
fn simplify_parse_error(error: &str) -> String {
    let Some((before, detail)) = error.split_once("invalid type: ") else { return error.to_owned() };
    let (found, expected) = detail.split_once(", expected ").unwrap_or((detail, ""));
    let is_number = ["u8", "u16", "u32", "u64", "i8", "i16", "i32", "i64"].contains(&expected.trim());
    let hint = match () {
        () if is_number && found.starts_with("string") => "a number is wanted: write it without quotes",
        () if is_number => "a whole number is wanted",
        () if expected.starts_with("a string") => "a text is wanted: write it in quotes",
        () if expected.starts_with("a sequence") => "a list is wanted: write it in brackets, [\"...\"]",
        () if expected.starts_with("a boolean") => "true or false is wanted, without quotes",
        () => return error.to_owned(),
    };
    format!("{before}{hint}")
}

/// However a system writes accents, a name is the same one.
fn normalize(text: &str) -> String {
    text.nfc().collect()
}

/// Minutes of a time like `16:30`.
fn minutes(text: &str) -> Option<u16> {
    let (hours, minutes) = text.split_once(':')?;
    let (hours, minutes): (u16, u16) = (hours.parse().ok()?, minutes.parse().ok()?);
    (hours < 24 && minutes < 60).then_some(hours * 60 + minutes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_name_the_invalid_setting() {
        assert!(Rules::parse("colour = 1").unwrap_err().contains("colour"));
        assert!(Rules::parse("[every]\nshoe = \"1\"").unwrap_err().contains("'shoe' is not a field"));
        assert!(Rules::parse("[dates]\ncut_off = \"25:00\"").unwrap_err().contains("cut_off"));
        assert!(Rules::parse("[open]\ncode = 1\nflags = [\"linked\"]").unwrap_err().contains("linked"));
        assert!(Rules::parse("[release]\nabove = \"x\"").unwrap_err().contains("release.above"));
        assert!(Rules::parse("[open]\ncode = \"2001\"").unwrap_err().ends_with("write it without quotes"));
        assert!(Rules::parse("[csv]\ndates = \"x\"").unwrap_err().contains("dd/mm/yyyy"));
        assert!(Rules::parse("[dates]\nweekend = [\"Saturday\"]").is_ok());
        assert_eq!(Rules::parse("").unwrap().transfer.code, 1);
    }

    #[test]
    fn file_after_cut_off_moves_to_next_business_day() {
        let rules =
            "[dates]\ncut_off = \"16:30\"\nweekend = [\"saturday\", \"sunday\"]\ndays_off = [\"2026-10-05\"]";
        let rules = Rules::parse(rules).unwrap();
        let day = |text: &str| Day::parse(text).unwrap();
        let (thursday, friday) = (day("2026-10-01"), day("2026-10-02"));
        let half_past_four = 16 * 60 + 30;
        assert_eq!(rules.earliest_business_day(thursday, (thursday, half_past_four)), thursday);
        assert_eq!(rules.earliest_business_day(thursday, (thursday, half_past_four + 1)), friday);
        assert_eq!(rules.earliest_business_day(thursday, (friday, 60)), friday, "Thursday is not closed yet, and is over");
        assert_eq!(
            rules.earliest_business_day(friday, (thursday, half_past_four + 1)),
            friday,
            "Thursday is closed already"
        );
        assert_eq!(rules.earliest_business_day(friday, (friday, 1_439)), day("2026-10-06"), "a weekend and a day off");
        assert_eq!(rules.earliest_business_day(day("2026-10-03"), (friday, 0)), day("2026-10-06"));
        assert!(Rules::parse("[dates]\nweekend = [\"sun\"]").unwrap_err().contains("'sun'"));
    }

    #[test]
    fn zones_support_half_hour_offsets_and_dst() {
        let local_time_at = |rules: &str, instant: &str| {
            let rules = Rules::parse(&format!("[dates]\n{rules}")).unwrap();
            let (day, minute) = rules.local_time(instant.parse::<Timestamp>().unwrap().as_second());
            format!("{day} {:02}:{:02}", minute / 60, minute % 60)
        };
        assert_eq!(local_time_at("zone = \"Asia/Kolkata\"", "2026-03-02T18:45:00Z"), "2026-03-03 00:15");
        assert_eq!(local_time_at("zone = \"+05:30\"", "2026-03-02T18:45:00Z"), "2026-03-03 00:15");
        assert_eq!(local_time_at("zone = \"Europe/Berlin\"", "2026-03-02T15:30:00Z"), "2026-03-02 16:30");
        assert_eq!(local_time_at("zone = \"Europe/Berlin\"", "2026-07-02T15:30:00Z"), "2026-07-02 17:30");
        assert_eq!(local_time_at("zone = \"-03:30\"", "2026-03-02T03:00:00Z"), "2026-03-01 23:30");
        assert_eq!(local_time_at("zone_hours = 8", "2026-03-02T18:00:00Z"), "2026-03-03 02:00");
        assert_eq!(local_time_at("", "2026-03-02T18:00:00Z"), "2026-03-02 18:00");
        assert!(Rules::parse("[dates]\nzone = \"Mars\"").unwrap_err().contains("'Mars'"));
        assert!(Rules::parse("[dates]\nzone = \"+08:00\"\nzone_hours = 8").unwrap_err().contains("not both"));
    }

    #[test]
    fn names_become_ids_only_under_a_namespace() {
        assert_eq!(Rules::default().id("7"), Some(7));
        assert_eq!(Rules::default().id("Anna"), None);
        let with_namespace = Rules::parse("namespace = \"bank\"").unwrap();
        assert!(with_namespace.id("Anna").is_some_and(|id| Some(id) != with_namespace.id("Bo")));
    }
}
