//! Parser for SWIFT MT940 as banks produce it in practice: line-based fields that start with `:TAG:`.
//!
//! Anything around the messages (headers, separators, control characters, a `:940:` line) is skipped. Free
//! text continues on the next line and may wrap in the middle of a time of day, so text that looks like a tag
//! starts a field only where that field is allowed. An entry with a missing or invalid booking date is booked
//! on its value date.

use super::error::{BankStatementError, StatementContentError};
use super::{BankStatement, BankStatementEntry, UnbookedReason, parse_amount};
use fen_terms::day::days_in_month;
use fen_terms::{Currency, Day};

/// Tags that may follow free text. Each contains a letter or is a number that cannot be the minutes of a
/// time.
const TAGS_ALLOWED_AFTER_NARRATIVE: [&str; 13] =
    ["61", "86", "60F", "60M", "62F", "62M", "64", "65", "90C", "90D", "NS", "940", "942"];

/// Tags that precede a statement's first entry.
const HEADER_TAGS: [&str; 9] = ["20", "21", "25", "25P", "28", "28C", "13", "13D", "34F"];

/// A field and the line on which it starts.
struct SwiftField<'t> {
    line: usize,
    tag: &'t str,
    value: String,
}

/// Returns whether the text contains MT940 fields.
pub(super) fn looks_like_mt940(text: &str) -> bool {
    text.lines()
        .flat_map(|line| line.split('\r'))
        .any(|line| split_field_tag(strip_envelope(line)).is_some_and(|(tag, _)| tag == "20" || tag == "60F"))
}

/// Strips the envelope from a line: control characters and a leading `{1:...}{4:`.
fn strip_envelope(line: &str) -> &str {
    let line = line.trim_matches(|ch: char| ch.is_control() || ch == '\u{feff}');
    if line.starts_with('{') { line.rsplit_once("{4:").map_or("", |(_, rest)| rest) } else { line }
}

fn split_field_tag(line: &str) -> Option<(&str, &str)> {
    let (tag, value) = line.strip_prefix(':')?.split_once(':')?;
    (TAGS_ALLOWED_AFTER_NARRATIVE.contains(&tag) || HEADER_TAGS.contains(&tag)).then_some((tag, value))
}

/// Splits the text into the fields of all its messages.
fn split_fields(text: &str) -> Vec<SwiftField<'_>> {
    let lines: Vec<&str> = text.lines().flat_map(|line| line.split('\r')).map(strip_envelope).collect();
    let mut fields: Vec<SwiftField<'_>> = Vec::new();
    // The tag of the previous field, while its text may still continue.
    let mut open_tag: Option<&str> = None;
    for (index, line) in lines.iter().enumerate() {
        let is_text = matches!(open_tag, Some("61" | "86" | "NS"));
        let begins_message = || {
            let next = lines[index + 1..]
                .iter()
                .find(|line| !line.is_empty())
                .and_then(|line| split_field_tag(line));
            next.is_some_and(|(tag, _)| HEADER_TAGS.contains(&tag) || tag.starts_with("60"))
        };
        let found = split_field_tag(line).filter(|(tag, _)| {
            !is_text || TAGS_ALLOWED_AFTER_NARRATIVE.contains(tag) || *tag == "20" && begins_message()
        });
        if let Some((tag, value)) = found {
            open_tag = Some(tag);
            fields.push(SwiftField { line: index + 1, tag, value: value.trim_end().to_owned() });
        } else if line.trim() == "-" || line.starts_with("-}") {
            open_tag = None;
        } else if let Some(field) = fields.last_mut().filter(|_| is_text && !line.is_empty()) {
            field.value.push('\n');
            field.value.push_str(line.trim_end());
        }
    }
    fields
}

/// An entry with an optional date, which defaults to the statement's.
type EntryWithOptionalDate = (Option<Day>, BankStatementEntry);

