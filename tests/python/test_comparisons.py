# SPDX-License-Identifier: Apache-2.0
"""Each family of comparisons with DDP fails, in the comparison itself, if the training is spoiled (site/faults.py)."""

import os
import subprocess
import sys
from pathlib import Path
from xml.etree import ElementTree

import pytest

# A test of each family, and words of the line at which it must fail.
FAMILIES = {
    "unchanged": ("test_unchanged.py::test_what_ddp_promises_holds_under_compression[plain]", 'ours["figures"]'),
    "fsdp": ("test_sharded.py::test_what_fsdp_promises_holds_under_compression[plain]", 'ours["figures"]'),
    "by hand": ("test_by_hand.py::test_a_training_learns_as_with_torchs_collectives", 'ours["figures"]'),
    "sign-mean": ("test_differential.py::test_sign_mean_learns_every_workers_lessons", "assert_like"),
    "state, ggrun": ("test_differential.py::test_the_ddp_side_under_ggrun_and_its_checkpoint_under_ddp", "lessons"),
    "state, gossip": ("test_differential.py::test_undisturbed_and_through_a_resume[gossip-grad]", "assert_like"),
    "frameworks": ("test_frameworks.py::test_the_ddp_side_runs_unchanged_under_compression[accelerate]", "lessons"),
    "adapters": ("test_frameworks.py::test_settings_mean_what_they_do_under_ddp[accelerate-settings4]", "assert_like"),
    "hooks": (
        "test_recorded.py::test_hooks_and_weights_are_ddps_also_from_the_frameworks_checkpoint[accelerate-few]",
        "assert not report",
    ),
    "allreduce": ("test_cluster.py::test_allreduce_equals_ddp_within_rounding", "pytest.approx(values"),
    "device": ("test_device.py::test_large_16_bit_replicas_are_averaged_in_pieces", 'assert (result["'),
}


@pytest.mark.long
@pytest.mark.early
@pytest.mark.parametrize("fault", ["no-exchange", "dropped-share", "halved-steps"])
def test_a_spoiled_training_fails_every_comparison(fault, tmp_path):
    tests = [f"{Path(__file__).parent}/{test}" for test, _ in FAMILIES.values()]
    options = ["-q", "-p", "no:cacheprovider", "--tb=short", "--junitxml", tmp_path / "report.xml"]
    environment = dict(os.environ, TEST_FAULT=fault)
    subprocess.run([sys.executable, "-m", "pytest", *options, *tests], env=environment, timeout=1800)
    cases = ElementTree.parse(tmp_path / "report.xml").iter("testcase")
    failures = {case.get("name"): case.findtext("failure", "") for case in cases}
    assert [name for name, (test, words) in FAMILIES.items() if words not in failures[test.partition("::")[2]]] == []
