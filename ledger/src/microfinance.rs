//! Loans that are repaid from takings, and guarantees, collateral and groups for loans of any kind.
//!
//! [`Ledger::apply_microfinance`] applies one operation. Sales are ordinary transfers.

use crate::past::HistorySource as _;
use crate::{AccountId, Ledger, LedgerResult, LoanNumber};

pub use fen_book::microfinance::view::{
    AccountSecurityView, CollateralView, GuaranteeView, LoanSecurityView, PledgeView, TakingsLoanSummary,
    TakingsLoanView,
};
pub use fen_book::microfinance::{
    CollateralKind, MicrofinanceAction, MicrofinanceStatus, ProvisionCoverPolicy, TakingsTerms,
};

impl Ledger {
    /// Returns a takings loan as of the business date, or `None` if there is none with this id.
    ///
    /// # Errors
    /// Returns [`LedgerError::Stopped`](crate::LedgerError::Stopped) if the ledger has stopped.
    pub fn lookup_takings_loan(&self, id: LoanNumber) -> LedgerResult<Option<TakingsLoanView>> {
        self.look(move |book| book.takings_loan(id))
    }

    /// Returns the security of an ordinary or a takings loan, or `None` if there is no such loan.
    ///
    /// # Errors
    /// Returns [`LedgerError::Stopped`](crate::LedgerError::Stopped) if the ledger has stopped.
    pub fn lookup_loan_security(&self, id: LoanNumber) -> LedgerResult<Option<LoanSecurityView>> {
        self.look(move |book| book.loan_security(id))
    }

    /// Returns the guarantees, the collateral and the group of an account, or `None` if it does not exist.
    ///
    /// # Errors
    /// Returns [`LedgerError::Stopped`](crate::LedgerError::Stopped) if the ledger has stopped.
    pub fn lookup_account_security(&self, account: AccountId) -> LedgerResult<Option<AccountSecurityView>> {
        self.look(move |book| book.account_security(account))
    }
}
