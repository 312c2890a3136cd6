# SPDX-License-Identifier: Apache-2.0
"""A cluster of two real nodes, each with containerd, a kubelet and kube-proxy.

Node 1 shares its namespaces with the control plane and the caller. Node 2 has its own network, mounts and host name.
"""

import contextlib
import json
import os
import pathlib
import subprocess
from collections.abc import Iterator

from addons import Addons
from control_plane import ControlPlane

# Only tests/node/isolate sets it. Anywhere else, this file would reconfigure the machine.
STATE = pathlib.Path(os.environ["GG_NODE_STATE"])
ADDRESS = "10.9.0.1"
CONTAINERD = """
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:1"
restrict_oom_score_adj = true  # lowering a score needs CAP_SYS_RESOURCE
disable_apparmor = true  # profiles are host-wide
cni = {{bin_dir = "/usr/lib/cni", conf_dir = "{home}/cni"}}
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
runtime_type = "io.containerd.runc.v2"
base_runtime_spec = "{home}/container.json"
"""
KUBELET = {
    "apiVersion": "kubelet.config.k8s.io/v1beta1",
    "kind": "KubeletConfiguration",
    # The rootless mode: it tolerates read-only sysctls and limits that it cannot raise.
    "featureGates": {"KubeletInUserNamespace": True},
    "oomScoreAdj": 0,
    "failSwapOn": False,
    "clusterDNS": [ADDRESS],
    "clusterDomain": "cluster.local",
    "resolvConf": "",
    "volumePluginDir": "/var/lib/volume-plugins",
    # The disk is shared, and a collected image cannot be pulled again.
    "evictionHard": {"nodefs.available": "100Mi"},
    "imageGCHighThresholdPercent": 100,
    # The API server has no client certificate for `kubectl logs`. Nothing outside the test can reach this network.
    "authentication": {"anonymous": {"enabled": True}},
    "authorization": {"mode": "AlwaysAllow"},
}
BOOT_SECOND_NODE = """
for directory in /var/lib /var/log; do mkdir $directory/node-2; mount --bind $directory/node-2 $directory; done
mount -t tmpfs tmpfs /run
hostname node-2
ip link set lo up
echo booted
exec sleep infinity
"""
SILENCE = """
table ip silence {
  chain inbound { type filter hook prerouting priority -500; iifname node drop; }
  chain outbound { type filter hook postrouting priority 500; oifname node drop; }
}
"""


