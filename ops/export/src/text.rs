//! CSV output (RFC 4180): a header, then one line per record or account.

use crate::{
    ACCOUNT_COLUMNS, ExportError, ExportSelection, ExportSummary, LIMIT_COLUMN, TRANSFER_COLUMNS, file_error,
    temp_path,
};
use fen_json::report::export;
use std::fs::{self, File};
use std::io::Write;
use std::path::Path;

pub(crate) type CsvWriter<'a> = csv::Writer<&'a mut dyn Write>;

/// Writes the records to a file or to standard output.
///
/// # Errors
/// Returns any [`ExportError`].
pub fn write_transfers(
    selection: &ExportSelection,
    path: Option<&Path>,
) -> Result<ExportSummary, ExportError> {
    write(path, "", &TRANSFER_COLUMNS, &mut |writer, destination| {
        selection.for_each_record(&mut |shard, line| {
            write_row(writer, &export::transfer_row(shard, line), destination)
        })
    })
}

/// Writes the accounts to a file or to standard output.
///
/// # Errors
/// Returns any [`ExportError`].
pub fn write_accounts(
    selection: &ExportSelection,
    path: Option<&Path>,
) -> Result<ExportSummary, ExportError> {
    let columns = [&ACCOUNT_COLUMNS[..], &[LIMIT_COLUMN]].concat();
    write(path, "", &columns, &mut |writer, destination| {
        selection.for_each_account_with_limit(&mut |account, limit| {
            let cells = export::account_row(account);
            write_row(writer, &[&cells[..], &[limit.to_string()]].concat(), destination)
        })
    })
}

pub(crate) fn write_row(
    writer: &mut CsvWriter<'_>,
    row: &[String],
    destination: &Path,
) -> Result<(), ExportError> {
    writer.write_record(row).map_err(|error| file_error(destination, &error))
}

pub(crate) type RowSource<'a> =
    &'a mut dyn FnMut(&mut CsvWriter<'_>, &Path) -> Result<ExportSummary, ExportError>;

/// Writes the prefix, the header and the rows. A file only gets its final name when it is complete.
pub(crate) fn write(
    path: Option<&Path>,
    prefix: &str,
    header: &[&str],
    rows: RowSource<'_>,
) -> Result<ExportSummary, ExportError> {
    let Some(path) = path else {
        let mut out = crate::lock_stdout();
        return write_csv_to(&mut out, Path::new("standard output"), prefix, header, rows);
    };
    let temp = temp_path(path);
    let mut file = File::create(&temp).map_err(|error| file_error(&temp, &error))?;
    let written = write_csv_to(&mut file, &temp, prefix, header, rows)
        .inspect_err(|_| crate::remove_partial_file(&temp))?;
    file.sync_all().map_err(|error| file_error(&temp, &error))?;
    fs::rename(&temp, path).map_err(|error| file_error(path, &error))?;
    Ok(written)
}

fn write_csv_to(
    out: &mut dyn Write,
    destination: &Path,
    prefix: &str,
    header: &[&str],
    rows: RowSource<'_>,
) -> Result<ExportSummary, ExportError> {
    out.write_all(prefix.as_bytes()).map_err(|error| file_error(destination, &error))?;
    let mut writer = csv::Writer::from_writer(out);
    writer.write_record(header).map_err(|error| file_error(destination, &error))?;
    let written = rows(&mut writer, destination)?;
    writer.flush().map_err(|error| file_error(destination, &error))?;
    Ok(written)
}
