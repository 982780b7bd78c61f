//! The checkpoint form of a book: the pages of its tables and a header, captured at one point in time while
//! commands continue.
//!
//! [`Book::freeze`] fixes the point in time. [`Book::take_frozen`] returns the pages that changed since the
//! last checkpoint, a few at a time. [`Restore`] rebuilds the same book from all pages. Indexes are not
//! stored, except those of retired records: they are rebuilt from the records.

pub use crate::tables::{Table, TablePage};

use crate::Book;
use crate::accounts::Accounts;
use crate::behaviour::Behaviour;
use crate::callers::CallerTrackingState;
use crate::collections::{CollectionCaseRecord, CollectionCaseRegister, CollectionTables};
use crate::decision::register::{DecisionTable, Decisions};
use crate::deposit::register::{ClosingBalanceTable, DepositTable, Deposits};
use crate::deposit::value_days::PackedNonEarningInterestTable;
use crate::error::RestoreError;
use crate::journal::{Chunk, OpeningBalance, PartialPost};
use crate::loan::loans::Loans;
use crate::loan::register::{EventRecord, LoanRecord, OriginationRecord};
use crate::loan::{LoanTableRecordCounts, LoanTables};
use crate::microfinance::MicrofinanceRegister;
use crate::pages::{LoadedPage, PAGE_BYTES, PagedTable, Record, page_bytes, per_page};
use crate::payment_files::Batches;
use crate::pendings::{Pending, Pendings};
use crate::quantity::{AccountId, Timestamp};
use crate::receivables::register::{ReceivableTables, Receivables};
use crate::restored_index::{RestoreIndexBuilder, THREADED_INDEX_ENTRIES_MIN};
use crate::restriction::register::AccountRestrictionRegister;
use crate::retirement::{
    PageSource, RecordRetirementState, RetiredRecordListError, SkippedPages, TieredTables,
    is_retirement_metadata_table,
};
use crate::tail::Tail;
use crate::transfer::Transfer;
use std::collections::BTreeMap;
use std::sync::Arc;
use zerocopy::{FromBytes, FromZeros, Immutable, IntoBytes, KnownLayout};

/// The format version of the tables and header. It is incremented for every change that an earlier release
/// would misread.
pub const SNAPSHOT_VERSION: u32 = 3;

/// The counts and clocks of a frozen book.
#[derive(Clone, Copy, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub struct Header {
    /// [`Book::clock`].
    pub clock: Timestamp,
    /// The timestamp of the newest transfer.
    pub last_transfer_stamp: Timestamp,
    /// The number of accounts.
    pub accounts: u64,
    /// The number of limits.
    pub limits: u64,
    /// The number of slots for pending transfers, including free ones.
    pub pendings: u64,
    /// The number of records in the open chunk.
    pub records: u64,
    /// The number of opening balances in the open chunk.
    pub touches: u64,
    /// The number of partial posts in the open chunk.
    pub part_posts: u64,
    /// The size of the products and dates in bytes.
    pub loan_bytes: u64,
    /// The number of loans.
    pub loans: u64,
    /// The number of loan commands.
    pub loan_events: u64,
    /// The number of 32-byte blocks in the blob store of loan commands.
    pub loan_order_lines: u64,
    /// The number of 32-byte blocks in the blob store of loan-specific terms.
    pub loan_terms_lines: u64,
    /// The number of the open chunk. All earlier chunks must be sealed for the checkpoint to be valid.
    pub chunk: u32,
    /// The [`SNAPSHOT_VERSION`] of the release that wrote the checkpoint.
    pub version: u32,
}

impl Default for Header {
    /// Returns the header of an empty book.
    fn default() -> Self {
        Self { version: SNAPSHOT_VERSION, ..Self::new_zeroed() }
    }
}

/// The state captured when a checkpoint starts.
pub struct FrozenCheckpoint {
    /// The header, which is stored in the checkpoint as bytes.
    pub header: Header,
    /// The pages of the open chunk. They are copied immediately and total at most 17 MiB.
    pub pages: Vec<TablePage>,
}

