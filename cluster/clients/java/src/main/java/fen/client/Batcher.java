package fen.client;

import fen.client.Records.Kind;
import fen.client.Transport.Request;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;

/**
 * Sends transfers in the background, and merges concurrent small calls into one request.
 *
 * <p>Merging does not change a call's result: a merged request is attempted once, and after any failure each call is sent alone. A slow
 * request delays the queue by at most {@link #QUEUE_DELAY_MS}. A call that is cancelled while it is queued is never sent.
 */
final class Batcher {
    private static final long QUEUE_DELAY_MS = 50;
    /** How long merging stays off after a merged request has failed. */
    private static final long MERGE_PAUSE_NS = 5_000_000_000L;
    /** The maximum number of requests in flight in the background. Each occupies a thread; a call that waits to retry does not. */
    static final int REQUESTS_MAX = 256;
    /** Raises that limit for many nodes. Retries visit every node, and each holds up to 16 requests for a lost shard. */
    private static final int REQUESTS_PER_NODE = 32;

    private record Queued(byte[] records, Call call, CompletableFuture<List<Result>> future, boolean isBlocking) {}

    private final Transport transport;
    private final Submitter submitter;
    private final ThreadPoolExecutor workers;
    private final ArrayDeque<Queued> queue = new ArrayDeque<>();
    /** Guarded by {@link #queue}. */
    private boolean isDispatching;

    Batcher(Transport transport, Submitter submitter) {
        this.transport = transport;
        this.submitter = submitter;
        int threads = Math.max(REQUESTS_MAX, REQUESTS_PER_NODE * transport.nodeCount());
        workers = new ThreadPoolExecutor(threads, threads, 10, TimeUnit.SECONDS, new LinkedBlockingQueue<>(), work -> {
            Thread thread = new Thread(work, "fen-client");
            thread.setDaemon(true);
            return thread;
        });
        workers.allowCoreThreadTimeOut(true);
    }

    /** Lets calls in flight finish; the threads exit as soon as they are idle. */
    void close() {
        workers.setKeepAliveTime(1, TimeUnit.MILLISECONDS);
    }

    /** {@code isBlocking} means that the caller only waits for the future and attaches no callbacks, so its thread may send the call. */
    CompletableFuture<List<Result>> submit(byte[] records, boolean isBlocking) {
        boolean isAlone = !Chains.isMergeable(records) || transport.isMergingPaused();
        Queued queued = new Queued(records, new Call(isAlone && isBlocking ? null : workers), new CompletableFuture<>(), isBlocking);
        // Covers cancel and orTimeout.
        queued.future.whenComplete((results, error) -> queued.call.isCancelled = true);
        if (isAlone) {
            if (isBlocking) {
                // Requests that wait on a node for an unavailable shard can occupy every worker.
                sendAlone(queued);
            } else {
                workers.execute(() -> sendAlone(queued));
            }
            return queued.future;
        }
        synchronized (queue) {
            queue.add(queued);
            if (!isDispatching) {
                isDispatching = true;
                workers.execute(this::dispatchNext);
            }
        }
        return queued.future;
    }

    /** Sends one request. The next one starts when this one has finished, or has taken too long. */
    private void dispatchNext() {
        List<Queued> batch = new ArrayList<>();
        synchronized (queue) {
            int bytes = 0;
            while (!queue.isEmpty() && bytes + queue.peek().records.length <= Records.BATCH_MAX * Records.RECORD_BYTES) {
                bytes += queue.peek().records.length;
                batch.add(queue.poll());
            }
            if (batch.isEmpty()) {
                isDispatching = false;
                return;
            }
        }
        CompletableFuture<Void> finished = new CompletableFuture<>();
        finished.completeOnTimeout(null, QUEUE_DELAY_MS, TimeUnit.MILLISECONDS).thenRunAsync(this::dispatchNext, workers);
        if (batch.size() == 1) {
            sendAlone(batch.get(0));
            finished.complete(null);
            return;
        }
        submitter.loadStatusNames(new Call(workers)).whenComplete((loaded, error) -> {
            merge(batch, error == null ? transport.mergeTarget() : null);
            finished.complete(null);
        });
    }

    /** Makes one attempt, unless {@code address} is null. Calls that get no results are sent alone, and then report their own errors. */
    private void merge(List<Queued> batch, String address) {
        List<Queued> live = batch.stream().filter(queued -> !queued.future.isDone()).toList();
        List<Result> results = address == null || live.size() < 2 ? null : sendMerged(address, live);
        int start = 0;
        for (Queued queued : live) {
            if (results == null) {
                workers.execute(() -> sendAlone(queued));
                continue;
            }
            int end = start + queued.records.length / Records.RECORD_BYTES;
            List<Result> own = List.copyOf(results.subList(start, end));
            start = end;
            if (queued.call.wasRetried) {
                workers.execute(() -> complete(queued, () -> submitter.correctChains(Kind.TRANSFERS, queued.records, own, queued.call)));
            } else if (queued.isBlocking) {
                queued.future.complete(own);
            } else {
                // Completing a future runs the caller's callbacks, which must not delay other calls.
                workers.execute(() -> queued.future.complete(own));
            }
        }
    }

    /** Returns null on failure. */
    private List<Result> sendMerged(String address, List<Queued> calls) {
        ByteBuffer records = ByteBuffer.allocate(calls.stream().mapToInt(queued -> queued.records.length).sum());
        calls.forEach(queued -> records.put(queued.records));
        Call attempt = new Call();
        try {
            byte[] body = transport.sendMerged(address, Request.packed(Kind.TRANSFERS, records.array(), true), attempt);
            return submitter.unpack(Kind.TRANSFERS, records.array(), body);
        } catch (RuntimeException error) {
            attempt.wasRetried |= !Transport.isDefiniteRejection(error);
            transport.pauseMerging(MERGE_PAUSE_NS);
            return null;
        } finally {
            calls.forEach(queued -> queued.call.wasRetried = attempt.wasRetried);
        }
    }

    private void sendAlone(Queued queued) {
        complete(queued, () -> submitter.sendAlone(Kind.TRANSFERS, queued.records, queued.call));
    }

    private static void complete(Queued queued, Supplier<CompletableFuture<List<Result>>> start) {
        try {
            start.get().whenComplete((results, error) -> {
                if (error == null) {
                    queued.future.complete(results);
                } else {
                    queued.future.completeExceptionally(Futures.unwrap(error));
                }
            });
        } catch (RuntimeException error) {
            queued.future.completeExceptionally(error);
        }
    }
}
