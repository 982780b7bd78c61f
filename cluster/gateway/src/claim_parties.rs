//! Checks the parties to the assignment of part of a claim (a receivable), if their accounts are on a different
//! shard from the claim. Only a party's own shard knows whether they are eligible, so it is queried here. The
//! claim's shard checks its own customers.
//!
//! **Limits.** Changes between the query and the operation are not detected. A transfer with recourse is a
//! promise to pay, but the limits and rules that apply to such a promise within one shard are not checked.

use super::placement::shard_of_customer;
use super::{CallContext, Gateway, malformed_response};
use fen_base::error::ServeError;
use fen_book::agreement::command::AgreementOperation;
use fen_book::agreement::status::AgreementStatus;
use fen_book::customer::CustomerState;
use fen_book::receivables::holder::HolderStanding;
use fen_book::receivables::order::{ReceivableAction, ReceivableOperation};
use fen_book::reversal::rejected_attempts_before;
use fen_book::{AccountId, CreateTransferStatus as Status, TransferId};
use fen_json::agreement_reply::{AgreementsResponse, DepositResponse};
use fen_json::receivables::AssignmentResponse;
use fen_json::report::report_query;
use fen_node::directory::Directory;
use futures_util::future::try_join;
use std::collections::{BTreeMap, BTreeSet};

/// The agreements with account holders, by account.
struct ReceivableParties {
    agreements_by_account: BTreeMap<AccountId, AgreementsResponse>,
    dormant_accounts: BTreeSet<AccountId>,
}

impl ReceivableParties {
    fn customer_state(&self, account: AccountId) -> Option<&str> {
        Some(&self.agreements_by_account.get(&account)?.customer.as_ref()?.state)
    }

    fn standing(&self, holder: AccountId) -> HolderStanding {
        let holds = self.agreements_by_account.get(&holder).into_iter().flat_map(|found| &found.holds);
        HolderStanding {
            is_dormant: self.dormant_accounts.contains(&holder),
            may_pay: self.customer_state(holder).is_none_or(|state| state == CustomerState::Active.name()),
            held: holds
                .map(|hold| hold.held_minor_units().unwrap_or(u128::MAX))
                .fold(0, u128::saturating_add),
        }
    }

    /// Returns the reason to reject an operation, checking in the same order as a single shard does.
    fn rejection_status(&self, operation: &ReceivableOperation) -> Option<Status> {
        if self.customer_state(operation.act.new_holder()?) == Some(CustomerState::Closed.name()) {
            return Some(Status::CustomerIsClosed);
        }
        let assignment = operation.act.assignment()?;
        self.standing(assignment.from).rejection(assignment)
    }
}

/// Returns whether a sale reverses another one, as defined by [`fen_book::reversal`].
fn is_reversal_of(operation: &ReceivableOperation, sale: &AssignmentResponse) -> bool {
    let ReceivableAction::Sell { passing: assignment, price } = &operation.act else { return false };
    let reverses =
        |sale_id| rejected_attempts_before(TransferId::new(assignment.id), TransferId::new(sale_id));
    sale.how == "sold"
        && sale.status == "done"
        && (sale.amount.0, sale.price.0) == (assignment.amount.get(), price.get())
        && sale.from_account_id == assignment.to.to_string()
        && sale.to_account_id == assignment.from.to_string()
        && sale.id.parse().ok().and_then(reverses).is_some()
}

/// Indexes a report's results by their account.
fn index_by_account<T>(
    found: Vec<Option<T>>,
    account: impl Fn(&T) -> &String,
) -> Result<BTreeMap<AccountId, T>, ServeError> {
    let entry = |result: T| Ok((account(&result).parse().map_err(|_| malformed_response())?, result));
    found.into_iter().flatten().map(entry).collect()
}

impl Gateway {
    /// Returns the indexes and statuses of claim operations that are rejected because a party may not
    /// transfer or receive a part.
    pub(super) async fn rejections_by_parties(
        &self,
        directory: &Directory,
        operations: &[AgreementOperation],
        call: &CallContext,
    ) -> Result<BTreeMap<usize, AgreementStatus>, ServeError> {
        let mut rejections = BTreeMap::new();
        if directory.shards.len() < 2 {
            return Ok(rejections);
        }
        let shard = |account| shard_of_customer(directory, account);
        let claims = || {
            let claims = operations.iter().enumerate();
            claims.filter_map(|(index, operation)| {
                Some((index, operation.account_id, operation.act.receivable()?))
            })
        };
        let remote_holders = claims().flat_map(|(_, debtor, operation)| {
            let holders = operation.act.holders().into_iter();
            holders.filter(move |holder| {
                shard(*holder).is_some_and(|holder_shard| shard(debtor) != Some(holder_shard))
            })
        });
        let remote_holders: BTreeSet<AccountId> = remote_holders.collect();
        if remote_holders.is_empty() {
            return Ok(rejections);
        }
        let parties = self.fetch_receivable_parties(remote_holders.into_iter().collect(), call).await?;
        for (index, _debtor, operation) in claims() {
            if let Some(status) = parties.rejection_status(operation)
                && !self.is_exempt_from_restriction(operation, status, call).await?
            {
                rejections.insert(index, AgreementStatus::Payment(status));
            }
        }
        Ok(rejections)
    }

    async fn fetch_receivable_parties(
        &self,
        accounts: Vec<AccountId>,
        call: &CallContext,
    ) -> Result<ReceivableParties, ServeError> {
        let call = call.with_leader_only_reads();
        let (agreements, deposits) = try_join(
            self.run_unfiltered_report(report_query::Rules(accounts.clone()), &call),
            self.run_unfiltered_report(report_query::Deposits(accounts), &call),
        )
        .await?;
        let deposits = index_by_account(deposits, |deposit: &DepositResponse| &deposit.account_id)?;
        let dormant = deposits.into_iter().filter(|(_, deposit)| deposit.dormant_since.is_some());
        Ok(ReceivableParties {
            agreements_by_account: index_by_account(agreements, |agreements: &AgreementsResponse| {
                &agreements.account_id
            })?,
            dormant_accounts: dormant.map(|(account, _)| account).collect(),
        })
    }

    /// Returns whether an operation proceeds although a party is restricted. That is so for the retry of an
    /// applied operation, which gets its original response, and for the reversal of a sale, which the bank
    /// makes.
    async fn is_exempt_from_restriction(
        &self,
        operation: &ReceivableOperation,
        status: Status,
        call: &CallContext,
    ) -> Result<bool, ServeError> {
        let Some(claim) = self.fetch_receivable(operation.receivable_id, call).await? else {
            return Ok(false);
        };
        let Some(assignment) = operation.act.assignment() else { return Ok(true) };
        let id = assignment.id.to_string();
        let is_bank_reversal =
            |sale: &AssignmentResponse| status != Status::CustomerIsClosed && is_reversal_of(operation, sale);
        Ok(claim.handovers.iter().any(|handover| handover.id == id || is_bank_reversal(handover)))
    }
}
