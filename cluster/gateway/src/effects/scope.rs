//! Checks the objects that a command names against the caller's scope where the gateway responds before any shard
//! has authorised it: when it stores a proposal, or rejects an operation itself.

use super::AffectedObjects;
use crate::receivables::referenced_accounts;
use crate::{CallContext, Gateway, current_principal};
use fen_access::AccessDenial;
use fen_access::check::{EffectivePermissions, EventAttributes, ScopeCheckResult};
use fen_api::wire;
use fen_base::error::ServeError;
use fen_book::agreement::command::AgreementOperation;
use fen_json::effects::account_label;
use fen_json::loan_reply::LoanResponse;
use fen_json::report::report_query;
use fen_ledger::{LoanNumber, ProductNumber};
use fen_node::directory::command_content::CommandContent;
use fen_shard::command_subjects::{agreement_operation, classify_loan_event, existing_loan_of_agreement};
use fen_shard::kind;
use fen_terms::shown::currency;
use std::collections::{BTreeMap, BTreeSet};

impl Gateway {
    /// Returns an object that a command references outside the scope of the caller's roles, in cases where
    /// only a lookup can determine that. The command can then be rejected immediately rather than after its
    /// approval.
    pub(crate) async fn find_out_of_scope_object(
        &self,
        content: &CommandContent<'_>,
        permissions: &EffectivePermissions,
        call: &CallContext,
    ) -> Result<Option<String>, ServeError> {
        let permission = content.access_operation().permission();
        let mut subjects = AffectedObjects::from_command(content);
        match content {
            CommandContent::PackedRecords(kind::SET_LIMITS, _) | CommandContent::AgreementOperations(_) => {}
            CommandContent::LoanEvents(orders) => {
                // A loan that is being opened does not exist yet.
                for order in
                    orders.iter().filter(|order| classify_loan_event(&order.act).1 != ProductNumber::ZERO)
                {
                    subjects.loans.remove(&order.loan_id);
                }
            }
            CommandContent::PackedRecords(..)
            | CommandContent::LoanProduct(_)
            | CommandContent::DepositProduct(_)
            | CommandContent::DirectoryChange(_) => return Ok(None),
        }
        if permissions.is_unrestricted(permission) {
            return Ok(None);
        }
        // A different role may make the loan visible, so check the scope explicitly.
        let directory = self.directory();
        let is_product_out_of_scope = |product: u128| {
            let ledger = directory.latest_product(product).map_or(0, |product| product.ledger);
            let coverage = permissions
                .covers(permission, &EventAttributes { ledger, product, ..EventAttributes::default() });
            matches!(coverage, ScopeCheckResult::LedgerOutOfScope | ScopeCheckResult::ProductOutOfScope)
        };
        let agreements =
            if let CommandContent::AgreementOperations(orders) = content { *orders } else { &[] };
        let products = self.look_up_products_of_loans(agreements, call).await?;
        if let Some((loan, _)) = products.iter().find(|(_, product)| is_product_out_of_scope(product.get())) {
            return Ok(Some(format!("loan {loan}")));
        }
        if !subjects.loans.is_empty() {
            let visible = self.look_up_visible_loans(&subjects.loans, call).await?;
            let is_out_of_scope =
                |loan: &LoanResponse| is_product_out_of_scope(loan.product_id.parse().unwrap_or(0));
            if let Some(loan) = subjects.loans.iter().find(|id| visible.get(id).is_none_or(is_out_of_scope)) {
                return Ok(Some(format!("loan {loan}")));
            }
        }
        if subjects.accounts.is_empty() {
            return Ok(None);
        }
        let request = wire::Ids::new(subjects.accounts.iter().copied());
        let found = self.lookup_positions(&request, call).await?;
        let is_out_of_scope = |account: &wire::Account| {
            let touched = EventAttributes { ledger: account.ledger, ..EventAttributes::default() };
            permissions.covers(permission, &touched) == ScopeCheckResult::LedgerOutOfScope
        };
        let mut accounts = subjects.accounts.iter().zip(&found.found);
        let out_of_scope = accounts.find(|(_, found)| found.account.as_ref().is_none_or(is_out_of_scope));
        Ok(out_of_scope.map(|(account, _)| {
            // The gateway may have filled in a receivable's debtor, which the caller must not learn.
            let mut orders = agreements.iter().filter(|order| order.account_id.get() == *account);
            match orders.find_map(|order| order.act.receivable()) {
                Some(order) => format!("receivable {}", order.receivable_id),
                None => account_label(*account),
            }
        }))
    }

    /// Returns the product of each existing loan that these operations concern, whatever the caller may read.
    pub(crate) async fn look_up_products_of_loans(
        &self,
        orders: &[AgreementOperation],
        call: &CallContext,
    ) -> Result<BTreeMap<LoanNumber, ProductNumber>, ServeError> {
        let ids: BTreeSet<LoanNumber> =
            orders.iter().filter_map(|order| existing_loan_of_agreement(&order.act)).collect();
        let loans = self.fetch_results_by_id(&ids, report_query::Loans, call).await?;
        Ok(loans.into_iter().map(|(id, loan)| (id, loan.product_id.parse().unwrap_or_default())).collect())
    }

    /// Returns an error if an operation names an account in a currency outside the caller's roles. This precedes a
    /// rejection by the gateway itself, whose status would reveal the state of that account.
    pub(crate) async fn require_accounts_in_scope(
        &self,
        orders: &[AgreementOperation],
        call: &CallContext,
    ) -> Result<(), ServeError> {
        let Some(principal) = current_principal() else {
            return Ok(());
        };
        let directory = self.directory();
        let is_enforced = directory.access_control.are_grants_enforced();
        let permissions = directory.access_control.permission_table().get(&principal).filter(|_| is_enforced);
        let Some(permissions) = permissions else { return Ok(()) };
        let mut restricted = Vec::new();
        for order in orders {
            let operation = agreement_operation(&order.act);
            if let Some(permitted) = permissions.permitted_ledgers(operation.permission()) {
                restricted.push((operation, permitted, referenced_accounts(order)));
            }
        }
        if restricted.is_empty() {
            return Ok(());
        }
        let accounts = restricted.iter().flat_map(|(_, _, accounts)| accounts).map(|account| account.get());
        let ledgers = self.fetch_account_currencies(accounts.collect(), call).await?;
        for (operation, permitted, accounts) in restricted {
            let mut ledgers = accounts.iter().filter_map(|account| ledgers.get(&account.get()));
            if let Some(ledger) = ledgers.find(|ledger| !permitted.contains(ledger)) {
                return Err(ServeError::denied(AccessDenial::OutOfScope {
                    principal,
                    operation,
                    subject: currency(*ledger),
                }));
            }
        }
        Ok(())
    }
}
