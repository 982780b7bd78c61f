//! Rust names for the messages whose released protobuf names are unclear.
//!
//! The protocol keeps its names, because programs generate their own code from it. Each renamed type's
//! documentation gives its name there.

use crate::GenerateError;

/// The name in `fen.proto`, and the name in Rust.
const RUST_NAMES: &[(&str, &str)] = &[
    ("AccessReply", "AccessCommandReply"),
    ("AccessRequest", "AccessCommandRequest"),
    ("AccountsPart", "ShardAccountSearchResult"),
    ("Applied", "AppliedCommand"),
    ("ArchiveHealth", "LogArchiveHealth"),
    ("ArchiveReply", "ArchiveJournalReply"),
    ("ArchiveRequest", "ArchiveJournalRequest"),
    ("ArchiveToRequest", "ArchiveJournalToPathRequest"),
    ("BackupNoted", "BackupCompletedReply"),
    ("BackupPages", "BackupPageIds"),
    ("BackupPart", "BackupShardLocation"),
    ("BackupPiece", "BackupChunk"),
    ("BackupPieceRequest", "BackupChunkRequest"),
    ("BackupTakenRequest", "BackupCompletedRequest"),
    ("BalanceLine", "BalanceHistoryEntry"),
    ("BalanceLines", "BalanceHistory"),
    ("BatchDecision", "PaymentFileCommitDecision"),
    ("BatchEntry", "PaymentFileEntry"),
    ("BatchFile", "PaymentFileMetadata"),
    ("BatchList", "PaymentFileList"),
    ("BatchOrder", "PaymentFileCommand"),
    ("BatchProgress", "PaymentFileProgress"),
    ("BatchQuery", "PaymentFileQuery"),
    ("BatchReply", "PaymentFileReply"),
    ("BatchReport", "PaymentFileProgressUpdate"),
    ("BatchWord", "PaymentFileUserAction"),
    ("CancelSplitRequest", "CancelShardSplitRequest"),
    ("ChainEnd", "PendingChainResolution"),
    ("ChainResult", "PendingChainResult"),
    ("ChainResults", "PendingChainResults"),
    ("Change", "FeedChange"),
    ("ChangeReply", "ClusterChangeReply"),
    ("ClearingPart", "ShardClearingState"),
    ("Command", "JsonCommandRequest"),
    ("CommandReply", "JsonCommandReply"),
    ("ConsistencyReply", "ConsistencyProofReply"),
    ("ConsistencyRequest", "ConsistencyProofRequest"),
    ("CutStep", "InFlightTransferStep"),
    ("DayEnd", "DayEndStepResult"),
    ("Days", "DateRange"),
    ("EndChainsRequest", "ResolvePendingChainsRequest"),
    ("Excerpt", "RecordRangeProof"),
    ("ExportPart", "ShardExportPage"),
    ("ExportPartRequest", "ShardExportRequest"),
    ("FenceRequest", "FenceSiteRequest"),
    ("FenceStatus", "SiteFenceStatus"),
    ("Funder", "FunderExposure"),
    ("Gap", "HistoryGap"),
    ("GeneralLedgerPart", "ShardGeneralLedger"),
    ("GroupHealth", "RaftGroupHealth"),
    ("GroupStatus", "RaftGroupStatus"),
    ("Head", "MerkleTreeHead"),
    ("Heads", "MerkleTreeHeads"),
    ("HeadsRequest", "TreeHeadsRequest"),
    ("ImagePieceRequest", "SnapshotChunkRequest"),
    ("InclusionReply", "InclusionProofReply"),
    ("InclusionRequest", "InclusionProofRequest"),
    ("InitReply", "InitClusterReply"),
    ("InitRequest", "InitClusterRequest"),
    ("Lag", "ReplicationLag"),
    ("LimitChange", "OverdraftLimitChange"),
    ("LoanBatch", "PackedLoanCommand"),
    ("LoanDocuments", "FoundLoans"),
    ("LoanReply", "LoanCommandReply"),
    ("LostReply", "FailoverLossPage"),
    ("LostRequest", "FailoverLossRequest"),
    ("MemberArchived", "ReplicaArchiveResult"),
    ("MemberAudit", "ReplicaVerification"),
    ("MovedAmount", "LoanEventAmount"),
    ("MovedQuery", "LoanEventAmountsRequest"),
    ("MovedReply", "LoanEventAmountsReply"),
    ("NodeRelease", "NodeVersionInfo"),
    ("OpenPending", "OpenPendingTransfer"),
    ("Opening", "AccountOpeningResult"),
    ("Openings", "AccountOpeningResults"),
    ("OwnPart", "BankSubAccount"),
    ("PassedOver", "SkippedCommandReport"),
    ("Period", "HistoryPeriod"),
    ("PictureCut", "ClearingSnapshot"),
    ("PictureMove", "BackupSnapshotStep"),
    ("PictureRequest", "BackupSnapshotRequest"),
    ("PlanReply", "PendingClusterChanges"),
    ("PlanRequest", "PendingClusterChangesRequest"),
    ("Position", "AccountWithPendingTransfers"),
    ("PositionRequest", "AccountWithPendingTransfersRequest"),
    ("Positions", "AccountsWithPendingTransfers"),
    ("PromoteRequest", "PromoteStandbyRequest"),
    ("Range", "Uint64Range"),
    ("Receipt", "TransferReceipt"),
    ("Receipts", "TransferReceipts"),
    ("RecordKind", "PackedRecordKind"),
    ("ReleasesReply", "NodeVersionsReply"),
    ("ReleasesRequest", "NodeVersionsRequest"),
    ("SegmentPieceRequest", "SegmentChunkRequest"),
    ("SetLimitsRequest", "SetOverdraftLimitsRequest"),
    ("Slice", "PortfolioSegment"),
    ("SplitStatus", "ShardSplitStatus"),
    ("Stamps", "TimestampRange"),
    ("StandingList", "StandingInstructionList"),
    ("StandingQuery", "StandingInstructionQuery"),
    ("StandingWord", "StandingInstructionCancellation"),
    ("TakeoverStatus", "SiteTakeoverStatus"),
    ("TransferLeaderReply", "TransferLeadershipReply"),
    ("TransferLeaderRequest", "TransferLeadershipRequest"),
    ("Turnover", "TurnoverLine"),
    ("Turnovers", "TurnoverReport"),
    ("VerifyReply", "VerifyLedgerReply"),
    ("VerifyRequest", "VerifyLedgerRequest"),
    ("Vintage", "LoanVintage"),
    ("WideRange", "Uint128Range"),
];

