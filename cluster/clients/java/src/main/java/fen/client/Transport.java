package fen.client;

import fen.client.model.ErrorCause;
import fen.client.model.ErrorCode;
import java.io.IOException;
import java.io.InputStream;
import java.net.ConnectException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodyHandlers;
import java.net.http.HttpTimeoutException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.security.cert.CertificateException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.LongFunction;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import javax.net.ssl.SSLException;

/**
 * HTTP requests to a cluster: failover between nodes, leader hints, and retries until the timeout. Retries are safe because each event's
 * id is an idempotency key: an event that was already applied returns {@code exists}.
 */
final class Transport {
    /** The timeout of one attempt. It exceeds a node's own default timeout. */
    private static final long ATTEMPT_MS = 12_000;
    /** The timeout of a merged request if one of several shards could be down. At most a third of the client's timeout. */
    private static final long MERGED_MS = 2_000;
    /** The node's share of an attempt's timeout. It may report an unavailable shard only then, which must arrive in time. */
    private static final long NODE_TIMEOUT_PERCENT = 95;
    /**
     * How long calls are not merged after a shard was reported as unavailable. A merged request would wait for that shard with all its
     * calls. The next attempt repeats the report sooner than this, so merging resumes only after the outage.
     */
    private static final long OUTAGE_MERGE_PAUSE_NS = 15_000_000_000L;
    private static final long CONNECT_MS = 2_000;
    /** A node that has not responded for this long is probed, to tell a busy node from a hung one. */
    private static final long PROBE_MS = 2_000;
    /** The delay between the probes of successive nodes, in the search for one that responds. */
    private static final long PROBE_STAGGER_MS = 100;
    /** The interval between two probes of a node that {@code Fen-Leader} names. */
    private static final long HINT_NS = 5_000_000_000L;
    /** The read timeout of a feed, which sends a heartbeat every two seconds. */
    private static final long SILENCE_MS = 8_000;
    /** The timeout until a node has responded once. Before that, a wrong address or certificate is the likely cause. */
    private static final long FIRST_CONTACT_MS = 5_000;
    /** That timeout applies only after this many attempts, because a JVM that starts on a busy machine can use it up alone. */
    private static final int FIRST_CONTACT_ATTEMPTS = 3;
    private static final long BACKOFF_FIRST_MS = 5;
    private static final long BACKOFF_MAX_MS = 200;
    private static final long OUTAGE_BACKOFF_FIRST_MS = 250;
    private static final long OUTAGE_BACKOFF_MAX_MS = 2_000;
    /** An attempt with less time can time out on a healthy shard, which the node then reports as unavailable. */
    private static final long SHORT_ATTEMPT_MS = 1_000;
    /** The HTTP client's timer can fire this early. */
    private static final long TIMER_SLACK_MS = 2;
    /** A node sends only 429 and 503. The others come from a proxy, and leave the outcome unknown. */
    private static final Set<Integer> RETRYABLE_STATUSES = Set.of(429, 500, 502, 503, 504);
    /** A POST to these paths needs an id from a node to be applied only once. */
    private static final Pattern CUSTOMER_CHANGE_PATH = Pattern.compile("/v1/customers/(?!search$).+|/v1/transfers/[^/]+/description");
    private static final Pattern LOOPBACK_ADDRESS =
            Pattern.compile("(localhost|\\[::1\\]|127(\\.(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])){3}):[0-9]+");
    static final String NEW_REQUEST_ID = "new";
    /** The response to {@link #NEW_REQUEST_ID}, which has an id. */
    private static final int REQUEST_ID_STATUS = 428;

    /** {@code reason} and {@code id} are the values of {@code Fen-Reason} and {@code Fen-Request-Id}, or null. */
    record Request(String method, String path, byte[] body, String contentType, boolean isMerged, String reason, String id) {
        static final Request STATUSES = get("/v1/records/statuses");

        Request(String method, String path, byte[] body, String contentType, boolean isMerged, String reason) {
            this(method, path, body, contentType, isMerged, reason, null);
        }

