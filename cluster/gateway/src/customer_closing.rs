//! Closing a customer in a sharded cluster. The customer's own shard knows their local holdings, but a share
//! of a receivable is stored on the debtor's shard, which this module queries for every account of the customer.
//!
//! **Limits.** A share that any of the accounts acquires between the query and the command is not seen. Its
//! payment on the due date is then rejected by the closed account, so the debtor still owes it. The query includes
//! accounts that the customer's record does not list, which a single book does not check.

use super::{CallContext, Gateway, as_cluster};
use fen_api::{records, wire};
use fen_base::error::ServeError;
use fen_book::AccountId;
use fen_book::agreement::command::{AgreementAction, AgreementOperation};
use fen_book::customer::CustomerState;
use fen_json::report::report_query;
use fen_node::directory::Directory;
use fen_shard::new_ids::OwningCustomer;

/// The page size of the search for a customer's accounts.
const ACCOUNTS_PER_PAGE: u32 = 100;

/// Returns the customer's account if the command closes a customer.
pub(super) fn account_of_customer_closure(order: &AgreementOperation) -> Option<AccountId> {
    let AgreementAction::SetCustomer(record) = &order.act else { return None };
    (record.state == CustomerState::Closed).then_some(order.account_id)
}

impl Gateway {
    /// Returns the indices of commands that would close a customer who holds a share of a receivable on any
    /// shard.
    pub(super) async fn closures_blocked_by_receivables(
        &self,
        directory: &Directory,
        orders: &[AgreementOperation],
        call: &CallContext,
    ) -> Result<Vec<usize>, ServeError> {
        let mut indices = Vec::new();
        if directory.shards.len() < 2 {
            return Ok(indices);
        }
        for (index, account) in orders
            .iter()
            .enumerate()
            .filter_map(|(index, order)| Some((index, account_of_customer_closure(order)?)))
        {
            if self.customer_holds_receivable(account, &call.with_leader_only_reads()).await? {
                indices.push(index);
            }
        }
        Ok(indices)
    }

    /// Returns whether any account of this account's customer holds a share of a receivable.
    async fn customer_holds_receivable(
        &self,
        account: AccountId,
        call: &CallContext,
    ) -> Result<bool, ServeError> {
        for account in self.accounts_of_same_customer(account, call).await? {
            let receivables =
                self.run_unfiltered_report(report_query::AccountReceivables(account), call).await?;
            let name = account.to_string();
            let mut holdings = receivables.iter().flatten().flat_map(|receivable| &receivable.holdings);
            if holdings.any(|holding| holding.account_id == name) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns all accounts of an account's customer, including those that the caller may not read. Returns only
    /// the given account if it does not exist, and none if it is one of the bank's own.
    async fn accounts_of_same_customer(
        &self,
        account: AccountId,
        call: &CallContext,
    ) -> Result<Vec<AccountId>, ServeError> {
        let owner = OwningCustomer::from_account(account);
        let mut accounts = Vec::new();
        if owner == OwningCustomer::BANK {
            return Ok(accounts);
        }
        let mut after = String::new();
        loop {
            let search = wire::AccountSearch {
                customer: Some(owner.0),
                limit: ACCOUNTS_PER_PAGE,
                after,
                ..wire::AccountSearch::default()
            };
            let search = Box::pin(self.search_accounts(search, call));
            let page = as_cluster(search).await?;
            accounts
                .extend(page.accounts.iter().map(|found| AccountId::new(records::u128_from_wire(found.id))));
            if page.next.is_empty() {
                return Ok(if accounts.contains(&account) { accounts } else { vec![account] });
            }
            after = page.next;
        }
    }
}
