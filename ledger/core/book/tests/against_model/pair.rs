//! A book and a model that receive the same commands and must agree after each.

use super::crash::SimulatedDisk;
use fen_book::{
    Account, AccountFilter, AccountFlags, AccountId, BalancesAfterEntry, Book, Chunk, Command, Prefetch,
    QueryFilter, ReferencedKeys, Reply, Timestamp, Transfer, TransferFlags, TransferId,
};
use fen_model::Model;
use std::collections::BTreeMap;
use std::sync::Arc;

/// A book paired with its model. See the module documentation.
pub(crate) struct BookAndModel {
    pub(crate) book: Book,
    pub(crate) model: Model,
    pub(crate) clock: Timestamp,
    pub(crate) sealed_chunks: SealedChunks,
    pub(crate) disk: SimulatedDisk,
}

/// The chunks evicted from the book, and the indexes that storage maintains over them.
#[derive(Default)]
pub(crate) struct SealedChunks {
    pub(crate) chunks: Vec<Arc<Chunk>>,
    records: BTreeMap<TransferId, Transfer>,
    resolutions: BTreeMap<TransferId, Transfer>,
}

impl SealedChunks {
    fn add(&mut self, chunk: Arc<Chunk>) {
        for record in &chunk.records {
            if !record.id.is_zero() {
                self.records.insert(record.id, *record);
            }
            if !record.pending_id.is_zero() {
                self.resolutions.insert(record.pending_id, *record);
            }
        }
        self.chunks.push(chunk);
    }

    /// Discards the sealed chunks from this number onwards.
    pub(crate) fn truncate(&mut self, number: u32) {
        let chunks = std::mem::take(&mut self.chunks);
        *self = Self::default();
        chunks.into_iter().filter(|chunk| chunk.number < number).for_each(|chunk| self.add(chunk));
    }

    /// Prefetches the records that a command needs, as storage would.
    pub(crate) fn prefetch(&self, command: &Command<'_>) -> Prefetch {
        let mut prefetch = Prefetch::empty();
        let referenced = ReferencedKeys::by(command);
        for id in referenced.ids.iter().chain(&referenced.pending_ids) {
            if let Some(record) = self.records.get(id) {
                prefetch.add_record(*record);
            }
        }
        for record in referenced.pending_ids.iter().filter_map(|id| self.resolutions.get(id)) {
            prefetch.add_resolution(*record);
        }
        for timestamp in referenced.stamps {
            if self.transfers().any(|transfer| transfer.timestamp == timestamp) {
                prefetch.add_timestamp(timestamp);
            }
        }
        prefetch
    }

    pub(crate) fn transfers(&self) -> impl Iterator<Item = Transfer> + '_ {
        let records = self.chunks.iter().flat_map(|chunk| chunk.records.iter());
        records.filter(|record| record.is_money_transfer()).copied()
    }
}

impl BookAndModel {
    pub(crate) fn new(start: u64) -> Self {
        Self {
            book: Book::new(),
            model: Model::new(),
            clock: Timestamp::new(start),
            sealed_chunks: SealedChunks::default(),
            disk: SimulatedDisk::default(),
        }
    }

    /// Applies the command to both at the next timestamps and asserts identical replies.
    pub(crate) fn apply(&mut self, command: &Command<'_>) -> Reply {
        self.clock = Timestamp::new(self.clock.get() + u64::try_from(command.timestamp_count()).unwrap());
        let prefetch = self.sealed_chunks.prefetch(command);
        let book_result = self.book.apply(command, self.clock, &prefetch);
        let model_result = self.model.apply(command, self.clock);
        assert_eq!(
            book_result, model_result,
            "book (left) and model returned different replies to {command:?}"
        );
        self.disk.append(command, self.clock, &book_result);
        book_result
    }

    /// Starts or continues a checkpoint. All full chunks must be sealed before it completes.
    pub(crate) fn checkpoint(&mut self, pages_max: usize) {
        if !self.disk.is_writing() {
            while self.book.journal_tail().full_chunks().next().is_some() {
                self.seal_oldest_chunk();
            }
        }
        self.disk.advance_checkpoint(&mut self.book, pages_max);
    }

    /// Simulates a crash and recovers the book.
    pub(crate) fn crash(&mut self) {
        self.book = self.disk.recover(&mut self.sealed_chunks);
    }

    pub(crate) fn create_accounts(&mut self, events: &[Account]) -> Reply {
        self.apply(&Command::CreateAccounts(events))
    }

    pub(crate) fn tick(&mut self, nanoseconds: u64) {
        self.clock = Timestamp::new(self.clock.get() + nanoseconds);
        self.apply(&Command::Pulse);
    }

