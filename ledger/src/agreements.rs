//! All types for deposits, spending rules, holds, receivables and customer records, re-exported in one
//! module.
//!
//! [`Ledger::agreements`] takes an [`AgreementCommand`]: a deposit product, or operations on accounts. Query them with
//! [`Ledger::lookup_deposits`], [`Ledger::lookup_rules`], [`Ledger::lookup_receivables`] and [`Ledger::receivables_of`].
//!
//! ```
//! use fen_ledger::{Account, AccountId, AllCreated, Amount, Code, Ledger, LedgerCode, Timestamp};
//!
//! let ledger = Ledger::in_memory(Timestamp::new(1));
//! let anna = AccountId::new(2);
//! ledger.create_accounts(&[Account { id: anna, ledger: LedgerCode::new(156), code: Code::new(1), ..Account::default() }])?
//!     .all_created()?;
//!
//! // A court order places a hold on 500.00 of Anna's balance.
//! ledger.hold(anna, 7, Amount::new(500_00))?.all_created()?;
//!
//! let rules = ledger.lookup_rules(&[anna])?.remove(0).expect("the account has a hold");
//! assert_eq!(rules.standing.holds[&7].amount, Amount::new(500_00));
//!
//! ledger.release_hold(anna, 7)?.all_created()?;
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

use crate::past::HistorySource as _;
use crate::{AccountId, Ledger, LedgerResult};

pub use fen_book::agreement::command::{
    AGREEMENT_OPERATIONS_MAX, AgreementAction, AgreementCommand, AgreementOperation, Correction,
};
pub use fen_book::agreement::lending::DecidedLoan;
pub use fen_book::agreement::status::AgreementStatus;
pub use fen_book::customer::{Customer, CustomerRecord};
pub use fen_book::deposit::product::{Charges, DepositProduct};
pub use fen_book::deposit::sweep::Sweep;
pub use fen_book::deposit::view::DepositView;
pub use fen_book::receivables::order::{
    LatePaymentTerms, ReceivableAction, ReceivableAssignment, ReceivableOperation,
};
pub use fen_book::receivables::status::ReceivableStatus;
pub use fen_book::receivables::view::{AssignmentView, ReceivableHolding, ReceivableView};
pub use fen_book::restriction::register::{AccountHold, AccountRestrictions};
pub use fen_book::restriction::rule::SpendingRule;
pub use fen_deposits::{
    AnnualRate, DepositStatus, DepositTerms, InterestPostingSchedule, PostingEvery, Term, Tier, TierRule,
    Withholding,
};

/// The restrictions agreed on an account's funds.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AccountRules {
    /// The spending rule, the amount spent under it, and the holds.
    pub standing: AccountRestrictions,
    /// The record of the customer who owns the account.
    pub customer: Option<Customer>,
}

impl Ledger {
    /// Returns the deposit on each account as of the business date, or `None` for an account that earns no
    /// interest.
    ///
    /// # Errors
    /// Returns [`LedgerError::Stopped`](crate::LedgerError::Stopped) if the ledger has stopped.
    pub fn lookup_deposits(&self, accounts: &[AccountId]) -> LedgerResult<Vec<Option<DepositView>>> {
        let accounts = accounts.to_vec();
        self.look(move |book| accounts.iter().map(|account| book.deposit(*account)).collect())
    }

    /// Returns each account's spending rule, holds and customer record, or `None` if it has none of these.
    ///
    /// # Errors
    /// Returns [`LedgerError::Stopped`](crate::LedgerError::Stopped) if the ledger has stopped.
    pub fn lookup_rules(&self, accounts: &[AccountId]) -> LedgerResult<Vec<Option<AccountRules>>> {
        let accounts = accounts.to_vec();
        self.look(move |book| {
            let entries = accounts.iter().map(|account| book.restrictions_and_customer(*account));
            entries
                .map(|entries| entries.map(|(standing, customer)| AccountRules { standing, customer }))
                .collect()
        })
    }

    /// Returns receivables by id, with their parts and holders, or `None` for an unknown id.
    ///
    /// # Errors
    /// Returns [`LedgerError::Stopped`](crate::LedgerError::Stopped) if the ledger has stopped.
    pub fn lookup_receivables(&self, ids: &[u128]) -> LedgerResult<Vec<Option<ReceivableView>>> {
        let ids = ids.to_vec();
        self.look(move |book| ids.iter().map(|id| book.receivable(*id)).collect())
    }

    /// Returns the receivables that an account owes, or holds or has held a part of, in order of
    /// confirmation.
    ///
    /// # Errors
    /// Returns [`LedgerError::Stopped`](crate::LedgerError::Stopped) if the ledger has stopped.
    pub fn receivables_of(&self, account: AccountId) -> LedgerResult<Vec<ReceivableView>> {
        self.look(move |book| book.receivables_of(account))
    }
}
