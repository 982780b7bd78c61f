//! Runs the [life cycle of payments](fen_ledger::payment) on the cluster. Each chain is authorised like any other.

mod labels;

use crate::all_shards::describe_ids;
use crate::reading_scope::ReadingScope;
use crate::transfer_search::decode_records;
use crate::{CallContext, Gateway, as_cluster, cross_shard_transfers, current_principal, malformed_response};
use bytes::Bytes;
use fen_access::Operation;
use fen_api::preview::format_payment_preview;
use fen_api::{records, search, wire};
use fen_base::clock::ProposalClock as _;
use fen_base::error::ServeError;
use fen_base::peer_request::ShardQuery;
use fen_book::clearing::to_submitted_transfer;
use fen_book::home::home;
use fen_book::mark::payments_account;
use fen_book::{
    Account, AccountId, CreateTransferStatus, Timestamp, TimestampedStatus, Transfer, TransferId,
};
use fen_customers::{CustomerReply, CustomerRequest, description_keys};
use fen_json::exchange::ExchangeQuoteResponse;
use fen_json::payments::{PaymentPage, PaymentResponse, PaymentTexts};
use fen_json::reply::format_response;
use fen_json::report::report_query::ExchangeQuote;
use fen_ledger::payment::{
    self, PaymentBooks, PaymentCommand, PaymentOutcome, Quote, QuoteRequest, QuoteStatus, payment_id_of,
};
use fen_ledger::{Body, Period};
use fen_shard::caller::Caller;
use futures_util::future::{BoxFuture, try_join_all};
use zerocopy::IntoBytes as _;

/// The cluster, as one request sees it.
struct ClusterBooks<'a> {
    gateway: &'a Gateway,
    call: CallContext,
    /// The caller finds no payment outside it.
    scope: Option<ReadingScope>,
    texts: PaymentTexts,
}

impl PaymentBooks for ClusterBooks<'_> {
    type Error = ServeError;

    fn now(&self) -> Timestamp {
        Timestamp::new(self.gateway.router().clocks().now())
    }

    async fn lookup_near(
        &self,
        ids: &[TransferId],
        near: Option<AccountId>,
    ) -> Result<Vec<Option<Transfer>>, ServeError> {
        let mut found = vec![None; ids.len()];
        if let Some(account) = near {
            let query = ShardQuery::Transfers(wire::Ids::new(ids.iter().map(|id| id.get())));
            let query = |_| query.clone();
            for (_, part) in
                as_cluster(self.gateway.query_shards_of_home(home(account), &query, &self.call)).await?
            {
                for (merged, record) in found.iter_mut().zip(decode_records(part, ids.len())?) {
                    *merged = merged.or(record.as_ref().map(to_submitted_transfer));
                }
            }
        } else {
            let lookup =
                cross_shard_transfers::lookup_transfers(self.gateway.router(), ids, self.call.deadline);
            found = as_cluster(Box::pin(lookup)).await?;
        }
        let is_visible =
            |one: &Transfer| self.scope.as_ref().is_none_or(|scope| scope.allows_ledger(one.ledger.get()));
        Ok(found.into_iter().map(|one| one.filter(is_visible)).collect())
    }

    async fn lookup_parties(&self, ids: &[AccountId]) -> Result<Vec<Option<Account>>, ServeError> {
        let wanted = ids.iter().map(|id| id.get()).collect();
        let found = Box::pin(self.gateway.fetch_accounts(wanted, &self.call)).await?;
        let decode = |id: &AccountId| found.get(&id.get()).map(records::decode_account).transpose();
        ids.iter().map(decode).collect::<Result<_, _>>().map_err(ServeError::malformed)
    }

    async fn quote(&self, request: QuoteRequest) -> Result<Option<Result<Quote, QuoteStatus>>, ServeError> {
        let report = Box::pin(self.gateway.run_unfiltered_report(ExchangeQuote(request), &self.call));
        as_cluster(report).await.map(ExchangeQuoteResponse::to_quote)
    }

    async fn open_payments_account(&self, account: Account) -> Result<(), ServeError> {
        let records = Bytes::copy_from_slice(account.as_bytes());
        // The right to pay includes this account. A shard opens no account for a caller without a name.
        self.gateway.submit_accounts(records, &self.call).await.map(drop)
    }

    async fn submit_chain(
        &self,
        chain: &[Transfer],
    ) -> Result<Vec<TimestampedStatus<CreateTransferStatus>>, ServeError> {
        let texts =
            self.texts.descriptions(chain).map_err(|error| ServeError::invalid_input(error.reason))?;
        let outcomes = if texts.is_empty() {
            self.gateway.submit_transfers(Bytes::copy_from_slice(chain.as_bytes()), &self.call).await
        } else {
            self.gateway.submit_described_transfers(chain, &texts, &self.call).await
        };
        // An approver executes the chain alone.
        if matches!(outcomes, Err(ServeError::AwaitingApproval { .. }))
            && payment::needs_payments_account(chain)
        {
            self.open_payments_account(payments_account(chain[0].ledger)).await?;
        }
        outcomes
    }

    fn incomplete_error(&self) -> ServeError {
        ServeError::Busy
    }
}

