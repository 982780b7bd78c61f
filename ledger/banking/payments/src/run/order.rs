//! Dependencies between the items of a file, which decide where a command ends and when it may be sent.
//!
//! A shard executes its part of a command in order, but a credit from another shard arrives at any point. A
//! command therefore never holds both a debit of a customer and a credit to them that may cross shards. A
//! command can also fail while the next one succeeds, so it waits for the results of those that it depends on.
//!
//! Items are compared by customer, because a sweep lets one account spend the funds of another. Two debits or
//! two credits of one customer count as independent, so that payrolls and collections fill their commands. The
//! exception is a debit that the account covers only if an earlier one fails: a debit to another shard holds its funds
//! until that shard has accepted or rejected it.

use crate::item::{ItemOperation, PaymentItem};
use fen_book::AccountId;
use fen_book::home::{Home, home};
use std::collections::HashSet;

type Customers = HashSet<u128, foldhash::fast::RandomState>;

/// The kinds of item in a command, and the customers that they debit and credit.
#[derive(Default)]
pub(super) struct CommandParties {
    /// A repayment need not name its account, so it may debit any customer.
    pub(super) has_repayments: bool,
    pub(super) has_other_items: bool,
    debited: Customers,
    credited_within_shard: Customers,
    credited_across_shards: Customers,
}

impl CommandParties {
    pub(super) fn add_kind(&mut self, operation: ItemOperation) {
        self.has_repayments |= operation == ItemOperation::Repay;
        self.has_other_items |= operation != ItemOperation::Repay;
    }

    pub(super) fn add_customers(&mut self, item: &ItemParties) {
        self.debited.extend(item.debtor);
        if item.may_cross_shards {
            self.credited_across_shards.extend(item.creditor);
        } else {
            self.credited_within_shard.extend(item.creditor);
        }
    }

    /// Returns whether the shards could execute an item out of order with one of this command's.
    pub(super) fn conflicts_with(&self, item: &ItemParties) -> bool {
        item.debtor.is_some_and(|debtor| self.credited_across_shards.contains(&debtor))
            || (item.may_cross_shards
                && item.creditor.is_some_and(|creditor| self.debited.contains(&creditor)))
    }

    /// Returns whether this command may spend funds that another one credits.
    pub(super) fn may_spend_credits_of(&self, other: &Self) -> bool {
        (self.has_repayments && other.has_other_items)
            || !self.debited.is_disjoint(&other.credited_within_shard)
            || !self.debited.is_disjoint(&other.credited_across_shards)
    }
}

/// The funds of an account with debits in flight.
#[derive(Clone, Copy, Default)]
pub(super) struct PayerFunds {
    /// The total of those debits that the account covers.
    pub(super) debited: u128,
    /// The available funds. They are looked up at the second debit.
    pub(super) available: Option<u128>,
    /// Whether no debit was in flight during the lookup. Otherwise the account may have more.
    pub(super) is_exact: bool,
}

/// The customers that a transfer or a disbursement debits and credits. The bank is not a customer.
pub(super) struct ItemParties {
    pub(super) debtor: Option<u128>,
    creditor: Option<u128>,
    may_cross_shards: bool,
}

impl ItemParties {
    pub(super) fn of(item: &PaymentItem) -> Self {
        let (debit, credit) = match item.operation {
            ItemOperation::Transfer => (item.debit_account_id, item.credit_account_id),
            ItemOperation::Disburse => (0, item.credit_account_id),
            ItemOperation::Repay => (0, 0),
        };
        let (debtor, creditor) = (customer_of(debit), customer_of(credit));
        Self { debtor, creditor, may_cross_shards: debtor.is_some() && debtor != creditor }
    }
}

/// Returns an account's customer: the upper half of its id, or the whole id if that half is zero.
fn customer_of(account: u128) -> Option<u128> {
    let customer = if account >> 64 == 0 { account } else { account >> 64 };
    matches!(home(AccountId::new(account)), Home::Slot(_)).then_some(customer)
}
