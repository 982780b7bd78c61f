//! Client calls for overdraft limits, account openings, transfers that return balances, linked chains of pending
//! transfers, account positions, queries, loans, and arbitrary JSON commands.

use crate::client::{
    Client, call, decode_found_accounts, decode_found_transfers, require_one_result_per_event,
};
use crate::error::ClientError;
use crate::identified_calls::{agreement_command_needs_id, line_needs_id};
use crate::services::{new_cluster_client, new_ledger_client};
use crate::{records, replies, wire};
use fen_book::agreement::command::AgreementCommand;
use fen_book::agreement::status::AgreementStatus;
use fen_book::loan::command::LoanCommand;
use fen_book::{
    Account, AccountId, AccountOpening, AccountWithReservations, BusinessDate, ChainEnd, ChainOutcome,
    LimitChange, LoanNumber, OpeningStatus, QueryFilter, SetLimitStatus, TimestampedStatus, Transfer,
    TransferOutcomeWithBalances,
};

impl Client {
    /// Like [`Client::archive`], but stores the archives under a directory that exists on every node.
    pub async fn archive_to(
        &self,
        before: BusinessDate,
        to: &str,
    ) -> Result<Vec<wire::ReplicaArchiveResult>, ClientError> {
        let message = wire::ArchiveJournalToPathRequest { before: before.get(), to: to.to_owned() };
        Ok(call!(self.call_with_long_timeout, new_cluster_client.archive_to(message)).await?.members)
    }

    /// Like [`Self::create_transfers_with_balances`], but takes an amount of zero as intended.
    pub async fn submit_transfers_with_balances(
        &self,
        transfers: &[Transfer],
    ) -> Result<Vec<TransferOutcomeWithBalances>, ClientError> {
        let transfers: Vec<_> = transfers.iter().map(records::encode_transfer_request).collect();
        let count = transfers.len();
        let message = wire::CreateTransfersRequest { transfers };
        let reply =
            call!(self.submit_with_retry, new_ledger_client.create_transfers_with_balances(message)).await?;
        require_one_result_per_event(
            reply.receipts.iter().map(replies::decode_transfer_receipt).collect(),
            count,
        )
    }

    /// Opens accounts with overdraft limits and opening balances.
    pub(crate) async fn send_openings(
        &self,
        openings: &[AccountOpening],
    ) -> Result<Vec<TimestampedStatus<OpeningStatus>>, ClientError> {
        let message = wire::OpenAccountsRequest {
            openings: openings.iter().map(records::encode_account_opening).collect(),
        };
        let reply = call!(self.submit_with_retry, new_ledger_client.open_accounts(message)).await?;
        require_one_result_per_event(
            reply.openings.iter().map(replies::decode_account_opening_result).collect(),
            openings.len(),
        )
    }

    /// Changes the overdraft limits of accounts.
    pub(crate) async fn send_limit_changes(
        &self,
        changes: &[LimitChange],
    ) -> Result<Vec<TimestampedStatus<SetLimitStatus>>, ClientError> {
        let message = wire::SetOverdraftLimitsRequest {
            changes: changes.iter().map(records::encode_limit_change).collect(),
        };
        let reply = self
            .submit_with_request_id(message, None, |channel, request| async move {
                new_ledger_client(channel).set_limits(request).await
            })
            .await?;
        require_one_result_per_event(
            reply.results.iter().map(replies::decode_limit_change_result).collect(),
            changes.len(),
        )
    }

    /// Posts or voids entire linked chains of pending transfers.
    pub async fn resolve_pending_chains(&self, ends: &[ChainEnd]) -> Result<Vec<ChainOutcome>, ClientError> {
        let message = wire::ResolvePendingChainsRequest {
            ends: ends.iter().map(records::encode_chain_resolution).collect(),
        };
        let reply = call!(self.submit_with_retry, new_ledger_client.end_chains(message)).await?;
        require_one_result_per_event(
            reply.results.iter().map(replies::decode_chain_result).collect(),
            ends.len(),
        )
    }

