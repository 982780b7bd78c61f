//! The loan state in a checkpoint. The register's tables are stored page by page. The small remainder is one
//! byte string: the products with the totals over their loans, and the dates.

use super::super::bank_days::BankDays;
use super::super::loans::{Loans, ProductVersions};
use super::super::parallel::{FOLDS_PER_THREAD_MIN, map_parts};
use super::events::{slot_to_index_value, to_event_slot};
use super::restored_loans::{DerivedLoanState, RestoredLoansSummary};
use super::retirement::to_slot;
use super::{
    BlobStore, EventTable, InternedLoanAgreements, LoanDayEndSchedule, LoanEventStore, LoanRegister,
    LoanSlot, LoanTable, OriginationTable, borrower_of,
};
use crate::ProductNumber;
use crate::accounts::Accounts;
use crate::bank_ids::HighestIds;
use crate::codec::{FieldReader, FieldWriter};
use crate::error::RestoreError;
use crate::index::to_usize;
use crate::pages::{AnyTieredTable, LoadedPage};
use crate::quantity::AccountId;
use crate::restored_index::{IdIndexKind, RestoreIndexBuilder, StoredIndexSource};
use crate::retirement::first_hashed_page;
use crate::tables::{Table, TablePage};
use fen_loans::control::{Position, Role};
use fen_loans::product::Product;
use fen_loans::record::Loan;
use fen_terms::Day;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

/// The number of expanded loans that a restore holds in full at a time.
const FOLDS_PER_STEP: usize = 4_096;

/// Set in a stored role number if the amount is a migration offset instead of a party's settlement.
const MIGRATION_OFFSET_FLAG: u8 = 0x80;

/// The number of records in each of the register's tables.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(crate) struct LoanTableRecordCounts {
    pub(crate) loans: u64,
    pub(crate) events: u64,
    pub(crate) operation_blob_blocks: u64,
    pub(crate) terms_blob_blocks: u64,
}

/// The register's tables during a restore, and the indexes derived from their records. The indexes are built
/// as pages arrive, while the pages are in cache and the restore is waiting for the disk.
#[derive(Default)]
pub(crate) struct LoanTables {
    counts: LoanTableRecordCounts,
    records: LoanTable,
    loan_index_builder: RestoreIndexBuilder,
    day_end_schedule: LoanDayEndSchedule,
    summary: RestoredLoansSummary,
    pub(crate) origination_records: OriginationTable,
    events: EventTable,
    event_index_builder: RestoreIndexBuilder,
    highest_event_ids: HighestIds,
    /// Whether an event references a missing loan, or a predecessor that does not precede it.
    has_invalid_event: bool,
    pub(crate) operation_blobs: BlobStore,
    pub(crate) terms_blobs: BlobStore,
}

impl LoanTables {
    /// Creates tables for the given record counts.
    pub(crate) fn for_record_counts(counts: LoanTableRecordCounts) -> Self {
        let (loan_index_builder, event_index_builder) = (
            RestoreIndexBuilder::for_id_count(counts.loans),
            RestoreIndexBuilder::for_id_count(counts.events),
        );
        Self {
            counts,
            loan_index_builder,
            event_index_builder,
            summary: RestoredLoansSummary::for_loan_count(counts.loans),
            ..Self::default()
        }
    }

    pub(crate) fn tiered_tables(&mut self) -> [(Table, &mut dyn AnyTieredTable); 4] {
        [
            (Table::LoanRecords, &mut self.records),
            (Table::LoanFacts, &mut self.origination_records),
            (Table::LoanEvents, &mut self.events),
            (Table::LoanOrders, &mut self.operation_blobs.blocks),
        ]
    }

    /// Sizes the in-memory id indexes, excluding the loans and events whose ids are only in the stored indexes.
    pub(crate) fn presize_id_indexes(&mut self) {
        let count = |len: usize| u64::try_from(len).unwrap_or(u64::MAX);
        let loans = self.counts.loans.saturating_sub(count(self.records.count_left_on_disk_by_restore()));
        (self.loan_index_builder, self.summary) =
            (RestoreIndexBuilder::for_id_count(loans), RestoredLoansSummary::for_loan_count(loans));
        self.event_index_builder = RestoreIndexBuilder::for_id_count(
            self.counts.events.saturating_sub(count(self.events.indexed_slot_count)),
        );
    }

