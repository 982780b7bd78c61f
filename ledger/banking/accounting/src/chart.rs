//! The chart of accounts: which account code, loan product and control role stands under which of the bank's own account
//! numbers.
//!
//! A chart is a file, TOML or CSV. **Everything has exactly one place**: what has two is a fault of the file, what has none is
//! found when the file is held against the books ([`Chart::missing`]). A role with stated `products` goes before the same role
//! without: that one takes all others.

mod check;
mod read;

pub use check::UnmappedSource;

use crate::balances::BalanceSource;
use crate::sum::PostingSide;
use fen_book::deposit::product::DepositRole;
use fen_book::loan::codes::CONTROL_CODE;
use fen_book::loan::control::{Role, product_bits};
use fen_book::receivables::DISCOUNT_INCOME_CODE;
use fen_terms::Currency;
use std::collections::BTreeMap;

/// What an account of the chart is.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, serde::Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum AccountKind {
    /// What the bank owns.
    Asset,
    /// What it owes.
    Liability,
    /// What is its owners'.
    Equity,
    /// What it earns.
    Income,
    /// What it spends.
    Expense,
}

impl AccountKind {
    /// All, in the order of the statements.
    pub const ALL: [Self; 5] = [Self::Asset, Self::Liability, Self::Equity, Self::Income, Self::Expense];

    /// As it is written in files.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Asset => "asset",
            Self::Liability => "liability",
            Self::Equity => "equity",
            Self::Income => "income",
            Self::Expense => "expense",
        }
    }

    /// Whether it ends with its year, and is none of the balance sheet's.
    pub const fn is_profit_and_loss(self) -> bool {
        match self {
            Self::Income | Self::Expense => true,
            Self::Asset | Self::Liability | Self::Equity => false,
        }
    }

    /// Whether its balance is what debits are more.
    pub const fn is_debit(self) -> bool {
        match self {
            Self::Asset | Self::Expense => true,
            Self::Liability | Self::Equity | Self::Income => false,
        }
    }

    /// What a control account is by nature.
    pub const fn for_role(role: Role) -> Self {
        match role {
            Role::Principal
            | Role::InterestReceivable
            | Role::FeeReceivable
            | Role::PenaltyReceivable
            | Role::Provision
            | Role::Sold
            | Role::Clearing
            | Role::SubsidyReceivable
            | Role::CompensationReceivable
            | Role::InterestAccrued => Self::Asset,
            Role::InterestIncome | Role::FeeIncome | Role::PenaltyIncome | Role::Recovery => Self::Income,
            Role::Waived | Role::WrittenOff | Role::ProvisionExpense => Self::Expense,
            Role::Suspense
            | Role::Overpaid
            | Role::Funder0
            | Role::Funder1
            | Role::Funder2
            | Role::Funder3
            | Role::Funder4
            | Role::Funder5
            | Role::Funder6
            | Role::Funder7 => Self::Liability,
        }
    }
}

/// An account of the chart.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ChartAccount {
    /// The bank's own number; a text, for it may begin with zeros or have points.
    pub number: String,
    /// What it is called.
    pub name: String,
    /// What it is.
    pub kind: AccountKind,
    /// Whose it is; empty for a bank without branches.
    pub branch: String,
    /// Accounts with these codes stand here.
    pub codes: Vec<u16>,
    /// So do loans' control accounts with these roles,
    pub roles: Vec<Role>,
    /// of these products, or of all that have no other place.
    pub products: Vec<u128>,
    /// The number under which the balance sheet shows accounts that stand on the other side, such as overdrawn ones of customers:
    /// claims and debts of different customers are not set off against each other.
    pub overdrawn: Option<String>,
    /// Where it stands in the file; 0 for one that the balance sheet adds.
    pub line: usize,
}

impl ChartAccount {
    /// Number and name, as people read them; with the branch, if there is one.
    pub fn title(&self) -> String {
        let branch = if self.branch.is_empty() { String::new() } else { format!(" ({})", self.branch) };
        format!("{} {}{branch}", self.number, self.name)
    }
}

/// See the module.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Chart {
    /// What it is called.
    pub name: String,
    /// The bank's own currency.
    pub currency: Currency,
    /// The number of the account that takes the year's result.
    pub retained_earnings: String,
    /// The number of the account through which branches owe each other.
    pub between_branches: Option<String>,
    /// The month in which the business year begins, from 1.
    pub year_begins: u32,
    /// Its accounts, in the order of the file.
    pub accounts: Vec<ChartAccount>,
    codes: BTreeMap<u16, usize>,
    roles: BTreeMap<(Role, Option<u64>), usize>,
    /// By place, where accounts stand that are on the other side.
    overdrawn: BTreeMap<usize, usize>,
}

