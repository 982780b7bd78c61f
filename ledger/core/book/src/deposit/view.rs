//! The client's view of a deposit.

use super::sweep::Sweep;
use crate::quantity::{AccountId, LedgerCode, TransferId};
use fen_deposits::DepositTerms;
use fen_terms::Day;

/// A deposit's current state.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DepositView {
    /// The deposit's account.
    pub account_id: AccountId,
    /// The deposit product.
    pub product_id: u128,
    /// The deposit's product version, starting at 1.
    pub product_version: u32,
    /// The deposit's opening date.
    pub opened_on: Day,
    /// The maturity date, if the deposit has a fixed term.
    pub matures_on: Option<Day>,
    /// The closing date, if the deposit is closed.
    pub closed_on: Option<Day>,
    /// Whether the deposit rolls over at maturity.
    pub renews: bool,
    /// Today's interest-bearing balance in minor units. Negative for an overdraft.
    pub earning: i128,
    /// Interest posted since opening, before tax.
    pub interest: i128,
    /// Tax withheld from the interest posted since opening.
    pub tax: i128,
    /// Interest accrued in the current period up to today, before tax. Not posted yet, but rounded as if it
    /// were.
    pub accrued: i128,
    /// The date since which the deposit is dormant: it makes no payments until the customer gets in touch.
    pub dormant_since: Option<Day>,
    /// The end-of-day sweep to and from another deposit.
    pub sweep: Option<Sweep>,
    /// The terms used to calculate interest. For savings, those of the product's latest version.
    pub terms: DepositTerms,
    /// For savings whose product has several versions, terms that give each period since the opening the rates of its
    /// version. `None` if those versions differ in more than their rates.
    pub terms_since_opening: Option<DepositTerms>,
    /// The deposit's currency.
    pub ledger: LedgerCode,
    /// The deposit's transfers whose value date differs from their booking date, each with its value date.
    pub value_dates: Vec<(TransferId, Day)>,
    /// The date of the next interest posting.
    pub next_posting_on: Option<Day>,
}
