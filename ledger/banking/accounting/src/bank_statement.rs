//! Another bank's statement of an account, in ISO 20022 (`camt.053`) or SWIFT's MT940.
//!
//! An entry says what it did to the account as the other bank keeps it: a credit is money that came in. What is only announced
//! or pending there is no entry, and neither is what an interim report tells (MT942, `camt.052`, `camt.054`), which the statement
//! of the day tells again: it is left out, and named.

mod camt;
mod mt940;

use fen_tabular::{NotTextError, TextEncoding, TextReader};
use fen_terms::{Currency, Day};
use std::collections::HashSet;
use std::fmt;
use std::io::Read as _;

/// An entry of the other bank's.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BankEntry {
    /// When it was booked there.
    pub booked_on: Day,
    /// What it did to the account, in minor units: above zero is a credit.
    pub amount: i128,
    /// By what references either bank may know it.
    pub references: Vec<String>,
    /// What is written with it.
    pub text: String,
    /// What it sums up, where the other bank booked several payments as one.
    pub parts: Vec<BankEntry>,
}

/// Why an entry of a file is none of the account's.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum NotBooked {
    /// It is expected, pending or for information only.
    Expected,
    /// It stands in an interim report.
    Interim,
}

impl fmt::Display for NotBooked {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Expected => "expected or pending, not booked",
            Self::Interim => "in an interim report",
        })
    }
}

/// A statement of the other bank's, or one page of it.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct BankStatement {
    /// The account, as the other bank names it.
    pub account: String,
    /// Its currency.
    pub currency: Option<Currency>,
    /// What it had before, with the day that is stated for it.
    pub opening: Option<(Day, i128)>,
    /// What it had behind the last entry.
    pub closing: Option<(Day, i128)>,
    /// Whether another page follows, so that the closing balance is not the last.
    pub has_next_page: bool,
    /// Whether it ends before its closing balance, as a download does that was interrupted.
    pub is_truncated: bool,
    /// In the order of the file.
    pub entries: Vec<BankEntry>,
    /// What stands in the file and is not booked there.
    pub skipped: Vec<(NotBooked, BankEntry)>,
}

impl BankStatement {
    /// Whether the entries lead from the first balance to the last; a statement that was cut or changed does not add up.
    fn adds_up(&self) -> bool {
        let (Some((_, opening)), Some((_, closing))) = (self.opening, self.closing) else { return true };
        self.entries.iter().try_fold(opening, |sum, entry| sum.checked_add(entry.amount)) == Some(closing)
    }

    /// Whether it is of the account that somebody calls so: however it is spaced, with or without the bank's own code before it and
    /// the currency behind it.
    pub fn belongs_to(&self, name: &str) -> bool {
        let (normalized, requested) = (normalize_account(&self.account), normalize_account(name));
        let without_bank = self.account.rsplit('/').next().map(normalize_account);
        !requested.is_empty() && (normalized == requested || without_bank.as_ref() == Some(&requested))
    }

    /// What it says without any entry having been booked: nothing but an interim report.
    fn is_interim(&self) -> bool {
        self.entries.is_empty()
            && self.closing.is_none()
            && self.skipped.iter().any(|(reason, _)| *reason == NotBooked::Interim)
    }
}

/// Letters and digits of an account's name, without a currency behind its digits.
fn normalize_account(name: &str) -> String {
    let normalized: String =
        name.chars().filter(char::is_ascii_alphanumeric).map(|ch| ch.to_ascii_uppercase()).collect();
    let (number, suffix) = normalized.split_at(normalized.len().saturating_sub(3));
    let has_currency =
        Currency::from_code(suffix).is_some() && number.ends_with(|end: char| end.is_ascii_digit());
    if has_currency { number.to_owned() } else { normalized }
}

/// The balance behind all of some statements of one account. Of several for the last day it is the one with which no other begins.
pub fn last_balance(statements: &[BankStatement]) -> Option<(Day, i128)> {
    let closing = |statement: &BankStatement| statement.closing;
    let day = statements.iter().filter_map(closing).map(|(day, _)| day).max()?;
    let on_last_day: Vec<&BankStatement> = statements
        .iter()
        .filter(|statement| closing(statement).is_some_and(|(closes_on, _)| closes_on == day))
        .collect();
    let opening_balances: HashSet<i128> = on_last_day
        .iter()
        .filter(|statement| {
            statement.opening.map(|(_, balance)| balance) != closing(statement).map(|(_, balance)| balance)
        })
        .filter_map(|statement| statement.opening.map(|(_, balance)| balance))
        .collect();
    let is_followed =
        |statement: &&&BankStatement| closing(statement).is_some_and(|(_, balance)| opening_balances.contains(&balance));
    let final_pages = on_last_day.iter().filter(|statement| !statement.has_next_page);
    let last = final_pages.clone().rfind(|statement| !is_followed(statement));
    last.or(final_pages.clone().next_back()).or(on_last_day.last()).and_then(|statement| closing(statement))
}

/// What lacks in some statements of one account.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum MissingPart {
    /// The end of the statement that begins with this balance.
    End((Day, i128)),
    /// What lies between the closing balance of one statement and the opening balance of another.
    Between((Day, i128), (Day, i128)),
}

