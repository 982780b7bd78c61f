//! What is wrong with a chart by itself, and what of the books has no place in it.

use super::{AccountKind, Chart, ChartAccount};
use crate::balances::{BalanceSource, SourceBalance};
use crate::internal;
use crate::sum::{DebitsAndCredits, PostingSide};
use fen_book::loan::codes::CONTROL_CODE;
use fen_book::loan::control::product_bits;
use std::collections::BTreeMap;

/// Something in the books that has no place in the chart.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct UnmappedSource {
    /// What it is.
    pub source: BalanceSource,
    /// How many accounts it is.
    pub accounts: u64,
    /// What these come to, in all ledgers.
    pub sum: DebitsAndCredits,
}

impl UnmappedSource {
    /// What it is, in words.
    pub fn description(&self) -> String {
        match self.source {
            BalanceSource::Code(code) => format!("code {code}"),
            BalanceSource::Loans { role, product: None } => format!("role {}", role.name()),
            BalanceSource::Loans { role, product: Some(product) } => {
                format!("role {} of product {product}", role.name())
            }
        }
    }

    /// What it probably is.
    fn kind(&self) -> AccountKind {
        match self.source {
            BalanceSource::Loans { role, .. } => AccountKind::for_role(role),
            BalanceSource::Code(internal::REVALUATION | internal::MARGIN) => AccountKind::Income,
            BalanceSource::Code(_) if self.sum.net().0 == PostingSide::Debit => AccountKind::Asset,
            BalanceSource::Code(_) => AccountKind::Liability,
        }
    }

    /// The lines of TOML that give it a place.
    pub fn remedy(&self) -> String {
        let key = match self.source {
            BalanceSource::Code(code) => format!("codes = [{code}]"),
            BalanceSource::Loans { role, .. } => format!("roles = [\"{}\"]", role.name()),
        };
        format!("[[account]]\nnumber = \"...\"\nname = \"...\"\nkind = \"{}\"\n{key}", self.kind().name())
    }
}

impl Chart {
    /// What is in the books and has no place, by what places it.
    pub fn missing(&self, balances: &[SourceBalance]) -> Vec<UnmappedSource> {
        let mut missing: BTreeMap<BalanceSource, UnmappedSource> = BTreeMap::new();
        for balances in balances.iter().filter(|balances| self.index_of(balances.source).is_none()) {
            let empty = UnmappedSource { source: balances.source, accounts: 0, sum: DebitsAndCredits::default() };
            let missing = missing.entry(balances.source).or_insert(empty);
            missing.accounts += balances.accounts;
            missing.sum.include(&balances.sum);
        }
        missing.into_values().collect()
    }

    /// Codes of the chart that no account in the books has: nothing is wrong with that, or a figure is mistyped. The general
    /// ledger's own are not told.
    pub fn unused(&self, balances: &[SourceBalance]) -> Vec<u16> {
        let is_used = |code: &u16| balances.iter().any(|balances| balances.source == BalanceSource::Code(*code));
        let is_internal =
            |code: &u16| (CONTROL_CODE..=internal::MARGIN).contains(code) || *code == self.retained_code();
        self.codes.keys().filter(|code| !is_used(code) && !is_internal(code)).copied().collect()
    }

    /// Products of the chart that are not among those of the books, with their lines.
    pub fn unknown_products(&self, ledger_products: &[u64]) -> Vec<String> {
        let mut unknown = Vec::new();
        for account in &self.accounts {
            for product in account.products.iter().filter(|id| !ledger_products.contains(&product_bits(**id))) {
                let line = account.line;
                unknown.push(format!("line {line}: the books have no product {product}: take it out, or put it in force by `fen product`"));
            }
        }
        unknown
    }

    /// What contradicts itself.
    pub(super) fn inconsistencies(&self) -> Vec<String> {
        let mut errors = Vec::new();
        let mut known: BTreeMap<&str, &ChartAccount> = BTreeMap::new();
        let mut lines: BTreeMap<(&str, &str), usize> = BTreeMap::new();
        for account in &self.accounts {
            let ChartAccount { number, line, .. } = account;
            if let Some(other) = lines.insert((number, &account.branch), *line) {
                errors.push(format!(
                    "line {line}: account {number} stands on line {other} too: put them together, or state `branch`"
                ));
            }
            let first = *known.entry(number).or_insert(account);
            if (&first.name, first.kind) != (&account.name, account.kind) {
                let (name, kind, other) = (&first.name, first.kind.name(), first.line);
                errors.push(format!(
                    "line {line}: account {number} is '{name}', {kind}, on line {other}: it has one name and one kind in all branches"
                ));
            }
            errors.extend(account_inconsistencies(account).map(|message| format!("line {line}: {message}")));
        }
        errors.extend(self.check_setting("retained_earnings", &self.retained_earnings, true));
        let between = self.between_branches.as_ref();
        errors.extend(between.and_then(|number| self.check_setting("between_branches", number, false)));
        errors
    }

    /// What is wrong with a number that is stated above the accounts.
    fn check_setting(&self, key: &str, number: &str, is_retained_earnings: bool) -> Option<String> {
        let Some((_, account)) = self.with_number(number).next() else {
            return Some(format!(
                "{key}: there is no account '{number}': state the number of one of the accounts"
            ));
        };
        let kind = account.kind;
        if is_retained_earnings && kind != AccountKind::Equity {
            return Some(format!("{key}: account {number} is {}: name one of equity", kind.name()));
        }
        let has_code = !is_retained_earnings || self.with_number(number).any(|(_, account)| !account.codes.is_empty());
        (!has_code).then(|| {
            format!("{key}: account {number} needs a code, by which the books know its account: add `codes = [...]`")
        })
    }
}

/// What contradicts itself within one account.
fn account_inconsistencies(account: &ChartAccount) -> impl Iterator<Item = String> + '_ {
    let ChartAccount { number, name, kind, .. } = account;
    let is_nameless = number.is_empty() || name.is_empty();
    let has_products_without_roles = !account.products.is_empty() && account.roles.is_empty();
    let kind_mismatches = account.roles.iter().filter_map(move |role| {
        let natural = AccountKind::for_role(*role);
        (natural.is_profit_and_loss() != kind.is_profit_and_loss()).then(|| {
            format!(
                "role {} is {}, and account {number} is {}: give it another account",
                role.name(),
                natural.name(),
                kind.name()
            )
        })
    });
    let nameless = is_nameless.then(|| "an account has a number and a name".to_owned());
    let missing_roles = has_products_without_roles
        .then(|| "products are stated without `roles`: say what of them stands here".to_owned());
    nameless.into_iter().chain(missing_roles).chain(kind_mismatches)
}
