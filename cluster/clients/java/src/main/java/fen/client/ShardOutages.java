package fen.client;

import java.util.List;

/** Converts a feed's lists of missing shards into changes of status. */
final class ShardOutages {
    private final ShardStatusListener listener;
    private List<Integer> missing = List.of();

    ShardOutages(ShardStatusListener listener) {
        this.listener = listener;
    }

    /** Adopts a node's list, and reports the recoveries and then the new outages. */
    void update(List<?> shards) {
        List<Integer> before = missing;
        missing = shards.stream().map(shard -> ((Number) shard).intValue()).toList();
        before.stream().filter(shard -> !missing.contains(shard)).forEach(shard -> listener.onShardStatus(shard, true));
        missing.stream().filter(shard -> !before.contains(shard)).forEach(shard -> listener.onShardStatus(shard, false));
    }
}
