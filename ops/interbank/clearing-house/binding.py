"""Converts between XML and the classes that pyiso20022 generates from the official schemas."""

from __future__ import annotations

import dataclasses
import functools
import importlib
import typing
from collections.abc import Mapping
from typing import Any

from lxml import etree
from xsdata.exceptions import ParserError
from xsdata.formats.dataclass.context import XmlContext
from xsdata.formats.dataclass.parsers import XmlParser
from xsdata.formats.dataclass.parsers.config import ParserConfig
from xsdata.formats.dataclass.parsers.handlers import LxmlEventHandler
from xsdata.formats.dataclass.serializers import XmlSerializer
from xsdata.formats.dataclass.serializers.config import SerializerConfig

NAMESPACE = "urn:iso:std:iso:20022:tech:xsd:"
HEADER = "head.001.001.02"
CONTEXT = XmlContext()
SERIALIZER = XmlSerializer(context=CONTEXT, config=SerializerConfig(xml_declaration=False))
PARSER = XmlParser(context=CONTEXT, config=ParserConfig(fail_on_converter_warnings=True), handler=LxmlEventHandler)
PLAIN_PARSER = etree.XMLParser(resolve_entities=False, no_network=True)

Elements = Mapping[str, Any]
"""Values by XML name. A key may be a path such as `Rsn/Cd`, and `None` omits the element."""


class Unreadable(Exception):
    """The bytes are not a message that the clearing house knows."""


@functools.cache
def root_class(name: str) -> type:
    """Returns the class of the root element of a message such as `pacs.008.001.08`."""
    module = importlib.import_module(f"pyiso20022.{name[:4]}.{name.replace('.', '_')}")
    root: type = module.AppHdr if name == HEADER else module.Document
    return root


@functools.cache
def fields_of(cls: type) -> dict[str, tuple[str, type, bool]]:
    """Maps each XML name to the field's name, its type and whether it is a list."""
    hints, fields = typing.get_type_hints(cls), {}
    for field in dataclasses.fields(cls):
        hint = hints[field.name]
        inner = next((argument for argument in typing.get_args(hint) if argument is not type(None)), hint)
        fields[field.metadata.get("name", field.name)] = (field.name, inner, typing.get_origin(hint) is list)
    return fields


def build(cls: type, elements: Elements) -> Any:
    """Creates an instance of a generated class. An unknown or missing element raises an exception."""
    arguments = {}
    for path, value in elements.items():
        if value is None:
            continue
        name, _, rest = path.partition("/")
        attribute, inner, is_list = fields_of(cls)[name]
        value = {rest: value} if rest else value
        values = value if isinstance(value, list) else [value]
        items = [build(inner, item) if isinstance(item, Mapping) else item for item in values]
        arguments[attribute] = items if is_list else items[0]
    return cls(**arguments)


def render(name: str, elements: Elements, prefix: str | None = None) -> str:
    """Returns the XML of a message or header, with its namespace bound to `prefix`."""
    text: str = SERIALIZER.render(build(root_class(name), elements), ns_map={prefix: NAMESPACE + name})
    return text


def split(data: bytes) -> list[tuple[str, Any]]:
    """Returns the name and the element of the header, if there is one, and of the document."""
    try:
        root = etree.fromstring(data, PLAIN_PARSER)
    except etree.XMLSyntaxError as error:
        raise Unreadable(str(error)) from error
    parts = list(root.iterchildren("*")) if root.tag == "Envelope" else [root]
    return [((etree.QName(part).namespace or "").removeprefix(NAMESPACE), part) for part in parts]


def parse(name: str, element: Any) -> Any:
    """Converts an element to its generated class, rejecting unknown and missing children."""
    try:
        return PARSER.parse(element, root_class(name))
    except (ParserError, TypeError) as error:
        raise Unreadable(f"{name}: {error}") from error


def every(node: Any, path: str) -> list[Any]:
    """Returns all values at a path of XML names."""
    nodes = [node]
    for name in path.split("/"):
        children = []
        for parent in nodes:
            field = fields_of(parent.__class__).get(name)
            value = getattr(parent, field[0]) if field else None
            children.extend(value if isinstance(value, list) else [] if value is None else [value])
        nodes = children
    return nodes


def first(node: Any, *paths: str) -> Any:
    """Returns the first value at any of the paths, or `None`."""
    return next((value for path in paths for value in every(node, path)), None)
