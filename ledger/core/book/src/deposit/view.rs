//! A deposit as people ask for it.

use super::sweep::Sweep;
use crate::quantity::{AccountId, LedgerCode, TransferId};
use fen_deposits::DepositTerms;
use fen_terms::Day;

/// A deposit of today.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DepositView {
    /// Whose.
    pub account_id: AccountId,
    /// By which product.
    pub product_id: u128,
    /// In which version of it, counted from 1.
    pub product_version: u32,
    /// Its first day.
    pub opened_on: Day,
    /// The end of its term, if it has one.
    pub matures_on: Option<Day>,
    /// The day that it was closed on, if it is.
    pub closed_on: Option<Day>,
    /// Whether it begins anew when it matures.
    pub renews: bool,
    /// What earns today, in minor units; below zero is an overdraft.
    pub earning: i128,
    /// Interest that was posted since it was opened, before tax.
    pub interest: i128,
    /// Tax that was kept back of it.
    pub tax: i128,
    /// Interest of the open period up to today, before tax: not posted yet, and rounded as if it were.
    pub accrued: i128,
    /// Since when it pays nothing before its customer has shown up.
    pub dormant_since: Option<Day>,
    /// What goes to another deposit at the end of a day, and comes back.
    pub sweep: Option<Sweep>,
    /// By what its interest is reckoned: for savings the newest version of their product.
    pub terms: DepositTerms,
    /// In which currency.
    pub ledger: LedgerCode,
    /// Transfers that count from another day than the one on which they were booked.
    pub value_dates: Vec<(TransferId, Day)>,
    /// When interest is posted next.
    pub next_posting_on: Option<Day>,
}
