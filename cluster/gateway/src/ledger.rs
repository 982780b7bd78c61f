//! The `Ledger` gRPC service. It only converts messages; the logic is implemented in other modules.

use super::feed::{ChangeFeed, OutagePolicy};
use super::grpc_service::{RpcReply, accept};
use super::submit::unpack_results;
use super::{ExecuteError, Gateway, to_grpc_status};
use bytes::{BufMut, Bytes, BytesMut};
use fen_api::feed::{FEED_ERRORS_METADATA_KEY, MISSING_SHARDS_METADATA_KEY};
use fen_api::wire::ledger_server::Ledger;
use fen_api::{ErrorCause, records, reports, wire};
use fen_base::error::ServeError;
use fen_base::peer_request;
use fen_shard::kind;
use futures_util::stream::{self, BoxStream};
use std::fmt::Display;
use tonic::metadata::AsciiMetadataValue;
use tonic::{Request, Response, Status};
use zerocopy::IntoBytes;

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

#[tonic::async_trait]
impl Ledger for Gateway {
    type FeedStream = BoxStream<'static, Result<wire::FeedPage, Status>>;

    async fn create_accounts(
        &self,
        request: Request<wire::CreateAccountsRequest>,
    ) -> RpcReply<wire::Results> {
        let (message, call) = accept(request);
        let accounts = pack_messages(&message.accounts, "accounts", records::decode_account)?;
        let results = self
            .submit_records(kind::CREATE_ACCOUNTS, accounts, &call)
            .await
            .and_then(|packed| unpack_results(&packed));
        self.respond_to_write(results.map(|results| records::encode_account_results(&results)), &call)
    }

    async fn create_transfers(
        &self,
        request: Request<wire::CreateTransfersRequest>,
    ) -> RpcReply<wire::Results> {
        let (message, call) = accept(request);
        let transfers = pack_messages(&message.transfers, "transfers", records::decode_transfer_request)?;
        let results = self
            .submit_records(kind::CREATE_TRANSFERS, transfers, &call)
            .await
            .and_then(|packed| unpack_results(&packed));
        self.respond_to_write(results.map(|results| records::encode_transfer_results(&results)), &call)
    }

    async fn submit(&self, request: Request<wire::PackedBatch>) -> RpcReply<wire::PackedResults> {
        let (batch, call) = accept(request);
        let kind_number = match batch.kind() {
            wire::PackedRecordKind::Accounts => kind::CREATE_ACCOUNTS,
            wire::PackedRecordKind::Transfers => kind::CREATE_TRANSFERS,
            wire::PackedRecordKind::Unspecified => {
                return call.respond(Err(ServeError::invalid_field("kind", "must be accounts or transfers")));
            }
        };
        let reply = self.submit_records(kind_number, batch.records, &call).await;
        self.respond_to_write(reply.map(|results| wire::PackedResults { results }), &call)
    }

    async fn create_transfers_with_balances(
        &self,
        request: Request<wire::CreateTransfersRequest>,
    ) -> RpcReply<wire::TransferReceipts> {
        let (message, call) = accept(request);
        let transfers = pack_messages(&message.transfers, "transfers", records::decode_transfer_request)?;
        call.respond(self.submit_with_receipts(transfers, &call).await)
    }

    async fn open_accounts(
        &self,
        request: Request<wire::OpenAccountsRequest>,
    ) -> RpcReply<wire::AccountOpeningResults> {
        let (message, call) = accept(request);
        let openings = pack_messages(&message.openings, "openings", records::decode_account_opening)?;
        call.respond(self.submit_account_openings(openings, &call).await)
    }

    async fn set_limits(&self, request: Request<wire::SetOverdraftLimitsRequest>) -> RpcReply<wire::Results> {
        let (message, call) = accept(request);
        let changes = pack_messages(&message.changes, "changes", records::decode_limit_change)?;
        call.respond(self.submit_limit_changes(changes, &call).await)
    }

    async fn end_chains(
        &self,
        request: Request<wire::ResolvePendingChainsRequest>,
    ) -> RpcReply<wire::PendingChainResults> {
        let (message, call) = accept(request);
        let ends = pack_messages(&message.ends, "ends", records::decode_chain_resolution)?;
        call.respond(self.submit_chain_ends(ends, &call).await)
    }

    async fn loans(&self, request: Request<wire::PackedLoanCommand>) -> RpcReply<wire::LoanCommandReply> {
        let (message, call) = accept(request);
        self.respond_to_write(self.execute_loan_command(&message.command, &call).await, &call)
    }

    async fn execute(&self, request: Request<wire::JsonCommandRequest>) -> RpcReply<wire::JsonCommandReply> {
        let (message, call) = accept(request);
        let reply = match self.execute(&message.json, &call).await {
            Ok(json) => Ok(wire::JsonCommandReply { json }),
            Err(ExecuteError::Invalid(invalid)) => {
                Err(ServeError::invalid_field(&invalid.field, &invalid.reason))
            }
            Err(ExecuteError::Serve(error)) => Err(error),
        };
        self.respond_to_write(reply, &call)
    }

