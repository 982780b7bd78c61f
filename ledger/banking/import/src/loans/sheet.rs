//! Reads one file of a migration row by row. Notes are skipped, and rows of totals are checked against the rows.

use super::mapping::{Column, Columns, LoanMapping};
use crate::date::read_day;
use crate::error::{ColumnError, ImportError, InputError, UsageError};
use crate::key::with_ascii_digits;
use crate::report::SkippedLine;
use crate::row_error::{CellError, CellLocation, RowError};
use fen_book::loan::money::{Money, Parts};
use fen_book::microfinance::CollateralKind;
use fen_book::{AccountId, Amount, LoanNumber};
use fen_tabular::{
    TableConfig, TableError, TableReader, TableRow, canonical_name, is_total_label, parse_formatted_integer,
};
use fen_terms::{Day, Percent};
use std::collections::BTreeMap;
use std::fs::File;
use std::path::Path;

/// The values of a row.
#[derive(Default)]
pub(super) struct Row {
    pub(super) line: u64,
    /// Amounts in minor units, integers, and dates as day numbers. None is negative, and an empty cell is zero.
    values: BTreeMap<Column, i128>,
    pub(super) rate: Option<Percent>,
    pub(super) kind: Option<CollateralKind>,
}

impl Row {
    /// Returns a column's value, or `None` if the mapping lacks the column.
    pub(super) fn get(&self, column: Column) -> Option<i128> {
        self.values.get(&column).copied()
    }

    pub(super) fn id(&self) -> i128 {
        self.get(Column::Id).unwrap_or(0)
    }

    pub(super) fn loan(&self) -> LoanNumber {
        LoanNumber(self.id().unsigned_abs())
    }

    pub(super) fn account(&self) -> Option<AccountId> {
        self.get(Column::Account).map(|id| AccountId::new(id.unsigned_abs()))
    }

    pub(super) fn amount(&self, column: Column) -> Amount {
        Amount::new(self.get(column).unwrap_or(0).unsigned_abs())
    }

    pub(super) fn parts(&self, columns: [Column; 4]) -> Parts {
        let [principal, interest, fees, penalties] =
            columns.map(|column| Money::new(self.get(column).unwrap_or(0)));
        Parts { principal, interest, fees, penalties }
    }

    pub(super) fn day(&self, column: Column) -> Option<Day> {
        Day::from_number(self.get(column).filter(|day| *day != 0)?.try_into().ok()?)
    }

    fn parse_cell(&mut self, column: Column, cell: &str, mapping: &LoanMapping) -> Result<(), CellError> {
        let narrow = with_ascii_digits(cell);
        let cell = narrow.as_deref().unwrap_or(cell);
        let value = if cell.is_empty() && column.may_be_empty() {
            0
        } else if column.is_amount() {
            let amount = mapping.amount_format().read(cell).map_err(CellError::Amount)?;
            Some(amount)
                .filter(|amount| Money::new(*amount).is_within_range())
                .ok_or_else(|| CellError::AmountOutOfRange(cell.into()))?
        } else if column.is_date() {
            read_day(cell, &mapping.date_format).map_err(CellError::Date)?.number().into()
        } else if column == Column::AnnualRate {
            let rate = Percent::parse(&cell.trim_end_matches(['%', '％']).trim().replace(',', "."));
            self.rate = Some(rate.ok_or_else(|| CellError::InvalidRate(cell.into()))?);
            return Ok(());
        } else if column == Column::Kind {
            let kind = CollateralKind::from_name(&canonical_name(cell));
            self.kind = Some(kind.ok_or_else(|| CellError::UnknownCollateralKind(cell.into()))?);
            return Ok(());
        } else {
            let digits = parse_formatted_integer(cell).map_or(cell.into(), |(digits, _)| digits);
            digits.parse::<u64>().map_err(|_| CellError::InvalidInteger(cell.into()))?.into()
        };
        self.values.insert(column, value);
        Ok(())
    }
}

/// A total that the old system states and that its rows do not add up to.
pub(super) struct WrongTotal {
    pub(super) line: Option<u64>,
    /// The column that is summed, or [`Column::Id`] for the number of loans.
    pub(super) column: Column,
    pub(super) stated: i128,
    pub(super) sum: i128,
}

/// What the files contain besides their rows.
#[derive(Default)]
pub(super) struct Remarks {
    pub(super) skipped_lines: Vec<SkippedLine>,
    pub(super) wrong_totals: Vec<WrongTotal>,
}

/// A file that is being read.
pub(super) struct Sheet<'m> {
    path: &'m Path,
    mapping: &'m LoanMapping,
    table: TableReader<File>,
    /// Each column's key, name and index.
    columns: Vec<(Column, &'m str, usize)>,
    /// The sums of each amount column: of all rows so far, and of those since the last total.
    sums: BTreeMap<Column, (i128, i128)>,
    /// A row that was read ahead, and belongs to a later loan.
    pending: Option<Row>,
}