        Request withId(String newId) {
            return new Request(method, path, body, contentType, isMerged, reason, newId);
        }

        boolean changesCustomerRecords() {
            return method.equals("POST") && CUSTOMER_CHANGE_PATH.matcher(path).matches();
        }

        static Request get(String path) {
            return new Request("GET", path, null, "application/json", false, null);
        }

        static Request command(Map<String, Object> command) {
            Request request = post("/v1/commands", command, null);
            return Commands.REQUEST_ID_COMMANDS.contains(String.valueOf(command.get("op"))) ? request.withId(NEW_REQUEST_ID) : request;
        }

        static Request post(String path, Map<String, Object> body, String reason) {
            return new Request("POST", path, Json.write(body).getBytes(StandardCharsets.UTF_8), "application/json", false, reason);
        }

        static Request packed(Records.Kind kind, byte[] records, boolean isMerged) {
            return new Request("POST", "/v1/records/" + kind.path, records, "application/octet-stream", isMerged, null);
        }
    }

    /**
     * Chooses the node for each attempt of one request.
     *
     * <p>A failure normally moves the client's preferred node. {@code shard_unavailable} does not: the node is alive, and the next one may
     * not be. The node could be partitioned, though, so this request alone tries the others in turn.
     */
    final class NodePicker {
        /** The message of the last {@code shard_unavailable}, which names the shard, or null. */
        String outage;
        /** The minimum wait before the next attempt. */
        long delayMsMin;
        /** Whether the attempt has too little time to replace {@code outage}. */
        private boolean isAttemptShort;
        private String address = preferred;
        private long outageBackoffMs = OUTAGE_BACKOFF_FIRST_MS;
        /** The first node that reported the outage, until another one is tried. */
        private String onlyNodeTried;
        private String lastRejection;
        /** The error of the last attempt, with the last reason that a node gave. */
        private String attemptError;

        /** Returns the node's address. */
        private String startAttempt() {
            delayMsMin = 0;
            if (!address.equals(onlyNodeTried)) {
                onlyNodeTried = null;
            }
            return address;
        }

        /** Records a response with a retryable status. */
        private void rejected(FenException.RequestRefused rejection) {
            lastRejection = address + ": " + rejection.reason;
            attemptError = lastRejection;
            lastError = lastRejection;
            if (rejection.is(ErrorCode.SHARD_UNAVAILABLE)) {
                if (outage == null) {
                    onlyNodeTried = address;
                }
                if (outage == null || !isAttemptShort) {
                    outage = address + ": " + rejection.reason;
                }
                delayMsMin = outageBackoffMs;
                outageBackoffMs = Math.min(outageBackoffMs * 2, OUTAGE_BACKOFF_MAX_MS);
            }
            if (rejection.status != 429) {
                moveOn(false);
            }
        }

        /** Records an I/O error. An attempt that the call's deadline or cancellation has cut short says nothing about the node. */
        void failed(IOException error, boolean isCutShort) {
            if (error.getCause() instanceof FenException.RequestRefused rejection) {
                rejected(rejection);
            } else {
                String message = noteError(address, error);
                attemptError = lastRejection == null ? message : lastRejection + " (a later attempt failed: " + message + ")";
                moveOn(!isCutShort);
            }
        }

        private void moveOn(boolean isUnreachable) {
            if (outage == null || isUnreachable) {
                failOver(address);
            }
            // A probe may have found a node beyond the next one.
            address = outage == null && isUnreachable ? preferred : next(address);
        }

        /** Prefers a node that reaches the shard which an earlier one did not. */
        private void succeeded() {
            if (outage != null) {
                preferred = address;
            }
            outage = null;
            onlyNodeTried = null;
        }

        /** Fails over if there was no time to try another node. Short calls would otherwise never leave a partitioned node. */
        private void end() {
            if (onlyNodeTried != null) {
                failOver(onlyNodeTried);
            }
        }
    }

