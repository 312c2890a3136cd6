# SPDX-License-Identifier: Apache-2.0
"""deploy/kustomize gives what the chart gives."""
import re
import subprocess
import sys

import pytest
import yaml

from chart import KUBERNETES, ROOT, TOOLS, daemon, pod_templates, problems, profile_file

sys.path.insert(0, str(ROOT / "scripts/chart"))
from sync import COMPONENTS, render as render_as_base  # noqa: E402

KUBECTL = TOOLS / "bin/kubectl"
VALUES = {
    "base": [],
    "overlays/gpu": ["--set=worker.gpu.enabled=true"],
    "overlays/rdma": [f"--values={profile_file('rdma-shared')}"],
    "overlays/insecure": ["--set=tls.enabled=false"],
    "overlays/tls": COMPONENTS["tls"],
    "overlays/monitoring": COMPONENTS["monitoring"],
}


def build(folder):
    if not KUBECTL.exists():
        pytest.skip("kubectl is not installed, and there is no micromamba to get it with")
    done = subprocess.run([KUBECTL, "kustomize", folder], text=True, capture_output=True, check=False)
    assert done.returncode == 0, done.stderr
    return {(item["kind"], item["metadata"]["name"]): item for item in yaml.safe_load_all(done.stdout)}


def in_order(value):
    """Lists that Kubernetes takes for maps, by name."""
    if isinstance(value, dict):
        return {key: in_order(inner) for key, inner in value.items()}
    if isinstance(value, list):
        items = [in_order(item) for item in value]
        return sorted(items, key=lambda item: item["name"]) if all(isinstance(item, dict) and "name" in item for item in items) else items
    return value


@pytest.mark.parametrize("folder", VALUES)
def test_the_same_as_the_chart(folder, monkeypatch):
    monkeypatch.chdir(ROOT)
    assert in_order(build(f"deploy/kustomize/{folder}")) == in_order(render_as_base(TOOLS, VALUES[folder]))


def test_the_base_has_tls_with_the_secrets_that_its_readme_creates():
    objects = list(build(ROOT / "deploy/kustomize/base").values())
    for component in "coordinator", "worker":
        assert "--tls=/etc/gossipgrad/tls" in daemon(objects, component)["args"]
    used = {volume["secret"]["secretName"] for _, pod in pod_templates(objects) for volume in pod["spec"]["volumes"] if "secret" in volume}
    used |= {item["data"]["submitSecret"] for item in objects if item["kind"] == "ConfigMap"}
    roles, name = re.search(r"for role in (.*?); do.*? generic -n training (\S+)", (ROOT / "deploy/kustomize/README.md").read_text(), re.S).groups()
    assert used <= {name.replace("$role", role) for role in roles.split()}


def test_all_components_together(tmp_path, monkeypatch):
    """What somebody writes who wants them all; kustomize takes relative paths only."""
    monkeypatch.chdir(ROOT)
    own = tmp_path / "own"
    own.mkdir()
    up = "../" * len(own.parts[1:])
    there = f"{up}{str(ROOT).lstrip('/')}/deploy/kustomize"
    components = [f"{there}/components/{path.name}" for path in sorted((ROOT / "deploy/kustomize/components").iterdir())
                  if path.name != "insecure"]
    (own / "kustomization.yaml").write_text(yaml.safe_dump({
        "apiVersion": "kustomize.config.k8s.io/v1beta1", "kind": "Kustomization", "namespace": "training",
        "resources": [f"{there}/base"], "components": components, "replicas": [{"name": "gossipgrad-worker", "count": 8}]}))
    objects = build(own)
    for kubernetes in KUBERNETES:
        assert problems(list(objects.values()), kubernetes) == []
    worker = objects["StatefulSet", "gossipgrad-worker"]
    assert worker["spec"]["replicas"] == 8
    expected = render_as_base(TOOLS, [f"--values={profile_file('rdma-shared')}", "--set=worker.gpu.enabled=true,worker.replicas=8", *COMPONENTS["tls"], *COMPONENTS["monitoring"]])
    assert in_order(worker["spec"]) == in_order(expected["StatefulSet", "gossipgrad-worker"]["spec"])


def test_what_is_made_of_other_files_is_up_to_date():
    """The schema, the README's table, the run's manifest, and the manifests here."""
    done = subprocess.run([ROOT / "scripts/sync-chart", "--check"], text=True, capture_output=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
