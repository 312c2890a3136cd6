# SPDX-License-Identifier: Apache-2.0
"""Stands in for a cluster's add-ons: DNS, a volume provisioner, and a network plugin that enforces NetworkPolicies."""

import pathlib
import shutil
import signal
import threading
import traceback
from collections.abc import Iterator

import network_policy
from control_plane import NODE

VOLUMES = "/api/v1/persistentvolumes"


def dns_records(services: list[dict], pods: list[dict]) -> Iterator[str]:
    """Yields the lines of a hosts file with what CoreDNS would answer."""
    for service in services:
        name = service["metadata"]["name"]
        namespace = service["metadata"]["namespace"]
        domain = f"{name}.{namespace}.svc.cluster.local"
        if service["spec"]["clusterIP"] != "None":
            yield f"{service['spec']['clusterIP']} {domain}\n"
            continue
        for pod in pods:
            if (pod["metadata"]["namespace"], pod["spec"].get("subdomain")) == (namespace, name):
                yield f"{pod['status']['podIP']} {pod['spec']['hostname']}.{domain}\n"


class Addons:
    """Follows the cluster's objects in a thread until the `with` ends."""

    def __init__(self, cluster) -> None:
        self.cluster = cluster
        self.hosts = cluster.folder / "hosts/cluster"
        self.rules = ""
        self.stopped = threading.Event()
        self.thread = threading.Thread(target=self.serve)

    def __enter__(self) -> None:
        self.hosts.parent.mkdir()
        self.hosts.touch()
        self.cluster.start(
            shutil.which("dnsmasq"),
            "--no-daemon",
            "--conf-file=/dev/null",
            "--no-resolv",
            "--no-hosts",
            "--local=/#/",
            f"--hostsdir={self.hosts.parent}",
        )
        self.thread.start()

    def __exit__(self, *_: object) -> None:
        self.stopped.set()
        self.thread.join()

    def serve(self) -> None:
        try:
            self.follow_cluster()
        except Exception:
            # No new Pod could connect from now on, so this ends the whole cluster.
            (self.cluster.folder / "addons.log").write_text(traceback.format_exc())
            signal.raise_signal(signal.SIGTERM)

    def follow_cluster(self) -> None:
        while not self.stopped.wait(0.5):
            live = self.cluster.list("/api/v1/pods?fieldSelector=status.phase!=Succeeded,status.phase!=Failed")
            pods = [pod for pod in live if "podIP" in pod["status"]]
            self.publish_names(pods)
            self.enforce_policies(pods)
            self.provision_volumes()

    def publish_names(self, pods: list[dict]) -> None:
        records = "".join(dns_records(self.cluster.list("/api/v1/services"), pods))
        if records != self.hosts.read_text():
            self.hosts.write_text(records)

    def enforce_policies(self, pods: list[dict]) -> None:
        policies = self.cluster.list("/apis/networking.k8s.io/v1/networkpolicies")
        rules = network_policy.to_nftables(policies, pods, self.cluster.list("/api/v1/namespaces"))
        if rules != self.rules:
            for node in self.cluster.nodes:
                node.shell("nft -f -", rules)
            self.rules = rules

    def provision_volumes(self) -> None:
        """Serves each claim from volumes/UID. ReadWriteOnce is a disk of node 1, and the rest is shared."""
        for claim in self.cluster.list("/api/v1/persistentvolumeclaims"):
            reference = {key: claim["metadata"][key] for key in ("namespace", "name", "uid")}
            if claim["spec"].get("volumeName") or self.cluster.call("GET", f"{VOLUMES}/{reference['uid']}"):
                continue
            path: pathlib.Path = self.cluster.folder / "volumes" / reference["uid"]
            path.mkdir(parents=True, exist_ok=True)
            modes = claim["spec"]["accessModes"]
            spec = {"capacity": claim["spec"]["resources"]["requests"], "accessModes": modes, "claimRef": reference}
            if modes == ["ReadWriteOnce"]:
                on_node = {"key": "kubernetes.io/hostname", "operator": "In", "values": [NODE]}
                spec["local"] = {"path": str(path)}
                spec["nodeAffinity"] = {"required": {"nodeSelectorTerms": [{"matchExpressions": [on_node]}]}}
            else:
                path.chmod(0o777)
                spec["hostPath"] = {"path": str(path)}
            self.cluster.call("POST", VOLUMES, {"metadata": {"name": reference["uid"]}, "spec": spec})
