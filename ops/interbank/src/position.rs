//! The limit of the settlement position.
//!
//! The program enforces the limit, not the ledger: a payment that the clearing house has settled must be posted
//! whatever the position is. An order is admitted against a recent reading of the settlement account's balance, less
//! all admitted payments that the reading may not include. The estimate is never too high, and an order is rejected
//! only after a reading that is newer than the order.

use crate::error::InterbankError;
use crate::ids::PaymentId;
use crate::ledger::{SchemeLedger, SettlementPosition};
use crate::payment::saturating_to_i128;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::time::Instant;

#[derive(Default)]
struct PositionLimitState {
    last_position_reading: Option<(Instant, SettlementPosition)>,
    /// The admitted payments whose reservation has no result yet, and their sum.
    in_flight_payments: HashMap<PaymentId, i128>,
    in_flight_sum: i128,
    /// The sum of all reservations that were made, and its value when the reading began.
    reserved_sum: i128,
    reserved_sum_at_reading: i128,
}

/// Admits outgoing payments. See the module documentation.
#[derive(Default)]
pub(crate) struct PositionLimit {
    admission_state: Mutex<PositionLimitState>,
    position_read_lock: tokio::sync::Mutex<()>,
}

impl PositionLimitState {
    fn add_in_flight(&mut self, id: PaymentId, amount: i128) {
        if self.in_flight_payments.insert(id, amount).is_none() {
            self.in_flight_sum += amount;
        }
    }

    fn try_add_within_limit(&mut self, id: PaymentId, amount: i128, limit: i128) -> bool {
        let Some((_, position)) = self.last_position_reading else { return false };
        let unread = self.in_flight_sum + self.reserved_sum - self.reserved_sum_at_reading;
        let fits = (position.posted_balance - position.reserved_for_outgoing - unread).saturating_add(limit)
            >= amount;
        if fits {
            self.add_in_flight(id, amount);
        }
        fits
    }
}

impl PositionLimit {
    /// Returns whether the payment fits within the limit, and if so counts it until [`Self::finish`].
    pub(crate) async fn try_admit_payment(
        &self,
        ledger: &SchemeLedger,
        id: PaymentId,
        amount: u128,
        limit: u128,
    ) -> Result<bool, InterbankError> {
        let try_add = || {
            self.admission_state.lock().try_add_within_limit(
                id,
                saturating_to_i128(amount),
                saturating_to_i128(limit),
            )
        };
        if try_add() {
            return Ok(true);
        }
        self.read(ledger).await?;
        Ok(try_add())
    }

    /// Counts a payment that was admitted before a restart.
    pub(crate) fn restore_admitted_payment(&self, id: PaymentId, amount: u128) {
        self.admission_state.lock().add_in_flight(id, saturating_to_i128(amount));
    }

    /// Records the result of a payment's reservation.
    pub(crate) fn finish(&self, id: PaymentId, is_reserved: bool) {
        let mut admissions = self.admission_state.lock();
        if let Some(amount) = admissions.in_flight_payments.remove(&id) {
            admissions.in_flight_sum -= amount;
            admissions.reserved_sum += if is_reserved { amount } else { 0 };
        }
    }

    /// Reads the settlement account. Concurrent callers share a reading that began after their call.
    pub(crate) async fn read(&self, ledger: &SchemeLedger) -> Result<(), InterbankError> {
        let called = Instant::now();
        let _is_reading = self.position_read_lock.lock().await;
        let (reading, reserved_sum) = {
            let admissions = self.admission_state.lock();
            (admissions.last_position_reading, admissions.reserved_sum)
        };
        if reading.is_none_or(|(began, _)| began <= called) {
            let reading = (Instant::now(), ledger.fetch_settlement_position().await?);
            let mut admissions = self.admission_state.lock();
            (admissions.last_position_reading, admissions.reserved_sum_at_reading) =
                (Some(reading), reserved_sum);
        }
        Ok(())
    }

    /// Returns the latest reading.
    pub(crate) fn latest_position(&self) -> SettlementPosition {
        self.admission_state.lock().last_position_reading.map_or_default(|(_, position)| position)
    }
}
