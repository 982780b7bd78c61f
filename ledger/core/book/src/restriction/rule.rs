//! Spending rules, which restrict the payments from an account.

use crate::codec::AtMost;
use crate::layout;
use crate::quantity::{AccountId, Amount, Code};
use fen_terms::Day;

/// Maximum number of payees, and of payee codes, in a rule.
pub const PAYEES_MAX: usize = 1_000;

/// A spending rule. Every specified condition must hold; anything unspecified is unrestricted.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct SpendingRule {
    /// The accounts that may be paid.
    pub payees: Vec<AccountId>,
    /// The account codes that may also be paid. If both lists are empty, any account may be paid.
    pub payee_codes: Vec<Code>,
    /// The first business date on which payments are allowed.
    pub from: Option<Day>,
    /// The last business date on which payments are allowed.
    pub until: Option<Day>,
    /// The maximum amount of one payment.
    pub payment_max: Option<Amount>,
    /// The maximum total spent per business date.
    pub day_max: Option<Amount>,
    /// The maximum total spent under the rule overall.
    pub total_max: Option<Amount>,
    /// The maximum number of payments under the rule.
    pub payments_max: Option<u32>,
    /// The account that receives the remaining balance when the last date is closed.
    pub rest_to: Option<AccountId>,
}

impl SpendingRule {
    /// Returns whether the rule allows no payment at all or is too large for the log.
    pub(crate) fn is_invalid(&self) -> bool {
        let is_zero = |max: Option<Amount>| max == Some(Amount::ZERO);
        self.payees.len() > PAYEES_MAX
            || self.payee_codes.len() > PAYEES_MAX
            || self.from.zip(self.until).is_some_and(|(from, until)| until < from)
            || [self.payment_max, self.day_max, self.total_max].into_iter().any(is_zero)
            || self.payments_max == Some(0)
            || (self.rest_to.is_some() && self.until.is_none())
    }

    /// Returns whether the rule allows paying this account, or an account with this code.
    pub(crate) fn allows_payee(&self, payee: AccountId, code: Option<Code>) -> bool {
        let allows_any_payee = self.payees.is_empty() && self.payee_codes.is_empty();
        allows_any_payee
            || self.payees.contains(&payee)
            || code.is_some_and(|code| self.payee_codes.contains(&code))
    }
}

layout!(SpendingRule {
    payees as AtMost<PAYEES_MAX>, payee_codes as AtMost<PAYEES_MAX>, from, until, payment_max, day_max,
    total_max, payments_max, rest_to,
});
