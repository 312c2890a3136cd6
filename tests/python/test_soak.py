# SPDX-License-Identifier: Apache-2.0
"""Two users run 300 short jobs while machines are replaced and revoked, disks fill, and the coordinator dies.

SOAK_SEED chooses the jobs and the faults.
"""

import itertools
import json
import os
import random
import re
import shutil
from pathlib import Path

import pytest
from rented import OBSTACLE, ROOT, Cloud, from_guide, until

JOBS = 300
BATCH = 10  # Each batch of jobs has one fault.
WORKERS = 3
SECRET = "made-up-soak-4711"
FINAL = ("Succeeded", "Failed", "Cancelled")
BUILT_IN = """apiVersion: gossipgrad.dev/v1
kind: TrainingJob
metadata: {name: built-in}
spec:
  model: {name: mlp, hidden: [8], output: ~/model.safetensors}
  data: {format: synthetic, train_samples: 512, test_samples: 64}
  train: {epochs: 1}
"""
UPLOADED = "--upload project --secret KEY --set model.output=out"
# Each kind has its share of the jobs, its arguments, and a line of its log.
KINDS = {
    "built-in": (40, "-f built-in.yaml", "job finished"),
    "shell": (52, f"{UPLOADED} --ddp -- sh -c 'echo the key is $KEY; sleep 0.3; mkdir -p out; date >out/a'", "is ***"),
    "ddp": (3, f"{UPLOADED} --ddp --set checkpoint.folder=saved -- python unattended.py", "is ***"),
    "script": (5, f"{UPLOADED} --upload-checkpoints -- python unattended.py", "is ***"),
}


class Soak:
    def __init__(self, cloud, seed):
        self.cloud = cloud
        self.random = random.Random(seed)
        self.names = (f"box{number}" for number in itertools.count())
        self.workers = [self.add_worker() for _ in range(WORKERS)]
        self.users = [self.add_user(name) for name in ("ada", "bob")]
        self.kinds = {}  # By the job's name.
        self.succeeded = set()  # All that have ever said so.
        self.usage = []  # The coordinator's pid, kilobytes and descriptors after each batch.

    def add_worker(self):
        return self.cloud.add_worker(next(self.names), set_up="mkdir .cache; mount -t tmpfs -o size=32M disk .cache")

    def add_user(self, name):
        user = self.cloud.rent(name)
        user.env["KEY"] = SECRET
        user.run(self.cloud.laptop.run("ggctl join-command --role submit").splitlines()[-1])
        (user.home / "project").mkdir()
        shutil.copy(ROOT / "tests/python/scripts/unattended.py", user.home / "project")
        (user.home / "built-in.yaml").write_text(BUILT_IN)
        return user

    def submit(self):
        name = f"job-{len(self.kinds)}"
        (self.kinds[name],) = self.random.choices(list(KINDS), [kind[0] for kind in KINDS.values()])
        flags = f"--name {name} --workers {self.random.choice([1, 1, 2])} {KINDS[self.kinds[name]][1]}"
        self.random.choice(self.users).run(f"ggctl submit {flags}")

    def statuses(self):
        jobs = json.loads(self.cloud.laptop.run("ggctl get jobs -o json"))["items"]
        return {job["metadata"]["name"]: job["status"] for job in jobs}

    def await_batch(self):
        for name in list(self.kinds)[-BATCH:]:
            until(lambda name=name: self.cloud.status(name)["state"] in FINAL, f"the end of {name}")
            if self.cloud.status(name)["state"] == "Succeeded":
                self.succeeded.add(name)

    def measure(self):
        process = Path("/proc", str(self.cloud.coordinator.pid))
        memory = int(re.search(r"RssAnon:\s+(\d+)", (process / "status").read_text())[1])
        self.usage.append((process.name, memory, len(os.listdir(process / "fd"))))

    def take_worker(self):
        return self.workers.pop(self.random.randrange(WORKERS))

    def replace(self):
        self.take_worker().power_off()
        self.workers.append(self.add_worker())

    def revoke(self):
        machine = self.take_worker()
        self.cloud.laptop.run("ggctl revoke " + machine.await_log(r"worker=(\S+)")[1])
        assert machine.worker.wait(60) == 77
        assert "was revoked" in machine.run(self.cloud.join, check=False)
        machine.kill()
        self.cloud.join = self.cloud.laptop.run("ggctl join-command").splitlines()[-1]
        self.workers.append(self.add_worker())

    def fill_worker(self):
        machine = self.random.choice(self.workers)
        machine.run("cat /dev/zero >.cache/ballast", check=False)
        self.await_batch()
        machine.run("rm .cache/ballast")

    def fill_coordinator(self):
        self.cloud.server.run("truncate -s 100G cluster/store.db.files/ballast")
        self.await_batch()
        self.cloud.server.run("rm cluster/store.db.files/ballast")

    def await_coordinator(self):
        self.cloud.laptop.run("timeout 60 sh -c 'until ggctl get workers; do sleep 0.2; done'")

    def kill_coordinator(self):
        self.cloud.restart_coordinator()
        self.await_coordinator()

    def restore_coordinator(self):
        cloud = self.cloud
        cloud.laptop.run("ggctl admin snapshot --out backup")
        cloud.coordinator.kill()
        cloud.coordinator.wait()
        cloud.server.run("rm -r cluster; mkdir cluster")
        shutil.copy(cloud.laptop.home / "backup", cloud.server.home / "cluster/store.db")
        cloud.coordinator = cloud.server.start(from_guide("--state-dir"))
        self.await_coordinator()

    def faults(self):
        """The coordinator lives through the second half, so that its growth shows."""
        half = JOBS // BATCH // 2
        common = [self.replace, self.revoke, self.fill_worker] * half
        first = [self.restore_coordinator, self.fill_coordinator, *[self.kill_coordinator] * 3, *common][:half]
        return self.random.sample(first, half) + self.random.sample(common, half)


