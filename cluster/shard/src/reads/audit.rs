//! A replica's audit, which recomputes the ledger's totals.
//!
//! Sealed history is summed and retired payment texts are read off the state machine's thread, however long that takes. Then
//! commands are blocked while the newer records are added and the book is compared with the totals.

use super::{ShardReader, encode_protobuf, ledger_totals_to_wire, trial_balance};
use crate::ShardMachine;
use crate::audit_cache::{SealedHistoryTotals, SharedSealedHistoryAudit};
use crate::books::ShardLedger;
use bytes::Bytes;
use fen_api::wire;
use fen_base::error::ServeError;
use fen_ledger::{AUDIT_BATCH_LOANS, Audit, LedgerTotals, SealedAudit};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::Instant;

/// How long to wait for the log entry at which an audit is requested.
const AUDIT_LOG_ENTRY_TIMEOUT: Duration = Duration::from_secs(2);

impl ShardReader<'_> {
    /// Sums sealed history in preparation for later audits.
    pub(super) async fn precompute_sealed_audit_totals(&self) -> Result<Bytes, ServeError> {
        let cache = &self.proposer.audit_cache().0;
        // A caller that arrives while another computation is running shares its result.
        let Ok(mut cached) = cache.try_lock() else {
            drop(cache.lock().await);
            return Ok(Bytes::new());
        };
        if !cached.as_ref().is_some_and(SealedHistoryTotals::is_reusable) {
            *cached = None;
            *cached = Some(self.compute_sealed_totals().await?);
        }
        Ok(Bytes::new())
    }

    /// Returns the cached totals and [error](SealedHistoryTotals::payment_text_error), computing them if necessary.
    async fn cached_sealed_totals(&self) -> Result<(SharedSealedHistoryAudit, Option<String>), ServeError> {
        let mut cached = self.proposer.audit_cache().0.lock().await;
        let sums = match cached.take().filter(SealedHistoryTotals::is_fresh) {
            Some(sums) => sums,
            None => self.compute_sealed_totals().await?,
        };
        let sums = cached.insert(SealedHistoryTotals { was_used_by_audit: true, ..sums });
        Ok((sums.sealed_history_audit.clone(), sums.payment_text_error.clone()))
    }

    async fn find_payment_text_error(&self) -> Result<Option<String>, ServeError> {
        if !self.proposer.has_payment_texts() {
            return Ok(None);
        }
        let records = self.read_state(|machine| machine.books().customer_records_view().records).await?;
        let task = self.proposer.executor().run_blocking(move || records.verify_text_pages());
        let error = task.await.map_err(ServeError::internal)?.err();
        if error.is_some() {
            self.proposer.page_scrub_signal().notify_one();
        }
        Ok(error.map(|error| format!("payment purposes cannot be read: {error}")))
    }

    async fn compute_sealed_totals(&self) -> Result<SealedHistoryTotals, ServeError> {
        let started = Instant::now();
        let payment_text_error = self.find_payment_text_error().await?;
        let mut sealed_history_audit = self.read_state(|machine| SealedAudit::new(machine.shard())).await?;
        loop {
            let known_accounts = sealed_history_audit.known_accounts();
            let position =
                self.read_state(move |machine| machine.shard().audit_position(known_accounts)).await?;
            let task = self.proposer.executor().run_blocking(move || {
                let has_more = sealed_history_audit.sum_and_verify_until(&position);
                (sealed_history_audit, has_more)
            });
            let (updated, has_more) = task.await.map_err(ServeError::internal)?;
            if !has_more {
                let sealed_history_audit = Arc::new(Mutex::new(updated));
                return Ok(SealedHistoryTotals {
                    sealed_history_audit,
                    payment_text_error,
                    computed_at: Instant::now(),
                    compute_time: started.elapsed(),
                    was_used_by_audit: false,
                });
            }
            sealed_history_audit = updated;
        }
    }

    /// Audits the current state, or the state right after a given log entry. If no further entry arrives for
    /// a while, audits the state at that time.
    pub(super) async fn run_audit(&self, after_index: Option<u64>) -> Result<Bytes, ServeError> {
        let (sealed, payment_text_error) = self.cached_sealed_totals().await?;
        let audit = match after_index {
            Some(index) => self.audit_at_log_index(index, &sealed).await?,
            None => None,
        };
        let mut audit = match audit {
            Some(audit) => audit,
            None => self.read_state(move |machine| finish_replica_audit(machine, &sealed)).await?,
        };
        if !audit.faults.is_empty() {
            self.proposer.repair_signal().notify_one();
        }
        // This error concerns only the page scrubber, which has been woken already.
        audit.faults.extend(payment_text_error);
        Ok(encode_protobuf(&audit))
    }

    async fn audit_at_log_index(
        &self,
        index: u64,
        sealed: &SharedSealedHistoryAudit,
    ) -> Result<Option<wire::ReplicaVerification>, ServeError> {
        let (sender, receiver) = oneshot::channel();
        let sealed = sealed.clone();
        // The caller may have gone.
        let callback =
            Box::new(move |machine: &ShardMachine| drop(sender.send(finish_replica_audit(machine, &sealed))));
        let is_pending = self
            .proposer
            .group()
            .read_local(move |machine| machine.schedule_read_after_entry(index, callback))
            .await?;
        if !is_pending {
            return Ok(None);
        }
        Ok(tokio::time::timeout(AUDIT_LOG_ENTRY_TIMEOUT, receiver).await.ok().and_then(Result::ok))
    }
}

fn finish_replica_audit(
    machine: &ShardMachine,
    sealed: &SharedSealedHistoryAudit,
) -> wire::ReplicaVerification {
    let audit = sealed.lock().finish(machine.shard());
    build_replica_audit_report(machine.books(), &audit)
}

/// Builds a replica's audit report, including which state it audited.
fn build_replica_audit_report(books: &ShardLedger, audit: &Audit) -> wire::ReplicaVerification {
    let shard = books.shard();
    let internal_accounts =
        trial_balance(books).ledgers.into_iter().map(|totals| (totals.ledger, totals.own_accounts));
    let internal_accounts: BTreeMap<u32, u64> = internal_accounts.collect();
    let message = |(ledger, totals): (&u32, &LedgerTotals)| {
        ledger_totals_to_wire(*ledger, totals, internal_accounts.get(ledger).copied().unwrap_or(0))
    };
    wire::ReplicaVerification {
        group: 0,
        node: 0,
        commands: shard.applied().get(),
        digest: books.state_digest().to_vec(),
        accounts: audit.accounts,
        transfers: audit.transfers,
        burned_ids: audit.burned_ids,
        expiries: audit.expiries,
        open_pendings: audit.open_pendings,
        ledgers: audit.ledgers.iter().map(message).collect(),
        faults: audit.faults.clone(),
        loans: audit.loans,
    }
}

/// Checks a range of loans against their events. Reports those that differ and those that need review.
pub(super) fn audit_loans(books: &ShardLedger, first: u32) -> wire::VerifyLoansReply {
    let shard = books.shard();
    let loans = u32::try_from(shard.book().loans().len()).unwrap_or(u32::MAX);
    let findings =
        shard.book().loans().find_loans_needing_review(shard.book().accounts(), first, AUDIT_BATCH_LOANS);
    wire::VerifyLoansReply {
        next: first.saturating_add(AUDIT_BATCH_LOANS).min(loans),
        faults: shard.audit_loan_states(first),
        notes: findings.iter().map(ToString::to_string).collect(),
    }
}
