//! Parses account statements from other banks, in ISO 20022 (`camt.053`) or SWIFT MT940 format.
//!
//! Entries are signed from the other bank's point of view: a credit is an incoming amount. Expected and
//! pending items do not count as entries. Neither do items in interim reports (MT942, `camt.052`,
//! `camt.054`), because the end-of-day statement repeats them. Such items are skipped and listed separately.

mod camt;
mod error;
mod mt940;

pub use error::{BankStatementError, StatementContentError};

use fen_tabular::{NotTextError, TextEncoding, TextReader};
use fen_terms::{Currency, Day};
use std::collections::HashSet;
use std::io;

/// An entry on the other bank's statement.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BankStatementEntry {
    /// Booking date at the other bank.
    pub booked_on: Day,
    /// Signed amount in minor units. Positive is a credit.
    pub amount: i128,
    /// References by which either bank may identify the entry.
    pub references: Vec<String>,
    /// Narrative text.
    pub text: String,
    /// The individual payments, if the other bank booked several as one batch entry.
    pub batched_payments: Vec<BankStatementEntry>,
}

/// The reason why an item in the file does not count as booked.
#[derive(Clone, Copy, PartialEq, Eq, Debug, derive_more::Display)]
pub enum UnbookedReason {
    /// The item is expected, pending or informational.
    #[display("expected or pending, not booked")]
    Expected,
    /// The item appears in an interim report.
    #[display("in an interim report")]
    Interim,
}

/// A statement from the other bank, or one page of a statement.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct BankStatement {
    /// The other bank's identifier for the account.
    pub account: String,
    /// The account's currency.
    pub currency: Option<Currency>,
    /// Opening balance and its date.
    pub opening_balance: Option<(Day, i128)>,
    /// Closing balance and its date.
    pub closing_balance: Option<(Day, i128)>,
    /// Whether another page follows, in which case the closing balance is intermediate.
    pub has_next_page: bool,
    /// The page number, if the file gives one.
    pub page: Option<u32>,
    /// Whether the statement ends before its closing balance, for example after an interrupted download.
    pub is_truncated: bool,
    /// Booked entries, in file order.
    pub entries: Vec<BankStatementEntry>,
    /// Items in the file that the other bank has not booked.
    pub unbooked_entries: Vec<(UnbookedReason, BankStatementEntry)>,
}

impl BankStatement {
    /// Returns whether the opening balance plus the entries equals the closing balance. A truncated or
    /// altered statement fails this check.
    fn entries_match_balances(&self) -> bool {
        let (Some((_, opening)), Some((_, closing))) = (self.opening_balance, self.closing_balance) else {
            return true;
        };
        self.entries.iter().try_fold(opening, |sum, entry| sum.checked_add(entry.amount)) == Some(closing)
    }

    /// Returns whether the statement belongs to the account `name`. Ignores spacing, a bank code prefix and a
    /// currency suffix.
    pub fn belongs_to_account(&self, name: &str) -> bool {
        let (normalized, requested) = (normalize_account(&self.account), normalize_account(name));
        let without_bank = self.account.rsplit('/').next().map(normalize_account);
        !requested.is_empty() && (normalized == requested || without_bank.as_ref() == Some(&requested))
    }

    /// Returns whether this can be the page after `previous`, by page numbers, balances and dates.
    fn can_follow_page(&self, previous: &Self) -> bool {
        let by_number =
            previous.page.zip(self.page).map(|(previous, page)| page.checked_sub(1) == Some(previous));
        let by_balance = previous
            .closing_balance
            .zip(self.opening_balance)
            .map(|(closing, opening)| closing.1 == opening.1);
        let is_earlier = previous
            .closing_balance
            .zip(self.closing_balance)
            .is_some_and(|(previous, closing)| closing.0 < previous.0);
        let is_linked = by_number.or(by_balance).unwrap_or(self.opening_balance.is_none());
        is_linked && by_balance != Some(false) && !is_earlier
    }

