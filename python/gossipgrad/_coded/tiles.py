# SPDX-License-Identifier: Apache-2.0
"""Cuts a flat buffer of gradients into tiles, and places them in messages (kernels/codec/README.md)."""

from __future__ import annotations

import itertools
import operator
from collections.abc import Iterator, Sequence
from typing import NamedTuple

import torch
from torch import Tensor

from .._base.streams import upload

WIDTHS = (8, 4, 2, 1)  # The bits that a coded value can have.
BLOCK = 256
MAX_SIDE = 256
_MAX_TILE_VALUES = MAX_SIDE * MAX_SIDE
_MIN_CODED_VALUES = 1024
_ENOUGH_ROWS = 64  # The scales of the columns then take an eighth of a bit a value.
_CUT_ROWS = 8  # A tile is cut at a multiple of this, since each piece repeats the scales of the columns.


class Matrix(NamedTuple):
    """A gradient as it lies in memory. The matrices of a buffer follow each other without a gap."""

    rows: int
    columns: int
    is_exact: bool = False

    @property
    def is_coded(self) -> bool:
        """A vector is not, since each of its values may have a size of its own, or be a rare row of a table."""
        return not self.is_exact and min(self.rows, self.columns) > 1 and self.rows * self.columns >= _MIN_CODED_VALUES


class Tile(NamedTuple):
    """A rectangle of one matrix. The offset and the stride count values of the buffer."""

    offset: int
    stride: int
    rows: int
    columns: int
    is_exact: bool
    matrix: int

    @property
    def blocks(self) -> int:
        return -(-self.rows * self.columns // BLOCK)

    @property
    def header_bytes(self) -> int:
        return -(-(4 + 2 * self.blocks + self.rows + self.columns) // 4) * 4

    def byte_count(self, bits: int) -> int:
        return 4 * self.columns if self.is_exact else self.header_bytes + self.blocks * BLOCK * bits // 8

    def view(self, values: Tensor) -> Tensor:
        return values[self.offset :].as_strided((self.rows, self.columns), (self.stride, 1))


def matrix_of(tensor: Tensor, is_exact: bool = False) -> Matrix:
    """Returns the matrix of a dense copy of the tensor. Its rows are the outermost dimension in memory.

    Where those are so few that the scales would weigh, as for stacked experts, further dimensions join them.
    """
    strides = torch.empty_like(tensor, device="meta").stride()
    if strides != tensor.stride():  # DDP makes the gradient contiguous if the tensor has gaps.
        strides = torch.empty(tensor.shape, device="meta").stride()
    sizes = [size for _, size in sorted(zip(strides, tensor.shape), reverse=True) if size > 1] or [1]
    count = tensor.numel() * (2 if tensor.is_complex() else 1)

    def scale_bytes(rows: int) -> float:
        """Returns them for each value."""
        return 1 / min(rows, MAX_SIDE) + 1 / min(count // rows, MAX_SIDE)

    rows = sizes[0]
    for deeper in itertools.accumulate(sizes[:-1] if count else (), operator.mul):
        if rows < _ENOUGH_ROWS and scale_bytes(deeper) < scale_bytes(rows) - 1 / _ENOUGH_ROWS:
            rows = deeper
    return Matrix(rows, count // rows, is_exact)


def _tiles_of(matrix: Matrix, offset: int, index: int) -> Iterator[Tile]:
    rows, columns, _ = matrix
    count = rows * columns
    if not matrix.is_coded:
        rows = 0
    for row in range(0, rows, MAX_SIDE):
        for column in range(0, columns, MAX_SIDE):
            shape = min(MAX_SIDE, rows - row), min(MAX_SIDE, columns - column)
            yield Tile(offset + row * columns + column, columns, *shape, False, index)
    for first in range(rows * columns, count, _MAX_TILE_VALUES):
        yield Tile(offset + first, 0, 1, min(_MAX_TILE_VALUES, count - first), True, index)


def _cut(tile: Tile, share: float) -> tuple[Tile, Tile]:
    """Cuts about that share off the tile's start. Either piece may be empty."""
    if tile.is_exact:
        count = round(share * tile.columns)
        return tile._replace(columns=count), tile._replace(offset=tile.offset + count, columns=tile.columns - count)
    rows = min(tile.rows, round(share * tile.rows / _CUT_ROWS) * _CUT_ROWS)
    return tile._replace(rows=rows), tile._replace(offset=tile.offset + rows * tile.stride, rows=tile.rows - rows)


def split(matrices: Sequence[Matrix], part_count: int, bits: int) -> list[list[Tile]]:
    """Returns the tiles of each of so many parts, whose messages are about equally long."""
    tiles: list[Tile] = []
    offset = 0
    for index, matrix in enumerate(matrices):
        tiles += _tiles_of(matrix, offset, index)
        offset += matrix.rows * matrix.columns
    part_bytes = sum(tile.byte_count(bits) for tile in tiles) / part_count
    parts: list[list[Tile]] = [[] for _ in range(part_count)]
    part = 0
    room = part_bytes
    for tile in tiles:
        value_bytes = tile.byte_count(bits) / (tile.rows * tile.columns)
        while part < part_count - 1 and (size := value_bytes * tile.rows * tile.columns) > max(room, 0):
            head, tile = _cut(tile, max(room, 0) / size)
            parts[part].append(head)
            room += part_bytes - value_bytes * head.rows * head.columns
            part += 1
        parts[part].append(tile)
        room -= value_bytes * tile.rows * tile.columns
    return [[tile for tile in own if tile.rows and tile.columns] for own in parts]


def longest_message(parts: Sequence[Sequence[Tile]], bits: int) -> int:
    return max(sum(tile.byte_count(bits) for tile in part) for part in parts)


class Table:
    """The tiles of some parts in the form that the kernels read: `entries` has a `Tile` of kernels/codec for each."""

    def __init__(self, parts: Sequence[Sequence[Tile]], bits: int, message_bytes: int, device: torch.device) -> None:
        self.bits = bits
        self.message_bytes = message_bytes
        self.part_count = len(parts)
        self.tiles = [tile for part in parts for tile in part]
        self.max_blocks = max((tile.blocks for tile in self.tiles), default=0)
        self.feedback_values = 0
        entries = []
        for index, part in enumerate(parts):
            message_offset = 0
            for tile in part:
                entries.append([*tile[:5], index, message_offset, self.feedback_values])
                message_offset += tile.byte_count(bits)
                self.feedback_values += 0 if tile.is_exact else tile.rows * tile.columns
        self.entries = upload(torch.tensor(entries, dtype=torch.int64, device="cpu"), device)

    def new_messages(self) -> Tensor:
        return self.entries.new_zeros((self.part_count, self.message_bytes), dtype=torch.uint8)

    def new_feedback(self) -> Tensor:
        return self.entries.new_zeros(self.feedback_values, dtype=torch.bfloat16)

    def new_noise(self) -> Tensor:
        return self.entries.new_zeros(len(self.tiles), dtype=torch.float32)
