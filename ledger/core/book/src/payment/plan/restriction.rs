//! Checks a customer's payment against the spending rule and holds of the paying account.

use crate::account::Account;
use crate::payment::clearing::is_clearing;
use crate::payment::plan::PlanningView;
use crate::quantity::{AccountId, AccountSlot, Amount, Code, Timestamp};
use crate::status::CreateTransferStatus as Status;
use crate::transfer::Transfer;
use fen_terms::Day;

/// A payment as seen by rules, holds and limits. It may come from a transfer, a loan operation or a
/// receivable operation.
#[derive(Clone, Copy)]
pub(crate) struct PaymentToCheck<'a> {
    pub(crate) payer: (AccountSlot, &'a Account),
    /// The payee's account, and its code if known.
    pub(crate) payee: (AccountId, Option<Code>),
    pub(crate) amount: Amount,
    pub(crate) today: Day,
    /// Whether the payment repays the payer's own debt, so that their total debt does not increase.
    pub(crate) repays_own_debt: bool,
}

impl PlanningView<'_> {
    /// Checks a transfer from an account that has a rule or a hold. Returns the status of the first violated
    /// restriction.
    #[cold]
    pub(crate) fn transfer_restriction_violation(
        &self,
        payer: (AccountSlot, &Account),
        payee: &Account,
        transfer: &Transfer,
        amount: Amount,
        timestamp: Timestamp,
    ) -> Option<Status> {
        // A clearing account represents a payee on another shard.
        let payee = if is_clearing(payee.id) {
            let remote_payee = self.context.cross_shard.remote_payees.get(&transfer.id);
            remote_payee.map_or((payee.id, None), |payee| (payee.account, payee.code))
        } else {
            (payee.id, Some(payee.code))
        };
        let today = self.book.booking_date_of(timestamp);
        self.first_violated_restriction(&PaymentToCheck {
            payer,
            payee,
            amount,
            today,
            repays_own_debt: false,
        })
    }

    /// Returns the status of the first restriction that a payment of any kind violates.
    #[cold]
    pub(crate) fn first_violated_restriction(&self, payment: &PaymentToCheck<'_>) -> Option<Status> {
        let PaymentToCheck { payer: (slot, debit), payee: (payee, code), amount, today, .. } = *payment;
        if self.book.deposits.is_dormant(slot) {
            return Some(Status::DebitAccountIsDormant);
        }
        if let Some(status) = self.payer_rejection(payment) {
            return Some(status);
        }
        let restrictions = self.restrictions_of(slot)?;
        if !restrictions.holds.is_empty()
            && exceeds_holds(debit, amount, restrictions.holds.values().map(|held| held.amount))
        {
            return Some(Status::ExceedsHolds);
        }
        let rule = restrictions.rule.as_ref()?;
        // A reserved payment's payees are checked when it is captured.
        if !rule.allows_payee(payee, code) && !self.is_payments_account(payee, debit.ledger) {
            return Some(Status::PayeeNotAllowed);
        }
        if rule.from.is_some_and(|from| today < from) || rule.until.is_some_and(|until| today > until) {
            return Some(Status::OutsideDatesOfRule);
        }
        let (planned_spending, payments) = self.chain_debits_before_v5(debit.id);
        let exceeds = |limit: Option<Amount>, before: u128| {
            let sum = before.saturating_add(planned_spending).saturating_add(amount.get());
            limit.is_some_and(|limit| sum > limit.get())
        };
        if rule.payment_max.is_some_and(|limit| amount > limit) {
            return Some(Status::ExceedsPaymentMax);
        }
        if exceeds(rule.day_max, restrictions.amount_spent_on(today)) {
            return Some(Status::ExceedsDayMax);
        }
        if exceeds(rule.total_max, restrictions.spent) {
            return Some(Status::ExceedsTotalMax);
        }
        let count = restrictions.payments.saturating_add(payments).saturating_add(1);
        rule.payments_max.is_some_and(|limit| count > limit).then_some(Status::ExceedsPaymentsMax)
    }
}

fn exceeds_holds(account: &Account, amount: Amount, mut holds: impl Iterator<Item = Amount>) -> bool {
    let held = holds.try_fold(0_u128, |sum, held| sum.checked_add(held.get()).filter(|sum| *sum < u128::MAX));
    let debits = account.debits_posted.get().saturating_add(account.debits_pending.get());
    let free = held.map(|held| account.credits_posted.get().saturating_sub(debits).saturating_sub(held));
    free.is_none_or(|free| amount.get() > free)
}
