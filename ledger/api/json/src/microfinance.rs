//! JSON for takings loans and security: their operations, their fields in the change feed, and the responses
//! to their queries.

mod operations;
mod views;

pub(crate) use operations::{parse_microfinance_action, write_microfinance_fields};
pub use views::{
    AccountSecurityResponse, CollateralResponse, GuaranteeResponse, LoanSecurityResponse, PledgeResponse,
    TakingsLoanResponse, ValuationResponse,
};
