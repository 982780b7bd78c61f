//! The chart of accounts: maps account codes, loan products and control roles to the bank's own account
//! numbers.
//!
//! A chart is a TOML or CSV file. **Everything maps to exactly one chart account.** A duplicate mapping is an
//! error in the file. A missing one is found by checking the file against the ledger ([`Chart::unmapped_balances`]). A
//! role with explicit `products` takes precedence over the same role without them, which covers all other
//! products.

mod check;
mod error;
mod kind;
mod read;

pub use check::UnmappedBalance;
pub use error::{ChartAccountError, ChartError, MappingKey};
pub use kind::AccountKind;

use crate::balances::{ChartMappingKey, is_two_sided};
use crate::sum::PostingSide;
use fen_book::deposit::product::DepositRole;
use fen_book::loan::codes::CONTROL_CODE;
use fen_book::loan::control::{Role, product_bits_from_product_id};
use fen_book::receivables::DISCOUNT_INCOME_CODE;
use fen_ledger::ProductNumber;
use fen_terms::Currency;
use std::collections::BTreeMap;

/// An account in the chart.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ChartAccount {
    /// The bank's own account number. A string, because it may have leading zeros or dots.
    pub number: String,
    /// The account name.
    pub name: String,
    /// The account type.
    pub kind: AccountKind,
    /// The owning branch. Empty if the bank has no branches.
    pub branch: String,
    /// Ledger account codes that map to this account.
    pub ledger_account_codes: Vec<u16>,
    /// Roles of the loan control accounts that map to this account.
    pub control_account_roles: Vec<Role>,
    /// The products to which `control_account_roles` applies. If empty, all products that are not mapped elsewhere.
    pub products: Vec<u128>,
    /// The account number under which the balance sheet reports balances on the opposite side, such as
    /// overdrawn customer accounts. Receivables from one customer are not offset against liabilities to
    /// another.
    pub overdraft_account_number: Option<String>,
    /// Line number in the file, or 0 for an account generated for the balance sheet.
    pub source_line: usize,
}

impl ChartAccount {
    /// Returns the number and name for display, with the branch if there is one.
    pub fn title(&self) -> String {
        let branch = if self.branch.is_empty() { String::new() } else { format!(" ({})", self.branch) };
        format!("{} {}{branch}", self.number, self.name)
    }

    /// Returns the kind of the line for balances on the opposite side and the end of its name, if there can be any.
    fn opposite_side(&self) -> Option<(AccountKind, &'static str)> {
        let has_two_sides = self.control_account_roles.iter().copied().any(is_two_sided);
        match (self.kind, has_two_sides) {
            (AccountKind::Liability, _) if !self.ledger_account_codes.is_empty() => {
                Some((AccountKind::Asset, "overdrawn"))
            }
            (AccountKind::Liability, true) => Some((AccountKind::Asset, "receivable")),
            (AccountKind::Asset, true) => Some((AccountKind::Liability, "payable")),
            _ => None,
        }
    }
}

/// A chart of accounts. See the module documentation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Chart {
    /// The name of the chart.
    pub name: String,
    /// The bank's base currency.
    pub currency: Currency,
    /// Number of the account that receives the year's profit or loss.
    pub retained_earnings_account: String,
    /// Number of the inter-branch account.
    pub inter_branch_account: Option<String>,
    /// The first month of the fiscal year, 1-based.
    pub fiscal_year_start_month: u32,
    /// The accounts, in file order.
    pub accounts: Vec<ChartAccount>,
    index_by_code: BTreeMap<u16, usize>,
    index_by_role: BTreeMap<(Role, Option<u64>), usize>,
    /// Maps an account's index to the index of the account that reports its opposite-side balances.
    overdraft_account_indexes: BTreeMap<usize, usize>,
}

impl Chart {
    /// Returns the index in [`Chart::accounts`] for a mapping key.
    pub fn index_of(&self, source: ChartMappingKey) -> Option<usize> {
        match source {
            // Charts that predate discount income accounts report them with other interest income.
            ChartMappingKey::AccountCode(DISCOUNT_INCOME_CODE) => {
                (self.index_by_code.get(&DISCOUNT_INCOME_CODE))
                    .or_else(|| self.index_by_code.get(&DepositRole::InterestIncome.code()))
                    .or_else(|| self.index_by_role.get(&(Role::InterestIncome, None)))
            }
            ChartMappingKey::AccountCode(code) => self.index_by_code.get(&code),
            ChartMappingKey::LoanControlAccount { role, product } => {
                self.index_by_role.get(&(role, product)).or_else(|| self.index_by_role.get(&(role, None)))
            }
        }
        .copied()
    }

