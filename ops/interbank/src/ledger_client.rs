//! The calls of the client API that payments use. Tests implement them on an embedded ledger that fails on demand.

use fen_api::{Client, ClientError};
use fen_book::{
    Account, AccountFilter, AccountId, CreateAccountStatus, CreateTransferStatus, LoanNumber, QueryFilter,
    TimestampedStatus, Transfer, TransferId,
};
use fen_customers::{CustomerReply, CustomerRequest};
use serde::Deserialize as _;
use serde_json::{Value, json};
use std::pin::Pin;

/// A call in flight.
pub(crate) type LedgerCallFuture<'a, T> = Pin<Box<dyn Future<Output = Result<T, ClientError>> + Send + 'a>>;

/// See the methods of [`Client`] with the same names.
pub(crate) trait LedgerClient: Send + Sync {
    fn create_accounts<'a>(
        &'a self,
        accounts: &'a [Account],
    ) -> LedgerCallFuture<'a, Vec<TimestampedStatus<CreateAccountStatus>>>;
    fn create_transfers<'a>(
        &'a self,
        transfers: &'a [Transfer],
    ) -> LedgerCallFuture<'a, Vec<TimestampedStatus<CreateTransferStatus>>>;
    /// Reads each shard separately, because no caller compares two accounts.
    fn lookup_accounts<'a>(&'a self, ids: &'a [AccountId]) -> LedgerCallFuture<'a, Vec<Option<Account>>>;
    fn lookup_transfers<'a>(&'a self, ids: &'a [TransferId]) -> LedgerCallFuture<'a, Vec<Option<Transfer>>>;
    fn account_transfers<'a>(&'a self, filter: &'a AccountFilter) -> LedgerCallFuture<'a, Vec<Transfer>>;
    fn query_transfers<'a>(&'a self, filter: &'a QueryFilter) -> LedgerCallFuture<'a, Vec<Transfer>>;
    fn lookup_loans<'a>(&'a self, ids: &'a [LoanNumber]) -> LedgerCallFuture<'a, Vec<Option<String>>>;
    fn execute<'a>(&'a self, command: &'a str) -> LedgerCallFuture<'a, String>;
    /// Returns the names in the customers' records, in order.
    fn lookup_customer_names(&self, customers: Vec<u64>) -> LedgerCallFuture<'_, Vec<Option<String>>>;
}

impl LedgerClient for Client {
    fn create_accounts<'a>(
        &'a self,
        accounts: &'a [Account],
    ) -> LedgerCallFuture<'a, Vec<TimestampedStatus<CreateAccountStatus>>> {
        Box::pin(Self::create_accounts(self, accounts))
    }

    fn create_transfers<'a>(
        &'a self,
        transfers: &'a [Transfer],
    ) -> LedgerCallFuture<'a, Vec<TimestampedStatus<CreateTransferStatus>>> {
        Box::pin(Self::create_transfers(self, transfers))
    }

    fn lookup_accounts<'a>(&'a self, ids: &'a [AccountId]) -> LedgerCallFuture<'a, Vec<Option<Account>>> {
        Box::pin(self.lookup_accounts_per_shard(ids))
    }

    fn lookup_transfers<'a>(&'a self, ids: &'a [TransferId]) -> LedgerCallFuture<'a, Vec<Option<Transfer>>> {
        Box::pin(Self::lookup_transfers(self, ids))
    }

    fn account_transfers<'a>(&'a self, filter: &'a AccountFilter) -> LedgerCallFuture<'a, Vec<Transfer>> {
        Box::pin(Self::account_transfers(self, filter))
    }

    fn query_transfers<'a>(&'a self, filter: &'a QueryFilter) -> LedgerCallFuture<'a, Vec<Transfer>> {
        Box::pin(Self::query_transfers(self, filter))
    }

    fn lookup_loans<'a>(&'a self, ids: &'a [LoanNumber]) -> LedgerCallFuture<'a, Vec<Option<String>>> {
        Box::pin(Self::lookup_loans(self, ids))
    }

    fn execute<'a>(&'a self, command: &'a str) -> LedgerCallFuture<'a, String> {
        Box::pin(Self::execute(self, command))
    }

    fn lookup_customer_names(&self, customers: Vec<u64>) -> LedgerCallFuture<'_, Vec<Option<String>>> {
        Box::pin(async move {
            let command = json!({"customers": CustomerRequest::Names(customers)}).to_string();
            let response = self.send_access_command(&command).await?;
            let response: Value = serde_json::from_str(&response).unwrap_or_default();
            let Ok(CustomerReply::Names(names)) = CustomerReply::deserialize(&response["customers"]) else {
                return Err(ClientError::Garbled("the response has no names"));
            };
            Ok(names)
        })
    }
}
