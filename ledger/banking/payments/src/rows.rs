//! The fields of an item, which have the same names and meanings in CSV and NDJSON.

pub use crate::rules::ITEM_FIELDS;

use crate::item::{AMOUNT_DUE_SENTINEL, ItemOperation, LegacyIds, Party, PayerTexts, PaymentItem};
use crate::reason::{ItemError, Reason};
use crate::rules::{DateOrder, PaymentFileRules};
use crate::suspense::suspense_account;
use crate::values::{self, AmountSeparators, excerpt};
use fen_book::loan::product::SpecifiedTerms;
use fen_messages::message;
use fen_tabular::{
    IntegerFormat, canonical_name, is_scientific_notation, normalize_preserving_case, parse_formatted_integer,
};
use fen_terms::{Day, Percent, Rate};
use std::borrow::Cow;

/// The field values in order; an absent field is empty.
pub(crate) type FieldRow<'a> = [&'a str; ITEM_FIELDS.len()];

/// Returns the values that the rules specify for empty fields.
pub(crate) fn default_field_values(rules: &PaymentFileRules) -> FieldRow<'_> {
    ITEM_FIELDS.map(|field| rules.field_default(field))
}

/// Maximum length of an id, as in ISO 20022.
const ID_CHARACTERS_MAX: usize = 35;

/// Maximum length of a name or a line of text in ISO 20022.
const NAME_CHARACTERS_MAX: usize = 140;

/// Parses a row into an item. Errors are recorded in the item, so that it is rejected and the rest of the
/// file is still processed.
pub(crate) fn parse_item(
    row: &FieldRow<'_>,
    rules: &PaymentFileRules,
    separators: AmountSeparators,
    order: Option<DateOrder>,
) -> PaymentItem {
    if canonical_name(row[2]) == "receive" {
        return parse_receipt(row, rules, separators, order);
    }
    let [id, instruction_id, act, loan_id, product_id, debit, credit, amount, currency, on, ..] = *row;
    let mut item = PaymentItem {
        end_to_end_id: truncate_id(id).to_owned(),
        instruction_id: truncate_id(instruction_id).to_owned(),
        ..PaymentItem::default()
    };
    if id.is_empty() || truncate_id(id).len() < id.len() {
        item.record_error(ItemError::new(
            Reason::FormatInvalid,
            message!("error-id-must-be-1-to-35-characters"),
        ));
    }
    if id.contains(char::is_control) {
        let message = format!("id '{}' contains an invisible character: retype it", excerpt(id));
        item.record_error(ItemError::new(Reason::FormatInvalid, message));
    }
    if is_scientific_notation(id) {
        let message = format!("id '{}' {SPREADSHEET_TRUNCATION_HINT}", excerpt(id));
        item.record_error(ItemError::new(Reason::FormatInvalid, message));
    }
    match ItemOperation::from_name(&canonical_name(act)) {
        Some(act) => item.operation = act,
        None => item.record_error(ItemError::new(
            Reason::OperationInvalid,
            message!("error-is-not-one-of-transfer", act = excerpt(act)),
        )),
    }
    for (name, target, message) in [
        (debit, &mut item.debit_account_id, "account"),
        (credit, &mut item.credit_account_id, "account"),
        (loan_id, &mut item.loan_id, "loan"),
        (product_id, &mut item.product_id, "product"),
    ] {
        if name.is_empty() {
            continue;
        }
        if let Some(id) = parse_id(name, rules) {
            *target = id;
        } else {
            let message =
                format!("'{}' is not a valid {message} id{}", excerpt(name), spreadsheet_hint(name));
            item.error.get_or_insert_with(|| Box::new(ItemError::new(Reason::AccountIncorrect, message)));
        }
    }
    let former = LegacyIds { debit: rules.legacy_iban_ids(debit), credit: rules.legacy_iban_ids(credit) };
    item.legacy_account_ids = Some(Box::new(former)).filter(|former| **former != LegacyIds::default());
    let currency = values::parse_currency_or_alias(currency);
    item.ledger = currency.as_ref().map_or(0, |currency| currency.number());
    if amount.eq_ignore_ascii_case("due") && item.operation == ItemOperation::Repay && currency.is_ok() {
        item.amount = AMOUNT_DUE_SENTINEL;
    } else {
        item.parse_localized_amount(amount, &currency, separators);
    }
    match parse_optional_day(on, order) {
        Ok(on) => item.execution_date = on,
        Err(error) => item.record_error(error),
    }
    match parse_terms(&row[10..14], order) {
        Ok(terms) => item.loan_terms = terms,
        Err(error) => item.record_error(error),
    }
    let [.., remittance, debtor_name, creditor_name] = *row;
    let is_number =
        |account: &str| parse_numeric_id(account).is_some() || parse_formatted_integer(account).is_some();
    let party = |name: &str, account: &str| Party {
        name: truncate(name, NAME_CHARACTERS_MAX).to_owned(),
        account: if is_number(account) { String::new() } else { account.to_owned() },
    };
    let texts = PayerTexts {
        debtor: party(debtor_name, debit),
        creditor: party(creditor_name, credit),
        remittance: split_remittance_lines(remittance),
        ..PayerTexts::default()
    };
    item.payer_texts = Some(Box::new(texts)).filter(|texts| **texts != PayerTexts::default());
    item
}

