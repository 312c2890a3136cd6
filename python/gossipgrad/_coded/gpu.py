# SPDX-License-Identifier: Apache-2.0
"""The codec as two Triton kernels, which implement `kernels.Kernels`. The host never waits for them.

Each program of a launch takes one tile, in groups of 16 rows or blocks. Arithmetic that a device might round in its own
way, such as a division or the order of a sum, occurs only in the encoder.
"""

# Triton reads the annotations of a kernel's parameters, so they must not become strings.
# mypy: allow-untyped-decorators

from typing import Optional

import torch
import triton
import triton.language as tl
from torch import Tensor

from .._base.triton_bfloat16 import from_bfloat16, to_bfloat16
from .reference import GRID_STEPS, KEPT_SHARES
from .tiles import MAX_SIDE, Table

OPTIONS = {"num_warps": 8, "num_stages": 1, "enable_fp_fusion": False}


@triton.jit
def _mix(x: tl.tensor) -> tl.tensor:
    x = (x ^ (x >> 16)) * tl.full((1,), 0x85EBCA6B, tl.uint32)
    x = (x ^ (x >> 13)) * tl.full((1,), 0xC2B2AE35, tl.uint32)
    return x ^ (x >> 16)


@triton.jit
def _signs(seed: tl.tensor, offset: tl.tensor) -> tl.tensor:
    key = _mix(_mix(seed.to(tl.uint32)) + offset.to(tl.uint32))
    is_negative = (_mix(key + tl.arange(0, 256).to(tl.uint32)) & 1) != 0
    return tl.where(is_negative, -1.0, 1.0)[None, :]


@triton.jit
def _hadamard(blocks: tl.tensor) -> tl.tensor:
    """Transforms 16 blocks, as two products with the matrix of order 16."""
    common = tl.arange(0, 16)[:, None] & tl.arange(0, 16)[None, :]
    parity = (common ^ (common >> 1) ^ (common >> 2) ^ (common >> 3)) & 1
    matrix = (1 - 2 * parity).to(tl.float32)
    for _ in tl.static_range(2):
        product = tl.dot(tl.reshape(blocks, (256, 16)), matrix, input_precision="ieee")
        blocks = tl.reshape(tl.permute(tl.reshape(product, (16, 16, 16)), (0, 2, 1)), (16, 256))
    return blocks


@triton.jit
def _scale_code(mean_square: tl.tensor) -> tl.tensor:
    bits = tl.sqrt(mean_square).to(tl.int32, bitcast=True)
    return tl.minimum(tl.maximum(((bits + (1 << 20)) >> 21) - 272, 0), 255)


@triton.jit
def _scale(code: tl.tensor) -> tl.tensor:
    return tl.where(code == 0, 0, (code.to(tl.int32) + 272) << 21).to(tl.float32, bitcast=True)


@triton.jit
def _inverse(values: tl.tensor) -> tl.tensor:
    return tl.where(values > 0, 1.0 / tl.where(values > 0, values, 1.0), 0.0)


@triton.jit
def _shape(tile: tl.tensor) -> tuple[tl.tensor, ...]:
    """Returns the tile's rows, columns and blocks."""
    rows = tl.load(tile + 2).to(tl.int32)
    columns = tl.load(tile + 3).to(tl.int32)
    return rows, columns, (rows * columns + 255) // 256


@triton.jit
def _fields(tile: tl.tensor, message: tl.tensor) -> tuple[tl.tensor, ...]:
    """Returns pointers to the scales of blocks, rows and columns, and to the packed codes."""
    rows, columns, blocks = _shape(tile)
    row_scales = message + 4 + 2 * blocks
    codes = message + (4 + 2 * blocks + rows + columns + 3) // 4 * 4
    return (message + 4).to(tl.pointer_type(tl.int16)), row_scales, row_scales + rows, codes


@triton.jit
def _read(tile: tl.tensor, values: tl.tensor, row: tl.tensor, column: tl.tensor) -> tl.tensor:
    """Returns zeros outside the tile."""
    rows, columns, _ = _shape(tile)
    places = values + tl.load(tile) + row * tl.load(tile + 1) + column
    return tl.load(places, (row < rows) & (column < columns), 0.0).to(tl.float32)


