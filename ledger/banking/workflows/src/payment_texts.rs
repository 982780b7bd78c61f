//! Payments with legs, together with their texts. A cluster stores and reads those itself, and an embedded ledger has them in
//! its customer file.

use crate::description::create_described_transfers;
use fen_book::{
    Account, AccountId, CreateTransferStatus, Timestamp, TimestampedStatus, Transfer, TransferId,
};
use fen_connection::{Connection, ConnectionError};
use fen_customers::{CustomerFile, CustomerStore};
use fen_json::payments::{PaymentResponse, PaymentTexts};
use fen_ledger::Period;
use fen_ledger::payment::{
    self, PaymentBooks, PaymentCommand, PaymentOutcome, Quote, QuoteRequest, QuoteStatus, payment_id_of,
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
    let texts = match file.map(|file| file.lookup_descriptions(&PaymentTexts::transfer_ids(id))) {
        None | Some(Err(ConnectionError::Rejected(_))) => Vec::new(),
        Some(texts) => texts?,
    };
    Ok(Some(PaymentResponse::new(&payment, &texts)))
}

/// Returns the ids of the payments that have a reference, oldest first.
///
/// # Errors
/// Same as [`Connection::read`]. Also fails if a part of history cannot be read.
pub fn find_by_reference(
    books: &dyn Connection,
    reference: &str,
) -> Result<Vec<TransferId>, ConnectionError> {
    let (mut ids, mut after) = (Vec::new(), None);
    loop {
        let found;
        (found, after) = books.find_transfers(payment::search_by_reference(reference), Period::All, after)?;
        if let Some(fault) = found.faults.first() {
            return Err(ConnectionError::Unreachable(fault.to_string()));
        }
        ids.extend(found.transfers.iter().filter_map(payment_id_of));
        if after.is_none() {
            return Ok(ids);
        }
    }
}