impl Chart {
    /// Where something stands: an index of [`Chart::accounts`].
    pub fn index_of(&self, source: BalanceSource) -> Option<usize> {
        match source {
            // A chart of before there were such accounts has them among other interest.
            BalanceSource::Code(DISCOUNT_INCOME_CODE) => (self.codes.get(&DISCOUNT_INCOME_CODE))
                .or_else(|| self.codes.get(&DepositRole::InterestIncome.code()))
                .or_else(|| self.roles.get(&(Role::InterestIncome, None))),
            BalanceSource::Code(code) => self.codes.get(&code),
            BalanceSource::Loans { role, product } => {
                self.roles.get(&(role, product)).or_else(|| self.roles.get(&(role, None)))
            }
        }
        .copied()
    }

    /// Where accounts with a code stand in the balance sheet whose balance is on a side; the bank's own have one place.
    pub fn index_of_balance(&self, source: BalanceSource, side: PostingSide) -> Option<usize> {
        let index_of = self.index_of(source)?;
        let is_debit = self.accounts[index_of].kind.is_debit();
        let is_customer_account = matches!(source, BalanceSource::Code(code) if code < CONTROL_CODE);
        let is_overdrawn = is_customer_account && is_debit != (side == PostingSide::Debit);
        self.overdrawn.get(&index_of).copied().filter(|_| is_overdrawn).or(Some(index_of))
    }

    /// Gives each account of the chart whose accounts in the books may stand on the other side a place for them: the one that it
    /// names, or for what the bank owes one of its own.
    fn map_overdrawn(&mut self) -> Vec<String> {
        let mut errors = Vec::new();
        for index_of in 0..self.accounts.len() {
            let account = &self.accounts[index_of];
            if let Some(number) = &account.overdrawn {
                let same_branch = |(_, other): &(usize, &ChartAccount)| other.branch == account.branch;
                let found = self.with_number(number).find(same_branch).or_else(|| self.with_number(number).next());
                match found {
                    Some((other, _)) if !self.accounts[other].kind.is_profit_and_loss() => {
                        self.overdrawn.insert(index_of, other);
                    }
                    Some(_) | None => errors.push(format!(
                        "line {}: overdrawn: name an account of the balance sheet, '{number}' is none",
                        account.line
                    )),
                }
            } else if account.kind == AccountKind::Liability && !account.codes.is_empty() {
                let name = format!("{}, overdrawn", account.name);
                let (codes, roles, products) = Default::default();
                let added = ChartAccount {
                    name,
                    kind: AccountKind::Asset,
                    codes,
                    roles,
                    products,
                    line: 0,
                    ..account.clone()
                };
                self.overdrawn.insert(index_of, self.accounts.len());
                self.accounts.push(added);
            }
        }
        errors
    }

    /// Whether products of a role stand in several places.
    pub fn splits_by_product(&self, role: Role) -> bool {
        self.roles.keys().any(|(known, product)| *known == role && product.is_some())
    }

    /// The accounts with a number, of all branches.
    pub fn with_number<'a>(&'a self, number: &'a str) -> impl Iterator<Item = (usize, &'a ChartAccount)> {
        self.accounts.iter().enumerate().filter(move |(_, account)| account.number == number)
    }

    /// The code of the accounts in the books that take the year's result.
    pub fn retained_code(&self) -> u16 {
        let code = self.with_number(&self.retained_earnings).find_map(|(_, account)| account.codes.first());
        *code.expect("a chart is read only if its retained earnings have a code")
    }

    /// Gives each code, role and product its place; tells what has two.
    fn build_index(&mut self) -> Vec<String> {
        let mut errors = Vec::new();
        let mut report_duplicate = |subject: String, one: usize, other: usize| {
            let [one, other] = [one, other].map(|index_of| &self.accounts[index_of]);
            errors.push(format!(
                "line {}: {subject} has a place already: {} (line {}); take it out of one of them",
                other.line,
                one.title(),
                one.line
            ));
        };
        for (index_of, account) in self.accounts.iter().enumerate() {
            for code in &account.codes {
                if let Some(other) = self.codes.insert(*code, index_of) {
                    report_duplicate(format!("code {code}"), other, index_of);
                }
            }
            for role in &account.roles {
                let products = account.products.iter().map(|product| Some(*product));
                let products: Vec<Option<u128>> =
                    if account.products.is_empty() { vec![None] } else { products.collect() };
                for product in products {
                    if let Some(other) = self.roles.insert((*role, product.map(product_bits)), index_of) {
                        let product_suffix = product.map_or_else(String::new, |product| format!(" of product {product}"));
                        report_duplicate(format!("role {}{product_suffix}", role.name()), other, index_of);
                    }
                }
            }
        }
        errors
    }
}
