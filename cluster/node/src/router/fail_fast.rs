//! Limits how many requests wait for a lost shard, among those whose clients have asked to
//! [fail fast](fen_api::FAIL_FAST_METADATA_KEY).
//!
//! A waiting request holds a connection, a stream or a thread that its client also needs for healthy shards. Slow
//! requests therefore probe their shard, and share these probes. An *outage* starts when the probes have failed for longer
//! than a failover takes. A few requests then continue to wait and to probe, and all others are rejected.
//!
//! **Invariants.** A leader election rejects no request. An outage ends with the shard's first response, or when no probe
//! has confirmed it for `OUTAGE_LIFETIME`. A rejected request has an unknown outcome, like one that timed out.
//!
//! Only a shard that owes this node a response is probed. A probe costs more than a request, so probes of every shard that a
//! slow batch involves would keep a busy cluster overloaded. Long election timeouts allow for slow nodes, and delay probes too.
//!
//! A shard without traffic is not probed, so it can recover unnoticed. The first probe after such a pause therefore has
//! `PROBE_INTERVAL` to succeed before any request is rejected.

mod availability;
mod payee_shards;

use super::timing::RequestTiming;
use super::{PEER_TIMEOUT, ShardRouter};
use fen_base::error::ServeError;
use fen_raft::GroupId;
use fen_shard::caller::Caller;
use parking_lot::{Mutex, MutexGuard};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Notify, Semaphore};
use tokio::time::{Instant, sleep};

/// The number of requests that may wait for one shard during its outage. It is far below the 256 connections of a client
/// and the 512 blocking threads of a node, because the loss of two nodes can stop several shards.
const WAITING_REQUESTS_MAX: usize = 16;
/// The least time after which a request is slow, and the interval between the probes of a shard that does not respond.
const PROBE_INTERVAL: Duration = Duration::from_millis(250);
/// The least time for which a shard is not probed after any response, so that probes do not add to an overload.
const PROBE_INTERVAL_AFTER_RESPONSE: Duration = Duration::from_secs(1);
/// How long failed probes are remembered.
const OUTAGE_LIFETIME: Duration = Duration::from_secs(3);
/// The most events in an applied batch that is rejected without delay.
const SMALL_BATCH_EVENTS_MAX: usize = 256;
/// The delay for each event of a larger batch. It limits the retries that a node's rejections cause to 8 MB of log per second.
const REJECTION_DELAY_PER_EVENT: Duration = Duration::from_micros(16);

tokio::task_local! {
    /// Set while a task's requests wait for their shards regardless of the caller's preference.
    static EXEMPT: ();
}

/// Runs work whose requests never fail fast.
pub async fn without_fail_fast<T>(work: impl Future<Output = T>) -> T {
    EXEMPT.scope((), work).await
}

/// A node's knowledge of outages, and its limit on the requests that wait for them. See the module documentation.
#[derive(Default)]
pub struct FailFastLimiter {
    timing: RequestTiming,
    /// The shards that have had a slow request.
    probes_by_shard: Mutex<BTreeMap<GroupId, ShardProbes>>,
    /// Notified by each failed probe of a shard that has an outage.
    outage_confirmed: Notify,
    /// Held while the rejection of a large batch is delayed.
    large_batch_rejection: tokio::sync::Mutex<()>,
}

struct ShardProbes {
    next_probe_at: Instant,
    /// The start time of the first probe after the last pause in probing.
    resumed_at: Option<Instant>,
    last_response_at: Option<Instant>,
    /// The start times of the first and the last probe that have failed since the last response.
    failures: Option<(Instant, Instant)>,
    waiting_permits: Arc<Semaphore>,
}

impl ShardProbes {
    fn new() -> Self {
        Self {
            next_probe_at: Instant::now(),
            resumed_at: None,
            last_response_at: None,
            failures: None,
            waiting_permits: Arc::new(Semaphore::new(WAITING_REQUESTS_MAX)),
        }
    }

    fn recent_failures(&self) -> Option<(Instant, Instant)> {
        self.failures.filter(|(_, last)| last.elapsed() < OUTAGE_LIFETIME)
    }
}

impl FailFastLimiter {
    pub(super) fn new(timing: RequestTiming) -> Self {
        Self { timing, ..Self::default() }
    }

    pub(super) fn timing(&self) -> RequestTiming {
        self.timing
    }

    /// Returns whether a shard is known to be down.
    pub fn has_outage(&self, group: GroupId) -> bool {
        self.outage_permits(group).is_some()
    }

    /// Returns whether any shard is known to be down.
    pub fn has_any_outage(&self) -> bool {
        self.lock_probes().values().any(|probes| self.shows_outage(probes))
    }

    /// Returns once any shard has an outage. It sends no probe and sets no timer.
    async fn wait_for_any_outage(&self) {
        let confirmed = self.outage_confirmed.notified();
        if !self.has_any_outage() {
            confirmed.await;
        }
    }

    /// Runs a request, unless its shard has an outage and too many others are waiting. `probe` returns whether the shard has a
    /// reachable leader.
    async fn run_request<T, F: Future<Output = bool>>(
        &self,
        group: GroupId,
        request: impl Future<Output = Result<T, ServeError>>,
        probe: impl Fn() -> F,
    ) -> Result<T, ServeError> {
        let response = tokio::select! {
            biased;
            rejection = self.wait_for_rejection(group, probe) => Err(rejection),
            result = request => result,
        }?;
        self.record_response(group);
        Ok(response)
    }

