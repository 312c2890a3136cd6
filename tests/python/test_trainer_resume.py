# SPDX-License-Identifier: Apache-2.0
"""GOSSIPGRAD_RESUME=1 for an unchanged Trainer. The oracle is the same program, undisturbed and without the package."""

import os
import shutil

import pytest
from ddp_ranks import run_ranks
from trainer_records import Records

pytest.importorskip("transformers")
long = pytest.mark.long
STOPPED = 143
ALL_STEPS = list(range(1, 25))  # With two ranks, an epoch has ten.
EVALUATES = {"eval_strategy": "steps", "eval_steps": 5}
BEST = {**EVALUATES, "save_strategy": "best", "metric_for_best_model": "loss", "greater_is_better": True}
FSDP = {"fsdp": True, "fsdp_config": {"version": 2, "state_dict_type": "SHARDED_STATE_DICT"}}


def train(directory, code=0, disks=(".", "."), mode="auto", **options):
    records = Records(directory)
    machines = [directory / disk for disk in disks]
    run_ranks(records.command(**options), machines, code=code, GOSSIPGRAD_DDP=mode, GOSSIPGRAD_RESUME=1)
    return records


@pytest.fixture(scope="module")
def undisturbed(tmp_path_factory):
    runs = {}

    def get(**options):
        if str(options) not in runs:
            runs[str(options)] = train(tmp_path_factory.mktemp("undisturbed"), **options | {"mode": ""})
        return runs[str(options)]

    return get


def assert_same(records, oracle):
    assert records.samples() == oracle.samples()
    assert records.distance(oracle) < 1e-6


@pytest.mark.parametrize(
    ("notice", "resumes_at", "options"),
    [
        pytest.param(["step_end", 12], 13, {}, id="step"),
        pytest.param(["step_end", 24], 24, {}, id="last-step"),
        pytest.param(["train_begin", 0], 0, {}, id="before-training", marks=long),
        pytest.param(["save", 8], 8, {"save_total_limit": 1}, id="save", marks=long),
        pytest.param(["step_end", 9], 10, {"eval_strategy": "epoch"}, id="end-of-epoch", marks=long),
        pytest.param(["prediction_step", 5], 5, EVALUATES, id="evaluation", marks=long),
        pytest.param(["step_end", 14], 16, BEST, id="saves-only-the-best", marks=long),
        pytest.param(["step_end", 3], 4, {"save_strategy": "no", "mode": "off"}, id="no-saves-and-off", marks=long),
        pytest.param(["train_end", 24], 24, {"save_strategy": "no"}, id="after-training", marks=long),
        pytest.param(["step_end", 3], 3, {"disks": ["."]}, id="one-rank", marks=long),
        pytest.param(["step_end", 3], 4, {"disks": "ab", "save_on_each_node": True}, id="private-disks", marks=long),
        pytest.param(["step_end", 3], 4, {"restore_callback_states_from_checkpoint": True}, id="states", marks=long),
        pytest.param(["step_end", 3], 4, FSDP, id="fsdp2", marks=long),
    ],
)
def test_a_notice_to_one_rank_and_its_loaders_costs_no_step(tmp_path, undisturbed, notice, resumes_at, options):
    train(tmp_path, STOPPED, notice=notice, **options)
    assert not (tmp_path / "weights").exists()
    records = train(tmp_path, **options)
    assert records.steps("train_begin") == [0, resumes_at]
    assert records.steps() == ALL_STEPS
    assert records.steps("evaluate") == undisturbed(**options).steps("evaluate")
    assert_same(records, undisturbed(**options))


@long
@pytest.mark.parametrize("options", [EVALUATES, EVALUATES | FSDP], ids=["ddp", "fsdp2"])
def test_a_long_evaluation_is_abandoned(tmp_path, undisturbed, options):
    records = train(tmp_path, STOPPED, notice=["prediction_step", 5], evaluation_seconds=1.5, **options)
    assert (records.steps("evaluate"), records.steps("save")) == ([], [5])
    assert_same(train(tmp_path, **options), undisturbed(**options))


