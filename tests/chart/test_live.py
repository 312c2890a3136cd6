# SPDX-License-Identifier: Apache-2.0
"""The command lines that the chart renders, run by real daemons on this machine; and `helm test`, which trains with them.

What a cluster would do is done here: variables of the Pod, names of services, volumes as folders, probes.
"""
import os
import signal
import subprocess
import time

import pytest

from chart import BIN, ROOT, commands_of, daemon, pod_templates, render
from processes import PATIENCE, arguments, free_ports, says_yes


class Node:
    """Runs containers of a rendering as processes, in folders of their own."""

    def __init__(self, objects, folder, certificates=None):
        self.objects, self.folder, self.certificates = objects, folder, certificates
        self.running = {}

    def arguments(self, container, name):
        """As the kubelet would hand them over."""
        places = {"/etc/gossipgrad/tls": f"{self.certificates}/{container['name']}",
                  "/var/lib/gossipgrad": f"{self.folder}/{name}", "/tmp/gossipgrad": f"{self.folder}/{name}/cache",
                  "train-gossipgrad-coordinator": "127.0.0.1", "/jobs": f"{self.folder}", "/backups": f"{self.folder}", "0.0.0.0": "127.0.0.1"}
        variables = {"POD_NAME": name, "POD_IP": "127.0.0.1", "NODE_NAME": "node-1", "WORKER_INDEX": name.rsplit("-", 1)[-1]}
        return arguments(container, places, variables)

    def start(self, component, name):
        container = daemon(self.objects, component)
        (self.folder / name).mkdir()
        with open(self.folder / f"{name}.log", "w") as log:
            process = subprocess.Popen([BIN / container["command"][0], *self.arguments(container, name)], stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                       env={"PATH": os.environ["PATH"]})
        self.running[name] = process
        for probe in ("startupProbe", "livenessProbe", "readinessProbe"):
            self.wait_for(container, probe, name)

    def wait_for(self, container, probe, name):
        deadline = time.monotonic() + PATIENCE
        while time.monotonic() < deadline:
            assert self.running[name].poll() is None, (self.folder / f"{name}.log").read_text()
            if says_yes(container, probe):
                return
            time.sleep(0.05)
        raise AssertionError(f"{name}: {probe} never said yes: {(self.folder / f'{name}.log').read_text()}")

    def helm_test(self):
        """Runs what `helm test` would, in its order."""
        for item in self.objects:
            if item["kind"] == "ConfigMap" and "smoke.yaml" in item["data"]:
                (self.folder / "smoke.yaml").write_text(item["data"]["smoke.yaml"])
        pods = [item for item in self.objects if item["kind"] == "Pod"]
        for pod in sorted(pods, key=lambda item: int(item["metadata"]["annotations"]["helm.sh/hook-weight"])):
            container = pod["spec"]["containers"][0]
            done = subprocess.run([BIN / "ggctl", *self.arguments(container, "test")], check=False, text=True, capture_output=True, timeout=PATIENCE * 3)
            assert done.returncode == 0, f"{pod['metadata']['name']}: {done.stderr}"
            yield done.stdout

    def stop(self):
        for process in self.running.values():
            process.send_signal(signal.SIGTERM)
        return {name: process.wait(PATIENCE) for name, process in self.running.items()}

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for process in self.running.values():
            process.kill()
            process.wait()


def on_free_ports(profile, *flags):
    """Rendered with ports that are free here, where all Pods have one address."""
    names = ("coordinator.ports.grpc", "coordinator.ports.http", "worker.ports.transport", "worker.ports.http")
    ports = ",".join(f"{name}={port}" for name, port in zip(names, free_ports(len(names))))
    return render(profile, flags=(f"--set={ports}", *flags))


def certificates(folder):
    """Those that helm/gossipgrad/README.md makes."""
    def ggctl(*arguments):
        subprocess.run([BIN / "ggctl", "certs", *arguments], check=True, capture_output=True, cwd=folder)
    ggctl("init", "certs")
    for name, role in (("coordinator", "coordinator"), ("worker", "worker"), ("ggctl", "admin")):
        ggctl("issue", "certs", "--role", role, "--name", name)
    return folder / "certs"


