//! Bugs that the simulator must find. This file, and every place that asks it, is only in builds with the feature
//! `planted`, which only the simulator turns on, and only to try its oracles.

use std::sync::atomic::{AtomicU8, Ordering};

/// A bug that somebody could have written.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(u8)]
pub enum Bug {
    /// Entries count as durable while they are only staged; they are written when the queue runs empty.
    AckedBeforeDurable = 1,
    /// A vote is given and not written down.
    LostVote = 2,
    /// Entries that a new leader declared void are not declared void in the log.
    ForgottenTruncation = 3,
    /// A purge takes one entry too many.
    PurgeOffByOne = 4,
    /// A leader answers reads without asking whether it still leads.
    StaleRead = 5,
    /// A leader that starts again goes on leading in its old term.
    LeaderRestored = 6,
    /// A checkpoint says that it stands one entry earlier than it does, so that one is applied twice.
    AppliedTwice = 7,
    /// A batch that is split by shard loses a fen.
    LostFen = 8,
    /// The leg of a transfer between shards moves a fen less than was reserved.
    LostInClearing = 9,
    /// A leg that is asked again is done again.
    LegTwice = 10,
    /// A member that applies the log without a client to answer passes over payments that are refused, and forgets so that
    /// their ids are used.
    ForgottenRejection = 11,
    /// A backup takes the checkpoint that each shard has ready, not one of when all stood still; and nobody compares them.
    InconsistentBackup = 12,
    /// Log times go by the leaders' clocks alone, whatever follows from what.
    LogTimeOfClock = 13,
    /// Shards believe whatever node let a command in, however old the grants are that it knows.
    GrantsOfGateway = 14,
    /// A part of a claim goes to its buyer, whatever became of the payment.
    ClaimWithoutMoney = 15,
}

impl Bug {
    /// All of them.
    pub const ALL: [Self; 15] = [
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
    ];
}

static INJECTED: AtomicU8 = AtomicU8::new(0);

/// Plants a bug into this process.
pub fn inject(bug: Bug) {
    INJECTED.store(bug as u8, Ordering::SeqCst);
}

/// Whether this bug is here.
pub fn is_injected(bug: Bug) -> bool {
    INJECTED.load(Ordering::SeqCst) == bug as u8
}
