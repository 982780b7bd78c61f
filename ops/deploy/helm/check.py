#!/usr/bin/env python3
"""Checks the Helm chart: check.py FEN [--pods]

Renders it with several sets of values, validates the output against the published Kubernetes schemas, and has `fen` parse
each node's configuration.

--pods, which requires root, runs the rendered pods in network namespaces. The chart's job initialises the cluster. While a
client sends payments, the pods are restarted one by one with new addresses, and one is replaced after losing its volume.
Then, with grants enforced, another is replaced. The nodes back themselves up meanwhile.

Requires `helm` on PATH, and the Python package kubernetes-validate.
"""

from __future__ import annotations

import argparse
import json
import shutil
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

import tomllib
from pods import RENDERED, Files, Net, Pod, documents

CHART = Path(__file__).parent
CLIENT = CHART.parents[2] / "cluster/clients/python/src"
CLUSTER = "cluster=00112233445566778899aabbccddeeff"
# Resource kinds with third-party schemas. promtool checks the rules.
FOREIGN = {"PodMonitor", "PrometheusRule"}
HOSTS = "*.fen-nodes.bank.svc,fen.bank.svc"
GAP_SECONDS_MAX = 1.0
REPLACED = ["--is-upgrade", "--set", "nodes={1,4,3},change.add=4,change.lost=2"]
ADDED = ["--is-upgrade", "--set", "nodes={1,2,3,4},change.add=4"]
STORED = ["--set", "backup.enabled=true,backup.claim=backups,archive.claim=archive,archive.everySeconds=1"]
# Configuration sections that the chart also writes, and one that it does not.
CONFIG = """[limits]
cache_mb = 32
[ clients ] # of a branch
connections_max = 4096
console_address = "127.0.0.1:7301"
[archive]
log_mb_max = 4096
"""
RELAY = '[[webhook]]\nname = "shop"\nurl = "https://shop.example/fen"\nsecret = "/etc/fen/secrets/shop"\n'
INTERBANK = """scheme = "sepa-instant"
bank = "COBADEFFXXX"
clearing_house = "CLRHDEFFXXX"
position_limit = "0.00"
approve_above = "10000.00"
[screening]
[accounts]
settlement = 9001
in_doubt = 9002
suspense = 9003
[transport]
inbox = "/var/lib/fen-interbank/in"
outbox = "/var/lib/fen-interbank/out"
"""
STORE = ["--set", "objectStorage.endpoint=https://s3.example,objectStorage.secret=s3"]
OBJECT_STORAGE = [
    *STORE,
    *("--set", "archive.url=s3://bank/archive,backup.enabled=true,backup.url=s3://bank/backup"),
    *("--set", "zones.enabled=true"),
    *("--set", "relay.enabled=true,relay.secret=hooks", "--set-string", f"relay.config={RELAY}"),
    *("--set", "interbank.enabled=true", "--set-string", f"interbank.config={INTERBANK}"),
    *("--set", "documents.fontsClaim=fonts", "--set-string", 'documents.config=bank = "Small Bank"'),
]
RESTORED = ["--set", "restore.claim=old,restore.secret=key,restore.until=2026-12-20T14:30:05Z,restore.archive.claim=old-archive"]
STANDBY = [*STORE, "--set", "restore.url=s3://old/backup,restore.standby=north,restore.archive.url=s3://old/archive"]
VALUES = [
    [],
    REPLACED,
    ADDED,
    ["--is-upgrade", "--set", "change.remove=4,topologyKey="],
    [*STORED, "--set", "monitoring.enabled=true,nodes={1,2,3,4,5},replicas=5", "--set-string", f"config={CONFIG}"],
    ["--set", "storage.class=local,hosts={fen.example},image.pullSecrets={registry},monitoring.labels.release=prometheus"],
    OBJECT_STORAGE,
    [*OBJECT_STORAGE, "--set", "monitoring.enabled=true"],
    RESTORED,
    STANDBY,
]


def rendered(values: list[str]) -> str:
    """Renders the manifests that `helm install` or `upgrade` would apply."""
    command = ["helm", "template", "fen", str(CHART), "--namespace", "bank", "--kube-version", "1.31.0"]
    command += ["--set", CLUSTER, *values]
    output = subprocess.run(command, capture_output=True, text=True, check=False)
    if output.returncode != 0:
        raise SystemExit(f"{' '.join(command)}: {output.stderr}")
    return output.stdout


def check_schemas(text: str) -> int:
    """Validates every resource and returns their number."""
    import kubernetes_validate
    import yaml

    resources = [one for one in yaml.safe_load_all(text) if one and one["kind"] not in FOREIGN]
    for resource in resources:
        kubernetes_validate.validate(resource, "1.31", strict=True)
    return len(resources)


