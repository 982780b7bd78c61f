//! A shard's share of the limits that loan products set on their total exposure and number of borrowers.
//! A credit model's sandbox is shared like a product, under its sandbox id (`fen_book::other_shards`).
//!
//! The limits are held in escrow: each shard has a quota, and lends within it without contacting any other. When
//! a command may exceed the quota, the shard does not apply it, and its leader divides the limits anew
//! (`node/router/quota_rounds.rs`):
//! ```text
//! 1. read     every shard reports the highest ballot that it has seen
//! 2. freeze   under a higher ballot, every shard lowers its quota to what it has lent, and reports that
//! 3. grant    every shard that is still frozen under this ballot receives a part of what is left
//! ```
//! If what is left may not cover the command, the shard receives all of it. Its next command is then applied
//! regardless, and the book rejects exactly the loans that a single ledger would. Such an *exclusive* grant expires if
//! no command follows, because repayments on other shards make it outdated.
//!
//! Usage also rises through events that the limits do not apply to, such as a reversal, a chargeback or a day-end.
//! They are applied regardless of the quota. If the shard then *exceeds* its quota, the other shards hold grants
//! that are too large, and its leader runs a round to replace them. The excess is derived from replicated state, so
//! it covers every kind of event and survives a leader change.
//!
//! **Invariant.** No round grants more than the limit less what all shards have lent. A freeze revokes every
//! earlier grant, whether it has arrived or not, so rounds may overlap, fail or be repeated. A new limit or a
//! split revokes the quota too. Tested here with random interleavings, and in `tests/sharding/lending.rs`.

#[cfg(test)]
mod tests;

use fen_book::{ProductNumber, ProductUsage};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The checkpoint table of the quotas. Present once the shard has any.
pub(crate) const QUOTAS_TABLE_ID: u16 = 290;
/// The first byte of the response to a command that needs larger quotas. A JSON list of [`QuotaDemand`]s follows.
/// No protobuf message starts with it, because 7 is not a wire type.
pub const NEEDS_QUOTA_RESPONSE_TAG: u8 = 0xf7;

/// Returns whether a command of this kind can lend, or change what is lent or its limit.
pub const fn may_use_quotas(number: u16) -> bool {
    use crate::kind::{AGREEMENTS, CONDITIONAL_PRODUCT, LOANS, START_TRANSACTIONS, TRANSACTION_STEPS};
    matches!(number, LOANS | AGREEMENTS | CONDITIONAL_PRODUCT | START_TRANSACTIONS | TRANSACTION_STEPS)
}

/// How long after an exclusive grant a command may rely on it, by the times that leaders propose in the log.
const EXCLUSIVE_GRANT_LIFETIME_NS: u64 = 5_000_000_000;

/// A product's limit on each quantity of [`ProductUsage`].
pub(crate) type UsageLimits = [Option<i128>; 2];

/// An upper bound on what a command adds to a product's usage.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct QuotaDemand {
    /// The loan product whose limits are divided.
    pub product: u128,
    pub(crate) limits: UsageLimits,
    #[serde(rename = "amount")]
    pub(crate) added_usage_max: ProductUsage,
}

/// A shard's share of the unused part of a product's limits. `headroom` is negative if the limits are already exceeded.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct QuotaGrant {
    pub(crate) limits: UsageLimits,
    pub(crate) headroom: ProductUsage,
    /// Whether the shard receives the entire unused part.
    #[serde(rename = "is_exclusive")]
    pub(crate) gets_all_headroom: bool,
}

/// A step of a round. Without a grant it is a freeze; a freeze under ballot zero only reads.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct QuotaCommand {
    /// The loan product whose limits are divided.
    pub product: u128,
    /// The number of the round that divides the limits.
    #[serde(rename = "ballot")]
    pub round_number: u64,
    /// The shard's new share, if the command sets one.
    pub grant: Option<QuotaGrant>,
}

/// The response to a [`QuotaCommand`], in JSON.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct QuotaResponse {
    /// Whether the shard accepted the command.
    pub is_accepted: bool,
    /// The highest round that the shard has seen.
    #[serde(rename = "ballot")]
    pub highest_round_number: u64,
    /// What the shard has lent under the product.
    pub usage: ProductUsage,
    /// The number of slots that the shard serves, or zero if it was never split.
    #[serde(rename = "slots")]
    pub routing_slot_count: u32,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
struct LendingQuota {
    #[serde(rename = "ballot")]
    round_number: u64,
    is_frozen: bool,
    /// The proposed time of an exclusive grant that no command has used yet.
    exclusive_since_ns: Option<u64>,
    /// The product limits that the quota is a share of. The quota is valid only while they are unchanged.
    #[serde(rename = "limits")]
    product_limits: UsageLimits,
    usage_max: ProductUsage,
    /// The usage of this shard that every grant to another shard leaves room for. Only a grant raises it, because only
    /// a grant proves that all shards were frozen. It is above `usage_max` if the limits are already exceeded.
    #[serde(default)]
    reserved_usage: ProductUsage,
}

/// The quotas of one shard. See the module documentation.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct LendingQuotas(BTreeMap<u128, LendingQuota>);

