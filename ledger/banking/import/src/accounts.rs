//! The customer accounts that a file refers to.

use crate::error::ImportError;
use crate::row_error::RowError;
use crate::target::ImportTarget;
use fen_book::{AccountId, EVENTS_MAX};
use fen_tabular::{is_total_label, pad_with_zeros, strip_leading_zeros};
use std::collections::{HashMap, HashSet};

/// The maximum number of ids under which one account is looked up.
const LEGACY_IDS_PER_ACCOUNT_MAX: usize = 8;

/// The maximum number of digits in an account number.
const ACCOUNT_NUMBER_DIGITS_MAX: usize = 34;

/// The number of accounts that are probed to find out how many leading zeros their numbers had.
const PADDING_PROBE_ACCOUNTS_MAX: usize = 256;

/// A customer account as named in the file.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct SourceFileAccount {
    /// The name in the file.
    pub(crate) name: Box<str>,
    /// The id in the ledger.
    pub(crate) id: u128,
    /// The ids under which an earlier release may have opened it.
    pub(crate) former_ids: Vec<u128>,
    /// Its currency.
    pub(crate) ledger: u32,
}

/// All accounts seen in the file so far.
#[derive(Default, Debug)]
pub(crate) struct ImportedAccounts {
    by_name: HashMap<Box<str>, u32>,
    /// The index by id. An IBAN with and without spaces is the same account.
    by_id: HashMap<u128, u32>,
    /// The index by account number without leading zeros.
    by_unpadded_number: HashMap<Box<str>, u32>,
    list: Vec<SourceFileAccount>,
}

impl ImportedAccounts {
    /// Returns the account at an index.
    pub(crate) fn get(&self, index: u32) -> &SourceFileAccount {
        &self.list[index as usize]
    }

