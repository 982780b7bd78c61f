//! Loans disbursed on a credit decision. One command records the decision and disburses the loan.
//!
//! A lender that decides in real time therefore waits for only one log write, and nothing is disbursed on a
//! decision that the ledger rejects. History records the two as consecutive events.

use crate::codec::{FieldReader, FieldWriter};
use crate::decision::CreditDecision;
use crate::loan::order::LoanOperation;

/// A loan with the credit decision that approves it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DecidedLoan {
    /// The loan's credit decision, which must be an approval.
    pub decision: CreditDecision,
    /// The disbursement of the approved amount. Its facts refer to the decision.
    pub order: LoanOperation,
}

impl FieldWriter {
    pub(crate) fn decided_loan(&mut self, loan: &DecidedLoan) {
        self.write_credit_decision(&loan.decision);
        self.write_loan_operation(&loan.order);
    }
}

impl FieldReader<'_> {
    pub(crate) fn decided_loan(&mut self) -> Option<DecidedLoan> {
        Some(DecidedLoan { decision: self.read_credit_decision()?, order: self.read_loan_operation()? })
    }
}
