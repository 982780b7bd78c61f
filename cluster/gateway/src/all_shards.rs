//! Lookups of accounts, transfers, loans and totals. Each merges the responses that `scatter` gathers from the shards.

use super::placement::shards_of_home;
use super::scatter::decode_parts;
use super::{CallContext, Gateway, LookupOption, malformed_response};
use crate::cross_shard_transfers;
use bytes::Bytes;
use fen_access::Operation;
use fen_api::{ErrorCause, proofs, records, wire};
use fen_base::error::ServeError;
use fen_base::peer_request::{self, ShardQuery};
use fen_book::clearing::{Step, is_clearing, step_id};
use fen_book::home::{self, Home};
use fen_book::{AccountId, EVENTS_MAX, Transfer, TransferId};
use fen_json::report::{Report, ReportDocuments};
use fen_ledger::{LedgerTotals, LoanNumber};
use fen_node::router::gather::ShardResponses;
use fen_raft::GroupId;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

impl Gateway {
    /// Reads accounts from each shard separately. Clients get [`Self::lookup_accounts_at_cut`].
    pub(super) async fn lookup_accounts(
        &self,
        ids: &wire::Ids,
        call: &CallContext,
    ) -> Result<wire::Accounts, ServeError> {
        Self::set_audit_subject(|| describe_accounts(ids));
        let mut found = vec![wire::FoundAccount { account: None }; ids.ids.len()];
        let parts = self.query_home_shards::<wire::Accounts>(ids, ShardQuery::Accounts, call).await?;
        let requires_every_part = call.lookup_option == Some(LookupOption::CompleteAccounts);
        let mut incomplete = Vec::new();
        for (indexes, part) in parts {
            if part.found.len() != indexes.len() {
                return Err(malformed_response());
            }
            for (index, shard_result) in indexes.into_iter().zip(part.found) {
                if requires_every_part && shard_result.account.is_none() {
                    incomplete.push(index);
                }
                add_account_part(&mut found[index].account, shard_result.account)?;
            }
        }
        for index in incomplete {
            found[index].account = None;
        }
        if let Some(scope) = self.caller_reading_scope(Operation::ReadAccounts) {
            let is_in_scope = |account: &wire::Account| scope.allows_ledger(account.ledger);
            for found in &mut found {
                found.account = found.account.take().filter(is_in_scope);
            }
        }
        Ok(wire::Accounts { found })
    }

    pub(super) async fn lookup_positions(
        &self,
        ids: &wire::Ids,
        call: &CallContext,
    ) -> Result<wire::AccountsWithPendingTransfers, ServeError> {
        Self::set_audit_subject(|| describe_accounts(ids));
        let mut found = vec![wire::AccountWithPendingTransfers::default(); ids.ids.len()];
        for (indexes, part) in self
            .query_home_shards::<wire::AccountsWithPendingTransfers>(ids, ShardQuery::Positions, call)
            .await?
        {
            if part.found.len() != indexes.len() {
                return Err(malformed_response());
            }
            for (index, shard_result) in indexes.into_iter().zip(part.found) {
                let merged = &mut found[index];
                merged.pendings.extend(shard_result.pendings);
                merged.limit = merged.limit.or(shard_result.limit);
                add_account_part(&mut merged.account, shard_result.account)?;
            }
        }
        self.restore_payer_reservation_ids(ids, &mut found, call).await?;
        if let Some(scope) = self.caller_reading_scope(Operation::ReadAccounts) {
            let is_out_of_scope = |found: &&mut wire::AccountWithPendingTransfers| {
                found.account.is_some_and(|account| !scope.allows_ledger(account.ledger))
            };
            found
                .iter_mut()
                .filter(is_out_of_scope)
                .for_each(|found| *found = wire::AccountWithPendingTransfers::default());
        }
        Ok(wire::AccountsWithPendingTransfers { found })
    }

