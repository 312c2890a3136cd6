# SPDX-License-Identifier: Apache-2.0
"""A one-node cluster with containerd, kubelet, kube-proxy, and dnsmasq in place of CoreDNS."""

import json
import os
import pathlib
import shutil
import subprocess

import pytest
from control_plane import MERGE, NODE, ControlPlane

# Only tests/node/isolate sets it. Anywhere else, this file would reconfigure the machine.
STATE = pathlib.Path(os.environ["GG_NODE_STATE"])
ADDRESS = "10.9.0.1"
CONTAINERD = f"""
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:1"
restrict_oom_score_adj = true  # lowering a score needs CAP_SYS_RESOURCE
disable_apparmor = true  # profiles are host-wide
cni = {{bin_dir = "/usr/lib/cni", conf_dir = "{STATE}/cni"}}
"""
NETWORK = {
    "cniVersion": "0.4.0",
    "name": "pods",
    "type": "ptp",
    "ipam": {"type": "host-local", "subnet": "10.9.1.0/24", "routes": [{"dst": "10.8.0.0/15"}]},
}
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
}


@pytest.fixture(scope="session")
def plane():
    for command in (
        "link add node up type bridge",
        f"address add {ADDRESS}/32 dev node",
        "route add 10.8.0.0/24 dev node",
    ):
        subprocess.run(["ip", *command.split()], check=True)
    for name in ("cni", "hosts"):
        (STATE / name).mkdir()
    (STATE / "containerd.toml").write_text(CONTAINERD)
    (STATE / "cni/pods.conf").write_text(json.dumps(NETWORK))
    (STATE / "kubelet.json").write_text(json.dumps(KUBELET))
    with ControlPlane(STATE) as plane:
        plane.start(shutil.which("containerd"), "--config=containerd.toml")
        plane.wait_for(pathlib.Path("/run/containerd/containerd.sock").exists, "containerd's socket")
        for name in ("pause", "gossipgrad", "scripts"):
            subprocess.run(
                ["ctr", "--namespace=k8s.io", "images", "import", f"{os.environ['GG_NODE_IMAGES']}/{name}.tar"],
                check=True,
            )
        plane.start(shutil.which("kubelet"), "--kubeconfig=kubeconfig", "--config=kubelet.json", f"--node-ip={ADDRESS}")
        plane.wait_for(lambda: plane.call("GET", f"/api/v1/nodes/{NODE}"), "the kubelet to register")
        # The controller that would remove the not-ready taint is off.
        plane.call("PATCH", f"/api/v1/nodes/{NODE}", {"spec": {"taints": None}}, MERGE)
        # The size of the conntrack table is host-wide; 0 leaves it alone.
        plane.start(
            shutil.which("kube-proxy"), "--kubeconfig=kubeconfig", "--conntrack-max-per-core=0", "--oom-score-adj=0"
        )
        plane.start(
            shutil.which("dnsmasq"),
            "--no-daemon",
            "--conf-file=/dev/null",
            "--no-resolv",
            "--no-hosts",
            "--local=/#/",
            f"--hostsdir={STATE}/hosts",
        )
        yield plane
