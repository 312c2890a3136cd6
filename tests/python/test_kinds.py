# SPDX-License-Identifier: Apache-2.0
"""The scripts of scripts/kinds.py on real daemons: each gets DDP's result, or one warning that names the cause."""

import json
import sys

import pytest
from safetensors.torch import load_file
from script_cluster import ROOT, ScriptCluster, wait_for
from test_cluster import local_run


@pytest.fixture
def run(tmp_path):
    def results(*arguments, warnings=(), workers=2, **fields):
        command = [sys.executable, ROOT / "tests/python/scripts/kinds.py", tmp_path, *map(str, arguments)]
        result, _ = local_run(workers, command, **fields)
        assert len(result["warnings"]) == len(warnings), result["warnings"]
        for words in warnings:
            assert any(words in warning for warning in result["warnings"]), result["warnings"]
        return [json.loads(path.read_text()) for path in sorted(tmp_path.glob("result-*"))]

    return results


def test_all_start_from_rank_0_with_the_scripts_seed(run):
    own, kept, other = run("start", 5, "reseed"), run("start", 5, "keep"), run("start", 5, "reseed", train__seed=1)
    assert [result["own"] for result in own] == [0, 1]
    assert [result["joined"] for result in own] == [[[1], [0]]] * 2
    assert own[0]["ids"] == kept[0]["ids"] != other[0]["ids"]
    for generator in ("torch", "random"):
        assert own[0][generator] != own[1][generator]
        assert kept[0][generator] == kept[1][generator]


def test_a_stream_that_shards_itself_is_read_as_under_ddp_or_refused(run, tmp_path):
    assert run("sharding_stream", "endless") == [[0, 2, 4, 6], [1, 3, 5, 7]]
    command = [sys.executable, ROOT / "tests/python/scripts/kinds.py", tmp_path, "sharding_stream", "sized"]
    assert "shards or shuffles itself" in local_run(2, command, code=8)[1]


def test_first_weights_that_arrive_in_part_are_named(run):
    run("first_weights_break", warnings=["did not all reach"])


def test_an_optimizers_own_copy_of_the_weights_is_mixed(run):
    first, second = run("masters")
    assert first == pytest.approx(second, abs=0.01)
    assert first > 0.2


def test_the_log_and_the_average_of_rank_0_go_on_at_its_successor(run, tmp_path):
    assert run("successor", warnings=["started again from the top"]) == [[5, 5]]
    assert (tmp_path / "run/log").read_text().split() == ["epoch", *"01234"]


def test_a_large_object_that_all_update_travels_only_at_the_end(run):
    _, *others = run("large_averages", workers=3, exchange__algorithm="allreduce")
    seen = [(other["megabytes"][-2:], other["counts"], other["end"]) for other in others]
    assert seen == [([0.3, 0.3], [0, 1, 2, 3], 1)] * 2


@pytest.mark.long
def test_a_sharded_object_that_one_process_updates_is_named(run):
    run("sharded_averages", warnings=["FSDPPReLU is sharded"], workers=1, script__processes=2)
    run("sharded_averages", workers=1, script__processes=1)


@pytest.mark.parametrize(
    ("loop", "algorithm"), [("epochs", "allreduce"), pytest.param("rounds", "gossip-grad", marks=pytest.mark.long)]
)
def test_a_script_that_keeps_its_first_rank_saves_each_epoch_once(tmp_path, loop, algorithm):
    command = [sys.executable, ROOT / "tests/python/scripts/kept_rank.py", tmp_path, loop]
    result, _ = local_run(2, command, exchange__algorithm=algorithm)
    assert (tmp_path / "saves").read_text().split() == list("0123")
    assert ["started again" in warning for warning in result["warnings"]] == [True]


@pytest.mark.long
def test_a_successor_that_will_read_its_rank_again_is_not_restarted(run):
    assert True in run("idle_successor")


@pytest.mark.long
def test_a_successor_with_a_callback_logs_without_a_restart(run, tmp_path):
    run("told_successor")
    assert (tmp_path / "log").read_text().split() == list("012")


def test_the_writer_decides_when_all_stop(run):
    assert run("early_stop") == [{"step": 30, "ticks": [0, 7, 14, 21, 28]}] * 2


