//! The transfer record: 128 bytes, with the same layout in a client's request, the log, the journal and a
//! lookup result.

use crate::bank_ids::is_bank_generated_id;
use crate::quantity::{AccountId, Amount, Code, LedgerCode, TimeoutSeconds, Timestamp, TransferId};
use fen_loans::codes::{DAY_END_CODE, EVENT_CODE};
use fen_loans::control::product_bits_from_account_id;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// The code of a backdated entry: an accounting transfer that takes effect on the closed day in `user_data_32`. It
/// is rejected once that day's month is closed to value dates.
pub const BACKDATED_ENTRY_CODE: u16 = 9_903;
/// The code of a currency exchange: a linked chain of transfers, each of which references the first in
/// `user_data_128`.
pub const EXCHANGE_CODE: u16 = 9_902;
/// The `user_data_128` of all backdated entries, which lets an index find them: the bytes of `fen late`.
pub const BACKDATED_ENTRY_USER_DATA_MARKER: u128 = 0x6665_6e20_6c61_7465;
/// The code of the transfer that moves the remaining balance when a rule ends.
pub const RULE_REMAINDER_TRANSFER_CODE: u16 = 9_411;
/// The code of the transfer that pays a holder when a claim is due.
pub const CLAIM_DUE_PAYMENT_CODE: u16 = 9_421;
/// The code of the transfer by which a party liable under recourse pays a part's holder.
pub const RECOURSE_CODE: u16 = 9_423;
/// The `user_data_64` of a cross-shard payment of an amount due, whose `user_data_32` is its value date.
pub(crate) const VALUE_DATE_USER_DATA_MARKER: u64 = u64::from_be_bytes(*b"due date");

/// Bit flags that determine a transfer's kind and behaviour.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(transparent)]
pub struct TransferFlags(u16);

impl TransferFlags {
    /// No flags.
    pub const NONE: Self = Self(0);
    /// The transfer is posted atomically with the next event.
    pub const LINKED: Self = Self(1 << 0);
    /// Reserves the amount instead of posting it.
    pub const PENDING: Self = Self(1 << 1);
    /// Posts (all or part of) the pending transfer `pending_id`.
    pub const POST_PENDING_TRANSFER: Self = Self(1 << 2);
    /// Voids the pending transfer `pending_id`.
    pub const VOID_PENDING_TRANSFER: Self = Self(1 << 3);
    /// Caps the amount so that the debit account's debits do not exceed its credits.
    pub const BALANCING_DEBIT: Self = Self(1 << 4);
    /// Caps the amount so that the credit account's credits do not exceed its debits.
    pub const BALANCING_CREDIT: Self = Self(1 << 5);
    /// Closes the debit account until voided or expired.
    pub const CLOSING_DEBIT: Self = Self(1 << 6);
    /// Closes the credit account until voided or expired.
    pub const CLOSING_CREDIT: Self = Self(1 << 7);
    /// The transfer has a client-supplied timestamp in the past.
    pub const IMPORTED: Self = Self(1 << 8);
    /// Only in the journal and on unrecorded reservations: the payee is on another shard. `pending_id` holds
    /// the payee's account, and a clearing account takes its place on this shard; see
    /// [`clearing`](crate::clearing).
    pub const TO_OTHER_SHARD: Self = Self(1 << 9);
    /// Only in the journal: the payer is on another shard.
    pub const FROM_OTHER_SHARD: Self = Self(1 << 10);
    /// Both cross-shard flags.
    pub const CROSS_SHARD: Self = Self(Self::TO_OTHER_SHARD.0 | Self::FROM_OTHER_SHARD.0);
    /// The flags of a reservation that a [side of a chain](crate::side) has claimed. No record has them.
    pub const CLAIMED: Self = Self(Self::TO_OTHER_SHARD.0 | 1 << 12);
    /// Only in the journal: the record is part of a [non-money record](crate::non_money), not a transfer.
    pub const NON_MONEY: Self = Self(1 << 13);
    /// Only in the journal: the record marks a permanently rejected id and is not a transfer.
    pub const BURNED: Self = Self(1 << 14);
    /// Only in the journal: the record is the expiry of the pending transfer `pending_id`, not a transfer.
    pub const EXPIRY: Self = Self(1 << 15);

    /// The flags that a client may set, with their names in `fen exec`, in bit order.
    pub const NAMES: [(&'static str, Self); 9] = [
        ("linked", Self::LINKED),
        ("pending", Self::PENDING),
        ("post_pending_transfer", Self::POST_PENDING_TRANSFER),
        ("void_pending_transfer", Self::VOID_PENDING_TRANSFER),
        ("balancing_debit", Self::BALANCING_DEBIT),
        ("balancing_credit", Self::BALANCING_CREDIT),
        ("closing_debit", Self::CLOSING_DEBIT),
        ("closing_credit", Self::CLOSING_CREDIT),
        ("imported", Self::IMPORTED),
    ];
}

impl_flags!(TransferFlags, 9);

/// A transfer: a debit and a credit of the same amount.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub struct Transfer {
    /// The id, which is an idempotency key: a second transfer with the same id returns `exists` or the field
    /// that differs.
    pub id: TransferId,
    /// The account debited.
    pub debit_account_id: AccountId,
    /// The account credited.
    pub credit_account_id: AccountId,
    /// The requested amount in a request; the amount actually moved in a record.
    pub amount: Amount,
    /// The pending transfer that a post or a void ends.
    pub pending_id: TransferId,
    /// Client-defined data, not interpreted by the book.
    pub user_data_128: u128,
    /// Client-defined data, not interpreted by the book.
    pub user_data_64: u64,
    /// Client-defined data, not interpreted by the book.
    pub user_data_32: u32,
    /// How long a pending transfer reserves the funds; zero means indefinitely.
    pub timeout: TimeoutSeconds,
    /// The currency or asset.
    pub ledger: LedgerCode,
    /// A bank-defined reason code.
    pub code: Code,
    /// The transfer's flags.
    pub flags: TransferFlags,
    /// The posting time. Zero in a request unless the transfer is imported.
    pub timestamp: Timestamp,
}

