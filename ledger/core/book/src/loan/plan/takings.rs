//! Plans an event on a takings loan, whose balances are not in the loan register.

use super::{LoanPlan, LoanPlanner, LoanRegisterUpdate, Status, specified_or_loan_account};
use crate::loan::order::{LoanAction, LoanOperation};
use crate::quantity::Timestamp;
use fen_loans::money::Money;
use fen_terms::Day;

impl LoanPlanner<'_> {
    pub(super) fn plan_takings_event(
        &self,
        operation: &LoanOperation,
        today: Day,
    ) -> Result<LoanPlan, Status> {
        let change = self.book.takings_loan_change(operation, Timestamp::new(self.sequence))?;
        let product = self.loans.product(change.product_id).ok_or(Status::ProductNotFound)?;
        let account = specified_or_loan_account(change.payment.map(|(account, _)| account), change.borrower);
        let needs_open_customer = matches!(operation.act, LoanAction::Reverse { .. })
            || operation.act.operation().spec().rejects_closed_customers;
        if needs_open_customer && [change.borrower, account].into_iter().any(|id| self.is_customer_closed(id))
        {
            return Err(Status::CustomerMayNotBorrow);
        }
        let (mut external_account_change, mut remote_payee) = (None, None);
        if let Some((_, amount)) = change.payment {
            let clearing = self
                .clearing_for_remote_payee(account, change.borrower, product)
                .filter(|_| amount < Money::ZERO);
            remote_payee = clearing.map(|_| account);
            // A reversal can refund a guarantor through the clearing account, which no other event may name.
            let is_reversal = matches!(operation.act, LoanAction::Reverse { .. });
            let find = || {
                if is_reversal {
                    self.slot_or_stand_in(account, product)
                } else {
                    self.check_account(account, product)
                }
            };
            external_account_change = Some((clearing.map_or_else(find, Ok)?, amount));
        }
        Ok(LoanPlan {
            product_id: change.product_id,
            control_account_change: change.control_account_change,
            unbilled_interest_increase: Money::ZERO,
            sale_gain: change.sale_gain,
            merchant_fee: None,
            external_account_change,
            remote_payee,
            today,
            register_update: LoanRegisterUpdate::Takings,
        })
    }
}
