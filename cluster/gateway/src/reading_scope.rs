//! Limits a caller's reads to the ledgers and products of their grants.
//!
//! An object requested by id that is outside the grants appears not to exist. A search returns only what the
//! grants cover. A feed or export is limited to one ledger: the one that the caller specifies, or their only
//! one.
//!
//! A product scope hides other products' loans and their postings. A feed or export contains everything in a
//! ledger, so it requires a role that covers all products.
//!
//! Limits: a customer's own statement includes the payments of all their loans. Data that a call reads
//! internally, apart from its response, is not checked against the scope, only against the caller's general
//! read permission.

use super::{Gateway, current_principal};
use fen_access::check::{EffectivePermissions, EventAttributes, ScopeCheckResult};
use fen_access::{AccessDenial, Operation, Principal};
use fen_api::{records, wire};
use fen_base::error::ServeError;
use fen_book::loan::control::product_bits_from_product_id;
use fen_book::{AccountId, ProductNumber};
use fen_node::directory::{Directory, ProductEntry};
use fen_shard::caller::Caller;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The scope of a caller whose reads are restricted.
pub(super) struct ReadingScope {
    cluster_directory: Arc<Directory>,
    principal: Principal,
    operation: Operation,
    /// The loan products whose control accounts the caller may see, or `None` for all.
    visible_loan_products: Option<BTreeSet<u64>>,
}

/// Returns the part of a control account's id that identifies its product.
fn product_of_control_account(account: Option<wire::Uint128>) -> Option<u64> {
    let account = records::u128_from_wire(account);
    fen_ledger::control_role(AccountId::new(account))?;
    u64::try_from(account & u128::from(u64::MAX)).ok().map(|lower| lower >> 8)
}

impl Gateway {
    /// Returns the caller's read scope, or `None` if it is unrestricted.
    pub(super) fn caller_reading_scope(&self, operation: Operation) -> Option<ReadingScope> {
        let principal = current_principal()?;
        let cluster_directory = self.directory();
        let permissions = cluster_directory.access_control.permission_table().get(&principal)?;
        let (permission, is_enforced) =
            (operation.permission(), cluster_directory.access_control.are_grants_enforced());
        let is_limited =
            is_enforced && permissions.has_permission(permission) && !permissions.is_unrestricted(permission);
        if !is_limited {
            return None;
        }
        let mut scope = ReadingScope { cluster_directory, principal, operation, visible_loan_products: None };
        let is_hidden = |(ledger, product)| {
            scope.allows_ledger(ledger) && !scope.allows_ledger_and_product(ledger, product)
        };
        if scope.loan_products().any(is_hidden) {
            let visible = scope.readable_loan_products().into_iter();
            scope.visible_loan_products =
                Some(visible.map(ProductNumber).map(product_bits_from_product_id).collect());
        }
        Some(scope)
    }

    /// Returns whether the audit record already has the query's subject, or the call is not audited.
    pub(super) fn has_audit_subject() -> bool {
        Caller::current().is_none_or(|caller| caller.principal.is_none() || caller.has_subject())
    }

    /// Sets the query's subject in the audit record, unless it is already set.
    pub(super) fn set_audit_subject(subject: impl FnOnce() -> String) {
        if let Some(caller) = Caller::current().filter(|caller| caller.principal.is_some()) {
            caller.record_subject(subject);
        }
    }
}

impl ReadingScope {
    /// Returns whether the scope covers a customer with accounts in these currencies, or `None` if there are none. An
    /// erasure must reach the loans and standing instructions of all of them.
    pub(super) fn allows_customer(&self, ledgers: impl Iterator<Item = u32>) -> Option<bool> {
        let allowed = ledgers.map(|ledger| self.allows_ledger(ledger));
        if self.operation == Operation::EraseCustomer { allowed.min() } else { allowed.max() }
    }

    fn permissions(&self) -> Option<&EffectivePermissions> {
        self.cluster_directory.access_control.permission_table().get(&self.principal)
    }

    /// Returns the ledgers that may be read, or `None` for all.
    fn permitted_ledgers(&self) -> Option<Vec<u32>> {
        self.permissions()?.permitted_ledgers(self.operation.permission())
    }

    /// Returns whether some ledgers are hidden.
    pub(super) fn is_limited_by_ledger(&self) -> bool {
        self.permitted_ledgers().is_some()
    }

    /// Returns the ledger and id of every version of every loan product.
    fn loan_products(&self) -> impl Iterator<Item = (u32, u128)> {
        let entries = self.cluster_directory.products.iter();
        entries.filter_map(|entry| Some((entry.ledger, entry.id.parse().ok()?)))
    }

    /// Returns whether data of this ledger and product may be read. Zero means none.
    pub(super) fn allows_ledger_and_product(&self, ledger: u32, product: u128) -> bool {
        let touched = EventAttributes { ledger, product, ..EventAttributes::default() };
        let coverage =
            self.permissions().map(|permissions| permissions.covers(self.operation.permission(), &touched));
        matches!(coverage, Some(ScopeCheckResult::WithinScope | ScopeCheckResult::AboveLimit(_)))
    }

