//! Receives messages: stores them, finds the payments that they refer to, and applies statuses.
//!
//! A message stays in the inbox until all its transactions are applied. Applying one twice changes nothing, so
//! a failure or a restart simply processes the message again.

use super::{EngineFuture, PaymentEdit, PaymentEngine, compose, run_concurrently};
use crate::config::normalize_bank_id;
use crate::error::InterbankError;
use crate::ids::{self, PaymentId};
use crate::iso::{self, IsoMessageBody, IsoMessageKind, StatusCode, reason};
use crate::machine::{DuplicateRejection, PaymentEvent};
use crate::payment::{PaymentKind, PaymentReason, PaymentRecord, now_ms, timestamp_from_ms};
use crate::scheme::{RejectionFormat, SettlementOutcome, UniqueKey};
use crate::store::{PendingCommit, StoreTable};
use bytes::Bytes;
use serde_json::json;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::sync::OwnedSemaphorePermit;

const RETRY_DELAY_MIN: Duration = Duration::from_millis(100);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(5);
const ACKNOWLEDGED_KINDS: [IsoMessageKind; 3] =
    [IsoMessageKind::Recall, IsoMessageKind::RecallResolution, IsoMessageKind::StatusRequest];
/// The status in an admi.007 from a bank.
const RECEIVED_BY_BANK: &str = "TS02";

/// The message that a transaction came in.
#[derive(Clone, Copy)]
pub(super) struct InboundMessageRef<'a> {
    pub(super) id: &'a str,
    pub(super) hash: &'a str,
    /// The instructing agent's id, or an empty string.
    pub(super) sender: &'a str,
    pub(super) created_ms: i64,
}

fn transaction_key_prefix(transaction_id: &str) -> Vec<u8> {
    [transaction_id.as_bytes(), b"\0"].concat()
}

/// Returns whether a rejection may be that of a second copy of the payment's message, which says nothing about the
/// first. Remembers the first such rejection of an outgoing payment.
fn may_reject_copy(payment: &mut PaymentRecord, created_ms: i64, status: &iso::TransactionStatus) -> bool {
    let is_duplicate =
        status.reason.as_ref().is_some_and(|reason| reason.code == reason::DUPLICATE_TRANSACTION);
    if !is_duplicate || !payment.kind.is_outgoing() {
        return payment.follow_up.duplicate_message_ids.contains(&status.original.message_id);
    }
    let rejection = DuplicateRejection { created_ms, requested_ms: None };
    let first = payment.follow_up.duplicate_rejection.get_or_insert(rejection);
    !first.is_confirmed_by(created_ms)
}

/// Returns a key that sorts the newest first.
pub(super) fn newest_first_key(at_ms: i64, id: &str) -> Vec<u8> {
    [&i64::MAX.saturating_sub(at_ms).to_be_bytes(), id.as_bytes()].concat()
}

impl PaymentEngine {
    /// Stores a message and starts to process it. The sender may forget it once the commit is durable.
    pub(crate) async fn receive(self: &Arc<Self>, bytes: Bytes) -> PendingCommit {
        let permit = self.message_permits.clone().acquire_owned().await.ok();
        let hash = ids::sha256_hex(&bytes);
        // Commits are ordered, so whatever the processing stores or sends follows the message.
        let commit = self.store.commit(vec![
            StoreTable::Messages.build_put(hash.as_bytes(), bytes.to_vec()),
            StoreTable::Inbox.build_put(hash.as_bytes(), Vec::new()),
        ]);
        self.counters.received_messages.fetch_add(1, Ordering::Relaxed);
        self.spawn_inbound_processing(hash, bytes, permit);
        commit
    }

    pub(super) fn spawn_inbound_processing(
        self: &Arc<Self>,
        hash: String,
        bytes: Bytes,
        mut permit: Option<OwnedSemaphorePermit>,
    ) {
        let engine = self.clone();
        engine.counters.inbox_length.fetch_add(1, Ordering::Relaxed);
        tokio::spawn(async move {
            let mut delay = RETRY_DELAY_MIN;
            while let Err(error) = engine.process_inbound_message(&hash, &bytes).await {
                // Release the permit, so that a message that waits for one shard does not block other messages.
                if permit.take().is_some() {
                    tracing::warn!(hash, %error, "cannot process a message; retrying");
                }
                tokio::time::sleep(delay).await;
                delay = RETRY_DELAY_MAX.min(delay * 2);
            }
            engine.store.commit(vec![StoreTable::Inbox.delete(hash.as_bytes())]);
            engine.counters.inbox_length.fetch_sub(1, Ordering::Relaxed);
        });
    }

