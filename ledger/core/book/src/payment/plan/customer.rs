//! Customer-level restrictions on making and receiving payments, independent of account settings. See
//! [`customer`](crate::customer).

use super::PlanningView;
use crate::account::Account;
use crate::customer::{CustomerState, available_balance, saturating_signed_amount};
use crate::home::customer_id_of;
use crate::payment::plan::PaymentToCheck;
use crate::quantity::Amount;
use crate::status::CreateTransferStatus;

impl PlanningView<'_> {
    /// Returns the reason why a customer may not make a payment, if there is one.
    #[cold]
    pub(crate) fn payer_rejection(&self, payment: &PaymentToCheck<'_>) -> Option<CreateTransferStatus> {
        let PaymentToCheck {
            payer: (_, debit),
            payee: (payee, _),
            amount,
            today,
            repays_own_debt: owes_as_before,
        } = *payment;
        let entry = self.customer_of(debit.id)?;
        let record = &entry.record;
        if record.state != CustomerState::Active {
            return Some(CreateTransferStatus::CustomerMayNotPay);
        }
        if record.ledger != debit.ledger || customer_id_of(payee) == customer_id_of(debit.id) {
            return None;
        }
        let sees_chains = self.book.behaviour().counts_chain_members_sequentially();
        let planned = entry
            .accounts
            .iter()
            .filter(|_| !sees_chains)
            .map(|slot| self.chain_debits_before_v5(self.book.accounts.get(*slot).id).0);
        let additional = planned.fold(amount.get(), u128::saturating_add);
        let (spent_today, spent_this_year) = entry.spent_on(today);
        let exceeds = |limit: Option<Amount>, sum: u128| {
            limit.is_some_and(|limit| sum.saturating_add(additional) > limit.get())
        };
        if exceeds(record.day_max, spent_today) {
            return Some(CreateTransferStatus::ExceedsCustomerDayMax);
        }
        if exceeds(record.year_max, spent_this_year) {
            return Some(CreateTransferStatus::ExceedsCustomerYearMax);
        }
        let available = available_balance(debit).max(0);
        let overdrawn = saturating_signed_amount(amount).saturating_sub(available).max(0);
        let counts_takings = self.book.behaviour().counts_takings_loans_in_limits();
        let loan_debt = || self.book.customer_debt(debit.id, debit.ledger, counts_takings);
        let account_at = |slot| if sees_chains { *self.account(slot) } else { *self.book.accounts.get(slot) };
        let may_owe = overdrawn == 0
            || owes_as_before
            || entry.may_increase_debt(debit.ledger, overdrawn, account_at, loan_debt);
        (!may_owe).then_some(CreateTransferStatus::ExceedsCustomerOwedMax)
    }

    /// Returns the reason why a customer may not receive an amount, if there is one.
    #[cold]
    pub(crate) fn payee_rejection(
        &self,
        debit: &Account,
        credit: &Account,
        amount: Amount,
    ) -> Option<CreateTransferStatus> {
        let entry = self.customer_of(credit.id)?;
        if entry.record.state == CustomerState::Closed {
            return Some(CreateTransferStatus::CustomerIsClosed);
        }
        let limit = entry.record.balance_max.filter(|_| entry.record.ledger == credit.ledger)?;
        if customer_id_of(debit.id) == customer_id_of(credit.id) {
            return None;
        }
        let holdings = entry
            .accounts
            .iter()
            .map(|slot| self.account(*slot))
            .filter(|holdings| holdings.ledger == credit.ledger);
        // Pending credits count towards the customer's balance.
        let counts_reserved = self.book.behaviour().counts_pending_credits_in_balance_limit();
        let pending_credits = |account: &Account| {
            if counts_reserved { saturating_signed_amount(account.credits_pending) } else { 0 }
        };
        let holdings =
            holdings.map(|account| available_balance(account).saturating_add(pending_credits(account)));
        let holdings = holdings.fold(saturating_signed_amount(amount), i128::saturating_add);
        (holdings > saturating_signed_amount(limit))
            .then_some(CreateTransferStatus::ExceedsCustomerBalanceMax)
    }
}
