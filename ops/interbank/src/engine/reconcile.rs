//! Compares the clearing house's statements with the payments and with the settlement account.
//!
//! A booked entry is proof of settlement, so it resolves a payment in doubt. A statement (camt.053) or report
//! (camt.052) is checked in both directions: each entry must be a posted payment, and each posted payment must be
//! an entry.

use super::inbound::{InboundMessageRef, newest_first_key};
use super::{EngineFuture, PaymentEngine, run_concurrently};
use crate::error::InterbankError;
use crate::ids::PaymentId;
use crate::iso;
use crate::machine::PaymentEvent;
use crate::payment::{PaymentKind, saturating_to_i128, timestamp_from_ms};
use crate::store::StoreTable;
use serde_json::{Value, json};
use std::collections::HashSet;
use std::time::Duration;

/// The maximum number of differences that a report lists. The report's count includes all of them.
const LISTED_DIFFERENCES_MAX: usize = 1_000;
/// The maximum number of reads of the settlement balance. A cross-shard posting reaches the settlement account only
/// after it is acknowledged, so a balance that differs is read again.
const BALANCE_READ_ATTEMPTS: u32 = 4;
const BALANCE_MISMATCH_REREAD_DELAY: Duration = Duration::from_millis(250);

/// The result of checking one entry.
enum StatementEntryMatch {
    Payment(PaymentId),
    Difference(&'static str, Option<PaymentId>),
    /// Not booked, or not a payment: for example a liquidity transfer, which the balance covers.
    UnbookedOrNotPayment,
}

impl PaymentEngine {
    pub(super) fn on_debit_credit_notification<'a>(
        &'a self,
        source: InboundMessageRef<'a>,
        notice: &'a iso::SettlementStatement,
    ) -> EngineFuture<'a> {
        Box::pin(async move {
            let work = notice.entries.iter().map(|entry| self.reconcile_entry(source, entry, None));
            for result in run_concurrently(work.collect()).await {
                if let StatementEntryMatch::Difference(kind, _) = result? {
                    let text = "an entry of the notification matches no payment";
                    self.record_rejected_message(source.hash, kind, text);
                }
            }
            Ok(())
        })
    }

    /// Matches an entry, settles its payment if that was outstanding, and records the statement that lists it.
    fn reconcile_entry<'a>(
        &'a self,
        source: InboundMessageRef<'a>,
        entry: &'a iso::SettlementEntry,
        statement: Option<&'a str>,
    ) -> EngineFuture<'a, StatementEntryMatch> {
        Box::pin(async move {
            let payments = [iso::IsoMessageKind::Transfer, iso::IsoMessageKind::Return];
            let is_payment = |name: &String| payments.iter().any(|kind| name.starts_with(kind.name()));
            if !entry.is_booked
                || !entry.message_name.as_ref().is_none_or(is_payment)
                || (entry.transaction_id.is_none() && entry.message_id.is_none())
            {
                return Ok(StatementEntryMatch::UnbookedOrNotPayment);
            }
            let original = iso::OriginalReference {
                message_id: entry.message_id.clone().unwrap_or_default(),
                message_name: entry.message_name.clone().unwrap_or_default(),
                transaction_id: entry.transaction_id.clone(),
                ..iso::OriginalReference::default()
            };
            let kinds = if entry.is_credit {
                [PaymentKind::Incoming, PaymentKind::IncomingReturn]
            } else {
                [PaymentKind::Outgoing, PaymentKind::OutgoingReturn]
            };
            let Some(payment) = self.find_referenced_payment(&original, &kinds)? else {
                return Ok(StatementEntryMatch::Difference("unknown_entry", None));
            };
            let difference = |kind| Ok(StatementEntryMatch::Difference(kind, Some(payment.id)));
            if payment.currency_amount() != entry.amount {
                return difference("amount_differs");
            }
            let mut edit = self.open(payment.id).await?;
            if self.apply_clearing_result(&mut edit, PaymentEvent::Settled) {
                edit.payment.add_message_to_history("The clearing house has booked the payment", source.hash);
                self.commit(&mut edit).await?;
            }
            if !edit.payment.state.is_posted_to_settlement() {
                return difference("not_posted");
            }
            match (statement, &edit.payment.settlement_statement_id) {
                (Some(statement), Some(earlier)) if statement != earlier => {
                    return difference("listed_twice");
                }
                (Some(statement), None) => {
                    edit.payment.settlement_statement_id = Some(statement.to_owned());
                    let text = format!("Reconciled with statement {statement}");
                    edit.payment.add_message_to_history(text, source.hash);
                    edit.staged_changes
                        .writes
                        .push(StoreTable::UnreconciledPaymentIds.delete(&payment.id.to_bytes()));
                    self.commit(&mut edit).await?;
                }
                (Some(_) | None, _) => {}
            }
            Ok(StatementEntryMatch::Payment(payment.id))
        })
    }

    pub(super) fn on_statement<'a>(
        &'a self,
        source: InboundMessageRef<'a>,
        statement: &'a iso::SettlementStatement,
    ) -> EngineFuture<'a> {
        Box::pin(async move {
            let (mut matched, mut other, mut differences) = (HashSet::new(), 0_u64, Vec::new());
            let work = statement
                .entries
                .iter()
                .map(|entry| self.reconcile_entry(source, entry, Some(&statement.id)));
            for (entry, result) in statement.entries.iter().zip(run_concurrently(work.collect()).await) {
                let (kind, payment) = match result? {
                    StatementEntryMatch::Payment(id) if matched.insert(id) => continue,
                    StatementEntryMatch::Payment(id) => ("listed_twice", Some(id)),
                    StatementEntryMatch::Difference(kind, payment) => (kind, payment),
                    StatementEntryMatch::UnbookedOrNotPayment => {
                        other += 1;
                        continue;
                    }
                };
                let (id, amount) = (&entry.transaction_id, entry.amount.to_decimal_string());
                differences
                    .push(json!({"kind": kind, "payment": payment, "transaction_id": id, "amount": amount}));
            }
            let closing = statement.closing_balance.as_ref().map(|balance| {
                saturating_to_i128(balance.amount.minor) * if balance.is_credit { 1 } else { -1 }
            });
            let (mut position, mut missing) = self.settlement_balance_at_statement(source, statement).await?;
            for _ in 1..BALANCE_READ_ATTEMPTS {
                if closing.is_some_and(|closing| closing != position) {
                    tokio::time::sleep(BALANCE_MISMATCH_REREAD_DELAY).await;
                    (position, missing) = self.settlement_balance_at_statement(source, statement).await?;
                }
            }
            differences.append(&mut missing);
            if let Some(closing) = closing.filter(|closing| *closing != position) {
                differences.insert(
                    0,
                    json!({"kind": "balance_differs", "amount": self.rules.format_amount(closing - position)}),
                );
            }
            let count = differences.len();
            differences.truncate(LISTED_DIFFERENCES_MAX);
            let report = json!({
                "statement": statement.id, "created": timestamp_from_ms(source.created_ms).to_string(), "message": source.hash,
                "balanced": count == 0, "matched": matched.len(), "other_entries": other,
                "closing_balance": closing.map(|closing| self.rules.format_amount(closing)),
                "ledger_position": self.rules.format_amount(position),
                "difference_count": count, "differences": differences,
            });
            if count > 0 {
                tracing::warn!(
                    statement = statement.id,
                    differences = count,
                    "the statement differs from the ledger"
                );
            }
            let key = newest_first_key(source.created_ms, &statement.id);
            self.store
                .commit(vec![StoreTable::Reconciliations.build_put(&key, report.to_string().into_bytes())])
                .wait_until_durable()
                .await
        })
    }

    /// Returns the settlement account's balance without the payments that belong to later statements, and the
    /// payments that this statement should have listed.
    async fn settlement_balance_at_statement(
        &self,
        source: InboundMessageRef<'_>,
        statement: &iso::SettlementStatement,
    ) -> Result<(i128, Vec<Value>), InterbankError> {
        let (mut position, unlisted) = {
            let _no_postings = self.reconciliation_lock.write().await;
            (
                self.ledger.fetch_settlement_position().await?.posted_balance,
                self.store.all_keys(StoreTable::UnreconciledPaymentIds)?,
            )
        };
        let (last_day, mut missing) = (statement.date, Vec::new());
        for id in unlisted.iter().filter_map(|key| PaymentId::from_store_key(key)) {
            let payment = self.require_payment(id)?;
            let is_later_day = payment.settlement_date().zip(last_day).is_some_and(|(day, last)| day > last);
            if is_later_day || payment.phase_changed_at_ms >= source.created_ms {
                position -= payment.settlement_position_change();
            } else {
                let (transaction_id, amount) =
                    (&payment.references.transaction_id, payment.currency_amount().to_decimal_string());
                missing.push(json!({"kind": "not_listed", "payment": id, "transaction_id": transaction_id, "amount": amount}));
            }
        }
        Ok((position, missing))
    }
}
