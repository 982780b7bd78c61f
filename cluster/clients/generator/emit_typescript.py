"""TypeScript: interfaces and enums, their shapes for `codec.ts`, and methods that take a request object."""

from __future__ import annotations

from collections.abc import Iterator

from spec import NOTICE, RECORDS, REQUEST_ID_COMMANDS_DOC, Api, Operation, Type, block_comment, constant, quoted

# The TypeScript type and the shape of each kind.
SCALARS = {
    **dict.fromkeys(["id", "amount", "big_amount", "keyword_amount", "uint64", "timestamp"], ("bigint", "bigint")),
    **dict.fromkeys(["int32", "int64"], ("number", "integer")),
    "text": ("string", "text"),
    "enum": ("", "text"),
    "boolean": ("boolean", "boolean"),
    "bytes": ("Uint8Array", "bytes"),
    "decimal": ("Decimal", "decimal"),
    "date": ("IsoDate", "date"),
    "time": ("Date", "time"),
    "any": ("unknown", "any"),
}
RECORD_IMPORT = f'import type {{ {", ".join(RECORDS)} }} from "./records.js";'


def files(api: Api) -> dict[str, Iterator[str]]:
    return {
        "node/src/models.ts": _models(api),
        "node/src/shapes.ts": _shapes(api),
        "node/src/operations.ts": _operations(api),
        "node/src/commands.ts": _commands(api),
    }


def _commands(api: Api) -> Iterator[str]:
    yield from [f"// {NOTICE}\n", *block_comment(REQUEST_ID_COMMANDS_DOC)]
    yield "export const REQUEST_ID_COMMANDS: ReadonlySet<string> = new Set(["
    yield from (f'  "{command}",' for command in api.request_id_commands)
    yield "]);"


def _type(of: Type, module: str = "") -> str:
    if of.items:
        item = _type(of.item, module)
        return f"Record<string, {item}>" if of.kind == "map" else f"({item})[]" if " " in item else f"{item}[]"
    name = module + of.name if of.kind in ("model", "enum") else of.name or SCALARS[of.kind][0]
    return " | ".join([name, *[f'"{word}"' for word in of.keywords]])


def _shape(of: Type) -> str:
    if of.items:
        return _shape(of.item) + ("[]" if of.kind == "list" else "{}")
    return of.name if of.kind in ("model", "record") else "|".join([SCALARS[of.kind][1], *of.keywords])


def _models(api: Api) -> Iterator[str]:
    yield f'// {NOTICE}\nimport type {{ Decimal, IsoDate }} from "./codec.js";\n{RECORD_IMPORT}'
    for enum in api.enums:
        yield from ["", *block_comment(enum.doc), f"export const {enum.name} = {{"]
        yield from (f'  {constant(value).lower()}: "{value}",' for value in enum.values)
        yield f"}} as const;\nexport type {enum.name} = (typeof {enum.name})[keyof typeof {enum.name}];"
    for model in api.models:
        yield from ["", *block_comment(model.doc), f"export interface {model.name} {{"]
        for field in model.fields:
            yield from block_comment(field.doc, "  ")
            yield f"  {field.name}{'?' * (not field.is_required)}: {_type(field.type)}{' | null' * field.is_nullable};"
        yield "}"


def _shapes(api: Api) -> Iterator[str]:
    yield f"// {NOTICE}\n"
    yield "/** The fields of each model. `[]` marks a list, `{}` a map, and `|` a keyword that may stand for an amount. */"
    yield "export const SHAPES: Record<string, Record<string, string>> = {"
    for model in api.models:
        fields = ", ".join(f'{field.name}: "{_shape(field.type)}"' for field in model.fields)
        yield f"  {model.name}: {{ {fields} }},"
    yield "};"


def _operations(api: Api) -> Iterator[str]:
    yield f'// {NOTICE}\nimport type * as models from "./models.js";\n{RECORD_IMPORT}'
    yield 'import type { CallOptions, TypedCalls, WriteOptions, WriteResult } from "./typed.js";\n'
    yield "/** The typed methods of `Client`. A write throws `Refused` if the ledger rejects it. */"
    yield "export abstract class Operations {\n  readonly #calls: TypedCalls;\n"
    yield "  protected constructor(calls: TypedCalls) {\n    this.#calls = calls;\n  }"
    for operation in api.operations:
        parameters, arguments = _signature(operation)
        response = _type(operation.response, "models.")
        returns, run = (f"WriteResult<{response}>", "write") if operation.is_write else (response, "read")
        yield from ["", *block_comment(operation.doc, "  "), f"  {operation.name}({parameters}): Promise<{returns}> {{"]
        yield f"    return this.#calls.{run}(\n{arguments}    );\n  }}"
        if operation.paged:
            yield from ["", *block_comment(operation.iterator_doc, "  ")]
            yield f"  {operation.iterator_name}({parameters}): AsyncGenerator<{_type(operation.paged.type.item, 'models.')}> {{"
            yield f'    return this.#calls.paged(\n{arguments}      "{operation.paged.name}",\n    );\n  }}'
    yield "}"


def _signature(operation: Operation) -> tuple[str, str]:
    """A method's parameters, and the route and invocation that it passes on."""
    parameters = [f"{one.name}: {_type(one.type)}" for one in operation.arguments]
    invocation = [f"pathArguments: [{', '.join(one.name for one in operation.arguments)}]"] * bool(operation.arguments)
    route = [f'method: "{operation.method}", path: "{operation.path}", result: "{operation.result}"']
    if operation.has_content:
        parameters.append("content: Uint8Array")
        invocation.append("content")
    if request := operation.request:
        parameters.append(f"request: models.{request.name}{' = {}' * request.may_be_empty}")
        invocation.append("request")
        route.append(f'request: "{request.name}"')
    parameters.append(f"options: {'Write' if operation.is_write else 'Call'}Options = {{}}")
    route.append(f'response: "{_shape(operation.response)}"')
    route += [f"statuses: [{quoted(operation.statuses)}], success: [{quoted(operation.success)}]"] * bool(operation.statuses)
    route += ["isIdempotent: false"] * (not operation.is_idempotent) + ["isEvent: true"] * operation.is_event
    return ", ".join(parameters), f"      {{ {', '.join(route)} }},\n      {{ {', '.join([*invocation, 'options'])} }},\n"
