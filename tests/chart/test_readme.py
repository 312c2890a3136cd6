# SPDX-License-Identifier: Apache-2.0
"""Runs the Helm commands of README.md unchanged, on a real control plane with the real daemons."""

import os
import re
import subprocess

import pytest
from chart import HELMS, ROOT, TOOLS
from control_plane import cluster
from processes import PATIENCE

README = ROOT / "README.md"
REGISTRY = "registry.example.com"  # The tests' kubelet pulls no image.


@pytest.mark.control_plane
def test_the_helm_commands_of_the_readme_print_what_it_shows(tmp_path):
    commands = subprocess.check_output([ROOT / "tests/readme/commands", README, "--with", r"^helm\b"], text=True)
    shown = re.search(r"^    helm .*\n\n```text\n([^`]+)```", README.read_text(), re.MULTILINE)[1]
    programs = tmp_path / "bin"
    programs.mkdir()
    (programs / "helm").symlink_to(TOOLS / "bin" / HELMS[-1])

    with cluster(tmp_path) as plane:
        env = {
            "PATH": f"{programs}:{os.environ['PATH']}",
            "HOME": str(tmp_path),
            "KUBECONFIG": str(plane.kubeconfig),
            "REGISTRY": REGISTRY,
        }
        printed = subprocess.check_output(
            ["bash", "-euc", commands], cwd=ROOT, env=env, text=True, timeout=2 * PATIENCE
        )
        pods = plane.list("/api/v1/pods")

    print(printed)
    assert [line for line in shown.splitlines() if line not in printed.splitlines()] == []
    assert all("--tls=/etc/gossipgrad/tls" in pod["spec"]["containers"][0]["args"] for pod in pods)
    assert {pod["spec"]["containers"][0]["image"].split("/")[0] for pod in pods} == {REGISTRY}
