//! A bank's rules for accepting payment files, in TOML: what columns mean, which accounts are opened, when a
//! file needs approval, and on which days it is executed. Unknown keys are rejected.

use crate::values::{self, AmountSeparators, legacy_ids};
use fen_book::loan::holidays::{Holidays, Roll, WEEKDAYS};
use fen_book::{AccountFlags, Code};
use fen_tabular::{Separators, TextEncoding, TomlError};
use fen_terms::Day;
use jiff::Timestamp;
use jiff::tz::{Offset, TimeZone};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::io;
use unicode_normalization::UnicodeNormalization as _;
use uuid::Uuid;

/// All fields of an item in CSV and NDJSON.
pub const ITEM_FIELDS: [&str; 17] = [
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

/// The rules as written in TOML. The bundled example, `ops/examples/batch.toml`, explains each key.
#[derive(Deserialize, Clone, Default, Debug)]
#[serde(deny_unknown_fields, default)]
pub struct PaymentFileRules {
    /// The namespace in which non-numeric account and loan names are mapped to ids. Without it, such names
    /// are rejected.
    pub namespace: Option<String>,
    /// Default values, by field name, for items that omit the field.
    #[serde(rename = "every")]
    pub item_defaults: BTreeMap<String, String>,
    /// The format of CSV files.
    pub csv: CsvFormat,
    /// Settings for plain transfers.
    pub transfer: TransferRule,
    /// Settings for accounts that are opened automatically when a payment arrives for them.
    #[serde(rename = "open")]
    pub auto_open_accounts: Option<AutoOpenAccountRule>,
    /// Maker-checker approval.
    #[serde(rename = "release")]
    pub approval: ApprovalRule,
    /// Date handling.
    pub dates: DateRule,
    /// Direct debits and collections.
    pub collect: CollectRule,
    /// Status reports.
    pub report: StatusReportRule,
    /// The text that the rules were parsed from, which is stored with each file.
    #[serde(skip)]
    pub(crate) source_text: String,
}

/// Settings for status reports.
#[derive(Deserialize, Clone, Copy, Default, Debug)]
#[serde(deny_unknown_fields, default)]
pub struct StatusReportRule {
    /// The version of `pain.002`: 3, 10 or 12. If unset, it matches the version of the file.
    pub version: Option<u8>,
}

/// The format of CSV files.
#[derive(Deserialize, Clone, Debug)]
#[serde(deny_unknown_fields, default)]
pub struct CsvFormat {
    /// The column delimiter; one ASCII character.
    pub delimiter: char,
    /// The quote character; one ASCII character.
    pub quote: char,
    /// Maps item fields to column names in the header. A column named after its field needs no entry.
    pub columns: BTreeMap<String, String>,
    /// Columns to ignore.
    pub ignore: Vec<String>,
    /// The character encoding, if the file does not indicate one: `windows-1252`, `gb18030`. Also applies to
    /// NDJSON.
    pub encoding: Option<String>,
    /// The decimal separator of amounts, `.` or `,`. If unset, it is inferred from the amounts.
    pub decimal: Option<char>,
    /// The thousands separator. If only the decimal separator is set, it defaults to the other of the two.
    pub thousands: Option<char>,
    /// The order of day and month in dates with slashes. If unset, it is inferred from the dates.
    #[serde(rename = "dates")]
    pub date_order: Option<DateOrder>,
}

/// The order of day and month in a date such as `04/11/2026`.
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
    /// Returns the separators in amounts, as far as they are configured.
    pub(crate) fn separators(&self) -> AmountSeparators {
        let other = self.decimal.map(|decimal| Separators::from_decimal_separator(decimal).thousands);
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
            date_order: None,
        }
    }
}

/// Settings for plain transfers.
#[derive(Deserialize, Clone, Debug)]
#[serde(deny_unknown_fields, default)]
pub struct TransferRule {
    /// The transfer's reason code in the bank's chart of accounts.
    pub code: u16,
}

impl Default for TransferRule {
    fn default() -> Self {
        Self { code: 1 }
    }
}

