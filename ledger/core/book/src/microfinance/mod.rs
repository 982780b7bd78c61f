//! Microfinance: loans that are repaid from takings, and security for loans of any kind.
//!
//! ```text
//! sale of 100.00 --> vendor's account --13.00--> principal 11.60 + interest income 1.40
//!                                                    |
//!                        guarantor's hold shrinks <--+--> day-end updates the provision relief
//! ```
//!
//! Both use the control accounts, classes and provision rates of a loan product. A takings loan accepts the events of
//! other loans (`servicing.rs`) and has the same view (`apply/loan_view.rs`).
//!
//! **Invariants.** A loan's principal and earned fee depend only on the totals repaid and waived, so a reversal
//! restores them exactly. The control accounts hold the positions of all takings loans and all provision relief.
//!
//! **Limits.** The state is held in memory and is written in full to each checkpoint. A guarantor, the owner
//! of collateral or a member of a group on another shard is updated asynchronously; see `remote.rs`.

mod action;
pub(crate) mod amortisation;
pub(crate) mod apply;
mod codec;
pub(crate) mod cost;
pub(crate) mod register;
pub(crate) mod remote;
pub(crate) mod security;
mod servicing;
pub(crate) mod takings;
pub(crate) mod takings_account;
pub(crate) mod terms;
pub mod view;

pub use crate::outcome::TIMESTAMPS_PER_TRANSFER_WITH_TAKINGS;
pub use crate::status::microfinance::MicrofinanceStatus;
pub use action::{CollateralKind, GROUP_MEMBERS_MAX, MicrofinanceAction, ProvisionCoverPolicy};
pub use register::MicrofinanceRegister;
pub use remote::SecurityMessage;
pub use terms::TakingsTerms;

/// The account code of the bank's cash. A deposit from such an account is not a sale.
pub const CASH_ACCOUNT_CODE: u16 = 1_001;

/// The code of the disbursement of a takings loan.
pub const TAKINGS_DISBURSEMENT_CODE: u16 = 9_501;
/// The code of a repayment that is a share of a sale.
pub const TAKINGS_SHARE_CODE: u16 = 9_502;
/// The code of the refund of that share when its sale is reversed.
pub const TAKINGS_REFUND_CODE: u16 = 9_503;
/// The code of any other repayment: voluntary, collected by day-end, or called from a guarantor.
pub const TAKINGS_REPAYMENT_CODE: u16 = 9_504;
/// The code of the write-off of a takings loan.
pub const TAKINGS_WRITE_OFF_CODE: u16 = 9_505;
/// The code of a change in provisions at day-end, from ageing or from cover.
pub const PROVISION_CODE: u16 = 9_506;
/// The code of a guarantor's or group member's payment for a loan on another shard, and of its refund.
pub const CROSS_SHARD_GUARANTEE_PAYMENT_CODE: u16 = 9_507;
/// The code of the refund of a loan payment to an account on another shard.
pub const CROSS_SHARD_REFUND_CODE: u16 = 9_508;

/// The number of timestamps per operation, enough for a loan event for each member of a group.
pub(crate) const TIMESTAMPS_PER_MICROFINANCE_ACTION: u64 = 1_024;
