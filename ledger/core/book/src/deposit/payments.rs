//! Outgoing payments, which are charged for beyond a free monthly allowance.
//!
//! A record holds the payment count of the last month that had any, and the number of payments to be charged
//! for. For earlier months that exceeded the allowance, the details hold the count for as long as a reversal
//! would refund a charge: until the end of the following month, and until the payments have been charged for.

use super::product::{DepositProduct, year_month_number};
use super::register::{DepositRecord, Deposits, day_from_number};
use fen_terms::Day;

/// Returns the low byte of a month number, which is all that a deposit record stores.
fn truncated_month_number(month: i32) -> u8 {
    let [month_code, ..] = month.to_le_bytes();
    month_code
}

impl DepositRecord {
    /// Returns the truncated number of the last month with a payment, and the number of payments in it.
    fn last_payment_month_and_count(&self) -> (u8, u16) {
        let [_, month, low, high] = self.flags.to_le_bytes();
        (month, u16::from_le_bytes([low, high]))
    }

    fn set_last_payment_month_and_count(&mut self, month: u8, count: u16) {
        let ([state, ..], [low, high]) = (self.flags.to_le_bytes(), count.to_le_bytes());
        self.flags = u32::from_le_bytes([state, month, low, high]);
    }

    /// Returns the number of payments to charge for, and the number whose charge is to be refunded.
    pub(crate) fn charge_and_refund_counts(&self) -> (u32, u32) {
        let payments = self.uncharged_payment_count.cast_signed();
        (payments.max(0).unsigned_abs(), payments.min(0).unsigned_abs())
    }
}

impl Deposits {
    /// Returns whether a deposit's payments incur a charge and are therefore counted.
    pub(crate) fn has_payment_charge(&self, index: u32) -> bool {
        !self.newest_product_version(index).charges.payment.is_zero()
    }

    /// Returns the number of free outgoing payments per month.
    pub(crate) fn free_payments_per_month(&self, index: u32) -> u16 {
        self.newest_product_version(index).charges.free_payments
    }

    fn newest_product_version(&self, index: u32) -> &DepositProduct {
        let agreed = self.product_version_by_index(self.record(index).product_version_index);
        self.current_product_version(agreed.id).map_or(agreed, |(_, newest)| newest)
    }

    /// Returns the earliest month for which reversing a payment refunds its charge.
    fn first_refundable_month(&self, index: u32, today: Day) -> i32 {
        year_month_number(day_from_number(self.record(index).period_start))
            .min(year_month_number(today).saturating_sub(1))
    }

    /// Counts an outgoing payment from a deposit.
    pub(crate) fn count_payment(&mut self, index: u32, today: Day) {
        let (free, current_month, since) = (
            self.free_payments_per_month(index),
            year_month_number(today),
            self.first_refundable_month(index, today),
        );
        let (last, before) = self.record(index).last_payment_month_and_count();
        let mut count = 1;
        if last == truncated_month_number(current_month) {
            count = before.saturating_add(1);
        } else if before > free {
            let months_ago = i32::from(truncated_month_number(current_month).wrapping_sub(last));
            self.sparse_details.record_payment_count(
                index,
                current_month.saturating_sub(months_ago),
                before,
                since,
            );
        }
        let record = self.record_mut(index);
        record.set_last_payment_month_and_count(truncated_month_number(current_month), count);
        if count > free {
            record.uncharged_payment_count = record.uncharged_payment_count.wrapping_add(1);
        }
    }

    /// Removes a reversed payment made on `paid_on` from the counts.
    pub(crate) fn decrement_payment_count(&mut self, index: u32, paid_on: Day, today: Day) {
        let (free, payment_month) = (self.free_payments_per_month(index), year_month_number(paid_on));
        if payment_month < self.first_refundable_month(index, today)
            || paid_on < day_from_number(self.record(index).opened_on)
        {
            return;
        }
        let (last, mut count) = self.record(index).last_payment_month_and_count();
        if last == truncated_month_number(payment_month) {
            self.record_mut(index).set_last_payment_month_and_count(last, count.saturating_sub(1));
        } else {
            count = self.sparse_details.decrement_payment_count(index, payment_month);
        }
        if count > free {
            let record = self.record_mut(index);
            record.uncharged_payment_count = record.uncharged_payment_count.wrapping_sub(1);
        }
    }
}
