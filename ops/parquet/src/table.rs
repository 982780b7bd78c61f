//! A Parquet file of rows of one kind: groups of rows, each written column by column.
//!
//! **Invariants.** The file gets its name when it is whole. At most [`GROUP_ROWS`] rows are in memory.

use fen_export::{ExportError, WrittenRecords, file_error, temp_path};
use parquet::basic::Compression;
use parquet::data_type::{
    ByteArray, ByteArrayType, DataType, FixedLenByteArray, FixedLenByteArrayType, Int32Type, Int64Type,
};
use parquet::file::properties::WriterProperties;
use parquet::file::writer::{SerializedFileWriter, SerializedRowGroupWriter};
use parquet::schema::parser::parse_message_type;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Rows of a group; they are held in memory until it is written.
const GROUP_ROWS: usize = 131_072;
/// The largest amount that DECIMAL(38, 0) holds.
const AMOUNT_MAX: u128 = 10u128.pow(38) - 1;

/// What a kind of row looks like in a file.
pub(crate) trait ParquetRow: Sized {
    /// The schema, as Parquet writes it.
    const SCHEMA: &'static str;
    /// The columns, in the order of every export.
    const COLUMNS: &'static [&'static str];

    /// What the row's amounts are called, and the amounts.
    fn amounts(&self) -> (String, Vec<u128>);

    /// Puts all columns of a group, in their order.
    fn write_columns(group: &mut ParquetGroup<'_, Self>) -> Result<(), ExportError>;
}

/// A file that is being written.
pub(crate) struct ParquetTable<R> {
    path: PathBuf,
    temp_path: PathBuf,
    file: File,
    writer: SerializedFileWriter<File>,
    rows: Vec<R>,
}

impl<R: ParquetRow> ParquetTable<R> {
    /// Begins a file, under another name until it is whole.
    pub(crate) fn create(path: &Path) -> Result<Self, ExportError> {
        let temp_path = temp_path(path);
        let fault = |error: &dyn std::fmt::Display| file_error(&temp_path, error);
        let file = File::create(&temp_path).map_err(|error| fault(&error))?;
        let sync_handle = file.try_clone().map_err(|error| fault(&error))?;
        let schema = parse_message_type(R::SCHEMA).map_err(|error| fault(&error))?;
        assert!(
            schema.get_fields().iter().map(|field| field.name()).eq(R::COLUMNS.iter().copied()),
            "the schema has the columns of every export"
        );
        let properties = WriterProperties::builder().set_compression(Compression::SNAPPY).build();
        let writer = SerializedFileWriter::new(file, Arc::new(schema), Arc::new(properties))
            .map_err(|error| fault(&error))?;
        let rows = Vec::with_capacity(GROUP_ROWS);
        Ok(Self { path: path.to_owned(), temp_path, file: sync_handle, writer, rows })
    }

    /// Adds a row.
    pub(crate) fn push(&mut self, row: R) -> Result<(), ExportError> {
        let (name, amounts) = row.amounts();
        if amounts.into_iter().any(|amount| amount > AMOUNT_MAX) {
            let message = format!("{name}: an amount has more than 38 digits; export as CSV");
            return Err(ExportError::Value(message));
        }
        self.rows.push(row);
        if self.rows.len() == GROUP_ROWS { self.write_group() } else { Ok(()) }
    }

    fn write_group(&mut self) -> Result<(), ExportError> {
        let rows = std::mem::replace(&mut self.rows, Vec::with_capacity(GROUP_ROWS));
        let writer = self.writer.next_row_group().map_err(|error| file_error(&self.temp_path, &error))?;
        let mut group = ParquetGroup { writer, rows: &rows, temp_path: &self.temp_path };
        R::write_columns(&mut group)?;
        group.writer.close().map_err(|error| file_error(&self.temp_path, &error))?;
        Ok(())
    }

    /// Ends the file: it is on disk, and has its name.
    pub(crate) fn finish(mut self, written: WrittenRecords) -> Result<WrittenRecords, ExportError> {
        if !self.rows.is_empty() {
            self.write_group()?;
        }
        self.writer.close().map_err(|error| file_error(&self.temp_path, &error))?;
        self.file.sync_all().map_err(|error| file_error(&self.temp_path, &error))?;
        fs::rename(&self.temp_path, &self.path).map_err(|error| file_error(&self.path, &error))?;
        Ok(written)
    }
}

/// The columns of a row group, written one after another.
pub(crate) struct ParquetGroup<'a, R> {
    writer: SerializedRowGroupWriter<'a, File>,
    rows: &'a [R],
    temp_path: &'a Path,
}

impl<'a, R> ParquetGroup<'a, R> {
    /// The first row; a group has one.
    pub(crate) fn first(&self) -> Option<&'a R> {
        self.rows.first()
    }

    fn column<T: DataType>(&mut self, value: impl Fn(&R) -> T::T) -> Result<(), ExportError> {
        let values: Vec<T::T> = self.rows.iter().map(value).collect();
        let error = |error: parquet::errors::ParquetError| file_error(self.temp_path, &error);
        let column = self.writer.next_column().map_err(error)?;
        let mut column = column.expect("the schema has as many columns as are written");
        column.typed::<T>().write_batch(&values, None, None).map_err(error)?;
        column.close().map_err(error)
    }

    /// A column of texts.
    pub(crate) fn string_column(&mut self, value: impl Fn(&R) -> String) -> Result<(), ExportError> {
        self.column::<ByteArrayType>(|row| ByteArray::from(value(row).into_bytes()))
    }

    /// A column of unsigned 64-bit numbers.
    pub(crate) fn u64_column(&mut self, value: impl Fn(&R) -> u64) -> Result<(), ExportError> {
        self.column::<Int64Type>(|row| value(row).cast_signed())
    }

    /// A column of unsigned 32-bit numbers.
    pub(crate) fn u32_column(&mut self, value: impl Fn(&R) -> u32) -> Result<(), ExportError> {
        self.column::<Int32Type>(|row| value(row).cast_signed())
    }

    /// A column of days, counted from 1970-01-01.
    pub(crate) fn date_column(&mut self, value: impl Fn(&R) -> i32) -> Result<(), ExportError> {
        self.column::<Int32Type>(value)
    }

    /// A column of amounts in minor units.
    pub(crate) fn amount_column(&mut self, value: impl Fn(&R) -> u128) -> Result<(), ExportError> {
        // Below 10^38, so the sign bit of the 16 bytes stays clear.
        let bytes = |row: &R| FixedLenByteArray::from(value(row).to_be_bytes().to_vec());
        self.column::<FixedLenByteArrayType>(bytes)
    }
}
