package fen.client;

import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;

/**
 * Tracks the shards that a following feed waits for.
 *
 * <p>A node reports an outage in the last line of a stream, but does not report its end. A shard is available again once its part of the
 * position advances, or once a stream has stayed open for longer than a node takes to repeat the report.
 */
final class ShardOutages {
    /** A node reports an unavailable shard 10 to 20 s after a stream opens. */
    private static final long REPORT_NS_MAX = 30_000_000_000L;

    private final ShardStatusListener listener;
    private final Set<Integer> shards = new TreeSet<>();
    private long deadlineNs;

    ShardOutages(ShardStatusListener listener) {
        this.listener = listener;
    }

    void startStream() {
        deadlineNs = System.nanoTime() + REPORT_NS_MAX;
    }

    /** Extends the wait for a report, which may be unread while the caller is busy. */
    void excludeTimeSince(long startNs) {
        deadlineNs += System.nanoTime() - startNs;
    }

    /** Records a node's report, and passes it on if it is new. */
    void add(int shard) {
        if (shards.add(shard)) {
            listener.onShardStatus(shard, false);
        }
    }

    /** Removes the shards that are available again, given the positions before and after a line. */
    void reportRecovered(String before, String after) {
        boolean isOver = System.nanoTime() - deadlineNs > 0;
        for (int shard : List.copyOf(shards)) {
            if (isOver || !part(before, shard).equals(part(after, shard))) {
                shards.remove(shard);
                listener.onShardStatus(shard, true);
            }
        }
    }

    private static String part(String position, int shard) {
        return Arrays.stream(position.split(",")).filter(part -> part.startsWith(shard + ":")).findFirst().orElse("");
    }
}
