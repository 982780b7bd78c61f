//! What payers wrote about any payment, found by the payment itself: in the files that lie here, else on the nodes of the cluster.

use super::instructions::is_instruction_key;
use super::nodes::open_on_nodes;
use super::store::Store;
use super::{HAS_LOANS, TextNodes, RemittanceInfo, upper_half};
use crate::ids::FileIds;
use crate::item::Item;
use fen_ledger::{StatementLine, loan_posting};
use fen_terms::Day;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::path::PathBuf;
use std::sync::Arc;

/// The postings of one loan event have stamps that follow each other; none has more.
const POSTINGS_MAX: u64 = 32;

/// Stores that are open at once: those of the files that were asked last.
const OPEN_MAX: usize = 64;

/// See the module.
#[derive(Debug)]
pub struct RemittanceStore {
    /// The files' folders, by their keys.
    directories: HashMap<u128, PathBuf>,
    nodes: Option<Arc<dyn TextNodes>>,
    /// The files of which the nodes have texts, once one was asked for that does not lie here.
    on_nodes: Option<HashSet<u128>>,
    /// The stores that were asked last, the newest in front: statements list a file's payments in a row.
    open: Vec<(u128, Option<Store>)>,
    /// The files with loans, once a loan was asked for; the one that had the last in front.
    with_loans: Option<Vec<u128>>,
    /// What standing instructions were given with, once one was asked for; what had the last in front.
    instruction_files: Option<Vec<u128>>,
    /// The loan event whose first posting was asked for last, by loan and stamp.
    last_event: Option<(u128, u64, Option<RemittanceInfo>)>,
}

impl RemittanceStore {
    pub(crate) fn new(directories: HashMap<u128, PathBuf>) -> Self {
        Self {
            directories,
            nodes: None,
            on_nodes: None,
            open: Vec::new(),
            with_loans: None,
            instruction_files: None,
            last_event: None,
        }
    }

    /// The same with what the nodes of a cluster keep.
    #[must_use]
    pub fn with_nodes(self, nodes: Option<Arc<dyn TextNodes>>) -> Self {
        Self { nodes, ..self }
    }

    /// What was written about an entry; nothing where it came from no file that is known here, or that was erased.
    pub fn for_line(&mut self, line: &StatementLine) -> Option<RemittanceInfo> {
        let transfer = &line.transfer;
        // A file's plain payments bear its key; the postings of loans bear their loan's id.
        if loan_posting(transfer).is_some() {
            return self.for_loan_posting(line);
        }
        let (key, id) = (transfer.user_data_128, transfer.id.get());
        (key != 0 && self.has(key)).then(|| self.in_file(key, |store| store.find(id)))?
    }

    /// The first posting of a loan event has the event's id, from which its item's is known; the others have ids of the bank's.
    fn for_loan_posting(&mut self, line: &StatementLine) -> Option<RemittanceInfo> {
        let transfer = &line.transfer;
        let (id, loan, timestamp) = (transfer.id.get(), transfer.user_data_128, transfer.timestamp.get());
        if upper_half(id) == u64::MAX {
            let (event_loan, first_timestamp, info) = self.last_event.as_ref()?;
            let is_same = *event_loan == loan && (*first_timestamp..*first_timestamp + POSTINGS_MAX).contains(&timestamp);
            return info.clone().filter(|_| is_same);
        }
        let day = Day::from_number(line.booked_on.get()).unwrap_or(Day::MIN);
        let mut with_loans = self.with_loans.take().unwrap_or_else(|| self.files_with_loans());
        let found = with_loans.iter().enumerate().find_map(|(index, key)| {
            let info = self.in_file(*key, |store| match store.find(id)? {
                Some(info) => Ok(Some(info)),
                None => store.find_collected(id, loan, day),
            });
            Some((index, info?))
        });
        if let Some((index, _)) = found {
            with_loans.swap(0, index);
        }
        self.with_loans = Some(with_loans);
        let found = found.map(|(_, info)| info);
        self.last_event = Some((loan, timestamp, found.clone()));
        found
    }

    /// What was written about a standing instruction when it was given.
    pub fn for_instruction(&mut self, name: &str) -> Option<RemittanceInfo> {
        let instruction = Item { end_to_end_id: name.to_owned(), ..Item::default() };
        let mut instruction_files = self.instruction_files.take().unwrap_or_else(|| self.instruction_file_keys());
        let found = instruction_files.iter().enumerate().find_map(|(index, key)| {
            let payment_id = FileIds::from_key(*key).item(&instruction, 0);
            Some((index, self.in_file(*key, |store| store.find(payment_id))?))
        });
        if let Some((index, _)) = found {
            instruction_files.swap(0, index);
        }
        self.instruction_files = Some(instruction_files);
        found.map(|(_, info)| info)
    }

    fn instruction_file_keys(&self) -> Vec<u128> {
        let on_nodes = self.nodes.iter().flat_map(|nodes| nodes.keys(false).unwrap_or_default());
        let keys: BTreeSet<u128> = self.directories.keys().copied().chain(on_nodes).collect();
        keys.into_iter().filter(|key| is_instruction_key(*key)).collect()
    }

    fn files_with_loans(&self) -> Vec<u128> {
        let local = self.directories.iter().filter(|(_, directory)| directory.join(HAS_LOANS).exists());
        let mut keys: HashSet<u128> = local.map(|(key, _)| *key).collect();
        // Without them a statement has fewer texts, and is right otherwise.
        keys.extend(self.nodes.iter().flat_map(|nodes| nodes.keys(true).unwrap_or_default()));
        keys.into_iter().collect()
    }

    /// Whether there are texts of a file: what else bears a number in the same field is passed by without a question.
    pub(super) fn has(&mut self, key: u128) -> bool {
        if self.directories.contains_key(&key) {
            return true;
        }
        let Some(nodes) = &self.nodes else { return false };
        let load_keys = || nodes.keys(false).unwrap_or_default().into_iter().collect();
        self.on_nodes.get_or_insert_with(load_keys).contains(&key)
    }

    pub(super) fn in_file<T>(
        &mut self,
        key: u128,
        find: impl FnOnce(&mut Store) -> std::io::Result<Option<T>>,
    ) -> Option<T> {
        let index = self.open.iter().position(|(open_key, _)| *open_key == key);
        let (_, mut store) = match index {
            Some(index) => self.open.remove(index),
            None => (key, self.open_store(key)),
        };
        let found = store.as_mut().and_then(|store| find(store).ok().flatten());
        self.open.insert(0, (key, store));
        self.open.truncate(OPEN_MAX);
        found
    }

    fn open_store(&self, key: u128) -> Option<Store> {
        let file_ids = FileIds::from_key(key);
        let local = self.directories.get(&key).and_then(|directory| Store::open(directory, file_ids).ok());
        local.or_else(|| open_on_nodes(self.nodes.as_ref()?, file_ids))
    }
}
