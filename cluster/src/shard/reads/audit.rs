//! What a member finds when it adds its books up again.
//!
//! Sealed history is added up beside the machine's thread, however long that takes. Then commands wait while what came since is added, and
//! the book is held against it all.

use super::{ShardReader, encoded, totals, totals_message};
use crate::error::ServeError;
use crate::shard::ShardMachine;
use crate::shard::books::ShardLedger;
use bytes::Bytes;
use fen_api::wire;
use fen_ledger::{Audit, LIVES, LedgerTotals, SealedAudit};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::Instant;

/// How long is waited for an entry behind which somebody wants to look.
const ENTRY_TIMEOUT: Duration = Duration::from_secs(2);
/// So long at least what was added up is kept for the audits that follow: it takes some memory for each account.
const CACHE_TTL_MIN: Duration = Duration::from_mins(1);

type SharedSealedAudit = Arc<Mutex<SealedAudit>>;

/// Sealed history that was added up.
struct SealedTotals {
    sealed: SharedSealedAudit,
    computed_at: Instant,
    compute_time: Duration,
    /// Whether an audit was made with them: the next one reads every file again.
    is_used: bool,
}

impl SealedTotals {
    /// Whether they wait for other members that are still at it: who waits for all of them asks again.
    fn is_reusable(&self) -> bool {
        !self.is_used && self.is_fresh()
    }

    /// What took long is kept as long.
    fn is_fresh(&self) -> bool {
        self.computed_at.elapsed() < self.compute_time.max(CACHE_TTL_MIN)
    }
}

/// The sums that a member made last.
#[derive(Clone, Default)]
pub(crate) struct AuditCache(Arc<tokio::sync::Mutex<Option<SealedTotals>>>);

impl AuditCache {
    /// Lets go of them once nobody needs them any more.
    pub(crate) fn evict_expired(&self) {
        if let Ok(mut cached) = self.0.try_lock() {
            cached.take_if(|sums| !sums.is_fresh());
        }
    }
}

impl ShardReader<'_> {
    /// Adds up sealed history for the audits that follow.
    pub(super) async fn audit_history(&self) -> Result<Bytes, ServeError> {
        let cache = &self.proposer.audit_cache().0;
        // Who comes while another one's is under way has that.
        let Ok(mut cached) = cache.try_lock() else {
            drop(cache.lock().await);
            return Ok(Bytes::new());
        };
        if !cached.as_ref().is_some_and(SealedTotals::is_reusable) {
            *cached = None;
            *cached = Some(self.compute_totals().await?);
        }
        Ok(Bytes::new())
    }

    /// What was added up just now, or is.
    async fn cached_totals(&self) -> Result<SharedSealedAudit, ServeError> {
        let mut cached = self.proposer.audit_cache().0.lock().await;
        let sums = match cached.take().filter(SealedTotals::is_fresh) {
            Some(sums) => sums,
            None => self.compute_totals().await?,
        };
        Ok(cached.insert(SealedTotals { is_used: true, ..sums }).sealed.clone())
    }

    async fn compute_totals(&self) -> Result<SealedTotals, ServeError> {
        let started = Instant::now();
        let mut sealed = self.read_state(|machine| SealedAudit::new(machine.shard())).await?;
        loop {
            let known_accounts = sealed.known_accounts();
            let position = self.read_state(move |machine| machine.shard().audit_place(known_accounts)).await?;
            let task = self.proposer.executor().run_blocking(move || {
                let has_more = sealed.add_up(&position);
                (sealed, has_more)
            });
            let (updated, has_more) = task.await.map_err(|error| ServeError::Unavailable(error.to_string()))?;
            if !has_more {
                let sealed = Arc::new(Mutex::new(updated));
                return Ok(SealedTotals {
                    sealed,
                    computed_at: Instant::now(),
                    compute_time: started.elapsed(),
                    is_used: false,
                });
            }
            sealed = updated;
        }
    }

    /// The books as they are, or as they are behind an entry of the log; where no further one comes for a while, as they are then.
    pub(super) async fn audit(&self, after_index: Option<u64>) -> Result<Bytes, ServeError> {
        let sealed = self.cached_totals().await?;
        let audit = match after_index {
            Some(index) => self.audit_after(index, &sealed).await?,
            None => None,
        };
        let audit = match audit {
            Some(audit) => audit,
            None => self.read_state(move |machine| finish(machine, &sealed)).await?,
        };
        if !audit.faults.is_empty() {
            self.proposer.repair_signal().notify_one();
        }
        Ok(encoded(&audit))
    }

    async fn audit_after(
        &self,
        index: u64,
        sealed: &SharedSealedAudit,
    ) -> Result<Option<wire::MemberAudit>, ServeError> {
        let (sender, receiver) = oneshot::channel();
        let sealed = sealed.clone();
        // The caller may have gone.
        let callback = Box::new(move |machine: &ShardMachine| drop(sender.send(finish(machine, &sealed))));
        let is_pending = self.proposer.group().read_local(move |machine| machine.read_after(index, callback)).await?;
        if !is_pending {
            return Ok(None);
        }
        Ok(tokio::time::timeout(ENTRY_TIMEOUT, receiver).await.ok().and_then(Result::ok))
    }
}

fn finish(machine: &ShardMachine, sealed: &SharedSealedAudit) -> wire::MemberAudit {
    let audit = sealed.lock().unwrap_or_else(PoisonError::into_inner).finish(machine.shard());
    audit_message(machine.books(), &audit)
}

/// What a member found, and which books it looked at.
fn audit_message(books: &ShardLedger, audit: &Audit) -> wire::MemberAudit {
    let shard = books.shard();
    let internal_accounts = totals(books).ledgers.into_iter().map(|totals| (totals.ledger, totals.own_accounts));
    let internal_accounts: BTreeMap<u32, u64> = internal_accounts.collect();
    let message = |(ledger, totals): (&u32, &LedgerTotals)| {
        totals_message(*ledger, totals, internal_accounts.get(ledger).copied().unwrap_or(0))
    };
    wire::MemberAudit {
        group: 0,
        node: 0,
        commands: shard.applied().get(),
        digest: books.digest().to_vec(),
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

/// Which of some loans this member finds to be other than their events say.
pub(super) fn audit_loans(books: &ShardLedger, first: u32) -> wire::VerifyLoansReply {
    let shard = books.shard();
    let loans = u32::try_from(shard.book().loans().len()).unwrap_or(u32::MAX);
    wire::VerifyLoansReply { next: first.saturating_add(LIVES).min(loans), faults: shard.audit_lives(first) }
}
