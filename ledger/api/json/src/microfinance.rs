//! JSON for takings loans and security: their fields in the change feed, and the responses
//! to their queries.

mod feed;
mod views;

pub(crate) use feed::write_microfinance_fields;
pub use views::{
    AccountSecurityResponse, CollateralResponse, GuaranteeResponse, LoanSecurityResponse, PledgeResponse,
    TakingsLoanResponse, ValuationResponse,
};
