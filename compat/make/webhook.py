#!/usr/bin/env python3
"""A loopback webhook for `compat/make/relay`: webhook.py PORT

Appends each request body to ./accepted.jsonl. If ./reject-next exists, removes it and rejects the request instead.
"""

import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

ACCEPTED = Path("accepted.jsonl")
REJECT_NEXT = Path("reject-next")


class Webhook(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["content-length"]))
        if REJECT_NEXT.exists():
            REJECT_NEXT.unlink()
            self.send_response(500)
        else:
            with ACCEPTED.open("ab") as file:
                file.write(body + b"\n")
            self.send_response(204)
        self.end_headers()

    def log_message(self, *_: object) -> None:
        pass


if __name__ == "__main__":
    HTTPServer.request_queue_size = 64
    server = HTTPServer(("127.0.0.1", int(sys.argv[1])), Webhook)
    ACCEPTED.touch()
    server.serve_forever()
