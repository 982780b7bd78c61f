#!/usr/bin/env python3
"""Loses one of three nearby sites that hold five replicas of a shard: near_sites.py FEN [--ms 2] [--seconds 20]

Sites are network namespaces, joined by links (line.py) with the given round-trip time. Two sites have two nodes and the
third has one. A baseline is first measured with three nodes at one site. Then a client next to the fifth node sends
payments sequentially, and the two-node site with the leader is killed. Payments must resume automatically, every
acknowledged payment must be in the ledger, and all replicas must agree once the site is back.

Requires root and Debian's iproute2 package. It takes about a minute.
"""

from __future__ import annotations

import argparse
import itertools
import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from second_site import CLIENT, LINE, configured, inside, run, until

BANK, CUSTOMER = (2**64 - 1) << 64 | 1, 1 << 64 | 1
GAP_SECONDS_MAX = 30.0


def pay(address: str, certificates: str, seconds: float) -> None:
    """Sends payments sequentially, and prints the request and response time of each."""
    from fen_client import Account, Client, RequestError, Transfer, Unreachable, new_id

    with Client(address, certificates=certificates, timeout=30) as fen:
        fen.create_accounts([Account(id=id_, ledger=156, code=1) for id_ in (BANK, CUSTOMER)]).check()
        paid = fen.lookup_accounts([CUSTOMER])[0].credits_posted
    with Client(address, certificates=certificates, timeout=2) as fen:
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            payment = Transfer(id=new_id(), debit_account_id=BANK, credit_account_id=CUSTOMER, amount=1, ledger=156, code=1)
            requested = time.monotonic()
            while True:
                try:
                    fen.create_transfers([payment]).check()
                    break
                except (RequestError, Unreachable):
                    pass
            print(requested, time.monotonic(), flush=True)
    # The nodes may still be busy with a recovered site.
    with Client(address, certificates=certificates, timeout=60) as fen:
        print(json.dumps(fen.lookup_accounts([CUSTOMER])[0].credits_posted - paid))


class Sites:
    """Nodes at several sites, with one network namespace per site."""

    def __init__(self, fen: Path, folder: Path, places: list[int], milliseconds: float) -> None:
        self.fen, self.folder, self.places = fen, folder, places
        self.nets = [f"fen-{os.getpid()}-{site}" for site in range(max(places) + 1)]
        self.nodes: list[subprocess.Popen[bytes]] = []
        self.lines: list[subprocess.Popen[bytes]] = []
        self.hosts = [f"10.89.{site}.{node}" for node, site in enumerate(places, 1)]
        self.address = ",".join(f"{host}:7001" for host in self.hosts)
        for net in self.nets:
            run("ip", "netns", "add", net)
            run("ip", "-n", net, "link", "set", "lo", "up")
        for host, site in zip(self.hosts, places, strict=True):
            run("ip", "-n", self.nets[site], "addr", "add", f"{host}/32", "dev", "lo")
        for one, other in itertools.combinations(range(len(self.nets)), 2):
            self.join(one, other, milliseconds)

    def join(self, one: int, other: int, milliseconds: float) -> None:
        """Creates a link between two sites."""
        words = [self.nets[one], self.nets[other], self.folder / "cut", milliseconds, f"to{other}", f"to{one}"]
        line = subprocess.Popen([sys.executable, LINE, *(str(word) for word in words)], stdout=subprocess.PIPE)
        self.lines.append(line)
        assert line.stdout is not None
        line.stdout.readline()
        for here, there in ((one, other), (other, one)):
            source = self.hosts[self.places.index(here)]
            run("ip", "-n", self.nets[here], "link", "set", f"to{there}", "up")
            run("ip", "-n", self.nets[here], *f"route add 10.89.{there}.0/24 dev to{there} src {source}".split())

    def inside(self, site: int, *command: str | Path) -> list[str]:
        """Returns a command that runs at a site."""
        return inside(self.nets[site], *command)

    def found(self) -> None:
        """Creates a cluster in which every node holds a replica of the only shard."""
        authority = self.folder / "authority"
        files = configured(self.fen, authority, self.folder, self.hosts)
        run(self.fen, "access", "issue", "desk", "--authority", authority, "--out", self.folder / "desk")
        self.nodes = [self.start(site, file) for site, file in zip(self.places, files, strict=True)]
        replicas = "5" if len(files) == 5 else "3"
        init = self.inside(0, self.fen, "cluster", "init", "--replicas", replicas, *files)
        until(
            "the cluster is initialised",
            lambda: subprocess.run(init, capture_output=True, check=False, timeout=60).returncode == 0,
        )

    def start(self, site: int, file: Path) -> subprocess.Popen[bytes]:
        """Starts a node."""
        log = file.with_suffix(".log").open("ab")
        return subprocess.Popen(self.inside(site, self.fen, "start", "--config", file), stdout=log, stderr=log)

    def ask(self, *words: str) -> bool:
        """Returns whether a `fen` command at the last site succeeds."""
        reach: list[str | Path] = ["--endpoint", self.address, "--certificates", self.folder / "desk"]
        command = self.inside(len(self.nets) - 1, self.fen, *words, *reach)
        return subprocess.run(command, capture_output=True, check=False, timeout=120).returncode == 0

    def pay(self, seconds: float) -> subprocess.Popen[str]:
        """Starts a client at the last site."""
        command = [sys.executable, __file__, "--pay", self.address, str(self.folder / "desk"), str(seconds)]
        inside = self.inside(len(self.nets) - 1, "env", f"PYTHONPATH={CLIENT}", *command)
        return subprocess.Popen(inside, stdout=subprocess.PIPE, text=True)

    def lose(self, site: int) -> None:
        """Kills all nodes of a site at once."""
        for node, place in zip(self.nodes, self.places, strict=True):
            if place == site:
                node.kill()

    def restart_lost_site(self, site: int) -> None:
        """Restarts the nodes of a site."""
        for index, place in enumerate(self.places):
            if place == site:
                self.nodes[index].wait()
                self.nodes[index] = self.start(site, self.folder / f"node-{index + 1}" / "node.toml")

    def close(self) -> None:
        """Stops all processes and removes the namespaces."""
        for process in [*self.nodes, *self.lines]:
            process.kill()
            process.wait()
        for net in self.nets:
            subprocess.run(["ip", "netns", "del", net], check=False)


