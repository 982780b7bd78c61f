//! The Merkle tree over all records of a ledger, sealed and in memory. Digests and proofs are built from it.
//!
//! Journal record n is leaf n. A segment is a complete subtree of 65,536 leaves, whose root the journal
//! stores. Records still in memory (at most a few MiB) are copied between two commands and hashed on the
//! caller's thread. A digest therefore covers every record acknowledged before it was requested, sealed or
//! not, and no transfer waits for hashing. The `fen-proof` crate implements the tree, the text formats and
//! their verification.
//!
//! **Invariants.** The leaves are the 128-byte records as stored in the journal. No record is ever changed or
//! removed, so every earlier tree is a prefix of the current one. Tested in `ledger/tests/proof.rs`.
//!
//! Limits: [`Ledger::history_head`](crate::Ledger::history_head) sums all accounts between two commands,
//! which takes about 30 ms per million accounts.

use crate::digest::compute_book_digest;
use crate::error::{LedgerError, LedgerResult};
use crate::past::HistorySource;
use crate::totals::LedgerTotals;
use fen_book::non_money::{AGREEMENT_CODE, CALLER_RECORD_CODE, NonMoneyCommand, trailing_non_money_record};
use fen_book::{
    AccountSlot, Book, BusinessDate, CHUNK_RECORDS, Chunk, RecordNumber, Timestamp, Transfer, TransferFlags,
    TransferId,
};
use fen_proof::TreeHash;
use fen_proof::tree::{self, NEIGHBOURS_MAX, PerfectTree, Subtrees, TreeHead};
use fen_store::journal::Journal;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use zerocopy::IntoBytes as _;

/// The tree level at which a segment is a single hash.
const CHUNK_TREE_LEVEL: u32 = CHUNK_RECORDS.ilog2();
/// The number of segment trees cached while proofs are built. Each takes 4 MiB.
const CACHED_MERKLE_TREES_MAX: usize = 2;

/// The data that a history head includes in addition to the tree's size and root.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum HistoryHeadContent {
    /// Totals by ledger.
    Totals,
    /// Totals, and the hash of the entire ledger state, which requires reading every account and loan.
    TotalsAndBooks,
}

/// A ledger's history at one point in time.
#[derive(Clone, Debug)]
pub struct HistoryHead {
    /// The size and root of the tree over all records.
    pub head: TreeHead,
    /// The identity of the data directory; zero for an in-memory ledger.
    pub identity: u64,
    /// The business date, if the ledger has one.
    pub business_date: Option<BusinessDate>,
    /// The timestamp of the last command.
    pub clock: Timestamp,
    /// The digest of the entire ledger state, if requested.
    pub books: Option<[u8; 32]>,
    /// The trial balance, by ledger.
    pub ledgers: BTreeMap<u32, LedgerTotals>,
}

/// A run of records that identifies a record's caller, with its proof: see `fen_proof::excerpt`.
#[derive(Clone, Debug)]
pub struct Excerpt {
    /// The number of the first record, which names the caller.
    pub first: RecordNumber,
    /// The consecutive records, starting at the first.
    pub records: Vec<Transfer>,
    /// The proof path from the records to the root.
    pub path: Vec<TreeHash>,
}

/// The parts of a history head that are read from the book. The tree root is calculated afterwards.
struct HistoryHeadFields {
    business_date: Option<BusinessDate>,
    clock: Timestamp,
    state_digest: Option<[u8; 32]>,
    totals_by_ledger: BTreeMap<u32, LedgerTotals>,
}

impl HistoryHeadFields {
    fn from_book(book: &Book, sealed: &[[u8; 32]], content: HistoryHeadContent) -> Self {
        Self {
            business_date: book.loans().business_date(),
            clock: book.clock(),
            state_digest: (content == HistoryHeadContent::TotalsAndBooks)
                .then(|| compute_book_digest(book, sealed)),
            totals_by_ledger: totals_by_ledger(book),
        }
    }

