package fen.client;

import fen.client.model.BusinessEvent;
import fen.client.model.BusinessEventKind;
import fen.client.model.ErrorCause;
import java.math.BigInteger;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.function.IntFunction;
import java.util.stream.IntStream;

/** End-to-end test, run by check.py: Suite ADDRESSES FIRST_ID [cost]. Prints "ready" when a node may be killed, and "right" on success. */
public final class Suite {
    private static final int SINGLE = 1200;
    private static final int BATCH = 500;

    private Suite() {}

    private static void must(boolean condition, Object details) {
        if (!condition) {
            throw new AssertionError(details);
        }
    }

    public static void main(String[] arguments) throws Exception {
        long first = Long.parseLong(arguments[1]);
        BigInteger payer = BigInteger.valueOf(first + 1);
        BigInteger payee = BigInteger.valueOf(first + 2);
        BigInteger missing = BigInteger.valueOf(first + 9);
        int code = (int) (first / 1_000_000);
        must(Money.fromMinor(Money.toMinor("250", 2), 2).toString().equals("250.00"), "money");
        try (Client fen = Client.to(arguments[0]).connect()) {
            Client.check(fen.createAccounts(List.of(Account.of(payer, 156, code), Account.of(payee, 156, code))));
            System.out.println("ready");
            if (arguments.length > 2) {
                cost(fen, number -> pay(first, number, payer, payee, code));
                return;
            }
            paySingles(fen, 0, SINGLE, number -> pay(first, number, payer, payee, code));
            List<Transfer> batch = IntStream.range(SINGLE, SINGLE + BATCH)
                    .mapToObj(number -> pay(first, number, payer, payee, code)).toList();
            Client.check(fen.createTransfers(batch));
            must(fen.createTransfers(batch).stream().allMatch(result -> result.status().equals("exists")), "a batch again");
            try {
                Client.check(fen.createTransfers(List.of(pay(first, SINGLE + BATCH, payer, missing, code))));
                throw new AssertionError("a transfer to a missing account was accepted");
            } catch (FenException.Refused refused) {
                must(refused.refusals.get(0).status().equals("credit_account_not_found"), refused);
            }
            try {
                fen.execute("create_transfers", Map.of("events", List.of(Map.of("id", -1))));
                throw new AssertionError("a negative id was accepted");
            } catch (FenException.RequestRefused invalid) {
                must(invalid.status == 400 && invalid.field.equals("events[0].id"), invalid);
                ErrorCause cause = invalid.errorCause;
                must(cause != null && cause.name().equals("invalid_field") && "events[0].id".equals(cause.field()), cause);
            }
            List<Account> accounts = fen.lookupAccounts(List.of(payee, missing));
            must(accounts.size() == 1 && accounts.get(0).creditsPosted().intValue() == SINGLE + BATCH, accounts);
            must(fen.getAccountTransfers(payee, Map.of("limit", 7)).size() == 7, "seven transfers");
            int[] count = new int[2];
            fen.statement(payer, Map.of(), line -> ++count[0] > 0);
            List<Object> positions = new ArrayList<>();
            fen.feed("", Map.of("follow", false, "code", code), change -> {
                count[1] += "transfer".equals(change.get("change")) ? 1 : 0;
                return positions.add(change.get("position"));
            });
            must(count[0] == SINGLE + BATCH && count[1] == SINGLE + BATCH, count[0] + " and " + count[1]);
            fen.feed((String) positions.get(7), Map.of("code", code), change -> {
                must(change.get("position").equals(positions.get(8)), "a feed resumes at a position");
                return false;
            });
            Transfer large = Transfer.of(BigInteger.TWO.pow(127).add(payer), payer, payee, BigInteger.TWO.pow(100), 156, 9)
                    .withUserData(BigInteger.ZERO, -1, 0);
            Client.check(fen.createTransfers(List.of(large)));
            Transfer found = fen.lookupTransfers(List.of(large.id())).get(0);
            must(found.amount().equals(large.amount()) && found.userData64() == -1, found);
            Transfer reservation = Transfer.of(large.id().shiftRight(1), payer, payee, BigInteger.ONE, 156, code + 100).pending(0);
            Client.check(fen.createTransfers(List.of(reservation, Transfer.release(large.id().shiftRight(2), reservation.id()))));
            List<BusinessEvent> events = new ArrayList<>();
            fen.feed("", Map.of("follow", false, "code", code + 100), change -> events.add(Client.eventOf(change)));
            must(events.get(0) == null && events.get(1).kind() == BusinessEventKind.PAYMENT_VOIDED, events);
            must(events.get(1).paymentId().equals(reservation.id()), events);
        }
        try (Client fen = Client.to("127.0.0.1:1").timeout(Duration.ofMillis(200)).connect()) {
            fen.lookupAccounts(List.of(payee));
            throw new AssertionError("a closed port responded");
        } catch (FenException.Unreachable unreachable) {
            System.out.println("right");
        }
    }

    private static void paySingles(Client fen, int from, int to, IntFunction<Transfer> pay) throws Exception {
        var threads = Executors.newFixedThreadPool(32);
        List<Future<?>> paid = new ArrayList<>();
        for (int number = from; number < to; number++) {
            Transfer one = pay.apply(number);
            paid.add(threads.submit(() -> Client.check(fen.createTransfers(List.of(one)))));
        }
        for (Future<?> one : paid) {
            one.get();
        }
        threads.shutdown();
    }

    /** The benchmark: check.py samples the CPU time after each printed line. */
    private static void cost(Client fen, IntFunction<Transfer> pay) throws Exception {
        // Enough for the JIT to compile the hot paths.
        int warm = 20_000;
        int next = warm + 5_000;
        paySingles(fen, 0, warm, pay);
        System.out.println("singles");
        paySingles(fen, warm, next, pay);
        System.out.println("singles");
        for (int half = 0; half < 2; half++) {
            for (int count = 0; count < 10; count++, next += Records.BATCH_MAX) {
                Client.check(fen.createTransfers(IntStream.range(next, next + Records.BATCH_MAX).mapToObj(pay).toList()));
            }
            System.out.println("batches");
        }
    }

    private static Transfer pay(long first, int number, BigInteger payer, BigInteger payee, int code) {
        return Transfer.of(BigInteger.valueOf(first + 100 + number), payer, payee, BigInteger.ONE, 156, code);
    }
}
