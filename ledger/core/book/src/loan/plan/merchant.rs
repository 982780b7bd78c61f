//! Redirects a draw, or its reversal, from the borrower's account to a [merchant](Merchant).

use super::{LoanPlan, LoanPlanner, Status};
use crate::home::home;
use crate::loan::order::Merchant;
use fen_loans::money::Money;

impl LoanPlanner<'_> {
    /// Changes a plan so that the merchant and the fee's account take the place of the borrower's.
    pub(super) fn with_merchant(&self, plan: LoanPlan, merchant: &Merchant) -> Result<LoanPlan, Status> {
        let product = self.loans.product(plan.product_id).ok_or(Status::ProductNotFound)?;
        let account = self.check_account(merchant.account_id, product)?;
        if self.is_customer_closed(merchant.account_id) {
            return Err(Status::CustomerMayNotBorrow);
        }
        let debited = plan.external_account_change.map_or(Money::ZERO, |(_, money)| money);
        let Some((fee_account, fee)) = merchant.fee else {
            return Ok(LoanPlan { external_account_change: Some((account, debited)), ..plan });
        };
        // Every shard has such an account, so the fee needs no third shard.
        let fee = Money::from_amount(fee).filter(|fee| fee.is_positive() && *fee < debited.max(-debited));
        let fee = fee.filter(|_| home(fee_account).slot().is_none()).ok_or(Status::InvalidMerchantFee)?;
        let fee = if debited.is_positive() { -fee } else { fee };
        Ok(LoanPlan {
            external_account_change: Some((account, debited + fee)),
            merchant_fee: Some((self.check_account(fee_account, product)?, fee)),
            ..plan
        })
    }
}