    fn into_history_head(self, identity: u64, tree: &mut RecordTree<'_>) -> LedgerResult<HistoryHead> {
        let size = tree.size();
        let root = tree.root(size)?.expect("the Merkle tree must have a root for its current size");
        Ok(HistoryHead {
            head: TreeHead { size, root },
            identity,
            business_date: self.business_date,
            clock: self.clock,
            books: self.state_digest,
            ledgers: self.totals_by_ledger,
        })
    }
}

/// Returns the tree over all current records, for building digests and proofs.
///
/// # Errors
/// Returns [`LedgerError::Stopped`] if the ledger has stopped.
pub fn record_tree<P: HistorySource>(past: &P) -> LedgerResult<RecordTree<'_>> {
    let tail = past.look(UnsealedRecords::of)?;
    Ok(RecordTree::new(past.journal(), tail))
}

/// Returns the current head for a digest. `identity` is that of the data directory. With
/// [`HistoryHeadContent::TotalsAndBooks`], the head includes the digest of the entire ledger state.
///
/// # Errors
/// Returns [`LedgerError::Stopped`] if the ledger has stopped, or [`LedgerError::CorruptHistory`] if a segment cannot be read.
pub fn history_head(
    past: &impl HistorySource,
    identity: u64,
    content: HistoryHeadContent,
) -> LedgerResult<HistoryHead> {
    loop {
        let sealed_chunks = past.journal().map_or(0, Journal::sealed_chunk_count);
        let sealed = past.journal().map_or_default(Journal::segment_hashes);
        let snapshot = past.look(move |book| {
            let tail_start = book.journal_tail().chunks().next().map_or(0, |chunk| chunk.number);
            // If a chunk was evicted after the hashes were read, read them again.
            (tail_start <= sealed_chunks).then(|| {
                let below = sealed.iter().filter(|(number, _)| *number < tail_start);
                let below: Vec<[u8; 32]> = below.map(|(_, hash)| *hash.bytes()).collect();
                (HistoryHeadFields::from_book(book, &below, content), UnsealedRecords::of(book))
            })
        })?;
        if let Some((state, tail)) = snapshot {
            return state.into_history_head(identity, &mut RecordTree::new(past.journal(), tail));
        }
    }
}

fn totals_by_ledger(book: &Book) -> BTreeMap<u32, LedgerTotals> {
    let mut ledgers: BTreeMap<u32, LedgerTotals> = BTreeMap::new();
    for number in 0..book.accounts().len() {
        let account = &book.accounts().get_copy(AccountSlot::new(u32::try_from(number).unwrap_or(u32::MAX)));
        ledgers.entry(account.ledger.get()).or_default().add_account(account);
    }
    ledgers
}

/// A snapshot of the unsealed records.
pub(crate) struct UnsealedRecords {
    full_chunks: Vec<Arc<Chunk>>,
    open_chunk_number: u32,
    open_chunk_records: Vec<Transfer>,
}

impl UnsealedRecords {
    pub(crate) fn of(book: &Book) -> Self {
        let open = book.journal_tail().open_chunk();
        Self {
            full_chunks: book.journal_tail().full_chunks().cloned().collect(),
            open_chunk_number: open.number,
            open_chunk_records: open.records.clone(),
        }
    }

    /// Returns a chunk's records, or `None` if it was sealed and evicted.
    fn chunk_records(&self, number: u32) -> Option<&[Transfer]> {
        if number == self.open_chunk_number {
            return Some(&self.open_chunk_records);
        }
        self.full_chunks.iter().find(|chunk| chunk.number == number).map(|chunk| &chunk.records[..])
    }

    /// Returns the number of the first unsealed record.
    fn first_record_number(&self) -> u64 {
        first_record_of(
            self.full_chunks.iter().map(|chunk| chunk.number).min().unwrap_or(self.open_chunk_number),
        )
    }

    fn record(&self, number: u64) -> Option<Transfer> {
        let chunk = u32::try_from(number >> CHUNK_TREE_LEVEL).ok()?;
        let offset = usize::try_from(number - first_record_of(chunk)).ok()?;
        self.chunk_records(chunk)?.get(offset).copied()
    }

