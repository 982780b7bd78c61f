package fen.client;

import fen.client.Records.Kind;
import fen.client.Transport.Request;
import fen.client.model.BusinessEvent;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.math.BigInteger;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.IntStream;

/**
 * A client for a cluster of Fen, a core-banking ledger. It is thread-safe.
 *
 * <pre>{@code
 * try (Client fen = Client.to("127.0.0.1:7311").connect()) {
 *     Client.check(fen.createTransfers(List.of(Transfer.of(Ids.next(), cash, customer, Money.toMinor("250.00", 2), 156, 10))));
 * }
 * }</pre>
 *
 * Ids and amounts are {@link BigInteger}s, amounts in minor units. Names and semantics follow TigerBeetle's client.
 * {@link Operations} has a typed method for every other operation.
 */
public final class Client extends Operations implements AutoCloseable {
    /** How long a feed tries to reconnect. */
    private static final long FEED_RECONNECT_MS = 60_000;

    private final Submitter submitter;
    private final Batcher batcher;

    Client(Transport transport) {
        super(transport);
        this.submitter = new Submitter(transport);
        this.batcher = new Batcher(transport, submitter);
    }

    /** Takes the client addresses of one or more nodes: {@code "10.0.0.1:7311,10.0.0.2:7311"}. */
    public static Builder to(String addresses) {
        return new Builder(addresses);
    }

    /** Configures authentication and the timeout. */
    public static final class Builder {
        private final String addresses;
        private Path certificates;
        private Supplier<String> token;
        private Duration timeout = Duration.ofSeconds(30);

        private Builder(String addresses) {
            this.addresses = addresses;
        }

        /** The directory written by {@code fen cluster issue}. Without it the connection is not encrypted. */
        public Builder certificates(Path folder) {
            this.certificates = folder;
            return this;
        }

        /** Supplies the current bearer token of one principal. It needs certificates, except on loopback. */
        public Builder token(Supplier<String> token) {
            this.token = token;
            return this;
        }

        /** Ends a call that gets no response. The default is 30 seconds. */
        public Builder timeout(Duration timeout) {
            this.timeout = timeout;
            return this;
        }

        /** Creates the client, which connects on the first call. */
        public Client connect() {
            return new Client(new Transport(addresses, certificates, token, timeout));
        }
    }

    @Override
    public void close() {
        batcher.close();
    }

    /** Creates accounts and returns one result for each. */
    public List<Result> createAccounts(List<Account> accounts) {
        return Futures.join(submitter.sendAlone(Kind.ACCOUNTS, Records.pack(accounts, Account::validateAndPack), new Call()));
    }

    /** Posts transfers and returns one result for each. {@link #check} throws if any was rejected. An interrupt cancels the call. */
    public List<Result> createTransfers(List<Transfer> transfers) {
        byte[] records = Records.pack(transfers, Transfer::validateAndPack);
        if (Thread.interrupted()) {
            throw Transport.interrupted(new InterruptedException());
        }
        CompletableFuture<List<Result>> results = batcher.submit(records, true);
        try {
            return results.get();
        } catch (ExecutionException error) {
            throw Futures.unwrap(error.getCause());
        } catch (InterruptedException interrupted) {
            results.cancel(false);
            throw Transport.interrupted(interrupted);
        }
    }

    /**
     * The asynchronous form of {@link #createTransfers}. After the future is cancelled, the call is not sent or retried any more. Transfers
     * that were already sent may still be posted.
     */
    public CompletableFuture<List<Result>> createTransfersAsync(List<Transfer> transfers) {
        return batcher.submit(Records.pack(transfers, Transfer::validateAndPack), false);
    }

    /** Throws unless every event is in the ledger, through this call or an earlier one with the same id. */
    public static List<Result> check(List<Result> results) {
        List<FenException.Refusal> refusals = IntStream.range(0, results.size()).filter(index -> !results.get(index).isDone())
                .mapToObj(index -> new FenException.Refusal(index, results.get(index).status())).toList();
        if (!refusals.isEmpty()) {
            throw new FenException.Refused(refusals);
        }
        return results;
    }

    /** Returns the accounts that exist. */
    public List<Account> lookupAccounts(List<BigInteger> ids) {
        return find("lookup_accounts", Map.of("ids", texts(ids)), Account::read);
    }

    /** Returns the transfers that exist. */
    public List<Transfer> lookupTransfers(List<BigInteger> ids) {
        return find("lookup_transfers", Map.of("ids", texts(ids)), Transfer::read);
    }

    /**
     * Returns an account's transfers, oldest first unless the filter sets {@code reversed}. Other filters: limit (default 100), debits,
     * credits, code, timestamp_min, timestamp_max, user_data_128, user_data_64 and user_data_32.
     */
    public List<Transfer> getAccountTransfers(BigInteger accountId, Map<String, Object> filter) {
        Map<String, Object> merged = filter(filter);
        merged.putIfAbsent("debits", true);
        merged.putIfAbsent("credits", true);
        merged.put("account_id", accountId.toString());
        return find("get_account_transfers", Map.of("filter", merged), Transfer::read);
    }

    /** Finds accounts by ledger, code, user data and timestamps; at most {@code limit} (default 100). */
    public List<Account> queryAccounts(Map<String, Object> filter) {
        return find("query_accounts", Map.of("filter", filter(filter)), Account::read);
    }

    /** Finds transfers, with the filters of {@link #queryAccounts}. */
    public List<Transfer> queryTransfers(Map<String, Object> filter) {
        return find("query_transfers", Map.of("filter", filter(filter)), Transfer::read);
    }

