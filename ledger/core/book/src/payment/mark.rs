//! The marks of the transfers that make up a payment with legs, whose life cycle is in `fen_ledger::payment`.
//!
//! A payment has no state beside its transfers, so it takes no memory once they are sealed, and splits, backups and exports
//! carry it unchanged. Each of its *steps* is one linked chain:
//!
//! ```text
//! step             head            members
//! pay              Details, if any Condition ..., Leg ...
//! reserve          Details, if any Condition ..., Reservation ...
//! capture          CaptureHead     Release ..., Capture ..., Remainder
//! void             VoidHead        Void ...
//! refund           RefundHead      Refund ...
//! ```
//! A leg that exchanges currencies pays the bank, and is followed by `Exchange` and `Proceeds`.
//!
//! A member's id is derived from the id that the caller gave the step. A head moves nothing, and its id is derived from the
//! payment's and from the step's number. Two steps that were planned from the same history therefore cannot both be posted.
//!
//! Heads and reservations credit the [payments account](payments_account), which every shard has. So only the payer's shard
//! is needed to reserve, void or expire a payment.
//!
//! **Invariants.** The payments account never has a posted amount. No limit or restriction rejects a head. A payment's
//! transfers cannot be posted, voided or reversed individually. The ids and the marks must never change.

use crate::account::Account;
use crate::home::transfer_id_home;
use crate::quantity::{AccountId, Code, LedgerCode, TransferId};
use crate::transfer::{Transfer, TransferFlags};

/// The code of the payments accounts.
pub const PAYMENTS_ACCOUNT_CODE: u16 = 9_905;

/// The `user_data_64` of every transfer of a payment.
const MARKER: u64 = u64::from_be_bytes(*b"fen paym");

fen_terms::named! {
    /// The part that a transfer has in its payment.
    Role {
        /// Pays a leg at once.
        Leg = 0, "leg";
        /// Reserves a leg. `user_data_128` is the payee.
        Reservation = 1, "reservation";
        /// Has the payment's reference and metadata as its description. `user_data_128` is the hash of the reference.
        Details = 2, "details";
        /// Starts a capture. `user_data_128` is the step's id, as in the next two.
        CaptureHead = 3, "capture_head";
        /// Starts the void.
        VoidHead = 4, "void_head";
        /// Starts a refund.
        RefundHead = 5, "refund_head";
        /// Ends a reservation, so that a capture can spend it.
        Release = 6, "release";
        /// Pays a part of a leg.
        Capture = 7, "capture";
        /// Reserves what a capture has left.
        Remainder = 8, "remainder";
        /// Ends a reservation for good.
        Void = 9, "void";
        /// Returns a part of a leg.
        Refund = 10, "refund";
        /// Checks one bound of a [condition](crate::condition).
        Condition = 11, "condition";
        /// Moves a value between the bank's accounts, for an exchange or its refund.
        Exchange = 12, "exchange";
        /// Pays the payee of an exchange.
        Proceeds = 13, "proceeds";
        /// Takes back a part of that.
        ReturnedProceeds = 14, "returned_proceeds";
        /// Is a version of the label of a customer, an account or a loan, and belongs to no payment.
        Label = 15, "label";
        /// Has the id of the request that added the version.
        LabelKey = 16, "label_key";
    }
}

impl Role {
    /// Returns whether the transfer only names its step, and moves nothing.
    pub const fn is_head(self) -> bool {
        matches!(
            self,
            Self::Details | Self::Condition | Self::CaptureHead | Self::VoidHead | Self::RefundHead
        ) || matches!(self, Self::Label | Self::LabelKey)
    }

    /// Returns whether the transfer has the amount of one leg.
    pub const fn has_leg(self) -> bool {
        matches!(
            self,
            Self::Leg
                | Self::Reservation
                | Self::Capture
                | Self::Refund
                | Self::Proceeds
                | Self::ReturnedProceeds
        )
    }

    /// Returns whether the transfer returns money from a leg's payee or to its payer.
    pub const fn is_refund(self) -> bool {
        matches!(self, Self::Refund | Self::ReturnedProceeds)
    }
}

/// What a payment's transfer has in `user_data_32`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Mark {
    /// The transfer's part.
    pub role: Role,
    /// The number of a head's step, or a member's index in its step.
    pub index: u8,
    /// The index of the leg whose money it moves.
    pub leg: u8,
    /// The number of members in its step.
    pub member_count: u8,
}

impl Mark {
    /// Returns the mark of a transfer or an expiry, if it belongs to a payment.
    #[inline]
    pub fn of(transfer: &Transfer) -> Option<Self> {
        if transfer.user_data_64 != MARKER {
            return None;
        }
        let [role, index, leg, member_count] = transfer.user_data_32.to_le_bytes();
        Some(Self { role: Role::from_number(role)?, index, leg, member_count })
    }

    /// Returns the transfer with this mark.
    pub fn put_on(self, transfer: Transfer) -> Transfer {
        let user_data_32 = u32::from_le_bytes([self.role.number(), self.index, self.leg, self.member_count]);
        Transfer { user_data_64: MARKER, user_data_32, ..transfer }
    }
}

