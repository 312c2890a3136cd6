# SPDX-License-Identifier: Apache-2.0
"""Rounds on real daemons."""

import json
import subprocess
import sys

import pytest
from script_cluster import ROOT, sets


@pytest.mark.parametrize(
    ("algorithm", "victim_step"),
    [pytest.param("gossip-grad", -1, marks=pytest.mark.long), ("gossip-grad", 20), ("allreduce", 20)],
)
def test_every_round_ends_once_with_one_model(tmp_path, algorithm, victim_step):
    script = [sys.executable, str(ROOT / "tests/python/scripts/rounds.py"), str(tmp_path), str(victim_step)]
    command = ["ggctl", "local", "run", "--workers", "3", *sets(exchange__algorithm=algorithm), "--", *script]
    done = subprocess.run(command, capture_output=True, text=True, timeout=120)
    assert done.returncode == 0, done.stdout + done.stderr
    lines = [json.loads(line) for path in tmp_path.glob("log-*") for line in path.read_text().splitlines()]
    ends = sorted((line for line in lines if "step" in line), key=lambda line: line["step"])
    assert ends == [{"step": step, "equal": True, "first": 0} for step in (15, 30, 45, 50)]
    assert {i for line in lines for i in line.get("ids", ())} == set(range(1200))
    assert "ScriptWarning" not in done.stdout + done.stderr
