//! Runs the life cycle of payments on any connection.

use crate::{Connection, ConnectionError};
use fen_book::{
    Account, AccountId, CreateTransferStatus, Timestamp, TimestampedStatus, Transfer, TransferId,
};
use fen_json::exchange::ExchangeQuoteResponse;
use fen_json::report::report_query::ExchangeQuote;
use fen_ledger::payment::{PaymentBooks, Quote, QuoteRequest, QuoteStatus};

impl PaymentBooks for dyn Connection + '_ {
    type Error = ConnectionError;

    fn now(&self) -> Timestamp {
        self.clock()
    }

    async fn lookup_near(
        &self,
        ids: &[TransferId],
        near: Option<AccountId>,
    ) -> Result<Vec<Option<Transfer>>, ConnectionError> {
        if near.is_some() { self.available_transfers(ids, near) } else { self.transfers(ids.to_vec()) }
    }

    async fn lookup_parties(&self, ids: &[AccountId]) -> Result<Vec<Option<Account>>, ConnectionError> {
        self.accounts_per_shard(ids)
    }

    async fn quote(
        &self,
        request: QuoteRequest,
    ) -> Result<Option<Result<Quote, QuoteStatus>>, ConnectionError> {
        self.run_report(ExchangeQuote(request)).map(ExchangeQuoteResponse::to_quote)
    }

    async fn open_payments_account(&self, account: Account) -> Result<(), ConnectionError> {
        self.create_accounts(&[account]).map(drop)
    }

    async fn submit_chain(
        &self,
        chain: &[Transfer],
    ) -> Result<Vec<TimestampedStatus<CreateTransferStatus>>, ConnectionError> {
        self.create_transfers(chain)
    }

    fn incomplete_error(&self) -> ConnectionError {
        ConnectionError::Unreachable(fen_ledger::InvalidRequest::IncompletePayment.to_string())
    }
}
