//! What is wrong with a chart by itself, and what of the books has no place in it.

use super::{AccountKind, Chart, ChartAccount};
use crate::held::{BalanceSource, SourceBalance};
use crate::own;
use crate::sum::{DebitsAndCredits, PostingSide};
use fen_book::loan::codes::CONTROL_CODE;
use fen_book::loan::control::product_bits;
use std::collections::BTreeMap;

/// Something in the books that has no place in the chart.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Missing {
    /// What it is.
    pub source: BalanceSource,
    /// How many accounts it is.
    pub accounts: u64,
    /// What these come to, in all ledgers.
    pub sum: DebitsAndCredits,
}

impl Missing {
    /// What it is, in words.
    pub fn what(&self) -> String {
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
            BalanceSource::Loans { role, .. } => AccountKind::of_role(role),
            BalanceSource::Code(own::REVALUATION | own::MARGIN) => AccountKind::Income,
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
    pub fn missing(&self, held: &[SourceBalance]) -> Vec<Missing> {
        let mut missing: BTreeMap<BalanceSource, Missing> = BTreeMap::new();
        for held in held.iter().filter(|held| self.place(held.source).is_none()) {
            let none = Missing { source: held.source, accounts: 0, sum: DebitsAndCredits::default() };
            let missing = missing.entry(held.source).or_insert(none);
            missing.accounts += held.accounts;
            missing.sum.include(&held.sum);
        }
        missing.into_values().collect()
    }

    /// Codes of the chart that no account in the books has: nothing is wrong with that, or a figure is mistyped. The general
    /// ledger's own are not told.
    pub fn unused(&self, held: &[SourceBalance]) -> Vec<u16> {
        let is_used = |code: &u16| held.iter().any(|held| held.source == BalanceSource::Code(*code));
        let is_own =
            |code: &u16| (CONTROL_CODE..=own::MARGIN).contains(code) || *code == self.retained_code();
        self.codes.keys().filter(|code| !is_used(code) && !is_own(code)).copied().collect()
    }

    /// Products of the chart that are not among those of the books, with their lines.
    pub fn unknown_products(&self, of_books: &[u64]) -> Vec<String> {
        let mut unknown = Vec::new();
        for account in &self.accounts {
            for product in account.products.iter().filter(|id| !of_books.contains(&product_bits(**id))) {
                let line = account.line;
                unknown.push(format!("line {line}: the books have no product {product}: take it out, or put it in force by `fen product`"));
            }
        }
        unknown
    }

    /// What contradicts itself.
    pub(super) fn contradictions(&self) -> Vec<String> {
        let mut faults = Vec::new();
        let mut known: BTreeMap<&str, &ChartAccount> = BTreeMap::new();
        let mut lines: BTreeMap<(&str, &str), usize> = BTreeMap::new();
        for account in &self.accounts {
            let ChartAccount { number, line, .. } = account;
            if let Some(other) = lines.insert((number, &account.branch), *line) {
                faults.push(format!(
                    "line {line}: account {number} stands on line {other} too: put them together, or state `branch`"
                ));
            }
            let first = *known.entry(number).or_insert(account);
            if (&first.name, first.kind) != (&account.name, account.kind) {
                let (name, kind, other) = (&first.name, first.kind.name(), first.line);
                faults.push(format!(
                    "line {line}: account {number} is '{name}', {kind}, on line {other}: it has one name and one kind in all branches"
                ));
            }
            faults.extend(contradictions_of(account).map(|what| format!("line {line}: {what}")));
        }
        faults.extend(self.setting("retained_earnings", &self.retained_earnings, true));
        let between = self.between_branches.as_ref();
        faults.extend(between.and_then(|number| self.setting("between_branches", number, false)));
        faults
    }

    /// What is wrong with a number that is stated above the accounts.
    fn setting(&self, key: &str, number: &str, takes_results: bool) -> Option<String> {
        let Some((_, account)) = self.numbered(number).next() else {
            return Some(format!(
                "{key}: there is no account '{number}': state the number of one of the accounts"
            ));
        };
        let kind = account.kind;
        if takes_results && kind != AccountKind::Equity {
            return Some(format!("{key}: account {number} is {}: name one of equity", kind.name()));
        }
        let has_code = !takes_results || self.numbered(number).any(|(_, account)| !account.codes.is_empty());
        (!has_code).then(|| {
            format!("{key}: account {number} needs a code, by which the books know its account: add `codes = [...]`")
        })
    }
}

/// What contradicts itself within one account.
fn contradictions_of(account: &ChartAccount) -> impl Iterator<Item = String> + '_ {
    let ChartAccount { number, name, kind, .. } = account;
    let is_nameless = number.is_empty() || name.is_empty();
    let has_products_alone = !account.products.is_empty() && account.roles.is_empty();
    let strange = account.roles.iter().filter_map(move |role| {
        let natural = AccountKind::of_role(*role);
        (natural.is_result() != kind.is_result()).then(|| {
            format!(
                "role {} is {}, and account {number} is {}: give it another account",
                role.name(),
                natural.name(),
                kind.name()
            )
        })
    });
    let nameless = is_nameless.then(|| "an account has a number and a name".to_owned());
    let alone = has_products_alone
        .then(|| "products are stated without `roles`: say what of them stands here".to_owned());
    nameless.into_iter().chain(alone).chain(strange)
}
