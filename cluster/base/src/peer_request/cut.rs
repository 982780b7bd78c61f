//! The messages of a read from a consistent cut of several shards; see `gateway/snapshot_read.rs`. They are
//! sent only between nodes.

use fen_api::wire;
use prost::Message;

/// Requests a shard's state after the last log entry of a cut.
#[derive(Clone, PartialEq, Message)]
pub struct CutRequest {
    /// The log time of the cut, or [`Self::CURRENT_STATE`].
    #[prost(uint64, tag = "1")]
    pub log_time: u64,
    /// The number of slots that the cluster directory assigns to the shard. It differs from the number that the
    /// shard serves at the cut if only one of the two reflects a split.
    #[prost(uint32, tag = "2")]
    pub slot_count: u32,
    /// The accounts to read. Empty for a trial balance.
    #[prost(message, repeated, tag = "3")]
    pub accounts: Vec<wire::Uint128>,
}

impl CutRequest {
    /// The log time of a cut that has only one shard, for which the current state will do.
    pub const CURRENT_STATE: u64 = 0;
}

/// Requests a shard's part of the trial balance at the end of a business date.
#[derive(Clone, PartialEq, Message)]
pub struct PastDayRequest {
    /// The business date, in days since 1970-01-01.
    #[prost(int32, tag = "1")]
    pub day: i32,
    /// The slots that the cluster directory assigns to the shard, as the bytes of [`fen_book::home::Slots`].
    #[prost(bytes = "vec", tag = "2")]
    pub slots: Vec<u8>,
}

/// A shard's state at a cut.
#[derive(Clone, PartialEq, Message)]
pub struct ShardStateAtCut {
    /// Whether the shard cannot provide this cut, because it has already passed it.
    #[prost(bool, tag = "1")]
    pub is_missed: bool,
    /// The ledger's clock. Records with later timestamps are not in the cut.
    #[prost(uint64, tag = "2")]
    pub clock: u64,
    /// The requested accounts. For a trial balance, the accounts that it does not sum: the bank's own and the
    /// payers in `in_flight` and the accounts in `claims`.
    #[prost(message, repeated, tag = "3")]
    pub accounts: Vec<wire::Account>,
    /// The transfers from those accounts whose two sides may disagree.
    #[prost(message, repeated, tag = "4")]
    pub in_flight: Vec<InFlightTransfer>,
    /// The sums of all other accounts by ledger and code, if requested.
    #[prost(message, repeated, tag = "5")]
    pub lines: Vec<wire::GeneralLedgerLine>,
    /// The sums of all other accounts by ledger, if requested.
    #[prost(message, repeated, tag = "6")]
    pub totals: Vec<wire::LedgerTotals>,
    /// The claimed events of those accounts. Each has the id of its attempt, and the accounts of this shard's side.
    #[prost(message, repeated, tag = "7")]
    pub claims: Vec<InFlightTransfer>,
}

/// A cross-shard transfer that is waiting for a step.
#[derive(Clone, Copy, PartialEq, Message)]
pub struct InFlightTransfer {
    /// The transfer's id.
    #[prost(message, optional, tag = "1")]
    pub id: Option<wire::Uint128>,
    /// The debit account.
    #[prost(message, optional, tag = "2")]
    pub payer: Option<wire::Uint128>,
    /// The credit account.
    #[prost(message, optional, tag = "3")]
    pub payee: Option<wire::Uint128>,
    /// Whether it is a payment with one record on each side.
    #[prost(bool, tag = "4")]
    pub has_one_record: bool,
    /// The amount that is pending on the reporting shard.
    #[prost(message, optional, tag = "5")]
    pub pending: Option<wire::Uint128>,
    /// The amount that is posted on the reporting shard.
    #[prost(message, optional, tag = "6")]
    pub posted: Option<wire::Uint128>,
    /// Whether it is a claimed event. Any shard that has posted its side of the attempt reports it as posted.
    #[prost(bool, tag = "7")]
    pub is_claim: bool,
}

/// Transfers in flight. As a query, it asks the payees' shard for its amounts of each as of `clock`; the
/// response has the same transfers with those amounts.
#[derive(Clone, PartialEq, Message)]
pub struct InFlightTransfers {
    /// The [clock](ShardStateAtCut::clock) of the payees' shard at the cut.
    #[prost(uint64, tag = "1")]
    pub clock: u64,
    /// The transfers.
    #[prost(message, repeated, tag = "2")]
    pub transfers: Vec<InFlightTransfer>,
}
