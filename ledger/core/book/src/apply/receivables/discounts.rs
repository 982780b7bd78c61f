//! Day-end recognition of discount income on the parts of claims that the bank has purchased.

use crate::account::Account;
use crate::bank_ids::bank_id;
use crate::book::Book;
use crate::command_batch::{AccountBatch, PostingBatch, run};
use crate::loan::day_end::PRODUCTS_PER_UNIT;
use crate::prefetch::Prefetch;
use crate::quantity::{AccountId, Amount, Code, LedgerCode, Timestamp};
use crate::receivables::{DISCOUNT_CODE, DISCOUNT_INCOME_CODE, discount_income};
use crate::status::CreateTransferStatus;
use crate::transfer::Transfer;
use fen_terms::Day;

impl Book {
    /// Posts the discount earned on purchased parts up to the start of a day, in one transfer per bank
    /// account that holds any. Returns the chunk budget consumed.
    pub(crate) fn accrue_discounts(
        &mut self,
        starting_day: Day,
        (timestamp, last): (&mut Timestamp, Timestamp),
        prefetch: &Prefetch,
    ) -> usize {
        let day = starting_day.number();
        let earned = self.receivables.discounts.iter();
        let due: Vec<(AccountId, i128)> =
            earned.map(|(holder, earned)| (*holder, earned.to_post(day))).collect();
        for (holder, amount) in &due {
            // A posting needs at most two timestamps. If they are not available, it is included in the next
            // day's.
            if last.get().saturating_sub(timestamp.get()) < 2 {
                break;
            }
            if *amount == 0 || self.post_discount(*holder, *amount, timestamp, prefetch) {
                self.receivables.mark_posted(*holder, day);
            }
        }
        due.len() / PRODUCTS_PER_UNIT
    }

    /// Posts one account's discount income. Returns `false` if the account has moved to another shard or
    /// rejects the transfer, in which case each day-end retries.
    fn post_discount(
        &mut self,
        holder: AccountId,
        amount: i128,
        timestamp: &mut Timestamp,
        prefetch: &Prefetch,
    ) -> bool {
        let Some(slot) = self.accounts.slot_of(holder) else { return false };
        let ledger = self.accounts.get(slot).ledger;
        let income = discount_income(ledger);
        if self.accounts.slot_of(income).is_none() {
            self.open_discount_income(income, ledger, timestamp, prefetch);
        }
        *timestamp = Timestamp::new(timestamp.get().saturating_add(1));
        let (debit, credit) = if amount > 0 { (holder, income) } else { (income, holder) };
        let transfer = Transfer {
            id: bank_id(*timestamp),
            debit_account_id: debit,
            credit_account_id: credit,
            amount: Amount::new(amount.unsigned_abs()),
            ledger,
            code: Code::new(DISCOUNT_CODE),
            ..Transfer::default()
        };
        let outcomes = run::<PostingBatch>(self, &[transfer], *timestamp, prefetch);
        outcomes.first().is_some_and(|outcome| outcome.status == CreateTransferStatus::Created)
    }

    fn open_discount_income(
        &mut self,
        id: AccountId,
        ledger: LedgerCode,
        timestamp: &mut Timestamp,
        prefetch: &Prefetch,
    ) {
        *timestamp = Timestamp::new(timestamp.get().saturating_add(1));
        let account = Account { id, ledger, code: Code::new(DISCOUNT_INCOME_CODE), ..Account::default() };
        run::<AccountBatch>(self, &[account], *timestamp, prefetch);
    }
}
