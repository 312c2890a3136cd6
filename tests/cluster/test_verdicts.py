# SPDX-License-Identifier: Apache-2.0
"""What `ggctl validate` says to each algorithm, workload and exchange setting stays as in verdicts.txt.

The file has a column for each algorithm: `.` passes, `w` warns, `E` is refused. Running this module prints it.
"""

import json
import pathlib
import subprocess
import unittest

from gg_cluster import BIN, CTest

RECORDED = pathlib.Path(__file__).with_name("verdicts.txt")
WORKLOADS = {
    "engine": {"model": {"name": "mlp"}, "data": {"format": "synthetic"}},
    "script": {"script": {"command": ["true"]}},
}


def validate(workload, *settings):
    spec = {**WORKLOADS[workload], "workers": {"min": 4, "max": 4}}
    job = {"apiVersion": "gossipgrad.dev/v1", "kind": "TrainingJob", "metadata": {"name": "job"}, "spec": spec}
    command = [BIN / "ggctl", "validate", "-f", "-", *(f"--set=exchange.{setting}" for setting in settings)]
    return subprocess.run(command, input=json.dumps(job), text=True, capture_output=True, timeout=60, check=False)


def table():
    algorithms, *rows = RECORDED.read_text().splitlines()
    yield algorithms
    for workload, setting, *_ in map(str.split, rows):
        runs = (validate(workload, f"algorithm={name}", setting) for name in algorithms.split())
        cells = ("E" if run.returncode else "w" if "warning" in run.stdout + run.stderr else "." for run in runs)
        yield f"{workload} {setting:30} {' '.join(cells)}"


@CTest(label="cluster-rest", timeout=600)
class Verdicts(unittest.TestCase):
    def test_they_are_the_recorded_ones(self):
        self.assertEqual(list(table()), RECORDED.read_text().splitlines())


if __name__ == "__main__":
    print(*table(), sep="\n")
