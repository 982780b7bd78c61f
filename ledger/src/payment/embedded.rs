//! Runs the life cycle of payments on an embedded ledger.

use super::{PaymentBooks, Quote, QuoteRequest, QuoteStatus};
use crate::past::HistorySource as _;
use crate::{AsyncLedger, InvalidRequest, Ledger, LedgerError, LedgerResult};
use fen_book::{
    Account, AccountId, CreateTransferStatus, Timestamp, TimestampedStatus, Transfer, TransferId,
};

type Outcomes = Vec<TimestampedStatus<CreateTransferStatus>>;

impl PaymentBooks for Ledger {
    type Error = LedgerError;

    fn now(&self) -> Timestamp {
        self.clock()
    }

    async fn lookup_near(
        &self,
        ids: &[TransferId],
        _: Option<AccountId>,
    ) -> LedgerResult<Vec<Option<Transfer>>> {
        self.lookup_transfers(ids)
    }

    async fn lookup_parties(&self, ids: &[AccountId]) -> LedgerResult<Vec<Option<Account>>> {
        self.lookup_accounts(ids)
    }

    async fn quote(&self, request: QuoteRequest) -> LedgerResult<Option<Result<Quote, QuoteStatus>>> {
        self.look(move |book| book.quote_exchange(&request))
    }

    async fn open_payments_account(&self, account: Account) -> LedgerResult<()> {
        self.create_accounts(&[account]).map(drop)
    }

    async fn submit_chain(&self, chain: &[Transfer]) -> LedgerResult<Outcomes> {
        self.create_transfers(chain)
    }

    fn incomplete_error(&self) -> LedgerError {
        InvalidRequest::IncompletePayment.into()
    }
}

impl PaymentBooks for AsyncLedger {
    type Error = LedgerError;

    fn now(&self) -> Timestamp {
        self.ledger().clock()
    }

    async fn lookup_near(
        &self,
        ids: &[TransferId],
        _: Option<AccountId>,
    ) -> LedgerResult<Vec<Option<Transfer>>> {
        let ids = ids.to_vec();
        self.spawn_query(move |ledger| ledger.lookup_transfers(&ids)).await
    }

    async fn lookup_parties(&self, ids: &[AccountId]) -> LedgerResult<Vec<Option<Account>>> {
        let ids = ids.to_vec();
        self.spawn_query(move |ledger| ledger.lookup_accounts(&ids)).await
    }

    async fn quote(&self, request: QuoteRequest) -> LedgerResult<Option<Result<Quote, QuoteStatus>>> {
        self.spawn_query(move |ledger| ledger.look(move |book| book.quote_exchange(&request))).await
    }

    async fn open_payments_account(&self, account: Account) -> LedgerResult<()> {
        self.create_accounts(&[account]).await.map(drop)
    }

    async fn submit_chain(&self, chain: &[Transfer]) -> LedgerResult<Outcomes> {
        self.create_transfers(chain).await
    }

    fn incomplete_error(&self) -> LedgerError {
        InvalidRequest::IncompletePayment.into()
    }
}
