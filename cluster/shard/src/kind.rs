//! The kind numbers of the commands in a shard's log, and the layout of the bodies that clients send.
//!
//! A number never changes. Those below 256 are the book's own. `books/command.rs` decodes a command by its kind.

pub use fen_book::command::kind::*;

use fen_book::{AccountOpening, CHAIN_ENDS_MAX, ChainEnd, EVENTS_MAX, LimitChange};

// The steps of a cross-shard transfer: see `cross_shard_transfer/steps.rs`.

/// On the source: reserve.
pub const RESERVE_ON_SOURCE: u16 = 256;
/// On the target: apply the leg.
pub const APPLY_LEG_ON_TARGET: u16 = 257;
/// On the source: post or void.
pub const DECIDE_ON_SOURCE: u16 = 258;
/// On the target: post or void a pending leg.
pub const END_LEG_ON_TARGET: u16 = 259;
/// On the source: record that the leg has ended.
pub const RECORD_LEG_END_ON_SOURCE: u16 = 260;
/// On the target: permanently reject a leg that fails an assertion on every attempt. Since behaviour
/// version 5.
pub const ABANDON_LEG_ON_TARGET: u16 = 261;
/// On the source: post ranges of payments. Since behaviour version 6.
pub const ACCEPT_RANGES_ON_SOURCE: u16 = 262;

// The steps of transactions: see `transaction.rs`. Since behaviour version 7.

/// The first round, which results from a client's request alone.
pub const START_TRANSACTIONS: u16 = 263;
/// Any later round.
pub const TRANSACTION_STEPS: u16 = 264;

// The steps of a shard split: see `books/split_command.rs`.

/// On the parent: releases the customers that will move to the other shard.
pub const SPLIT_RELEASE_SLOTS: u16 = 272;
/// On the child: starts serving those customers.
pub const SPLIT_TAKE_OVER: u16 = 273;
/// On the parent: stops serving those customers.
pub const SPLIT_STOP_SERVING: u16 = 274;
/// On the parent: resumes normal operation, now that all nodes know the child.
pub const SPLIT_RESUME: u16 = 275;

// The other commands of the cluster.

/// Activates the behaviour version in the two-byte body.
pub const ACTIVATE_BEHAVIOUR: u16 = 320;
/// Sets the caller of the following commands in the same entry to the principal in the body. An empty body means the
/// cluster itself, which is restored at the end of each entry. See `books/grants.rs`.
pub const SET_CALLER: u16 = 321;
/// Replaces the grants with those in the JSON body. Since behaviour version 3.
pub const REPLACE_GRANTS: u16 = 322;
/// A user's allowance for one day across all shards, in JSON. Since behaviour version 5, and only on the first shard.
pub const DAILY_ALLOWANCE: u16 = 323;
/// Registers a product if its version number is the expected one. See `books/products.rs`.
pub const CONDITIONAL_PRODUCT: u16 = 324;
/// A client's command with a slot check. See `slot_check.rs`.
pub const SLOT_CHECKED: u16 = 325;
/// A setting with a request id. See `setting_requests.rs`.
pub const IDENTIFIED_SETTING: u16 = 326;
/// A day-end chunk with loan ids. Since behaviour version 6. See `conversion_ids.rs`.
pub const DAY_END_WITH_LOAN_IDS: u16 = 327;
/// Transfers with their descriptions. Since behaviour version 7. See `customer_records/descriptions.rs`.
pub const DESCRIBED_TRANSFERS: u16 = 328;
/// Changes forwarding records. The body has `ForwardingRecordChange` entries, and the response has the resulting
/// `IdPresence` of each. See `id_entries.rs`.
pub const CHANGE_FORWARDING_RECORDS: u16 = 330;
/// Advances a shard's `BackfillStage`. The body is one byte, and the response is empty.
pub const ADVANCE_BACKFILL_STAGE: u16 = 331;
/// Registers ids. The body has `IdRegistration` records, and the response has the `IdOwner` of each id. Since behaviour
/// version 7. See [`fen_book::id_homes`].
pub const REGISTER_IDS: u16 = 332;
/// Changes the shard's share of a product's limits, in JSON. Since behaviour version 6. See `lending_quotas.rs`.
pub const LENDING_QUOTA: u16 = 340;
/// Changes customer records. See `customer_records.rs`.
pub const CUSTOMER_RECORDS: u16 = 360;
/// Records a receivable's payment in a recovered ledger. The body is the transfer. It is applied offline and never
/// logged.
pub const RECOVERED_RECEIVABLE_PAYMENT: u16 = 390;
/// Like [`RESERVE_ON_SOURCE`], for a step that a lost shard had authorised and taken. It is never logged either.
pub const RECOVERED_RESERVATION: u16 = 391;
/// Opens the suspense accounts of a recovered ledger. The body is that of `create_accounts`. It is never logged either.
pub const RECOVERED_ACCOUNTS: u16 = 392;

/// Returns whether a kind number is a cross-shard step.
pub fn is_cross_shard_step_kind(number: u16) -> bool {
    (RESERVE_ON_SOURCE..=TRANSACTION_STEPS).contains(&number)
}

/// Returns whether the command results from a step in another shard's log. All others result from a
/// client request.
pub fn is_from_another_shard(number: u16) -> bool {
    is_cross_shard_step_kind(number) && !matches!(number, RESERVE_ON_SOURCE | START_TRANSACTIONS)
}

/// The layout of a command's body.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum BodyLayout {
    /// Fixed-size records.
    Fixed {
        /// The size of one record.
        record_bytes: usize,
        /// The maximum number of records.
        record_count_max: usize,
    },
    /// An opaque body that only the loan or agreement code parses.
    Opaque,
}

/// Returns the record size and maximum record count of a command kind, or `None` if this release does not
/// accept the kind from clients.
pub fn body_layout(kind: u16) -> Option<BodyLayout> {
    let fixed = |bytes: usize, count_max: usize| {
        Some(BodyLayout::Fixed { record_bytes: bytes, record_count_max: count_max })
    };
    match kind {
        PULSE => fixed(0, 0),
        CREATE_ACCOUNTS | CREATE_TRANSFERS | CREATE_TRANSFERS_WITH_BALANCES => fixed(128, EVENTS_MAX),
        OPEN_ACCOUNTS => fixed(size_of::<AccountOpening>(), EVENTS_MAX / 2),
        SET_LIMITS => fixed(size_of::<LimitChange>(), EVENTS_MAX),
        END_CHAINS => fixed(size_of::<ChainEnd>(), CHAIN_ENDS_MAX),
        LOANS | AGREEMENTS => Some(BodyLayout::Opaque),
        _unknown => None,
    }
}