    /// Asserts that these accounts have the same balances, flags and reservations in both.
    pub(crate) fn compare_accounts(&self, ids: &[AccountId]) {
        for (id, model_result) in ids.iter().zip(self.model.lookup_accounts(ids)) {
            assert_eq!(self.book.account(*id), model_result, "book (left) and model differ in account {id}");
            let book_result =
                self.book.account_with_reservations(*id).map(|position| (position.limit, position.pendings));
            let model_result =
                model_result.map(|_| (self.model.account_limit(*id), self.model.account_open_pendings(*id)));
            assert_eq!(
                book_result, model_result,
                "book (left) and model differ in the reservations of account {id}"
            );
        }
    }

    /// Asserts that these transfers are identical in both.
    pub(crate) fn compare_transfers(&self, ids: &[TransferId]) {
        for (id, model_result) in ids.iter().zip(self.model.lookup_transfers(ids)) {
            let record = self.book.journal_tail().find(*id).or_else(|| self.sealed_chunks.records.get(id));
            let book_result = record.filter(|record| record.is_money_transfer()).copied();
            assert_eq!(book_result, model_result, "book (left) and model differ in transfer {id}");
        }
    }

    pub(crate) fn compare_account_queries(&self, filter: &QueryFilter) {
        let book_result = self.book.query_accounts(filter);
        assert_eq!(
            book_result,
            self.model.query_accounts(filter),
            "book (left) and model differ in {filter:?}"
        );
    }

    /// Asserts that the book returns the newest part of the model's results, or all of them if nothing is
    /// sealed.
    pub(crate) fn compare_transfer_queries(&self, filter: &QueryFilter) {
        let book_result = self.book.query_tail_transfers(filter);
        let model_result = self.model.query_transfers(filter);
        self.assert_agree(&book_result, &model_result, filter.reversed, filter.limit, &format!("{filter:?}"));
    }

    pub(crate) fn compare_statements(&self, filter: &AccountFilter) {
        let book_result = self.book.tail_account_transfers(filter);
        let model_result = self.model.account_transfers(filter);
        self.assert_agree(&book_result, &model_result, filter.reversed, filter.limit, &format!("{filter:?}"));
        let book_result: Vec<BalancesAfterEntry> = self.book.tail_account_balances(filter);
        let history = self.model.lookup_accounts(&[filter.account_id])[0]
            .is_some_and(|account| account.flags.contains(AccountFlags::HISTORY));
        if history {
            let model_result = self.model.account_balances(filter);
            self.assert_agree(
                &book_result,
                &model_result,
                filter.reversed,
                filter.limit,
                &format!("balances, {filter:?}"),
            );
        }
    }

    fn assert_agree<T: PartialEq + std::fmt::Debug>(
        &self,
        book_result: &[T],
        model_result: &[T],
        reversed: bool,
        limit: u32,
        context: &str,
    ) {
        if self.sealed_chunks.chunks.is_empty() {
            assert_eq!(book_result, model_result, "book (left) and model differ in {context}");
        } else if reversed {
            assert!(
                model_result.starts_with(book_result),
                "{context}: book {book_result:?}, model {model_result:?}"
            );
        } else if limit == u32::MAX {
            assert!(
                model_result.ends_with(book_result),
                "{context}: book {book_result:?}, model {model_result:?}"
            );
        }
    }

    /// Moves the oldest full chunk, if any, to storage and evicts it from the book.
    pub(crate) fn seal_oldest_chunk(&mut self) {
        let oldest = self.book.journal_tail().full_chunks().next().cloned();
        if let Some(chunk) = oldest {
            self.book.evict_sealed_chunk(chunk.number);
            self.sealed_chunks.add(chunk);
        }
    }

    /// Asserts that an account's chain of chunks lists exactly the chunks in which it has entries.
    pub(crate) fn compare_chunk_chain(&self, id: AccountId) {
        let Some(slot) = self.book.accounts().slot_of(id) else { return };
        let touches_account = |chunk: &Chunk| {
            let is_side = |record: &Transfer| {
                !record.flags.intersects(TransferFlags::BURNED.with(TransferFlags::NON_MONEY))
                    && (record.debit_account_id == id || record.credit_account_id == id)
            };
            chunk.records.iter().any(is_side)
        };
        let mut chunks: Vec<&Chunk> = self.sealed_chunks.chunks.iter().map(|chunk| &**chunk).collect();
        chunks.extend(self.book.journal_tail().chunks());
        let expected: Vec<u32> =
            chunks.iter().rev().filter(|chunk| touches_account(chunk)).map(|chunk| chunk.number).collect();
        let mut found = Vec::new();
        let mut next = self.book.accounts().get(slot).reserved;
        while next != 0 {
            let chunk = chunks[usize::try_from(next - 1).unwrap()];
            let touch = chunk.touches.iter().find(|touch| touch.slot == slot);
            found.push(chunk.number);
            next = touch.expect("a chunk that an account points to has its opening balance").previous;
        }
        assert_eq!(found, expected, "chunk chain of account {id}");
    }
}
