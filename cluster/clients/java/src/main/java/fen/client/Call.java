package fen.client;

/** The state of one call across its attempts. */
final class Call {
    volatile long startedNs = System.nanoTime();
    /** Applies if it is shorter than the client's timeout. */
    volatile long timeoutMs = Long.MAX_VALUE;
    /** No attempt starts once this is set. */
    volatile boolean isCancelled;
    /** Whether an earlier attempt, by the client or by the node, may have applied the request. */
    volatile boolean wasRetried;

    long elapsedMs() {
        return (System.nanoTime() - startedNs) / 1_000_000;
    }
}
