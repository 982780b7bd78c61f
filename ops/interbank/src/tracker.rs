//! Tracks the payments that need further action: their timers, and the work lists for staff.

use crate::ids::PaymentId;
use crate::machine::PaymentPhase;
use crate::payment::PaymentRecord;
use std::collections::{BTreeMap, BTreeSet};

/// A list of payments for staff.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum WorkList {
    Stalled,
    InDoubt,
    Held,
    Suspense,
    Recalls,
    OwedByPayer,
    Open,
}

impl WorkList {
    /// Each list with its name in the API and its heading.
    pub(crate) const ALL: [(Self, &'static str, &'static str); 7] = [
        (Self::Stalled, "stalled", "Stalled"),
        (Self::InDoubt, "in_doubt", "In doubt"),
        (Self::Held, "held", "Held"),
        (Self::Suspense, "suspense", "In suspense"),
        (Self::Recalls, "recalls", "Open recalls"),
        (Self::OwedByPayer, "owed", "Owed by the payer"),
        (Self::Open, "open", "In progress"),
    ];

    fn contains(self, payment: &PaymentRecord) -> bool {
        match self {
            Self::Stalled => payment.follow_up.stall_reason.is_some(),
            Self::InDoubt => payment.state.is_in_doubt(),
            Self::Held => payment.state.phase == PaymentPhase::Held,
            Self::Suspense => payment.is_in_suspense(),
            Self::Recalls => payment.unresolved_recall().is_some(),
            Self::OwedByPayer => payment.state.phase == PaymentPhase::OwedByPayer,
            Self::Open => !payment.state.is_final() || payment.pending_return().is_some(),
        }
    }

    /// Returns whether a payment is on any list. Only such a payment can have a timer.
    pub(crate) fn is_on_any_work_list(payment: &PaymentRecord) -> bool {
        Self::ALL.iter().any(|(list, ..)| list.contains(payment))
    }
}

struct TrackedPayment {
    is_on_work_list: [bool; WorkList::ALL.len()],
    sent_ms: i64,
    timer_due_at_ms: Option<i64>,
    /// Why the payment's action keeps failing, and since when.
    failure_reason_and_since: Option<(String, i64)>,
}

/// See the module documentation.
#[derive(Default)]
pub(crate) struct PaymentTracker {
    payments: BTreeMap<PaymentId, TrackedPayment>,
    timers: BTreeSet<(i64, PaymentId)>,
}

impl PaymentTracker {
    pub(crate) fn contains(&self, id: PaymentId) -> bool {
        self.payments.contains_key(&id)
    }

    /// Records a payment's lists and its next timer.
    pub(crate) fn update(&mut self, payment: &PaymentRecord, due_ms: Option<i64>) {
        self.set_timer(payment.id, None);
        if WorkList::is_on_any_work_list(payment) {
            let is_on_work_list = WorkList::ALL.map(|(list, ..)| list.contains(payment));
            let is_stalled = payment.follow_up.stall_reason.is_some();
            let failure_reason_and_since = is_stalled
                .then(|| self.payments.get_mut(&payment.id)?.failure_reason_and_since.take())
                .flatten();
            let watched = TrackedPayment {
                is_on_work_list,
                sent_ms: payment.sent_ms,
                timer_due_at_ms: None,
                failure_reason_and_since,
            };
            self.payments.insert(payment.id, watched);
            self.set_timer(payment.id, due_ms);
        } else {
            self.payments.remove(&payment.id);
        }
    }

    /// Replaces a payment's timer.
    pub(crate) fn set_timer(&mut self, id: PaymentId, due_ms: Option<i64>) {
        let Some(watched) = self.payments.get_mut(&id) else { return };
        if let Some(old) = std::mem::replace(&mut watched.timer_due_at_ms, due_ms) {
            self.timers.remove(&(old, id));
        }
        self.timers.extend(due_ms.map(|due_ms| (due_ms, id)));
    }

    /// Records a failure and schedules a retry, whose delay grows with the duration of the failure.
    pub(crate) fn record_failure(&mut self, id: PaymentId, problem: String, now_ms: i64) {
        let Some(watched) = self.payments.get_mut(&id) else { return };
        let since_ms = watched.failure_reason_and_since.as_ref().map_or(now_ms, |(_, since_ms)| *since_ms);
        watched.failure_reason_and_since = Some((problem, since_ms));
        self.set_timer(id, Some(now_ms + ((now_ms - since_ms) / 4).clamp(200, 30_000)));
    }

    /// Removes the earliest timer if it is due.
    pub(crate) fn pop_due_timer(&mut self, now_ms: i64) -> Option<PaymentId> {
        let (_, id) = self.timers.first().copied().filter(|(due_ms, _)| *due_ms <= now_ms)?;
        self.set_timer(id, None);
        Some(id)
    }

    /// Returns the payments on a list in the order of their ids, each with the time when it was sent.
    pub(crate) fn payments_on_work_list(&self, list: WorkList) -> impl Iterator<Item = (PaymentId, i64)> {
        let listed = self.payments.iter().filter(move |(_, watched)| watched.is_on_work_list[list as usize]);
        listed.map(|(id, watched)| (*id, watched.sent_ms))
    }

    /// Returns the payments whose action keeps failing, each with the error.
    pub(crate) fn failing_payments(&self) -> impl Iterator<Item = (PaymentId, &str)> {
        self.payments
            .iter()
            .filter_map(|(id, watched)| Some((*id, watched.failure_reason_and_since.as_ref()?.0.as_str())))
    }
}