impl Gateway {
    fn payment_books(&self, texts: PaymentTexts, call: &CallContext) -> ClusterBooks<'_> {
        let scope = self.caller_reading_scope(Operation::ReadTransfers);
        ClusterBooks { gateway: self, call: call.with_leader_only_reads(), scope, texts }
    }

    /// Executes a command, and returns the response line.
    pub(crate) fn execute_payment<'a>(
        &'a self,
        (op, command): (&'a str, PaymentCommand),
        texts: PaymentTexts,
        call: &'a CallContext,
    ) -> BoxFuture<'a, Result<String, ServeError>> {
        Box::pin(async move {
            self.require_right_to_pay()?;
            let outcome = payment::execute(&self.payment_books(texts, call), &command).await?;
            self.audit_outcome(|| format!("{op} {}", command.payment_id().get()), &outcome);
            Ok(format_response(op, &[outcome]))
        })
    }

    /// Records a command in the audit stream, because its plan may have ended it before it had a chain.
    fn audit_outcome(&self, subject: impl FnOnce() -> String, outcome: &PaymentOutcome) {
        let Some(caller) = Caller::current() else { return };
        caller.record_operation(Operation::CreateTransfers, subject);
        if !outcome.is_success() && self.directory().access_control.are_grants_enforced() {
            caller.record_rejection(outcome.status.name().to_owned());
        }
    }

    /// Previews a command, and returns the response line.
    pub(crate) fn preview_payment<'a>(
        &'a self,
        (op, command): (&'a str, PaymentCommand),
        call: &'a CallContext,
    ) -> BoxFuture<'a, Result<String, ServeError>> {
        Box::pin(async move {
            payment::check_can_preview(&command).map_err(ServeError::invalid_input)?;
            self.require_right_to_pay()?;
            match payment::plan_preview(&self.payment_books(PaymentTexts::default(), call), &command).await? {
                Err(outcome) => Ok(format_response(op, &[outcome])),
                Ok(chain) => {
                    let preview = self.preview(Body::Transfers(chain.clone()), call).await?;
                    format_payment_preview(op, &chain, &preview).ok_or_else(malformed_response)
                }
            }
        })
    }

    /// Returns whether the caller's grants allow an operation, without recording it in the audit stream.
    pub(crate) fn caller_may(&self, operation: Operation) -> bool {
        let access = &self.directory().access_control;
        !access.are_grants_enforced() || access.authorize(current_principal().as_ref(), operation).is_ok()
    }

    /// Checks the right to pay before a plan reveals anything. A chain that is submitted is audited with its content.
    fn require_right_to_pay(&self) -> Result<(), ServeError> {
        let operation = Operation::CreateTransfers;
        if self.caller_may(operation) { Ok(()) } else { self.authorize_current_caller(operation) }
    }

    /// Returns payments with their texts, which are empty for a caller who may not read them.
    pub(crate) fn lookup_payments<'a>(
        &'a self,
        ids: Vec<TransferId>,
        call: &'a CallContext,
    ) -> BoxFuture<'a, Result<Vec<Option<PaymentResponse>>, ServeError>> {
        Box::pin(async move {
            let books = &self.payment_books(PaymentTexts::default(), call);
            let reads: Vec<_> = ids.iter().map(|id| payment::read_payment(books, *id)).collect();
            let payments = try_join_all(reads).await?;
            Self::set_audit_subject(|| {
                let parties = payments.iter().flatten().flat_map(|one| &one.terms.legs);
                let parties =
                    parties.flat_map(|leg| [leg.debit_account_id.get(), leg.credit_account_id.get()]);
                let parties = Vec::from_iter(parties.collect::<std::collections::BTreeSet<u128>>());
                let ids: Vec<u128> = ids.iter().map(|id| id.get()).collect();
                [describe_ids("transfer", &ids), describe_ids("account", &parties)].join(", ")
            });
            let described = ids.iter().copied().flat_map(PaymentTexts::transfer_ids).collect();
            let texts = self.read_descriptions(described, call).await?;
            let texts = texts.chunks(2).map(Some).chain(std::iter::repeat(None));
            let describe = |(payment, texts): (Option<_>, Option<&[_]>)| {
                payment.map(|payment| PaymentResponse::new(&payment, texts.unwrap_or_default()))
            };
            Ok(payments.into_iter().zip(texts).map(describe).collect())
        })
    }

    /// Returns the description of each transfer, or none at all if the caller may not read them.
    async fn read_descriptions(
        &self,
        ids: Vec<u128>,
        call: &CallContext,
    ) -> Result<Vec<Option<String>>, ServeError> {
        if !self.caller_may(Operation::ReadTexts) {
            return Ok(Vec::new());
        }
        let keys = ids.into_iter().map(|id| description_keys(id)[0]).collect();
        let reply = self.execute_customer_request(CustomerRequest::ReadPaymentPurposes(keys), call).await?;
        let CustomerReply::Names(texts) = reply else { return Err(malformed_response()) };
        Ok(texts)
    }

    /// Returns a page of the payments and labels that have a reference.
    pub(crate) async fn find_payments(
        &self,
        reference: &str,
        after: &str,
        call: &CallContext,
    ) -> Result<PaymentPage, ServeError> {
        let request =
            search::encode_transfer_search(&payment::search_by_reference(reference), &Period::All, after);
        let page = self.search_transfers(request, call).await?;
        if let Some(fault) = page.faults.first() {
            return Err(ServeError::internal(fault));
        }
        let heads: Result<Vec<Transfer>, _> = page.transfers.iter().map(records::decode_transfer).collect();
        let (heads, mut labels) = (heads.map_err(ServeError::malformed)?, Vec::new());
        for head in &heads {
            labels.extend(self.label_of(head, call).await?);
        }
        let ids = heads.iter().filter_map(payment_id_of).collect();
        let payments = self.lookup_payments(ids, call).await?.into_iter().flatten().collect();
        Ok(PaymentPage { payments, labels, next: Some(page.next).filter(|next| !next.is_empty()) })
    }
}
