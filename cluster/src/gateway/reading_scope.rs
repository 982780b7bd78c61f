//! How far somebody reads: to the ledgers and the products of the grants that let them.
//!
//! What a question names by its id, and the grants do not reach, is not there for its caller. A search finds what they reach. A feed and an export
//! are of one ledger then: the caller names it, or it is the only one that they have.
//!
//! A scope of products hides other products' loans and what they post. A feed and an export tell all that happens in a ledger, so they ask for a
//! role that reaches all products.
//!
//! Limits: a customer's own statement has the payments of all his loans.
//! What a call needs to know beside the answer is not held against it: only what its caller may read at all.

use super::Gateway;
use crate::directory::{Directory, ProductEntry};
use crate::error::ServeError;
use crate::node::access::forbidden;
use crate::shard::caller::Caller;
use fen_access::check::{EffectivePermissions, Coverage, EventAttributes};
use fen_access::{Mode, Operation, Principal, Rejection};
use fen_api::{records, wire};
use fen_book::AccountId;
use fen_book::loan::control::product_bits;
use std::collections::BTreeSet;
use std::sync::Arc;

/// A caller who does not read everything.
pub(super) struct ReadingScope {
    directory: Arc<Directory>,
    principal: Principal,
    operation: Operation,
    /// Of the control accounts of loan products, those that they may see; `None` is all.
    products: Option<BTreeSet<u64>>,
}

/// The part of a control account's id that names its product.
fn product_of_account(account: Option<wire::Uint128>) -> Option<u64> {
    let account = records::wide(account);
    fen_ledger::control_role(AccountId::new(account))?;
    u64::try_from(account & u128::from(u64::MAX)).ok().map(|lower| lower >> 8)
}

/// The currency and the product of a loan, by its document.
pub(super) fn loan_ledger_and_product(directory: &Directory, document: &str) -> (u32, u128) {
    let document: serde_json::Value = serde_json::from_str(document).unwrap_or_default();
    let product = document["product_id"].as_str().and_then(|id| id.parse().ok()).unwrap_or(0);
    (directory.product(product).map_or(0, |product| product.ledger), product)
}

impl Gateway {
    /// How far the caller reads; `None` where it is everywhere.
    pub(super) fn read_scope(&self, operation: Operation) -> Option<ReadingScope> {
        let principal = Caller::current()?.principal.clone()?;
        let directory = self.context.router.directory();
        let permissions = directory.access.holders().get(&principal)?;
        let (permission, is_enforced) = (operation.permission(), directory.access.mode() == Mode::Closed);
        let is_limited = is_enforced && permissions.has_permission(permission) && !permissions.is_unrestricted(permission);
        if !is_limited {
            return None;
        }
        let mut scope = ReadingScope { directory, principal, operation, products: None };
        let all =
            scope.directory.products.iter().filter_map(|entry| Some((entry.ledger, entry.id.parse().ok()?)));
        let hidden = |(ledger, product): &(u32, u128)| scope.allows(*ledger, 0) && !scope.allows(*ledger, *product);
        if all.clone().any(|product| hidden(&product)) {
            let visible = all.filter(|(ledger, product)| scope.allows(*ledger, *product));
            scope.products = Some(visible.map(|(_, product)| product_bits(product)).collect());
        }
        Some(scope)
    }

    /// Whether the audit stream knows what a question is about, or has no line for it.
    pub(super) fn has_audit_subject() -> bool {
        Caller::current().is_none_or(|caller| caller.principal.is_none() || caller.has_subject())
    }

    /// Says in the audit stream what a question is about, unless something has said so.
    pub(super) fn set_audit_subject(subject: impl FnOnce() -> String) {
        if let Some(caller) = Caller::current().filter(|caller| caller.principal.is_some()) {
            caller.record_subject(subject);
        }
    }
}

impl ReadingScope {
    fn permissions(&self) -> Option<&EffectivePermissions> {
        self.directory.access.holders().get(&self.principal)
    }

    /// Whether something of this ledger and product may be read; zero is none.
    pub(super) fn allows(&self, ledger: u32, product: u128) -> bool {
        let touched = EventAttributes { ledger, product, ..EventAttributes::default() };
        let coverage = self.permissions().map(|permissions| permissions.covers(self.operation.permission(), &touched));
        matches!(coverage, Some(Coverage::Covered | Coverage::AboveLimit(_)))
    }

