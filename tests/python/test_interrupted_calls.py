# SPDX-License-Identifier: Apache-2.0
"""job.gather(), job.agree() and job.averaged() on real workers, when the members or the tuning change during a call."""

import collections
import json
import random
import sys
import time

import pytest
from script_cluster import ROOT, ScriptCluster, finals, wait_for

SCRIPT = ROOT / "tests/python/scripts/interrupted_calls.py"
ALGORITHMS = {
    "gossip": {},
    "fresh": {"exchange__payload": "weights-momentum", "exchange__partners": 2, "exchange__encoding": "int8"},
    # Only these let the others reach a call while one worker is some steps behind.
    "impatient": {"exchange__deadline_seconds": 0.1},
    "none": {"exchange__algorithm": "none"},
    "allreduce": {"exchange__algorithm": "allreduce"},
    "sign-mean": {"exchange__algorithm": "sign-mean"},
    "local-sgd": {"exchange__algorithm": "local-sgd"},
}


def long(*values):
    return pytest.param(*values, marks=pytest.mark.long)


def pids(out, prefix):
    return [int(path.name.split("-")[1]) for path in out.glob(f"{prefix}-*")]


def submit_and_hold(cluster, out, place, before, held, algorithm):
    """Returns the pid of the script that is held, once the others wait for it."""
    command = [sys.executable, SCRIPT, "--out", out, "--place", place, "--before", before, "--held", held]
    cluster.submit("job", list(map(str, command)), 3, exchange__adaptive_deadline="false", **ALGORITHMS[algorithm])
    wait_for(lambda: pids(out, "held") and len(pids(out, "waiting")) == 2, "the scripts to reach the call")
    time.sleep(2 if before == "arrival" else 0.2)
    return pids(out, "held")[0]


def calls_of(out, pid):
    return [json.loads(line) for line in (out / f"calls-{pid}").read_text().splitlines()]


def answers_of(results):
    return tuple(results["gathered"]), results["agreed"], results["mean"]


def calls_by_label(out):
    """Returns the results of each place's calls by pid, after checking that all scripts there got the same."""
    labels = collections.defaultdict(dict)
    for pid in pids(out, "final"):
        for results in calls_of(out, pid):
            labels[results["label"]][pid] = results
    for label, by_pid in labels.items():
        answers = set(map(answers_of, by_pid.values()))
        assert len(answers) == 1, (label, by_pid)
        assert set(by_pid) <= set(answers.pop()[0]), (label, by_pid)
    return labels


def assert_no_warning(status):
    assert [event["message"] for event in status["events"] if event["reason"] == "ScriptWarning"] == []


@pytest.mark.parametrize(
    ("place", "before", "lost", "algorithm"),
    [
        long("epoch", "gather", 1, "gossip"),
        ("epoch", "averaged", 0, "none"),
        long("epoch", "agree", 0, "gossip"),
        long("epoch", "agree", 2, "sign-mean"),
        long("epoch", "averaged", 1, "allreduce"),
        long("step", "gather", 0, "allreduce"),
        long("step", "averaged", 1, "fresh"),
        long("step", "agree", 0, "allreduce"),
        long("step", "agree", 0, "gossip"),
        long("step", "gather", 1, "sign-mean"),
        long("step", "averaged", 1, "local-sgd"),
        long("bare-step", "averaged", 2, "gossip"),
        ("end", "gather", 0, "gossip"),
        long("end", "agree", 1, "gossip"),
    ],
)
def test_the_survivors_get_one_answer(tmp_path, place, before, lost, algorithm):
    with ScriptCluster(3, "--comeback-seconds", "1") as cluster:
        held = submit_and_hold(cluster, tmp_path, place, before, lost, algorithm)
        (worker,) = (name for name in ("w0", "w1", "w2") if cluster.script_of(name) == held)
        cluster.process_of[worker].kill()
        status = cluster.outcome("job")
    assert_no_warning(status)
    labels = calls_by_label(tmp_path)
    assert all(len(by_pid) == 2 for by_pid in labels.values())
    label = {"epoch": "epoch 1", "end": "epoch 3", "step": "epoch 1, step 7, of 3"}.get(place, "epoch 0, step 7, of 3")
    first, second = labels[label].values()
    assert (held in first["gathered"]) == (before != "gather")
    assert [pid for pid, each in labels[label].items() if each["writes"]] == [first["agreed"]]
    if algorithm == "none":
        assert first["own"] != second["own"]
        assert first["mean"] == pytest.approx((first["own"] + second["own"]) / 2, abs=1e-6)
    assert len(set(finals(tmp_path))) == 1


