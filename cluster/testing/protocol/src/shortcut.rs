//! The switches that show that each rule is needed, and that the properties can fail.

/// A plausible simplification of the protocol. A test finds a counter-example for each.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Shortcut {
    /// A debit that only the upper bound covers is rejected.
    RejectInsteadOfWaiting,
    /// A claimed credit counts as available.
    SpendClaimedCredit,
    /// A balancing transfer takes the lower bound.
    BalanceUnderEscrow,
    /// `Decide` waits for any claim.
    NoWaitDie,
    /// `Abort` responds "aborted" without recording it.
    NoAbortRecord,
    /// A decider forgets the outcomes of resolved claims, but keeps no floor.
    NoFloor,
    /// A decider finds an outcome by the transfer's id.
    OutcomePerId,
    /// A holder releases an old claim without asking the decider.
    ReleaseAlone,
    /// `Claim` waits for any claim, even if its attempt has other holders.
    ClaimAlwaysWaits,
    /// A repeated `Decide` responds with the outcome of its first claim for all of them.
    OneOutcomeForAllClaims,

    /// Foreign ids are not registered.
    NoRegistration,
    /// `Register` ignores an open claim with its id.
    RegisterIgnoresClaims,
    /// A marker is reported as an existing transfer.
    MarkerMeansExists,
    /// Another payer's marker takes precedence over the payer's own record.
    MarkerBeforeRecord,
    /// A claim on the payee does not pin the id.
    PayeeDoesNotPinId,
    /// A retry is answered from the payer's record, even if there are other holders.
    ReplyFromPayersRecord,

    /// A slot moves while it has open claims.
    SplitWithOpenClaims,
    /// The new shard starts without outcomes.
    SplitDropsOutcomes,
    /// The new shard starts without floors.
    SplitDropsFloors,
    /// The old shard still answers `Abort` for a slot that has moved.
    ParentAnswersAbort,
    /// A claim counts towards the floor of the shard that served its decider's slot when it was granted.
    FloorByShard,

    /// Deciders still accept the claims of a lost shard.
    NoClaimFence,
    /// The claims of a lost shard are fenced by the highest timestamp seen, not by incarnation.
    FenceByTimestamp,
    /// Holders still accept the outcomes that a lost shard had sent.
    NoOutcomeFence,
    /// Payers still accept the registrations that a lost shard had sent.
    NoRegistrationFence,
    /// Recovery rebuilds only the outcomes of committed transactions.
    RebuildCommitsOnly,
    /// A holder logs an outcome without the names of the other claims that share it.
    HolderLogsOwnClaimOnly,
    /// Recovery rebuilds markers from records, but not from open claims.
    RebuildMarkersFromRecordsOnly,
    /// Recovery books the repeated transactions on the backup's business day.
    RepeatOnBackupDay,
    /// Another shard splits while the fences are being logged.
    SplitDuringRecovery,
    /// A shard is recovered from a backup that precedes its split.
    RecoverAcrossSplit,

    /// `Decide` ignores the claim's business day.
    IgnoreDates,
    /// A shard changes its day while it holds claims.
    CutWithOpenClaims,
    /// A shard that is about to change its day also stops deciding.
    StopDecidingBeforeCut,
    /// `Claim` waits for a shard to change its day, even if its attempt has other holders.
    ClaimWaitsForCut,

    /// Clients are served while payments of the old protocol are in flight.
    ActivateEarly,
    /// A shard is recovered from a backup that precedes the activation.
    RecoverAcrossUpgrade,
}
