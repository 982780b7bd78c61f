//! Money in transit between two shards: the clearing accounts that hold it, and the ids of its steps.
//!
//! A payment between customers on different shards has a record on each shard, both under the payment's own
//! id: from the payer to the clearing account of the shard pair, and from that account to the payee. Both
//! records have a [`TransferFlags::CROSS_SHARD`] flag and store the other shard's account in `pending_id`, so
//! each identifies [payer and payee](to_submitted_transfer). Until the payee's shard decides, the payer's shard holds the
//! money [reserved](outgoing_reservation) without a record. A rejected payment consumes its id on both shards. Each shard
//! holds its own part of a clearing account, and the parts sum to zero when no payment is in flight.
//!
//! Pending transfers, and all payments before the fifth [`Behaviour`](crate::Behaviour), use more records: on
//! the source shard, a reservation against clearing under the transfer's own id; on the target shard, the
//! *leg* from clearing to the payee; on the source shard, the post or void of the reservation; and, if the
//! leg is itself a reservation, its post or void. These steps have their own ids.
//!
//! **The id scheme must never change.** Like all of the bank's own ids, a clearing account's id has an upper
//! half of all ones. Its lower half is the ledger (32 bits), the source shard (12), the target shard (12) and
//! `0xff`, which is not a control account role. A step's id consists of the transfer's upper 48 bits, with
//! the top bit cleared, followed by 80 hash bits: the lower 80 bits of the first 16 bytes, read
//! little-endian, of the SHA-256 of `fen clearing 2`, the step's number in one byte, and the transfer's id in
//! sixteen bytes, little-endian. If transfer ids increase over time (a version 7 UUID has its milliseconds in
//! those bits), so do step ids, and a history lookup costs one comparison. No step id is in the bank's
//! reserved range.
//!
//! **Id collisions.** A step id looks like any other id, so a client may use it before the payment or while
//! the payment is open. If a leg's id is taken, the leg and the payment are rejected. All later steps must
//! succeed because the other shard relies on them, so they fall back to the step id derived from the taken
//! id, repeating until one is free. Denying these ids to clients instead would not help payments already in
//! flight in a log, and would cost every payment a lookup; the fallback costs nothing until a collision
//! occurs.
//!
//! The book has two special rules for clearing accounts, because neither shard may undo what the other relies
//! on. Any rejection of a leg permanently burns its id, and the burned id's record stores the status. A
//! reservation against clearing can be posted even if its other account has since been closed.

use crate::bank_ids::LOW_64_BITS_MASK;
use crate::quantity::{AccountId, Amount, LedgerCode, Timestamp, TransferId};
use crate::status::CreateTransferStatus;
use crate::transfer::{Transfer, TransferFlags};
use sha2::{Digest, Sha256};

/// The highest shard number. Shards are numbered from 1.
pub const SHARD_NUMBER_MAX: u32 = 0xfff;

/// The lowest byte of every clearing account's id.
const CLEARING_ID_MARKER: u64 = 0xff;

/// The bits of a step id that come from the hash rather than from the transfer's id.
const STEP_ID_HASH_MASK: u128 = (1 << 80) - 1;

/// An id that no transfer can ever have: the bank's ids contain a timestamp, which is never zero.
pub const NO_TRANSFER: TransferId = TransferId::new(LOW_64_BITS_MASK << 64);

/// Returns the clearing account for money in transit from `source` to `target`, or `None` if the shard pair
/// or ledger is invalid.
#[inline]
pub fn clearing_account(source: u32, target: u32, ledger: LedgerCode) -> Option<AccountId> {
    let shards = 1..=SHARD_NUMBER_MAX;
    if ledger.is_zero() || source == target || !shards.contains(&source) || !shards.contains(&target) {
        return None;
    }
    let lower =
        u64::from(ledger.get()) << 32 | u64::from(source) << 20 | u64::from(target) << 8 | CLEARING_ID_MARKER;
    Some(AccountId::new(LOW_64_BITS_MASK << 64 | u128::from(lower)))
}

/// Returns whether an account is a clearing account.
#[inline]
pub fn is_clearing(account: AccountId) -> bool {
    let id = account.get();
    if id >> 64 != LOW_64_BITS_MASK || id & u128::from(CLEARING_ID_MARKER) != u128::from(CLEARING_ID_MARKER) {
        return false;
    }
    let part = |shift: u32| u32::try_from(id >> shift & 0xfff).unwrap_or(0);
    let ledger = LedgerCode::new(u32::try_from(id >> 32 & 0xffff_ffff).unwrap_or(0));
    clearing_account(part(20), part(8), ledger) == Some(account)
}