    /// Initialises the loan id, event id and borrower indexes from their stored copies, where available.
    pub(crate) fn use_stored_indexes(&mut self, source: &Arc<dyn StoredIndexSource>) {
        self.loan_index_builder.use_stored_index(source, IdIndexKind::Loans);
        self.event_index_builder.use_stored_index(source, IdIndexKind::LoanEvents);
        self.summary.borrower_index_builder.use_stored_index(source, IdIndexKind::Borrowers);
    }

    /// Notes the owners of the next accounts, which precede the loans in a checkpoint.
    pub(crate) fn record_account_customers(&mut self, ids: impl Iterator<Item = AccountId>) {
        if self.counts.loans > 0 {
            self.summary.record_account_customers(ids);
        }
    }

    pub(crate) fn restore_records(&mut self, page: LoadedPage<'_>) {
        self.records.restore_loaded_page(page);
        self.records.visit_last_restored_page(|index, record| {
            let slot = to_slot(index);
            if u64::from(slot) >= self.counts.loans {
                return;
            }
            self.loan_index_builder.add(record.id.get(), slot);
            self.summary.add(slot, record, self.counts.terms_blob_blocks);
            if let Some(day) = record.next_processing_day() {
                self.day_end_schedule.schedule(day, slot);
            }
        });
    }

    pub(crate) fn restore_events(&mut self, page: LoadedPage<'_>) {
        self.events.restore_loaded_page(page);
        let first_recent = to_event_slot(self.events.indexed_slot_count);
        self.events.visit_last_restored_page(|index, event| {
            let slot = to_event_slot(index);
            if slot >= self.counts.events {
                return;
            }
            self.has_invalid_event |=
                u64::from(event.loan_slot) >= self.counts.loans || event.previous_slot() >= Some(slot);
            if slot >= first_recent {
                self.highest_event_ids.record(event.id);
                self.event_index_builder.add(event.id, slot_to_index_value(slot));
            }
        });
    }

    /// Finishes the restore. Returns false if the pages do not hold the expected record counts or an event
    /// has an invalid reference.
    pub(crate) fn finish(&mut self) -> bool {
        let (counts, len) = (self.counts, |count: u64| usize::try_from(count).unwrap_or(usize::MAX));
        self.records.restore_len(len(counts.loans))
            && self.origination_records.restore_len(len(counts.loans))
            && self.events.restore_len(len(counts.events))
            && self.operation_blobs.blocks.restore_len(len(counts.operation_blob_blocks))
            && self.terms_blobs.blocks.restore_len(len(counts.terms_blob_blocks))
            && !self.has_invalid_event
    }
}

/// Applies an expression to each of the register's tables.
macro_rules! each_table {
    ($register:expr, $table:ident, $number:ident => $what:expr) => {{
        let register = $register;
        {
            let ($table, $number) = (&mut register.records, Table::LoanRecords);
            $what
        }
        {
            let ($table, $number) = (&mut register.origination_records, Table::LoanFacts);
            $what
        }
        {
            let ($table, $number) = (&mut register.events.table, Table::LoanEvents);
            $what
        }
        {
            let ($table, $number) = (&mut register.events.blobs.blocks, Table::LoanOrders);
            $what
        }
        {
            let ($table, $number) = (&mut register.agreements.blobs.blocks, Table::LoanTerms);
            $what
        }
    }};
}

impl LoanRegister {
    pub(crate) fn record_counts(&self) -> LoanTableRecordCounts {
        let count = |len: usize| u64::try_from(len).unwrap_or(u64::MAX);
        LoanTableRecordCounts {
            loans: count(self.records.len()),
            events: count(self.events.table.len()),
            operation_blob_blocks: count(self.events.blobs.blocks.len()),
            terms_blob_blocks: count(self.agreements.blobs.blocks.len()),
        }
    }

    /// Freezes the tables at the point in time of a checkpoint.
    pub(crate) fn freeze(&mut self) {
        each_table!(self, table, _number => { table.freeze(); });
    }

    /// Appends pages from the last freeze until there are `pages_max`.
    pub(crate) fn take_frozen(&mut self, pages_max: usize, pages: &mut Vec<TablePage>) {
        each_table!(self, table, number => { table.take_frozen_pages(number, pages_max, pages); });
    }

    /// Returns whether any pages from the last freeze remain to be taken.
    pub(crate) fn has_frozen(&self) -> bool {
        self.records.has_frozen_pages()
            || self.origination_records.has_frozen_pages()
            || self.events.table.has_frozen_pages()
            || self.events.blobs.blocks.has_frozen_pages()
            || self.agreements.blobs.blocks.has_frozen_pages()
    }

