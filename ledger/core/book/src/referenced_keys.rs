//! The keys that storage must look up for a command, to build its [`Prefetch`](crate::Prefetch).

use crate::Book;
use crate::account::{Account, AccountFlags};
use crate::agreement::command::{AgreementAction, AgreementCommand};
use crate::command::Command;
use crate::loan::command::LoanCommand;
use crate::outcome::EVENTS_MAX;
use crate::payment::clearing::{Step, step_id};
use crate::payment::reversal::{earlier_attempt_ids, previous_attempt_id, reversed_payment_id};
use crate::quantity::{Timestamp, TransferId};
use crate::receivables::order::ReceivableAction;
use crate::receivables::tables::Assignment;
use crate::transfer::{EXCHANGE_CODE, Transfer, TransferFlags};

/// The keys that a command refers to and that storage must look up, because their records may be sealed.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct ReferencedKeys {
    /// Transfers whose records are needed.
    pub ids: Vec<TransferId>,
    /// Pending transfers whose records and resolution records are needed, unless they are still open.
    pub pending_ids: Vec<TransferId>,
    /// Timestamps that must be checked for use by a transfer.
    pub stamps: Vec<Timestamp>,
}

impl ReferencedKeys {
    /// Returns the keys that `command` refers to.
    pub fn by(command: &Command<'_>) -> Self {
        let mut keys = Self::default();
        match command {
            Command::CreateTransfers(events) | Command::CreateTransfersWithBalances(events) => {
                let resolving_flags =
                    TransferFlags::POST_PENDING_TRANSFER.with(TransferFlags::VOID_PENDING_TRANSFER);
                keys.ids.reserve(events.len());
                let mut has_reversals = false;
                // One pass, because a batch is larger than the CPU's inner caches.
                for event in *events {
                    let is_resolution = event.flags.intersects(resolving_flags);
                    // The event that resolves a cross-shard payment refers to a payment that has no record yet.
                    if !(is_resolution && event.flags.contains(TransferFlags::TO_OTHER_SHARD)) {
                        keys.ids.push(event.id);
                        if is_resolution {
                            keys.pending_ids.push(event.pending_id);
                        }
                    }
                    has_reversals |= reversed_payment_id(event).is_some();
                }
                if has_reversals {
                    events.iter().for_each(|event| keys.add_reversal(event));
                    // Prefetch each exchange by the id in `user_data_128`, because its legs between the bank's own accounts are
                    // reversed under ids that do not identify the original.
                    let legs = events.iter().filter(|event| event.code.get() == EXCHANGE_CODE);
                    keys.pending_ids.extend(legs.map(|leg| TransferId::new(leg.user_data_128)));
                }
            }
            Command::EndChains(events) => {
                // The other ids follow the first consecutively, one per transfer. No chain is longer than a
                // command.
                let offsets = 0..u128::try_from(EVENTS_MAX).unwrap_or(0);
                for event in *events {
                    let following = offsets.clone().map(|number| event.id.get().wrapping_add(number));
                    keys.ids.extend(following.map(TransferId::new));
                    keys.pending_ids.push(event.pending_id);
                }
            }
            Command::CreateAccounts(events) => events.iter().for_each(|account| keys.add_account(account)),
            Command::OpenAccounts(events) => {
                events.iter().for_each(|event| keys.add_account(&event.account));
                keys.ids
                    .extend(events.iter().filter(|event| event.has_balance()).map(|event| event.transfer_id));
            }
            Command::Loans(body) => keys.ids.extend(LoanCommand::transfer_ids(body)),
            Command::Agreements(body) => keys.ids.extend(AgreementCommand::referenced_transfer_ids(body)),
            Command::SetLimits(_)
            | Command::Batch(_)
            | Command::Behave(_)
            | Command::Caller(_)
            | Command::Unreadable { .. }
            | Command::Pulse => {}
        }
        keys
    }

    /// Adds the payment that a transfer reverses, if any, and the earlier attempts to reverse it.
    pub fn add_reversal(&mut self, transfer: &Transfer) {
        let Some(payment) = reversed_payment_id(transfer) else { return };
        self.add_reversed_payment(payment);
        // Before behaviour version 6 the number of attempts is unlimited, and only the previous one is checked.
        let previous = previous_attempt_id(transfer);
        self.pending_ids.extend(earlier_attempt_ids(transfer).filter(|id| Some(*id) != previous));
        self.pending_ids.extend(previous);
    }

    /// Adds the ids to prefetch for a payment that the command reverses, whichever shard its payer is on.
    pub fn add_reversed_payment(&mut self, payment: TransferId) {
        self.ids.push(step_id(payment, Step::Leg));
        self.pending_ids.push(payment);
    }

    fn add_account(&mut self, account: &Account) {
        if account.flags.contains(AccountFlags::IMPORTED) {
            self.stamps.push(account.timestamp);
        }
    }
}

impl Book {
    /// Builds the new payment for each receivable sale in a command that reverses an earlier sale. Each references
    /// the original payment, which storage must prefetch.
    pub fn build_sale_reversal_payments(&self, command: &Command<'_>) -> Vec<Transfer> {
        let Command::Agreements(body) = command else { return Vec::new() };
        if !self.receivables.has_claims() {
            return Vec::new();
        }
        let Ok(AgreementCommand::Orders(orders)) = AgreementCommand::decode(body) else { return Vec::new() };
        let payments = orders.iter().filter_map(|order| {
            let AgreementAction::Receivable(order) = &order.act else { return None };
            let ReceivableAction::Sell { passing, price } = &order.act else { return None };
            let claim = self.receivables.find_claim_index(order.receivable_id)?;
            Some(self.build_sale_payment(&Assignment::for_sale(claim, passing, *price)))
        });
        payments.filter(|payment| reversed_payment_id(payment).is_some()).collect()
    }
}