@pytest.mark.long
@pytest.mark.skipif(bool(OBSTACLE), reason=str(OBSTACLE))
@pytest.mark.early
def test_every_job_ends_and_every_success_keeps_its_model_and_its_log(tmp_path):
    with Cloud(tmp_path) as cloud:
        cloud.open()
        soak = Soak(cloud, int(os.environ.get("SOAK_SEED", "1")))
        for fault in soak.faults():
            for _ in range(BATCH):
                soak.submit()
            fault()
            soak.await_batch()
            soak.measure()
        for machine in soak.workers:
            machine.power_off()
        statuses = soak.statuses()
        print(*(f"{name}: {each['reason']}" for name, each in statuses.items() if name not in soak.succeeded), sep="\n")
        print(f"{len(soak.succeeded)} of {len(statuses)} succeeded; the coordinator used {soak.usage}")
        assert len(statuses) == JOBS
        assert len(soak.succeeded) > 0.9 * JOBS
        assert not any("the uploaded directory: cannot write" in each["reason"] for each in statuses.values())
        for name in sorted(soak.succeeded):
            said = cloud.laptop.run(f"ggctl model pull {name} --out {name}/ && ggctl logs {name} | tee -a logs")
            assert KINDS[soak.kinds[name]][2] in said, name
        cloud.laptop.run("ggctl get jobs -o yaml >jobs; ggctl debug bundle --out b.tar.gz && tar xzf b.tar.gz")
        assert [file for file in tmp_path.rglob("*") if file.is_file() and SECRET.encode() in file.read_bytes()] == []
    # The last hundred jobs are kept for a week, and may take that much memory each.
    (pid, memory, descriptors), last = soak.usage[-11], soak.usage[-1]
    assert last[0] == pid
    assert last[1] - memory < 100 * 50
    assert last[2] - descriptors < 8
