"""Sends packed accounts and transfers: one call in one or more requests, or several calls in one request."""

from __future__ import annotations

import json
import time
from dataclasses import dataclass

from . import chains
from .errors import FenError, Incomplete, RequestError, Unreachable
from .records import RECORD_BYTES, RESULT_BYTES, Account, Result, Results, Transfer, unpack_results
from .steps import Steps
from .transport import Call, Request, Transport, is_definite_rejection, parse_json

_MERGE_PAUSE_SECONDS = 5.0
"""How long merging stays off after a merged request has failed."""
_LOOKUP_SECONDS = 2.0
"""The timeout of the lookup that confirms a retried chain."""
_PACKED = "application/octet-stream"


@dataclass(slots=True, eq=False)
class Submission:
    """The packed events of one call."""

    kind: str
    records: bytes
    call: Call
    results: Results | None = None
    """Set if a merged request has processed the events."""


class Submitter:
    """Thread-safe. `Client` and `AsyncClient` decide which calls are merged."""

    def __init__(self, transport: Transport) -> None:
        self._transport = transport
        self._status_names: dict[str, dict[int, str]] = {}

    def may_merge(self, submission: Submission) -> bool:
        """Whether a call should be queued for merging."""
        # Until the first response it is not known whether the node accepts merged batches; `send_merged` finds out.
        is_on = not self._transport.is_merging_paused() and (self._transport.may_merge() or not self._status_names)
        return is_on and chains.is_mergeable(submission.records)

    def send_merged(self, submissions: list[Submission]) -> Steps[None]:
        """Makes one attempt to send several calls as one request. Calls that get no results must be sent alone."""
        if len(submissions) < 2:
            return
        try:
            yield from self._names("transfers", Call(submissions[0].call.started))
        except Exception:
            # Each call reports its own error when it is sent alone.
            return
        submissions = [submission for submission in submissions if not submission.call.is_cancelled]
        if len(submissions) < 2 or not self._transport.may_merge():
            return
        records = b"".join([submission.records for submission in submissions])
        # Set beforehand, in case this thread is interrupted.
        for submission in submissions:
            submission.call.was_retried = True
        merged = Call()
        try:
            body = self._transport.send_merged(Request("POST", "/v1/records/transfers", records, _PACKED), merged)
            results = _unpack(records, body, self._status_names["transfers"])
        except Exception as error:
            self._transport.pause_merging(_MERGE_PAUSE_SECONDS)
            for submission in submissions:
                submission.call.was_retried = merged.was_retried or not is_definite_rejection(error)
            return
        start = 0
        for submission in submissions:
            end = start + len(submission.records) // RECORD_BYTES
            submission.call.was_retried = merged.was_retried
            submission.results = Results(results[start:end])
            start = end

    def finish(self, submission: Submission) -> Steps[Results]:
        """Returns a call's results, after sending it alone if no merged request has processed it."""
        kind, call = submission.kind, submission.call
        if submission.results is not None:
            return (yield from self._correct_chains(kind, submission.records, submission.results, call))
        parts = chains.split(kind, submission.records)
        names = yield from self._names(kind, call)
        results = Results()
        for part in parts:
            try:
                body = yield from self._transport.send(Request("POST", f"/v1/records/{kind}", part, _PACKED), call)
            except RequestError as error:
                if results:
                    raise Incomplete(results, error) from error
                raise
            results.extend((yield from self._correct_chains(kind, part, _unpack(part, body, names), call)))
            # Each request of a long list has the full timeout.
            call.started, call.was_retried = time.monotonic(), False
        return results

    def _names(self, kind: str, call: Call) -> Steps[dict[int, str]]:
        """The names of the statuses, fetched on first use."""
        if not self._status_names:
            was_retried = call.was_retried
            try:
                kinds = parse_json((yield from self._transport.send(Request("GET", "/v1/records/statuses"), call)))
            except RequestError as error:
                if error.status != 404:
                    raise
                raise FenError("the cluster runs a release that this client does not support: upgrade it") from error
            call.was_retried = was_retried
            self._status_names = {of: {int(number): name for number, name in names.items()} for of, names in kinds.items()}
        return self._status_names[kind]

    def _correct_chains(self, kind: str, records: bytes, results: Results, call: Call) -> Steps[Results]:
        """After a retry, reports `exists` for every event of a chain that an earlier attempt has applied."""
        tails = chains.repeated_tails(records, results) if call.was_retried else []
        if not tails:
            return results
        sent = {index: records[index * RECORD_BYTES : (index + 1) * RECORD_BYTES] for tail in tails for index in tail}
        command = {"op": f"lookup_{kind}", "ids": [str(int.from_bytes(record[:16], "little")) for record in sent.values()]}
        try:
            body = yield from self._transport.send(
                Request("POST", "/v1/commands", json.dumps(command).encode()), Call(timeout=_LOOKUP_SECONDS)
            )
        except (RequestError, Unreachable):
            # A lookup needs read permission and every shard. Without it, the first event stands for its chain, which is atomic.
            timestamps = {index: results[tail.start - 1].timestamp for tail in tails for index in tail}
        else:
            timestamps = {}
            for index, fields in zip(sent, parse_json(body)["results"], strict=True):
                if fields is not None:
                    stored = Account.of(fields) if kind == "accounts" else Transfer.of(fields)
                    if chains.is_stored_as(kind, sent[index], stored.pack()):
                        timestamps[index] = stored.timestamp
        for tail in tails:
            if all(index in timestamps for index in tail):
                results[tail.start : tail.stop] = [Result(timestamps[index], "exists") for index in tail]
        return results


def _unpack(records: bytes, body: bytes, names: dict[int, str]) -> Results:
    if len(body) * RECORD_BYTES != len(records) * RESULT_BYTES:
        raise FenError(f"the response to {len(records) // RECORD_BYTES} events has {len(body)} bytes")
    return Results(unpack_results(body, names))