    /// Returns the index of the balance sheet account for a mapping key whose balance is on `side`. Only the
    /// accounts of customers, funders and buyers of loans change their place with their side.
    pub fn balance_sheet_index(&self, source: ChartMappingKey, side: PostingSide) -> Option<usize> {
        let index = self.index_of(source)?;
        let account = &self.accounts[index];
        let is_debit = account.kind.is_debit();
        let has_counterparty = match source {
            ChartMappingKey::AccountCode(code) => {
                code < CONTROL_CODE && (!is_debit || account.overdraft_account_number.is_some())
            }
            ChartMappingKey::LoanControlAccount { role, .. } => is_two_sided(role),
        };
        let is_overdrawn = has_counterparty && is_debit != (side == PostingSide::Debit);
        self.overdraft_account_indexes.get(&index).copied().filter(|_| is_overdrawn).or(Some(index))
    }

    /// Assigns an account for opposite-side balances to each chart account that may have them: the one it
    /// names, or else a generated one.
    fn assign_overdrawn_accounts(&mut self) -> Vec<ChartError> {
        let mut errors = Vec::new();
        for index in 0..self.accounts.len() {
            let account = &self.accounts[index];
            if let Some(number) = &account.overdraft_account_number {
                let same_branch = |(_, other): &(usize, &ChartAccount)| other.branch == account.branch;
                let found = self
                    .accounts_with_number(number)
                    .find(same_branch)
                    .or_else(|| self.accounts_with_number(number).next());
                match found {
                    Some((other, _)) if !self.accounts[other].kind.is_profit_and_loss() => {
                        self.overdraft_account_indexes.insert(index, other);
                    }
                    Some(_) | None => {
                        errors.push(
                            ChartAccountError::InvalidOverdraftAccount(number.clone())
                                .at_line(account.source_line),
                        );
                    }
                }
            } else if let Some((kind, suffix)) = account.opposite_side() {
                let name = format!("{}, {suffix}", account.name);
                let (ledger_account_codes, control_account_roles, products) = Default::default();
                let added = ChartAccount {
                    name,
                    kind,
                    ledger_account_codes,
                    control_account_roles,
                    products,
                    source_line: 0,
                    ..account.clone()
                };
                self.overdraft_account_indexes.insert(index, self.accounts.len());
                self.accounts.push(added);
            }
        }
        errors
    }

    /// Returns whether a role is split across several accounts by product.
    pub fn splits_by_product(&self, role: Role) -> bool {
        self.index_by_role.keys().any(|(known, product)| *known == role && product.is_some())
    }

    /// Returns the accounts with this number in all branches.
    pub fn accounts_with_number<'a>(
        &'a self,
        number: &'a str,
    ) -> impl Iterator<Item = (usize, &'a ChartAccount)> {
        self.accounts.iter().enumerate().filter(move |(_, account)| account.number == number)
    }

    /// Returns the code of the ledger accounts that hold retained earnings.
    pub fn retained_earnings_code(&self) -> u16 {
        let code = self
            .accounts_with_number(&self.retained_earnings_account)
            .find_map(|(_, account)| account.ledger_account_codes.first());
        *code.expect("parsing ensures that retained earnings have a code")
    }

    /// Indexes each code, role and product. Returns an error for each duplicate mapping.
    fn build_index(&mut self) -> Vec<ChartError> {
        let mut errors = Vec::new();
        let mut report_duplicate = |key: MappingKey, earlier: usize, later: usize| {
            let [earlier, later] = [earlier, later].map(|index| &self.accounts[index]);
            let error = ChartAccountError::AlreadyMapped {
                key,
                other_account: earlier.title(),
                other_line: earlier.source_line,
            };
            errors.push(error.at_line(later.source_line));
        };
        for (index, account) in self.accounts.iter().enumerate() {
            for code in &account.ledger_account_codes {
                if let Some(other) = self.index_by_code.insert(*code, index) {
                    report_duplicate(MappingKey::Code(*code), other, index);
                }
            }
            for role in &account.control_account_roles {
                let products = account.products.iter().map(|product| Some(*product));
                let products: Vec<Option<u128>> =
                    if account.products.is_empty() { vec![None] } else { products.collect() };
                for product in products {
                    if let Some(other) = self
                        .index_by_role
                        .insert((*role, product.map(ProductNumber).map(product_bits_from_product_id)), index)
                    {
                        report_duplicate(MappingKey::Role(*role, product), other, index);
                    }
                }
            }
        }
        errors
    }
}
