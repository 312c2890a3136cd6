# SPDX-License-Identifier: Apache-2.0
"""Script checkpoints of earlier releases. Each in `releases` is the first that this leaves in DIRECTORY:

ggctl local run --workers 1 --set checkpoint.folder=DIRECTORY -- python scripts/released.py RESULT
"""

import json
import subprocess
import sys

import pytest
from script_cluster import ROOT
from test_cluster import local_run

SCRIPT = [sys.executable, ROOT / "tests/python/scripts/released.py"]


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
