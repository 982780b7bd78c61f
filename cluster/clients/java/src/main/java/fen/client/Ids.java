package fen.client;

import java.math.BigInteger;
import java.security.SecureRandom;
import java.util.UUID;

/** Time-ordered 128-bit ids, which keep the ledger's indexes compact, and ids in a customer's slot. */
public final class Ids {
    private static final SecureRandom RANDOM = new SecureRandom();
    /** The upper 64 bits of the bank's own accounts, which belong to no customer. */
    private static final BigInteger BANK = BigInteger.ONE.shiftLeft(64).subtract(BigInteger.ONE);
    private static final BigInteger STEP = BigInteger.ONE.setBit(64);
    private static BigInteger last = BigInteger.ZERO;

    private Ids() {}

    /**
     * A unique id: 48 bits of milliseconds, then 80 random bits.
     * Each id is greater than the last, also in its upper half, which is an account's customer number.
     */
    public static synchronized BigInteger next() {
        BigInteger now = BigInteger.valueOf(System.currentTimeMillis());
        boolean isLater = now.compareTo(last.shiftRight(80)) > 0;
        last = isLater ? now.shiftLeft(80).or(new BigInteger(80, RANDOM)) : last.add(STEP);
        return last;
    }

    /**
     * A new id for a transfer or a loan event. Pass the account of the customer who pays or borrows, or the payee's if the bank pays. The
     * id's home is then that customer's slot, which saves a sharded cluster a round trip to another shard.
     */
    public static BigInteger next(BigInteger payer) {
        BigInteger rest = next().shiftRight(12).shiftLeft(12);
        long customer = (payer.bitLength() <= 64 ? payer : payer.shiftRight(64)).longValue();
        return rest.or(BigInteger.valueOf(slot(rest.shiftRight(64).xor(rest).longValue()) ^ slot(customer)));
    }

    /** The upper 12 bits of the SplitMix64 finalizer. */
    private static long slot(long number) {
        long mixed = (number ^ number >>> 30) * 0xbf58476d1ce4e5b9L;
        return (mixed ^ mixed >>> 27) * 0x94d049bb133111ebL >>> 52;
    }

    /**
     * A new id for a loan, receivable or credit decision in the slot of a customer's account, so that one shard serves both. The upper 64
     * bits are the customer's number and the lower 64 bits are random.
     */
    public static BigInteger nextLoan(BigInteger accountId) {
        return customerOf(accountId).shiftLeft(64).or(new BigInteger(64, RANDOM));
    }

    /** The id with the 128 bits of a UUID. */
    public static BigInteger fromUuid(UUID uuid) {
        return new BigInteger(uuid.toString().replace("-", ""), 16);
    }

    /** The UUID with the 128 bits of an id. */
    public static UUID toUuid(BigInteger id) {
        if (id.signum() < 0 || id.bitLength() > 128) {
            throw new IllegalArgumentException(id + " is not an unsigned integer of at most 128 bits");
        }
        return new UUID(id.shiftRight(64).longValue(), id.longValue());
    }

    /** The number of an account's customer: the upper 64 bits of the id, or the whole id if those are zero. */
    public static BigInteger customerOf(BigInteger accountId) {
        BigInteger customer = accountId.bitLength() <= 64 ? accountId : accountId.shiftRight(64);
        if (customer.signum() <= 0 || customer.compareTo(BANK) >= 0) {
            throw new IllegalArgumentException(accountId + " is not the id of a customer's account");
        }
        return customer;
    }
}
