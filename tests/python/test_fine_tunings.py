# SPDX-License-Identifier: Apache-2.0
"""What people fine-tune under FSDP2, with no changed line: TRL's trainers, and torchao's quantized weights."""

import re
import statistics

import extra_libraries
import pytest
from script_cluster import ROOT
from test_sharded import assert_like_fsdp, launch
from test_unchanged import GGRUN, TORCHRUN, TWO_BITS, on_two_machines

pytestmark = pytest.mark.long
SCRIPTS = ROOT / "tests/python/scripts"
SEEDS = (1, 2, 3)


@pytest.fixture(scope="module")
def libraries():
    """Returns the variables with which a program finds TRL and the libraries for quantization."""
    return extra_libraries.install("fine-tuning")


@pytest.mark.parametrize("method", ["qlora", "dpo", "grpo"])
@pytest.mark.early
def test_a_trainer_of_trl_sends_a_tenth_and_learns_as_much(tmp_path, libraries, method):
    names = [f"{method}:{seed}" for seed in SEEDS]
    options = {"script": SCRIPTS / "fine_tunings.py", "wrapper": [SCRIPTS / "accelerate_on_cpus.py"], **libraries}
    exact = on_two_machines(tmp_path, 0, *names, launcher=TORCHRUN, **options)
    ours = on_two_machines(tmp_path, 4, *names, **options)
    print(*exact.items(), *ours.items(), sep="\n")
    for name in names:
        assert "compressing gradients" in ours[name]["said"]
        assert not re.search("staying|returning|leaving", ours[name]["said"])
        assert 10 * ours[name]["bytes"] < exact[name]["bytes"]
    lasts = [each["last"] for each in exact.values()]
    assert min(lasts) <= statistics.mean(each["last"] for each in ours.values()) <= max(lasts)


def test_nf4_weights_travel_once(tmp_path, libraries):
    exact = launch(tmp_path, TORCHRUN, "nf4_weights", processes=2, **libraries)
    ours = launch(tmp_path, GGRUN, "nf4_weights", processes=2, **libraries, **TWO_BITS)
    assert_like_fsdp("nf4_weights", ours, exact)
