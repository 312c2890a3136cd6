# SPDX-License-Identifier: Apache-2.0
"""Every way to end a script's training, under every algorithm that scripts may use."""

import sys
from pathlib import Path
from typing import Any

import pytest
from script_cluster import ROOT, ScriptCluster, finals, wait_for

NAMES = ["gossip-grad", "allreduce", "local-sgd", "sign-mean"]
NAMES += ["cocod", "d-psgd", "ad-psgd", "sgp", "gosgd", "easgd", "none"]
ALGORITHMS = {name: {"exchange__algorithm": name} for name in NAMES} | {
    "coded2": {"exchange__algorithm": "allreduce", "exchange__encoding": "coded2"},
    "easgd-async": {"exchange__algorithm": "easgd", "exchange__asynchronous": "true"},
}
LAST_STEP = {"last-step": 51, "break": 18, "early-stop": 25}  # Of scripts/endings.py.
ROWS = [(loop, ending, "calm") for loop in ("epochs", "rounds") for ending in LAST_STEP] + [
    ("epochs", "last-step", "pause"),
    ("rounds", "last-step", "pause"),
    ("epochs", "last-step", "kill"),
    ("epochs", "break", "kill"),
    ("rounds", "early-stop", "kill"),
]
IN_CI = [("sign-mean", "rounds", "early-stop", "calm"), ("coded2", "epochs", "break", "calm")]
CELLS = [(algorithm, *row) for row in ROWS for algorithm in ALGORITHMS]
# The final average then lasts long enough for a kill to land in it.
SLOW_MESSAGES = ("--fail-points", "message.read=sleep(8)")


def submit(cluster: ScriptCluster, out: Path, loop: str, ending: str, **fields: Any) -> None:
    command = [sys.executable, str(ROOT / "tests/python/scripts/endings.py"), str(out), loop, ending]
    cluster.submit("job", command, 3, **fields)
    wait_for((out / "training").exists, "the training", seconds=300, every=0.05)


def await_success(cluster: ScriptCluster, out: Path) -> None:
    """A stalled average fails the test, even if a timeout would rescue the job later."""
    wait_for(lambda: list(out.glob("final-*")), "the final average", seconds=40, every=0.1)
    cluster.outcome("job")


def pause_and_resume(cluster: ScriptCluster, out: Path) -> None:
    cluster.ggctl("pause", "job")
    (out / "hold").unlink()
    wait_for(lambda: cluster.status("job")["state"] == "Paused", "the pause", seconds=25, every=0.2)
    (out / "slow").unlink()
    cluster.ggctl("resume", "job")


def assert_one_trained_model(results: list[Any], workers: int) -> None:
    assert [result["digest"] for result in results] == [results[0]["digest"]] * workers
    assert results[0]["loss"] < 1  # It begins at 1.4.


@pytest.mark.parametrize(
    ("algorithm", "loop", "ending", "event"),
    [pytest.param(*cell, marks=[] if cell in IN_CI else [pytest.mark.long]) for cell in CELLS],
)
def test_the_job_ends_with_one_model(tmp_path: Path, algorithm: str, loop: str, ending: str, event: str) -> None:
    output = tmp_path / "model.safetensors"
    fields: dict[str, Any] = {**ALGORITHMS[algorithm], "model__output": output}
    if event == "pause":
        fields["checkpoint__folder"] = tmp_path / "checkpoints"
        (tmp_path / "hold").touch()
        (tmp_path / "slow").touch()
    with ScriptCluster(3, flags=SLOW_MESSAGES if event == "kill" else ()) as cluster:
        submit(cluster, tmp_path, loop, ending, **fields)
        if event == "pause":
            pause_and_resume(cluster, tmp_path)
        if event == "kill":
            wait_for(lambda: "job completing" in cluster.log_of("w0").read_text(), "the final average", every=0.004)
            cluster.process_of["w0"].kill()
        await_success(cluster, tmp_path)
    results = finals(tmp_path)
    assert_one_trained_model(results, 2 if event == "kill" else 3)
    assert output.exists()
    for result in results:
        assert (result["steps"][0] > 0) == (event == "pause")
        # The survivors of a kill may read the lost worker's last samples again.
        assert result["steps"][-1] == LAST_STEP[ending] or (event, ending) == ("kill", "last-step")


@pytest.mark.long
@pytest.mark.parametrize("algorithm", ["gossip-grad", "sign-mean"])
def test_one_worker_ends_a_job_in_rounds(tmp_path: Path, algorithm: str) -> None:
    with ScriptCluster(3) as cluster:
        submit(cluster, tmp_path, "rounds", "one-breaks", exchange__adaptive_deadline="false", **ALGORITHMS[algorithm])
        await_success(cluster, tmp_path)
    assert_one_trained_model(finals(tmp_path), 3)
    assert all(result["steps"][-1] <= LAST_STEP["early-stop"] for result in finals(tmp_path))
