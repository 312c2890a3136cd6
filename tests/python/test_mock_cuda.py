# SPDX-License-Identifier: Apache-2.0
"""The mock of CUDA and NCCL finds the mistakes of scripts/planted.py, and behaves as its README says."""

import functools
import sys

import pytest
from gpus import Findings
from script_cluster import ROOT
from test_unchanged import TORCHRUN, on_one_machine

sys.path.append(str(ROOT / "tests/python/scripts"))
import planted

pytestmark = pytest.mark.gpu(2, mock_only=True)
launch = functools.partial(on_one_machine, script=planted.__file__, TEST_MACHINE_RANKS="1")


def test_each_mistake_is_a_finding_and_its_correction_is_none(tmp_path, use_gpus):
    with pytest.raises(Findings, match="in missing_wait"), use_gpus(2):
        found = launch(tmp_path, TORCHRUN, *planted.MISTAKES)
    assert found == {name: [[], [kind]] for name, kind in planted.MISTAKES.items()}


@pytest.mark.parametrize(("name", "text"), [("misordered_communicators", "hangs"), ("different_collectives", "meets")])
def test_ranks_that_disagree_are_a_finding(tmp_path, use_gpus, name, text):
    with pytest.raises(Findings, match=f"collective: all-reduce .* {text}"), use_gpus(2):
        launch(tmp_path, TORCHRUN, name)


def test_copies_waits_memory_and_links_are_modelled(tmp_path):
    names = ["early_read", "mixed_devices", "each_wait_counts_once", "communicators_take_memory"]
    names += ["uneven_and_grouped_transfers", "link_time"]
    assert list(launch(tmp_path, TORCHRUN, *names)) == names