def pod_template(text: str) -> RENDERED:
    """Returns the pod template of the nodes."""
    nodes = next(one for one in documents(text, "StatefulSet") if one["metadata"]["name"] == "fen")
    template: RENDERED = nodes["spec"]["template"]
    return template


def expect(holds: bool, rule: str) -> None:
    """Exits if a condition does not hold."""
    if not holds:
        raise SystemExit(f"the chart breaks a rule: {rule}")


def check_rules(texts: list[str]) -> None:
    """Checks the rules that the schemas do not cover. `texts` are rendered from VALUES."""
    plain, replaced, added, _, full, _, stored, _, restored, standby = texts
    named = pod_template(rendered([*STANDBY, "--set", "restore.name=a.json"]))
    expect('"--backup", "a.json"' in json.dumps(named), "all pods of a standby start from the named backup")
    expect(pod_template(plain) == pod_template(replaced) == pod_template(added), "a change of nodes restarts no pod")
    mounts = pod_template(full)["spec"]["containers"][0]["volumeMounts"]
    seen = {(one["name"], one.get("subPath") or one.get("subPathExpr")) for one in mounts}
    keys = {below for volume, below in seen if volume == "certificates"}
    expect(keys == {"authority.pem", "$(POD).pem", "$(POD).key"}, "a pod sees no key but its own")
    expect(("archive", None) in seen, "the kubelet does not create the archive's directory, which root would own")
    expect("FEN_CREATE_ARCHIVE" in json.dumps(pod_template(full)), "the node creates the archive's directory")
    expect("FEN_PAPER_CONFIG" in json.dumps(pod_template(stored)), "the node reads `documents.config`")
    expect('"claimName": "fonts"' in json.dumps(pod_template(stored)), "the node has the fonts of `documents.fontsClaim`")
    expect(ends_job(documents(replaced, "Job")[0]["spec"], 1), "a change that awaits approval is not requested again")
    found = documents(full, "Job")[0]["spec"]["template"]["spec"]["containers"][0]["args"]
    expect("--replicas 5" in " ".join(found), "the cluster is initialised with `replicas`")
    expect(full.count("connections_max = 4096") == 5, "every node has the lines of `config`")
    expect('directory = "s3://bank/backup"' in stored, "the nodes back up to `backup.url`")
    pod = pod_template(stored)["spec"]
    expect({"secretRef": {"name": "s3"}} in pod["containers"][0]["envFrom"], "s3:// URLs come with credentials")
    expect("/etc/fen/backup-key" in json.dumps(pod["containers"][0]["volumeMounts"]), "nodes have the backup key")
    volume = next(one for one in pod["volumes"] if one["name"] == "backup-key")
    expect([item["key"] for item in volume["secret"]["items"]] == ["backup.key"], "its volume has no node's key")
    for text, command in ((restored, "restore"), (standby, "follow")):
        expect(not documents(text, "Job"), "a restored cluster is not initialised")
        expect(pod_template(text)["spec"]["initContainers"][0]["args"][5] == command, f"the pods run `{command}` first")


def check_alert_rules() -> None:
    """Checks that the chart installs the project's alert rules."""
    import yaml

    installed = documents(rendered(["--set", "monitoring.enabled=true"]), "PrometheusRule")
    rules = yaml.safe_load((CHART.parents[1] / "alerts" / "rules.yml").read_text())
    expect([one["spec"] for one in installed] == [rules], "`monitoring.enabled` installs rules.yml")


def ends_job(job: RENDERED, code: int) -> bool:
    """Returns whether Kubernetes stops retrying a job after this exit code."""
    rules = job.get("podFailurePolicy", {}).get("rules", [])
    return code == 0 or any(rule["action"] == "FailJob" and code in rule["onExitCodes"]["values"] for rule in rules)


def check(fen: Path) -> None:
    """Checks all sets of values, and each node's configuration."""
    texts = [rendered(values) for values in VALUES]
    count = sum(check_schemas(text) for text in texts)
    check_rules(texts)
    check_alert_rules()
    with tempfile.TemporaryDirectory() as folder:
        file = Path(folder) / "node.toml"
        for resources in texts:
            for data in (one["data"] for one in documents(resources, "ConfigMap")):
                for name, text in data.items():
                    if not name.endswith(".toml"):
                        continue
                    if name in ("interbank.toml", "relay.toml", "standby.toml", "paper.toml"):
                        tomllib.loads(text)
                        continue
                    file.write_text(text)
                    command = [str(fen), "cluster", "ready", "--config", str(file)]
                    output = subprocess.run(command, capture_output=True, text=True, check=False)
                    # No node is running. Exit code 2 would mean an invalid configuration.
                    if output.returncode != 3:
                        raise SystemExit(f"{name}: {output.stderr}")
    print(f"the chart: {count} resources match the Kubernetes schemas")


