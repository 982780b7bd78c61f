//! The inputs of one command that are neither in the command nor in the book.
//!
//! The book reads no disk and contacts no other shard. Its owner supplies the sealed records that a command refers to and,
//! in a cluster, the facts about other shards with which the book returns the status that a single ledger would. Both
//! are derived from the log, apply to one command, and are never part of a checkpoint.

use crate::prefetch::Prefetch;
use crate::quantity::{AccountId, Amount, Code, Timestamp, TransferId};
use crate::remote_account::RemoteAccount;
use crate::{LoanNumber, ProductNumber};
use std::collections::{BTreeMap, BTreeSet};

/// The inputs that the rules of one command share.
#[derive(Clone, Copy)]
pub(crate) struct CommandContext<'a> {
    pub(crate) prefetch: &'a Prefetch,
    pub(crate) cross_shard: &'a CrossShardFacts,
}

/// What a cluster knows about one command and a single shard's book does not. The default describes a single ledger.
#[derive(Clone, Default, Debug)]
pub struct CrossShardFacts {
    /// Whether the transfers may be steps of cross-shard payments, as built by [`clearing`](crate::clearing).
    pub allows_steps: bool,
    /// Present if the transfers are a [side of a chain](crate::side). It has the amounts that all sides assume for the
    /// balancing transfers between shards.
    pub chain_amounts: Option<BTreeMap<TransferId, Amount>>,
    /// The account of a loan event, if the two are on different shards.
    pub remote_account: Option<RemoteAccount>,
    /// The transfers that continue, reverse or abandon an earlier payment.
    pub payment_steps: BTreeMap<TransferId, PaymentStep>,
    /// The payees on other shards, for the transfers whose payer has a spending rule.
    pub remote_payees: BTreeMap<TransferId, RemotePayee>,
    /// The transfers that pay an amount due on a claim. As within one shard, no rule or limit blocks them.
    pub claim_payments: BTreeSet<TransferId>,
    /// Whether the posts of cross-shard reservations come from a client. No other shard relies on them yet, so they
    /// are rejected if the payer's account is closed.
    pub has_client_posts: bool,
    /// The posts of cross-shard reservations whose payee's account is closed.
    pub posts_to_closed_payees: BTreeSet<TransferId>,
    /// The part of each product's or sandbox's limits that other shards hold.
    pub remote_usage: BTreeMap<ProductNumber, ProductUsage>,
    /// For a day-end chunk, whether a loan may have each of these receivables' ids. The chunk ends before a convertible
    /// receivable that is not listed. With `None`, every id that this book does not use is available.
    pub conversion_loan_ids: Option<BTreeMap<LoanNumber, bool>>,
}

impl CrossShardFacts {
    /// Returns the payments that the command reverses. Storage must prefetch them.
    pub fn payments_to_reverse(&self) -> impl Iterator<Item = TransferId> + '_ {
        self.payment_steps.values().filter_map(|step| match step {
            PaymentStep::TakesBack(payment) => Some(*payment),
            PaymentStep::CarriesOver(_) | PaymentStep::GivenUp => None,
        })
    }

    /// Returns the entry of a transfer in [`Self::chain_amounts`].
    pub(crate) fn assumed_amount(&self, id: TransferId) -> Option<Amount> {
        self.chain_amounts.as_ref()?.get(&id).copied()
    }

    /// Returns the part of a product's or a sandbox's limits that other shards hold.
    pub(crate) fn remote_usage_of(&self, product: ProductNumber) -> ProductUsage {
        self.remote_usage.get(&product).copied().unwrap_or_default()
    }
}

/// The quantities that a loan product limits across all borrowers: the outstanding principal in minor units, and
/// the number of borrowers.
pub type ProductUsage = [i128; 2];

/// The payee of a transfer, when that payee is on another shard.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RemotePayee {
    /// The payee's account.
    pub account: AccountId,
    /// The code of the payee's account, if a spending rule needs it.
    pub code: Option<Code>,
}

/// Information that the owner of a shard's log supplies about a transfer that is one step of a payment.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PaymentStep {
    /// A payment step that resolves or replaces a reservation that was counted as spent at this timestamp; zero
    /// means never. What was authorised then is not checked again.
    CarriesOver(Timestamp),
    /// The transfer is part of the reversal of this payment.
    TakesBack(TransferId),
    /// The transfer fails every time and must not be retried. A `Command::Pulse` marks its id as permanently
    /// rejected.
    GivenUp,
}
