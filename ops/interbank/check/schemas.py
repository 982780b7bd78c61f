"""Validates messages against the official schemas with `xmllint`."""

from __future__ import annotations

import re
import subprocess
import tempfile
from collections import Counter, defaultdict
from pathlib import Path

PART = re.compile(rb'<(Document|AppHdr) xmlns="urn:iso:std:iso:20022:tech:xsd:([a-z0-9.]+)">.*</\1>', re.DOTALL)
FILES_PER_CALL = 1000


def validate(schemas: Path, messages: list[bytes], counts: Counter[str]) -> list[str]:
    """Validates each document and header, counts them by name, and returns the errors."""
    problems = []
    with tempfile.TemporaryDirectory() as directory:
        files: defaultdict[str, list[str]] = defaultdict(list)
        for index, message in enumerate(set(messages)):
            parts = list(PART.finditer(message))
            if not parts or parts[-1][1] != b"Document":
                problems.append(f"a message has no document: {message[:300]!r}")
            for part in parts:
                name = part[2].decode()
                files[name].append(f"{index}-{name}.xml")
                Path(directory, files[name][-1]).write_bytes(part[0])
        for name, names in files.items():
            if name.startswith("admi.007") and not (schemas / f"{name}.xsd").exists():
                continue
            counts[name] += len(names)
            for start in range(0, len(names), FILES_PER_CALL):
                command = ["xmllint", "--noout", "--nonet", "--schema", str(schemas.resolve() / f"{name}.xsd")]
                result = subprocess.run(
                    [*command, *names[start : start + FILES_PER_CALL]], cwd=directory, capture_output=True, text=True
                )
                if result.returncode != 0:
                    errors = [line for line in result.stderr.splitlines() if not line.endswith(" validates")]
                    problems.append(f"xmllint rejects {name}: " + "\n".join(errors[:5]))
    return problems