    /// Passes the bytes of all tables to a callback, in an order that never changes.
    fn visit_table_bytes(&self, hashed_from: usize, sink: &mut dyn FnMut(&[u8])) {
        self.records.visit_content_bytes(hashed_from, sink);
        self.origination_records.visit_content_bytes(hashed_from, sink);
        self.events.table.visit_content_bytes(hashed_from, sink);
        self.events.blobs.blocks.visit_content_bytes(hashed_from, sink);
        self.agreements.blobs.blocks.visit_content_bytes(hashed_from, sink);
    }

    /// Restores the tables of a checkpoint and rebuilds their indexes. Expanded loans are restored separately.
    /// Returns `None` if a record is invalid.
    fn restore(
        tables: LoanTables,
        products: &BTreeMap<ProductNumber, ProductVersions>,
        accounts: &Accounts,
    ) -> Option<(Self, DerivedLoanState)> {
        let LoanTables {
            records,
            loan_index_builder,
            day_end_schedule,
            summary,
            origination_records,
            events,
            event_index_builder,
            highest_event_ids,
            operation_blobs,
            terms_blobs,
            ..
        } = tables;
        let version = |product_id, number: u32| -> Option<&Product> {
            let index = usize::try_from(number).ok()?.checked_sub(1)?;
            products.get(&product_id)?.versions.get(index)
        };
        let agreements = InternedLoanAgreements::restore(terms_blobs, version)?;
        // The threads that build the id indexes are still running.
        let borrower = |slot| borrower_of(&records.get(to_usize(slot)), &agreements, accounts);
        let (open_loans_by_borrower, derived) =
            summary.derive_state(&agreements, to_event_slot(events.len()), borrower)?;
        let register = Self {
            open_loans_by_borrower,
            index: loan_index_builder.finish().index,
            records,
            origination_records,
            events: LoanEventStore::restore(
                events,
                event_index_builder.finish().index,
                highest_event_ids,
                operation_blobs,
            ),
            agreements,
            day_end_schedule,
            ..Self::default()
        };
        Some((register, derived))
    }
}

impl Loans {
    /// Serializes the products and dates. Empty for a book without products.
    pub(crate) fn encode_products_and_dates(&self) -> Vec<u8> {
        let mut writer = FieldWriter::default();
        if self.products.is_empty() && self.business_date.is_none() {
            return writer.bytes;
        }
        writer.i32(self.business_date.map_or(i32::MIN, Day::number));
        writer.put(&self.business_days.day_start_timestamps().len());
        for day_start in self.business_days.day_start_timestamps() {
            writer.put(day_start);
        }
        writer.put(&self.products.len());
        for product_entry in self.products.values() {
            writer.put(&product_entry.versions.len());
            for version in &product_entry.versions {
                writer.put(version);
            }
            for role in Role::ALL {
                writer.put(&product_entry.posted_position[*role]);
            }
            writer.put(&product_entry.exposure);
            writer.put(&product_entry.unbilled_interest);
        }
        writer.put(&self.blocked_products);
        let with_separate_accruals = self
            .products
            .iter()
            .filter(|(_, product_entry)| !product_entry.unbilled_interest.posted_for_moved_loans.is_zero());
        for (id, product_entry) in with_separate_accruals {
            writer.u128(id.get());
            writer.put(&product_entry.unbilled_interest.posted_for_moved_loans);
        }
        for (id, product_entry) in &self.products {
            for role in
                Role::ALL.iter().filter(|role| !product_entry.third_party_settlements[**role].is_zero())
            {
                // No product has this id. It marks the next entry as an amount that a party has settled.
                writer.u128(u128::MAX);
                writer.u128(id.get());
                writer.u8(role.number());
                writer.put(&product_entry.third_party_settlements[*role]);
            }
            for role in Role::ALL.iter().filter(|role| !product_entry.migration_offset[**role].is_zero()) {
                writer.put(&(u128::MAX, *id));
                writer.put(&(role.number() | MIGRATION_OFFSET_FLAG, product_entry.migration_offset[*role]));
            }
            if product_entry.dated_version_count > 0 {
                // No product has this id either.
                writer.u128(0);
                writer.u128(id.get());
                writer.put(&product_entry.dated_version_count);
            }
        }
        writer.bytes
    }

