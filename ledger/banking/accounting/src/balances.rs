//! Ledger balances, grouped by the keys that a chart of accounts maps: account codes, and loan control
//! accounts by role and product.
//!
//! Totals by code come from the trial balance of any day. If the chart splits a role by product, the control
//! accounts of that role (one per product) are read individually.

use crate::error::AccountingError;
use crate::internal;
use crate::sum::DebitsAndCredits;
use fen_book::loan::codes::CONTROL_CODE;
use fen_book::loan::control::Role;
use fen_book::mark::{PAYMENTS_ACCOUNT_CODE, is_head};
use fen_book::{Account, AccountId, Balances, BusinessDate, Code, LedgerCode, Transfer, TransferFlags};
use fen_connection::Connection;
use fen_ledger::search::{Bounds, SEARCH_LIMIT_MAX};
use fen_ledger::{AccountSearch, Direction, Period, StatementQuery, Total, TransferSearch};
use fen_terms::Day;
use std::collections::BTreeMap;

/// The account code of the clearing accounts between shards.
pub(crate) const CLEARING_ACCOUNT_CODE: u16 = 1;

/// The key that maps a ledger account to an account of the chart.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum ChartMappingKey {
    /// The account's code.
    AccountCode(u16),
    /// A loan control account.
    LoanControlAccount {
        /// The control account's role.
        role: Role,
        /// The part of the account id that identifies the product; `None` for all products combined.
        product: Option<u64>,
    },
}

impl ChartMappingKey {
    /// Returns the mapping key of an account. A closing account has the key of the control account that it
    /// offsets.
    pub fn from_account(account: &Account) -> Self {
        let (id, code) =
            internal::control_account_offset_by(account).unwrap_or((account.id, account.code.get()));
        Self::from_control_id(id)
            .filter(|_| Self::control_role_for_code(code).is_some())
            .unwrap_or(Self::AccountCode(code))
    }

    /// Returns the key for an id that has the form of a control account id.
    fn from_control_id(id: AccountId) -> Option<Self> {
        let [role, product @ ..] = u64::try_from(id.get() & u128::from(u64::MAX)).ok()?.to_le_bytes();
        let role = Role::ALL.iter().find(|candidate| candidate.number() == role)?;
        let is_internal = id.get() >> 64 == u128::from(u64::MAX);
        let product = product.iter().rev().fold(0, |bits: u64, byte| bits << 8 | u64::from(*byte));
        is_internal.then_some(Self::LoanControlAccount { role: *role, product: Some(product) })
    }

    /// Returns whether the key is that of a funder's control accounts.
    pub(crate) fn is_funder(self) -> bool {
        matches!(self, Self::LoanControlAccount { role, .. } if is_funder(role))
    }

    /// Returns the role of control accounts with this code.
    pub fn control_role_for_code(code: u16) -> Option<Role> {
        let number = code.checked_sub(CONTROL_CODE)?;
        Role::ALL.iter().find(|role| u16::from(role.number()) == number).copied()
    }
}

/// Returns whether the counterparty of a control account can both owe and be owed: a funder, or the buyers of loans.
pub(crate) fn is_two_sided(role: Role) -> bool {
    role == Role::Sold || is_funder(role)
}

/// Returns whether a control account is a funder's.
pub(crate) fn is_funder(role: Role) -> bool {
    role.name().starts_with("funder_payable")
}

/// The totals of the accounts that share a mapping key.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct MappingKeyBalance {
    /// The numeric code of the currency or other asset.
    pub ledger: u32,
    /// The mapping key.
    pub mapping_key: ChartMappingKey,
    /// The number of accounts.
    pub account_count: u64,
    /// The account, if it was read individually.
    pub account: Option<AccountId>,
    /// Total debits and credits.
    pub turnover: DebitsAndCredits,
    /// The sum of all net debit balances and the sum of all net credit balances.
    pub net_balances: DebitsAndCredits,
}

/// Returns all balances at the end of a business date, or the current balances. `splits` selects the roles
/// that are split by product.
///
/// # Errors
/// May return any [`AccountingError`].
pub fn balances_by_mapping_key(
    books: &dyn Connection,
    as_of: Option<BusinessDate>,
    splits: &dyn Fn(Role) -> bool,
) -> Result<Vec<MappingKeyBalance>, AccountingError> {
    let mut all = Vec::new();
    for line in books.trial_balance(as_of)? {
        // Nothing is ever posted to a payments account, so a chart need not map it.
        if line.code == PAYMENTS_ACCOUNT_CODE && [line.debits, line.credits] == [Total::default(); 2] {
            continue;
        }
        let role = ChartMappingKey::control_role_for_code(line.code).filter(|_| line.role.is_some());
        if role.is_none_or(|role| !splits(role)) && line.code != internal::YEAR_END_CLOSING_CODE {
            let mapping_key = role.map_or(ChartMappingKey::AccountCode(line.code), |role| {
                ChartMappingKey::LoanControlAccount { role, product: None }
            });
            let turnover = DebitsAndCredits { debits: line.debits, credits: line.credits };
            let net_balances =
                DebitsAndCredits { debits: line.debit_balances, credits: line.credit_balances };
            all.push(MappingKeyBalance {
                ledger: line.ledger,
                mapping_key,
                account_count: line.accounts,
                account: None,
                turnover,
                net_balances,
            });
            continue;
        }
        for account in accounts_with_code(books, line.ledger, line.code)? {
            let turnover = match as_of {
                Some(date) => {
                    posted_debits_and_credits(&opening_and_closing_balances(books, account.id, None, date)?.1)
                }
                None => DebitsAndCredits::from_amounts(account.debits_posted, account.credits_posted),
            };
            let mapping_key = ChartMappingKey::from_account(&account);
            all.push(MappingKeyBalance {
                ledger: line.ledger,
                mapping_key,
                account_count: 1,
                account: Some(account.id),
                turnover,
                net_balances: turnover.netted(),
            });
        }
    }
    Ok(all)
}

