//! Decides whether a node's disk can take another replica.
//!
//! The disks of a cluster fill at about the same rate. A copy that merely fits would make its target the next node with a
//! full disk, and cost that node's other shards a replica. A target must therefore keep free space for its replicas to grow.

/// The reserve is at most the disk's size divided by this number.
const RESERVE_DIVISOR: u64 = 10;
/// Within these bounds, the reserve is the size of the node's replicas. A small cluster on a disk that other files have
/// almost filled can therefore still be repaired and split.
const RESERVE_BYTES_MIN: u64 = 1 << 30;
const RESERVE_BYTES_MAX: u64 = 5 << 30;
/// A target keeps free space for its replicas to grow by their size divided by this number.
const GROWTH_DIVISOR: u64 = 4;

/// The space on a node's disk.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct DiskCapacity {
    pub(crate) total_bytes: u64,
    pub(crate) free_bytes: u64,
    /// The size of the node's replicas.
    pub(crate) bytes_in_replicas: u64,
}

impl DiskCapacity {
    fn reserve_bytes(self) -> u64 {
        (self.total_bytes / RESERVE_DIVISOR)
            .min(self.bytes_in_replicas.clamp(RESERVE_BYTES_MIN, RESERVE_BYTES_MAX))
    }

    pub(crate) fn is_nearly_full(self) -> bool {
        self.free_bytes < self.reserve_bytes()
    }

    /// Returns the free space that the node needs to take a replica of `shard_bytes`. A snapshot takes twice its size
    /// while it is installed, because the received parts are kept until then.
    pub(crate) fn required_bytes(self, shard_bytes: u64) -> u64 {
        let growth_bytes = self.bytes_in_replicas.saturating_add(shard_bytes) / GROWTH_DIVISOR;
        self.reserve_bytes().saturating_add(shard_bytes).saturating_add(growth_bytes.max(shard_bytes))
    }

    pub(crate) fn has_space_for(self, shard_bytes: u64) -> bool {
        self.free_bytes >= self.required_bytes(shard_bytes)
    }

    /// Accounts for a replica of `shard_bytes`, of which the node has already stored `stored_bytes`.
    pub(crate) fn add_replica(&mut self, shard_bytes: u64, stored_bytes: u64) {
        self.free_bytes = self.free_bytes.saturating_sub(shard_bytes.saturating_sub(stored_bytes));
        self.bytes_in_replicas = self.bytes_in_replicas.saturating_add(shard_bytes);
    }
}
