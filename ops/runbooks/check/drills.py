#!/usr/bin/env python3
"""Runs the planned procedures of `ops/runbooks` with the commands that their pages print: drills.py FEN [DRILL...]

Each drill gets a cluster with TLS in private namespaces. It fails if its page lacks a command, if a command exits with another
code than the page says, or if the balances differ from the payments that should have survived.

The drill `upgrade` starts from the program that `--previous` names, and `one-disk` needs `--minio`.
"""

from __future__ import annotations

import argparse
import itertools
import json
import os
import re
import shutil
import signal
import subprocess
import time
import uuid
from collections.abc import Callable, Iterable
from datetime import datetime, timezone
from pathlib import Path
from typing import Any

from bank import CheckFailed, enter, must, run_shell, until
from minio_server import Minio

PAGES = Path(__file__).resolve().parents[1]
CASH = "ffffffff-ffff-ffff-0000-0000000f1001"
CUSTOMERS = range(1001, 1013)
# Timeouts must be longer when one busy machine runs all nodes. The small limits make replicas purge their logs.
TUNING = """
[tempo]
heartbeat_ms = 100
election_ms_min = 1000
election_ms_max = 1500
[limits]
replay_mb = 1
segment_mb = 4
kept_entries = 1
"""


def require(condition: object, message: str) -> None:
    """Fails the drill unless a condition holds."""
    if not condition:
        raise CheckFailed(message)


class Site:
    """A cluster whose configurations and certificates are in one directory, in which the operator works."""

    def __init__(self, root: Path, name: str, network: int) -> None:
        self.root, self.folder, self.network = root, root / name, network
        self.cluster = uuid.uuid4().hex
        self.running: dict[int, subprocess.Popen[bytes]] = {}
        self.folder.mkdir()

    def configure(self, nodes: Iterable[int], more: str = "") -> None:
        """Writes the nodes' configurations, without certificates."""
        for node in nodes:
            host = f"127.0.{self.network}.{node}"
            (self.folder / f"node-{node}.toml").write_text(
                f'cluster = "{self.cluster}"\nnode = {node}\ndata = "data-{node}"\n'
                f'peer_address = "{host}:7101"\nclient_address = "{host}:7001"\n'
                f'[security]\nauthority = "authority.pem"\ncertificate = "node-{node}.pem"\nkey = "node-{node}.key"\n'
                f"{TUNING}{more}"
            )

    def create(self, nodes: range, shards: int, more: str = "") -> None:
        """Creates a cluster with the customers' accounts."""
        self.configure(nodes, more)
        files = " ".join(f"node-{node}.toml" for node in nodes)
        must(f"fen cluster issue --authority {self.root}/authority {files}", self.folder)
        must("fen cluster issue --authority authority --client operator", self.root)
        self.give_backup_key_to_operator()
        self.start(*nodes)
        must(f"fen cluster init --shards {shards} {files}", self.folder)
        self.await_health()
        self.fen(f"account open {CASH} --currency JPY --bank")
        for customer in CUSTOMERS:
            self.fen(f"account open {customer} --currency JPY")

    def give_backup_key_to_operator(self) -> None:
        """Copies the backup key as `fen cluster prepare` does. Release 0.4.0 creates none."""
        for key in self.root.glob("authority/backup.key"):
            shutil.copy(key, self.root / "operator")

    def start(self, *nodes: int) -> None:
        """Starts nodes, and waits until they listen."""
        for node in nodes:
            with (self.folder / f"node-{node}.log").open("ab") as log:
                command = ["fen", "start", "--config", f"{self.folder}/node-{node}.toml"]
                self.running[node] = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=log)
        for node in nodes:
            output = self.running[node].stdout
            require(output and b"is up" in output.readline(), f"node {node} of {self.folder.name} does not start")

    def stop(self, *nodes: int, how: signal.Signals = signal.SIGTERM) -> None:
        """Stops nodes, or all of them."""
        processes = [self.running.pop(node) for node in nodes or list(self.running)]
        for process in processes:
            process.send_signal(how)
        for process in processes:
            process.wait(60)

    @property
    def addresses(self) -> str:
        """Returns the client addresses of the running nodes."""
        return ",".join(f"127.0.{self.network}.{node}:7001" for node in self.running)

    @property
    def reach(self) -> str:
        """Returns the arguments that connect to the cluster."""
        return f"--endpoint {self.addresses} --certificates {self.root}/operator"

    def fen(self, words: str) -> str:
        """Runs a command that is not part of a procedure."""
        return must(f"fen {words} {self.reach}", self.folder)

    def status(self) -> dict[str, Any]:
        """Returns the cluster's status, or nothing if no node responds."""
        _, output = run_shell(f"fen cluster status --json {self.reach} 2>/dev/null")
        status: dict[str, Any] = json.loads(output or "{}")
        return status

    def await_health(self, tolerated: str = "") -> None:
        """Waits until the cluster has no change in progress, and no problem other than the one with this code."""

        def is_healthy() -> bool:
            status = self.status()
            return bool(status) and set(status["problem_codes"]) <= {tolerated} and not status["under_way"]

        until("all is well", is_healthy)

    def pay(self, payments: Iterable[Payment]) -> None:
        """Submits payments one at a time. Each must be posted, or exist already."""
        lines = "".join(json.dumps({"op": "create_transfers", "events": [payment]}) + "\n" for payment in payments)
        (self.folder / "payments.jsonl").write_text(lines)
        output = self.fen("exec < payments.jsonl")
        require(len(re.findall(r'"(created|exists)"', output)) == lines.count("\n"), f"a payment was rejected: {output[-2000:]}")

    def expect_balances(self, payments: Iterable[Payment]) -> None:
        """Checks that the customers' balances are the sums of exactly these payments."""
        expected = {str(customer): 0 for customer in CUSTOMERS}
        for payment in payments:
            for side, sign in (("debit_account_id", -1), ("credit_account_id", 1)):
                if payment[side] in expected:
                    expected[str(payment[side])] += sign * int(payment["amount"])
        (self.folder / "lookup.jsonl").write_text(json.dumps({"op": "lookup_accounts", "ids": list(expected)}) + "\n")
        accounts = json.loads(self.fen("exec < lookup.jsonl"))["results"]
        actual = {account["id"]: int(account["credits_posted"]) - int(account["debits_posted"]) for account in accounts}
        require(actual == expected, f"the balances are {actual}, expected {expected}")


