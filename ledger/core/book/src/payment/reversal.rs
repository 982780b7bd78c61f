//! Payment reversals. A reversal is a payment in the opposite direction, with an id derived from that of the
//! original.
//!
//! Each payment therefore has one reversal, regardless of who requests it and how often, and the book
//! recognises a reversal by its id. A reversal is the bank's own operation: no spending rule, limit, hold or
//! customer state blocks it, and the reversed amount no longer counts as spent.
//!
//! An id that was rejected for insufficient funds is used up. An id is valid once all earlier ids in the sequence
//! are used up in this way, so at most one of them reverses the payment.
//!
//! **Limits.** A reversal references the payment in `user_data_128` and reverses it in full. A partial refund
//! is an ordinary payment, and so is the reversal of a reversal. Only available funds can be returned.

use crate::home::is_between_bank_accounts;
use crate::payment::clearing::{Step, is_clearing, step_id};
use crate::quantity::TransferId;
use crate::transfer::{Transfer, TransferFlags};
use uuid::Uuid;

/// Returns the id of the reversal of a payment.
pub fn reversal_id(payment: TransferId) -> TransferId {
    reversal_id_after_rejections(payment, 0)
}

/// Returns the reversal id to use after the given number of rejected attempts. The transfer carries that
/// number in `user_data_64`.
pub fn reversal_id_after_rejections(payment: TransferId, rejected: u64) -> TransferId {
    let name = if rejected == 0 { "reversal".to_owned() } else { format!("reversal {rejected}") };
    TransferId::new(Uuid::new_v5(&Uuid::from_u128(payment.get()), name.as_bytes()).as_u128())
}

/// The number of rejected attempts after which a payment can no longer be reversed.
pub const REVERSAL_ATTEMPTS_MAX: u64 = 100;

/// Returns whether an id is a version 5 UUID. This filter avoids hashing most ids that are not reversals.
fn may_be_reversal_id(id: TransferId) -> bool {
    id.get() >> 76 & 0xf == 5 && id.get() >> 62 & 3 == 2
}

/// Returns the payment that a transfer reverses, as determined by its id.
#[inline]
pub fn reversed_payment_id(transfer: &Transfer) -> Option<TransferId> {
    let payment = TransferId::new(transfer.user_data_128);
    let is_candidate = may_be_reversal_id(transfer.id) && !payment.is_zero();
    (is_candidate && reversal_id_after_rejections(payment, transfer.user_data_64) == transfer.id)
        .then_some(payment)
}

/// Returns the payment that an immediate transfer between two of the bank's own accounts reverses. From behaviour
/// version 6, a cluster routes such a transfer to that payment's shard. An imported transfer does not qualify, because
/// its payment need not exist.
pub fn reversed_bank_payment_id(transfer: &Transfer) -> Option<TransferId> {
    let routed_by_slot = TransferFlags::PENDING
        .with(TransferFlags::POST_PENDING_TRANSFER)
        .with(TransferFlags::VOID_PENDING_TRANSFER)
        .with(TransferFlags::IMPORTED);
    if transfer.flags.intersects(routed_by_slot) || !is_between_bank_accounts(transfer) {
        return None;
    }
    reversed_payment_id(transfer)
}

/// Returns the number of rejected attempts to reverse `payment` before the attempt with this id, or `None` if
/// the id is not such an attempt.
pub fn rejected_attempts_before(id: TransferId, payment: TransferId) -> Option<u64> {
    let mut attempts = 0..if may_be_reversal_id(id) { REVERSAL_ATTEMPTS_MAX } else { 0 };
    attempts.find(|rejected| reversal_id_after_rejections(payment, *rejected) == id)
}

/// Returns the id of the previous attempt, which must be used up before this transfer can reverse the
/// payment.
pub(crate) fn previous_attempt_id(transfer: &Transfer) -> Option<TransferId> {
    let rejected = transfer.user_data_64.checked_sub(1)?;
    Some(reversal_id_after_rejections(TransferId::new(transfer.user_data_128), rejected))
}

/// Returns the ids of all attempts that precede a reversal, oldest first, up to [`REVERSAL_ATTEMPTS_MAX`] of them.
pub fn earlier_attempt_ids(reversal: &Transfer) -> impl Iterator<Item = TransferId> + use<> {
    let payment = TransferId::new(reversal.user_data_128);
    (0..reversal.user_data_64.min(REVERSAL_ATTEMPTS_MAX))
        .map(move |rejected| reversal_id_after_rejections(payment, rejected))
}

/// Returns the payment that a record reverses, either directly or as a leg of the reversing transfer.
pub fn returned_payment(record: &Transfer) -> Option<TransferId> {
    reversed_payment_id(record).or_else(|| {
        let payment = TransferId::new(record.user_data_128);
        let is_leg = is_clearing(record.debit_account_id)
            && !payment.is_zero()
            && record.id == step_id(reversal_id_after_rejections(payment, record.user_data_64), Step::Leg);
        is_leg.then_some(payment)
    })
}

/// Returns whether a record is a reversal or a leg of one.
pub(crate) fn is_reversal(record: &Transfer) -> bool {
    returned_payment(record).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reversal_is_recognised_by_its_id() {
        let paid = TransferId::new(7);
        // `uuid5(UUID(int=7), "reversal")`, calculated with Python's standard library.
        let id = TransferId::new(FIRST_ID);
        let reversal = Transfer { id, user_data_128: 7, ..Transfer::default() };
        assert_eq!((reversal_id(paid), reversed_payment_id(&reversal)), (id, Some(paid)));
        let retry = Transfer { id: TransferId::new(SECOND_ID), user_data_64: 1, ..reversal };
        assert_eq!((reversed_payment_id(&retry), previous_attempt_id(&retry)), (Some(paid), Some(id)));
        assert_eq!(
            [id, retry.id, paid].map(|id| rejected_attempts_before(id, paid)),
            [Some(0), Some(1), None]
        );
        assert_eq!(reversed_payment_id(&Transfer { user_data_64: 1, ..reversal }), None);
        assert_eq!(reversed_payment_id(&Transfer { user_data_128: 8, ..reversal }), None);
        assert_eq!(reversed_payment_id(&Transfer { user_data_128: 0, ..reversal }), None);
        let leg = Transfer { id: step_id(id, Step::Leg), ..reversal };
        assert!(!is_reversal(&leg), "a leg that does not debit a clearing account is not a reversal");
    }

    const SECOND_ID: u128 = 0x7586_adfb_b596_5d8f_a161_a596_1c8c_4753;
    const FIRST_ID: u128 = 0x7f40_6629_237d_5bcd_91de_7c1c_c8c5_972f;
}
