# SPDX-License-Identifier: Apache-2.0
"""The encoder's first kernel, which finds all that depends on a whole tile: its unit, its scales and its gains.

A row's *gain* is the share of its feedback that it takes. The rows of a turn are laid out like the blocks of a group.
"""

# Triton reads the annotations of a kernel's parameters, so they must not become strings.
# mypy: allow-untyped-decorators

import triton
import triton.language as tl

from ..._base.triton_bfloat16 import from_bfloat16
from . import fields, groups

TURN_ROWS = tl.constexpr(32)


@triton.jit
def _load_turn(
    matrix: tl.tensor, stride: tl.tensor, first: tl.tensor, rows: tl.tensor, columns: tl.tensor
) -> tl.tensor:
    """Returns the turn that begins at the row `first`, with zeros outside the matrix."""
    # If the load had three axes, older Tritons would spread a row over several warps.
    thread = tl.arange(0, 16 * TURN_ROWS)[None, :]
    row = first + thread // 16
    first_column = thread % 16
    distance = 16 * tl.arange(0, 16)[:, None]
    is_inside = distance < tl.where(row < rows, columns, 0) - first_column
    return tl.reshape(tl.load(matrix + row * stride + first_column + distance, is_inside, 0), (16, TURN_ROWS, 16))


@triton.jit
def _largest_exponent(tile: tl.tensor, values: tl.tensor) -> tl.tensor:
    rows, columns, _ = fields.shape_of(tile)
    stride = fields.stride_of(tile)
    largest = tl.zeros((TURN_ROWS, 16), tl.int32)
    for first in range(0, rows, TURN_ROWS):
        own = _load_turn(values, stride, first, rows, columns).to(tl.float32)
        largest = tl.maximum(largest, tl.max(own.to(tl.int32, bitcast=True) & 0x7F800000, 0))
    return tl.max(largest) >> 23


@triton.jit
def _balance(
    tile: tl.tensor,
    values: tl.tensor,
    feedback: tl.tensor,
    feedback_rows: tl.tensor,
    per_unit: tl.tensor,
    gains: tl.tensor,
    message: tl.tensor,
    bits: tl.constexpr,
) -> tl.tensor:
    """Stores the gains and the scales of rows and columns. Returns false if the feedback is the echo of a spike."""
    rows, columns, blocks = fields.shape_of(tile)
    stride = fields.stride_of(tile)
    _, row_scales, column_scales, _ = fields.fields_of(message, rows, columns, blocks)
    column_squares = tl.zeros((16, TURN_ROWS, 16), tl.float32)
    own_column_squares = tl.zeros((16, TURN_ROWS, 16), tl.float32)
    margins = tl.zeros((1, TURN_ROWS, 1), tl.float32)
    for first in range(0, rows, TURN_ROWS):
        row = first + tl.arange(0, TURN_ROWS)[None, :, None]
        own = _load_turn(values, stride, first, rows, columns).to(tl.float32) * per_unit
        error = from_bfloat16(_load_turn(feedback, columns, first, feedback_rows, columns)) * per_unit
        own_column_squares += own * own
        own_squares = groups.block_sums(own * own)
        error_squares = groups.block_sums(error * error)
        margins += own_squares * (4 / (bits * bits)) - error_squares
        gain = tl.minimum(1.0, 2 * tl.sqrt(own_squares) * fields.inverse_or_zero(tl.sqrt(error_squares)))
        wanted = own + error * gain
        code = fields.to_scale_code(tl.sqrt(groups.block_sums(wanted * wanted) / columns))
        balanced = wanted * fields.inverse_or_zero(fields.from_scale_code(code))
        column_squares += balanced * balanced
        tl.store(gains + row, gain)
        tl.store(row_scales + row, code.to(tl.uint8), row < rows)
    column = tl.arange(0, 256)
    codes = fields.to_scale_code(tl.sqrt(tl.reshape(tl.sum(column_squares, 1), (256,)) / rows))
    is_used = tl.reshape(tl.sum(own_column_squares, 1), (256,)) > 0
    tl.store(column_scales + column, tl.where(is_used, codes, 0).to(tl.uint8), column < columns)
    return tl.sum(margins) >= 0


@triton.jit(do_not_specialize=range(7))
def balance_kernel(
    tiles: tl.tensor,
    values: tl.tensor,
    feedback: tl.tensor,
    gains: tl.tensor,
    messages: tl.tensor,
    message_bytes: tl.int64,
    has_feedback: tl.int32,
    bits: tl.constexpr,
) -> None:
    """Takes one tile in each program."""
    tile = fields.own_tile(tiles)
    if fields.is_exact(tile):
        return
    rows, _, _ = fields.shape_of(tile)
    values += fields.offset_of(tile)
    gains += 256 * tl.program_id(0)
    errors = fields.feedback_of(tile, feedback)
    message = fields.message_of(tile, messages, message_bytes)
    exponent = _largest_exponent(tile, values)
    if exponent == 255:
        tl.store(message.to(tl.pointer_type(tl.int32)), 0x7FC00000)  # The unit is NaN.
        return
    unit = (tl.minimum(tl.maximum(exponent, 127 - 64), 127 + 120) << 23).to(tl.float32, bitcast=True)
    tl.store(fields.floats_of(message), unit)
    per_unit = fields.inverse_of_unit(unit)

    # An echo is rare, so a second attempt without feedback costs less than a pass that looks for it.
    feedback_rows = rows * has_feedback
    is_pending = rows > 0
    while is_pending:
        is_usual = _balance(tile, values, errors, feedback_rows, per_unit, gains, message, bits)
        is_pending = (is_usual == 0) & (feedback_rows > 0)
        feedback_rows *= 0