Payment = dict[str, str | int]


def payment(debit: int | str, credit: int | str, amount: int) -> Payment:
    """Returns a new payment in yen."""
    accounts = {"debit_account_id": str(debit), "credit_account_id": str(credit)}
    return {"id": str(uuid.uuid4().int), **accounts, "amount": amount, "ledger": 392, "code": 1}


def business(rounds: int = 1) -> list[Payment]:
    """Returns a deposit for each customer, and a payment from each to the next."""
    payments = []
    for _ in range(rounds):
        payments += [payment(CASH, customer, 100) for customer in CUSTOMERS]
        payments += [payment(one, other, one - 1000) for one, other in itertools.pairwise(CUSTOMERS)]
    return payments


class Runbook:
    """A page, whose commands run as printed once their placeholders are replaced."""

    def __init__(self, name: str, root: Path) -> None:
        self.name, self.root = name, root
        self.source = (PAGES / f"{name}.md").read_text()
        self.commands: list[str] = re.findall(r"`([^`]+)`", " ".join(re.sub(r"(?s)```.*?```", "", self.source).split()))
        self.places: dict[str, object] = {"/backup/fen": root / "backup", "/mnt/archive/fen": root / "archive"}
        self.places |= {"certificates DIR": f"certificates {root}/operator", "AUTHORITY": root / "authority"}

    def fill(self, text: str, places: dict[str, object]) -> str:
        """Replaces the placeholders."""
        values = {**self.places, **places}
        pattern = "|".join(re.escape(place) for place in sorted(values, key=len, reverse=True))
        return re.sub(pattern, lambda found: str(values[found[0]]), text)

    def toml(self, first_line: str) -> str:
        """Returns the block of TOML that starts with this line."""
        blocks = [re.sub(r"(?m)^ +", "", block) for block in re.findall(r"(?s)```toml\n(.*?)```", self.source)]
        return self.fill(next(block for block in blocks if block.startswith(first_line)), {})

    def run(self, site: Site, pattern: str, *, code: int = 0, types: str = "", more: str = "", **places: object) -> str:
        """Runs the longest command that matches, at a terminal if the operator types something. Returns standard output."""
        command = max((one for one in self.commands if re.match(pattern, one)), key=len, default=None)
        if command is None:
            raise CheckFailed(f"{self.name}.md has no command that matches `{pattern}`")
        command = self.fill(f"{command} {more}", {"ADDRESS,ADDRESS": site.addresses, "ADDRESS": site.addresses, **places})
        keyboard, terminal = os.openpty()
        os.write(keyboard, f"{types}\n".encode())
        streams = (terminal, terminal) if types else (subprocess.DEVNULL, subprocess.PIPE)
        result = subprocess.run(
            ["sh", "-c", command],
            cwd=site.folder,
            stdin=streams[0],
            stdout=subprocess.PIPE,
            stderr=streams[1],
            text=True,
            timeout=300,
            check=False,
        )
        errors = result.stderr or ""
        if types:
            errors = os.read(keyboard, 65_536).decode()
        os.close(keyboard)
        os.close(terminal)
        print(f"  $ {command}\n" + "".join(f"    {line[:200]}\n" for line in (result.stdout + errors).splitlines()), end="")
        require(result.returncode == code, f"{self.name}.md: the command exited with {result.returncode}, expected {code}")
        return result.stdout or errors


