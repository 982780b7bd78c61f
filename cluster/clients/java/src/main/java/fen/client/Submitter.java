package fen.client;

import static fen.client.Records.RECORD_BYTES;
import static fen.client.Records.RESULT_BYTES;

import fen.client.Records.Kind;
import fen.client.Transport.Request;
import java.math.BigInteger;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/**
 * Sends the packed events of one call, in one or more requests. Attempts block the thread that runs them. A returned future is incomplete
 * only while a retry is left to {@link Call#retryExecutor}.
 */
final class Submitter {
    /** The timeout of the lookup that confirms a retried chain. */
    private static final long LOOKUP_MS = 2_000;

    private final Transport transport;
    private volatile Map<String, Object> statusNames;

    Submitter(Transport transport) {
        this.transport = transport;
    }

    CompletableFuture<List<Result>> sendAlone(Kind kind, byte[] records, Call call) {
        List<byte[]> parts = Chains.split(kind, records);
        List<Result> results = new ArrayList<>(records.length / RECORD_BYTES);
        CompletableFuture<Void> sent = loadStatusNames(call);
        for (byte[] part : parts) {
            sent = sent.thenCompose(previous -> sendPart(kind, part, call, results));
        }
        return sent.thenApply(last -> results);
    }

    /** Appends to {@code results}. */
    private CompletableFuture<Void> sendPart(Kind kind, byte[] part, Call call, List<Result> results) {
        return transport.start(Request.packed(kind, part, false), call).exceptionally(error -> {
            if (Futures.unwrap(error) instanceof FenException.RequestRefused rejection && !results.isEmpty()) {
                throw new FenException.Incomplete(List.copyOf(results), rejection);
            }
            throw Futures.unwrap(error);
        }).thenCompose(body -> correctChains(kind, part, unpack(kind, part, body), call)).thenAccept(own -> {
            results.addAll(own);
            // Each request of a long list has the full timeout.
            call.startedNs = System.nanoTime();
            call.wasRetried = false;
        });
    }

    /** Fetches the names of the statuses on first use. */
    CompletableFuture<Void> loadStatusNames(Call call) {
        if (statusNames != null) {
            return CompletableFuture.completedFuture(null);
        }
        boolean wasRetried = call.wasRetried;
        return transport.start(Request.STATUSES, call).exceptionally(error -> {
            if (Futures.unwrap(error) instanceof FenException.RequestRefused rejection && rejection.status == 404) {
                throw new FenException("the cluster runs a release that this client does not support: upgrade it", rejection);
            }
            throw Futures.unwrap(error);
        }).thenAccept(body -> {
            statusNames = Json.object(body);
            call.wasRetried = wasRetried;
        });
    }

    /** Reads the response to {@code records}. The status names must have been loaded. */
    List<Result> unpack(Kind kind, byte[] records, byte[] body) {
        int count = records.length / RECORD_BYTES;
        if (body.length != count * RESULT_BYTES) {
            throw new FenException("the response to " + count + " events has " + body.length + " bytes");
        }
        Map<String, Object> names = Json.object(statusNames.get(kind.path));
        ByteBuffer packed = ByteBuffer.wrap(body).order(ByteOrder.LITTLE_ENDIAN);
        List<Result> results = new ArrayList<>(count);
        for (int offset = 0; offset < body.length; offset += RESULT_BYTES) {
            String number = Integer.toString(Short.toUnsignedInt(packed.getShort(offset + 8)));
            results.add(new Result(packed.getLong(offset), (String) names.getOrDefault(number, "status_" + number)));
        }
        return results;
    }

    /** After a retry, reports {@code exists} for every event of a chain that an earlier attempt has applied. */
    CompletableFuture<List<Result>> correctChains(Kind kind, byte[] records, List<Result> results, Call call) {
        List<List<Integer>> tails = call.wasRetried ? Chains.repeatedTails(records, results) : List.of();
        if (tails.isEmpty()) {
            return CompletableFuture.completedFuture(results);
        }
        List<Integer> indexes = tails.stream().flatMap(List::stream).toList();
        List<BigInteger> ids = indexes.stream().map(index -> Records.id(records, index)).toList();
        Call lookup = new Call(call.retryExecutor);
        lookup.timeoutMs = LOOKUP_MS;
        return transport.start(Request.command(Map.of("op", "lookup_" + kind.path, "ids", ids)), lookup).handle((body, error) -> {
            List<Result> corrected = new ArrayList<>(results);
            if (error == null) {
                Map<Integer, Result> existing = existing(kind, records, indexes, body);
                tails.stream().filter(existing.keySet()::containsAll).flatMap(List::stream)
                        .forEach(index -> corrected.set(index, existing.get(index)));
                return corrected;
            }
            RuntimeException cause = Futures.unwrap(error);
            if (!(cause instanceof FenException.RequestRefused || cause instanceof FenException.Unreachable)) {
                throw cause;
            }
            // A lookup needs read permission and every shard. Without it, the first event stands for its chain, which is atomic.
            tails.forEach(tail -> tail.forEach(index -> corrected.set(index, results.get(tail.get(0) - 1))));
            return corrected;
        });
    }

    /** Reads a lookup's response: the result {@code exists} for each of these events that the ledger has as it was sent. */
    private static Map<Integer, Result> existing(Kind kind, byte[] records, List<Integer> indexes, byte[] body) {
        List<?> found = (List<?>) Json.object(body).get("results");
        Map<Integer, Result> existing = new HashMap<>();
        for (int position = 0; position < indexes.size(); position++) {
            Map<String, Object> fields = Json.object(found.get(position));
            if (fields == null) {
                continue;
            }
            byte[] stored = kind == Kind.ACCOUNTS ? Records.pack(List.of(Account.read(fields)), Account::pack)
                    : Records.pack(List.of(Transfer.read(fields)), Transfer::pack);
            int index = indexes.get(position);
            if (Chains.isStoredAs(kind, Arrays.copyOfRange(records, index * RECORD_BYTES, (index + 1) * RECORD_BYTES), stored)) {
                existing.put(index, new Result(Json.wide(fields, "timestamp").longValue(), "exists"));
            }
        }
        return existing;
    }
}
