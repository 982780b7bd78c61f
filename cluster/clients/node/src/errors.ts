import type { ErrorCause } from "./models.js";
import type { Results } from "./records.js";

/** Ends the reason of a rejection that follows a possible execution. Nodes use the same text. */
export const UNKNOWN_OUTCOME_SUFFIX =
  "; the outcome is unknown, because the request may already have been executed in whole or in part: retry it with the same ids";

/** The base class of all errors that a call can throw. Invalid arguments throw `RangeError` or `TypeError` instead. */
export class FenError extends Error {
  override name = "FenError";
}

/** No node responded in time. The request may have been applied; it is safe to send it again with the same ids. */
export class Unreachable extends FenError {
  override name = "Unreachable";
}

/** The request was rejected as a whole. Nothing was applied, unless `outcomeUnknown` is set. */
export class RequestError extends FenError {
  override name = "RequestError";

  constructor(
    /** The HTTP status: 400 for an invalid request, 401 or 403 for missing permission, 507 for a full disk. */
    readonly status: number,
    /** The path of the invalid field, such as `events[0].amount`; empty if the error is not about one field. */
    readonly field: string,
    readonly reason: string,
    /** The stable error code, such as `not_found`: a value of `ErrorCode`. */
    readonly code = "",
    /** The id of the approval request, if `code` is `awaiting_approval`. */
    readonly proposalId?: number,
    /** Why the request failed, such as `missing_role` with its fields. Undefined if the node sent no valid cause. */
    readonly errorCause?: ErrorCause,
    /** Whether the request may have been applied in whole or in part. If so, resolve the cause and retry with the same ids. */
    readonly outcomeUnknown = false,
  ) {
    super(field ? `${field}: ${reason}` : reason);
  }
}

/** A long list was split into several requests, and one was rejected after earlier ones had been applied. */
export class Incomplete extends FenError {
  override name = "Incomplete";

  constructor(
    /** The results of the events before the rejected request. */
    readonly results: Results,
    /** The rejection. */
    readonly error: RequestError,
  ) {
    super(`the first ${results.length} events were processed, then a request was rejected: ${error.message}`);
  }
}

/** The ledger rejected events. */
export class Refused extends FenError {
  override name = "Refused";

  /** `refusals` has the index (`place`) and the status of each rejected event. */
  constructor(readonly refusals: { place: number; status: string }[]) {
    super(refusals.slice(0, 3).map(({ place, status }) => `event ${place}: ${status}`).join(", ") +
      (refusals.length > 3 ? ` and ${refusals.length - 3} more` : ""));
  }

  /** The status of the first rejected event: a value of a status enum, such as `LoanStatus`. */
  get status(): string {
    return this.refusals[0]?.status ?? "";
  }
}
