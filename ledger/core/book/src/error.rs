//! Errors from decoding a command and from restoring a checkpoint. Released functions return them as text.

/// A body that is not a valid command in this release.
#[derive(Debug, thiserror::Error)]
pub(crate) enum DecodeError {
    #[error("kind {kind} with {bytes} bytes is not a valid command in this release")]
    UnknownKind { kind: u16, bytes: usize },
    #[error("{bytes} bytes are not a whole number of aligned {record_bytes}-byte records")]
    Records { bytes: usize, record_bytes: usize },
    #[error("{count} events in one command; at most {max} are allowed")]
    TooManyEvents { count: usize, max: usize },
    #[error("{bytes} bytes are not a loan command of this release")]
    LoanCommand { bytes: usize },
    #[error("{bytes} bytes are not a registry command of this release")]
    RegistryCommand { bytes: usize },
    #[error("cannot decode {bytes} bytes as an agreement command of this release")]
    AgreementCommand { bytes: usize },
    #[error("{bytes} bytes are not a valid behaviour version")]
    BehaviourVersion { bytes: usize },
    #[error("{bytes} bytes are not a valid caller name")]
    CallerName { bytes: usize },
}

/// A checkpoint from which the book cannot be restored.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RestoreError {
    #[error(
        "the checkpoint has book format {found}, from a release {} than this one, which reads \
         format {supported}: start the release that wrote it",
        if .found < .supported { "older" } else { "newer" }
    )]
    UnsupportedFormat { found: u32, supported: u32 },
    #[error("page {page} of table {table} has {bytes} bytes, not {expected}")]
    PageSize { table: u16, page: u32, bytes: usize, expected: usize },
    #[error("table {table} has page {page} where page {expected} was expected")]
    PageOutOfOrder { table: u16, page: u32, expected: u32 },
    #[error("table {table} is unknown to this release")]
    UnknownTable { table: u16 },
    #[error("the behaviour version must be two bytes")]
    BehaviourVersion,
    #[error("{count} {name} do not fit in this machine's memory")]
    TableTooLarge { name: &'static str, count: u64 },
    #[error("the pages do not hold {count} {name}")]
    RecordCount { name: &'static str, count: usize },
    #[error("the pages do not hold {bytes} bytes of loans")]
    LoanBytes { bytes: usize },
    #[error("the pages do not hold {count} loans and their commands")]
    LoanCount { count: u64 },
    #[error("record {record} of the open chunk references an unknown account")]
    UnknownAccount { record: usize },
    #[error("the loans in the checkpoint are corrupt or inconsistent")]
    Loans,
    #[error("the payment file registry in the checkpoint is malformed")]
    PaymentFiles,
    #[error("the spending rules in the checkpoint are malformed")]
    SpendingRules,
    #[error("the takings loans or the security in the checkpoint are malformed")]
    Microfinance,
    #[error("the decisions in the checkpoint are corrupt or inconsistent")]
    Decisions,
    #[error("the pages do not hold the collections register")]
    Collections,
    #[error("the receivables in the checkpoint are corrupt or inconsistent")]
    Receivables,
    #[error("the deposits in the checkpoint are corrupt or inconsistent")]
    Deposits,
}
