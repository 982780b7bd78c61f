//! What goes through all accounts or loans, kept for a while: on a large book it takes some tenths of a second.
//!
//! No page waits longer for it than [`PATIENCE`]. It shows what there was before, or says that it is being added up, and takes the new
//! figures in as soon as they are there. What somebody has done in this console is in every sum that they are shown as new.

use crate::query;
use crate::error::Error;
use fen_connection::{ConnectionError, Connection};
use std::any::Any;
use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use tokio::sync::watch;

/// How long a page waits for a sum: all of it is to answer within 100 milliseconds.
pub(crate) const WAIT_TIMEOUT: Duration = Duration::from_millis(60);
/// Sums are made so many times less often than they take: what looking costs the books is bounded, however many look.
const REFRESH_FACTOR: u32 = 30;
/// Nothing older is shown.
const AGE_MAX: Duration = Duration::from_mins(10);
/// Sums at once: of each person and question one.
const ENTRIES_MAX: usize = 256;
/// Why a sum was not made is told to who asks so soon after.
const ERROR_TTL: Duration = Duration::from_secs(5);

/// Who asked, and what.
type SumKey = (String, String);
/// A sum without its kind, as of [`asking`].
type Value = Arc<dyn Any + Send + Sync>;
/// How one is made.
pub(crate) type Calculation = Arc<dyn Fn(&dyn Connection) -> Result<Value, ConnectionError> + Send + Sync>;

/// For how long a sum is good.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Freshness {
    /// Until who asks has done something, or it has rested for long enough.
    UntilChanged,
    /// For so long, whatever happens.
    For(Duration),
}

/// A sum as a page gets it.
pub(crate) struct CachedSum<T: ?Sized = dyn Any + Send + Sync> {
    /// What there is, and how old it is.
    pub(crate) value_with_age: Option<(Arc<T>, Duration)>,
    /// Whether a newer one is being made.
    pub(crate) is_refreshing: bool,
}

struct Calculated {
    value: Value,
    /// When it was begun: what happened before is in it.
    started_at: Instant,
    duration: Duration,
    /// The changes that it has in it.
    changes: u64,
}

#[derive(Default)]
struct SumEntry {
    calculated: Option<Calculated>,
    /// Closes when the one that is being made is there.
    in_flight: Option<watch::Receiver<()>>,
    /// Why the last one was not made.
    error: Option<(Instant, Error)>,
}

#[derive(Default)]
struct SumCache {
    /// How often each person has changed something in this console.
    changes: HashMap<String, u64>,
    entries: HashMap<SumKey, SumEntry>,
}

impl SumCache {
    fn changes(&self, user: &str) -> u64 {
        self.changes.get(user).copied().unwrap_or(0)
    }
}

enum SumLookup {
    Hit(Value, Duration),
    /// Somebody makes it.
    InFlight(watch::Receiver<()>),
    /// Who asked is to make it, and closes this then.
    Miss(watch::Sender<()>),
}

/// See the module.
#[derive(Default)]
pub(crate) struct PageSums(Mutex<SumCache>);

impl PageSums {
    /// Somebody has changed something: their earlier sums are not new any more.
    pub(crate) fn invalidate(&self, user: &str) {
        *self.lock().changes.entry(user.to_owned()).or_default() += 1;
    }