/// What lacks in some statements of one account, in whatever order they are: each begins with what another ends with.
pub fn missing_parts(statements: &[BankStatement]) -> Vec<MissingPart> {
    let truncated = statements.iter().filter(|statement| statement.is_truncated);
    let mut missing: Vec<MissingPart> =
        truncated.filter_map(|statement| statement.opening).map(MissingPart::End).collect();
    let Some(first) = statements.iter().filter_map(|statement| statement.opening).min_by_key(|(day, _)| *day)
    else {
        return missing;
    };
    let mut gaps = Vec::new();
    for (index, statement) in statements.iter().enumerate() {
        let Some(opening) = statement.opening.filter(|opening| opening.1 != first.1) else { continue };
        let others = || {
            let others = statements.iter().enumerate().filter(move |(other, _)| *other != index);
            others.filter_map(|(_, other)| other.closing)
        };
        if others().any(|closing| closing.1 == opening.1) {
            continue;
        }
        // An opening balance may bear the day before, or its own.
        let until = statement.closing.map_or(opening.0, |(day, _)| day);
        if let Some(before) = others().filter(|closing| closing.0 <= until).max_by_key(|(day, _)| *day) {
            gaps.push((before, opening));
        }
    }
    gaps.sort_unstable();
    gaps.dedup();
    missing.extend(gaps.into_iter().map(|(closing, opening)| MissingPart::Between(closing, opening)));
    missing
}

/// The statements of a file, in its order.
///
/// # Errors
/// In words, with the place in the file.
pub fn read(bytes: &[u8]) -> Result<Vec<BankStatement>, String> {
    if let Some(kind) = NotTextError::of(bytes) {
        return Err(kind.to_string());
    }
    let text = text(bytes)?;
    let content =
        text.trim_start_matches(|ch: char| ch == '\u{feff}' || ch.is_whitespace() || ch.is_control());
    let statements = if content.starts_with('<') {
        camt::read(content)?
    } else if mt940::is_message(content) {
        mt940::read(content)?
    } else {
        return Err(
            "this is no statement of an account: camt.053 (XML) and MT940 are read, and CSV by a mapping"
                .to_owned(),
        );
    };
    if statements.is_empty() {
        return Err("there is no statement in this file".to_owned());
    }
    if statements.iter().all(BankStatement::is_interim) {
        return Err("this is an interim report or a notification (MT942, camt.052, camt.054): its entries come again in the statement of the day; fetch that one (MT940, camt.053)".to_owned());
    }
    match statements.iter().find(|statement| !statement.adds_up()) {
        None => Ok(statements),
        Some(unbalanced) => Err(format!(
            "the entries of account {} do not lead from its opening to its closing balance: a part is missing, or was changed; fetch the statement again",
            unbalanced.account
        )),
    }
}

/// Whether a file is XML or has fields of SWIFT, so that it is no CSV, whatever is wrong with it.
pub fn has_known_format(bytes: &[u8]) -> bool {
    let text = text(bytes).unwrap_or_default();
    let content =
        text.trim_start_matches(|ch: char| ch == '\u{feff}' || ch.is_whitespace() || ch.is_control());
    content.starts_with('<') || mt940::is_message(content)
}

/// The letters of a file. Its amounts and references are ASCII in any encoding, so a letter that cannot be read costs only itself.
fn text(bytes: &[u8]) -> Result<String, String> {
    let decode_as = |encoding| {
        let mut text = String::new();
        TextReader::new(bytes, Some(encoding)).read_to_string(&mut text).map(|_| text)
    };
    if let Ok(text) = decode_as(TextEncoding::UTF_8) {
        return Ok(text);
    }
    let head = String::from_utf8_lossy(&bytes[..bytes.len().min(200)]).into_owned();
    let declared = head.split_once("encoding=").map(|(_, rest)| rest.trim_start_matches(['"', '\'']));
    let declared =
        declared.and_then(|rest| rest.split(['"', '\'']).next()).and_then(TextEncoding::from_label);
    match declared {
        Some(encoding) if encoding != TextEncoding::UTF_8 => {
            decode_as(encoding).map_err(|error| error.to_string())
        }
        _ if head.contains('<') => Ok(String::from_utf8_lossy(bytes).into_owned()),
        _ => decode_as(TextEncoding::likely(bytes)).or_else(|_| Ok(String::from_utf8_lossy(bytes).into_owned())),
    }
}

/// An amount as statements write it, in minor units; a minus before it turns its direction.
fn amount(text: &str, currency: Option<Currency>) -> Result<i128, String> {
    let decimals = currency.map_or(2, Currency::decimals);
    let (sign, digits) = text.trim().strip_prefix('-').map_or((1, text.trim()), |rest| (-1, rest));
    let minor = fen_payments::values::decimal(&digits.replace(',', "."), decimals);
    let minor = minor.map_err(|problem| format!("the amount '{text}' {problem}"))?;
    i128::try_from(minor).map(|minor| sign * minor).map_err(|_| format!("the amount '{text}' is too large"))
}
