"""The server's side of SCRAM-SHA-512 (RFC 5802), for the test broker.

Like Kafka 4, it requires the client's final nonce to equal the server's. librdkafka before 2.6.1 fails that check.
"""

from __future__ import annotations

import hashlib
import hmac
import secrets
from base64 import b64decode, b64encode

MECHANISM, HASH, ITERATIONS = "SCRAM-SHA-512", "sha512", 4096


def attributes(message: str) -> dict[str, str]:
    """Splits a message into its attributes."""
    return dict(part.split("=", 1) for part in message.split(","))


class Exchange:
    """The authentication of one connection."""

    def __init__(self, user: str, password: str) -> None:
        self.user, self.salt = user, secrets.token_bytes(16)
        self.salted_password = hashlib.pbkdf2_hmac(HASH, password.encode(), self.salt, ITERATIONS)
        self.nonce = self.transcript = ""
        self.is_authenticated = False

    def respond(self, message: str) -> str | None:
        """Returns the next message, or None if the client is rejected."""
        return self.verify(message) if self.nonce else self.challenge(message.removeprefix("n,,"))

    def challenge(self, first: str) -> str | None:
        sent = attributes(first)
        self.nonce = sent["r"] + secrets.token_hex(12)
        challenge = f"r={self.nonce},s={b64encode(self.salt).decode()},i={ITERATIONS}"
        self.transcript = f"{first},{challenge}"
        return challenge if sent["n"] == self.user else None

    def verify(self, final: str) -> str | None:
        sent, signed = attributes(final), f"{self.transcript},{final.rpartition(',p=')[0]}".encode()
        client_key = hmac.digest(self.salted_password, b"Client Key", HASH)
        signature = hmac.digest(hashlib.new(HASH, client_key).digest(), signed, HASH)
        proof = bytes(left ^ right for left, right in zip(client_key, signature, strict=True))
        self.is_authenticated = sent["r"] == self.nonce and hmac.compare_digest(b64decode(sent["p"]), proof)
        server_signature = hmac.digest(hmac.digest(self.salted_password, b"Server Key", HASH), signed, HASH)
        return f"v={b64encode(server_signature).decode()}" if self.is_authenticated else None
