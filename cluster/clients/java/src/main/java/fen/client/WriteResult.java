package fen.client;

/** The result of a write. A rejection is not a result: it throws {@link FenException.Refused}. */
public sealed interface WriteResult<T> {
    /** Returns the value. For callers that do not expect to need approval, a pending one throws {@link FenException.RequestRefused}. */
    T check();

    /** The write is in the ledger, through this call or an earlier one with the same id. */
    record Applied<T>(T value) implements WriteResult<T> {
        @Override
        public T check() {
            return value;
        }
    }

    /** Nothing was applied yet: a checker must call {@code approveProposal} with {@code proposalId}. */
    record PendingApproval<T>(long proposalId, String message) implements WriteResult<T> {
        @Override
        public T check() {
            throw new FenException.RequestRefused(403, "", message, "awaiting_approval", proposalId, null, false);
        }
    }
}
