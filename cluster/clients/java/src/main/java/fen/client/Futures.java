package fen.client;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;

/** Recovers a call's own exception from the {@link CompletionException} in which a dependent future wraps it. */
final class Futures {
    private Futures() {}

    static RuntimeException unwrap(Throwable error) {
        Throwable cause = error instanceof CompletionException ? error.getCause() : error;
        return cause instanceof RuntimeException own ? own : new CompletionException(cause);
    }

    static <T> T join(CompletableFuture<T> future) {
        try {
            return future.join();
        } catch (CompletionException error) {
            throw unwrap(error);
        }
    }
}