    /// Returns all unsealed records, oldest first.
    pub(crate) fn into_records(self) -> impl Iterator<Item = (RecordNumber, Transfer)> {
        let numbered = |(chunk, records): (u32, Vec<Transfer>)| {
            let numbers = (first_record_of(chunk)..).map(RecordNumber::new);
            numbers.zip(records)
        };
        let full = self.full_chunks.into_iter().map(|chunk| (chunk.number, chunk.records.clone()));
        full.chain([(self.open_chunk_number, self.open_chunk_records)]).flat_map(numbered)
    }

    fn find(&self, id: TransferId) -> Option<(RecordNumber, Transfer)> {
        let full = self.full_chunks.iter().map(|chunk| (chunk.number, &chunk.records));
        full.chain([(self.open_chunk_number, &self.open_chunk_records)]).find_map(|(number, records)| {
            let position = records.iter().position(|record| record.id == id)?;
            Some((RecordNumber::new(first_record_of(number) + to_u64(position)), records[position]))
        })
    }
}

fn to_u64(count: usize) -> u64 {
    u64::try_from(count).unwrap_or(u64::MAX)
}

fn first_record_of(chunk: u32) -> u64 {
    u64::from(chunk) << CHUNK_TREE_LEVEL
}

/// Returns the id of the command stored in a non-money record.
fn command_id_in_records(records: &[Transfer]) -> Option<u128> {
    match trailing_non_money_record(records)?.decode_command() {
        Ok(NonMoneyCommand::Agreements(command)) => command.command_id(),
        Ok(
            NonMoneyCommand::Limit(_)
            | NonMoneyCommand::Loans(_)
            | NonMoneyCommand::File(_)
            | NonMoneyCommand::Caller(_)
            | NonMoneyCommand::Grants(_),
        )
        | Err(_) => None,
    }
}

/// Returns the leaf hashes of these records.
fn leaf_hashes(records: &[Transfer]) -> Vec<TreeHash> {
    records.iter().map(|record| TreeHash::leaf(record.as_bytes())).collect()
}

/// A snapshot of the tree over all records. See the module documentation.
pub struct RecordTree<'a> {
    journal: Option<&'a Journal>,
    tail: UnsealedRecords,
    open_chunk_leaf_hashes: Vec<TreeHash>,
    /// The cached trees of recently accessed full chunks.
    cached_chunk_trees: BTreeMap<u32, PerfectTree>,
}

impl<'a> RecordTree<'a> {
    pub(crate) fn new(journal: Option<&'a Journal>, tail: UnsealedRecords) -> Self {
        let open_chunk_leaf_hashes = leaf_hashes(&tail.open_chunk_records);
        Self { journal, tail, open_chunk_leaf_hashes, cached_chunk_trees: BTreeMap::new() }
    }

    /// Returns the number of records.
    pub fn size(&self) -> u64 {
        first_record_of(self.tail.open_chunk_number) + to_u64(self.tail.open_chunk_records.len())
    }

    /// Returns the root of the first `size` records, or `None` if there are fewer.
    ///
    /// # Errors
    /// Returns [`LedgerError::CorruptHistory`] if a segment cannot be read.
    pub fn root(&mut self, size: u64) -> LedgerResult<Option<TreeHash>> {
        if size > self.size() {
            return Ok(None);
        }
        let root = tree::root(self, size)?;
        self.persist_merkle_roots()?;
        Ok(Some(root))
    }

    /// Returns the transfer with this id and its record number. A burned id is not a transfer.
    ///
    /// # Errors
    /// Returns [`LedgerError::CorruptHistory`] if a segment cannot be read.
    pub fn find(&self, id: TransferId) -> LedgerResult<Option<(RecordNumber, Transfer)>> {
        let found = match (self.tail.find(id), self.journal) {
            (Some(tail), _) => Some(tail),
            (None, None) => None,
            (None, Some(journal)) => journal
                .find_transfer(id)
                .map_err(LedgerError::corrupt_history)?
                .map(|found| (found.number, found.record)),
        };
        Ok(found.filter(|(_, record)| record.is_money_transfer()))
    }

