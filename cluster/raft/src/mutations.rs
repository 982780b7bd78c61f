//! Injected bugs that the simulator must detect. This file and all its call sites are compiled only with the
//! `mutations` feature, which only the simulator enables, and only to test its oracles.

use std::sync::atomic::{AtomicU8, Ordering};

/// A plausible bug to inject.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(u8)]
pub enum InjectableBug {
    /// Staged entries are reported as durable, but are only written once the queue is empty.
    AckedBeforeDurable = 1,
    /// A vote is granted but not persisted.
    LostVote = 2,
    /// A truncation ordered by a new leader is not recorded in the log.
    ForgottenTruncation = 3,
    /// A purge removes one entry too many.
    PurgeOffByOne = 4,
    /// A leader serves reads without confirming its leadership.
    StaleRead = 5,
    /// A restarted leader continues to lead in its old term.
    LeaderRestored = 6,
    /// A checkpoint reports a position one entry too early, so that entry is applied twice.
    AppliedTwice = 7,
    /// Splitting a batch by shard loses one fen.
    LostFen = 8,
    /// A leg of a cross-shard transfer moves one fen less than was reserved.
    LostInClearing = 9,
    /// A retried leg is executed twice.
    LegTwice = 10,
    /// A replica that applies the log with no client waiting skips rejected payments, and so does not record
    /// that their ids are used.
    ForgottenRejection = 11,
    /// A backup takes each shard's latest checkpoint instead of one made while all shards were paused, and
    /// the checkpoints are not compared.
    InconsistentBackup = 12,
    /// Log times follow only the leaders' clocks and ignore causality.
    LogTimeOfClock = 13,
    /// Shards trust the node that admitted a command, however stale that node's grants are.
    GrantsOfGateway = 14,
    /// A share of a claim is transferred to its buyer regardless of the payment's outcome.
    ClaimWithoutMoney = 15,
    /// A commit notice is credited with the response to an earlier request, which then confirms reads.
    EarlierResponseCredited = 16,
}

impl InjectableBug {
    /// All injectable bugs.
    pub const ALL: [Self; 16] = [
        Self::AckedBeforeDurable,
        Self::LostVote,
        Self::ForgottenTruncation,
        Self::PurgeOffByOne,
        Self::StaleRead,
        Self::LeaderRestored,
        Self::AppliedTwice,
        Self::LostFen,
        Self::LostInClearing,
        Self::LegTwice,
        Self::ForgottenRejection,
        Self::InconsistentBackup,
        Self::LogTimeOfClock,
        Self::GrantsOfGateway,
        Self::ClaimWithoutMoney,
        Self::EarlierResponseCredited,
    ];
}

static INJECTED: AtomicU8 = AtomicU8::new(0);

/// Injects a bug into this process.
pub fn inject(bug: InjectableBug) {
    INJECTED.store(bug as u8, Ordering::SeqCst);
}

/// Returns whether this bug is injected.
pub fn is_injected(bug: InjectableBug) -> bool {
    INJECTED.load(Ordering::SeqCst) == bug as u8
}