/// Returns the record size of a table whose pages may be stored as a [`ColumnPage`](crate::pages::ColumnPage).
pub fn column_page_record_bytes(table: u16) -> Option<u16> {
    let sizes = [
        (Table::Accounts, size_of::<crate::account::Account>()),
        (Table::LoanRecords, size_of::<LoanRecord>()),
        (Table::LoanFacts, size_of::<OriginationRecord>()),
        (Table::LoanEvents, size_of::<EventRecord>()),
        (Table::CollectionCases, size_of::<CollectionCaseRecord>()),
    ];
    let (_, bytes) = sizes.into_iter().find(|(candidate, _)| candidate.number() == table)?;
    u16::try_from(bytes).ok()
}

fn len_to_u64(len: usize) -> u64 {
    u64::try_from(len).unwrap_or(u64::MAX)
}

fn split_into_pages<T: Record>(table: Table, records: &[T]) -> impl Iterator<Item = TablePage> + '_ {
    records.chunks(per_page::<T>()).zip(0u32..).map(move |(page_records, page)| TablePage {
        table,
        page,
        bytes: page_bytes(page_records),
    })
}

/// Splits bytes into pages and pads the last one with zeros.
fn split_bytes_into_pages(table: Table, bytes: &[u8]) -> impl Iterator<Item = TablePage> + '_ {
    bytes.chunks(PAGE_BYTES).zip(0u32..).map(move |(part, page)| {
        let mut bytes = vec![0; PAGE_BYTES];
        bytes[..part.len()].copy_from_slice(part);
        TablePage { table, page, bytes }
    })
}

impl Book {
    /// Fixes the point in time of a checkpoint. [`Book::take_frozen`] then returns the pages that changed
    /// since the previous one.
    pub fn freeze(&mut self) -> FrozenCheckpoint {
        let retired = self.finish_sweep_and_encode_layouts();
        self.accounts.table.freeze();
        self.accounts.limits.freeze();
        self.pendings.table.freeze();
        self.loans.register.freeze();
        self.deposits.freeze_pages();
        self.credit_decisions.records.freeze();
        self.collections.freeze();
        self.receivables.freeze();
        let chunk = self.journal_tail.open_chunk();
        let loans = self.loans.encode_products_and_dates();
        let loan_counts = self.loans.register.record_counts();
        let header = Header {
            clock: self.clock,
            last_transfer_stamp: self.journal_tail.last_transfer_timestamp(),
            accounts: len_to_u64(self.accounts.table.len()),
            limits: len_to_u64(self.accounts.limits.len()),
            pendings: len_to_u64(self.pendings.table.len()),
            records: len_to_u64(chunk.records.len()),
            touches: len_to_u64(chunk.touches.len()),
            part_posts: len_to_u64(chunk.part_posts.len()),
            loan_bytes: len_to_u64(loans.len()),
            loans: loan_counts.loans,
            loan_events: loan_counts.events,
            loan_order_lines: loan_counts.operation_blob_blocks,
            loan_terms_lines: loan_counts.terms_blob_blocks,
            chunk: chunk.number,
            version: SNAPSHOT_VERSION,
        };
        let mut pages: Vec<TablePage> = split_into_pages(Table::Records, &chunk.records).collect();
        pages.extend(split_into_pages(Table::Touches, &chunk.touches));
        pages.extend(split_into_pages(Table::PartPosts, &chunk.part_posts));
        pages.extend(split_bytes_into_pages(Table::Loans, &loans));
        pages.extend(split_bytes_into_pages(Table::Batches, &self.payment_files.to_bytes()));
        pages.extend(split_bytes_into_pages(Table::Deposits, &self.deposits.to_bytes()));
        pages.extend(split_bytes_into_pages(Table::Restrictions, &self.account_restrictions.to_bytes()));
        pages.extend(split_bytes_into_pages(Table::Decisions, &self.credit_decisions.to_bytes()));
        pages.extend(split_bytes_into_pages(Table::Collections, &self.collections.to_bytes()));
        pages.extend(split_bytes_into_pages(
            Table::Receivables,
            &self.receivables.encode_checkpoint_metadata(),
        ));
        pages.extend(split_bytes_into_pages(Table::Microfinance, &self.microfinance.to_bytes()));
        if self.behaviour() > Behaviour::V1 {
            let behaviour_bytes = [self.behaviour().as_bytes(), &self.callers.encode()].concat();
            pages.extend(split_bytes_into_pages(Table::Behaviour, &behaviour_bytes));
        }
        if self.highest_registered_id != 0 {
            pages.extend(split_bytes_into_pages(Table::RegisteredIds, self.highest_registered_id.as_bytes()));
        }
        pages.extend(split_bytes_into_pages(Table::Retirement, &retired));
        FrozenCheckpoint { header, pages }
    }

