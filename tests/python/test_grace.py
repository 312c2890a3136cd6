# SPDX-License-Identifier: Apache-2.0
"""A script whose handler only notes SIGTERM keeps its loop until it has acted on the signal."""

import json
import os
import signal
import sys
from pathlib import Path

import pytest
from script_cluster import ScriptCluster, wait_for

pytestmark = pytest.mark.long

# It saves 25 steps after the signal, which is in a later epoch or round.
SCRIPT = """
import json, os, pathlib, signal, sys, time
import torch
import gossipgrad

out, loop, ending = pathlib.Path(sys.argv[1]), *sys.argv[2:]
caught = []
signal.signal(signal.SIGTERM, lambda *_: caught.append(1))
model = torch.nn.Linear(1, 1)
optimizer = torch.optim.SGD(model.parameters(), lr=0.01)
job = gossipgrad.join(model, optimizer)

def batches():
    if loop == "steps":
        yield from job.steps(10000)
    loader = job.loader(range(20), epochs=1000)
    for _ in job.rounds() if loop == "rounds" else job.epochs():
        yield from loader
        job.agree(0)

biases = []
for _ in batches():
    optimizer.zero_grad()
    model.bias.sum().backward()
    optimizer.step()
    if job.step > 2:
        (out / f"training-{os.getpid()}").touch()
    time.sleep(0.02)
    biases += [model.bias.item()] * len(caught)
    if len(biases) == 25:
        break
if ending == "finish":
    job.finish()
(out / f"saved-{os.getpid()}").write_text(json.dumps({"writer": job.is_writer, "moved": biases[0] - biases[-1]}))
"""
TRAINER = """
import os, pathlib, sys, time
import torch, transformers
import gossipgrad.transformers

class Net(torch.nn.Linear):
    def forward(self, x):
        if trainer.state.global_step > 2:
            pathlib.Path(sys.argv[1], f"training-{os.getpid()}").touch()
        time.sleep(0.02 if trainer.is_world_process_zero() else 0)
        return {"loss": super().forward(x).square().mean()}

args = transformers.TrainingArguments(
    sys.argv[1], use_cpu=True, report_to="none", max_steps=50000, save_steps=50000, enable_jit_checkpoint=True
)
trainer = transformers.Trainer(Net(1, 1), args, train_dataset=[{"x": torch.ones(1)}] * 800)
gossipgrad.transformers.prepare(trainer).train()
"""


def give_notice(cluster: ScriptCluster, out: Path, workers: list[str], scripts_too: bool = True) -> None:
    wait_for(lambda: len(list(out.glob("training-*"))) == len(cluster.workers), "the training", seconds=120)
    scripts = [cluster.script_of(name) for name in workers if scripts_too]
    for pid in scripts + [cluster.process_of[name].pid for name in workers]:
        os.kill(pid, signal.SIGTERM)
    for name in workers:
        cluster.process_of[name].wait(15)  # A handover would take longer.


@pytest.mark.parametrize(
    ("algorithm", "loop", "ending", "size", "leaving", "scripts_too"),
    [
        ("sign-mean", "rounds", "finish", 2, ["w1"], True),
        ("allreduce", "epochs", "exit", 2, ["w0"], False),
        ("gossip-grad", "steps", "finish", 2, ["w0", "w1"], True),
        ("gossip-grad", "rounds", "finish", 1, ["w0"], True),
        ("gossip-grad", "epochs", "exit", 1, ["w0"], True),
    ],
)
def test_a_script_saves_after_a_notice_and_does_not_end_the_job(
    tmp_path: Path, algorithm: str, loop: str, ending: str, size: int, leaving: list[str], scripts_too: bool
) -> None:
    (tmp_path / "train.py").write_text(SCRIPT)
    with ScriptCluster(size, flags=("--cache-dir", str(tmp_path / "cache"))) as cluster:
        command = [sys.executable, str(tmp_path / "train.py"), str(tmp_path), loop, ending]
        cluster.submit("job", command, size, exchange__algorithm=algorithm)
        if size == 1:  # The worker trains on for a spare, which never gets the model.
            wait_for(lambda: list(tmp_path.glob("training-*")), "the training")
            (tmp_path / "stall").write_text("sleep 60")
            cluster.spawn_worker("spare", *cluster.flags, "--script-wrapper", f"/bin/sh {tmp_path / 'stall'}")
            wait_for(lambda: "registered" in cluster.log_of("spare").read_text(), "the spare")
        give_notice(cluster, tmp_path, leaving, scripts_too)
        assert cluster.status("job")["state"] not in ("Succeeded", "Failed"), cluster.last_words()
    saved = [json.loads(path.read_text()) for path in tmp_path.glob("saved-*")]
    assert [each["moved"] for each in saved] == pytest.approx([0.24] * len(leaving), abs=0.04)
    assert any(each["writer"] for each in saved) == ("w0" in leaving)
    assert bool(list(tmp_path.glob("cache/**/*.safetensors"))) == (len(leaving) == size)


def test_a_trainer_leaves_only_complete_checkpoints_after_a_notice(tmp_path: Path) -> None:
    pytest.importorskip("transformers")
    (tmp_path / "train.py").write_text(TRAINER)
    with ScriptCluster(2, flags=("--cache-dir", str(tmp_path / "cache"))) as cluster:
        cluster.submit("job", [sys.executable, str(tmp_path / "train.py"), str(tmp_path)], 2, script__processes=1)
        give_notice(cluster, tmp_path, ["w1", "w0"])
    assert {(each / "trainer_state.json").exists() for each in tmp_path.glob("checkpoint-*")} == {True}
