#!/usr/bin/env python3
"""Lists the public items of a release as a Rust program that compiles as long as each is there.

    cargo xtask keep items 0.3.0

calls it with what `rustdoc --output-format json` says of each library: items.py OUT.rs CRATE.json ...

Items stand at every path at which a program may name them. Of a type, its fields, variants, methods and the traits that
programs rely on (Clone, Copy, Default, ...) count, too. What a method takes and gives is held by the program beside the list.
"""

import json
import sys
from typing import Any

Item = dict[str, Any]

# Traits of the standard library whose loss breaks a program; others are found by their own items.
RELIED_ON = {"Clone", "Copy", "Default", "PartialEq", "Eq", "PartialOrd", "Ord", "Hash", "Debug", "Display", "Error"}


class Library:
    """One library's items, as rustdoc tells them."""

    def __init__(self, path: str) -> None:
        with open(path, encoding="utf-8") as file:
            told = json.load(file)
        self.index: dict[str, Item] = told["index"]
        self.root: Item = self.index[str(told["root"])]
        self.lines: dict[str, None] = {}
        self.told: set[int] = set()

    def items(self, numbers: list[int]) -> list[Item]:
        return [item for item in map(self.item, numbers) if item is not None]

    def item(self, number: int) -> Item | None:
        return self.index.get(str(number))

    def put(self, line: str) -> None:
        self.lines[line] = None

    def list_module(self, module: Item, path: str, above: tuple[int, ...] = ()) -> None:
        for number in module["inner"]["module"]["items"]:
            item = self.item(number)
            if item is None or item["visibility"] != "public":
                continue
            kind, inner = next(iter(item["inner"].items()))
            if kind != "use":
                self.list_item(item, f"{path}::{item['name']}", above)
                continue
            target = self.item(inner["id"]) if inner["id"] is not None else None
            if inner["is_glob"]:
                if target is not None and "module" in target["inner"]:
                    self.list_module(target, path, (*above, target["id"]))
            elif target is None:
                # Another library's; its own list has what belongs to it.
                self.put(f"use {path}::{inner['name']} as _;")
            elif target["id"] not in above:
                self.list_item(target, f"{path}::{inner['name']}", above)

    def list_item(self, item: Item, path: str, above: tuple[int, ...]) -> None:
        kind, inner = next(iter(item["inner"].items()))
        if kind == "macro":
            return
        self.put(f"use {path} as _;")
        if kind == "module":
            self.list_module(item, path, (*above, item["id"]))
        elif kind in ("struct", "enum"):
            self.list_type(item, inner, path)

    def list_type(self, item: Item, inner: Item, path: str) -> None:
        """A type's parts stand at the first of its paths; the others are lines of their own."""
        parameters = inner["generics"]["params"]
        if item["id"] in self.told or any("lifetime" not in parameter["kind"] for parameter in parameters):
            return
        self.told.add(item["id"])
        name = path + ("<" + ", ".join("'static" for _ in parameters) + ">" if parameters else "")
        kind = inner.get("kind")
        fields = self.items(kind["plain"]["fields"]) if isinstance(kind, dict) and "plain" in kind else []
        parts = {
            "fields": [raw(field["name"]) for field in fields if field["visibility"] == "public"],
            "variants": [variant["name"] for variant in self.items(inner.get("variants", []))],
            "members": [],
            "traits": [],
        }
        for implementation in self.items(inner["impls"]):
            self.list_impl(implementation["inner"]["impl"], parts)
        words = [f"{part}({', '.join(sorted(set(names)))})" for part, names in parts.items() if names]
        self.put(f"item! {{ {name}: {' '.join(words)} }}")

    def list_impl(self, inner: Item, parts: dict[str, list[str]]) -> None:
        if inner["is_synthetic"] or inner["blanket_impl"] is not None:
            return
        if inner["trait"] is not None:
            trait = inner["trait"]["path"].split("::")[-1]
            # With parameters it compares with, or is made from, something else.
            is_plain = not ((inner["trait"]["args"] or {}).get("angle_bracketed") or {}).get("args")
            if trait in RELIED_ON and is_plain:
                parts["traits"].append(trait)
            return
        for member in self.items(inner["items"]):
            if member["visibility"] != "public":
                continue
            function = member["inner"].get("function")
            parameters = function["generics"]["params"] if function else []
            if all("lifetime" in parameter["kind"] for parameter in parameters):
                parts["members"].append(raw(member["name"]))


def raw(name: str) -> str:
    return f"r#{name}" if name in {"type", "ref", "move", "use", "in", "as", "where"} else name


def main() -> None:
    out, *paths = sys.argv[1:]
    lines = [
        "// Every public item of a release, by `cargo xtask keep`. What does not compile here is gone for programs, too."
    ]
    for path in paths:
        library = Library(path)
        library.list_module(library.root, library.root["name"])
        lines += ["", f"// {library.root['name']}", *sorted(library.lines)]
    with open(out, "w", encoding="utf-8") as file:
        file.write("\n".join(lines) + "\n")


if __name__ == "__main__":
    main()