/// Parses a row of received money as a transfer to suspense. The loan or account that the payer quoted may be wrong, so
/// it becomes the payment's reference.
fn parse_receipt(
    row: &FieldRow<'_>,
    rules: &PaymentFileRules,
    separators: AmountSeparators,
    order: Option<DateOrder>,
) -> PaymentItem {
    let mut transfer = *row;
    let [_, _, act, loan, _, _, account, ..] = &mut transfer;
    *act = ItemOperation::Transfer.name();
    let (loan, account) = (std::mem::take(loan), std::mem::take(account));
    let quoted = truncate(if loan.is_empty() { account } else { loan }, NAME_CHARACTERS_MAX);
    let mut item = parse_item(&transfer, rules, separators, order);
    item.credit_account_id = suspense_account(item.ledger).id.get();
    let texts = item.payer_texts.get_or_insert_default();
    quoted.clone_into(&mut texts.reference);
    if !quoted.is_empty() {
        texts.creditor.account = parse_id(quoted, rules).map_or_default(values::format_id);
    }
    item
}

/// Returns the field for a column name, ignoring case and separators: `Debit Account` is `debit_account`.
pub(crate) fn field_index(name: &str) -> Option<usize> {
    let normalize = |name: &str| canonical_name(name).replace([' ', '_', '-'], "");
    let exact = ITEM_FIELDS.iter().position(|field| *field == name);
    exact.or_else(|| {
        let normalized = normalize(name);
        ITEM_FIELDS.iter().position(|field| normalize(field) == normalized)
    })
}

/// Parses a numeric id. Programs that store entire columns as decimals write 1001.0.
fn parse_numeric_id(name: &str) -> Option<u128> {
    values::parse_id(name.strip_suffix(".0").unwrap_or(name))
}

/// The message for a number that a spreadsheet has truncated.
const SPREADSHEET_TRUNCATION_HINT: &str = "was truncated by a spreadsheet: format the column as text and copy the numbers from the original \
     file again";

/// Parses the id in a cell: a number, an IBAN, or a name in the bank's namespace.
fn parse_id(name: &str, rules: &PaymentFileRules) -> Option<u128> {
    let name = &*normalize_preserving_case(name);
    if let Some(id) = parse_numeric_id(name) {
        return Some(id);
    }
    // 1.23E+15 is a longer number truncated by a spreadsheet, never a name.
    if is_scientific_notation(name) {
        return None;
    }
    // 1,001 is a spreadsheet's formatting of 1001, unless the bank uses its own names.
    if let Some((digits, IntegerFormat::WithThousandsSeparator(_))) = parse_formatted_integer(name) {
        return if rules.namespace.is_none() { values::parse_id(&digits) } else { None };
    }
    // An IBAN always maps to the same account, regardless of the bank's namespace.
    values::lenient_iban_account_id(name).or_else(|| rules.id_for_name(name))
}

/// Returns a hint for an invalid id: how a spreadsheet may have altered it, and the remedy.
fn spreadsheet_hint(name: &str) -> String {
    match parse_formatted_integer(name) {
        Some((digits, _)) => format!(
            ": it may be {digits} reformatted by a spreadsheet; format the column as text or as a \
             number without thousands separators"
        ),
        None if is_scientific_notation(name) => format!(", and {SPREADSHEET_TRUNCATION_HINT}"),
        None => String::new(),
    }
}

