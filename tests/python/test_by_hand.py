# SPDX-License-Identifier: Apache-2.0
"""gossipgrad.distributed, and what ggrun tells the programs that it cannot serve."""

import re
import sys

import extra_libraries
import pytest
from script_cluster import ROOT
from test_unchanged import GGRUN, TORCHRUN, TWO_BITS, on_one_machine, on_two_machines

sys.path.append(str(ROOT / "tests/python/scripts"))
import by_hand
import unserved

pytestmark = pytest.mark.xdist_group("by_hand")  # One worker runs the launches that its tests share.
STAYING = "gossipgrad: staying on torch's collectives: "


@pytest.fixture(scope="module")
def one_machine(tmp_path_factory):
    """Four replicas under plain torchrun. Each case asserts for itself."""
    names = *by_hand.CASES, "by_default", "off_on_one_rank", "two_bits_on_one_rank"
    directory = tmp_path_factory.mktemp("by_hand")
    return on_one_machine(directory, TORCHRUN, *names, processes=4, script=by_hand.__file__, GOSSIPGRAD_DDP="compress")


def test_what_torch_promises_holds_and_one_line_is_printed(one_machine):
    first, second, *_ = by_hand.CASES
    assert re.fullmatch(r"gossipgrad: compressing gradients to 4 bits .* asks\)\n", one_machine[first]["said"])
    assert not one_machine[second]["said"]
    assert "in rank 1's group of 3, compressing" in one_machine["some_of_the_ranks"]["said"]
    assert one_machine["other_calls_are_torchs"]["said"].count("torch.float64 exactly") == 1


@pytest.mark.parametrize(
    ("program", "reason"),
    [("by_default", "all ranks are on one machine"), ("off_on_one_rank", "rank 1 has GOSSIPGRAD_DDP=off")],
)
def test_without_compression_the_bits_are_torchs(one_machine, program, reason):
    assert one_machine[program] == {"figures": [0] * 8, "said": f"{STAYING}{reason}\n"}


def test_a_training_learns_as_with_torchs_collectives(tmp_path):
    exact, ours = (
        on_one_machine(tmp_path, TORCHRUN, "learns", script=by_hand.__file__, **variables)["learns"]
        for variables in ({}, {"GOSSIPGRAD_DDP": "compress"})
    )
    assert ours["figures"] == pytest.approx(exact["figures"], rel=0.05)
    assert "compressing" in ours["said"] and STAYING in exact["said"]


def test_the_ranks_agree_on_the_bits(one_machine):
    assert all(0.25 < each < 0.6 for each in one_machine["two_bits_on_one_rank"]["figures"])


@pytest.mark.long
def test_two_machines_compress_only_over_a_slow_link(tmp_path):
    names = "learns_as_with_torch", *by_hand.CASES, "compiled", "sent_bits", "fast_link"
    found = on_two_machines(tmp_path, 100, *names, processes=2, script=by_hand.__file__)
    # That case makes many steps before its first call, and ggrun must not advise what it already does.
    assert re.fullmatch(r"gossipgrad: compressing .* carries 0\.\d+ Gbit/s\n", found["learns_as_with_torch"]["said"])
    assert found["sent_bits"]["figures"] == pytest.approx([4.5, 2.25] * 4, rel=0.15)
    assert found["fast_link"]["figures"] == [0] * 8
    assert found["fast_link"]["said"].startswith(f"{STAYING}the link is fast")


@pytest.mark.parametrize(
    ("program", "advice"),
    [
        ("fsdp1", "Switch from FSDP1 to FSDP2"),
        pytest.param("fsdp1_with_original_parameters", "Switch from FSDP1 to FSDP2", marks=pytest.mark.long),
        pytest.param("zero2", "Switch from DeepSpeed to FSDP2", marks=pytest.mark.long),
        pytest.param("zero3", "Switch from DeepSpeed to FSDP2", marks=pytest.mark.long),
        pytest.param("torchs_collectives", "call those of gossipgrad.distributed", marks=pytest.mark.long),
    ],
)
def test_other_programs_keep_their_bits_and_are_told_what_to_switch_to(tmp_path, program, advice):
    libraries = extra_libraries.install("deepspeed") if "DeepSpeed" in advice else {}
    expected, found = (
        on_one_machine(tmp_path, launcher, program, script=unserved.__file__, **libraries, **variables)[program]
        for launcher, variables in ((TORCHRUN, {}), (GGRUN, TWO_BITS))
    )
    assert (found["weights"], found["figures"]) == (expected["weights"], expected["figures"])
    (line,) = re.findall("gossipgrad: .*", found["said"])
    assert advice in line
