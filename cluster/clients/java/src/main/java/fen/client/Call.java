package fen.client;

import java.util.concurrent.Executor;

/** The state of one call across its attempts. */
final class Call {
    /** Runs each retry, so that the call waits without a thread. If null, the calling thread waits and retries. */
    final Executor retryExecutor;
    volatile long startedNs = System.nanoTime();
    /** Applies if it is shorter than the client's timeout. */
    volatile long timeoutMs = Long.MAX_VALUE;
    /** No attempt starts once this is set. */
    volatile boolean isCancelled;
    /** Whether an earlier attempt, by the client or by the node, may have applied the request. */
    volatile boolean wasRetried;

    Call() {
        this(null);
    }

    Call(Executor retryExecutor) {
        this.retryExecutor = retryExecutor;
    }

    long elapsedMs() {
        return (System.nanoTime() - startedNs) / 1_000_000;
    }
}