    /// Iterates over all accounts in index order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &SourceFileAccount> {
        self.list.iter()
    }

    /// Returns the number of accounts.
    pub(crate) fn len(&self) -> usize {
        self.list.len()
    }

    /// Removes the most recently added account if its name is really the label of a total.
    pub(crate) fn discard_total_row_account(&mut self, index: u32) {
        let is_last = index as usize + 1 == self.list.len();
        if is_last && self.list.last().is_some_and(|account| is_total_label(&account.name)) {
            self.list.pop();
            self.by_name.retain(|_, existing_index| *existing_index != index);
            self.by_id.retain(|_, existing_index| *existing_index != index);
        }
    }

    /// Switches accounts to a former id if they exist in the ledger only under that id.
    pub(crate) fn resolve_legacy_account_ids(&mut self, books: &ImportTarget) -> Result<(), ImportError> {
        let mut named: Vec<&mut SourceFileAccount> =
            self.list.iter_mut().filter(|account| !account.former_ids.is_empty()).collect();
        for accounts in named.chunks_mut(EVENTS_MAX / LEGACY_IDS_PER_ACCOUNT_MAX) {
            let ids =
                accounts.iter().flat_map(|account| std::iter::once(&account.id).chain(&account.former_ids));
            let ids: Vec<u128> = ids.copied().collect();
            let found = existing_accounts(books, &ids)?;
            for account in accounts {
                let exists = |id: &u128| found.get(id) == Some(&account.ledger);
                if !exists(&account.id)
                    && let Some(former) = account.former_ids.iter().copied().find(exists)
                {
                    account.id = former;
                }
            }
        }
        Ok(())
    }

    /// Resolves accounts whose leading zeros a spreadsheet has stripped to their ids in the ledger. `id`
    /// derives an id from a name.
    pub(crate) fn resolve_leading_zeros(
        &mut self,
        books: &ImportTarget,
        id: &dyn Fn(&str) -> u128,
    ) -> Result<(), ImportError> {
        let is_number = |account: &SourceFileAccount| {
            pad_with_zeros(&account.name, ACCOUNT_NUMBER_DIGITS_MAX).is_some()
                && strip_leading_zeros(&account.name).is_none()
        };
        let mut unresolved: Vec<&mut SourceFileAccount> =
            self.list.iter_mut().filter(|account| is_number(account)).collect();
        let ids: Vec<u128> = unresolved.iter().map(|account| account.id).collect();
        let found = existing_accounts(books, &ids)?;
        unresolved.retain(|account| found.get(&account.id) != Some(&account.ledger));
        // All account numbers of a bank have the same length.
        let mut lengths = HashSet::new();
        for account in unresolved.iter().take(PADDING_PROBE_ACCOUNTS_MAX) {
            let names = (account.name.len() + 1..=ACCOUNT_NUMBER_DIGITS_MAX)
                .map(|digits| (digits, pad_with_zeros(&account.name, digits)));
            let candidates: Vec<(usize, u128)> =
                names.filter_map(|(digits, name)| Some((digits, id(&name?)))).collect();
            let ids: Vec<u128> = candidates.iter().map(|(_, id)| *id).collect();
            let found = self::existing_accounts(books, &ids)?;
            lengths.extend(
                candidates
                    .iter()
                    .filter(|(_, id)| found.get(id) == Some(&account.ledger))
                    .map(|(digits, _)| *digits),
            );
        }
        for digits in lengths {
            let ids: Vec<u128> = unresolved
                .iter()
                .filter_map(|account| pad_with_zeros(&account.name, digits))
                .map(|name| id(&name))
                .collect();
            let found = self::existing_accounts(books, &ids)?;
            for account in &mut unresolved {
                let id = pad_with_zeros(&account.name, digits).map(|name| id(&name));
                if let Some(id) = id.filter(|id| found.get(id) == Some(&account.ledger)) {
                    account.id = id;
                }
            }
        }
        Ok(())
    }

    /// Returns the index of an account, adding it if it is new.
    pub(crate) fn find_or_add(
        &mut self,
        name: &str,
        ledger: u32,
        ids: impl FnOnce() -> Result<(u128, Vec<u128>), RowError>,
    ) -> Result<u32, RowError> {
        let check_ledger = |index: u32| {
            let existing_ledger = self.get(index).ledger;
            let other = || RowError::LedgerConflict { name: name.to_owned(), existing_ledger, ledger };
            if existing_ledger == ledger { Ok(index) } else { Err(other()) }
        };
        if let Some(index) = self.by_name.get(name) {
            return check_ledger(*index);
        }
        let (id, former) = ids()?;
        if let Some(index) = self.by_id.get(&id).copied() {
            check_ledger(index)?;
            self.by_name.insert(name.into(), index);
            return Ok(index);
        }
        let digits = strip_leading_zeros(name).unwrap_or(name);
        let is_number = digits.bytes().all(|byte| byte.is_ascii_digit());
        if let Some(other) =
            self.by_unpadded_number.get(digits).filter(|_| is_number).map(|other| self.get(*other))
        {
            return Err(RowError::LeadingZerosStripped {
                name: name.to_owned(),
                other: other.name.to_string(),
            });
        }
        let account = SourceFileAccount { name: name.into(), id, former_ids: former, ledger };
        let index = u32::try_from(self.list.len()).map_err(|_| RowError::TooManyAccounts)?;
        self.list.push(account);
        self.by_name.insert(name.into(), index);
        self.by_id.insert(id, index);
        if is_number {
            self.by_unpadded_number.insert(digits.into(), index);
        }
        Ok(index)
    }
}

/// Returns those of these accounts that exist, with their ledger codes.
fn existing_accounts(books: &ImportTarget, ids: &[u128]) -> Result<HashMap<u128, u32>, ImportError> {
    let mut existing_accounts = HashMap::new();
    for ids in ids.chunks(EVENTS_MAX) {
        let ids: Vec<AccountId> = ids.iter().copied().map(AccountId::new).collect();
        let found = books.accounts_per_shard(&ids)?.into_iter().flatten();
        existing_accounts.extend(found.map(|account| (account.id.get(), account.ledger.get())));
    }
    Ok(existing_accounts)
}
