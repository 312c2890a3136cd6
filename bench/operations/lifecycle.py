# SPDX-License-Identifier: Apache-2.0
"""Times the start of a job, a join, a resume and a pull, for a model of a given size."""

import json
import math
import sys
from collections.abc import Callable

from testbed import Testbed, Timings, seconds_of

ENDLESS_STEPS = 1_000_000


def width_for(parameters: int) -> int:
    """Returns the width of a square layer that has so many weights."""
    return math.isqrt(parameters)


def built_in_job(testbed: Testbed, width: int) -> str:
    """Writes the file of a job for one worker, and returns its name. Nearly all weights are in one square layer."""
    spec = {
        "model": {"name": "mlp", "hidden": [width, width]},
        "data": {"format": "synthetic", "shape": [1, 2, 2], "train_samples": 65536, "test_samples": 256},
        "train": {"epochs": 1000},
        "workers": {"min": 1, "max": 1},
    }
    job = {"apiVersion": "gossipgrad.dev/v1", "kind": "TrainingJob", "metadata": {"name": "mlp"}, "spec": spec}
    (testbed.directory / "job.yaml").write_text(json.dumps(job))
    return "job.yaml"


def _measure(testbed: Testbed, kind: str, submit: Callable[[str, int], object]) -> Timings:
    """`submit` takes the job's name and its number of steps."""
    testbed.add_worker("first")
    start = testbed.seconds_to_first_step(lambda: submit("long", ENDLESS_STEPS), "first")

    testbed.ggctl("scale", "long", "--max", 2)
    join = testbed.seconds_to_first_step(lambda: testbed.add_worker("second"), "second")

    testbed.ggctl("pause", "long", "--wait")
    resume = testbed.seconds_to_first_step(lambda: testbed.ggctl("resume", "long"), "first", "second")
    testbed.ggctl("cancel", "long")
    testbed.ggctl("wait", "long", "--for", "over")

    submit("short", 1)
    testbed.ggctl("wait", "short")
    pull = seconds_of(lambda: testbed.ggctl("model", "pull", "short"))
    return {f"Start, {kind}": start, f"Join, {kind}": join, f"Resume, {kind}": resume, f"Pull, {kind}": pull}


def measure_built_in(testbed: Testbed, parameters: int) -> Timings:
    file = built_in_job(testbed, width_for(parameters))

    def submit(name: str, steps: int) -> None:
        testbed.ggctl("submit", "-f", file, "--name", name, "--set", f"train.max_steps={steps}")

    return _measure(testbed, "built-in", submit)


def measure_script(testbed: Testbed, parameters: int) -> Timings:
    # Otherwise the first start alone would read and compile torch, whose optimizers import more of it.
    testbed.run(sys.executable, "-c", "import gossipgrad, torch; torch.optim.AdamW([torch.zeros(1)])")

    def submit(name: str, steps: int) -> None:
        testbed.submit_script(name, "--width", width_for(parameters), "--steps", steps)

    return _measure(testbed, "script", submit)
