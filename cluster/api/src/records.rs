//! Conversions between protocol messages and the ledger records of `fen_book`. Nothing is validated here: the ledger
//! validates field values and returns a status. A value is rejected only if it cannot be represented in the record's
//! field at all, or if it is an amount that a request must not omit.

use crate::mapping::MessageField;
pub use crate::mapping::{u128_from_wire, u128_to_wire};

use crate::mapping::{FieldError, message_mappings};
use crate::wire;
use bytes::{Bytes, BytesMut};
use fen_book::{
    Account, AccountFilter, AccountId, AccountOpening, AccountWithReservations, Amount, Balances,
    BalancesAfterEntry, ChainEnd, CreateAccountStatus, CreateTransferStatus, LimitChange, OpenPending,
    QueryFilter, Timestamp, TimestampedStatus, Transfer,
};
use fen_ledger::amounts::omitted_amount;
use zerocopy::{FromBytes, IntoBytes};

/// Size of an account or transfer in packed (binary) form, in bytes.
pub const RECORD_BYTES: usize = 128;
/// Size of an encoded [`PackedResult`], in bytes.
pub const RESULT_BYTES: usize = 16;

message_mappings! {
    /// Decodes an account.
    pub decode_account,
    /// Encodes an account.
    encode_account: Account as Account {
        id, debits_pending, debits_posted, credits_pending, credits_posted, user_data_128, user_data_64, user_data_32, ledger, code,
        flags, timestamp,
    } ..Account::default();

    /// Decodes a transfer.
    pub decode_transfer,
    /// Encodes a transfer.
    encode_transfer: Transfer as Transfer {
        id, debit_account_id, credit_account_id, amount, pending_id, user_data_128, user_data_64, user_data_32, timeout, ledger, code,
        flags, timestamp,
    };

    /// Decodes a filter that selects one account's transfers or balance history.
    pub decode_account_filter,
    /// Encodes a filter that selects one account's transfers or balance history.
    encode_account_filter: AccountFilter as AccountFilter {
        account_id, user_data_128, user_data_64, user_data_32, code, timestamp_min, timestamp_max, limit, debits, credits, reversed,
    };

    /// Decodes a filter that selects accounts or transfers by their fields.
    pub decode_query_filter,
    /// Encodes a filter that selects accounts or transfers by their fields.
    encode_query_filter: QueryFilter as QueryFilter {
        user_data_128, user_data_64, user_data_32, ledger, code, timestamp_min, timestamp_max, limit, reversed,
    };

    /// Decodes a request to open an account with an overdraft limit and an opening balance.
    pub decode_account_opening,
    /// Encodes a request to open an account with an overdraft limit and an opening balance.
    encode_account_opening: AccountOpening as AccountOpening {
        account, limit, opening_debit, opening_credit, contra_account_id, transfer_id,
    } ..AccountOpening::default();

    /// Decodes a request to post or void a linked chain of pending transfers.
    pub decode_chain_resolution,
    /// Encodes a request to post or void a linked chain of pending transfers.
    encode_chain_resolution: ChainEnd as PendingChainResolution { id, pending_id, flags } ..ChainEnd::default();

    OpenPending as OpenPendingTransfer { id, amount, expires_at };

    Balances as Balances { debits_pending, debits_posted, credits_pending, credits_posted };
}

/// Decodes the results of an account lookup or query.
pub fn decode_found_accounts(message: &wire::Accounts) -> Result<Vec<Option<Account>>, FieldError> {
    message.found.iter().map(|found| found.account.as_ref().map(decode_account).transpose()).collect()
}

/// Decodes the results of a transfer lookup or query.
pub fn decode_found_transfers(message: &wire::Transfers) -> Result<Vec<Option<Transfer>>, FieldError> {
    message.found.iter().map(|found| found.transfer.as_ref().map(decode_transfer).transpose()).collect()
}

/// Encodes an account's balances after one of its transfers.
pub fn encode_balance_history_entry(line: &BalancesAfterEntry) -> wire::BalanceHistoryEntry {
    wire::BalanceHistoryEntry {
        timestamp: line.timestamp.get(),
        debits_pending: u128_to_wire(line.balances.debits_pending.get()),
        debits_posted: u128_to_wire(line.balances.debits_posted.get()),
        credits_pending: u128_to_wire(line.balances.credits_pending.get()),
        credits_posted: u128_to_wire(line.balances.credits_posted.get()),
    }
}

/// Decodes an account's balances after one of its transfers.
pub fn decode_balance_history_entry(message: &wire::BalanceHistoryEntry) -> BalancesAfterEntry {
    BalancesAfterEntry {
        timestamp: Timestamp::new(message.timestamp),
        balances: Balances {
            debits_pending: Amount::new(u128_from_wire(message.debits_pending)),
            debits_posted: Amount::new(u128_from_wire(message.debits_posted)),
            credits_pending: Amount::new(u128_from_wire(message.credits_pending)),
            credits_posted: Amount::new(u128_from_wire(message.credits_posted)),
        },
    }
}

/// Encodes an account with its overdraft limit and open pending transfers.
pub fn encode_account_position(position: &AccountWithReservations) -> wire::AccountWithPendingTransfers {
    wire::AccountWithPendingTransfers {
        account: Some(encode_account(&position.account)),
        pendings: position.pendings.to_wire(),
        limit: u128_to_wire(position.limit.get()),
    }
}

/// Decodes an account with its overdraft limit and open pending transfers. Returns `None` if the account does not
/// exist.
pub fn decode_account_position(
    message: &wire::AccountWithPendingTransfers,
) -> Result<Option<AccountWithReservations>, FieldError> {
    let Some(found) = &message.account else { return Ok(None) };
    let pendings = Vec::from_wire(&message.pendings)?;
    Ok(Some(AccountWithReservations {
        account: decode_account(found)?,
        limit: Amount::new(u128_from_wire(message.limit)),
        pendings,
    }))
}