def archive_section(directory: Path) -> str:
    """Creates an archive directory, and returns its configuration."""
    directory.mkdir()
    return f'[archive]\ndirectory = "{directory}"\nevery_seconds = 1\n'


def await_archive(root: Path) -> None:
    """Waits until everything up to now is restorable."""
    now = datetime.now(timezone.utc)

    def is_archived() -> bool:
        command = "fen cluster archive backup --archive archive --key authority/backup.key --json"
        ranges = json.loads(must(command, root))["moments"]
        return bool(ranges) and datetime.fromisoformat(ranges[-1]["until"]) > now

    until("the logs are archived", is_archived)


def backup(root: Path, _options: argparse.Namespace) -> None:
    """Backup.md: enables the archive, takes an encrypted backup, and restores both it and a later point in time."""
    page, bank = Runbook("Backup", root), Site(root, "bank", 1)
    bank.create(range(1, 4), shards=2)
    (root / "archive").mkdir()
    for node in (1, 2, 3):
        with (bank.folder / f"node-{node}.toml").open("a") as config:
            config.write(page.toml("[archive]"))
    bank.await_health()
    page.run(bank, "fen cluster restart")
    early, late, wrong = business(), business(), business()
    bank.pay(early)
    bank.fen(f"customer {CUSTOMERS[0]} --name Ada")
    require('"checked":true' in page.run(bank, "fen cluster backup /backup", more="--json"), "the backup is checked")
    bank.fen("cluster add-shard --nodes 1,2,3")
    bank.pay(late)
    time.sleep(0.5)
    before = datetime.now(timezone.utc).isoformat()
    time.sleep(0.5)
    bank.pay(wrong)
    await_archive(root)
    page.run(bank, "fen cluster archive /backup/fen --archive /mnt/archive/fen --key backup.key$")
    bank.stop()
    for network, pattern, survivors in ((2, "node-1", early), (3, "--until", early + late)):
        copy = Site(root, f"restored-{network}", network)
        copy.configure((1, 2, 3))
        page.run(copy, "fen cluster issue")
        page.places["2026-12-20T14:30:05+08:00"] = before
        page.run(copy, f"fen cluster restore /backup/fen {pattern}")
        copy.start(1, 2, 3)
        page.run(copy, "fen verify --endpoint")
        copy.expect_balances(survivors)
        require("Ada" in copy.fen(f"customer {CUSTOMERS[0]}"), "the name is restored")
        copy.pay(early + late)
        copy.expect_balances(early + late)
        copy.stop()
    page.run(bank, "fen cluster archive .* --remove")


