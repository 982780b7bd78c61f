package fen.client;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

/** A timer, and the recovery of a call's own exception from the {@link CompletionException} in which a dependent future wraps it. */
final class Futures {
    /** The timer of {@link CompletableFuture} also runs the callbacks of {@code orTimeout}. A retry in one would wait for itself. */
    private static final ScheduledThreadPoolExecutor TIMER = new ScheduledThreadPoolExecutor(1, work -> {
        Thread thread = new Thread(work, "fen-client-timer");
        thread.setDaemon(true);
        return thread;
    });

    static {
        TIMER.setKeepAliveTime(1, TimeUnit.SECONDS);
        TIMER.allowCoreThreadTimeOut(true);
    }

    private Futures() {}

    /** Completes on the timer's only thread, so dependent actions must not block. */
    static CompletableFuture<Void> after(long ms) {
        CompletableFuture<Void> elapsed = new CompletableFuture<>();
        TIMER.schedule(() -> elapsed.complete(null), ms, TimeUnit.MILLISECONDS);
        return elapsed;
    }

    static RuntimeException unwrap(Throwable error) {
        Throwable cause = error instanceof CompletionException ? error.getCause() : error;
        return cause instanceof RuntimeException own ? own : new CompletionException(cause);
    }

    static <T> T join(CompletableFuture<T> future) {
        try {
            return future.join();
        } catch (CompletionException error) {
            if (error.getCause() instanceof Error fatal) {
                throw fatal;
            }
            throw unwrap(error);
        }
    }
}
