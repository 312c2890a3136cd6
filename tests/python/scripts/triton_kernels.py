# SPDX-License-Identifier: Apache-2.0
"""triton_kernels.py interpret|compile|compile-all: runs the GPU's kernels on the CPU, or compiles them for GPUs."""

import itertools
import math
import os
import re
import runpy
import statistics
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from unittest import mock

sys.modules.pop("triton", None)  # The tests' sitecustomize hides it.
sys.path.append(str(Path(__file__).resolve().parents[3] / "bench/coded"))

import gpu_codec  # noqa: E402
import machine_code  # noqa: E402
import pytest  # noqa: E402
import torch  # noqa: E402
import triton  # noqa: E402

from gossipgrad._coded import cost, gpu, kernels, mean, reference, shards, tiles  # noqa: E402
from gossipgrad._coded.gpu.offline import compile_for  # noqa: E402

CPU = torch.device("cpu")
VARIANTS = [(torch.float32, 1), (torch.bfloat16, 2), (torch.float16, 4), (torch.float64, 8)]


def table_of(matrices, bits):
    parts = tiles.split(matrices, 1, bits)
    return tiles.Table(parts, bits, tiles.longest_message(parts, bits), CPU)


def check_machine_code(architecture, dtype, bits):
    compiled = compile_for(architecture, dtype, bits)
    for name, kernel in compiled.items():
        assert kernel.metadata.shared <= 48 << 10
        assert machine_code.resources_of(kernel).spilled_bytes == 0, f"{name} spills: {architecture}, {dtype}, {bits}"
        assert not re.search(r"\s(atom|red)\.", kernel.asm["ptx"]), f"{name} has atomics"
    inexact = re.search(r"approx|tf32|div\.full|fma\.|(add|mul)\.f32", compiled["decode"].asm["ptx"])
    assert not inexact, "the decoder must round alike on all devices"


def check_that_launches_compile_nothing():
    with ThreadPoolExecutor(1) as background:
        compiled = background.submit(compile_for, "sm_80", torch.float32, 1).result()
    launched = set()
    run = triton.JITFunction.run

    def record(kernel, *arguments, warmup, **options):
        launched.add(run(kernel, *arguments, warmup=True, **options))

    with mock.patch.object(triton.JITFunction, "run", record):
        for seed, count, skipped in itertools.product((0, 1, 2**32 - 1), (1, 3, 16), (0, 1)):
            table = table_of(count * [tiles.Matrix(32, 33)], 1)
            values = torch.zeros(count * 32 * 33)[skipped:]
            gpu.encode(table, seed, values, None, None)
            gpu.encode(table, seed, values, table.new_feedback()[skipped:], table.new_noise()[skipped:])
            gpu.decode(table, seed, table.new_messages().expand(1, count, -1)[..., 4 * skipped :], count, values)
    assert launched == set(compiled.values()), "a launch needs a variant that compile_kernels() lacks"


def check_the_training_images_check():
    sys.modules.pop(compile_for.__module__)
    runpy.run_module(compile_for.__module__, run_name="__main__")
    for compiler in ("false", "no-such-compiler"):
        with mock.patch.dict(os.environ, CC=compiler), pytest.raises(SystemExit, match="install gcc"):
            runpy.run_module(compile_for.__module__, run_name="__main__")


def check_cost():
    codec = gpu_codec.Codec(1)
    for machines, gpus in gpu_codec.CLUSTERS:
        seconds = codec.step_seconds(gpu_codec.DDP_BUCKET, machines, gpus)
        charged = cost.codec_seconds("cuda", gpu_codec.PARAMETERS, machines, gpus)
        assert seconds.lower <= 0.030 or machines > 32, (machines, gpus, seconds)
        assert math.isclose(charged, statistics.mean(seconds), rel_tol=0.1), (machines, gpus, charged, seconds)


def check_against_reference(matrices, values, feedback):
    table = table_of(matrices, 2)
    results = []
    for implementation in (gpu, reference):
        errors = None if feedback is None else feedback.bfloat16()
        noise = table.new_noise()
        results.append((implementation.encode(table, 7, values, errors, noise), errors, noise))
    (messages, errors, noise), (expected_messages, expected_errors, expected_noise) = results
    assert (messages != expected_messages).float().mean() < 0.002
    torch.testing.assert_close(noise, expected_noise, rtol=0.01, atol=0)
    if feedback is not None:
        assert errors.double().dist(expected_errors.double()) <= 0.05 * expected_errors.double().norm()
    decoded = torch.ones(2, len(values) + 256)
    gpu.decode(table, 7, messages[None], 1, decoded[0])
    reference.decode(table, 7, messages[None], 1, decoded[1])
    assert torch.equal(*decoded.view(torch.int32))


def check_edges():
    """Covers the largest indices, a long exact tile, extreme units, and feedback that must be dropped."""
    torch.manual_seed(0)
    check_against_reference([tiles.Matrix(1, 2051), tiles.Matrix(256, 255)], torch.randn(2051 + 256 * 255), None)
    for size, error in ((0, 0), (1e-25, 1e-26), (1e35, 1e34), (1, 100), (1, math.inf), (1, math.nan)):
        values = size * torch.randn(5, 259)
        values[:, 7] = 0
        check_against_reference([tiles.Matrix(5, 259)], values.flatten(), error * torch.randn(5 * 259))


def check_shards():
    """FSDP's tables have an empty part, and tiles that begin inside the buffer."""
    shards.kernels_for = mean.kernels_for = lambda _: gpu
    matrix = tiles.Matrix(32, 33)
    rows = torch.randn(2, 2, 32 * 33, generator=torch.Generator().manual_seed(0))
    settings = [(8, mean.Place(machine, 2), torch.device("cpu")) for machine in (0, 1)]
    sums = [shards.ScatteredSum(shards.CodedScatter([matrix], *each), 1, torch.float32) for each in settings]
    total = rows[1, 1] + sums[1].decode(torch.stack([sums[i].encode(rows[i])[1] for i in (0, 1)]))
    differences = [shards.CodedDifference([matrix], *each) for each in settings]
    copy = rows[1].clone()
    differences[0].apply(1, torch.stack([differences[i].encode(1, rows[0, i], copy[i]) for i in (0, 1)]), copy)
    torch.testing.assert_close([total, copy], [rows[:, 1].sum(0), rows[0]], atol=0.1, rtol=0)


if sys.argv[1] == "interpret":
    for variant in VARIANTS:
        gpu.compile_kernels(*variant)
        kernels.check(gpu, CPU, *variant)
    check_edges()
    check_shards()
elif sys.argv[1] == "compile":
    check_that_launches_compile_nothing()
    check_machine_code("sm_80", torch.float32, 1)
    check_cost()
    check_the_training_images_check()
    check_machine_code("sm_90", torch.bfloat16, 8)
else:
    for variant in VARIANTS:
        for architecture in (*gpu_codec.ARCHITECTURES, "sm_89"):
            check_machine_code(architecture, *variant)
        assert all(kernel.asm["hsaco"] for kernel in compile_for("gfx942", *variant).values())
