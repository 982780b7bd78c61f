//! The interval of a background task that queries every shard.

use std::time::Duration;

/// An interval that grows with the number of shards. Between its limits, the queries per second are independent of the
/// cluster's size.
pub struct ShardPollInterval {
    /// What each shard adds to the interval.
    pub per_shard: Duration,
    /// The shortest interval.
    pub min: Duration,
    /// The longest interval.
    pub max: Duration,
}

impl ShardPollInterval {
    /// Returns the interval for a number of shards.
    pub fn for_shards(&self, shard_count: usize) -> Duration {
        self.per_shard
            .saturating_mul(u32::try_from(shard_count).unwrap_or(u32::MAX))
            .clamp(self.min, self.max)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn interval_grows_with_the_shards_between_its_limits() {
        let [per_shard, min, max] = [1, 2, 10].map(Duration::from_secs);
        let interval = ShardPollInterval { per_shard, min, max };
        assert_eq!([0, 5, 11, usize::MAX].map(|count| interval.for_shards(count).as_secs()), [2, 5, 10, 10]);
    }
}
