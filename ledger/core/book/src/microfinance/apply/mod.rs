//! Applies operations on takings loans and security. Each is checked completely before anything is written.

mod audit;
mod calls;
mod day_end;
mod events;
mod groups;
mod legacy;
mod limits;
mod loan_view;
mod lookups;
pub(crate) mod posting;
mod sales;
mod security;
mod takings;

use crate::context::CommandContext;
use crate::microfinance::{MicrofinanceAction as Action, MicrofinanceStatus};
use crate::quantity::{AccountId, BusinessDate, Timestamp};
use crate::status::agreement::AgreementStatus;
use crate::{Book, LoanNumber};
use fen_loans::status::LoanStatus;

/// The result of a microfinance operation. The error is any status other than `Created`, including `Exists`.
type OperationResult = Result<(), AgreementStatus>;

impl From<MicrofinanceStatus> for AgreementStatus {
    fn from(status: MicrofinanceStatus) -> Self {
        Self::Microfinance(status)
    }
}

/// Returns an error with the status unless the condition holds.
fn require(condition: bool, status: impl Into<AgreementStatus>) -> OperationResult {
    if condition { Ok(()) } else { Err(status.into()) }
}

fn check_id(id: u128) -> OperationResult {
    require(id != 0, AgreementStatus::IdMustNotBeZero)?;
    require(id != u128::MAX, AgreementStatus::IdMustNotBeIntMax)
}

impl Book {
    /// Applies a microfinance operation. Its records get the timestamps that follow `after`.
    pub(crate) fn apply_microfinance(
        &mut self,
        account_id: AccountId,
        effective_on: BusinessDate,
        action: &Action,
        after: Timestamp,
        context: &CommandContext<'_>,
    ) -> AgreementStatus {
        let payment = action.loan_id().zip(action.payment_id());
        if let Some(status) = payment.and_then(|key| self.retried_payment_status(account_id, key, action)) {
            return status;
        }
        let is_current = effective_on.is_zero()
            || self.loans.business_date() == Some(effective_on)
            || action.new_loan_id().is_some_and(|id| self.microfinance.takings_loans_by_id.contains_key(&id));
        let applied = require(is_current, AgreementStatus::EffectiveOnMustBeTheBusinessDate)
            .and_then(|()| action.payment_id().map_or(Ok(()), check_id))
            .and_then(|()| self.dispatch_microfinance(account_id, action, after, context));
        // Record a client's rejected microfinance payments too, so that a retry with the same id cannot post later, when
        // the balances would allow it.
        if let Some(key) = payment
            && check_id(key.1).is_ok()
            && self.borrower_of(key.0) == Some(account_id)
        {
            self.microfinance.requested_payments.insert(key, (action.clone(), applied.is_ok()));
        }
        applied.err().unwrap_or(AgreementStatus::Created)
    }

    /// Returns the status of a payment whose id was already used on its loan.
    fn retried_payment_status(
        &self,
        account: AccountId,
        key: (LoanNumber, u128),
        action: &Action,
    ) -> Option<AgreementStatus> {
        let (first, is_applied) = self.microfinance.requested_payments.get(&key)?;
        Some(if !is_applied {
            AgreementStatus::Loan(LoanStatus::IdAlreadyFailed)
        } else if first == action && self.borrower_of(key.0).is_none_or(|borrower| borrower == account) {
            AgreementStatus::Exists
        } else {
            AgreementStatus::Loan(LoanStatus::ExistsWithDifferentFields)
        })
    }

    fn dispatch_microfinance(
        &mut self,
        account: AccountId,
        action: &Action,
        after: Timestamp,
        context: &CommandContext<'_>,
    ) -> OperationResult {
        match action {
            Action::Disburse { loan_id, product_id, terms } => {
                self.disburse_takings_loan(account, *loan_id, *product_id, terms, (after, context))
            }
            Action::Repay { loan_id, amount, .. } => {
                self.repay_takings_loan(account, *loan_id, *amount, after, context)
            }
            Action::WriteOff { loan_id } => self.write_off_takings_loan(account, *loan_id, after),
            Action::AllowNewLoans { loan_id } => self.allow_new_loans(account, *loan_id),
            Action::AddGuarantee { loan_id, guarantor, amount } => {
                self.add_guarantee(account, *loan_id, *guarantor, *amount)
            }
            Action::ReleaseGuarantee { loan_id, guarantor } => {
                self.release_guarantee(account, *loan_id, *guarantor)
            }
            Action::CallGuarantee { loan_id, guarantor, .. } => {
                self.call_guarantee(account, *loan_id, *guarantor, after, context)
            }
            Action::PutCollateral { collateral_id, kind, value } => {
                self.put_collateral((account, *collateral_id), *kind, *value)
            }
            Action::PledgeCollateral { loan_id, owner, collateral_id, amount } => {
                self.pledge_collateral(account, *loan_id, (*owner, *collateral_id), *amount)
            }
            Action::ReleaseCollateral { loan_id, owner, collateral_id } => {
                self.release_collateral(account, *loan_id, (*owner, *collateral_id))
            }
            Action::SetGroup { members } => self.set_group(account, members),
            Action::SecureByGroup { loan_id } => self.secure_by_group(account, *loan_id),
            Action::CallGroup { loan_id, .. } => self.call_group_guarantee(account, *loan_id, after, context),
            Action::SetCoverPolicy { product_id, policy } => self.set_cover_policy(*product_id, *policy),
            Action::Message(message) => {
                self.receive_security_message(account, message, after, context);
                // History has the operation that caused the message, so the message itself is not recorded.
                Err(AgreementStatus::Exists)
            }
        }
    }
}