    /// Replaces the payee-side ids of incoming cross-shard reservations with the payer's ids, which clients
    /// know and use to post or void them.
    async fn restore_payer_reservation_ids(
        &self,
        ids: &wire::Ids,
        found: &mut [wire::AccountWithPendingTransfers],
        call: &CallContext,
    ) -> Result<(), ServeError> {
        let directory = self.directory();
        let mut open: Vec<(wire::Uint128, &mut wire::AccountWithPendingTransfers)> = ids
            .ids
            .iter()
            .copied()
            .zip(found)
            .filter(|(_, position)| !position.pendings.is_empty())
            .collect();
        if open.is_empty() || directory.shards.len() < 2 {
            return Ok(());
        }
        let mut needs_payers = false;
        for (account, position) in &open {
            needs_payers = needs_payers || self.may_have_remote_payer(*account, position, call).await?;
        }
        if !needs_payers {
            return Ok(());
        }
        let query = ShardQuery::ReservedFor(wire::Ids { ids: open.iter().map(|(id, _)| *id).collect() });
        for part in decode_parts::<wire::AccountsWithPendingTransfers>(
            self.query_reachable_shards(&query, call).await?,
        )? {
            for ((_, position), shard_result) in open.iter_mut().zip(part.found) {
                let mut by_leg_id: BTreeMap<u128, &wire::OpenPendingTransfer> = BTreeMap::new();
                for reserved in &shard_result.pendings {
                    let id = TransferId::new(records::u128_from_wire(reserved.id));
                    // A reservation that a split carried over has its original id, and its leg derives from its hold.
                    for hold in [id, step_id(id, Step::Hold)] {
                        by_leg_id.insert(step_id(hold, Step::Leg).get(), reserved);
                    }
                }
                for listed in &mut position.pendings {
                    if let Some(reserved) = by_leg_id.get(&records::u128_from_wire(listed.id)) {
                        (listed.id, listed.expires_at) = (reserved.id, reserved.expires_at);
                    }
                }
            }
        }
        Ok(())
    }

    /// Returns whether a customer of another shard may have reserved an amount for this account.
    async fn may_have_remote_payer(
        &self,
        account: wire::Uint128,
        position: &wire::AccountWithPendingTransfers,
        call: &CallContext,
    ) -> Result<bool, ServeError> {
        if position.account.is_none_or(|account| records::u128_from_wire(account.credits_pending) == 0) {
            return Ok(false);
        }
        let shards = self.home_shards(u128::from(account))?;
        if shards.len() > 1 || position.pendings.len() > EVENTS_MAX {
            return Ok(true);
        }
        let ids = wire::Ids { ids: position.pendings.iter().filter_map(|pending| pending.id).collect() };
        let reservations: wire::Transfers =
            self.read_message(shards[0], &ShardQuery::Transfers(ids), call).await?;
        let is_leg = |transfer: wire::Transfer| {
            is_clearing(AccountId::new(records::u128_from_wire(transfer.debit_account_id)))
        };
        Ok(reservations.found.iter().any(|found| found.transfer.is_none_or(is_leg)))
    }

    pub(super) async fn lookup_transfers(
        &self,
        ids: wire::Ids,
        call: &CallContext,
    ) -> Result<wire::Transfers, ServeError> {
        let transfers = self.lookup_transfers_unscoped(ids.clone(), call).await;
        self.audit_and_filter_transfers(&ids, transfers)
    }

    /// Records a lookup in the audit stream, and removes the transfers outside the caller's grants.
    pub(super) fn audit_and_filter_transfers(
        &self,
        ids: &wire::Ids,
        transfers: Result<wire::Transfers, ServeError>,
    ) -> Result<wire::Transfers, ServeError> {
        // Looking up a customer's payment counts as access to that customer.
        Self::set_audit_subject(|| match &transfers {
            Ok(transfers) => describe_transfers(ids, transfers),
            Err(_) => describe_wire_ids("transfer", ids),
        });
        let mut transfers = transfers?;
        if let Some(scope) = self.caller_reading_scope(Operation::ReadTransfers) {
            let is_in_scope = |transfer: &wire::Transfer| scope.allows_transfer(transfer);
            transfers
                .found
                .iter_mut()
                .for_each(|found| found.transfer = found.transfer.take().filter(is_in_scope));
        }
        Ok(transfers)
    }

