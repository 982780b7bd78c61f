"""An mdBook preprocessor that adds the repository files that the manual links to.

Pages link to runbooks, design decisions and examples outside `docs/` by relative path, so that they work as plain
Markdown. mdBook publishes only `docs/`. This preprocessor adds each linked file as a chapter, transitively, and
rewrites the links. A link to a missing file fails the build.
"""

import json
import os
import re
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

# Code is matched first so that link-like text inside it is left alone.
CODE_OR_LINK = re.compile(r"(?ms:^```.*?^```)|`[^`\n]*`|\]\((?P<path>[^)#:\s]+)(?P<anchor>#[^)\s]*)?\)")
IMAGE_SUFFIXES = {".png", ".svg", ".jpg"}

Chapter = dict[str, Any]


def chapters(items: list[Any]) -> Iterator[Chapter]:
    """Yields every chapter among mdBook's items, including nested ones."""
    for item in items:
        if isinstance(item, dict) and "Chapter" in item:
            yield item["Chapter"]
            yield from chapters(item["Chapter"]["sub_items"])


class Manual:
    """Maps repository files to book pages and tracks the linked files outside the book's source directory."""

    def __init__(self, root: Path, source: Path) -> None:
        self.root = root
        self.source = source
        self.linked: list[Path] = []

    def page_path(self, file: Path) -> Path:
        """Returns the path of a file within the book."""
        if file.is_relative_to(self.source):
            return file.relative_to(self.source)
        path = Path("repository") / file.relative_to(self.root)
        return path if path.suffix == ".md" else path.with_name(f"{path.name}.md")

    def rewrite_links(self, text: str, file: Path) -> str:
        """Points the relative links of `file` at book pages, and records the files that must be added."""
        directory = file if file.is_dir() else file.parent

        def rewrite(match: re.Match[str]) -> str:
            if match["path"] is None:
                return match[0]
            target = (directory / match["path"]).resolve()
            if not target.exists():
                sys.exit(f"{file}: broken link to {match['path']}")
            if (target / "README.md").is_file():
                target /= "README.md"
            if target == self.source / "SUMMARY.md":
                # The table of contents is the sidebar, not a page.
                return f"]({os.path.relpath('introduction.md', self.page_path(file).parent)})"
            if not target.is_relative_to(self.source):
                if target.suffix in IMAGE_SUFFIXES:
                    sys.exit(f"{file}: move the image {match['path']} into {self.source}")
                if target not in self.linked:
                    self.linked.append(target)
            link = os.path.relpath(self.page_path(target), self.page_path(file).parent)
            return f"]({link}{match['anchor'] or ''})"

        return CODE_OR_LINK.sub(rewrite, text)

    def chapter(self, file: Path) -> Chapter:
        """Renders a Markdown file as it is, a directory as a list of links, and any other file as a code block."""
        name = str(file.relative_to(self.root))
        if file.is_dir():
            entries = "".join(f"- [{entry.name}]({entry.name})\n" for entry in sorted(file.glob("*.md")))
            content = self.rewrite_links(f"# {name}\n\n{entries}", file)
        elif file.suffix == ".md":
            content = self.rewrite_links(file.read_text(encoding="utf-8"), file)
        else:
            content = f"# {name}\n\n````{file.suffix[1:] or 'text'}\n{file.read_text(encoding='utf-8')}\n````\n"
        path = str(self.page_path(file))
        return {"name": name, "content": content, "sub_items": [], "path": path, "parent_names": []}


def main() -> None:
    """Implements the preprocessor protocol: `supports RENDERER`, or a book on standard input."""
    if sys.argv[1:2] == ["supports"]:
        return
    context, book = json.load(sys.stdin.buffer)
    root = Path(context["root"]).resolve()
    manual = Manual(root, root / context["config"]["book"]["src"])
    for chapter in chapters(book["items"]):
        chapter["content"] = manual.rewrite_links(chapter["content"], manual.source / chapter["path"])
    # Rendering a file can append more files to `linked`; the iteration includes them.
    added = [manual.chapter(file) for file in manual.linked]
    book["items"].append({"PartTitle": "Files from the repository"})
    book["items"].extend({"Chapter": chapter} for chapter in sorted(added, key=lambda chapter: chapter["name"]))
    json.dump(book, sys.stdout)


if __name__ == "__main__":
    main()
