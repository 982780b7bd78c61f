#!/usr/bin/env python3
"""Usage: compat/make/manual.py OUT

Copies the runnable examples of the README, the tutorial and the libraries' READMEs into OUT/manual.
"""

import re
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
# A shell block with its directive and its output, as ops/fen/tests/documents/page.rs reads them.
SHELL_EXAMPLE = re.compile(r"^(?:<!-- [^\n]* -->\n)?```sh\n.*?^```\n(?:\n*```text\n.*?^```\n)?", re.DOTALL | re.MULTILINE)
CLIENT_FENCES = {"python": "python", "node": "js", "java": "java", "go": "go"}


def first_program(page: str, fence: str) -> str:
    return str(re.findall(rf"```{fence}\n(.*?)```", (ROOT / page).read_text(encoding="utf-8"), re.DOTALL)[0])


def main() -> None:
    manual = Path(sys.argv[1]) / "manual"
    files = {"embedding.rs": first_program("ledger/README.md", "rust")}
    assert files["embedding.rs"] == first_program("docs/tutorial/embedding.md", "rust"), "record the tutorial's program too"
    for language, fence in CLIENT_FENCES.items():
        files[f"clients/{language}.md"] = f"```{fence}\n{first_program(f'cluster/clients/{language}/README.md', fence)}```\n"
    for page in [ROOT / "README.md", *(ROOT / "docs/tutorial").glob("*.md")]:
        examples = SHELL_EXAMPLE.findall(page.read_text(encoding="utf-8"))
        if runnable := [example for example in examples if not example.startswith("<!-- not run")]:
            files[f"{page.stem.lower()}.md"] = "\n".join(runnable)
    (manual / "clients").mkdir(parents=True)
    for name, text in files.items():
        (manual / name).write_text(text, encoding="utf-8")


if __name__ == "__main__":
    main()