/// Returns the posted debits and credits of an account.
pub fn posted_debits_and_credits(balances: &Balances) -> DebitsAndCredits {
    DebitsAndCredits::from_amounts(balances.debits_posted, balances.credits_posted)
}

/// Returns all accounts with a given code in a ledger, in the order they were opened.
///
/// # Errors
/// May return any [`AccountingError`].
pub fn accounts_with_code(
    books: &dyn Connection,
    ledger: u32,
    code: u16,
) -> Result<Vec<Account>, AccountingError> {
    let (mut all, mut after) = (Vec::new(), None);
    loop {
        let (mut page, next) = accounts_page(books, ledger, code, after)?;
        all.append(&mut page);
        after = next;
        if after.is_none() {
            return Ok(all);
        }
    }
}

/// Returns one page of the accounts with a given code, and the cursor of the next page.
///
/// # Errors
/// May return any [`AccountingError`].
pub fn accounts_page(
    books: &dyn Connection,
    ledger: u32,
    code: u16,
    after: Option<String>,
) -> Result<(Vec<Account>, Option<String>), AccountingError> {
    let search = AccountSearch {
        ledger: Bounds::only(LedgerCode::new(ledger)),
        code: Bounds::only(Code::new(code)),
        limit: SEARCH_LIMIT_MAX,
        ..AccountSearch::default()
    };
    Ok(books.find_accounts(search, Period::All, after)?)
}

/// Returns an account's opening and closing balances for a range of business dates. Without `first`, the
/// range starts at the beginning of history.
///
/// # Errors
/// May return any [`AccountingError`].
pub fn opening_and_closing_balances(
    books: &dyn Connection,
    account_id: AccountId,
    first: Option<Day>,
    last: BusinessDate,
) -> Result<(Balances, Balances), AccountingError> {
    let first = BusinessDate::new(first.unwrap_or(Day::MIN).number());
    let request = StatementQuery {
        account_id,
        period: Period::Booked { first, last },
        direction: Direction::NewestFirst,
        after: None,
        limit: 1,
    };
    let Some((statement, _)) = books.statement(request, None)? else {
        return Ok((Balances::default(), Balances::default()));
    };
    let corruption_error = || AccountingError::Corrupt(statement.faults.join("; "));
    Ok((statement.opening.ok_or_else(corruption_error)?, statement.closing.ok_or_else(corruption_error)?))
}

/// Visits the transfers that match a search and change posted balances.
pub(crate) fn for_each_posting(
    books: &dyn Connection,
    search: &TransferSearch,
    (first, last): (Day, Day),
    visit: &mut dyn FnMut(&Transfer),
) -> Result<(), AccountingError> {
    let search = TransferSearch { limit: SEARCH_LIMIT_MAX, ..search.clone() };
    let (period, mut after) = (Period::Booked { first: first.into(), last: last.into() }, None);
    loop {
        let (found, next) = books.find_transfers(search.clone(), period, after)?;
        if !found.faults.is_empty() {
            return Err(AccountingError::Corrupt(found.faults.join("; ")));
        }
        found.transfers.iter().filter(|transfer| changes_posted_balances(transfer)).for_each(&mut *visit);
        after = next;
        if after.is_none() {
            return Ok(());
        }
    }
}

/// Adds a transfer to the totals of both its accounts.
pub(crate) fn add_to_account_totals(totals: &mut BTreeMap<AccountId, DebitsAndCredits>, transfer: &Transfer) {
    totals.entry(transfer.debit_account_id).or_default().debits.add(transfer.amount);
    totals.entry(transfer.credit_account_id).or_default().credits.add(transfer.amount);
}

/// Returns whether a transfer record changes posted balances.
pub(crate) fn changes_posted_balances(transfer: &Transfer) -> bool {
    let non_posting =
        TransferFlags::PENDING.with(TransferFlags::VOID_PENDING_TRANSFER).with(TransferFlags::EXPIRY);
    !transfer.flags.intersects(non_posting) && !is_head(transfer)
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_book::loan::control::{control_account, product_bits_from_product_id};
    use fen_ledger::ProductNumber;

    #[test]
    fn accounts_are_mapped_by_role_or_code() {
        let account = |id, code| Account { id, code: Code::new(code), ..Account::default() };
        let control = account(control_account(ProductNumber(101), Role::FeeIncome), CONTROL_CODE + 5);
        let fee_source = ChartMappingKey::LoanControlAccount {
            role: Role::FeeIncome,
            product: Some(product_bits_from_product_id(ProductNumber(101))),
        };
        assert_eq!(ChartMappingKey::from_account(&control), fee_source);
        assert_eq!(
            ChartMappingKey::from_account(&internal::closing_account(&control)),
            fee_source,
            "the closing account has the same mapping key"
        );
        let deposit_control = account(AccountId::new(u128::from(u64::MAX) << 64 | 0x65f0), 9_050);
        assert_eq!(
            ChartMappingKey::from_account(&internal::closing_account(&deposit_control)),
            ChartMappingKey::AccountCode(9_050)
        );
        assert_eq!(
            ChartMappingKey::from_account(&account(AccountId::new(7), CONTROL_CODE + 5)),
            ChartMappingKey::AccountCode(9_005)
        );
        assert_eq!(
            ChartMappingKey::from_account(&internal::position_account(840)),
            ChartMappingKey::AccountCode(internal::POSITION_ACCOUNT_CODE)
        );
    }
}
