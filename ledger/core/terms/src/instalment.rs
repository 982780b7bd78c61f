//! A row of a schedule.

use crate::day::Day;
use crate::money::Money;

named! {
    /// What a row of a schedule is.
    RowKind {
        /// A share of a draw, paid back on the draw's day.
        DownPayment = 1, "down_payment";
        /// An instalment.
        Instalment = 2, "instalment";
        /// Fees that fall due after the last instalment.
        Fees = 3, "fees";
    }
}

/// One row of a schedule.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Instalment {
    /// Its place in the schedule, from one, over rows of every kind.
    pub n: u32,
    /// What kind of row it is.
    pub kind: RowKind,
    /// The first day of the period whose interest it bears; for rows without a period its due day.
    pub from: Day,
    /// The day it falls due.
    pub due: Day,
    /// The principal part.
    pub principal: Money,
    /// The interest part.
    pub interest: Money,
    /// Fees.
    pub fees: Money,
    /// Principal + interest + fees.
    pub total: Money,
    /// The principal still owed after it, draws on its due day included.
    pub outstanding: Money,
}

impl Instalment {
    /// A row with nothing in it, to be written over.
    pub const EMPTY: Instalment = Instalment {
        n: 0,
        kind: RowKind::Instalment,
        from: Day::MIN,
        due: Day::MIN,
        principal: Money::ZERO,
        interest: Money::ZERO,
        fees: Money::ZERO,
        total: Money::ZERO,
        outstanding: Money::ZERO,
    };
}
