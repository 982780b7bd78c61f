package fen.client;

import fen.client.model.*;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.time.LocalDate;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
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
        Client current = connect(arguments);
        ExecutorService threads = Executors.newCachedThreadPool();
        System.out.println("ready");
        BufferedReader lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = lines.readLine(); line != null; line = lines.readLine()) {
            String[] fields = line.split(" ");
            if (fields[1].equals("connect")) {
                current.close();
                current = connect(fields[3].split(";"));
                System.out.println(fields[0] + " ok");
                continue;
            }
            Client client = current;
            threads.execute(() -> System.out.println(fields[0] + " " + serve(client, fields).replace('\n', ' ')));
        }
        System.exit(0);
    }

    private static Client connect(String[] arguments) {
        return Client.to(arguments[0]).timeout(Duration.ofMillis(Long.parseLong(arguments[1])))
                .certificates(arguments[2].equals("-") ? null : Path.of(arguments[2])).connect();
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
            case "without_amount":
                Transfer one = transfers(argument).get(0);
                return statuses(client.createTransfers(List.of(switch (one.flags()) {
                    case Transfer.POST_PENDING_TRANSFER -> Transfer.post(one.id(), one.pendingId());
                    case Transfer.VOID_PENDING_TRANSFER -> Transfer.release(one.id(), one.pendingId());
                    default -> Transfer.of(one.id(), one.debitAccountId(), one.creditAccountId(), null, one.ledger(), one.code());
                })));
            case "new_ids":
                return Stream.generate(() -> Ids.next().toString()).limit(Long.parseLong(argument)).toList();
            case "create_customer":
                return opened(client.createCustomer(CreateCustomerRequest.builder().id(new BigInteger(argument)).ledger(156).build()).check());
            case "add_account":
                List<BigInteger> numbers = Stream.of(argument.split(",")).map(BigInteger::new).toList();
                return opened(client.addAccount(AddAccountRequest.builder().id(numbers.get(0)).customerId(numbers.get(1)).ledger(156).build()).check());
            case "accounts":
                return statuses(client.createAccounts(transfers(argument).stream()
                        .map(event -> Account.of(event.id(), event.ledger(), event.code()).withFlags(event.flags())).toList()));
            case "execute":
                Map<String, Object> fields = Json.object(Json.parse(argument));
                String op = (String) fields.remove("op");
                List<?> outcomes = (List<?>) client.execute(op, fields).get("results");
                return outcomes.stream().map(outcome -> String.valueOf(Json.object(outcome).get("status"))).toList();
            case "feed":
                List<String> ids = new ArrayList<>();
                client.feed("", Map.of("follow", false, "code", argument),
                        change -> !"transfer".equals(change.get("change")) || ids.add((String) ((Map<?, ?>) change.get("transfer")).get("id")));
                return ids;
            case "follow":
                List<String> events = new ArrayList<>();
                client.feed("", Map.of(), change -> events.add((String) change.get("change")) && !argument.equals(change.get("change")),
                        (shard, isUp) -> events.add(shard + (isUp ? " up" : " down")));
                return events;
            case "uuid":
                BigInteger bits = Ids.fromUuid(java.util.UUID.fromString(argument));
                return List.of(bits.toString(), Ids.toUuid(bits).toString());
            case "loan_ids":
                BigInteger borrower = new BigInteger(argument);
                return Stream.of(Ids.nextLoan(borrower), Ids.nextLoan(borrower), Ids.next(borrower)).map(BigInteger::toString).toList();
            case "pay":
                return pay(client, transfers(argument).get(0));
            case "statement":
                List<String> lines = new ArrayList<>();
                var request = GetAccountStatementRequest.builder().limit(7).from(LocalDate.EPOCH).build();
                client.iterAccountStatement(new BigInteger(argument), request)
                        .forEach(line -> lines.add(line.transfer().id() + ":" + line.transfer().amount()));
                return lines;
            case "proposal":
                return List.of(Long.toString(client.lookupProposal(Long.parseLong(argument)).madeAt().getEpochSecond()));
            case "error_cause":
                return errorCause(client, Long.parseLong(argument));
            case "close_days":
                var days = CloseDaysRequest.builder().through(LocalDate.of(2026, 3, 2)).build();
                return List.of(client.closeDays(days).check().businessDate().toString());
            case "end_rule":
                client.endRule(EndRuleRequest.builder().accountId(new BigInteger(argument)).build()).check();
                return List.of();
            default:
                return acceptedInexactInputs(client);
        }
    }

    private static List<String> opened(OpenedAccount account) {
        return List.of(account.accountId().toString(), account.customerId().toString());
    }

    private static List<String> errorCause(Client client, long proposalId) {
        try {
            client.lookupProposal(proposalId);
            return List.of();
        } catch (FenException.RequestRefused error) {
            ErrorCause cause = error.errorCause;
            return cause == null ? List.of(error.code, error.reason)
                    : Stream.<Object>of(error.code, error.reason, String.valueOf(cause.name()), cause.principal(), cause.shard())
                            .filter(Objects::nonNull).map(Object::toString).toList();
        }
    }

    private static List<String> pay(Client client, Transfer event) {
        var request = CreateTransferRequest.builder().id(event.id()).debitAccountId(event.debitAccountId())
                .creditAccountId(event.creditAccountId()).amount(event.amount()).ledger(event.ledger()).code(event.code());
        try {
            var result = client.createTransfer(request.description("房租 & \"rent\"").build(), "理由: 100% +\ndue");
            return result instanceof WriteResult.PendingApproval<?> pending
                    ? List.of("pending", Long.toString(pending.proposalId())) : List.of("applied");
        } catch (FenException.Refused refused) {
            return List.of(refused.is(TransferStatus.CREDIT_ACCOUNT_NOT_FOUND) ? "refused" : refused.toString());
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
                "rate from a double", () -> client.reschedule(
                        RescheduleRequest.builder().id(Ids.next()).loanId(BigInteger.ONE).rate(new BigDecimal(7.2)).build()),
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
