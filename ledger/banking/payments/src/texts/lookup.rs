//! Looks up the remittance texts of any payment, first in local files and then on the cluster's nodes.

use super::instructions::is_instruction_key;
use super::nodes::open_remote_text_store;
use super::store::FileRemittanceStore;
use super::{HAS_LOANS_MARKER_FILE, RemittanceInfo, RemittanceNodes, upper_half};
use crate::ids::FileIds;
use crate::item::PaymentItem;
use fen_book::TransferFlags;
use fen_book::clearing::is_clearing;
use fen_ledger::{StatementLine, loan_posting};
use fen_terms::Day;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::sync::Arc;
use uuid::{Uuid, Version};

/// The maximum number of postings of one loan event. They have consecutive timestamps.
const LOAN_EVENT_POSTINGS_MAX: u64 = 32;

/// The number of days before its booking date for which the id of a collection attempt is recognised.
const COLLECTION_LOOKBACK_DAYS: i64 = 366;

/// The number of days before the booking date whose collection ids the first search tries. A collection on a
/// retry day usually has the id of its first day.
const RECENT_COLLECTION_DAYS: i64 = 14;

/// The maximum number of open stores. The most recently used stay open.
const OPEN_STORES_MAX: usize = 64;

/// A lookup of remittance texts across all payment files. See the module documentation.
#[derive(Debug)]
pub struct RemittanceStore {
    /// The directory of each file, by key.
    directories: HashMap<u128, PathBuf>,
    fallback_nodes: Option<Arc<dyn RemittanceNodes>>,
    /// The files whose texts are on the nodes. Loaded on the first lookup of a file that is not local.
    remote_file_keys: Option<HashSet<u128>>,
    /// The open stores, most recently used first. Statements tend to list a file's payments consecutively.
    open_stores: Vec<(u128, Option<FileRemittanceStore>)>,
    /// The files with loans, with the last match first. Loaded on the first loan lookup.
    files_with_loans: Option<Vec<u128>>,
    /// The files of standing instruction texts, with the last match first. Loaded on first use.
    instruction_files: Option<Vec<u128>>,
    /// The loan, timestamp and texts of the last loan event whose first posting was looked up.
    last_loan_event: Option<(u128, u64, Option<RemittanceInfo>)>,
}

impl RemittanceStore {
    pub(crate) fn new(directories: HashMap<u128, PathBuf>) -> Self {
        Self {
            directories,
            fallback_nodes: None,
            remote_file_keys: None,
            open_stores: Vec::new(),
            files_with_loans: None,
            instruction_files: None,
            last_loan_event: None,
        }
    }

    /// Adds the nodes of a cluster as a source.
    #[must_use]
    pub fn with_nodes(self, nodes: Option<Arc<dyn RemittanceNodes>>) -> Self {
        Self { fallback_nodes: nodes, ..self }
    }

    /// Returns the texts of a statement line, or `None` if it is not from a known file or was erased.
    pub fn remittance_for_statement_line(&mut self, line: &StatementLine) -> Option<RemittanceInfo> {
        // Plain payments carry their file's key, whereas loan postings carry the loan id.
        if loan_posting(&line.transfer).is_some() {
            return self.remittance_for_loan_posting(line);
        }
        self.remittance_for_payment(&line.transfer)
    }

    /// Like [`Self::remittance_for_statement_line`], for a transfer that is not a loan posting.
    pub fn remittance_for_payment(&mut self, transfer: &fen_book::Transfer) -> Option<RemittanceInfo> {
        let (key, id) = (transfer.user_data_128, transfer.id.get());
        if key == 0 || !self.file_has_remittance_texts(key) {
            return None;
        }
        let is_leg_post = transfer.flags.contains(TransferFlags::POST_PENDING_TRANSFER)
            && is_clearing(transfer.debit_account_id);
        self.with_text_store(key, |store| {
            if is_leg_post { store.find_texts_for_leg_post(id) } else { store.find_texts(id) }
        })
    }

    /// Returns the texts of a loan posting. An event's first posting has the event's id, which identifies the
    /// item. Its other postings have bank-generated ids.
    fn remittance_for_loan_posting(&mut self, line: &StatementLine) -> Option<RemittanceInfo> {
        let transfer = &line.transfer;
        let (id, loan, timestamp) = (transfer.id.get(), transfer.user_data_128, transfer.timestamp.get());
        if upper_half(id) == u64::MAX {
            let (event_loan, first_timestamp, info) = self.last_loan_event.as_ref()?;
            let is_same = *event_loan == loan
                && (*first_timestamp..*first_timestamp + LOAN_EVENT_POSTINGS_MAX).contains(&timestamp);
            return info.clone().filter(|_| is_same);
        }
        let day = line.booked_on.day().unwrap_or(Day::MIN);
        let mut with_loans = self.files_with_loans.take().unwrap_or_else(|| self.files_with_loans());
        let mut search = |days: &[Day]| {
            with_loans.iter().enumerate().find_map(|(index, key)| {
                let info = self.with_text_store(*key, |store| match store.find_texts(id)? {
                    Some(info) => Ok(Some(info)),
                    None => store.find_texts_for_collection(id, loan, days),
                });
                Some((index, info?))
            })
        };
        let days_before =
            |ages: RangeInclusive<i64>| -> Vec<Day> { ages.filter_map(|age| day.plus_days(-age)).collect() };
        // Only a derived id can be that of a collection. The search of older days is slower, so it comes last.
        let found = if Uuid::from_u128(id).get_version() == Some(Version::Sha1) {
            search(&days_before(0..=RECENT_COLLECTION_DAYS))
                .or_else(|| search(&days_before(RECENT_COLLECTION_DAYS + 1..=COLLECTION_LOOKBACK_DAYS)))
        } else {
            search(&[])
        };
        if let Some((index, _)) = found {
            with_loans.swap(0, index);
        }
        self.files_with_loans = Some(with_loans);
        let found = found.map(|(_, info)| info);
        self.last_loan_event = Some((loan, timestamp, found.clone()));
        found
    }

