//! The price of a receivable that is sold before its due date.

use fen_terms::{Day, Percent};

/// The length of a year for discount rates.
const DAYS_PER_YEAR: u128 = 360;

/// Returns an amount less its discount at an annual rate from `today` to `due_on`, or `None` if nothing is left. The discount is
/// rounded half up to the minor unit.
pub fn discounted_price(amount: u128, rate: Percent, today: Day, due_on: Day) -> Option<u128> {
    let days = u128::try_from(today.days_until(due_on)).unwrap_or(0);
    let denominator = u128::from(rate.denominator()) * 100 * DAYS_PER_YEAR;
    let numerator = amount.checked_mul(u128::from(rate.numerator()))?.checked_mul(days)?;
    let discount = numerator.checked_add(denominator / 2)? / denominator;
    amount.checked_sub(discount).filter(|price| *price > 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn discount_accrues_until_the_due_date() {
        let today = Day::parse("2026-03-02").unwrap();
        let price = |amount, rate, days| {
            discounted_price(amount, Percent::parse(rate).unwrap(), today, today.plus_days(days).unwrap())
        };
        // 400,000.00 at 3.6 % for 90 of 360 days: 3,600.00.
        assert_eq!(price(40_000_000, "3.6", 90), Some(39_640_000));
        assert_eq!(price(40_000_000, "3.6", 0), Some(40_000_000));
        assert_eq!(price(40_000_000, "3.6", -1), Some(40_000_000));
        assert_eq!(price(1, "3.6", 90), Some(1));
        assert_eq!(price(100, "100", 360), None);
    }
}
