//! Errors from decoding a command and from restoring a checkpoint.

#![allow(missing_docs, reason = "each variant's message documents it")]

use crate::behaviour::Behaviour;

/// A body that is not a valid command in this release.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum DecodeError {
    #[error("kind {kind} with {bytes} bytes is not a valid command in this release")]
    UnknownKind { kind: u16, bytes: usize },
    #[error("{bytes} bytes are not a whole number of aligned {record_bytes}-byte records")]
    MisalignedRecords { bytes: usize, record_bytes: usize },
    #[error("{count} events in one command; at most {max} are allowed")]
    TooManyEvents { count: usize, max: usize },
    #[error("{bytes} bytes are not a loan command of this release")]
    InvalidLoanCommand { bytes: usize },
    #[error("{bytes} bytes are not a registry command of this release")]
    InvalidPaymentFileCommand { bytes: usize },
    #[error("cannot decode {bytes} bytes as an agreement command of this release")]
    InvalidAgreementCommand { bytes: usize },
    #[error("{bytes} bytes are not a valid behaviour version")]
    InvalidBehaviourVersion { bytes: usize },
    #[error("{bytes} bytes are not a valid caller name")]
    InvalidCallerName { bytes: usize },
    #[error("a caller name may have at most {max} bytes, not {bytes}")]
    CallerNameTooLong { bytes: usize, max: usize },
    #[error("this release supports behaviour versions up to {}, not {version}", Behaviour::NEWEST)]
    UnsupportedBehaviourVersion { version: Behaviour },
    #[error("{bytes} bytes are not a valid limit change")]
    InvalidLimitChange { bytes: usize },
    #[error("the record is a notice about a loan, not a command")]
    Notice,
    #[error("{bytes} bytes are not valid UTF-8")]
    InvalidText { bytes: usize },
}

/// A checkpoint from which the book cannot be restored.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum RestoreError {
    #[error(
        "the checkpoint has book format {found}, from a release {} than this one, which reads \
         format {supported}: start the release that wrote it",
        if .found < .supported { "older" } else { "newer" }
    )]
    UnsupportedFormat { found: u32, supported: u32 },
    #[error("page {page} of table {table} has {bytes} bytes, not {expected}")]
    WrongPageSize { table: u16, page: u32, bytes: usize, expected: usize },
    #[error("table {table} has page {page} where page {expected} was expected")]
    PageOutOfOrder { table: u16, page: u32, expected: u32 },
    #[error("table {table} is unknown to this release")]
    UnknownTable { table: u16 },
    #[error("the behaviour version must be two bytes")]
    InvalidBehaviourVersion,
    #[error("{count} {name} do not fit in this machine's memory")]
    TableTooLarge { name: &'static str, count: u64 },
    #[error("the pages do not hold {count} {name}")]
    RecordCountMismatch { name: &'static str, count: usize },
    #[error("the pages do not hold {bytes} bytes of loans")]
    LoanByteCountMismatch { bytes: usize },
    #[error("the pages do not hold {count} loans and their commands")]
    LoanCountMismatch { count: u64 },
    #[error("record {record} of the open chunk references an unknown account")]
    UnknownAccount { record: usize },
    #[error("the loans in the checkpoint are corrupt or inconsistent")]
    CorruptLoans,
    #[error("the payment file registry in the checkpoint is malformed")]
    CorruptPaymentFiles,
    #[error("the spending rules in the checkpoint are malformed")]
    CorruptSpendingRules,
    #[error("the takings loans or the security in the checkpoint are malformed")]
    CorruptMicrofinance,
    #[error("the decisions in the checkpoint are corrupt or inconsistent")]
    CorruptDecisions,
    #[error("the pages do not hold the collections register")]
    CorruptCollections,
    #[error("the receivables in the checkpoint are corrupt or inconsistent")]
    CorruptReceivables,
    #[error("the deposits in the checkpoint are corrupt or inconsistent")]
    CorruptDeposits,
}
