//! Rows for loans, instalments, deposits and customers: the same columns as `fen export` writes, with
//! database types.

use crate::table::{ParquetRow, ParquetTable, RowGroupColumnWriter};
use fen_export::lending::{ColumnKind, RowVisitor, TableCell};
use fen_export::{ExportError, ExportSummary};
use std::path::Path;

/// Writes the rows as a table with this name and these columns.
pub(crate) fn write_table(
    path: &Path,
    name: &str,
    columns: &[(&str, ColumnKind)],
    rows: &dyn Fn(RowVisitor<'_>) -> Result<ExportSummary, ExportError>,
) -> Result<ExportSummary, ExportError> {
    let field = |(name, kind): &(&str, ColumnKind)| match kind {
        ColumnKind::Text => format!("REQUIRED BYTE_ARRAY {name} (STRING);"),
        ColumnKind::Amount => format!("REQUIRED FIXED_LEN_BYTE_ARRAY (16) {name} (DECIMAL(38, 0));"),
        ColumnKind::Integer => format!("REQUIRED INT32 {name} (INTEGER(32, false));"),
        ColumnKind::Date => format!("REQUIRED INT32 {name} (DATE);"),
    };
    let schema = format!("message {name} {{ {} }}", columns.iter().map(field).collect::<Vec<_>>().join(" "));
    let mut table = ParquetTable::create(path, &schema, columns.iter().map(|(name, _)| *name))?;
    let written = rows(&mut |cells| table.push(cells))?;
    table.finish(written)
}

impl ParquetRow for Vec<TableCell> {
    fn amounts(&self) -> (String, Vec<u128>) {
        let amount =
            |cell: &TableCell| if let TableCell::Amount(amount) = cell { Some(*amount) } else { None };
        let id = self.first().map_or_default(ToString::to_string);
        (format!("row {id}"), self.iter().filter_map(amount).collect())
    }

    /// The types of the cells are the same in every row.
    fn write_columns(group: &mut RowGroupColumnWriter<'_, Self>) -> Result<(), ExportError> {
        for (index, first) in group.first_row().into_iter().flatten().enumerate() {
            match first {
                TableCell::Text(_) => group.string_column(|row| row[index].to_string()),
                TableCell::Amount(_) => group
                    .amount_column(|row| if let TableCell::Amount(amount) = row[index] { amount } else { 0 }),
                TableCell::Integer(_) => group
                    .u32_column(|row| if let TableCell::Integer(number) = row[index] { number } else { 0 }),
                TableCell::Date(_) => group
                    .date_column(|row| if let TableCell::Date(day) = row[index] { day.number() } else { 0 }),
            }?;
        }
        Ok(())
    }
}
