# SPDX-License-Identifier: Apache-2.0
"""On unequal workers, a framework takes DDP's steps and ends with DDP's model (scripts/adapter_shares.py)."""

import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

import extra_libraries
import pytest
from script_cluster import ROOT
from test_cluster import local_run
from test_frameworks import FRAMEWORKS, TORCHRUN

SCRIPT = ROOT / "tests/python/scripts/adapter_shares.py"
Record = dict[str, list[Any]]


def record(out: Path, case: str, rank: int) -> Record:
    return json.loads((out / f"{case}-{rank}.json").read_text())


def under_ddp(out: Path, framework: str, cases: list[str], processes: int = 2) -> dict[str, Record]:
    out.mkdir()
    command = [*TORCHRUN, str(processes), SCRIPT, out, framework, "ddp", *cases]
    subprocess.run(command, check=True, timeout=600, env=dict(os.environ, GLOO_SOCKET_IFNAME="lo"))
    return {case: record(out, case, 0) for case in cases}


def in_job(out: Path, framework: str, cases: list[str], **fields: Any) -> dict[str, list[Record]]:
    """Returns the records of the fast and of the slow worker's first process."""
    result, _ = local_run(2, [sys.executable, SCRIPT, out, framework, "job", *cases], seconds=300, **fields)
    assert result["warnings"] == []
    return {case: [record(out, case, rank) for rank in (0, fields.get("script__processes", 1))] for case in cases}


def assert_like_ddp(out: Path, framework: str, cases: list[str], has_shares: bool) -> None:
    ddp = under_ddp(out / "ddp", framework, cases)
    for case, (fast, slow) in in_job(out, framework, cases, exchange__algorithm="allreduce").items():
        expected = ddp[case]
        assert fast["facts"] == expected["facts"], case
        assert fast["numbers"] == pytest.approx(expected["numbers"], rel=1e-3, abs=1e-5), case
        assert sum(fast["batches"] + slow["batches"]) == 2 * sum(expected["batches"]), case
        assert max(fast["batches"] + slow["batches"]) <= max(expected["batches"]), case
        assert "drop-last" not in case or set(fast["batches"] + slow["batches"]) == set(expected["batches"])
        assert (sum(fast["batches"]) > sum(slow["batches"])) == has_shares, case


@pytest.mark.parametrize(
    ("framework", "cases"),
    [
        ("transformers", ["tokens,auxiliary", "mean,accumulate"]),
        ("lightning", ["mean", "sum,accumulate"]),
        ("accelerate", ["mean,length", "sum,accumulate"]),
        pytest.param(
            "transformers",
            ["ignores-count,accumulate", "sum", "tokens,accumulate,drop-last", "tokens,small-memory,evaluates"],
            marks=pytest.mark.long,
        ),
        pytest.param(
            "accelerate", ["mean,counts", "mean,small-memory", "mean,accumulate,drop-last"], marks=pytest.mark.long
        ),
    ],
)
def test_shares_give_ddps_model_steps_and_logs(tmp_path: Path, framework: str, cases: list[str]) -> None:
    assert_like_ddp(tmp_path, framework, cases, has_shares=True)


@pytest.mark.long
def test_the_metrics_of_dpo_keep_no_shares_from_it(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    for name, value in extra_libraries.install("fine-tuning").items():
        monkeypatch.setenv(name, value)
    assert_like_ddp(tmp_path, "trl", ["dpo"], has_shares=True)


@pytest.mark.long
@pytest.mark.parametrize(
    ("framework", "cases"),
    [("lightning", ["gathers,short"]), ("accelerate", ["gathers,short", "by-hand,short", "plain,counts,short"])],
)
def test_a_script_that_relies_on_equal_batches_keeps_them(tmp_path: Path, framework: str, cases: list[str]) -> None:
    assert_like_ddp(tmp_path, framework, cases, has_shares=False)


@pytest.mark.long
@pytest.mark.parametrize(("framework", "case"), [("lightning", "manual"), ("accelerate", "plain")])
def test_a_loop_that_cannot_accumulate_gets_smaller_batches(tmp_path: Path, framework: str, case: str) -> None:
    fast, slow = in_job(tmp_path, framework, [case], exchange__algorithm="allreduce")[case]
    assert len(fast["batches"]) == len(slow["batches"]) and sum(fast["batches"]) > sum(slow["batches"])
    assert fast["numbers"][:12] == slow["numbers"][:12]
    assert fast["facts"][-1][-1] == 0.03  # The schedule has ended with the job.


@pytest.mark.long
@pytest.mark.parametrize("framework", FRAMEWORKS)
def test_gossiping_groups_with_shares_take_ddps_steps(tmp_path: Path, framework: str) -> None:
    case = "mean,accumulate"
    expected = under_ddp(tmp_path / "ddp", framework, [case], processes=4)[case]
    fast, slow = in_job(tmp_path, framework, [case], script__processes=2)[case]
    assert sum(fast["batches"]) > sum(slow["batches"])
    assert [fact[:2] for fact in fast["facts"]] == [fact[:2] for fact in expected["facts"]]
    assert fast["numbers"][:12] == pytest.approx(expected["numbers"][:12], abs=0.03)
