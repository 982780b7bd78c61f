//! Loans disbursed on a credit decision. One command records the decision and disburses the loan.
//!
//! A lender that decides in real time therefore waits for only one log write, and nothing is disbursed on a
//! decision that the ledger rejects. History records the two as consecutive events.

use crate::decision::CreditDecision;
use crate::layout;
use crate::loan::order::LoanOperation;

/// A loan with the credit decision that approves it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DecidedLoan {
    /// The loan's credit decision, which must be an approval.
    pub decision: CreditDecision,
    /// The disbursement of the approved amount. Its facts refer to the decision.
    pub order: LoanOperation,
}

layout!(DecidedLoan { decision, order });
