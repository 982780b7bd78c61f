//! Resolves accounts that an earlier release opened for an IBAN under a different id.
//!
//! An IBAN maps to the same account id in every file and bank. Releases before 0.3 derived the id from the
//! rules' `namespace`, if set, and imports used their own derivation. If such a legacy account exists in the
//! ledger and the IBAN's current id does not, payments use the legacy account, as before.

use crate::item::{FileElement, ItemSource, PaymentFileFormat, PaymentItem};
use crate::ledger::LedgerError;
use crate::reason::{FileError, Reason};
use fen_book::AccountId;
use std::collections::{HashSet, VecDeque};

/// The number of items looked up per batch.
const LOOKUP_BATCH_SIZE: usize = 1_024;

/// A callback that returns which of the given accounts exist in the ledger.
pub type ExistingAccountsLookup<'b> = dyn Fn(&[AccountId]) -> Result<HashSet<AccountId>, LedgerError> + 'b;

/// An item source that resolves account ids to accounts that exist in the ledger.
pub struct AccountResolvingSource<'b, S> {
    source: S,
    existing_accounts: &'b ExistingAccountsLookup<'b>,
    lookahead: VecDeque<FileElement>,
}

impl<'b, S: ItemSource> AccountResolvingSource<'b, S> {
    /// Wraps another source.
    pub fn new(source: S, existing_accounts: &'b ExistingAccountsLookup<'b>) -> Self {
        Self { source, existing_accounts, lookahead: VecDeque::new() }
    }

    /// Reads ahead from an item that may refer to a legacy account id, and resolves the buffered items in one
    /// lookup.
    fn look_up(&mut self, first: FileElement) -> Result<(), FileError> {
        self.lookahead.push_back(first);
        while self.lookahead.len() < LOOKUP_BATCH_SIZE
            && let Some(record) = self.source.next_element()?
        {
            self.lookahead.push_back(record);
        }
        let items = self
            .lookahead
            .iter()
            .filter_map(as_item)
            .filter_map(|item| Some((item, item.legacy_account_ids.as_ref()?)));
        let ids = items.flat_map(|(item, legacy)| {
            legacy
                .debit
                .iter()
                .chain(&legacy.credit)
                .copied()
                .chain([item.debit_account_id, item.credit_account_id])
        });
        let ids: Vec<AccountId> = ids.filter(|id| *id != 0).map(AccountId::new).collect();
        let known = (self.existing_accounts)(&ids)
            .map_err(|error| FileError::with_reason(Reason::Narrative, "", error.to_string()))?;
        for record in &mut self.lookahead {
            let FileElement::Item(item) = record else { continue };
            let Some(legacy) = item.legacy_account_ids.take() else { continue };
            for (current_id, legacy) in
                [(&mut item.debit_account_id, legacy.debit), (&mut item.credit_account_id, legacy.credit)]
            {
                let exists = |id: &u128| known.contains(&AccountId::new(*id));
                if !exists(current_id) {
                    *current_id = legacy.into_iter().find(exists).unwrap_or(*current_id);
                }
            }
        }
        Ok(())
    }
}

fn as_item(record: &FileElement) -> Option<&PaymentItem> {
    if let FileElement::Item(item) = record { Some(item) } else { None }
}

impl<S: ItemSource> ItemSource for AccountResolvingSource<'_, S> {
    fn next_element(&mut self) -> Result<Option<FileElement>, FileError> {
        if let Some(record) = self.lookahead.pop_front() {
            return Ok(Some(record));
        }
        let Some(record) = self.source.next_element()? else { return Ok(None) };
        if as_item(&record).is_none_or(|item| item.legacy_account_ids.is_none()) {
            return Ok(Some(record));
        }
        self.look_up(record)?;
        Ok(self.lookahead.pop_front())
    }

    fn format(&self) -> PaymentFileFormat {
        self.source.format()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::open::open;
    use crate::rules::PaymentFileRules;

    #[test]
    fn payment_uses_the_account_that_exists() {
        let rules = PaymentFileRules::parse(
            "namespace = \"bank\"\n[every]\nact = \"transfer\"\ncurrency = \"EUR\"\ndebit_account = \"1\"",
        )
        .unwrap();
        let file = "id,credit_account,amount\na,DE89 3704 0044 0532 0130 00,5.00\nb,2,1.00\n";
        let credits = |known: &ExistingAccountsLookup<'_>| -> Vec<u128> {
            let mut source = AccountResolvingSource::new(open(file.as_bytes(), &rules).unwrap(), known);
            let mut credits = Vec::new();
            while let Some(record) = source.next_element().unwrap() {
                credits.extend(as_item(&record).map(|item| item.credit_account_id));
            }
            credits
        };
        let current_id = crate::values::account_id_from_iban("DE89370400440532013000").unwrap();
        assert_eq!(credits(&|_| Ok(HashSet::new())), [current_id, 2]);
        let legacy = rules.id_for_name("DE89 3704 0044 0532 0130 00").unwrap();
        let id_set =
            |ids: &[u128]| -> HashSet<AccountId> { ids.iter().copied().map(AccountId::new).collect() };
        assert_eq!(credits(&|_| Ok(id_set(&[legacy]))), [legacy, 2]);
        assert_eq!(credits(&|_| Ok(id_set(&[legacy, current_id]))), [current_id, 2]);
    }
}