    /// Returns accounts with all their pending transfers. Each account is read atomically.
    pub async fn lookup_positions(
        &self,
        ids: &[AccountId],
    ) -> Result<Vec<Option<AccountWithReservations>>, ClientError> {
        let message = wire::Ids::new(ids.iter().map(|id| id.get()));
        let reply = call!(self.call_with_retry, new_ledger_client.lookup_positions(message)).await?;
        let found: Result<_, _> = reply.found.iter().map(records::decode_account_position).collect();
        found.map_err(|_| ClientError::Garbled("invalid account record"))
    }

    /// Returns the accounts that match a filter, across all shards.
    pub async fn query_accounts(&self, filter: &QueryFilter) -> Result<Vec<Account>, ClientError> {
        let message = records::encode_query_filter(filter);
        let found = call!(self.call_with_retry, new_ledger_client.query_accounts(message)).await?;
        Ok(decode_found_accounts(&found)?.into_iter().flatten().collect())
    }

    /// Returns the transfers that match a filter, across all shards.
    pub async fn query_transfers(&self, filter: &QueryFilter) -> Result<Vec<Transfer>, ClientError> {
        let message = records::encode_query_filter(filter);
        let found = call!(self.call_with_retry, new_ledger_client.query_transfers(message)).await?;
        Ok(decode_found_transfers(&found)?.into_iter().flatten().collect())
    }

    /// Submits a loan product, loan events or an end-of-day step. An event that was already accepted returns
    /// `exists`.
    pub async fn submit_loan_command(
        &self,
        command: &LoanCommand,
    ) -> Result<wire::LoanCommandReply, ClientError> {
        let message = wire::PackedLoanCommand { command: command.encode() };
        call!(self.submit_with_retry, new_ledger_client.loans(message)).await
    }

    /// Submits a deposit product, account operations (deposits, holds, etc.) or decided loans. Returns one outcome for each.
    pub async fn submit_agreement_command(
        &self,
        command: &AgreementCommand,
    ) -> Result<Vec<TimestampedStatus<AgreementStatus>>, ClientError> {
        let message = wire::PackedLoanCommand { command: command.encode() };
        let reply = if agreement_command_needs_id(command) {
            self.submit_with_request_id(message, None, |channel, request| async move {
                new_ledger_client(channel).loans(request).await
            })
            .await?
        } else {
            call!(self.submit_with_retry, new_ledger_client.loans(message)).await?
        };
        let count = match command {
            AgreementCommand::PutProduct(_) => 1,
            AgreementCommand::Orders(operations) => operations.len(),
            AgreementCommand::Lend(loans) => loans.len(),
        };
        require_one_result_per_event(
            reply.results.iter().map(replies::decode_agreement_result).collect(),
            count,
        )
    }

    /// Returns loans as of the business date, in the JSON format of `fen exec`.
    pub async fn lookup_loans(&self, ids: &[LoanNumber]) -> Result<Vec<Option<String>>, ClientError> {
        let message = wire::Ids::new(ids.iter().copied().map(u128::from));
        let reply = call!(self.call_with_retry, new_ledger_client.lookup_loans(message)).await?;
        Ok(reply.found.into_iter().map(|found| found.json).collect())
    }

    /// Returns the ids of an account's loans and credit lines, including those not yet drawn.
    pub async fn account_loan_ids(&self, account: AccountId) -> Result<Vec<LoanNumber>, ClientError> {
        let message = wire::Ids::new([account.get()]);
        Ok(call!(self.call_with_retry, new_ledger_client.loans_of(message))
            .await?
            .to_vec()
            .into_iter()
            .map(LoanNumber)
            .collect())
    }

    /// Executes any `fen exec` command given as JSON, and returns the line that `fen exec` would print.
    pub async fn execute(&self, command: &str) -> Result<String, ClientError> {
        let message = wire::JsonCommandRequest { json: command.to_owned() };
        if line_needs_id(command) {
            let reply = self.submit_with_request_id(message, None, |channel, request| async move {
                new_ledger_client(channel).execute(request).await
            });
            return Ok(reply.await?.json);
        }
        Ok(call!(self.submit_with_retry, new_ledger_client.execute(message)).await?.json)
    }

    /// Returns the trial balance: the debit and credit totals of each ledger (currency), across all shards.
    pub async fn trial_balance(&self) -> Result<wire::TrialBalance, ClientError> {
        call!(self.call_with_retry, new_ledger_client.get_trial_balance(wire::TrialBalanceRequest {})).await
    }
}
