//! Writes the deposit register to a checkpoint, restores it, and supplies its bytes for the digest.

use super::{ClosingBalanceTable, DepositRecord, DepositTable, Deposits, day_from_number};
use crate::codec::{FieldReader, FieldWriter};
use crate::deposit::PRODUCTS_MAX;
use crate::deposit::details::DepositDetails;
use crate::deposit::index::{to_u32, to_usize};
use crate::deposit::overdrafts::PastOverdrafts;
use crate::deposit::paid_interest::NonEarningInterestState;
use crate::deposit::product::DepositProduct;
use crate::deposit::sweep::Sweeps;
use crate::deposit::value_days::{PackedValueDaysTable, ValueDays};
use crate::error::RestoreError;
use crate::pages::PageCopy;
use crate::tables::{Table, TablePage};
use zerocopy::IntoBytes;

impl Deposits {
    fn is_empty(&self) -> bool {
        self.versions.is_empty()
    }

    pub(crate) fn freeze(&mut self) {
        self.records.freeze();
        self.steps.freeze();
        self.value_days.table.freeze();
    }

    pub(crate) fn take_frozen(&mut self, pages_max: usize, pages: &mut Vec<TablePage>) {
        let to_page = |table| move |copy: PageCopy| TablePage { table, page: copy.page, bytes: copy.bytes };
        let remaining = pages_max.saturating_sub(pages.len());
        pages.extend(self.records.take_frozen(remaining).into_iter().map(to_page(Table::DepositRecords)));
        let remaining = pages_max.saturating_sub(pages.len());
        pages.extend(self.steps.take_frozen(remaining).into_iter().map(to_page(Table::DepositSteps)));
        let remaining = pages_max.saturating_sub(pages.len());
        pages.extend(self.value_days.table.take_frozen(remaining).into_iter().map(to_page(Table::ValueDays)));
    }

    pub(crate) fn has_frozen(&self) -> bool {
        self.records.has_frozen() || self.steps.has_frozen() || self.value_days.table.has_frozen()
    }

