# SPDX-License-Identifier: Apache-2.0
"""The pool and the images in real containers, under the Pod Security level `restricted`."""

import contextlib
import json
import re
import subprocess

import pytest
from chart import BIN, CHART, RUN_CHART, TOOLS, WITHOUT_TLS, profile_file
from processes import PATIENCE
from user import REGISTRY

COORDINATOR = "train-gossipgrad-coordinator"
WORKERS = ["train-gossipgrad-worker-0", "train-gossipgrad-worker-1"]
SCRIPT = """
import gossipgrad, torch
model = torch.nn.Linear(8, 1)
optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
inputs = torch.randn(512, 8, generator=torch.Generator().manual_seed(0))
job = gossipgrad.join(model, optimizer)
# The loader's process passes batches through /dev/shm.
loader = job.loader(torch.utils.data.TensorDataset(inputs, inputs.sum(1, keepdim=True)), 16, epochs=3, num_workers=1)
for _ in job.epochs():
    for x, y in loader:
        optimizer.zero_grad()
        torch.nn.functional.mse_loss(model(x), y).backward()
        optimizer.step()
assert job.size == 2
job.finish()
assert (model.weight - 1).abs().max() < 0.05
torch.save(model.state_dict(), "model.pt")
"""


def run(*command, stdin=""):
    done = subprocess.run(command, input=stdin, text=True, capture_output=True, check=False, timeout=2 * PATIENCE)
    assert done.returncode == 0, f"{command}: {done.stdout[-3000:]}{done.stderr[-3000:]}"
    return done.stdout