def lose_shard(root: Path, last_replica: str) -> None:
    """Loses nodes 1 and 2 with the end of shard 1's archive. Node 3 is `current`, `stale` or `lost` as well."""
    page, bank, archive = Runbook("Recovery", root), Site(root, "bank", 1), archive_section(root / "archive")
    bank.create(range(1, 6), shards=1, more=archive)
    bank.fen("cluster rebalance --pause")
    bank.fen("cluster add-shard --nodes 3,4,5")
    located = json.loads(bank.fen(f"cluster locate --json {' '.join(map(str, CUSTOMERS))}"))["accounts"]
    payer, payee = (next(int(one["account_id"]) for one in located if one["shard"] == shard) for shard in (1, 2))
    early = business()
    bank.pay(early)
    bank.fen(f"cluster backup {root}/backup")
    await_archive(root)
    logs = root / "archive" / bank.cluster / "1"
    until("the archive is copied", lambda: run_shell(f"rm -rf {root}/logs && cp -a {logs} {root}/logs")[0] == 0)
    if last_replica != "current":
        bank.stop(3)
    # The payer cannot afford the second payment without the deposit, of which only shard 1 knows.
    deposit, large = payment(CASH, payer, 50_000), payment(payer, payee, 40_000)
    late, archived = [deposit, large, *business()], bank.status()["groups"][1]["last_index"]
    bank.pay(late)
    # Only the last replica's checkpoint may have these payments. It purges no entry before that is archived.
    if last_replica == "current":
        await_archive(root)
    while last_replica == "current" and bank.status()["groups"][1]["purged_index"] < archived + 100:
        late += [payment(CASH, payer, 1) for _ in range(100)]
        bank.pay(late[-100:])
    bank.stop(1, 2, how=signal.SIGKILL)
    if last_replica == "current":
        bank.stop(3)
    shutil.rmtree(logs)
    shutil.copytree(root / "logs", logs)
    bank.start(3)
    if last_replica == "lost":
        bank.stop(3, how=signal.SIGKILL)
        page.places["--lost 1,2"] = "--lost 1,2,3"
    result = recover(page, bank)
    bank.fen(f"cluster backup {root}/backup")
    if last_replica == "current":
        require(result["source"] == "replica" and not result["suspended"], "the last replica has everything")
    else:
        require(large["id"] in [one["id"] for one in result["suspended"]], "the large payment is in suspense")
        settle(bank, late, result["suspended"])
    bank.expect_balances(early + late)
    bank.fen("verify")
    bank.stop()


def recover(page: Runbook, bank: Site) -> dict[str, Any]:
    """Follows the two steps of Recovery.md, and returns the report."""
    require("given up for good" in page.run(bank, "fen cluster recover --endpoint", code=1), "the plan names the lost nodes")
    report: dict[str, Any] = json.loads(page.run(bank, "fen cluster recover --lost"))
    return report


