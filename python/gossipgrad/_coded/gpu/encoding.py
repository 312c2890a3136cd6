# SPDX-License-Identifier: Apache-2.0
"""The encoder's kernels that follow `balance_kernel`: one rounds the blocks, and one adds up their noise."""

# Triton reads the annotations of a kernel's parameters, so they must not become strings.
# mypy: allow-untyped-decorators

import triton
import triton.language as tl

from ..._base.triton_bfloat16 import from_bfloat16, to_bfloat16
from . import fields, groups
from .groups import GROUP_BLOCKS, TILE_GROUPS


@triton.jit
def _round(rotated: tl.tensor, bits: tl.constexpr, step: tl.constexpr) -> tuple[tl.tensor, ...]:
    """Returns the codes of each block, and the bits of the bfloat16 scale that makes them unbiased."""
    squares = groups.block_sums(rotated * rotated)
    is_sent = squares >= 2.0**-80
    steps = rotated * fields.inverse_or_zero(tl.sqrt(squares / 256) * step) + (1 << (bits - 1))
    largest = tl.where(is_sent, (1 << bits) - 1, 0)
    codes = tl.minimum(tl.maximum(steps.to(tl.int32), 0), largest)
    agreement = groups.block_sums(rotated * groups.levels_of(codes, bits))
    return codes, to_bfloat16(tl.where(is_sent, squares * fields.inverse_or_zero(agreement) / 256, 0.0))


@triton.jit
def _encode_group(
    tile: tl.tensor,
    values: tl.tensor,
    feedback: tl.tensor,
    gains: tl.tensor,
    message: tl.tensor,
    seed: tl.tensor,
    has_feedback: tl.tensor,
    bits: tl.constexpr,
    step: tl.constexpr,
    kept_share: tl.constexpr,
    is_wide: tl.constexpr,
) -> tl.tensor:
    """Stores the codes, the block scales and the feedback. Returns the sum of the squared errors, in units."""
    rows, columns, blocks = fields.shape_of(tile)
    offset = fields.offset_of(tile)
    block_scales, row_scales, column_scales, words = fields.fields_of(message, rows, columns, blocks)
    block = groups.own_blocks()
    row = groups.rows_of(columns, is_wide)
    is_inside = row < rows
    unit = tl.load(fields.floats_of(message))
    per_unit = fields.inverse_of_unit(unit)

    sources = groups.at_columns(values + offset + row * fields.stride_of(tile), row, columns, is_wide)
    own = tl.load(sources, is_inside, 0.0).to(tl.float32) * per_unit
    gain = tl.load(gains + row, is_inside, 0.0)
    errors = groups.at_places(fields.feedback_of(tile, feedback) + block * 256)
    wanted = own + from_bfloat16(tl.load(errors, gain > 0, 0)) * per_unit * gain
    row_scale = fields.from_scale_code(tl.load(row_scales + row, is_inside, 0))
    scale = row_scale * fields.from_scale_code(tl.load(groups.at_columns(column_scales, row, columns, is_wide)))
    balanced = groups.with_signs(wanted * fields.inverse_or_zero(scale), seed, offset)
    signed_scale = groups.with_signs(scale, seed, offset)

    codes, block_scale = _round(groups.hadamard(balanced), bits, step)
    tl.store(block_scales + block, block_scale, block < blocks)
    groups.store_codes(words, codes, blocks, bits)

    sent = groups.hadamard(groups.levels_of(codes, bits)) * from_bfloat16(block_scale) * signed_scale
    tl.store(errors, to_bfloat16((wanted - sent) * (kept_share * unit)), row < rows * has_feedback)
    return tl.sum(groups.block_sums((sent - own) * (sent - own)))


@triton.jit(do_not_specialize=range(9))
def encode_kernel(
    tiles: tl.tensor,
    values: tl.tensor,
    feedback: tl.tensor,
    gains: tl.tensor,
    messages: tl.tensor,
    message_bytes: tl.int64,
    has_feedback: tl.int32,
    squares: tl.tensor,
    seed: tl.int64,
    bits: tl.constexpr,
    step: tl.constexpr,
    kept_share: tl.constexpr,
) -> None:
    """Takes one group in each program."""
    tile = fields.own_tile(tiles)
    _, columns, blocks = fields.shape_of(tile)
    if groups.first_block() >= blocks:
        return
    message = fields.message_of(tile, messages, message_bytes)
    if fields.is_exact(tile):
        index = groups.own_blocks() * 256 + groups.places()
        own = tl.load(values + fields.offset_of(tile) + index, index < columns)
        tl.store(fields.floats_of(message) + index, own.to(tl.float32), index < columns)
        return
    if tl.load(fields.floats_of(message)) > 0:  # A tile with the unit NaN has no codes, and keeps its feedback.
        gains += 256 * tl.program_id(0)
        if columns == 256:
            total = _encode_group(
                tile, values, feedback, gains, message, seed, has_feedback, bits, step, kept_share, is_wide=True
            )
        else:
            total = _encode_group(
                tile, values, feedback, gains, message, seed, has_feedback, bits, step, kept_share, is_wide=False
            )
        tl.store(squares + tl.program_id(0) * TILE_GROUPS + tl.program_id(1), total)


@triton.jit(do_not_specialize=range(5))
def noise_kernel(
    tiles: tl.tensor, squares: tl.tensor, noise: tl.tensor, messages: tl.tensor, message_bytes: tl.int64
) -> None:
    """Takes one tile in each program, and adds the squares of its groups in a fixed order."""
    tile = fields.own_tile(tiles)
    if fields.is_exact(tile):
        return
    _, _, blocks = fields.shape_of(tile)
    unit = tl.load(fields.floats_of(fields.message_of(tile, messages, message_bytes)))
    group = tl.arange(0, TILE_GROUPS)
    is_coded = group * GROUP_BLOCKS < tl.where(unit > 0, blocks, 0)
    total = tl.sum(tl.load(squares + tl.program_id(0) * TILE_GROUPS + group, is_coded, 0.0))
    tl.store(noise + tl.program_id(0), tl.where(unit > 0, tl.sqrt(total) * unit, 0.0))
