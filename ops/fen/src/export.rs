//! `fen export`: exports any range of records as CSV. Parquet is written by a separate binary, `fen-parquet`
//! (`ops/parquet`).

use crate::exit::{Exit, Failure, print_stdout};
use crate::print::{count, plural};
use clap::Args;
use fen_export::{
    ExportError, ExportKind, ExportSelection, spreadsheet, write_accounts, write_customers, write_deposits,
    write_instalments, write_loan_table, write_loans, write_transfers,
};
use std::path::PathBuf;

/// Export transfers, accounts, loans, instalments, deposits or customers as CSV; or loans with their full history as JSON.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen export --data ./books --out all.csv
  fen export --data ./books --from 2026-03-01 --to 2026-03-31 --ledger 156 --out march.csv
  fen export --data ./books --account 1001 | head
  fen export --what accounts --data ./books --out accounts.csv
  fen export --what accounts --as-of 2026-03-31 --data ./books --out march.csv
  fen export --what loans --as-of 2026-04-01 --data ./books --out loans.csv
  fen export --what instalments --data ./books --out instalments.csv
  fen export --what deposits --data ./books --out deposits.csv
  fen export --what customers --data ./books --out customers.csv
  fen export --what loans --data ./books --out loans.ndjson
  fen export --spreadsheet --data ./books --from 2026-03-01 --out march-for-excel.csv
  fen export --endpoint 127.0.0.1:7001 --certificates fen-dev --out all.csv
  duckdb -c \"select kind, sum(amount) from read_csv('all.csv') group by kind\"

Amounts are in minor units unless --spreadsheet is given. docs/general-ledger.md explains the columns. Posted amounts (kind posted and
post_pending) add up to the trial balance.

Accounts: the present state, unless --as-of is given; --from and --to select by opening date. Loans: JSON lines, first everything that shaped
them (products, events, business dates, account limits), then each loan with schedule and arrears; with --as-of a CSV table.

A cluster is exported shard by shard, as of the start of the export. A transfer between two shards appears as each of them booked it.
To import everything into new books: fen import accounts.csv all.csv loans.ndjson --data NEW

The output file appears once it is complete. Exits 1 if part of the history is corrupt: it is reported, and the rest is exported.")]
pub(crate) struct Arguments {
    #[command(flatten)]
    selection: ExportSelection,
    /// What to export.
    #[arg(long, value_enum, default_value_t = ExportKind::Transfers)]
    what: ExportKind,
    /// Format for spreadsheets: amounts in major units, readable dates, ids that keep all their digits.
    #[arg(long)]
    spreadsheet: bool,
    /// Write to this file [default: standard output].
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    let write = match (arguments.what, arguments.spreadsheet) {
        (ExportKind::Transfers, false) => write_transfers,
        (ExportKind::Accounts, false) => write_accounts,
        (ExportKind::Transfers, true) => spreadsheet::write_transfers,
        (ExportKind::Accounts, true) => spreadsheet::write_accounts,
        (ExportKind::Loans, false) if arguments.selection.as_of().is_some() => write_loan_table,
        (ExportKind::Loans, false) => write_loans,
        (ExportKind::Instalments, false) => write_instalments,
        (ExportKind::Deposits, false) => write_deposits,
        (ExportKind::Customers, false) => write_customers,
        (
            ExportKind::Loans | ExportKind::Instalments | ExportKind::Deposits | ExportKind::Customers,
            true,
        ) => {
            let message = "--spreadsheet is for transfers and accounts";
            return Err(Failure::usage(message)
                .with_help("`fen portfolio` and `fen loan` show loans in a readable form"));
        }
    };
    let written =
        write(&arguments.selection, arguments.out.as_deref()).map_err(|error| export_failure(&error))?;
    if let Some(path) = &arguments.out {
        let records = plural(written.records_written, "row", "rows");
        let message = format!("{}: {} {records}\n", path.display(), count(written.records_written));
        let object = serde_json::json!({ "records": written.records_written, "damaged": written.corrupt_segment_count });
        print_stdout(&if json { format!("{object}\n") } else { message })?;
    }
    Ok(if written.corrupt_segment_count == 0 { Exit::Success } else { Exit::Rejected })
}

fn export_failure(error: &ExportError) -> Failure {
    match error {
        ExportError::Usage(message) => Failure::usage(message),
        ExportError::FileOrLedgerAccess(message) => Failure::unreachable(message),
        ExportError::UnrepresentableValue(message) => Failure::rejected(message),
    }
}
