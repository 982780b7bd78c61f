"""Runs the chart's pods without Kubernetes, in network namespaces with a private DNS server.

As in Kubernetes, a pod keeps its name but gets a new address on each start. All pods share a bridge in an isolated
namespace. Requires root and Debian's iproute2 package.
"""

from __future__ import annotations

import json
import os
import shutil
import signal
import socket
import struct
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

NAMESERVER = "10.88.0.1"
RENDERED = dict[str, Any]
# A mount's source, its target, and whether it is read-only.
Mount = tuple[Path, str, bool]


def answer(query: bytes, names: dict[str, str]) -> bytes:
    """Builds a DNS response: the address of a known name, otherwise NXDOMAIN."""
    labels, at = [], 12
    while query[at]:
        labels.append(query[at + 1 : at + 1 + query[at]].decode())
        at += 1 + query[at]
    question = query[12 : at + 5]
    address = names.get(".".join(labels).lower())
    wants_ipv4 = question[-4:-2] == b"\0\1"
    count = int(address is not None and wants_ipv4)
    head = query[:2] + struct.pack("!HHHHH", 0x8580 if address else 0x8583, 1, count, 0, 0)
    # The queried name, class IN, with a TTL of zero.
    record = b"\xc0\x0c" + struct.pack("!HHIH", 1, 1, 0, 4) + socket.inet_aton(address or "0.0.0.0")
    return head + question + record * count


def serve_dns(file: Path) -> None:
    """Serves DNS queries from a file that may change at any time."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as server:
        server.bind((NAMESERVER, 53))
        while True:
            query, sender = server.recvfrom(512)
            server.sendto(answer(query, json.loads(file.read_text())), sender)


def run(*command: str) -> None:
    """Runs a command that must succeed."""
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)


class Net:
    """A bridge with a DNS server, to which hosts can be added."""

    def __init__(self, folder: Path) -> None:
        self.folder, self.hosts, self.count = folder, list[str](), 0
        self.names: dict[str, str] = {}
        self.switch = f"fen-{os.getpid()}"
        run("ip", "netns", "add", self.switch)
        # Give the bridge a fixed MAC address. Otherwise it uses that of a port, and changes it when the port is removed.
        bridge = "link add br0 address 02:00:00:00:00:01 type bridge"
        for words in (bridge, f"addr add {NAMESERVER}/16 dev br0", "link set br0 up", "link set lo up"):
            run("ip", "-n", self.switch, *words.split())
        self.tell()
        self.server = subprocess.Popen([*self.inside(self.switch), sys.executable, __file__, str(self.folder / "names.json")])

    def inside(self, host: str) -> list[str]:
        """Returns the prefix that runs a command on a host."""
        return ["nsenter", f"--net=/run/netns/{host}"]

    def tell(self) -> None:
        """Replaces the DNS server's file atomically."""
        new = self.folder / "names.new"
        new.write_text(json.dumps(self.names))
        new.replace(self.folder / "names.json")

    def host(self, names: list[str]) -> str:
        """Adds a host with a previously unused address."""
        self.count += 1
        host, address = f"{self.switch}-{self.count}", f"10.88.1.{self.count}"
        run("ip", "netns", "add", host)
        self.hosts.append(host)
        run("ip", "-n", self.switch, *f"link add v{self.count} type veth peer name eth0 netns {host}".split())
        run("ip", "-n", self.switch, *f"link set v{self.count} master br0 up".split())
        for words in (f"addr add {address}/16 dev eth0", "link set eth0 up", "link set lo up"):
            run("ip", "-n", host, *words.split())
        self.names.update(dict.fromkeys(names, address))
        self.tell()
        return host

    def remove(self, host: str) -> None:
        """Removes a host. Its name does not resolve until another host takes it."""
        run("ip", "netns", "del", host)
        self.hosts.remove(host)

    def close(self) -> None:
        """Removes all hosts and the bridge."""
        self.server.kill()
        self.server.wait()
        for host in [*self.hosts, self.switch]:
            run("ip", "netns", "del", host)


def documents(text: str, kind: str) -> list[RENDERED]:
    """Returns the rendered resources of one kind."""
    import yaml

    return [one for one in yaml.safe_load_all(text) if one and one["kind"] == kind]


