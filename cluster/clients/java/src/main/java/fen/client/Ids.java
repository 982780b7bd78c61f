package fen.client;

import java.math.BigInteger;
import java.security.SecureRandom;

/** Time-ordered 128-bit ids, which keep the ledger's indexes compact. */
public final class Ids {
    private static final SecureRandom RANDOM = new SecureRandom();
    private static BigInteger last = BigInteger.ZERO;

    private Ids() {}

    /** A unique id: 48 bits of milliseconds, then 80 random bits. Ids generated within one millisecond are consecutive. */
    public static synchronized BigInteger next() {
        BigInteger now = BigInteger.valueOf(System.currentTimeMillis());
        boolean isLater = now.compareTo(last.shiftRight(80)) > 0;
        last = isLater ? now.shiftLeft(80).or(new BigInteger(80, RANDOM)) : last.add(BigInteger.ONE);
        return last;
    }
}
