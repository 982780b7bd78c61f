//! Posts the gain or loss on the sale of a loan.

use crate::Book;
use crate::account::Account;
use crate::context::CommandContext;
use crate::loan::plan::LoanPlan;
use crate::loan::timestamps::TIMESTAMPS_PER_EVENT;
use crate::quantity::{Code, Timestamp};
use fen_loans::control::{Role, TransferLeg};
use fen_loans::sale::{SALE_RESULT_CODE, sale_result_account};
use fen_loans::status::LoanStatus;

impl Book {
    /// Returns the transfer between the control account for loan buyers and the account for gains and losses,
    /// if the plan changes the gain on a sale. Opens the account for gains and losses if necessary, at the
    /// first of the event's timestamps.
    ///
    /// # Errors
    /// Returns a status if a client has opened a different account with the id of the account for gains and losses.
    pub(super) fn sale_gain_or_loss_leg(
        &mut self,
        plan: &LoanPlan,
        last: Timestamp,
        context: &CommandContext<'_>,
    ) -> Result<Option<TransferLeg>, LoanStatus> {
        let gain = plan.sale_gain;
        if gain.is_zero() {
            return Ok(None);
        }
        let versions = self.loans.products.get(&plan.product_id).expect("a planned event's product exists");
        let (ledger, buyers) =
            (versions.current().ledger, versions.control_account_slots[usize::from(Role::Sold.number())]);
        let (id, code) = (sale_result_account(ledger), Code::new(SALE_RESULT_CODE));
        if self.accounts.slot_of(id).is_none() {
            let first = last.plus(1).minus(TIMESTAMPS_PER_EVENT);
            self.create_accounts(&[Account { id, ledger, code, ..Account::default() }], first, context);
        }
        let result = self.accounts.slot_of(id).filter(|slot| {
            let account = self.accounts.get(*slot);
            (account.ledger, account.code) == (ledger, code)
        });
        let result = result.ok_or(LoanStatus::ControlAccountExists)?;
        Ok(Some(TransferLeg::signed(buyers, result, gain)))
    }
}
