//! Errors of the service, with their stable codes, HTTP statuses and exit codes.

use crate::ids::PaymentId;
use crate::iso;
use crate::payment::PaymentReason;
use crate::role::ApiRole;
use fen_api::ClientError;
use fen_book::{AccountId, CreateAccountStatus, TransferId};
use fen_connection::ConnectionError;
use fen_payments::reason::FileError;
use fen_screening::ListError;
use fen_terms::Currency;
use jiff::civil::Date;
use serde_json::{Value, json};
use std::fmt::Display;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use thiserror::Error;

type Cause = Box<dyn std::error::Error + Send + Sync>;

/// A failed request, or the reason that the program stopped. A rejected payment is a status, not an error.
#[derive(Debug, Error)]
pub(crate) enum InterbankError {
    #[error(transparent)]
    Invalid(#[from] Invalid),
    #[error("the token is missing or unknown")]
    Unauthenticated,
    #[error("{user} does not have the role {}", format!("{role:?}").to_lowercase())]
    MissingRole { user: String, role: ApiRole },
    #[error("the form is not from this site; reload the page")]
    ForeignForm,
    #[error("a second user must approve it")]
    OwnProposal,
    #[error("there is no such {0}")]
    NotFound(&'static str),
    #[error(transparent)]
    Conflict(#[from] Conflict),
    #[error(transparent)]
    Unavailable(#[from] Unavailable),
    /// The service's response to a command.
    #[error("{message}")]
    Response { status: u16, message: String },
}

/// The configuration, an argument or a request is invalid.
#[derive(Debug, Error)]
pub(crate) enum Invalid {
    /// A key, a field or a file cannot be read or parsed.
    #[error("{subject}: {source}")]
    Unreadable { subject: String, source: Cause },
    #[error("{field}: {rule}")]
    Field { field: &'static str, rule: &'static str },
    #[error("the configuration lacks settings that have no default. Put keys above its first table.\n  {}", .0.join("\n  "))]
    MissingSafeguards(Vec<&'static str>),
    #[error("state: it belongs to {settings}")]
    OtherState { settings: String },
    #[error("account {0}: it must be in the scheme's currency and without a balance limit")]
    SchemeAccount(AccountId),
    #[error("debtor.account: its holder has no name on record; enter it with `fen customer {0} --name NAME`")]
    PayerWithoutName(AccountId),
    #[error("{}: {}", .0.code, .0.text.as_deref().unwrap_or_default())]
    SchemeRule(iso::Reason),
    #[error("reason: the scheme allows {}", .0.join(", "))]
    Reason(Vec<String>),
    #[error("{}: {}", .0.location, .0.message)]
    PaymentFile(FileError),
    #[error("file: it has payments for {day}; submit it on that day")]
    FutureFile { day: String },
    #[error("the request seems to contain a card number; send an opaque token")]
    CardNumber,
    #[error("currency must be {}, the card's billing currency", .0.code())]
    Currency(Currency),
    #[error("amount must be positive, with at most {} decimals, and at most 10^15 minor units", .0.decimals())]
    Amount(Currency),
    #[error(transparent)]
    List(ListError),
}

/// The state of a payment, a card or a case, or an earlier request, rules out a request.
#[derive(Debug, Error)]
pub(crate) enum Conflict {
    #[error("the order id belongs to payment {0}, which differs")]
    OrderId(PaymentId),
    #[error("DU01: a file with this initiator and message id had different content")]
    FileId,
    #[error("several payments have this id: {}", .0.iter().map(ToString::to_string).collect::<Vec<_>>().join(", "))]
    AmbiguousId(Vec<PaymentId>),
    /// The payment is not in the state that an operation needs.
    #[error("the payment must be {0}")]
    State(&'static str),
    #[error("the payment was already assigned to a customer: repeat the return to debit that customer")]
    AlreadyAssigned,
    #[error("{}", .0.text)]
    NotAssigned(PaymentReason),
    #[error("the last day for a recall with this reason was {0}")]
    RecallDeadline(Date),
    #[error("the card is registered with another account or programme")]
    CardTaken,
    #[error("the id belongs to a different message")]
    MessageIdTaken,
    #[error(
        "the purchase has nothing left to release; to move money back, send reverse_capture or reverse_refund"
    )]
    NothingToRelease,
    #[error("the case has no proposal for this decision")]
    NoProposal,
    #[error("{0}; restore the directory, or name the lists in `required_lists` and register them again")]
    ManifestLost(Box<InterbankError>),
}

/// The ledger, the disk or the service cannot do the work now. The outcome is unknown: retry with the same id.
#[derive(Debug, Error)]
pub(crate) enum Unavailable {
    /// Something cannot be reached, read or written.
    #[error("{subject}: {source}")]
    Failed { subject: String, source: Cause },
    #[error("this instance is starting or on standby")]
    Standby,
    #[error("state directory: the journal cannot be written")]
    JournalFailed,
    #[error("ledger: {response}")]
    UnexpectedResponse { response: String },
    #[error("{posting}: {}", reason.as_ref().map_or("the reservation was already posted", |reason| &reason.text))]
    Stalled { posting: &'static str, reason: Option<PaymentReason> },
    #[error("too many concurrent changes; retry")]
    Contention,
    #[error("cannot open account {0}: {1}")]
    AccountNotOpened(AccountId, CreateAccountStatus),
    #[error("account {0} does not exist")]
    MissingAccount(AccountId),
    #[error("this release cannot read the card record {0}")]
    UnreadableRecord(TransferId),
    #[error("the ledger rejected every way to book the message")]
    Unbookable,
    #[error("a screening thread panicked")]
    RescreeningPanicked,
    #[error("no list is registered")]
    NoList,
    #[error("the required list {0} is not registered")]
    ListMissing(String),
    #[error("the list {name} was registered more than {days} days ago")]
    ListExpired { name: String, days: u16 },
    #[error(transparent)]
    ListsNotLoaded(Arc<InterbankError>),
    #[error("{}: the content does not match the hash", .0.display())]
    HashMismatch(PathBuf),
}

impl InterbankError {
    /// Creates the error for something that cannot be reached, read or written.
    pub(crate) fn unavailable(
        subject: impl Display,
        cause: impl std::error::Error + Send + Sync + 'static,
    ) -> Self {
        Unavailable::Failed { subject: subject.to_string(), source: cause.into() }.into()
    }

    /// Creates the error for a key, a field or a file that cannot be read or parsed.
    pub(crate) fn invalid(
        subject: impl Display,
        cause: impl std::error::Error + Send + Sync + 'static,
    ) -> Self {
        Invalid::Unreadable { subject: subject.to_string(), source: cause.into() }.into()
    }

    /// Creates the error for a key or a field that breaks a rule.
    pub(crate) const fn field(field: &'static str, rule: &'static str) -> Self {
        Self::Invalid(Invalid::Field { field, rule })
    }

    /// Returns the HTTP status and the stable code.
    pub(crate) const fn http_status_and_code(&self) -> (u16, &'static str) {
        match self {
            Self::Unauthenticated | Self::Response { status: 401, .. } => (401, "unauthenticated"),
            Self::MissingRole { .. }
            | Self::ForeignForm
            | Self::OwnProposal
            | Self::Response { status: 403, .. } => (403, "forbidden"),
            Self::NotFound(_) | Self::Response { status: 404, .. } => (404, "not_found"),
            Self::Conflict(_) | Self::Response { status: 409, .. } => (409, "conflict"),
            Self::Invalid(_) | Self::Response { status: 400..500, .. } => (422, "invalid_request"),
            Self::Unavailable(_) | Self::Response { .. } => (503, "unavailable"),
        }
    }

    /// Returns the body of the HTTP response. After the status 503, the request may have taken effect, and can be retried.
    pub(crate) fn to_json(&self) -> Value {
        json!({"error": {"code": self.http_status_and_code().1, "message": self.to_string()}})
    }

    /// Returns the process exit code, with the same meanings as for `fen`.
    pub(crate) const fn exit_code(&self) -> u8 {
        match self.http_status_and_code().0 {
            422 => 2,
            503 => 3,
            _ => 1,
        }
    }
}

impl From<ClientError> for InterbankError {
    fn from(error: ClientError) -> Self {
        Self::unavailable("ledger", error)
    }
}

impl From<ConnectionError> for InterbankError {
    fn from(error: ConnectionError) -> Self {
        Self::unavailable("ledger", error)
    }
}

impl From<io::Error> for InterbankError {
    fn from(error: io::Error) -> Self {
        Self::unavailable("state directory", error)
    }
}