/// Returns the number of a clearing account's source shard, or `None` for any other account.
pub fn source_of_clearing_account(account: AccountId) -> Option<u32> {
    let source = u32::try_from((account.get() >> 20) & u128::from(SHARD_NUMBER_MAX)).ok()?;
    is_clearing(account).then_some(source)
}

/// Returns the number of a clearing account's target shard, or `None` for any other account.
pub fn target_of_clearing_account(account: AccountId) -> Option<u32> {
    let target = u32::try_from((account.get() >> 8) & u128::from(SHARD_NUMBER_MAX)).ok()?;
    is_clearing(account).then_some(target)
}

/// A step of a cross-shard transfer other than the reservation, which uses the transfer's own id.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(u8)]
pub enum Step {
    /// On the target shard: the transfer from clearing to the payee.
    Leg = 1,
    /// On the source shard: the post or void of the reservation.
    Settle = 2,
    /// On the target shard: the post or void of a leg that is itself a reservation.
    LegEnd = 3,
    /// The step that ends a reservation between two customers when a shard split separates them.
    Release = 4,
    /// The step that replaces a reservation ended by [`Step::Release`] with a reservation against a clearing account.
    Hold = 5,
    /// The marker with the outcome of an attempt to post a chain that spans shards.
    Outcome = 6,
    /// The next leg of a loan event with a [remote account](crate::remote_account).
    LoanLeg = 7,
}

/// The steps that change a customer's posted balance.
pub const POSTING_STEPS: [Step; 3] = [Step::Leg, Step::Settle, Step::LegEnd];

/// Returns the ids under which a transfer's steps can change a customer's posted balance: first its own
/// [`POSTING_STEPS`], then those of the reservation that replaces it in a shard split.
pub fn posting_step_ids(transfer: TransferId) -> impl Iterator<Item = TransferId> {
    let reservations = [transfer, step_id(transfer, Step::Hold)];
    reservations.into_iter().flat_map(|id| POSTING_STEPS.map(|step| step_id(id, step)))
}

/// Derives the id of a transfer's step.
pub fn step_id(transfer: TransferId, step: Step) -> TransferId {
    let number = match step {
        Step::Leg => 1,
        Step::Settle => 2,
        Step::LegEnd => 3,
        Step::Release => 4,
        Step::Hold => 5,
        Step::Outcome => 6,
        Step::LoanLeg => 7,
    };
    let mut hasher = Sha256::new();
    hasher.update(b"fen clearing 2");
    hasher.update([number]);
    hasher.update(transfer.get().to_le_bytes());
    let digest: [u8; 32] = hasher.finalize().into();
    let mut first = [0; 16];
    first.copy_from_slice(&digest[..16]);
    let hash_bits = u128::from_le_bytes(first) & STEP_ID_HASH_MASK;
    TransferId::new(transfer.get() & !STEP_ID_HASH_MASK & (u128::MAX >> 1) | hash_bits)
}

/// Returns whether a transfer moves money out of clearing.
pub(crate) fn debits_clearing_account(transfer: &Transfer) -> bool {
    is_clearing(transfer.debit_account_id)
}

/// Builds the transfer for the payer's shard that reserves a payment until the payee's shard decides.
#[inline]
pub fn outgoing_reservation(request: &Transfer, clearing: AccountId) -> Transfer {
    Transfer {
        credit_account_id: clearing,
        pending_id: TransferId::new(request.credit_account_id.get()),
        flags: request.flags.with(TransferFlags::TO_OTHER_SHARD),
        timestamp: Timestamp::ZERO,
        ..*request
    }
}

/// Builds the transfer for the payee's shard that receives a payment.
#[inline]
pub fn incoming_leg(request: &Transfer, clearing: AccountId) -> Transfer {
    Transfer {
        debit_account_id: clearing,
        pending_id: TransferId::new(request.debit_account_id.get()),
        flags: request.flags.without(TransferFlags::TO_OTHER_SHARD).with(TransferFlags::FROM_OTHER_SHARD),
        timestamp: Timestamp::ZERO,
        ..*request
    }
}

