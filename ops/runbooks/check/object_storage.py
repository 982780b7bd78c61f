#!/usr/bin/env python3
"""Tests s3:// URLs against a real S3 server: object_storage.py FEN WEED

Starts SeaweedFS (the program `weed`, from conda-forge) and a cluster on loopback. Takes a backup, archives the log, follows it
with a standby and moves old history, all in one bucket. Kills the server in between. Then switches sites and restores a point
in time.

The processes get no environment but what this script sets, so they cannot use anybody's credentials, endpoint or proxy.
"""

import json
import socket
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Callable
from datetime import datetime, timezone
from pathlib import Path
from typing import Any

BACKUPS, ARCHIVE, HISTORY = "s3://bank/backups", "s3://bank/logs", "s3://bank/history"
PRIMARY, STANDBY, RESTORED = 1, 2, 3
# Enough to fill one segment of history.
BATCHES, BATCH = 9, 8_000
DEADLINE_SECONDS = 180
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def require(condition: bool, message: str) -> None:
    if not condition:
        raise SystemExit(f"FAILED: {message}")


def wait_until(goal: str, is_reached: Callable[[], bool]) -> None:
    deadline = time.monotonic() + DEADLINE_SECONDS
    while not is_reached():
        require(time.monotonic() < deadline, f"timed out waiting until {goal}")
        time.sleep(0.5)
    print(f"ok: {goal}", flush=True)


def free_ports(count: int) -> list[int]:
    """Returns ports that no client or other check takes while their server is down. See `cluster/base/src/local.rs`."""
    ports = []
    for port in range(21_300, 21_600):
        with socket.socket() as probe:
            try:
                probe.bind(("127.0.0.1", port))
            except OSError:
                continue
        ports.append(port)
        if len(ports) == count:
            return ports
    raise SystemExit("no free ports")