    /// Returns about `pages_max` pages of the last freeze, or none once all have been taken.
    pub fn take_frozen(&mut self, pages_max: usize) -> Vec<TablePage> {
        let mut pages = Vec::new();
        let to_page = |table| {
            move |copy: crate::pages::PageCopy| TablePage { table, page: copy.page, bytes: copy.bytes }
        };
        pages.extend(self.accounts.table.take_frozen(pages_max).into_iter().map(to_page(Table::Accounts)));
        let remaining = pages_max.saturating_sub(pages.len());
        pages.extend(self.accounts.limits.take_frozen(remaining).into_iter().map(to_page(Table::Limits)));
        let remaining = pages_max.saturating_sub(pages.len());
        pages.extend(self.pendings.table.take_frozen(remaining).into_iter().map(to_page(Table::Pendings)));
        self.loans.register.take_frozen(pages_max, &mut pages);
        self.deposits.take_frozen_pages(pages_max, &mut pages);
        self.credit_decisions.take_frozen_pages(pages_max, &mut pages);
        self.collections.take_frozen(pages_max, &mut pages);
        self.receivables.take_frozen_pages(pages_max, &mut pages);
        pages
    }

    /// Returns whether any pages from the last freeze remain to be taken.
    pub fn has_frozen(&self) -> bool {
        self.accounts.table.has_frozen()
            || self.accounts.limits.has_frozen()
            || self.pendings.table.has_frozen()
            || self.loans.register.has_frozen()
            || self.deposits.has_frozen_pages()
            || self.credit_decisions.records.has_frozen_pages()
            || self.collections.has_frozen()
            || self.receivables.has_frozen_pages()
    }
}

pub use crate::restored_index::{IdIndexKind, StoredIndexSource};
pub use crate::slots::StoredIndex;

impl Book {
    /// Returns whether a restore would ask for a stored index of this kind.
    pub fn has_large_index(&self, kind: IdIndexKind) -> bool {
        let register = &self.loans.register;
        let index = match kind {
            IdIndexKind::Accounts => self.accounts.id_index(),
            IdIndexKind::Loans | IdIndexKind::Borrowers => register.id_index(),
            IdIndexKind::LoanEvents => register.events.id_index(),
        };
        index.len() >= THREADED_INDEX_ENTRIES_MIN
    }

    /// Returns an index in the form that [`Restore::use_stored_indexes`] needs.
    pub fn stored_index(&self, kind: IdIndexKind) -> StoredIndex<'_> {
        let register = &self.loans.register;
        match kind {
            IdIndexKind::Accounts => self.accounts.id_index().as_stored(),
            IdIndexKind::Loans => register.id_index().as_stored(),
            IdIndexKind::LoanEvents => register.events.id_index().as_stored(),
            IdIndexKind::Borrowers => register.open_loans_by_borrower.to_stored_index(),
        }
    }
}

