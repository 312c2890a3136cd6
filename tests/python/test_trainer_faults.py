# SPDX-License-Identifier: Apache-2.0
"""A real Trainer with loader processes goes through faults, on a cluster with private disks and under ggrun."""

import os
import subprocess
import sys

import pytest
from ddp_ranks import run_ranks
from script_cluster import reserve_port, wait_for
from trainer_faults import MACHINES, SAVE_STEPS, Fault, Job, draw_faults, options_for, suffer
from trainer_records import Records


@pytest.mark.long
@pytest.mark.early
def test_faults_change_neither_samples_nor_weights(tmp_path):
    faults = draw_faults(["notice", "kill", "freeze", "coordinator"], 5, int(os.environ.get("TEST_SEED", 1)))
    undisturbed = Records(tmp_path / "undisturbed")
    run_ranks(undisturbed.command(**options_for(faults)), [undisturbed.directory] * MACHINES, GOSSIPGRAD_DDP="")
    lost_steps = 0
    with Job(tmp_path) as job:
        job.start(options_for(faults))
        for fault in faults:
            cost = suffer(job, fault)
            print(fault, cost)
            # A kill may come before the last save is uploaded.
            assert cost.steps <= {"kill": 2 * SAVE_STEPS, "freeze": SAVE_STEPS}.get(fault.kind, 0), fault
            lost_steps += cost.steps
        job.ggctl("wait", "job")
        progress = job.status("job")["progress"]
        assert not [each for each in job.status("job")["events"] if "loaded nothing" in each["message"]]
    print(f"lost {lost_steps} steps; the weights differ by {job.records.distance(undisturbed):.2g}; {progress}")
    restarts = sum(fault.kind != "coordinator" for fault in faults)
    assert len(job.records.steps("train_begin")) == 1 + restarts
    assert job.records.samples() == undisturbed.samples()
    assert job.records.distance(undisturbed) < 1e-5
    assert progress["bits"] == 32
    assert progress["lost_steps"] == pytest.approx(lost_steps, abs=restarts)


@pytest.mark.long
@pytest.mark.parametrize(
    "launcher",
    [
        pytest.param(["sh", "-c", '"$@"; exit $?', "sh"], id="shell"),
        pytest.param([sys.executable, "-m", "torch.distributed.run", "--no-python"], id="torchrun"),
    ],
)
@pytest.mark.plain  # The notice goes to the program's process group, with its loaders.
def test_a_notice_costs_no_step_behind_a_launcher_and_with_compression(tmp_path, launcher):
    with Job(tmp_path) as job:
        job.start({"max_steps": 30, "save_strategy": "no"}, launcher, mode="compress")
        assert suffer(job, Fault("notice", step=12, rank=0)).steps == 0
        job.ggctl("wait", "job")
        assert job.status("job")["progress"]["bits"] <= 8
        assert "without TLS" not in job.ggctl("logs", "job")


@pytest.mark.long
@pytest.mark.plain  # torchrun signals the process group of each rank.
def test_ggrun_saves_on_sigterm_and_resumes(tmp_path):
    records = Records(tmp_path)
    (tmp_path / "slow").write_text("0.2")
    command = ["ggrun", "--nproc-per-node=2", f"--master-port={reserve_port()}", *records.command()[1:]]
    environment = os.environ | {"GOSSIPGRAD_RESUME": "1", "GOSSIPGRAD_DDP": "compress", "GLOO_SOCKET_IFNAME": "lo"}
    with subprocess.Popen(command, cwd=tmp_path, env=environment) as first:
        try:
            wait_for(lambda: 11 in records.steps(), "step 11", seconds=180, every=0.1)
        finally:
            first.terminate()
        assert first.wait(60) != 0
    subprocess.run(command, cwd=tmp_path, env=environment, check=True, timeout=180)
    assert records.steps() == list(range(1, 25))