    /** The attempts of one request. One thread at a time runs them. */
    private final class Attempts {
        private Request request;
        private final Call call;
        private final NodePicker picker = new NodePicker();
        private final CompletableFuture<byte[]> result = new CompletableFuture<>();
        private long backoffMs = BACKOFF_FIRST_MS;
        private int count;

        Attempts(Request request, Call call) {
            this.request = request.changesCustomerRecords() ? request.withId(NEW_REQUEST_ID) : request;
            this.call = call;
        }

        /** Returns when the result is complete, or when a retry is scheduled. */
        void run() {
            try {
                while (!call.isCancelled) {
                    boolean mayEndEarly = count >= FIRST_CONTACT_ATTEMPTS && hasTriedAllNodes(count);
                    count++;
                    long timeout = Math.min(call.timeoutMs, mayEndEarly ? retryMs(timeoutMs) : timeoutMs);
                    Request sent = request;
                    byte[] body = attempt(timeout);
                    if (body != null) {
                        result.complete(body);
                        return;
                    }
                    if (request != sent) {
                        // The node has issued an id, so there is no failure to wait out.
                        continue;
                    }
                    long delayMs = Math.max(0, Math.min(Math.max(backoffMs, picker.delayMsMin), timeout - call.elapsedMs()));
                    backoffMs = Math.min(backoffMs * 2, BACKOFF_MAX_MS);
                    if (call.retryExecutor != null) {
                        timer.apply(delayMs).thenRunAsync(this::run, call.retryExecutor);
                        return;
                    }
                    sleep(delayMs);
                }
                throw new FenException("the call was cancelled");
            } catch (RuntimeException | Error error) {
                picker.end();
                result.completeExceptionally(error);
            }
        }

        /** Returns the response body, or null if the request must be retried. */
        private byte[] attempt(long timeout) {
            long remaining = timeout - call.elapsedMs();
            if (remaining <= 0) {
                String error = picker.attemptError == null ? lastError : picker.attemptError;
                String reason = picker.outage == null ? error : picker.outage;
                throw new FenException.Unreachable("no response within " + timeout / 1000.0 + " s; " + reason);
            }
            picker.isAttemptShort = remaining < SHORT_ATTEMPT_MS;
            try {
                HttpResponse<byte[]> response = exchange(picker.startAttempt(), request, call, Math.min(remaining, retryMs(ATTEMPT_MS)));
                if (response.statusCode() == 200) {
                    picker.succeeded();
                    return response.body();
                }
                String issued = response.headers().firstValue("Fen-Request-Id").orElse(null);
                if (issued != null && NEW_REQUEST_ID.equals(request.id)) {
                    request = request.withId(issued);
                    return null;
                }
                FenException.RequestRefused rejection = rejection(response, response.body());
                if (!RETRYABLE_STATUSES.contains(response.statusCode())) {
                    throw call.wasRetried && !request.method.equals("GET") ? rejection.withUnknownOutcome() : rejection;
                }
                call.wasRetried = true;
                if (rejection.is(ErrorCode.SHARD_UNAVAILABLE)) {
                    pauseMerging(OUTAGE_MERGE_PAUSE_NS);
                }
                backoffMs = Math.max(backoffMs, response.headers().firstValueAsLong("Fen-Retry-Ms").orElse(0));
                picker.rejected(rejection);
            } catch (IOException error) {
                call.wasRetried |= !(error instanceof ConnectException);
                picker.failed(error, call.isCancelled || timeout - call.elapsedMs() < TIMER_SLACK_MS);
            }
            return null;
        }
    }