class Release:
    """One installation of the chart, in its own namespace."""

    def __init__(self, plane, namespace):
        self.plane, self.namespace, self.ggctl_flags = plane, namespace, []
        self.flags = [f"--kubeconfig={plane.kubeconfig}", f"--namespace={namespace}"]
        self.api = f"/api/v1/namespaces/{namespace}"
        plane.call(
            "POST",
            "/api/v1/namespaces",
            {"metadata": {"name": namespace, "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}},
        )

    def helm(self, command, *arguments, **more):
        return run(TOOLS / "bin/helm4", command, "train", *self.flags, f"--timeout={PATIENCE}s", *arguments, **more)

    def kubectl(self, *arguments):
        return run(TOOLS / "bin/kubectl", *self.flags, *arguments)

    def ggctl(self, *arguments, **more):
        return run(BIN / "ggctl", "--request-timeout=60s", *self.ggctl_flags, *arguments, **more)

    @contextlib.contextmanager
    def installed(self, *profiles, **worker):
        # The default CPU requests do not fit on two cores.
        self.helm(
            "install",
            CHART,
            WITHOUT_TLS,
            *(f"--values={profile_file(name)}" for name in profiles),
            "--values=-",
            f"--set=image.registry={REGISTRY}",
            "--set=worker.resources.requests.cpu=100m",
            stdin=json.dumps({"worker": worker}),
        )
        address = self.plane.call("GET", f"{self.api}/services/{COORDINATOR}")["spec"]["clusterIP"]
        self.ggctl_flags.append(f"--server={address}:7070")
        try:
            self.wait_until_ready()
            yield self
        finally:
            print(self.kubectl("get", "pods,events"))  # pytest shows it after a failure
            # The kubelet deletes a Pod's log with the Pod.
            subprocess.run(["cp", "-r", "/var/log/pods", self.plane.folder], check=False)
        self.helm("uninstall", "--wait")
        self.plane.wait_for(lambda: not self.plane.list(f"{self.api}/pods"), "all Pods to end")

    def wait_until_ready(self):
        self.kubectl("rollout", "status", "statefulset", f"--timeout={PATIENCE}s")

    def container(self, pod):
        return self.plane.call("GET", f"{self.api}/pods/{pod}")["status"]["containerStatuses"][0]

    def submit(self, name, *flags, hidden=(256,), epochs=1000000):
        self.ggctl(
            "submit",
            "--filename=-",
            *flags,
            stdin=json.dumps(
                {
                    "apiVersion": "gossipgrad.dev/v1",
                    "kind": "TrainingJob",
                    "metadata": {"name": name},
                    "spec": {
                        "model": {"name": "mlp", "hidden": hidden},
                        "data": {"format": "synthetic", "train_samples": 4096, "test_samples": 256},
                        "train": {"epochs": epochs, "batch_size": 16},
                        "workers": {"min": 2, "max": 2},
                    },
                }
            ),
        )

    def complete_a_run(self):
        values = f"cluster=train,image={REGISTRY}/train:1,resources.requests.cpu=100m"
        job = "job.model.name=mlp,job.data.format=synthetic,job.data.train_samples=512,job.train.epochs=1"
        run(TOOLS / "bin/helm4", "install", "beside", RUN_CHART, *self.flags, f"--set={values},{job}")
        self.kubectl("wait", "job/beside", "--for=condition=Complete", f"--timeout={PATIENCE}s")
        assert [worker["name"].split("-")[0] for worker in self.status("beside")["workers"]] == ["beside"] * 2
        self.kubectl("delete", "job/beside")

    def status(self, job):
        return json.loads(self.ggctl("describe", "job", job, "-o", "json"))["status"]

    def wait_until_both_train(self, job, after_view=0):
        def both():
            status = self.status(job)
            assert status["state"] != "Failed", status["reason"]
            members = sorted(worker["name"] for worker in status["workers"] if worker["rank"] not in (None, -1))
            return status["state"] == "Running" and status["view"] > after_view and members == WORKERS

        self.plane.wait_for(both, f"both workers to train in a view after {after_view}")
        self.ggctl("wait", job, f"--for=step>{self.status(job)['progress']['step'] + 200}", f"--timeout={PATIENCE}")
        return self.status(job)["view"]

    @contextlib.contextmanager
    def surviving_job(self, job):
        self.submit(job)
        view = self.wait_until_both_train(job)
        yield
        self.wait_until_ready()
        self.wait_until_both_train(job, after_view=view)
        events = self.status(job)["events"]
        assert not {"StartedOver", "Restarted"} & {event["reason"] for event in events}, events
        self.ggctl("cancel", job)


class TestBuiltInJobs:
    @pytest.fixture(scope="class")
    @classmethod
    def release(cls, plane):
        with Release(plane, "built-in").installed() as release:
            yield release

    def test_a_job_trains(self, release):
        release.helm("test")
        release.submit("short", "--wait", epochs=2)
        assert release.status("short")["result"]["test_accuracy"] > 0.5

    def test_a_run_beside_the_pool_needs_no_tls(self, release):
        release.complete_a_run()

    def test_a_job_survives_a_deleted_pod(self, release):
        with release.surviving_job("deleted"):
            release.kubectl("delete", "pod", WORKERS[0])

    def test_a_job_survives_a_rolling_update_of_all_pods(self, release):
        before = {pod: release.container(pod)["containerID"] for pod in [f"{COORDINATOR}-0", *WORKERS]}
        with release.surviving_job("rolled"):
            release.helm("upgrade", CHART, "--reuse-values", "--set=log.format=text", "--wait")
        for pod, old in before.items():
            assert release.container(pod)["containerID"] != old
            assert release.container(pod)["restartCount"] == 0

    def test_a_model_over_the_memory_limit_fails_only_its_job_on_cgroup_v1(self, release):
        """These nodes use cgroup v1 (see `isolate`). On v2 the kernel would kill the worker too."""
        release.submit("large", hidden=[8192] * 6)
        release.ggctl("wait", "large", "--for=failed", f"--timeout={PATIENCE}")
        assert f"can have {2 << 30}" in release.status("large")["reason"]
        release.submit("next", "--wait", epochs=1)
        assert [release.container(pod)["restartCount"] for pod in WORKERS] == [0, 0]


class TestScriptJobs:
    @pytest.fixture(scope="class")
    @classmethod
    def release(cls, plane):
        release, certificates = Release(plane, "scripts"), plane.folder / "tls"
        release.ggctl("certs", "init", certificates)
        for role, secret in (("coordinator", "gg-coordinator"), ("worker", "gg-worker"), ("admin", "gg-client")):
            release.ggctl("certs", "issue", certificates, "--role", role, "--name", role)
            release.kubectl("create", "secret", "generic", secret, f"--from-file={certificates / role}")
        release.ggctl_flags.append(f"--tls={certificates}/admin")
        with release.installed(
            "scripts",
            "tls-secret",
            image=f"{REGISTRY}/train:1",
            resources={"requests": {"memory": "2Gi"}, "limits": {"cpu": "1", "memory": "2Gi"}},
        ):
            yield release

    @staticmethod
    def submit(release, name, script, *flags):
        # `exec`, because an argument must be one line.
        release.ggctl(
            "submit",
            f"--name={name}",
            "--workers=2",
            "--set=script.directory=/var/lib/gossipgrad",
            *flags,
            "--",
            "python3",
            "-c",
            f"exec({script!r})",
        )

    def test_a_script_trains_with_tls(self, release):
        release.helm("test")
        self.submit(release, "linear", SCRIPT, "--logs")

    def test_a_run_beside_the_pool_finds_secrets_of_any_name(self, release):
        release.helm("upgrade", CHART, "--reuse-values", "--set=tls.secrets.submit=gg-client")
        release.complete_a_run()

    def test_a_script_over_the_memory_limit_fails_only_its_job(self, release):
        self.submit(release, "large", "import subprocess; subprocess.Popen(['sleep', '600']); b'x' * (3 << 30)")
        release.ggctl("wait", "large", "--for=failed", f"--timeout={PATIENCE}")
        assert "memory runs out" in release.status("large")["reason"]
        release.plane.wait_for(
            lambda: not re.search(r"^(sleep 600|\[sleep)", run("ps", "-eo", "args"), re.M),
            "the script's orphan to be killed and reaped",
        )
        self.submit(release, "next", SCRIPT, "--logs")