    async fn lookup_transfers_unscoped(
        &self,
        ids: wire::Ids,
        call: &CallContext,
    ) -> Result<wire::Transfers, ServeError> {
        let directory = self.directory();
        let is_internal = call.lookup_option == Some(LookupOption::InternalTransfers);
        if !call.allows_replica_reads && !is_internal && directory.may_use_clearing_accounts() {
            let ids: Vec<TransferId> =
                ids.ids.into_iter().map(|id| TransferId::new(u128::from(id))).collect();
            let found = cross_shard_transfers::lookup_transfers(self.router(), &ids, call.deadline).await?;
            return Ok(encode_found_transfers(&found));
        }
        let mut found = vec![wire::FoundTransfer { transfer: None }; ids.ids.len()];
        let internal_shard = |id: &wire::Uint128| {
            let (id, bank) = (TransferId::new(u128::from(*id)), AccountId::new(u128::MAX - 1));
            let transfer =
                Transfer { id, debit_account_id: bank, credit_account_id: bank, ..Transfer::default() };
            home::owning_slot(&transfer).and_then(|slot| directory.shard_of_slot(slot))
        };
        let shards: Option<BTreeSet<GroupId>> =
            if is_internal { ids.ids.iter().map(internal_shard).collect() } else { None };
        let query = ShardQuery::Transfers(ids);
        let responses = match shards {
            Some(shards) => self.query_shards(shards.into_iter().collect(), &query, call).await?,
            None => self.query_shards_until_conclusive(&query, &has_all_transfers, call).await?,
        };
        for part in decode_parts::<wire::Transfers>(responses)? {
            for (merged, shard_result) in found.iter_mut().zip(part.found) {
                merged.transfer = merged
                    .transfer
                    .take()
                    .or(shard_result.transfer.and_then(cross_shard_transfers::to_client_transfer));
            }
        }
        Ok(wire::Transfers { found })
    }

    /// Returns each loan, or `None` if it does not exist or the caller may not read it.
    pub(super) async fn read_visible_loans(
        &self,
        ids: &wire::Ids,
        call: &CallContext,
    ) -> Result<ReportDocuments, ServeError> {
        self.run_report_filtered_by_grants(
            &Report::Loans(ids.to_vec().into_iter().map(LoanNumber).collect()),
            call,
        )
        .await
    }

    /// Returns whether the caller's grants cover a loan. A scoped grant never covers a missing loan.
    pub(super) async fn is_loan_in_scope(
        &self,
        loan: Option<wire::Uint128>,
        call: &CallContext,
    ) -> Result<bool, ServeError> {
        if self.caller_reading_scope(Operation::ReadLoans).is_none() {
            return Ok(true);
        }
        let ids = wire::Ids { ids: loan.into_iter().collect() };
        Ok(self.read_visible_loans(&ids, call).await?.iter().any(Option::is_some))
    }

    /// Returns the loans and credit lines of the given accounts.
    pub(super) async fn loans_of_accounts(
        &self,
        accounts: &wire::Ids,
        call: &CallContext,
    ) -> Result<wire::Ids, ServeError> {
        Self::set_audit_subject(|| describe_accounts(accounts));
        let parts = self.query_home_shards::<wire::Ids>(accounts, ShardQuery::LoansOf, call).await?;
        let mut ids = wire::Ids { ids: parts.into_iter().flat_map(|(_, part)| part.ids).collect() };
        if self.caller_reading_scope(Operation::ReadLoans).is_some() && !ids.ids.is_empty() {
            let found = self.read_visible_loans(&ids, call).await?;
            let mut visible = found.iter().map(Option::is_some);
            ids.ids.retain(|_| visible.next().unwrap_or(false));
        }
        Ok(ids)
    }