/// Settings for accounts that are opened automatically when a payment arrives for them.
#[derive(Deserialize, Clone, Debug)]
#[serde(deny_unknown_fields)]
pub struct AutoOpenAccountRule {
    /// The account code in the bank's chart of accounts.
    pub code: u16,
    /// The account flags, named as in `fen exec`.
    #[serde(default)]
    pub flags: Vec<String>,
}

/// Settings for maker-checker approval.
#[derive(Deserialize, Clone, Default, Debug)]
#[serde(deny_unknown_fields, default)]
pub struct ApprovalRule {
    /// A file whose total exceeds this amount, in major units, needs maker-checker approval. If unset,
    /// no file does.
    #[serde(rename = "above")]
    pub threshold_amount: Option<String>,
}

/// The handling of items dated in the past.
#[derive(Deserialize, Clone, Copy, Default, PartialEq, Eq, Debug)]
#[serde(rename_all = "snake_case")]
pub enum PastDatePolicy {
    /// The item is executed on the current business date.
    #[default]
    Today,
    /// Loan events take effect from their specified date.
    AsStated,
    /// The item is rejected.
    Refuse,
}

/// Settings for date handling.
#[derive(Deserialize, Clone, Default, Debug)]
#[serde(deny_unknown_fields, default)]
pub struct DateRule {
    /// The handling of items dated in the past.
    #[serde(rename = "past")]
    pub past_date_policy: PastDatePolicy,
    /// The cut-off time (`16:30`) in the bank's time zone. A file received later on the business date is
    /// executed on the next business day.
    pub cut_off: Option<String>,
    /// The bank's time zone, as an offset from UTC in hours.
    #[serde(rename = "zone_hours")]
    pub utc_offset_hours: i8,
    /// The bank's time zone by name (`Asia/Kolkata`, with daylight saving time where it applies) or as an
    /// offset (`+05:30`).
    pub zone: Option<String>,
    /// Weekdays that are not business days. Items dated on one of them are executed on the next business day.
    pub weekend: Vec<String>,
    /// Additional holidays, in ascending order.
    pub days_off: Vec<String>,
    /// Weekend dates that are business days, in ascending order.
    pub working_days: Vec<String>,
}

/// Direct debits and collections.
#[derive(Deserialize, Clone, Copy, Default, Debug)]
#[serde(deny_unknown_fields, default)]
pub struct CollectRule {
    /// Whether a repayment collects the available funds when they do not cover the full amount.
    #[serde(rename = "partly")]
    pub allows_partial_collection: bool,
    /// Number of later days on which collection of a shortfall is retried.
    pub retry_days: u16,
}

impl CollectRule {
    /// Returns whether a repayment with insufficient funds is collected partially or retried.
    pub(crate) fn allows_partial_or_retry(self) -> bool {
        self.allows_partial_collection || self.retry_days > 0
    }
}

/// The reason why a rules file is invalid.
#[derive(Debug, thiserror::Error)]
pub enum RulesError {
    /// The file is neither UTF-8 nor UTF-16.
    #[error(transparent)]
    Decode(io::Error),
    /// The text is not TOML, or has an unknown key or a value of the wrong type.
    #[error("{}", simplify_parse_error(&.0.to_string()))]
    Toml(TomlError),
    /// The CSV delimiter or quote is not ASCII.
    #[error("csv: delimiter and quote must be ASCII characters")]
    NonAsciiDelimiter,
    /// The CSV encoding is unknown.
    #[error("csv.encoding: unknown encoding; use for example utf-8, windows-1252 or gb18030")]
    UnknownEncoding,
    /// The decimal separator is invalid.
    #[error("csv.decimal: must be '.' or ',' and differ from csv.thousands")]
    InvalidDecimalSeparator,
    /// The code of transfers or of opened accounts is 0.
    #[error("transfer.code, open.code: must not be 0")]
    ZeroCode,
    /// This name is not in [`ITEM_FIELDS`].
    #[error("'{0}' is not a field; fields are {fields}", fields = ITEM_FIELDS.join(", "))]
    UnknownField(String),
    /// This flag is unknown, or not allowed on automatically opened accounts.
    #[error("open.flags: '{0}' is not an allowed flag")]
    InvalidFlag(String),
    /// This approval threshold is not an amount.
    #[error("release.above: '{0}' is not an amount")]
    InvalidThreshold(String),
    /// The version of the status report is not supported.
    #[error("report.version: must be 3, 10 or 12")]
    UnsupportedReportVersion,
    /// This cut-off is not a time of day.
    #[error("dates.cut_off: '{0}' is not a time like 16:30")]
    InvalidCutOff(String),
    /// A day off or a working day is not a date.
    #[error("dates.{key}: '{text}' is not a date like 2026-10-01")]
    InvalidDate {
        /// The key of the list.
        key: &'static str,
        /// The invalid value.
        text: String,
    },
    /// This weekend day is not a day of the week.
    #[error("dates.weekend: '{0}' is not a day of the week")]
    InvalidWeekday(String),
    /// The days are not in strictly ascending order, or the weekend is the entire week.
    #[error("dates: list each day once, in ascending order, and leave at least one business day per week")]
    InvalidCalendar,
    /// The UTC offset is out of range.
    #[error("dates.zone_hours: must be from -12 to 14")]
    ZoneHoursOutOfRange,
    /// Both a time zone and a UTC offset are set.
    #[error("dates: give zone or zone_hours, not both")]
    ConflictingZones,
    /// This time zone is unknown.
    #[error("dates.zone: '{0}' is not a zone like Europe/Berlin or +05:30")]
    UnknownZone(String),
}

