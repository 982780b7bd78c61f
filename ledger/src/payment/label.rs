//! An application's own reference and metadata on a customer, an account or a loan.
//!
//! A label is stored like a payment's details: as the description of a transfer of zero, whose `user_data_128` is the hash
//! of the reference. So it takes no memory once it is sealed, it is erased with its customer, and one search finds both.
//! A change adds a version, whose id is derived from the subject and the version's number. A second transfer has the
//! caller's id, so that a late retry cannot undo a later change.

use super::history::FIRST_HEAD_COUNT;
use super::{PaymentBooks, PaymentOutcome, PaymentRejection, PaymentStatus, STEPS_MAX, submit};
use fen_book::mark::{Mark, Role, label_id, payments_account};
use fen_book::{Account, AccountId, Amount, Code, LoanNumber, Transfer, TransferId};

/// What a label is attached to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Subject {
    /// The customer with this number.
    Customer(u64),
    /// An account.
    Account(AccountId),
    /// A loan of any kind.
    Loan(LoanNumber),
}

impl Subject {
    /// Returns the kind, as the `leg` of a mark, and the id.
    const fn parts(self) -> (u8, u128) {
        match self {
            Self::Customer(number) => (0, number as u128),
            Self::Account(id) => (1, id.get()),
            Self::Loan(id) => (2, id.get()),
        }
    }

    fn id_of_version(self, version: u8) -> TransferId {
        let (kind, id) = self.parts();
        label_id(id, kind, version)
    }

    /// Returns the subject if the transfer is a version of a label.
    pub fn of(transfer: &Transfer) -> Option<Self> {
        let Mark { index, leg: kind, .. } = Mark::of(transfer).filter(|mark| mark.role == Role::Label)?;
        let id = label_id(transfer.id.get(), kind, index).get();
        match kind {
            0 => id.try_into().ok().map(Self::Customer),
            1 => Some(Self::Account(AccountId::new(id))),
            2 => Some(Self::Loan(LoanNumber(id))),
            _unknown => None,
        }
    }
}

/// A request to set or replace a label. Its texts are the description of the chain's first transfer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct NewLabel {
    /// The idempotency key.
    pub id: TransferId,
    /// What it is attached to.
    pub subject: Subject,
    /// The [number](super::reference_number) of the reference.
    pub reference: u128,
}

/// Returns the versions of a label, oldest first. `account` is the subject, or one of the customer's or borrower's.
///
/// # Errors
/// Returns the error of a request to the books.
pub async fn read_versions<B: PaymentBooks + ?Sized>(
    books: &B,
    subject: Subject,
    account: AccountId,
) -> Result<Vec<Transfer>, B::Error> {
    let mut versions = Vec::new();
    for count in [FIRST_HEAD_COUNT, STEPS_MAX] {
        let ids: Vec<TransferId> = (0..=u8::MAX).take(count).map(|one| subject.id_of_version(one)).collect();
        let found = books.lookup_near(&ids, Some(account)).await?.into_iter();
        versions = found.map_while(|one| one.filter(|one| Subject::of(one) == Some(subject))).collect();
        if versions.len() < count {
            break;
        }
    }
    Ok(versions)
}

/// Stores the next version of a label. `account` is as for [`read_versions`], or `None` if the subject does not exist.
///
/// # Errors
/// Returns the error of a request to the books. Retry with the same id.
pub async fn put<B: PaymentBooks + ?Sized>(
    books: &B,
    new: &NewLabel,
    account: Option<AccountId>,
) -> Result<PaymentOutcome, B::Error> {
    let rejected =
        |cause| PaymentOutcome { timestamp: books.now(), status: PaymentStatus::Payment(cause), leg: None };
    let Some(account) = books.lookup_parties(account.as_slice()).await?.pop().flatten() else {
        return Ok(rejected(PaymentRejection::SubjectNotFound));
    };
    let mut conflict = None;
    loop {
        let key = books.lookup_near(&[new.id], Some(account.id)).await?.pop().flatten();
        if let Some(key) = key.filter(|key| key.user_data_128 == new.subject.id_of_version(0).get()) {
            return Ok(PaymentOutcome::exists(key.timestamp));
        }
        let count = read_versions(books, new.subject, account.id).await?.len();
        let Some(version) = u8::try_from(count).ok().filter(|_| count < STEPS_MAX) else {
            return Ok(rejected(PaymentRejection::TooManySteps));
        };
        // Each attempt follows a version of another caller, and their number is limited.
        if conflict.replace(version) == Some(version) {
            return Ok(rejected(PaymentRejection::ExistsWithDifferentRequest));
        }
        let chain = plan(new, version, &account);
        let outcome = submit(books, &chain).await?;
        if outcome.status != PaymentStatus::Payment(PaymentRejection::ExistsWithDifferentRequest) {
            return Ok(outcome);
        }
    }
}

fn plan(new: &NewLabel, version: u8, account: &Account) -> [Transfer; 2] {
    let zero = |role, id, user_data_128| {
        let payee = payments_account(account.ledger).id;
        let transfer = Transfer::payment(id, account.id, payee, Amount::ZERO, account.ledger);
        let mark = Mark { role, index: version, leg: new.subject.parts().0, member_count: 0 };
        mark.put_on(Transfer { code: Code::new(1), user_data_128, ..transfer })
    };
    [
        zero(Role::Label, new.subject.id_of_version(version), new.reference).linked(),
        zero(Role::LabelKey, new.id, new.subject.id_of_version(0).get()),
    ]
}
