//! The queries with which a node exchanges and verifies messages about guarantees, pledges and groups between shards.

use super::ShardReader;
use bytes::Bytes;
use fen_base::error::ServeError;
use fen_book::agreement::command::{AGREEMENT_OPERATIONS_MAX, AgreementCommand, AgreementOperation};

impl ShardReader<'_> {
    /// Returns one byte that states whether another page follows, then the page's acknowledged requests as a list of operations.
    pub(super) async fn read_security_link_page(&self, page: u64) -> Result<Bytes, ServeError> {
        let start = usize::try_from(page).unwrap_or(usize::MAX).saturating_mul(AGREEMENT_OPERATIONS_MAX);
        let positions = start..start.saturating_add(AGREEMENT_OPERATIONS_MAX);
        let page = self.read_if_serving_accounts(Vec::new(), move |books, _accounts| {
            books.shard().book().acknowledged_security_requests(positions)
        });
        let (requests, has_more) = page.await?;
        Ok([vec![u8::from(has_more)], AgreementCommand::Orders(requests).encode()].concat().into())
    }

    pub(super) async fn read_security_outbox(&self, offset: u64) -> Result<Bytes, ServeError> {
        let offset = usize::try_from(offset).unwrap_or(usize::MAX);
        let messages = self.read_state(move |machine| {
            machine
                .shard()
                .book()
                .undelivered_security_messages()
                .skip(offset)
                .take(AGREEMENT_OPERATIONS_MAX)
                .collect()
        });
        Ok(AgreementCommand::Orders(messages.await?).encode().into())
    }

    /// Returns the book's replies to a list of operations, as another list.
    pub(super) async fn read_loan_security_replies(&self, command: Bytes) -> Result<Bytes, ServeError> {
        let Ok(AgreementCommand::Orders(operations)) = AgreementCommand::decode(&command) else {
            return Err(ServeError::invalid_input("the query does not contain agreement operations"));
        };
        let accounts = operations.iter().map(|operation| operation.account_id).collect();
        let replies = self.read_if_serving_accounts(accounts, move |books, _accounts| {
            let book = books.shard().book();
            operations
                .iter()
                .map(|operation| book.security_replies(operation))
                .collect::<Option<Vec<Vec<AgreementOperation>>>>()
        });
        let mut replies = replies.await?.ok_or(ServeError::Busy)?.concat();
        // Only the contents of an outbox can exceed the limit, and the outbox keeps the messages that are not
        // delivered.
        replies.truncate(AGREEMENT_OPERATIONS_MAX);
        Ok(Bytes::from(AgreementCommand::Orders(replies).encode()))
    }
}