    fn lock(&self) -> MutexGuard<'_, SumCache> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// What there is for somebody who asked at this moment.
    fn lookup(&self, key: &SumKey, freshness: Freshness, requested_at: Instant) -> Result<SumLookup, Error> {
        let mut lock = self.lock();
        let changes = lock.changes(&key.0);
        let is_live = |entry: &SumEntry| {
            entry.in_flight.as_ref().is_some_and(is_running)
                || entry.calculated.as_ref().is_some_and(|calculated| calculated.started_at.elapsed() <= AGE_MAX)
        };
        if !lock.entries.contains_key(key) && lock.entries.len() >= ENTRIES_MAX {
            lock.entries.retain(|_, entry| is_live(entry));
            if lock.entries.len() >= ENTRIES_MAX {
                lock.entries.clear();
            }
        }
        let entry = lock.entries.entry(key.clone()).or_default();
        if let Some((_, error)) = entry.error.take().filter(|(failed_at, _)| failed_at.elapsed() < ERROR_TTL) {
            return Err(error);
        }
        if let Some(calculated) = &entry.calculated {
            let age = calculated.started_at.elapsed();
            let is_fresh = calculated.started_at >= requested_at
                || match freshness {
                    Freshness::UntilChanged => calculated.changes == changes && age <= calculated.duration * REFRESH_FACTOR,
                    Freshness::For(ttl) => age <= ttl,
                };
            if is_fresh {
                return Ok(SumLookup::Hit(calculated.value.clone(), age));
            }
        }
        if let Some(in_flight) = entry.in_flight.clone().filter(is_running) {
            return Ok(SumLookup::InFlight(in_flight));
        }
        let (done, in_flight) = watch::channel(());
        entry.in_flight = Some(in_flight);
        Ok(SumLookup::Miss(done))
    }

    /// What there was before.
    fn stale_value(&self, key: &SumKey) -> Option<(Value, Duration)> {
        let lock = self.lock();
        let calculated = lock.entries.get(key)?.calculated.as_ref()?;
        Some((calculated.value.clone(), calculated.started_at.elapsed())).filter(|(_, age)| *age <= AGE_MAX)
    }

    fn store(&self, key: &SumKey, calculated: Result<Calculated, Error>) {
        let mut lock = self.lock();
        let entry = lock.entries.entry(key.clone()).or_default();
        match calculated {
            Ok(calculated) => entry.calculated = Some(calculated),
            Err(error) => entry.error = Some((Instant::now(), error)),
        }
        entry.in_flight = None;
    }
}

/// Whether somebody is still at it.
fn is_running(in_flight: &watch::Receiver<()>) -> bool {
    in_flight.has_changed().is_ok()
}

impl<T: Send + Sync + 'static> CachedSum<T> {
    /// Of this kind.
    pub(crate) fn downcast(sum: CachedSum) -> Self {
        let value_with_age = sum.value_with_age.and_then(|(value, age)| Some((value.downcast().ok()?, age)));
        Self { value_with_age, is_refreshing: sum.is_refreshing }
    }
}

impl PageSums {
    /// What there is of a sum after a while, such as [`PATIENCE`]. Where nobody makes it, it is made behind the pages.
    ///
    /// # Errors
    /// The page that says why there is no answer.
    pub(crate) async fn get_or_calculate(
        self: &Arc<Self>,
        connection: &Arc<dyn Connection>,
        key: SumKey,
        (freshness, timeout): (Freshness, Duration),
        calculation: Calculation,
    ) -> Result<CachedSum, Error> {
        let requested_at = Instant::now();
        let deadline = tokio::time::Instant::now() + timeout;
        loop {
            let mut in_flight = match self.lookup(&key, freshness, requested_at)? {
                SumLookup::Hit(value, age) => {
                    return Ok(CachedSum { value_with_age: Some((value, age)), is_refreshing: false });
                }
                SumLookup::InFlight(in_flight) => in_flight,
                SumLookup::Miss(done) => {
                    let in_flight = done.subscribe();
                    tokio::spawn(self.clone().calculate(connection.clone(), key.clone(), calculation.clone(), done));
                    in_flight
                }
            };
            if tokio::time::timeout_at(deadline, in_flight.changed()).await.is_err() {
                return Ok(CachedSum { value_with_age: self.stale_value(&key), is_refreshing: true });
            }
        }
    }

    /// Makes a sum, and closes `done` when it is there.
    async fn calculate(
        self: Arc<Self>,
        connection: Arc<dyn Connection>,
        key: SumKey,
        calculation: Calculation,
        done: watch::Sender<()>,
    ) {
        let (started_at, changes) = (Instant::now(), self.lock().changes(&key.0));
        let result = query::run_query(connection, query::erase_query(move |connection| calculation(connection))).await;
        let calculated = |result| Calculated { value: query::result(result), started_at, duration: started_at.elapsed(), changes };
        self.store(&key, result.map(calculated));
        drop(done);
    }
}
