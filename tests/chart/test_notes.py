# SPDX-License-Identifier: Apache-2.0
"""What Helm prints after an installation: true for the values, and of commands that there are."""
import re
import shlex
import subprocess

import pytest

from chart import BIN, CHART, HELMS, PROFILES, ROOT, WITHOUT_TLS, commands_of, helm, profile_file, render

USAGE = 2  # exit code of ggctl: the command line is wrong


def notes(profile, *flags):
    if "helm4" not in HELMS:
        pytest.skip("Helm 3 asks a cluster before it shows them, and Helm 4 is not installed")
    done = helm("install", "train", CHART, "--namespace=research", "--dry-run=client", WITHOUT_TLS, f"--values={profile_file(profile)}", *flags, version="helm4")
    return done.stdout.split("\nNOTES:\n")[1]


def parses(arguments, folder):
    """Whether ggctl understands them; nobody answers where they are sent."""
    done = subprocess.run([BIN / "ggctl", "--server=127.0.0.1:1", "--request-timeout=1s", *arguments], cwd=folder, check=False, text=True, capture_output=True)
    assert done.returncode != USAGE, f"ggctl {shlex.join(arguments)}: {done.stderr}"


@pytest.mark.parametrize("profile", ["minimal", "tls-certmanager", "rdma-shared"])
def test_the_commands_of_the_notes_are_understood(profile, tmp_path):
    text = notes(profile)
    commands = [line.strip() for line in text.splitlines() if line.startswith("  ")]
    assert subprocess.run(["bash", "-n"], input="\n".join(commands), text=True, check=False).returncode == 0
    ours = [shlex.split(command, comments=True)[1:] for command in commands if command.startswith("ggctl ")]
    assert len(ours) >= 2
    for arguments in ours:
        parses(arguments, tmp_path)
    service = next(item for item in render(profile) if item["metadata"]["name"] == "train-gossipgrad-coordinator" and item["kind"] == "Service")
    assert f"service/{service['metadata']['name']} {service['spec']['ports'][0]['port']}:" in text


@pytest.mark.parametrize("profile, flags, warned", [
    ("minimal", [], ["not secured", "Jobs are forgotten"]),
    ("tls-certmanager", [], []),
    ("cpu", ["--set=monitoring.scrape.enabled=true"], ["not secured", "set monitoring.labels.release"]),
    ("monitoring", [], ["not secured"]),
    ("cpu", ["--set=networkPolicy.enabled=true"], ["if your network plugin enforces them"]),
    ("tls-certmanager", ["--set=image.registry=docker.io"], ["push it to your registry and set image.registry"]),
    ("tls-certmanager", ["--set=networkPolicy.enabled=true,worker.data.urls={https://example.com}"], ["networkPolicy.workerEgress"]),
    ("tls-certmanager", ["--set=worker.resources.limits.cpu=null"], ["uses all cores"]),
    ("runs", [], []),
    ("runs", ["--set=coordinator.persistence.size=1Gi"], ["claim of 1Gi"]),
    ("rdma-sriov", [], ["not secured", "enforce=privileged", "LimitMEMLOCK"]),
])
def test_warnings_are_those_that_the_values_call_for(profile, flags, warned):
    warnings = [line for line in notes(profile, "--set=image.registry=example.com", *flags).splitlines() if line.startswith("WARNING")]
    assert len(warnings) == len(warned), warnings
    for warning, words in zip(warnings, warned):
        assert words in warning


@pytest.mark.parametrize("profile", PROFILES)
def test_the_pods_of_helm_test_call_ggctl_as_it_is(profile, tmp_path):
    objects = render(profile)
    for item in objects:
        if item["kind"] == "ConfigMap" and "smoke.yaml" in item["data"]:
            (tmp_path / "smoke.yaml").write_text(item["data"]["smoke.yaml"])
            subprocess.run([BIN / "ggctl", "validate", "-f", tmp_path / "smoke.yaml"], check=True, capture_output=True)
    for item in objects:
        if item["kind"] == "Pod":
            arguments = [arg.replace("/jobs/", f"{tmp_path}/") for arg in item["spec"]["containers"][0]["args"] if not arg.startswith(("--server", "--tls"))]
            parses(arguments, tmp_path)


@pytest.mark.parametrize("document", ["docs/kubernetes.md", "helm/gossipgrad/README.md", "helm/gossipgrad-run/README.md"])
def test_commands_of_the_documents_are_understood(document, monkeypatch):
    monkeypatch.chdir(ROOT)
    tried = 0
    for command in commands_of(document):
        if command[:2] in (["helm", "install"], ["helm", "upgrade"]):
            release, chart, *flags = (word for word in command[2:] if word != "--install")
            known = [flag.replace("$REGISTRY", "example.com").replace("=train.py", "=examples/pytorch/spirals.py")
                     for flag in flags if flag not in ("--create-namespace", "--reuse-values")]
            offline = [WITHOUT_TLS] if ROOT / chart == CHART else []
            done = helm("template", release, chart, *offline, *known, check=False)
            assert done.returncode == 0, done.stderr
            tried += 1
        elif command[0] == "ggctl" and command[1] != "certs":
            parses(command[1:], ROOT)
            tried += 1
    assert tried


def test_every_variable_that_is_read_is_documented():
    """Names reach getenv() by helpers and loops too: any word in capitals counts, in a file that reads the environment."""
    folders = [path.parent for path in ROOT.glob("*/CMakeLists.txt") if path.parent.name not in ("bench", "tests")] + [ROOT / "worker"]
    sources = (path.read_text() for folder in folders for path in folder.rglob("*.cc"))
    words = {word for text in sources if re.search(r"\b(getenv|envname)\(", text) for word in re.findall(r'"([A-Z][A-Z_]{3,})"', text)}
    placeholders = {"VALUE", "XXXXXX"}
    documented = set(re.findall(r"`([A-Z_]+)`", (ROOT / "docs/environment.md").read_text()))
    assert words - placeholders <= documented

    # The page also names variables that the worker only sets, or that Python or a library reads.
    files = [path for folder in folders for pattern in ("*.cc", "*.h") for path in folder.rglob(pattern)]
    files += (ROOT / "python/gossipgrad").rglob("*.py")
    named = {word for path in files for word in re.findall(r"[A-Z][A-Z_]{3,}", path.read_text())}
    assert documented <= named
