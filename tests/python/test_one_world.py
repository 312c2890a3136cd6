# SPDX-License-Identifier: Apache-2.0
"""A framework's world and state are the job's, from its first line on and through faults (scripts/one_world.py)."""

import subprocess
import sys

import pytest
from safetensors.torch import load_file
from script_cluster import ROOT
from test_cluster import local_run

SCRIPT = [sys.executable, ROOT / "tests/python/scripts/one_world.py"]


def run(out, kind, **fields):
    """Returns the lines of a file that the script has written."""
    result, said = local_run(2, [*SCRIPT, kind], script__directory=out, **fields)
    assert "ScriptWarning" not in said, result["warnings"]
    return lambda name: (out / name).read_text().splitlines()


@pytest.mark.parametrize("processes", [0, pytest.param(2, marks=pytest.mark.long)])
@pytest.mark.plain  # Here the package is imported before the framework.
def test_accelerates_logs_saves_and_evaluations_continue_on_a_successor(tmp_path, processes):
    lines = run(tmp_path, "accelerate_loses_its_main_process", script__processes=processes)
    assert lines("cache") == [str(2 * processes or 2)] and len(set(lines("scores"))) == 1
    assert lines("log") == [f"{epoch} True" for epoch in range(4)]
    assert sorted(path.name for path in tmp_path.glob("project/*/*")) == [f"checkpoint_{n}" for n in range(4)]


def test_what_lightnings_hooks_and_callbacks_keep_is_resumed_and_exported(tmp_path):
    fields = {"exchange__algorithm": "allreduce", "model__output": tmp_path / "model.safetensors"}
    lines = run(tmp_path, "lightning_keeps_state_in_hooks", checkpoint__folder=tmp_path, **fields)
    assert len(lines("cache")) == len(lines("first")) == 1
    checkpoint = next(tmp_path.glob("*/checkpoint-000003*"))
    run(tmp_path, "lightning_keeps_state_in_hooks", checkpoint__resume_from=checkpoint, **fields)
    assert lines("result") == lines("result")[:1] * 4
    assert lines("result")[0].split()[:2] == ["24", f"{load_file(fields['model__output'])['net.0.weight'].sum():.4f}"]


def test_a_second_training_survives_a_loss_in_an_evaluation_and_resumes(tmp_path):
    kind = "trainer_loses_its_main_process_in_a_second_training"
    lines = run(tmp_path, kind, checkpoint__folder=tmp_path / "saved")
    assert lines("result") == ["10 True True"] and (tmp_path / "stage-1/checkpoint-5/trainer_state.json").exists()
    (tmp_path / "died").unlink()  # it would die again if it repeated that step
    run(tmp_path, kind, checkpoint__resume_from=next(tmp_path.glob("saved/*")))
    assert lines("result") == ["10 True True"] * 3


def test_a_lost_worker_leaves_the_scale_of_a_trainers_losses(tmp_path):
    lines = run(tmp_path, "trainer_scales_its_loss_by_the_world_size")
    # DDP on two ranks doubles only the batch's mean. A Trainer that was not prepared trains alone.
    assert lines("result") == ["loss 3.0 3.0", "eval_loss 3.0 3.0", "unprepared 2.0"]


def test_a_look_at_a_batch_and_a_break_do_not_end_the_training(tmp_path):
    lines = run(tmp_path, "accelerate_peeks_and_ends_its_epochs_early")
    assert [line.split()[:2] for line in sorted(set(lines("result")))] == [["0", "10"], ["1", "20"], ["2", "30"]]
    subprocess.run([*SCRIPT, "accelerate_peeks_and_ends_its_epochs_early"], cwd=tmp_path, check=True, timeout=120)
    assert lines("result")[-1].split()[:2] == ["2", "15"]


@pytest.mark.long
def test_schedules_follow_the_job_with_smaller_batches_and_a_lost_share_is_predicted_again(tmp_path):
    lines = run(tmp_path, "lightning_has_a_slow_main_process_and_then_loses_it")
    assert lines("steps-0") == lines("steps-1") and lines("predicted") == ["True"]
    counts = [[*map(int, line.split()[:3])] for line in sorted(set(lines("result")))]
    assert counts == [[12 * epoch, epoch, 12 * epoch] for epoch in range(1, 5)]
