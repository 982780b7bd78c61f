//! Outcomes that a caller cannot overlook: a list of them becomes an error where something was refused.

use fen_book::agreement::status::AgreementStatus;
use fen_book::loan::status::LoanStatus;
use fen_book::{CreateAccountStatus, CreateTransferStatus, Outcome};

/// What was refused of a command; the rest of it was done.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{} of {events} events refused, the first: event {}, {}", .refused.len(), .refused[0].0, .refused[0].1)]
pub struct Rejected {
    /// How many events the command had.
    pub events: usize,
    /// The place of each refused event, and its status by name; never empty.
    pub refused: Vec<(usize, &'static str)>,
}

/// Whether a status says that what was asked for is there.
pub trait Status: Copy {
    /// Its name.
    fn told(self) -> &'static str;
}

macro_rules! statuses {
    ($($name:ty),*) => {
        $(impl Status for $name {
            fn told(self) -> &'static str {
                self.name()
            }
        })*
    };
}

statuses!(CreateAccountStatus, CreateTransferStatus, LoanStatus, AgreementStatus);

/// For lists of outcomes.
pub trait AllCreated: Sized {
    /// The same outcomes, where every event was done, now or when it was first sent.
    ///
    /// ```
    /// # use fen_ledger::{Account, AccountId, AllCreated, Code, Ledger, LedgerCode, Stamp};
    /// # let ledger = Ledger::in_memory(Stamp::new(1));
    /// let nameless = Account { ledger: LedgerCode::new(156), code: Code::new(1), ..Account::default() };
    /// let refused = ledger.create_accounts(&[nameless])?.all_created().unwrap_err();
    /// assert_eq!(refused.to_string(), "1 of 1 events refused, the first: event 0, id_must_not_be_zero");
    /// # Ok::<(), fen_ledger::Fault>(())
    /// ```
    ///
    /// # Errors
    /// [`Refused`] names each event that was not.
    fn all_created(self) -> Result<Self, Rejected>;
}

impl<S: Status> AllCreated for Vec<Outcome<S>> {
    fn all_created(self) -> Result<Self, Rejected> {
        let names = self.iter().map(|outcome| outcome.status.told()).enumerate();
        let rejected: Vec<_> = names.filter(|(_, name)| !["created", "exists"].contains(name)).collect();
        if rejected.is_empty() { Ok(self) } else { Err(Rejected { events: self.len(), refused: rejected }) }
    }
}