class Payer:
    """Sends payments of one cent sequentially, and records the maximum latency."""

    def __init__(self, net: Net, addresses: str, certificates: Path) -> None:
        words = ["env", f"PYTHONPATH={CLIENT}", sys.executable, "-c", PAYER, addresses, str(certificates)]
        shell = f'mount --bind {net.folder}/resolv.conf /etc/resolv.conf && exec "$0" "$@"'
        command = [*net.inside(net.host(["payer"])), "unshare", "-m", "sh", "-c", shell, *words]
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def end(self) -> tuple[int, float]:
        """Returns the number of payments and the maximum latency."""
        output, _ = self.process.communicate("\n", timeout=60)
        count, longest = output.split()
        return int(count), float(longest)


PAYER = """
import select, sys, time
from fen_client import Account, Client, Transfer, new_id
with Client(sys.argv[1], certificates=sys.argv[2]) as fen:
    fen.create_accounts([Account(id=1, ledger=156, code=1), Account(id=1001, ledger=156, code=2)]).check()
    count = longest = 0
    while not select.select([sys.stdin], [], [], 0)[0]:
        begun = time.monotonic()
        cent = Transfer(id=new_id(), debit_account_id=1, credit_account_id=1001, amount=1, ledger=156, code=1)
        fen.create_transfers([cent]).check()
        count, longest = count + 1, max(longest, time.monotonic() - begun)
    assert fen.lookup_accounts([1001])[0].credits_posted == count
    print(count, longest)
"""


class Release:
    """An installation of the chart."""

    def __init__(self, fen: Path, folder: Path) -> None:
        self.fen, self.folder, self.net = fen, folder, Net(folder)
        (folder / "resolv.conf").write_text("nameserver 10.88.0.1\n")
        self.issue("--nodes", "1,2,3", "--host", HOSTS, "--client", "operator")
        self.secrets = {"fen-nodes": folder / "pods", "fen-operator": folder / "operator"}
        (folder / "pods").mkdir()
        for name in ("authority.pem", "backup.key"):
            shutil.copy(folder / "nodes" / name, folder / "pods")
        for place in range(3):
            self.install_certificate(place, place + 1)
        self.text = rendered(STORED)
        self.pods: dict[int, Pod] = {}

    def issue(self, *words: str) -> None:
        """Issues certificates as the chart's README describes."""
        command = [str(self.fen), "cluster", "issue", "--authority", "authority", *words]
        subprocess.run(command, cwd=self.folder, check=True, capture_output=True)

    def install_certificate(self, place: int, node: int) -> None:
        """Stores a node's certificate in the secret, under its pod's name."""
        for kind in ("pem", "key"):
            shutil.copy(self.folder / f"nodes/node-{node}.{kind}", self.folder / f"pods/fen-{place}.{kind}")

    def files(self) -> Files:
        """The secrets that the README tells the user to create."""
        return Files(self.text, self.secrets, self.folder / "claims")

    @property
    def template(self) -> RENDERED:
        """Returns the pod template."""
        template: RENDERED = pod_template(self.text)["spec"]
        return template

    def start(self, place: int) -> Pod:
        """Starts a pod on a new host."""
        name, data = f"fen-{place}", self.folder / f"data-{place}"
        data.mkdir(exist_ok=True)
        mounts = self.files().mounts(self.template, name, self.folder / f"volumes-{place}-{self.net.count}", data)
        pod = Pod(self.net, self.fen, name, [f"{name}.fen-nodes.bank.svc"], mounts)
        container = self.template["containers"][0]
        pod.start(container["args"], {one["name"]: one["value"] for one in container["env"] if "value" in one})
        self.pods[place] = pod
        return pod

    def job(self, name: str) -> tuple[RENDERED, Pod]:
        """Returns a job of the chart, and a pod for it."""
        job = next(one for one in documents(self.text, "Job") if one["metadata"]["name"].rstrip("-0123456789") == name)["spec"]
        mounts = self.files().mounts(job["template"]["spec"], name, self.folder / f"order-{self.net.count}", self.folder)
        return job, Pod(self.net, self.fen, name, [name], mounts)

    def order(self, name: str, code: int = 0) -> None:
        """Runs a job until Kubernetes would stop it, and checks its exit code."""
        job, pod = self.job(name)
        for _ in range(min(job["backoffLimit"] + 1, 20)):
            output = pod.run(job["template"]["spec"]["containers"][0]["args"])
            if ends_job(job, output.returncode):
                break
            time.sleep(0.5)
        if output.returncode != code:
            raise SystemExit(f"{name}: {output.stdout}{output.stderr}")

    def ask(self, person: str, words: str) -> str:
        """Runs an operator's command through a port forwarded to the first pod."""
        reach = ["--endpoint", "127.0.0.1:7001", "--certificates", str(self.folder / person)]
        command = [*self.net.inside(self.pods[0].host), str(self.fen), *words.split(), *reach]
        return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True, timeout=60).stdout

    def close_access(self) -> None:
        """Enforces grants, and issues named certificates to the jobs."""
        roles = {"sun": "security-officer", "wu": "security-officer", "he": "operator"}
        for name, role in {**roles, "service/operator": "operator"}.items():
            command = [str(self.fen), "access", "issue", name, "--authority", "authority", "--out", name]
            subprocess.run(command, cwd=self.folder, check=True, capture_output=True)
            self.ask("operator", f"access grant {name} {role}")
        self.ask("sun", "access close")
        self.secrets |= {"fen-operator": self.folder / "service/operator"}

    def lose(self, place: int, node: int, values: list[str]) -> None:
        """Deletes a pod's volume and starts it as a new node."""
        self.pods[place].stop(60)
        shutil.rmtree(self.folder / f"data-{place}")
        self.issue("--nodes", str(node), "--host", HOSTS)
        self.install_certificate(place, node)
        self.text = rendered([*STORED, *values])
        self.start(place).wait_for(self.template["containers"][0]["startupProbe"])

    def restart(self, place: int) -> None:
        """Restarts a pod as a rolling update does."""
        self.pods[place].stop(self.template["terminationGracePeriodSeconds"])
        self.start(place).wait_for(self.template["containers"][0]["readinessProbe"])

    def close(self) -> None:
        """Stops all processes immediately."""
        for pod in self.pods.values():
            if pod.process is not None and pod.process.poll() is None:
                pod.process.kill()
                pod.process.wait()
        self.net.close()


