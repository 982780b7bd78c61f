//! Runs payments: applies events to the [state machine](crate::machine), stores each state, and performs its
//! action.
//!
//! One task at a time works on a payment, under the payment's lock. Tasks of different payments share ledger
//! requests and journal flushes. A task must run to its end, so callers that can be cancelled spawn it.
//!
//! **Invariants.** A state, the messages that it sends and its entries in the work lists are one commit. No
//! ledger transfer is sent and no message leaves before the state that requires it is durable.

mod compose;
mod inbound;
mod incoming;
mod operations;
mod orders;
mod reconcile;
mod retention;
mod returns;
mod status;
#[cfg(test)]
mod tests;
mod timers;

pub(crate) use operations::OperationRequest;
pub(crate) use orders::OrderRequest;

use crate::config::PaymentRules;
use crate::error::{InterbankError, Unavailable};
use crate::ids::{self, PaymentId};
use crate::iso::{self, reason};
use crate::ledger::{PostingResult, SchemeLedger};
use crate::machine::{
    MessageOnPhaseEntry, PaymentAction, PaymentEvent, PaymentPhase, PaymentPosting, next_state,
};
use crate::payment::{PaymentReason, PaymentRecord, now_ms};
use crate::position::PositionLimit;
use crate::scheme;
use crate::screening::{PaymentParties, ScreeningService, ScreeningVerdict};
use crate::store::{PaymentStore, StoreTable, StoreWrite};
use crate::tracker::{PaymentTracker, WorkList};
use bytes::Bytes;
use fen_book::AccountId;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::sync::{OwnedMutexGuard, RwLock, Semaphore, mpsc};

/// The maximum number of messages, and of timers, that are processed at once.
const CONCURRENT_TASKS_MAX: usize = 8_192;
/// The number of transactions of one message or request that are processed at once.
const CONCURRENT_TRANSACTIONS_MAX: usize = 1_024;

/// A unit of work. Boxing keeps the futures, and the time to compile them, small.
pub(crate) type EngineFuture<'a, T = ()> =
    Pin<Box<dyn Future<Output = Result<T, InterbankError>> + Send + 'a>>;

/// A message for the clearing house.
#[derive(Clone, Debug)]
pub(crate) struct OutboundMessage {
    pub(crate) hash: String,
    pub(crate) bytes: Bytes,
}

/// Counts since the program started, and the sizes of the message queues.
#[derive(Default)]
struct EngineCounters {
    inbox_length: AtomicU64,
    outbox_length: AtomicU64,
    received_messages: AtomicU64,
    sent_messages: AtomicU64,
    rejected_messages: AtomicU64,
}

type PaymentLocks = Mutex<HashMap<PaymentId, Arc<tokio::sync::Mutex<()>>>>;

/// The active instance. See the module documentation.
pub(crate) struct PaymentEngine {
    pub(crate) rules: Arc<PaymentRules>,
    pub(crate) store: Arc<PaymentStore>,
    pub(crate) screening: Option<Arc<ScreeningService>>,
    ledger: SchemeLedger,
    position_limit: PositionLimit,
    tracker: Mutex<PaymentTracker>,
    payment_locks: PaymentLocks,
    /// Held shared from a posting until the payment's new state is stored, and exclusively while the settlement
    /// position is reconciled.
    reconciliation_lock: RwLock<()>,
    message_permits: Arc<Semaphore>,
    outbox: mpsc::UnboundedSender<OutboundMessage>,
    transport_error: Mutex<Option<String>>,
    counters: EngineCounters,
    started_ms: i64,
}

/// The exclusive right to change a payment.
struct PaymentLock<'a> {
    locks: &'a PaymentLocks,
    id: PaymentId,
    guard: Option<OwnedMutexGuard<()>>,
}

impl Drop for PaymentLock<'_> {
    fn drop(&mut self) {
        let mut locks = self.locks.lock();
        self.guard = None;
        if locks.get(&self.id).is_some_and(|lock| Arc::strong_count(lock) == 1) {
            locks.remove(&self.id);
        }
    }
}

