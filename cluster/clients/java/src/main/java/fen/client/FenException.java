package fen.client;

import fen.client.model.ErrorCause;
import java.util.List;

/** The base class of all errors of a call. Invalid arguments throw {@link IllegalArgumentException} instead. */
public class FenException extends RuntimeException {
    private static final long serialVersionUID = 1;

    FenException(String message) {
        super(message);
    }

    FenException(String message, Throwable cause) {
        super(message, cause);
    }

    /** No node responded in time. The request may have been applied; it is safe to send it again with the same ids. */
    public static final class Unreachable extends FenException {
        private static final long serialVersionUID = 1;

        Unreachable(String message) {
            super(message);
        }
    }

    /** The request was rejected as a whole. Nothing was applied, unless {@link #outcomeUnknown} is set. */
    public static final class RequestRefused extends FenException {
        /** Ends the reason of a rejection that follows a possible execution. Nodes use the same text. */
        static final String UNKNOWN_OUTCOME_SUFFIX = "; the outcome is unknown, because the request may already have been executed "
                + "in whole or in part: retry it with the same ids";
        private static final long serialVersionUID = 1;
        /** The HTTP status: 400 for an invalid request, 401 or 403 for missing permission, 507 for a full disk. */
        public final int status;
        /** The path of the invalid field, such as {@code events[0].amount}; empty if the error is not about one field. */
        public final String field;
        /** The node's explanation. */
        public final String reason;
        /** The stable error code, such as {@code not_found}. */
        public final String code;
        /** The id of the approval request if the code is {@code awaiting_approval}, otherwise null. */
        public final Long proposalId;
        /** Why the request failed, such as {@code missing_role} with its fields. Null if the node sent no valid cause. */
        public final transient ErrorCause errorCause;
        /** Whether the request may have been applied in whole or in part. If so, resolve the cause and retry with the same ids. */
        public final boolean outcomeUnknown;

        RequestRefused(int status, String field, String reason, String code, Long proposalId, ErrorCause errorCause, boolean outcomeUnknown) {
            super(field.isEmpty() ? reason : field + ": " + reason);
            this.status = status;
            this.field = field;
            this.reason = reason;
            this.code = code;
            this.proposalId = proposalId;
            this.errorCause = errorCause;
            this.outcomeUnknown = outcomeUnknown;
        }

        /** Marks a rejection as a node does if the request may have been executed. */
        RequestRefused withUnknownOutcome() {
            if (outcomeUnknown || proposalId != null) {
                return this;
            }
            return new RequestRefused(status, field, reason + UNKNOWN_OUTCOME_SUFFIX, code, null, errorCause, true);
        }

        /** Whether the error has this constant of {@code ErrorCode}. */
        public boolean is(WireEnum code) {
            return this.code.equals(code.wireName());
        }
    }

    /** A long list was split into several requests, and one was rejected after earlier ones had been applied. */
    public static final class Incomplete extends FenException {
        private static final long serialVersionUID = 1;
        /** The results of the events before the rejected request. The rejection is the cause. */
        public final transient List<Result> results;

        Incomplete(List<Result> results, RequestRefused rejection) {
            super("the first " + results.size() + " events were processed, then a request was rejected: " + rejection.getMessage(), rejection);
            this.results = results;
        }
    }

    /** The index ({@code place}) of a rejected event in its batch, and its status. */
    public record Refusal(int place, String status) {}

    /** The ledger rejected events. */
    public static final class Refused extends FenException {
        private static final long serialVersionUID = 1;
        /** The rejected events. */
        public final transient List<Refusal> refusals;

        Refused(List<Refusal> refusals) {
            super("event " + refusals.get(0).place() + ": " + refusals.get(0).status()
                    + (refusals.size() > 1 ? " and " + (refusals.size() - 1) + " more" : ""));
            this.refusals = refusals;
        }

        /** Whether an event was rejected with this status, such as {@code LoanStatus.LOAN_NOT_FOUND}. */
        public boolean is(WireEnum status) {
            return refusals.stream().anyMatch(refusal -> refusal.status().equals(status.wireName()));
        }
    }
}
