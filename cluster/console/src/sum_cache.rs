//! A cache for aggregates over all accounts or loans, which take a few hundred milliseconds on a large
//! ledger.
//!
//! No page waits longer than [`AGGREGATE_WAIT_TIMEOUT`] for an aggregate. It shows the previous value or a notice that
//! the calculation is running, and loads the new value as soon as it is ready. An aggregate that is shown to
//! a user as current includes everything that user has done in this console.

use crate::error::Error;
use crate::i18n::{MessageCatalog, with_language};
use crate::query;
use fen_connection::{Connection, ConnectionError};
use std::any::Any;
use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use tokio::sync::watch;

/// How long a page waits for an aggregate. The whole page should respond within 100 milliseconds.
pub(crate) const AGGREGATE_WAIT_TIMEOUT: Duration = Duration::from_millis(60);
/// An aggregate stays fresh for this multiple of its calculation time, which bounds the load on the ledger
/// however many users view it.
const TTL_TO_CALCULATION_TIME_RATIO: u32 = 30;
/// The maximum age of a value that is shown.
const STALE_VALUE_AGE_MAX: Duration = Duration::from_mins(10);
/// The maximum number of cached aggregates. There is one per user and query.
const ENTRIES_MAX: usize = 256;

/// The user and the name of the query.
type AggregateCacheKey = (String, String);
/// A type-erased aggregate, as in [`query`].
type TypeErasedAggregate = Arc<dyn Any + Send + Sync>;
/// A function that calculates an aggregate.
pub(crate) type AggregateFn =
    Arc<dyn Fn(&dyn Connection) -> Result<TypeErasedAggregate, ConnectionError> + Send + Sync>;

/// How long a cached aggregate stays fresh.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum FreshnessPolicy {
    /// Until the user changes something, or the refresh interval elapses.
    UntilChanged,
    /// For a fixed duration, regardless of changes.
    FixedDuration(Duration),
}

/// An aggregate as returned to a page.
pub(crate) struct CachedAggregate<T: ?Sized = dyn Any + Send + Sync> {
    /// The cached value, if any, and its age.
    pub(crate) value_with_age: Option<(Arc<T>, Duration)>,
    /// Whether a newer value is being calculated.
    pub(crate) is_refreshing: bool,
}

struct CalculatedAggregate {
    value: TypeErasedAggregate,
    /// When the calculation started. The value includes everything before that.
    started_at: Instant,
    calculation_duration: Duration,
    /// The user's change count when the calculation started.
    user_change_count_at_start: u64,
}

#[derive(Default)]
struct AggregateCacheEntry {
    cached_value: Option<CalculatedAggregate>,
    /// Closes when the running calculation finishes.
    running_calculation: Option<watch::Receiver<()>>,
    /// When and why the last calculation failed. Until one succeeds, pages show this instead of an older value.
    last_error: Option<(Instant, Error)>,
}

#[derive(Default)]
struct AggregateCacheState {
    /// The number of changes that each user has made in this console.
    change_count_by_user: HashMap<String, u64>,
    entries: HashMap<AggregateCacheKey, AggregateCacheEntry>,
}

impl AggregateCacheState {
    fn user_change_count(&self, user: &str) -> u64 {
        self.change_count_by_user.get(user).copied().unwrap_or(0)
    }
}

enum AggregateCacheLookup {
    Hit(TypeErasedAggregate, Duration),
    /// Another task is calculating it.
    InFlight(watch::Receiver<()>),
    /// The caller must calculate it and then drop this sender.
    Miss(watch::Sender<()>),
}

/// The aggregate cache. See the module documentation.
#[derive(Default)]
pub(crate) struct AggregateCache(Mutex<AggregateCacheState>);

impl AggregateCache {
    /// Records that a user changed something, which makes their cached aggregates stale.
    pub(crate) fn invalidate_for_user(&self, user: &str) {
        *self.lock().change_count_by_user.entry(user.to_owned()).or_default() += 1;
    }

    /// Discards all aggregates, including those that are otherwise kept for a fixed time.
    pub(crate) fn clear(&self) {
        self.lock().entries.clear();
    }

    fn lock(&self) -> MutexGuard<'_, AggregateCacheState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Looks up the aggregate for a request made at the given time.
    fn lookup(
        &self,
        key: &AggregateCacheKey,
        freshness: FreshnessPolicy,
        requested_at: Instant,
    ) -> Result<AggregateCacheLookup, Error> {
        let mut cache = self.lock();
        let changes = cache.user_change_count(&key.0);
        let is_live = |entry: &AggregateCacheEntry| {
            entry.running_calculation.as_ref().is_some_and(is_running)
                || entry
                    .cached_value
                    .as_ref()
                    .is_some_and(|calculated| calculated.started_at.elapsed() <= STALE_VALUE_AGE_MAX)
        };
        if !cache.entries.contains_key(key) && cache.entries.len() >= ENTRIES_MAX {
            cache.entries.retain(|_, entry| is_live(entry));
            if cache.entries.len() >= ENTRIES_MAX {
                cache.entries.clear();
            }
        }
        let entry = cache.entries.entry(key.clone()).or_default();
        if let Some((_, error)) =
            entry.last_error.as_ref().filter(|(failed_at, _)| *failed_at >= requested_at)
        {
            return Err(error.clone());
        }
        if let Some(calculated) = &entry.cached_value {
            let age = calculated.started_at.elapsed();
            let is_fresh = calculated.started_at >= requested_at
                || match freshness {
                    FreshnessPolicy::UntilChanged => {
                        calculated.user_change_count_at_start == changes
                            && age <= calculated.calculation_duration * TTL_TO_CALCULATION_TIME_RATIO
                    }
                    FreshnessPolicy::FixedDuration(ttl) => age <= ttl,
                };
            if is_fresh {
                return Ok(AggregateCacheLookup::Hit(calculated.value.clone(), age));
            }
        }
        if let Some(in_flight) = entry.running_calculation.clone().filter(is_running) {
            return Ok(AggregateCacheLookup::InFlight(in_flight));
        }
        let (done, in_flight) = watch::channel(());
        entry.running_calculation = Some(in_flight);
        Ok(AggregateCacheLookup::Miss(done))
    }

