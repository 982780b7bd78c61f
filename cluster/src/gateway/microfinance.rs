//! Takings loans and security at the gateway: the checks that concern other shards, and the description of an
//! operation for its approver.

use super::{Call, Gateway};
use crate::directory::Directory;
use crate::error::ServeError;
use crate::shard::new_ids::{IdKind, Owner};
use fen_book::agreement::command::AgreementOrder;
use fen_book::agreement::status::AgreementStatus;
use fen_book::loan::status::LoanStatus;
use fen_book::microfinance::{CoverPolicy, MicrofinanceAction as Action, MicrofinanceStatus};
use fen_book::{AccountId, Amount, Behaviour};
use fen_terms::shown::{currency, unsigned_money};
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

/// Returns the subject of an operation and its state before and after.
pub(super) fn describe_change(
    action: &Action,
    account: AccountId,
    ledger: u32,
) -> (String, &'static str, String) {
    let money = |amount: &Amount| format!("{} {}", unsigned_money(ledger, amount.get()), currency(ledger));
    let (before, after) = match action {
        Action::Disburse { product_id, terms, .. } => {
            let (amount, fee, share) = (money(&terms.amount), money(&terms.fee), terms.share);
            let repaid = format!("repaid by {share} % of sales, the rest on {}", terms.final_on);
            ("none", format!("{amount} of product {product_id} with a fee of {fee}, {repaid}"))
        }
        Action::Repay { amount, .. } => ("owed", format!("{} repaid", money(amount))),
        Action::WriteOff { .. } => ("owed", "written off".to_owned()),
        Action::AddGuarantee { guarantor, amount, .. } => {
            ("owed", format!("guaranteed by account {guarantor} for {}", money(amount)))
        }
        Action::ReleaseGuarantee { guarantor, .. } => {
            ("guaranteed", format!("account {guarantor} is released"))
        }
        Action::CallGuarantee { guarantor, .. } => {
            ("overdue", format!("arrears are collected from the held savings of account {guarantor}"))
        }
        Action::PutCollateral { collateral_id, value, .. } => {
            ("last valuation", format!("item {collateral_id} is valued at {}", money(value)))
        }
        Action::PledgeCollateral { owner, collateral_id, amount, .. } => {
            ("owed", format!("secured by item {collateral_id} of account {owner} for {}", money(amount)))
        }
        Action::ReleaseCollateral { owner, collateral_id, .. } => {
            ("secured", format!("item {collateral_id} of account {owner} is released"))
        }
        Action::SetGroup { members } => ("current group", format!("{} other members", members.len())),
        Action::SecureByGroup { .. } => ("owed", "secured by the borrower's group".to_owned()),
        Action::CallGroup { .. } => {
            ("overdue", "arrears are collected from the group's other members".to_owned())
        }
        Action::SetCoverPolicy { product_id, policy: CoverPolicy { guarantee, collateral, group } } => {
            let weights = format!("guarantees {guarantee} %, collateral {collateral} %, groups {group} %");
            return (format!("cover policy of product {product_id}"), "current weights", weights);
        }
    };
    let loan = action.loan_id().map(|id| format!("loan {id} of ")).unwrap_or_default();
    (format!("{loan}account {account}"), before, after)
}
