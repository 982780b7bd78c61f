//! The statuses of commands. They are below the subjects, because one subject's status embeds another's.

pub mod agreement;
pub(crate) mod microfinance;
pub mod receivable;

pub use fen_primitives::status::{CreateAccountStatus, CreateTransferStatus, SetLimitStatus};
