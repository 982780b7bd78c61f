"""Java: a record for each model, with a builder if callers construct it. `Codec.java` reads their components."""

from __future__ import annotations

import html
import re
from collections.abc import Iterable, Iterator

from spec import (
    NOTICE,
    REQUEST_ID_COMMANDS_DOC,
    Api,
    Enum,
    Field,
    Model,
    Operation,
    Type,
    block_comment,
    camel,
    constant,
    pascal,
    quoted,
    wrap,
)

PACKAGE = "java/src/main/java/fen/client"
SCALARS = {
    **dict.fromkeys(["id", "amount", "big_amount", "uint64"], "BigInteger"),
    **dict.fromkeys(["int64", "timestamp"], "Long"),
    "keyword_amount": "AmountOrKeyword",
    "int32": "Integer",
    "text": "String",
    "boolean": "Boolean",
    "bytes": "byte[]",
    "decimal": "BigDecimal",
    "date": "LocalDate",
    "time": "Instant",
    "any": "Object",
}
PRIMITIVES = {"Integer": "int", "Long": "long", "Boolean": "boolean"}
IMPORTS = {
    "fen.client": ["Account", "AmountOrKeyword", "Transfer", "Wire", "WireEnum"],
    "java.math": ["BigDecimal", "BigInteger"],
    "java.time": ["Instant", "LocalDate"],
    "java.util": ["List", "Map", "Objects"],
}
KEYWORDS = ("class", "default", "final", "new", "package", "return", "short", "long")


def files(api: Api) -> dict[str, Iterator[str]]:
    types = {one.name: _enum(one) for one in api.enums} | {one.name: _record(one) for one in api.models}
    sources = {f"{PACKAGE}/model/{name}.java": _source("fen.client.model", lines) for name, lines in types.items()}
    return sources | {
        f"{PACKAGE}/Operations.java": _source("fen.client", _operations(api), "import fen.client.model.*;"),
        f"{PACKAGE}/Commands.java": _source("fen.client", _commands(api), "import java.util.Set;"),
    }


def _commands(api: Api) -> Iterator[str]:
    yield "final class Commands {"
    yield from block_comment(REQUEST_ID_COMMANDS_DOC.replace("`fen exec`", "{@code fen exec}"), "    ")
    yield "    static final Set<String> REQUEST_ID_COMMANDS = Set.of("
    yield ",\n".join(f'            "{command}"' for command in api.request_id_commands) + ");"
    yield "\n    private Commands() {}\n}"


def _source(package: str, lines: Iterable[str], *imports: str) -> Iterator[str]:
    body = "\n".join(lines)
    used = set(re.findall(r"\w+", re.sub(r"/\*\*.*?\*/", "", body, flags=re.DOTALL)))
    yield f"// {NOTICE}\npackage {package};\n"
    yield from imports
    yield from (f"import {home}.{name};" for home, names in IMPORTS.items() for name in names if name in used and home != package)
    yield f"\n{body}"


def _name(field: Field) -> str:
    return camel(field.name) + "_" * (field.name in KEYWORDS)


def _type(of: Type) -> str:
    if of.items:
        return f"List<{_type(of.item)}>" if of.kind == "list" else f"Map<String, {_type(of.item)}>"
    return of.name or SCALARS[of.kind]


def _unboxed(of: Type) -> str:
    return PRIMITIVES.get(_type(of), _type(of))


def _markup(text: str) -> str:
    return re.sub("`(.*?)`", r"<code>\1</code>", html.escape(text, quote=False)).replace("*/", "* /")


def _enum(enum: Enum) -> Iterator[str]:
    yield from [*block_comment(_markup(enum.doc)), f"public enum {enum.name} implements WireEnum {{"]
    yield from (f'    {constant(value)}("{value}"),' for value in enum.values)
    yield "    /** A value of a later release. */\n    UNRECOGNIZED(null);\n\n    private final String wireName;\n"
    yield f"    {enum.name}(String wireName) {{\n        this.wireName = wireName;\n    }}\n"
    yield "    @Override\n    public String wireName() {\n        return wireName;\n    }\n}"


def _record(model: Model) -> Iterator[str]:
    yield from ["/**", *wrap(_markup(model.doc), " * ")]
    components = []
    for field in model.fields:
        if doc := _markup(field.doc) + " May be null." * field.is_optional:
            yield from wrap(f"@param {_name(field)} {doc.strip()}", " * ", " *     ")
        annotation = f'@Wire("{field.name}") ' * (_name(field) != field.name)
        of = _type(field.type) if field.is_optional else _unboxed(field.type)
        components.append(f"        {annotation}{of} {_name(field)}")
    yield f" */\npublic record {model.name}(\n" + ",\n".join(components) + ") {"
    if model.is_input:
        yield from _builder(model)
    yield "}"