    /// Returns the texts with which a standing instruction was created.
    pub fn remittance_for_instruction(&mut self, name: &str) -> Option<RemittanceInfo> {
        let instruction = PaymentItem { end_to_end_id: name.to_owned(), ..PaymentItem::default() };
        let mut instruction_files =
            self.instruction_files.take().unwrap_or_else(|| self.instruction_file_keys());
        let found = instruction_files.iter().enumerate().find_map(|(index, key)| {
            let payment_id = FileIds::from_key(*key).item_id(&instruction, 0);
            Some((index, self.with_text_store(*key, |store| store.find_texts(payment_id))?))
        });
        if let Some((index, _)) = found {
            instruction_files.swap(0, index);
        }
        self.instruction_files = Some(instruction_files);
        found.map(|(_, info)| info)
    }

    fn instruction_file_keys(&self) -> Vec<u128> {
        let on_nodes =
            self.fallback_nodes.iter().flat_map(|nodes| nodes.list_file_keys(false).unwrap_or_default());
        let keys: BTreeSet<u128> = self.directories.keys().copied().chain(on_nodes).collect();
        keys.into_iter().filter(|key| is_instruction_key(*key)).collect()
    }

    fn files_with_loans(&self) -> Vec<u128> {
        let local =
            self.directories.iter().filter(|(_, directory)| directory.join(HAS_LOANS_MARKER_FILE).exists());
        let mut keys: HashSet<u128> = local.map(|(key, _)| *key).collect();
        // If the nodes are unreachable, the statement has fewer texts but is otherwise correct.
        keys.extend(
            self.fallback_nodes.iter().flat_map(|nodes| nodes.list_file_keys(true).unwrap_or_default()),
        );
        keys.into_iter().collect()
    }

    /// Returns whether a file has texts, so that other values in the same field are skipped without a
    /// request.
    pub(super) fn file_has_remittance_texts(&mut self, key: u128) -> bool {
        if self.directories.contains_key(&key) {
            return true;
        }
        let Some(nodes) = &self.fallback_nodes else { return false };
        let load_keys = || nodes.list_file_keys(false).unwrap_or_default().into_iter().collect();
        self.remote_file_keys.get_or_insert_with(load_keys).contains(&key)
    }

    pub(super) fn with_text_store<T>(
        &mut self,
        key: u128,
        find: impl FnOnce(&mut FileRemittanceStore) -> std::io::Result<Option<T>>,
    ) -> Option<T> {
        let index = self.open_stores.iter().position(|(open_key, _)| *open_key == key);
        let (_, mut store) = match index {
            Some(index) => self.open_stores.remove(index),
            None => (key, self.open_store(key)),
        };
        let found = store.as_mut().and_then(|store| find(store).ok().flatten());
        self.open_stores.insert(0, (key, store));
        self.open_stores.truncate(OPEN_STORES_MAX);
        found
    }

    fn open_store(&self, key: u128) -> Option<FileRemittanceStore> {
        let file_ids = FileIds::from_key(key);
        let local = self
            .directories
            .get(&key)
            .and_then(|directory| FileRemittanceStore::open(directory, file_ids).ok());
        local.or_else(|| open_remote_text_store(self.fallback_nodes.as_ref()?, file_ids).ok()?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::item::{FileElement, ItemOperation, PayerTexts, PaymentFileFormat};
    use crate::texts::{FILE_NAMES, RecordWriter, build_text_index};
    use fen_book::payment_files::BatchAcceptanceMode;
    use fen_book::{Balances, BusinessDate, RecordNumber, Transfer, TransferId};
    use std::fs::File;

    #[test]
    fn recent_collection_is_found_without_opening_other_files() {
        let (directory, file_ids) = (tempfile::tempdir().unwrap(), FileIds::new("party", "M"));
        let item = PaymentItem {
            end_to_end_id: "C-1".to_owned(),
            operation: ItemOperation::Repay,
            loan_id: 77,
            payer_texts: Some(Box::new(PayerTexts::default())),
            ..PaymentItem::default()
        };
        let id = TransferId::new(FileIds::derive_id(file_ids.item_id(&item, 0), "2026-03-02 0"));
        let mut writer = RecordWriter::new(File::create(directory.path().join(FILE_NAMES[0])).unwrap());
        writer.append(&FileElement::Item(item), PaymentFileFormat::CreditTransfer(9)).unwrap();
        writer.finish().unwrap();
        build_text_index(directory.path(), file_ids, BatchAcceptanceMode::Items).unwrap();
        for (age_days, is_found, opened_files) in
            [(0, true, 1), (1, true, 1), (14, true, 1), (15, true, 2), (366, true, 2), (367, false, 2)]
        {
            let day = Day::parse("2026-03-02").unwrap().plus_days(age_days).unwrap();
            let booked_on = BusinessDate::from(day);
            let line = StatementLine {
                number: RecordNumber::new(1),
                transfer: Transfer { id, user_data_128: 77, ..Transfer::default() },
                booked_on,
                value_on: booked_on,
                balances: Balances::default(),
            };
            let mut store = RemittanceStore::new([(file_ids.key(), directory.path().to_owned())].into());
            store.files_with_loans = Some(vec![file_ids.key(), 5]);
            assert_eq!(store.remittance_for_loan_posting(&line).is_some(), is_found, "{age_days}");
            assert_eq!(store.open_stores.len(), opened_files, "{age_days}");
        }
    }
}