impl PaymentFileRules {
    /// Parses and validates rules.
    ///
    /// # Errors
    /// Returns an error, with the location, if the rules are invalid.
    pub fn parse(text: &str) -> Result<Self, RulesError> {
        let rules: Self = fen_tabular::from_toml(text).map_err(RulesError::Toml)?;
        rules.validate()?;
        Ok(Self { source_text: text.to_owned(), ..rules })
    }

    /// Decodes a rules file in UTF-8 or UTF-16.
    ///
    /// # Errors
    /// Returns an error if the bytes are not text in one of these encodings.
    pub fn decode(bytes: &[u8]) -> Result<String, RulesError> {
        fen_tabular::read_document(bytes).map_err(RulesError::Decode)
    }

    fn validate(&self) -> Result<(), RulesError> {
        if !self.csv.delimiter.is_ascii() || !self.csv.quote.is_ascii() {
            return Err(RulesError::NonAsciiDelimiter);
        }
        if self.csv.encoding.is_some() && self.encoding().is_none() {
            return Err(RulesError::UnknownEncoding);
        }
        let is_decimal = |separator: char| matches!(separator, '.' | ',');
        if !self.csv.decimal.is_none_or(is_decimal)
            || (self.csv.decimal.is_some() && self.csv.decimal == self.csv.thousands)
        {
            return Err(RulesError::InvalidDecimalSeparator);
        }
        if self.transfer.code == 0 || self.auto_open_accounts.as_ref().is_some_and(|open| open.code == 0) {
            return Err(RulesError::ZeroCode);
        }
        let is_field = |name: &String| ITEM_FIELDS.contains(&name.as_str());
        if let Some(name) =
            self.csv.columns.keys().chain(self.item_defaults.keys()).find(|name| !is_field(name))
        {
            return Err(RulesError::UnknownField(name.clone()));
        }
        self.new_account_flags()?;
        self.cut_off_minutes()?;
        self.holiday_calendar()?;
        if let Some(above) = &self.approval.threshold_amount {
            crate::item::ControlSum::parse(above)
                .ok_or_else(|| RulesError::InvalidThreshold(above.clone()))?;
        }
        if !(-12..=14).contains(&self.dates.utc_offset_hours) {
            return Err(RulesError::ZoneHoursOutOfRange);
        }
        if !matches!(self.report.version, None | Some(3 | 10 | 12)) {
            return Err(RulesError::UnsupportedReportVersion);
        }
        self.time_zone()?;
        Ok(())
    }

    /// Returns the encoding configured for files that do not indicate their own.
    pub(crate) fn encoding(&self) -> Option<TextEncoding> {
        self.csv.encoding.as_deref().and_then(TextEncoding::from_label)
    }

