//! Formatting and parsing for users, in addition to [`fen_terms::shown`]: entered amounts, balances, short
//! ids and percentages.

pub use fen_json::parse_id;

use fen_book::{Account, AccountFlags, TransferId};
use fen_ledger::Total;
use fen_terms::shown::{currency, decimal, unsigned_money};
use fen_terms::{Currency, Money};

/// Formats a total over accounts, which may exceed the range of a single account's amount.
pub fn format_total(ledger: u32, total: Total) -> String {
    total.get().map_or_else(|| total.to_string(), |minor| unsigned_money(ledger, minor))
}

/// Returns the decimal places of a ledger's currency, or 0 if the ledger number is not a currency.
pub fn currency_decimals(ledger: u32) -> u8 {
    Currency::from_number(ledger).map_or(0, Currency::decimals)
}

/// Parses an amount in major units of a ledger's currency, such as `1234.50`, into minor units. Thousands
/// separators are not allowed, because `1,234` and `2.000` mean different things in different countries.
pub fn parse_amount(text: &str, ledger: u32) -> Option<u128> {
    let decimals = currency_decimals(ledger);
    // `2.000` means two thousand in some locales.
    let is_unambiguous =
        text.split_once('.').is_none_or(|(_, fraction)| fraction.len() <= usize::from(decimals));
    Money::parse(text, decimals).filter(|_| is_unambiguous).map(Money::get)
}

/// Parses an amount that may have thousands separators as printed, such as `1,234.50`, so that it can be
/// copied from a page.
pub fn parse_grouped_amount(text: &str, ledger: u32) -> Option<u128> {
    let ungrouped = text.replace(',', "");
    let minor = parse_amount(&ungrouped, ledger)?;
    let is_as_printed = ungrouped == text || decimal(&ungrouped) == text;
    is_as_printed.then_some(minor)
}

/// Returns an example amount in a ledger's currency: `1234.50`.
pub fn example_amount(ledger: u32) -> String {
    Money::new(123_450).display(currency_decimals(ledger)).to_string()
}

/// Formats minor units in the form that [`parse_amount`] parses: `1234.50`.
pub fn format_amount_for_input(ledger: u32, minor: u128) -> String {
    Money::new(minor).display(currency_decimals(ledger)).to_string()
}

/// Formats an account's balance from its holder's point of view. The bank's own asset accounts count debits
/// as positive.
pub fn format_balance(account: &Account) -> String {
    let is_asset = account.flags.contains(AccountFlags::CREDITS_MUST_NOT_EXCEED_DEBITS);
    let (debits, credits) = (account.debits_posted.get(), account.credits_posted.get());
    let (normal_side, opposite_side) = if is_asset { (debits, credits) } else { (credits, debits) };
    let sign = if normal_side < opposite_side { "-" } else { "" };
    format!("{sign}{}", unsigned_money(account.ledger.get(), normal_side.abs_diff(opposite_side)))
}

/// Formats an amount with its ledger's currency: `1,234.50 CNY`.
pub fn format_money(ledger: u32, minor: u128) -> String {
    format!("{} {}", unsigned_money(ledger, minor), currency(ledger))
}

/// Formats an id for users: short ids in decimal, long ones as a UUID.
pub fn format_id(id: u128) -> String {
    u64::try_from(id).map_or_else(|_| uuid::Uuid::from_u128(id).to_string(), |short| short.to_string())
}

/// The first byte of a reference that is a text. Its other 15 bytes are the text, padded with zeros.
const TEXT_REFERENCE_MARK: u8 = 0xfe;

/// Parses the reference of a payment or a hold: an id, or a text of up to 15 bytes such as `2027-CV-0017`. The ledger
/// stores either as a number.
pub fn parse_reference(text: &str) -> Option<u128> {
    parse_id(text).ok().or_else(|| {
        let mut bytes = [0; 16];
        bytes[0] = TEXT_REFERENCE_MARK;
        bytes.get_mut(1..=text.len())?.copy_from_slice(text.as_bytes());
        (!text.is_empty() && !text.contains(char::is_control)).then_some(u128::from_be_bytes(bytes))
    })
}

/// Formats a reference in the form that [`parse_reference`] parses.
pub fn format_reference(reference: u128) -> String {
    let text =
        String::from_utf8_lossy(&reference.to_be_bytes()[1..]).trim_end_matches('\0').trim().to_owned();
    if parse_id(&text).is_err() && parse_reference(&text) == Some(reference) {
        text
    } else {
        format_id(reference)
    }
}

/// Returns whether a transfer's id is meaningful to users. The ids of the bank's internal transfers are not.
pub fn is_user_visible_id(id: TransferId) -> bool {
    id.get() >> 64 != u128::from(u64::MAX)
}

/// Returns whether a loan posting is the first of its event, and so carries the id by which the event is
/// reversed. This includes day-end collections. The ids of all other postings are their own timestamps.
pub fn is_first_posting_of_loan_event(posting: &fen_book::Transfer) -> bool {
    let generated = u128::from(u64::MAX) << 64 | u128::from(posting.timestamp.get());
    fen_ledger::loan_posting(posting).is_some() && posting.id.get() != generated
}

/// Formats a ratio as a percentage with two decimal places, rounded half up. Returns `-` if the total is
/// zero.
pub fn format_percentage(part: i128, total: i128) -> String {
    let (Ok(part), Ok(total)) = (u128::try_from(part), u128::try_from(total)) else {
        return "-".to_owned();
    };
    if total == 0 {
        return "-".to_owned();
    }
    let hundredths = (part * 20_000 + total) / (2 * total);
    format!("{}.{:02} %", hundredths / 100, hundredths % 100)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_short_or_uuids() {
        assert_eq!(format_id(4711), "4711");
        assert_eq!(format_id(u128::from(u64::MAX) + 1), "00000000-0000-0001-0000-000000000000");
        assert_eq!(parse_id("0x1267").unwrap(), 4711);
        assert!(parse_id("anna").is_err());
    }

    #[test]
    fn references_round_trip_as_texts_or_ids() {
        for text in
            ["2027-CV-0017", "123456789012-AB", "执17号", "4711", "fe000000-0000-0000-0000-000000000001"]
        {
            assert_eq!(parse_reference(text).map(format_reference).as_deref(), Some(text));
        }
        assert_eq!(parse_reference("4711"), Some(4_711));
        assert_eq!(["", "123456789012-ABC", "a\nb"].map(parse_reference), [None; 3]);
    }

    #[test]
    fn ratio_is_rounded_once() {
        assert_eq!(format_percentage(1, 3), "33.33 %");
        assert_eq!(format_percentage(2, 3), "66.67 %");
        assert_eq!(format_percentage(5, 5), "100.00 %");
        assert_eq!(format_percentage(0, 0), "-");
    }

    #[test]
    fn amounts_must_be_plain_major_units() {
        assert_eq!(parse_amount("1234.5", 156), Some(123_450));
        assert_eq!(parse_amount("7", 392), Some(7));
        for text in ["1,234.50", "1.234,50", "1.005", "-5", "", "5 CNY", "2.000"] {
            assert_eq!(parse_amount(text, 156), None, "{text}");
        }
        assert_eq!(parse_grouped_amount("1,234,567.5", 156), Some(123_456_750));
        assert_eq!(parse_grouped_amount("1234.50", 156), Some(123_450));
        for text in ["1,50", "1.234,50", "12,34,567", ",5", "1,234.5,0", "1,2345"] {
            assert_eq!(parse_grouped_amount(text, 156), None, "{text}");
        }
    }
}
