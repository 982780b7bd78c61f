package fen.client;

import java.math.BigInteger;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Map;

/** A debit and a credit of one amount, in minor units. The user data fields are unsigned. See {@link #of}. */
public record Transfer(
        BigInteger id,
        BigInteger debitAccountId,
        BigInteger creditAccountId,
        BigInteger amount,
        BigInteger pendingId,
        BigInteger userData128,
        long userData64,
        int userData32,
        int timeout,
        int ledger,
        int code,
        int flags,
        long timestamp) {
    /** Posted together with the next event, or not at all. */
    public static final int LINKED = 1;
    /** Reserves the amount instead of posting it. */
    public static final int PENDING = 1 << 1;
    public static final int POST_PENDING_TRANSFER = 1 << 2;
    public static final int VOID_PENDING_TRANSFER = 1 << 3;
    public static final int BALANCING_DEBIT = 1 << 4;
    public static final int BALANCING_CREDIT = 1 << 5;
    public static final int CLOSING_DEBIT = 1 << 6;
    public static final int CLOSING_CREDIT = 1 << 7;
    public static final int IMPORTED = 1 << 8;
    private static final List<String> FLAGS = List.of(
            "linked", "pending", "post_pending_transfer", "void_pending_transfer", "balancing_debit", "balancing_credit",
            "closing_debit", "closing_credit", "imported");

    /** A new transfer. {@code code} is the transfer type, defined by the bank. */
    public static Transfer of(BigInteger id, BigInteger debit, BigInteger credit, BigInteger amount, int ledger, int code) {
        return new Transfer(id, debit, credit, amount, BigInteger.ZERO, BigInteger.ZERO, 0, 0, 0, ledger, code, 0, 0);
    }

    /** A copy with these flags. */
    public Transfer withFlags(int flags) {
        return new Transfer(id, debitAccountId, creditAccountId, amount, pendingId, userData128, userData64, userData32,
                timeout, ledger, code, flags, timestamp);
    }

    /** A pending copy that expires after {@code timeout} seconds; zero means never. */
    public Transfer pending(int timeout) {
        return new Transfer(id, debitAccountId, creditAccountId, amount, pendingId, userData128, userData64, userData32,
                timeout, ledger, code, flags | PENDING, timestamp);
    }

    /** A transfer that posts a pending one in full. */
    public static Transfer post(BigInteger id, BigInteger pendingId) {
        return post(id, pendingId, BigInteger.ONE.shiftLeft(128).subtract(BigInteger.ONE));
    }

    /** A transfer that posts a pending one, up to {@code amount}. */
    public static Transfer post(BigInteger id, BigInteger pendingId, BigInteger amount) {
        BigInteger none = BigInteger.ZERO;
        return new Transfer(id, none, none, amount, pendingId, none, 0, 0, 0, 0, 0, POST_PENDING_TRANSFER, 0);
    }

    /** A transfer that voids a pending one. */
    public static Transfer release(BigInteger id, BigInteger pendingId) {
        BigInteger none = BigInteger.ZERO;
        return new Transfer(id, none, none, none, pendingId, none, 0, 0, 0, 0, 0, VOID_PENDING_TRANSFER, 0);
    }

    /** A copy with this user data. */
    public Transfer withUserData(BigInteger userData128, long userData64, int userData32) {
        return new Transfer(id, debitAccountId, creditAccountId, amount, pendingId, userData128, userData64, userData32,
                timeout, ledger, code, flags, timestamp);
    }

    void validateAndPack(ByteBuffer to) {
        if (amount == null) {
            throw new IllegalArgumentException("transfer " + id + " has no amount");
        }
        Records.checkNotNegative("timeout", timeout);
        Records.checkNotNegative("ledger", ledger);
        Records.checkNotNegative("timestamp", timestamp);
        pack(to);
    }

    void pack(ByteBuffer to) {
        Records.putWide(to, id, debitAccountId, creditAccountId, amount, pendingId, userData128);
        to.putLong(userData64).putInt(userData32).putInt(timeout).putInt(ledger);
        Records.putSmall(to, code, flags);
        to.putLong(timestamp);
    }

    static Transfer read(Map<String, Object> fields) {
        return new Transfer(Json.wide(fields, "id"), Json.wide(fields, "debit_account_id"),
                Json.wide(fields, "credit_account_id"), Json.wide(fields, "amount"), Json.wide(fields, "pending_id"),
                Json.wide(fields, "user_data_128"), Json.wide(fields, "user_data_64").longValue(),
                Json.wide(fields, "user_data_32").intValue(), Json.wide(fields, "timeout").intValue(),
                Json.wide(fields, "ledger").intValue(), Json.wide(fields, "code").intValue(),
                Records.flags(fields.get("flags"), FLAGS), Json.wide(fields, "timestamp").longValue());
    }
}
