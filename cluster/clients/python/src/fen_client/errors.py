"""The exceptions of this package."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from .models import ErrorCause
    from .records import Results

UNKNOWN_OUTCOME_SUFFIX = (
    "; the outcome is unknown, because the request may already have been executed in whole or in part: retry it with the same ids"
)
"""Ends the reason of a rejection that follows a possible execution. Nodes use the same text."""


class FenError(Exception):
    """The base class of all errors that a call can raise. Invalid arguments raise `ValueError` or `TypeError` instead."""


class Unreachable(FenError):
    """No node responded in time. The request may have been applied; it is safe to send it again with the same ids."""


class RequestError(FenError):
    """The request was rejected as a whole. Nothing was applied, unless `outcome_unknown` is set."""

    def __init__(
        self,
        status: int,
        field: str,
        reason: str,
        *,
        code: str = "",
        proposal_id: int | None = None,
        error_cause: ErrorCause | None = None,
        outcome_unknown: bool = False,
    ) -> None:
        super().__init__(f"{field}: {reason}" if field else reason)
        self.status = status
        """The HTTP status: 400 for an invalid request, 401 or 403 for missing permission, 507 for a full disk."""
        self.field = field
        """The path of the invalid field, such as `events[0].amount`; empty if the error is not about one field."""
        self.reason = reason
        self.code = code
        """The stable error code, such as `not_found`. It equals a member of `models.ErrorCode`."""
        self.proposal_id = proposal_id
        """The id of the approval request, if `code` is `awaiting_approval`."""
        self.error_cause = error_cause
        """Why the request failed, such as `missing_role` with its fields. `None` if the node sent no valid cause."""
        self.outcome_unknown = outcome_unknown
        """Whether the request may have been applied in whole or in part. If so, resolve the cause and retry with the same ids."""


class Incomplete(FenError):
    """A long list was split into several requests, and one was rejected after earlier ones had been applied."""

    def __init__(self, results: Results, error: RequestError) -> None:
        super().__init__(f"the first {len(results)} events were processed, then a request was rejected: {error}")
        self.results = results
        """The results of the events before the rejected request."""
        self.error = error
        """The rejection."""


class Refused(FenError):
    """The ledger rejected events. `refusals` has the index and the status of each."""

    def __init__(self, refusals: list[tuple[int, str]]) -> None:
        first = ", ".join(f"event {index}: {status}" for index, status in refusals[:3])
        more = f" and {len(refusals) - 3} more" if len(refusals) > 3 else ""
        super().__init__(first + more)
        self.refusals = refusals

    @property
    def status(self) -> str:
        """The status of the first rejected event. It equals a member of a status enum, such as `models.LoanStatus`."""
        return self.refusals[0][1]