/// A partially parsed message.
#[derive(Default)]
struct SwiftMessage {
    statement: BankStatement,
    entries: Vec<(bool, EntryWithOptionalDate)>,
    /// Whether the message has a creation time or a floor limit, as interim reports do.
    has_interim_fields: bool,
}

impl SwiftMessage {
    /// Builds the statement after the last field has been read. Returns `None` if the message contains no
    /// statement.
    fn finish(self) -> Result<Option<BankStatement>, StatementContentError> {
        let Self { mut statement, entries, has_interim_fields } = self;
        let is_interim =
            has_interim_fields && statement.opening_balance.is_none() && statement.closing_balance.is_none();
        let day = statement.closing_balance.or(statement.opening_balance).map(|(day, _)| day);
        let day = day.or(entries.iter().find_map(|(_, (day, _))| *day));
        for (is_booked, (entry_day, entry)) in entries {
            let booked_on = entry_day.or(day).ok_or(StatementContentError::EntryWithoutDate)?;
            let entry = BankStatementEntry { booked_on, ..entry };
            match (is_interim, is_booked) {
                (true, _) => statement.unbooked_entries.push((UnbookedReason::Interim, entry)),
                (false, false) => statement.unbooked_entries.push((UnbookedReason::Expected, entry)),
                (false, true) => statement.entries.push(entry),
            }
        }
        statement.is_truncated = statement.opening_balance.is_some() && statement.closing_balance.is_none();
        let has_content = statement.closing_balance.is_some()
            || statement.opening_balance.is_some()
            || !statement.entries.is_empty()
            || !statement.unbooked_entries.is_empty();
        Ok(has_content.then_some(statement))
    }

    fn handle_field(&mut self, field: &SwiftField<'_>) -> Result<(), StatementContentError> {
        let (statement, value) = (&mut self.statement, &field.value);
        match field.tag {
            "25" | "25P" => {
                value.lines().next().unwrap_or_default().trim().clone_into(&mut statement.account);
            }
            "60F" | "60M" => {
                let (currency, day, balance) = parse_balance(value)?;
                statement.currency = currency;
                // The first opening balance of a new account may have no date.
                statement.opening_balance = Some((day.unwrap_or(Day::MIN), balance));
            }
            "61" => self.entries.push(parse_entry(value, statement.currency)?),
            "62F" | "62M" => {
                let (currency, day, balance) = parse_balance(value)?;
                statement.currency = statement.currency.or(currency);
                let last = self.entries.iter().filter_map(|(_, (day, _))| *day).max();
                let day = day.or(last).or(statement.opening_balance.map(|(day, _)| day));
                statement.closing_balance = Some((day.unwrap_or(Day::MIN), balance));
                statement.has_next_page = field.tag == "62M";
            }
            "13" | "13D" | "34F" | "90C" | "90D" => self.has_interim_fields = true,
            "86" => {
                if let Some((_, (_, entry))) =
                    self.entries.last_mut().filter(|_| statement.closing_balance.is_none())
                {
                    let (text, references) = parse_entry_details(&value.replace('\n', ""));
                    let separator = if entry.text.is_empty() || text.is_empty() { "" } else { " " };
                    entry.text = format!("{}{separator}{text}", entry.text);
                    entry.references.extend(references);
                }
            }
            _ => {}
        }
        Ok(())
    }
}

pub(super) fn read(text: &str) -> Result<Vec<BankStatement>, BankStatementError> {
    let mut statements = Vec::new();
    let mut message: Option<SwiftMessage> = None;
    let finish = |message: Option<SwiftMessage>| {
        message.map_or(Ok(None), SwiftMessage::finish).map_err(BankStatementError::InvalidMt940Message)
    };
    for field in split_fields(text) {
        let field_error = |error| BankStatementError::InvalidMt940Field { line: field.line, error };
        match (field.tag, &mut message) {
            ("940" | "942", _) => {}
            ("20", _) => statements.extend(finish(message.replace(SwiftMessage::default()))?),
            (_, None) => return Err(field_error(StatementContentError::MissingStart)),
            (_, Some(message)) => message.handle_field(&field).map_err(field_error)?,
        }
    }
    statements.extend(finish(message)?);
    Ok(statements)
}