    /// Finds the records of a non-money command by its client-assigned
    /// [id](fen_book::agreement::command::AgreementCommand::command_id). Scans all of history, newest first.
    ///
    /// # Errors
    /// Returns [`LedgerError::CorruptHistory`] if a segment cannot be read.
    pub fn find_command_records(&self, id: u128) -> LedgerResult<Option<Range<u64>>> {
        // In a backward scan, a record's continuation parts come before its head.
        let mut parts: Vec<Transfer> = Vec::new();
        for (number, record) in (0..self.size()).rev().zip(self.records_before(self.size())) {
            let record = record?;
            if !record.flags.contains(TransferFlags::NON_MONEY) {
                parts.clear();
                continue;
            }
            parts.push(record);
            if record.code.is_zero() {
                continue;
            }
            let mut command_records = std::mem::take(&mut parts);
            command_records.reverse();
            if record.code.get() == AGREEMENT_CODE && command_id_in_records(&command_records) == Some(id) {
                return Ok(Some(number..number + to_u64(command_records.len())));
            }
        }
        Ok(None)
    }

    /// Returns the inclusion proof of a record in the tree of the first `size` records, or `None` if it is
    /// not among them.
    ///
    /// # Errors
    /// Returns [`LedgerError::CorruptHistory`] if a segment cannot be read.
    pub fn inclusion(&mut self, number: RecordNumber, size: u64) -> LedgerResult<Option<Vec<TreeHash>>> {
        if number.get() >= size || size > self.size() {
            return Ok(None);
        }
        let path = tree::inclusion(self, number.get(), size)?;
        self.persist_merkle_roots()?;
        Ok(Some(path))
    }

    /// Returns a record and its predecessors back to the one that names its caller, with a proof against the
    /// first `size` records. Returns `None` if the record is not among them or has no recorded caller.
    ///
    /// # Errors
    /// Returns [`LedgerError::CorruptHistory`] if a segment cannot be read.
    pub fn excerpt(&mut self, number: RecordNumber, size: u64) -> LedgerResult<Option<Excerpt>> {
        if number.get() >= size || size > self.size() {
            return Ok(None);
        }
        let Some(records) = self.records_since_caller_record(number)? else { return Ok(None) };
        let first = number.get() + 1 - to_u64(records.len());
        let path = tree::neighbours(self, &(first..number.get() + 1), size)?;
        self.persist_merkle_roots()?;
        Ok(Some(Excerpt { first: RecordNumber::new(first), records, path }))
    }

    /// Returns consecutive records with a proof against the first `size` records, or `None` if they are not
    /// all among them.
    ///
    /// # Errors
    /// Returns [`LedgerError::CorruptHistory`] if a segment cannot be read.
    pub fn excerpt_of(&mut self, numbers: Range<u64>, size: u64) -> LedgerResult<Option<Excerpt>> {
        if numbers.is_empty() || numbers.end > size || size > self.size() {
            return Ok(None);
        }
        let count = usize::try_from(numbers.end - numbers.start).unwrap_or(usize::MAX);
        let mut records =
            self.records_before(numbers.end).take(count).collect::<LedgerResult<Vec<Transfer>>>()?;
        records.reverse();
        let path = tree::neighbours(self, &numbers, size)?;
        self.persist_merkle_roots()?;
        Ok(Some(Excerpt { first: RecordNumber::new(numbers.start), records, path }))
    }