/// The module of a `oneof` enum, the name that it derives from `fen.proto`, and its name in Rust.
const ONEOF_RUST_NAMES: &[(&str, &str, &str)] = &[
    ("backup_piece_request", "What", "ChunkSelector"),
    ("batch_order", "Order", "RegistryAction"),
    ("batch_report", "Next", "NextStep"),
    ("change", "What", "ChangePayload"),
    ("period", "Of", "PeriodBounds"),
];

fn is_identifier_character(character: char) -> bool {
    character.is_ascii_alphanumeric() || character == '_'
}

/// Renames the types in one line of generated code. A name that starts a line's code is a `oneof` variant, and
/// stays. So do comments and the paths of RPC methods.
fn rename_in_line(line: &str, output: &mut String) {
    let code = line.trim_start();
    if code.starts_with("//") || code.contains("/fen.v1.") {
        output.push_str(line);
        return;
    }
    let is_variant = |name| code.strip_prefix(name).is_some_and(|rest: &str| rest.starts_with('('));
    for token in line.split_inclusive(|character| !is_identifier_character(character)) {
        let name = token.trim_end_matches(|character| !is_identifier_character(character));
        let delimiter = &token[name.len()..];
        let rust_name =
            RUST_NAMES.iter().find(|(old, _)| *old == name && !(is_variant(name) && delimiter == "("));
        output.push_str(rust_name.map_or(name, |(_, new)| new));
        output.push_str(delimiter);
    }
}

/// Renames the messages in the generated code.
pub(crate) fn rename_messages(code: &str) -> Result<String, GenerateError> {
    let mut output = String::with_capacity(code.len());
    code.split_inclusive('\n').for_each(|line| rename_in_line(line, &mut output));
    for (old, new) in RUST_NAMES {
        let definition =
            ["struct", "enum"].iter().find_map(|kind| output.find(&format!("\npub {kind} {new} ")));
        let offset = definition.ok_or_else(|| format!("the protocol has no message `{old}`"))?;
        output.insert_str(offset, &format!("\n///\n/// In `fen.proto`, this is `{old}`."));
    }
    Ok(output)
}

/// Renames the `oneof` enums in the generated code.
pub(crate) fn rename_oneofs(mut code: String) -> Result<String, GenerateError> {
    for (module, old, new) in ONEOF_RUST_NAMES {
        let missing = || format!("the protocol has no oneof `{module}::{old}`");
        let header = format!("\npub mod {module} {{\n");
        let (before, body) = code.split_once(&header).ok_or_else(missing)?;
        let (attributes, variants) = body.split_once(&format!("pub enum {old} {{")).ok_or_else(missing)?;
        let before = before.replace(&format!("{module}::{old}"), &format!("{module}::{new}"));
        code = format!("{before}{header}{attributes}pub enum {new} {{{variants}");
    }
    Ok(code)
}