    /// Queries accounts on all shards, in timestamp order. An internal bank account is returned as the sum of
    /// its parts, with the first part's timestamp.
    pub(super) async fn query_accounts(
        &self,
        mut filter: wire::QueryFilter,
        call: &CallContext,
    ) -> Result<wire::Accounts, ServeError> {
        Self::set_audit_subject(|| format!("all accounts, ledger {}, code {}", filter.ledger, filter.code));
        if let Some(scope) = self.caller_reading_scope(Operation::ReadAccounts) {
            filter.ledger = scope.resolve_ledger_filter(Some(filter.ledger))?.unwrap_or_default();
        }
        let responses = self.query_all_shards(&ShardQuery::QueryAccounts(filter), call).await?;
        let found = decode_parts::<wire::Accounts>(responses)?.into_iter().flat_map(|part| part.found);
        let mut accounts: Vec<wire::Account> = found.filter_map(|found| found.account).collect();
        let id = |account: &wire::Account| records::u128_from_wire(account.id);
        accounts.sort_by_key(|account| (id(account), account.timestamp));
        let mut merged: Vec<wire::Account> = Vec::with_capacity(accounts.len());
        for account in accounts {
            match merged.last_mut() {
                Some(last) if id(last) == id(&account) => *last = sum_bank_account_parts(last, &account)?,
                _another => merged.push(account),
            }
        }
        merged.sort_by_key(|account| account.timestamp);
        order_and_limit(&mut merged, filter.reversed, filter.limit);
        self.update_balances_to_cut(merged.iter_mut().collect(), call).await?;
        let found = merged.into_iter().map(|account| wire::FoundAccount { account: Some(account) }).collect();
        Ok(wire::Accounts { found })
    }

    pub(super) async fn query_transfers(
        &self,
        mut filter: wire::QueryFilter,
        call: &CallContext,
    ) -> Result<wire::Transfers, ServeError> {
        Self::set_audit_subject(|| format!("all transfers, ledger {}, code {}", filter.ledger, filter.code));
        if let Some(scope) = self.caller_reading_scope(Operation::ReadTransfers) {
            filter.ledger = scope.resolve_ledger_filter(Some(filter.ledger))?.unwrap_or_default();
        }
        let responses = self.query_all_shards(&ShardQuery::QueryTransfers(filter), call).await?;
        let found = decode_parts::<wire::Transfers>(responses)?.into_iter().flat_map(|part| part.found);
        let mut transfers: Vec<wire::Transfer> = found.filter_map(|found| found.transfer).collect();
        if let Some(scope) = self.caller_reading_scope(Operation::ReadTransfers) {
            transfers.retain(|transfer| scope.allows_transfer(transfer));
        }
        transfers.sort_by_key(|transfer| transfer.timestamp);
        order_and_limit(&mut transfers, filter.reversed, filter.limit);
        let found = |transfer| wire::FoundTransfer { transfer: Some(transfer) };
        Ok(wire::Transfers { found: transfers.into_iter().map(found).collect() })
    }

    /// Returns the totals of each ledger across all shards.
    pub(crate) async fn trial_balance(&self, call: &CallContext) -> Result<wire::TrialBalance, ServeError> {
        let mut ledgers: BTreeMap<u32, Vec<wire::LedgerTotals>> = BTreeMap::new();
        for (_group, part) in self.ledger_totals_by_shard(call).await? {
            for totals in part.ledgers {
                ledgers.entry(totals.ledger).or_default().push(totals);
            }
        }
        if let Some(scope) = self.caller_reading_scope(Operation::ReadSums) {
            ledgers.retain(|ledger, _| scope.allows_ledger(*ledger));
        }
        let ledgers = ledgers.into_values().map(|parts| sum_totals(&parts));
        Ok(wire::TrialBalance { ledgers: ledgers.collect::<Option<_>>().ok_or_else(malformed_response)? })
    }

    pub(super) fn all_shards(&self) -> Result<Vec<GroupId>, ServeError> {
        shards_of_home(&self.directory(), Home::Everywhere)
    }

    /// Returns the shards that hold an account or a part of it.
    pub(super) fn home_shards(&self, account: u128) -> Result<Vec<GroupId>, ServeError> {
        shards_of_home(&self.directory(), home::home(AccountId::new(account)))
    }

    /// Queries the shard of a customer account, or every part of one of the bank's own accounts.
    async fn query_account_parts(
        &self,
        account: u128,
        query: &ShardQuery,
        call: &CallContext,
    ) -> Result<ShardResponses, ServeError> {
        if home::home(AccountId::new(account)) == Home::Everywhere {
            return self.query_all_shards(query, call).await;
        }
        self.query_shards(self.home_shards(account)?, query, call).await
    }

