package fen.client;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.math.BigInteger;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Supplier;

/** Unit tests against mock nodes, with a clock for the merge pause and a timer that only the test advances. */
public final class Unit {
    private static final long ATTEMPT_SECONDS = 12;
    private static final long PROBE_MS = 2_000;
    private static final Duration TIMEOUT = Duration.ofHours(1);
    /** The mock nodes respond to a transfer with this id as {@link #errors} says. */
    private static final byte SCRIPTED = 1;
    /** The mock nodes never respond to a transfer with this id. */
    private static final byte STRANDED = 2;
    /** The mock nodes always accept a transfer with this id. */
    private static final byte HEALTHY = 3;
    /** The mock nodes always respond to a transfer with this id with {@link #SHARD}. */
    private static final byte LOST = 4;
    private static final String SHARD = "shard_unavailable";
    /** Like {@link #SHARD}, but for another shard. */
    private static final String OTHER_SHARD = "other_shard";
    /** The node closes the connection without a response. */
    private static final String DROP = "drop";
    /** Like {@link #DROP}, but at the call's deadline. */
    private static final String LATE = "late";
    /** The node responds with 507. */
    private static final String FULL = "disk_full";
    /** Like {@link #FULL}, but with {@code Fen-Outcome-Unknown}. */
    private static final String MARKED = "marked";

    /** The mock nodes a, b and c respond with 503 and the next of these codes, and accept requests once there is none. */
    private final Queue<String> errors = new ConcurrentLinkedQueue<>();
    private final Semaphore strandedRequests = new Semaphore(0);
    private final AtomicLong nowNs = new AtomicLong();
    private final List<HttpServer> nodes = new ArrayList<>();
    private final StringBuffer visited = new StringBuffer();
    private final StringBuffer healthyVisited = new StringBuffer();
    private final Set<String> failFast = ConcurrentHashMap.newKeySet();
    private final List<Long> waitsMs = new CopyOnWriteArrayList<>();
    private final List<String> requestIds = new CopyOnWriteArrayList<>();
    private final Call call = new Call();
    private final String addresses;
    private final Transport transport;
    private final Submitter submitter;
    private final Batcher batcher;
    /** Replaces each wait between attempts. */
    private volatile Supplier<CompletableFuture<Void>> onWait = () -> CompletableFuture.completedFuture(null);
    private volatile String timeoutMs;
    /** Probes fail unless this is set, so that a client always starts at a. */
    private volatile boolean acceptsProbes;

    private interface Test {
        void run(Unit fixture) throws Exception;
    }

