//! The names that a file gives to its payees, so that a reviewer can compare them with the account holders.

use super::{PaymentFiles, PaymentFilesError};
use fen_book::AccountId;
use fen_book::payment_files::BatchEntry;
use fen_payments::file_store::FileStoreError;
use fen_payments::item::{FileElement, ItemSource};
use fen_payments::rules::PaymentFileRules;
use fen_payments::uploads;
use std::collections::BTreeSet;
use std::io::BufReader;
use std::path::Path;

/// The maximum number of distinct payees that are returned.
pub const NAMED_PAYEES_MAX: usize = 2_000;

/// Distinct pairs of a credited account and the name that an item gives to its holder.
pub type NamedPayees = BTreeSet<(AccountId, String)>;

fn collect_named_payees(source: &mut dyn ItemSource) -> Result<NamedPayees, FileStoreError> {
    let mut payees = NamedPayees::new();
    while payees.len() < NAMED_PAYEES_MAX
        && let Some(element) = source.next_element()?
    {
        let FileElement::Item(item) = element else { continue };
        let name = item.payer_texts.as_ref().map_or("", |texts| texts.creditor.name.trim());
        if item.credit_account_id != 0 && item.error.is_none() && !name.is_empty() {
            payees.insert((AccountId::new(item.credit_account_id), name.to_owned()));
        }
    }
    Ok(payees)
}

/// Returns the named payees of a file that has not been submitted.
///
/// # Errors
/// Returns an error if the file cannot be read.
pub fn named_payees(path: &Path, rules: &PaymentFileRules) -> Result<NamedPayees, PaymentFilesError> {
    let file = uploads::open(path).map_err(|error| FileStoreError::Io(path.to_owned(), error))?;
    let mut source = fen_payments::open::open(BufReader::new(file), rules).map_err(FileStoreError::from)?;
    Ok(collect_named_payees(source.as_mut())?)
}

impl PaymentFiles<'_> {
    /// Returns the named payees of a submitted file.
    ///
    /// # Errors
    /// Returns an error if the file is not stored locally or cannot be read.
    pub fn named_payees(&self, entry: &BatchEntry) -> Result<NamedPayees, PaymentFilesError> {
        let stored = self.store.open_entry(entry)?;
        let mut source = stored.open_items()?;
        Ok(collect_named_payees(source.as_mut())?)
    }
}
