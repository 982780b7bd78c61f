//! Aliases that keep the method names of earlier releases for the programs that use them.

#![allow(missing_docs, reason = "compatibility aliases are documented under their current names")]

use crate::instalment::Instalment;
use crate::ticks::TickRate;
use crate::{Currency, Day, Money, Plain, RoundingMode};
use num_bigint::BigUint;

#[doc(hidden)]
impl Plain {
    pub fn is_sure(&self, disbursed_on: Day) -> bool {
        self.always_has_schedule(disbursed_on)
    }

    pub fn running(&self, row: &Instalment) -> (TickRate, Money) {
        self.accrual_rate_and_base(row)
    }
}

#[doc(hidden)]
impl Currency {
    pub const LISTED_ON: &str = Self::ISO_4217_LIST_DATE;
}

#[doc(hidden)]
impl RoundingMode {
    pub fn divide_any(self, numerator: &BigUint, denominator: &BigUint, unit: Money) -> Option<Money> {
        self.divide_big_integers(numerator, denominator, unit)
    }
}
