#!/usr/bin/env python3
"""Generates the typed methods and models of the four libraries, and their reference, from `cluster/api/openapi.json`.

`spec.py` reads the description, and each `emit_*.py` writes one language. The output only declares types and routes. Encoding,
retries, rejections and paging are hand-written in each library.
"""

from __future__ import annotations

import argparse
import json
import sys
from pathlib import Path

import emit_go
import emit_java
import emit_python
import emit_reference
import emit_typescript
from spec import Api

CLIENTS = Path(__file__).resolve().parent.parent


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--check", action="store_true", help="change nothing, and exit with 1 if the output is stale")
    parser.add_argument("--description", type=Path, default=CLIENTS.parent / "api/openapi.json")
    options = parser.parse_args()
    api = Api(json.loads(options.description.read_text(encoding="utf-8")))
    wanted = {
        CLIENTS / name: "".join(f"{line}\n" for line in lines).encode()
        for emitter in (emit_python, emit_typescript, emit_java, emit_go, emit_reference)
        for name, lines in emitter.files(api).items()
    }
    stale = [path for path, content in wanted.items() if not path.exists() or path.read_bytes() != content]
    obsolete = [path for path in (CLIENTS / emit_java.PACKAGE / "model").glob("*.java") if path not in wanted]
    if options.check:
        for path in stale + obsolete:
            print(f"{path.relative_to(CLIENTS)} is stale: run cluster/clients/generator/generate.py", file=sys.stderr)
        return int(bool(stale or obsolete))
    for path in obsolete:
        path.unlink()
    for path in stale:
        path.parent.mkdir(exist_ok=True)
        path.write_bytes(wanted[path])
    return 0


if __name__ == "__main__":
    sys.exit(main())
