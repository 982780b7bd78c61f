//! Detects that this process has just resumed from a pause, such as a stopped process or a frozen container.
//!
//! Requests wait in the operating system's buffers during a pause, and carry no sign of their age. Their clients may have
//! completed them on another node since; see `node/router/peers/late_commands.rs`. Such a client has closed its connection or
//! stream, which the node reads just after the request. A short delay therefore lets the node cancel the request. A starved node looks
//! like a paused one, so a rejection would also fail clients that are still waiting.
//!
//! **Limits.** A pause that also stops the monotonic clock, as some hypervisors do, is not detected.

use crate::poll_tick::PollTick;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::Instant;

const TICK_INTERVAL: Duration = Duration::from_millis(500);
/// The shortest gap between two ticks that counts as a pause. The client libraries leave a frozen node after twice this time.
const PAUSE_MS_MIN: u64 = 2_000;
/// The time that the node is given to read the requests that arrived during a pause.
const RECOVERY_MS: u64 = 2_000;
/// The time that the node is given to notice that the client of such a request has disconnected.
const DISCONNECT_DELAY: Duration = Duration::from_millis(500);

/// See the module documentation. Cheap to clone.
#[derive(Clone)]
pub struct PauseDetector(Arc<Ticks>);

/// Times are in milliseconds since `origin`.
struct Ticks {
    origin: Instant,
    /// `u64::MAX` before the first tick.
    last_tick_ms: AtomicU64,
    recovery_end_ms: AtomicU64,
}

impl Default for PauseDetector {
    fn default() -> Self {
        Self(Arc::new(Ticks {
            origin: Instant::now(),
            last_tick_ms: AtomicU64::new(u64::MAX),
            recovery_end_ms: AtomicU64::new(0),
        }))
    }
}

impl PauseDetector {
    /// Watches for pauses until the future is dropped.
    pub async fn run(&self, poll_tick: PollTick) {
        loop {
            self.tick();
            poll_tick.sleep_at_most(TICK_INTERVAL).await;
        }
    }

    /// Returns the time until which the settings in a request that is read now are delayed, if they are.
    pub fn delay_end(&self) -> Option<Instant> {
        self.has_just_resumed().then(|| Instant::now() + DISCONNECT_DELAY)
    }

    /// Returns whether a request that is read now may have arrived during a pause.
    fn has_just_resumed(&self) -> bool {
        let now_ms = self.now_ms();
        // A request can be read before the first tick after the pause.
        self.is_tick_overdue(now_ms) || now_ms < self.0.recovery_end_ms.load(Ordering::Acquire)
    }

    fn tick(&self) {
        let now_ms = self.now_ms();
        if self.is_tick_overdue(now_ms) {
            self.0.recovery_end_ms.store(now_ms.saturating_add(RECOVERY_MS), Ordering::Release);
        }
        self.0.last_tick_ms.store(now_ms, Ordering::Release);
    }

    fn is_tick_overdue(&self, now_ms: u64) -> bool {
        now_ms.saturating_sub(self.0.last_tick_ms.load(Ordering::Acquire)) >= PAUSE_MS_MIN
    }

    fn now_ms(&self) -> u64 {
        u64::try_from(self.0.origin.elapsed().as_millis()).unwrap_or(u64::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::advance;

    #[tokio::test(start_paused = true)]
    async fn pause_is_reported_from_its_end_until_the_node_has_recovered() {
        let detector = PauseDetector::default();
        advance(Duration::from_mins(1)).await;
        assert!(!detector.has_just_resumed(), "a slow start is not a pause");
        detector.tick();
        advance(Duration::from_millis(PAUSE_MS_MIN - 1)).await;
        assert!(!detector.has_just_resumed());
        advance(Duration::from_millis(1)).await;
        assert!(detector.has_just_resumed(), "before the next tick");
        detector.tick();
        advance(Duration::from_millis(RECOVERY_MS - 1)).await;
        detector.tick();
        assert!(detector.has_just_resumed());
        advance(Duration::from_millis(1)).await;
        assert!(!detector.has_just_resumed());
    }
}