/// Returns the id of the payment that a transfer or an expiry belongs to.
pub fn payment_id_of(transfer: &Transfer) -> Option<TransferId> {
    let Mark { role, index, .. } = Mark::of(transfer)?;
    Some(match role {
        Role::Label | Role::LabelKey => return None,
        Role::Reservation if transfer.pending_id.is_zero() => member_id(transfer.id, index),
        Role::Reservation => member_id(transfer.pending_id, index),
        Role::Details | Role::Condition | Role::CaptureHead | Role::VoidHead | Role::RefundHead => {
            head_id(transfer.id, index)
        }
        Role::Leg
        | Role::Release
        | Role::Capture
        | Role::Remainder
        | Role::Void
        | Role::Refund
        | Role::Exchange
        | Role::Proceeds
        | Role::ReturnedProceeds => TransferId::new(transfer.user_data_128),
    })
}

/// Returns the id of a step's member. The first has the id of the step.
pub fn member_id(step: TransferId, index: u8) -> TransferId {
    derive_id(step, index.into())
}

/// Returns the id of the head of a payment's step.
pub fn head_id(payment: TransferId, step_number: u8) -> TransferId {
    derive_id(payment, 256 + u64::from(step_number))
}

/// Returns the id of the void that stands for a reservation's expiry in a ledger that was rebuilt from an export.
pub fn imported_expiry_id(reservation: TransferId) -> TransferId {
    derive_id(reservation, 512)
}

/// Returns the id of a version of the label on the object of a kind with this id. Applied to that id, it returns the object's.
pub fn label_id(object: u128, kind: u8, version: u8) -> TransferId {
    derive_id(TransferId::new(object), u64::from(u16::from_be_bytes([kind, version])).saturating_add(1_024))
}

/// Returns an id with the same time bits and the same home. Deriving it again gives the original.
fn derive_id(id: TransferId, number: u64) -> TransferId {
    let derived = id.get() ^ u128::from(number.wrapping_mul(0x9e37_79b9_7f4a_7c15)) << 12;
    let [home, other_home] = [id.get(), derived].map(|id| transfer_id_home(id).number());
    TransferId::new(derived ^ u128::from(home ^ other_home))
}

/// Returns the bank's account on which the payments in a currency reserve their funds.
#[inline]
pub fn payments_account(ledger: LedgerCode) -> Account {
    let id = AccountId::new(u128::MAX << 64 | u128::from(ledger.get()) << 12 | 0x1fa);
    Account { id, ledger, code: Code::new(PAYMENTS_ACCOUNT_CODE), ..Account::default() }
}

/// Returns whether a transfer is the head of a step.
#[inline]
pub fn is_head(transfer: &Transfer) -> bool {
    Mark::of(transfer).is_some_and(|mark| mark.role.is_head())
        && transfer.amount.is_zero()
        && transfer.flags.without(TransferFlags::LINKED.with(TransferFlags::IMPORTED)) == TransferFlags::NONE
        && transfer.credit_account_id == payments_account(transfer.ledger).id
}

/// Returns whether a transfer reserves funds for a payment.
#[inline]
pub fn is_reservation(transfer: &Transfer) -> bool {
    Mark::of(transfer).is_some_and(|mark| matches!(mark.role, Role::Reservation | Role::Remainder))
        && transfer.flags.contains(TransferFlags::PENDING)
        && transfer.credit_account_id == payments_account(transfer.ledger).id
}

/// Returns whether a transfer is one of those that may credit the payments account.
#[inline]
pub fn uses_payments_account(transfer: &Transfer) -> bool {
    is_head(transfer) || is_reservation(transfer)
}

/// Returns whether a transfer is a void that may end a payment's reservation.
pub(crate) fn is_release(transfer: &Transfer) -> bool {
    let is_step = Mark::of(transfer).is_some_and(|mark| matches!(mark.role, Role::Release | Role::Void));
    (is_step || transfer.id == imported_expiry_id(transfer.pending_id))
        && transfer.flags.contains(TransferFlags::VOID_PENDING_TRANSFER)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn derived_ids_are_distinct_reversible_and_at_home() {
        let mut all = BTreeSet::new();
        for id in (1..200).chain([0x019b_5a3c_7e10_7abc_8def_0123_4567_89ab]).map(TransferId::new) {
            assert_eq!(member_id(id, 0), id);
            for number in 0..=u8::MAX {
                for derive in [member_id, head_id] {
                    let derived = derive(id, number);
                    assert!(all.insert(derived));
                    assert_eq!(derive(derived, number), id);
                    assert_eq!(transfer_id_home(derived.get()), transfer_id_home(id.get()));
                    assert_eq!(derived.get() >> 80, id.get() >> 80);
                }
            }
        }
    }

    #[test]
    fn derived_ids_are_stable() {
        let id = TransferId::new(7);
        assert_eq!(
            [member_id(id, 1).get(), head_id(id, 1).get()],
            [0x9e3_779b_97f4_a7c1_5036, 0xd5b_1333_8c9c_6911_5e5e]
        );
    }
}