impl<'m> Sheet<'m> {
    pub(super) fn open(
        path: &'m Path,
        names: &'m Columns,
        mapping: &'m LoanMapping,
    ) -> Result<Self, ImportError> {
        let file = File::open(path).map_err(|error| ImportError::unreadable(path, error))?;
        let config = TableConfig {
            encoding: mapping.file.encoding(),
            delimiter: mapping.file.delimiter.and_then(|delimiter| u8::try_from(delimiter).ok()),
            expected_column_names: names.values().cloned().collect(),
            allow_short_rows: true,
            ..TableConfig::default()
        };
        let table = TableReader::open(file, &config).map_err(|error| table_error(path, error))?;
        if table.header().is_empty() {
            return Err(ImportError::in_file(path, InputError::Empty));
        }
        let locate = |(key, name): (&Column, &'m String)| {
            let index = table.find_column(name).map_err(ColumnError::Ambiguous)?;
            Ok((*key, name.as_str(), index.ok_or_else(|| ColumnError::NotFound(format!("\"{name}\"")))?))
        };
        let columns = names.iter().map(locate).collect::<Result<_, ColumnError>>().map_err(|error| {
            ImportError::in_file(path, UsageError::Column("columns", error))
                .with_help(format!("the file's columns are {}", table.header().join(", ")))
        })?;
        Ok(Self { path, mapping, table, columns, sums: BTreeMap::new(), pending: None })
    }

    /// Returns the next row of data. An invalid one is an error.
    pub(super) fn next_row(&mut self, remarks: &mut Remarks) -> Result<Option<Row>, ImportError> {
        if let Some(row) = self.pending.take() {
            return Ok(Some(row));
        }
        while let Some(cells) = self.table.next_row().map_err(|error| table_error(self.path, error))? {
            let (row, error) = parse_row(cells, &self.columns, self.mapping);
            // A title, a note or a total names no loan and no date. A spreadsheet's total may add up the accounts too.
            let has_date = row.values.keys().any(|key| key.is_date() && row.day(*key).is_some());
            let has_account = || row.account().is_some() && !cells.cells().any(is_total_label);
            if row.get(Column::Id).is_some() || has_date || has_account() {
                for (column, amount) in row.values.iter().filter(|(column, _)| column.is_amount()) {
                    let (all, recent) = self.sums.entry(*column).or_default();
                    (*all, *recent) = (*all + amount, *recent + amount);
                }
                let line = row.line;
                return error.map_or(Ok(Some(row)), |error| {
                    Err(ImportError::at_line(self.path, line, InputError::Row(error)))
                });
            }
            for (&column, &stated) in
                row.values.iter().filter(|(column, stated)| column.is_amount() && **stated != 0)
            {
                let (sum, recent) = self.sums.entry(column).or_default();
                if stated != std::mem::take(recent) && stated != *sum {
                    remarks.wrong_totals.push(WrongTotal { line: Some(row.line), column, stated, sum: *sum });
                }
            }
            let text = cells.cells().filter(|cell| !cell.is_empty()).collect::<Vec<_>>().join(" ");
            remarks.skipped_lines.push(SkippedLine { line: row.line, text });
        }
        Ok(None)
    }

    /// Returns the next rows, as far as they are about this loan.
    pub(super) fn rows_of(&mut self, loan: i128, remarks: &mut Remarks) -> Result<Vec<Row>, ImportError> {
        let mut rows = Vec::new();
        loop {
            match self.next_row(remarks)? {
                Some(row) if row.id() == loan => rows.push(row),
                other => {
                    self.pending = other;
                    return Ok(rows);
                }
            }
        }
    }

    /// Checks that the loans have claimed all rows.
    pub(super) fn finish(mut self, remarks: &mut Remarks) -> Result<(), ImportError> {
        let Some(row) = self.next_row(remarks)? else { return Ok(()) };
        Err(ImportError::at_line(self.path, row.line, InputError::LoanOutOfOrder(row.id()))
            .with_help("sort all files by loan"))
    }
}

fn table_error(path: &Path, error: TableError) -> ImportError {
    ImportError::at_line(path, error.line(), InputError::MappedTable(error))
}

/// Returns a row's valid cells, and the error of the first invalid one.
fn parse_row(
    cells: TableRow<'_>,
    columns: &[(Column, &str, usize)],
    mapping: &LoanMapping,
) -> (Row, Option<RowError>) {
    let (mut row, mut first_error) = (Row { line: cells.line(), ..Row::default() }, None);
    let cell_count = cells.cells().count();
    for &(column, name, index) in columns {
        let parsed = if index < cell_count {
            row.parse_cell(column, cells.cell(index), mapping)
        } else {
            Err(CellError::Missing)
        };
        if let Err(error) = parsed {
            first_error.get_or_insert_with(|| RowError::Cell {
                location: CellLocation::Named(name.to_owned()),
                error,
            });
        }
    }
    (row, first_error)
}
