//! Read-only views: single payments, lists, the status and the metrics.

use super::PaymentEngine;
use crate::error::{Conflict, InterbankError};
use crate::ids::PaymentId;
use crate::payment::{PaymentRecord, now_ms, saturating_to_i128};
use crate::store::StoreTable;
use crate::tracker::WorkList;
use serde_json::{Value, json};
use std::sync::atomic::{AtomicU64, Ordering};

impl PaymentEngine {
    /// Finds a payment by its id, its order's id or its transaction id.
    pub(crate) fn lookup_payment(&self, text: &str) -> Result<PaymentRecord, InterbankError> {
        for id in PaymentId::parse(&text.replace('-', "")).into_iter().chain([PaymentId::for_order(text)]) {
            if let Some(payment) = self.load(id)? {
                return Ok(payment);
            }
        }
        let mut found = self.find_payments_by_transaction_id(text)?;
        if found.len() > 1 {
            return Err(Conflict::AmbiguousId(found.iter().map(|payment| payment.id).collect()).into());
        }
        found.pop().ok_or(InterbankError::NotFound("payment"))
    }

    /// Returns the payments on a work list, or all payments if no list is given, in the order of their ids.
    pub(crate) fn list_payments(
        &self,
        list: Option<WorkList>,
        after: Option<PaymentId>,
        limit: usize,
    ) -> Result<Vec<PaymentRecord>, InterbankError> {
        let ids: Vec<PaymentId> = if let Some(list) = list {
            let tracker = self.tracker.lock();
            tracker
                .payments_on_work_list(list)
                .map(|(id, _)| id)
                .filter(|id| Some(*id) > after)
                .take(limit)
                .collect()
        } else {
            let from = after.map_or_default(|id| [&id.to_bytes()[..], b"\0"].concat());
            let keys = self.store.scan_keys(StoreTable::Payments, b"", &from, limit)?;
            keys.iter().filter_map(|key| PaymentId::from_store_key(key)).collect()
        };
        ids.into_iter().map(|id| self.require_payment(id)).collect()
    }

    /// Returns the newest reconciliation reports or rejected messages.
    pub(crate) fn newest_records(
        &self,
        table: StoreTable,
        limit: usize,
    ) -> Result<Vec<Value>, InterbankError> {
        let read = |key: Vec<u8>| {
            let bytes = self.store.get(table, &key)?.unwrap_or_default();
            serde_json::from_slice(&bytes)
                .map_err(|error| InterbankError::unavailable("state directory", error))
        };
        self.store.scan_keys(table, b"", b"", limit)?.into_iter().map(read).collect()
    }

    /// Returns why a payment's next step keeps failing.
    pub(crate) fn step_failure_reason(&self, id: PaymentId) -> Option<String> {
        self.tracker
            .lock()
            .failing_payments()
            .find(|(other, _)| *other == id)
            .map(|(_, problem)| problem.to_owned())
    }

    pub(crate) fn status_json(&self) -> Result<Value, InterbankError> {
        let (rules, position, counters) =
            (&self.rules, self.position_limit.latest_position(), &self.counters);
        let count = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        let available = |limit| {
            (position.posted_balance - position.reserved_for_outgoing)
                .saturating_add(saturating_to_i128(limit))
        };
        let last = self.newest_records(StoreTable::Reconciliations, 1)?.pop().unwrap_or_default();
        let mut status = json!({
            "active": true, "scheme": rules.scheme_profile.name, "currency": rules.scheme_profile.currency, "bank": rules.own_bank_id,
            "position": rules.format_amount(position.posted_balance), "reserved": rules.format_amount(position.reserved_for_outgoing),
            "available": rules.safeguards.position_limit.map(|limit| rules.format_amount(available(limit))),
            "inbox": count(&counters.inbox_length), "outbox": count(&counters.outbox_length),
            "messages_received": count(&counters.received_messages), "messages_sent": count(&counters.sent_messages),
            "messages_rejected": count(&counters.rejected_messages),
            "transport_error": self.transport_error.lock().clone(),
            "last_statement": last["statement"], "differences": last["difference_count"].as_u64().unwrap_or(0),
            "screening": self.screening.as_ref().map(|screening| screening.status_json()),
        });
        let tracker = self.tracker.lock();
        for (list, name, _) in WorkList::ALL {
            status[name] = tracker.payments_on_work_list(list).count().into();
        }
        let oldest_ms = tracker.payments_on_work_list(WorkList::InDoubt).map(|(_, sent_ms)| sent_ms).min();
        status["oldest_in_doubt_seconds"] =
            oldest_ms.map_or(0, |sent_ms| (now_ms() - sent_ms) / 1_000).into();
        status["failing"] = tracker.failing_payments().count().into();
        status["failure"] =
            tracker.failing_payments().next().map(|(id, problem)| format!("{id}: {problem}")).into();
        Ok(status)
    }
}
