//! The queries with which a gateway finds the operation that sets the cluster's first business date
//! (`gateway/loans/first_date.rs`).

use super::ShardReader;
use bytes::Bytes;
use fen_base::error::ServeError;
use fen_book::Book;
use fen_book::agreement::command::AgreementCommand;
use fen_book::loan::command::LoanCommand;
use prost::Message;

/// The first operation of a command after which the shard is expected to have a business date.
#[derive(Clone, Copy, PartialEq, Message)]
pub struct FirstDatingOperation {
    /// The operation's index in the command. It is zero if the shard already has a date, and absent if it would reject
    /// every operation.
    #[prost(uint32, optional, tag = "1")]
    pub index: Option<u32>,
}

impl ShardReader<'_> {
    pub(super) async fn read_first_dating_loan_event(&self, command: Bytes) -> Result<Bytes, ServeError> {
        let Ok(LoanCommand::Orders(events)) = LoanCommand::decode(&command) else {
            return Err(ServeError::invalid_input("the query does not contain loan events"));
        };
        self.read_first_dating_operation(events, Book::is_loan_event_acceptable).await
    }

    pub(super) async fn read_first_dating_deposit(&self, command: Bytes) -> Result<Bytes, ServeError> {
        let Ok(AgreementCommand::Orders(openings)) = AgreementCommand::decode(&command) else {
            return Err(ServeError::invalid_input("the query does not contain agreement operations"));
        };
        self.read_first_dating_operation(openings, Book::is_deposit_opening_acceptable).await
    }

    async fn read_first_dating_operation<T: Send + 'static>(
        &self,
        operations: Vec<T>,
        is_acceptable: fn(&Book, &T) -> bool,
    ) -> Result<Bytes, ServeError> {
        self.read_encoded(move |machine| {
            let book = machine.shard().book();
            let has_date = book.loans().business_date().is_some();
            let first =
                (0..).zip(&operations).find(|(_, operation)| has_date || is_acceptable(book, operation));
            FirstDatingOperation { index: first.map(|(index, _)| index) }
        })
        .await
    }
}
