"""The reference page that the four libraries share."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import groupby

from spec import NOTICE, Api, Type

INTRODUCTION = """# Reference of the typed methods

Names are written as in TypeScript. [Typed methods](README.md#typed-methods) explains the naming, the types and the results in
each language. A method marked *write* also takes a reason, and returns its result or a pending approval."""
KINDS = {"big_amount": "amount", "keyword_amount": "amount", "int32": "integer", "int64": "integer"}


def files(api: Api) -> dict[str, Iterator[str]]:
    return {"reference.md": _page(api)}


def _type(of: Type) -> str:
    if of.items:
        return f"{of.kind} of {_type(of.item)}"
    name = f"[{of.name}](#{of.name.lower()})" if of.kind in ("model", "enum") else of.name or KINDS.get(of.kind, of.kind)
    return " or ".join([name, *[f"`{word}`" for word in of.keywords]])


def _row(*cells: str) -> str:
    return "| " + " | ".join(cell.replace("|", "\\|") for cell in cells) + " |"


def _page(api: Api) -> Iterator[str]:
    yield f"<!-- {NOTICE} -->\n{INTRODUCTION}"
    for area, operations in groupby(api.operations, lambda one: one.area):
        yield f"\n## Methods: {area}\n\n| method | arguments | result | description |\n|---|---|---|---|"
        for one in operations:
            arguments = [argument.name for argument in one.arguments] + ["bytes"] * one.has_content
            arguments += [_type(Type("model", one.request.name))] if one.request else []
            yield _row(f"`{one.name}`" + " *write*" * one.is_write, ", ".join(arguments), _type(one.response), one.doc)
            if one.paged:
                doc = f"Iterates over all pages of `{one.name}`."
                yield _row(f"`{one.iterator_name}`", ", ".join(arguments), f"each {_type(one.paged.type.item)}", doc)
    yield "\n## Models\n\nFields in bold are required in a request, and are never absent or null in a result."
    for model in api.models:
        yield f"\n### {model.name}\n\n" + f"{model.doc}\n\n" * bool(model.doc) + "| field | type | description |\n|---|---|---|"
        for field in model.fields:
            yield _row(f"`{field.name}`" if field.is_optional else f"**`{field.name}`**", _type(field.type), field.doc)
    yield "\n## Enums"
    for enum in api.enums:
        yield f"\n### {enum.name}\n\n" + f"{enum.doc}\n\n" * bool(enum.doc) + ", ".join(f"`{value}`" for value in enum.values)
