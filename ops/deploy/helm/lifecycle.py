#!/usr/bin/env python3
"""Installs, upgrades and rolls back the Helm chart on a real Kubernetes API server: lifecycle.py

The script starts etcd, the API server and the controller manager on loopback (see control_plane.py). No container runs: the
script reports each pod's status, as a kubelet would. It fails if a tool is missing.
"""

from __future__ import annotations

import tempfile
from pathlib import Path

from check import CHART, CLUSTER, OBJECT_STORAGE, RESTORED, STANDBY, expect
from control_plane import ControlPlane, Resource, control_plane

CORE = "/api/v1/namespaces/bank"
JOBS = "/apis/batch/v1/namespaces/bank/jobs"
STATEFUL_SET = "/apis/apps/v1/namespaces/bank/statefulsets/fen"
PODS = ["fen-0", "fen-1", "fen-2"]
# Long enough ago for `minReadySeconds` to have passed.
LONG_AGO = "2020-01-01T00:00:00Z"
ZONE = "topology.kubernetes.io/zone"


class Release:
    """The release `fen` in the namespace `bank`."""

    def __init__(self, plane: ControlPlane) -> None:
        self.plane = plane

    def helm(self, *arguments: str, rejected_with: str = "") -> None:
        """Runs Helm, which must succeed, or else fail with this message."""
        result = self.plane.helm("--namespace", "bank", *arguments)
        is_expected = rejected_with in result.stderr and (result.returncode != 0) == bool(rejected_with)
        expect(is_expected, f"helm {' '.join(arguments)}: expected {rejected_with or 'success'}, got {result.stderr}")

    def upgrade(self, values: str, rejected_with: str = "") -> None:
        """Changes some values."""
        self.helm("upgrade", "fen", str(CHART), "--reuse-values", "--set", values, rejected_with=rejected_with)

    def items(self, path: str) -> dict[str, Resource]:
        """Lists resources by name, without those that are being deleted."""
        items = self.plane.call("GET", path)["items"]
        return {item["metadata"]["name"]: item for item in items if "deletionTimestamp" not in item["metadata"]}

    def tags(self) -> list[str]:
        """Returns each pod's image tag, or "" if the pod does not exist."""
        pods = self.items(f"{CORE}/pods")
        return [pods[name]["spec"]["containers"][0]["image"].split(":")[1] if name in pods else "" for name in PODS]

    def wait_for_tags(self, *tags: str) -> None:
        """Waits until the pods have these image tags."""
        self.plane.wait(f"the pods run {tags}", lambda: self.tags() == list(tags))

    def report(self, pod: str, *, ready: bool, running: bool = True) -> None:
        """Sets a pod's status."""
        state = {"running": {"startedAt": LONG_AGO}} if running else {"waiting": {"reason": "CrashLoopBackOff"}}
        container = {"name": "fen", "image": "fen", "imageID": "", "ready": ready, "restartCount": 0, "state": state}
        condition = {"type": "Ready", "status": str(ready), "lastTransitionTime": LONG_AGO}
        status = {"phase": "Running", "conditions": [condition], "containerStatuses": [container]}
        self.plane.call("PATCH", f"{CORE}/pods/{pod}/status", {"status": status})

    def wait_for_available(self, count: int) -> None:
        """Waits until the StatefulSet controller has counted this many available pods."""
        self.plane.wait(
            f"{count} pods are available",
            lambda: self.plane.call("GET", STATEFUL_SET)["status"].get("availableReplicas", 0) == count,
        )

    def is_update_paused(self) -> bool:
        """Returns whether the controller has reported that the admission policy rejected a deletion."""
        return any("could cost a shard its quorum" in event["message"] for event in self.items(f"{CORE}/events").values())


def install(release: Release) -> None:
    """Installs the chart, and upgrades it before and after the cluster is initialised."""
    plane = release.plane
    release.helm("install", "fen", str(CHART), "--create-namespace", "--set", f"{CLUSTER},image.tag=v1,zones.enabled=true")
    release.wait_for_tags("v1", "v1", "v1")
    expect(set(release.items(f"{CORE}/persistentvolumeclaims")) == {f"data-{pod}" for pod in PODS}, "each pod has a volume")
    release.upgrade("hosts={fen.example}")
    expect(set(release.items(JOBS)) == {"fen-found-2"}, "an upgrade keeps initialising an uninitialised cluster")

    def job_pods() -> list[str]:
        return [name for name in release.items(f"{CORE}/pods") if name.startswith("fen-found-2-")]

    plane.wait("the job has a pod", job_pods)
    plane.call("PATCH", f"{CORE}/pods/{job_pods()[0]}/status", {"status": {"phase": "Succeeded"}})
    plane.wait("the job has succeeded", lambda: release.items(JOBS)["fen-found-2"]["status"].get("succeeded"))


