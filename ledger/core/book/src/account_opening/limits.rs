//! Changes to account limits.

use crate::Book;
use crate::account::{Account, AccountFlags};
use crate::account_opening::LimitChange;
use crate::account_opening::plan::can_have_limit;
use crate::outcome::TimestampedStatus;
use crate::quantity::{AccountSlot, Amount, Timestamp};
use crate::status::SetLimitStatus;

impl Book {
    pub(crate) fn set_limits(
        &mut self,
        events: &[LimitChange],
        last: Timestamp,
    ) -> Vec<TimestampedStatus<SetLimitStatus>> {
        let preceding = u64::try_from(events.len()).unwrap_or(u64::MAX).saturating_sub(1);
        let first = last.get().saturating_sub(preceding);
        let mut outcomes = Vec::with_capacity(events.len());
        for (event, timestamp) in events.iter().zip((first..).map(Timestamp::new)) {
            let status = match self.validate_limit_change(event) {
                Ok(slot) => {
                    self.accounts.set_limit(slot, event.limit);
                    self.record_limit_change(event.account_id, event.limit, timestamp);
                    SetLimitStatus::Set
                }
                Err(status) => status,
            };
            outcomes.push(TimestampedStatus { timestamp, status });
        }
        outcomes
    }

    fn validate_limit_change(&self, event: &LimitChange) -> Result<AccountSlot, SetLimitStatus> {
        if event.account_id.is_zero() {
            return Err(SetLimitStatus::IdMustNotBeZero);
        }
        if event.account_id.is_max() {
            return Err(SetLimitStatus::IdMustNotBeIntMax);
        }
        let slot = self.accounts.slot_of(event.account_id).ok_or(SetLimitStatus::AccountNotFound)?;
        let account = self.accounts.get(slot);
        if !can_have_limit(account) {
            return Err(SetLimitStatus::LimitNeedsALimitingFlag);
        }
        if overdrawn_amount(account) > event.limit {
            return Err(SetLimitStatus::BalanceExceedsLimit);
        }
        Ok(slot)
    }
}

/// Returns the amount by which the account exceeds the bound set by its balance flag.
fn overdrawn_amount(account: &Account) -> Amount {
    let excess = |pending: Amount, posted: Amount, bound: Amount| {
        Amount::new(pending.get().saturating_add(posted.get())).saturating_sub(bound)
    };
    if account.flags.contains(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS) {
        excess(account.debits_pending, account.debits_posted, account.credits_posted)
    } else {
        excess(account.credits_pending, account.credits_posted, account.debits_posted)
    }
}
