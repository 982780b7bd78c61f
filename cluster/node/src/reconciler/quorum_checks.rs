//! Tracks the shards that have no quorum, so that they do not delay the reconciler's work on the others.
//!
//! A round waits only for a shard's first check. After a failure, the check is repeated in the background until it
//! succeeds or the shard's replicas appear to work again.

use futures_util::future::{BoxFuture, join_all};
use std::collections::BTreeMap;
use tokio::task::JoinHandle;

#[derive(Default)]
pub(super) struct QuorumChecks {
    /// The next check of each shard whose last one failed.
    retries_by_shard: BTreeMap<u32, JoinHandle<bool>>,
}

impl QuorumChecks {
    /// Returns those of `suspects` whose last check failed. `check` returns whether a shard has a quorum, and must time out.
    pub(super) async fn find_failing(
        &mut self,
        suspects: Vec<u32>,
        check: impl Fn(u32) -> BoxFuture<'static, bool>,
    ) -> Vec<u32> {
        let mut previous = std::mem::take(&mut self.retries_by_shard);
        let (mut new_suspects, mut first_checks) = (Vec::new(), Vec::new());
        for group in suspects {
            let Some(retry) = previous.remove(&group) else {
                new_suspects.push(group);
                first_checks.push(check(group));
                continue;
            };
            if !retry.is_finished() {
                self.retries_by_shard.insert(group, retry);
            } else if !retry.await.unwrap_or(false) {
                self.retries_by_shard.insert(group, tokio::spawn(check(group)));
            }
        }
        let results = join_all(first_checks).await;
        for (group, has_quorum) in new_suspects.into_iter().zip(results) {
            if !has_quorum {
                self.retries_by_shard.insert(group, tokio::spawn(check(group)));
            }
        }
        self.retries_by_shard.keys().copied().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;
    use tokio::time::{Instant, sleep};

    const TIMEOUT: Duration = Duration::from_millis(500);

    fn time_out(_group: u32) -> BoxFuture<'static, bool> {
        Box::pin(async {
            sleep(TIMEOUT).await;
            false
        })
    }

    fn succeed(_group: u32) -> BoxFuture<'static, bool> {
        Box::pin(std::future::ready(true))
    }

    #[tokio::test(start_paused = true)]
    async fn shard_without_a_quorum_delays_only_the_first_round() {
        let mut checks = QuorumChecks::default();
        assert_eq!(checks.find_failing(vec![1, 2], time_out).await, [1, 2]);
        for _ in 0..10 {
            let start = Instant::now();
            assert_eq!(checks.find_failing(vec![1, 2], time_out).await, [1, 2]);
            assert_eq!(start.elapsed(), Duration::ZERO);
            sleep(TIMEOUT / 3).await;
        }
    }

    #[tokio::test(start_paused = true)]
    async fn shard_returns_once_it_passes_a_check_or_is_no_longer_suspected() {
        let mut checks = QuorumChecks::default();
        assert_eq!(checks.find_failing(vec![1, 2], time_out).await, [1, 2]);
        sleep(TIMEOUT * 2).await;
        assert_eq!(checks.find_failing(vec![1, 3], succeed).await, [1]);
        sleep(TIMEOUT).await;
        assert!(checks.find_failing(vec![1, 3], succeed).await.is_empty());
    }
}
