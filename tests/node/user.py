# SPDX-License-Identifier: Apache-2.0
"""A user's shell on the test cluster, in which the commands of the guides run unchanged."""

import contextlib
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import textwrap
from collections.abc import Iterator

from chart import BIN, ROOT, TOOLS
from processes import PATIENCE

REGISTRY = "registry.example.com"  # tests/node/images gives the images this prefix.
GUIDE = ROOT / "docs/kubernetes.md"


def guide(words: str) -> str:
    """Returns the one block of commands in the guide that contains these words."""
    blocks = re.findall(r"\n\n((?:    .*\n)+)", GUIDE.read_text())
    (block,) = [block for block in blocks if words in block]
    return textwrap.dedent(block).strip()


class User:
    """Has helm, kubectl and ggctl, and a writable directory that looks like a checkout."""

    def __init__(self, cluster) -> None:
        self.cluster = cluster
        self.home = cluster.folder / "home"
        programs = self.home / "bin"
        programs.mkdir(parents=True)
        (programs / "helm").symlink_to(TOOLS / "bin/helm4")
        (programs / "kubectl").symlink_to(TOOLS / "bin/kubectl")
        shutil.copy(BIN / "ggctl", programs)
        for name in ("bench", "deploy", "docs", "examples", "helm", "tests"):
            (self.home / name).symlink_to(ROOT / name)
        self.env = {
            "PATH": f"{programs}:{os.environ['PATH']}",
            "HOME": str(self.home),
            "TMPDIR": str(cluster.folder),
            "KUBECONFIG": str(cluster.kubeconfig),
            "REGISTRY": REGISTRY,
        }

    def run(self, commands: str, stdin: str = "", fails: bool = False) -> str:
        """Returns the standard output of commands that must succeed, or the standard error of those that must fail."""
        done = subprocess.run(
            ["bash", "-euc", commands],
            cwd=self.home,
            env=self.env,
            input=stdin,
            text=True,
            capture_output=True,
            timeout=PATIENCE,
        )
        assert bool(done.returncode) == fails, f"{commands}\n{done.stdout[-3000:]}{done.stderr[-3000:]}"
        return done.stderr if fails else done.stdout

    @contextlib.contextmanager
    def with_coordinator(self) -> Iterator[None]:
        """Installs the guide's coordinator, with TLS and NetworkPolicies, and connects ggctl to it."""
        self.run("kubectl create namespace training")
        self.run("kubectl label namespace training pod-security.kubernetes.io/enforce=restricted")
        self.run(guide("helm upgrade --install"))
        connect = guide("client-tls &\n")
        forward = subprocess.Popen(
            ["bash", "-ec", connect + "\nwait"],
            cwd=self.home,
            env=self.env,
            start_new_session=True,
        )
        self.env.update(re.findall(r"export (\w+)=(\S+)", connect))
        try:
            self.run("until ggctl get jobs; do sleep 1; done")
            yield
        finally:
            os.killpg(forward.pid, signal.SIGTERM)
            forward.wait()

    def shared_claim(self, name: str) -> pathlib.Path:
        """Creates a claim that both nodes can mount, and returns its directory."""
        spec = {"accessModes": ["ReadWriteMany"], "resources": {"requests": {"storage": "1Gi"}}}
        claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name}, "spec": spec}
        uid = self.run("kubectl apply -n training -f - -o jsonpath={.metadata.uid}", json.dumps(claim))
        directory = self.cluster.folder / "volumes" / uid
        self.cluster.wait_for(directory.exists, f"the volume of claim {name}")
        return directory
