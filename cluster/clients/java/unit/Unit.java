package fen.client;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.math.BigInteger;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;

/** Unit tests against a mock node, with a clock for the merge pause that only the test advances. */
public final class Unit {
    private static final long ATTEMPT_SECONDS = 12;
    /** The mock node accepts a transfer with this id. */
    private static final byte HEALTHY = 1;
    /** The mock node never responds to a transfer with this id. */
    private static final byte STRANDED = 2;

    /** The mock node responds to transfers with 503 and the next of these codes, and accepts them once there is none. */
    private final Queue<String> errors = new ConcurrentLinkedQueue<>();
    private final Semaphore strandedRequests = new Semaphore(0);
    private final AtomicLong nowNs = new AtomicLong();
    private final HttpServer node = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), Batcher.REQUESTS_MAX);
    private final Transport transport =
            new Transport("127.0.0.1:" + node.getAddress().getPort(), null, null, Duration.ofHours(1), nowNs::get);
    private final Batcher batcher = new Batcher(transport, new Submitter(transport));
    private volatile String timeoutMs;

    private interface Test {
        void run(Unit fixture) throws Exception;
    }

    private Unit() throws IOException {}

    public static void main(String[] arguments) throws Exception {
        List<Test> tests = List.of(
                Unit::callsAreNotMergedWhileAShardIsReportedAsUnavailable,
                Unit::otherErrorsDoNotPauseMerging,
                Unit::shorterPauseDoesNotEndALongerOne,
                Unit::nodeTimesOutBeforeTheAttempt,
                Unit::blockingCallsNeedNoWorkerDuringAnOutage,
                Unit::interruptCancelsACallOnTheCallersThread);
        for (Test test : tests) {
            Unit fixture = new Unit();
            fixture.node.createContext("/", fixture::serve);
            fixture.node.start();
            try {
                test.run(fixture);
            } finally {
                fixture.batcher.close();
                fixture.node.stop(0);
            }
        }
    }

    private void callsAreNotMergedWhileAShardIsReportedAsUnavailable() {
        for (int report = 0; report < 3; report++) {
            pay("shard_unavailable");
            expect(isPausedAfter(ATTEMPT_SECONDS), "merging resumed before the next report");
        }
        expect(!isPausedAfter(3), "merging did not resume after the outage");
    }

    private void otherErrorsDoNotPauseMerging() {
        pay("overloaded", "unavailable");
        expect(!isPausedAfter(0), "merging is paused");
    }

    private void shorterPauseDoesNotEndALongerOne() {
        pay("shard_unavailable");
        transport.pauseMerging(TimeUnit.SECONDS.toNanos(5));
        expect(isPausedAfter(ATTEMPT_SECONDS), "the pause was shortened");
    }

    private void nodeTimesOutBeforeTheAttempt() {
        pay();
        expect("11400".equals(timeoutMs), "Fen-Timeout-Ms is " + timeoutMs);
    }

    private void interruptCancelsACallOnTheCallersThread() {
        pay("shard_unavailable");
        Thread.currentThread().interrupt();
        CompletableFuture<List<Result>> results = batcher.submit(transfer(HEALTHY), true);
        expect(Thread.interrupted(), "the interrupt was lost");
        expect(results.isCompletedExceptionally(), "the call was not cancelled");
    }

    private void blockingCallsNeedNoWorkerDuringAnOutage() throws InterruptedException {
        pay("shard_unavailable");
        for (int call = 0; call < Batcher.REQUESTS_MAX; call++) {
            batcher.submit(transfer(STRANDED), false);
        }
        // One request for each call: none was merged, and every worker is occupied.
        strandedRequests.acquire(Batcher.REQUESTS_MAX);
        CompletableFuture<List<Result>> results = batcher.submit(transfer(HEALTHY), true);
        expect(results.isDone(), "the call waits for a worker");
        Client.check(results.join());
    }

    private void pay(String... codes) {
        errors.addAll(List.of(codes));
        Client.check(batcher.submit(transfer(HEALTHY), true).join());
    }

    private boolean isPausedAfter(long seconds) {
        nowNs.addAndGet(TimeUnit.SECONDS.toNanos(seconds));
        return transport.isMergingPaused();
    }

    private void serve(HttpExchange exchange) throws IOException {
        byte[] records = exchange.getRequestBody().readAllBytes();
        timeoutMs = exchange.getRequestHeaders().getFirst("Fen-Timeout-Ms");
        if (records.length == 0) {
            respond(exchange, 200, "{\"transfers\": {\"0\": \"created\"}}");
        } else if (records[0] == STRANDED) {
            strandedRequests.release();
        } else if (errors.isEmpty()) {
            respond(exchange, 200, "\0".repeat(records.length / Records.RECORD_BYTES * Records.RESULT_BYTES));
        } else {
            respond(exchange, 503, "{\"error\": {\"field\": \"\", \"reason\": \"mock\", \"code\": \"" + errors.remove() + "\"}}");
        }
    }

    private static void respond(HttpExchange exchange, int status, String body) throws IOException {
        byte[] bytes = body.getBytes(StandardCharsets.UTF_8);
        exchange.sendResponseHeaders(status, bytes.length);
        exchange.getResponseBody().write(bytes);
        exchange.close();
    }

    private static byte[] transfer(byte id) {
        Transfer transfer = Transfer.of(BigInteger.valueOf(id), BigInteger.ONE, BigInteger.TWO, BigInteger.ONE, 156, 1);
        return Records.pack(List.of(transfer), Transfer::validateAndPack);
    }

    private static void expect(boolean condition, String failure) {
        if (!condition) {
            throw new AssertionError(failure);
        }
    }
}
