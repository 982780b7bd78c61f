//! Payments with legs and labels, together with their texts. A cluster stores and reads those itself, and an embedded ledger has them in
//! its customer file.

use crate::customer::customer_accounts;
use crate::description::create_described_transfers;
use fen_book::{
    Account, AccountId, CreateTransferStatus, Timestamp, TimestampedStatus, Transfer, TransferId,
};
use fen_connection::{Connection, ConnectionError};
use fen_customers::{CustomerFile, CustomerStore};
use fen_json::labels::LabelResponse;
use fen_json::payments::{PaymentResponse, PaymentTexts};
use fen_ledger::Period;
use fen_ledger::payment::label::{self, NewLabel, Subject};
use fen_ledger::payment::{
    self, PaymentBooks, PaymentCommand, PaymentOutcome, Quote, QuoteRequest, QuoteStatus,
};

/// An embedded ledger that stores a payment's texts with its chain.
struct DescribedBooks<'a> {
    books: &'a dyn Connection,
    file: &'a CustomerStore,
    texts: &'a PaymentTexts,
}

impl PaymentBooks for DescribedBooks<'_> {
    type Error = ConnectionError;

    fn now(&self) -> Timestamp {
        self.books.now()
    }

    async fn lookup_near(
        &self,
        ids: &[TransferId],
        near: Option<AccountId>,
    ) -> Result<Vec<Option<Transfer>>, ConnectionError> {
        self.books.lookup_near(ids, near).await
    }

    async fn lookup_parties(&self, ids: &[AccountId]) -> Result<Vec<Option<Account>>, ConnectionError> {
        self.books.lookup_parties(ids).await
    }

    async fn quote(
        &self,
        request: QuoteRequest,
    ) -> Result<Option<Result<Quote, QuoteStatus>>, ConnectionError> {
        self.books.quote(request).await
    }

    async fn open_payments_account(&self, account: Account) -> Result<(), ConnectionError> {
        self.books.open_payments_account(account).await
    }

    async fn submit_chain(
        &self,
        chain: &[Transfer],
    ) -> Result<Vec<TimestampedStatus<CreateTransferStatus>>, ConnectionError> {
        let texts =
            self.texts.descriptions(chain).map_err(|error| ConnectionError::invalid_request(error.reason))?;
        create_described_transfers(self.books, self.file, chain, &texts)
    }

    fn incomplete_error(&self) -> ConnectionError {
        self.books.incomplete_error()
    }
}

/// Executes a command on an embedded ledger, and stores its texts if it creates a payment.
///
/// # Errors
/// Same as [`create_described_transfers`].
pub fn execute_with_texts(
    books: &dyn Connection,
    file: &CustomerStore,
    command: &PaymentCommand,
    texts: &PaymentTexts,
) -> Result<PaymentOutcome, ConnectionError> {
    payment::run_blocking(payment::execute(&DescribedBooks { books, file, texts }, command))
}

/// Returns a payment with its texts. Without the customer file or the right to read it, they are empty.
///
/// # Errors
/// Same as [`Connection::read`].
pub fn lookup_payment(
    books: &dyn Connection,
    file: Option<&dyn CustomerFile>,
    id: TransferId,
) -> Result<Option<PaymentResponse>, ConnectionError> {
    let Some(payment) = books.lookup_payment(id)? else { return Ok(None) };
    Ok(Some(PaymentResponse::new(&payment, &readable_texts(file, &PaymentTexts::transfer_ids(id))?)))
}

fn readable_texts(
    file: Option<&dyn CustomerFile>,
    ids: &[u128],
) -> Result<Vec<Option<String>>, ConnectionError> {
    match file.map(|file| file.lookup_descriptions(ids)) {
        None | Some(Err(ConnectionError::Rejected(_))) => Ok(Vec::new()),
        Some(texts) => texts,
    }
}

/// Returns the account that has a subject's label.
fn account_of(books: &dyn Connection, subject: Subject) -> Result<Option<AccountId>, ConnectionError> {
    Ok(match subject {
        Subject::Customer(customer) => customer_accounts(books, customer)?.first().map(|account| account.id),
        Subject::Account(id) => Some(id),
        Subject::Loan(id) => books.loan(id)?.and_then(|loan| loan.account_id.parse().ok()),
    })
}

/// Sets a label on an embedded ledger.
///
/// # Errors
/// Same as [`create_described_transfers`].
pub fn put_label(
    books: &dyn Connection,
    file: &CustomerStore,
    new: &NewLabel,
    texts: &PaymentTexts,
) -> Result<PaymentOutcome, ConnectionError> {
    let account = account_of(books, new.subject)?;
    payment::run_blocking(label::put(&DescribedBooks { books, file, texts }, new, account))
}

/// Returns a label with its texts, like [`lookup_payment`]. With `version`, only if that is its latest.
///
/// # Errors
/// Same as [`Connection::read`].
pub fn lookup_label(
    books: &dyn Connection,
    file: Option<&dyn CustomerFile>,
    subject: Subject,
    version: Option<TransferId>,
) -> Result<Option<LabelResponse>, ConnectionError> {
    let Some(account) = account_of(books, subject)? else { return Ok(None) };
    let latest = payment::run_blocking(label::read_versions(books, subject, account))?.pop();
    let Some(latest) = latest.filter(|latest| version.is_none_or(|id| id == latest.id)) else {
        return Ok(None);
    };
    let text = readable_texts(file, &[latest.id.get()])?.pop().flatten();
    Ok(Some(LabelResponse::new(subject, &latest, text.as_deref())))
}

/// Returns one transfer of each payment and label that has or had a reference, oldest first.
///
/// # Errors
/// Same as [`Connection::read`]. Also fails if a part of history cannot be read.
pub fn find_by_reference(books: &dyn Connection, reference: &str) -> Result<Vec<Transfer>, ConnectionError> {
    let (mut transfers, mut after) = (Vec::new(), None);
    loop {
        let found;
        (found, after) = books.find_transfers(payment::search_by_reference(reference), Period::All, after)?;
        if let Some(fault) = found.faults.first() {
            return Err(ConnectionError::Unreachable(fault.to_string()));
        }
        transfers.extend(found.transfers);
        if after.is_none() {
            return Ok(transfers);
        }
    }
}