/// The reason why an event of a request cannot be decoded. The message starts with the field's name.
#[derive(Debug, thiserror::Error)]
pub enum EventError {
    /// The amount with this name is absent.
    #[error("{0} is missing")]
    MissingAmount(&'static str),
    /// A value does not fit its field.
    #[error("{0}")]
    OutOfRange(FieldError),
}

/// Encodes a request for a transfer, in which an amount of zero differs from an absent one.
pub fn encode_transfer_request(transfer: &Transfer) -> wire::Transfer {
    wire::Transfer { amount: Some(transfer.amount.get().into()), ..encode_transfer(transfer) }
}

/// Decodes a request for a transfer. Only a post or a void may omit its amount.
pub fn decode_transfer_request(message: &wire::Transfer) -> Result<Transfer, EventError> {
    let transfer = decode_transfer(message).map_err(EventError::OutOfRange)?;
    let amount = message.amount.map(|_| transfer.amount).or_else(|| omitted_amount(transfer.flags));
    Ok(Transfer { amount: amount.ok_or(EventError::MissingAmount("amount"))?, ..transfer })
}

/// Encodes a change to an account's overdraft limit.
pub fn encode_limit_change(change: &LimitChange) -> wire::OverdraftLimitChange {
    let account_id = u128_to_wire(change.account_id.get());
    wire::OverdraftLimitChange { account_id, limit: Some(change.limit.get().into()) }
}

/// Decodes a change to an account's overdraft limit.
pub fn decode_limit_change(message: &wire::OverdraftLimitChange) -> Result<LimitChange, EventError> {
    let limit = Amount::new(message.limit.ok_or(EventError::MissingAmount("limit"))?.into());
    Ok(LimitChange { account_id: AccountId::new(u128_from_wire(message.account_id)), limit })
}

/// Packs accounts into bytes.
pub fn pack_accounts(accounts: &[Account]) -> Bytes {
    Bytes::copy_from_slice(accounts.as_bytes())
}

/// Packs transfers into bytes.
pub fn pack_transfers(transfers: &[Transfer]) -> Bytes {
    Bytes::copy_from_slice(transfers.as_bytes())
}

/// Unpacks transfers. Returns `None` if the length is not a multiple of the record size.
pub fn unpack_transfers(bytes: &[u8]) -> Option<Vec<Transfer>> {
    if !bytes.len().is_multiple_of(RECORD_BYTES) {
        return None;
    }
    bytes.as_chunks::<RECORD_BYTES>().0.iter().map(|record| Transfer::read_from_bytes(record).ok()).collect()
}

/// The result of creating one account or transfer, in compact form: a timestamp and a status number.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PackedResult {
    /// The event's timestamp or, for `exists`, that of the original event.
    pub timestamp: Timestamp,
    /// The number of a [`CreateAccountStatus`] or a [`CreateTransferStatus`].
    pub status: u16,
}

impl PackedResult {
    /// Returns the encoded result: the timestamp, the status and six zeros.
    #[inline]
    pub fn to_bytes(self) -> [u8; RESULT_BYTES] {
        (u128::from(self.status) << 64 | u128::from(self.timestamp.get())).to_le_bytes()
    }
}

/// Appends a packed result to a buffer.
#[inline]
pub fn pack_result(buffer: &mut BytesMut, result: PackedResult) {
    buffer.extend_from_slice(&result.to_bytes());
}

/// Unpacks results. Returns `None` if the length is not a multiple of the result size.
pub fn unpack_results(bytes: &[u8]) -> Option<Vec<PackedResult>> {
    if !bytes.len().is_multiple_of(RESULT_BYTES) {
        return None;
    }
    let result = |bytes: &[u8; RESULT_BYTES]| {
        let (timestamp, rest) = bytes.split_first_chunk::<8>()?;
        let (status, _zeros) = rest.split_first_chunk::<2>()?;
        let timestamp = Timestamp::new(u64::from_le_bytes(*timestamp));
        Some(PackedResult { timestamp, status: u16::from_le_bytes(*status) })
    };
    bytes.as_chunks::<RESULT_BYTES>().0.iter().map(result).collect()
}

/// Decodes the statuses of packed results. Returns `None` if this release does not know one.
pub fn decode_outcomes<S>(
    results: &[PackedResult],
    status: fn(u16) -> Option<S>,
) -> Option<Vec<TimestampedStatus<S>>> {
    let outcome = |result: &PackedResult| {
        Some(TimestampedStatus { timestamp: result.timestamp, status: status(result.status)? })
    };
    results.iter().map(outcome).collect()
}

/// Converts packed account results to a message.
pub fn encode_account_results(results: &[PackedResult]) -> wire::Results {
    let name = |status| CreateAccountStatus::from_number(status).map(CreateAccountStatus::name);
    wire::Results { results: results.iter().map(|result| packed_result_to_wire(*result, name)).collect() }
}

/// Converts packed transfer results to a message.
pub fn encode_transfer_results(results: &[PackedResult]) -> wire::Results {
    let name = |status| CreateTransferStatus::from_number(status).map(CreateTransferStatus::name);
    wire::Results { results: results.iter().map(|result| packed_result_to_wire(*result, name)).collect() }
}

fn packed_result_to_wire(result: PackedResult, name: impl Fn(u16) -> Option<&'static str>) -> wire::Result {
    wire::Result {
        timestamp: result.timestamp.get(),
        status: u32::from(result.status),
        name: name(result.status).unwrap_or("unknown").to_owned(),
    }
}
