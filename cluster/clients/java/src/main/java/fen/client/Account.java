package fen.client;

import java.math.BigInteger;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Map;

/** An account with its balances, in minor units; they are zero in a request. The user data fields are unsigned. See {@link #of}. */
public record Account(
        BigInteger id,
        BigInteger debitsPending,
        BigInteger debitsPosted,
        BigInteger creditsPending,
        BigInteger creditsPosted,
        BigInteger userData128,
        long userData64,
        int userData32,
        int ledger,
        int code,
        int flags,
        long timestamp) {
    public static final int LINKED = 1;
    public static final int DEBITS_MUST_NOT_EXCEED_CREDITS = 1 << 1;
    public static final int CREDITS_MUST_NOT_EXCEED_DEBITS = 1 << 2;
    /** Keeps the balances after each transfer. */
    public static final int HISTORY = 1 << 3;
    public static final int IMPORTED = 1 << 4;
    public static final int CLOSED = 1 << 5;
    private static final List<String> FLAGS = List.of(
            "linked", "debits_must_not_exceed_credits", "credits_must_not_exceed_debits", "history", "imported", "closed");

    /** A new account. {@code ledger} is its currency, such as 156 for yuan; {@code code} is its type in the chart of accounts. */
    public static Account of(BigInteger id, int ledger, int code) {
        BigInteger none = BigInteger.ZERO;
        return new Account(id, none, none, none, none, none, 0, 0, ledger, code, 0, 0);
    }

    /** A copy with these flags. */
    public Account withFlags(int flags) {
        return new Account(id, debitsPending, debitsPosted, creditsPending, creditsPosted, userData128, userData64,
                userData32, ledger, code, flags, timestamp);
    }

    /** A copy with this user data. */
    public Account withUserData(BigInteger userData128, long userData64, int userData32) {
        return new Account(id, debitsPending, debitsPosted, creditsPending, creditsPosted, userData128, userData64,
                userData32, ledger, code, flags, timestamp);
    }

    void validateAndPack(ByteBuffer to) {
        Records.checkNotNegative("ledger", ledger);
        Records.checkNotNegative("timestamp", timestamp);
        pack(to);
    }

    void pack(ByteBuffer to) {
        Records.putWide(to, id, debitsPending, debitsPosted, creditsPending, creditsPosted, userData128);
        to.putLong(userData64).putInt(userData32).putInt(0).putInt(ledger);
        Records.putSmall(to, code, flags);
        to.putLong(timestamp);
    }

    static Account read(Map<String, Object> fields) {
        return new Account(Json.wide(fields, "id"), Json.wide(fields, "debits_pending"), Json.wide(fields, "debits_posted"),
                Json.wide(fields, "credits_pending"), Json.wide(fields, "credits_posted"), Json.wide(fields, "user_data_128"),
                Json.wide(fields, "user_data_64").longValue(), Json.wide(fields, "user_data_32").intValue(),
                Json.wide(fields, "ledger").intValue(), Json.wide(fields, "code").intValue(),
                Records.flags(fields.get("flags"), FLAGS), Json.wide(fields, "timestamp").longValue());
    }
}