    /// Whether a payment file may be read. One of several currencies, which has no ledger, is for who reads all.
    pub(super) fn allows_file(&self, ledger: u32) -> bool {
        let covers_all_ledgers = |permissions: &EffectivePermissions| permissions.ledgers(self.operation.permission()).is_none();
        if ledger == 0 { self.permissions().is_some_and(covers_all_ledgers) } else { self.allows(ledger, 0) }
    }

    /// Whether a transfer may be read: of its ledger, and of a loan only where the loan's product may be.
    pub(super) fn allows_transfer(&self, transfer: &wire::Transfer) -> bool {
        let is_visible = |account| {
            let product = self.products.as_ref().zip(product_of_account(account));
            product.is_none_or(|(visible, product)| visible.contains(&product))
        };
        self.allows(transfer.ledger, 0)
            && is_visible(transfer.debit_account_id)
            && is_visible(transfer.credit_account_id)
    }

    /// Whether they may see what all loans of these ledgers do; of none that is named, those of all.
    pub(super) fn require_all_products(&self, ledgers: &[u32]) -> Result<(), ServeError> {
        let is_requested = |ledger: u32| ledgers.is_empty() || ledgers.contains(&ledger);
        let is_hidden = |entry: &ProductEntry| {
            let product = entry.id.parse().unwrap_or(0);
            is_requested(entry.ledger) && self.allows(entry.ledger, 0) && !self.allows(entry.ledger, product)
        };
        if self.products.is_some() && self.directory.products.iter().any(is_hidden) {
            return Err(self.out_of_scope("all products, of which this tells"));
        }
        Ok(())
    }

    /// Says to what the caller's grants do not reach.
    pub(super) fn out_of_scope(&self, target: &str) -> ServeError {
        let (principal, operation, target) = (self.principal.clone(), self.operation, target.to_owned());
        forbidden(Rejection::OutOfScope { principal, operation, subject: target })
    }

    /// The ledger that a question over all customers is about.
    pub(super) fn ledger(&self, requested: Option<u32>) -> Result<Option<u32>, ServeError> {
        let scope_error = |target: String| {
            forbidden(Rejection::OutOfScope { principal: self.principal.clone(), operation: self.operation, subject: target })
        };
        let granted_ledgers = self.permissions().and_then(|permissions| permissions.ledgers(self.operation.permission()));
        match (requested.filter(|ledger| *ledger != 0), granted_ledgers.as_deref()) {
            (Some(ledger), _) if self.allows(ledger, 0) => Ok(Some(ledger)),
            (Some(ledger), _) => Err(scope_error(format!("ledger {ledger}"))),
            (None, None) => Ok(None),
            (None, Some([only])) => Ok(Some(*only)),
            (None, Some(several)) => Err(scope_error(format!("all ledgers, only {several:?}: name one of them"))),
        }
    }

    /// The same for a search in a range of ledgers. Who reads several and names none searches all, and is shown what is theirs.
    pub(super) fn range(&self, requested: Option<wire::Range>) -> Result<Option<wire::Range>, ServeError> {
        let one =
            requested.filter(|range| range.min == range.max).and_then(|range| u32::try_from(range.min).ok());
        let granted_ledgers = self.permissions().and_then(|permissions| permissions.ledgers(self.operation.permission()));
        if one.is_none() && granted_ledgers.is_some_and(|ledgers| ledgers.len() > 1) {
            return Ok(requested);
        }
        let only = |ledger| wire::Range { min: u64::from(ledger), max: u64::from(ledger) };
        Ok(self.ledger(one)?.map_or(requested, |ledger| Some(only(ledger))))
    }

    /// Whether a loan may be read, by its document.
    pub(super) fn allows_loan(&self, document: &str) -> bool {
        let (ledger, product) = loan_ledger_and_product(&self.directory, document);
        product != 0 && self.allows(ledger, product)
    }

    /// Whether a product's sums may be read.
    pub(super) fn allows_product(&self, product: Option<wire::Uint128>, ledger: u32) -> bool {
        self.allows(ledger, records::wide(product))
    }
}
