//! A request to change the value date of a transfer on a deposit.

use crate::layout;
use crate::quantity::TransferId;
use fen_terms::Day;

/// A transfer's new value date.
#[derive(Clone, Copy)]
pub(crate) struct ValueDateRequest {
    pub(crate) transfer_id: TransferId,
    pub(crate) value_on: Day,
    pub(crate) correction: Option<Correction>,
}

/// The adjustments to a deposit's already posted interest and tax after a value date change, in minor units: positive if
/// too little was posted, negative if too much.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Correction {
    /// The interest adjustment.
    pub interest: i128,
    /// The adjustment of the tax on the posted interest.
    pub tax: i128,
}

impl Correction {
    /// Returns the total amount that the correction moves, regardless of direction.
    pub(crate) const fn gross_amount(self) -> u128 {
        self.interest.unsigned_abs().saturating_add(self.tax.unsigned_abs())
    }
}

layout!(Correction { interest, tax });