/// Writes and messages that are committed together.
#[derive(Default)]
struct StagedChanges {
    writes: Vec<StoreWrite>,
    messages: Vec<OutboundMessage>,
}

/// A locked payment with its uncommitted changes.
struct PaymentEdit<'a> {
    payment: PaymentRecord,
    staged_changes: StagedChanges,
    _lock: PaymentLock<'a>,
}

impl<'a> PaymentLock<'a> {
    fn into_edit(self, payment: PaymentRecord) -> PaymentEdit<'a> {
        PaymentEdit { payment, staged_changes: StagedChanges::default(), _lock: self }
    }
}

/// Runs the work concurrently, and returns the results in order.
pub(crate) async fn run_concurrently<T>(
    mut work: Vec<EngineFuture<'_, T>>,
) -> Vec<Result<T, InterbankError>> {
    let mut results = Vec::with_capacity(work.len());
    while !work.is_empty() {
        let chunk: Vec<_> = work.drain(..work.len().min(CONCURRENT_TRANSACTIONS_MAX)).collect();
        results.extend(futures_util::future::join_all(chunk).await);
    }
    results
}

fn encode(payment: &PaymentRecord) -> Result<StoreWrite, InterbankError> {
    let mut bytes = Vec::with_capacity(2 << 10);
    serde_json::to_writer(&mut bytes, payment)
        .map_err(|error| InterbankError::unavailable(payment.id, error))?;
    Ok(StoreTable::Payments.build_put(&payment.id.to_bytes(), bytes))
}

impl PaymentEngine {
    /// Resumes the work in the store, and returns the engine with the queue of messages to deliver.
    pub(crate) async fn start(
        rules: Arc<PaymentRules>,
        store: Arc<PaymentStore>,
        ledger: SchemeLedger,
        screening: Option<Arc<ScreeningService>>,
    ) -> Result<(Arc<Self>, mpsc::UnboundedReceiver<OutboundMessage>), InterbankError> {
        let (outbox, messages) = mpsc::unbounded_channel();
        let engine = Arc::new(Self {
            rules,
            store,
            screening,
            ledger,
            position_limit: PositionLimit::default(),
            tracker: Mutex::default(),
            payment_locks: Mutex::default(),
            reconciliation_lock: RwLock::default(),
            message_permits: Arc::new(Semaphore::new(CONCURRENT_TASKS_MAX)),
            outbox,
            transport_error: Mutex::default(),
            counters: EngineCounters::default(),
            started_ms: now_ms(),
        });
        for id in engine
            .store
            .all_keys(StoreTable::TrackedPaymentIds)?
            .iter()
            .filter_map(|key| PaymentId::from_store_key(key))
        {
            let payment = engine.require_payment(id)?;
            if payment.state.phase == PaymentPhase::Reserving {
                engine.position_limit.restore_admitted_payment(id, payment.terms.amount);
            }
            engine.tracker.lock().update(&payment, Some(0));
        }
        // A ledger outage must not stop the service. If this read fails, each order reads the position itself.
        let _unavailable = engine.position_limit.read(&engine.ledger).await;
        for message in engine.load_queued_messages(StoreTable::Outbox)? {
            engine.enqueue_message(message);
        }
        for OutboundMessage { hash, bytes } in engine.load_queued_messages(StoreTable::Inbox)? {
            engine.spawn_inbound_processing(hash, bytes, None);
        }
        Ok((engine, messages))
    }

    fn load_queued_messages(&self, queue: StoreTable) -> Result<Vec<OutboundMessage>, InterbankError> {
        let read = |key: Vec<u8>| {
            let hash = String::from_utf8_lossy(&key).into_owned();
            Ok(OutboundMessage { bytes: self.load_message(&hash)?.into(), hash })
        };
        self.store.all_keys(queue)?.into_iter().map(read).collect()
    }