    /// Serializes the products and table lengths in a self-delimiting format. Empty for a book without
    /// deposits.
    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        let mut writer = FieldWriter::default();
        if self.is_empty() {
            return writer.bytes;
        }
        writer.u32(to_u32(self.versions.len()));
        self.versions.iter().for_each(|product| writer.deposit_product(product));
        writer.u32(to_u32(self.records.len()));
        writer.u32(to_u32(self.steps.len()));
        writer.u32(self.free);
        writer.u32(to_u32(self.accruals.posted.len()));
        for (group, (payable, receivable)) in &self.accruals.posted {
            writer.u32(*group);
            writer.u128(payable.cast_unsigned());
            writer.u128(receivable.cast_unsigned());
        }
        writer.u32(to_u32(self.specified_value_date.len()));
        for ((index, transfer), on) in &self.specified_value_date {
            writer.u32(*index);
            writer.u128(*transfer);
            writer.day(day_from_number(*on));
        }
        self.write_extensions(&mut writer);
        writer.bytes
    }

    /// Writes the fields added after the original deposit format. Writes nothing if none is in use.
    fn write_extensions(&self, writer: &mut FieldWriter) {
        let extended = self.versions.iter().enumerate().filter(|(_, product)| product.has_extended_fields());
        let extended: Vec<(usize, &DepositProduct)> = extended.collect();
        let value_days = self.value_days.table.len();
        let has_details = value_days > 0
            || !self.details.is_empty()
            || self.versions.iter().any(|product| product.terms.has_extended_fields());
        if extended.is_empty() && self.sweeps.is_empty() && !has_details {
            return;
        }
        let has_overdrafts = !self.details.past_overdrafts.is_empty();
        writer.u8(match (has_details, has_overdrafts) {
            (_, true) => 4,
            (true, false) => 3,
            (false, false) => 1,
        });
        writer.list(&extended, |writer, (position, product)| {
            writer.u32(to_u32(*position));
            writer.write_extended_product_fields(product);
        });
        self.sweeps.write(writer);
        if has_details {
            self.details.write(writer, &self.versions);
            self.details.write_reversals(writer);
            writer.u32(to_u32(value_days));
        }
        if has_overdrafts {
            self.details.past_overdrafts.write(writer);
        }
    }

    fn read_extensions(
        &mut self,
        reader: &mut FieldReader<'_>,
        mut value_days: PackedValueDaysTable,
    ) -> Option<()> {
        if reader.has_only_zeros() {
            return value_days.restore_len(0).then_some(());
        }
        let format_version = reader.u8().filter(|format_version| (1..=4).contains(format_version))?;
        let versions = &mut self.versions;
        reader.list(PRODUCTS_MAX, |reader| {
            let position = to_usize(reader.u32()?);
            let product = reader.read_extended_product_fields(versions.get(position)?.clone())?;
            versions[position] = product;
            Some(())
        })?;
        self.sweeps = Sweeps::read(reader)?;
        if format_version > 1 {
            self.details = DepositDetails::read(reader, &mut self.versions)?;
        }
        let mut len = 0;
        if format_version >= 3 {
            self.details.read_reversals(reader)?;
            len = reader.u32()?;
        }
        if format_version == 4 {
            self.details.past_overdrafts = PastOverdrafts::read(reader)?;
        }
        if !value_days.restore_len(to_usize(len)) {
            return None;
        }
        self.value_days = ValueDays::restore(value_days)?;
        if format_version == 2 {
            // In this format, each deposit's value days were stored inline rather than in their own pages.
            let paid = reader.map(|reader| Some((reader.u32()?, NonEarningInterestState::read(reader)?)))?;
            for (index, paid) in &paid {
                self.value_days.insert(*index, paid);
            }
        }
        let deposits = self.records.len();
        let fits = self.sweeps.indexes_in_bounds(deposits)
            && self.details.has_valid_indices(deposits)
            && self.value_days.indexes_in_bounds(deposits);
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
        value_days: PackedValueDaysTable,
    ) -> Result<Self, RestoreError> {
        Self::read(bytes, records, steps, value_days).ok_or(RestoreError::Deposits)
    }

    fn read(
        bytes: &[u8],
        records: DepositTable,
        steps: ClosingBalanceTable,
        value_days: PackedValueDaysTable,
    ) -> Option<Self> {
        let mut deposits = Self { records, steps, ..Self::default() };
        let mut reader = FieldReader::new(bytes);
        if !reader.is_at_end() {
            for _ in 0..reader.u32()? {
                deposits.versions.push(reader.deposit_product()?);
            }
            let (records, steps) = (reader.u32()?, reader.u32()?);
            deposits.free = reader.u32()?;
            for _ in 0..reader.u32()? {
                let (group, posted) = (reader.u32()?, (reader.u128()?, reader.u128()?));
                deposits.accruals.posted.insert(group, (posted.0.cast_signed(), posted.1.cast_signed()));
            }
            if !deposits.records.restore_len(to_usize(records))
                || !deposits.steps.restore_len(to_usize(steps))
            {
                return None;
            }
        }
        if !deposits.versions.is_empty() {
            for _ in 0..reader.u32()? {
                let (index, transfer, on) = (reader.u32()?, reader.u128()?, reader.day()?);
                deposits.specified_value_date.insert((index, transfer), on.number());
            }
            deposits.read_extensions(&mut reader, value_days)?;
        }
        let versions = deposits.versions.len();
        if deposits.accruals.posted.keys().any(|group| to_usize(*group) >= versions) {
            return None;
        }
        let is_valid = |record: &DepositRecord| {
            to_usize(record.version) < versions && to_usize(record.last_balance_link) <= deposits.steps.len()
        };
        if !deposits.records.iter().all(is_valid) || !reader.has_only_zeros() {
            return None;
        }
        (0..to_u32(deposits.records.len())).for_each(|index| deposits.add_to_indexes(index));
        Some(deposits)
    }

    /// Passes the complete deposit state to a callback as bytes. Equal books produce equal bytes.
    pub fn feed(&self, sink: &mut dyn FnMut(&[u8])) {
        if self.is_empty() {
            return;
        }
        sink(&self.to_bytes());
        self.records.values().for_each(|record| sink(record.as_bytes()));
        self.steps.iter().for_each(|step| sink(step.as_bytes()));
        self.value_days.table.iter().for_each(|record| sink(record.as_bytes()));
    }
}
