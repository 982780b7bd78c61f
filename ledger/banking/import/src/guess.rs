//! Proposes a mapping for a bank's export, and shows how it interprets the first rows.
//!
//! Columns are recognised by their names in the languages of `column_names`, and their format by their values. Where
//! the file is ambiguous, the mapping has a comment for the user to resolve. Nothing is posted.

mod draft;

use crate::balance_rule::{BalanceRule, plain_amount_format};
use crate::check::{FirstPassResult, check_files};
use crate::date::format_day_number;
use crate::days::RowsByDay;
use crate::error::ImportError;
use crate::mapping::Mapping;
use crate::progress::ImportProgress;
pub use draft::MappingDraft;
use std::path::Path;

/// The number of rows in the preview.
const PREVIEW_ROWS: usize = 5;

/// How a mapping reads a file.
#[derive(Default)]
pub struct MappingPreview {
    /// The date, account, amount, balance and key of the first rows.
    pub rows: Vec<[String; 5]>,
    /// The error that would stop an import.
    pub error: Option<ImportError>,
}

/// Reads a file with the mapping `text`, without importing it.
pub fn preview_mapping(file: &Path, text: &str, progress: &ImportProgress) -> MappingPreview {
    let read = || -> Result<_, ImportError> {
        let mapping = Mapping::read(Path::new("the proposed mapping"), text)?;
        let checked = check_files(&[file.to_owned()], &mapping, text, None, progress)?;
        let rows = first_rows(&mapping, &checked)?;
        let error =
            BalanceRule::from_mapping(&mapping)?.check_mapping_against_balances(&mapping, &checked).err();
        Ok(MappingPreview { rows, error })
    };
    read().unwrap_or_else(|error| MappingPreview { error: Some(error), ..MappingPreview::default() })
}

fn first_rows(mapping: &Mapping, checked: &FirstPassResult) -> Result<Vec<[String; 5]>, ImportError> {
    let form = plain_amount_format(mapping);
    let mut days = RowsByDay::new(&checked.spool, checked.convention)?;
    let mut rows = Vec::new();
    while rows.len() < PREVIEW_ROWS
        && let Some(day) = days.next_day()?
    {
        rows.extend(day.iter().take(PREVIEW_ROWS - rows.len()).map(|row| {
            [
                format_day_number(row.day),
                checked.accounts.get(row.account_index).name.to_string(),
                form.write(row.amount),
                row.balance.map_or_default(|balance| form.write(balance)),
                row.display_key().to_string(),
            ]
        }));
    }
    Ok(rows)
}