    /// Returns an account's transfers. For an internal bank account, merges those of all its parts in
    /// timestamp order.
    pub(super) async fn account_transfers(
        &self,
        filter: wire::AccountFilter,
        call: &CallContext,
    ) -> Result<wire::Transfers, ServeError> {
        Self::set_audit_subject(|| {
            describe_accounts(&wire::Ids { ids: filter.account_id.into_iter().collect() })
        });
        let (account, query) =
            (records::u128_from_wire(filter.account_id), ShardQuery::AccountTransfers(filter));
        let responses = self.query_account_parts(account, &query, call).await?;
        let has_several_parts = responses.len() > 1;
        let parts = decode_parts::<wire::Transfers>(responses)?;
        let mut found: Vec<wire::FoundTransfer> = parts.into_iter().flat_map(|part| part.found).collect();
        if let Some(scope) = self.caller_reading_scope(Operation::ReadTransfers) {
            found.retain(|found| found.transfer.is_none_or(|transfer| scope.allows_transfer(&transfer)));
        }
        if has_several_parts {
            found.sort_by_key(|found| found.transfer.map_or(0, |transfer| transfer.timestamp));
            order_and_limit(&mut found, filter.reversed, filter.limit);
        }
        Ok(wire::Transfers { found })
    }

    /// Returns whether the caller's grants cover an account. A scoped grant never covers a missing account.
    pub(super) async fn is_account_in_scope(
        &self,
        account: u128,
        call: &CallContext,
    ) -> Result<bool, ServeError> {
        if self.caller_reading_scope(Operation::ReadAccounts).is_none() {
            return Ok(true);
        }
        let ids = wire::Ids::new([account]);
        Ok(self.lookup_accounts(&ids, call).await?.found.iter().any(|found| found.account.is_some()))
    }

    /// Returns an account's balances after each entry, or nothing if the caller's grants do not cover it.
    pub(super) async fn read_balance_history(
        &self,
        filter: wire::AccountFilter,
        call: &CallContext,
    ) -> Result<wire::BalanceHistory, ServeError> {
        let account = records::u128_from_wire(filter.account_id);
        Self::set_audit_subject(|| format!("account {account}"));
        if !self.is_account_in_scope(account, call).await? {
            return Ok(wire::BalanceHistory::default());
        }
        let response = self.query_home_shard(account, &ShardQuery::Balances(filter), call).await?;
        peer_request::decode_message(response)
    }

    /// Queries the shard of one customer account.
    async fn query_home_shard(
        &self,
        account: u128,
        query: &ShardQuery,
        call: &CallContext,
    ) -> Result<Bytes, ServeError> {
        if self.home_shards(account)?.len() == 1
            && let [(_group, response)] = &self.query_account_parts(account, query, call).await?[..]
        {
            return Ok(response.clone());
        }
        Err(ServeError::invalid(
            ErrorCause::SpansShards,
            "internal bank accounts have a part on every shard: use a statement to get the \
             balance after each entry",
        ))
    }
}

pub(super) fn encode_found_transfers(found: &[Option<Transfer>]) -> wire::Transfers {
    let encode = |record: &Option<Transfer>| wire::FoundTransfer {
        transfer: record.as_ref().map(records::encode_transfer),
    };
    wire::Transfers { found: found.iter().map(encode).collect() }
}

/// Returns whether the responses to a [`ShardQuery::Transfers`] have the payer's record of every id.
fn has_all_transfers(responses: &ShardResponses) -> bool {
    let mut are_found: Vec<bool> = Vec::new();
    for (_group, response) in responses {
        let Ok(part) = peer_request::decode_message::<wire::Transfers>(response.clone()) else {
            return false;
        };
        are_found.resize(part.found.len(), false);
        for (is_found, found) in are_found.iter_mut().zip(part.found) {
            *is_found |= found.transfer.and_then(cross_shard_transfers::to_client_transfer).is_some();
        }
    }
    !are_found.contains(&false)
}

