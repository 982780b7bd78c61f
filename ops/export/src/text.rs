//! CSV output (RFC 4180): a header, then one line per record or account.

use crate::{
    ACCOUNT_COLUMNS, ExportError, ExportSelection, ExportSummary, LIMIT_COLUMN, TRANSFER_COLUMNS, file_error,
    temp_path,
};
use fen_json::report::export;
use std::fs::{self, File};
use std::io::{BufWriter, Write};
use std::path::Path;

/// Writes the records to a file or to standard output.
///
/// # Errors
/// Returns any [`ExportError`].
pub fn write_transfers(
    selection: &ExportSelection,
    path: Option<&Path>,
) -> Result<ExportSummary, ExportError> {
    write(path, "", &TRANSFER_COLUMNS, &mut |write_row| {
        selection.for_each_record(&mut |shard, line| write_row(&export::transfer_row(shard, line)))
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
    write(path, "", &columns, &mut |write_row| {
        selection.for_each_account_with_limit(&mut |account, limit| {
            let cells = export::account_row(account);
            write_row(&[&cells[..], &[limit.to_string()]].concat())
        })
    })
}

/// A callback that writes one row.
type RowWriter<'a> = &'a mut dyn FnMut(&[String]) -> Result<(), ExportError>;

/// Writes the prefix, the header and the rows.
pub(crate) fn write(
    path: Option<&Path>,
    prefix: &str,
    header: &[&str],
    rows: &mut dyn FnMut(RowWriter<'_>) -> Result<ExportSummary, ExportError>,
) -> Result<ExportSummary, ExportError> {
    write_output(path, |out, destination| {
        out.write_all(prefix.as_bytes()).map_err(|error| file_error(destination, &error))?;
        let mut writer = csv::Writer::from_writer(out);
        writer.write_record(header).map_err(|error| file_error(destination, &error))?;
        let written =
            rows(&mut |row| writer.write_record(row).map_err(|error| file_error(destination, &error)))?;
        writer.flush().map_err(|error| file_error(destination, &error))?;
        Ok(written)
    })
}

/// Passes a file or standard output to `fill`, with its name for errors. A file only gets its final name when it is
/// complete.
pub(crate) fn write_output(
    path: Option<&Path>,
    fill: impl FnOnce(&mut dyn Write, &Path) -> Result<ExportSummary, ExportError>,
) -> Result<ExportSummary, ExportError> {
    let Some(path) = path else {
        return fill(&mut crate::lock_stdout(), Path::new("standard output"));
    };
    let temp = temp_path(path);
    let mut file = BufWriter::new(File::create(&temp).map_err(|error| file_error(&temp, &error))?);
    let written = fill(&mut file, &temp).inspect_err(|_| crate::remove_partial_file(&temp))?;
    file.flush().and_then(|()| file.get_ref().sync_all()).map_err(|error| file_error(&temp, &error))?;
    fs::rename(&temp, path).map_err(|error| file_error(path, &error))?;
    Ok(written)
}
