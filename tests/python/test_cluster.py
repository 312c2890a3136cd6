# SPDX-License-Identifier: Apache-2.0
"""Script jobs on real daemons."""

import csv
import os
import subprocess
import sys

import pytest
from safetensors.torch import load_file
from script_cluster import BIN, Page, Run, ScriptCluster, finals, sets, steps_by_process, unread, wait_for, witness

import gossipgrad

FRESH = {"exchange__payload": "weights-momentum", "exchange__partners": 2, "exchange__encoding": "int8"}


def local_run(workers, command, code=0, seconds=120, **fields):
    run = Run("local", "run", "--workers", workers, "-o", "json", *sets(**fields), "--", *command)
    try:
        assert run.finish(seconds) == code, run.stderr()
        return run.json(), run.stderr()
    finally:
        run.close()


@pytest.mark.plain
def test_one_worker_equals_the_script_alone_bit_for_bit(tmp_path):
    subprocess.run(
        witness(tmp_path / "alone", "--norm"), check=True, timeout=300, env=dict(os.environ, OMP_NUM_THREADS="1")
    )
    model = tmp_path / "model.safetensors"
    result, said = local_run(
        1,
        witness(tmp_path / "one", "--norm"),
        workers__threads=1,
        model__output=model,
        checkpoint__folder=tmp_path,
        checkpoint__every_steps=20,
    )
    (final,) = finals(tmp_path / "one")
    assert [final] == finals(tmp_path / "alone")
    assert load_file(model)["0.weight"].flatten().tolist() == final["0.weight"]
    assert result["logged"]["accuracy"] > 0.9
    assert "trained as rank 0" in said


@pytest.mark.long
def test_allreduce_equals_ddp_within_rounding(tmp_path):
    subprocess.run(
        [
            sys.executable,
            "-m",
            "torch.distributed.run",
            "--nproc-per-node",
            "3",
            "--rdzv-backend",
            "c10d",
            "--rdzv-endpoint",
            "127.0.0.1:0",
            "--local-addr",
            "127.0.0.1",
            *witness(tmp_path / "ddp", "--mode", "ddp")[1:],
        ],
        check=True,
        timeout=600,
        env=dict(os.environ, GLOO_SOCKET_IFNAME="lo"),
    )
    local_run(3, witness(tmp_path / "ours"), exchange__algorithm="allreduce")
    ours, ddp = finals(tmp_path / "ours"), finals(tmp_path / "ddp")[0]
    assert ours == [ours[0]] * 3
    for name, values in ddp.items():
        assert ours[0][name] == pytest.approx(values, abs=1e-4), name


def test_an_exception_is_the_reason_of_the_job(tmp_path):
    result, said = local_run(2, witness(tmp_path, "--fail-at", 3), code=8)
    assert "ZeroDivisionError: the script's own fault" in result["reason"]
    assert "Traceback" in said


@pytest.mark.long
def test_a_seed_repeats_on_a_used_coordinator_but_not_after_a_resume(tmp_path):
    code = (
        "import sys, torch, gossipgrad; torch.manual_seed(0); m = torch.nn.Linear(2, 2); "
        "j = gossipgrad.join(m, torch.optim.SGD(m.parameters())); drawn = [torch.rand(1).item() for _ in j.steps(10)]; "
        "j.rank or open(sys.argv[1], 'w').write(f'{j.seed} {drawn[0]}')"
    )

    def numbers(name, **fields):
        cluster.submit(name, [sys.executable, "-c", code, str(tmp_path / name)], 2, **fields)
        cluster.outcome(name)
        return set((tmp_path / name).read_text().split())

    with ScriptCluster(2) as cluster:
        first = numbers("first")
        assert numbers("second", checkpoint__folder=tmp_path / "saved") == first
        assert not numbers("resumed", checkpoint__resume_from=min(tmp_path.glob("saved/*/checkpoint-*"))) & first


def test_the_loader_the_ends_of_rounds_and_evaluation_are_counted():
    """Rank 1 sleeps in its loader, and nothing but the round's end makes rank 0 wait for it."""
    code = (
        "import time, torch, gossipgrad; m = torch.nn.Linear(2, 2); "
        "j = gossipgrad.join(m, torch.optim.SGD(m.parameters())); "
        "loader = j.loader(range(80), collate_fn=lambda _: time.sleep(0.05 * j.rank)); "
        "[([0 for _ in loader], time.sleep(1)) for _ in j.rounds()]"
    )
    result, _ = local_run(2, [sys.executable, "-c", code], exchange__algorithm="none")
    # A busy host only lengthens the sleeps. progress_meter_test.cc has the exact ratio, with injected times.
    assert 0.7 / (1 + result["train_seconds"]) < result["evaluation_ratio"] < 1
    assert min(result["phase_seconds"][phase] for phase in ("data", "comm_wait")) > 0.3  # each is 1 s on average


