//! Formats numbers for display, with thousands separators and the currency's decimal places.

use crate::currency::Currency;

/// Formats `1234567` as `1,234,567`.
pub fn count(number: impl Into<u128>) -> String {
    group_thousands(&number.into().to_string())
}

/// Inserts thousands separators: `1234567` becomes `1,234,567`.
pub fn group_thousands(digits: &str) -> String {
    let mut out = String::with_capacity(digits.len() + digits.len() / 3);
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            out.push(',');
        }
        out.push(digit);
    }
    out
}

/// Formats `1234.50` as `1,234.50`.
pub fn decimal(text: &str) -> String {
    let (integer_part, fraction) = text.split_at(text.find('.').unwrap_or(text.len()));
    group_thousands(integer_part) + fraction
}

/// Formats minor units of a ledger's currency in major units, such as `-1,234.50`. Uses minor units if the
/// ledger number is not a currency.
pub fn money(ledger: u32, minor: i128) -> String {
    let sign = if minor < 0 { "-" } else { "" };
    format!("{sign}{}", unsigned_money(ledger, minor.unsigned_abs()))
}

/// Formats an unsigned amount like [`money`].
pub fn unsigned_money(ledger: u32, minor: u128) -> String {
    let text = plain_money(minor, ledger);
    let (integer_part, fraction) = text.split_at(text.find('.').unwrap_or(text.len()));
    group_thousands(integer_part) + fraction
}

/// Formats minor units of a ledger's currency in major units, without separators. Prints the plain integer if the ledger is
/// not a currency.
pub fn plain_money(minor: u128, ledger: u32) -> String {
    scaled_decimal(minor, Currency::from_number(ledger).map_or(0, Currency::decimals))
}

/// Formats a scaled integer as a decimal with `decimals` decimal places.
pub fn scaled_decimal(value: u128, decimals: u8) -> String {
    let decimals = usize::from(decimals);
    let digits = format!("{value:0>width$}", width = decimals + 1);
    let (integer_part, fraction) = digits.split_at(digits.len() - decimals);
    if fraction.is_empty() { integer_part.to_owned() } else { format!("{integer_part}.{fraction}") }
}

/// Returns a ledger's currency code, or its number if it has none.
pub fn currency(ledger: u32) -> String {
    Currency::from_number(ledger)
        .map_or_else(|| format!("ledger {ledger}"), |currency| currency.code().to_owned())
}

/// Returns `one` if `count` is 1, otherwise `many`.
pub fn plural(count: u64, one: &'static str, many: &'static str) -> &'static str {
    if count == 1 { one } else { many }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn money_uses_the_decimal_places_of_its_currency() {
        assert_eq!(
            (decimal("3234.56"), decimal("0.5"), decimal("1000")),
            ("3,234.56".into(), "0.5".into(), "1,000".into())
        );
        assert_eq!(money(156, -5), "-0.05");
        assert_eq!(money(156, 123_456_789), "1,234,567.89");
        assert_eq!(money(392, 1_000), "1,000");
        assert_eq!(money(48, 1), "0.001");
        assert_eq!(money(4_000_000, 1_000), "1,000");
        assert_eq!(unsigned_money(156, u128::MAX), "3,402,823,669,209,384,634,633,746,074,317,682,114.55");
    }
}
