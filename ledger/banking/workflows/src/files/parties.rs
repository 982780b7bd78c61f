//! A payment file's totals by payer and by payee, for its approver.

use super::{PaymentFiles, PaymentFilesError};
use fen_book::payment_files::BatchEntry;
use fen_payments::file_store::FileStoreError;
use fen_payments::item::FileElement;
use std::cmp::Reverse;
use std::collections::HashMap;

/// The total of a file's items for one account and currency.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PartyTotal {
    /// The id of the payer's or payee's account.
    pub account: u128,
    /// The ISO 4217 numeric code of the currency.
    pub ledger: u32,
    /// The number of the file's items for this account and currency.
    pub item_count: u64,
    /// The sum of the items' amounts, in minor units. A repayment of whatever is due counts as zero.
    pub amount: u128,
}

/// The payers and payees of a file, each with the largest total first.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct FileParties {
    /// The debited accounts.
    pub payers: Vec<PartyTotal>,
    /// The credited accounts.
    pub payees: Vec<PartyTotal>,
}

fn sort_totals_descending(totals: HashMap<(u128, u32), PartyTotal>) -> Vec<PartyTotal> {
    let mut totals: Vec<PartyTotal> = totals.into_values().collect();
    totals.sort_unstable_by_key(|total| (Reverse(total.amount), total.account, total.ledger));
    totals
}

impl PaymentFiles<'_> {
    /// Adds up a file's valid items by payer and by payee. An account that an item leaves to its loan is omitted.
    ///
    /// # Errors
    /// Returns an error if the file is not stored locally or cannot be read.
    pub fn totals_by_party(&self, entry: &BatchEntry) -> Result<FileParties, PaymentFilesError> {
        let stored = self.store.open_entry(entry)?;
        let mut source = stored.open_items()?;
        let (mut payers, mut payees) = (HashMap::new(), HashMap::new());
        while let Some(element) = source.next_element().map_err(FileStoreError::from)? {
            let FileElement::Item(item) = element else { continue };
            for (totals, account) in
                [(&mut payers, item.debit_account_id), (&mut payees, item.credit_account_id)]
            {
                if account != 0 && item.error.is_none() {
                    let empty = PartyTotal { account, ledger: item.ledger, item_count: 0, amount: 0 };
                    let total: &mut PartyTotal = totals.entry((account, item.ledger)).or_insert(empty);
                    total.item_count += 1;
                    total.amount = total.amount.saturating_add(item.specified_amount());
                }
            }
        }
        Ok(FileParties { payers: sort_totals_descending(payers), payees: sort_totals_descending(payees) })
    }
}