class Drill:
    def __init__(self, fen: Path, weed: Path, directory: Path) -> None:
        self.fen, self.weed, self.directory = fen, weed, directory
        self.processes: dict[str, subprocess.Popen[bytes]] = {}
        names = [f"{server}.port{grpc}" for server in ("master", "volume", "filer", "s3") for grpc in ("", ".grpc")]
        ports = free_ports(len(names) + 6)
        self.server_ports, self.node_ports = dict(zip(names, ports, strict=False)), ports[len(names) :]
        (directory / "archive.key").write_text("5a" * 32)
        (directory / "other.key").write_text("a5" * 32)
        self.environment = {
            "AWS_ENDPOINT_URL": f"http://127.0.0.1:{self.server_ports['s3.port']}",
            "AWS_ACCESS_KEY_ID": "drill",
            "AWS_SECRET_ACCESS_KEY": "drill-secret",
            "FEN_ARCHIVE_KEY_FILE": str(directory / "archive.key"),
        }

    def start(self, name: str, command: list[str], environment: dict[str, str]) -> None:
        with open(self.directory / f"{name}.log", "ab") as log:
            self.processes[name] = subprocess.Popen(command, cwd=self.directory, env=environment, stdout=log, stderr=log)

    def kill(self, name: str) -> None:
        process = self.processes.pop(name)
        process.kill()
        process.wait()

    def filer(self, path: str, data: bytes | None = None) -> bytes:
        """Reads or writes the server's files directly, without S3."""
        url = f"http://127.0.0.1:{self.server_ports['filer.port']}/buckets/{path}"
        method = "GET" if data is None else "PUT" if data else "POST"
        request = urllib.request.Request(url, data=data or None, method=method, headers={"Accept": "application/json"})
        with HTTP.open(request, timeout=10) as response:
            return bytes(response.read())

    def objects(self, path: str) -> list[str]:
        found: list[str] = []
        for entry in json.loads(self.filer(f"{path}/?limit=10000")).get("Entries") or []:
            name = entry["FullPath"].removeprefix("/buckets/")
            found += self.objects(name) if entry["Mode"] >> 31 else [name]
        return found

    def start_server(self) -> None:
        identity = {"name": "drill", "credentials": [{"accessKey": "drill", "secretKey": "drill-secret"}], "actions": ["Admin"]}
        (self.directory / "s3.json").write_text(json.dumps({"identities": [identity]}))
        (self.directory / "server").mkdir(exist_ok=True)
        options = {
            "dir": "server",
            "ip": "127.0.0.1",
            "ip.bind": "127.0.0.1",
            "master.telemetry": "false",
            "master.peers": "none",
            "master.volumeSizeLimitMB": 64,
            "volume.max": 32,
            "volume.minFreeSpace": 0,
            "s3.config": "s3.json",
            "s3.port.iceberg": 0,
            "s3.localSocket": self.directory / "s3.sock",
            "filer.localSocket": self.directory / "filer.sock",
            **self.server_ports,
        }
        command = [str(self.weed), "server", "-s3", *(f"-{name}={value}" for name, value in options.items())]
        self.start("server", command, {"HOME": str(self.directory)})

        def accepts_writes() -> bool:
            require(self.processes["server"].poll() is None, "the S3 server has exited")
            try:
                self.filer("bank/ready", b"ready" * 1000)
                socket.create_connection(("127.0.0.1", self.server_ports["s3.port"]), timeout=1).close()
            except OSError:
                return False
            return True

        wait_until("the S3 server accepts writes", accepts_writes)

    def address(self, node: int) -> str:
        return f"127.0.0.1:{self.node_ports[2 * node - 2]}"

    def configure(self, node: int, more: str = "") -> None:
        (self.directory / f"{node}.toml").write_text(
            f'cluster = "{node:032x}"\nnode = 1\ndata = "data-{node}"\nclient_address = "{self.address(node)}"\n'
            f'peer_address = "127.0.0.1:{self.node_ports[2 * node - 1]}"\n[security]\nplaintext = true\n{more}'
        )

    def start_node(self, node: int) -> None:
        self.start(f"node-{node}", [str(self.fen), "start", "--config", f"{node}.toml"], self.environment)

    def run(self, *words: str, node: int = 0, lines: str = "", **variables: str) -> subprocess.CompletedProcess[str]:
        command = [str(self.fen), *words, *(["--endpoint", self.address(node)] if node else [])]
        return subprocess.run(
            command,
            cwd=self.directory,
            env=self.environment | variables,
            input=lines,
            capture_output=True,
            text=True,
            timeout=DEADLINE_SECONDS,
            check=False,
        )

    def succeed(self, *words: str, node: int = 0) -> Any:
        result = self.run(*words, "--json", node=node)
        require(result.returncode == 0, f"fen {' '.join(words)}: {result.stdout}{result.stderr}")
        return json.loads(result.stdout.splitlines()[-1])

    def fail(self, reason: str, *words: str, **variables: str) -> None:
        result = self.run(*words, node=0, lines="", **variables)
        is_rejected = result.returncode != 0 and reason in result.stderr
        require(is_rejected, f"fen {' '.join(words)} should report {reason!r}: {result.stderr}")

    def execute(self, node: int, command: dict[str, Any]) -> str:
        return self.run("exec", node=node, lines=json.dumps(command) + "\n").stdout

    def pay(self, first: int, count: int = 1) -> None:
        event = {"debit_account_id": 1, "credit_account_id": 2, "amount": 1, "ledger": 156, "code": 1}
        events = [{"id": number, **event} for number in range(first, first + count)]
        response = self.execute(PRIMARY, {"op": "create_transfers", "events": events})
        require(response.count('"created"') == count, "a payment failed")

    def has_credits(self, node: int, amount: int) -> bool:
        return f'"credits_posted":"{amount}"' in self.execute(node, {"op": "lookup_accounts", "ids": ["2"]})

    def restorable_until(self) -> str:
        """Waits until the present can be restored, and returns the end of the restorable range."""
        now, end = datetime.now(timezone.utc).strftime("%Y-%m-%dT%H:%M:%S.%fZ"), ""

        def is_archived() -> bool:
            nonlocal end
            result = self.run("cluster", "archive", BACKUPS, "--archive", ARCHIVE, "--json")
            end = json.loads(result.stdout)["moments"][-1]["until"] if result.returncode == 0 else ""
            return end > now

        wait_until("the logs are archived", is_archived)
        return end


def check_settings(drill: Drill) -> None:
    backup = ("cluster", "backup", BACKUPS, "--endpoint", drill.address(PRIMARY))
    drill.fail("AWS_ENDPOINT_URL is not set", *backup, AWS_ENDPOINT_URL="")
    drill.fail("AWS_ACCESS_KEY_ID is not set", *backup, AWS_ACCESS_KEY_ID="")
    drill.fail("must be encrypted", *backup, FEN_ARCHIVE_KEY_FILE="")
    drill.fail("403", *backup, AWS_SECRET_ACCESS_KEY="wrong")
    drill.fail("different key", *backup, FEN_ARCHIVE_KEY_FILE="other.key")
    print("ok: wrong settings are rejected")