    pub(super) async fn process_inbound_message(
        &self,
        hash: &str,
        bytes: &[u8],
    ) -> Result<(), InterbankError> {
        let message = match self.rules.scheme_profile.read(bytes) {
            Ok(message) => message,
            Err(error) => return self.reject_unreadable_message(hash, &error).await,
        };
        let (sender, created_ms) = (message.from.id(), message.created_at.as_millisecond());
        let source = InboundMessageRef { id: &message.id, hash, sender, created_ms };
        let work: Vec<EngineFuture<'_>> = match &message.body {
            IsoMessageBody::Transfers(items) => {
                items.iter().map(|item| self.handle_incoming_transfer(source, item)).collect()
            }
            IsoMessageBody::Statuses(items) => {
                items.iter().map(|item| self.handle_transaction_status(source, item)).collect()
            }
            IsoMessageBody::Returns(items) => {
                items.iter().map(|item| self.on_payment_return(source, item)).collect()
            }
            IsoMessageBody::StatusRequests(items) => {
                items.iter().map(|item| self.on_status_request(source, item)).collect()
            }
            IsoMessageBody::Recalls(items) => items.iter().map(|item| self.on_recall(source, item)).collect(),
            IsoMessageBody::RecallResolutions(items) => {
                items.iter().map(|item| self.on_recall_resolution(source, item)).collect()
            }
            IsoMessageBody::Statements(items) => {
                items.iter().map(|item| self.on_statement(source, item)).collect()
            }
            IsoMessageBody::Notifications(items) => {
                items.iter().map(|item| self.on_debit_credit_notification(source, item)).collect()
            }
            IsoMessageBody::Rejection(rejection) => {
                vec![self.on_message_rejected(source, &rejection.reference, Some(&rejection.reason))]
            }
            IsoMessageBody::Broadcast(event) => {
                tracing::info!(event, "the clearing house reports an event");
                Vec::new()
            }
            // A recall is repeated when its response is overdue, whether or not it was acknowledged.
            IsoMessageBody::Receipt(_) => Vec::new(),
        };
        run_concurrently(work).await.into_iter().collect::<Result<(), _>>()?;
        let (profile, kind) = (&self.rules.scheme_profile, message.body.kind());
        if !profile.follow_ups.acknowledge_receipt || !ACKNOWLEDGED_KINDS.contains(&kind) {
            return Ok(());
        }
        let (message_name, code) = (Some(profile.message_name(kind).to_owned()), RECEIVED_BY_BANK.to_owned());
        let receipt = iso::Receipt { message_id: message.id.clone(), message_name, code };
        self.reply(sender, IsoMessageBody::Receipt(receipt)).await
    }

    /// Adds a message to the list of those that were rejected or matched nothing.
    pub(super) fn record_rejected_message(&self, hash: &str, code: &str, text: &str) {
        let now = now_ms();
        let entry =
            json!({"at": timestamp_from_ms(now).to_string(), "message": hash, "code": code, "text": text});
        let write = StoreTable::RejectedMessages
            .build_put(&newest_first_key(now, hash), entry.to_string().into_bytes());
        self.store.commit(vec![write]);
        self.counters.rejected_messages.fetch_add(1, Ordering::Relaxed);
    }

    async fn reject_unreadable_message(
        &self,
        hash: &str,
        error: &iso::ReadError,
    ) -> Result<(), InterbankError> {
        self.record_rejected_message(hash, error.code(), &error.to_string());
        // Do not reject a status or a rejection: two parties that reject each other's rejections would loop forever.
        if matches!(
            error.message_name.as_deref().and_then(IsoMessageKind::from_message_name),
            Some(IsoMessageKind::Status | IsoMessageKind::Rejection | IsoMessageKind::Receipt)
        ) {
            return Ok(());
        }
        self.reply("", self.rules.scheme_profile.build_rejection(error, hash)).await
    }

    pub(super) fn is_keyed_by_message(&self) -> bool {
        self.rules.scheme_profile.unique_key == UniqueKey::Message
    }

    /// Returns a payment's keys in [`StoreTable::TransactionIds`].
    pub(super) fn index_keys(&self, payment: &PaymentRecord) -> impl Iterator<Item = Vec<u8>> {
        let references = &payment.references;
        let has_key = self.is_keyed_by_message() || payment.kind.is_outgoing();
        let ids = has_key.then_some(&references.message_id).into_iter().chain([&references.transaction_id]);
        // An outgoing payment is found by its own id without the index.
        let ids = ids.filter(|id| !payment.kind.is_outgoing() || PaymentId::parse(id) != Some(payment.id));
        ids.map(|id| [&transaction_key_prefix(id)[..], &payment.id.to_bytes()].concat())
    }

    /// Lets later messages find a payment or return.
    pub(super) fn stage_index_entries(&self, edit: &mut PaymentEdit<'_>) {
        for key in self.index_keys(&edit.payment) {
            edit.staged_changes.writes.push(StoreTable::TransactionIds.build_put(&key, Vec::new()));
        }
    }

    /// Returns all payments with a transaction id, or with a message id that is a unique key. Different banks, and the
    /// attempts to make one payment, may use the same transaction id.
    pub(super) fn find_payments_by_transaction_id(
        &self,
        id: &str,
    ) -> Result<Vec<PaymentRecord>, InterbankError> {
        let own = PaymentId::parse(id).map(|id| self.load(id)).transpose()?.flatten();
        let mut found: Vec<_> = own.filter(|payment| payment.kind.is_outgoing()).into_iter().collect();
        for key in
            self.store.scan_keys(StoreTable::TransactionIds, &transaction_key_prefix(id), b"", usize::MAX)?
        {
            found.extend(PaymentId::from_store_key(&key).map(|id| self.require_payment(id)).transpose()?);
        }
        Ok(found)
    }

    /// Returns the payment that a message refers to, among payments of the given kinds. Returns `None` if there is no
    /// match or the reference is ambiguous.
    pub(super) fn find_referenced_payment(
        &self,
        original: &iso::OriginalReference,
        kinds: &[PaymentKind],
    ) -> Result<Option<PaymentRecord>, InterbankError> {
        let (bank, message) = (
            normalize_bank_id(original.debtor.agent.id()),
            IsoMessageKind::from_message_name(&original.message_name),
        );
        let find = |id: &str| {
            let mut found = self.find_payments_by_transaction_id(id)?;
            found.retain(|payment| {
                let own_message = payment.kind.message_kind();
                kinds.contains(&payment.kind)
                    && (message == Some(own_message)
                        || !matches!(message, Some(IsoMessageKind::Transfer | IsoMessageKind::Return)))
                    && (own_message == IsoMessageKind::Return
                        || bank.is_empty()
                        || bank == normalize_bank_id(&payment.terms.debtor.bank))
            });
            Ok::<_, InterbankError>(found)
        };
        let is_named = |payment: &PaymentRecord| payment.references.message_id == original.message_id;
        // The message id comes first, because the other ids that a return quotes are those of the returned payment.
        // Each message that this bank sends has one transaction.
        let mut found = find(&original.message_id)?;
        found.retain(|payment| {
            is_named(payment) && (payment.kind.is_outgoing() || self.is_keyed_by_message())
        });
        if let Some(id) = original.transaction_id.as_ref().filter(|_| found.is_empty()) {
            found = find(id)?;
            // A reference to an attempt that never arrived must not apply to another attempt.
            let names_attempt =
                self.is_keyed_by_message() && !matches!(&*original.message_id, "" | iso::NOT_PROVIDED);
            found.retain(|payment| !names_attempt || payment.kind.is_outgoing() || is_named(payment));
            if found.len() > 1 {
                found.retain(is_named);
            }
        }
        Ok(found.pop().filter(|_| found.is_empty()))
    }

    /// Like [`Self::find_referenced_payment`], but lists the message as unmatched if there is no such payment.
    pub(super) fn match_payment(
        &self,
        source: InboundMessageRef<'_>,
        original: &iso::OriginalReference,
        kinds: &[PaymentKind],
    ) -> Result<Option<PaymentRecord>, InterbankError> {
        let payment = self.find_referenced_payment(original, kinds)?;
        if payment.is_none() {
            self.record_rejected_message(source.hash, "unknown_payment", "it refers to no known payment");
        }
        Ok(payment)
    }

    fn handle_transaction_status<'a>(
        &'a self,
        source: InboundMessageRef<'a>,
        status: &'a iso::TransactionStatus,
    ) -> EngineFuture<'a> {
        use PaymentKind::{Incoming, IncomingReturn, Outgoing, OutgoingReturn};
        let (original, outcome) =
            (&status.original, self.rules.scheme_profile.settlement_outcome(&status.code));
        let ids =
            [&original.transaction_id, &original.uetr, &original.end_to_end_id, &original.instruction_id];
        let is_about_payment = matches!(
            IsoMessageKind::from_message_name(&original.message_name),
            None | Some(IsoMessageKind::Transfer | IsoMessageKind::Return)
        );
        let may_be_unreadable = self.rules.scheme_profile.rejection_format == RejectionFormat::GroupStatus
            && ids.iter().all(|id| id.is_none());
        if outcome == SettlementOutcome::Rejected && (may_be_unreadable || !is_about_payment) {
            return self.on_message_rejected(source, &original.message_id, status.reason.as_ref());
        }
        Box::pin(async move {
            let kinds = [Outgoing, Incoming, OutgoingReturn, IncomingReturn];
            let Some(payment) = self.match_payment(source, original, &kinds)? else { return Ok(()) };
            if original.amount.as_ref().is_some_and(|amount| *amount != payment.currency_amount()) {
                let text = format!("payment {} has another amount", payment.id);
                self.record_rejected_message(source.hash, "amount_differs", &text);
                return Ok(());
            }
            let mut edit = self.open(payment.id).await?;
            let (payment, reason) = (&mut edit.payment, status.reason.as_ref().map(PaymentReason::from));
            let is_about_copy =
                outcome == SettlementOutcome::Rejected && may_reject_copy(payment, source.created_ms, status);
            let (event, is_known, meaning) = match outcome {
                SettlementOutcome::Settled if is_about_payment => {
                    (Some(PaymentEvent::Settled), payment.state.is_posted_to_settlement(), "settled")
                }
                SettlementOutcome::Rejected if !is_about_copy => {
                    (Some(PaymentEvent::RejectedByClearingHouse), payment.state.is_rejected(), "rejected")
                }
                SettlementOutcome::Settled | SettlementOutcome::Rejected | SettlementOutcome::Pending => {
                    (None, payment.state.is_final(), "not final")
                }
            };
            if is_known {
                return Ok(());
            }
            let code = reason.as_ref().map_or_default(|reason| format!(" {}", reason.code));
            let text =
                format!("The clearing house reports {}{code}: {meaning} (pacs.002)", status.code.as_str());
            payment.add_message_to_history(text, source.hash);
            if let Some(event) = event {
                if self.apply_clearing_result(&mut edit, event) {
                    edit.payment.reason = reason
                        .filter(|_| event == PaymentEvent::RejectedByClearingHouse)
                        .or(edit.payment.reason);
                    let references = &mut edit.payment.references;
                    let date = status.settlement_date.map(|date| date.to_string());
                    references.settlement_date = date.or(references.settlement_date.take());
                } else {
                    let text = format!("it contradicts what is known of payment {}", edit.payment.id);
                    self.record_rejected_message(source.hash, "contradiction", &text);
                }
            }
            self.commit(&mut edit).await
        })
    }

    /// Applies the clearing house's result, and returns whether it changed the state.
    pub(super) fn apply_clearing_result(&self, edit: &mut PaymentEdit<'_>, event: PaymentEvent) -> bool {
        edit.payment.terms.currency == self.rules.scheme_profile.currency && self.apply(edit, event)
    }

    /// Notes that the clearing house could not read a message. Another copy may have settled, so the payment
    /// waits for the response to a status request.
    fn on_message_rejected<'a>(
        &'a self,
        source: InboundMessageRef<'a>,
        message_id: &'a str,
        reason: Option<&'a iso::Reason>,
    ) -> EngineFuture<'a> {
        Box::pin(async move {
            let code = reason.map_or("no reason", |reason| &reason.code);
            let text = format!("The clearing house rejected message {message_id} with {code}");
            self.record_rejected_message(source.hash, "rejected_by_clearing_house", &text);
            let found = self.find_payments_by_transaction_id(message_id)?;
            let Some(payment) = found.iter().find(|payment| payment.kind.is_outgoing()) else {
                return Ok(());
            };
            let mut edit = self.open(payment.id).await?;
            edit.payment.add_message_to_history(text, source.hash);
            if self.apply(&mut edit, PaymentEvent::Timeout) {
                self.stage_status_request(&mut edit);
            }
            self.commit(&mut edit).await
        })
    }

    fn on_status_request<'a>(
        &'a self,
        source: InboundMessageRef<'a>,
        request: &'a iso::StatusRequest,
    ) -> EngineFuture<'a> {
        Box::pin(async move {
            let kinds = [PaymentKind::Incoming, PaymentKind::IncomingReturn];
            let Some(payment) = self.match_payment(source, &request.original, &kinds)? else {
                let (original, cause) = (request.original.clone(), Some(reason::PAYMENT_NOT_RECEIVED));
                let body = compose::build_status_report(original, StatusCode::REJECTED, cause);
                return self.reply(source.sender, body).await;
            };
            let mut edit = self.open(payment.id).await?;
            edit.payment.add_message_to_history("The status is requested (pacs.028)", source.hash);
            self.stage_status_response(&mut edit);
            self.commit(&mut edit).await
        })
    }
}