    /// Returns whether data of this ledger that belongs to no product may be read.
    pub(super) fn allows_ledger(&self, ledger: u32) -> bool {
        self.allows_ledger_and_product(ledger, 0)
    }

    /// Returns the loan products that may be read.
    pub(super) fn readable_loan_products(&self) -> Vec<u128> {
        let mut visible: Vec<u128> = self
            .loan_products()
            .filter(|(ledger, product)| self.allows_ledger_and_product(*ledger, *product))
            .map(|(_, product)| product)
            .collect();
        visible.sort_unstable();
        visible.dedup();
        visible
    }

    /// Returns whether a payment file may be read. A multi-currency file has no ledger and requires access to
    /// all ledgers.
    pub(super) fn allows_file(&self, ledger: u32) -> bool {
        let covers_all_ledgers = |permissions: &EffectivePermissions| {
            permissions.permitted_ledgers(self.operation.permission()).is_none()
        };
        if ledger == 0 {
            self.permissions().is_some_and(covers_all_ledgers)
        } else {
            self.allows_ledger(ledger)
        }
    }

    /// Returns whether a transfer may be read: its ledger must be in scope, and for a loan posting also the
    /// loan's product.
    pub(super) fn allows_transfer(&self, transfer: &wire::Transfer) -> bool {
        let is_visible = |account| {
            let product = self.visible_loan_products.as_ref().zip(product_of_control_account(account));
            product.is_none_or(|(visible, product)| visible.contains(&product))
        };
        self.allows_ledger(transfer.ledger)
            && is_visible(transfer.debit_account_id)
            && is_visible(transfer.credit_account_id)
    }

    /// Checks that the caller may see all loan activity in these ledgers, or in all ledgers if the list is
    /// empty.
    pub(super) fn require_all_products(&self, ledgers: &[u32]) -> Result<(), ServeError> {
        let is_requested = |ledger: u32| ledgers.is_empty() || ledgers.contains(&ledger);
        let is_hidden = |entry: &ProductEntry| {
            let product = entry.id.parse().unwrap_or(0);
            is_requested(entry.ledger)
                && self.allows_ledger(entry.ledger)
                && !self.allows_ledger_and_product(entry.ledger, product)
        };
        if self.visible_loan_products.is_some() && self.cluster_directory.products.iter().any(is_hidden) {
            return Err(self.out_of_scope_error("all products, which this request covers"));
        }
        Ok(())
    }

    /// Returns the error for a target outside the caller's grants.
    pub(super) fn out_of_scope_error(&self, target: &str) -> ServeError {
        let (principal, operation, target) = (self.principal.clone(), self.operation, target.to_owned());
        ServeError::denied(AccessDenial::OutOfScope { principal, operation, subject: target })
    }

    /// Resolves the ledger to which a query over all customers is restricted.
    pub(super) fn resolve_ledger_filter(&self, requested: Option<u32>) -> Result<Option<u32>, ServeError> {
        let scope_error = |target: String| self.out_of_scope_error(&target);
        let granted_ledgers = self.permitted_ledgers();
        match (requested.filter(|ledger| *ledger != 0), granted_ledgers.as_deref()) {
            (Some(ledger), _) if self.allows_ledger(ledger) => Ok(Some(ledger)),
            (Some(ledger), _) => Err(scope_error(format!("ledger {ledger}"))),
            (None, None) => Ok(None),
            (None, Some([only])) => Ok(Some(*only)),
            (None, Some(several)) => {
                Err(scope_error(format!("all ledgers, only {several:?}: specify one of them")))
            }
        }
    }

    /// Resolves the ledger range of a search. A caller with several ledgers who specifies none searches all
    /// of them, and the results are filtered to their scope.
    pub(super) fn resolve_ledger_range(
        &self,
        requested: Option<wire::Uint64Range>,
    ) -> Result<Option<wire::Uint64Range>, ServeError> {
        let one =
            requested.filter(|range| range.min == range.max).and_then(|range| u32::try_from(range.min).ok());
        let granted_ledgers = self.permitted_ledgers();
        if one.is_none() && granted_ledgers.is_some_and(|ledgers| ledgers.len() > 1) {
            return Ok(requested);
        }
        let only = |ledger| wire::Uint64Range { min: u64::from(ledger), max: u64::from(ledger) };
        Ok(self.resolve_ledger_filter(one)?.map_or(requested, |ledger| Some(only(ledger))))
    }

    /// Returns whether the loans of a product may be read.
    pub(super) fn allows_loans_of(&self, product: u128) -> bool {
        let ledger = self.cluster_directory.latest_product(product).map_or(0, |product| product.ledger);
        product != 0 && self.allows_ledger_and_product(ledger, product)
    }

    /// Returns whether a product's totals may be read.
    pub(super) fn allows_product(&self, product: Option<wire::Uint128>, ledger: u32) -> bool {
        self.allows_ledger_and_product(ledger, records::u128_from_wire(product))
    }
}