    /// Returns the id that a name maps to.
    pub(crate) fn id_for_name(&self, name: &str) -> Option<u128> {
        if let Some(id) = values::parse_id(name) {
            return Some(id);
        }
        let namespace = self.namespace_uuid().filter(|_| !name.is_empty())?;
        Some(Uuid::new_v5(&namespace, normalize_nfc(name).as_bytes()).as_u128())
    }

    /// Returns the UUID namespace in which names are mapped to ids.
    fn namespace_uuid(&self) -> Option<Uuid> {
        let name = self.namespace.as_deref()?;
        let derive_from_name = || Uuid::new_v5(&Uuid::NAMESPACE_OID, normalize_nfc(name).as_bytes());
        Some(Uuid::parse_str(name).unwrap_or_else(|_| derive_from_name()))
    }

    /// Returns the ids that earlier releases derived from an IBAN. Empty for any other name.
    pub(crate) fn legacy_iban_ids(&self, name: &str) -> Vec<u128> {
        let namespace = self.namespace_uuid().filter(|_| values::lenient_iban_account_id(name).is_some());
        namespace.map_or_default(|namespace| legacy_ids(&namespace, &normalize_nfc(name)))
    }

    /// Returns the flags of automatically opened accounts.
    ///
    /// # Errors
    /// Returns an error that names the first invalid flag.
    pub(crate) fn new_account_flags(&self) -> Result<AccountFlags, RulesError> {
        let mut flags = AccountFlags::NONE;
        for name in self.auto_open_accounts.iter().flat_map(|open| &open.flags) {
            let disallowed = [AccountFlags::LINKED, AccountFlags::IMPORTED, AccountFlags::CLOSED];
            let found =
                AccountFlags::NAMES.iter().find(|(known, flag)| known == name && !disallowed.contains(flag));
            let (_, flag) = found.ok_or_else(|| RulesError::InvalidFlag(name.clone()))?;
            flags = flags.with(*flag);
        }
        Ok(flags)
    }

    /// Returns the code of plain transfers.
    pub(crate) fn transfer_code(&self) -> Code {
        Code::new(self.transfer.code)
    }

    /// Returns whether a file with this total needs maker-checker approval.
    pub fn needs_approval(&self, sum: crate::item::ControlSum) -> bool {
        let above = self.approval.threshold_amount.as_deref().and_then(crate::item::ControlSum::parse);
        above.is_some_and(|above| sum > above)
    }

