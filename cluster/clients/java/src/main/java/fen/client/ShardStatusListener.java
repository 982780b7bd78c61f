package fen.client;

/** Receives the outages of the shards that a following feed reads. It runs on the feed's thread, and an exception ends the feed. */
@FunctionalInterface
public interface ShardStatusListener {
    /** Called once when a shard becomes unavailable, and once when it is available again. */
    void onShardStatus(int shard, boolean isAvailable);
}