    /// Returns the previous value, even if it is stale, or the previous error.
    fn stale_value(&self, key: &AggregateCacheKey) -> Result<Option<(TypeErasedAggregate, Duration)>, Error> {
        let cache = self.lock();
        let Some(entry) = cache.entries.get(key) else { return Ok(None) };
        if let Some((_, error)) = &entry.last_error {
            return Err(error.clone());
        }
        let found = entry
            .cached_value
            .as_ref()
            .map(|calculated| (calculated.value.clone(), calculated.started_at.elapsed()));
        Ok(found.filter(|(_, age)| *age <= STALE_VALUE_AGE_MAX))
    }

    fn store(&self, key: &AggregateCacheKey, calculated: Result<CalculatedAggregate, Error>) {
        let mut cache = self.lock();
        let entry = cache.entries.entry(key.clone()).or_default();
        match calculated {
            Ok(calculated) => (entry.cached_value, entry.last_error) = (Some(calculated), None),
            Err(error) => entry.last_error = Some((Instant::now(), error)),
        }
        entry.running_calculation = None;
    }
}

/// Returns whether the calculation is still running.
fn is_running(in_flight: &watch::Receiver<()>) -> bool {
    in_flight.has_changed().is_ok()
}

impl<T: Send + Sync + 'static> CachedAggregate<T> {
    /// Returns the value, if there is one yet.
    pub(crate) fn value(&self) -> Option<&T> {
        self.value_with_age.as_ref().map(|(value, _)| &**value)
    }

    /// Returns the `data-live` attribute of the element that shows the value.
    pub(crate) fn refresh(&self) -> Option<&'static str> {
        self.is_refreshing.then_some("soon")
    }

    /// Downcasts a type-erased aggregate to `T`.
    pub(crate) fn downcast(sum: CachedAggregate) -> Self {
        let value_with_age = sum.value_with_age.and_then(|(value, age)| Some((value.downcast().ok()?, age)));
        Self { value_with_age, is_refreshing: sum.is_refreshing }
    }
}

impl AggregateCache {
    /// Returns whatever value is available within a timeout such as [`AGGREGATE_WAIT_TIMEOUT`]. Starts a background
    /// calculation if one is needed and none is running.
    ///
    /// # Errors
    /// Returns the error page that explains why the aggregate is unavailable.
    pub(crate) async fn get_or_calculate(
        self: &Arc<Self>,
        connection: &Arc<dyn Connection>,
        key: AggregateCacheKey,
        (freshness, timeout): (FreshnessPolicy, Duration),
        calculation: AggregateFn,
    ) -> Result<CachedAggregate, Error> {
        let requested_at = Instant::now();
        let deadline = tokio::time::Instant::now() + timeout;
        loop {
            let mut in_flight = match self.lookup(&key, freshness, requested_at)? {
                AggregateCacheLookup::Hit(value, age) => {
                    return Ok(CachedAggregate { value_with_age: Some((value, age)), is_refreshing: false });
                }
                AggregateCacheLookup::InFlight(in_flight) => in_flight,
                AggregateCacheLookup::Miss(done) => {
                    let in_flight = done.subscribe();
                    let work = self.clone().calculate_and_store(
                        connection.clone(),
                        key.clone(),
                        calculation.clone(),
                        done,
                    );
                    tokio::spawn(with_language(MessageCatalog::current(), work));
                    in_flight
                }
            };
            if tokio::time::timeout_at(deadline, in_flight.changed()).await.is_err() {
                return Ok(CachedAggregate { value_with_age: self.stale_value(&key)?, is_refreshing: true });
            }
        }
    }

    /// Calculates an aggregate and drops `done` once it is stored.
    async fn calculate_and_store(
        self: Arc<Self>,
        connection: Arc<dyn Connection>,
        key: AggregateCacheKey,
        calculation: AggregateFn,
        done: watch::Sender<()>,
    ) {
        let (started_at, user_change_count_at_start) =
            (Instant::now(), self.lock().user_change_count(&key.0));
        let result = query::run_query(connection, move |connection| calculation(connection)).await;
        let calculated = |value| CalculatedAggregate {
            value,
            started_at,
            calculation_duration: started_at.elapsed(),
            user_change_count_at_start,
        };
        self.store(&key, result.map(calculated));
        drop(done);
    }
}
