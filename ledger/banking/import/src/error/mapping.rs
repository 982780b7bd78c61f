//! Errors from validating a mapping.

use fen_tabular::AmbiguousColumnError;

/// The reason why a mapping's column cannot be found in the file.
#[derive(Debug, thiserror::Error)]
pub enum ColumnError {
    #[error("column numbers start at 1")]
    ZeroNumber,
    #[error("there is no column {0}")]
    NotFound(String),
    #[error("{0} is a name, but the file has no header")]
    NoHeader(String),
    #[error(transparent)]
    Ambiguous(AmbiguousColumnError),
}

/// A violated constraint of a mapping. The message starts with the key.
#[derive(Debug, thiserror::Error)]
pub enum MappingError {
    #[error("key: is empty; list the columns that uniquely identify a row")]
    EmptyKey,
    #[error("file: delimiter and quote must be ASCII characters")]
    NonAsciiDelimiter,
    #[error("ledger.number: must not be 0")]
    ZeroLedger,
    #[error("ledger: specify either number, or column and values (none of them 0)")]
    InvalidLedger,
    #[error("account: specify either column or name")]
    InvalidAccount,
    #[error("skip.when: lists no column, so it would skip every row")]
    EmptySkipRule,
    #[error("code, account.code: no code may be 0")]
    ZeroCode,
    #[error("code: needs at least one rule")]
    NoCodeRule,
    #[error("amount: is missing")]
    MissingAmount,
    #[error("amount, balance: not allowed when the rows are accounts")]
    AmountForAccounts,
    #[error("amount: specify either column (and sign), or credit_column and debit_column")]
    InvalidAmountColumns,
    #[error("amount.decimals: at most 18")]
    TooManyDecimals,
    #[error("amount.decimal: must be \".\" or \",\"")]
    InvalidDecimalSeparator,
    #[error("amount: decimal and thousands must be different characters and must not be digits")]
    InvalidThousandsSeparator,
    #[error("contra: needs at least one rule")]
    NoContraRule,
    #[error("contra: number and code must not be 0")]
    ZeroContra,
    #[error("order: \"by running balance\" needs a [balance] column")]
    OrderWithoutBalance,
    #[error(
        "file.encoding: unknown encoding '{0}': use utf-8, windows-1252, gb18030 or another WHATWG encoding \
         label"
    )]
    UnknownEncoding(String),
    #[error("fee.contra: no `[[contra]]` rule is named '{0}'")]
    UnknownFeeContra(String),
    #[error("account_code, contra: codes and numbers must not be 0")]
    ZeroLoanCode,
    #[error("{0}: a column for `{1}` is required")]
    MissingColumnKey(&'static str, String),
    #[error("{0}: `{1}` is not a column of this file")]
    UnknownColumnKey(&'static str, String),
}
