package fen.client;

/** The result of one event: its timestamp in nanoseconds since 1970, and its status. */
public record Result(long timestamp, String status) {
    /** Whether the event is in the ledger, through this call or an earlier one with the same id. */
    public boolean isDone() {
        return status.equals("created") || status.equals("exists");
    }
}
