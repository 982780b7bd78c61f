//! Day-end recognition of discount income on the parts of claims that the bank has purchased.

use crate::Book;
use crate::account::{Account, AccountFlags};
use crate::bank_ids::{LOW_64_BITS_MASK, bank_generated_transfer_id};
use crate::context::CommandContext;
use crate::loan::day_end::PRODUCT_ACCRUALS_PER_WORK_UNIT;
use crate::quantity::{AccountId, Amount, Code, LedgerCode, Timestamp};
use crate::receivables::{DISCOUNT_CODE, DISCOUNT_INCOME_CODE, discount_income_account};
use crate::status::CreateTransferStatus;
use crate::transfer::Transfer;
use fen_terms::Day;

/// The low byte of an accrued discount account's id. No control account uses this role number.
const ACCRUED_DISCOUNT_ROLE: u128 = 0xf9;

/// Returns the local account that accrues discounts in place of the bank's accounts with this code that are on
/// other shards. It has the same code, so that the general ledger shows the same totals as with a single shard.
fn accrued_discount_account(ledger: LedgerCode, code: Code) -> AccountId {
    AccountId::new(
        LOW_64_BITS_MASK << 64
            | u128::from(code.get()) << 40
            | u128::from(ledger.get()) << 8
            | ACCRUED_DISCOUNT_ROLE,
    )
}

impl Book {
    /// Posts the discount earned on purchased parts up to the start of a day, in one transfer per bank
    /// account that holds any. Returns the chunk budget consumed.
    pub(crate) fn accrue_purchased_receivable_discounts(
        &mut self,
        starting_day: Day,
        timestamp: &mut Timestamp,
        last: Timestamp,
        context: &CommandContext<'_>,
    ) -> usize {
        let day = starting_day.number();
        let earned = self.receivables.discount_income.iter();
        let due: Vec<(AccountId, i128)> =
            earned.map(|(holder, earned)| (*holder, earned.amount_to_post(day))).collect();
        for (holder, amount) in &due {
            // A posting needs a timestamp for itself and for each account that it opens. If they are not
            // available, it is included in the next day's.
            if last.get().saturating_sub(timestamp.get())
                < self.holder_account_moved_by_split(*holder).map_or(2, |_| 3)
            {
                break;
            }
            if *amount == 0 || self.post_discount_income(*holder, *amount, timestamp, context) {
                self.receivables.mark_discount_posted(*holder, day);
            }
        }
        due.len() / PRODUCT_ACCRUALS_PER_WORK_UNIT
    }

    /// Returns an account of the bank that a split has moved to another shard, if it still earns discounts here.
    pub(super) fn holder_account_moved_by_split(&self, holder: AccountId) -> Option<Account> {
        if self.accounts.serves(holder) || !self.behaviour().accrues_discounts_across_splits() {
            return None;
        }
        let account = self.accounts.get_copy(self.accounts.slot_including_unserved(holder)?);
        (!account.flags.contains(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS)).then_some(account)
    }

    /// Posts one account's discount income. Returns `false` if the account is missing or rejects the transfer,
    /// in which case each day-end retries.
    fn post_discount_income(
        &mut self,
        mut holder: AccountId,
        amount: i128,
        timestamp: &mut Timestamp,
        context: &CommandContext<'_>,
    ) -> bool {
        if let Some(Account { ledger, code, .. }) = self.holder_account_moved_by_split(holder) {
            holder = accrued_discount_account(ledger, code);
            self.open_account_if_missing(
                Account { id: holder, ledger, code, ..Account::default() },
                timestamp,
                context,
            );
        }
        let Some(slot) = self.accounts.slot_of(holder) else { return false };
        let ledger = self.accounts.get(slot).ledger;
        let (income, code) = (discount_income_account(ledger), Code::new(DISCOUNT_INCOME_CODE));
        self.open_account_if_missing(
            Account { id: income, ledger, code, ..Account::default() },
            timestamp,
            context,
        );
        *timestamp = timestamp.plus(1);
        let (debit, credit) = if amount > 0 { (holder, income) } else { (income, holder) };
        let transfer = Transfer {
            id: bank_generated_transfer_id(*timestamp),
            debit_account_id: debit,
            credit_account_id: credit,
            amount: Amount::new(amount.unsigned_abs()),
            ledger,
            code: Code::new(DISCOUNT_CODE),
            ..Transfer::default()
        };
        let outcomes = self.post_bank_transfers(&[transfer], *timestamp, context);
        outcomes.first().is_some_and(|outcome| outcome.status == CreateTransferStatus::Created)
    }

    fn open_account_if_missing(
        &mut self,
        account: Account,
        timestamp: &mut Timestamp,
        context: &CommandContext<'_>,
    ) {
        if self.accounts.slot_of(account.id).is_none() {
            *timestamp = timestamp.plus(1);
            self.create_accounts(&[account], *timestamp, context);
        }
    }
}