@pytest.mark.parametrize(
    ("place", "before", "algorithm"),
    [
        ("epoch", "arrival", "none"),
        long("epoch", "arrival", "impatient"),
        long("epoch", "averaged", "gossip"),
        long("epoch", "agree", "allreduce"),
        long("step", "arrival", "impatient"),
        long("step", "arrival", "allreduce"),
        long("step", "gather", "fresh"),
        long("bare-step", "arrival", "none"),
    ],
)
def test_a_join_leaves_no_member_out_of_a_call(tmp_path, place, before, algorithm):
    with ScriptCluster(3) as cluster:
        held = submit_and_hold(cluster, tmp_path, place, before, 0, algorithm)
        view = cluster.status("job")["view"]
        cluster.start_worker(*cluster.flags)
        cluster.ggctl("scale", "job", "--workers", 4)
        wait_for(lambda: cluster.status("job")["view"] > view, "a view with four", every=0.2)
        time.sleep(0.3)
        (tmp_path / "go").touch()
        status = cluster.outcome("job")
    assert_no_warning(status)
    labels = calls_by_label(tmp_path)
    by_pid = labels[{"epoch": "epoch 1", "step": "epoch 1, step 7, of 3"}.get(place, "epoch 0, step 7, of 3")]
    assert len(by_pid) == 3
    assert by_pid[held]["agreed"] == held
    if algorithm == "none":
        assert by_pid[held]["mean"] == pytest.approx(sum(each["own"] for each in by_pid.values()) / 3, abs=1e-6)
    assert {len(each) for each in labels.values()} == {3, 4}
    assert len(finals(tmp_path)) == 4
    assert len(set(finals(tmp_path))) == 1


@pytest.mark.long
@pytest.mark.parametrize("algorithm", ["gossip", "allreduce"])
def test_losses_at_random_times_leave_one_answer(tmp_path, algorithm):
    """Only this test can lose a worker when some of the others have got their result already."""

    def count_calls():
        return max((path.read_text().count("\n") for path in tmp_path.glob("calls-*")), default=0)

    command = [sys.executable, str(SCRIPT), "--out", str(tmp_path), "--place", "step", "--epochs", "1000"]
    with ScriptCluster(5) as cluster:
        cluster.submit("job", command, 5, exchange__adaptive_deadline="false", **ALGORITHMS[algorithm])
        for worker in random.sample(range(5), 3):
            due = count_calls() + 5
            wait_for(lambda due=due: count_calls() > due, "further calls", seconds=120)
            time.sleep(random.uniform(0, 0.1))
            cluster.process_of[f"w{worker}"].kill()
        (tmp_path / "stop").touch()
        status = cluster.outcome("job")
    assert_no_warning(status)
    first, second = (list(map(answers_of, calls_of(tmp_path, pid))) for pid in pids(tmp_path, "final"))
    assert first == second
    assert all(set(pids(tmp_path, "final")) <= set(gathered) for gathered, *_ in first)
    assert len(set(finals(tmp_path))) == 1


STRAGGLER = """
import time, torch, gossipgrad
model = torch.nn.Linear(2, 1)
job = gossipgrad.join(model, torch.optim.SGD(model.parameters(), 0.1))
loader = job.loader(range(12_000), 4, global_batch=48)
for batch in loader:
    time.sleep(len(batch) * (0.005 if job.rank == 1 else 0.001))
    if loader.is_last_of_step:
        with job.averaged():
            assert job.gather((job.rank, job.step)) == [(rank, job.step) for rank in range(3)]
job.finish()
"""


@pytest.mark.long
def test_a_call_in_every_step_has_all_values_while_the_shares_change(tmp_path):
    (tmp_path / "train.py").write_text(STRAGGLER)
    with ScriptCluster(3) as cluster:
        cluster.submit("job", [sys.executable, str(tmp_path / "train.py")], 3)
        status = cluster.outcome("job")
    assert "Shares" in [event["reason"] for event in status["events"]]
    assert_no_warning(status)


@pytest.mark.long
def test_a_call_that_only_one_worker_makes_is_an_error():
    code = (
        "import time, torch, gossipgrad; m = torch.nn.Linear(2, 2); "
        "j = gossipgrad.join(m, torch.optim.SGD(m.parameters())); "
        "[j.gather(0) for step in j.steps(4) if step == 1 and j.rank == 0]"
    )
    with ScriptCluster(2) as cluster:
        cluster.submit("job", [sys.executable, "-c", code], 2, exchange__algorithm="none")
        assert cluster.ggctl("watch", "job", check=False).returncode != 0
        assert "all workers must call job.gather() or job.agree() at the same step" in cluster.status("job")["reason"]
