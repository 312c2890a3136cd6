# SPDX-License-Identifier: Apache-2.0
"""The arithmetic on a *group*: the consecutive blocks of a tile that one program encodes or decodes.

A group is a tensor of the shape (16, blocks, 16). Triton keeps the first axis in a thread's registers, and spreads the
others over the threads. Value 16 i + j of a block is at [i, block, j], so neighbouring threads access neighbouring
values. Rotated values and their codes are at [j, block, i]. Only the speed depends on what Triton does.
"""

# Triton reads the annotations of a kernel's parameters, so they must not become strings.
# mypy: allow-untyped-decorators

import triton
import triton.language as tl

GROUP_BLOCKS = tl.constexpr(8)
TILE_GROUPS = tl.constexpr(32)  # A full tile has so many.


@triton.jit
def first_block() -> tl.tensor:
    """Returns the start of this program's group, which the second axis of the grid selects."""
    return tl.program_id(1) * GROUP_BLOCKS


@triton.jit
def own_blocks() -> tl.tensor:
    return first_block() + tl.arange(0, GROUP_BLOCKS)[None, :, None]


@triton.jit
def places() -> tl.tensor:
    """Returns the place of each value in its block."""
    return 16 * tl.arange(0, 16)[:, None, None] + tl.arange(0, 16)[None, None, :]


@triton.jit
def at_places(starts: tl.tensor) -> tl.tensor:
    """Returns `starts + places()`, in a form that needs only one address for each thread."""
    return starts + tl.arange(0, 16)[None, None, :] + 16 * tl.arange(0, 16)[:, None, None]


@triton.jit
def block_sums(group: tl.tensor) -> tl.tensor:
    return tl.sum(tl.sum(group, 0, keep_dims=True), 2, keep_dims=True)


@triton.jit
def rows_of(columns: tl.tensor, is_wide: tl.constexpr) -> tl.tensor:
    """Returns the row of each value. A *wide* tile has 256 columns, so that each block is a row."""
    if is_wide:
        row = own_blocks()
    else:
        # This product equals the quotient of index and columns, for all indices under 2^16. The mask saves registers.
        index = (own_blocks() * 256 + places()).to(tl.uint32)
        reciprocal = (((1 << 24) + columns - 1) // columns).to(tl.uint32)
        row = ((index.to(tl.uint64) * reciprocal.to(tl.uint64)) >> 24).to(tl.int32) & 0xFFFF
    return row


@triton.jit
def at_columns(starts: tl.tensor, row: tl.tensor, columns: tl.tensor, is_wide: tl.constexpr) -> tl.tensor:
    """Adds each value's column to the pointers. A value below the tile's last row also has a valid column."""
    if is_wide:
        pointers = at_places(tl.broadcast_to(starts, (1, GROUP_BLOCKS, 1)))
    else:
        # The mask tells the compiler that a column needs only one register.
        pointers = starts + ((own_blocks() * 256 + places() - row * columns) & 255)
    return pointers


@triton.jit
def _mix_without_last_step(x: tl.tensor) -> tl.tensor:
    x = (x ^ (x >> 16)) * tl.full((1, 1, 1), 0x85EBCA6B, tl.uint32)
    return (x ^ (x >> 13)) * tl.full((1, 1, 1), 0xC2B2AE35, tl.uint32)


@triton.jit
def _mix(x: tl.tensor) -> tl.tensor:
    x = _mix_without_last_step(x)
    return x ^ (x >> 16)


@triton.jit
def with_signs(group: tl.tensor, seed: tl.tensor, offset: tl.tensor) -> tl.tensor:
    """Negates the values that the format selects for this seed and tile."""
    key = _mix(_mix(seed.to(tl.uint32)) + offset.to(tl.uint32))
    mixed = _mix_without_last_step(key + places().to(tl.uint32))
    # The hash is odd if bits 0 and 16 differ here. The product adds these two in the sign bit.
    signs = (mixed * tl.full((1, 1, 1), 0x80008000, tl.uint32)) >> 31 << 31
    return (group.to(tl.uint32, bitcast=True) ^ signs).to(tl.float32, bitcast=True)


@triton.jit
def _butterflies(group: tl.tensor) -> tl.tensor:
    """Multiplies the first axis by the Hadamard matrix of order 16."""
    for _ in tl.static_range(4):
        halves = tl.reshape(group, (2, 8, GROUP_BLOCKS, 16))
        lower, upper = tl.split(tl.permute(halves, (1, 2, 3, 0)))
        pairs = tl.join(lower + upper, lower - upper)
        group = tl.reshape(tl.permute(pairs, (0, 3, 1, 2)), (16, GROUP_BLOCKS, 16))
    return group


@triton.jit
def hadamard(group: tl.tensor) -> tl.tensor:
    """Transforms each block with eight additions a value, and swaps the first axis with the last."""
    return _butterflies(tl.permute(_butterflies(group), (2, 1, 0)))


@triton.jit
def levels_of(codes: tl.tensor, bits: tl.constexpr) -> tl.tensor:
    return (2 * codes.to(tl.int32) - ((1 << bits) - 1)).to(tl.float32)


@triton.jit
def load_codes(words: tl.tensor, blocks: tl.tensor, bits: tl.constexpr) -> tl.tensor:
    """Returns the group's codes. Those of a thread lie in four consecutive words, at the same bits of each byte."""
    block = own_blocks()
    thread = tl.arange(0, 16)[None, None, :]
    first = words + (block * (8 * bits) + thread % (2 * bits) * 4)
    # The hint keeps Triton from giving the four words to four threads.
    pointers = tl.max_contiguous(first + tl.arange(0, 4)[:, None, None], (1, 1, 1))
    packed = tl.load(pointers, block < blocks) >> (thread // (2 * bits) * bits).to(tl.uint32)
    unpacked = tl.join(tl.join(packed, packed >> 16), tl.join(packed >> 8, packed >> 24))
    return tl.reshape(tl.permute(unpacked, (0, 3, 4, 1, 2)), (16, GROUP_BLOCKS, 16)) & ((1 << bits) - 1)


@triton.jit
def store_codes(words: tl.tensor, codes: tl.tensor, blocks: tl.tensor, bits: tl.constexpr) -> None:
    """Packs the group's codes as `load_codes` reads them."""
    block = own_blocks()
    in_bytes = codes.to(tl.uint32) << (tl.arange(0, 16)[:, None, None] % 4 * 8).to(tl.uint32)
    own = tl.sum(tl.reshape(in_bytes, (4, 4, GROUP_BLOCKS, 16)), 1)
    shifted = own << (tl.arange(0, 16)[None, None, :] // (2 * bits) * bits).to(tl.uint32)
    packed = tl.sum(tl.reshape(shifted, (4, GROUP_BLOCKS, 8 // bits, 2 * bits)), 2)
    word = 4 * tl.arange(0, 2 * bits)[None, None, :] + tl.arange(0, 4)[:, None, None]
    tl.store(words + block * (8 * bits) + word, packed, block < blocks)