@triton.jit
def _read_feedback(
    tile: tl.tensor, feedback: tl.tensor, row: tl.tensor, column: tl.tensor, is_used: tl.tensor
) -> tl.tensor:
    rows, columns, _ = _shape(tile)
    is_read = (row < tl.where(is_used, rows, 0)) & (column < columns)
    return from_bfloat16(tl.load(feedback + row * columns + column, is_read, 0))


@triton.jit
def _largest_exponent(tile: tl.tensor, values: tl.tensor) -> tl.tensor:
    rows, _, _ = _shape(tile)
    largest = tl.zeros((16, 256), tl.int32)
    for first in range(0, rows, 16):
        own = _read(tile, values, first + tl.arange(0, 16)[:, None], tl.arange(0, 256)[None, :])
        largest = tl.maximum(largest, (own.to(tl.int32, bitcast=True) >> 23) & 255)
    return tl.max(largest)


@triton.jit
def _is_usual_error(
    tile: tl.tensor, values: tl.tensor, feedback: tl.tensor, per_unit: tl.tensor, bits: tl.constexpr
) -> tl.tensor:
    """Returns false for the echo of a spike."""
    rows, _, _ = _shape(tile)
    column = tl.arange(0, 256)[None, :]
    margin = tl.zeros((16, 256), tl.float32)
    for first in range(0, rows, 16):
        row = first + tl.arange(0, 16)[:, None]
        own = _read(tile, values, row, column) * per_unit
        error = _read_feedback(tile, feedback, row, column, rows > 0) * per_unit
        margin += own * own * (4 / (bits * bits)) - error * error
    return tl.sum(margin) >= 0


@triton.jit
def _balance(
    tile: tl.tensor,
    values: tl.tensor,
    feedback: tl.tensor,
    feeds_back: tl.tensor,
    per_unit: tl.tensor,
    gains: tl.tensor,
    message: tl.tensor,
) -> None:
    """Stores the share of its feedback that each row takes, and the scales of rows and columns."""
    rows, columns, _ = _shape(tile)
    _, row_scales, column_scales, _ = _fields(tile, message)
    column = tl.arange(0, 256)
    squares = tl.zeros((256,), tl.float32)
    own_squares = tl.zeros((256,), tl.float32)
    for first in range(0, rows, 16):
        row = first + tl.arange(0, 16)
        own = _read(tile, values, row[:, None], column[None, :]) * per_unit
        error = _read_feedback(tile, feedback, row[:, None], column[None, :], feeds_back) * per_unit
        gain = tl.minimum(1.0, 2 * tl.sqrt(tl.sum(own * own, 1)) * _inverse(tl.sqrt(tl.sum(error * error, 1))))
        wanted = own + error * gain[:, None]
        code = _scale_code(tl.sum(wanted * wanted, 1) / columns)
        tl.store(gains + row, gain)
        tl.store(row_scales + row, code.to(tl.uint8), row < rows)
        balanced = wanted * _inverse(_scale(code))[:, None]
        squares += tl.sum(balanced * balanced, 0)
        own_squares += tl.sum(own * own, 0)
    column_codes = tl.where(own_squares > 0, _scale_code(squares / rows), 0)
    tl.store(column_scales + column, column_codes.to(tl.uint8), column < columns)


