//! What an account's money may be spent on.

use crate::quantity::{AccountId, Amount, Code};
use fen_terms::Day;

/// The most payees, and the most codes, that a rule names.
pub const PAYEES_MAX: usize = 1_000;

/// Everything that is stated must hold; what is not stated is free.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct SpendingRule {
    /// These accounts may be paid, ...
    pub payees: Vec<AccountId>,
    /// ... and accounts of these codes; where both are empty, anybody.
    pub payee_codes: Vec<Code>,
    /// The first business date on which it pays.
    pub from: Option<Day>,
    /// The last one.
    pub until: Option<Day>,
    /// The most that one payment may be.
    pub payment_max: Option<Amount>,
    /// The most that is paid on one business date.
    pub day_max: Option<Amount>,
    /// The most that is paid in all.
    pub total_max: Option<Amount>,
    /// How many payments there may be.
    pub payments_max: Option<u32>,
    /// Where the rest goes when the last date is closed.
    pub rest_to: Option<AccountId>,
}

impl SpendingRule {
    /// Whether no payment at all could pass, or it is longer than a log can carry.
    pub(crate) fn is_invalid(&self) -> bool {
        let is_zero = |max: Option<Amount>| max == Some(Amount::ZERO);
        self.payees.len() > PAYEES_MAX
            || self.payee_codes.len() > PAYEES_MAX
            || self.from.zip(self.until).is_some_and(|(from, until)| until < from)
            || [self.payment_max, self.day_max, self.total_max].into_iter().any(is_zero)
            || self.payments_max == Some(0)
            || (self.rest_to.is_some() && self.until.is_none())
    }

    /// Whether these accounts, or accounts of this code, may be paid.
    pub(crate) fn allows(&self, payee: AccountId, code: Option<Code>) -> bool {
        let allows_any_payee = self.payees.is_empty() && self.payee_codes.is_empty();
        allows_any_payee || self.payees.contains(&payee) || code.is_some_and(|code| self.payee_codes.contains(&code))
    }
}