    /// Returns the bank's holiday calendar.
    pub(crate) fn holiday_calendar(&self) -> Result<Holidays, RulesError> {
        let days = |key: &'static str, texts: &[String]| -> Result<Vec<Day>, RulesError> {
            let day = |text: &String| {
                Day::parse(text).ok_or_else(|| RulesError::InvalidDate { key, text: text.clone() })
            };
            texts.iter().map(day).collect()
        };
        let weekday = |text: &String| {
            let known = WEEKDAYS.iter().find(|(_, name)| name.eq_ignore_ascii_case(text));
            known.map(|(day, _)| *day).ok_or_else(|| RulesError::InvalidWeekday(text.clone()))
        };
        let holidays = Holidays {
            roll: Roll::Following,
            weekend: self.dates.weekend.iter().map(weekday).collect::<Result<_, _>>()?,
            days_off: days("days_off", &self.dates.days_off)?,
            working_days: days("working_days", &self.dates.working_days)?,
        };
        if !holidays.is_sorted() || WEEKDAYS.iter().all(|(day, _)| holidays.weekend.contains(day)) {
            return Err(RulesError::InvalidCalendar);
        }
        Ok(holidays)
    }

    /// Returns the first business day on which a file can be executed if it is received at calendar time
    /// `now` while the business date is `today`.
    pub(crate) fn earliest_business_day(&self, today: Day, now: (Day, u16)) -> Day {
        let cut_off = self.cut_off_minutes().ok().flatten();
        let is_after_cut_off = cut_off.is_some_and(|cut_off| now > (today, cut_off));
        let day = if is_after_cut_off { today.plus_days(1).unwrap_or(today) } else { today };
        self.holiday_calendar().map_or(day, |holidays| holidays.rolled(day))
    }

    /// Returns the bank's time zone.
    fn time_zone(&self) -> Result<TimeZone, RulesError> {
        let Some(name) = &self.dates.zone else {
            return Ok(TimeZone::fixed(Offset::constant(self.dates.utc_offset_hours)));
        };
        if self.dates.utc_offset_hours != 0 {
            return Err(RulesError::ConflictingZones);
        }
        let offset =
            name.strip_prefix('+').map(|text| (1, text)).or(name.strip_prefix('-').map(|text| (-1, text)));
        let zone = match offset {
            Some((sign, text)) => parse_minute_of_day(text)
                .and_then(|minutes| Offset::from_seconds(sign * i32::from(minutes) * 60).ok())
                .map(TimeZone::fixed),
            None => TimeZone::get(name).ok(),
        };
        zone.ok_or_else(|| RulesError::UnknownZone(name.clone()))
    }

    /// Converts seconds since the Unix epoch to the date and minute of the day in the bank's time zone.
    pub fn local_time(&self, seconds: i64) -> (Day, u16) {
        let local_time = self.time_zone().ok().zip(Timestamp::from_second(seconds).ok());
        let Some(local_time) = local_time.map(|(zone, instant)| zone.to_datetime(instant)) else {
            return (Day::MIN, 0);
        };
        let (hour, minute) = (local_time.hour().unsigned_abs(), local_time.minute().unsigned_abs());
        (
            Day::parse(&local_time.date().to_string()).unwrap_or(Day::MIN),
            u16::from(hour) * 60 + u16::from(minute),
        )
    }

    /// Returns the date of a timestamp as written, or in the bank's time zone if both the timestamp and the
    /// rules specify a zone.
    pub(crate) fn local_date_of_timestamp(&self, text: &str) -> Option<Day> {
        let written = Day::parse(text.get(..10)?)?;
        let has_zone = self.dates.zone.is_some() || self.dates.utc_offset_hours != 0;
        let instant = text.parse::<Timestamp>().ok().filter(|_| has_zone);
        Some(instant.map_or(written, |instant| self.local_time(instant.as_second()).0))
    }

    /// Returns the cut-off time in minutes since midnight.
    fn cut_off_minutes(&self) -> Result<Option<u16>, RulesError> {
        let Some(cut_off) = &self.dates.cut_off else { return Ok(None) };
        parse_minute_of_day(cut_off).map(Some).ok_or_else(|| RulesError::InvalidCutOff(cut_off.clone()))
    }

    /// Returns the default value of a field, or an empty string if it has none.
    pub(crate) fn field_default(&self, field: &str) -> &str {
        self.item_defaults.get(field).map_or("", String::as_str)
    }
}

/// Rewrites a TOML parser error without Rust type names.
fn simplify_parse_error(error: &str) -> String {
    let Some((before, detail)) = error.split_once("invalid type: ") else { return error.to_owned() };
    let (found, expected) = detail.split_once(", expected ").unwrap_or((detail, ""));
    let is_number = ["u8", "u16", "u32", "u64", "i8", "i16", "i32", "i64"].contains(&expected.trim());
    let hint = match () {
        () if is_number && found.starts_with("string") => "expected a number: write it without quotes",
        () if is_number => "expected an integer",
        () if expected.starts_with("a string") => "expected a string: write it in quotes",
        () if expected.starts_with("a sequence") => "expected a list: write it in brackets, [\"...\"]",
        () if expected.starts_with("a boolean") => "expected true or false, without quotes",
        () => return error.to_owned(),
    };
    format!("{before}{hint}")
}

/// Normalises a name to NFC, so that it compares equal however its accents are encoded.
fn normalize_nfc(text: &str) -> String {
    text.nfc().collect()
}