/// Parses `YYMMDD`. German banks calculate interest on 30-day months, so 30 February means the last day of
/// the month.
fn parse_swift_date(text: &str) -> Option<Day> {
    let part = |from: usize| text.get(from..from + 2)?.parse::<u32>().ok();
    let year = i32::try_from(part(0)?).ok()?;
    // SWIFT's rule for two-digit years.
    clamped_date(if year < 80 { 2_000 + year } else { 1_900 + year }, part(2)?, part(4)?)
}

/// Builds a date, clamping the day to the length of the month.
fn clamped_date(year: i32, month: u32, day: u32) -> Option<Day> {
    let is_day = (1..=12).contains(&month) && (1..=31).contains(&day);
    is_day.then(|| Day::from_ymd(year, month, day.min(days_in_month(year, month)))).flatten()
}

/// Parses a balance such as `C260302EUR1234,56`.
fn parse_balance(value: &str) -> Result<(Option<Currency>, Option<Day>, i128), StatementContentError> {
    let value = value.lines().next().unwrap_or_default().trim();
    let parse = || {
        let sign = match value.get(..1)? {
            "C" => 1,
            "D" => -1,
            _ => return None,
        };
        let rest = value.get(7..)?;
        let code = rest.get(..3).filter(|code| code.bytes().all(|ch| ch.is_ascii_uppercase()));
        let currency = code.map(Currency::from_code);
        // Unknown currency code: the currency is obsolete or the file is corrupt.
        if currency == Some(None) {
            return None;
        }
        Some((
            sign,
            currency.flatten(),
            parse_swift_date(value.get(1..7)?),
            if code.is_some() { &rest[3..] } else { rest },
        ))
    };
    let (sign, currency, day, amount_text) =
        parse().ok_or_else(|| StatementContentError::InvalidBalance(value.to_owned()))?;
    Ok((currency, day, sign * parse_amount(amount_text, currency)?))
}

/// Parses `2603020302DR1000,00NTRFREFERENCE//BANK'S REFERENCE` and a line of details. Also returns whether
/// the entry is booked, and its date.
fn parse_entry(
    value: &str,
    currency: Option<Currency>,
) -> Result<(bool, EntryWithOptionalDate), StatementContentError> {
    let (first, details) = value.split_once('\n').unwrap_or((value, ""));
    let parsed = parse_entry_line(first, currency);
    // Some programs wrap a full line at any position.
    let parsed = parsed.or_else(|error| {
        let (second, details) = details.split_once('\n').unwrap_or((details, ""));
        parse_entry_line(&format!("{first}{second}"), currency)
            .map(|(is_booked, (day, entry))| {
                (is_booked, (day, BankStatementEntry { text: details.replace('\n', " "), ..entry }))
            })
            .map_err(|_| error)
    })?;
    let (is_booked, (day, entry)) = parsed;
    let text = if entry.text.is_empty() { details.replace('\n', " ") } else { entry.text };
    Ok((is_booked, (day, BankStatementEntry { text, ..entry })))
}

