//! Writes the deposit register to a checkpoint, restores it, and supplies its bytes for the digest.

use super::{ClosingBalanceTable, DepositRecord, DepositTable, Deposits};
use crate::codec::{FieldReader, FieldWriter};
use crate::deposit::PRODUCTS_MAX;
use crate::deposit::details::DepositDetails;
use crate::deposit::overdrafts::PastOverdrafts;
use crate::deposit::paid_interest::NonEarningInterestState;
use crate::deposit::product::DepositProduct;
use crate::deposit::sweep::Sweeps;
use crate::deposit::value_days::{NonEarningInterestStore, PackedNonEarningInterestTable};
use crate::error::RestoreError;
use crate::index::{to_u32, to_usize};
use crate::pages::PageCopy;
use crate::tables::{Table, TablePage};
use fen_terms::Day;
use std::collections::BTreeMap;
use zerocopy::IntoBytes;

impl Deposits {
    fn is_empty(&self) -> bool {
        self.product_versions.is_empty()
    }

    pub(crate) fn freeze_pages(&mut self) {
        self.records.freeze();
        self.closing_balances.freeze();
        self.value_date_movements.table.freeze();
    }

    pub(crate) fn take_frozen_pages(&mut self, pages_max: usize, pages: &mut Vec<TablePage>) {
        let to_page = |table| move |copy: PageCopy| TablePage { table, page: copy.page, bytes: copy.bytes };
        let remaining = pages_max.saturating_sub(pages.len());
        pages.extend(self.records.take_frozen(remaining).into_iter().map(to_page(Table::DepositRecords)));
        let remaining = pages_max.saturating_sub(pages.len());
        pages.extend(
            self.closing_balances.take_frozen(remaining).into_iter().map(to_page(Table::DepositSteps)),
        );
        let remaining = pages_max.saturating_sub(pages.len());
        pages.extend(
            self.value_date_movements.table.take_frozen(remaining).into_iter().map(to_page(Table::ValueDays)),
        );
    }

    pub(crate) fn has_frozen_pages(&self) -> bool {
        self.records.has_frozen()
            || self.closing_balances.has_frozen()
            || self.value_date_movements.table.has_frozen()
    }