/// Splits text into lines of 140 characters, as ISO 20022 requires.
fn split_remittance_lines(text: &str) -> Vec<String> {
    let characters: Vec<char> = text.chars().collect();
    characters.chunks(NAME_CHARACTERS_MAX).map(|line| line.iter().collect()).collect()
}

/// Truncates an id to the maximum length.
fn truncate_id(id: &str) -> &str {
    truncate(id, ID_CHARACTERS_MAX)
}

fn truncate(text: &str, characters_max: usize) -> &str {
    text.char_indices().nth(characters_max).map_or(text, |(end, _)| &text[..end])
}

/// A date with slashes or hyphens and the year last.
#[derive(Clone, Copy, Debug)]
pub(crate) struct YearLastDate<'t> {
    first_component: &'t str,
    second_component: &'t str,
    year: &'t str,
}

impl YearLastDate<'_> {
    /// Infers the date order if exactly one of the two parts cannot be a month.
    pub(crate) fn infer_date_order(self) -> Option<DateOrder> {
        match (cannot_be_month(self.first_component), cannot_be_month(self.second_component)) {
            (true, false) => Some(DateOrder::DayFirst),
            (false, true) => Some(DateOrder::MonthFirst),
            (true, true) | (false, false) => None,
        }
    }

    /// Returns whether the text could be either of two dates.
    pub(crate) fn is_ambiguous(self) -> bool {
        let number = |part: &str| part.parse::<u8>().ok();
        !cannot_be_month(self.first_component)
            && !cannot_be_month(self.second_component)
            && number(self.first_component) != number(self.second_component)
    }

    fn to_day(self, order: DateOrder) -> Option<Day> {
        let Self { first_component, second_component, year } = self;
        let (day, month) = if order == DateOrder::DayFirst {
            (first_component, second_component)
        } else {
            (second_component, first_component)
        };
        Day::parse(&format!("{year}-{month:0>2}-{day:0>2}"))
    }
}

fn cannot_be_month(part: &str) -> bool {
    part.parse::<u8>().is_ok_and(|number| number > 12)
}

/// Splits a date such as `04/11/2026` or `4-11-2026` into its parts.
pub(crate) fn year_last_date(text: &str) -> Option<YearLastDate<'_>> {
    let text = strip_midnight_time(text);
    let separator = text
        .chars()
        .find(|character| !character.is_ascii_digit())
        .filter(|separator| matches!(separator, '/' | '-'))?;
    let mut parts = text.split(separator);
    let (first_component, second_component, year) = (parts.next()?, parts.next()?, parts.next()?);
    let is_number = |part: &str, digits: &[usize]| {
        digits.contains(&part.len()) && part.bytes().all(|byte| byte.is_ascii_digit())
    };
    let is_valid =
        is_number(first_component, &[1, 2]) && is_number(second_component, &[1, 2]) && is_number(year, &[4]);
    (is_valid && parts.next().is_none()).then_some(YearLastDate { first_component, second_component, year })
}

/// Parses an optional date.
fn parse_optional_day(text: &str, order: Option<DateOrder>) -> Result<Option<Day>, ItemError> {
    if text.is_empty() {
        return Ok(None);
    }
    let year_last = year_last_date(text);
    let parsed = match (year_last, order) {
        (Some(year_last), Some(order)) => year_last.to_day(order),
        (Some(_), None) | (None, _) => parse_date(text),
    };
    parsed.map(Some).ok_or_else(|| {
        let message = match (parse_serial_date(text), year_last, order) {
            (Some(day), ..) => {
                message!("error-is-spreadsheet-serial-number", text = excerpt(text), day)
            }
            (None, Some(year_last), None) if year_last.is_ambiguous() => format!(
                "'{}' could be day first or month first: set [csv] dates = \"dd/mm/yyyy\" or \
                 \"mm/dd/yyyy\" in the rules",
                excerpt(text)
            )
            .into(),
            (None, Some(_), Some(order)) => {
                let order = if order == DateOrder::DayFirst { "day" } else { "month" };
                format!("invalid date '{}': in this file the {order} comes first", excerpt(text)).into()
            }
            (None, ..) => message!("error-invalid-date-write-it-as-2026-03", text = excerpt(text)),
        };
        ItemError::new(Reason::DateInvalid, message)
    })
}

/// Parses a date in the formats used by people, programs and spreadsheets, if it is unambiguous.
pub fn parse_date(text: &str) -> Option<Day> {
    Day::parse(text).or_else(|| parse_informal_date(text))
}

