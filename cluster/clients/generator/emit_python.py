"""Python: dataclasses and enums, and methods with keyword arguments. `codec.py` reads their annotations."""

from __future__ import annotations

import keyword
from collections.abc import Iterator

from spec import NOTICE, REQUEST_ID_COMMANDS_DOC, Api, Field, Operation, Type, constant, quoted, snake, wrap

SCALARS = {
    **dict.fromkeys(["int32", "int64"], "int"),
    **dict.fromkeys(["amount", "big_amount"], "Amount"),
    **dict.fromkeys(["uint64", "timestamp"], "UInt64"),
    "id": "Id",
    "text": "str",
    "boolean": "bool",
    "bytes": "bytes",
    "decimal": "Decimal",
    "date": "datetime.date",
    "time": "datetime.datetime",
    "any": "Any",
}
HEADER = """# {notice}
# ruff: noqa: E501, F401, I001, RUF100
\"\"\"{doc}\"\"\"

from __future__ import annotations

import datetime
from decimal import Decimal
from typing import Any, Literal

from .codec import Amount, Id, UInt64
from .records import Account, Transfer
"""
BASE = """from abc import ABC, abstractmethod
from collections.abc import {Async}Iterator
from typing import TypeVar

from . import models
from .typed import Invocation, Route, WriteResult

T = TypeVar("T")


class {Async}Operations(ABC):
    \"\"\"A write raises `Refused` if the ledger rejects it. Its `reason` is shown to the approver and in the audit log.\"\"\"

    @abstractmethod
    {async_}def _read(self, invocation: Invocation, model: type[T]) -> T: ...

    @abstractmethod
    {async_}def _write(self, invocation: Invocation, model: type[T]) -> WriteResult[T]: ...

    @abstractmethod
    def _paged(self, invocation: Invocation, model: type, items: str) -> {Async}Iterator[Any]: ..."""


def files(api: Api) -> dict[str, Iterator[str]]:
    return {
        "python/src/fen_client/models.py": _models(api),
        "python/src/fen_client/operations.py": _operations(api, is_async=False),
        "python/src/fen_client/async_operations.py": _operations(api, is_async=True),
        "python/src/fen_client/_commands.py": _commands(api),
    }


def _commands(api: Api) -> Iterator[str]:
    yield f'# {NOTICE}\n"""{REQUEST_ID_COMMANDS_DOC}"""\n\nREQUEST_ID_COMMANDS = {{'
    yield from (f'    "{command}",' for command in api.request_id_commands)
    yield "}"


def _name(field: Field) -> str:
    return field.name + "_" * keyword.iskeyword(field.name)


def _type(of: Type, module: str = "") -> str:
    if of.items:
        return f"list[{_type(of.item, module)}]" if of.kind == "list" else f"dict[str, {_type(of.item, module)}]"
    if of.keywords:
        return f"Amount | Literal[{quoted(of.keywords)}]"
    return module + of.name if of.kind in ("model", "enum") else of.name or SCALARS[of.kind]


def _declaration(field: Field, module: str = "") -> str:
    return f"{_name(field)}: {_type(field.type, module)}{' | None' * field.is_optional}{' = None' * (not field.is_required)}"


def _docstring(text: str, indent: str, details: list[str] | None = None) -> list[str]:
    lines = wrap(text, indent) + (["", *details] if details else [])
    if not lines:
        return []
    body = "\n".join(lines).lstrip().replace("\\", "\\\\")
    return [f'{indent}"""{body}"""' if len(lines) == 1 else f'{indent}"""{body}\n{indent}"""']


def _models(api: Api) -> Iterator[str]:
    yield HEADER.format(notice=NOTICE, doc="The requests, results and enums of the typed methods.")
    yield "from dataclasses import dataclass\n\nfrom .codec import OpenEnum"
    for enum in api.enums:
        yield f"\n\nclass {enum.name}(OpenEnum):"
        yield from _docstring(enum.doc, "    ")
        yield from (f'    {constant(value)} = "{value}"' for value in enum.values)
    for model in api.models:
        yield f"\n\n@dataclass(kw_only=True)\nclass {model.name}:"
        yield from _docstring(model.doc, "    ")
        for field in model.fields:
            yield f"    {_declaration(field)}"
            yield from _docstring(field.doc, "    ")


def _operations(api: Api, is_async: bool) -> Iterator[str]:
    yield HEADER.format(notice=NOTICE, doc=f"The typed methods of `{'Async' * is_async}Client`.")
    yield BASE.format(Async="Async" * is_async, async_="async " * is_async)
    for operation in api.operations:
        response = _type(operation.response, "models.")
        returns, run = (f"WriteResult[{response}]", "_write") if operation.is_write else (response, "_read")
        yield from _method(operation, f"{'async ' * is_async}def {snake(operation.name)}", returns, operation.doc)
        yield f"        return {'await ' * is_async}self.{run}(invocation, {response})"
        if operation.paged:
            returns = f"{'Async' * is_async}Iterator[{_type(operation.paged.type.item, 'models.')}]"
            yield from _method(operation, f"def {snake(operation.iterator_name)}", returns, operation.iterator_doc)
            yield f'        return self._paged(invocation, {response}, "{operation.paged.name}")'


def _method(operation: Operation, head: str, returns: str, doc: str) -> Iterator[str]:
    """A method up to its `return`."""
    fields = operation.request.fields if operation.request else []
    # Some requests have a field of their own with this name.
    reason = "audit_reason" if any(field.name == "reason" for field in fields) else "reason"
    positional = ["self", *[_declaration(one, "models.") for one in operation.arguments]]
    positional += ["content: bytes"] * operation.has_content
    keywords = [_declaration(field, "models.") for field in fields] + [f"{reason}: str | None = None"] * operation.is_write
    yield f"\n    {head}("
    yield from (f"        {parameter}," for parameter in positional + ["*"] * bool(keywords) + keywords)
    yield f"    ) -> {returns}:"
    details = [line for one in fields if one.doc for line in wrap(f"{_name(one)}: {one.doc}", " " * 8, " " * 12)]
    yield from _docstring(doc, " " * 8, details)
    yield f"        invocation = Invocation(\n            {_route(operation)},"
    if operation.arguments:
        yield f"            arguments=({', '.join(map(_name, operation.arguments))},),"
    if operation.request:
        yield f"            request=models.{operation.request.name}("
        yield from wrap(", ".join(f"{_name(field)}={_name(field)}" for field in fields), " " * 16)
        yield "            ),"
    yield from ["            content=content,"] * operation.has_content + [f"            reason={reason},"] * operation.is_write
    yield "        )"


def _route(operation: Operation) -> str:
    arguments = [quoted([operation.method, operation.path, operation.result])]
    if operation.statuses:
        arguments.append(f"({quoted(operation.statuses)},), ({quoted(operation.success)},)")
    arguments += ["is_idempotent=False"] * (not operation.is_idempotent) + ["is_event=True"] * operation.is_event
    return f"Route({', '.join(arguments)})"
