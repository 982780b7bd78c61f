"""A Kubernetes control plane for tests: etcd, the API server and the controller manager, on loopback.

There is no scheduler and no kubelet, so pods are created and never run. Every client uses the kubeconfig in the test's
directory, and never the user's. Requires `etcd`, `kube-apiserver`, `kube-controller-manager`, `helm` and `openssl` on PATH.
"""

from __future__ import annotations

import http.client
import json
import os
import secrets
import shutil
import socket
import ssl
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

Resource = dict[str, Any]
TOOLS = ("etcd", "kube-apiserver", "kube-controller-manager", "helm", "openssl")
CONTROLLERS = "statefulset,job,disruption,serviceaccount,garbagecollector"
TIMEOUT_SECONDS = 120


def free_ports(count: int) -> list[int]:
    """Returns unused loopback ports."""
    with ExitStack() as stack:
        return [stack.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in range(count)]


class ControlPlane:
    """The running programs, and a client for the API server."""

    def __init__(self, directory: Path) -> None:
        self.directory, self.token = directory, secrets.token_hex(16)
        self.kubeconfig, self.certificate, self.key = directory / "kubeconfig", directory / "tls.pem", directory / "tls.key"
        self.port, self.etcd_port, self.etcd_peer_port = free_ports(3)
        self.processes: dict[str, subprocess.Popen[bytes]] = {}
        # No variable of the caller may select another cluster or a proxy.
        self.environment = {"PATH": os.environ["PATH"], "HOME": str(directory), "KUBECONFIG": str(self.kubeconfig)}

    def write_credentials(self) -> None:
        """Writes the server's certificate, and the tokens and kubeconfigs of the test and the controller manager."""
        command = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 -subj /CN=localhost"
        files = ["-addext", "subjectAltName=IP:127.0.0.1", "-keyout", str(self.key), "-out", str(self.certificate)]
        subprocess.run([*command.split(), *files], check=True, capture_output=True)
        manager_token = secrets.token_hex(16)
        users = {self.token: "test", manager_token: "system:kube-controller-manager"}
        lines = (f"{token},{user},{user},system:masters\n" for token, user in users.items())
        (self.directory / "tokens.csv").write_text("".join(lines))
        cluster = {"server": f"https://127.0.0.1:{self.port}", "certificate-authority": str(self.certificate)}
        kubeconfig = {
            "apiVersion": "v1",
            "kind": "Config",
            "clusters": [{"name": "test", "cluster": cluster}],
            "users": [{"name": "test", "user": {"token": self.token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
            "current-context": "test",
        }
        self.kubeconfig.touch(0o600)
        self.kubeconfig.write_text(json.dumps(kubeconfig))
        (self.directory / "manager.kubeconfig").write_text(json.dumps(kubeconfig).replace(self.token, manager_token))

    def spawn(self, program: str, flags: dict[str, object]) -> None:
        """Starts a program, with its output in a log file."""
        with (self.directory / f"{program}.log").open("wb") as log:
            command = [program, *(f"--{name}={value}" for name, value in flags.items())]
            self.processes[program] = subprocess.Popen(command, stdout=log, stderr=log, env=self.environment)

    def start(self) -> None:
        """Starts the three programs, and waits until the API server is ready."""
        self.write_credentials()
        etcd, peer = f"http://127.0.0.1:{self.etcd_port}", f"http://127.0.0.1:{self.etcd_peer_port}"
        clients = {"listen-client-urls": etcd, "advertise-client-urls": etcd}
        peers = {"listen-peer-urls": peer, "initial-advertise-peer-urls": peer, "initial-cluster": f"default={peer}"}
        self.spawn("etcd", {"data-dir": self.directory / "etcd", "unsafe-no-fsync": "true", **clients, **peers})
        server = {
            "etcd-servers": etcd,
            "bind-address": "127.0.0.1",
            "advertise-address": "127.0.0.1",
            "secure-port": self.port,
            "endpoint-reconciler-type": "none",
            "tls-cert-file": self.certificate,
            "tls-private-key-file": self.key,
            "token-auth-file": self.directory / "tokens.csv",
            "authorization-mode": "RBAC",
            "service-account-issuer": "https://127.0.0.1",
            "service-account-key-file": self.certificate,
            "service-account-signing-key-file": self.key,
            "service-cluster-ip-range": "10.96.0.0/24",
            # Enabled by default from Kubernetes 1.35.
            "feature-gates": "PodTopologyLabelsAdmission=true",
        }
        self.spawn("kube-apiserver", server)
        self.wait("the API server is ready", self.is_ready)
        kubeconfig = self.directory / "manager.kubeconfig"
        manager = {"kubeconfig": kubeconfig, "controllers": CONTROLLERS, "leader-elect": "false", "secure-port": 0}
        self.spawn("kube-controller-manager", manager)

    def stop(self) -> None:
        """Kills the programs. Their data is temporary."""
        for process in self.processes.values():
            process.kill()
            process.wait()

    def send(self, method: str, path: str, body: Resource | None = None) -> tuple[int, bytes]:
        """Sends a request, and returns the status and the body. A PATCH is a JSON merge patch."""
        context = ssl.create_default_context(cafile=self.certificate)
        connection = http.client.HTTPSConnection("127.0.0.1", self.port, context=context, timeout=TIMEOUT_SECONDS)
        content_type = "application/merge-patch+json" if method == "PATCH" else "application/json"
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": content_type}
        try:
            connection.request(method, path, None if body is None else json.dumps(body), headers)
            response = connection.getresponse()
            return response.status, response.read()
        finally:
            connection.close()

    def call(self, method: str, path: str, body: Resource | None = None) -> Resource:
        """Sends a request that must succeed."""
        status, response = self.send(method, path, body)
        if status >= http.client.MULTIPLE_CHOICES:
            raise SystemExit(f"{method} {path}: {status} {response.decode()}")
        resource: Resource = json.loads(response)
        return resource

    def is_ready(self) -> bool:
        """Returns whether the API server serves requests."""
        try:
            return self.send("GET", "/readyz")[0] == http.client.OK
        except OSError:
            return False

    def wait(self, description: str, condition: Callable[[], object]) -> None:
        """Waits for a condition. Fails if a program exits or the timeout expires."""
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while not condition():
            for program, process in self.processes.items():
                if process.poll() is not None:
                    raise SystemExit(f"{program} exited: {(self.directory / f'{program}.log').read_text()[-2000:]}")
            if time.monotonic() > deadline:
                raise SystemExit(f"timed out waiting until {description}")
            time.sleep(0.2)

    def helm(self, *arguments: str) -> subprocess.CompletedProcess[str]:
        """Runs Helm against this API server."""
        command = ["helm", "--kubeconfig", str(self.kubeconfig), *arguments]
        return subprocess.run(command, capture_output=True, text=True, env=self.environment, timeout=TIMEOUT_SECONDS, check=False)


@contextmanager
def control_plane(directory: Path) -> Iterator[ControlPlane]:
    """Runs a control plane for the duration of a block."""
    missing = [tool for tool in TOOLS if shutil.which(tool) is None]
    if missing:
        raise SystemExit(f"not on PATH: {', '.join(missing)}; conda-forge has kubernetes-server, etcd and kubernetes-helm")
    plane = ControlPlane(directory)
    try:
        plane.start()
        yield plane
    finally:
        plane.stop()
