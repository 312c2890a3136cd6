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

pytestmark = pytest.mark.xdist_group("sharded")  # One worker runs the launches that its tests share.
launch = functools.partial(on_one_machine, processes=4, script=sharded.__file__)


@pytest.fixture(scope="module")
def selected(request):
    """The cases that the selected tests look at. One launch runs them all."""
    items = [item for item in request.session.items if item.module is request.module and hasattr(item, "callspec")]
    return [name for name in sharded.CASES if name in {"plain", *(item.callspec.params["name"] for item in items)}]


@pytest.fixture(scope="module")
def fsdp(tmp_path_factory, selected):
    return launch(tmp_path_factory.mktemp("fsdp"), TORCHRUN, *selected)


@pytest.fixture(scope="module")
def compressed(tmp_path_factory, selected):
    return launch(tmp_path_factory.mktemp("compressed"), GGRUN, *selected, **TWO_BITS)


def assert_like_fsdp(name, compressed, fsdp):
    ours = compressed[name]
    assert ours["figures"] == pytest.approx(fsdp[name]["figures"], rel=0.1)
    assert ours["weights"] != fsdp[name]["weights"]
    assert not re.search("staying|returning|leaving", ours["said"])
    assert ("compressing only gradients" in ours["said"]) == (name == "without_a_copy")


@pytest.mark.parametrize("name", sharded.CASES)
@pytest.mark.early
def test_what_fsdp_promises_holds_under_compression(name, fsdp, compressed):
    assert_like_fsdp(name, compressed, fsdp)


def test_waits_without_gradients_count_if_they_recur():
    training = Step(0, 1, 0.02)
    generating = Step(0, 9, 7, infers=True)
    assert Tuner(32, 0.01, sends_weights=True).choose([generating, *[training] * 7], [DDP_BITS, 8]) == DDP_BITS
    assert Tuner(32, 0.01, sends_weights=True).choose([generating, *[training] * 3] * 2, [DDP_BITS, 8]) == 8


def test_a_very_slow_link_is_left_in_the_first_backward_pass(tmp_path):
    found = on_two_machines(tmp_path, 0.1, "one_step", script=sharded.__file__)
    assert "By a probe, FSDP would wait" in found["one_step"]["said"]


def test_one_bit_is_not_worth_its_noise_beside_the_weights():
    tuner = Tuner(32, 0.05, sends_weights=True)
    assert tuner.choose([Step(0, 23.4, 21.4)], [DDP_BITS, 8, 4, 2, 1]) == 2


@pytest.mark.parametrize("name", ["copy_on_the_host_and_one_message_at_a_time"])
def test_the_place_of_the_copy_changes_no_bit(compressed, name):
    assert compressed[name]["weights"] == compressed["plain"]["weights"]


@pytest.mark.long
def test_a_checkpoint_resumes_under_torchrun_on_fewer_machines(tmp_path):
    launch(tmp_path, GGRUN, "gradient_is_the_mean", "saves_or_resumes", processes=3, **TWO_BITS)
    assert (tmp_path / "checkpoint").exists()
    launch(tmp_path, TORCHRUN, "saves_or_resumes", processes=2)


@pytest.mark.long
def test_only_a_slow_link_changes_a_bit(tmp_path):
    exact = launch(tmp_path, TORCHRUN, "padded", processes=2)["padded"]
    fast = on_two_machines(tmp_path, 0, "padded", script=sharded.__file__, INJECTED_SECONDS="5")["padded"]
    slow = on_two_machines(tmp_path, 4, "padded", script=sharded.__file__)["padded"]
    assert "staying on FSDP" in fast["said"]
    assert fast["weights"] == exact["weights"]
    assert "compressing gradients" in slow["said"]
    assert slow["figures"] == pytest.approx(exact["figures"], rel=0.1)