/// Parses a serial date such as 46083 (days since 1899-12-30), which a spreadsheet writes when a cell is not
/// formatted as a date.
pub fn parse_serial_date(text: &str) -> Option<Day> {
    let number: i32 = text.strip_suffix(".0").unwrap_or(text).parse().ok()?;
    // Accept only 1990 to 2099; a number outside that range is not a date.
    (32_874..73_051).contains(&number).then(|| Day::from_number(number - 25_569)).flatten()
}

/// Strips the midnight time that programs append to a date.
fn strip_midnight_time(text: &str) -> &str {
    let parts = text.split_once(['T', ' ']).filter(|(_, time)| time.starts_with("00:00"));
    parts.map_or(text, |(day, _)| day)
}

/// Parses an unambiguous date as written by people and spreadsheets: `2026/3/2`, `2.3.2026`,
/// `2026-03-02 00:00:00`. A date with slashes that starts with the day or the month is accepted only if one
/// of the two cannot be a month.
fn parse_informal_date(text: &str) -> Option<Day> {
    let text = strip_midnight_time(text);
    if let Some(year_last) = year_last_date(text) {
        return if year_last.is_ambiguous() {
            None
        } else {
            year_last.to_day(year_last.infer_date_order().unwrap_or(DateOrder::DayFirst))
        };
    }
    let separator = text.chars().find(|character| !character.is_ascii_digit());
    if separator.is_none() && text.len() == 8 {
        return Day::parse(&format!("{}-{}-{}", &text[..4], &text[4..6], &text[6..]));
    }
    let is_separator = |character: char| "-/., 年月日".contains(character);
    let parts: Vec<&str> = text.split(is_separator).filter(|part| !part.is_empty()).collect();
    let [first, second, third] = parts[..] else { return None };
    if let Some((month, [day, year])) = parse_date_with_month_name([first, second, third]) {
        return Day::parse(&format!("{year}-{month:02}-{day:0>2}"));
    }
    let (year, month, day) = if first.len() == 4 {
        (first, second, third)
    } else if third.len() == 4 && separator == Some('.') {
        (third, second, first)
    } else {
        return None;
    };
    Day::parse(&format!("{year}-{month:0>2}-{day:0>2}"))
}

/// Returns the month, day and year of a date such as `21 Dec 2026` or `December 21, 2026`.
fn parse_date_with_month_name([first, second, year]: [&str; 3]) -> Option<(usize, [&str; 2])> {
    const MONTH_NAMES: [&str; 12] =
        ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"];
    let month = |text: &str| {
        let text = text.to_ascii_lowercase();
        MONTH_NAMES.iter().position(|month| text.starts_with(month)).map(|index| index + 1)
    };
    let (month, day) =
        month(second).map(|month| (month, first)).or(month(first).map(|month| (month, second)))?;
    Some((month, [day, year]))
}

/// Parses a loan's own terms: periods, annual rate, daily rate and first due date.
pub(crate) fn parse_terms(
    values: &[&str],
    order: Option<DateOrder>,
) -> Result<Option<Box<SpecifiedTerms>>, ItemError> {
    let [periods, annual, daily, first_due_on] = *values else { return Ok(None) };
    if values.iter().all(|value| value.is_empty()) {
        return Ok(None);
    }
    let invalid = |message: String| ItemError::new(Reason::Narrative, message);
    let percent = |text: &str| {
        let parsed = Percent::parse(&normalize_rate(text));
        parsed.ok_or_else(|| invalid(format!("'{}' is not a percentage: write it as 7.2", excerpt(text))))
    };
    let rate = match (annual, daily) {
        ("", "") => None,
        (annual, "") => Some(Rate::annual(percent(annual)?)),
        ("", daily) => Some(Rate::daily(percent(daily)?)),
        _ => return Err(invalid("annual_rate and daily_rate are both given".to_owned())),
    };
    let periods = match periods {
        "" => None,
        text => {
            let digits = text.strip_suffix(".0").unwrap_or(text);
            Some(
                digits
                    .parse()
                    .map_err(|_| invalid(format!("'{}' is not a number of periods", excerpt(text))))?,
            )
        }
    };
    Ok(Some(Box::new(SpecifiedTerms {
        rate,
        periods,
        first_due_on: parse_optional_day(first_due_on, order)?,
        ..SpecifiedTerms::default()
    })))
}

