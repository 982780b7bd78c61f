//! Loans disbursed on a credit decision. One command records the decision and disburses the loan.
//!
//! A lender that decides in real time therefore waits for only one log write, and nothing is disbursed on a
//! decision that the ledger rejects. History records the two as consecutive events.

use super::command::{AgreementAction, AgreementOrder};
use super::status::AgreementStatus;
use crate::codec::{Reader, Writer};
use crate::decision::CreditDecision;
use crate::loan::order::{LoanAction, LoanOrder};
use crate::quantity::{AccountId, BusinessDate};

/// A loan with the credit decision that approves it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DecidedLoan {
    /// The decision, which must be an approval.
    pub decision: CreditDecision,
    /// The disbursement of the approved amount. Its facts refer to the decision.
    pub order: LoanOrder,
}

impl DecidedLoan {
    /// Returns the borrower's account.
    pub fn account_id(&self) -> AccountId {
        self.order.act.account().unwrap_or_default()
    }

    /// Returns the operation that records only the decision.
    pub fn recorded(&self) -> AgreementOrder {
        AgreementOrder {
            account_id: self.account_id(),
            effective_on: BusinessDate::default(),
            act: AgreementAction::Decide(Box::new(self.decision.clone())),
        }
    }

    /// Returns a rejection status if the loan does not match the approval.
    pub(crate) fn check_matches_decision(&self) -> Option<AgreementStatus> {
        let LoanAction::Disburse(opening) = &self.order.act else {
            return Some(AgreementStatus::LoanIsNotAsDecided);
        };
        let matches_decision = self.decision.is_approval()
            && opening.facts.decision == self.decision.id
            && opening.amount == self.decision.amount;
        (!matches_decision).then_some(AgreementStatus::LoanIsNotAsDecided)
    }
}

impl Writer {
    pub(crate) fn decided_loan(&mut self, loan: &DecidedLoan) {
        self.credit_decision(&loan.decision);
        self.order(&loan.order);
    }
}

impl Reader<'_> {
    pub(crate) fn decided_loan(&mut self) -> Option<DecidedLoan> {
        Some(DecidedLoan { decision: self.credit_decision()?, order: self.order()? })
    }
}
