//! The rules of earlier behaviour versions, which only replay needs.

use super::OperationResult;
use super::lookups::SecuredLoanSummary;
use crate::Book;
use crate::context::CommandContext;
use crate::microfinance::remote::SecurityLink;
use crate::quantity::Timestamp;
use fen_loans::money::Money;

impl Book {
    /// Repays a loan from a party. The repayment lowers every guarantor's hold in proportion to the debt.
    pub(super) fn repay_from_security_provider_before_v7(
        &mut self,
        loan: &SecuredLoanSummary,
        link: SecurityLink,
        amount: Money,
        after: Timestamp,
        context: &CommandContext<'_>,
    ) -> OperationResult {
        let (party, liability) = (link.provider_account, self.guarantor_liability(&link).unwrap_or_default());
        let held_before = self.locally_held_liability(party, loan.id, liability);
        self.post_called_repayment(loan, link, amount, after, context)?;
        self.record_guarantee_call_payment(link, liability, amount);
        // The repayment lowered the hold in proportion to the debt, at most to zero, and recording the payment raised it
        // again. That must not restore a part that the bank has released.
        let held = self.locally_held_liability(party, loan.id, liability);
        let restored = (held - (held_before - amount).clamp_to_non_negative()).clamp_to_non_negative();
        self.adjust_guarantee_hold(party, loan.id, -restored);
        Ok(())
    }
}