/// Parses a time such as `16:30` into minutes since midnight.
fn parse_minute_of_day(text: &str) -> Option<u16> {
    let (hours, minutes) = text.split_once(':')?;
    let (hours, minutes): (u16, u16) = (hours.parse().ok()?, minutes.parse().ok()?);
    (hours < 24 && minutes < 60).then_some(hours * 60 + minutes)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn error_text(rules: &str) -> String {
        PaymentFileRules::parse(rules).unwrap_err().to_string()
    }

    #[test]
    fn errors_name_the_invalid_setting() {
        assert!(error_text("colour = 1").contains("colour"));
        assert!(error_text("[every]\nshoe = \"1\"").contains("'shoe' is not a field"));
        assert!(error_text("[dates]\ncut_off = \"25:00\"").contains("cut_off"));
        assert!(error_text("[open]\ncode = 1\nflags = [\"linked\"]").contains("linked"));
        assert!(error_text("[release]\nabove = \"x\"").contains("release.above"));
        assert!(error_text("[open]\ncode = \"2001\"").ends_with("write it without quotes"));
        assert!(error_text("[csv]\ndates = \"x\"").contains("dd/mm/yyyy"));
        assert!(PaymentFileRules::parse("[dates]\nweekend = [\"Saturday\"]").is_ok());
        assert_eq!(PaymentFileRules::parse("").unwrap().transfer.code, 1);
    }

    /// Pins the phrases of `serde` that `simplify_parse_error` recognises.
    #[test]
    fn type_errors_have_a_hint() {
        #[derive(serde::Deserialize, Debug)]
        #[expect(dead_code, reason = "only the parse errors are used")]
        struct Settings {
            number: Option<u16>,
            text: Option<String>,
            list: Option<Vec<String>>,
            flag: Option<bool>,
        }
        for (setting, hint) in [
            ("number = '1'", "write it without quotes"),
            ("number = true", "expected an integer"),
            ("text = 1", "write it in quotes"),
            ("list = 'a'", "write it in brackets"),
            ("flag = 'true'", "expected true or false"),
        ] {
            let error =
                RulesError::Toml(fen_tabular::from_toml::<Settings>(setting).unwrap_err()).to_string();
            assert!(error.contains(hint), "{setting}: {error}");
        }
    }

    #[test]
    fn file_after_cut_off_moves_to_next_business_day() {
        let rules =
            "[dates]\ncut_off = \"16:30\"\nweekend = [\"saturday\", \"sunday\"]\ndays_off = [\"2026-10-05\"]";
        let rules = PaymentFileRules::parse(rules).unwrap();
        let day = |text: &str| Day::parse(text).unwrap();
        let (thursday, friday) = (day("2026-10-01"), day("2026-10-02"));
        let half_past_four = 16 * 60 + 30;
        assert_eq!(rules.earliest_business_day(thursday, (thursday, half_past_four)), thursday);
        assert_eq!(rules.earliest_business_day(thursday, (thursday, half_past_four + 1)), friday);
        assert_eq!(
            rules.earliest_business_day(thursday, (friday, 60)),
            friday,
            "Thursday has ended but is not closed yet"
        );
        assert_eq!(
            rules.earliest_business_day(friday, (thursday, half_past_four + 1)),
            friday,
            "Thursday is closed already"
        );
        assert_eq!(
            rules.earliest_business_day(friday, (friday, 1_439)),
            day("2026-10-06"),
            "a weekend and a holiday"
        );
        assert_eq!(rules.earliest_business_day(day("2026-10-03"), (friday, 0)), day("2026-10-06"));
        assert!(error_text("[dates]\nweekend = [\"sun\"]").contains("'sun'"));
    }

    #[test]
    fn zones_support_half_hour_offsets_and_dst() {
        let local_time_at = |rules: &str, instant: &str| {
            let rules = PaymentFileRules::parse(&format!("[dates]\n{rules}")).unwrap();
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
        assert!(error_text("[dates]\nzone = \"Mars\"").contains("'Mars'"));
        assert!(error_text("[dates]\nzone = \"+08:00\"\nzone_hours = 8").contains("not both"));
    }

    #[test]
    fn names_become_ids_only_under_a_namespace() {
        assert_eq!(PaymentFileRules::default().id_for_name("7"), Some(7));
        assert_eq!(PaymentFileRules::default().id_for_name("Anna"), None);
        let with_namespace = PaymentFileRules::parse("namespace = \"bank\"").unwrap();
        assert!(
            with_namespace.id_for_name("Anna").is_some_and(|id| Some(id) != with_namespace.id_for_name("Bo"))
        );
    }
}
