# SPDX-License-Identifier: Apache-2.0
"""Script checkpoints of earlier releases. Each in `releases` is the first that this leaves in DIRECTORY:

ggctl local run --workers 1 --set checkpoint.folder=DIRECTORY -- python scripts/released.py RESULT

Those in a directory with a framework's name are the seventh of scripts/frameworks.py with ADAPTED, on one worker.
"""

import json
import subprocess
import sys

import pytest
from script_cluster import ROOT
from test_cluster import local_run
from test_frameworks import notes, script

SCRIPT = [sys.executable, ROOT / "tests/python/scripts/released.py"]
BY_STEPS = {"eval_strategy": "steps", "eval_steps": 4, "save_strategy": "steps", "save_steps": 8, "max_steps": 40}
ADAPTED = {
    "transformers": ["--set", json.dumps(BY_STEPS)],
    "lightning": ["--set", json.dumps({"max_steps": 44, "val_check_interval": 40})],
    "accelerate": ["--epochs", 8],
}


def test_a_checkpoint_of_an_earlier_release_continues_as_if_never_stopped(tmp_path):
    subprocess.run([*SCRIPT, tmp_path / "alone"], check=True, timeout=300)
    expected = json.loads((tmp_path / "alone").read_text())["values"]
    checkpoints = sorted(ROOT.glob("tests/python/releases/*/checkpoint-*"))
    assert checkpoints
    for checkpoint in checkpoints:
        out = tmp_path / checkpoint.parent.name
        result, _ = local_run(1, [*SCRIPT, out], checkpoint__resume_from=checkpoint)
        assert result["warnings"] == []
        assert json.loads(out.read_text()) == {"epochs": [1, 2], "values": pytest.approx(expected, abs=1e-4)}


@pytest.mark.parametrize(
    "framework", ["lightning", *(pytest.param(name, marks=pytest.mark.long) for name in ("transformers", "accelerate"))]
)
def test_an_adapters_checkpoint_continues_although_its_rounds_were_others(tmp_path, framework):
    saved = ROOT / "tests/python/releases/29e4bc27" / framework
    command = script(tmp_path, framework, "--no-lessons", *ADAPTED[framework])
    result, _ = local_run(1, command, checkpoint__resume_from=saved, script__directory=tmp_path)
    expected = json.loads((saved / "rest.json").read_text())
    assert result["warnings"] == [] and len(notes(tmp_path, "read")) == expected["batches"]
    assert notes(tmp_path, "final") == [pytest.approx(expected["final"], abs=1e-5)]