    /// Returns once a request must stop waiting for a shard.
    async fn wait_for_rejection<F: Future<Output = bool>>(
        &self,
        group: GroupId,
        probe: impl Fn() -> F,
    ) -> ServeError {
        let mut permit = None;
        loop {
            if permit.is_none()
                && let Some(permits) = self.outage_permits(group)
            {
                let Ok(acquired) = permits.try_acquire_owned() else {
                    if self.has_just_resumed_probing(group) {
                        sleep(PROBE_INTERVAL).await;
                        continue;
                    }
                    let reason = "it has no leader, and too many requests are waiting for it";
                    return ServeError::no_quorum(reason).attribute_to_shard(group);
                };
                permit = Some(acquired);
            } else {
                self.wait_until_next_check(group).await;
            }
            self.probe_if_due(group, &probe).await;
        }
    }

    /// Waits until a slow request should probe its shard, or look for an outage, again.
    async fn wait_until_next_check(&self, group: GroupId) {
        let delay = self.timing.leader_check_delay(PROBE_INTERVAL);
        let is_suspected = delay > PROBE_INTERVAL
            && self.lock_probes().get(&group).is_some_and(|probes| probes.recent_failures().is_some());
        sleep(if is_suspected { PROBE_INTERVAL } else { delay }).await;
    }

    async fn probe_if_due<F: Future<Output = bool>>(&self, group: GroupId, probe: &impl Fn() -> F) {
        let Some(started_at) = self.start_probe_if_due(group) else { return };
        // Boxed because few requests get here.
        if Box::pin(probe()).await {
            self.record_response(group);
        } else {
            self.record_failed_probe(group, started_at);
        }
    }

    /// Delays the rejection of a batch that its payers' shard has applied. Each retry writes the batch to that healthy shard's
    /// log again, so large batches are rejected one at a time.
    async fn pace_rejection(&self, event_count: usize) {
        if event_count > SMALL_BATCH_EVENTS_MAX {
            let _guard = self.large_batch_rejection.lock().await;
            sleep(REJECTION_DELAY_PER_EVENT.saturating_mul(u32::try_from(event_count).unwrap_or(u32::MAX)))
                .await;
        }
    }

    /// Returns the permits to wait for a shard, if it has an outage.
    fn outage_permits(&self, group: GroupId) -> Option<Arc<Semaphore>> {
        let all = self.lock_probes();
        all.get(&group)
            .filter(|probes| self.shows_outage(probes))
            .map(|probes| probes.waiting_permits.clone())
    }

    fn shows_outage(&self, probes: &ShardProbes) -> bool {
        probes.recent_failures().is_some_and(|(first, last)| last - first >= self.timing.failover_timeout())
    }

    fn has_just_resumed_probing(&self, group: GroupId) -> bool {
        let resumed_at = self.lock_probes().get(&group).and_then(|probes| probes.resumed_at);
        resumed_at.is_some_and(|at| at.elapsed() < PROBE_INTERVAL)
    }

    fn start_probe_if_due(&self, group: GroupId) -> Option<Instant> {
        let mut all = self.lock_probes();
        let (probes, now) = (all.entry(group).or_insert_with(ShardProbes::new), Instant::now());
        if now < probes.next_probe_at {
            return None;
        }
        if now > probes.next_probe_at + PROBE_INTERVAL {
            probes.resumed_at = Some(now);
        }
        probes.next_probe_at = now + PROBE_INTERVAL;
        Some(now)
    }

    pub(super) fn record_response(&self, group: GroupId) {
        if let Some(probes) = self.lock_probes().get_mut(&group) {
            let now = Instant::now();
            (probes.last_response_at, probes.failures) = (Some(now), None);
            probes.next_probe_at = now + self.timing.leader_check_delay(PROBE_INTERVAL_AFTER_RESPONSE);
        }
    }

    /// A probe counts from its start, because it can wait for a lost leader while the other replicas elect a new one.
    fn record_failed_probe(&self, group: GroupId, started_at: Instant) {
        if let Some(probes) = self.lock_probes().get_mut(&group)
            && probes.last_response_at < Some(started_at)
        {
            let (first, last) = probes.recent_failures().unwrap_or((started_at, started_at));
            probes.failures = Some((first.min(started_at), last.max(started_at)));
            if self.shows_outage(probes) {
                self.outage_confirmed.notify_waiters();
            }
        }
    }

    fn lock_probes(&self) -> MutexGuard<'_, BTreeMap<GroupId, ShardProbes>> {
        self.probes_by_shard.lock()
    }
}

impl ShardRouter {
    /// Returns this node's record of the shards that are down.
    pub fn fail_fast_limiter(&self) -> &FailFastLimiter {
        &self.fail_fast_limiter
    }

    /// Runs a request to a shard, under the limit if its caller fails fast. The requests that this node makes to serve it are
    /// exempt, as they are on any other leader. Their early errors would only be retried here.
    pub(super) async fn run_or_fail_fast<T>(
        &self,
        group: GroupId,
        request: impl Future<Output = Result<T, ServeError>>,
    ) -> Result<T, ServeError> {
        if !Caller::current_fails_fast() || EXEMPT.try_get().is_ok() {
            return request.await;
        }
        self.fail_fast_limiter
            .run_request(group, without_fail_fast(request), || self.has_reachable_leader(group))
            .await
    }

    /// Returns once a request that depends on a shard indirectly must stop waiting for it.
    pub async fn wait_for_fail_fast_rejection(&self, group: GroupId) -> ServeError {
        self.fail_fast_limiter.wait_for_rejection(group, || self.has_reachable_leader(group)).await
    }

    async fn has_reachable_leader(&self, group: GroupId) -> bool {
        self.probe_shard(group, Instant::now() + PEER_TIMEOUT).await.is_ok()
    }
}

#[cfg(test)]
mod tests;
