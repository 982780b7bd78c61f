//! Effects of payments, including posts that take their accounts and amount from a reservation.

use super::{VisibleAccountsAndLoans, account_label};
use fen_access::request::ProposalEffect;
use fen_book::{Amount, LedgerCode, Transfer, TransferFlags};
use fen_node::directory::command_content::DESCRIBED_EVENTS_MAX;
use fen_shard::command_subjects::iter_packed_records;
use fen_terms::shown::{currency, unsigned_money};
use std::collections::BTreeMap;

pub(super) fn format_unsigned_amount(ledger: u32, amount: Amount) -> String {
    format!("{} {}", unsigned_money(ledger, amount.get()), currency(ledger))
}

fn describe_parties(transfer: &Transfer) -> String {
    let [payer, payee] =
        [transfer.debit_account_id, transfer.credit_account_id].map(|id| account_label(id.get()));
    format!("from {payer} to {payee}")
}

/// Describes a reservation, and the totals of its chain if there are any.
pub(super) fn describe_reservation(reservation: &Transfer, chain: &[(LedgerCode, Amount)]) -> String {
    let amount = format_unsigned_amount(reservation.ledger.get(), reservation.amount);
    let totals: Vec<String> =
        chain.iter().map(|(ledger, amount)| format_unsigned_amount(ledger.get(), *amount)).collect();
    let totals =
        if totals.is_empty() { String::new() } else { format!(", its chain {}", totals.join(" and ")) };
    format!("reservation {} is {amount} {}{totals}", reservation.id, describe_parties(reservation))
}

impl VisibleAccountsAndLoans {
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

    /// Returns the balances that packed transfers change, and each payment that the proposal's text omits.
    pub(super) fn payment_effects(&self, bytes: &[u8]) -> Vec<ProposalEffect> {
        let (mut changes, mut omitted) = (BTreeMap::new(), Vec::new());
        for (index, transfer) in iter_packed_records::<Transfer>(bytes).enumerate() {
            let Some(payment) = self.effective_payment(transfer) else { continue };
            let (from, to) = (payment.debit_account_id.get(), payment.credit_account_id.get());
            let mut amount = i128::try_from(payment.amount.get()).unwrap_or(i128::MAX);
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
            if index >= DESCRIBED_EVENTS_MAX {
                omitted.push(ProposalEffect {
                    subject: format!("payment {}", describe_parties(&payment)),
                    value_before: "none".to_owned(),
                    value_after: format_unsigned_amount(
                        payment.ledger.get(),
                        Amount::new(amount.unsigned_abs()),
                    ),
                });
            }
        }
        omitted.extend(self.balance_effects(&changes));
        omitted
    }
}
