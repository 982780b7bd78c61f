"""Builds the requests of `steps.txt` from the API description, as REST requests and as lines of `fen exec`."""

from __future__ import annotations

import json
import re
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import parse_qsl

HERE = Path(__file__).resolve().parent
DESCRIPTION = json.loads((HERE.parents[1] / "cluster/api/openapi.json").read_text())
OPERATIONS: dict[str, dict[str, Any]] = {
    operation["operationId"]: {"method": method.upper(), "path": path, **operation}
    for path, methods in DESCRIPTION["paths"].items()
    for method, operation in methods.items()
}
NEED_TWO_PEOPLE = {"lookupProposal", "approveProposal", "withdrawProposal", "approvePaymentFile", "cancelPaymentFile"}
"""These cannot succeed on a cluster without TLS, and are not timed."""
EXEC_NAMES = {"closeDays": "day_end", "searchAccounts": "query_accounts", "searchTransfers": "query_transfers"}
ID_FIELDS = re.compile(r"id|to|members|(?!product)\w+_id")
PAYMENT_FILE = "id,act,debit_account,credit_account,amount,currency\nP$1,transfer,$3,$5,5.00,CNY\n"


@dataclass
class Request:
    """One step of one pass."""

    name: str
    method: str
    path: str
    body: str | None
    line: dict[str, Any] | None
    """The same as a line of `fen exec`, if it has the operation."""


def read_parts() -> list[list[str]]:
    """Returns the steps of each part. Every typed operation must have one."""
    texts = re.split(r"\n---.*", (HERE / "steps.txt").read_text())
    parts = [[line for line in text.splitlines() if line and not line.startswith("#")] for text in texts]
    typed = {name for name, operation in OPERATIONS.items() if "x-fen-kind" in operation}
    missing = typed - NEED_TWO_PEOPLE - {line.split()[0] for part in parts for line in part}
    assert not missing, f"steps.txt lacks {sorted(missing)}"
    return parts


def substitute(text: str, base: int, values: dict[str, str]) -> str:
    """Replaces `$N` with an id of the pass, and `$NAME` with a value."""
    return re.sub(r"\$(\w+)", lambda name: str(base + int(name[1])) if name[1].isdigit() else values[name[1]], text)


def _move_ids(value: Any, base: int, field: str = "") -> Any:
    if isinstance(value, dict):
        return {name: _move_ids(inner, base, name) for name, inner in value.items()}
    if isinstance(value, list):
        return [_move_ids(inner, base, field) for inner in value]
    return str(base + int(value)) if ID_FIELDS.fullmatch(field) and re.fullmatch(r"\d{1,3}", str(value)) else value


def build(step: str, base: int, values: dict[str, str], exec_names: set[str]) -> Request:
    """Returns a step's request, with ids above `base`."""
    head, brace, fields = step.partition(" {")
    name, _, target = head.partition(" ")
    operation, (subject, _, query) = OPERATIONS[name], target.partition("?")
    base = 0 if "Product" in name or name == "lookupCoverPolicy" else base
    subject = substitute("$" + subject if subject.isdigit() else subject, base, values)
    query = substitute(re.sub(r"(account_id)=(\d+)", r"\1=$\2", query), base, values)
    example = operation.get("requestBody", {}).get("content", {}).get("application/json", {}).get("example")
    body = _move_ids((example or {}) | json.loads(substitute(brace + fields, base, values) or "{}"), base)
    text = substitute(PAYMENT_FILE, base, values) if name == "submitPaymentFile" else json.dumps(body) if example else None
    path = re.sub(r"\{\w+\}", subject, operation["path"]) + (f"?{query}" if query else "")
    snake_case = re.sub("[A-Z]", lambda capital: "_" + capital[0].lower(), name)
    candidates = [operation.get("x-fen-op"), EXEC_NAMES.get(name), snake_case, snake_case + "s"]
    op = next((candidate for candidate in candidates if candidate in exec_names and name != "decide"), None)
    line = None if op is None else {"op": op, **_exec_fields(op, subject, body | dict(parse_qsl(query)))}
    return Request(name, operation["method"], path, text, line)


def _exec_fields(op: str, subject: str, fields: dict[str, Any]) -> dict[str, Any]:
    """Moves the id in a path to the field that has it in `fen exec`."""
    if op.startswith("query_"):
        return {"filter": fields}
    if not subject:
        return fields
    if op in ("get_account_transfers", "get_account_balances"):
        return {"filter": {"account_id": subject, "limit": 100}}
    if op.startswith("lookup_"):
        return {"ids": [subject]}
    return {"account_id" if op.startswith("get_account_") else "payment_id" if "payment" in op else "loan_id": subject, **fields}
