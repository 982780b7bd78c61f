//! Aliases that keep the method names of earlier releases for the programs that use them.

#![allow(missing_docs, reason = "compatibility aliases are documented under their current names")]

use crate::cluster_status::NodeStatusResponse;
use crate::problems::Problem;
use crate::{
    BatchingDelay, Client, ClientError, ClientFuture, ClientOptions, ClientSecurity, ClusterStatus, Token,
    wire,
};
use fen_book::agreement::command::AgreementCommand;
use fen_book::agreement::status::AgreementStatus;
use fen_book::loan::command::LoanCommand;
use fen_book::loan::order::LoanId;
use fen_book::payment_files::{
    BatchEntry, BatchOperation, BatchReply, InstructionFilter, StandingInstructionListing,
};
use fen_book::{
    Account, AccountFilter, AccountId, BalancesAfterEntry, BusinessDate, ChainEnd, ChainOutcome, OpenPending,
    TimestampedStatus, TransferId,
};
use fen_connection::{LoanEventAmounts, Report};
use fen_ledger::proof::HistoryHead;
use std::path::Path;
use std::time::Duration;
use tokio::runtime::Handle;
use tonic::transport::Channel;

#[doc(hidden)]
impl Client {
    pub fn move_node(&self, node: wire::Node) -> ClientFuture<'_, ()> {
        self.change_node_addresses(node)
    }

    pub async fn opened_by(&self, ids: &[AccountId]) -> Result<Vec<Option<String>>, ClientError> {
        self.lookup_account_openers(ids).await
    }

    pub async fn position(&self, id: AccountId) -> Result<Option<(Account, Vec<OpenPending>)>, ClientError> {
        self.lookup_position(id).await
    }

    pub async fn account_balances(
        &self,
        filter: &AccountFilter,
    ) -> Result<Vec<BalancesAfterEntry>, ClientError> {
        self.account_balance_history(filter).await
    }

    pub async fn read_texts(
        &self,
        key: u128,
        offset: u64,
        length: u64,
    ) -> Result<(Vec<u8>, u64), ClientError> {
        self.read_remittance_texts(key, offset, length).await
    }

    pub async fn list_texts(&self, loans_only: bool) -> Result<Vec<u128>, ClientError> {
        self.list_remittance_texts(loans_only).await
    }

    pub async fn erase_texts(
        &self,
        key: u128,
        range: (u64, u64),
    ) -> Result<wire::RemittanceTextWriteResult, ClientError> {
        self.erase_remittance_texts(key, range).await
    }

    pub async fn end_chains(&self, ends: &[ChainEnd]) -> Result<Vec<ChainOutcome>, ClientError> {
        self.resolve_pending_chains(ends).await
    }

    pub fn drain<'a>(&'a self, node_status: &'a wire::StatusReply) -> ClientFuture<'a, Vec<u32>> {
        self.drain_leadership(node_status)
    }

    pub async fn plan(&self) -> Result<Vec<String>, ClientError> {
        self.pending_cluster_changes().await
    }

    pub async fn releases(&self) -> Result<Vec<wire::NodeVersionInfo>, ClientError> {
        self.node_versions().await
    }

    pub async fn heads(&self, shard: u32, books: bool) -> Result<Vec<(u32, HistoryHead)>, ClientError> {
        self.tree_heads(shard, books).await
    }

    pub async fn inclusion(
        &self,
        shard: u32,
        transfer: TransferId,
        size: u64,
    ) -> Result<wire::InclusionProofReply, ClientError> {
        self.inclusion_proof(shard, transfer, size).await
    }

    pub async fn inclusion_with_caller(
        &self,
        shard: u32,
        transfer: TransferId,
        size: u64,
    ) -> Result<wire::InclusionProofReply, ClientError> {
        self.inclusion_proof_with_caller(shard, transfer, size).await
    }

    pub async fn consistency(
        &self,
        shard: u32,
        older: u64,
        newer: u64,
    ) -> Result<wire::ConsistencyProofReply, ClientError> {
        self.consistency_proof(shard, older, newer).await
    }

    pub async fn loans(&self, command: &LoanCommand) -> Result<wire::LoanCommandReply, ClientError> {
        self.submit_loan_command(command).await
    }

    pub async fn deposits(
        &self,
        command: &AgreementCommand,
    ) -> Result<Vec<TimestampedStatus<AgreementStatus>>, ClientError> {
        self.submit_agreement_command(command).await
    }

    pub async fn report(&self, report: &Report) -> Result<Vec<Option<String>>, ClientError> {
        self.run_report_as_json(report).await
    }

    pub async fn loans_of(&self, account: AccountId) -> Result<Vec<LoanId>, ClientError> {
        self.account_loan_ids(account).await
    }

    pub fn over(channel: Channel, options: ClientOptions) -> Self {
        Self::from_channel(channel, options)
    }

    pub async fn batch(&self, order: &BatchOperation) -> Result<BatchReply, ClientError> {
        self.submit_payment_file_command(order).await
    }

    pub async fn batches(
        &self,
        after: u128,
        message_id: &str,
    ) -> Result<(Vec<BatchEntry>, Option<BusinessDate>), ClientError> {
        self.list_payment_files(after, message_id).await
    }

    pub async fn moved(&self, loan: LoanId, events: &[u128]) -> Result<LoanEventAmounts, ClientError> {
        self.loan_event_amounts(loan, events).await
    }

    pub fn access<'a>(&'a self, command: &'a str) -> ClientFuture<'a, String> {
        self.send_access_command(command)
    }

    pub async fn asked_by(&self, ids: &[TransferId]) -> Result<Vec<Option<String>>, ClientError> {
        self.lookup_transfer_requesters(ids).await
    }

    pub async fn lost(&self, from: &str) -> Result<wire::FailoverLossPage, ClientError> {
        self.list_lost_records(from).await
    }

    pub async fn standing(
        &self,
        which: InstructionFilter,
    ) -> Result<StandingInstructionListing, ClientError> {
        self.standing_instructions(which).await
    }

    pub fn bearing(
        token: Option<Token>,
        addresses: &[String],
        options: ClientOptions,
    ) -> Result<Self, ClientError> {
        Self::with_token(token, addresses, options)
    }

    pub fn giving_reason(self, reason: &str) -> Result<Self, ClientError> {
        self.with_approval_reason(reason)
    }

    pub fn reaching_somebody_within(self, timeout: Duration) -> Self {
        self.with_first_contact_timeout(timeout)
    }

    pub fn telling_age(self, on_stale_response: fn(Duration)) -> Self {
        self.with_stale_callback(on_stale_response)
    }

    pub fn note_backup(&self, at_ms: u64, is_checked: bool) -> ClientFuture<'_, ()> {
        self.report_backup(at_ms, is_checked)
    }

    pub async fn keep_texts(
        &self,
        chunk: &wire::RemittanceTextChunk,
    ) -> Result<wire::RemittanceTextWriteResult, ClientError> {
        self.store_remittance_texts(chunk).await
    }

    pub async fn inclusion_of_order(
        &self,
        shard: u32,
        order: u128,
        size: u64,
        with_caller: bool,
    ) -> Result<wire::InclusionProofReply, ClientError> {
        self.command_inclusion_proof(shard, order, size, with_caller).await
    }
}

