//! Parquet rows for transfers and accounts: the same columns as `fen export`, with database types.

use crate::table::{ParquetRow, RowGroupColumnWriter};
use fen_export::{ExportError, record_kind_name, to_calendar_day};
use fen_ledger::Account;
use fen_ledger::export::ExportLine;

/// A journal record and the shard that posted it.
pub(crate) struct JournalRecordRow {
    pub(crate) shard: u32,
    pub(crate) line: ExportLine,
}

pub(crate) const TRANSFER_SCHEMA: &str = "message transfers {
    REQUIRED INT64 number (INTEGER(64, false));
    REQUIRED BYTE_ARRAY id (STRING);
    REQUIRED BYTE_ARRAY kind (STRING);
    REQUIRED BYTE_ARRAY debit_account_id (STRING);
    REQUIRED BYTE_ARRAY credit_account_id (STRING);
    REQUIRED FIXED_LEN_BYTE_ARRAY (16) amount (DECIMAL(38, 0));
    REQUIRED INT32 ledger (INTEGER(32, false));
    REQUIRED INT32 code (INTEGER(16, false));
    REQUIRED INT32 booked_on (DATE);
    REQUIRED INT32 value_on (DATE);
    REQUIRED INT64 timestamp (INTEGER(64, false));
    REQUIRED BYTE_ARRAY pending_id (STRING);
    REQUIRED INT32 timeout (INTEGER(32, false));
    REQUIRED BYTE_ARRAY user_data_128 (STRING);
    REQUIRED INT64 user_data_64 (INTEGER(64, false));
    REQUIRED INT32 user_data_32 (INTEGER(32, false));
    REQUIRED INT32 flags (INTEGER(16, false));
    REQUIRED INT32 shard (INTEGER(32, false));
}";

impl ParquetRow for JournalRecordRow {
    fn amounts(&self) -> (String, Vec<u128>) {
        (format!("transfer {}", self.line.record.id), vec![self.line.record.amount.get()])
    }

    fn write_columns(group: &mut RowGroupColumnWriter<'_, Self>) -> Result<(), ExportError> {
        group.u64_column(|row| row.line.number.get())?;
        group.string_column(|row| row.line.record.id.to_string())?;
        group.string_column(|row| record_kind_name(&row.line).to_owned())?;
        group.string_column(|row| row.line.record.debit_account_id.to_string())?;
        group.string_column(|row| row.line.record.credit_account_id.to_string())?;
        group.amount_column(|row| row.line.record.amount.get())?;
        group.u32_column(|row| row.line.record.ledger.get())?;
        group.u32_column(|row| u32::from(row.line.record.code.get()))?;
        group.date_column(|row| to_calendar_day(row.line.booked_on).number())?;
        group.date_column(|row| to_calendar_day(row.line.value_on).number())?;
        group.u64_column(|row| row.line.record.timestamp.get())?;
        group.string_column(|row| row.line.record.pending_id.to_string())?;
        group.u32_column(|row| row.line.record.timeout.get())?;
        group.string_column(|row| row.line.record.user_data_128.to_string())?;
        group.u64_column(|row| row.line.record.user_data_64)?;
        group.u32_column(|row| row.line.record.user_data_32)?;
        group.u32_column(|row| u32::from(row.line.record.flags.bits()))?;
        group.u32_column(|row| row.shard)
    }
}

pub(crate) const ACCOUNT_SCHEMA: &str = "message accounts {
    REQUIRED BYTE_ARRAY id (STRING);
    REQUIRED INT32 ledger (INTEGER(32, false));
    REQUIRED INT32 code (INTEGER(16, false));
    REQUIRED FIXED_LEN_BYTE_ARRAY (16) debits_posted (DECIMAL(38, 0));
    REQUIRED FIXED_LEN_BYTE_ARRAY (16) credits_posted (DECIMAL(38, 0));
    REQUIRED FIXED_LEN_BYTE_ARRAY (16) debits_pending (DECIMAL(38, 0));
    REQUIRED FIXED_LEN_BYTE_ARRAY (16) credits_pending (DECIMAL(38, 0));
    REQUIRED INT64 timestamp (INTEGER(64, false));
    REQUIRED BYTE_ARRAY user_data_128 (STRING);
    REQUIRED INT64 user_data_64 (INTEGER(64, false));
    REQUIRED INT32 user_data_32 (INTEGER(32, false));
    REQUIRED INT32 flags (INTEGER(16, false));
}";

impl ParquetRow for Account {
    fn amounts(&self) -> (String, Vec<u128>) {
        let amounts = [self.debits_posted, self.credits_posted, self.debits_pending, self.credits_pending];
        (format!("account {}", self.id), amounts.map(fen_ledger::Amount::get).to_vec())
    }

    fn write_columns(group: &mut RowGroupColumnWriter<'_, Self>) -> Result<(), ExportError> {
        group.string_column(|account| account.id.to_string())?;
        group.u32_column(|account| account.ledger.get())?;
        group.u32_column(|account| u32::from(account.code.get()))?;
        group.amount_column(|account| account.debits_posted.get())?;
        group.amount_column(|account| account.credits_posted.get())?;
        group.amount_column(|account| account.debits_pending.get())?;
        group.amount_column(|account| account.credits_pending.get())?;
        group.u64_column(|account| account.timestamp.get())?;
        group.string_column(|account| account.user_data_128.to_string())?;
        group.u64_column(|account| account.user_data_64)?;
        group.u32_column(|account| account.user_data_32)?;
        group.u32_column(|account| u32::from(account.flags.bits()))
    }
}
