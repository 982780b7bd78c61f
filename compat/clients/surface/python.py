"""Prints the public surface of the `fen_client` package on PYTHONPATH, in the format that ../check.py describes."""

import dataclasses
import enum
import importlib
import inspect
import re
from collections.abc import Callable, Iterator
from typing import Any

PROTOCOL_METHODS = {"__enter__", "__exit__", "__aenter__", "__aexit__"}


def describe_function(path: str, function: Callable[..., Any]) -> Iterator[str]:
    yield f"{path} is {'a coroutine function' if inspect.iscoroutinefunction(function) else 'callable'}"
    for index, (name, parameter) in enumerate(inspect.signature(function).parameters.items()):
        if name == "self":
            continue
        if parameter.kind in (parameter.VAR_POSITIONAL, parameter.VAR_KEYWORD):
            yield f"{path} accepts {parameter.kind.description} arguments"
            continue
        if parameter.kind != parameter.KEYWORD_ONLY:
            yield f"{path} accepts {name} at position {index}"
        if parameter.kind != parameter.POSITIONAL_ONLY:
            yield f"{path} accepts {name} by keyword"
        if parameter.default is parameter.empty:
            yield f"{path} requires {name}"
        else:
            yield f"{path} defaults {name} to {parameter.default!r}"


def describe_class(path: str, cls: type, exports: dict[str, Any]) -> Iterator[str]:
    yield from (f"{path} extends {base.__name__}" for base in cls.__mro__ if base.__module__ == "builtins")
    yield from (f"{path} extends {name}" for name, base in exports.items() if base in cls.__mro__ and name != path)
    if issubclass(cls, enum.Enum):
        yield from (f"{path}.{name} equals {member.value!r}" for name, member in cls.__members__.items())
        return
    if inspect.isfunction(inspect.getattr_static(cls, "__init__")) or hasattr(cls, "_fields"):
        yield from describe_function(path, cls)
    names = {field.name for field in dataclasses.fields(cls)} if dataclasses.is_dataclass(cls) else set()
    for base in cls.__mro__:
        if base.__module__.startswith("fen_client"):
            names.update(vars(base))
            names.update(re.findall(r"\bself\.(\w+)(?=[^=\n(]*=[^=])", inspect.getsource(base)))
    for name in names:
        if name.startswith("_") and name not in PROTOCOL_METHODS:
            continue
        yield f"{path}.{name} exists"
        if inspect.isroutine(member := getattr(cls, name, None)) and callable(member):
            yield from describe_function(f"{path}.{name}", member)


def describe_package() -> Iterator[str]:
    package = importlib.import_module("fen_client")
    exports = {name: getattr(package, name) for name in package.__all__}
    for name, item in exports.items():
        yield f"{name} exists"
        if inspect.isclass(item):
            yield from describe_class(name, item, exports)
        elif callable(item):
            yield from describe_function(name, item)


if __name__ == "__main__":
    print("\n".join(describe_package()))