    /// Returns the last date that the statement mentions.
    fn last_day(&self) -> Option<Day> {
        let balances = [self.opening_balance, self.closing_balance].into_iter().flatten().map(|(day, _)| day);
        balances.chain(self.entries.iter().map(|entry| entry.booked_on)).max()
    }

    /// Returns whether this is only an interim report, with no booked entries.
    fn is_interim(&self) -> bool {
        self.entries.is_empty()
            && self.closing_balance.is_none()
            && self.unbooked_entries.iter().any(|(reason, _)| *reason == UnbookedReason::Interim)
    }
}

/// Reduces an account identifier to its alphanumeric characters and strips a currency code that follows the
/// digits.
fn normalize_account(name: &str) -> String {
    let normalized: String =
        name.chars().filter(char::is_ascii_alphanumeric).map(|ch| ch.to_ascii_uppercase()).collect();
    let (number, suffix) = normalized.split_at(normalized.len().saturating_sub(3));
    let has_currency =
        Currency::from_code(suffix).is_some() && number.ends_with(|end: char| end.is_ascii_digit());
    if has_currency { number.to_owned() } else { normalized }
}

/// Returns the final closing balance among statements of one account. If several close on the last day, picks
/// the balance that no other statement opens with.
pub fn last_balance(statements: &[BankStatement]) -> Option<(Day, i128)> {
    let closing = |statement: &BankStatement| statement.closing_balance;
    let day = statements.iter().filter_map(closing).map(|(day, _)| day).max()?;
    let on_last_day: Vec<&BankStatement> = statements
        .iter()
        .filter(|statement| closing(statement).is_some_and(|(closes_on, _)| closes_on == day))
        .collect();
    let opening_balances: HashSet<i128> = on_last_day
        .iter()
        .filter(|statement| {
            statement.opening_balance.map(|(_, balance)| balance)
                != closing(statement).map(|(_, balance)| balance)
        })
        .filter_map(|statement| statement.opening_balance.map(|(_, balance)| balance))
        .collect();
    let is_followed = |statement: &&&BankStatement| {
        closing(statement).is_some_and(|(_, balance)| opening_balances.contains(&balance))
    };
    let final_pages = on_last_day.iter().filter(|statement| !statement.has_next_page);
    let last = final_pages.clone().rfind(|statement| !is_followed(statement));
    last.or(final_pages.clone().next_back()).or(on_last_day.last()).and_then(|statement| closing(statement))
}

/// A gap in a set of statements for one account.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum StatementGap {
    /// The statement with this opening balance is truncated.
    Truncated((Day, i128)),
    /// Entries are missing between one statement's closing balance and another's opening balance.
    BetweenStatements((Day, i128), (Day, i128)),
    /// The page that ends on this day announces another page, which is missing.
    MissingNextPage(Option<Day>),
}

/// Returns the pages that announce a next page that is not among the statements.
fn pages_without_continuation(statements: &[BankStatement]) -> impl Iterator<Item = &BankStatement> {
    let has_final_page = statements.iter().any(|statement| !statement.has_next_page);
    statements.iter().filter(move |page| {
        let is_continued =
            || statements.iter().any(|other| !std::ptr::eq(other, *page) && other.can_follow_page(page));
        page.has_next_page && !page.is_interim() && !(has_final_page && is_continued())
    })
}