def rolling_update(release: Release) -> None:
    """Upgrades the image while a pod is down. Without the admission policy, the controller would stop a second one."""
    for pod in PODS:
        release.report(pod, ready=pod != "fen-0")
    release.wait_for_available(2)
    before = release.items(f"{CORE}/pods")["fen-2"]["metadata"]["uid"]
    release.upgrade("image.tag=v2")
    expect(not release.items(JOBS), "an initialised cluster is not initialised again")
    release.plane.wait("the update pauses", lambda: release.is_update_paused() or release.tags() != ["v1", "v1", "v1"])
    expect(release.items(f"{CORE}/pods").get("fen-2", {}).get("metadata", {}).get("uid") == before, "an update keeps a quorum")
    release.report("fen-0", ready=True)
    for pod, tags in (("fen-2", "v1 v1 v2"), ("fen-1", "v1 v2 v2"), ("fen-0", "v2 v2 v2")):
        release.wait_for_tags(*tags.split())
        release.report(pod, ready=True)
    release.wait_for_available(3)


def roll_back(release: Release) -> None:
    """Rolls back an image that does not start. The other pods keep running."""
    before = [release.items(f"{CORE}/pods")[pod]["metadata"]["uid"] for pod in PODS[:2]]
    release.upgrade("image.tag=broken")
    release.wait_for_tags("v2", "v2", "broken")
    release.report("fen-2", ready=False, running=False)
    release.helm("rollback", "fen")
    release.wait_for_tags("v2", "v2", "v2")
    release.report("fen-2", ready=True)
    expect([release.items(f"{CORE}/pods")[pod]["metadata"]["uid"] for pod in PODS[:2]] == before, "a rollback restarts one pod")


def protect_data(release: Release) -> None:
    """Checks the changes that would orphan a volume, and the replacement of a lost node."""
    other_cluster = f"cluster={'f' * 32}"
    release.upgrade(other_cluster, "belong to cluster 0011")
    release.upgrade("nodes={1,2}", "holds the data of node 3")
    release.upgrade("nodes={2,1,3}", "holds the data of node 1")
    release.upgrade("nodes={1,2},retired={3}", "node 3 is still serving")
    release.upgrade("storage.class=other", "storage.class cannot change")
    release.upgrade("nodes={1,2,3,4},restore.claim=old,restore.name=a.json", "clear `restore` first")
    release.report("fen-1", ready=False)
    release.upgrade("nodes={1,4,3},retired={2}")
    expect("node = 4\n" in release.items(f"{CORE}/configmaps")["fen"]["data"]["fen-1.toml"], "a lost node can be replaced")
    release.helm("uninstall", "fen")
    expect(len(release.items(f"{CORE}/persistentvolumeclaims")) == len(PODS), "the volumes outlive the release")
    release.helm("install", "fen", str(CHART), "--set", other_cluster, rejected_with="belong to cluster 0011")


def optional_features(release: Release) -> None:
    """Installs releases with the other values. The API server must accept their pods, and give them their machine's zone."""
    plane = release.plane
    for name, values in (("stored", OBJECT_STORAGE), ("restored", RESTORED), ("standby", STANDBY)):
        release.helm("install", name, str(CHART), "--set", CLUSTER, *values)
    expected = {"stored-0", "stored-relay-0", "stored-interbank-0", "restored-0", "standby-0"}
    plane.wait(f"the pods {expected} exist", lambda: expected <= set(release.items(f"{CORE}/pods")))
    plane.call("POST", "/api/v1/nodes", {"metadata": {"name": "machine", "labels": {ZONE: "east"}}})
    binding = {"metadata": {"name": "stored-0"}, "target": {"kind": "Node", "name": "machine"}}
    plane.call("POST", f"{CORE}/pods/stored-0/binding", binding)
    pod = plane.call("GET", f"{CORE}/pods/stored-0")
    node = pod["spec"]["containers"][0]
    sources = {one["name"]: one["valueFrom"]["fieldRef"]["fieldPath"] for one in node["env"] if "valueFrom" in one}
    expect(pod["metadata"]["labels"].get(ZONE) == "east", "a pod has its machine's zone")
    expect(sources["ZONE"] == f"metadata.labels['{ZONE}']" and "--zone=$(ZONE)" in node["args"], "a node gets its pod's zone")


def main() -> None:
    """Runs the steps in order on one control plane."""
    with tempfile.TemporaryDirectory(prefix="fen-kubernetes-") as directory, control_plane(Path(directory)) as plane:
        release = Release(plane)
        for step in (install, rolling_update, roll_back, protect_data, optional_features):
            step(release)
            print(f"the chart on an API server: {step.__name__.replace('_', ' ')} passed", flush=True)


if __name__ == "__main__":
    main()
