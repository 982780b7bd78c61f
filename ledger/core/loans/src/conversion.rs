//! Converts amounts to and from those of `fen_terms`.

use crate::money::Money;

/// Converts a schedule amount to a loan amount.
pub(crate) fn from_schedule_money(money: fen_terms::Money) -> Money {
    Money::new(i128::try_from(money.get()).expect("a schedule amount fits in i128"))
}

/// Converts a loan amount to a schedule amount.
pub(crate) fn to_schedule_money(money: Money) -> fen_terms::Money {
    fen_terms::Money::new(money.to_amount().get())
}
