//! The journal, and the state derived by rereading it: balances, the resolution of pending transfers, and
//! closed accounts.

use crate::Model;
use fen_book::{AccountFlags, AccountId, Amount, Balances, Timestamp, Transfer, TransferFlags, TransferId};

/// One journal entry. A post, void or expiry includes the transfer that it resolves, so each entry fully
/// describes its effect on balances.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ModelEntry {
    /// A transfer that was posted immediately.
    Plain {
        /// The accepted transfer. `amount` is the amount moved.
        transfer: Transfer,
    },
    /// A reservation.
    Pending {
        /// The accepted transfer. `amount` is the amount reserved.
        transfer: Transfer,
    },
    /// A reservation was posted in full or in part, and the remainder was released.
    Post {
        /// The accepted transfer. `amount` is the amount moved, and empty fields are inherited.
        transfer: Transfer,
        /// The pending transfer that it resolved.
        pending: Transfer,
    },
    /// A reservation was released.
    Void {
        /// The accepted transfer.
        transfer: Transfer,
        /// The pending transfer that it resolved.
        pending: Transfer,
    },
    /// A reservation was released because it timed out.
    Expiry {
        /// The pending transfer that expired.
        pending: Transfer,
    },
}

impl ModelEntry {
    /// Returns the transfer that a client sent, or `None` for an expiry.
    pub fn transfer(&self) -> Option<&Transfer> {
        match self {
            Self::Plain { transfer }
            | Self::Pending { transfer }
            | Self::Post { transfer, .. }
            | Self::Void { transfer, .. } => Some(transfer),
            Self::Expiry { .. } => None,
        }
    }
}

/// The state of a pending transfer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PendingStatus {
    /// The funds are still reserved.
    Open,
    /// Posted, in full or in part.
    Posted,
    /// Voided.
    Voided,
    /// Timed out.
    Expired,
}

/// A pending transfer that is still open.
#[derive(Clone, Copy)]
pub(crate) struct UnresolvedPending {
    pub(crate) transfer: Transfer,
}

impl UnresolvedPending {
    /// Returns the expiry time, or `None` if it never expires.
    pub(crate) fn expires_at(&self) -> Option<Timestamp> {
        expiry_time(&self.transfer)
    }
}

/// Returns a pending transfer's expiry time, or `None` if it never expires.
pub(crate) fn expiry_time(pending: &Transfer) -> Option<Timestamp> {
    if pending.timeout.is_zero() {
        return None;
    }
    let end = pending.timestamp.checked_after(pending.timeout);
    Some(end.expect("a pending transfer whose expiry overflows is rejected"))
}

impl Model {
    /// Returns the accepted transfer with this id.
    pub(crate) fn find_transfer(&self, id: TransferId) -> Option<Transfer> {
        self.accepted_transfers().find(|transfer| transfer.id == id)
    }

    /// Iterates over all accepted transfers in posting order.
    pub(crate) fn accepted_transfers(&self) -> impl Iterator<Item = Transfer> + '_ {
        self.journal.iter().filter_map(ModelEntry::transfer).copied()
    }

    /// Returns the state of the pending transfer `id`.
    pub fn pending_status(&self, id: TransferId) -> PendingStatus {
        for entry in &self.journal {
            match entry {
                ModelEntry::Post { pending, .. } if pending.id == id => return PendingStatus::Posted,
                ModelEntry::Void { pending, .. } if pending.id == id => return PendingStatus::Voided,
                ModelEntry::Expiry { pending } if pending.id == id => return PendingStatus::Expired,
                ModelEntry::Plain { .. }
                | ModelEntry::Pending { .. }
                | ModelEntry::Post { .. }
                | ModelEntry::Void { .. }
                | ModelEntry::Expiry { .. } => {}
            }
        }
        PendingStatus::Open
    }

    /// Returns the open pending transfers, oldest first.
    pub(crate) fn open_pendings(&self) -> Vec<UnresolvedPending> {
        let mut open: Vec<UnresolvedPending> = Vec::new();
        for entry in &self.journal {
            match entry {
                ModelEntry::Plain { .. } => {}
                ModelEntry::Pending { transfer } => open.push(UnresolvedPending { transfer: *transfer }),
                ModelEntry::Post { pending, .. }
                | ModelEntry::Void { pending, .. }
                | ModelEntry::Expiry { pending } => {
                    open.retain(|other| other.transfer.id != pending.id);
                }
            }
        }
        open
    }

    /// Returns an account's current balances, recomputed from the entire journal.
    pub fn balances(&self, id: AccountId) -> Balances {
        recompute_balances(id, &self.journal)
    }

    /// Returns whether an account is closed, either from its creation or by a pending transfer that is still
    /// open.
    pub(crate) fn is_closed(&self, id: AccountId) -> bool {
        let opened_closed = self
            .accounts
            .iter()
            .any(|account| account.id == id && account.flags.contains(AccountFlags::CLOSED));
        opened_closed
            || self.open_pendings().iter().any(|pending| keeps_account_closed(&pending.transfer, id))
    }
}

/// Returns whether a pending transfer keeps this account closed while it is open.
fn keeps_account_closed(pending: &Transfer, id: AccountId) -> bool {
    (pending.debit_account_id == id && pending.flags.contains(TransferFlags::CLOSING_DEBIT))
        || (pending.credit_account_id == id && pending.flags.contains(TransferFlags::CLOSING_CREDIT))
}

/// Computes an account's balances from these entries, starting at zero.
pub(crate) fn recompute_balances(id: AccountId, entries: &[ModelEntry]) -> Balances {
    let mut balances = Balances::default();
    for entry in entries {
        match entry {
            ModelEntry::Plain { transfer } => add_posted(&mut balances, id, transfer),
            ModelEntry::Pending { transfer } => add_pending(&mut balances, id, transfer),
            ModelEntry::Post { transfer, pending } => {
                release_pending(&mut balances, id, pending);
                add_posted(&mut balances, id, transfer);
            }
            ModelEntry::Void { pending, .. } | ModelEntry::Expiry { pending } => {
                release_pending(&mut balances, id, pending);
            }
        }
    }
    balances
}

fn add_posted(balances: &mut Balances, id: AccountId, transfer: &Transfer) {
    if transfer.debit_account_id == id {
        increase_balance(&mut balances.debits_posted, transfer.amount);
    }
    if transfer.credit_account_id == id {
        increase_balance(&mut balances.credits_posted, transfer.amount);
    }
}

fn add_pending(balances: &mut Balances, id: AccountId, pending: &Transfer) {
    if pending.debit_account_id == id {
        increase_balance(&mut balances.debits_pending, pending.amount);
    }
    if pending.credit_account_id == id {
        increase_balance(&mut balances.credits_pending, pending.amount);
    }
}

fn release_pending(balances: &mut Balances, id: AccountId, pending: &Transfer) {
    if pending.debit_account_id == id {
        decrease_balance(&mut balances.debits_pending, pending.amount);
    }
    if pending.credit_account_id == id {
        decrease_balance(&mut balances.credits_pending, pending.amount);
    }
}

fn increase_balance(balance: &mut Amount, amount: Amount) {
    *balance = balance.checked_add(amount).expect("no posting may take a balance past 2^128");
}

fn decrease_balance(balance: &mut Amount, amount: Amount) {
    *balance = balance.checked_sub(amount).expect("no more is released than was reserved");
}