@triton.jit
def _encode_blocks(
    tile: tl.tensor, block: tl.tensor, signed: tl.tensor, message: tl.tensor, bits: tl.constexpr, step: tl.constexpr
) -> tl.tensor:
    """Stores the codes and scales of 16 blocks, and returns what they decode to."""
    _, _, blocks = _shape(tile)
    block_scales, _, _, packed_codes = _fields(tile, message)
    rotated = _hadamard(signed)
    squares = tl.sum(rotated * rotated, 1)[:, None]
    is_sent = squares >= 2.0**-80
    codes = (rotated * _inverse(tl.sqrt(squares / 256) * step) + (1 << (bits - 1))).to(tl.int32)
    codes = tl.where(is_sent, tl.minimum(tl.maximum(codes, 0), (1 << bits) - 1), 0)
    levels = (2 * codes - ((1 << bits) - 1)).to(tl.float32)
    scale = to_bfloat16(tl.where(is_sent, squares * _inverse(tl.sum(rotated * levels, 1))[:, None] / 256, 0.0))
    tl.store(block_scales + block, scale, block < blocks)
    shifted = codes << (tl.arange(0, 256)[None, :] // (32 * bits) * bits)
    packed = tl.sum(tl.reshape(shifted, (16, 8 // bits, 32 * bits)), 1)
    tl.store(packed_codes + block * (32 * bits) + tl.arange(0, 32 * bits)[None, :], packed.to(tl.uint8), block < blocks)
    return _hadamard(levels) * from_bfloat16(scale)


@triton.jit(do_not_specialize=["seed", "message_bytes", "has_feedback"])
def encode_kernel(
    tiles: tl.tensor,
    values: tl.tensor,
    feedback: tl.tensor,
    gains: tl.tensor,
    noise: tl.tensor,
    messages: tl.tensor,
    seed: tl.int64,
    message_bytes: tl.int64,
    has_feedback: tl.int32,
    bits: tl.constexpr,
    step: tl.constexpr,
    kept_share: tl.constexpr,
) -> None:
    tile = tiles + 8 * tl.program_id(0)
    gains += 256 * tl.program_id(0)
    feedback += tl.load(tile + 7)
    message = messages + tl.load(tile + 5) * message_bytes + tl.load(tile + 6)
    floats = message.to(tl.pointer_type(tl.float32))
    rows, columns, blocks = _shape(tile)
    if tl.load(tile + 4) != 0:
        for start in range(0, columns, 4096):
            place = start + tl.arange(0, 4096)
            tl.store(floats + place, _read(tile, values, 0 * place, place), place < columns)
        return
    exponent = _largest_exponent(tile, values)
    if exponent == 255:
        tl.store(message.to(tl.pointer_type(tl.int32)), 0x7FC00000)
        return
    exponent = tl.minimum(tl.maximum(exponent, 127 - 64), 127 + 120)
    unit = (exponent << 23).to(tl.float32, bitcast=True)
    per_unit = ((254 - exponent) << 23).to(tl.float32, bitcast=True)
    tl.store(floats, unit)
    feeds_back = has_feedback != 0
    if feeds_back:
        feeds_back = _is_usual_error(tile, values, feedback, per_unit, bits)
    _balance(tile, values, feedback, feeds_back, per_unit, gains, message)
    tl.debug_barrier()  # Other threads of this program read the gains and scales.

    _, row_scales, column_scales, _ = _fields(tile, message)
    signs = _signs(seed, tl.load(tile))
    squares = tl.zeros((16,), tl.float32)
    for first in range(0, blocks, 16):
        block = first + tl.arange(0, 16)[:, None]
        index = block * 256 + tl.arange(0, 256)[None, :]
        row = index // columns
        column = index % columns
        own = _read(tile, values, row, column) * per_unit
        error = _read_feedback(tile, feedback, row, column, feeds_back) * per_unit
        wanted = own + error * tl.load(gains + row, row < rows, 0.0)
        scale = _scale(tl.load(row_scales + row, row < rows, 0)) * _scale(tl.load(column_scales + column))
        sent = _encode_blocks(tile, block, wanted * _inverse(scale) * signs, message, bits, step) * signs * scale
        squares += tl.sum((sent - own) * (sent - own), 1)
        kept = to_bfloat16((wanted - sent) * (kept_share * unit))
        tl.store(feedback + index, kept, row < rows * has_feedback)
    tl.store(noise + tl.program_id(0), tl.sqrt(tl.sum(squares)) * unit)


@triton.jit
def _decode_blocks(
    tile: tl.tensor, block: tl.tensor, seed: tl.tensor, message: tl.tensor, bits: tl.constexpr
) -> tl.tensor:
    rows, columns, blocks = _shape(tile)
    block_scales, row_scales, column_scales, packed_codes = _fields(tile, message)
    place = tl.arange(0, 256)[None, :]
    packed = tl.load(packed_codes + block * (32 * bits) + place % (32 * bits), block < blocks, 0)
    codes = (packed.to(tl.int32) >> (place // (32 * bits) * bits)) & ((1 << bits) - 1)
    rotated = _hadamard((2 * codes - ((1 << bits) - 1)).to(tl.float32))
    balanced = rotated * _signs(seed, tl.load(tile)) * from_bfloat16(tl.load(block_scales + block, block < blocks, 0))
    index = block * 256 + place
    unit = tl.load(message.to(tl.pointer_type(tl.float32)))
    row_scale = _scale(tl.load(row_scales + index // columns, index < rows * columns, 0)) * unit
    decoded = balanced * _scale(tl.load(column_scales + index % columns)) * row_scale
    return tl.where(tl.abs(decoded) < 2.0**-100, 0.0, decoded)


@triton.jit(do_not_specialize=["seed", "message_bytes", "senders"])
def decode_kernel(
    tiles: tl.tensor,
    messages: tl.tensor,
    values: tl.tensor,
    seed: tl.int64,
    message_bytes: tl.int64,
    senders: tl.int32,
    weight: tl.tensor,
    bits: tl.constexpr,
) -> None:
    tile = tiles + 8 * tl.program_id(0)
    rows, columns, blocks = _shape(tile)
    for first in range(0, blocks, 16):
        block = first + tl.arange(0, 16)[:, None]
        index = block * 256 + tl.arange(0, 256)[None, :]
        total = tl.zeros((16, 256), tl.float32)
        for sender in range(senders):
            message = messages + (tl.load(tile + 5) * senders + sender) * message_bytes + tl.load(tile + 6)
            if tl.load(tile + 4) != 0:
                total += tl.load(message.to(tl.pointer_type(tl.float32)) + index, index < columns, 0.0)
            else:
                total += _decode_blocks(tile, block, seed + sender, message, bits)
        places = values + tl.load(tile) + index // columns * tl.load(tile + 1) + index % columns
        total *= weight
        if values.dtype.element_ty == tl.float16:
            is_finite = tl.abs(total) < float("inf")
            total = tl.where(is_finite, tl.minimum(tl.maximum(total, -65504.0), 65504.0), total)
        if values.dtype.element_ty == tl.bfloat16:
            tl.store(places, to_bfloat16(total).to(tl.bfloat16, bitcast=True), index < rows * columns)
        else:
            tl.store(places, total, index < rows * columns)


def encode(table: Table, seed: int, values: Tensor, feedback: Optional[Tensor], noise: Optional[Tensor]) -> Tensor:
    messages = table.new_messages()
    if count := len(table.tiles):
        gains = values.new_empty((count, MAX_SIDE), dtype=torch.float32)
        errors = (gains if feedback is None else feedback).view(torch.int16)  # Without feedback, it is never accessed.
        noise = gains.new_empty(count) if noise is None else noise
        tensors = table.entries, values, errors, gains, noise, messages
        constants = table.bits, GRID_STEPS[table.bits], KEPT_SHARES[table.bits]
        with torch.cuda.device(values.get_device()):
            encode_kernel[count,](*tensors, seed, table.message_bytes, int(feedback is not None), *constants, **OPTIONS)
    return messages


def decode(table: Table, seed: int, messages: Tensor, weight: float, values: Tensor) -> None:
    if count := len(table.tiles):
        numbers = seed, table.message_bytes, messages.shape[1], float(weight)
        with torch.cuda.device(values.get_device()):
            decode_kernel[count,](table.entries, messages, values, *numbers, table.bits, **OPTIONS)


def compile_kernels(dtype: torch.dtype, bits: int) -> None:
    """Compiles all that `encode` and `decode` launch for this type and width, for the thread's current device."""
    tensors = torch.int64, dtype, torch.int16, torch.float32, torch.float32, torch.uint8
    encode_kernel.warmup(*tensors, 0, 0, 0, bits, GRID_STEPS[bits], KEPT_SHARES[bits], grid=(1,), **OPTIONS)
    decode_kernel.warmup(torch.int64, torch.uint8, dtype, 0, 0, 0, 1.0, bits, grid=(1,), **OPTIONS)