def test_the_package_has_the_version_of_the_programs():
    assert gossipgrad.__version__ in subprocess.check_output([BIN / "gg-worker", "--version"], text=True).split()


def test_an_ecc_error_costs_only_its_worker():
    code = (
        "import torch, gossipgrad; m = torch.nn.Linear(2, 2); j = gossipgrad.join(m, torch.optim.SGD(m.parameters())); "
        "fail = lambda: torch._check(False, lambda: 'CUDA error: uncorrectable ECC error encountered'); "
        "[fail() for step in j.steps(20) if step == 3 and j.rank == 1]"
    )
    result, said = local_run(2, [sys.executable, "-c", code])
    assert result["state"] == "Succeeded" and "ECC error" in said


def test_an_ecc_error_before_join_leaves_the_job_to_a_spare(tmp_path):
    first = f"mkdir {tmp_path}/broken || exit 0; printf 'uncorrectable ECC error\\nadvice\\n' >&2; exit 1"
    with ScriptCluster(2) as cluster:
        cluster.submit("job", ["sh", "-c", f'({first}) && exec "$@"', "sh", *witness(tmp_path)], 1)
        assert "WorkerDrained" in [event["reason"] for event in cluster.outcome("job")["events"]]


def test_the_others_wait_while_one_rank_evaluates(tmp_path):
    with ScriptCluster(2) as cluster:
        cluster.submit(
            "job",
            witness(tmp_path, "--save", tmp_path / "model.pt"),
            2,
            checkpoint__folder=tmp_path,
            exchange__adaptive_deadline="false",
        )
        assert cluster.outcome("job")["result"]["skipped_exchanges"] == 0
        rows = list(csv.DictReader(cluster.ggctl("metrics", "job", "-o", "csv").stdout.splitlines()))
    assert {float(row["turn"]) for row in rows if row["turn"]} >= {0, 2}, rows
    assert float(rows[-1]["turn"]) == 2


def test_the_model_outlives_an_exception_after_training(tmp_path):
    model = tmp_path / "model.safetensors"
    local_run(1, witness(tmp_path, "--epochs", 1, "--save", tmp_path / "none/model.pt"), code=8, model__output=model)
    assert "0.weight" in load_file(model)


@pytest.mark.long
@pytest.mark.parametrize("fields", [{}, FRESH], ids=["weights", "fresh"])
def test_fast_workers_take_over_the_samples_of_a_straggler(tmp_path, fields):
    samples, epochs = 4800, 4
    with ScriptCluster(3) as cluster:
        arguments = ["--samples", samples, "--epochs", epochs, "--sleep", 0.02, "--slow-rank", 1, "--one-cycle"]
        cluster.submit("job", witness(tmp_path, *arguments), 3, **fields)
        status = cluster.outcome("job")
    assert "Shares" in [event["reason"] for event in status["events"]], status["events"]
    assert unread(tmp_path, samples, epochs) == []
    steps = {own[0]["rank"]: own for own in steps_by_process(tmp_path).values()}
    read = [sum(len(step["ids"]) for step in steps[rank]) for rank in range(3)]
    assert min(read[0], read[2]) > read[1]
    first, *others = ([(step["step"], step["scheduled"]) for step in own] for own in steps.values())
    assert others == [first, first]
    assert first[-1][1] == samples // (3 * 8) * epochs - 1
    assert finals(tmp_path) == [finals(tmp_path)[0]] * 3
    assert status["result"]["logged"]["accuracy"] > 0.95


@pytest.mark.long
def test_averages_inside_the_loop_meet_while_the_shares_change(tmp_path):
    with ScriptCluster(3) as cluster:
        arguments = ["--samples", 2400, "--epochs", 1, "--sleep", 0.06, "--slow-rank", 1, "--average-every", 5]
        cluster.submit("job", witness(tmp_path, *arguments), 3)
        status = cluster.outcome("job")
    reasons = [event["reason"] for event in status["events"]]
    assert "Shares" in reasons and "ScriptWarning" not in reasons, status["events"]
    means = [
        {step["step"]: step["mean"] for step in own if "mean" in step} for own in steps_by_process(tmp_path).values()
    ]
    assert len(means[0]) >= 20
    assert means == [pytest.approx(means[0])] * 3


