# SPDX-License-Identifier: Apache-2.0
"""The chart on a real control plane (control_plane.py), from `helm install --wait` to `helm uninstall`, with the real daemons."""
import json
import os
import subprocess

import pytest
import yaml

from chart import BIN, CHART, CRDS, HELMS, PROFILES, RUN_CHART, TOOLS, helm, objects_of, profile_file, render, security_level
from control_plane import cluster, here
from processes import PATIENCE, arguments

pytestmark = pytest.mark.control_plane

RELEASE = "train"
JOB = {"apiVersion": "gossipgrad.dev/v1", "kind": "TrainingJob", "metadata": {"name": "long"},
       "spec": {"model": {"name": "mlp", "hidden": [256]}, "data": {"format": "synthetic", "train_samples": 4096, "test_samples": 64},
                "train": {"epochs": 100000, "batch_size": 16}, "workers": {"min": 1, "max": 3}}}


class Release:
    """One installation of the chart."""

    def __init__(self, plane, version):
        self.plane, self.version = plane, version

    def helm(self, verb, *arguments):
        done = helm(verb, RELEASE, *arguments, f"--kubeconfig={self.plane.kubeconfig}", "--namespace=research", f"--timeout={PATIENCE}s", version=self.version, check=False)
        assert done.returncode == 0, f"helm {verb}: {done.stderr[-2000:]}"
        assert "would violate PodSecurity" not in done.stderr
        return done.stdout

    def apply(self, verb, **values):
        chosen = ",".join(f"{name}={value}" for name, value in values.items())
        self.helm(verb, CHART, f"--values={profile_file('minimal')}", f"--set={chosen}", "--wait")

    def pods(self):
        return {pod["metadata"]["name"]: pod for pod in self.plane.list("/api/v1/namespaces/research/pods")}

    def secrets(self):
        found = self.plane.list(f"/api/v1/namespaces/research/secrets?labelSelector=app.kubernetes.io/instance={RELEASE}")
        return {secret["metadata"]["name"].split("-")[-2]: secret["data"] for secret in found}

    def fetch(self, who):
        return self.plane.fetch_secret("research", f"{RELEASE}-gossipgrad-{who}-tls", self.plane.folder / who)

    def address(self):
        return here(self.pods()[f"{RELEASE}-gossipgrad-coordinator-0"]["status"]["podIP"]) + ":7070"

    def call(self, *arguments):
        """Runs ggctl without a certificate, unless the arguments name one."""
        return subprocess.run([BIN / "ggctl", f"--server={self.address()}", *arguments], check=False, text=True, capture_output=True, timeout=PATIENCE,
                              cwd=self.plane.folder, env={"HOME": str(self.plane.folder)})

    def ggctl(self, *arguments):
        done = self.call(f"--tls={self.fetch('client')}", *arguments)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def workers(self):
        return len(json.loads(self.ggctl("get", "workers", "-o", "json"))["items"])

    def trains(self):
        return self.ggctl("get", "job/long", "-o", "jsonpath={.status.state}").strip() == "Running"

    def run(self, name, values):
        """Runs the containers of a run's Pod one after the other, each with only the volumes that it mounts."""
        text = helm("template", name, RUN_CHART, f"--set=cluster={RELEASE},image=train,workers=1", "--values=-", input=json.dumps(values)).stdout
        pod = objects_of(text)[-1]["spec"]["template"]["spec"]
        directory = self.plane.folder / name
        for volume in pod["volumes"]:
            (directory / volume["name"]).mkdir(parents=True)
            if "secret" in volume:
                self.plane.fetch_secret("research", volume["secret"]["secretName"], directory / volume["name"])
        published = self.plane.call("GET", f"/api/v1/namespaces/research/configmaps/{RELEASE}-gg-runs")["data"]
        for container in [*pod["initContainers"], *pod["containers"]]:
            env = {item["name"]: item["value"] for item in container["env"] if "value" in item}
            env |= {"PATH": f"{BIN}:{os.environ['PATH']}", "HOME": str(directory), "GG_RUN_COORDINATOR": self.address(), "GG_RUN_TLS": published["tls"],
                    "GG_RUN_NAME": name, "GG_RUN_UID": name, "GG_RUN_POD": name, "GG_RUN_POD_IP": "127.0.0.1", "GG_RUN_NODE": "node", "GG_RUN_CPUS": "1"}
            places = {mount["mountPath"]: str(directory / mount["name"]) for mount in container["volumeMounts"]}
            places |= {"$any:7080": "127.0.0.1:0", "$any:7081": "127.0.0.1:0"}
            command = arguments({"args": [*container["command"], *container.get("args", [])]}, places, {})
            subprocess.run(list(command), env=env, cwd=directory, check=True, timeout=PATIENCE)


