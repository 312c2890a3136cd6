# SPDX-License-Identifier: Apache-2.0
"""Assigns each test to a part of scripts/test. conftest.py gives the test a mark of that name."""

import re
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
# CI has about 15 CPU minutes for `python`. It keeps the unit tests, and jobs on the default path of each interface.
# These tests go to `python-rest`: all of the first modules, and those of the others whose names match the expression.
MODULES_OUTSIDE_CI = (
    *("by_hand", "coded_jobs", "device", "gpu_ggrun", "groups", "job_launchers", "kinds", "late_and_slow"),
    *("one_world", "other_device", "outer", "sign_kernel", "signs", "trained_models"),
)
TESTS_OUTSIDE_CI = {
    "adapter_shares": "lightning|accelerate",
    "cluster": "bit_for_bit|over_tls|stop_early|one_rank_evaluates",
    "codec": "fsdp_processes",
    "coded": "gpu_kernels",
    "ddp_reports": "first_to_import",
    "differential": "allreduce|under_ggrun",
    "frameworks": "under_compression",
    "fresh": r"simulation\[(?!adam-options0)|same_messages|holds_up_nobody",
    "gpu_costs": "between_reviews|waits_for_the_compiler",
    "gpu_jobs": "its_own_gpu",
    "launch": "after_a_kill|their_own_certificates",
    "onnx": "padding_row",
    "optimizers": "replica_moves",
    "parquet": "list_of_labels|columns_of_labels",
    "process": "early_exit|inside_backward|exception_is_reported",
    "recorded": "lightning|transformers",
    "rented": "the_guide|can_be_reached",
    "routes": "unequal_sites|very_slow_link",
    "sharded": r"compression\[(?!plain])|very_slow_link",
    "signals": "launcher|torchrun|ctrl_c|says_why",
    "unchanged": r"compression\[(?!(plain|accumulation|own_hook)])|changes_no_bit|one_bit|slow_link",
}
# The modules that `scripts/test-directory python` runs: those that need no daemon, and two with real jobs.
PACKAGE_MODULES = (
    *("bits", "codec", "gathers", "guesses", "loader", "loops", "onnx", "optim", "pacing", "process", "quality"),
    *("schedule", "self_test", "skipped_steps", "state", "training", "traits", "untracked", "versions"),
    *("cluster", "frameworks"),
)
PARTS = ("python", "python-rest", "scripts", "gpu-scripts", *LONG_PARTS)


def is_in(item, modules):
    return any(fnmatch(item.path.name, f"test_{module}.py") for module in modules)


def is_outside_ci(item):
    expression = TESTS_OUTSIDE_CI.get(item.path.stem.removeprefix("test_"))
    return is_in(item, MODULES_OUTSIDE_CI) or bool(expression and re.search(expression, item.name))


def part_of(item):
    if not item.get_closest_marker("long"):
        return "python-rest" if is_outside_ci(item) else "python"
    if item.get_closest_marker("gpu"):
        return "gpu-scripts"
    return next((part for part, modules in LONG_PARTS.items() if is_in(item, modules)), "scripts")
