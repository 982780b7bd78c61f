package fen.client;

import java.math.BigInteger;

/** Either an amount in minor units or a keyword such as {@code due}. The other component is null. */
public record AmountOrKeyword(BigInteger amount, String keyword) {
    /** Checks that exactly one component is set. */
    public AmountOrKeyword {
        if ((amount == null) == (keyword == null)) {
            throw new IllegalArgumentException("either an amount or a keyword is required");
        }
    }
}