impl LendingQuotas {
    /// Encodes the quotas in JSON. The result is empty if there are none.
    pub(crate) fn to_json_bytes(&self) -> Vec<u8> {
        if self.0.is_empty() {
            Vec::new()
        } else {
            serde_json::to_vec(self).expect("quotas always serialise")
        }
    }

    /// Applies a step, given the shard's usage of the product. Returns whether it was accepted, and the ballot.
    pub(crate) fn apply(&mut self, command: &QuotaCommand, usage: ProductUsage, now_ns: u64) -> (bool, u64) {
        let mut quota = self.0.get(&command.product).copied().unwrap_or_default();
        match command.grant {
            None if command.round_number > quota.round_number => {
                let round_number = command.round_number;
                quota = LendingQuota {
                    round_number,
                    is_frozen: true,
                    usage_max: usage,
                    reserved_usage: [0, 1].map(|index| quota.reserved_usage[index].min(usage[index])),
                    ..LendingQuota::default()
                };
            }
            Some(QuotaGrant { limits, headroom, gets_all_headroom: is_exclusive })
                if quota.is_frozen && command.round_number == quota.round_number =>
            {
                let usage_max = [0, 1].map(|index| quota.usage_max[index].saturating_add(headroom[index]));
                quota = LendingQuota {
                    is_frozen: false,
                    exclusive_since_ns: is_exclusive.then_some(now_ns),
                    product_limits: limits,
                    usage_max,
                    reserved_usage: [0, 1].map(|index| quota.usage_max[index].max(usage_max[index])),
                    ..quota
                };
            }
            None | Some(_) => return (false, quota.round_number),
        }
        self.0.insert(command.product, quota);
        (true, quota.round_number)
    }

    /// Returns whether a command can be applied under the current quota.
    pub(crate) fn covers_demand(&self, demand: &QuotaDemand, usage: ProductUsage, now_ns: u64) -> bool {
        self.0.get(&demand.product).filter(|quota| quota.product_limits == demand.limits).is_some_and(
            |quota| {
                let fits = |index: usize| {
                    quota.product_limits[index].is_none()
                        || usage[index].saturating_add(demand.added_usage_max[index])
                            <= quota.usage_max[index]
                };
                // A new leader's clock may be behind.
                let is_recent = |since_ns: u64| now_ns.abs_diff(since_ns) <= EXCLUSIVE_GRANT_LIFETIME_NS;
                quota.exclusive_since_ns.is_some_and(is_recent) || (fits(0) && fits(1))
            },
        )
    }

    /// Returns whether this shard uses more of a limit than the other shards' grants leave room for. No shard holds a
    /// grant for a product that has had no round.
    pub(crate) fn is_exceeded(
        &self,
        product: ProductNumber,
        limits: UsageLimits,
        usage: ProductUsage,
    ) -> bool {
        self.0.get(&product.get()).is_some_and(|quota| {
            (0..2).any(|index| limits[index].is_some() && usage[index] > quota.reserved_usage[index])
        })
    }

    /// Returns the part of the limits that is not this shard's, for a command that the quota covers. An exclusive
    /// grant ends with that command, because repayments on other shards make it outdated.
    pub(crate) fn begin_command_under_quota(&mut self, product: ProductNumber) -> ProductUsage {
        let Some(quota) = self.0.get_mut(&product.get()) else { return [0; 2] };
        quota.exclusive_since_ns = None;
        [0, 1].map(|index| {
            quota.product_limits[index].map_or(0, |limit| limit.saturating_sub(quota.usage_max[index]))
        })
    }

    /// Returns the commands that freeze every quota, so that the next loan of each product needs a new round.
    pub fn freeze_commands(&self) -> impl Iterator<Item = QuotaCommand> {
        self.0.iter().map(|(product, quota)| QuotaCommand {
            product: *product,
            round_number: quota.round_number + 1,
            grant: None,
        })
    }

    /// Revokes all quotas, and the grants that are in flight.
    pub(crate) fn revoke_all(&mut self) {
        for quota in self.0.values_mut() {
            *quota = LendingQuota { round_number: quota.round_number, ..LendingQuota::default() };
        }
    }
}

/// Divides what is left of the limits, given every shard's usage. Returns the grant for the shard that has the
/// demand, and that for each other shard.
pub fn divide_remaining_limits(demand: &QuotaDemand, usages: &[ProductUsage]) -> (QuotaGrant, QuotaGrant) {
    let limits = demand.limits;
    let left = [0, 1].map(|index| {
        limits[index].map(|limit| usages.iter().fold(limit, |left, usage| left.saturating_sub(usage[index])))
    });
    let gets_all_headroom =
        left.iter().zip(demand.added_usage_max).any(|(left, amount)| left.is_some_and(|left| left < amount));
    let shards = i128::try_from(usages.len()).unwrap_or(i128::MAX).max(1);
    let shares = [0, 1].map(|index| match left[index] {
        None => (0, 0),
        Some(left) if gets_all_headroom => (left, left.min(0)),
        Some(left) => {
            let share = (left - demand.added_usage_max[index]) / shards;
            (share + demand.added_usage_max[index], share)
        }
    });
    (
        QuotaGrant { limits, headroom: shares.map(|(own, _)| own), gets_all_headroom },
        QuotaGrant { limits, headroom: shares.map(|(_, other)| other), gets_all_headroom: false },
    )
}
