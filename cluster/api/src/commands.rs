//! The typed methods of the write operations, which are those of [`fen_ledger::Ledger`], and the call that sends each
//! kind of command.

use crate::client::Client;
use crate::error::ClientError;
use crate::replies;
use fen_book::agreement::command::AgreementCommand;
use fen_book::loan::command::LoanCommand;
use fen_book::payment_files::BatchOperation;
use fen_book::{
    Account, AccountId, CreateAccountStatus, CreateTransferStatus, DecodeError, Reply, Timestamp,
    TimestampedStatus, Transfer, TransferId,
};
use fen_connection::{add_account_line, add_account_status};
use fen_json::exchange::ExchangeQuoteResponse;
use fen_json::report::{Report, TypedReportQuery as _, report_query::ExchangeQuote};
use fen_ledger::payment::{PaymentBooks, Quote, QuoteRequest, QuoteStatus};
use fen_ledger::{Body, Clock as _, NewAccount, SystemClock};
use futures_util::future::BoxFuture;

fen_ledger::typed_methods!(Client, ClientError, async, await);

impl PaymentBooks for Client {
    type Error = ClientError;

    fn now(&self) -> Timestamp {
        SystemClock.now()
    }

    async fn lookup_near(
        &self,
        ids: &[TransferId],
        near: Option<AccountId>,
    ) -> Result<Vec<Option<Transfer>>, ClientError> {
        if near.is_some() {
            self.lookup_available_transfers(ids, near).await
        } else {
            self.lookup_transfers(ids).await
        }
    }

    async fn lookup_parties(&self, ids: &[AccountId]) -> Result<Vec<Option<Account>>, ClientError> {
        self.lookup_accounts_per_shard(ids).await
    }

    async fn quote(&self, request: QuoteRequest) -> Result<Option<Result<Quote, QuoteStatus>>, ClientError> {
        let report = Report::ExchangeQuote(request);
        let results = report.parse_responses(&[self.execute(&report.to_request_line()).await?]).ok();
        let results = results.and_then(ExchangeQuote::extract_results);
        results.map(ExchangeQuoteResponse::to_quote).ok_or(ClientError::Garbled("the quote cannot be read"))
    }

    async fn open_payments_account(&self, account: Account) -> Result<(), ClientError> {
        self.create_accounts(&[account]).await.map(drop)
    }

    async fn submit_chain(
        &self,
        chain: &[Transfer],
    ) -> Result<Vec<TimestampedStatus<CreateTransferStatus>>, ClientError> {
        self.create_transfers(chain).await
    }

    fn incomplete_error(&self) -> ClientError {
        ClientError::Garbled("some transfers of this payment are missing: retry")
    }
}

impl Client {
    /// Executes a command. Concurrent small commands of transfers share a request if that cannot change their results.
    /// Dropping the future cancels the call; a command that was already sent may still be applied.
    pub fn execute_command(&self, command: Body) -> BoxFuture<'_, Result<Reply, ClientError>> {
        let malformed = |error: DecodeError| ClientError::Setup(error.to_string());
        Box::pin(async move {
            Ok(match &command {
                Body::Accounts(events) => Reply::Accounts(self.send_accounts(events).await?),
                Body::Transfers(events) => Reply::Transfers(self.send_transfers(events).await?),
                Body::TransfersWithBalances(events) => {
                    Reply::Receipts(Box::pin(self.submit_transfers_with_balances(events)).await?)
                }
                Body::Openings(events) => Reply::Openings(Box::pin(self.send_openings(events)).await?),
                Body::Limits(events) => Reply::Limits(self.send_limit_changes(events).await?),
                Body::ChainEnds(events) => {
                    Reply::ChainEnds(Box::pin(self.resolve_pending_chains(events)).await?)
                }
                Body::Loans(packed) => {
                    let command = LoanCommand::decode(packed).map_err(malformed)?;
                    let reply = Box::pin(self.submit_loan_command(&command)).await?;
                    Reply::Loans(replies::decode_loan_reply(&command, &reply).ok_or(ClientError::Garbled(
                        "the reply is for a different command or is not supported by this release",
                    ))?)
                }
                Body::Agreements(packed) => {
                    let command = AgreementCommand::decode(packed).map_err(malformed)?;
                    Reply::Agreements(Box::pin(self.submit_agreement_command(&command)).await?)
                }
                Body::Batch(packed) => {
                    let command = BatchOperation::decode(packed).map_err(malformed)?;
                    Reply::Batch(Box::pin(self.submit_payment_file_command(&command)).await?)
                }
                Body::Behave(_) | Body::Caller(_) | Body::Pulse => {
                    return Err(ClientError::Setup(
                        "this command is internal to the cluster and cannot be submitted by a client"
                            .to_owned(),
                    ));
                }
            })
        })
    }

    async fn submit_further_account(
        &self,
        customer: u64,
        account: NewAccount,
    ) -> Result<CreateAccountStatus, ClientError> {
        add_account_status(&self.execute(&add_account_line(customer, account)).await?)
            .ok_or(ClientError::Garbled("status not supported by this release"))
    }
}