/// Builds a book from a checkpoint, one page at a time, in order of table and page.
#[derive(Default)]
pub struct Restore {
    header: Header,
    accounts: PagedTable<crate::account::Account, { per_page::<crate::account::Account>() }>,
    account_index_builder: RestoreIndexBuilder,
    limits: PagedTable<
        crate::accounts::OverdraftLimitRecord,
        { per_page::<crate::accounts::OverdraftLimitRecord>() },
    >,
    pendings: PagedTable<Pending, { per_page::<Pending>() }>,
    journal_records: PagedTable<Transfer, { per_page::<Transfer>() }>,
    opening_balances: PagedTable<OpeningBalance, { per_page::<OpeningBalance>() }>,
    partial_posts: PagedTable<PartialPost, { per_page::<PartialPost>() }>,
    loan_bytes: Vec<u8>,
    loan_tables: LoanTables,
    payment_file_bytes: Vec<u8>,
    deposit_bytes: Vec<u8>,
    restriction_bytes: Vec<u8>,
    microfinance_bytes: Vec<u8>,
    decision_bytes: Vec<u8>,
    decision_records: DecisionTable,
    collections: CollectionTables,
    receivables: ReceivableTables,
    deposit_records: DepositTable,
    deposit_closing_balances: ClosingBalanceTable,
    value_date_movements: PackedNonEarningInterestTable,
    behaviour: Behaviour,
    callers: CallerTrackingState,
    highest_registered_id: u128,
    retirement: RecordRetirementState,
    skipped_pages: SkippedPages,
    next_page_by_table: BTreeMap<u16, u32>,
}

impl Restore {
    /// Starts a restore from the header.
    ///
    /// # Errors
    /// Returns an error if another release wrote the book in a different format.
    pub fn for_header(header: &Header) -> Result<Self, RestoreError> {
        if header.version != SNAPSHOT_VERSION {
            let (found, supported) = (header.version, SNAPSHOT_VERSION);
            return Err(RestoreError::UnsupportedFormat { found, supported });
        }
        let loan_counts = LoanTableRecordCounts {
            loans: header.loans,
            events: header.loan_events,
            operation_blob_blocks: header.loan_order_lines,
            terms_blob_blocks: header.loan_terms_lines,
        };
        Ok(Self {
            header: *header,
            account_index_builder: RestoreIndexBuilder::for_id_count(header.accounts),
            loan_tables: LoanTables::for_record_counts(loan_counts),
            ..Self::default()
        })
    }