@pytest.mark.parametrize("profile", ["minimal", "tls-secret"])
def test_daemons_serve_with_the_rendered_flags_and_helm_test_passes(profile, tmp_path):
    made = certificates(tmp_path) if profile == "tls-secret" else None
    with Node(on_free_ports(profile), tmp_path, made) as node:
        node.start("coordinator", "train-coordinator-0")
        node.start("worker", "train-worker-0")
        workers, trained = node.helm_test()
        assert "train-worker-0" in workers and "host=node-1" in workers
        assert "Succeeded" in trained
        assert node.stop() == {"train-coordinator-0": 0, "train-worker-0": 128 + signal.SIGTERM}


def test_a_worker_of_a_job_ends_with_0_when_it_has_trained(tmp_path):
    objects = on_free_ports("job")
    served = [item for item in render("minimal") if "smoke.yaml" in item.get("data", {})]
    with Node(objects, tmp_path) as node:
        node.start("coordinator", "train-coordinator-0")
        node.start("worker", "train-worker-0")
        (tmp_path / "job.yaml").write_text(served[0]["data"]["smoke.yaml"])
        port = daemon(objects, "coordinator")["ports"][0]["containerPort"]
        subprocess.run([BIN / "ggctl", f"--server=127.0.0.1:{port}", "submit", "-f", tmp_path / "job.yaml", "--wait"], check=True, capture_output=True, timeout=PATIENCE)
        assert node.running["train-worker-0"].wait(PATIENCE) == 0


@pytest.mark.parametrize("profile, runs", [("scripts", True), ("minimal", False)])
def test_only_workers_that_allow_it_start_a_script(profile, runs, tmp_path):
    """The command never joins, so the job fails; tests/python trains real scripts."""
    objects = on_free_ports(profile, "--set=worker.controller=job")
    with Node(objects, tmp_path) as node:
        node.start("coordinator", "train-coordinator-0")
        node.start("worker", "train-worker-0")
        port = daemon(objects, "coordinator")["ports"][0]["containerPort"]
        done = subprocess.run([BIN / "ggctl", f"--server=127.0.0.1:{port}", "submit", "--name=touch", "--wait", f"--timeout={PATIENCE if runs else 2}",
                               "--", "touch", tmp_path / "ran"], cwd=tmp_path / "train-worker-0", check=False, text=True, capture_output=True, timeout=PATIENCE * 2)
    assert (done.returncode, (tmp_path / "ran").exists()) == (8 if runs else 124, runs), done.stderr


def test_the_first_job_of_the_documents_trains(tmp_path):
    """Shorter, and on one worker, since all Pods have one address here."""
    first, = {tuple(command[1:]) for command in commands_of("docs/kubernetes.md")
              if command[:2] == ["ggctl", "submit"] and "data.format=synthetic" in command}
    objects = on_free_ports("minimal")
    with Node(objects, tmp_path) as node:
        node.start("coordinator", "train-coordinator-0")
        node.start("worker", "train-worker-0")
        port = daemon(objects, "coordinator")["ports"][0]["containerPort"]
        done = subprocess.run([BIN / "ggctl", f"--server=127.0.0.1:{port}", *first, "--set=workers.min=1", "--set=train.max_steps=2"], cwd=ROOT,
                              check=False, text=True, capture_output=True, timeout=PATIENCE)
    assert done.returncode == 0, done.stderr


@pytest.mark.parametrize("flags, has_files", [((), False), (("--set=coordinator.backup.withFiles=true",), True)])
def test_the_backup_has_the_store_and_files_only_if_asked(tmp_path, flags, has_files):
    objects = on_free_ports("tls-secret", "--set=coordinator.backup.existingClaim=backups", *flags)
    container, = next(pod["spec"]["containers"] for item, pod in pod_templates(objects) if item["kind"] == "CronJob")
    with Node(objects, tmp_path, certificates(tmp_path)) as node:
        node.start("coordinator", "train-coordinator-0")
        subprocess.run([BIN / "ggctl", *node.arguments(container, "train-backup-1")], check=True, timeout=PATIENCE)
    backup = (tmp_path / "train-backup-1.db").read_bytes()
    assert backup.startswith(b"SQLite format 3")
    assert (b"gossipgrad files 1\n" in backup) == has_files