@pytest.mark.parametrize("end", ["break", pytest.param("last-epoch", marks=pytest.mark.long)])
def test_what_the_writer_loads_at_the_end_is_the_final_model_of_all(run, tmp_path, end):
    assert run("best_weights", end, model__output=tmp_path / "model.safetensors") == [[[[7], [3]]] * 2] * 2
    output = load_file(tmp_path / "model.safetensors")
    assert [output[name].unique().tolist() for name in ("weight", "bias")] == [[7], [3]]


@pytest.mark.parametrize(
    "habit",
    [
        "converts",
        "writer-dies",
        pytest.param("writer-finishes", marks=pytest.mark.long),
        "writer-finishes-then-gathers",
    ],
)
def test_a_job_ends_with_one_writer_and_one_model(run, tmp_path, habit):
    writers, models = zip(*run("ending", habit, model__output=tmp_path / "model.safetensors"), strict=True)
    assert sum(writers) == len(set(models)) == 1


def test_a_job_that_fails_in_its_final_average_leaves_a_replica(tmp_path, monkeypatch):
    monkeypatch.setenv("GOSSIPGRAD_LOCAL_RANK", "0")
    command = [sys.executable, ROOT / "tests/python/scripts/kinds.py", tmp_path, "ending", "dies-in-last-step"]
    with ScriptCluster(2) as cluster:
        cluster.submit("job", command, 2, workers__lost="fail", model__output=tmp_path / "model.safetensors")
        wait_for((tmp_path / "model.rank-0.safetensors").exists, "the replica", every=0.2)
        assert "model.rank-N.safetensors" in cluster.status("job")["reason"]
    assert load_file(tmp_path / "model.rank-0.safetensors").keys() == {"weight", "bias"}


def test_pruned_weights_end_at_exactly_zero(run):
    assert run("pruned", workers=3) == [512] * 3


def test_a_buffer_written_between_epochs_reaches_all_and_parted_weights_are_named(run):
    seen = run("own_writes", warnings=["weight differs between the workers"], exchange__algorithm="allreduce")
    assert seen == [[[0, 0], [1, 1]]] * 2


@pytest.mark.long
def test_every_worker_takes_every_step_even_with_gaps(run):
    assert [result["seen"] for result in run("straggler", "steps")] == [list(range(80))] * 2


@pytest.mark.parametrize("algorithm", ["gossip-grad", pytest.param("sign-mean", marks=pytest.mark.long)])
def test_rounds_end_once_beside_a_straggler(run, algorithm):
    fast, slow = run("straggler", "rounds", exchange__algorithm=algorithm)
    assert len(fast["seen"]) > len(slow["seen"])
    assert {*fast["seen"], *slow["seen"]} == set(range(3200))
    assert fast["ends"] == slow["ends"]
    assert fast["final"] == slow["final"] == fast["ends"][-1][1]
    assert [step for step, _ in fast["ends"]] == [25, 50, 75, 100]


@pytest.mark.long
def test_a_script_that_hangs_in_a_round_is_named_before_its_timeout(run):
    assert run("hangs", warnings=["the round cannot end: rank 1"], script__step_timeout_seconds=75) == [20]


@pytest.mark.long
def test_a_pause_is_not_slowness(run):
    assert run("pause") == [300, 300]


@pytest.mark.parametrize(
    ("name", "warnings", "fields"),
    [
        ("same_batches", ["identical updates"], {}),
        ("own_decisions", ["learning rates differ", "tracked Counter differs"], {}),
        ("hidden_copy", ["overwrites what was mixed"], {}),
        ("hidden_wrapper", ["inside a DistributedDataParallel"], {}),
        ("no_gradients", ["exchanged no gradients"], {"exchange__algorithm": "allreduce"}),
        ("no_gradients", ["only at the end"], {"exchange__algorithm": "local-sgd", "exchange__period": 50}),
        ("one_overflow", ["GradScalers have drifted"], {"exchange__payload": "gradients", "workers": 3}),
    ],
)
def test_what_stays_wrong_is_named_once(run, name, warnings, fields):
    run(name, warnings=warnings, **fields)
