//! The voluntary part of a repayment. A borrower must pay the amount due in any case. Anything beyond that,
//! and any payment towards another customer's loan, is the payer's own decision.
//!
//! That part is checked against the payer's state and limits and the account's holds and spending rule, and
//! it counts as spending. The event's first transfer records the counted amount in `user_data_64`, so that
//! reversing the event also reverses the spending.

use crate::Book;
use crate::account::AccountFlags;
use crate::bank_ids::Originator;
use crate::context::CommandContext;
use crate::customer::spending_change::SpendingChange;
use crate::home::customer_id_of;
use crate::loan::bank_days::counts_in_own_month;
use crate::loan::order::{LoanAction, LoanOperation, PaymentDirection};
use crate::loan::plan::LoanPlan;
use crate::payment::plan::{PaymentToCheck, PlanningView};
use crate::quantity::{AccountId, AccountSlot, Amount, Code, Timestamp, TransferId};
use crate::status::CreateTransferStatus;
use crate::transfer::Transfer;
use fen_loans::codes::CONTROL_CODE;
use fen_loans::control::{Role, control_account};

/// The voluntary part of a repayment. See the module documentation.
#[derive(Clone, Copy)]
pub(super) struct VoluntaryPayment {
    payer: AccountSlot,
    /// The repayment's payee: the control account for the loan's principal.
    payee: AccountId,
    amount: Amount,
    /// Whether the loan repayment reduces the payer's own debt by the same amount.
    is_for_own_loan: bool,
}

impl VoluntaryPayment {
    /// Returns the amount as the event's first transfer records it.
    pub(super) fn counted_amount(&self) -> u64 {
        u64::try_from(self.amount.get()).unwrap_or(u64::MAX)
    }
}

impl Book {
    fn is_restricted_payer(&self, payer: AccountSlot) -> bool {
        let account = self.accounts.get(payer);
        account.flags.contains(AccountFlags::RESTRICTED)
            || self.account_restrictions.customers.restricted_state(account.id).is_some()
    }

    /// Returns a payment towards another customer's loan, if the paying account or its customer is restricted.
    pub(super) fn third_party_payment(
        &self,
        payer: AccountSlot,
        payee: AccountId,
        amount: Amount,
    ) -> Option<VoluntaryPayment> {
        (!amount.is_zero() && self.is_restricted_payer(payer)).then_some(VoluntaryPayment {
            payer,
            payee,
            amount,
            is_for_own_loan: false,
        })
    }

    /// Returns the voluntary part of a client's repayment, if the paying account or its customer is restricted.
    pub(super) fn voluntary_payment(
        &self,
        operation: &LoanOperation,
        plan: &LoanPlan,
        initiator: Originator,
    ) -> Option<VoluntaryPayment> {
        let repays = operation.act.payment_direction() == Some(PaymentDirection::Collected);
        let (payer, moved) =
            plan.external_account_change.filter(|_| repays && initiator == Originator::Client)?;
        if !self.is_restricted_payer(payer) || !self.behaviour().counts_voluntary_repayments_as_payments() {
            return None;
        }
        let borrower = self.borrower_of(operation.loan_id)?;
        let is_for_own_loan = customer_id_of(borrower) == customer_id_of(self.accounts.get(payer).id);
        let voluntary = if !is_for_own_loan {
            moved
        } else if matches!(operation.act, LoanAction::Recover { .. }) {
            // A written-off loan is due in full.
            return None;
        } else {
            let due = match self.loans.register.slot_of(operation.loan_id) {
                Some(loan) => self.unpaid_amount_due_through(loan, plan.today),
                None => self.takings_amount_due(operation.loan_id, plan.today)?,
            };
            (moved - due).clamp_to_non_negative()
        };
        let payee = control_account(plan.product_id, Role::Principal);
        voluntary.is_positive().then(|| VoluntaryPayment {
            payer,
            payee,
            amount: voluntary.to_amount(),
            is_for_own_loan,
        })
    }

    /// Returns the reason why the payer may not make this repayment, if there is one.
    pub(super) fn repayment_rejection(
        &self,
        id: u128,
        voluntary: &VoluntaryPayment,
        timestamp: Timestamp,
        context: &CommandContext<'_>,
    ) -> Option<CreateTransferStatus> {
        let view = PlanningView { book: self, context, planned_chain_changes: None };
        // A permanently rejected id returns its original rejection, even if the payment would now be allowed.
        if view.find_record(TransferId::new(id)).is_some() {
            return None;
        }
        let code = Code::new(CONTROL_CODE.saturating_add(u16::from(Role::Principal.number())));
        view.first_violated_restriction(&PaymentToCheck {
            payer: (voluntary.payer, self.accounts.get(voluntary.payer)),
            payee: (voluntary.payee, Some(code)),
            amount: voluntary.amount,
            today: self.booking_date_of(timestamp),
            repays_own_debt: voluntary.is_for_own_loan,
        })
    }

    /// Counts the voluntary part of a repayment as the payer's spending.
    pub(super) fn add_repayment_to_spending(&mut self, voluntary: &VoluntaryPayment, timestamp: Timestamp) {
        self.count_operation_as_spending(voluntary.payer, voluntary.payee, voluntary.amount, timestamp);
    }

    /// Reverses the spending that was counted for a repayment when that repayment is reversed.
    pub(super) fn remove_repayment_from_spending(
        &mut self,
        operation: &LoanOperation,
        timestamp: Timestamp,
        context: &CommandContext<'_>,
    ) {
        let LoanAction::Reverse { event_id } = operation.act else { return };
        let view = PlanningView { book: self, context, planned_chain_changes: None };
        if let Some(paid) = view.find_record(TransferId::new(event_id)).copied() {
            self.return_counted_repayment(&paid, timestamp);
        }
    }

    /// Reverses the spending that the first transfer of a repayment records.
    pub(super) fn return_counted_repayment(&mut self, paid: &Transfer, timestamp: Timestamp) {
        let Some(account_slot) = self
            .accounts
            .slot_of(paid.debit_account_id)
            .filter(|_| paid.user_data_64 > 0 && !counts_in_own_month(paid))
        else {
            return;
        };
        self.count_spending(&SpendingChange {
            account: paid.debit_account_id,
            account_slot,
            ledger: paid.ledger,
            is_to_other_customer: true,
            today: self.booking_date_of(timestamp),
            paid: None,
            returned: u128::from(paid.user_data_64),
            is_fully_returned: true,
            counted_at: paid.timestamp,
            counted_on: self.booking_date_of(paid.timestamp),
        });
    }
}