fn parse_entry_line(
    line: &str,
    currency: Option<Currency>,
) -> Result<(bool, EntryWithOptionalDate), StatementContentError> {
    let invalid = || StatementContentError::InvalidEntry(line.to_owned());
    let value_date = line.get(..6).and_then(parse_swift_date);
    let rest = line.get(6..).ok_or_else(invalid)?;
    let booked = rest.get(..4).filter(|digits| digits.bytes().all(|digit| digit.is_ascii_digit()));
    let rest = booked.map_or(rest, |_| &rest[4..]).trim_start();
    let booked_on = booked.and_then(|digits| nearest_booking_date(value_date?, digits)).or(value_date);
    // A reversed credit is a debit. An expected credit has not arrived yet.
    let marks = [
        ("RC", -1, true),
        ("RD", 1, true),
        ("EC", 1, false),
        ("ED", -1, false),
        ("C", 1, true),
        ("D", -1, true),
    ];
    let found = marks.into_iter().find(|(mark, ..)| rest.starts_with(mark));
    let (mark, sign, is_booked) = found.ok_or_else(invalid)?;
    let rest = &rest[mark.len()..];
    // The third letter of the currency code may precede the amount.
    let rest = rest.strip_prefix(|ch: char| ch.is_ascii_uppercase()).unwrap_or(rest).trim_start();
    let is_amount_char = |(index, sign): (usize, char)| {
        sign.is_ascii_digit() || matches!(sign, ',' | '.') || index == 0 && sign == '-'
    };
    let end = rest.char_indices().find(|found| !is_amount_char(*found)).map_or(rest.len(), |(end, _)| end);
    let (amount_text, rest) = rest.split_at(end);
    if !amount_text.contains(|sign: char| sign.is_ascii_digit()) {
        return Err(invalid());
    }
    let references = rest.get(4..).unwrap_or_default().split("//").filter_map(parse_reference);
    let entry = BankStatementEntry {
        booked_on: Day::MIN,
        amount: sign * parse_amount(amount_text, currency)?,
        references: references.collect(),
        text: String::new(),
        batched_payments: Vec::new(),
    };
    Ok((is_booked, (booked_on, entry)))
}

/// Extracts an entry's narrative and the references in it. German banks use subfields:
/// `166?00CREDIT?20EREF+4711?21SVWZ+Invoice?32NAME`.
fn parse_entry_details(text: &str) -> (String, Vec<String>) {
    let has_subfields =
        text.get(3..4) == Some("?") && text.bytes().take(3).all(|digit| digit.is_ascii_digit());
    if !has_subfields {
        let reference = text.split_once("/EREF/").and_then(|(_, rest)| rest.split('/').next());
        return (text.to_owned(), reference.and_then(parse_reference).into_iter().collect());
    }
    let (mut kind, mut purpose, mut name) = (String::new(), String::new(), String::new());
    for part in text.split('?').skip(1) {
        let Some((code, value)) = part.split_at_checked(2) else { continue };
        match code {
            "00" => kind += value,
            "32" | "33" => name += value,
            _ if code.starts_with('2') || code.starts_with('6') => purpose += value,
            _ => {}
        }
    }
    let reference = |keyword: &str| {
        let (_, rest) = purpose.split_once(keyword)?;
        // The value ends at the next keyword: four letters and a plus sign.
        let mut keyword_starts = rest.match_indices('+').filter_map(|(plus, _)| plus.checked_sub(4));
        let end = keyword_starts.find(|from| {
            rest.get(*from..from + 4).is_some_and(|keyword| keyword.bytes().all(|ch| ch.is_ascii_uppercase()))
        });
        parse_reference(&rest[..end.unwrap_or(rest.len())])
    };
    let references = ["EREF+", "KREF+"].into_iter().filter_map(reference).collect();
    let text_parts = [kind, purpose, name].into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>();
    (text_parts.join(" "), references)
}

/// Returns the reference unless it is empty or a placeholder.
fn parse_reference(reference: &str) -> Option<String> {
    let reference = reference.trim();
    (!reference.is_empty() && reference != "NOTPROVIDED" && reference != "NONREF")
        .then(|| reference.to_owned())
}

/// Resolves `MMDD`, which has no year, to the date nearest to the value date.
fn nearest_booking_date(value_date: Day, digits: &str) -> Option<Day> {
    let (year, _, _) = value_date.ymd();
    let (month, day) = (digits.get(..2)?.parse().ok()?, digits.get(2..)?.parse().ok()?);
    let days = [year - 1, year, year + 1].into_iter().filter_map(|year| clamped_date(year, month, day));
    days.min_by_key(|day| value_date.days_until(*day).abs())
}
