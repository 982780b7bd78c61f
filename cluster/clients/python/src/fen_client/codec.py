"""Converts between the generated models and JSON, guided by their type annotations.

Encoding is strict: a value of another type, such as a float for an amount, raises `TypeError`. Decoding ignores unknown fields
and keeps unknown enum values, because a later release may add both.
"""

from __future__ import annotations

import dataclasses
import datetime
import re
from collections.abc import Mapping, Sequence
from decimal import Decimal
from enum import Enum
from functools import cache
from types import NoneType, UnionType
from typing import Annotated, Any, Literal, TypeAlias, Union, get_args, get_origin, get_type_hints
from uuid import UUID

from .records import Account, Transfer

Id: TypeAlias = Annotated[int, "id"]
"""An id of up to 128 bits."""
Amount: TypeAlias = Annotated[int, "digits"]
"""Money in minor units. `to_minor` and `from_minor` convert from and to decimals."""
UInt64: TypeAlias = Annotated[int, "digits"]
"""An unsigned 64-bit integer. Timestamps are nanoseconds since 1970."""

_DECIMAL_EXPONENT_MAX = 40


class OpenEnum(str, Enum):
    """An enum whose members equal their JSON strings. A value that this library does not know is named `UNRECOGNIZED`."""

    @classmethod
    def _missing_(cls, value: object) -> OpenEnum | None:
        if not isinstance(value, str):
            return None
        member = str.__new__(cls, value)
        member._name_, member._value_ = "UNRECOGNIZED", value
        return member

    def __str__(self) -> str:
        return str(self.value)


def encode(value: Any, hint: Any, path: str) -> Any:
    """The JSON form of a value. `path` names it in an error."""
    origin, arguments = get_origin(hint), get_args(hint)
    if origin in (Union, UnionType):
        if isinstance(value, str) and value in _keywords(arguments):
            return value
        return None if value is None and NoneType in arguments else encode(value, arguments[0], path)
    if origin is Annotated:
        return str(value.int if hint == Id and isinstance(value, UUID) else encode(value, int, path))
    if origin is list and isinstance(value, Sequence) and not isinstance(value, str | bytes):
        return [encode(item, arguments[0], f"{path}[{index}]") for index, item in enumerate(value)]
    if origin is dict and isinstance(value, Mapping):
        return {encode(key, str, path): encode(item, arguments[1], f"{path}.{key}") for key, item in value.items()}
    if origin is None and dataclasses.is_dataclass(hint) and isinstance(hint, type) and isinstance(value, hint):
        prefix = f"{path}." if path else ""
        fields = {name.rstrip("_"): encode(getattr(value, name), of, prefix + name) for name, of in _hints(hint).items()}
        return {name: field for name, field in fields.items() if field is not None}
    if origin is None and (scalar := _encode_scalar(value, hint)) is not None:
        return scalar
    raise TypeError(f"{path}: expected {getattr(origin or hint, '__name__', hint)}, got {value!r}")


def _encode_scalar(value: Any, hint: type) -> Any:
    """Returns `None` if the value is not exactly representable as `hint`."""
    is_integer = isinstance(value, int) and not isinstance(value, bool)
    if hint is int and is_integer:
        return int(value)
    if hint is bool and isinstance(value, bool):
        return value
    if issubclass(hint, str) and isinstance(value, str):
        return str(value)
    if hint is Decimal and (is_integer or isinstance(value, Decimal)):
        number = Decimal(value)
        return f"{number:f}" if number.is_finite() and abs(number.adjusted()) <= _DECIMAL_EXPONENT_MAX else None
    if isinstance(value, datetime.datetime):
        # The date of a point in time depends on the time zone, and so does the point in time of a naive datetime.
        is_exact = hint is datetime.datetime and value.utcoffset() is not None
        return value.astimezone(datetime.timezone.utc).isoformat().replace("+00:00", "Z") if is_exact else None
    return value.isoformat() if hint is datetime.date and isinstance(value, datetime.date) else None


def decode(value: Any, hint: Any) -> Any:
    """The model of a JSON value."""
    origin, arguments = get_origin(hint), get_args(hint)
    if origin in (Union, UnionType):
        is_verbatim = (value is None and NoneType in arguments) or value in _keywords(arguments)
        return value if is_verbatim else decode(value, arguments[0])
    if hint is Any:
        return value
    if value is None:
        raise ValueError(f"a required {getattr(hint, '__name__', hint)} is missing")
    if origin is Annotated:
        return int(value)
    if origin is list:
        return [decode(item, arguments[0]) for item in value]
    if origin is dict:
        return {key: decode(item, arguments[1]) for key, item in value.items()}
    if hint in (Account, Transfer):
        return hint.of(value)
    if dataclasses.is_dataclass(hint) and isinstance(hint, type):
        return hint(**{name: decode(value.get(name.rstrip("_")), of) for name, of in _hints(hint).items()})
    if hint is datetime.date:
        return datetime.date.fromisoformat(value)
    if hint is datetime.datetime:
        # Python 3.10 reads neither `Z` nor any number of decimals but three or six.
        return datetime.datetime.fromisoformat(re.sub(r"(?:\.(\d+))?Z$", lambda end: f".{end[1] or '':0<6.6}+00:00", value))
    return hint(value)


def _keywords(alternatives: tuple[Any, ...]) -> list[str]:
    """The words, such as `due`, that may stand for an amount."""
    return [word for hint in alternatives if get_origin(hint) is Literal for word in get_args(hint)]


@cache
def _hints(model: type) -> dict[str, Any]:
    # Without `localns`, a field named like a type would hide that type.
    return get_type_hints(model, localns={}, include_extras=True)
