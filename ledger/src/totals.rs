//! Sums of amounts over many accounts.

use fen_book::{Account, Amount};
use num_bigint::BigUint;
use std::fmt;

/// A sum over all accounts of a ledger. It can exceed 2^128, unlike the balance of one account.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Debug)]
pub struct Total {
    high_bits: u128,
    low_bits: u128,
}

impl Total {
    /// Adds an amount.
    pub fn add(&mut self, amount: Amount) {
        let (low, carries) = self.low_bits.overflowing_add(amount.get());
        self.low_bits = low;
        self.high_bits += u128::from(carries);
    }

    /// Adds another sum.
    pub fn include(&mut self, other: Self) {
        self.high_bits += other.high_bits;
        self.add(Amount::new(other.low_bits));
    }

    /// Subtracts a sum that is part of this one. Returns `false` and changes nothing if it is larger.
    pub fn exclude(&mut self, part: Self) -> bool {
        let (low_bits, borrows) = self.low_bits.overflowing_sub(part.low_bits);
        let high =
            self.high_bits.checked_sub(part.high_bits).and_then(|high| high.checked_sub(u128::from(borrows)));
        let Some(high) = high else { return false };
        *self = Self { high_bits: high, low_bits };
        true
    }

    /// Returns the sum, or `None` if it exceeds 128 bits.
    pub fn get(self) -> Option<u128> {
        (self.high_bits == 0).then_some(self.low_bits)
    }
}

impl fmt::Display for Total {
    /// Formats the sum as a decimal number of any length.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&((BigUint::from(self.high_bits) << 128_u32) + self.low_bits), f)
    }
}

impl std::str::FromStr for Total {
    type Err = &'static str;

    /// Parses decimal digits, as written by `Display`.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let digits = Some(text).filter(|text| text.bytes().all(|digit| digit.is_ascii_digit()));
        let number: BigUint =
            digits.and_then(|digits| digits.parse().ok()).ok_or("a total must consist of decimal digits")?;
        let half = |bits: BigUint| u128::try_from(bits).map_err(|_| "the total exceeds 256 bits");
        Ok(Self { high_bits: half(&number >> 128_u32)?, low_bits: half(number & BigUint::from(u128::MAX))? })
    }
}

/// The trial balance of one ledger.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct LedgerTotals {
    /// Number of accounts.
    pub accounts: u64,
    /// The total of posted debits.
    pub debits_posted: Total,
    /// The total of posted credits.
    pub credits_posted: Total,
    /// The total of pending debits.
    pub debits_pending: Total,
    /// The total of pending credits.
    pub credits_pending: Total,
}

impl LedgerTotals {
    /// Adds an account's balances to the totals.
    pub(crate) fn add_account(&mut self, account: &Account) {
        self.accounts += 1;
        self.debits_posted.add(account.debits_posted);
        self.credits_posted.add(account.credits_posted);
        self.debits_pending.add(account.debits_pending);
        self.credits_pending.add(account.credits_pending);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn total_can_exceed_128_bits() {
        let mut total = Total::default();
        assert_eq!(total.to_string(), "0");
        total.add(Amount::MAX);
        total.add(Amount::MAX);
        total.add(Amount::new(2));
        assert_eq!(total.to_string(), "680564733841876926926749214863536422912");
        assert_eq!(total.get(), None);
        assert_eq!("680564733841876926926749214863536422912".parse(), Ok(total));
        let mut twice = total;
        twice.include(total);
        assert_eq!(twice.to_string(), "1361129467683753853853498429727072845824");
        assert_eq!(twice.to_string().parse(), Ok(twice));
        assert!("".parse::<Total>().is_err() && "-1".parse::<Total>().is_err());
        assert!("9".repeat(80).parse::<Total>().is_err());
    }
}