/// Finds the gaps in statements of one account, given in any order. Each statement should open with the
/// closing balance of another.
pub fn find_statement_gaps(statements: &[BankStatement]) -> Vec<StatementGap> {
    let truncated = statements.iter().filter(|statement| statement.is_truncated);
    let mut missing: Vec<StatementGap> =
        truncated.filter_map(|statement| statement.opening_balance).map(StatementGap::Truncated).collect();
    missing.extend(
        pages_without_continuation(statements).map(|page| StatementGap::MissingNextPage(page.last_day())),
    );
    missing.dedup();
    // Of several statements that open on the first day, the first is the one that continues no other.
    let is_closing = |balance: i128| {
        statements.iter().any(|other| other.closing_balance.is_some_and(|closing| closing.1 == balance))
    };
    let openings = statements.iter().filter_map(|statement| statement.opening_balance);
    let Some(first) = openings.min_by_key(|(day, balance)| (*day, is_closing(*balance))) else {
        return missing;
    };
    let mut gaps = Vec::new();
    for (index, statement) in statements.iter().enumerate() {
        let Some(opening) = statement.opening_balance.filter(|opening| opening.1 != first.1) else {
            continue;
        };
        let others = || {
            let others = statements.iter().enumerate().filter(move |(other, _)| *other != index);
            others.filter_map(|(_, other)| other.closing_balance)
        };
        if others().any(|closing| closing.1 == opening.1) {
            continue;
        }
        // An opening balance may be dated either the previous day or the statement day.
        let until = statement.closing_balance.map_or(opening.0, |(day, _)| day);
        if let Some(before) = others().filter(|closing| closing.0 <= until).max_by_key(|(day, _)| *day) {
            gaps.push((before, opening));
        }
    }
    gaps.sort_unstable();
    gaps.dedup();
    missing
        .extend(gaps.into_iter().map(|(closing, opening)| StatementGap::BetweenStatements(closing, opening)));
    missing
}

/// Parses the statements in a file, in file order. `encoding` applies unless the file names its own.
///
/// # Errors
/// Returns an error that includes the position in the file.
pub fn read(bytes: &[u8], encoding: Option<TextEncoding>) -> Result<Vec<BankStatement>, BankStatementError> {
    if let Some(kind) = NotTextError::detect(bytes) {
        return Err(BankStatementError::NotText(kind));
    }
    let text = decode_text(bytes, encoding).map_err(BankStatementError::Decode)?;
    let content =
        text.trim_start_matches(|ch: char| ch == '\u{feff}' || ch.is_whitespace() || ch.is_control());
    let statements = if content.starts_with('<') {
        camt::read(content)?
    } else if mt940::looks_like_mt940(content) {
        mt940::read(content)?
    } else {
        return Err(BankStatementError::UnknownFormat);
    };
    if statements.is_empty() {
        return Err(BankStatementError::NoStatement);
    }
    if statements.iter().all(BankStatement::is_interim) {
        return Err(BankStatementError::OnlyInterimReports);
    }
    match statements.iter().find(|statement| !statement.entries_match_balances()) {
        None => Ok(statements),
        Some(unbalanced) => Err(BankStatementError::Unbalanced { account: unbalanced.account.clone() }),
    }
}

/// Returns whether a file is XML or contains SWIFT fields, and so is not CSV even if it is malformed.
pub fn has_known_format(bytes: &[u8]) -> bool {
    let text = fen_tabular::peek_text(bytes);
    let content =
        text.trim_start_matches(|ch: char| ch == '\u{feff}' || ch.is_whitespace() || ch.is_control());
    content.starts_with('<') || mt940::looks_like_mt940(content)
}

/// Decodes a file in the encoding that its XML declaration names, or else in the stated one.
fn decode_text(bytes: &[u8], stated: Option<TextEncoding>) -> io::Result<String> {
    let head = String::from_utf8_lossy(&bytes[..bytes.len().min(200)]);
    let declared = fen_payments::open::declared_encoding(&head).ok().flatten();
    io::read_to_string(TextReader::new(bytes, declared.or(stated)))
}

/// Parses a statement amount into minor units. A leading minus reverses the direction.
fn parse_amount(text: &str, currency: Option<Currency>) -> Result<i128, StatementContentError> {
    let decimals = currency.map_or(2, Currency::decimals);
    let (sign, digits) = text.trim().strip_prefix('-').map_or((1, text.trim()), |rest| (-1, rest));
    let minor = fen_payments::values::parse_scaled_decimal(&digits.replace(',', "."), decimals);
    let minor =
        minor.map_err(|error| StatementContentError::InvalidAmount { text: text.to_owned(), error })?;
    i128::try_from(minor)
        .map(|minor| sign * minor)
        .map_err(|_| StatementContentError::AmountTooLarge(text.to_owned()))
}
