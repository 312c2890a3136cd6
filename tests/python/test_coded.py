# SPDX-License-Identifier: Apache-2.0
"""The codec of the coded all-reduce: its format, its kernels and its statistics."""

import math
import os
import subprocess
import sys
import zlib
from pathlib import Path

import pytest
import torch

from gossipgrad._coded import cpu, kernels, reference
from gossipgrad._coded.tiles import WIDTHS, Matrix, Table, longest_message, matrix_of, split

CPU = torch.device("cpu")
SQUARED_ERRORS = {1: math.pi / 2 - 1, 2: 0.135, 4: 0.0117, 8: 0.00009}  # Of the unbiased grids, on normal values.


@pytest.fixture(autouse=True)
def seeded():
    torch.manual_seed(0)


def table_for(matrix, bits):
    parts = split([matrix_of(matrix)], 1, bits)
    return Table(parts, bits, longest_message(parts, bits), CPU)


def through_code(matrix, bits, seed=0, feedback=None):
    table = table_for(matrix, bits)
    values = matrix.flatten().clone()
    cpu.decode(table, seed, cpu.encode(table, seed, values, feedback, None)[None], 1, values)
    return values.view_as(matrix)


def squared_error(found, expected):
    return float((found - expected).double().square().sum() / expected.double().square().sum())


@pytest.mark.parametrize("dtype", [torch.float32, torch.bfloat16, torch.float16, torch.float64])
@pytest.mark.parametrize("bits", WIDTHS)
def test_the_cpu_kernels_equal_the_reference(bits, dtype):
    kernels.check(cpu, CPU, dtype, bits)


@pytest.mark.plain
@pytest.mark.parametrize("task", ["interpret", "compile", pytest.param("compile-all", marks=pytest.mark.long)])
def test_the_gpu_kernels_equal_the_reference_and_compile(task, tmp_path):
    environment = dict(os.environ, TRITON_INTERPRET=str(int(task == "interpret")), TRITON_CACHE_DIR=str(tmp_path))
    command = [sys.executable, Path(__file__).parent / "scripts/triton_kernels.py", task]
    subprocess.run(command, check=True, timeout=1800, env=environment)


@pytest.mark.parametrize(("bits", "checksum"), [(1, 530124145), (2, 1226766831), (4, 3818652647), (8, 2441370667)])
def test_the_format_is_stable(bits, checksum):
    values = (torch.arange(40 * 64) ** 2 % 17 - 8).float().view(40, 64)
    table = table_for(values, bits)
    message = (torch.arange(table.message_bytes) * 37 % 251).to(torch.uint8)
    message[:4].view(torch.float32).fill_(2)
    message[4:24].view(torch.bfloat16).fill_(0.3)
    for implementation in (cpu, reference):
        implementation.decode(table, 5, message[None, None], 1, values.view(-1))
        assert zlib.crc32(values.numpy()) == checksum


@pytest.mark.parametrize("size", [1e-25, 1, 1e30])
@pytest.mark.parametrize("bits", WIDTHS)
def test_the_error_is_the_grids_at_any_size(bits, size):
    matrix = size * torch.randn(300, 300)
    assert squared_error(through_code(matrix, bits), matrix) == pytest.approx(SQUARED_ERRORS[bits], rel=0.1)


@pytest.mark.parametrize("bits", WIDTHS)
def test_the_noise_averages_out(bits):
    matrix = torch.randn(40, 70) * torch.randn(40, 70) + 0.3
    mean = sum(through_code(matrix, bits, seed) for seed in range(200)) / 200
    assert squared_error(mean, matrix) < 1.5 * SQUARED_ERRORS[bits] / 200 + 2**-18  # A block's scale is a bfloat16.


def test_feedback_cancels_noise_over_steps():
    matrix = torch.randn(64, 64)
    feedback = table_for(matrix, 2).new_feedback()
    mean = sum(through_code(matrix, 2, seed, feedback) for seed in range(50)) / 50
    assert squared_error(mean, matrix) < 0.1 * SQUARED_ERRORS[2] / 50


def test_zero_rows_and_columns_stay_zero_and_small_rows_get_small_noise():
    matrix = torch.randn(64, 64)
    feedback = table_for(matrix, 2).new_feedback()
    through_code(matrix, 2, 0, feedback)
    matrix[3] = 0
    matrix[:, 5] = 0
    matrix[7] *= 1e-9
    decoded = through_code(matrix, 2, 1, feedback)
    assert not decoded[3].any() and not decoded[:, 5].any()
    assert decoded[7].norm() < 4 * matrix[7].norm()


def test_a_table_of_one_column_travels_exactly():
    table = torch.randn(70000, 1) * (torch.rand(70000, 1) < 0.1)
    assert through_code(table, 2).equal(table)


def test_noise_does_not_overflow_a_float16():
    assert through_code(torch.full((64, 64), 60000.0).half(), 2).isfinite().all()


@pytest.mark.parametrize("factor", [1e4, math.inf, math.nan])
def test_a_spike_or_an_overflow_arrives_and_has_no_echo(factor):
    matrix = torch.randn(64, 64)
    feedback = table_for(matrix, 2).new_feedback()
    assert not through_code(matrix * factor, 2, 0, feedback).norm() < 1e3 * matrix.norm()
    assert through_code(matrix, 2, 1, feedback).equal(through_code(matrix, 2, 1))


@pytest.mark.parametrize("part_count", [1, 3, 64, 512])
def test_the_parts_hold_each_value_once_and_are_about_equal(part_count):
    shapes = [(1, 1), (1, 0), (700, 515), (70001, 1), (4096, 8), (2, 9000), (5, 5)]
    matrices = [*(Matrix(*shape) for shape in shapes), Matrix(300, 300, is_exact=True)]
    counts = torch.zeros(sum(each.rows * each.columns for each in matrices))
    parts = split(matrices, part_count, 2)
    for part in parts:
        for tile in part:
            tile.view(counts).add_(1)
    assert (counts == 1).all()
    assert longest_message(parts, 2) < longest_message(split(matrices, 1, 2), 2) / part_count + 1500


@pytest.mark.parametrize("shape", [(2, 512, 64), (2, 64, 512), (1, 256, 256), (3, 4, 32, 256), (16, 128, 128)])
def test_stacked_matrices_cost_about_what_one_does(shape):
    stack = torch.empty(shape)
    assert 8 * longest_message(split([matrix_of(stack)], 1, 2), 2) / stack.numel() < 2.25
