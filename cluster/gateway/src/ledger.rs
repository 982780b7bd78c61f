//! The `Ledger` gRPC service. It only converts messages; the logic is implemented in other modules.

use super::feed::{ChangeFeed, OutagePolicy};
use super::{CallContext, ExecuteError, Gateway, malformed_response, to_grpc_status};
use bytes::{BufMut, Bytes, BytesMut};
use fen_api::feed::{FEED_ERRORS_METADATA_KEY, MISSING_SHARDS_METADATA_KEY};
use fen_api::records::{self, PackedResult};
use fen_api::wire::ledger_server::Ledger;
use fen_api::{ErrorCause, reports, wire};
use fen_base::error::ServeError;
use fen_shard::kind;
use futures_util::{Stream, stream};
use std::fmt::Display;
use std::pin::Pin;
use tonic::metadata::AsciiMetadataValue;
use tonic::{Request, Response, Status};
use zerocopy::IntoBytes;

type RpcReply<T> = Result<Response<T>, Status>;

fn decode_packed_results(bytes: &[u8]) -> Result<Vec<PackedResult>, Status> {
    records::unpack_results(bytes).ok_or_else(|| to_grpc_status(malformed_response()))
}

/// Converts the error that ends a feed. If the feed follows, the status lists its missing shards.
fn feed_error_status(error: ServeError, feed: &ChangeFeed, follows: bool) -> Status {
    let missing_shards = feed.missing_shards.borrow().list_for_error(&error).filter(|_| follows);
    let list = missing_shards.map(|shards| shards.iter().map(u32::to_string).collect::<Vec<_>>().join(","));
    let mut status = to_grpc_status(error);
    if let Some(list) = list.and_then(|list| list.parse::<AsciiMetadataValue>().ok()) {
        status.metadata_mut().insert(MISSING_SHARDS_METADATA_KEY, list);
    }
    status
}

/// Packs messages into records. An error includes the index of the invalid message.
fn pack_messages<M, R: IntoBytes + zerocopy::Immutable, E: Display>(
    messages: &[M],
    name: &str,
    record: impl Fn(&M) -> Result<R, E>,
) -> Result<Bytes, Status> {
    let mut buffer = BytesMut::with_capacity(std::mem::size_of_val(messages));
    for (index, message) in messages.iter().enumerate() {
        let record = record(message).map_err(|reason| {
            let field = format!("{name}[{index}]");
            to_grpc_status(ServeError::invalid(
                ErrorCause::for_field_path(&field),
                format!("{field}.{reason}"),
            ))
        })?;
        buffer.put_slice(record.as_bytes());
    }
    Ok(buffer.freeze())
}

