//! Human-readable amounts: major units with the currency's decimal places, which round-trip exactly.

use fen_book::{Amount, LedgerCode};
use num_bigint::BigUint;

/// The currency or asset of a ledger.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct ScriptCurrency {
    pub(crate) ledger: LedgerCode,
    decimals: usize,
}

/// ISO 4217 alphabetic code, numeric code and decimal places.
const CURRENCIES: [(&str, u32, usize); 7] = [
    ("CNY", 156, 2),
    ("CZK", 203, 2),
    ("EUR", 978, 2),
    ("INR", 356, 2),
    ("JPY", 392, 0),
    ("KWD", 414, 3),
    ("USD", 840, 2),
];

impl ScriptCurrency {
    /// Looks up a currency by its alphabetic code. Any other asset is given by its ledger number and has no
    /// decimal places.
    pub(crate) fn from_name(name: &str) -> Result<Self, String> {
        if let Some((_, number, decimals)) = CURRENCIES.iter().find(|(code, _, _)| *code == name) {
            return Ok(Self { ledger: LedgerCode::new(*number), decimals: *decimals });
        }
        let known = || CURRENCIES.map(|(code, _, _)| code).join(", ");
        let number = name
            .parse()
            .map_err(|_| format!("`{name}` is neither a ledger number nor one of {}", known()))?;
        Ok(Self::from_ledger(LedgerCode::new(number)))
    }

    /// Returns the currency of a ledger.
    pub(crate) fn from_ledger(ledger: LedgerCode) -> Self {
        let found = CURRENCIES.iter().find(|(_, number, _)| *number == ledger.get());
        Self { ledger, decimals: found.map_or(0, |(_, _, decimals)| *decimals) }
    }

    /// Returns the display name.
    pub(crate) fn name(self) -> String {
        let found = CURRENCIES.iter().find(|(_, number, _)| *number == self.ledger.get());
        found.map_or_else(|| format!("ledger {}", self.ledger), |(code, _, _)| (*code).to_owned())
    }

    /// Parses an amount such as "100.00". `max` is the largest possible amount.
    pub(crate) fn parse_amount(self, text: &str) -> Result<Amount, String> {
        if text == "max" {
            return Ok(Amount::MAX);
        }
        let (integer_part, fraction) = text.split_once('.').unwrap_or((text, ""));
        if fraction.len() != self.decimals {
            return Err(format!("`{text}` must have {} decimals", self.decimals));
        }
        let digits = format!("{integer_part}{fraction}");
        let amount = digits.parse().map_err(|_| format!("`{text}` is not an amount below 2^128"))?;
        Ok(Amount::new(amount))
    }

    /// Formats an amount.
    pub(crate) fn format_amount(self, amount: Amount) -> String {
        self.format_sum(&BigUint::from(amount.get()))
    }

    /// Formats a sum of amounts of any size.
    pub(crate) fn format_sum(self, sum: &BigUint) -> String {
        let digits = sum.to_string();
        if self.decimals == 0 {
            return digits;
        }
        let digits = format!("{digits:0>width$}", width = self.decimals + 1);
        let (integer_part, fraction) = digits.split_at(digits.len() - self.decimals);
        format!("{integer_part}.{fraction}")
    }

    /// Formats `plus - minus` with its sign.
    pub(crate) fn format_difference(self, plus: Amount, minus: Amount) -> String {
        let sign = if minus > plus { "-" } else { "" };
        let larger = plus.max(minus);
        let smaller = plus.min(minus);
        format!("{sign}{}", self.format_amount(larger.saturating_sub(smaller)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn amounts_round_trip() {
        for (currency, text) in
            [("CNY", "0.00"), ("CNY", "0.07"), ("CNY", "100.00"), ("JPY", "5"), ("KWD", "1.005")]
        {
            let currency = ScriptCurrency::from_name(currency).unwrap();
            assert_eq!(currency.format_amount(currency.parse_amount(text).unwrap()), text);
        }
    }

    #[test]
    fn amount_must_have_the_currencys_decimals() {
        assert!(ScriptCurrency::from_name("CNY").unwrap().parse_amount("1.5").is_err());
        assert!(ScriptCurrency::from_name("JPY").unwrap().parse_amount("1.50").is_err());
        assert!(ScriptCurrency::from_name("Yuan").is_err());
    }
}
