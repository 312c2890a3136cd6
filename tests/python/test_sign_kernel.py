# SPDX-License-Identifier: Apache-2.0
"""sign-mean's Triton kernel, without a GPU. test_signs.py trains with it."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.plain
long = pytest.mark.long


def run(script, *arguments, **environment):
    command = [sys.executable, Path(__file__).parent / "scripts" / script, *arguments]
    return subprocess.check_output(command, text=True, timeout=1800, env=os.environ | environment)


def test_the_kernel_equals_torchs_operations():
    run("sign_kernel.py", "interpret", TRITON_INTERPRET="1")


@pytest.mark.parametrize("architectures", ["80", pytest.param("75 89 90 100", marks=long)])
def test_the_kernel_compiles(architectures, tmp_path):
    run("sign_kernel.py", *architectures.split(), TRITON_INTERPRET="0", TRITON_CACHE_DIR=str(tmp_path))


@long
@pytest.mark.gpu(3, mock_only=True)
def test_shards_chunks_and_moved_tensors_get_what_torch_gives_them(tmp_path):
    run("sharded_signs.py", tmp_path / "store")


@long
def test_a_step_of_a_billion_parameters_adds_under_a_thousand_launches():
    steps = [json.loads(line) for line in run("sign_launches.py", "fused", "48").splitlines()]
    steady = steps[32:]  # A step whose number is a power of two searches the optimizer's state for master weights.
    print(*steps, sep="\n")
    assert len(steady) == 16
    assert all(0 < step["kernels"] < step["launches"] < 1000 and step["waits"] <= 6 for step in steady)
