//! A payment's timeouts and retries. All deadlines derive from the stored record, so they survive a
//! restart. Intervals grow with the age of what they wait for.

use super::{CONCURRENT_TASKS_MAX, PaymentEdit, PaymentEngine};
use crate::config::RecallPolicy;
use crate::error::InterbankError;
use crate::ids::PaymentId;
use crate::iso::reason;
use crate::machine::{PaymentEvent, PaymentPhase};
use crate::payment::{PaymentKind, PaymentRecord, now_ms, timestamp_from_ms};
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;

const TICK_INTERVAL: Duration = Duration::from_millis(20);
const POSITION_REFRESH_INTERVAL: Duration = Duration::from_millis(500);
const SECOND_MS: i64 = 1_000;
const HOUR_MS: i64 = 3_600_000;
/// The number of rejected returns after which a clerk has to answer a recall.
const AUTOMATIC_RETURNS_MAX: u32 = 8;

/// Returns whether money in suspense waits for the result of a screening case.
fn awaits_screening(payment: &PaymentRecord) -> bool {
    payment.follow_up.awaits_screening && payment.is_in_suspense() && payment.pending_return().is_none()
}

impl PaymentEngine {
    /// Fires the timers until the future is dropped.
    pub(crate) async fn run_timers(self: Arc<Self>) -> Infallible {
        let permits = Arc::new(Semaphore::new(CONCURRENT_TASKS_MAX));
        loop {
            let due = self.tracker.lock().pop_due_timer(now_ms());
            let Some(id) = due else {
                tokio::time::sleep(TICK_INTERVAL).await;
                continue;
            };
            let (engine, permit) = (self.clone(), permits.clone().acquire_owned().await);
            tokio::spawn(async move {
                if let Err(error) = engine.on_timer(id).await {
                    engine.tracker.lock().record_failure(id, error.to_string(), now_ms());
                }
                drop(permit);
            });
        }
    }

    /// Keeps the reading of the settlement position fresh until the future is dropped.
    pub(crate) async fn run_position_refresh(self: Arc<Self>) -> Infallible {
        loop {
            tokio::time::sleep(POSITION_REFRESH_INTERVAL).await;
            // The previous reading stays valid as a lower bound.
            let _unavailable = self.position_limit.read(&self.ledger).await;
        }
    }

    /// Returns the time from which the scheme's timeouts count.
    fn scheme_timeouts_start_ms(&self, payment: &PaymentRecord) -> i64 {
        let cycle = self.rules.scheme_profile.next_cycle(timestamp_from_ms(payment.sent_ms));
        cycle.map_or(payment.sent_ms, |cycle| cycle.cut_off.as_millisecond())
    }

    fn in_doubt_deadline_ms(&self, payment: &PaymentRecord) -> Option<i64> {
        let is_waiting = matches!(payment.state.phase, PaymentPhase::Sent | PaymentPhase::Accepted);
        is_waiting.then(|| {
            self.scheme_timeouts_start_ms(payment)
                + i64::from(self.rules.scheme_profile.timeouts.status_request_after_ms.get())
        })
    }

    fn payer_refund_deadline_ms(&self, payment: &PaymentRecord) -> Option<i64> {
        let is_reserved = matches!(payment.state.phase, PaymentPhase::Sent | PaymentPhase::InDoubt);
        let after = self.rules.scheme_profile.timeouts.restore_payer_after_ms;
        let after = after.filter(|_| is_reserved && payment.kind == PaymentKind::Outgoing)?;
        Some(self.scheme_timeouts_start_ms(payment) + i64::from(after.get()))
    }

    /// Returns when the status request or the recall is sent again.
    fn resend_deadline_ms(&self, payment: &PaymentRecord) -> Option<i64> {
        let (profile, asked_ms) = (&self.rules.scheme_profile, payment.last_inquiry_at_ms);
        if payment.state.is_in_doubt() {
            let grown_ms = ((asked_ms - payment.phase_changed_at_ms) / 10).min(HOUR_MS);
            return Some(asked_ms + grown_ms.max(profile.timeouts.status_request_every_ms.get().into()));
        }
        payment.unresolved_recall().filter(|_| payment.kind.is_outgoing())?;
        Some(profile.recall_repetition_time(timestamp_from_ms(asked_ms))?.as_millisecond())
    }

    fn next_debit_retry_at_ms(payment: &PaymentRecord) -> Option<i64> {
        let delay_ms = ((payment.phase_changed_at_ms - payment.sent_ms) / 10).clamp(SECOND_MS, HOUR_MS);
        (payment.state.phase == PaymentPhase::OwedByPayer).then_some(payment.phase_changed_at_ms + delay_ms)
    }

