//! The price of a currency, and conversions at that price. Arithmetic is exact until the one rounding of each result.

#![allow(clippy::arithmetic_side_effects, reason = "unbounded integers cannot overflow")]

use crate::layout;
use crate::quantity::{Amount, LedgerCode};
use fen_terms::Currency;
use num_bigint::BigUint;

/// The number of decimal places in a rate's price.
pub const RATE_DECIMALS: u8 = 9;
/// The denominator of a margin.
pub const PARTS_PER_MILLION: u32 = 1_000_000;

/// The price of a currency in the bank's base currency.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ExchangeRate {
    /// The currency.
    pub ledger: LedgerCode,
    /// The bank's base currency.
    pub base_ledger: LedgerCode,
    /// The price in major units of the base currency, with [`RATE_DECIMALS`] decimal places.
    pub price: u128,
    /// The number of major units that the price is for.
    pub units: u128,
    /// The part of what a customer pays that the bank keeps, in [`PARTS_PER_MILLION`].
    pub margin_ppm: u32,
}

layout!(ExchangeRate { ledger, base_ledger, price, units, margin_ppm });

fn power_of_ten(exponent: u8) -> BigUint {
    BigUint::from(10_u8).pow(exponent.into())
}

fn minor_units_per_major(ledger: LedgerCode) -> BigUint {
    power_of_ten(Currency::from_number(ledger.get()).map_or(0, Currency::decimals))
}

impl ExchangeRate {
    /// Returns the rate of the base currency itself.
    pub fn of_base(ledger: LedgerCode) -> Self {
        Self {
            ledger,
            base_ledger: ledger,
            price: 10_u128.pow(RATE_DECIMALS.into()),
            units: 1,
            margin_ppm: 0,
        }
    }

    pub(super) fn is_valid(&self) -> bool {
        [self.ledger, self.base_ledger].iter().all(|ledger| Currency::from_number(ledger.get()).is_some())
            && self.ledger != self.base_ledger
            && self.price > 0
            && self.units > 0
            && self.margin_ppm < PARTS_PER_MILLION
    }

    /// Returns the value of one minor unit in minor units of the base currency, as numerator and denominator.
    fn unit_value(&self) -> (BigUint, BigUint) {
        let denominator = power_of_ten(RATE_DECIMALS) * self.units * minor_units_per_major(self.ledger);
        (minor_units_per_major(self.base_ledger) * self.price, denominator)
    }

    /// Returns the value of an amount in the base currency, rounded half to even, or `None` if it overflows.
    ///
    /// # Panics
    /// Panics if `units` is zero.
    pub fn value_of(&self, amount: Amount) -> Option<Amount> {
        let (numerator, denominator) = self.unit_value();
        let numerator = numerator * amount.get();
        let (quotient, twice_remainder) = (&numerator / &denominator, &numerator % &denominator * 2_u8);
        let rounds_up = twice_remainder > denominator || (twice_remainder == denominator && quotient.bit(0));
        u128::try_from(quotient + u8::from(rounds_up)).ok().map(Amount::new)
    }

    /// Returns what an amount buys of another currency after a margin, rounded down, or `None` if it overflows.
    pub(super) fn buys(&self, amount: Amount, bought: &Self, margin_ppm: u32) -> Option<Amount> {
        let ((sold, sold_divisor), (price, price_divisor)) = (self.unit_value(), bought.unit_value());
        let numerator = sold * price_divisor * amount.get() * PARTS_PER_MILLION.saturating_sub(margin_ppm);
        u128::try_from(numerator / (sold_divisor * price * PARTS_PER_MILLION)).ok().map(Amount::new)
    }
}