def with_grants(release: Release) -> None:
    """Runs the chart's jobs with grants enforced."""
    release.close_access()
    release.lose(2, 5, ["--is-upgrade", "--set", "nodes={1,4,5},change.add=5,change.lost=3"])
    release.order("fen-replace-node", code=1)
    release.ask("he", "approve 1")
    release.pods[2].wait_for(release.template["containers"][0]["readinessProbe"])
    expect(release.ask("he", "proposals --all").count("change_members") == 1, "a change is proposed once")
    status = json.loads(release.ask("he", "cluster status --json"))
    expect(status["restorable_until"] is not None, "the nodes have taken a backup")
    print("with grants enforced: a node was replaced after its approval, and the bank is restorable")


def live(fen: Path) -> None:
    """Initialises a cluster, restarts it with new addresses and replaces a node, while a client sends payments."""
    with tempfile.TemporaryDirectory(prefix="fen-pods-") as folder:
        release = Release(fen, Path(folder))
        # Bound the run time in case a step hangs.
        watchdog = threading.Timer(300, release.close)
        watchdog.start()
        try:
            for place in range(3):
                release.start(place)
            release.order("fen-found")
            for pod in release.pods.values():
                pod.wait_for(release.template["containers"][0]["readinessProbe"])
            addresses = ",".join(f"fen-{place}.fen-nodes.bank.svc:7001" for place in range(3))
            payer = Payer(release.net, addresses, Path(folder) / "operator")
            for place in (2, 1, 0):
                release.restart(place)
            count, longest = payer.end()
            print(f"restarted under new addresses: {count} payments, the slowest took {longest * 1000:.0f} ms")
            if longest > GAP_SECONDS_MAX:
                raise SystemExit(f"a payment waited {longest:.1f} s")
            release.lose(1, 4, REPLACED)
            release.order("fen-replace-node")
            release.order("fen-replace-node")
            release.pods[1].wait_for(release.template["containers"][0]["readinessProbe"])
            print("a node whose volume was lost was replaced; the command is idempotent")
            expect(any((Path(folder) / "claims/archive/fen").rglob("*.*")), "logs are archived on a fresh volume")
            with_grants(release)
        finally:
            watchdog.cancel()
            release.close()


def main() -> None:
    """Runs the checks."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("fen", type=Path)
    parser.add_argument("--pods", action="store_true")
    options = parser.parse_args()
    fen = options.fen.resolve()
    check(fen)
    if options.pods:
        live(fen)


if __name__ == "__main__":
    main()
