//! Sparse data that only a few deposits and products have in addition to their records and terms: effective
//! dates of versions, penalties charged, future-valued transfers, overdrawn days charged within a month,
//! payment counts of past months, and reversed payments.
//!
//! **Invariant.** A book under the rules before behaviour version 5 has none of this data, and its
//! checkpoints contain no bytes for it.

use super::overdrafts::PastOverdrafts;
use super::product::{ChargedOverdraftDays, DepositProduct};
use crate::codec::{FieldReader, FieldWriter};
use crate::cow::{CowMap, CowSet};
use crate::quantity::{Timestamp, TransferId};
use fen_deposits::ReversedPayment;
use fen_terms::Day;
use std::collections::BTreeMap;

/// Sparse per-deposit and per-product data. See the module documentation.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub(crate) struct DepositDetails {
    /// The business date on which each product version took effect, if known, by version index.
    version_effective_dates: BTreeMap<u32, Day>,
    /// The early withdrawal penalty charged, in minor units, by deposit index.
    pub(crate) early_withdrawal_penalties: CowMap<u32, i128>,
    /// Penalties before this day were charged under older rules and are not included in any total in this
    /// book.
    pub(crate) penalties_counted_from: Option<Day>,
    /// The value date and amount of each future-valued transfer, by deposit and transfer.
    future_valued_transfers: CowMap<(u32, u128), (Day, i128)>,
    /// The future-valued transfers, ordered by value date.
    future_valued_by_date: CowSet<(Day, u32, u128)>,
    /// The overdrawn days charged for the month in which the last period ended, by deposit index.
    charged_overdrawn_days: CowMap<u32, ChargedOverdraftDays>,
    /// The number of outgoing payments, by deposit and month, for months that exceeded the free allowance.
    payment_counts: CowMap<(u32, i32), u16>,
    /// Reversed payments, by deposit and payment, for deposits whose withdrawals use non-earning interest
    /// first.
    reversals: CowMap<(u32, u128), ReversedPayment>,
    /// The timestamp of the original payment to a deposit, by the id of its reversal in flight to another
    /// shard.
    reversals_in_flight: BTreeMap<TransferId, Timestamp>,
    /// The negative closing balances of days whose interest is posted.
    pub(crate) past_overdrafts: PastOverdrafts,
}

impl DepositDetails {
    /// Returns whether there is no data at all.
    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Records the day on which a product version takes effect.
    pub(crate) fn set_version_effective_date(&mut self, version: u32, on: Day) {
        self.version_effective_dates.insert(version, on);
    }

    /// Returns the day on which a version took effect, or the earliest possible day if none was recorded.
    pub(crate) fn version_effective_date(&self, version: u32) -> Day {
        self.version_effective_dates.get(&version).copied().unwrap_or(Day::MIN)
    }

    /// Returns the part of a deposit's balance that has not reached its value date yet.
    pub(crate) fn future_dated_amount(&self, index: u32) -> i128 {
        if self.future_valued_transfers.is_empty() {
            return 0;
        }
        let entries = self.future_valued_transfers.range((index, 0)..=(index, u128::MAX));
        entries.fold(0, |sum, (_, (_, amount))| sum.saturating_add(*amount))
    }

    /// Sets a future value date for a transfer. With `None`, the transfer takes value from today.
    pub(crate) fn set_future_value_date(
        &mut self,
        index: u32,
        transfer: u128,
        future_value: Option<(Day, i128)>,
    ) {
        if let Some((on, _)) = self.future_valued_transfers.remove(&(index, transfer)) {
            self.future_valued_by_date.remove(&(on, index, transfer));
        }
        if let Some((on, amount)) = future_value {
            self.future_valued_transfers.insert((index, transfer), (on, amount));
            self.future_valued_by_date.insert((on, index, transfer));
        }
    }

    /// Returns the overdrawn days of the month for which a deposit was last charged.
    pub(crate) fn overdrawn_days(&self, index: u32) -> ChargedOverdraftDays {
        self.charged_overdrawn_days.get(&index).copied().unwrap_or_default()
    }

    /// Records the overdrawn days charged, unless there were none.
    pub(crate) fn record_overdrawn_days(&mut self, index: u32, charged: ChargedOverdraftDays) {
        if charged != ChargedOverdraftDays::default() {
            self.charged_overdrawn_days.insert(index, charged);
        }
    }

    /// Records the payment count of a past month that exceeded the free allowance. Discards months before
    /// `since`.
    pub(crate) fn record_payment_count(&mut self, index: u32, month: i32, count: u16, since: i32) {
        self.prune_payment_counts(index, since);
        if month >= since {
            self.payment_counts.insert((index, month), count);
        }
    }

    fn prune_payment_counts(&mut self, index: u32, before: i32) {
        while let Some(month) =
            self.payment_counts.range((index, i32::MIN)..(index, before)).next().map(|(month, _)| *month)
        {
            self.payment_counts.remove(&month);
        }
    }

    /// Removes a reversed payment from the count of a past month that exceeded the free allowance. Returns the
    /// previous count, or zero if it is unknown.
    pub(crate) fn decrement_payment_count(&mut self, index: u32, month: i32) -> u16 {
        let Some(count) = self.payment_counts.get_mut(&(index, month)) else { return 0 };
        let before = *count;
        *count = before.saturating_sub(1);
        before
    }

