//! What the books hold, by what a chart of accounts places: account codes, and loans' control accounts by role and product.
//!
//! Sums by code come from the trial balance, of any day. Where a chart tells products of a role apart, the control accounts of
//! that role are read one by one: there is one for each product.

use crate::error::AccountingError;
use crate::internal;
use crate::sum::DebitsAndCredits;
use fen_book::loan::codes::CONTROL_CODE;
use fen_book::loan::control::Role;
use fen_book::{Account, AccountId, Balances, BusinessDate, Code, LedgerCode, Transfer, TransferFlags};
use fen_connection::Connection;
use fen_ledger::search::{Bounds, FOUND_MAX};
use fen_ledger::{AccountSearch, Direction, Period, StatementQuery};
use fen_terms::Day;

/// What gives an account its place in a chart.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum BalanceSource {
    /// The account's code.
    Code(u16),
    /// A control account of loans.
    Loans {
        /// What it is for.
        role: Role,
        /// The part of its id that names the product; `None` for those of all products together.
        product: Option<u64>,
    },
}

impl BalanceSource {
    /// What an account is placed by. One that took the other side of a control account has the place of that.
    pub fn of(account: &Account) -> Self {
        let (id, code) = internal::offset_control_account(account).unwrap_or((account.id, account.code.get()));
        Self::from_control_id(id).filter(|_| Self::role(code).is_some()).unwrap_or(Self::Code(code))
    }

    /// Of what would be a control account by its id.
    fn from_control_id(id: AccountId) -> Option<Self> {
        let [role, product @ ..] = u64::try_from(id.get() & u128::from(u64::MAX)).ok()?.to_le_bytes();
        let role = Role::ALL.iter().find(|candidate| candidate.number() == role)?;
        let is_internal = id.get() >> 64 == u128::from(u64::MAX);
        let product = product.iter().rev().fold(0, |bits: u64, byte| bits << 8 | u64::from(*byte));
        is_internal.then_some(Self::Loans { role: *role, product: Some(product) })
    }

    /// The role of control accounts with this code.
    pub fn role(code: u16) -> Option<Role> {
        let number = code.checked_sub(CONTROL_CODE)?;
        Role::ALL.iter().find(|role| u16::from(role.number()) == number).copied()
    }
}

/// What accounts of one kind come to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SourceBalance {
    /// The currency, or another asset, by its number.
    pub ledger: u32,
    /// What places them.
    pub source: BalanceSource,
    /// How many they are.
    pub accounts: u64,
    /// What was debited and credited.
    pub sum: DebitsAndCredits,
    /// What accounts with more debits have more, and what those with more credits have.
    pub balances: DebitsAndCredits,
}

/// All that the books held at the end of a business date, or hold now. `splits` says of which roles products are told apart.
///
/// # Errors
/// Any [`AccountingFault`].
pub fn source_balances(
    books: &dyn Connection,
    as_of: Option<BusinessDate>,
    splits: &dyn Fn(Role) -> bool,
) -> Result<Vec<SourceBalance>, AccountingError> {
    let mut all = Vec::new();
    for line in books.trial_balance(as_of)? {
        let role = BalanceSource::role(line.code).filter(|_| line.role.is_some());
        if role.is_none_or(|role| !splits(role)) && line.code != internal::CLOSING {
            let source = role
                .map_or(BalanceSource::Code(line.code), |role| BalanceSource::Loans { role, product: None });
            let sum = DebitsAndCredits { debits: line.debits, credits: line.credits };
            let balances = DebitsAndCredits { debits: line.debit_balances, credits: line.credit_balances };
            all.push(SourceBalance { ledger: line.ledger, source, accounts: line.accounts, sum, balances });
            continue;
        }
        for account in accounts(books, line.ledger, line.code)? {
            let balances = match as_of {
                Some(date) => opening_and_closing(books, account.id, None, date)?.1,
                None => account_balances(&account),
            };
            let source = BalanceSource::of(&account);
            let sum = posted(&balances);
            all.push(SourceBalance { ledger: line.ledger, source, accounts: 1, sum, balances: sum });
        }
    }
    Ok(all)
}

fn account_balances(account: &Account) -> Balances {
    Balances {
        debits_pending: account.debits_pending,
        debits_posted: account.debits_posted,
        credits_pending: account.credits_pending,
        credits_posted: account.credits_posted,
    }
}

/// What was posted to an account.
pub fn posted(balances: &Balances) -> DebitsAndCredits {
    DebitsAndCredits::of(balances.debits_posted, balances.credits_posted)
}

/// Every account of a code in a ledger, in the order of opening.
///
/// # Errors
/// Any [`AccountingFault`].
pub fn accounts(books: &dyn Connection, ledger: u32, code: u16) -> Result<Vec<Account>, AccountingError> {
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

/// A page of them, and the cursor of the next.
///
/// # Errors
/// Any [`AccountingFault`].
pub fn accounts_page(
    books: &dyn Connection,
    ledger: u32,
    code: u16,
    after: Option<String>,
) -> Result<(Vec<Account>, Option<String>), AccountingError> {
    let search = AccountSearch {
        ledger: Bounds::only(LedgerCode::new(ledger)),
        code: Bounds::only(Code::new(code)),
        limit: FOUND_MAX,
        ..AccountSearch::default()
    };
    Ok(books.find_accounts(search, Period::All, after)?)
}

/// What an account had before the first of some business dates, or before all, and at the end of the last one.
///
/// # Errors
/// Any [`AccountingFault`].
pub fn opening_and_closing(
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
    let corruption_error = || {
        let errors: Vec<&str> = statement.faults.iter().map(AsRef::as_ref).collect();
        AccountingError::Corrupt(errors.join("; "))
    };
    Ok((statement.opening.ok_or_else(corruption_error)?, statement.closing.ok_or_else(corruption_error)?))
}

/// Whether a record posts something.
pub(crate) fn is_posting(transfer: &Transfer) -> bool {
    let non_posting = TransferFlags::PENDING.with(TransferFlags::VOID_PENDING_TRANSFER).with(TransferFlags::EXPIRY);
    !transfer.flags.intersects(non_posting)
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_book::loan::control::{control_account, product_bits};

    #[test]
    fn accounts_are_mapped_by_role_or_code() {
        let account = |id, code| Account { id, code: Code::new(code), ..Account::default() };
        let control = account(control_account(101, Role::FeeIncome), CONTROL_CODE + 5);
        let fee_source = BalanceSource::Loans { role: Role::FeeIncome, product: Some(product_bits(101)) };
        assert_eq!(BalanceSource::of(&control), fee_source);
        assert_eq!(BalanceSource::of(&internal::closing(&control)), fee_source, "the other side has the same place");
        let deposit_control = account(AccountId::new(u128::from(u64::MAX) << 64 | 0x65f0), 9_050);
        assert_eq!(BalanceSource::of(&internal::closing(&deposit_control)), BalanceSource::Code(9_050));
        assert_eq!(
            BalanceSource::of(&account(AccountId::new(7), CONTROL_CODE + 5)),
            BalanceSource::Code(9_005)
        );
        assert_eq!(BalanceSource::of(&internal::position(840)), BalanceSource::Code(internal::POSITION));
    }
}