    /// Iterates backwards over the records before `end`.
    fn records_before(&self, end: u64) -> impl Iterator<Item = LedgerResult<Transfer>> + '_ {
        let tail_start = self.tail.first_record_number().min(end);
        let in_tail = (tail_start..end).rev().filter_map(|number| self.tail.record(number)).map(Ok);
        let sealed = self.journal.into_iter().flat_map(move |journal| {
            journal.records_from(RecordNumber::ZERO).ending_before(RecordNumber::new(tail_start)).rev()
        });
        in_tail
            .chain(sealed.map(|found| found.map(|found| found.record).map_err(LedgerError::corrupt_history)))
    }

    /// Returns the records from the nearest caller record up to `last`.
    fn records_since_caller_record(&self, last: RecordNumber) -> LedgerResult<Option<Vec<Transfer>>> {
        let mut records = Vec::new();
        for record in self.records_before(last.get() + 1).take(NEIGHBOURS_MAX) {
            let record = record?;
            records.push(record);
            if record.flags.contains(TransferFlags::NON_MONEY) && record.code.get() == CALLER_RECORD_CODE {
                records.reverse();
                return Ok(Some(records));
            }
        }
        Ok(None)
    }

    /// Returns the consistency proof that the first `older` records are a prefix of the first `newer`, or
    /// `None` if there are too few records.
    ///
    /// # Errors
    /// Returns [`LedgerError::CorruptHistory`] if a segment cannot be read.
    pub fn consistency(&mut self, older: u64, newer: u64) -> LedgerResult<Option<Vec<TreeHash>>> {
        if older > newer || newer > self.size() {
            return Ok(None);
        }
        let path = tree::consistency(self, older, newer)?;
        self.persist_merkle_roots()?;
        Ok(Some(path))
    }

    fn persist_merkle_roots(&self) -> LedgerResult<()> {
        match self.journal.map(Journal::persist_record_roots) {
            // The roots can be recalculated, so a full disk need not delay the result.
            Some(Err(error)) if !error.is_full() => Err(LedgerError::corrupt_history(error)),
            Some(Ok(()) | Err(_)) | None => Ok(()),
        }
    }

    fn chunk_merkle_root(&mut self, number: u32) -> LedgerResult<TreeHash> {
        match self.journal {
            Some(journal) if self.tail.chunk_records(number).is_none() => {
                journal.record_root(number).map_err(LedgerError::corrupt_history)
            }
            Some(_) | None => Ok(self.chunk_merkle_tree(number)?.root()),
        }
    }

    fn chunk_merkle_tree(&mut self, number: u32) -> LedgerResult<&PerfectTree> {
        if !self.cached_chunk_trees.contains_key(&number) {
            let tree = match (self.tail.chunk_records(number), self.journal) {
                (Some(records), _) => PerfectTree::new(leaf_hashes(records)),
                (None, Some(journal)) => journal.record_tree(number).map_err(LedgerError::corrupt_history)?,
                (None, None) => unreachable!("an in-memory ledger retains all of its chunks"),
            };
            if self.cached_chunk_trees.len() == CACHED_MERKLE_TREES_MAX {
                self.cached_chunk_trees.pop_first();
            }
            self.cached_chunk_trees.insert(number, tree);
        }
        Ok(&self.cached_chunk_trees[&number])
    }
}

impl Subtrees for RecordTree<'_> {
    type Fault = LedgerError;

    fn whole(&mut self, level: u32, index: u64) -> LedgerResult<TreeHash> {
        if level > CHUNK_TREE_LEVEL {
            let left = self.whole(level - 1, 2 * index)?;
            return Ok(TreeHash::node(&left, &self.whole(level - 1, 2 * index + 1)?));
        }
        let chunk_of = |index: u64| u32::try_from(index).expect("a journal has fewer than 2^32 chunks");
        let levels_below_chunk = CHUNK_TREE_LEVEL - level;
        let (chunk, offset) =
            (chunk_of(index >> levels_below_chunk), index & ((1 << levels_below_chunk) - 1));
        if chunk == self.tail.open_chunk_number {
            let first = usize::try_from(offset << level).unwrap_or(usize::MAX);
            return Ok(
                PerfectTree::new(self.open_chunk_leaf_hashes[first..first + (1 << level)].to_vec()).root()
            );
        }
        if level == CHUNK_TREE_LEVEL {
            return self.chunk_merkle_root(chunk);
        }
        Ok(self
            .chunk_merkle_tree(chunk)?
            .whole(level, offset)
            .expect("a complete tree contains all of its subtrees"))
    }
}