    fn decode_products_and_dates(bytes: &[u8], accounts: &Accounts) -> Option<Self> {
        let mut reader = FieldReader::new(bytes);
        if reader.is_at_end() {
            return Some(Self::default());
        }
        let mut loans = Self { business_date: Day::from_number(reader.i32()?), ..Self::default() };
        let mut day_starts = Vec::new();
        for _ in 0..reader.u32()? {
            day_starts.push(reader.get()?);
        }
        loans.business_days = BankDays::restore(day_starts)?;
        for _ in 0..reader.u32()? {
            let mut id = None;
            for _ in 0..reader.u32()? {
                let product: Product = reader.get()?;
                id = Some(product.number());
                loans.register_product(&product, accounts)?;
            }
            let mut posted = Position::default();
            for role in Role::ALL {
                posted[*role] = reader.get()?;
            }
            let product_entry = loans.products.get_mut(&id?)?;
            product_entry.posted_position = posted;
            product_entry.exposure = reader.get()?;
            product_entry.unbilled_interest = reader.get()?;
        }
        loans.blocked_products = reader.get()?;
        while !reader.is_at_end() {
            let id = reader.u128()?;
            if id == u128::MAX {
                let product_entry = loans.products.get_mut(&reader.get()?)?;
                let number = reader.u8()?;
                let role = *Role::ALL.get(usize::from(number & !MIGRATION_OFFSET_FLAG))?;
                if number & MIGRATION_OFFSET_FLAG == 0 {
                    product_entry.third_party_settlements[role] = reader.get()?;
                } else {
                    product_entry.migration_offset[role] = reader.get()?;
                }
            } else if id == 0 {
                let product_entry = loans.products.get_mut(&ProductNumber(reader.u128()?))?;
                product_entry.dated_version_count = reader.get()?;
            } else {
                loans.products.get_mut(&ProductNumber(id))?.unbilled_interest.posted_for_moved_loans =
                    reader.get()?;
            }
        }
        Some(loans)
    }

    /// Restores the loan state from a checkpoint.
    ///
    /// # Errors
    /// Returns an error message if the bytes and the tables are inconsistent.
    pub(crate) fn restore(
        bytes: &[u8],
        tables: LoanTables,
        accounts: &Accounts,
    ) -> Result<Self, RestoreError> {
        Self::from_snapshot_parts(bytes, tables, accounts).ok_or(RestoreError::CorruptLoans)
    }

    fn from_snapshot_parts(bytes: &[u8], tables: LoanTables, accounts: &Accounts) -> Option<Self> {
        let mut loans = Self::decode_products_and_dates(bytes, accounts)?;
        let (
            register,
            DerivedLoanState { open_loan_count_by_product, repeat_borrower_loans, expanded_loan_slots },
        ) = LoanRegister::restore(tables, &loans.products, accounts)?;
        loans.register = register;
        for (product_id, count) in open_loan_count_by_product {
            loans.products.get_mut(&product_id)?.borrower_count = count;
        }
        for slot in repeat_borrower_loans {
            let product_entry = loans.products.get_mut(&loans.register.agreement(slot).product_id)?;
            product_entry.borrower_count = product_entry.borrower_count.checked_sub(1)?;
        }
        for slots in expanded_loan_slots.chunks(FOLDS_PER_STEP) {
            let rebuild = |part: Range<usize>| -> Vec<_> {
                slots[part].iter().map(|slot| loans.rebuild_expanded_loan(*slot, accounts)).collect()
            };
            let rebuilt = map_parts(0..slots.len(), FOLDS_PER_THREAD_MIN, rebuild);
            for (slot, loan) in slots.iter().zip(rebuilt.into_iter().flatten()) {
                let loan = loan?;
                loans.record_subsidy_usage(loan.product_id, loan.account_id, loan.subsidy_cap_used);
                loans.register.insert_expanded_loan(*slot, loan);
            }
        }
        Some(loans)
    }

    /// Rebuilds an expanded loan from its commands.
    pub(crate) fn rebuild_expanded_loan(&self, slot: LoanSlot, accounts: &Accounts) -> Option<Loan> {
        let mut loan = self.rebuild_loan(slot, accounts);
        let as_of = self.register.record(slot).position_date();
        let outlook = self.evaluate_as_posted(&loan, as_of).ok()?;
        (loan.posted_position, loan.unbilled_interest) = (outlook.position, outlook.unbilled_interest);
        loan.subsidy_cap_used = outlook.subsidy_cap_used;
        loan.oldest_unpaid_due_date = outlook.oldest_unpaid_due_date;
        Some(loan)
    }

    /// Passes the complete loan state to a callback as bytes. Equal books produce equal bytes on every
    /// replica.
    pub fn visit_state_bytes(&self, sink: &mut dyn FnMut(&[u8])) {
        sink(&self.encode_products_and_dates());
        self.register.visit_table_bytes(first_hashed_page(self.behaviour), sink);
    }
}
