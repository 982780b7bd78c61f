//! `fen-parquet` exports any range of transfers, or accounts, loans or instalments, as Parquet. The rows are
//! the same as those of `fen export`.
//!
//! This is a separate binary because the Parquet library is as large as the ledger. Column types: ids and
//! `user_data_128` are decimal strings; amounts are DECIMAL(38, 0) in minor units, so that other tools sum
//! them exactly; dates are DATE; `timestamp` is an unsigned 64-bit nanosecond count that is unique per
//! record.

mod lending;
mod rows;
mod table;

use clap::Parser;
use fen_export::holders::{CUSTOMER_COLUMNS, DEPOSIT_COLUMNS};
use fen_export::lending::{INSTALMENT_COLUMNS, LOAN_COLUMNS};
use fen_export::{
    ACCOUNT_COLUMNS, ExportError, ExportKind, ExportSelection, ExportSummary, TRANSFER_COLUMNS,
};
use lending::write_table;
use rows::{ACCOUNT_SCHEMA, JournalRecordRow, TRANSFER_SCHEMA};
use std::path::PathBuf;
use std::process::ExitCode;
use table::ParquetTable;

/// Writes transfers of any range, accounts, loans or instalments as Parquet.
#[derive(Parser, Debug)]
#[command(
    name = "fen-parquet",
    version,
    term_width = 0,
    after_help = "Examples:
  fen-parquet --data ./books --out all.parquet
  fen-parquet --what accounts --data ./books --out accounts.parquet
  fen-parquet --what loans --data ./books --out loans.parquet
  fen-parquet --what instalments --data ./books --out instalments.parquet
  fen-parquet --endpoint 127.0.0.1:7001 --certificates fen-dev --out all.parquet
  fen-parquet --data ./books --from 2026-03-01 --to 2026-03-31 --ledger 156 --out march.parquet
  duckdb -c \"select ledger, sum(amount) from 'all.parquet' where kind in ('posted', 'post_pending') group by ledger\"

Accounts are exported as of the time they are read; for them, --from and --to select the opening date. The file gets its
final name only when it is complete. Exit codes: 0 success; 1 part of the history is corrupt (it is reported and the rest
is written) or an amount has more than 38 digits; 2 usage error; 3 cannot open or write."
)]
struct Arguments {
    #[command(flatten)]
    selection: ExportSelection,
    /// Transfers (with posts, voids and expiries of reservations), accounts, loans, instalments, deposits, or customers.
    #[arg(long, value_enum, default_value_t = ExportKind::Transfers)]
    what: ExportKind,
    /// The file to write.
    #[arg(long, value_name = "FILE")]
    out: PathBuf,
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    match write(&arguments) {
        Ok(written) => {
            println!("{}: {} rows", arguments.out.display(), written.records_written);
            ExitCode::from(u8::from(written.corrupt_segment_count > 0))
        }
        Err(error) => {
            eprintln!("fen-parquet: {error}");
            ExitCode::from(error.exit_code())
        }
    }
}

fn write(arguments: &Arguments) -> Result<ExportSummary, ExportError> {
    let Arguments { selection, what, out } = arguments;
    match what {
        ExportKind::Transfers => {
            let mut table = ParquetTable::create(out, TRANSFER_SCHEMA, TRANSFER_COLUMNS)?;
            let written = selection
                .for_each_record(&mut |shard, line| table.push(JournalRecordRow { shard, line: *line }))?;
            table.finish(written)
        }
        ExportKind::Accounts => {
            let mut table = ParquetTable::create(out, ACCOUNT_SCHEMA, ACCOUNT_COLUMNS)?;
            let written = selection.for_each_account(&mut |_shard, account| table.push(*account))?;
            table.finish(written)
        }
        ExportKind::Loans => {
            write_table(out, "loans", &LOAN_COLUMNS, &|visit| selection.for_each_loan(visit))
        }
        ExportKind::Instalments => write_table(out, "instalments", &INSTALMENT_COLUMNS, &|visit| {
            selection.for_each_instalment(visit)
        }),
        ExportKind::Deposits => {
            write_table(out, "deposits", &DEPOSIT_COLUMNS, &|visit| selection.for_each_deposit(visit))
        }
        ExportKind::Customers => {
            write_table(out, "customers", &CUSTOMER_COLUMNS, &|visit| selection.for_each_customer(visit))
        }
    }
}
