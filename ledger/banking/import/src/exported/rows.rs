//! Converts the rows of an export to the accounts and transfers that recreate them.

use crate::error::{ImportError, InputError};
use fen_book::mark::{Mark, imported_expiry_id};
use fen_book::{
    Account, AccountFlags, AccountId, Amount, Code, LedgerCode, TimeoutSeconds, Timestamp, Transfer,
    TransferFlags, TransferId,
};
use fen_json::report::export::LIMIT_COLUMN;
use fen_tabular::{TableConfig, TableReader};
use std::fs::File;
use std::path::{Path, PathBuf};
use uuid::Uuid;

/// The UUID namespace from which replacements for bank-reserved ids are derived, so that they are the same in
/// every import.
const REPLACEMENT_ID_NAMESPACE: Uuid = Uuid::from_u128(0x9b1c_41a7_3a52_5d0e_8f6b_2c90_77e1_4d35);

/// A row reader for an exported file.
pub(super) struct ExportedRows {
    path: PathBuf,
    table: TableReader<File>,
    header: Vec<String>,
}

/// One row of an export.
pub(super) struct ExportedRow {
    pub(super) line: u64,
    cells: Vec<String>,
}

/// An exported account.
pub(super) struct ExportedAccount {
    pub(super) line: u64,
    /// The account to open, with its original timestamp.
    pub(super) account: Account,
    /// The exported balances.
    pub(super) balances: [u128; 4],
    pub(super) limit: u128,
}

/// An exported journal record, as the transfer that recreates it with its original timestamp.
pub(super) struct ExportedTransfer {
    pub(super) line: u64,
    pub(super) transfer: Transfer,
    /// The timeout, if this is a reservation that expires.
    pub(super) timeout: u32,
    /// Whether the record is the expiry of a reservation.
    pub(super) is_expiry: bool,
    /// Whether the ledger posted it automatically.
    pub(super) is_automatic: bool,
}

impl ExportedRows {
    pub(super) fn open(path: &Path) -> Result<Self, ImportError> {
        let file = File::open(path).map_err(|error| ImportError::unreadable(path, error))?;
        let table = TableReader::open(file, &TableConfig::default())
            .map_err(|error| ImportError::in_file(path, InputError::Table(error)))?;
        let header = table.header().to_vec();
        Ok(Self { path: path.to_owned(), table, header })
    }

    pub(super) fn has_column(&self, name: &str) -> bool {
        self.header.iter().any(|column_name| column_name == name)
    }

    pub(super) fn next(&mut self) -> Result<Option<ExportedRow>, ImportError> {
        let row = self.table.next_row();
        let row = row.map_err(|error| ImportError::in_file(&self.path, InputError::Table(error)))?;
        Ok(row.map(|row| ExportedRow { line: row.line(), cells: row.cells().map(str::to_owned).collect() }))
    }