def one_disk(root: Path, options: argparse.Namespace) -> None:
    """Recovery.md: a cluster that backs up to S3 outlasts an outage and its credentials, and returns from one stale disk."""
    if options.minio is None:
        raise CheckFailed("the drill `one-disk` needs --minio")
    page, bank = Runbook("Recovery", root), Site(root, "bank", 1)
    storage = '[archive]\ndirectory = "s3://bank/logs"\nevery_seconds = 1\n[backup]\ndirectory = "s3://bank/backups"\n'

    def is_restorable_after(moment: datetime) -> bool:
        status = bank.status()
        return bool(status.get("restorable_until")) and datetime.fromisoformat(status["restorable_until"]) > moment

    def await_restorable() -> None:
        now = datetime.now(timezone.utc)
        until("everything up to now is restorable", lambda: is_restorable_after(now))

    with Minio(options.minio, root / "minio") as server:
        server.start("first-secret")
        bank.create(range(1, 4), shards=3, more=storage)
        bank.fen(f"customer {CUSTOMERS[0]} --name Ada")
        until("a backup is restored on trial", lambda: "no_" not in run_shell(f"fen cluster check --json {bank.reach}")[1])
        server.stop()
        payments = business()
        bank.pay(payments)
        server.start("second-secret")
        until("the expired credentials are reported", lambda: "403" in json.dumps(bank.status().get("troubles")))
        # The nodes now get the new credentials, and use the other style of requests.
        os.environ["AWS_VIRTUAL_HOSTED_STYLE_REQUEST"] = "false"
        for node in (1, 2, 3):
            bank.stop(node)
            bank.start(node)
        await_restorable()
        bank.stop(3)
        payments += business()
        bank.pay(payments[-len(business()) :])
        bank.fen(f"customer {CUSTOMERS[1]} --name Grace")
        await_restorable()
        bank.stop(1, 2, how=signal.SIGKILL)
        bank.start(3)
        report = recover(page, bank)
        require([group["source"] for group in report["groups"]] == ["archive"] * 4, "the archive is ahead of the last disk")
        bank.configure((4, 5), storage)
        for node in (4, 5):
            Runbook("FenNodeDown", root).run(bank, "fen cluster issue", NEW=node)
            bank.start(node)
            page.places["node-4.toml"] = f"node-{node}.toml"
            page.run(bank, "fen cluster add-node")
        await_restorable()
        bank.await_health()
        bank.stop(3)
        bank.expect_balances(payments)
        require("Grace" in bank.fen(f"customer {CUSTOMERS[1]}"), "a key that only the archive had is recovered")
        bank.stop()


def settle(bank: Site, resubmitted: list[Payment], suspended: list[dict[str, str]]) -> None:
    """Resubmits the lost payments, and moves the suspended amounts to the customers."""
    ids = {one["id"] for one in suspended}
    bank.pay(one for one in resubmitted if one["id"] not in ids)
    for one in suspended:
        account, is_outgoing = one["suspense_account_id"], one["direction"] == "outgoing"
        debit, credit = (one["debit_account_id"], account) if is_outgoing else (account, one["credit_account_id"])
        bank.pay([payment(debit, credit, int(one["amount"]))])


def begin_standby(page: Runbook, primary: Site, standby: Site, archives: tuple[str, str]) -> None:
    """Creates a standby of the cluster that writes to the first archive. The second one is the standby's own."""
    page.places["/mnt/archive/fen"], page.places["/backup/fen"] = page.root / archives[0], standby.folder / "backup"
    page.run(primary, "fen cluster backup", FIRST=primary.addresses)
    standby.configure((1, 2, 3), archive_section(page.root / archives[1]))
    page.run(standby, "fen cluster issue")
    (standby.folder / "north.toml").write_text(page.toml("site ="))
    page.run(standby, "fen cluster follow")
    standby.start(1, 2, 3)
    until("the standby has caught up", lambda: standby.status().get("standby", {}).get("seconds_behind", 99) < 5)
    page.run(standby, "fen cluster status --endpoint NORTH", NORTH=standby.addresses)


def second_site(root: Path, _options: argparse.Namespace) -> None:
    """SecondSite.md: fails over after a split, lists the loss, and fails back with a planned switchover."""
    page, first, north = Runbook("SecondSite", root), Site(root, "first", 1), Site(root, "north", 2)
    (root / "archive").mkdir()
    first.create(range(1, 4), shards=2, more=page.toml("[archive]"))
    begin_standby(page, first, north, ("archive", "archive-north"))
    first.fen("cluster add-shard --nodes 1,2,3")
    payments = business(2)
    first.pay(payments)
    page.places |= {"FIRST": first.addresses, "NORTH": north.addresses}
    first.stop(how=signal.SIGKILL)
    require(not json.loads(page.run(north, "fen cluster promote --endpoint", types="north", more="--json"))["fenced"], "no fence")
    page.run(north, "fen verify --endpoint")
    north.pay(payments)
    first.start(1, 2, 3)
    page.run(first, "fen cluster fence --endpoint FIRST --successor", types=first.cluster)
    page.run(first, "fen cluster fence --lost")
    first.stop()
    back = Site(root, "back", 1)
    begin_standby(page, north, back, ("archive-north", "archive-back"))
    payments += business()
    north.pay(payments)
    page.places |= {"FIRST": north.addresses, "NORTH": back.addresses}
    page.run(north, "fen cluster switchover", types="north")
    page.run(north, "fen cluster fence --lost")
    back.expect_balances(payments)
    page.run(back, "fen verify --endpoint")
    north.stop()
    back.stop()


