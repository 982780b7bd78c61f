//! Money on its way between the books of two shards: the accounts that it lies in, and the ids of its steps.
//!
//! A payment from a customer of one shard to one of another has a record on each, under its own id: from the payer to the clearing
//! account of the pair, and from there to the payee. Both bear a flag of [`TransferFlags::ELSEWHERE`] and name, in `pending_id`, the account
//! that is the other shard's, so each tells [who paid whom](as_asked). Before the payee's shard has decided, the payer's has the money
//! [reserved](sent) without a record; what is refused leaves the mark of a used id on both. Each shard keeps its own part of a clearing
//! account, so its parts add up to nothing once all is quiet.
//!
//! What only reserves (a pending transfer), and everything before the fifth [`Behaviour`](crate::Behaviour), is carried by more records: on
//! the source shard a reservation against clearing under the transfer's own id; on the target shard the *leg*, from clearing to the payee; on
//! the source shard the post, or the void, of the reservation; and of a leg that reserves its end. These are the steps that have ids of their
//! own.
//!
//! **The ids, for ever.** A clearing account has the upper half all ones, as all of the bank's own; its lower half is
//! the ledger (32 bits), the source shard (12), the target shard (12) and `0xff`, which is no role of a control
//! account. A step's id has the transfer's own upper 48 bits, of which the first is cleared, and below them the lower 80
//! bits of the first 16 bytes, read little-endian, of the SHA-256 of `fen clearing 2`, the step's number in one byte,
//! and the transfer's id in sixteen, little-endian. So steps of transfers whose ids rise with time (a UUID of version 7
//! has its milliseconds there) rise with time too, and looking for one in the history costs a comparison; and none is
//! among the bank's own ids.
//!
//! **Where such an id is taken.** It looks like any other, so a client may have chosen it, before the payment or while it is open. A leg
//! whose id is taken is refused, and the payment with it. All later steps must be done, as the other shard relies on them: they take a
//! further id, the step's id of the taken one, and so on to the first free one. Refusing clients these ids instead would not help payments
//! that are under way in a log already, and would cost every payment a look-up; this costs nothing until it happens.
//!
//! The book knows two rules of such accounts, because neither shard may take back what the other relies on:
//! whatever refuses a leg burns its id for good, and the burned id's record keeps the status; and a reservation
//! against clearing can be posted although its other account has been closed meanwhile.

use crate::bank_ids::ONES;
use crate::quantity::{AccountId, Amount, LedgerCode, Timestamp, TransferId};
use crate::status::CreateTransferStatus;
use crate::transfer::{Transfer, TransferFlags};
use sha2::{Digest, Sha256};

/// Shards are numbered from 1 to this.
pub const SHARD_NUMBER_MAX: u32 = 0xfff;

const MARK: u64 = 0xff;

/// The bits of a step's id that are not the transfer's.
const HASH_BITS: u128 = (1 << 80) - 1;

/// An id that no transfer has or will have: the bank's own bear their stamps, and none is zero.
pub const NO_TRANSFER: TransferId = TransferId::new(ONES << 64);

/// The account of money on its way from one shard to another; `None` where there is no such pair or no ledger.
pub fn clearing_account(source: u32, target: u32, ledger: LedgerCode) -> Option<AccountId> {
    let shards = 1..=SHARD_NUMBER_MAX;
    if ledger.is_zero() || source == target || !shards.contains(&source) || !shards.contains(&target) {
        return None;
    }
    let lower = u64::from(ledger.get()) << 32 | u64::from(source) << 20 | u64::from(target) << 8 | MARK;
    Some(AccountId::new(ONES << 64 | u128::from(lower)))
}

/// Whether an account is for money on its way.
pub fn is_clearing(account: AccountId) -> bool {
    let id = account.get();
    if id >> 64 != ONES || id & u128::from(MARK) != u128::from(MARK) {
        return false;
    }
    let part = |shift: u32| u32::try_from(id >> shift & 0xfff).unwrap_or(0);
    let ledger = LedgerCode::new(u32::try_from(id >> 32 & 0xffff_ffff).unwrap_or(0));
    clearing_account(part(20), part(8), ledger) == Some(account)
}

/// What carries a transfer between shards besides the reservation, which has the transfer's own id.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(u8)]
pub enum Step {
    /// On the target: from clearing to the payee.
    Leg = 1,
    /// On the source: the post or the void of the reservation.
    Settle = 2,
    /// On the target: the post or the void of a leg that is a reservation too.
    LegEnd = 3,
    /// When customers of one shard come to be of two: the end of what was reserved between them.
    Release = 4,
    /// Then: the reservation against clearing that takes its place.
    Hold = 5,
}

/// The steps that move a customer's posted balance.
pub const POSTING_STEPS: [Step; 3] = [Step::Leg, Step::Settle, Step::LegEnd];

