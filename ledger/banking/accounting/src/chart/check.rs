//! Validates a chart: internal inconsistencies, and ledger balances that it does not map.

use super::error::{ChartAccountError, ChartError};
use super::{AccountKind, Chart, ChartAccount};
use crate::balances::{ChartMappingKey, MappingKeyBalance};
use crate::internal;
use crate::sum::{DebitsAndCredits, PostingSide};
use fen_book::loan::codes::CONTROL_CODE;
use fen_book::loan::control::product_bits_from_product_id;
use fen_ledger::ProductNumber;
use std::collections::BTreeMap;

/// A ledger balance whose mapping key is not in the chart.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct UnmappedBalance {
    /// The mapping key that is not in the chart.
    pub mapping_key: ChartMappingKey,
    /// Number of accounts affected.
    pub account_count: u64,
    /// Their total across all ledgers.
    pub sum: DebitsAndCredits,
}

impl UnmappedBalance {
    /// Describes the mapping key.
    pub fn description(&self) -> String {
        match self.mapping_key {
            ChartMappingKey::AccountCode(code) => format!("code {code}"),
            ChartMappingKey::LoanControlAccount { role, product: None } => format!("role {}", role.name()),
            ChartMappingKey::LoanControlAccount { role, product: Some(product) } => {
                format!("role {} of product {product}", role.name())
            }
        }
    }

    /// Guesses the account kind.
    fn guess_account_kind(&self) -> AccountKind {
        match self.mapping_key {
            ChartMappingKey::LoanControlAccount { role, .. } => AccountKind::for_role(role),
            ChartMappingKey::AccountCode(
                internal::REVALUATION_ACCOUNT_CODE | internal::MARGIN_ACCOUNT_CODE,
            ) => AccountKind::Income,
            ChartMappingKey::AccountCode(_) if self.sum.net_balance().0 == PostingSide::Debit => {
                AccountKind::Asset
            }
            ChartMappingKey::AccountCode(_) => AccountKind::Liability,
        }
    }

    /// Returns a TOML snippet that would add the mapping key to the chart.
    pub fn suggested_toml(&self) -> String {
        let key = match self.mapping_key {
            ChartMappingKey::AccountCode(code) => format!("codes = [{code}]"),
            ChartMappingKey::LoanControlAccount { role, .. } => format!("roles = [\"{}\"]", role.name()),
        };
        format!(
            "[[account]]\nnumber = \"...\"\nname = \"...\"\nkind = \"{}\"\n{key}",
            self.guess_account_kind().name()
        )
    }
}

impl Chart {
    /// Returns the ledger balances that the chart does not map, grouped by mapping key.
    pub fn unmapped_balances(&self, balances: &[MappingKeyBalance]) -> Vec<UnmappedBalance> {
        let mut missing: BTreeMap<ChartMappingKey, UnmappedBalance> = BTreeMap::new();
        for balances in balances.iter().filter(|balances| self.index_of(balances.mapping_key).is_none()) {
            let empty = UnmappedBalance {
                mapping_key: balances.mapping_key,
                account_count: 0,
                sum: DebitsAndCredits::default(),
            };
            let missing = missing.entry(balances.mapping_key).or_insert(empty);
            missing.account_count += balances.account_count;
            missing.sum.add_totals(&balances.turnover);
        }
        missing.into_values().collect()
    }

    /// Returns the chart's codes that no ledger account uses, which is either harmless or a typo. Omits the
    /// general ledger's internal codes.
    pub fn unused_codes(&self, balances: &[MappingKeyBalance]) -> Vec<u16> {
        let is_used = |code: &u16| {
            balances.iter().any(|balances| balances.mapping_key == ChartMappingKey::AccountCode(*code))
        };
        let is_internal = |code: &u16| {
            (CONTROL_CODE..=internal::MARGIN_ACCOUNT_CODE).contains(code)
                || *code == self.retained_earnings_code()
        };
        self.index_by_code.keys().filter(|code| !is_used(code) && !is_internal(code)).copied().collect()
    }

    /// Returns a message with the line number for each product in the chart that the ledger does not have.
    pub fn unknown_products(&self, ledger_products: &[u64]) -> Vec<String> {
        let mut unknown = Vec::new();
        for account in &self.accounts {
            for product in account
                .products
                .iter()
                .filter(|id| !ledger_products.contains(&product_bits_from_product_id(ProductNumber(**id))))
            {
                let line = account.source_line;
                unknown.push(format!(
                    "line {line}: product {product} is not in the ledger: remove it, or register it with \
                     `fen product`"
                ));
            }
        }
        unknown
    }

    /// Returns the chart's internal inconsistencies.
    pub(super) fn inconsistencies(&self) -> Vec<ChartError> {
        let mut errors = Vec::new();
        let mut known: BTreeMap<&str, &ChartAccount> = BTreeMap::new();
        let mut lines: BTreeMap<(&str, &str), usize> = BTreeMap::new();
        for account in &self.accounts {
            let ChartAccount { number, source_line, .. } = account;
            if let Some(other_line) = lines.insert((number, &account.branch), *source_line) {
                errors.push(
                    ChartAccountError::Duplicate { number: number.clone(), other_line }.at_line(*source_line),
                );
            }
            let first = *known.entry(number).or_insert(account);
            if (&first.name, first.kind) != (&account.name, account.kind) {
                let error = ChartAccountError::BranchMismatch {
                    number: number.clone(),
                    name: first.name.clone(),
                    kind: first.kind,
                    other_line: first.source_line,
                };
                errors.push(error.at_line(*source_line));
            }
            errors.extend(account_inconsistencies(account).map(|error| error.at_line(*source_line)));
        }
        errors.extend(self.check_account_setting("retained_earnings", &self.retained_earnings_account, true));
        let between = self.inter_branch_account.as_ref();
        errors
            .extend(between.and_then(|number| self.check_account_setting("between_branches", number, false)));
        errors
    }

    /// Validates an account number in the chart's top-level settings.
    fn check_account_setting(
        &self,
        key: &'static str,
        number: &str,
        is_retained_earnings: bool,
    ) -> Option<ChartError> {
        let Some((_, account)) = self.accounts_with_number(number).next() else {
            return Some(ChartError::UnknownAccount { key, number: number.to_owned() });
        };
        let kind = account.kind;
        if is_retained_earnings && kind != AccountKind::Equity {
            return Some(ChartError::RetainedEarningsNotEquity { number: number.to_owned(), kind });
        }
        let has_code = !is_retained_earnings
            || self.accounts_with_number(number).any(|(_, account)| !account.ledger_account_codes.is_empty());
        (!has_code).then(|| ChartError::RetainedEarningsWithoutCode(number.to_owned()))
    }
}

/// Returns the inconsistencies within one account.
fn account_inconsistencies(account: &ChartAccount) -> impl Iterator<Item = ChartAccountError> + '_ {
    let ChartAccount { number, name, kind, .. } = account;
    let is_nameless = number.is_empty() || name.is_empty();
    let has_products_without_roles = !account.products.is_empty() && account.control_account_roles.is_empty();
    let kind_mismatches = account.control_account_roles.iter().filter_map(move |role| {
        let natural = AccountKind::for_role(*role);
        (natural.is_profit_and_loss() != kind.is_profit_and_loss())
            .then(|| ChartAccountError::RoleKindMismatch { role: *role, number: number.clone(), kind: *kind })
    });
    let nameless = is_nameless.then_some(ChartAccountError::Unnamed);
    let missing_roles = has_products_without_roles.then_some(ChartAccountError::ProductsWithoutRoles);
    nameless.into_iter().chain(missing_roles).chain(kind_mismatches)
}
