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
use fen_book::receivables::order::{ReceivableAction, ReceivableOperation};
use fen_book::reversal::{REVERSAL_ATTEMPTS_MAX, reversal_id_after_rejections};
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
    /// Returns the customer's state if it restricts them.
    fn restricting_customer_state(&self, account: AccountId) -> Option<&str> {
        let customer = self.agreements_by_account.get(&account)?.customer.as_ref()?;
        Some(customer.state.as_str()).filter(|state| *state != CustomerState::Active.name())
    }

    /// Returns the reason to reject an operation, checking in the same order as a single shard does.
    fn rejection_status(&self, operation: &ReceivableOperation) -> Option<Status> {
        let recipient = operation.act.new_holder()?;
        if self.restricting_customer_state(recipient) == Some(CustomerState::Closed.name()) {
            return Some(Status::CustomerIsClosed);
        }
        let assignment = operation.act.assignment()?;
        if self.dormant_accounts.contains(&assignment.from) {
            return Some(Status::DebitAccountIsDormant);
        }
        if self.restricting_customer_state(assignment.from).is_some() {
            return Some(Status::CustomerMayNotPay);
        }
        let holds = self
            .agreements_by_account
            .get(&assignment.from)
            .map_or(&[][..], |agreement| agreement.holds.as_slice());
        let is_held = holds.iter().any(|hold| assignment.with_recourse || hold.held_minor_units().is_none());
        is_held.then_some(Status::ExceedsHolds)
    }
}

/// Returns whether a sale reverses another one, as defined by [`fen_book::reversal`].
fn is_reversal_of(operation: &ReceivableOperation, sale: &AssignmentResponse) -> bool {
    let ReceivableAction::Sell { passing: assignment, price } = &operation.act else { return false };
    let is_opposite = sale.how == "sold"
        && sale.status == "done"
        && (sale.amount.0, sale.price.0) == (assignment.amount.get(), price.get())
        && sale.from_account_id == assignment.to.to_string()
        && sale.to_account_id == assignment.from.to_string();
    let sale_id = sale.id.parse().ok().filter(|_| is_opposite).map(TransferId::new);
    sale_id.is_some_and(|sale_id| {
        (0..REVERSAL_ATTEMPTS_MAX)
            .any(|attempt| reversal_id_after_rejections(sale_id, attempt).get() == assignment.id)
    })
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
