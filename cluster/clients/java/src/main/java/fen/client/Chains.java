package fen.client;

import static fen.client.Records.BATCH_MAX;
import static fen.client.Records.RECORD_BYTES;

import fen.client.Records.Kind;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.stream.IntStream;

/** The rules for merging, splitting and retrying packed records without breaking linked chains. */
final class Chains {
    /** Calls with more transfers are never merged. */
    private static final int MERGED_CALL_MAX = 1024;
    private static final int FLAGS_OFFSET = 118;

    private Chains() {}

    /** Whether a record has any of the flags. {@code LINKED} is the same bit in accounts and transfers. */
    private static boolean has(byte[] records, int index, int flags) {
        int offset = index * RECORD_BYTES + FLAGS_OFFSET;
        return ((records[offset] & 0xff | (records[offset + 1] & 0xff) << 8) & flags) != 0;
    }

    /**
     * Whether a call's results are independent of its neighbours in a batch. An open chain would continue into the next call, and the
     * first event of a batch decides whether all must be imported.
     */
    static boolean isMergeable(byte[] transfers) {
        int count = transfers.length / RECORD_BYTES;
        return count > 0 && count <= MERGED_CALL_MAX && !has(transfers, count - 1, Transfer.LINKED)
                && IntStream.range(0, count).noneMatch(index -> has(transfers, index, Transfer.IMPORTED));
    }

    /** Splits a list into requests. Each starts between two chains, with an event that is imported if the list's first one is. */
    static List<byte[]> split(Kind kind, byte[] records) {
        int count = records.length / RECORD_BYTES;
        int imported = kind == Kind.ACCOUNTS ? Account.IMPORTED : Transfer.IMPORTED;
        List<byte[]> parts = new ArrayList<>();
        for (int start = 0; start < count; ) {
            int end = Math.min(start + BATCH_MAX, count);
            while (start < end && end < count
                    && (has(records, end - 1, Transfer.LINKED) || has(records, end, imported) != has(records, 0, imported))) {
                end--;
            }
            if (end == start) {
                throw new IllegalArgumentException("the events from index " + start + " cannot be split into requests of " + BATCH_MAX
                        + ": a linked chain is too long, or imported events are mixed with others");
            }
            parts.add(end - start == count ? records : Arrays.copyOfRange(records, start * RECORD_BYTES, end * RECORD_BYTES));
            start = end;
        }
        return parts;
    }

    /** All indexes but the first of each chain that has the results of a repeated one: exists, then linked_event_failed. */
    static List<List<Integer>> repeatedTails(byte[] records, List<Result> results) {
        List<List<Integer>> tails = new ArrayList<>();
        for (int first = 0, last = 0; last < results.size(); last++) {
            if (has(records, last, Transfer.LINKED)) {
                continue;
            }
            if (last > first && results.get(first).status().equals("exists")) {
                List<Integer> tail = IntStream.rangeClosed(first + 1, last).boxed().toList();
                if (tail.stream().allMatch(index -> results.get(index).status().equals("linked_event_failed"))) {
                    tails.add(tail);
                }
            }
            first = last + 1;
        }
        return tails;
    }

    /** Whether {@code stored} is the record that {@code sent} creates. Fields that the ledger fills in are not compared. */
    static boolean isStoredAs(Kind kind, byte[] sent, byte[] stored) {
        if (kind == Kind.ACCOUNTS) {
            return same(sent, stored, 80, 120); // not the balances
        }
        if (has(sent, 0, Transfer.POST_PENDING_TRANSFER | Transfer.VOID_PENDING_TRANSFER)) {
            return same(sent, stored, 64, 80) && same(sent, stored, 118, 120); // pending_id and flags; the rest may be inherited
        }
        if (has(sent, 0, Transfer.BALANCING_DEBIT | Transfer.BALANCING_CREDIT)) {
            return same(sent, stored, 16, 48) && same(sent, stored, 64, 120); // not the amount
        }
        return same(sent, stored, 16, 120);
    }

    private static boolean same(byte[] sent, byte[] stored, int start, int end) {
        return Arrays.equals(sent, start, end, stored, start, end);
    }
}