class Node:
    """One node. `enter` is the command prefix that runs a program in its namespaces."""

    def __init__(self, number: int, enter: list[str]) -> None:
        self.number = number
        self.enter = enter
        self.name = f"node-{number}"
        self.home = STATE / self.name

    def shell(self, script: str, stdin: str = "") -> str:
        return subprocess.check_output([*self.enter, "sh", "-ec", script], input=stdin, text=True, timeout=300)

    def connect(self) -> None:
        """Gives the node its address, and routes to the Services and the other node's Pods."""
        other = 3 - self.number
        self.shell(f"""
            ip address add 10.9.0.{self.number}/24 dev node
            ip link set node up
            ip route add 10.9.{other}.0/24 via 10.9.0.{other}
            ip route add 10.8.0.0/24 dev node
            sysctl -qw net.ipv4.ip_forward=1""")

    def configure(self, plane: ControlPlane) -> None:
        addresses = {"type": "host-local", "subnet": f"10.9.{self.number}.0/24", "routes": [{"dst": "10.8.0.0/15"}]}
        network = {"cniVersion": "0.4.0", "name": "pods", "type": "ptp", "ipam": addresses}
        (self.home / "cni").mkdir(parents=True)
        (self.home / "cni/pods.conf").write_text(json.dumps(network))
        (self.home / "kubeconfig").write_text(plane.kubeconfig.read_text().replace("127.0.0.1", ADDRESS))
        (self.home / "containerd.toml").write_text(CONTAINERD.format(home=self.home))
        (self.home / "container.json").write_text(json.dumps(container_with_torch()))
        # A kubelet deletes the cgroups of Pods that it does not know, so each has its own root.
        (self.home / "kubelet.json").write_text(json.dumps(KUBELET | {"cgroupRoot": f"/{self.name}"}))
        self.shell(f"""
            cd /sys/fs/cgroup
            for hierarchy in *; do mkdir $hierarchy/{self.name}; done
            cp cpuset/cpuset.cpus cpuset/cpuset.mems cpuset/{self.name}""")

    def start(self, plane: ControlPlane) -> None:
        def daemon(*command: str) -> None:
            with open(self.home / f"{command[0]}.log", "w") as log:
                plane.processes.append(subprocess.Popen([*self.enter, *command], stdout=log, stderr=log))

        daemon("containerd", f"--config={self.home}/containerd.toml")
        self.shell("""
            until [ -e /run/containerd/containerd.sock ]; do sleep 0.2; done
            for image in "$GG_NODE_IMAGES"/*.tar; do ctr --namespace=k8s.io images import "$image"; done""")
        kubeconfig = f"--kubeconfig={self.home}/kubeconfig"
        daemon("kubelet", kubeconfig, f"--config={self.home}/kubelet.json", f"--node-ip=10.9.0.{self.number}")
        plane.wait_for(lambda: plane.call("GET", f"/api/v1/nodes/{self.name}"), f"{self.name} to register")
        # The size of the conntrack table is host-wide; 0 leaves it alone.
        daemon("kube-proxy", kubeconfig, "--conntrack-max-per-core=0", "--oom-score-adj=0")

    @contextlib.contextmanager
    def silent(self) -> Iterator[None]:
        """Drops every packet to and from the node, whose processes keep running."""
        self.shell("nft -f -", SILENCE)
        try:
            yield
        finally:
            self.shell("nft delete table ip silence")


def container_with_torch() -> dict:
    """Returns containerd's default OCI spec with a mount of torch, which tests/node/images leaves out of the image."""
    spec = json.loads(subprocess.check_output(["ctr", "oci", "spec"]))
    packages = f"{os.environ['GG_TORCH_TOOLS']}/lib/python3.11/site-packages"
    spec["mounts"].append({"destination": "/opt/torch", "type": "bind", "source": packages, "options": ["rbind", "ro"]})
    # Kubernetes does not apply ctr's limit of 1,024 open files.
    del spec["process"]["rlimits"]
    return spec


class Cluster(ControlPlane):
    """The control plane of real nodes: they reach it over their network, and it notices when they fall silent."""

    api_flags = ("--bind-address=0.0.0.0", "--kubelet-preferred-address-types=InternalIP")
    controllers = "*"

    def __init__(self, nodes: list[Node]) -> None:
        super().__init__(STATE)
        self.nodes = nodes

    def wait_for_nodes(self) -> None:
        self.wait_for(
            lambda: not any(node["spec"].get("taints") for node in self.list("/api/v1/nodes")), "both nodes to be ready"
        )


@contextlib.contextmanager
def two_nodes() -> Iterator[Cluster]:
    """Starts the cluster. Its containers and node 2's namespaces end with tests/node/isolate."""
    second = subprocess.Popen(
        ["unshare", "--net", "--mount", "--uts", "sh", "-ec", BOOT_SECOND_NODE], stdout=subprocess.PIPE
    )
    assert second.stdout.readline(), "node 2 did not boot"
    nodes = [Node(1, []), Node(2, ["nsenter", f"--target={second.pid}", "--net", "--mount", "--uts"])]
    nodes[0].shell(f"ip link add node type veth peer name node netns {second.pid}")
    for node in nodes:
        node.connect()
    with Cluster(nodes) as cluster:
        for node in nodes:
            node.configure(cluster)
            node.start(cluster)
        with Addons(cluster):
            cluster.wait_for_nodes()
            yield cluster
