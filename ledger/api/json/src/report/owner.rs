//! The ledger, account and product of each kind of report result, by which a gateway applies a scoped role.

use super::models::ModelReport;
use crate::agreement_reply::{AgreementsResponse, DepositProductResponse, DepositResponse};
use crate::collections::{CollectionCase, PortfolioQuality, RollRates, VintageCurves, WorkList};
use crate::decisions::DecisionResponse;
use crate::exchange::{ExchangeQuoteResponse, ExchangeRateResponse};
use crate::loan_queries::{LoanEventsResponse, LoanPreviewResponse, LoanQuoteResponse};
use crate::loan_reply::{LoanResponse, LoanSummary};
use crate::microfinance::{
    AccountSecurityResponse, CoverPolicyResponse, LoanSecurityResponse, TakingsLoanResponse,
};
use crate::receivables::ReceivableResponse;
use fen_ledger::ProductNumber;

/// The object whose currency, and perhaps product, a caller's role must cover to read a report's result.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ReportOwner {
    /// A currency.
    Ledger(u32),
    /// An account, which determines the currency.
    Account(u128),
    /// A loan product, which determines the currency.
    LoanProduct(ProductNumber),
}

/// A result type of a report.
pub(super) trait HasOwner {
    /// Returns the owner, or `None` if the result has several. No scoped role may read such a result unless the
    /// [request was narrowed](super::Report::loan_filter).
    fn owner(&self) -> Option<ReportOwner>;
}

macro_rules! owners {
    ($($($type:ty),+: |$result:pat_param| $owner:expr;)*) => {$($(
        impl HasOwner for $type {
            fn owner(&self) -> Option<ReportOwner> {
                let $result = self;
                $owner
            }
        }
    )+)*};
}

owners! {
    AccountSecurityResponse, DepositProductResponse, ExchangeRateResponse, ModelReport, ReceivableResponse:
        |result| Some(ReportOwner::Ledger(result.ledger));
    AgreementsResponse, DecisionResponse, DepositResponse:
        |result| result.account_id.parse().ok().map(ReportOwner::Account);
    LoanPreviewResponse, LoanQuoteResponse, LoanResponse, LoanSummary:
        |loan| loan.product_id.parse().ok().map(ReportOwner::LoanProduct);
    CollectionCase, CoverPolicyResponse, LoanEventsResponse, LoanSecurityResponse, TakingsLoanResponse:
        |loan| Some(ReportOwner::LoanProduct(ProductNumber(loan.product_id.0)));
    ExchangeQuoteResponse: |quote| Some(ReportOwner::Account(quote.account_id.0));
    PortfolioQuality, RollRates, VintageCurves, WorkList: |_| None;
}
