# SPDX-License-Identifier: Apache-2.0
"""FSDP2 programs with no changed line, under ggrun. The same program under torchrun is the oracle."""

import functools
import re

import pytest
import torch
from test_unchanged import GGRUN, TORCHRUN, TWO_BITS, on_one_machine, on_two_machines

from gossipgrad._compression.decision.tuner import DDP_BITS, Step, Tuner

if torch.__version__ < "2.9":
    pytest.skip("FSDP2 has its hooks from torch 2.9 on", allow_module_level=True)

import sharded

launch = functools.partial(on_one_machine, processes=4, script=sharded.__file__)


@pytest.fixture(scope="module")
def fsdp(tmp_path_factory):
    return launch(tmp_path_factory.mktemp("fsdp"), TORCHRUN)


@pytest.fixture(scope="module")
def compressed(tmp_path_factory):
    return launch(tmp_path_factory.mktemp("compressed"), GGRUN, **TWO_BITS)


@pytest.mark.parametrize("name", sharded.CASES)
def test_what_fsdp_promises_holds_under_compression(name, fsdp, compressed):
    ours = compressed[name]
    assert ours["figures"] == pytest.approx(fsdp[name]["figures"], rel=0.1)
    assert ours["weights"] != fsdp[name]["weights"]
    assert not re.search("staying|returning|leaving", ours["said"])
    assert ("compressing only gradients" in ours["said"]) == (name == "without_a_copy")


def test_one_bit_is_not_worth_its_noise_beside_the_weights():
    tuner = Tuner(32, 0.05, sends_weights=True)
    assert tuner.choose([Step(0, 23.4, 21.4)], [DDP_BITS, 8, 4, 2, 1]) == 2


def test_the_place_of_the_copy_changes_no_bit(compressed):
    assert compressed["copy_on_the_host_and_one_message_at_a_time"]["weights"] == compressed["plain"]["weights"]


@pytest.mark.long
def test_a_checkpoint_resumes_under_torchrun_on_fewer_machines(tmp_path):
    launch(tmp_path, GGRUN, "gradient_is_the_mean", "saves_or_resumes", processes=3, **TWO_BITS)
    assert (tmp_path / "checkpoint").exists()
    launch(tmp_path, TORCHRUN, "saves_or_resumes", processes=2)


@pytest.mark.long
def test_only_a_slow_link_changes_a_bit(tmp_path):
    exact = launch(tmp_path, TORCHRUN, "padded", processes=2)["padded"]
    fast, slow = (on_two_machines(tmp_path, mbit, "padded", script=sharded.__file__)["padded"] for mbit in (0, 4))
    assert "staying on FSDP" in fast["said"]
    assert fast["weights"] == exact["weights"]
    assert "compressing gradients" in slow["said"]
    assert slow["figures"] == pytest.approx(exact["figures"], rel=0.1)
