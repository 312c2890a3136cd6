# SPDX-License-Identifier: Apache-2.0
"""Tells an optimizer's update of a shard from any other change of it, which is called an *edit*.

It compares hashes, since writes through `.data` leave no trace. Nothing here waits for the device.
"""

from __future__ import annotations

import functools
from collections.abc import Sequence

import torch
from torch import Tensor

from ...._base.streams import borrowed, upload
from .shard import Shard

_BLOCK_BYTES = 8192  # Each block has a hash of its own.
_CHUNK_BLOCKS = 8192  # This bounds the temporaries.
CHUNK_BYTES = _CHUNK_BLOCKS * _BLOCK_BYTES
_DIGEST_BYTES = 1 << 22  # A digest has no grant of memory, and so takes smaller chunks.


@functools.cache
def _factors(device: torch.device) -> Tensor:
    generator = torch.Generator("cpu").manual_seed(0)
    return (2 * torch.randint(-(2**62), 2**62, (_BLOCK_BYTES // 4,), generator=generator, device="cpu") + 1).to(device)


def _hash_blocks(blocks: Tensor) -> Tensor:
    """Sums 32-bit words with random 64-bit factors, which misses a change with a chance of at most 2^-32."""
    chunks = torch.split(blocks.view(torch.int32), _CHUNK_BLOCKS)
    sums = [(chunk * _factors(blocks.device)).sum(1) for chunk in chunks]
    return sums[0] if len(sums) == 1 else torch.cat(sums)


def digest(tensor: Tensor) -> Tensor:
    """Returns one hash of all its bytes."""
    while True:
        chunks = torch.split(tensor.contiguous().view(-1).view(torch.uint8), _DIGEST_BYTES)
        padded = (torch.cat([each, each.new_zeros(-len(each) % _BLOCK_BYTES)]) for each in chunks)
        tensor = torch.cat([_hash_blocks(each.view(-1, _BLOCK_BYTES)) for each in padded])
        if len(tensor) == 1:
            return tensor[0]


class ChangeWatch:
    """Watches shards of one type, with a number of operators that does not depend on how many they are."""

    def __init__(self, shards: Sequence[Shard]) -> None:
        self.shards = shards
        self._device = shards[0].record.device
        self._block_values = _BLOCK_BYTES // shards[0].stored_dtype.itemsize
        zeros = shards[0].values().new_zeros(self._block_values)
        self._paddings = [zeros[shard.value_count % self._block_values :] for shard in shards]
        self.block_counts = [shard.value_count // self._block_values + 1 for shard in shards]
        self._restart(self.hashes())

    def _blocks(self) -> Tensor:
        pairs = zip((shard.values() for shard in self.shards), self._paddings)
        return torch.cat([piece for pair in pairs for piece in pair]).view(-1, self._block_values)

    def _hash(self, blocks: Tensor) -> Tensor:
        return upload(_hash_blocks(blocks), self._device)

    def hashes(self) -> Tensor:
        return self._hash(self._blocks())

    def _versions(self) -> list[int]:
        return [shard.record.sharded_param._version for shard in self.shards]

    def _restart(self, present: Tensor) -> None:
        self.taken = present  # As of the last take().
        self._before_update = present
        self._expected = present  # The hashes that it would have without edits.
        self._expected_versions = self._versions()
        self._is_written = [False] * len(self.shards)

    def _note_writes(self) -> None:
        for index, (version, expected) in enumerate(zip(self._versions(), self._expected_versions)):
            self._is_written[index] |= version != expected

    def before_update(self) -> None:
        self._note_writes()
        self._before_update = self.hashes()

    def after_update(self) -> None:
        present = self.hashes()
        self._expected = self._expected + (present - self._before_update)
        self._before_update = present  # One optimizer may step inside another.
        self._expected_versions = self._versions()

    def take(self) -> tuple[list[Tensor], list[bool]]:
        """Returns what take_changes() needs for each block, and whether torch has seen a write to each shard."""
        self._note_writes()
        blocks = self._blocks()
        present = self._hash(blocks)
        expected = borrowed(self._expected)  # The optimizer's stream has made it.
        found = [present, self.taken, expected, upload(_nonzeros(blocks), self._device)], self._is_written
        self._restart(present)
        return found


def _nonzeros(blocks: Tensor) -> Tensor:
    """Counts them in each block that can be coded. count_nonzero() would take nine bytes for each value."""
    if not blocks.is_floating_point() or blocks.itemsize == 1:
        return blocks.new_zeros(len(blocks), dtype=torch.float32)
    counts: Tensor = torch.linalg.vector_norm(blocks, 0, 1, dtype=torch.promote_types(blocks.dtype, torch.float32))
    return counts


def take_changes(watches: Sequence[ChangeWatch]) -> Tensor:
    """Returns three counts for each shard: its changes since the last call, its edits, and its nonzero values."""
    by_block, is_written = zip(*(watch.take() for watch in watches))
    present, taken, expected, nonzeros = (torch.cat(each) for each in zip(*by_block))
    sums = torch.stack([present != taken, present != expected, nonzeros.long()]).cumsum(1)
    ends = torch.tensor([count for watch in watches for count in watch.block_counts], device="cpu").cumsum(0) - 1
    counts = sums.index_select(1, upload(ends, sums.device)).diff(dim=1, prepend=sums.new_zeros(3, 1))
    counts[1] += upload(torch.tensor([flag for flags in is_written for flag in flags], device="cpu"), sums.device)
    # A program with master weights of its own, or without an optimizer, makes its update by a write.
    can_be_edited = [not shard.awaits_update for watch in watches for shard in watch.shards]
    if not all(can_be_edited):
        counts[1] *= upload(torch.tensor(can_be_edited, device="cpu"), sums.device)
    return counts.T