@long
@pytest.mark.parametrize("method", ["spawn", "forkserver"])
def test_loaders_of_any_start_method_outlast_a_notice(tmp_path, method):
    options = {"dataloader_multiprocessing_context": method, "evaluation_seconds": 0.1, **EVALUATES}
    assert train(tmp_path, STOPPED, disks=["."], notice=["prediction_step", 5], **options).steps("save") == [5]


@long
def test_no_further_step_follows_a_slow_one(tmp_path):
    (tmp_path / "slow").write_text("2.1")
    assert train(tmp_path, STOPPED, notice=["step_end", 2]).steps("save") == [2]


@long
def test_the_programs_handler_runs_after_the_save_and_cannot_claim_success(tmp_path):
    options = {"has_handler": True, "resume": True, "dataloader_persistent_workers": True}
    records = train(tmp_path, STOPPED, notice=["step_end", 3], **options)
    assert records.events("handler")[0]["time"] > records.events("save")[-1]["time"]


@pytest.mark.parametrize(
    ("file", "resume", "has_manifest"),
    [
        ("rng_state_1.pth", True, False),
        pytest.param("model.safetensors", "last", False, marks=long),
        pytest.param("trainer_state.json", None, False, marks=long),
        pytest.param("optimizer.pt", None, True, marks=long),
    ],
)
def test_a_torn_checkpoint_is_skipped(tmp_path, undisturbed, file, resume, has_manifest):
    source = train(tmp_path / "first") if has_manifest else undisturbed()
    shutil.copytree(source.directory / "out", tmp_path / "out")
    torn = tmp_path / "out/checkpoint-24" / file
    os.truncate(torn, torn.stat().st_size - 30)
    records = train(tmp_path, resume=resume)
    assert records.steps("train_begin") == [16]
    assert records.distance(undisturbed()) < 1e-6


@long
def test_a_checkpoint_that_the_program_names_holds_until_a_later_one_descends_from_it(tmp_path):
    train(tmp_path)
    train(tmp_path, STOPPED, resume="out/checkpoint-8", notice=["step_end", 11])
    assert train(tmp_path, resume="out/checkpoint-8").steps("train_begin") == [0, 8, 12]


@long
def test_a_second_training_does_not_resume_from_the_first(tmp_path):
    assert train(tmp_path, trainings=2).steps() == ALL_STEPS * 2


@long
def test_ranks_without_a_common_checkpoint_fail_with_the_remedy(tmp_path, capfd):
    train(tmp_path, STOPPED, disks="ab", notice=["step_end", 3])
    assert "some machines do not see" in capfd.readouterr().err
    train(tmp_path, 1, disks="ab")
    assert "no checkpoint in common" in capfd.readouterr().err
    assert (tmp_path / "a/out/checkpoint-4").exists()


@long
def test_checkpoints_without_an_optimizer_are_refused(tmp_path, capfd):
    train(tmp_path, 1, save_only_model=True)
    assert "set save_only_model=False" in capfd.readouterr().err


@pytest.mark.parametrize("resumes", [0, pytest.param(1, marks=long)])
def test_a_job_hears_of_each_step_and_save(tmp_path, undisturbed, resumes):
    shutil.copytree(undisturbed().directory / "out/checkpoint-8", tmp_path / "out/checkpoint-8")
    records = Records(tmp_path)
    command = records.command(resume=True)
    ((start, *rest),) = run_ranks(command, [tmp_path], 2, hello={}, GOSSIPGRAD_RESUME=resumes)
    assert start == {"op": "start", "loaded": True, "first_step": 8, "total_steps": 24, "saves_on_notice": resumes}
    expected = [(step, "next") for step in ALL_STEPS[8:]] + [(16, "saved"), (24, "saved")]
    assert [(each["step"], each["op"]) for each in rest] == sorted(expected)
    assert [each["step"] for each in rest if "loss" in each.get("logged", ())] == [12, 16, 20, 24]
    assert records.distance(undisturbed()) < 1e-6
    assert (tmp_path / "out/checkpoint-24/gossipgrad.json").exists() == resumes
