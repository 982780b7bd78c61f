"""Go: structs with JSON tags, string enums, and methods that take a request struct. The output is as `gofmt` writes it."""

from __future__ import annotations

from collections.abc import Iterator

from spec import NOTICE, REQUEST_ID_COMMANDS_DOC, Api, Field, Model, Operation, Type, quoted, words, wrap

SCALARS = {
    **dict.fromkeys(["id", "amount"], "Uint128"),
    **dict.fromkeys(["uint64", "timestamp"], "uint64"),
    **{kind: kind for kind in ("int32", "int64", "any")},
    "big_amount": "BigAmount",
    "keyword_amount": "AmountOrKeyword",
    "text": "string",
    "boolean": "bool",
    "bytes": "[]byte",
    "decimal": "Decimal",
    "date": "Date",
    "time": "time.Time",
}
EMPTY_MEANS_UNSET = ("list", "map", "enum", "decimal", "keyword_amount")
"""An optional field of any other kind is a pointer."""
ZERO_IS_VALID = {
    ("DisburseTakingsLoanRequest", "fee"),
    ("LimitChange", "limit"),
    ("MinimumBalance", "amount"),
    ("OpeningBalance", "amount"),
    ("PutCollateralRequest", "value"),
    ("SettleLoanRequest", "amount"),
}
"""The required amounts for which a node accepts zero. They are pointers, so that an omitted one is not sent and is rejected."""


def files(api: Api) -> dict[str, Iterator[str]]:
    return {
        "go/enums.go": _enums(api),
        "go/models.go": _models(api),
        "go/operations.go": _operations(api),
        "go/commands.go": _commands(api),
    }


def _commands(api: Api) -> Iterator[str]:
    keys = [f'"{command}":' for command in api.request_id_commands]
    yield f"// {NOTICE}\n\npackage fen\n\n// {REQUEST_ID_COMMANDS_DOC}\nvar requestIDCommands = map[string]bool{{"
    yield from (f"\t{key:{max(map(len, keys))}} true," for key in keys)
    yield "}"


def _name(name: str) -> str:
    return "".join({"id": "ID", "ids": "IDs"}.get(word, word.capitalize()) for word in words(name))


def _type(of: Type) -> str:
    if of.items:
        return ("[]" if of.kind == "list" else "map[string]") + _type(of.item)
    return of.name or SCALARS[of.kind]


def _constants(type_name: str, prefix: str, values: list[str]) -> Iterator[str]:
    names = [prefix + _name(value) for value in values]
    yield "const ("
    yield from (f'\t{name:{max(map(len, names))}} {type_name} = "{value}"' for name, value in zip(names, values, strict=True))
    yield ")"


def _enums(api: Api) -> Iterator[str]:
    yield f"// {NOTICE}\n\npackage fen\n\n// The keywords that some fields accept instead of an amount."
    keywords = {word for model in api.models for field in model.fields for word in field.type.keywords}
    yield from _constants("AmountOrKeyword", "Amount", sorted(keywords))
    for enum in api.enums:
        yield from ["", *wrap(enum.doc, "// "), f"type {enum.name} string\n\n// The values of {enum.name}."]
        yield from _constants(enum.name, enum.name, enum.values)
        if enum.success:
            yield "\n// Error makes a status a target of errors.Is, which a *Refused with that status matches."
            yield f"func (value {enum.name}) Error() string {{ return string(value) }}\n"
            yield f"func (value {enum.name}) status() string {{ return string(value) }}"


def _field(model: Model, field: Field) -> str:
    may_be_unset = field.is_optional or (model.name, field.name) in ZERO_IS_VALID
    pointer = "*" * (may_be_unset and field.type.kind not in EMPTY_MEANS_UNSET)
    return f'\t{_name(field.name)} {pointer}{_type(field.type)} `json:"{field.name}{",omitempty" * may_be_unset}"`'


def _models(api: Api) -> Iterator[str]:
    yield f'// {NOTICE}\n\npackage fen\n\nimport "time"'
    for model in api.models:
        # With a blank line between fields, `gofmt` does not align them.
        fields = "\n\n".join("\n".join([*wrap(field.doc, "\t// "), _field(model, field)]) for field in model.fields)
        yield from ["", *wrap(model.doc, "// "), f"type {model.name} struct {{\n{fields}\n}}"]


def _operations(api: Api) -> Iterator[str]:
    yield f'// {NOTICE}\n\npackage fen\n\nimport "context"'
    for operation in api.operations:
        parameters, setup = _signature(operation)
        name, response = _name(operation.name), _type(operation.response)
        returns, run = (f"WriteResult[{response}]", "write") if operation.is_write else (response, "read")
        yield from ["", *wrap(f"{name}: {operation.doc}", "// ")]
        yield f"func (client *Client) {name}({parameters}) ({returns}, error) {{"
        yield f"{setup}\treturn {run}[{response}](ctx, client, route, args)\n}}"
        if operation.paged:
            name, item = _name(operation.iterator_name), _type(operation.paged.type.item)
            faults = ", faults: response.Faults" * any(one.name == "faults" for one in api.model(operation.response).fields)
            yield from ["", *wrap(f"{name}: {operation.iterator_doc}", "// ")]
            yield f"func (client *Client) {name}({parameters}) *Iterator[{item}] {{"
            yield f"{setup}\treturn iterate(ctx, client, route, args, func(response {response}) page[{item}] {{"
            yield f"\t\treturn page[{item}]{{items: response.{_name(operation.paged.name)}, next: response.Next{faults}}}"
            yield "\t})\n}"


def _signature(operation: Operation) -> tuple[str, str]:
    """A method's parameters, and the statements that define `route` and `args`."""
    parameters = ["ctx context.Context", *[f"{one.name} {_type(one.type)}" for one in operation.arguments]]
    invocation = [f"arguments: []any{{{', '.join(one.name for one in operation.arguments)}}}"] * bool(operation.arguments)
    if operation.has_content:
        parameters.append("content []byte")
        invocation.append("content: &content")
    if operation.request:
        parameters.append(f"request {operation.request.name}")
        invocation.append("request: request")
    if operation.is_write:
        parameters.append("options ...WriteOption")
        invocation.append("options: options")
    route = [f'method: "{operation.method}", path: "{operation.path}", result: "{operation.result}"']
    if operation.statuses:
        route.append(f"statuses: []string{{{quoted(operation.statuses)}}}, success: []string{{{quoted(operation.success)}}}")
    route += ["isNotIdempotent: true"] * (not operation.is_idempotent) + ["isEvent: true"] * operation.is_event
    return ", ".join(parameters), f"\troute := route{{{', '.join(route)}}}\n\targs := invocation{{{', '.join(invocation)}}}\n"
