# SPDX-License-Identifier: Apache-2.0
"""Starts runs, and observes them through Kubernetes, the coordinator and the records of their steps."""

import array
import json
import pathlib
import shutil
import tempfile
import time
from typing import NamedTuple

from user import REGISTRY, User

PROGRAMS = pathlib.Path(__file__).parent / "programs"
PODS = "/api/v1/namespaces/training/pods"
JOB_NAME = "batch.kubernetes.io/job-name"
IMAGE = f"{REGISTRY}/train:1"
RECORDS_VOLUME = {"name": "records", "persistentVolumeClaim": {"claimName": "records"}}
RECORDS_MOUNT = {"name": "records", "mountPath": "/records"}


def spread(name: str) -> list[dict]:
    """Returns constraints that spread a Job's Pods evenly over the nodes that are in service."""
    return [
        {
            "topologyKey": "kubernetes.io/hostname",
            "maxSkew": 1,
            "whenUnsatisfiable": "DoNotSchedule",
            "nodeTaintsPolicy": "Honor",
            "labelSelector": {"matchLabels": {JOB_NAME: name}},
        }
    ]


class Run:
    """The Job of this name, which need not exist yet."""

    def __init__(self, user: User, name: str) -> None:
        self.user = user
        self.name = name
        self.cluster = user.cluster

    def install(self, **values: object) -> None:
        defaults = {
            "image": IMAGE,
            "resources": {"requests": {"cpu": "100m"}},
            "topologySpreadConstraints": spread(self.name),
        }
        self.user.run(f"helm install {self.name} helm/gossipgrad-run -n training -f -", json.dumps(defaults | values))

    def pods(self, *phases: str) -> dict[str, dict]:
        pods = self.cluster.list(f"{PODS}?labelSelector={JOB_NAME}={self.name}")
        return {pod["metadata"]["name"]: pod for pod in pods if not phases or pod["status"]["phase"] in phases}

    def job_status(self) -> dict:
        return self.cluster.call("GET", f"/apis/batch/v1/namespaces/training/jobs/{self.name}")["status"]

    def outcome(self) -> str | None:
        conditions = self.job_status().get("conditions", [])
        return next((item["type"] for item in conditions if item["type"] in ("Complete", "Failed")), None)

    def ends(self, outcome: str) -> None:
        """Waits for the Job's end, which must be `outcome` and leave no Pod running."""
        self.cluster.wait_for(self.outcome, f"the end of {self.name}")
        assert self.outcome() == outcome
        assert list(self.pods("Pending", "Running")) == []

    def wait_until_no_pods(self) -> None:
        self.cluster.wait_for(lambda: not self.pods("Pending", "Running"), f"the Pods of {self.name} to end")

    def logs(self) -> str:
        return self.user.run(f"kubectl logs -n training job/{self.name}")

    def training(self) -> dict:
        """Returns the coordinator's status of the job."""
        return json.loads(self.user.run(f"ggctl describe job {self.name} -o json"))["status"]

    def members(self) -> dict[int, str]:
        """Returns the Pod of each rank."""
        return {item["rank"]: item["name"] for item in self.training()["workers"] if item["rank"] not in (None, -1)}

    def evict(self, pod: str) -> None:
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}}
        assert self.cluster.call("POST", f"{PODS}/{pod}/eviction", eviction), f"there is no Pod {pod}"


class Step(NamedTuple):
    """One line of the records."""

    host: str
    time: float
    workers: float
    samples: float


class RecordedRun(Run):
    """A run of programs/marks.py or marks_ddp.py, which trains slowly until `hurry` is called."""

    def __init__(self, user: User, name: str) -> None:
        super().__init__(user, name)
        self.directory = pathlib.Path(tempfile.mkdtemp(dir=user.shared_claim("records")))
        shutil.copytree(PROGRAMS, self.directory, dirs_exist_ok=True)
        self.directory.chmod(0o777)
        self.path_in_pod = f"/records/{self.directory.name}"

    def start(self, program: str = "marks.py", *arguments: str, **values: object) -> None:
        command = ["python", f"{self.path_in_pod}/{program}", self.path_in_pod, *arguments]
        # Compression would put noise on the weights of unread samples.
        exact = {} if values.get("ddp") else {"job": {"exchange": {"tune": "none"}}}
        self.install(command=command, volumes=[RECORDS_VOLUME], volumeMounts=[RECORDS_MOUNT], **exact | values)

    def steps(self, since: float = 0) -> list[Step]:
        steps = [
            Step(path.stem, *map(float, line.split()))
            for path in self.directory.glob("*.steps")
            for line in path.read_text().split("\n")[:-1]
        ]
        return sorted((step for step in steps if step.time >= since), key=lambda step: step.time)

    def trains_on(self, workers: int, steps: int = 30) -> None:
        """Waits until so many workers have each taken so many more steps in a group of that size."""
        since = time.time()

        def has_trained() -> bool:
            assert self.outcome() is None
            hosts = [step.host for step in self.steps(since) if step.workers == workers]
            return sum(hosts.count(host) >= steps for host in set(hosts)) >= workers

        self.cluster.wait_for(has_trained, f"{self.name} to train on {workers} workers")

    def samples_read(self) -> float:
        return sum(step.samples for step in self.steps())

    def hurry(self) -> None:
        (self.directory / "hurry").touch()

    def pull_model(self, file: str) -> bytes:
        self.user.run(f"cd {self.directory} && ggctl model pull {self.name}")
        return (self.directory / file).read_bytes()

    def weights(self) -> list[float]:
        """Returns the values of the only tensor in the model of marks.py."""
        model = self.pull_model("model.safetensors")
        header_bytes = 8 + int.from_bytes(model[:8], "little")
        return array.array("f", model[header_bytes:]).tolist()