    /// Serializes the products and table lengths in a self-delimiting format. Empty for a book without
    /// deposits.
    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        let mut writer = FieldWriter::default();
        if self.is_empty() {
            return writer.bytes;
        }
        writer.u32(to_u32(self.product_versions.len()));
        self.product_versions.iter().for_each(|product| writer.put(product));
        writer.u32(to_u32(self.records.len()));
        writer.u32(to_u32(self.closing_balances.len()));
        writer.u32(self.free_list_head);
        writer.put(&self.accruals.posted_by_group);
        writer.put(&self.specified_value_date);
        self.write_extensions(&mut writer);
        writer.bytes
    }

    /// Writes the fields added after the original deposit format. Writes nothing if none is in use.
    fn write_extensions(&self, writer: &mut FieldWriter) {
        let extended =
            self.product_versions.iter().enumerate().filter(|(_, product)| product.has_extended_fields());
        let extended: Vec<(usize, &DepositProduct)> = extended.collect();
        let value_days = self.value_date_movements.table.len();
        let has_details = value_days > 0
            || !self.sparse_details.is_empty()
            || self.product_versions.iter().any(|product| product.terms.has_extended_fields());
        if extended.is_empty() && self.sweeps.is_empty() && !has_details {
            return;
        }
        let has_overdrafts = !self.sparse_details.past_overdrafts.is_empty();
        writer.u8(match (has_details, has_overdrafts) {
            (_, true) => 4,
            (true, false) => 3,
            (false, false) => 1,
        });
        writer.list(&extended, |writer, (position, product)| {
            writer.u32(to_u32(*position));
            product.write_extended_fields(writer);
        });
        self.sweeps.write(writer);
        if has_details {
            self.sparse_details.write(writer, &self.product_versions);
            self.sparse_details.write_reversals(writer);
            writer.u32(to_u32(value_days));
        }
        if has_overdrafts {
            self.sparse_details.past_overdrafts.write(writer);
        }
    }

    fn read_extensions(
        &mut self,
        reader: &mut FieldReader<'_>,
        mut value_days: PackedNonEarningInterestTable,
    ) -> Option<()> {
        if reader.has_only_zeros() {
            return value_days.restore_len(0).then_some(());
        }
        let format_version = reader.u8().filter(|format_version| (1..=4).contains(format_version))?;
        let versions = &mut self.product_versions;
        reader.list(PRODUCTS_MAX, |reader| {
            versions.get_mut(reader.get::<usize>()?)?.read_extended_fields(reader)
        })?;
        self.sweeps = Sweeps::read(reader)?;
        if format_version > 1 {
            self.sparse_details = DepositDetails::read(reader, &mut self.product_versions)?;
        }
        let mut len = 0;
        if format_version >= 3 {
            self.sparse_details.read_reversals(reader)?;
            len = reader.u32()?;
        }
        if format_version == 4 {
            self.sparse_details.past_overdrafts = PastOverdrafts::read(reader)?;
        }
        if !value_days.restore_len(to_usize(len)) {
            return None;
        }
        self.value_date_movements = NonEarningInterestStore::restore(value_days)?;
        if format_version == 2 {
            // In this format, each deposit's value days were stored inline rather than in their own pages.
            let paid: BTreeMap<u32, NonEarningInterestState> = reader.get()?;
            for (index, paid) in &paid {
                self.value_date_movements.insert(*index, paid);
            }
        }
        let deposits = self.records.len();
        let fits = self.sweeps.indexes_in_bounds(deposits)
            && self.sparse_details.has_valid_deposit_indices(deposits)
            && self.value_date_movements.indexes_in_bounds(deposits);
        fits.then_some(())
    }

    /// Restores the deposits from a checkpoint.
    ///
    /// # Errors
    /// Returns an error message if the bytes and the tables are inconsistent.
    pub(crate) fn restore(
        bytes: &[u8],
        records: DepositTable,
        steps: ClosingBalanceTable,
        value_days: PackedNonEarningInterestTable,
    ) -> Result<Self, RestoreError> {
        Self::read(bytes, records, steps, value_days).ok_or(RestoreError::CorruptDeposits)
    }

    fn read(
        bytes: &[u8],
        records: DepositTable,
        closing_balances: ClosingBalanceTable,
        value_days: PackedNonEarningInterestTable,
    ) -> Option<Self> {
        let mut deposits = Self { records, closing_balances, ..Self::default() };
        let mut reader = FieldReader::new(bytes);
        if !reader.is_at_end() {
            for _ in 0..reader.u32()? {
                deposits.product_versions.push(reader.get()?);
            }
            let (records, closing_balances) = (reader.u32()?, reader.u32()?);
            deposits.free_list_head = reader.u32()?;
            deposits.accruals.posted_by_group = reader.get()?;
            if !deposits.records.restore_len(to_usize(records))
                || !deposits.closing_balances.restore_len(to_usize(closing_balances))
            {
                return None;
            }
        }
        if !deposits.product_versions.is_empty() {
            deposits.specified_value_date =
                reader.map(|reader| Some((reader.get::<(u32, u128)>()?, reader.get::<Day>()?.number())))?;
            deposits.read_extensions(&mut reader, value_days)?;
        }
        let versions = deposits.product_versions.len();
        if deposits.accruals.posted_by_group.keys().any(|group| to_usize(*group) >= versions) {
            return None;
        }
        let is_valid = |record: &DepositRecord| {
            to_usize(record.product_version_index) < versions
                && to_usize(record.last_balance_link) <= deposits.closing_balances.len()
        };
        if !deposits.records.iter().all(is_valid) || !reader.has_only_zeros() {
            return None;
        }
        (0..to_u32(deposits.records.len())).for_each(|index| deposits.add_to_indexes(index));
        Some(deposits)
    }

    /// Passes the complete deposit state to a callback as bytes. Equal books produce equal bytes.
    pub fn visit_state_bytes(&self, sink: &mut dyn FnMut(&[u8])) {
        if self.is_empty() {
            return;
        }
        sink(&self.to_bytes());
        self.records.values().for_each(|record| sink(record.as_bytes()));
        self.closing_balances.iter().for_each(|step| sink(step.as_bytes()));
        self.value_date_movements.table.iter().for_each(|record| sink(record.as_bytes()));
    }
}