    private static Map<String, Object> filter(Map<String, Object> given) {
        Map<String, Object> merged = new HashMap<>(Map.of("limit", 100));
        merged.putAll(given);
        return merged;
    }

    /**
     * Runs any command of {@code fen exec}, such as repay. {@code fen exec --help} lists the commands. Amounts are in minor units. A
     * rejected event is a status in the response's results, not an exception.
     *
     * <p>A command that is not idempotent, such as hold, first obtains a request id, so that its retries apply it once.
     */
    public Map<String, Object> execute(String op, Map<String, Object> fields) {
        Map<String, Object> command = new LinkedHashMap<>();
        command.put("op", op);
        command.putAll(fields);
        return Json.object(transport.send(Request.command(command), new Call()));
    }

    /** Passes the lines of an account's statement to {@code each}, until it returns false. Options: from, to, by, newest. */
    public void statement(BigInteger accountId, Map<String, Object> options, Predicate<Map<String, Object>> each) {
        Map<String, Object> query = new LinkedHashMap<>(options);
        while (true) {
            String path = "/v1/accounts/" + accountId + "/statement?" + query(query);
            Map<String, Object> page = Json.object(transport.send(Request.get(path), new Call()));
            for (Object line : (List<?>) page.get("lines")) {
                if (!each.test(Json.object(line))) {
                    return;
                }
            }
            if (page.get("next") == null) {
                return;
            }
            query.put("after", page.get("next"));
        }
    }

    /**
     * Passes the changes after {@code position} ({@code ""} is the start) to {@code each}, until it returns false. Reconnects if the
     * connection is lost. Store the {@code position} of the last change that you processed: a feed that resumes there misses nothing, but
     * may repeat a change. Options: follow (default true), ledger, code, product.
     */
    public void feed(String position, Map<String, Object> options, Predicate<Map<String, Object>> each) {
        feed(position, options, each, null);
    }

    /**
     * Reads the feed like {@link #feed(String, Map, Predicate)}, and reports outages to {@code listener} unless it is null. A feed that
     * follows waits for an unavailable shard, and delivers the changes of the others.
     */
    public void feed(String position, Map<String, Object> options, Predicate<Map<String, Object>> each, ShardStatusListener listener) {
        Map<String, Object> query = new LinkedHashMap<>(Map.of("follow", true));
        query.putAll(options);
        query.put("from", position);
        boolean follows = !String.valueOf(query.get("follow")).equals("false");
        ShardOutages outages = new ShardOutages(listener);
        long lastContactNs = System.nanoTime();
        long failures = 0;
        transport.verifyPreferred(new Call());
        Transport.NodePicker picker = transport.newPicker();
        while (true) {
            if (picker.outage == null) {
                picker = transport.newPicker();
            }
            boolean hasBegun = false;
            try (WatchedStream body = transport.stream(picker, "/v1/feed?" + query(query), follows && listener != null)) {
                hasBegun = true;
                if (!readChanges(body, query, each, outages) || !follows) {
                    return;
                }
            } catch (IOException error) {
                picker.failed(error, false);
                failures++;
                boolean isOverdue = (System.nanoTime() - lastContactNs) / 1_000_000 > transport.retryMs(FEED_RECONNECT_MS);
                if (!hasBegun && isOverdue && transport.hasTriedAllNodes(failures)) {
                    throw new FenException.Unreachable("the feed cannot connect: " + (picker.outage == null ? error : picker.outage));
                }
            }
            lastContactNs = hasBegun ? System.nanoTime() : lastContactNs;
            transport.sleep(Math.max(100, picker.delayMsMin));
        }
    }

    /** What a change of the feed means for a payment or a loan, or null. */
    public static BusinessEvent eventOf(Map<String, Object> change) {
        return (BusinessEvent) Codec.decode(change.get("event"), BusinessEvent.class);
    }

    /** Reads one stream and advances {@code from} in the query. Returns false if {@code each} has ended the feed. */
    private static boolean readChanges(WatchedStream body, Map<String, Object> query, Predicate<Map<String, Object>> each,
            ShardOutages outages) throws IOException {
        BufferedReader lines = new BufferedReader(new InputStreamReader(body, StandardCharsets.UTF_8));
        for (String line = lines.readLine(); line != null; line = lines.readLine()) {
            if (line.isBlank()) {
                continue;
            }
            Map<String, Object> entry = Json.object(Json.parse(line));
            // After an error, the node aborts the stream.
            if (entry.get("missing_shards") instanceof List<?> shards) {
                outages.update(shards);
            } else if (entry.get("error") == null && !each.test(entry)) {
                return false;
            }
            if (entry.get("position") instanceof String position) {
                query.put("from", position);
            }
        }
        return true;
    }

    private static String query(Map<String, Object> options) {
        return String.join("&", options.entrySet().stream()
                .map(one -> one.getKey() + "=" + URLEncoder.encode(String.valueOf(one.getValue()), StandardCharsets.UTF_8)).toList());
    }

    private static List<String> texts(List<BigInteger> ids) {
        return ids.stream().map(BigInteger::toString).toList();
    }

    private <T> List<T> find(String op, Map<String, Object> fields, Function<Map<String, Object>, T> read) {
        List<?> results = (List<?>) execute(op, fields).get("results");
        return results.stream().filter(one -> one != null).map(one -> read.apply(Json.object(one))).toList();
    }
}
