//! The erasures of an embedded ledger's remittance texts, which are listed next to its payment files.

use super::location::{CUSTOMER_FILE_DIR, DEFAULT_PAYMENT_FILES_DIR};
use crate::exit::{Failure, file_failure};
use data_encoding::HEXLOWER;
use fen_book::payment_files::BatchFile;
use fen_connection::Connection;
use fen_customers::{CustomerStore, ErasureList};
use fen_ledger::{Clock as _, SystemClock};
use fen_workflows::files::{PaymentFiles, PaymentFilesError};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

/// One run of `fen batch erase`, `fen batch standing erase` or `fen customer erase`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum TextErasure {
    /// The texts of a whole file, or of the item with this end-to-end id.
    File { id: String, item: Option<String> },
    /// The texts of a standing instruction.
    Instruction { name: String },
    /// The texts that name a customer. The time tells it from a later erasure of the same customer.
    Customer { number: u64, erased_at: u64 },
}

fn file_id(file: &BatchFile) -> String {
    format!("{:032x}-{}", file.key, HEXLOWER.encode(&file.content))
}

impl TextErasure {
    pub(crate) fn of_file(file: &BatchFile, item: Option<String>) -> Self {
        Self::File { id: file_id(file), item }
    }

    pub(crate) fn of_customer(number: u64) -> Self {
        Self::Customer { number, erased_at: SystemClock.now().get() }
    }

    pub(crate) fn list(data: &Path) -> ErasureList {
        ErasureList(data.join(DEFAULT_PAYMENT_FILES_DIR))
    }

    /// Records a completed erasure for later backups. A cluster has no data directory here, and keeps its own records.
    pub(crate) fn record(&self, data: Option<&Path>) -> Result<(), Failure> {
        data.map_or(Ok(()), |data| Self::list(data).append([self]).map_err(file_failure(data)))
    }

    /// Repeats the erasures that a restored ledger lacks, and returns how many of them found texts.
    pub(crate) fn repeat(
        erasures: &BTreeSet<Self>,
        ledger: &dyn Connection,
        data: &Path,
    ) -> Result<usize, Failure> {
        let list = Self::list(data);
        let own = list.read().map_err(file_failure(data))?;
        let customers = Arc::new(CustomerStore::new(data.join(CUSTOMER_FILE_DIR), 0));
        let files = PaymentFiles::new(ledger, list.0.clone(), Some(customers));
        let erase = || -> Result<usize, PaymentFilesError> {
            let stored = files.list_files()?.into_iter();
            let entries: BTreeMap<_, _> = stored.map(|entry| (file_id(&entry.file), entry)).collect();
            let mut count = 0;
            for erasure in erasures.difference(&own) {
                let erased = match erasure {
                    Self::File { id, item } => {
                        let Some(entry) = entries.get(id) else { continue };
                        files.erase_remittance_texts(entry, item.as_deref())?
                    }
                    Self::Instruction { name } => files.erase_standing_instruction_texts(name)?,
                    Self::Customer { number, .. } => files.erase_texts_of_customer(*number)?,
                };
                count += usize::from(erased.had_texts);
            }
            Ok(count)
        };
        erase().map_err(|error| Failure::unreachable(format!("cannot repeat an erasure of texts: {error}")))
    }
}