class Files:
    """The directories that a pod's containers see, according to the volumes and mounts of its template."""

    def __init__(self, rendered: str, secrets: dict[str, Path], claims: Path) -> None:
        self.maps = {one["metadata"]["name"]: one["data"] for one in documents(rendered, "ConfigMap")}
        self.secrets, self.claims = secrets, claims

    def volume(self, volume: RENDERED, into: Path) -> Path:
        """Creates the files of a volume."""
        if "persistentVolumeClaim" in volume:
            into = self.claims / volume["persistentVolumeClaim"]["claimName"]
        if "configMap" in volume:
            into.mkdir(parents=True)
            for name, text in self.maps[volume["configMap"]["name"]].items():
                (into / name).write_text(text)
        elif "secret" in volume:
            secret = self.secrets[volume["secret"]["secretName"]]
            items = volume["secret"].get("items") or [{"key": one.name, "path": one.name} for one in secret.iterdir()]
            for item in items:
                (into / item["path"]).parent.mkdir(parents=True, exist_ok=True)
                shutil.copy(secret / item["key"], into / item["path"])
        else:
            into.mkdir(parents=True, exist_ok=True)
        return into

    def mounts(self, pod: RENDERED, name: str, scratch: Path, data: Path) -> list[Mount]:
        """Returns a container's mounts."""
        shutil.rmtree(scratch, ignore_errors=True)
        volumes = {one["name"]: self.volume(one, scratch / one["name"]) for one in pod.get("volumes", [])}
        found = []
        for mount in pod["containers"][0]["volumeMounts"]:
            source = volumes.get(mount["name"], data)
            source /= mount.get("subPath") or mount.get("subPathExpr", "").replace("$(POD)", name)
            # The kubelet creates a missing subPath.
            if not source.exists():
                source.mkdir()
            found.append((source, mount["mountPath"], mount.get("readOnly", False)))
        return found


class Pod:
    """A container of the chart, with its own host and mount namespace."""

    def __init__(self, net: Net, fen: Path, name: str, names: list[str], mounts: list[Mount]) -> None:
        self.net, self.fen, self.name, self.mounts = net, fen, name, mounts
        self.host = net.host(names)
        self.process: subprocess.Popen[bytes] | None = None

    def command(self, words: list[str]) -> list[str]:
        """Returns a container's command, with `fen` in place of the image's program."""
        scratch = self.net.folder / "view" / self.host
        lines = ["set -e"]
        # Use an overlay root, so that creating missing mount points does not change the machine's file system.
        root, layer = scratch / "root", scratch / "layer"
        for folder in (root, layer):
            folder.mkdir(parents=True, exist_ok=True)
        lines.append(f"mount -t tmpfs tmpfs {layer}; mkdir {layer}/upper {layer}/work")
        lines.append(f"mount -t overlay overlay -o lowerdir=/,upperdir={layer}/upper,workdir={layer}/work {root}")
        lines.append(f"mount --rbind /dev {root}/dev; mount --rbind /proc {root}/proc")
        lines.append(f"rm -f {root}/etc/resolv.conf; echo 'nameserver {NAMESERVER}' > {root}/etc/resolv.conf")
        lines.append(f"echo 'hosts: files dns' > {root}/etc/nsswitch.conf")
        for source, target, is_read_only in [*self.mounts, (self.fen, "/usr/bin/fen", True)]:
            if source.is_dir():
                lines.append(f"mkdir -p {root}{target}")
            else:
                lines.append(f"mkdir -p {root}{Path(target).parent}; touch {root}{target}")
            lines.append(f"mount --bind {'-o ro' if is_read_only else ''} {source} {root}{target}")
        lines.append(f'exec chroot {root} /usr/bin/fen "$@"')
        return [*self.net.inside(self.host), "unshare", "-m", "sh", "-c", "\n".join(lines), *words]

    def start(self, arguments: list[str], variables: dict[str, str] | None = None) -> None:
        """Starts the container's main process in the background."""
        log = (self.net.folder / f"{self.name}.log").open("ab")
        environment = {**os.environ, **(variables or {})}
        self.process = subprocess.Popen(self.command(arguments), stdout=log, stderr=log, env=environment)

    def run(self, arguments: list[str]) -> subprocess.CompletedProcess[str]:
        """Runs another process in the container, such as a probe."""
        return subprocess.run(self.command(arguments), capture_output=True, text=True, timeout=90, check=False)

    def wait_for(self, probe: RENDERED, seconds: float = 60) -> None:
        """Waits until a probe of the template succeeds."""
        until = time.monotonic() + seconds
        while (output := self.run(probe["exec"]["command"])).returncode != 0:
            if time.monotonic() > until:
                raise SystemExit(f"{self.name} is not ready after {seconds:.0f} s: {output.stdout}{output.stderr}")
            time.sleep(0.1)

    def stop(self, grace: float) -> None:
        """Stops the container as the kubelet does: SIGTERM, then SIGKILL."""
        if self.process is not None:
            self.process.send_signal(signal.SIGTERM)
            try:
                self.process.wait(grace)
            except subprocess.TimeoutExpired:
                self.process.kill()
                self.process.wait()
                raise SystemExit(f"{self.name} did not stop within {grace} s") from None
            finally:
                self.net.remove(self.host)


if __name__ == "__main__":
    serve_dns(Path(sys.argv[1]))
