#!/usr/bin/env python3
"""Signs claims about a customer, as a data source does when it shares them with a lender.

    python3 -m venv env && env/bin/pip install cryptography
    env/bin/python sign.py claims.json --key source.pem

Prints the record, a JSON Web Token signed with EdDSA, and on standard error the public key for the lender's policy. The
private key is generated if its file does not exist. The record in `cases.jsonl` was made this way, and its key was
discarded.
"""

from __future__ import annotations

import argparse
import base64
import json
import sys
from pathlib import Path

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import (
    Encoding,
    NoEncryption,
    PrivateFormat,
    PublicFormat,
    load_pem_private_key,
)

CLAIMS = ["iss", "sub", "purpose", "consent", "exp", "facts"]


def private_key(path: Path) -> Ed25519PrivateKey:
    """Loads the key from a file, generating it if the file does not exist."""
    if not path.exists():
        path.touch(mode=0o600)
        new = Ed25519PrivateKey.generate()
        path.write_bytes(new.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()))
    key = load_pem_private_key(path.read_bytes(), password=None)
    if not isinstance(key, Ed25519PrivateKey):
        raise SystemExit(f"{path} holds no Ed25519 key")
    return key


def part(data: bytes) -> str:
    """Encodes bytes as base64url, without padding."""
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode("ascii")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("claims", type=Path, help="JSON with " + ", ".join(CLAIMS))
    parser.add_argument("--key", type=Path, required=True, help="the private key, as PEM")
    arguments = parser.parse_args()

    claims = json.loads(arguments.claims.read_text(encoding="utf-8"))
    missing = [name for name in CLAIMS if name not in claims]
    if missing:
        parser.error(f"{arguments.claims} lacks {', '.join(missing)}")
    key = private_key(arguments.key)
    public = key.public_key().public_bytes(Encoding.Raw, PublicFormat.Raw)
    print(f'key = "{part(public)}"', file=sys.stderr)
    head = json.dumps({"alg": "EdDSA", "typ": "JWT"}).encode()
    signed = f"{part(head)}.{part(json.dumps(claims).encode())}"
    print(f"{signed}.{part(key.sign(signed.encode()))}")


if __name__ == "__main__":
    main()
