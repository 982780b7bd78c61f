//! Bounds how long a command waits in a shard's queue.
//!
//! The queue's size limits do not bound its delay. On a slow shard every command could reach the head just before
//! its deadline, be executed too late, and be retried: the shard would be fully loaded and complete nothing.

use fen_base::entry_batch::BODY_BYTES_MAX;
use std::time::Duration;

/// The queueing delay beyond which a command may be shed. A call's default timeout is ten times as long.
const QUEUEING_DELAY_MAX: Duration = Duration::from_secs(1);

/// Returns whether to reject the command at the head of the queue. That requires enough commands behind it to
/// fill an entry batch, if they have its size, so shedding never idles the shard and a brief stall rejects nothing.
pub(super) fn should_shed(waited: Duration, bytes: usize, commands_behind: usize) -> bool {
    waited > QUEUEING_DELAY_MAX && bytes.saturating_mul(commands_behind) >= BODY_BYTES_MAX
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::VecDeque;

    /// Offers 15 commands a second for a minute to a shard that executes 5, and returns the number executed and
    /// the longest wait among them.
    fn simulate_overload(bytes: usize) -> (usize, Duration) {
        let (mut queue, mut executed, mut longest) = (VecDeque::new(), 0, Duration::ZERO);
        for now in (0..300).map(|step| Duration::from_millis(200) * step) {
            queue.extend([now; 3]);
            while let Some(arrival) = queue.pop_front() {
                let waited = now.saturating_sub(arrival);
                if !should_shed(waited, bytes, queue.len()) {
                    (executed, longest) = (executed + 1, longest.max(waited));
                    break;
                }
            }
        }
        (executed, longest)
    }

    #[test]
    fn threefold_overload_keeps_throughput_and_bounds_delay() {
        assert_eq!(simulate_overload(BODY_BYTES_MAX / 8), (300, QUEUEING_DELAY_MAX));
    }

    #[test]
    fn commands_that_fit_into_one_batch_survive_a_stall() {
        assert!(!should_shed(Duration::from_secs(9), 128, 1_024));
        assert!(!should_shed(Duration::from_secs(9), BODY_BYTES_MAX, 0));
    }
}
