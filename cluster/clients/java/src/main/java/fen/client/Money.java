package fen.client;

import java.math.BigDecimal;
import java.math.BigInteger;

/** Exact conversion between decimal amounts and integer minor units. */
public final class Money {
    /** The number of decimal digits in the largest 128-bit amount. */
    private static final int DIGITS_MAX = 39;

    private Money() {}

    /**
     * {@code toMinor("250.00", 2)} is 25000. {@code digits} is the currency's number of decimals: 0 for the yen, 3 for the Kuwaiti dinar.
     *
     * @throws IllegalArgumentException if the amount has more decimals or does not fit in 128 bits
     */
    public static BigInteger toMinor(String amount, int digits) {
        checkDigits(digits);
        BigDecimal number = new BigDecimal(amount).stripTrailingZeros();
        if (number.scale() > digits) {
            throw new IllegalArgumentException(amount + " has more than " + digits + " decimals");
        }
        // The length is checked first, so that an exponent such as 1e999999999 is never expanded.
        if ((long) number.precision() - number.scale() + digits <= DIGITS_MAX) {
            BigInteger minor = number.movePointRight(digits).toBigIntegerExact();
            if (minor.abs().bitLength() <= 128) {
                return minor;
            }
        }
        throw new IllegalArgumentException(amount + " does not fit in 128 bits");
    }

    /** {@code fromMinor(25000, 2)} is 250.00. */
    public static BigDecimal fromMinor(BigInteger amount, int digits) {
        checkDigits(digits);
        return new BigDecimal(amount, digits);
    }

    private static void checkDigits(int digits) {
        if (digits < 0 || digits >= DIGITS_MAX) {
            throw new IllegalArgumentException("digits must be 0 to " + (DIGITS_MAX - 1));
        }
    }
}