    /// Returns the reversed payments of a deposit that are still retained.
    pub(super) fn reversals_of(&self, index: u32) -> Vec<(u128, ReversedPayment)> {
        let entries = self.reversals.range((index, 0)..=(index, u128::MAX));
        entries.map(|((_, payment), reversal)| (*payment, *reversal)).collect()
    }

    /// Replaces the reversed payments of a deposit.
    pub(super) fn set_reversals(&mut self, index: u32, reversals: &[(u128, ReversedPayment)]) {
        for (payment, _) in self.reversals_of(index) {
            self.reversals.remove(&(index, payment));
        }
        for (payment, reversal) in reversals {
            self.reversals.insert((index, *payment), *reversal);
        }
    }

    /// Records that a payment received by a deposit at `paid_at` is being returned to another shard.
    pub(crate) fn begin_payment_return(&mut self, id: TransferId, paid_at: Timestamp) {
        self.reversals_in_flight.insert(id, paid_at);
    }

    /// Removes a return that has been delivered or rejected.
    pub(crate) fn end_payment_return(&mut self, id: TransferId) -> Option<Timestamp> {
        if self.reversals_in_flight.is_empty() { None } else { self.reversals_in_flight.remove(&id) }
    }

    /// Discards the data of a deposit that stops earning or restarts.
    pub(crate) fn clear_deposit(&mut self, index: u32) {
        self.prune_payment_counts(index, i32::MAX);
        self.early_withdrawal_penalties.remove(&index);
        self.charged_overdrawn_days.remove(&index);
        self.past_overdrafts.clear(index);
        self.set_reversals(index, &[]);
        let entries = self.future_valued_transfers.range((index, 0)..=(index, u128::MAX));
        let transfers: Vec<u128> = entries.map(|((_, transfer), _)| *transfer).collect();
        for transfer in transfers {
            self.set_future_value_date(index, transfer, None);
        }
    }

    /// Returns a deposit and transfer whose value date is on or before the given day.
    pub(crate) fn next_due_future_dated_transfer(&self, by: Day) -> Option<(u32, u128)> {
        self.future_valued_by_date
            .first()
            .filter(|(on, ..)| *on <= by)
            .map(|(_, index, transfer)| (*index, *transfer))
    }

    pub(crate) fn write(&self, writer: &mut FieldWriter, versions: &[DepositProduct]) {
        let extended = (0_u32..).zip(versions).filter(|(_, product)| product.terms.has_extended_fields());
        let extended: Vec<(u32, &DepositProduct)> = extended.collect();
        writer.list(&extended, |writer, (position, product)| {
            writer.u32(*position);
            product.terms.write_extended_fields(writer);
        });
        writer.put(&self.version_effective_dates.clone().into_iter().collect::<Vec<_>>());
        writer.put(&self.penalties_counted_from);
        writer.put(&self.early_withdrawal_penalties);
        writer.put(&self.future_valued_transfers);
        writer.put(&self.charged_overdrawn_days);
        writer.map(&self.payment_counts, |writer, (key, count)| writer.put(&(*key, u32::from(*count))));
    }

    /// Writes the reversals, whose section is stored after all others.
    pub(crate) fn write_reversals(&self, writer: &mut FieldWriter) {
        writer.put(&self.reversals);
        writer.put(&self.reversals_in_flight);
    }

    pub(crate) fn read_reversals(&mut self, reader: &mut FieldReader<'_>) -> Option<()> {
        (self.reversals, self.reversals_in_flight) = reader.get()?;
        Some(())
    }

    pub(crate) fn read(reader: &mut FieldReader<'_>, versions: &mut [DepositProduct]) -> Option<Self> {
        let mut details = Self::default();
        reader.list(super::PRODUCTS_MAX, |reader| {
            versions.get_mut(reader.get::<usize>()?)?.terms.read_extended_fields(reader)
        })?;
        details.version_effective_dates =
            reader.list(super::PRODUCTS_MAX, FieldReader::get::<(u32, Day)>)?.into_iter().collect();
        details.penalties_counted_from = reader.get()?;
        details.early_withdrawal_penalties = reader.get()?;
        for _ in 0..reader.u32()? {
            details.set_future_value_date(reader.get()?, reader.get()?, Some(reader.get()?));
        }
        details.charged_overdrawn_days = reader.get()?;
        details.payment_counts =
            reader.map(|reader| Some((reader.get::<(u32, i32)>()?, u16::try_from(reader.u32()?).ok()?)))?;
        Some(details)
    }

    /// Returns whether every deposit index is below `deposits`.
    pub(crate) fn has_valid_deposit_indices(&self, deposits: usize) -> bool {
        let per_transfer =
            self.future_valued_transfers.keys().chain(self.reversals.keys()).map(|(index, _)| index);
        let per_deposit = self.early_withdrawal_penalties.keys().chain(self.charged_overdrawn_days.keys());
        let indices =
            per_deposit.chain(per_transfer).chain(self.payment_counts.keys().map(|(index, _)| index));
        indices.copied().all(|index| usize::try_from(index).is_ok_and(|index| index < deposits))
    }
}
