//! Closing a customer in a sharded cluster. The customer's own shard knows their local holdings, but a share
//! of a receivable is stored on the debtor's shard, which this module queries.
//!
//! **Limit.** A share that the customer acquires between the query and the command is not seen. Its payment
//! on the due date is then rejected by the closed account, so the debtor still owes it.

use super::{CallContext, Gateway};
use crate::directory::Directory;
use crate::error::ServeError;
use fen_book::AccountId;
use fen_book::agreement::command::{AgreementAction, AgreementOperation};
use fen_book::customer::CustomerState;
use fen_json::report::report_query;

/// Returns the customer's account if the command closes a customer.
fn account_of_customer_closure(order: &AgreementOperation) -> Option<AccountId> {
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
            let receivables = self
                .run_unfiltered_report(
                    report_query::AccountReceivables(account),
                    &call.with_leader_only_reads(),
                )
                .await?;
            let name = account.to_string();
            let mut holdings = receivables.iter().flatten().flat_map(|receivable| &receivable.holdings);
            if holdings.any(|holding| holding.account_id == name) {
                indices.push(index);
            }
        }
        Ok(indices)
    }
}
