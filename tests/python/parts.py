# SPDX-License-Identifier: Apache-2.0
"""Assigns each test to a part of scripts/test. conftest.py gives the test a mark of that name."""

from fnmatch import fnmatch

# The modules of each long part that has its own. The other long tests are in `scripts`, or in `gpu-scripts`.
LONG_PARTS = {
    "frameworks": ("frameworks", "adapter_shares", "one_world", "recorded", "grace"),
    "trainers": ("fine_tunings", "sharded_trainer", "trainer_*"),
    "script-faults": ("cluster_long",),
    "stops": ("stops",),
    "endings": ("endings",),
    "soak": ("soak",),
    "oracle": ("oracle",),
}
# The modules that `scripts/test-directory python` runs: those that need no daemon, and two with real jobs.
PACKAGE_MODULES = (
    *("bits", "codec", "gathers", "guesses", "loader", "loops", "onnx", "optim", "pacing", "process", "quality"),
    *("schedule", "self_test", "skipped_steps", "state", "training", "traits", "untracked", "versions"),
    *("cluster", "frameworks"),
)
PARTS = ("python", "scripts", "gpu-scripts", *LONG_PARTS)


def is_in(item, modules):
    return any(fnmatch(item.path.name, f"test_{module}.py") for module in modules)


def part_of(item):
    if not item.get_closest_marker("long"):
        return "python"
    if item.get_closest_marker("gpu"):
        return "gpu-scripts"
    return next((part for part, modules in LONG_PARTS.items() if is_in(item, modules)), "scripts")