    /// Returns a stored message.
    pub(crate) fn load_message(&self, hash: &str) -> Result<Vec<u8>, InterbankError> {
        let bytes = self.store.get(StoreTable::Messages, hash.as_bytes())?;
        bytes.ok_or(InterbankError::NotFound("message"))
    }

    fn load(&self, id: PaymentId) -> Result<Option<PaymentRecord>, InterbankError> {
        let bytes = self.store.get(StoreTable::Payments, &id.to_bytes())?;
        let Some(bytes) = bytes else { return Ok(None) };
        // Validating the whole text at once is faster than validating each string.
        let text = String::from_utf8(bytes).map_err(|error| InterbankError::unavailable(id, error))?;
        serde_json::from_str(&text).map_err(|error| InterbankError::unavailable(id, error))
    }

    fn require_payment(&self, id: PaymentId) -> Result<PaymentRecord, InterbankError> {
        self.load(id)?.ok_or(InterbankError::NotFound("payment"))
    }

    async fn lock_payment(&self, id: PaymentId) -> PaymentLock<'_> {
        let lock = self.payment_locks.lock().entry(id).or_default().clone();
        PaymentLock { locks: &self.payment_locks, id, guard: Some(lock.lock_owned().await) }
    }

    /// Locks a payment and completes its pending action, so that an event can be applied to it.
    fn open(&self, id: PaymentId) -> EngineFuture<'_, PaymentEdit<'_>> {
        Box::pin(async move {
            let mut edit = self.lock_payment(id).await.into_edit(self.require_payment(id)?);
            self.run(&mut edit).await?;
            Ok(edit)
        })
    }

    /// Applies an event, and returns whether it changed the state.
    fn apply(&self, edit: &mut PaymentEdit<'_>, event: PaymentEvent) -> bool {
        let before = edit.payment.state;
        let Some(state) = next_state(before, event) else { return false };
        let payment = &mut edit.payment;
        (payment.state, payment.phase_changed_at_ms) = (state, now_ms());
        if state.is_posted_to_settlement() && !before.is_posted_to_settlement() {
            edit.staged_changes
                .writes
                .push(StoreTable::UnreconciledPaymentIds.build_put(&payment.id.to_bytes(), Vec::new()));
        }
        let Some(message) = state.message_to_send() else { return true };
        payment.sent_ms = payment.phase_changed_at_ms;
        if message != MessageOnPhaseEntry::Payment {
            self.stage_status_response(edit);
        } else if let Err(error) = self.stage_payment_message(edit) {
            edit.payment.state = before;
            edit.payment.reason = Some(PaymentReason::new(reason::INVALID_FORMAT, error.to_string()));
            return self.apply(edit, PaymentEvent::ActionRejected);
        }
        true
    }

    /// Stores the payment, and then performs its actions.
    fn commit<'a>(&'a self, edit: &'a mut PaymentEdit<'_>) -> EngineFuture<'a> {
        Box::pin(async move {
            self.save(edit).await?;
            self.run(edit).await
        })
    }

    async fn save(&self, edit: &mut PaymentEdit<'_>) -> Result<(), InterbankError> {
        self.stage_posting_status(edit);
        let (payment, mut staged) = (&edit.payment, std::mem::take(&mut edit.staged_changes));
        staged.writes.push(encode(payment)?);
        let (table, key) = (StoreTable::TrackedPaymentIds, payment.id.to_bytes());
        let is_tracked = WorkList::is_on_any_work_list(payment);
        if self.tracker.lock().contains(payment.id) != is_tracked {
            staged.writes.push(if is_tracked {
                table.build_put(&key, Vec::new())
            } else {
                table.delete(&key)
            });
        }
        self.flush(staged).await?;
        self.update_payment_tracker(payment);
        Ok(())
    }

    fn update_payment_tracker(&self, payment: &PaymentRecord) {
        let due_ms = self.next_deadline_ms(payment);
        let mut tracker = self.tracker.lock();
        tracker.update(payment, due_ms);
        if let Some(original) = payment.follow_up.original_payment_id.filter(|_| payment.state.is_final()) {
            tracker.set_timer(original, Some(0));
        }
    }

    /// Makes the changes durable, and then releases their messages.
    async fn flush(&self, staged: StagedChanges) -> Result<(), InterbankError> {
        self.store.commit(staged.writes).wait_until_durable().await?;
        for message in staged.messages {
            self.enqueue_message(message);
        }
        Ok(())
    }

    fn enqueue_message(&self, message: OutboundMessage) {
        self.counters.outbox_length.fetch_add(1, Ordering::Relaxed);
        // The send fails only while the program is stopping. The message then stays in the store.
        let _stopping = self.outbox.send(message);
    }

    /// Records that a message was delivered to the clearing house.
    pub(crate) fn mark_delivered(&self, message: &OutboundMessage) {
        // If this commit is lost, the message is delivered again.
        self.store.commit(vec![StoreTable::Outbox.delete(message.hash.as_bytes())]);
        self.counters.outbox_length.fetch_sub(1, Ordering::Relaxed);
        self.counters.sent_messages.fetch_add(1, Ordering::Relaxed);
        *self.transport_error.lock() = None;
    }

    /// Records that a delivery failed and will be retried.
    pub(crate) fn record_delivery_failure(&self, error: &str) {
        if self.transport_error.lock().replace(error.to_owned()).is_none() {
            tracing::warn!(error, "cannot deliver to the clearing house; retrying");
        }
    }

    /// Adds a message to the changes, and returns its hash.
    fn stage_outgoing_message(
        &self,
        staged: &mut StagedChanges,
        message: &iso::IsoMessage,
    ) -> Result<String, iso::WriteError> {
        let bytes = self.rules.scheme_profile.write(message)?;
        let hash = ids::sha256_hex(&bytes);
        staged.writes.push(StoreTable::Messages.build_put(hash.as_bytes(), bytes.clone()));
        staged.writes.push(StoreTable::Outbox.build_put(hash.as_bytes(), Vec::new()));
        staged.messages.push(OutboundMessage { hash: hash.clone(), bytes: bytes.into() });
        Ok(hash)
    }

    /// Performs the payment's actions until it waits or ends. After an error, a timer retries.
    fn run<'a>(&'a self, edit: &'a mut PaymentEdit<'_>) -> EngineFuture<'a> {
        Box::pin(async move {
            let was_final = edit.payment.state.is_final();
            loop {
                let result = match edit.payment.state.pending_action() {
                    _ if edit.payment.must_be_counted() => self.count_settled_return(edit).await,
                    Some(action) => self.perform_action(edit, action).await,
                    None if was_final => return Ok(()),
                    None => return self.collect_from_returned_funds(&edit.payment).await,
                };
                if let Err(error) = result {
                    self.tracker.lock().record_failure(edit.payment.id, error.to_string(), now_ms());
                    return Err(error);
                }
            }
        })
    }

    async fn perform_action(
        &self,
        edit: &mut PaymentEdit<'_>,
        action: PaymentAction,
    ) -> Result<(), InterbankError> {
        let _posting = self.reconciliation_lock.read().await;
        if let PaymentAction::Post(posting) = action {
            let (event, reason) = self.ledger.submit_posting(&mut edit.payment, posting).await?;
            let recorded_credit = self.ledger.find_recorded_credit(&edit.payment, posting, event).await?;
            let payment = &mut edit.payment;
            if posting == PaymentPosting::Reserve && payment.follow_up.may_predate_journal {
                self.fix_message_time(payment, payment.created_ms).await?;
            }
            if next_state(payment.state, event).is_none() {
                return Err(self.record_stalled_posting(edit, posting, reason).await);
            }
            payment.follow_up.stall_reason = None;
            if posting == PaymentPosting::Reserve {
                self.position_limit.finish(payment.id, event != PaymentEvent::ActionRejected);
            }
            compose::record_posting_result(payment, posting, (event, reason));
            if posting == PaymentPosting::Reserve {
                self.assign_message_id(edit);
            }
            if let Some(credit) = recorded_credit {
                return self.resume_recorded_credit(edit, credit).await;
            }
            self.apply(edit, event);
        }
        // Screening has no external effects, so its result is committed together with the previous step.
        if edit.payment.state.pending_action() == Some(PaymentAction::Screen) {
            let (event, reason) = self.check_approval_and_screening(&edit.payment)?;
            if let Some(reason) = &reason {
                let verb = if event == PaymentEvent::HoldRequired { "Held" } else { "Blocked" };
                edit.payment.add_history_line(format!("{verb}: {}", reason.text));
            }
            // Screening is a step of its own only after a hold.
            if action == PaymentAction::Screen && event == PaymentEvent::ActionSucceeded {
                self.fix_message_time(&mut edit.payment, now_ms()).await?;
            }
            edit.payment.reason = reason;
            self.apply(edit, event);
        }
        self.save(edit).await
    }

    /// Marks the payment as stalled because the ledger rejected a posting that has no alternative. Returns the error
    /// that causes a retry.
    async fn record_stalled_posting(
        &self,
        edit: &mut PaymentEdit<'_>,
        posting: PaymentPosting,
        reason: Option<PaymentReason>,
    ) -> InterbankError {
        let stalled = Unavailable::Stalled { posting: compose::posting_description(posting), reason };
        let (payment, problem) = (&mut edit.payment, stalled.to_string());
        if payment.follow_up.stall_reason.as_ref() != Some(&problem) {
            tracing::error!(payment = %payment.id, problem, "the payment is stalled");
            payment.add_history_line(format!("Stalled. {problem}"));
            payment.follow_up.stall_reason = Some(problem);
        }
        self.save(edit).await.err().unwrap_or(stalled.into())
    }

    /// Decides whether an outgoing payment may leave.
    fn check_approval_and_screening(&self, payment: &PaymentRecord) -> Result<PostingResult, InterbankError> {
        let is_large =
            self.rules.safeguards.approval_threshold.is_some_and(|limit| payment.terms.amount > limit);
        if is_large && payment.order_id.is_some() && payment.follow_up.approved_by.is_none() {
            let reason = PaymentReason::new(reason::AMOUNT_NOT_ALLOWED, "a second user must approve it");
            return Ok((PaymentEvent::HoldRequired, Some(reason)));
        }
        self.screen_parties(payment)
    }

    /// Checks the parties against the sanctions lists: success is clear, a hold is a review, and a rejection is a block.
    fn screen_parties(&self, payment: &PaymentRecord) -> Result<PostingResult, InterbankError> {
        let Some(screening) = &self.screening else { return Ok((PaymentEvent::ActionSucceeded, None)) };
        let account = AccountId::new(payment.account);
        let is_customer = !account.is_zero() && account != self.rules.accounts.suspense;
        let parties = PaymentParties {
            payment_id: &payment.id.to_string(),
            names: &payment.party_names(),
            customer_account: is_customer.then_some(account),
            counterparty_account: &payment.counterparty().account,
            always_screens_names: !is_customer
                || self.rules.scheme_profile.screening == scheme::Screening::Payments,
        };
        let (event, text) = match screening.screen_payment(&parties)? {
            ScreeningVerdict::Clear => return Ok((PaymentEvent::ActionSucceeded, None)),
            ScreeningVerdict::Review { case } => {
                (PaymentEvent::HoldRequired, format!("screening case {case} is under review"))
            }
            ScreeningVerdict::SanctionsListUnavailable => {
                (PaymentEvent::HoldRequired, "there is no valid sanctions list".to_owned())
            }
            ScreeningVerdict::Block { case } => {
                (PaymentEvent::ActionRejected, format!("screening case {case} is a match"))
            }
        };
        Ok((event, Some(PaymentReason::new(reason::REGULATORY_REASON, text))))
    }
}