service! {
    Ledger {
        lookup_accounts(Ids) -> Accounts: |gateway, query, call| gateway.lookup_all_or_available_accounts(&query, call);
        lookup_transfers(Ids) -> Transfers: |gateway, query, call| gateway.lookup_transfers_or_id_states(query, call);
        lookup_positions(Ids) -> AccountsWithPendingTransfers: |gateway, query, call| gateway.lookup_positions(&query, call);
        get_account_transfers(AccountFilter) -> Transfers: |gateway, query, call| gateway.account_transfers(query, call);
        get_account_balances(AccountFilter) -> BalanceHistory: |gateway, query, call| gateway.read_balance_history(query, call);
        query_accounts(QueryFilter) -> Accounts: |gateway, query, call| gateway.query_accounts(query, call);
        query_transfers(QueryFilter) -> Transfers: |gateway, query, call| gateway.query_transfers(query, call);
        lookup_loans(Ids) -> FoundLoans: |gateway, query, call| gateway.lookup_loans(query, call);
        loans_of(Ids) -> Ids: |gateway, query, call| gateway.loans_of_accounts(&query, call);
        get_trial_balance(TrialBalanceRequest) -> TrialBalance: |gateway, _query, call| gateway.trial_balance(call);
        get_statement(StatementRequest) -> Statement: |gateway, query, call| gateway.read_statement_page(query, call);
        get_general_ledger(GeneralLedgerRequest) -> GeneralLedger: |gateway, query, call| gateway.general_ledger(query, call);
        get_portfolio(PortfolioRequest) -> Portfolio: |gateway, _query, call| gateway.read_loan_portfolio(call), as reports::encode_portfolio;
        get_day_end_status(DayEndStatusRequest) -> DayEndStatus: |gateway, _query, call| gateway.day_end_status_of_live_shards(call), as reports::encode_day_end_status;
    }

    type FeedStream = Pin<Box<dyn Stream<Item = Result<wire::FeedPage, Status>> + Send>>;

    async fn create_accounts(
        &self,
        request: Request<wire::CreateAccountsRequest>,
    ) -> RpcReply<wire::Results> {
        let call = CallContext::from_metadata(request.metadata());
        let records = pack_messages(&request.into_inner().accounts, "accounts", records::decode_account)?;
        let (reply_bytes, leader) =
            self.submit_records(kind::CREATE_ACCOUNTS, records, &call).await.map_err(to_grpc_status)?;
        Ok(self.response_with_leader_hint(records::encode_account_results(&decode_packed_results(&reply_bytes)?), leader))
    }

    async fn create_transfers(
        &self,
        request: Request<wire::CreateTransfersRequest>,
    ) -> RpcReply<wire::Results> {
        let call = CallContext::from_metadata(request.metadata());
        let records = pack_messages(&request.into_inner().transfers, "transfers", records::decode_transfer_request)?;
        let (reply_bytes, leader) =
            self.submit_records(kind::CREATE_TRANSFERS, records, &call).await.map_err(to_grpc_status)?;
        Ok(self.response_with_leader_hint(records::encode_transfer_results(&decode_packed_results(&reply_bytes)?), leader))
    }

    async fn submit(&self, request: Request<wire::PackedBatch>) -> RpcReply<wire::PackedResults> {
        let call = CallContext::from_metadata(request.metadata());
        let batch = request.into_inner();
        let kind_number = match batch.kind() {
            wire::PackedRecordKind::Accounts => kind::CREATE_ACCOUNTS,
            wire::PackedRecordKind::Transfers => kind::CREATE_TRANSFERS,
            wire::PackedRecordKind::Unspecified => {
                return Err(to_grpc_status(ServeError::invalid_field("kind", "must be accounts or transfers")));
            }
        };
        let (results, leader) =
            self.submit_records(kind_number, batch.records, &call).await.map_err(to_grpc_status)?;
        Ok(self.response_with_leader_hint(wire::PackedResults { results }, leader))
    }

    async fn create_transfers_with_balances(
        &self,
        request: Request<wire::CreateTransfersRequest>,
    ) -> RpcReply<wire::TransferReceipts> {
        let call = CallContext::from_metadata(request.metadata());
        let records = pack_messages(&request.into_inner().transfers, "transfers", records::decode_transfer_request)?;
        let receipts = self.submit_with_receipts(records, &call).await.map_err(to_grpc_status)?;
        Ok(Response::new(receipts))
    }

    async fn open_accounts(&self, request: Request<wire::OpenAccountsRequest>) -> RpcReply<wire::AccountOpeningResults> {
        let call = CallContext::from_metadata(request.metadata());
        let records = pack_messages(&request.into_inner().openings, "openings", records::decode_account_opening)?;
        let openings = self.submit_account_openings(records, &call).await.map_err(to_grpc_status)?;
        Ok(Response::new(openings))
    }

    async fn set_limits(&self, request: Request<wire::SetOverdraftLimitsRequest>) -> RpcReply<wire::Results> {
        let call = CallContext::from_metadata(request.metadata());
        let records = pack_messages(&request.into_inner().changes, "changes", records::decode_limit_change)?;
        let results = self.submit_limit_changes(records, &call).await.map_err(to_grpc_status)?;
        Ok(Response::new(results))
    }

    async fn end_chains(&self, request: Request<wire::ResolvePendingChainsRequest>) -> RpcReply<wire::PendingChainResults> {
        let call = CallContext::from_metadata(request.metadata());
        let records = pack_messages(&request.into_inner().ends, "ends", records::decode_chain_resolution)?;
        let results = self.submit_chain_ends(records, &call).await.map_err(to_grpc_status)?;
        Ok(Response::new(results))
    }

    async fn get_position(&self, request: Request<wire::AccountWithPendingTransfersRequest>) -> RpcReply<wire::AccountWithPendingTransfers> {
        let call = CallContext::from_metadata(request.metadata());
        let ids = wire::Ids { ids: vec![request.into_inner().account_id.unwrap_or_default()] };
        let positions = Self::lookup_positions(self, &ids, &call).await.map_err(to_grpc_status)?;
        Ok(Self::build_read_response(positions.found.into_iter().next().unwrap_or_default(), &call))
    }

    async fn loans(&self, request: Request<wire::PackedLoanCommand>) -> RpcReply<wire::LoanCommandReply> {
        let call = CallContext::from_metadata(request.metadata());
        let reply = Self::execute_loan_command(self, &request.into_inner().command, &call).await.map_err(to_grpc_status)?;
        Ok(self.build_write_response(reply, &call))
    }

    async fn execute(&self, request: Request<wire::JsonCommandRequest>) -> RpcReply<wire::JsonCommandReply> {
        let call = CallContext::from_metadata(request.metadata());
        match Self::execute(self, &request.into_inner().json, &call).await {
            Ok(json) => Ok(self.build_write_response(wire::JsonCommandReply { json }, &call)),
            Err(ExecuteError::Invalid(invalid)) => {
                Err(to_grpc_status(ServeError::invalid_field(&invalid.field, &invalid.reason)))
            }
            Err(ExecuteError::Serve(error)) => Err(to_grpc_status(error)),
        }
    }

    async fn get_loan_statement(
        &self,
        request: Request<wire::LoanStatementRequest>,
    ) -> RpcReply<wire::LoanStatement> {
        let call = CallContext::from_metadata(request.metadata());
        let query = request.into_inner();
        let statement = self.loan_statement(query, &call).await.map_err(to_grpc_status)?;
        let not_found = || Status::not_found(format!("loan {} does not exist", records::u128_from_wire(query.loan_id)));
        Ok(Self::build_read_response(statement.ok_or_else(not_found)?, &call))
    }

    async fn feed(&self, request: Request<wire::FeedRequest>) -> RpcReply<Self::FeedStream> {
        let requested = request.metadata().get(FEED_ERRORS_METADATA_KEY).map(AsciiMetadataValue::as_encoded_bytes);
        let outages = OutagePolicy::Report.if_requested(requested);
        let follows = request.get_ref().follow;
        let feed = Self::start_change_feed(self, &request.into_inner(), outages).map_err(to_grpc_status)?;
        let pages = stream::unfold(feed, move |mut feed: ChangeFeed| async move {
            let page = feed.pages.recv().await?.map_err(|error| feed_error_status(error, &feed, follows));
            Some((page, feed))
        });
        Ok(Response::new(Box::pin(pages)))
    }
}
