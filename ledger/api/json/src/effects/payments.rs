//! Effects of new accounts, limits and payments, including posts that take their accounts and amount from a reservation.

use super::{Effect, KnownState, account_label, format_amount, format_unsigned_amount, saturating_to_i128};
use fen_book::{
    Account, AccountFlags, AccountOpening, Amount, LedgerCode, LimitChange, Transfer, TransferFlags,
};
use std::collections::BTreeMap;

fn describe_parties(transfer: &Transfer) -> String {
    let [payer, payee] =
        [transfer.debit_account_id, transfer.credit_account_id].map(|id| account_label(id.get()));
    format!("from {payer} to {payee}")
}

/// Describes a reservation, and the totals of its chain if there are any.
pub fn describe_reservation(reservation: &Transfer, chain: &[(LedgerCode, Amount)]) -> String {
    let amount = format_unsigned_amount(reservation.ledger.get(), reservation.amount);
    let totals: Vec<String> =
        chain.iter().map(|(ledger, amount)| format_unsigned_amount(ledger.get(), *amount)).collect();
    let totals =
        if totals.is_empty() { String::new() } else { format!(", its chain {}", totals.join(" and ")) };
    format!("reservation {} is {amount} {}{totals}", reservation.id, describe_parties(reservation))
}

impl KnownState {
    /// Returns the payment that a transfer makes. A void makes none, and neither does the post of a reservation
    /// that is unknown or was counted earlier in the same command.
    fn effective_payment(&self, transfer: Transfer) -> Option<Transfer> {
        if transfer.flags.contains(TransferFlags::VOID_PENDING_TRANSFER) {
            return None;
        }
        if !transfer.flags.contains(TransferFlags::POST_PENDING_TRANSFER) {
            return Some(transfer);
        }
        let reservation = *self.reservations.get(&transfer.pending_id.get())?;
        Some(Transfer {
            amount: transfer.amount.min(reservation.amount),
            flags: transfer.flags,
            ..reservation
        })
    }

    /// Returns the balances that transfers change, and each payment after the first `described`, which a proposal's text
    /// names already.
    pub fn payment_effects(
        &self,
        transfers: impl Iterator<Item = Transfer>,
        described: usize,
    ) -> Vec<Effect> {
        let (mut changes, mut omitted) = (BTreeMap::new(), Vec::new());
        for (index, transfer) in transfers.enumerate() {
            let Some(payment) = self.effective_payment(transfer) else { continue };
            let (from, to) = (payment.debit_account_id.get(), payment.credit_account_id.get());
            let mut amount = saturating_to_i128(payment.amount);
            if payment.flags.contains(TransferFlags::BALANCING_DEBIT) {
                amount = amount.min(self.balance_after_changes(from, &changes).max(0));
            }
            if payment.flags.contains(TransferFlags::BALANCING_CREDIT) {
                amount = amount.min(self.balance_after_changes(to, &changes).saturating_neg().max(0));
            }
            for (id, change) in [(from, amount.saturating_neg()), (to, amount)] {
                let sum = changes.entry(id).or_insert(0_i128);
                *sum = sum.saturating_add(change);
            }
            if index >= described {
                let amount = format_unsigned_amount(payment.ledger.get(), Amount::new(amount.unsigned_abs()));
                omitted.push(Effect::new(format!("payment {}", describe_parties(&payment)), "none", amount));
            }
        }
        omitted.extend(self.balance_effects(&changes));
        omitted
    }
    /// Returns the effects of opening accounts, including those on the contra accounts that fund them.
    pub fn account_opening_effects(&self, openings: impl Iterator<Item = AccountOpening>) -> Vec<Effect> {
        let (mut effects, mut changes) = (Vec::new(), BTreeMap::new());
        for new in openings {
            effects.push(account_opening_effect(&new.account, new.limit));
            let change =
                saturating_to_i128(new.opening_debit).saturating_sub(saturating_to_i128(new.opening_credit));
            let sum = changes.entry(new.contra_account_id.get()).or_insert(0_i128);
            *sum = sum.saturating_add(change);
        }
        effects.extend(self.balance_effects(&changes));
        effects
    }

    /// Returns the effect of changing a known account's overdraft limit.
    pub fn limit_change_effect(&self, change: &LimitChange) -> Option<Effect> {
        let found = self.accounts.get(&change.account_id.get())?;
        let [before, after] = [found.limit, change.limit]
            .map(|limit| format_unsigned_amount(found.account.ledger.get(), limit));
        Some(Effect::new(format!("overdraft of {}", account_label(change.account_id.get())), before, after))
    }
}

/// Returns the effect of opening an account.
pub fn account_opening_effect(account: &Account, limit: Amount) -> Effect {
    let after = if account.flags.contains(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS) {
        format_amount(account.ledger.get(), saturating_to_i128(limit))
    } else {
        "unlimited".to_owned()
    };
    Effect::new(format!("overdraft of {}", account_label(account.id.get())), "no account", after)
}