    /// Returns whether the other bank's open recall can be answered without a clerk.
    fn can_auto_resolve_recall(&self, payment: &PaymentRecord) -> bool {
        let accepts = self.rules.recall_policy == RecallPolicy::Accept
            && payment.state.is_posted_to_settlement()
            && payment.follow_up.latest_return_id.is_none()
            && payment.follow_up.returns_rejected < AUTOMATIC_RETURNS_MAX;
        payment.kind == PaymentKind::Incoming
            && payment.unresolved_recall().is_some()
            && (accepts || payment.state.is_rejected())
    }

    /// Returns the time at which the payment's timer must next fire.
    pub(super) fn next_deadline_ms(&self, payment: &PaymentRecord) -> Option<i64> {
        let now = now_ms();
        if payment.state.pending_action().is_some() {
            // The task that holds the payment's lock is about to perform the pending action.
            return Some(now + 5 * SECOND_MS);
        }
        let polls = payment.state.phase == PaymentPhase::Held
            || awaits_screening(payment)
            || payment.pending_return().is_some();
        let deadlines = [
            self.in_doubt_deadline_ms(payment),
            self.payer_refund_deadline_ms(payment),
            self.resend_deadline_ms(payment),
            Self::next_debit_retry_at_ms(payment),
            self.can_auto_resolve_recall(payment)
                .then(|| now + 100 * i64::from(payment.follow_up.returns_rejected).pow(2)),
            polls.then(|| {
                now + ((now - payment.phase_changed_at_ms) / 100).clamp(SECOND_MS / 2, 30 * SECOND_MS)
            }),
        ];
        deadlines.into_iter().flatten().min()
    }

    pub(super) async fn on_timer(&self, id: PaymentId) -> Result<(), InterbankError> {
        let mut edit = self.open(id).await?;
        if self.apply_return_outcome(&mut edit)?
            || self.apply_first_due_deadline(&mut edit, now_ms())?
            || self.apply_screening_result(&mut edit).await?
        {
            return self.commit(&mut edit).await;
        }
        if self.can_auto_resolve_recall(&edit.payment) {
            if edit.payment.state.is_posted_to_settlement() {
                return self.start_return(&mut edit, reason::FOLLOWING_RECALL, "the system").await;
            }
            self.answer_recall(&mut edit, Some(reason::ORIGINAL_NOT_RECEIVED));
            return self.commit(&mut edit).await;
        }
        self.update_payment_tracker(&edit.payment);
        Ok(())
    }

    /// Applies the result of the screening case that money in suspense waits for, and returns whether there is one.
    async fn apply_screening_result(&self, edit: &mut PaymentEdit<'_>) -> Result<bool, InterbankError> {
        if !awaits_screening(&edit.payment) {
            return Ok(false);
        }
        let (verdict, reason) = self.screen_parties(&edit.payment)?;
        if verdict == PaymentEvent::HoldRequired {
            return Ok(false);
        }
        if let Some(reason) = reason {
            edit.payment.add_history_line(format!("Stays in suspense: {}", reason.text));
            (edit.payment.follow_up.awaits_screening, edit.payment.reason) = (false, Some(reason));
            return Ok(true);
        }
        self.adopt_unrecorded_movements(edit).await?;
        if awaits_screening(&edit.payment) {
            edit.payment.add_history_line("Screening is clear");
            self.release_from_suspense(edit);
        }
        Ok(true)
    }

    /// Handles the first deadline that has passed, and returns whether there was one.
    pub(super) fn apply_first_due_deadline(
        &self,
        edit: &mut PaymentEdit<'_>,
        now: i64,
    ) -> Result<bool, InterbankError> {
        let (payment, is_due) = (&edit.payment, |deadline: Option<i64>| deadline.is_some_and(|ms| ms <= now));
        let must_restore = is_due(self.payer_refund_deadline_ms(payment));
        if is_due(self.in_doubt_deadline_ms(payment))
            || (must_restore && payment.state.phase == PaymentPhase::Sent)
        {
            edit.payment.add_history_line("In doubt: the clearing house has not reported the result in time");
            self.apply(edit, PaymentEvent::Timeout);
            self.stage_status_request(edit);
        } else if must_restore {
            edit.payment.add_history_line("The scheme's time is up: the bank takes over the reservation");
            self.apply(edit, PaymentEvent::PayerFundsReleaseDue);
        } else if is_due(self.resend_deadline_ms(payment)) {
            if self.transport_error.lock().is_some() {
                // The previous request is probably still in the outbox.
                edit.payment.last_inquiry_at_ms = now;
            } else if payment.state.is_in_doubt() {
                self.stage_status_request(edit);
            } else {
                self.stage_recall_request(edit);
            }
        } else if is_due(Self::next_debit_retry_at_ms(payment))
            || (payment.state.phase == PaymentPhase::Held
                && self.check_approval_and_screening(payment)?.0 != PaymentEvent::HoldRequired)
        {
            self.apply(edit, PaymentEvent::Retry);
        } else {
            return Ok(false);
        }
        Ok(true)
    }
}
