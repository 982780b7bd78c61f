package fen.client;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.math.BigInteger;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.stream.Stream;

/** Runs the calls of the conformance suite through the library. conformance/drivers.py describes the protocol. */
public final class Driver {
    private Driver() {}

    public static void main(String[] arguments) throws IOException {
        Client client = Client.to(arguments[0]).timeout(Duration.ofMillis(Long.parseLong(arguments[1])))
                .certificates(arguments[2].equals("-") ? null : Path.of(arguments[2])).connect();
        ExecutorService threads = Executors.newCachedThreadPool();
        System.out.println("ready");
        BufferedReader lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = lines.readLine(); line != null; line = lines.readLine()) {
            String[] fields = line.split(" ");
            threads.execute(() -> System.out.println(fields[0] + " " + serve(client, fields).replace('\n', ' ')));
        }
        System.exit(0);
    }

    private static String serve(Client client, String[] fields) {
        try {
            return "ok " + String.join(",", execute(client, fields[1], fields[2], fields[3]));
        } catch (TimeoutException timeout) {
            return "cancelled";
        } catch (ExecutionException | InterruptedException | RuntimeException thrown) {
            Throwable error = thrown instanceof ExecutionException ? thrown.getCause() : thrown;
            Map<Class<?>, String> kinds = Map.of(FenException.RequestRefused.class, "rejected",
                    FenException.Unreachable.class, "unreachable", IllegalArgumentException.class, "invalid");
            return kinds.getOrDefault(error.getClass(), "error") + " " + error;
        }
    }

    private static List<String> execute(Client client, String operation, String cancelMs, String argument)
            throws ExecutionException, InterruptedException, TimeoutException {
        switch (operation) {
            case "transfers":
                if (cancelMs.equals("-")) {
                    return statuses(client.createTransfers(transfers(argument)));
                }
                CompletableFuture<List<Result>> results = client.createTransfersAsync(transfers(argument));
                try {
                    return statuses(results.get(Long.parseLong(cancelMs), TimeUnit.MILLISECONDS));
                } finally {
                    results.cancel(true);
                }
            case "accounts":
                return statuses(client.createAccounts(transfers(argument).stream()
                        .map(event -> Account.of(event.id(), event.ledger(), event.code()).withFlags(event.flags())).toList()));
            case "feed":
                List<String> ids = new ArrayList<>();
                client.feed("", Map.of("follow", false, "code", argument),
                        change -> !"transfer".equals(change.get("change")) || ids.add((String) ((Map<?, ?>) change.get("transfer")).get("id")));
                return ids;
            default:
                return acceptedInexactInputs(client);
        }
    }

    private static List<Transfer> transfers(String argument) {
        return Stream.of(argument.split(";")).map(event -> Stream.of(event.split(",")).map(BigInteger::new).toList())
                .map(f -> new Transfer(f.get(0), f.get(1), f.get(2), f.get(3), f.get(4), BigInteger.ZERO, 0, 0, 0,
                        f.get(5).intValue(), f.get(6).intValue(), f.get(7).intValue(), f.get(8).longValue()))
                .toList();
    }

    private static List<String> statuses(List<Result> results) {
        return results.stream().map(Result::status).toList();
    }

    private static Transfer transfer(BigInteger amount, int ledger, int code) {
        return Transfer.of(Ids.next(), BigInteger.ZERO, BigInteger.ZERO, amount, ledger, code);
    }

    private static List<String> acceptedInexactInputs(Client client) {
        Map<String, Runnable> inputs = Map.of(
                "negative amount", () -> client.createTransfers(List.of(transfer(BigInteger.valueOf(-1), 156, 1))),
                "129-bit amount", () -> client.createTransfers(List.of(transfer(BigInteger.TWO.pow(128), 156, 1))),
                "17-bit code", () -> client.createTransfers(List.of(transfer(BigInteger.ONE, 156, 70_000))),
                "negative ledger", () -> client.createTransfers(List.of(transfer(BigInteger.ONE, -1, 1))),
                "negative timeout", () -> client.createTransfers(List.of(transfer(BigInteger.ONE, 156, 1).pending(-1))),
                "rounded double", () -> client.execute("lookup_accounts", Map.of("ids", List.of(6222020200012345001d))),
                "array", () -> Json.write(new long[] {1}),
                "third decimal", () -> Money.toMinor("1.001", 2),
                "large exponent", () -> Money.toMinor("1e60", 2));
        List<String> accepted = new ArrayList<>();
        inputs.forEach((name, attempt) -> {
            try {
                attempt.run();
                accepted.add(name);
            } catch (IllegalArgumentException | FenException.RequestRefused rejected) {
                // Expected.
            }
        });
        return accepted;
    }
}
