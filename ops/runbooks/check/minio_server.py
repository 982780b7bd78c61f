"""A MinIO server with HTTPS and the bucket `bank`, for a drill in private namespaces."""

from __future__ import annotations

import os
import ssl
import subprocess
import urllib.request
from pathlib import Path
from typing import Self

from bank import must, until

DOMAIN = "s3.test"
ENDPOINT = f"https://{DOMAIN}:9000"


class Minio:
    """The server. While it exists, the environment has its settings for virtual-hosted requests."""

    def __init__(self, program: Path, folder: Path) -> None:
        self.program, self.folder = program.resolve(), folder
        self.process: subprocess.Popen[bytes] | None = None
        self.environment = dict(os.environ)

    def __enter__(self) -> Self:
        (self.folder / "data/bank").mkdir(parents=True)
        (self.folder / "hosts").write_text(f"127.0.0.1 localhost {DOMAIN} bank.{DOMAIN}\n")
        must("mount --bind hosts /etc/hosts", self.folder)
        new = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1"
        must(f"{new} -subj /CN=authority -keyout authority.key -out authority.pem", self.folder)
        names = f"-addext subjectAltName=DNS:{DOMAIN},DNS:*.{DOMAIN} -addext basicConstraints=CA:FALSE"
        issuer = "-CA authority.pem -CAkey authority.key"
        must(f"{new} -subj /CN={DOMAIN} {names} {issuer} -keyout private.key -out public.crt", self.folder)
        os.environ["AWS_ENDPOINT_URL"], os.environ["AWS_CA_BUNDLE"] = ENDPOINT, str(self.folder / "authority.pem")
        os.environ["AWS_ACCESS_KEY_ID"], os.environ["AWS_VIRTUAL_HOSTED_STYLE_REQUEST"] = "drill", "true"
        return self

    def __exit__(self, *_error: object) -> None:
        self.stop()
        must("umount /etc/hosts")
        os.environ.clear()
        os.environ.update(self.environment)

    def start(self, secret: str) -> None:
        """Starts the server, which accepts only this secret. Programs that are started from now on use it."""
        os.environ["AWS_SECRET_ACCESS_KEY"] = secret
        settings = {"MINIO_ROOT_USER": "drill", "MINIO_ROOT_PASSWORD": secret, "MINIO_DOMAIN": DOMAIN, "HOME": str(self.folder)}
        settings |= {"MINIO_BROWSER": "off", "MINIO_UPDATE": "off"}
        command = [str(self.program), "server", "data", "--address", "127.0.0.1:9000", "--certs-dir", "."]
        with (self.folder / "minio.log").open("ab") as log:
            self.process = subprocess.Popen(command, cwd=self.folder, env=settings, stdout=log, stderr=log)
        until("MinIO is ready", self.is_ready)

    def is_ready(self) -> bool:
        """Returns whether the server accepts writes."""
        https = urllib.request.HTTPSHandler(context=ssl.create_default_context(cafile=self.folder / "authority.pem"))
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({}), https).open(f"{ENDPOINT}/minio/health/cluster"):
                return True
        except OSError:
            return False

    def stop(self) -> None:
        """Kills the server."""
        if self.process is not None:
            self.process.kill()
            self.process.wait()
            self.process = None
