//! The points in a cross-shard transfer at which a waiting request gets a result.

/// The event that a listener waits for.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum TransferMilestone {
    /// The target's decision and the source's resulting status.
    TargetShardDecided,
    /// The end of a pending leg.
    PostedOrVoided,
}