    fn cell_text<'r>(&self, record: &'r ExportedRow, name: &str) -> &'r str {
        let column = self.header.iter().position(|column_name| column_name == name);
        column.and_then(|column| record.cells.get(column)).map_or("", String::as_str)
    }

    fn parse_number<T: std::str::FromStr>(&self, record: &ExportedRow, name: &str) -> Result<T, ImportError> {
        let cell = self.cell_text(record, name);
        cell.parse().map_err(|_| {
            ImportError::at_line(
                &self.path,
                record.line,
                InputError::ExportValue(name.to_owned(), cell.to_owned()),
            )
            .with_help("import the file unmodified; spreadsheets truncate long numbers")
        })
    }

    pub(super) fn parse_account(&self, record: &ExportedRow) -> Result<ExportedAccount, ImportError> {
        // Drop the closed flag: replaying the closing transfer sets it again.
        let flags = AccountFlags::from_bits(self.parse_number(record, "flags")?)
            .without(AccountFlags::CLOSED.with(AccountFlags::HAS_LIMIT).with(AccountFlags::LINKED))
            .with(AccountFlags::IMPORTED);
        let balances = ["debits_posted", "credits_posted", "debits_pending", "credits_pending"];
        let [first, second, third, fourth] = balances.map(|name| self.parse_number(record, name));
        Ok(ExportedAccount {
            line: record.line,
            balances: [first?, second?, third?, fourth?],
            limit: if self.has_column(LIMIT_COLUMN) { self.parse_number(record, LIMIT_COLUMN)? } else { 0 },
            account: Account {
                id: AccountId::new(self.parse_number(record, "id")?),
                ledger: LedgerCode::new(self.parse_number(record, "ledger")?),
                code: Code::new(self.parse_number(record, "code")?),
                user_data_128: self.parse_number(record, "user_data_128")?,
                user_data_64: self.parse_number(record, "user_data_64")?,
                user_data_32: self.parse_number(record, "user_data_32")?,
                flags,
                timestamp: Timestamp::new(self.parse_number(record, "timestamp")?),
                ..Account::default()
            },
        })
    }

    pub(super) fn parse_transfer(&self, record: &ExportedRow) -> Result<ExportedTransfer, ImportError> {
        if self.parse_number::<u32>(record, "shard")? != 0 {
            return Err(ImportError::at_line(&self.path, record.line, InputError::ClusterExport).with_help(
                "restore the cluster from its backup; only exports of single ledgers can be imported",
            ));
        }
        let pending_id: u128 = self.parse_number(record, "pending_id")?;
        let is_expiry = self.cell_text(record, "kind") == "expired";
        let exported_flags = TransferFlags::from_bits(self.parse_number(record, "flags")?);
        let (id, flags) = if is_expiry {
            let id = Uuid::new_v5(&REPLACEMENT_ID_NAMESPACE, &pending_id.to_le_bytes()).as_u128();
            (id, TransferFlags::IMPORTED.with(TransferFlags::VOID_PENDING_TRANSFER))
        } else {
            (self.parse_number(record, "id")?, replay_flags(exported_flags))
        };
        let is_automatic = is_reserved_id(id);
        let transfer = Transfer {
            id: TransferId::new(replace_reserved_id(id)),
            debit_account_id: AccountId::new(self.parse_number(record, "debit_account_id")?),
            credit_account_id: AccountId::new(self.parse_number(record, "credit_account_id")?),
            amount: Amount::new(self.parse_number(record, "amount")?),
            pending_id: TransferId::new(if pending_id == 0 { 0 } else { replace_reserved_id(pending_id) }),
            user_data_128: self.parse_number(record, "user_data_128")?,
            user_data_64: self.parse_number(record, "user_data_64")?,
            user_data_32: self.parse_number(record, "user_data_32")?,
            ledger: LedgerCode::new(self.parse_number(record, "ledger")?),
            code: Code::new(self.parse_number(record, "code")?),
            flags,
            timestamp: Timestamp::new(self.parse_number(record, "timestamp")?),
            ..Transfer::default()
        };
        let is_payments_expiry = is_expiry && Mark::of(&transfer).is_some();
        let id = if is_payments_expiry { imported_expiry_id(transfer.pending_id) } else { transfer.id };
        let transfer = Transfer { id, ..transfer };
        let is_pending = flags.contains(TransferFlags::PENDING);
        let timeout = if is_pending { self.parse_number(record, "timeout")? } else { 0 };
        Ok(ExportedTransfer { line: record.line, transfer, timeout, is_expiry, is_automatic })
    }
}

/// Returns the flags to replay a record with. Balancing and linking flags are dropped, because amounts are
/// already balanced and chains were complete.
fn replay_flags(exported_flags: TransferFlags) -> TransferFlags {
    let all = [
        TransferFlags::PENDING,
        TransferFlags::POST_PENDING_TRANSFER,
        TransferFlags::VOID_PENDING_TRANSFER,
        TransferFlags::CLOSING_DEBIT,
        TransferFlags::CLOSING_CREDIT,
    ];
    let replay_flags = all.into_iter().filter(|flag| exported_flags.contains(*flag));
    replay_flags.fold(TransferFlags::IMPORTED, TransferFlags::with)
}

fn is_reserved_id(id: u128) -> bool {
    id >> 64 == u128::from(u64::MAX)
}

/// Maps a bank-reserved id to one that a client may use. Other ids are unchanged.
fn replace_reserved_id(id: u128) -> u128 {
    if is_reserved_id(id) { Uuid::new_v5(&REPLACEMENT_ID_NAMESPACE, &id.to_be_bytes()).as_u128() } else { id }
}

/// Returns an expiring reservation in its original form, with its timeout. It must be submitted with the
/// ledger's clock at its timestamp.
pub(super) fn reservation_with_timeout(booked: &ExportedTransfer) -> Transfer {
    Transfer {
        flags: booked.transfer.flags.without(TransferFlags::IMPORTED),
        timeout: TimeoutSeconds::new(booked.timeout),
        timestamp: Timestamp::ZERO,
        ..booked.transfer
    }
}
