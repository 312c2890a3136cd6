# SPDX-License-Identifier: Apache-2.0
"""Finds a tile's values and the fields of its message. A `tile` points to a row of `Table.entries`."""

# Triton reads the annotations of a kernel's parameters, so they must not become strings.
# mypy: allow-untyped-decorators

import triton
import triton.language as tl


@triton.jit
def own_tile(tiles: tl.tensor) -> tl.tensor:
    """Returns this program's tile, which the first axis of every grid selects."""
    return tiles + 8 * tl.program_id(0)


@triton.jit
def offset_of(tile: tl.tensor) -> tl.tensor:
    return tl.load(tile)


@triton.jit
def stride_of(tile: tl.tensor) -> tl.tensor:
    return tl.load(tile + 1)


@triton.jit
def shape_of(tile: tl.tensor) -> tuple[tl.tensor, ...]:
    """Returns the tile's rows, columns and blocks."""
    rows = tl.load(tile + 2).to(tl.int32)
    columns = tl.load(tile + 3).to(tl.int32)
    return rows, columns, (rows * columns + 255) >> 8


@triton.jit
def is_exact(tile: tl.tensor) -> tl.tensor:
    return tl.load(tile + 4) != 0


@triton.jit
def message_of(tile: tl.tensor, messages: tl.tensor, part_bytes: tl.tensor) -> tl.tensor:
    return messages + tl.load(tile + 5) * part_bytes + tl.load(tile + 6)


@triton.jit
def feedback_of(tile: tl.tensor, feedback: tl.tensor) -> tl.tensor:
    return feedback + tl.load(tile + 7)


@triton.jit
def floats_of(message: tl.tensor) -> tl.tensor:
    """Returns a pointer to the unit of a coded tile, or to the values of an exact one."""
    return message.to(tl.pointer_type(tl.float32))


@triton.jit
def fields_of(message: tl.tensor, rows: tl.tensor, columns: tl.tensor, blocks: tl.tensor) -> tuple[tl.tensor, ...]:
    """Returns pointers to the scales of blocks, rows and columns, and to the 32-bit words of codes."""
    block_scales = (message + 4).to(tl.pointer_type(tl.int16))
    row_scales = message + 4 + 2 * blocks
    words = message.to(tl.pointer_type(tl.uint32)) + ((4 + 2 * blocks + rows + columns + 3) >> 2)
    return block_scales, row_scales, row_scales + rows, words


@triton.jit
def to_scale_code(scale: tl.tensor) -> tl.tensor:
    bits = scale.to(tl.int32, bitcast=True)
    return tl.minimum(tl.maximum(((bits + (1 << 20)) >> 21) - 272, 0), 255)


@triton.jit
def from_scale_code(code: tl.tensor) -> tl.tensor:
    scale = (code.to(tl.int32) * (1 << 21) + (272 << 21)).to(tl.float32, bitcast=True)
    return tl.where(scale > 2.0**-59, scale, 0.0)  # The code 0 gives 2^-59 above, and means zero.


@triton.jit
def inverse_or_zero(values: tl.tensor) -> tl.tensor:
    return tl.where(values > 0, 1.0 / tl.where(values > 0, values, 1.0), 0.0)


@triton.jit
def inverse_of_unit(unit: tl.tensor) -> tl.tensor:
    """Inverts a power of two exactly."""
    return ((254 << 23) - unit.to(tl.int32, bitcast=True)).to(tl.float32, bitcast=True)