    private final HttpClient http;
    private final List<String> addresses;
    private final boolean usesTls;
    private final Supplier<String> token;
    private final long timeoutMs;
    /** Each node's last {@code Fen-Accepts-Merged}, which is the number of shards; empty if there was none. */
    private final Map<String, String> acceptsMerged = new ConcurrentHashMap<>();
    private final Map<String, Long> probedAtNs = new ConcurrentHashMap<>();
    /** The time of each node's last response. A preferred node without an entry is probed before a call is sent to it. */
    private final Map<String, Long> respondedAtNs = new ConcurrentHashMap<>();
    /** The last probe of each node. */
    private final Map<String, CompletableFuture<Boolean>> probes = new ConcurrentHashMap<>();
    private final LongSupplier pauseClockNs;
    /** Returns a future that completes after a number of milliseconds. */
    private final LongFunction<CompletableFuture<Void>> timer;
    private volatile long mergingPausedUntilNs;
    private volatile String preferred;
    private volatile boolean hasResponded;
    private volatile String lastError = "no request was sent";

    Transport(String addresses, Path certificates, Supplier<String> token, Duration timeout) {
        this(addresses, certificates, token, timeout, System::nanoTime, Futures::after);
    }

    /** Tests replace the clock of the merge pause and the timer between attempts. */
    Transport(String addresses, Path certificates, Supplier<String> token, Duration timeout, LongSupplier pauseClockNs,
            LongFunction<CompletableFuture<Void>> timer) {
        this.addresses = Stream.of(addresses.split(",")).map(String::trim).filter(one -> !one.isEmpty()).toList();
        if (this.addresses.isEmpty()) {
            throw new IllegalArgumentException("at least one node address is required, as host:port");
        }
        HttpClient.Builder builder = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1)
                .connectTimeout(Duration.ofMillis(CONNECT_MS));
        if (certificates != null) {
            builder.sslContext(Certificates.read(certificates));
        }
        this.http = builder.build();
        this.usesTls = certificates != null;
        this.token = token;
        for (String address : this.addresses) {
            if (wouldExposeToken(address)) {
                throw new IllegalArgumentException(address + ": a token needs TLS, except on loopback: specify the certificates");
            }
        }
        this.timeoutMs = timeout.toMillis();
        this.preferred = this.addresses.get(0);
        this.pauseClockNs = pauseClockNs;
        this.timer = timer;
        this.mergingPausedUntilNs = pauseClockNs.getAsLong();
    }

    /** Returns the response body, retrying until the timeout. */
    byte[] send(Request request, Call call) {
        return Futures.join(start(request, call));
    }

    /** Like {@link #send}, but returns before the first wait if the call has a {@link Call#retryExecutor}. */
    CompletableFuture<byte[]> start(Request request, Call call) {
        verifyPreferred(call);
        Attempts attempts = new Attempts(request, call);
        attempts.run();
        return attempts.result;
    }

    /** Waits for a first response from any node, so that {@link #FIRST_CONTACT_MS} does not end a slow first operation. */
    void makeContact(Call call) {
        if (!hasResponded) {
            send(Request.STATUSES, call);
            call.wasRetried = false;
        }
    }

    /** Keeps calls away from a frozen node when the client is new or has just failed over. The next attempt reports an interrupt. */
    void verifyPreferred(Call call) {
        String address = preferred;
        if (respondedAtNs.containsKey(address) || addresses.size() < 2) {
            return;
        }
        List<String> candidates = nodesAfter(address);
        candidates.add(0, address);
        try {
            preferFirstToRespond(address, candidates, call, Math.min(call.timeoutMs, timeoutMs) / 2 - call.elapsedMs());
        } catch (InterruptedException interrupted) {
            Thread.currentThread().interrupt();
        }
    }

    /**
     * Returns whether a candidate responds within {@code ms}, and prefers it unless the client has already left the replaced node. Probes
     * the candidates in order without waiting for each, because a frozen node accepts connections and never responds.
     */
    private boolean preferFirstToRespond(String replaced, List<String> candidates, Call call, long ms) throws InterruptedException {
        Call search = new Call();
        long searchMs = Math.min(ms, PROBE_MS + candidates.size() * PROBE_STAGGER_MS);
        // A failed probe adds an empty address.
        BlockingQueue<String> results = new LinkedBlockingQueue<>();
        int started = 0;
        int failed = 0;
        while (failed < candidates.size() && search.elapsedMs() < searchMs && !call.isCancelled) {
            if (started < candidates.size()) {
                String address = candidates.get(started++);
                CompletableFuture.completedFuture(address).thenCompose(node -> responds(node, PROBE_MS))
                        .whenComplete((responds, error) -> results.add(error == null && responds ? address : ""));
            }
            String result = results.poll(Math.min(PROBE_STAGGER_MS, searchMs - search.elapsedMs()), TimeUnit.MILLISECONDS);
            if ("".equals(result)) {
                failed++;
            } else if (result != null) {
                if (preferred.equals(replaced)) {
                    preferred = result;
                }
                return true;
            }
        }
        return false;
    }

    /** Makes calls be sent separately for at least this long. */
    synchronized void pauseMerging(long periodNs) {
        long untilNs = pauseClockNs.getAsLong() + periodNs;
        if (untilNs - mergingPausedUntilNs > 0) {
            mergingPausedUntilNs = untilNs;
        }
    }

    boolean isMergingPaused() {
        return pauseClockNs.getAsLong() - mergingPausedUntilNs < 0;
    }

    /** The preferred node if it is certain not to turn a merged batch into an approval request, otherwise null. */
    String mergeTarget() {
        String address = preferred;
        // Without an identity there are no approval requests, so a node of any release will do.
        return !usesTls && token == null || !acceptsMerged.getOrDefault(address, "").isEmpty() ? address : null;
    }

    /** Makes one short attempt. */
    byte[] sendMerged(String address, Request request, Call call) {
        long ms = "1".equals(acceptsMerged.get(address)) ? ATTEMPT_MS : MERGED_MS;
        try {
            return checked(exchange(address, request, call, Math.max(1, Math.min(ms, timeoutMs / 3))));
        } catch (IOException error) {
            throw new FenException(address + ": " + error, error);
        }
    }

    /** Opens a streamed response, which the caller closes. A retryable status is an {@link IOException} caused by the rejection. */
    WatchedStream stream(NodePicker picker, String path, boolean wantsFeedErrors) throws IOException {
        String address = picker.startAttempt();
        try {
            HttpRequest request = build(address, Request.get(path), SILENCE_MS);
            if (wantsFeedErrors) {
                request = HttpRequest.newBuilder(request, (name, value) -> true).header("Fen-Feed-Errors", "true").build();
            }
            HttpResponse<InputStream> response = http.send(request, BodyHandlers.ofInputStream());
            noteResponse(address, response);
            WatchedStream body = new WatchedStream(response.body(), SILENCE_MS);
            if (response.statusCode() == 200) {
                picker.succeeded();
                return body;
            }
            try (body) {
                FenException rejection = rejection(response, body.readAllBytes());
                if (RETRYABLE_STATUSES.contains(response.statusCode())) {
                    throw new IOException(rejection.getMessage(), rejection);
                }
                throw rejection;
            }
        } catch (InterruptedException interrupted) {
            throw interrupted(interrupted);
        }
    }

    NodePicker newPicker() {
        return new NodePicker();
    }

    /** How long to retry: {@code usualMs}, or less if no node has ever responded. */
    long retryMs(long usualMs) {
        return hasResponded ? usualMs : Math.min(timeoutMs, FIRST_CONTACT_MS);
    }

    /** Whether this many failed attempts cover every address. One frozen node alone uses up {@link #FIRST_CONTACT_MS}. */
    boolean hasTriedAllNodes(long attempts) {
        return attempts >= addresses.size();
    }

    /** The number of listed addresses. */
    int nodeCount() {
        return addresses.size();
    }

    /**
     * Records and describes an I/O error, or throws if the node's certificate is not trusted. Other TLS errors are retried: the
     * JDK reports a connection that closes during the handshake with the same exception as a rejected client certificate.
     */
    private String noteError(String address, IOException error) {
        for (Throwable cause = error; cause != null; cause = cause.getCause()) {
            if (cause instanceof CertificateException) {
                throw new FenException(address + ": TLS failed, check the certificates: " + error.getMessage(), error);
            }
        }
        String reason = error.getMessage() == null ? "cannot connect" : error.getMessage().replaceAll("\\p{Cntrl}", "?");
        if (!hasResponded && !usesTls && !(error instanceof ConnectException || error instanceof HttpTimeoutException)) {
            reason += " (does the node require certificates?)";
        }
        String message = address + ": " + (error instanceof SSLException ? "TLS: " : "") + reason;
        lastError = message;
        return message;
    }

    void sleep(long ms) {
        try {
            timer.apply(ms).get();
        } catch (InterruptedException interrupted) {
            throw interrupted(interrupted);
        } catch (ExecutionException error) {
            throw Futures.unwrap(error.getCause());
        }
    }

    static FenException interrupted(InterruptedException interrupted) {
        Thread.currentThread().interrupt();
        return new FenException("the thread was interrupted", interrupted);
    }

    /** One attempt. It ends early if the node hangs while another one responds. */
    private HttpResponse<byte[]> exchange(String address, Request request, Call call, long ms) throws IOException {
        if (Thread.interrupted()) {
            throw interrupted(new InterruptedException());
        }
        Call attempt = new Call();
        CompletableFuture<HttpResponse<byte[]>> pending = http.sendAsync(build(address, request, ms), BodyHandlers.ofByteArray());
        try {
            // The request's own timeout does not cover the response body.
            while (attempt.elapsedMs() < ms && !call.isCancelled) {
                try {
                    HttpResponse<byte[]> response = pending.get(Math.min(PROBE_MS, ms - attempt.elapsedMs()), TimeUnit.MILLISECONDS);
                    noteResponse(address, response);
                    call.wasRetried |= response.headers().firstValue("Fen-Retried").isPresent();
                    response.headers().firstValue("Fen-Leader").ifPresent(this::followHint);
                    return response;
                } catch (TimeoutException silent) {
                    long probeMs = Math.min(PROBE_MS, (ms - attempt.elapsedMs()) / 2);
                    // If all nodes are slow, a retry would only add load.
                    if (addresses.size() > 1 && probeMs > 0 && !responds(address, probeMs).get()
                            && preferFirstToRespond(address, nodesAfter(address), call, probeMs)) {
                        throw new HttpTimeoutException("the node hangs");
                    }
                }
            }
            throw new HttpTimeoutException("timed out");
        } catch (ExecutionException error) {
            throw error.getCause() instanceof IOException cause ? cause : new IOException(error.getCause());
        } catch (InterruptedException interrupted) {
            throw interrupted(interrupted);
        } finally {
            if (!pending.isDone()) {
                pending.cancel(true);
            }
        }
    }

    private void noteResponse(String address, HttpResponse<?> response) {
        hasResponded = true;
        respondedAtNs.put(address, System.nanoTime());
        if (response.statusCode() != REQUEST_ID_STATUS) {
            acceptsMerged.put(address, response.headers().firstValue("Fen-Accepts-Merged").orElse(""));
        }
    }

    private boolean wouldExposeToken(String address) {
        return token != null && !usesTls && !LOOPBACK_ADDRESS.matcher(address).matches();
    }

    /** Prefers the leader once it has responded to a probe. No call waits for that: the address may be unreachable from here. */
    private void followHint(String leader) {
        Long probedAt = probedAtNs.get(leader);
        if (leader.equals(preferred) || wouldExposeToken(leader) || probedAt != null && System.nanoTime() - probedAt < HINT_NS) {
            return;
        }
        probedAtNs.put(leader, System.nanoTime());
        CompletableFuture.completedFuture(leader).thenCompose(address -> responds(address, PROBE_MS)).thenAccept(responds -> {
            if (responds) {
                preferred = leader;
            }
        });
    }

    /** Concurrent calls share a probe, so that their number does not multiply the load on a slow cluster. */
    private CompletableFuture<Boolean> responds(String address, long ms) {
        return probes.compute(address, (node, last) -> last == null || last.isDone() ? sendProbe(node) : last)
                .copy().completeOnTimeout(false, ms, TimeUnit.MILLISECONDS);
    }

    private CompletableFuture<Boolean> sendProbe(String address) {
        return http.sendAsync(build(address, Request.STATUSES, PROBE_MS), BodyHandlers.discarding())
                .thenAccept(response -> noteResponse(address, response))
                .orTimeout(PROBE_MS, TimeUnit.MILLISECONDS).handle((nothing, error) -> error == null);
    }

    /** Prefers the next node if this one was preferred. */
    private void failOver(String address) {
        acceptsMerged.remove(address);
        if (preferred.equals(address)) {
            String next = next(address);
            respondedAtNs.computeIfPresent(next, (node, atNs) -> System.nanoTime() - atNs > PROBE_MS * 1_000_000 ? null : atNs);
            preferred = next;
        }
    }

    /** The other listed nodes, starting with the next one. */
    private List<String> nodesAfter(String address) {
        int index = addresses.indexOf(address);
        List<String> others = new ArrayList<>(addresses.subList(index + 1, addresses.size()));
        others.addAll(addresses.subList(0, Math.max(index, 0)));
        return others;
    }

    private String next(String address) {
        return addresses.get((addresses.indexOf(address) + 1) % addresses.size());
    }

    private HttpRequest build(String address, Request request, long ms) {
        HttpRequest.Builder builder = HttpRequest.newBuilder(URI.create((usesTls ? "https://" : "http://") + address + request.path))
                .method(request.method, request.body == null ? BodyPublishers.noBody() : BodyPublishers.ofByteArray(request.body))
                .header("Content-Type", request.contentType).timeout(Duration.ofMillis(ms))
                .header("Fen-Fail-Fast", "true")
                .header("Fen-Timeout-Ms", Long.toString(ms * NODE_TIMEOUT_PERCENT / 100));
        if (request.isMerged) {
            builder.header("Fen-Merged", "true");
        }
        if (request.reason != null) {
            builder.header("Fen-Reason", request.reason);
        }
        if (request.id != null) {
            builder.header("Fen-Request-Id", request.id);
        }
        if (token != null) {
            builder.header("Authorization", "Bearer " + token.get());
        }
        return builder.build();
    }

    private static byte[] checked(HttpResponse<byte[]> response) {
        if (response.statusCode() == 200) {
            return response.body();
        }
        throw rejection(response, response.body());
    }

    /** Whether a failed attempt applied nothing. An error without a code is a proxy's, which cannot tell. */
    static boolean isDefiniteRejection(RuntimeException error) {
        return error instanceof FenException.RequestRefused rejection && rejection.code != null && !rejection.code.isEmpty()
                && !RETRYABLE_STATUSES.contains(rejection.status) && !rejection.outcomeUnknown;
    }

    private static FenException.RequestRefused rejection(HttpResponse<?> response, byte[] body) {
        int status = response.statusCode();
        boolean isUnknown = response.headers().firstValue("Fen-Outcome-Unknown").isPresent();
        try {
            Map<String, Object> error = Json.object(Json.object(body).get("error"));
            Long proposalId = error.get("proposal") == null ? null : Json.wide(error, "proposal").longValueExact();
            return new FenException.RequestRefused(status, (String) error.get("field"), (String) error.get("reason"),
                    (String) error.getOrDefault("code", ""), proposalId, errorCause(error.get("cause")), isUnknown);
        } catch (RuntimeException notJson) {
            String reason = "status " + status + ": " + new String(body, StandardCharsets.UTF_8);
            return new FenException.RequestRefused(status, "", reason, "", null, null, isUnknown);
        }
    }

    /** Returns null for a missing or malformed cause, so that the rest of the error is still reported. */
    private static ErrorCause errorCause(Object value) {
        try {
            ErrorCause cause = (ErrorCause) Codec.decode(value, ErrorCause.class);
            return cause == null || cause.name() == null || cause.name().isEmpty() ? null : cause;
        } catch (RuntimeException malformed) {
            return null;
        }
    }
}
