//! The price of a loan sale, and the resulting gain or loss.
//!
//! The buyer owes the price instead of the loan's carrying amount. A loss is posted with the write-offs and a
//! gain with the recoveries. No third party shares either.

mod lifecycle;

use super::money::Money;

/// A sale for a price.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct SalePrice {
    pub(super) price: Money,
    /// The price less the carrying amount before provisions. A loss is negative.
    pub(super) gain: Money,
    /// The total that the borrower had paid by the sale.
    paid: Money,
}