    private Unit() throws IOException {
        for (String name : List.of("a", "b", "c")) {
            HttpServer node = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 2 * Batcher.REQUESTS_MAX);
            node.createContext("/", exchange -> serve(name, exchange));
            nodes.add(node);
        }
        addresses = String.join(",", nodes.stream().map(node -> "127.0.0.1:" + node.getAddress().getPort()).toList());
        transport = new Transport(addresses, null, null, TIMEOUT, nowNs::get, ms -> {
            waitsMs.add(ms);
            return onWait.get();
        });
        submitter = new Submitter(transport);
        batcher = new Batcher(transport, submitter);
    }

    public static void main(String[] arguments) throws Exception {
        // The client would otherwise reuse connections that the mock nodes close once 200 are idle.
        System.setProperty("sun.net.httpserver.maxIdleConnections", "1000");
        List<Test> tests = List.of(
                Unit::callsAreNotMergedWhileAShardIsReportedAsUnavailable,
                Unit::rejectionHasAnUnknownOutcomeOnlyAfterAPossibleExecution,
                Unit::mergedRequestFailsDefinitelyOnlyWithAnUnmarkedRejection,
                Unit::allAttemptsOfACustomerChangeHaveOneRequestId,
                Unit::otherErrorsDoNotPauseMerging,
                Unit::shorterPauseDoesNotEndALongerOne,
                Unit::nodeTimesOutBeforeTheAttempt,
                Unit::blockingCallsNeedNoWorkerDuringAnOutage,
                Unit::interruptCancelsACallOnTheCallersThread,
                Unit::requestsHaveTheFailFastHeader,
                Unit::backoffForALostShardDoublesUpToTwoSeconds,
                Unit::onlyTheFailingCallTriesOtherNodesUntilOneSucceeds,
                Unit::unreachablePreferredNodeIsReplacedDuringAnOutage,
                Unit::timeoutNamesTheShardAfterUnreachableNodes,
                Unit::timeoutKeepsTheReasonOfANode,
                Unit::shortAttemptDoesNotChangeTheShardInTheError,
                Unit::attemptWithEnoughTimeChangesTheShardInTheError,
                Unit::timeoutBeforeASecondNodeMovesThePreferredNode,
                Unit::attemptCutShortByTheDeadlineKeepsThePreferredNode,
                Unit::feedTriesOtherNodesLikeACall,
                Unit::newClientTriesEveryListedNode,
                Unit::newClientSendsNoAttemptToAFrozenNode,
                Unit::waitingCallsOccupyNoWorker,
                Unit::callThatIsCancelledWhileItWaitsIsNotRetried,
                Unit::interruptEndsAWait,
                Unit::tokenWithoutTlsStaysOnLoopback,
                Unit::scheduledRetryReportsTheCallsOwnException,
                Unit::errorInAScheduledRetryCompletesTheFuture,
                Unit::errorInABlockingCallIsNotWrapped,
                Unit::callInATimeoutCallbackCanRetry);
        for (Test test : tests) {
            Unit fixture = new Unit();
            fixture.nodes.forEach(HttpServer::start);
            try {
                test.run(fixture);
            } finally {
                // Calls that are still pending must not keep retrying during later tests.
                fixture.onWait = CompletableFuture::new;
                fixture.batcher.close();
                fixture.nodes.forEach(node -> node.stop(0));
            }
        }
    }

    private void callsAreNotMergedWhileAShardIsReportedAsUnavailable() {
        for (int report = 0; report < 3; report++) {
            pay(SHARD);
            expect(isPausedAfter(ATTEMPT_SECONDS), "merging resumed before the next report");
        }
        expect(!isPausedAfter(3), "merging did not resume after the outage");
    }

    private void allAttemptsOfACustomerChangeHaveOneRequestId() {
        errors.addAll(List.of(DROP, "unavailable"));
        for (String path : List.of("/v1/customers/1", "/v1/transfers/7/description", "/v1/customers/search", "/v1/transfers")) {
            transport.send(new Transport.Request("POST", path, transfer(SCRIPTED), "application/json", false, null), new Call());
        }
        expectEqual(requestIds, List.of("new", "1", "1", "1", "new", "5", "null", "null"));
    }

    private void rejectionHasAnUnknownOutcomeOnlyAfterAPossibleExecution() {
        for (List<String> codes : List.of(List.of(FULL), List.of(MARKED), List.of(DROP, FULL), List.of("overloaded", FULL))) {
            errors.addAll(codes);
            Throwable failure = batcher.submit(transfer(SCRIPTED), true).handle((results, error) -> error).join();
            FenException.RequestRefused rejection = (FenException.RequestRefused) failure;
            expectEqual(List.of(rejection.status, rejection.code, rejection.outcomeUnknown), List.of(507, FULL, !codes.get(0).equals(FULL)));
            expectEqual(rejection.getMessage().endsWith("with the same ids"), codes.size() > 1);
        }
    }

    private void mergedRequestFailsDefinitelyOnlyWithAnUnmarkedRejection() {
        for (String code : List.of(FULL, MARKED, DROP, "overloaded")) {
            errors.add(code);
            try {
                transport.sendMerged(transport.mergeTarget(), Transport.Request.packed(Records.Kind.TRANSFERS, transfer(SCRIPTED), true), call);
                expect(false, "the request succeeded");
            } catch (FenException error) {
                expectEqual(Transport.isDefiniteRejection(error), code.equals(FULL));
            }
        }
    }

    private void otherErrorsDoNotPauseMerging() {
        pay("overloaded", "unavailable");
        expect(!isPausedAfter(0), "merging is paused");
    }

    private void shorterPauseDoesNotEndALongerOne() {
        pay(SHARD);
        transport.pauseMerging(TimeUnit.SECONDS.toNanos(5));
        expect(isPausedAfter(ATTEMPT_SECONDS), "the pause was shortened");
    }

    private void nodeTimesOutBeforeTheAttempt() {
        pay();
        expect("11400".equals(timeoutMs), "Fen-Timeout-Ms is " + timeoutMs);
    }

    private void interruptCancelsACallOnTheCallersThread() {
        pay(SHARD);
        Thread.currentThread().interrupt();
        CompletableFuture<List<Result>> results = batcher.submit(transfer(HEALTHY), true);
        expect(Thread.interrupted(), "the interrupt was lost");
        expect(results.isCompletedExceptionally(), "the call was not cancelled");
    }

    private void blockingCallsNeedNoWorkerDuringAnOutage() throws InterruptedException {
        pay(SHARD);
        for (int call = 0; call < Batcher.REQUESTS_MAX; call++) {
            batcher.submit(transfer(STRANDED), false);
        }
        // One request for each call: none was merged, and every worker is occupied.
        strandedRequests.acquire(Batcher.REQUESTS_MAX);
        CompletableFuture<List<Result>> results = batcher.submit(transfer(HEALTHY), true);
        expect(results.isDone(), "the call waits for a worker");
        Client.check(results.join());
    }

    private void requestsHaveTheFailFastHeader() {
        pay(SHARD);
        expectEqual(failFast, Set.of("true"));
    }

    private void backoffForALostShardDoublesUpToTwoSeconds() {
        pay(SHARD, SHARD, SHARD, SHARD, SHARD);
        expectEqual(waitsMs, List.of(250L, 500L, 1_000L, 2_000L, 2_000L));
    }

    private void onlyTheFailingCallTriesOtherNodesUntilOneSucceeds() {
        payBesideHealthyCalls(false, SHARD, DROP, SHARD, "unavailable");
        expectVisits("abcab", "aaaab");
    }

    private void unreachablePreferredNodeIsReplacedDuringAnOutage() {
        payBesideHealthyCalls(false, SHARD, SHARD, SHARD, DROP);
        expectVisits("abcab", "aaabb");
    }

    private void timeoutNamesTheShardAfterUnreachableNodes() {
        payBesideHealthyCalls(true, SHARD, DROP, DROP);
        expectVisits("abc", "aaaa");
    }

    private void timeoutKeepsTheReasonOfANode() {
        errors.addAll(List.of("overloaded", DROP, LATE));
        Throwable error = submitter.sendAlone(Records.Kind.TRANSFERS, transfer(SCRIPTED), call)
                .handle((results, thrown) -> thrown == null ? null : Futures.unwrap(thrown)).join();
        expect(String.valueOf(error).contains("mock (a later attempt failed: "), "the error is " + error);
    }

    private void shortAttemptDoesNotChangeTheShardInTheError() {
        expectShardAfterLastAttempt(Duration.ofMillis(999), "shard 7");
    }

    private void attemptWithEnoughTimeChangesTheShardInTheError() {
        expectShardAfterLastAttempt(Duration.ofMinutes(1), "shard 8");
    }

    private void timeoutBeforeASecondNodeMovesThePreferredNode() {
        payBesideHealthyCalls(true, SHARD);
        expectVisits("a", "ab");
    }

    private void attemptCutShortByTheDeadlineKeepsThePreferredNode() {
        payBesideHealthyCalls(true, SHARD, SHARD, SHARD, LATE);
        expectVisits("abca", "aaaaa");
    }

    private void feedTriesOtherNodesLikeACall() {
        errors.addAll(List.of(SHARD, SHARD));
        onWait = () -> CompletableFuture.runAsync(this::payHealthy, Runnable::run);
        try (Client client = new Client(transport)) {
            client.feed("", Map.of("follow", false), change -> true);
        }
        payHealthy();
        expectEqual(waitsMs, List.of(250L, 500L));
        expectVisits("abc", "aac");
    }

    private void newClientTriesEveryListedNode() throws IOException {
        StringBuilder listed = new StringBuilder();
        Set<HttpServer> tried = ConcurrentHashMap.newKeySet();
        for (int count = 0; count < 4; count++) {
            HttpServer node = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
            node.createContext("/", exchange -> {
                if (!isProbe(exchange)) {
                    tried.add(node);
                }
                exchange.close();
            });
            node.start();
            nodes.add(node);
            listed.append("127.0.0.1:").append(node.getAddress().getPort()).append(',');
        }
        // The first-contact timeout has passed.
        call.startedNs -= TimeUnit.MINUTES.toNanos(1);
        new Transport(listed + addresses, null, null, TIMEOUT, nowNs::get, ms -> onWait.get()).makeContact(call);
        expectEqual(tried.size(), 4);
        tried.clear();
        // The feed's first-contact timeout is at most the client's, so it passes at once.
        try (Client client = new Client(new Transport(listed + addresses, null, null, Duration.ZERO, nowNs::get, ms -> onWait.get()))) {
            client.feed("", Map.of("follow", false), change -> true);
        }
        expectEqual(tried.size(), 4);
        expectVisits("a", "");
    }

    private void newClientSendsNoAttemptToAFrozenNode() throws IOException {
        acceptsProbes = true;
        try (ServerSocket frozen = new ServerSocket(0, 0, InetAddress.getByName("127.0.0.1"))) {
            String listed = "127.0.0.1:" + frozen.getLocalPort() + "," + addresses;
            Supplier<Client> newClient = () -> new Client(new Transport(listed, null, null, TIMEOUT, nowNs::get, ms -> {
                throw new AssertionError("an attempt failed");
            }));
            try (Client payer = newClient.get(); Client reader = newClient.get()) {
                Client.check(payer.createTransfers(transfers(HEALTHY)));
                reader.feed("", Map.of("follow", false), change -> true);
            }
        }
    }

    private void waitingCallsOccupyNoWorker() throws Exception {
        Semaphore waiting = holdWaits(new CompletableFuture<>());
        List<CompletableFuture<List<Result>>> stranded = new ArrayList<>();
        while (stranded.size() <= Batcher.REQUESTS_MAX) {
            stranded.add(batcher.submit(transfer(LOST), false));
        }
        expect(waiting.tryAcquire(stranded.size(), 1, TimeUnit.MINUTES), "some calls got no worker");
        Client.check(batcher.submit(transfer(HEALTHY), false).get(1, TimeUnit.MINUTES));
        expect(stranded.stream().noneMatch(CompletableFuture::isDone), "a call for the lost shard has ended");
    }

    private void callThatIsCancelledWhileItWaitsIsNotRetried() {
        CompletableFuture<Void> timer = new CompletableFuture<>();
        holdWaits(timer);
        Call async = new Call(Runnable::run);
        CompletableFuture<List<Result>> results = submitter.sendAlone(Records.Kind.TRANSFERS, transfer(LOST), async);
        async.isCancelled = true;
        timer.complete(null);
        expect(results.isCompletedExceptionally(), "the call was not cancelled");
        payHealthy();
        expectVisits("a", "b");
    }

    private void interruptEndsAWait() {
        onWait = () -> {
            Thread.currentThread().interrupt();
            return new CompletableFuture<>();
        };
        expect(submitter.sendAlone(Records.Kind.TRANSFERS, transfer(LOST), call).isCompletedExceptionally(), "the call was not cancelled");
        expect(Thread.interrupted(), "the interrupt was lost");
    }

    private void scheduledRetryReportsTheCallsOwnException() {
        errors.addAll(List.of(SHARD, "forbidden"));
        Throwable error = batcher.submit(transfer(SCRIPTED), false).handle((results, thrown) -> thrown).join();
        expect(error instanceof FenException.RequestRefused, "the error is " + error);
    }

    private void errorInAScheduledRetryCompletesTheFuture() throws Exception {
        errors.add("unavailable");
        try (Client client = clientWithTokens(2)) {
            Throwable error = client.createTransfersAsync(transfers(SCRIPTED)).handle((none, thrown) -> thrown).get(20, TimeUnit.SECONDS);
            expect(error.getCause() instanceof LinkageError, "the error is " + error);
        }
    }

    private void errorInABlockingCallIsNotWrapped() {
        try (Client client = clientWithTokens(1)) {
            client.createAccounts(List.of(Account.of(BigInteger.ONE, 156, 1)));
            expect(false, "the call succeeded");
        } catch (LinkageError error) {
            expectEqual(error.getMessage(), "no token");
        }
    }

    /** The callback runs on the one thread that serves every timeout of a {@link CompletableFuture}. */
    private void callInATimeoutCallbackCanRetry() throws Exception {
        errors.add("unavailable");
        try (Client client = Client.to(addresses).connect()) {
            CompletableFuture<Void> slow = new CompletableFuture<>();
            CompletableFuture<List<Result>> results = slow.handle((nothing, timeout) -> client.createTransfers(transfers(SCRIPTED)));
            slow.orTimeout(1, TimeUnit.MILLISECONDS);
            Client.check(results.get(20, TimeUnit.SECONDS));
        }
    }

    private void tokenWithoutTlsStaysOnLoopback() {
        for (String address : List.of("node.invalid:1", "192.0.2.1:1", "127.0.0.1.invalid:1", "localhost:1@node.invalid:1")) {
            try {
                Client.to("127.0.0.1:1," + address).token(() -> "a.b.c").connect().close();
                throw new AssertionError(address + " was accepted");
            } catch (IllegalArgumentException error) {
                expect(error.getMessage().contains("a token needs TLS"), "the error is " + error);
            }
        }
        int port = nodes.get(0).getAddress().getPort();
        nodes.get(0).createContext("/hint", exchange -> {
            exchange.getResponseHeaders().set("Fen-Leader", exchange.getRequestURI().getQuery() + ":" + port);
            exchange.sendResponseHeaders(200, -1);
            exchange.close();
        });
        AtomicLong tokens = new AtomicLong();
        Transport withToken = new Transport("127.0.0.1:" + port, null, () -> "a.b." + tokens.incrementAndGet(), TIMEOUT);
        // Both hints lead to the mock node, but only the second counts as loopback. Its probe takes a further token.
        withToken.send(Transport.Request.get("/hint?%5B::ffff:127.0.0.1%5D"), new Call());
        expectEqual(tokens.get(), 1L);
        withToken.send(Transport.Request.get("/hint?localhost"), new Call());
        expectEqual(tokens.get(), 3L);
    }

    /** A client whose token supplier throws an {@link Error} after this many requests. The first request fetches the status names. */
    private Client clientWithTokens(int count) {
        Semaphore tokens = new Semaphore(count);
        // With one address, no probe uses a token.
        return Client.to(addresses.split(",")[0]).token(() -> {
            if (!tokens.tryAcquire()) {
                throw new LinkageError("no token");
            }
            return "token";
        }).connect();
    }

    /** Makes each wait last until {@code timer} completes. The semaphore counts the waits. */
    private Semaphore holdWaits(CompletableFuture<Void> timer) {
        Semaphore waiting = new Semaphore(0);
        onWait = () -> {
            waiting.release();
            return timer;
        };
        return waiting;
    }

    /** Makes a healthy call during each wait and one at the end. With {@code expires}, the last wait reaches the deadline. */
    private void payBesideHealthyCalls(boolean expires, String... codes) {
        errors.addAll(List.of(codes));
        onWait = () -> {
            payHealthy();
            call.startedNs -= expires && errors.isEmpty() ? TIMEOUT.toNanos() : 0;
            return CompletableFuture.completedFuture(null);
        };
        Throwable error = submitter.sendAlone(Records.Kind.TRANSFERS, transfer(SCRIPTED), call)
                .handle((results, thrown) -> thrown == null ? null : Futures.unwrap(thrown)).join();
        boolean namesShard = error instanceof FenException.Unreachable && error.getMessage().contains("shard 7");
        expect(expires ? namesShard : error == null, "the error is " + error);
        payHealthy();
    }

    /** The first attempt of a call is rejected for shard 7, and the last one, which has {@code timeLeft}, for shard 8. */
    private void expectShardAfterLastAttempt(Duration timeLeft, String shard) {
        errors.addAll(List.of(SHARD, OTHER_SHARD));
        onWait = () -> {
            call.startedNs = System.nanoTime() - TIMEOUT.toNanos() + (errors.isEmpty() ? 0 : timeLeft.toNanos());
            return CompletableFuture.completedFuture(null);
        };
        Throwable error = submitter.sendAlone(Records.Kind.TRANSFERS, transfer(SCRIPTED), call)
                .handle((results, thrown) -> thrown == null ? null : Futures.unwrap(thrown)).join();
        expect(error instanceof FenException.Unreachable && error.getMessage().contains(shard), "the error is " + error);
    }

    private void pay(String... codes) {
        errors.addAll(List.of(codes));
        Client.check(batcher.submit(transfer(SCRIPTED), true).join());
    }

    private void payHealthy() {
        Client.check(batcher.submit(transfer(HEALTHY), true).join());
    }

    private boolean isPausedAfter(long seconds) {
        nowNs.addAndGet(TimeUnit.SECONDS.toNanos(seconds));
        return transport.isMergingPaused();
    }

    /** Tells a probe from a call's attempt by its shorter timeout. */
    private static boolean isProbe(HttpExchange exchange) {
        long timeoutMs = Long.parseLong(exchange.getRequestHeaders().getFirst("Fen-Timeout-Ms"));
        return exchange.getRequestMethod().equals("GET") && timeoutMs <= PROBE_MS;
    }

    private void serve(String node, HttpExchange exchange) throws IOException {
        if (isProbe(exchange) && !acceptsProbes) {
            exchange.close();
            return;
        }
        byte[] records = exchange.getRequestBody().readAllBytes();
        byte id = records.length == 0 ? SCRIPTED : records[0];
        timeoutMs = exchange.getRequestHeaders().getFirst("Fen-Timeout-Ms");
        failFast.add(String.valueOf(exchange.getRequestHeaders().getFirst("Fen-Fail-Fast")));
        if (exchange.getRequestURI().getPath().equals("/v1/records/statuses")) {
            respond(exchange, 200, "{\"transfers\": {\"0\": \"created\"}}");
            return;
        }
        String requestId = String.valueOf(exchange.getRequestHeaders().getFirst("Fen-Request-Id"));
        requestIds.add(requestId);
        if (requestId.equals("new")) {
            exchange.getResponseHeaders().set("Fen-Request-Id", Integer.toString(requestIds.size()));
            respond(exchange, 428, "{}");
            return;
        }
        (id == HEALTHY ? healthyVisited : visited).append(node);
        String code = id == SCRIPTED ? errors.poll() : id == LOST ? SHARD : null;
        if (id == STRANDED) {
            strandedRequests.release();
        } else if (code == null) {
            respond(exchange, 200, "\0".repeat(records.length / Records.RECORD_BYTES * Records.RESULT_BYTES));
        } else if (code.equals(DROP) || code.equals(LATE)) {
            call.startedNs -= code.equals(LATE) ? TIMEOUT.toNanos() : 0;
            exchange.close();
        } else if (code.equals(FULL) || code.equals(MARKED)) {
            if (code.equals(MARKED)) {
                exchange.getResponseHeaders().set("Fen-Outcome-Unknown", "true");
            }
            respond(exchange, 507, "{\"error\": {\"field\": \"\", \"reason\": \"mock\", \"code\": \"disk_full\"}}");
        } else if (code.equals(OTHER_SHARD)) {
            respond(exchange, 503, "{\"error\": {\"field\": \"\", \"reason\": \"shard 8 is unavailable\", \"code\": \"" + SHARD + "\"}}");
        } else {
            String reason = code.equals(SHARD) ? "shard 7 is unavailable" : "mock";
            exchange.getResponseHeaders().set("Fen-Retry-Ms", "50");
            respond(exchange, code.equals("forbidden") ? 403 : 503,
                    "{\"error\": {\"field\": \"\", \"reason\": \"" + reason + "\", \"code\": \"" + code + "\"}}");
        }
    }

    private static void respond(HttpExchange exchange, int status, String body) throws IOException {
        byte[] bytes = body.getBytes(StandardCharsets.UTF_8);
        exchange.sendResponseHeaders(status, bytes.length);
        exchange.getResponseBody().write(bytes);
        exchange.close();
    }

    private static List<Transfer> transfers(byte id) {
        return List.of(Transfer.of(BigInteger.valueOf(id), BigInteger.ONE, BigInteger.TWO, BigInteger.ONE, 156, 1));
    }

    private static byte[] transfer(byte id) {
        return Records.pack(transfers(id), Transfer::validateAndPack);
    }

    private void expectVisits(String ofTheCall, String ofHealthyCalls) {
        expectEqual(List.of(visited.toString(), healthyVisited.toString()), List.of(ofTheCall, ofHealthyCalls));
    }

    private static void expectEqual(Object actual, Object expected) {
        expect(actual.equals(expected), "got " + actual + ", expected " + expected);
    }

    private static void expect(boolean condition, String failure) {
        if (!condition) {
            throw new AssertionError(failure);
        }
    }
}
