//! Converts a list of outcomes into an error if any event was rejected, so that callers cannot overlook
//! rejections.

use fen_book::agreement::status::AgreementStatus;
use fen_book::loan::status::LoanStatus;
use fen_book::{CreateAccountStatus, CreateTransferStatus, TimestampedStatus};

/// The rejected events of a command. All other events were applied.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{} of {events} events were rejected; the first is event {}, {}", .refused.len(), .refused[0].0, .refused[0].1)]
pub struct RejectedEvents {
    /// Number of events in the command.
    pub events: usize,
    /// The index and status name of each rejected event. Never empty.
    pub refused: Vec<(usize, &'static str)>,
}

/// An event status, which indicates whether the requested object exists.
pub trait Status: Copy {
    /// Returns the status name.
    fn status_name(self) -> &'static str;
}

macro_rules! statuses {
    ($($name:ty),*) => {
        $(impl Status for $name {
            fn status_name(self) -> &'static str {
                self.name()
            }
        })*
    };
}

statuses!(CreateAccountStatus, CreateTransferStatus, LoanStatus, AgreementStatus);

/// An extension trait for lists of outcomes.
pub trait AllCreated: Sized {
    /// Returns the outcomes unchanged if every event succeeded, now or on an earlier attempt.
    ///
    /// ```
    /// # use fen_ledger::{Account, AccountId, AllCreated, Code, Ledger, LedgerCode, Timestamp};
    /// # let ledger = Ledger::in_memory(Timestamp::new(1));
    /// let nameless = Account { ledger: LedgerCode::new(156), code: Code::new(1), ..Account::default() };
    /// let rejected = ledger.create_accounts(&[nameless])?.all_created().unwrap_err();
    /// assert_eq!(rejected.to_string(), "1 of 1 events were rejected; the first is event 0, id_must_not_be_zero");
    /// # Ok::<(), fen_ledger::LedgerError>(())
    /// ```
    ///
    /// # Errors
    /// Returns [`RejectedEvents`] with each event that did not succeed.
    fn all_created(self) -> Result<Self, RejectedEvents>;
}

impl<S: Status> AllCreated for Vec<TimestampedStatus<S>> {
    fn all_created(self) -> Result<Self, RejectedEvents> {
        let names = self.iter().map(|outcome| outcome.status.status_name()).enumerate();
        let rejected: Vec<_> = names.filter(|(_, name)| !["created", "exists"].contains(name)).collect();
        if rejected.is_empty() {
            Ok(self)
        } else {
            Err(RejectedEvents { events: self.len(), refused: rejected })
        }
    }
}