def upgrade(root: Path, options: argparse.Namespace) -> None:
    """Upgrade.md: stops all nodes, and starts the new release on two. The third is rejected until it has it too."""
    if options.previous is None:
        raise CheckFailed("the drill `upgrade` needs --previous")
    page, bank, installed = Runbook("Upgrade", root), Site(root, "bank", 1), Path(shutil.which("fen") or "")
    current = shutil.copy(installed, root / "current")

    def install(program: Path | str) -> None:
        installed.unlink()
        shutil.copy(program, installed)

    install(options.previous)
    bank.create(range(1, 4), shards=2, more=archive_section(root / "archive"))
    payments = business()
    bank.pay(payments)
    before = bank.status()["behaviour"]
    page.run(bank, "fen cluster status --endpoint")
    Runbook("Backup", root).run(bank, "fen cluster backup /backup")
    bank.stop()
    bank.start(3)
    install(current)
    # A node with a log archive does not start without the backup key.
    page.run(bank, "fen cluster issue")
    bank.give_backup_key_to_operator()
    bank.start(1, 2)
    log = bank.folder / "node-3.log"
    until("the old node is told to upgrade", lambda: "install the newer release" in log.read_text())
    bank.stop(3)
    # The previous release leaves a new cluster open.
    page.run(bank, "fen cluster init --administrator")
    page.run(bank, "fen cluster upgrade --endpoint")
    payments += business()
    bank.pay(payments)
    bank.start(3)
    bank.await_health()
    require(bank.status()["behaviour"] > before, "the behaviour version is raised")
    page.run(bank, "fen verify")
    Runbook("Backup", root).run(bank, "fen cluster backup /backup")
    page.run(bank, "fen cluster rebalance --dry-run")
    page.run(bank, "fen cluster rebalance --resume")
    page.run(bank, "fen cluster restart")
    bank.expect_balances(payments)
    bank.fen("verify")
    bank.stop()


DRILLS: dict[str, Callable[[Path, argparse.Namespace], None]] = {
    "backup": backup,
    "last-replica": lambda root, _options: lose_shard(root, "current"),
    "stale-replica": lambda root, _options: lose_shard(root, "stale"),
    "no-replica": lambda root, _options: lose_shard(root, "lost"),
    "one-disk": one_disk,
    "second-site": second_site,
    "upgrade": upgrade,
}


def main() -> None:
    """Runs the drills."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("fen", type=Path)
    parser.add_argument("drills", nargs="*", metavar="DRILL", help=f"{', '.join(DRILLS)}; default: all that can run")
    parser.add_argument("--previous", type=Path, help="the program of the previous release")
    parser.add_argument("--minio", type=Path, help="the MinIO server")
    options = parser.parse_args()
    if unknown := set(options.drills) - set(DRILLS):
        parser.error(f"no such drill: {', '.join(sorted(unknown))}")
    folder = enter()
    (folder / "bin").mkdir()
    shutil.copy(options.fen, folder / "bin/fen")
    os.environ["PATH"] = f"{folder}/bin:{os.environ['PATH']}"
    needs = {"upgrade": options.previous, "one-disk": options.minio}
    for name in options.drills or [name for name in DRILLS if needs.get(name, True)]:
        started, root = time.monotonic(), folder / name
        root.mkdir()
        try:
            DRILLS[name](root, options)
        except CheckFailed as error:
            for log in sorted(root.glob("*/node-*.log")):
                print(f"--- {log}\n" + "".join(log.read_text().splitlines(keepends=True)[-5:]), end="")
            raise SystemExit(f"{name} FAILED: {error}") from None
        print(f"{name} passed in {time.monotonic() - started:.0f} s", flush=True)
        shutil.rmtree(root)


if __name__ == "__main__":
    main()
