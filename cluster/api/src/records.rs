//! The protocol's messages as the book's records, and back. Nothing is judged here: what a field may hold is for
//! the book to say, with a status. Only what does not fit a record's field at all is refused.

pub use crate::mapping::{halves, wide};

use crate::mapping::{MessageField as _, message_mappings};
use crate::wire;
use bytes::{BufMut, Bytes, BytesMut};
use fen_book::{
    Account, AccountFilter, AccountOpening, Amount, BalanceLine, Balances, ChainEnd, CreateAccountStatus,
    CreateTransferStatus, LimitChange, OpenPending, Position, QueryFilter, Timestamp, Transfer, TransferId,
};
use zerocopy::{FromBytes, IntoBytes};

/// Bytes of a record.
pub const RECORD_BYTES: usize = 128;
/// Bytes of a result.
pub const RESULT_BYTES: usize = 16;

message_mappings! {
    /// An account's message as its record.
    pub account,
    /// An account's record as its message.
    account_message: Account as Account {
        id, debits_pending, debits_posted, credits_pending, credits_posted, user_data_128, user_data_64, user_data_32, ledger, code,
        flags, timestamp,
    } ..Account::default();

    /// A transfer's message as its record.
    pub transfer,
    /// A transfer's record as its message.
    transfer_message: Transfer as Transfer {
        id, debit_account_id, credit_account_id, amount, pending_id, user_data_128, user_data_64, user_data_32, timeout, ledger, code,
        flags, timestamp,
    };

    /// A filter's message as the book reads it.
    pub account_filter,
    /// A filter as its message.
    account_filter_message: AccountFilter as AccountFilter {
        account_id, user_data_128, user_data_64, user_data_32, code, timestamp_min, timestamp_max, limit, debits, credits, reversed,
    };

    /// A filter's message as the book reads it.
    pub query_filter,
    /// A filter as its message.
    query_filter_message: QueryFilter as QueryFilter {
        user_data_128, user_data_64, user_data_32, ledger, code, timestamp_min, timestamp_max, limit, reversed,
    };

    /// An opening's message as its record.
    pub opening,
    /// An opening's record as its message.
    opening_message: AccountOpening as AccountOpening {
        account, limit, opening_debit, opening_credit, contra_account_id, transfer_id,
    } ..AccountOpening::default();

    /// The end of a chain, its message as its record.
    pub chain_end,
    /// The end of a chain as its message.
    chain_end_message: ChainEnd as ChainEnd { id, pending_id, flags } ..ChainEnd::default();

    LimitChange as LimitChange { account_id, limit };
    Balances as Balances { debits_pending, debits_posted, credits_pending, credits_posted };
}

/// A balance line as its message.
pub fn balance_message(line: &BalanceLine) -> wire::BalanceLine {
    wire::BalanceLine {
        timestamp: line.timestamp.get(),
        debits_pending: halves(line.balances.debits_pending.get()),
        debits_posted: halves(line.balances.debits_posted.get()),
        credits_pending: halves(line.balances.credits_pending.get()),
        credits_posted: halves(line.balances.credits_posted.get()),
    }
}

/// A balance line's message, read.
pub fn balance_line(message: &wire::BalanceLine) -> BalanceLine {
    BalanceLine {
        timestamp: Timestamp::new(message.timestamp),
        balances: Balances {
            debits_pending: Amount::new(wide(message.debits_pending)),
            debits_posted: Amount::new(wide(message.debits_posted)),
            credits_pending: Amount::new(wide(message.credits_pending)),
            credits_posted: Amount::new(wide(message.credits_posted)),
        },
    }
}

/// An open pending transfer as its message.
pub fn pending_message(pending: &OpenPending) -> wire::OpenPending {
    wire::OpenPending {
        id: halves(pending.id.get()),
        amount: halves(pending.amount.get()),
        expires_at: pending.expires_at.get(),
    }
}

/// An open pending transfer's message, read.
pub fn open_pending(message: &wire::OpenPending) -> OpenPending {
    OpenPending {
        id: TransferId::new(wide(message.id)),
        amount: Amount::new(wide(message.amount)),
        expires_at: Timestamp::new(message.expires_at),
    }
}

