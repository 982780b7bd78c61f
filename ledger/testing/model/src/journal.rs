//! The journal, and all that is found by re-reading it: balances, the end of a pending transfer, who is closed.

use crate::Model;
use fen_book::{AccountFlags, AccountId, Amount, Balances, Timestamp, Transfer, TransferFlags, TransferId};

/// One thing that happened. What a post, a void or an expiry ends is written beside it, so that an entry says by
/// itself how it moves the balances.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ModelEntry {
    /// Money moved at once.
    Plain {
        /// As granted: `amount` is what was moved.
        transfer: Transfer,
    },
    /// Money was reserved.
    Pending {
        /// As granted: `amount` is what was reserved.
        transfer: Transfer,
    },
    /// Reserved money was moved, all or part; the rest was released.
    Post {
        /// As granted: `amount` is what was moved, and empty fields are inherited.
        transfer: Transfer,
        /// What it ended.
        pending: Transfer,
    },
    /// Reserved money was released.
    Void {
        /// As granted.
        transfer: Transfer,
        /// What it ended.
        pending: Transfer,
    },
    /// Reserved money was released because its time was up.
    Expiry {
        /// What it ended.
        pending: Transfer,
    },
}

impl ModelEntry {
    /// The transfer that a client sent, or `None` for an expiry, which nobody sends.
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

/// What has become of a pending transfer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PendingStatus {
    /// It still holds the money.
    Open,
    /// Posted, in full or in part.
    Posted,
    /// Voided.
    Voided,
    /// Its time was up.
    Expired,
}

/// A pending transfer that still holds its money.
#[derive(Clone, Copy)]
pub(crate) struct Open {
    pub(crate) transfer: Transfer,
}

impl Open {
    /// When it ends by itself; `None` is never.
    pub(crate) fn expires_at(&self) -> Option<Timestamp> {
        expiry(&self.transfer)
    }
}

/// When a pending transfer ends by itself; `None` is never.
pub(crate) fn expiry(pending: &Transfer) -> Option<Timestamp> {
    if pending.timeout.is_zero() {
        return None;
    }
    let end = pending.timestamp.checked_after(pending.timeout);
    Some(end.expect("a pending transfer whose end lies beyond time is refused"))
}

impl Model {
    /// The transfer of this id, as granted.
    pub(crate) fn transfer(&self, id: TransferId) -> Option<Transfer> {
        self.transfers().find(|transfer| transfer.id == id)
    }

    /// Every transfer as granted, in order of posting.
    pub(crate) fn transfers(&self) -> impl Iterator<Item = Transfer> + '_ {
        self.journal.iter().filter_map(ModelEntry::transfer).copied()
    }

    /// What has become of the pending transfer `id`.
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

    /// The pending transfers that still hold money, oldest first.
    pub(crate) fn open_pendings(&self) -> Vec<Open> {
        let mut open: Vec<Open> = Vec::new();
        for entry in &self.journal {
            match entry {
                ModelEntry::Plain { .. } => {}
                ModelEntry::Pending { transfer } => open.push(Open { transfer: *transfer }),
                ModelEntry::Post { pending, .. }
                | ModelEntry::Void { pending, .. }
                | ModelEntry::Expiry { pending } => {
                    open.retain(|other| other.transfer.id != pending.id);
                }
            }
        }
        open
    }

    /// The balances of an account now: the whole journal re-added.
    pub fn balances(&self, id: AccountId) -> Balances {
        recompute_balances(id, &self.journal)
    }

    /// Whether an account is closed now: opened so, or closed by a pending transfer that has not been undone.
    pub(crate) fn is_closed(&self, id: AccountId) -> bool {
        let opened_closed = self
            .accounts
            .iter()
            .any(|account| account.id == id && account.flags.contains(AccountFlags::CLOSED));
        opened_closed || self.open_pendings().iter().any(|pending| closes(&pending.transfer, id))
    }
}

/// Whether a pending transfer closes this account for as long as it is open.
fn closes(pending: &Transfer, id: AccountId) -> bool {
    (pending.debit_account_id == id && pending.flags.contains(TransferFlags::CLOSING_DEBIT))
        || (pending.credit_account_id == id && pending.flags.contains(TransferFlags::CLOSING_CREDIT))
}

/// The balances of an account after these entries, from nothing.
pub(crate) fn recompute_balances(id: AccountId, entries: &[ModelEntry]) -> Balances {
    let mut balances = Balances::default();
    for entry in entries {
        match entry {
            ModelEntry::Plain { transfer } => post(&mut balances, id, transfer),
            ModelEntry::Pending { transfer } => reserve(&mut balances, id, transfer),
            ModelEntry::Post { transfer, pending } => {
                release(&mut balances, id, pending);
                post(&mut balances, id, transfer);
            }
            ModelEntry::Void { pending, .. } | ModelEntry::Expiry { pending } => {
                release(&mut balances, id, pending);
            }
        }
    }
    balances
}

fn post(balances: &mut Balances, id: AccountId, transfer: &Transfer) {
    if transfer.debit_account_id == id {
        add(&mut balances.debits_posted, transfer.amount);
    }
    if transfer.credit_account_id == id {
        add(&mut balances.credits_posted, transfer.amount);
    }
}

fn reserve(balances: &mut Balances, id: AccountId, pending: &Transfer) {
    if pending.debit_account_id == id {
        add(&mut balances.debits_pending, pending.amount);
    }
    if pending.credit_account_id == id {
        add(&mut balances.credits_pending, pending.amount);
    }
}

fn release(balances: &mut Balances, id: AccountId, pending: &Transfer) {
    if pending.debit_account_id == id {
        subtract(&mut balances.debits_pending, pending.amount);
    }
    if pending.credit_account_id == id {
        subtract(&mut balances.credits_pending, pending.amount);
    }
}

fn add(balance: &mut Amount, amount: Amount) {
    *balance = balance.checked_add(amount).expect("no posting may take a balance past 2^128");
}

fn subtract(balance: &mut Amount, amount: Amount) {
    *balance = balance.checked_sub(amount).expect("no more is released than was reserved");
}
