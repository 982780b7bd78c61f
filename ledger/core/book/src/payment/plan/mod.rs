//! Plans: the writes that a command would make, computed read-only. A plan guarantees that posting cannot
//! fail.

mod client;
mod cross_shard;
mod customer;
mod exists;
mod request;
mod resolution;
mod restriction;
mod spending;
mod transfer;
mod view;

use crate::account::{Account, AccountFlags};
use crate::outcome::TimestampedStatus;
use crate::payment::pendings::Pending;
use crate::quantity::{AccountSlot, Amount, Timestamp, TransferId};
use crate::status::{CreateAccountStatus, CreateTransferStatus};
use crate::transfer::{Transfer, TransferFlags};

pub(crate) use cross_shard::plan_payment_resolution;
pub use exists::first_difference;
pub(crate) use request::TransferRequest;
pub(crate) use restriction::PaymentToCheck;
pub(crate) use spending::SpendingKind;
pub(crate) use view::{PendingState, PlannedChainChanges, PlanningView};

/// A rejection: the status code and the timestamp returned to the client.
pub(crate) type RejectedOutcome<S> = TimestampedStatus<S>;

/// A validated account to create.
pub(crate) struct AccountPlan {
    pub(crate) account: Account,
    pub(crate) limit: Amount,
}

/// A validated transfer to post: its journal record and its effect on both accounts.
#[derive(Clone, Copy)]
pub(crate) struct TransferPlan {
    pub(crate) record: Transfer,
    pub(crate) debit: AccountSlot,
    pub(crate) credit: AccountSlot,
    /// The timestamp of the first transfer in the planned transfer's chain, or its own if it is not in a chain.
    pub(crate) chain_start_timestamp: Timestamp,
    pub(crate) effect: BalanceEffect,
    pub(crate) spending_kind: SpendingKind,
}

impl AsRef<Self> for TransferPlan {
    fn as_ref(&self) -> &Self {
        self
    }
}

impl TransferPlan {
    /// Returns the account whose spending is affected. For a reversal, this is the original payer.
    #[inline]
    pub(crate) fn spending_account(&self) -> AccountSlot {
        match (self.spending_kind, self.effect) {
            (SpendingKind::Reversal(_), BalanceEffect::Post) => self.credit,
            (SpendingKind::Reversal(_) | SpendingKind::CountedPayment | SpendingKind::Exempt(_), _) => {
                self.debit
            }
        }
    }

    /// Returns the id of the reservation that the plan resolves, or zero if there is none.
    pub(crate) fn resolved_pending_id(&self) -> TransferId {
        match self.effect {
            // This reservation has no separate record.
            BalanceEffect::PostReservation { .. } | BalanceEffect::Release { .. }
                if self.record.flags.contains(TransferFlags::TO_OTHER_SHARD) =>
            {
                self.record.id
            }
            BalanceEffect::Post
            | BalanceEffect::Reserve(_)
            | BalanceEffect::PostReservation { .. }
            | BalanceEffect::Release { .. } => self.record.ended_pending_id(),
        }
    }

    /// Returns the open pending transfer that this plan creates.
    pub(crate) fn build_pending(&self) -> Pending {
        Pending {
            transfer: self.record,
            chain: self.chain_start_timestamp,
            debit: self.debit,
            credit: self.credit,
        }
    }
}

/// The effect of a record on the balances of its accounts.
#[derive(Clone, Copy)]
pub(crate) enum BalanceEffect {
    /// Adds to the posted balances.
    Post,
    /// Adds to the pending balances and closes the accounts that the flags specify.
    Reserve(TransferFlags),
    /// Releases a reservation and posts the record's amount instead.
    PostReservation { reserved: Amount },
    /// Releases a reservation and reopens the accounts that the pending transfer closed.
    Release { reserved: Amount, flags: TransferFlags },
}

const NO_OVERFLOW_INVARIANT: &str = "planning verified that the sum does not overflow";
const RESERVATION_INVARIANT: &str =
    "a reservation remains in its account's pending balance until it is resolved";

fn add_to_balance(balance: &mut Amount, amount: Amount) {
    *balance = balance.checked_add(amount).expect(NO_OVERFLOW_INVARIANT);
}

fn subtract_from_balance(balance: &mut Amount, amount: Amount) {
    *balance = balance.checked_sub(amount).expect(RESERVATION_INVARIANT);
}

impl BalanceEffect {
    #[inline(always)]
    pub(crate) fn apply_to_debit_account(&self, account: &mut Account, amount: Amount) {
        match self {
            BalanceEffect::Post => add_to_balance(&mut account.debits_posted, amount),
            BalanceEffect::Reserve(flags) => {
                add_to_balance(&mut account.debits_pending, amount);
                if flags.contains(TransferFlags::CLOSING_DEBIT) {
                    account.flags = account.flags.with(AccountFlags::CLOSED);
                }
            }
            BalanceEffect::PostReservation { reserved } => {
                subtract_from_balance(&mut account.debits_pending, *reserved);
                add_to_balance(&mut account.debits_posted, amount);
            }
            BalanceEffect::Release { reserved, flags } => {
                subtract_from_balance(&mut account.debits_pending, *reserved);
                if flags.contains(TransferFlags::CLOSING_DEBIT) {
                    account.flags = account.flags.without(AccountFlags::CLOSED);
                }
            }
        }
    }

    #[inline(always)]
    pub(crate) fn apply_to_credit_account(&self, account: &mut Account, amount: Amount) {
        match self {
            BalanceEffect::Post => add_to_balance(&mut account.credits_posted, amount),
            BalanceEffect::Reserve(flags) => {
                add_to_balance(&mut account.credits_pending, amount);
                if flags.contains(TransferFlags::CLOSING_CREDIT) {
                    account.flags = account.flags.with(AccountFlags::CLOSED);
                }
            }
            BalanceEffect::PostReservation { reserved } => {
                subtract_from_balance(&mut account.credits_pending, *reserved);
                add_to_balance(&mut account.credits_posted, amount);
            }
            BalanceEffect::Release { reserved, flags } => {
                subtract_from_balance(&mut account.credits_pending, *reserved);
                if flags.contains(TransferFlags::CLOSING_CREDIT) {
                    account.flags = account.flags.without(AccountFlags::CLOSED);
                }
            }
        }
    }
}

/// Builds a rejection with the event's own timestamp.
#[inline]
pub(crate) fn reject<S>(status: S, timestamp: Timestamp) -> RejectedOutcome<S> {
    TimestampedStatus { timestamp, status }
}

/// A rejection from planning an account.
pub(crate) type AccountRejection = RejectedOutcome<CreateAccountStatus>;
/// A rejection from planning a transfer.
pub(crate) type TransferRejection = RejectedOutcome<CreateTransferStatus>;