/// The id of a step of a transfer.
pub fn step_id(transfer: TransferId, step: Step) -> TransferId {
    let number = match step {
        Step::Leg => 1,
        Step::Settle => 2,
        Step::LegEnd => 3,
        Step::Release => 4,
        Step::Hold => 5,
    };
    let mut hasher = Sha256::new();
    hasher.update(b"fen clearing 2");
    hasher.update([number]);
    hasher.update(transfer.get().to_le_bytes());
    let digest: [u8; 32] = hasher.finalize().into();
    let mut first = [0; 16];
    first.copy_from_slice(&digest[..16]);
    let hash_bits = u128::from_le_bytes(first) & HASH_BITS;
    TransferId::new(transfer.get() & !HASH_BITS & (u128::MAX >> 1) | hash_bits)
}

/// Whether a transfer moves money out of clearing.
pub(crate) fn is_leg(transfer: &Transfer) -> bool {
    is_clearing(transfer.debit_account_id)
}

/// For the payer's shard: reserves a payment until the payee's shard has decided.
pub fn sent(request: &Transfer, clearing: AccountId) -> Transfer {
    Transfer {
        credit_account_id: clearing,
        pending_id: TransferId::new(request.credit_account_id.get()),
        flags: request.flags.with(TransferFlags::TO_ELSEWHERE),
        timestamp: Timestamp::ZERO,
        ..*request
    }
}

/// For the payee's shard: takes a payment in.
pub fn arriving(request: &Transfer, clearing: AccountId) -> Transfer {
    Transfer {
        debit_account_id: clearing,
        pending_id: TransferId::new(request.debit_account_id.get()),
        flags: request.flags.without(TransferFlags::TO_ELSEWHERE).with(TransferFlags::FROM_ELSEWHERE),
        timestamp: Timestamp::ZERO,
        ..*request
    }
}

/// For the payer's shard: the payee has so much of it, or his shard has refused it for this reason.
pub fn decided(reservation: &Transfer, amount: Result<Amount, CreateTransferStatus>) -> Transfer {
    let decision = match amount {
        Ok(_) => TransferFlags::POST_PENDING_TRANSFER,
        Err(_) => TransferFlags::VOID_PENDING_TRANSFER,
    };
    Transfer {
        id: reservation.id,
        debit_account_id: reservation.debit_account_id,
        amount: amount.unwrap_or_default(),
        user_data_32: amount.err().map_or(0, |reason| u32::from(reason.number())),
        flags: TransferFlags::TO_ELSEWHERE.with(decision),
        ..Transfer::default()
    }
}

/// A record as its client asked for it: from payer to payee, whichever shards have them.
pub fn as_submitted(record: &Transfer) -> Transfer {
    if !record.flags.intersects(TransferFlags::ELSEWHERE) {
        return *record;
    }
    let remote_account = AccountId::new(record.pending_id.get());
    let (debit_account_id, credit_account_id) = if record.flags.contains(TransferFlags::FROM_ELSEWHERE) {
        (remote_account, record.credit_account_id)
    } else {
        (record.debit_account_id, remote_account)
    };
    let flags = record.flags.without(TransferFlags::ELSEWHERE);
    Transfer { debit_account_id, credit_account_id, pending_id: TransferId::ZERO, flags, ..*record }
}

// Deprecated names from earlier releases.
#[doc(hidden)]
pub use self::{as_submitted as as_asked};

#[cfg(test)]
mod tests {
    use super::*;
    use crate::loan::control::{Role, control_account};

    #[test]
    fn clearing_account_ids_are_distinct() {
        let ledger = LedgerCode::new(156);
        let account = clearing_account(1, 2, ledger).unwrap();
        assert_eq!(account.get(), ONES << 64 | 0x0000_009c_0010_02ff);
        assert!(is_clearing(account));
        assert_ne!(clearing_account(2, 1, ledger), Some(account));
        for invalid in [(1, 1, 156), (0, 1, 156), (1, 0x1000, 156), (1, 2, 0)] {
            assert_eq!(clearing_account(invalid.0, invalid.1, LedgerCode::new(invalid.2)), None);
        }
        for role in Role::ALL {
            for product in [1, 255, u128::from(u64::MAX), u128::MAX - 1] {
                assert!(!is_clearing(control_account(product, *role)));
            }
        }
        for other in [0, 1, 0xff, ONES, ONES << 64, ONES << 64 | 0xff, u128::MAX, account.get() >> 1] {
            assert!(!is_clearing(AccountId::new(other)), "{other:x}");
        }
    }

    #[test]
    fn step_ids_are_stable() {
        let steps = [Step::Leg, Step::Settle, Step::LegEnd];
        assert_eq!(steps.map(|step| step_id(TransferId::new(7), step).get()), EXPECTED_IDS);
        let high_id = u128::MAX ^ 1;
        for id in steps.map(|step| step_id(TransferId::new(high_id), step).get()) {
            assert_eq!(id >> 80, high_id >> 81, "of the transfer's own time, and none of the bank's ids");
        }
    }

    const EXPECTED_IDS: [u128; 3] =
        [0x15da_770d_b555_064d_e5b8, 0x7d1f_ba25_5729_3f0a_7929, 0xaab9_a2f6_87de_0fda_2b08];
}