def _builder(model: Model) -> Iterator[str]:
    yield "    /** Starts with no field set. */\n    public static Builder builder() {\n        return new Builder();\n    }\n"
    yield f"    /** Builds a {{@link {model.name}}}. */\n    public static final class Builder {{"
    yield from (f"        private {_type(field.type)} {_name(field)};" for field in model.fields)
    yield "\n        private Builder() {}"
    for field in model.fields:
        name, doc = _name(field), _markup(field.doc) + " Required." * field.is_required
        setters = [(doc, f"{name}({_unboxed(field.type)} value)", "value")]
        if field.type.keywords:
            setters = [(doc, f"{name}(BigInteger value)", "new AmountOrKeyword(value, null)")]
        for word in field.type.keywords:
            doc = f"Sends <code>{word}</code> instead of an amount."
            setters.append((doc, f"{name}{pascal(word)}()", f'new AmountOrKeyword(null, "{word}")'))
        for doc, signature, value in setters:
            yield from ["", *block_comment(doc.strip(), " " * 8), f"        public Builder {signature} {{"]
            yield f"            this.{name} = {value};\n            return this;\n        }}"
    yield f"\n        /** Throws if a required field is not set. */\n        public {model.name} build() {{"
    for name in (_name(field) for field in model.fields if not field.is_optional):
        yield f'            Objects.requireNonNull({name}, "{name} is required");'
    yield from wrap(f"return new {model.name}({', '.join(map(_name, model.fields))});", " " * 12, " " * 20)
    yield "        }\n    }"


def _operations(api: Api) -> Iterator[str]:
    yield "/** The typed methods of {@link Client}. A write throws {@link FenException.Refused} if the ledger rejects it. */"
    yield "public abstract class Operations {\n    final Transport transport;\n"
    yield "    Operations(Transport transport) {\n        this.transport = transport;\n    }"
    for operation in api.operations:
        response, name = _type(operation.response), operation.name
        model = _type(operation.response.item) if operation.result == "list" else response
        run = "call.bytes()" if operation.result == "bytes" else f"call.{operation.result}({model}.class)"
        if operation.is_write:
            response, run = f"WriteResult<{response}>", f"Invocation.write(() -> {run})"
        yield from _method(operation, response, name, operation.doc, run)
        if operation.paged:
            item = _type(operation.paged.type.item)
            run = f'call.paged("{operation.paged.name}", {item}.class)'
            yield from _method(operation, f"Iterable<{item}>", operation.iterator_name, operation.iterator_doc, run)
    yield "}"


def _method(operation: Operation, returns: str, name: str, doc: str, run: str) -> Iterator[str]:
    """A method, and an overload without its last parameter if that is optional."""
    parameters = {_name(one): _unboxed(one.type) for one in operation.arguments}
    call = f"new Invocation({', '.join(['transport', quoted([operation.method, operation.path]), *parameters])})"
    extra = {"content": "byte[]"} if operation.has_content else {}
    extra |= {"request": operation.request.name} if operation.request else {}
    extra |= {"reason": "String"} if operation.is_write else {}
    parameters |= extra
    call += "".join(f".{one}({one})" for one in extra) + ".event()" * operation.is_event
    call += ".notIdempotent()" * (not operation.is_idempotent)
    if operation.statuses:
        call += f"\n                .statuses(List.of({quoted(operation.statuses)}), List.of({quoted(operation.success)}))"
    declared = [f"{of} {parameter}" for parameter, of in parameters.items()]
    default = "null" if operation.is_write else ""
    if not default and operation.request and operation.request.may_be_empty:
        default = f"{operation.request.name}.builder().build()"
    if default:
        yield from ["", *block_comment(_markup(doc), "    "), f"    public {returns} {name}({', '.join(declared[:-1])}) {{"]
        yield f"        return {name}({', '.join([*list(parameters)[:-1], default])});\n    }}"
    doc += " The approver and the audit log see `reason`." * operation.is_write
    yield from ["", *block_comment(_markup(doc), "    "), f"    public {returns} {name}({', '.join(declared)}) {{"]
    yield f"        Invocation call = {call};\n        return {run};\n    }}"
