# SPDX-License-Identifier: Apache-2.0
"""Script jobs under every algorithm, and under many faults: TEST_FAULTS of them, drawn by GG_SEED."""

import collections
import itertools
import os
import random
import signal
import time

import pytest
import test_groups
from script_cluster import ScriptCluster, finals, unread, wait_for, witness
from test_cluster import FRESH, local_run
from test_mirror import DILOCO, copies_for_the_same_bits

pytestmark = pytest.mark.long


@pytest.mark.parametrize(
    "fields",
    [
        *(
            {"exchange__algorithm": name}
            for name in ("local-sgd", "cocod", "sign-mean", "d-psgd", "ad-psgd", "sgp", "gosgd", "easgd")
        ),
        {"exchange__algorithm": "none"},
        {"exchange__payload": "gradients", "exchange__average_every": 8},
        {"exchange__overlap": "layerwise", "exchange__encoding": "bf16"},
        FRESH,
        {**FRESH, "exchange__fragments": 2},
        {**FRESH, "exchange__overlap": "step"},
        {"exchange__payload": "gradients", "exchange__average_every": 8, "exchange__encoding": "topk"},
    ],
    ids=lambda fields: "-".join(map(str, fields.values())),
)
def test_every_algorithm_learns(tmp_path, fields):
    result, _ = local_run(3, witness(tmp_path, "--samples", 1200, "--norm"), **fields)
    assert result["logged"]["accuracy"] > 0.95
    assert unread(tmp_path, 1200, 3) == []
    assert finals(tmp_path) == [finals(tmp_path)[0]] * 3


@pytest.mark.parametrize(
    "exchange",
    [
        {"algorithm": "gossip-grad", "payload": "weights"},  # This device has no codec for fresh partners.
        *({"algorithm": name} for name in ("cocod", "d-psgd", "none")),
        {"algorithm": "sgp", "overlap": "none"},  # with overlap, it depends on timing
        {"algorithm": "easgd", "asynchronous": "false"},
        {"payload": "gradients", "average_every": 8},
        {"period": 4, "outer_optimizer": "heavy-ball"},
        {**DILOCO, "fragments": 4},
    ],
    ids=lambda fields: "-".join(map(str, fields.values())),
)
def test_weights_on_a_device_get_the_same_bits(tmp_path, exchange):
    assert copies_for_the_same_bits(tmp_path, exchange, checkpoint__folder=tmp_path).any()


def freeze(pid, seconds):
    os.kill(pid, signal.SIGSTOP)
    time.sleep(seconds)
    os.kill(pid, signal.SIGCONT)


def inject(cluster, fault, victim):
    worker, script = cluster.process_of[victim], cluster.script_of(victim)
    if script is None:
        raise ProcessLookupError
    if fault == "kill-coordinator":
        cluster.process_of["c"].kill()
        cluster.process_of["c"].wait()
        cluster.start_coordinator()
    elif fault == "stall-script":
        freeze(script, 1.5)
    elif fault == "stall-worker":
        freeze(worker.pid, 1)
    elif fault == "freeze-worker":  # beyond its lease
        freeze(worker.pid, 4)
    else:
        os.kill(
            script if fault == "kill-script" else worker.pid,
            signal.SIGTERM if fault == "terminate-worker" else signal.SIGKILL,
        )
        cluster.start_worker(*cluster.flags)


FAULTS = (
    "kill-worker",
    "kill-script",
    "terminate-worker",
    "freeze-worker",
    "stall-worker",
    "stall-script",
    "kill-coordinator",
)


def inject_until_over(cluster, draw, injected):
    cluster.wait_for_step("job", 5)

    def training():
        """Members that have the model, if there are enough to lose one; True when the job is over."""
        status = cluster.status("job")
        names = [w["name"] for w in status["workers"] if w["state"] == "running" and w["step"] > 0]
        names = [name for name in names if cluster.process_of[name].poll() is None]
        return status["state"] in ("Succeeded", "Failed") or (len(names) >= 3 and names)

    while (members := wait_for(training, "three members that train", every=0.3)) is not True:
        fault = draw.choice(FAULTS)
        try:
            inject(cluster, fault, draw.choice(members))
        except (ProcessLookupError, FileNotFoundError):  # the job has just ended there
            continue
        injected[fault] += 1
        time.sleep(draw.uniform(0.3, 1.2))


FAULTED = [FRESH, *({"exchange__algorithm": name} for name in ("sign-mean", "gossip-grad", "allreduce", "local-sgd"))]


@pytest.mark.early
def test_jobs_survive_faults_with_every_sample_read(tmp_path):
    draw = random.Random(int(os.environ.get("GG_SEED", "1")))
    wanted, injected = int(os.environ.get("TEST_FAULTS", "200")), collections.Counter()
    samples, epochs = 2400, 12
    for number in itertools.count():
        if injected.total() >= wanted:
            break
        out = tmp_path / str(number)
        fields = dict(FAULTED[number % len(FAULTED)])
        if number % 3 == 2:
            fields["checkpoint__folder"] = out
        with ScriptCluster(4) as cluster:
            command = witness(out, "--samples", samples, "--epochs", epochs, "--loaders", 1, "--sleep", 0.04)
            cluster.submit("job", command, 4, **fields)
            inject_until_over(cluster, draw, injected)
            status = cluster.outcome("job")
        assert unread(out, samples, epochs) == [], fields
        assert status["result"]["logged"]["accuracy"] > 0.95
        print(f"job {number} {fields}: {dict(injected)}", flush=True)


@pytest.mark.early
def test_groups_with_16_bit_weights_survive_faults(tmp_path):
    draw, injected = random.Random(int(os.environ.get("GG_SEED", "1"))), collections.Counter()
    while injected.total() < int(os.environ.get("TEST_FAULTS", "200")):
        out = tmp_path / str(injected.total())
        command = test_groups.script(out, draw.choice(["fsdp", "ddp"]), "bfloat16", 40)
        (out / "slow").touch()
        with ScriptCluster(3) as cluster:
            cluster.submit("job", command, 3, script__processes=2, checkpoint__folder=out, checkpoint__every_epochs=4)
            inject_until_over(cluster, draw, injected)
            cluster.outcome("job")
        assert test_groups.unread(out, 40) == 0
        assert test_groups.notes(out, "evaluated")[-1][1] < 0.02
        print(dict(injected), flush=True)