@pytest.mark.parametrize(
    "fields", [{}, FRESH, {"exchange__algorithm": "allreduce"}], ids=["gossip-grad", "fresh", "allreduce"]
)
@pytest.mark.long
def test_a_kill_and_a_join_leave_no_sample_unread(tmp_path, fields):
    samples, epochs = 4800, 4
    with ScriptCluster(3) as cluster:
        command = witness(tmp_path, "--samples", samples, "--epochs", epochs, "--loaders", 1, "--sleep", 0.02)
        cluster.submit("job", command, 3, exchange__adaptive_deadline="false", **fields)
        cluster.wait_for_step("job", 120)
        assert Page(cluster.workers[0]).total("gossipgrad_script_value") > 0
        cluster.process_of["w1"].kill()
        joiner = cluster.start_worker(*cluster.flags)
        wait_for(lambda: cluster.script_of(joiner) in steps_by_process(tmp_path), "the joining worker's script")
        pid = cluster.script_of(joiner)
        status = cluster.outcome("job")
        log = cluster.ggctl("logs", "job").stdout
    assert "trained as rank" in log
    assert "replica_accuracy" not in log
    assert log.count("job finished") == log.count(f"epoch finished epoch={epochs} ") == 3
    assert unread(tmp_path, samples, epochs) == []
    steps = steps_by_process(tmp_path)
    assert steps[pid][0]["scheduled"] >= 120, "the joining worker has a member's scheduler"
    again = sum(len(step["ids"]) for own in steps.values() for step in own) - samples * epochs
    assert again < 120 * 8, "the lost worker's share of the epoch is not read again"
    assert finals(tmp_path) == [finals(tmp_path)[0]] * 3
    assert status["result"]["logged"]["accuracy"] > 0.95


def test_a_worker_that_joins_while_the_others_stop_early_stops_too(tmp_path):
    with ScriptCluster(2) as cluster:
        cluster.submit(
            "job", witness(tmp_path, "--stop-when", tmp_path / "go"), 2, exchange__adaptive_deadline="false"
        )  # so that the next view is the join's
        wait_for(lambda: len(list(tmp_path.glob("waiting-*"))) == 2, "the end of the first epoch")
        view = cluster.status("job")["view"]
        cluster.start_worker(*cluster.flags)
        cluster.ggctl("scale", "job", "--workers", 3)
        wait_for(lambda: cluster.status("job")["view"] > view, "a view with three", every=0.2)
        (tmp_path / "go").touch()
        cluster.outcome("job")
    assert finals(tmp_path) == [finals(tmp_path)[0]] * 3


def test_a_job_over_tls_pauses_and_resumes_with_its_state(tmp_path):
    def certs(*arguments):
        return subprocess.check_output([BIN / "ggctl", "certs", *arguments], text=True, timeout=60).strip()

    certs("init", tmp_path / "ca")
    tls = {
        role: ("--tls", certs("issue", tmp_path / "ca", "--role", role, "--name", role))
        for role in ("coordinator", "worker", "admin")
    }
    out = tmp_path / "out"
    with ScriptCluster(2, *tls["coordinator"], flags=tls["worker"]) as cluster:
        cluster.client = tls["admin"]
        cluster.submit(
            "job",
            witness(out, "--samples", 1600, "--sleep", 0.02),
            2,
            exchange__encoding="int8",
            checkpoint__folder=tmp_path,
            checkpoint__every_steps=70,
            checkpoint__every_epochs=0,
            exchange__adaptive_deadline="false",
        )
        cluster.wait_for_step("job", 1)
        cluster.ggctl("pause", "job", "--wait")
        wait_for(lambda: not cluster.script_of("w0") and not cluster.script_of("w1"), "the scripts to end")
        first = set(steps_by_process(out))
        cluster.ggctl("resume", "job")
        assert cluster.outcome("job")["result"]["logged"]["accuracy"] > 0.95
    assert unread(out, 1600, 3) == []
    resumed = [steps[0]["scheduled"] for pid, steps in steps_by_process(out).items() if pid not in first]
    assert len(resumed) == 2
    assert all(step > 0 and step % 70 == 0 for step in resumed), resumed
    assert all(load_file(path) for path in tmp_path.glob("job-*/*/*.safetensors"))