/// Normalises a spreadsheet's rate to use a decimal point: `7,2 %` becomes 7.2. A comma before three digits
/// may be a thousands separator.
fn normalize_rate(text: &str) -> Cow<'_, str> {
    let text = text.trim_end_matches('%').trim_end();
    match text.split_once(',') {
        Some((integer, fraction)) if !fraction.contains('.') && (fraction.len() != 3 || integer == "0") => {
            Cow::Owned(text.replacen(',', ".", 1))
        }
        Some(_) | None => Cow::Borrowed(text),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn terms_accept_spreadsheet_formats() {
        let parse = |periods, daily| parse_terms(&[periods, "", daily, ""], None).map(|terms| terms.unwrap());
        for (periods, daily) in [("10", "0.05"), ("10.0", "0,05"), ("10", "0,050 %")] {
            assert_eq!(parse(periods, daily), parse("10", "0.05"), "{periods} {daily}");
        }
        for (periods, daily) in [("10.5", "0.05"), ("10", "1,250"), ("10", "1,0.5")] {
            assert!(parse(periods, daily).is_err(), "{periods} {daily}");
        }
    }

    #[test]
    fn only_unambiguous_dates_are_parsed() {
        let day = |text| parse_optional_day(text, None);
        for text in [
            "2026-03-02",
            "2026/3/2",
            "2.3.2026",
            "02.03.2026",
            "20260302",
            "2026年3月2日",
            "2026-03-02 00:00:00",
            "2026-03-02T00:00:00",
            "2 Mar 2026",
            "2-March-2026",
            "Mar 2, 2026",
        ] {
            assert_eq!(day(text).unwrap().unwrap().to_string(), "2026-03-02", "{text}");
        }
        assert_eq!(day("31/12/2026").unwrap(), day("12/31/2026").unwrap());
        assert_eq!(day("31-12-2026").unwrap(), day("12/31/2026").unwrap());
        let november = super::parse_optional_day("04/11/2026", Some(DateOrder::DayFirst)).unwrap().unwrap();
        assert_eq!(november.to_string(), "2026-11-04");
        let error = super::parse_optional_day("11/13/2026", Some(DateOrder::DayFirst)).unwrap_err();
        assert!(error.message.contains("the day comes first"), "{error}");
        assert!(day("46083").unwrap_err().message.contains("a spreadsheet's serial number for 2026-03-02"));
        for text in ["02/03/2026", "2.3.26", "46083", "2026-02-30", "soon", "2026-03-02 14:00:00"] {
            assert_eq!(day(text).unwrap_err().reason, Reason::DateInvalid, "{text}");
        }
    }

    #[test]
    fn column_names_ignore_case_and_separators() {
        for name in ["debit_account", "Debit Account", "DEBIT-ACCOUNT", " debitaccount"] {
            assert_eq!(field_index(name), Some(5), "{name}");
        }
        assert_eq!(field_index("debit"), None);
    }

    #[test]
    fn spreadsheet_formatted_number_is_not_a_name() {
        let with_namespace = PaymentFileRules::parse("namespace = \"bank\"").unwrap();
        for text in ["1,001", "1.001", "12,345,678", "1.23E+15"] {
            assert_eq!(parse_id(text, &with_namespace), None, "{text}");
        }
        assert_eq!(parse_id("1001.0", &with_namespace), Some(1_001));
        for text in ["1,001", "1.001", "1\u{a0}001"] {
            assert_eq!(parse_id(text, &PaymentFileRules::default()), Some(1_001), "{text}");
        }
        assert_eq!(parse_id("1.23E+15", &PaymentFileRules::default()), None);
        assert!(
            parse_id("1234.56.78903", &with_namespace).is_some()
                && parse_id("E15", &with_namespace).is_some(),
            "these are names"
        );
        assert!(
            parse_id("Anna", &with_namespace).is_some()
                && parse_id("Anna", &PaymentFileRules::default()).is_none()
        );
        // Another system may store an accent as a separate combining character.
        assert_eq!(parse_id("Jo\u{308}rg", &with_namespace), parse_id("J\u{f6}rg", &with_namespace));
        let iban = values::account_id_from_iban("DE89370400440532013000").ok();
        assert_eq!(parse_id("DE89 3704 0044 0532 0130 00", &PaymentFileRules::default()), iban);
    }
}
