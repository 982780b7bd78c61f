//! Finds an account's recent loans, which the stored index does not have yet.
//!
//! The first lookup builds the index, so a replica that serves none pays nothing. It takes four bytes per account and
//! per loan. A loan's account never changes, and no record is removed.

use super::LoanSlot;
use crate::index::to_usize;
use crate::quantity::AccountSlot;
use std::num::NonZeroU32;
use std::sync::OnceLock;

/// The index. A clone starts without it, because previews clone the book.
#[derive(Default)]
pub(super) struct RecentLoansByAccount(OnceLock<Chains>);

impl Clone for RecentLoansByAccount {
    fn clone(&self) -> Self {
        Self::default()
    }
}

/// Links each account's loans from newest to oldest. A link is a position in `previous`, plus one.
#[derive(Default)]
struct Chains {
    newest_by_account: Vec<Option<NonZeroU32>>,
    previous: Vec<Option<NonZeroU32>>,
}

impl Chains {
    fn push(&mut self, account: AccountSlot) {
        let account = to_usize(account.get());
        if self.newest_by_account.len() <= account {
            self.newest_by_account.resize(account.saturating_add(1), None);
        }
        self.previous.push(self.newest_by_account[account]);
        self.newest_by_account[account] = u32::try_from(self.previous.len()).ok().and_then(NonZeroU32::new);
    }
}

impl RecentLoansByAccount {
    /// Records the account of the next loan.
    pub(super) fn add(&mut self, account: AccountSlot) {
        if let Some(chains) = self.0.get_mut() {
            chains.push(account);
        }
    }

    /// Returns an account's loans in order of creation. `recent` has the account of each loan from the slot `first` on.
    /// The index must be replaced whenever `first` changes.
    pub(super) fn find(
        &self,
        account: AccountSlot,
        first: LoanSlot,
        recent: impl Iterator<Item = AccountSlot>,
    ) -> Vec<LoanSlot> {
        let chains = self.0.get_or_init(|| {
            let mut chains = Chains::default();
            recent.for_each(|account| chains.push(account));
            chains
        });
        let position = |link: NonZeroU32| link.get().saturating_sub(1);
        let newest = chains.newest_by_account.get(to_usize(account.get())).copied().flatten();
        let links = std::iter::successors(newest, |link| chains.previous[to_usize(position(*link))]);
        let mut slots: Vec<LoanSlot> = links.map(|link| first.saturating_add(position(link))).collect();
        slots.reverse();
        slots
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn loans_from_before_and_after_the_first_lookup_are_found() {
        let (mut index, mut accounts) = (RecentLoansByAccount::default(), Vec::new());
        for (count, account) in [3, 0, 3, 7, 0, 3, 9].map(AccountSlot::new).into_iter().enumerate() {
            accounts.push(account);
            index.add(account);
            for wanted in (0..12).map(AccountSlot::new).filter(|_| count >= 2) {
                let scanned = (100..).zip(&accounts).filter(|(_, account)| **account == wanted);
                let expected: Vec<_> = scanned.map(|(slot, _)| slot).collect();
                assert_eq!(index.find(wanted, 100, accounts.iter().copied()), expected);
                assert_eq!(index.clone().find(wanted, 100, accounts.iter().copied()), expected);
            }
        }
    }
}