    /// Leaves the retired records in `source`, the checkpoint that is being restored. Call it before the first
    /// page, and omit the pages that it returns. Without this call, every record is loaded into memory.
    ///
    /// # Errors
    /// Returns an error if the list of retired records cannot be read.
    pub fn leave_retired_records_on_disk(
        &mut self,
        source: Arc<dyn PageSource>,
    ) -> Result<SkippedPages, RetiredRecordListError> {
        let [loans, facts, events, orders] = self.loan_tables.tiered_tables();
        let [claims, assignments] = self.receivables.tiered_tables();
        let tables: TieredTables<'_> = [
            loans,
            facts,
            events,
            orders,
            (Table::DecisionRecords, &mut self.decision_records),
            claims,
            assignments,
            self.collections.tiered_table(),
        ];
        self.skipped_pages = self.retirement.prepare_restore(source, tables)?;
        self.loan_tables.presize_id_indexes();
        Ok(self.skipped_pages.clone())
    }

    /// Starts from stored id indexes, which changes only the time that the restore takes. Call it after
    /// [`Restore::leave_retired_records_on_disk`] and before the first page.
    pub fn use_stored_indexes(&mut self, source: &Arc<dyn StoredIndexSource>) {
        self.account_index_builder.use_stored_index(source, IdIndexKind::Accounts);
        self.loan_tables.use_stored_indexes(source);
    }

    fn restore_account_page(&mut self, page: LoadedPage<'_>) {
        self.accounts.restore_loaded_page(page);
        const { assert!(core::mem::offset_of!(crate::account::Account, id) == 0) };
        let mut ids: Vec<AccountId> = self.accounts.first_fields_of_last_restored_page();
        let count = usize::try_from(self.header.accounts).unwrap_or(usize::MAX);
        ids.truncate(count.saturating_sub(self.account_index_builder.added_count()));
        self.account_index_builder.add_page(ids.iter().map(|id| id.get()));
        self.loan_tables.record_account_customers(ids.into_iter());
    }

    /// Adds one page.
    ///
    /// # Errors
    /// Returns an error if the page has an unknown table, is out of order or has the wrong size.
    pub fn add_page_bytes(&mut self, table: u16, page: u32, bytes: &[u8]) -> Result<(), RestoreError> {
        self.add_loaded_page(table, page, LoadedPage::Plain(bytes))
    }

    /// Like [`Restore::add_page_bytes`], but keeps a column-packed page in that form.
    ///
    /// # Errors
    /// Returns the same errors as [`Restore::add_page_bytes`].
    pub fn add_loaded_page(
        &mut self,
        table: u16,
        page: u32,
        loaded: LoadedPage<'_>,
    ) -> Result<(), RestoreError> {
        if let LoadedPage::Plain(bytes) = loaded
            && bytes.len() != PAGE_BYTES
        {
            return Err(RestoreError::WrongPageSize {
                table,
                page,
                bytes: bytes.len(),
                expected: PAGE_BYTES,
            });
        }
        let expected = self.next_page_by_table.entry(table).or_default();
        if is_retirement_metadata_table(table) {
            *expected = page;
        } else {
            while self.skipped_pages.contains(table, *expected) {
                *expected = expected.saturating_add(1);
            }
        }
        if *expected != page {
            return Err(RestoreError::PageOutOfOrder { table, page, expected: *expected });
        }
        *expected = page.saturating_add(1);
        match loaded {
            LoadedPage::Columns(columns) if column_page_record_bytes(table).is_none() => {
                self.restore_page(table, LoadedPage::Plain(&columns.to_bytes()))
            }
            LoadedPage::Plain(_) | LoadedPage::Columns(_) => self.restore_page(table, loaded),
        }
    }

    /// Restores a page, which is plain unless [`column_page_record_bytes`] lists its table.
    fn restore_page(&mut self, table: u16, page: LoadedPage<'_>) -> Result<(), RestoreError> {
        let bytes = if let LoadedPage::Plain(bytes) = page { bytes } else { &[] };
        match Table::from_number(table) {
            Some(Table::Accounts) => self.restore_account_page(page),
            Some(Table::Limits) => self.limits.restore_page(bytes),
            Some(Table::Pendings) => self.pendings.restore_page(bytes),
            Some(Table::Records) => self.journal_records.restore_page(bytes),
            Some(Table::Touches) => self.opening_balances.restore_page(bytes),
            Some(Table::PartPosts) => self.partial_posts.restore_page(bytes),
            Some(Table::Loans) => self.loan_bytes.extend_from_slice(bytes),
            Some(Table::LoanRecords) => self.loan_tables.restore_records(page),
            Some(Table::LoanFacts) => self.loan_tables.origination_records.restore_loaded_page(page),
            Some(Table::LoanEvents) => self.loan_tables.restore_events(page),
            Some(Table::LoanOrders) => self.loan_tables.operation_blobs.blocks.restore_page(bytes),
            Some(Table::LoanTerms) => self.loan_tables.terms_blobs.blocks.restore_page(bytes),
            Some(Table::Batches) => self.payment_file_bytes.extend_from_slice(bytes),
            Some(Table::Deposits) => self.deposit_bytes.extend_from_slice(bytes),
            Some(Table::Restrictions) => self.restriction_bytes.extend_from_slice(bytes),
            Some(Table::Microfinance) => self.microfinance_bytes.extend_from_slice(bytes),
            Some(Table::Decisions) => self.decision_bytes.extend_from_slice(bytes),
            Some(Table::DecisionRecords) => self.decision_records.restore_page(bytes),
            Some(Table::CollectionCases) => self.collections.restore_cases(page),
            Some(table @ (Table::Collections | Table::MonthEndTotals)) => {
                self.collections.restore_page(table, bytes);
            }
            Some(Table::Receivables) => self.receivables.encoded_free_list_head.extend_from_slice(bytes),
            Some(Table::Claims) => self.receivables.claims.restore_page(bytes),
            Some(Table::ClaimParts) => self.receivables.parts.restore_page(bytes),
            Some(Table::Handovers) => self.receivables.assignments.restore_page(bytes),
            Some(Table::Backers) => self.receivables.guarantors.restore_page(bytes),
            Some(Table::DepositRecords) => self.deposit_records.restore_page(bytes),
            Some(Table::DepositSteps) => self.deposit_closing_balances.restore_page(bytes),
            Some(Table::ValueDays) => self.value_date_movements.restore_page(bytes),
            Some(Table::Behaviour) => {
                let (version, callers) =
                    Behaviour::read_from_prefix(bytes).map_err(|_| RestoreError::InvalidBehaviourVersion)?;
                self.behaviour = version;
                self.callers = CallerTrackingState::read(callers).unwrap_or_default();
            }
            Some(Table::RegisteredIds) => {
                self.highest_registered_id = bytes.first_chunk().map_or(0, |id| u128::from_le_bytes(*id));
            }
            Some(Table::Retirement | Table::RetiredIds) => {}
            None => return Err(RestoreError::UnknownTable { table }),
        }
        Ok(())
    }

    /// Assembles the book.
    ///
    /// # Errors
    /// Returns an error if the header and the pages are inconsistent.
    pub fn finish(mut self) -> Result<Book, RestoreError> {
        fn finish_table<T: Record, const N: usize>(
            name: &'static str,
            table: &mut PagedTable<T, N>,
            count: u64,
        ) -> Result<(), RestoreError> {
            let count = usize::try_from(count).map_err(|_| RestoreError::TableTooLarge { name, count })?;
            if table.restore_len(count) {
                Ok(())
            } else {
                Err(RestoreError::RecordCountMismatch { name, count })
            }
        }
        let header = self.header;
        finish_table("accounts", &mut self.accounts, header.accounts)?;
        finish_table("limits", &mut self.limits, header.limits)?;
        finish_table("pending transfers", &mut self.pendings, header.pendings)?;
        finish_table("records", &mut self.journal_records, header.records)?;
        finish_table("touches", &mut self.opening_balances, header.touches)?;
        finish_table("partial posts", &mut self.partial_posts, header.part_posts)?;
        let loan_bytes = usize::try_from(header.loan_bytes).unwrap_or(usize::MAX);
        let loans = self.loan_bytes.get(..loan_bytes);
        let loans = loans.ok_or(RestoreError::LoanByteCountMismatch { bytes: loan_bytes })?;
        if !self.loan_tables.finish() {
            return Err(RestoreError::LoanCountMismatch { count: header.loans });
        }
        let accounts =
            Accounts::restore(self.accounts, self.limits, self.account_index_builder.finish().index);
        let microfinance = MicrofinanceRegister::restore(&self.microfinance_bytes, &accounts)?;
        let mut loans = Loans::restore(loans, self.loan_tables, &accounts)?;
        loans.behaviour = self.behaviour;
        let slot = |id, record| accounts.slot_of(id).ok_or(RestoreError::UnknownAccount { record });
        let mut slots = Vec::with_capacity(crate::CHUNK_RECORDS);
        for (number, record) in self.journal_records.iter().enumerate() {
            slots.push(if record.debit_account_id.is_zero() {
                [crate::NO_SLOT, crate::NO_SLOT]
            } else {
                [slot(record.debit_account_id, number)?, slot(record.credit_account_id, number)?]
            });
        }
        let mut records = Vec::with_capacity(crate::CHUNK_RECORDS);
        records.extend(self.journal_records.iter());
        let opening_balances = self.opening_balances.iter().copied().collect();
        let part_posts = self.partial_posts.iter().copied().collect();
        let chunk = Chunk { number: header.chunk, records, touches: opening_balances, slots, part_posts };
        Ok(Book {
            pendings: Pendings::restore(self.pendings),
            journal_tail: Tail::restore(chunk, header.last_transfer_stamp),
            accounts,
            spill_area: None,
            loans,
            payment_files: Batches::from_bytes(&self.payment_file_bytes)?,
            callers: self.callers,
            highest_registered_id: self.highest_registered_id,
            account_restrictions: AccountRestrictionRegister::restore(&self.restriction_bytes)?,
            microfinance,
            credit_decisions: Decisions::restore(&self.decision_bytes, self.decision_records)?,
            collections: CollectionCaseRegister::restore(self.collections)?,
            receivables: Receivables::restore(self.receivables)?,
            deposits: Deposits::restore(
                &self.deposit_bytes,
                self.deposit_records,
                self.deposit_closing_balances,
                self.value_date_movements,
            )?,
            leg_buffer: Vec::new(),
            record_retirement: self.retirement,
            clock: header.clock,
            ended_pendings: BTreeMap::new(),
            current_day_end_task: None,
        })
    }
}
