//! A row of a schedule.

use crate::day::Day;
use crate::money::Money;

named! {
    /// The kind of a schedule row.
    RowKind {
        /// The down payment of a draw, repaid on the day of the draw.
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
    /// The 1-based position in the schedule, counting rows of every kind.
    pub n: u32,
    /// The kind of row.
    pub kind: RowKind,
    /// The first day of the row's interest period; for a row without a period, its due date.
    pub from: Day,
    /// The due date.
    pub due: Day,
    /// The principal part.
    pub principal: Money,
    /// The interest part.
    pub interest: Money,
    /// Fees.
    pub fees: Money,
    /// Principal + interest + fees.
    pub total: Money,
    /// The outstanding principal after this row, including draws on its due date.
    pub outstanding: Money,
}

impl Instalment {
    /// An empty row, used as a placeholder to be overwritten.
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