@pytest.mark.parametrize("version", HELMS)
def test_a_release_is_installed_upgraded_while_it_trains_and_removed(version, tmp_path):
    with cluster(tmp_path) as plane:
        plane.call("POST", "/api/v1/namespaces", {"metadata": {"name": "research", "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}})
        release = Release(plane, version)
        keeps = {"coordinator.persistence.enabled": "true", "coordinator.extraArgs[0]": "--lease-seconds=30",
                 "worker.extraArgs[0]": "--fail-points=step=sleep(5)"}
        release.apply("install", **keeps, **{"worker.replicas": 2})
        plane.wait_for(lambda: release.workers() == 2, "two workers")
        release.helm("test")
        release.run("short", {"job": {"model": {"name": "mlp", "hidden": [16]}, "data": JOB["spec"]["data"], "train": {"max_steps": 2}}})
        release.ggctl("model", "pull", "short")

        (tmp_path / "job.yaml").write_text(yaml.safe_dump(JOB))
        release.ggctl("submit", "-f", str(tmp_path / "job.yaml"))
        plane.wait_for(release.trains, "a job that trains")

        # Only the CA's certificates get in, each with its role.
        subprocess.run([BIN / "ggctl", "certs", "issue", release.fetch("ca"), "--role=observe", "--name=ada"], check=True, capture_output=True)
        assert release.call("--tls=ca/ada", "get", "job/long").returncode == 0
        assert "gossipgrad:worker (worker)" in release.call(f"--tls={release.fetch('worker')}", "cancel", "long").stderr
        assert "role admin" in release.call(f"--tls={release.fetch('submit')}", "admin", "snapshot", "--out=snapshot.db").stderr
        stranger = release.call("--request-timeout=1s", "get", "job/long")
        assert stranger.returncode != 0 and "the server closed the connection" in stranger.stderr
        secrets = release.secrets()

        # Another log level starts the coordinator anew: its store is on a volume.
        release.apply("upgrade", **keeps, **{"worker.replicas": 3, "log.level": "debug"})
        plane.wait_for(lambda: release.workers() == 3, "the third worker")
        plane.wait_for(release.trains, "the job to go on")
        assert release.secrets() == secrets

        release.helm("uninstall", "--wait")
        plane.wait_for(lambda: not release.pods(), "the end of all Pods")

        # The Secrets outlive the release. A missing certificate is issued again, and a new CA replaces them all.
        for command, deleted, replaced in ("install", "submit", {"submit"}), ("upgrade", "ca", set(secrets)):
            plane.call("DELETE", f"/api/v1/namespaces/research/secrets/{RELEASE}-gossipgrad-{deleted}-tls")
            release.helm(command, CHART, "--set=worker.replicas=0")
            before, secrets = secrets, release.secrets()
            assert {who for who in before if secrets[who] != before[who]} == replaced
            assert len({files["ca.crt"] for files in secrets.values()}) == 1


def resource(name):
    """A definition for `name` of crds.yaml that takes whatever that file has checked already."""
    group, version, kind = name.split("/")
    plural = f"{kind.lower()}s"
    return {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
            # Kubernetes wants this of its own groups.
            "metadata": {"name": f"{plural}.{group}", "annotations": {"api-approved.kubernetes.io": "unapproved, for a test"}},
            "spec": {"group": group, "scope": "Namespaced", "names": {"kind": kind, "plural": plural, "singular": kind.lower()},
                     "versions": [{"name": version, "served": True, "storage": True,
                                   "schema": {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}}]}}


def test_the_api_server_takes_every_object_of_every_profile(tmp_path):
    found = {}
    with cluster(tmp_path) as plane:
        plane.call("POST", "/api/v1/namespaces", {"metadata": {"name": "research", "labels": {"pod-security.kubernetes.io/warn": "restricted"}}})
        plane.call("POST", "/api/v1/namespaces", {"metadata": {"name": "monitoring"}})

        def kubectl(*arguments, objects):
            return subprocess.run([TOOLS / "bin/kubectl", f"--kubeconfig={plane.kubeconfig}", *arguments, "-f", "-"], input=yaml.safe_dump_all(objects),
                                  text=True, capture_output=True, check=False)
        resources = [resource(name) for name in CRDS if name != "definitions"]
        for step in (["create"], ["wait", "--for=condition=Established", f"--timeout={PATIENCE}s"]):
            done = kubectl(*step, objects=resources)
            assert done.returncode == 0, done.stderr
        for profile in PROFILES:
            done = kubectl("apply", "--dry-run=server", "--validate=strict", objects=render(profile))
            warned = "would violate PodSecurity" in done.stderr
            if done.returncode != 0 or warned != (security_level(profile) != "restricted"):
                found[profile] = done.stderr
    assert found == {}
