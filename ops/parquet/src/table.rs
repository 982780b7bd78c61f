//! Writes a Parquet file with one row type, in row groups that are each written column by column.
//!
//! **Invariants.** The file gets its final name only when it is complete. At most [`ROWS_PER_ROW_GROUP`] rows are
//! held in memory.

use fen_export::{ExportError, ExportSummary, file_error, temp_path};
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

/// Number of rows per row group. They are buffered in memory until the group is written.
const ROWS_PER_ROW_GROUP: usize = 131_072;
/// The largest amount that DECIMAL(38, 0) holds.
const AMOUNT_MAX: u128 = 10u128.pow(38) - 1;

/// The Parquet representation of a row type.
pub(crate) trait ParquetRow: Sized {
    /// Returns a label for the row, used in error messages, and its amounts.
    fn amounts(&self) -> (String, Vec<u128>);

    /// Writes all columns of a row group in order.
    fn write_columns(group: &mut RowGroupColumnWriter<'_, Self>) -> Result<(), ExportError>;
}

/// A Parquet file being written.
pub(crate) struct ParquetTable<R> {
    path: PathBuf,
    temp_path: PathBuf,
    file: File,
    writer: SerializedFileWriter<File>,
    rows: Vec<R>,
}

impl<R: ParquetRow> ParquetTable<R> {
    /// Creates the file under a temporary name, which it keeps until it is complete. `schema` is in Parquet's message
    /// type syntax, and `columns` are the names that all export formats use.
    pub(crate) fn create<'a>(
        path: &Path,
        schema: &str,
        columns: impl IntoIterator<Item = &'a str>,
    ) -> Result<Self, ExportError> {
        let temp_path = temp_path(path);
        let to_error = |error: &dyn std::fmt::Display| file_error(&temp_path, error);
        let file = File::create(&temp_path).map_err(|error| to_error(&error))?;
        let sync_handle = file.try_clone().map_err(|error| to_error(&error))?;
        let schema = parse_message_type(schema).map_err(|error| to_error(&error))?;
        assert!(
            schema.get_fields().iter().map(|field| field.name()).eq(columns),
            "the schema's columns match those of the other export formats"
        );
        let properties = WriterProperties::builder().set_compression(Compression::SNAPPY).build();
        let writer = SerializedFileWriter::new(file, Arc::new(schema), Arc::new(properties))
            .map_err(|error| to_error(&error))?;
        let rows = Vec::with_capacity(ROWS_PER_ROW_GROUP);
        Ok(Self { path: path.to_owned(), temp_path, file: sync_handle, writer, rows })
    }

    /// Appends a row.
    pub(crate) fn push(&mut self, row: R) -> Result<(), ExportError> {
        let (name, amounts) = row.amounts();
        if amounts.into_iter().any(|amount| amount > AMOUNT_MAX) {
            let message = format!("{name}: an amount has more than 38 digits; export as CSV");
            return Err(ExportError::UnrepresentableValue(message));
        }
        self.rows.push(row);
        if self.rows.len() == ROWS_PER_ROW_GROUP { self.write_row_group() } else { Ok(()) }
    }

    fn write_row_group(&mut self) -> Result<(), ExportError> {
        let rows = std::mem::replace(&mut self.rows, Vec::with_capacity(ROWS_PER_ROW_GROUP));
        let writer = self.writer.next_row_group().map_err(|error| file_error(&self.temp_path, &error))?;
        let mut group = RowGroupColumnWriter { writer, rows: &rows, temp_path: &self.temp_path };
        R::write_columns(&mut group)?;
        group.writer.close().map_err(|error| file_error(&self.temp_path, &error))?;
        Ok(())
    }

    /// Completes the file, syncs it to disk and renames it to its final name.
    pub(crate) fn finish(mut self, written: ExportSummary) -> Result<ExportSummary, ExportError> {
        if !self.rows.is_empty() {
            self.write_row_group()?;
        }
        self.writer.close().map_err(|error| file_error(&self.temp_path, &error))?;
        self.file.sync_all().map_err(|error| file_error(&self.temp_path, &error))?;
        fs::rename(&self.temp_path, &self.path).map_err(|error| file_error(&self.path, &error))?;
        Ok(written)
    }
}

/// Writes the columns of one row group in sequence.
pub(crate) struct RowGroupColumnWriter<'a, R> {
    writer: SerializedRowGroupWriter<'a, File>,
    rows: &'a [R],
    temp_path: &'a Path,
}

impl<'a, R> RowGroupColumnWriter<'a, R> {
    /// Returns the first row. A row group is never empty.
    pub(crate) fn first_row(&self) -> Option<&'a R> {
        self.rows.first()
    }

    fn write_column<T: DataType>(&mut self, value: impl Fn(&R) -> T::T) -> Result<(), ExportError> {
        let values: Vec<T::T> = self.rows.iter().map(value).collect();
        let error = |error: parquet::errors::ParquetError| file_error(self.temp_path, &error);
        let column = self.writer.next_column().map_err(error)?;
        let mut column = column.expect("the schema has as many columns as are written");
        column.typed::<T>().write_batch(&values, None, None).map_err(error)?;
        column.close().map_err(error)
    }

    /// Writes a string column.
    pub(crate) fn string_column(&mut self, value: impl Fn(&R) -> String) -> Result<(), ExportError> {
        self.write_column::<ByteArrayType>(|row| ByteArray::from(value(row).into_bytes()))
    }

    /// Writes a column of unsigned 64-bit integers.
    pub(crate) fn u64_column(&mut self, value: impl Fn(&R) -> u64) -> Result<(), ExportError> {
        self.write_column::<Int64Type>(|row| value(row).cast_signed())
    }

    /// Writes a column of unsigned 32-bit integers.
    pub(crate) fn u32_column(&mut self, value: impl Fn(&R) -> u32) -> Result<(), ExportError> {
        self.write_column::<Int32Type>(|row| value(row).cast_signed())
    }

    /// Writes a date column, in days since 1970-01-01.
    pub(crate) fn date_column(&mut self, value: impl Fn(&R) -> i32) -> Result<(), ExportError> {
        self.write_column::<Int32Type>(value)
    }

    /// Writes a column of amounts in minor units.
    pub(crate) fn amount_column(&mut self, value: impl Fn(&R) -> u128) -> Result<(), ExportError> {
        // The value is below 10^38, so the sign bit of the 16 bytes is clear.
        let bytes = |row: &R| FixedLenByteArray::from(value(row).to_be_bytes().to_vec());
        self.write_column::<FixedLenByteArrayType>(bytes)
    }
}