const _: () = assert!(size_of::<Transfer>() == 128 && align_of::<Transfer>() == 16);

impl Transfer {
    /// Creates a payment of `amount` from `payer` to `payee`, with the code 1.
    pub fn payment(
        id: TransferId,
        payer: AccountId,
        payee: AccountId,
        amount: Amount,
        ledger: LedgerCode,
    ) -> Self {
        let code = Code::new(1);
        Self {
            id,
            debit_account_id: payer,
            credit_account_id: payee,
            amount,
            ledger,
            code,
            ..Self::default()
        }
    }

    /// Turns a payment into a reservation that expires after `timeout`, or never if that is zero.
    #[must_use]
    pub fn reserved_for(self, timeout: TimeoutSeconds) -> Self {
        Self { timeout, flags: self.flags.with(TransferFlags::PENDING), ..self }
    }

    /// Makes the transfer atomic with the next one of its request.
    #[must_use]
    pub fn linked(self) -> Self {
        Self { flags: self.flags.with(TransferFlags::LINKED), ..self }
    }

    /// Creates the post that pays `amount` of a reservation and releases the rest. [`Amount::MAX`] pays all of it.
    pub fn post(id: TransferId, reservation: TransferId, amount: Amount) -> Self {
        Self {
            id,
            pending_id: reservation,
            amount,
            flags: TransferFlags::POST_PENDING_TRANSFER,
            ..Self::default()
        }
    }

    /// Creates the void that releases a reservation.
    pub fn void(id: TransferId, reservation: TransferId) -> Self {
        Self { id, pending_id: reservation, flags: TransferFlags::VOID_PENDING_TRANSFER, ..Self::default() }
    }

    /// Returns whether the code is that of a loan event or of day-end. A client may use it too.
    pub fn has_loan_code(&self) -> bool {
        self.code.get() > EVENT_CODE && self.code.get() <= DAY_END_CODE
    }

    /// Returns whether a loan event or day-end posted this record. Besides the code, it has an id that only the bank
    /// can use, or a product's control account, on which a client cannot use that code.
    pub fn is_loan_posting(&self) -> bool {
        self.has_loan_code()
            && (is_bank_generated_id(self.id.get())
                || is_control_account(self.debit_account_id)
                || is_control_account(self.credit_account_id)
                || self.is_leg_of_remote_loan())
    }

    /// Returns whether this is the account's record of an event on another shard's loan.
    fn is_leg_of_remote_loan(&self) -> bool {
        self.flags.intersects(TransferFlags::CROSS_SHARD)
            && self.has_loan_code()
            && is_control_account(AccountId::new(self.pending_id.get()))
    }

    /// Returns whether this is the record of a payment between shards that lookups, searches and the change feed omit. They
    /// report the payer's record, or that of the loan's shard for a loan event.
    #[inline]
    pub fn is_reported_by_other_shard(&self) -> bool {
        let is_incoming = self.flags.contains(TransferFlags::FROM_OTHER_SHARD);
        self.is_leg_of_remote_loan()
            || (is_incoming && !(self.has_loan_code() && is_control_account(self.credit_account_id)))
    }

    /// Returns whether this journal record is a transfer rather than a burned-id marker, an expiry or a
    /// non-money record.
    pub const fn is_money_transfer(&self) -> bool {
        let non_transfer = TransferFlags::BURNED.with(TransferFlags::EXPIRY).with(TransferFlags::NON_MONEY);
        !self.flags.intersects(non_transfer)
    }

    /// Returns the id of the pending transfer that this journal record ends, or zero if it ends none.
    pub const fn ended_pending_id(&self) -> TransferId {
        if self.flags.intersects(TransferFlags::CROSS_SHARD) { TransferId::ZERO } else { self.pending_id }
    }
}

fn is_control_account(account: AccountId) -> bool {
    product_bits_from_account_id(account).is_some_and(|product| product != 0)
}

/// Returns whether a transfer is a receivable, recourse or remainder that day-end requested with a value date.
pub(crate) fn is_cross_shard_day_end_payment(record: &Transfer) -> bool {
    matches!(record.code.get(), CLAIM_DUE_PAYMENT_CODE | RECOURSE_CODE | RULE_REMAINDER_TRANSFER_CODE)
        && record.user_data_64 == VALUE_DATE_USER_DATA_MARKER
}
