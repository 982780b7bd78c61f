//! Taking a payment back: a payment the other way round, whose id follows from that of the first.
//!
//! So there is one for each payment, however often and by whomever it is asked for, and the book knows it when it comes. It is the
//! bank's act: no rule, limit, hold or state of a customer keeps it back, and what it takes back was never spent.
//!
//! An id that was refused, as the money was not there, is used up; then there is a next one, which counts once that is so.
//!
//! **Limits.** It names the payment in `user_data_128` and takes back all of it; what takes back a part is a payment of its own, and
//! so is what takes back a reversal. Only money that is there can go back.

use crate::clearing::{Step, is_clearing, step_id};
use crate::quantity::TransferId;
use crate::transfer::Transfer;
use uuid::Uuid;

/// The id of the payment that takes another one back.
pub fn reversal_id(payment: TransferId) -> TransferId {
    further_reversal_id(payment, 0)
}

/// The same after so many that were refused; a transfer names that number in `user_data_64`.
pub fn further_reversal_id(payment: TransferId, rejected: u64) -> TransferId {
    let name = if rejected == 0 { "reversal".to_owned() } else { format!("reversal {rejected}") };
    TransferId::new(Uuid::new_v5(&Uuid::from_u128(payment.get()), name.as_bytes()).as_u128())
}

/// After so many tries that were refused, a payment is not taken back any more.
pub const TRIES_MAX: u64 = 100;

/// Whether an id is a UUID of version 5: few others are hashed to find out what they take back.
fn may_be_reversal_id(id: TransferId) -> bool {
    id.get() >> 76 & 0xf == 5 && id.get() >> 62 & 3 == 2
}

/// The payment that a transfer takes back, by its id.
pub fn takes_back(transfer: &Transfer) -> Option<TransferId> {
    let payment = TransferId::new(transfer.user_data_128);
    let is_candidate = may_be_reversal_id(transfer.id) && !payment.is_zero();
    (is_candidate && further_reversal_id(payment, transfer.user_data_64) == transfer.id).then_some(payment)
}

/// How many tries to take a payment back were refused before the one with this id; `None` where it is no such try.
pub(crate) fn attempts_before(id: TransferId, payment: TransferId) -> Option<u64> {
    let mut attempts = 0..if may_be_reversal_id(id) { TRIES_MAX } else { 0 };
    attempts.find(|rejected| further_reversal_id(payment, *rejected) == id)
}

/// The id that has to be used up before a transfer takes a payment back.
pub(crate) fn previous_attempt_id(transfer: &Transfer) -> Option<TransferId> {
    let rejected = transfer.user_data_64.checked_sub(1)?;
    Some(further_reversal_id(TransferId::new(transfer.user_data_128), rejected))
}

/// The payment that a record takes back, or the transfer of which it is the leg.
pub fn returned_payment(record: &Transfer) -> Option<TransferId> {
    takes_back(record).or_else(|| {
        let payment = TransferId::new(record.user_data_128);
        let is_leg = is_clearing(record.debit_account_id)
            && !payment.is_zero()
            && record.id == step_id(further_reversal_id(payment, record.user_data_64), Step::Leg);
        is_leg.then_some(payment)
    })
}

/// Whether a record takes a payment back, or is the leg of what does.
pub(crate) fn is_reversal(record: &Transfer) -> bool {
    returned_payment(record).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reversal_is_recognised_by_its_id() {
        let paid = TransferId::new(7);
        // uuid5(UUID(int=7), "reversal"), reckoned by Python's standard library.
        let id = TransferId::new(FIRST_ID);
        let reversal = Transfer { id, user_data_128: 7, ..Transfer::default() };
        assert_eq!((reversal_id(paid), takes_back(&reversal)), (id, Some(paid)));
        let retry = Transfer { id: TransferId::new(SECOND_ID), user_data_64: 1, ..reversal };
        assert_eq!((takes_back(&retry), previous_attempt_id(&retry)), (Some(paid), Some(id)));
        assert_eq!([id, retry.id, paid].map(|id| attempts_before(id, paid)), [Some(0), Some(1), None]);
        assert_eq!(takes_back(&Transfer { user_data_64: 1, ..reversal }), None);
        assert_eq!(takes_back(&Transfer { user_data_128: 8, ..reversal }), None);
        assert_eq!(takes_back(&Transfer { user_data_128: 0, ..reversal }), None);
        let leg = Transfer { id: step_id(id, Step::Leg), ..reversal };
        assert!(!is_reversal(&leg), "no money comes from clearing");
    }

    const SECOND_ID: u128 = 0x7586_adfb_b596_5d8f_a161_a596_1c8c_4753;
    const FIRST_ID: u128 = 0x7f40_6629_237d_5bcd_91de_7c1c_c8c5_972f;
}
