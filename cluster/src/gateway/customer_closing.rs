//! Closing a customer over shards. His own shard knows what he has there; a part of a claim is on the debtor's shard, which is asked here.
//!
//! **Limit.** A part that comes to him between question and order is not seen. It is then paid when the claim is due, and refused by his
//! closed account, so that the debtor owes it still.

use super::{Call, Gateway};
use crate::directory::Directory;
use crate::error::ServeError;
use fen_book::AccountId;
use fen_book::agreement::command::{AgreementAction, AgreementOrder};
use fen_book::customer::CustomerState;
use fen_json::receivables::ReceivableResponse;
use fen_json::report::Report;

/// The account of a customer who is to be closed.
fn closed_account(order: &AgreementOrder) -> Option<AccountId> {
    let AgreementAction::SetCustomer(record) = &order.act else { return None };
    (record.state == CustomerState::Closed).then_some(order.account_id)
}

impl Gateway {
    /// The places of orders that would close who holds a part of a claim somewhere.
    pub(super) async fn closures_with_receivables(
        &self,
        directory: &Directory,
        orders: &[AgreementOrder],
        call: &Call,
    ) -> Result<Vec<usize>, ServeError> {
        let mut indices = Vec::new();
        if directory.shards.len() < 2 {
            return Ok(indices);
        }
        for (index, account) in
            orders.iter().enumerate().filter_map(|(index, order)| Some((index, closed_account(order)?)))
        {
            let receivables = self.documents(&Report::AccountReceivables(account), &call.leaders_only()).await?;
            let name = account.to_string();
            let is_holder = |json: &String| {
                let receivable = serde_json::from_str::<ReceivableResponse>(json);
                receivable.is_ok_and(|receivable| receivable.holdings.iter().any(|holding| holding.account_id == name))
            };
            if receivables.iter().flatten().flatten().any(is_holder) {
                indices.push(index);
            }
        }
        Ok(indices)
    }
}
