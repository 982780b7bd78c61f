//! Loans that are paid out on a credit decision: the decision is recorded and the money is paid in one command.
//!
//! So a lender who decides in moments waits for the log once, and nothing is paid out on a decision that the books refuse.
//! History tells both as if they had come one after the other.

use super::command::{AgreementAction, AgreementOrder};
use super::status::AgreementStatus;
use crate::codec::{Reader, Writer};
use crate::decision::CreditDecision;
use crate::loan::order::{LoanAction, LoanOrder};
use crate::quantity::{AccountId, BusinessDate};

/// A loan with the decision to grant it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DecidedLoan {
    /// An approval.
    pub decision: CreditDecision,
    /// Pays out what was approved, and names the decision among its facts.
    pub order: LoanOrder,
}

impl DecidedLoan {
    /// The borrower's account.
    pub fn account_id(&self) -> AccountId {
        self.order.act.account().unwrap_or_default()
    }

    /// The order that records the decision alone.
    pub fn recorded(&self) -> AgreementOrder {
        AgreementOrder {
            account_id: self.account_id(),
            effective_on: BusinessDate::default(),
            act: AgreementAction::Decide(Box::new(self.decision.clone())),
        }
    }

    /// Refuses a loan that is not the one that was approved.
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
