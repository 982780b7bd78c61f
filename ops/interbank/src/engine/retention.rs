//! Deletes messages and payments when their retention period ends.
//!
//! **Invariants.** A payment that is on a work list stays, with its messages, and so does a message that is not
//! processed or delivered, and every screening case. A payment's record outlasts the index entries that refer to it.

use super::PaymentEngine;
use crate::error::InterbankError;
use crate::ids::PaymentId;
use crate::payment::now_ms;
use crate::store::{SCHEME_SETTINGS_KEY, StoreTable};
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

const RETENTION_SWEEP_INTERVAL: Duration = Duration::from_hours(1);
const DAY_MS: i64 = 24 * 3_600_000;

impl PaymentEngine {
    /// Applies the retention period until the future is dropped.
    pub(crate) async fn run_retention(self: Arc<Self>, days: u16) -> Infallible {
        loop {
            let engine = self.clone();
            let result =
                tokio::task::spawn_blocking(move || engine.delete_expired_records(days, now_ms())).await;
            if let Ok(Err(error)) = result {
                tracing::warn!(%error, "cannot delete expired payments; retrying in an hour");
            }
            tokio::time::sleep(RETENTION_SWEEP_INTERVAL).await;
        }
    }

    /// Deletes the records that have not changed for `days` and are no longer needed. Blocks the thread.
    pub(super) fn delete_expired_records(&self, days: u16, now_ms: i64) -> Result<(), InterbankError> {
        let Some(end) = self.store.expired_journal_end(now_ms - i64::from(days) * DAY_MS, now_ms)? else {
            return Ok(());
        };
        let mut needed = vec![(StoreTable::Settings, SCHEME_SETTINGS_KEY.to_vec())];
        let case_events = self.store.all_keys(StoreTable::CaseEvents)?;
        needed.extend(case_events.into_iter().map(|key| (StoreTable::CaseEvents, key)));
        for queue in [StoreTable::Inbox, StoreTable::Outbox] {
            for hash in self.store.all_keys(queue)? {
                needed.extend([(queue, hash.clone()), (StoreTable::Messages, hash)]);
            }
        }
        for key in self.store.all_keys(StoreTable::TrackedPaymentIds)? {
            let Some(id) = PaymentId::from_store_key(&key) else { continue };
            let payment = self.require_payment(id)?;
            let hashes = payment.history.iter().filter_map(|line| line.message_hash.clone());
            needed.extend(hashes.map(|hash| (StoreTable::Messages, hash.into_bytes())));
            needed.extend(self.index_keys(&payment).map(|key| (StoreTable::TransactionIds, key)));
            let tables =
                [StoreTable::TrackedPaymentIds, StoreTable::UnreconciledPaymentIds, StoreTable::Payments];
            needed.extend(tables.map(|table| (table, key.clone())));
        }
        Ok(self.store.delete_expired_values(end, &needed)?)
    }
}
