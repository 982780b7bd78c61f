package fen.client;

import java.math.BigInteger;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.List;
import java.util.function.BiConsumer;

/** The packed form of accounts, transfers and results, little-endian. */
final class Records {
    static final int RECORD_BYTES = 128;
    static final int RESULT_BYTES = 16;
    /** The maximum number of events in one request. Longer lists are split between linked chains. */
    static final int BATCH_MAX = 8189;

    enum Kind {
        ACCOUNTS("accounts"),
        TRANSFERS("transfers");

        /** The name in routes and in the table of statuses. */
        final String path;

        Kind(String path) {
            this.path = path;
        }
    }

    private Records() {}

    static <T> byte[] pack(List<T> events, BiConsumer<T, ByteBuffer> pack) {
        ByteBuffer records = ByteBuffer.allocate(Math.multiplyExact(events.size(), RECORD_BYTES)).order(ByteOrder.LITTLE_ENDIAN);
        events.forEach(event -> pack.accept(event, records));
        return records.array();
    }

    /** The id of a packed record. */
    static BigInteger id(byte[] records, int index) {
        byte[] bigEndian = new byte[16];
        for (int position = 0; position < bigEndian.length; position++) {
            bigEndian[position] = records[index * RECORD_BYTES + 15 - position];
        }
        return new BigInteger(1, bigEndian);
    }

    /** Rejects a negative value, which the ledger would read as a large unsigned one. */
    static void checkNotNegative(String field, long value) {
        if (value < 0) {
            throw new IllegalArgumentException(field + " must not be negative, but is " + value);
        }
    }

    static void putWide(ByteBuffer to, BigInteger... numbers) {
        for (BigInteger number : numbers) {
            if (number.signum() < 0 || number.bitLength() > 128) {
                throw new IllegalArgumentException(number + " is negative or has more than 128 bits");
            }
            to.putLong(number.longValue()).putLong(number.bitLength() <= 64 ? 0 : number.shiftRight(64).longValue());
        }
    }

    static void putSmall(ByteBuffer to, int... numbers) {
        for (int number : numbers) {
            if (number < 0 || number > 0xffff) {
                throw new IllegalArgumentException(number + " is not in the range 0 to 65535");
            }
            to.putShort((short) number);
        }
    }

    static int flags(Object names, List<String> known) {
        int flags = 0;
        for (Object name : (List<?>) names) {
            int bit = known.indexOf(name);
            flags |= bit < 0 ? 0 : 1 << bit;
        }
        return flags;
    }
}