def times(payer: subprocess.Popen[str]) -> list[tuple[float, float]]:
    """Returns the payments' request and response times, and checks that each payment is in the ledger."""
    output = payer.communicate(timeout=180)[0].splitlines()
    if payer.returncode != 0:
        raise SystemExit("a payment was rejected")
    found = [(float(requested), float(acknowledged)) for requested, acknowledged in (line.split() for line in output[:-1])]
    if json.loads(output[-1]) != len(found):
        raise SystemExit(f"{len(found)} payments were acknowledged, but the ledger has {output[-1]}")
    return found


def latency(found: list[tuple[float, float]]) -> str:
    """Summarises the latencies, in milliseconds."""
    took = [1_000 * (acknowledged - requested) for requested, acknowledged in found]
    return f"p50 {statistics.median(took):.1f} ms, p99 {statistics.quantiles(took, n=100)[98]:.1f} ms of {len(took)} payments"


def main() -> None:
    """Runs the baseline and the failure test."""
    if sys.argv[1] == "--pay":
        return pay(sys.argv[2], sys.argv[3], float(sys.argv[4]))
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("fen", type=Path)
    parser.add_argument("--ms", type=float, default=2.0)
    parser.add_argument("--seconds", type=float, default=20.0)
    options = parser.parse_args()
    for places in ([0, 0, 0], [0, 0, 1, 1, 2]):
        with tempfile.TemporaryDirectory(prefix="fen-near-") as folder:
            sites = Sites(options.fen.resolve(), Path(folder), places, options.ms)
            try:
                sites.found()
                print(f"{len(places)} members, sites: {len(sites.nets)}; {latency(times(sites.pay(options.seconds)))}")
                if len(places) == 5:
                    lose_one(sites, options.seconds)
            finally:
                sites.close()


def lose_one(sites: Sites, seconds: float) -> None:
    """Kills the first site, which has the leader, under load."""
    until("the first site leads", lambda: sites.ask("cluster", "transfer-leader", "--group", "1", "--to", "1"))
    payer = sites.pay(seconds)
    time.sleep(seconds / 2)
    sites.lose(0)
    found = times(payer)
    gap = max(acknowledged - requested for requested, acknowledged in found)
    sites.restart_lost_site(0)
    until("all five replicas are identical", lambda: sites.ask("verify"), 120)
    print(f"the site with the leader was lost: the client waited for {gap:.1f} s, and no payment was lost")
    if gap > GAP_SECONDS_MAX:
        raise SystemExit("the outage was too long")


if __name__ == "__main__":
    main()