#[doc(hidden)]
impl crate::ClusterConnection {
    pub fn reach<E: From<ClientError>>(
        connections: usize,
        connect: impl Fn() -> Result<Client, E>,
    ) -> Result<Self, E> {
        Self::connect(connections, connect)
    }

    pub fn on(runtime: Handle, client: Client) -> Self {
        Self::from_client(runtime, client)
    }

    #[must_use]
    pub fn in_order(self) -> Self {
        self.with_sequential_commands()
    }
}

#[doc(hidden)]
impl BatchingDelay {
    pub fn expected(&mut self, waiting: usize) -> usize {
        self.predict_next_batch_size(waiting)
    }

    pub fn sets_out(&mut self, count: usize, expected: usize) {
        self.record_sent(count, expected);
    }
}

#[doc(hidden)]
impl ClusterStatus {
    pub fn of(reply: wire::StatusReply, response: Vec<(u64, Result<NodeStatusResponse, String>)>) -> Self {
        Self::from_node_responses(reply, response)
    }

    pub fn versions(&self) -> Option<String> {
        self.version_notice()
    }

    pub fn troubles(&self) -> Vec<Problem> {
        self.problems()
    }

    pub fn is_well(&self) -> bool {
        self.is_healthy()
    }

    pub fn spare_nodes(&self) -> Option<usize> {
        self.tolerated_node_failures()
    }

    pub fn commits(&self, group: &wire::RaftGroupStatus) -> bool {
        self.can_commit(group)
    }
}

#[doc(hidden)]
impl ClientSecurity {
    pub fn for_token(directory: &Path, server_name: &str) -> Result<Self, String> {
        Self::from_tls_directory(directory, server_name, true).map_err(|error| error.to_string())
    }

    pub fn in_folder(directory: &Path, server_name: &str) -> Result<Self, String> {
        Self::from_directory(directory, server_name).map_err(|error| error.to_string())
    }
}

#[doc(hidden)]
impl crate::Feed {
    pub async fn page(&mut self) -> Result<Option<wire::FeedPage>, ClientError> {
        self.next_page().await
    }
}

#[doc(hidden)]
impl crate::Token {
    pub fn in_file(file: &Path) -> Result<Self, String> {
        Self::from_file(file).map_err(|error| error.to_string())
    }
}
