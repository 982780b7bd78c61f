//! What of a repayment is a payment of who pays it. What is due of a loan, its borrower pays in any case; what he pays beyond that, and all
//! that somebody pays for another one's loan, he pays by his own decision.
//!
//! So it is held against his state, his limits, the holds and the rule of his account, and counts as spent. The event's first transfer says in
//! `user_data_64` how much counted: when the event is taken back, it was never spent.

use crate::account::AccountFlags;
use crate::bank_ids::Asker;
use crate::behaviour::Behaviour;
use crate::book::Book;
use crate::loan::codes::CONTROL_CODE;
use crate::loan::control::{Role, control_account};
use crate::loan::order::{LoanAct, LoanOrder};
use crate::loan::register::customer;
use crate::plan::loan::LoanPlan;
use crate::plan::{JudgedPayment, View};
use crate::prefetch::Prefetch;
use crate::quantity::{AccountId, AccountSlot, Amount, Code, Stamp, TransferId};
use crate::spending_change::SpendingChange;
use crate::status::CreateTransferStatus;

/// See the module.
#[derive(Clone, Copy)]
pub(super) struct OwnPayment {
    payer: AccountSlot,
    /// The loan's principal.
    payee: AccountId,
    pub(super) amount: Amount,
    /// Whether the payer owes as much less.
    is_for_own_loan: bool,
}

impl Book {
    /// What of an order is the payer's own payment, where anything is agreed with him.
    pub(super) fn own_payment(&self, order: &LoanOrder, plan: &LoanPlan, asker: Asker) -> Option<OwnPayment> {
        let repays =
            matches!(order.act, LoanAct::Repay { .. } | LoanAct::Prepay { .. } | LoanAct::Recover { .. });
        let (payer, moved) = plan.outside.filter(|_| repays && asker == Asker::Client)?;
        let account = self.accounts.get(payer);
        let is_judged = account.flags.contains(AccountFlags::AGREED)
            || self.purposes.customers.restriction(account.id).is_some();
        if !is_judged || self.behaviour() < Behaviour::FIFTH {
            return None;
        }
        let loan = self.loans.register.slot_of(order.loan_id)?;
        let borrower = self.accounts.get(self.loans.register.account(loan)).id;
        let is_for_own_loan = customer(borrower) == customer(account.id);
        let own = if !is_for_own_loan {
            moved
        } else if matches!(order.act, LoanAct::Recover { .. }) {
            // All of a loan that was given up is owed.
            return None;
        } else {
            (moved - self.due_through(loan, plan.today)).or_zero()
        };
        let payee = control_account(plan.product_id, Role::Principal);
        own.is_positive().then(|| OwnPayment { payer, payee, amount: own.to_amount(), is_for_own_loan })
    }

    /// Why a payer may not repay so much.
    pub(super) fn keeps_from_repaying(
        &self,
        id: u128,
        own: &OwnPayment,
        stamp: Stamp,
        prefetch: &Prefetch,
    ) -> Option<CreateTransferStatus> {
        let view = View { book: self, prefetch, overlay: None };
        // An id that was refused for good hears that, whatever is allowed by now.
        if view.record(TransferId::new(id)).is_some() {
            return None;
        }
        let code = Code::new(CONTROL_CODE.saturating_add(u16::from(Role::Principal.number())));
        view.broken_by(&JudgedPayment {
            payer: (own.payer, self.accounts.get(own.payer)),
            payee: (own.payee, Some(code)),
            amount: own.amount,
            today: self.spending_day(stamp),
            owes_as_before: own.is_for_own_loan,
        })
    }

    /// Counts it as spent.
    pub(super) fn count_own_payment(&mut self, own: &OwnPayment, stamp: Stamp) {
        self.count_payment_by_order((own.payer, own.payee), own.amount, stamp);
    }

    /// What a repayment that is taken back had counted was never spent.
    pub(super) fn uncount_own_payment(&mut self, order: &LoanOrder, stamp: Stamp, prefetch: &Prefetch) {
        let LoanAct::Reverse { event_id } = order.act else { return };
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
            today: self.spending_day(stamp),
            pays: None,
            back: u128::from(paid.user_data_64),
            ends: true,
            counted_at: paid.timestamp,
            counted_on: self.spending_day(paid.timestamp),
        });
    }
}
