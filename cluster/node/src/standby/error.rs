//! Errors of a standby site's replication. Their messages appear in the site's status and its progress reports.

use fen_api::cluster_status::group_display_name;
use fen_base::error::ServeError;
use fen_store::log_archive::ArchiveError;
use std::io;
use std::num::ParseIntError;
use std::path::PathBuf;
use thiserror::Error;

const REINITIALISE_STANDBY_HINT: &str =
    "reinitialise the standby from a backup taken after that (fen cluster follow)";

/// The reason why a replication round failed.
#[derive(Debug, Error)]
pub(super) enum StandbyError {
    #[error(transparent)]
    InvalidClusterId(ParseIntError),
    #[error("{archive}: {source}")]
    OpenArchive { archive: PathBuf, source: io::Error },
    #[error(
        "{archive} contains no logs of the other site: check that it is mounted and that files are being \
         copied to it"
    )]
    EmptyArchive { archive: PathBuf },
    #[error(transparent)]
    Archive(#[from] ArchiveError),
    #[error(transparent)]
    Executor(#[from] io::Error),
    /// `reason` is the status of the log's reader.
    #[error("{}: {reason}", group_display_name(*.group))]
    LogBlocked { group: u32, reason: String },
    #[error(
        "entry {entry} of {} is missing from the archive, but later entries are present. Unless its copy is \
         delayed, the other site's archive has a gap: reinitialise the standby from a backup taken after \
         the gap (fen cluster follow)",
        group_display_name(*.group)
    )]
    MissingEntry { group: u32, entry: u64 },
    #[error(transparent)]
    CannotFollowSplit(SplitReplicationBlocker),
    #[error(
        "waiting for the other site to create shard {group}: complete its split, or run fen cluster \
         cancel-split there"
    )]
    AwaitingSplit { group: u32 },
    #[error("the copy for a split is not complete yet: {0}")]
    SplitCopyIncomplete(Box<Self>),
    #[error("shard {group}: {source}")]
    Shard { group: u32, source: ServeError },
    #[error("malformed response from a shard")]
    MalformedResponse,
    #[error("shard {group}: at entry {position} of the replicated log, expected {expected}")]
    UnexpectedLogPosition { group: u32, position: u64, expected: u64 },
    #[error("directory: {0}")]
    ClusterDirectory(ServeError),
    #[error(
        "another standby, site {site}, has written the fence and may have taken over, so this site remains a \
         standby. If the other one is lost and cannot return, delete the file `fence` in the cluster's directory \
         of the archive"
    )]
    AlreadyTakenOver { site: String },
    #[error(
        "the fence is incomplete and may be another standby's, so this site remains a standby. If no other one is being \
         promoted, check that the archive has free space, and delete the file `fence` in the cluster's directory of the archive"
    )]
    IncompleteFence,
    #[error(
        "shard {group} has replicated more of the other site's log than the other shards: the archive \
         must stay available until the replication round completes"
    )]
    ShardAheadOfOthers { group: u32 },
}

/// A split of the primary that the standby cannot follow.
#[derive(Clone, Copy, Debug, Error)]
pub(super) enum SplitReplicationBlocker {
    #[error("the other site has added a shard before `fen cluster upgrade`: {REINITIALISE_STANDBY_HINT}")]
    ShardAddedBeforeUpgrade,
    #[error("the other site has completed a split that this site had abandoned: {REINITIALISE_STANDBY_HINT}")]
    AbandonedSplitCompleted,
}
