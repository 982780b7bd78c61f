//! The standing orders that a script has created, with the labels of their payments.

use fen_book::BusinessDate;
use fen_book::payment_files::Instruction;

/// The standing orders of a script.
#[derive(Default)]
pub(crate) struct ScriptStandingOrders {
    pub(crate) orders: Vec<(Instruction, String)>,
    /// The last day on which they were paid.
    pub(crate) last_paid_on: BusinessDate,
}