/// A position as its message.
pub fn position_message(position: &Position) -> wire::Position {
    wire::Position {
        account: Some(account_message(&position.account)),
        pendings: position.pendings.iter().map(pending_message).collect(),
        limit: halves(position.limit.get()),
    }
}

/// A position's message, read; `None` where there is no such account.
pub fn position(message: &wire::Position) -> Result<Option<Position>, String> {
    let Some(found) = &message.account else { return Ok(None) };
    let pendings = message.pendings.iter().map(open_pending).collect();
    Ok(Some(Position { account: account(found)?, limit: Amount::new(wide(message.limit)), pendings }))
}

/// A change of a limit, its message as its record.
pub fn limit_change(message: &wire::LimitChange) -> LimitChange {
    LimitChange::from_wire(message).unwrap_or_default()
}

/// Accounts as packed bytes.
pub fn pack_accounts(accounts: &[Account]) -> Bytes {
    Bytes::copy_from_slice(accounts.as_bytes())
}

/// Transfers as packed bytes.
pub fn pack_transfers(transfers: &[Transfer]) -> Bytes {
    Bytes::copy_from_slice(transfers.as_bytes())
}

/// Packed accounts, read; `None` where the bytes are no whole number of records.
pub fn unpack_accounts(bytes: &[u8]) -> Option<Vec<Account>> {
    if !bytes.len().is_multiple_of(RECORD_BYTES) {
        return None;
    }
    bytes.chunks_exact(RECORD_BYTES).map(|record| Account::read_from_bytes(record).ok()).collect()
}

/// Packed transfers, read; `None` where the bytes are no whole number of records.
pub fn unpack_transfers(bytes: &[u8]) -> Option<Vec<Transfer>> {
    if !bytes.len().is_multiple_of(RECORD_BYTES) {
        return None;
    }
    bytes.chunks_exact(RECORD_BYTES).map(|record| Transfer::read_from_bytes(record).ok()).collect()
}

/// One result, as it is packed: when, and the status's number.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PackedResult {
    /// The event's stamp, or the first one's for `exists`.
    pub timestamp: Timestamp,
    /// The status's number.
    pub status: u16,
}

/// Adds a result to packed ones.
pub fn pack_result(buffer: &mut BytesMut, result: PackedResult) {
    buffer.put_u64_le(result.timestamp.get());
    buffer.put_u16_le(result.status);
    buffer.put_bytes(0, RESULT_BYTES - 10);
}

/// Packed results, read; `None` where the bytes are no whole number of results.
pub fn unpack_results(bytes: &[u8]) -> Option<Vec<PackedResult>> {
    if !bytes.len().is_multiple_of(RESULT_BYTES) {
        return None;
    }
    let result = |bytes: &[u8]| {
        let (timestamp, rest) = bytes.split_first_chunk::<8>()?;
        let (status, _zeros) = rest.split_first_chunk::<2>()?;
        let timestamp = Timestamp::new(u64::from_le_bytes(*timestamp));
        Some(PackedResult { timestamp, status: u16::from_le_bytes(*status) })
    };
    bytes.chunks_exact(RESULT_BYTES).map(result).collect()
}

/// Packed results of accounts as messages.
pub fn account_results(results: &[PackedResult]) -> wire::Results {
    let name = |status| CreateAccountStatus::from_number(status).map(CreateAccountStatus::name);
    wire::Results { results: results.iter().map(|result| result_message(*result, name)).collect() }
}

/// Packed results of transfers as messages.
pub fn transfer_results(results: &[PackedResult]) -> wire::Results {
    let name = |status| CreateTransferStatus::from_number(status).map(CreateTransferStatus::name);
    wire::Results { results: results.iter().map(|result| result_message(*result, name)).collect() }
}

fn result_message(result: PackedResult, name: impl Fn(u16) -> Option<&'static str>) -> wire::Result {
    wire::Result {
        timestamp: result.timestamp.get(),
        status: u32::from(result.status),
        name: name(result.status).unwrap_or("unknown").to_owned(),
    }
}