/// The maximum number of ids in an audit stream line. The rest are only counted.
pub(super) const AUDITED_IDS_MAX: usize = 100;

/// Describes the ids of a query for the audit stream.
pub(super) fn describe_wire_ids(kind: &str, ids: &wire::Ids) -> String {
    describe_ids(kind, &ids.to_vec())
}

/// Describes a list of ids of any type for the audit stream.
pub(super) fn describe_ids(kind: &str, ids: &[impl Display]) -> String {
    let text = ids.iter().take(AUDITED_IDS_MAX).map(|id| format!("{kind} {id}"));
    let mut text = text.collect::<Vec<_>>().join(", ");
    if ids.len() > AUDITED_IDS_MAX {
        text.extend([format!(" and {} more", ids.len() - AUDITED_IDS_MAX)]);
    }
    text
}

pub(super) fn describe_transfers(ids: &wire::Ids, transfers: &wire::Transfers) -> String {
    let found = transfers.found.iter().filter_map(|found| found.transfer).take(AUDITED_IDS_MAX);
    let sides = found.flat_map(|transfer| [transfer.debit_account_id, transfer.credit_account_id]);
    let accounts: BTreeSet<u128> =
        sides.map(records::u128_from_wire).filter(|account| *account != 0).collect();
    let accounts: Vec<u128> = accounts.into_iter().collect();
    let names = [describe_wire_ids("transfer", ids), describe_ids("account", &accounts)];
    names.into_iter().filter(|name| !name.is_empty()).collect::<Vec<_>>().join(", ")
}

pub(super) fn describe_accounts(ids: &wire::Ids) -> String {
    describe_wire_ids("account", ids)
}

/// Applies a filter's order and limit.
fn order_and_limit<T>(records: &mut Vec<T>, reversed: bool, limit: u32) {
    if reversed {
        records.reverse();
    }
    records.truncate(usize::try_from(limit).unwrap_or(usize::MAX));
}

/// Sums the totals of one ledger across all shards.
fn sum_totals(parts: &[wire::LedgerTotals]) -> Option<wire::LedgerTotals> {
    let mut sum = LedgerTotals::default();
    for part in parts {
        let (_ledger, totals) = proofs::decode_ledger_totals(part)?;
        sum.accounts += part.accounts.saturating_sub(part.own_accounts);
        sum.debits_posted.include(totals.debits_posted);
        sum.credits_posted.include(totals.credits_posted);
        sum.debits_pending.include(totals.debits_pending);
        sum.credits_pending.include(totals.credits_pending);
    }
    // Each shard has a part of the bank's own accounts, which count once.
    let own_accounts = parts.iter().map(|part| part.own_accounts).max()?;
    sum.accounts += own_accounts;
    Some(wire::LedgerTotals { own_accounts, ..proofs::encode_ledger_totals(parts[0].ledger, &sum) })
}

/// Adds one shard's part of an account, if it has one, to the sum of the other shards' parts.
pub(super) fn add_account_part(
    sum: &mut Option<wire::Account>,
    part: Option<wire::Account>,
) -> Result<(), ServeError> {
    *sum = match (*sum, part) {
        (Some(one), Some(other)) => Some(sum_bank_account_parts(&one, &other)?),
        (one, other) => one.or(other),
    };
    Ok(())
}

/// Adds two parts of an internal bank account.
pub(super) fn sum_bank_account_parts(
    one: &wire::Account,
    other: &wire::Account,
) -> Result<wire::Account, ServeError> {
    let add = |one: Option<wire::Uint128>, other: Option<wire::Uint128>| {
        let sum = records::u128_from_wire(one).checked_add(records::u128_from_wire(other));
        let overflow = || ServeError::conflict("the parts of an account add up to more than 2^128");
        sum.map(records::u128_to_wire).ok_or_else(overflow)
    };
    Ok(wire::Account {
        debits_pending: add(one.debits_pending, other.debits_pending)?,
        debits_posted: add(one.debits_posted, other.debits_posted)?,
        credits_pending: add(one.credits_pending, other.credits_pending)?,
        credits_posted: add(one.credits_posted, other.credits_posted)?,
        ..*one
    })
}
