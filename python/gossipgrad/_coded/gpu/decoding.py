# SPDX-License-Identifier: Apache-2.0
"""The decoder's kernel. It must be compiled without fused operations, so that all devices decode the same bits."""

# Triton reads the annotations of a kernel's parameters, so they must not become strings.
# mypy: allow-untyped-decorators

import triton
import triton.language as tl

from ..._base.triton_bfloat16 import from_bfloat16, to_bfloat16
from . import fields, groups
from .groups import GROUP_BLOCKS


@triton.jit
def _store(pointers: tl.tensor, floats: tl.tensor, is_inside: tl.tensor) -> None:
    """Does what `reference.store` does."""
    if pointers.dtype.element_ty == tl.float16:
        is_finite = tl.abs(floats) < float("inf")
        floats = tl.where(is_finite, tl.minimum(tl.maximum(floats, -65504.0), 65504.0), floats)
    if pointers.dtype.element_ty == tl.bfloat16:
        tl.store(pointers, to_bfloat16(floats).to(tl.bfloat16, bitcast=True), is_inside)
    else:
        tl.store(pointers, floats, is_inside)


@triton.jit
def _decode_group(
    tile: tl.tensor,
    first_message: tl.tensor,
    values: tl.tensor,
    seed: tl.tensor,
    message_bytes: tl.tensor,
    senders: tl.tensor,
    weight: tl.tensor,
    bits: tl.constexpr,
    is_wide: tl.constexpr,
) -> None:
    """Stores the weighted sum over the senders. Values outside the tile are undefined, and affect no others."""
    rows, columns, blocks = fields.shape_of(tile)
    offset = fields.offset_of(tile)
    block = groups.own_blocks()
    row = groups.rows_of(columns, is_wide)
    total = tl.zeros((16, GROUP_BLOCKS, 16), tl.float32)
    for sender in range(senders):
        # The mask changes no value. Without it, the compiler carries an address for each load through the loop.
        message = first_message + ((sender * message_bytes) & -4)
        block_scales, row_scales, column_scales, words = fields.fields_of(message, rows, columns, blocks)
        codes = groups.load_codes(words, blocks, bits)
        block_scale = from_bfloat16(tl.load(block_scales + block, block < blocks))
        unit = tl.load(fields.floats_of(message))
        row_scale = fields.from_scale_code(tl.load(row_scales + row, row < rows)) * unit
        column_scale = fields.from_scale_code(tl.load(groups.at_columns(column_scales, row, columns, is_wide)))
        signed = groups.with_signs(groups.hadamard(groups.levels_of(codes, bits)), seed + sender, offset)
        decoded = signed * block_scale * column_scale * row_scale
        total += tl.where(tl.abs(decoded) < 2.0**-100, 0.0, decoded)
    targets = groups.at_columns(values + offset + row * fields.stride_of(tile), row, columns, is_wide)
    _store(targets, total * weight, row < rows)


@triton.jit
def _add_exact_group(
    tile: tl.tensor,
    message: tl.tensor,
    values: tl.tensor,
    message_bytes: tl.tensor,
    senders: tl.tensor,
    weight: tl.tensor,
) -> None:
    _, columns, _ = fields.shape_of(tile)
    index = groups.own_blocks() * 256 + groups.places()
    total = tl.zeros((16, GROUP_BLOCKS, 16), tl.float32)
    for _sender in range(senders):
        total += tl.load(fields.floats_of(message) + index, index < columns)
        message += message_bytes
    _store(values + fields.offset_of(tile) + index, total * weight, index < columns)


@triton.jit(do_not_specialize=range(7))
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
    """Takes one group in each program."""
    tile = fields.own_tile(tiles)
    _, columns, blocks = fields.shape_of(tile)
    if groups.first_block() >= blocks:
        return
    message = fields.message_of(tile, messages, senders * message_bytes)
    if fields.is_exact(tile):
        _add_exact_group(tile, message, values, message_bytes, senders, weight)
    elif columns == 256:
        _decode_group(tile, message, values, seed, message_bytes, senders, weight, bits, is_wide=True)
    else:
        _decode_group(tile, message, values, seed, message_bytes, senders, weight, bits, is_wide=False)
