#!/usr/bin/env python3
"""Lists the public items of a release as a Rust program that compiles as long as each is there.

    cargo xtask keep items 0.3.0

passes it the output of `rustdoc --output-format json` for each library: items.py OUT.rs CRATE.json ...

Each item is listed at every path through which a program can name it. A type's entry includes its fields, variants,
methods and standard traits (Clone, Copy, Default, ...), and its exact shape if a program can construct it or match it
exhaustively. Method signatures are checked by the release's program.rs.
"""

import json
import re
import sys
from typing import Any

Item = dict[str, Any]

# Traits of the standard library whose loss breaks a program; others are found by their own items.
RELIED_ON = {"Clone", "Copy", "Default", "PartialEq", "Eq", "PartialOrd", "Ord", "Hash", "Debug", "Display", "Error"}

# Enums of statuses, commands and replies, which may gain variants.
GROWING = re.compile(r"(Status|Command|Action|Act|Order|Reply)$")


class Library:
    """One library's items, as reported by rustdoc."""

    def __init__(self, path: str) -> None:
        with open(path, encoding="utf-8") as file:
            document = json.load(file)
        self.index: dict[str, Item] = document["index"]
        self.root: Item = self.index[str(document["root"])]
        self.lines: dict[str, None] = {}
        self.listed: set[int] = set()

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
                # A re-export from another library, whose own list has the members.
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
        """Lists a type's members under the first of its paths. The other paths get only a `use` line."""
        parameters = inner["generics"]["params"]
        if item["id"] in self.listed or any("lifetime" not in parameter["kind"] for parameter in parameters):
            return
        self.listed.add(item["id"])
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
        shape = self.shape(item, inner)
        if shape is not None:
            self.put(f"shape! {{ {name}: {shape} }}")

    def shape(self, item: Item, inner: Item) -> str | None:
        """Returns the arguments of `shape!` if a program can construct the type or match it exhaustively."""
        if is_non_exhaustive(item):
            return None
        if "variants" not in inner:
            fields = self.field_names(inner["kind"])
            return None if fields is None else f"struct {fields}"
        if inner["has_stripped_variants"] or GROWING.search(item["name"]):
            return None
        arms = []
        for variant in self.items(inner["variants"]):
            fields = self.field_names(variant["inner"]["variant"]["kind"])
            if fields is None or is_non_exhaustive(variant):
                return None
            arms.append(f"{variant['name']}({fields})")
        return f"enum {', '.join(sorted(arms))}" if arms else None

    def field_names(self, kind: Item | str) -> str | None:
        """Lists the fields of a struct or a variant, or returns `None` if one of them is private."""
        if isinstance(kind, str):
            return ""
        if "tuple" in kind:
            return None if None in kind["tuple"] else ", ".join(map(str, range(len(kind["tuple"]))))
        named = kind.get("plain") or kind["struct"]
        fields = self.items(named["fields"])
        if named["has_stripped_fields"] or any(field["visibility"] not in ("public", "default") for field in fields):
            return None
        return ", ".join(sorted(raw(field["name"]) for field in fields))

    def list_impl(self, inner: Item, parts: dict[str, list[str]]) -> None:
        if inner["is_synthetic"] or inner["blanket_impl"] is not None:
            return
        if inner["trait"] is not None:
            trait = inner["trait"]["path"].split("::")[-1]
            # A trait with type arguments relates this type to another one.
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


def is_non_exhaustive(item: Item) -> bool:
    return "non_exhaustive" in json.dumps(item["attrs"])


def raw(name: str) -> str:
    return f"r#{name}" if name in {"type", "ref", "move", "use", "in", "as", "where"} else name


def main() -> None:
    out, *paths = sys.argv[1:]
    lines = ["// Every public item of a release, listed by `cargo xtask keep`. A compile error here is a breaking change."]
    for path in paths:
        library = Library(path)
        library.list_module(library.root, library.root["name"])
        lines += ["", f"// {library.root['name']}", *sorted(library.lines)]
    with open(out, "w", encoding="utf-8") as file:
        file.write("\n".join(lines) + "\n")


if __name__ == "__main__":
    main()