/// Builds the decision for the payer's shard: the amount that the payee received, or the reason why the
/// payee's shard rejected the payment.
#[inline]
pub fn build_reservation_resolution(
    reservation: &Transfer,
    amount: Result<Amount, CreateTransferStatus>,
) -> Transfer {
    let decision = match amount {
        Ok(_) => TransferFlags::POST_PENDING_TRANSFER,
        Err(_) => TransferFlags::VOID_PENDING_TRANSFER,
    };
    Transfer {
        id: reservation.id,
        debit_account_id: reservation.debit_account_id,
        amount: amount.unwrap_or_default(),
        user_data_32: amount.err().map_or(0, |reason| u32::from(reason.number())),
        flags: TransferFlags::TO_OTHER_SHARD.with(decision),
        ..Transfer::default()
    }
}

/// Builds the decision for the payer's shard that posts the whole reserved amount of a payment.
#[inline]
pub fn build_full_reservation_post(id: TransferId) -> Transfer {
    let flags = TransferFlags::TO_OTHER_SHARD.with(TransferFlags::POST_PENDING_TRANSFER);
    Transfer { id, amount: Amount::MAX, flags, ..Transfer::default() }
}

/// Returns a record as the client submitted it: from payer to payee, regardless of their shards.
#[inline]
pub fn to_submitted_transfer(record: &Transfer) -> Transfer {
    if !record.flags.intersects(TransferFlags::CROSS_SHARD) {
        return *record;
    }
    let remote_account = AccountId::new(record.pending_id.get());
    let (debit_account_id, credit_account_id) = if record.flags.contains(TransferFlags::FROM_OTHER_SHARD) {
        (remote_account, record.credit_account_id)
    } else {
        (record.debit_account_id, remote_account)
    };
    let flags = record.flags.without(TransferFlags::CROSS_SHARD);
    Transfer { debit_account_id, credit_account_id, pending_id: TransferId::ZERO, flags, ..*record }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ProductNumber;
    use fen_loans::control::{Role, control_account};

    #[test]
    fn clearing_account_ids_are_distinct() {
        let ledger = LedgerCode::new(156);
        let account = clearing_account(1, 2, ledger).unwrap();
        assert_eq!(account.get(), LOW_64_BITS_MASK << 64 | 0x0000_009c_0010_02ff);
        assert!(is_clearing(account));
        assert_ne!(clearing_account(2, 1, ledger), Some(account));
        for invalid in [(1, 1, 156), (0, 1, 156), (1, 0x1000, 156), (1, 2, 0)] {
            assert_eq!(clearing_account(invalid.0, invalid.1, LedgerCode::new(invalid.2)), None);
        }
        for role in Role::ALL {
            for product in [1, 255, u128::from(u64::MAX), u128::MAX - 1] {
                assert!(!is_clearing(control_account(ProductNumber(product), *role)));
            }
        }
        for other in [
            0,
            1,
            0xff,
            LOW_64_BITS_MASK,
            LOW_64_BITS_MASK << 64,
            LOW_64_BITS_MASK << 64 | 0xff,
            u128::MAX,
            account.get() >> 1,
        ] {
            assert!(!is_clearing(AccountId::new(other)), "{other:x}");
        }
    }

    #[test]
    fn clearing_account_identifies_its_shards() {
        for (source, target) in [(1, 2), (SHARD_NUMBER_MAX, 1), (1, SHARD_NUMBER_MAX)] {
            let account = clearing_account(source, target, LedgerCode::new(156)).unwrap();
            assert_eq!(source_of_clearing_account(account), Some(source));
            assert_eq!(target_of_clearing_account(account), Some(target));
        }
        assert_eq!(target_of_clearing_account(AccountId::new(0x0010_02ff)), None);
    }

    #[test]
    fn step_ids_are_stable() {
        let steps = [Step::Leg, Step::Settle, Step::LegEnd];
        assert_eq!(steps.map(|step| step_id(TransferId::new(7), step).get()), EXPECTED_IDS);
        let high_id = u128::MAX ^ 1;
        for id in steps.map(|step| step_id(TransferId::new(high_id), step).get()) {
            assert_eq!(
                id >> 80,
                high_id >> 81,
                "a step id keeps the transfer's time bits and is never a bank id"
            );
        }
    }

    const EXPECTED_IDS: [u128; 3] =
        [0x15da_770d_b555_064d_e5b8, 0x7d1f_ba25_5729_3f0a_7929, 0xaab9_a2f6_87de_0fda_2b08];
}
