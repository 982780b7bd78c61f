//! Loans that are repaid from takings, and guarantees, collateral and groups for loans of any kind.
//!
//! [`Ledger::apply_microfinance`] applies one operation. Sales are ordinary transfers.

use crate::agreements::{AgreementAction, AgreementCommand, AgreementOperation, AgreementStatus};
use crate::past::HistorySource as _;
use crate::{AccountId, BusinessDate, Ledger, LedgerResult};
use fen_book::TimestampedStatus;

pub use fen_book::microfinance::view::{
    AccountSecurityView, CollateralView, GuaranteeView, LoanSecurityView, PledgeView, TakingsLoanSummary,
    TakingsLoanView,
};
pub use fen_book::microfinance::{
    CollateralKind, MicrofinanceAction, MicrofinanceStatus, ProvisionCoverPolicy, TakingsTerms,
};

impl Ledger {
    /// Applies an operation on the business date and returns its one outcome. See [`MicrofinanceAction`] for
    /// the account that each operation belongs to.
    ///
    /// # Errors
    /// Returns the same errors as [`Ledger::agreements`].
    pub fn apply_microfinance(
        &self,
        account_id: AccountId,
        action: MicrofinanceAction,
    ) -> LedgerResult<Vec<TimestampedStatus<AgreementStatus>>> {
        let act = AgreementAction::Microfinance(action);
        let operation = AgreementOperation { account_id, effective_on: BusinessDate::default(), act };
        self.agreements(&AgreementCommand::Orders(vec![operation]))
    }

    /// Returns a takings loan as of the business date, or `None` if there is none with this id.
    ///
    /// # Errors
    /// Returns [`LedgerError::Stopped`](crate::LedgerError::Stopped) if the ledger has stopped.
    pub fn lookup_takings_loan(&self, id: u128) -> LedgerResult<Option<TakingsLoanView>> {
        self.look(move |book| book.takings_loan(id))
    }

    /// Returns the security of an ordinary or a takings loan, or `None` if there is no such loan.
    ///
    /// # Errors
    /// Returns [`LedgerError::Stopped`](crate::LedgerError::Stopped) if the ledger has stopped.
    pub fn lookup_loan_security(&self, id: u128) -> LedgerResult<Option<LoanSecurityView>> {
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