def check_encryption(drill: Drill) -> None:
    names = [name for prefix in ("backups", "logs", "history") for name in drill.objects(f"bank/{prefix}")]
    for part in ("/customer-keys/", "/fence", "/pages/", ".log", "history/"):
        require(any(part in name for name in names), f"the bucket has no object like {part}")
    for name in names:
        require(name.endswith(".json") or drill.filer(name).startswith(b"FENSEAL1"), f"{name} is not encrypted")
    print(f"ok: all {len(names)} objects are encrypted, except the backup's manifest")


def run_drill(drill: Drill) -> None:
    drill.start_server()
    drill.configure(PRIMARY, f'[archive]\ndirectory = "{ARCHIVE}"\nevery_seconds = 1\n')
    drill.start_node(PRIMARY)
    drill.succeed("cluster", "init", "1.toml")
    accounts = [{"id": str(number), "ledger": 156, "code": 1} for number in (1, 2, 1001 << 64 | 1)]
    drill.execute(PRIMARY, {"op": "create_accounts", "events": accounts})
    drill.succeed("customer", "1001", "--name", "Wang Wei", node=PRIMARY)
    paid = BATCHES * BATCH
    for first in range(1, paid, BATCH):
        drill.pay(first, BATCH)
    drill.succeed("cluster", "backup", BACKUPS, node=PRIMARY)
    check_settings(drill)
    moved = drill.succeed("archive", "--before", "2200-01-01", "--to", HISTORY, node=PRIMARY)
    require(moved["members"][0]["moved"] == 1, f"no segment was moved: {moved}")
    require(not list(drill.directory.glob("data-1/shards/1/journal/**/*.seg")), "the moved segment is still on the node")
    history = [name for name in drill.objects("bank/history") if name.endswith(".seg")]
    require(len(history) == 1 and "/history/shard-1/" in history[0], f"the path is not shared by the replicas: {history}")
    drill.configure(STANDBY)
    site = f'site = "north"\nbackup = "{BACKUPS}"\narchive = "{ARCHIVE}"\nnodes = ["2.toml"]\n'
    (drill.directory / "north.toml").write_text(site)
    drill.succeed("cluster", "follow", "north.toml")
    drill.start_node(STANDBY)
    drill.restorable_until()

    drill.kill("server")
    drill.pay(paid + 1)
    drill.fail(BACKUPS, "cluster", "backup", BACKUPS, "--endpoint", drill.address(PRIMARY))
    wait_until("the outage is reported", lambda: "cannot replicate" in drill.run("cluster", "status", node=STANDBY).stdout)
    drill.start_server()
    wait_until("the standby has the payment that was made during the outage", lambda: drill.has_credits(STANDBY, paid + 1))
    until = drill.restorable_until()

    drill.kill("node-1")
    drill.start_node(PRIMARY)
    lookup = {"op": "lookup_transfers", "ids": ["7"]}
    wait_until("old history is read from the bucket after a restart", lambda: '"amount":"1"' in drill.execute(PRIMARY, lookup))
    drill.pay(paid + 2)
    wait_until("the primary is healthy", lambda: drill.run("cluster", "status", node=PRIMARY).returncode == 0)
    drill.succeed("cluster", "switchover", "--to", drill.address(STANDBY), "--confirm", "north", node=PRIMARY)
    require(drill.has_credits(STANDBY, paid + 2), "the switchover lost a payment")
    drill.kill("node-1")
    drill.kill("node-2")
    check_encryption(drill)

    drill.configure(RESTORED)
    drill.succeed("cluster", "restore", BACKUPS, "--until", until, "--archive", ARCHIVE, "3.toml")
    drill.start_node(RESTORED)
    wait_until("the point in time is restored", lambda: drill.has_credits(RESTORED, paid + 1))
    wait_until("the customer's name is restored", lambda: "Wang Wei" in drill.run("customer", "1001", node=RESTORED).stdout)


def main() -> None:
    require(len(sys.argv) == 3, "usage: object_storage.py FEN WEED")
    fen, weed = (Path(argument).resolve() for argument in sys.argv[1:])
    require(weed.is_file(), f"{weed} is missing: micromamba create --prefix DIR --channel conda-forge seaweedfs")
    with tempfile.TemporaryDirectory() as directory:
        drill = Drill(fen, weed, Path(directory))
        try:
            run_drill(drill)
        except BaseException:
            for log in sorted(drill.directory.glob("*.log")):
                print(f"--- {log.name}", *log.read_text(errors="replace").splitlines()[-15:], sep="\n")
            raise
        finally:
            for name in list(drill.processes):
                drill.kill(name)


if __name__ == "__main__":
    main()
