//! What keeps a customer from paying or being paid, whatever his accounts say; see [`customer`](crate::customer).

use super::View;
use crate::account::Account;
use crate::behaviour::Behaviour;
use crate::customer::{CustomerState, free, signed};
use crate::loan::register::customer;
use crate::plan::JudgedPayment;
use crate::quantity::Amount;
use crate::status::CreateTransferStatus;

impl View<'_> {
    /// What keeps a customer from paying so much to somebody.
    #[cold]
    pub(crate) fn keeps_from_paying(&self, payment: &JudgedPayment<'_>) -> Option<CreateTransferStatus> {
        let JudgedPayment { payer: (_, debit), payee: (payee, _), amount, today, owes_as_before } = *payment;
        let found = self.customer_of(debit.id)?;
        let record = &found.record;
        if record.state != CustomerState::Active {
            return Some(CreateTransferStatus::CustomerMayNotPay);
        }
        if record.ledger != debit.ledger || customer(payee) == customer(debit.id) {
            return None;
        }
        let sees_chains = self.book.behaviour() >= Behaviour::FIFTH;
        let planned = found.accounts.iter().filter(|_| !sees_chains).map(|slot| {
            self.overlay.map_or(0, |overlay| overlay.spent_by(self.book.accounts.get(*slot).id).0)
        });
        let more = planned.fold(amount.get(), u128::saturating_add);
        let (of_day, of_year) = found.spent_on(today);
        let exceeds =
            |most: Option<Amount>, sum: u128| most.is_some_and(|most| sum.saturating_add(more) > most.get());
        if exceeds(record.day_max, of_day) {
            return Some(CreateTransferStatus::ExceedsCustomerDayMax);
        }
        if exceeds(record.year_max, of_year) {
            return Some(CreateTransferStatus::ExceedsCustomerYearMax);
        }
        let before = free(debit).max(0);
        let overdrawn = signed(amount).saturating_sub(before).max(0);
        let parties = (&self.book.accounts, &self.book.loans);
        let account_at = |slot| if sees_chains { *self.account(slot) } else { *self.book.accounts.get(slot) };
        let may_owe = overdrawn == 0
            || owes_as_before
            || found.may_owe(parties, &account_at, (debit.id, debit.ledger, overdrawn));
        (!may_owe).then_some(CreateTransferStatus::ExceedsCustomerOwedMax)
    }

    /// What keeps a customer from being paid so much.
    #[cold]
    pub(crate) fn keeps_from_taking(
        &self,
        (debit, credit): (&Account, &Account),
        amount: Amount,
    ) -> Option<CreateTransferStatus> {
        let found = self.customer_of(credit.id)?;
        if found.record.state == CustomerState::Closed {
            return Some(CreateTransferStatus::CustomerIsClosed);
        }
        let most = found.record.balance_max.filter(|_| found.record.ledger == credit.ledger)?;
        if customer(debit.id) == customer(credit.id) {
            return None;
        }
        let held =
            found.accounts.iter().map(|slot| self.account(*slot)).filter(|held| held.ledger == credit.ledger);
        // What is reserved for him will be his.
        let counts_reserved = self.book.behaviour() >= Behaviour::FIFTH;
        let to_come = |account: &Account| if counts_reserved { signed(account.credits_pending) } else { 0 };
        let held = held.map(|account| free(account).saturating_add(to_come(account)));
        let held = held.fold(signed(amount), i128::saturating_add);
        (held > signed(most)).then_some(CreateTransferStatus::ExceedsCustomerBalanceMax)
    }
}
