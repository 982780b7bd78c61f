//! What of a repayment is a payment of who pays it. What is due of a loan, its borrower pays in any case; what he pays beyond that, and all
//! that somebody pays for another one's loan, he pays by his own decision.
//!
//! So it is held against his state, his limits, the holds and the rule of his account, and counts as spent. The event's first transfer says in
//! `user_data_64` how much counted: when the event is taken back, it was never spent.

use crate::account::AccountFlags;
use crate::bank_ids::Originator;
use crate::behaviour::Behaviour;
use crate::book::Book;
use crate::loan::codes::CONTROL_CODE;
use crate::loan::control::{Role, control_account};
use crate::loan::order::{LoanAction, LoanOrder};
use crate::loan::register::customer;
use crate::plan::loan::LoanPlan;
use crate::plan::{PaymentCheck, View};
use crate::prefetch::Prefetch;
use crate::quantity::{AccountId, AccountSlot, Amount, Code, Timestamp, TransferId};
use crate::spending_change::SpendingChange;
use crate::status::CreateTransferStatus;

/// See the module.
#[derive(Clone, Copy)]
pub(super) struct VoluntaryPayment {
    payer: AccountSlot,
    /// The loan's principal.
    payee: AccountId,
    pub(super) amount: Amount,
    /// Whether the payer owes as much less.
    is_for_own_loan: bool,
}

impl Book {
    /// What of an order is the payer's own payment, where anything is agreed with him.
    pub(super) fn voluntary_payment(&self, operation: &LoanOrder, plan: &LoanPlan, initiator: Originator) -> Option<VoluntaryPayment> {
        let repays =
            matches!(operation.act, LoanAction::Repay { .. } | LoanAction::Prepay { .. } | LoanAction::Recover { .. });
        let (payer, moved) = plan.external.filter(|_| repays && initiator == Originator::Client)?;
        let account = self.accounts.get(payer);
        let is_restricted = account.flags.contains(AccountFlags::AGREED)
            || self.purposes.customers.restriction(account.id).is_some();
        if !is_restricted || self.behaviour() < Behaviour::FIFTH {
            return None;
        }
        let loan = self.loans.register.slot_of(operation.loan_id)?;
        let borrower = self.accounts.get(self.loans.register.account(loan)).id;
        let is_for_own_loan = customer(borrower) == customer(account.id);
        let voluntary = if !is_for_own_loan {
            moved
        } else if matches!(operation.act, LoanAction::Recover { .. }) {
            // All of a loan that was given up is owed.
            return None;
        } else {
            (moved - self.due_through(loan, plan.today)).or_zero()
        };
        let payee = control_account(plan.product_id, Role::Principal);
        voluntary.is_positive().then(|| VoluntaryPayment { payer, payee, amount: voluntary.to_amount(), is_for_own_loan })
    }

    /// Why a payer may not repay so much.
    pub(super) fn repayment_rejection(
        &self,
        id: u128,
        voluntary: &VoluntaryPayment,
        timestamp: Timestamp,
        prefetch: &Prefetch,
    ) -> Option<CreateTransferStatus> {
        let view = View { book: self, prefetch, overlay: None };
        // An id that was refused for good hears that, whatever is allowed by now.
        if view.record(TransferId::new(id)).is_some() {
            return None;
        }
        let code = Code::new(CONTROL_CODE.saturating_add(u16::from(Role::Principal.number())));
        view.first_violation(&PaymentCheck {
            payer: (voluntary.payer, self.accounts.get(voluntary.payer)),
            payee: (voluntary.payee, Some(code)),
            amount: voluntary.amount,
            today: self.spending_day(timestamp),
            repays_own_debt: voluntary.is_for_own_loan,
        })
    }

    /// Counts it as spent.
    pub(super) fn count_voluntary_payment(&mut self, voluntary: &VoluntaryPayment, timestamp: Timestamp) {
        self.count_operation_payment((voluntary.payer, voluntary.payee), voluntary.amount, timestamp);
    }

    /// What a repayment that is taken back had counted was never spent.
    pub(super) fn uncount_voluntary_payment(&mut self, operation: &LoanOrder, timestamp: Timestamp, prefetch: &Prefetch) {
        let LoanAction::Reverse { event_id } = operation.act else { return };
        let view = View { book: self, prefetch, overlay: None };
        let Some(paid) = view.record(TransferId::new(event_id)).copied() else { return };
        let Some(slot) = self.accounts.slot_of(paid.debit_account_id).filter(|_| paid.user_data_64 > 0)
        else {
            return;
        };
        self.count_spending(&SpendingChange {
            account: paid.debit_account_id,
            slot,
            ledger: paid.ledger,
            is_to_others: true,
            today: self.spending_day(timestamp),
            paid: None,
            returned: u128::from(paid.user_data_64),
            is_fully_returned: true,
            counted_at: paid.timestamp,
            counted_on: self.spending_day(paid.timestamp),
        });
    }
}
