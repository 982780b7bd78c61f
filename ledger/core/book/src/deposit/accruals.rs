//! General ledger accruals for interest that deposits have earned but that has not been posted to them yet.
//!
//! Balances under the same terms are aggregated by rate tier: one group for a product's savings accounts, and
//! one for the certificates of each product version. Day-end advances the totals by one day and posts the
//! difference from the previous day: interest expense against interest payable and, for overdrafts, interest
//! receivable against interest income. It visits only the accounts whose balance changed that day. A rate
//! change visits none.
//!
//! When interest is posted to a deposit, its accrual is removed from the totals and restarts. While
//! introductory rates apply, a deposit is aggregated separately, with the other deposits opened on the same
//! day.
//!
//! **Invariants.** The totals are derived from the deposit records. A checkpoint holds only the posted
//! amounts. A restored book adds all deposits to the totals at its next day-end, with the same result.

mod daily;

use crate::cow::CowVec;
use crate::index::to_usize;
use fen_deposits::{Accrued, BalancesByTier};
use fen_terms::Day;
use std::collections::BTreeMap;

/// The accrual group ([`Deposits::accrual_group_of`]) and a second element: the opening day for deposits still on
/// introductory rates, or [`STANDARD_RATES_KEY`] for all other deposits.
pub(crate) type AccrualKey = (u32, i32);

/// The key for deposits to which introductory rates do not or no longer apply.
const STANDARD_RATES_KEY: i32 = i32::MIN;

/// Deposits whose balances are aggregated.
#[derive(Clone, Default)]
pub(crate) struct AccrualGroup {
    /// The total balance of the group's deposits, by rate tier.
    pub(crate) balances_by_tier: BalancesByTier,
    pub(crate) accrued_interest: Accrued,
    /// Every deposit that has been in the group, if the group ends with the introductory period.
    pub(crate) deposit_indices: CowVec<u32>,
}

/// Aggregated interest accruals. See the module documentation.
#[derive(Clone, Default)]
pub(crate) struct DepositAccruals {
    pub(crate) groups: BTreeMap<AccrualKey, AccrualGroup>,
    /// The amounts posted to the general ledger for each group: payable, and receivable as a negative amount.
    pub(crate) posted_by_group: BTreeMap<u32, (i128, i128)>,
    /// The first day that the accrual totals do not include; they include all days before it.
    pub(crate) accrued_until: Option<Day>,
    /// Whether each deposit is included in the totals, by deposit index.
    is_deposit_included: CowVec<bool>,
    /// Deposits whose balance has changed since the totals were last advanced.
    pub(crate) changed_deposits: CowVec<u32>,
    /// Deposits queued to be added to the totals.
    pub(crate) deposits_to_add: CowVec<u32>,
}

impl DepositAccruals {
    /// Queues a deposit whose record is new or was replaced.
    pub(crate) fn enqueue(&mut self, index: u32) {
        self.deposits_to_add.push(index);
    }

    /// Adds a deposit to `changed_deposits` when its balance is about to change for the first time that day.
    pub(crate) fn mark_changed(&mut self, index: u32) {
        self.changed_deposits.push(index);
    }

    pub(crate) fn is_in_accrual_totals(&self, index: u32) -> bool {
        self.is_deposit_included.get(to_usize(index)).copied().unwrap_or(false)
    }

    pub(crate) fn set_in_accrual_totals(&mut self, index: u32, is_in_accrual_totals: bool) {
        let position = to_usize(index);
        if self.is_deposit_included.len() <= position {
            self.is_deposit_included.resize(position.saturating_add(1), false);
        }
        self.is_deposit_included[position] = is_in_accrual_totals;
    }

    /// Adds a deposit to the totals under `key`.
    pub(crate) fn add_deposit(
        &mut self,
        index: u32,
        key: AccrualKey,
        earned: &Accrued,
        shares: &BalancesByTier,
    ) {
        let totals = self.groups.entry(key).or_default();
        totals.accrued_interest.add(earned, true);
        totals.balances_by_tier.add(shares, true);
        if key.1 != STANDARD_RATES_KEY {
            totals.deposit_indices.push(index);
        }
        self.set_in_accrual_totals(index, true);
    }

    /// Returns the interest that a group has accrued and not been paid.
    pub(crate) fn unpaid_interest_of_group(&self, group: u32) -> Accrued {
        let mut earned = Accrued::default();
        for (_, totals) in self.groups.range((group, STANDARD_RATES_KEY)..=(group, i32::MAX)) {
            earned.add(&totals.accrued_interest, true);
        }
        earned
    }
}