    async fn lookup_accounts(&self, request: Request<wire::Ids>) -> RpcReply<wire::Accounts> {
        let (ids, call) = accept(request);
        call.respond(self.lookup_all_or_available_accounts(&ids, &call).await)
    }

    async fn lookup_transfers(&self, request: Request<wire::Ids>) -> RpcReply<wire::Transfers> {
        let (ids, call) = accept(request);
        call.respond(self.lookup_transfers_or_id_states(ids, &call).await)
    }

    async fn lookup_positions(
        &self,
        request: Request<wire::Ids>,
    ) -> RpcReply<wire::AccountsWithPendingTransfers> {
        let (ids, call) = accept(request);
        call.respond(self.lookup_positions_at_cut(&ids, &call).await)
    }

    async fn get_position(
        &self,
        request: Request<wire::AccountWithPendingTransfersRequest>,
    ) -> RpcReply<wire::AccountWithPendingTransfers> {
        let (message, call) = accept(request);
        let ids = wire::Ids { ids: vec![message.account_id.unwrap_or_default()] };
        let positions = self.lookup_positions_at_cut(&ids, &call).await;
        call.respond(positions.map(|mut positions| positions.found.pop().unwrap_or_default()))
    }

    async fn get_account_transfers(
        &self,
        request: Request<wire::AccountFilter>,
    ) -> RpcReply<wire::Transfers> {
        let (filter, call) = accept(request);
        call.respond(self.account_transfers(filter, &call).await)
    }

    async fn get_account_balances(
        &self,
        request: Request<wire::AccountFilter>,
    ) -> RpcReply<wire::BalanceHistory> {
        let (filter, call) = accept(request);
        call.respond(self.read_balance_history(filter, &call).await)
    }

    async fn query_accounts(&self, request: Request<wire::QueryFilter>) -> RpcReply<wire::Accounts> {
        let (filter, call) = accept(request);
        call.respond(self.query_accounts(filter, &call).await)
    }

    async fn query_transfers(&self, request: Request<wire::QueryFilter>) -> RpcReply<wire::Transfers> {
        let (filter, call) = accept(request);
        call.respond(self.query_transfers(filter, &call).await)
    }

    async fn lookup_loans(&self, request: Request<wire::Ids>) -> RpcReply<wire::FoundLoans> {
        let (ids, call) = accept(request);
        call.respond(self.read_visible_loans(&ids, &call).await.map(peer_request::to_wire_documents))
    }

    async fn loans_of(&self, request: Request<wire::Ids>) -> RpcReply<wire::Ids> {
        let (accounts, call) = accept(request);
        call.respond(self.loans_of_accounts(&accounts, &call).await)
    }

    async fn get_trial_balance(
        &self,
        request: Request<wire::TrialBalanceRequest>,
    ) -> RpcReply<wire::TrialBalance> {
        let (_, call) = accept(request);
        call.respond(self.trial_balance(&call).await)
    }

    async fn get_statement(&self, request: Request<wire::StatementRequest>) -> RpcReply<wire::Statement> {
        let (query, call) = accept(request);
        call.respond(self.read_statement_page(query, &call).await)
    }

    async fn get_loan_statement(
        &self,
        request: Request<wire::LoanStatementRequest>,
    ) -> RpcReply<wire::LoanStatement> {
        let (query, call) = accept(request);
        let not_found =
            || Status::not_found(format!("loan {} does not exist", records::u128_from_wire(query.loan_id)));
        call.respond(self.loan_statement(query, &call).await.transpose().ok_or_else(not_found)?)
    }

    async fn get_general_ledger(
        &self,
        request: Request<wire::GeneralLedgerRequest>,
    ) -> RpcReply<wire::GeneralLedger> {
        let (query, call) = accept(request);
        call.respond(self.general_ledger(query, &call).await)
    }

    async fn get_portfolio(&self, request: Request<wire::PortfolioRequest>) -> RpcReply<wire::Portfolio> {
        let (_, call) = accept(request);
        call.respond(self.read_loan_portfolio(&call).await.map(|loans| reports::encode_portfolio(&loans)))
    }

    async fn get_day_end_status(
        &self,
        request: Request<wire::DayEndStatusRequest>,
    ) -> RpcReply<wire::DayEndStatus> {
        let (_, call) = accept(request);
        let status = self.day_end_status_of_live_shards(&call).await;
        call.respond(status.map(|status| reports::encode_day_end_status(&status)))
    }

    async fn feed(&self, request: Request<wire::FeedRequest>) -> RpcReply<Self::FeedStream> {
        let requested =
            request.metadata().get(FEED_ERRORS_METADATA_KEY).map(AsciiMetadataValue::as_encoded_bytes);
        let outages = OutagePolicy::Report.if_requested(requested);
        let follows = request.get_ref().follow;
        let feed = self.start_change_feed(request.get_ref(), outages).map_err(to_grpc_status)?;
        let pages = stream::unfold(feed, move |mut feed: ChangeFeed| async move {
            let page = feed.pages.recv().await?.map_err(|error| feed_error_status(error, &feed, follows));
            Some((page, feed))
        });
        Ok(Response::new(Box::pin(pages)))
    }
}
