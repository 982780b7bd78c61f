//! The checks of takings loans and security that only a gateway can make, because they concern other shards.

use super::{Call, Gateway};
use crate::directory::Directory;
use crate::error::ServeError;
use crate::shard::new_ids::{IdKind, Owner};
use fen_book::agreement::command::AgreementOrder;
use fen_book::agreement::status::AgreementStatus;
use fen_book::loan::status::LoanStatus;
use fen_book::microfinance::MicrofinanceStatus;
use fen_book::{AccountId, Behaviour};
use std::collections::BTreeMap;

impl Gateway {
    /// Fails if an operation needs a behaviour version that the cluster has not activated.
    pub(super) async fn require_microfinance(
        &self,
        operations: &[AgreementOrder],
        call: &Call,
    ) -> Result<(), ServeError> {
        if operations.iter().any(|operation| operation.act.microfinance().is_some()) {
            self.directory_supporting(Behaviour::since(Behaviour::supports_microfinance), call).await?;
        }
        Ok(())
    }

    /// Returns, by index, the operations with a party on another shard and the disbursements whose loan id is
    /// in use on another shard.
    pub(super) async fn microfinance_rejections(
        &self,
        directory: &Directory,
        operations: &[AgreementOrder],
        call: &Call,
    ) -> Result<BTreeMap<usize, AgreementStatus>, ServeError> {
        let (mut rejections, mut new_loans) = (BTreeMap::new(), Vec::new());
        let shard_of = |account: AccountId| directory.shard_of_owner(Owner::of(account));
        for (index, operation) in operations.iter().enumerate().filter(|_| directory.shards.len() > 1) {
            let Some(action) = operation.act.microfinance() else { continue };
            let shard = shard_of(operation.account_id);
            if action.parties().iter().any(|party| shard_of(*party) != shard) {
                rejections
                    .insert(index, AgreementStatus::Microfinance(MicrofinanceStatus::PartyOnAnotherShard));
            }
            new_loans.extend(action.new_loan_id().map(|id| (index, id, shard)));
        }
        if new_loans.is_empty() {
            return Ok(rejections);
        }
        let wanted = new_loans.iter().map(|(_, id, shard)| (*id, Some(*shard))).collect();
        let holders = self.locate(directory, IdKind::Loan, wanted, &call.leaders_only()).await?;
        for (index, id, shard) in new_loans {
            if holders.get(&id).is_some_and(|holder| *holder != shard) {
                rejections.insert(index, AgreementStatus::Loan(LoanStatus::LoanExists));
            }
        }
        Ok(rejections)
    }
}
