# SPDX-License-Identifier: Apache-2.0
"""Tells an optimizer's update of a shard from any other change of it, which is called an *edit*."""

from __future__ import annotations

import functools
from typing import Any

import torch
from torch import Tensor

_CHUNK_WORDS = 1 << 21
_WORD_BYTES = 8
_ODD_FACTOR = 0x2545F4914F6CDD1D


@functools.cache
def _factors(device: torch.device) -> Tensor:
    return torch.arange(1, 2 * _CHUNK_WORDS, 2, device=device).mul_(_ODD_FACTOR)


def fingerprint(values: Tensor) -> Tensor:
    """Returns a 64-bit hash of a flat tensor's bytes, without waiting for its device."""
    total = values.new_zeros((), dtype=torch.int64)
    for chunk in torch.split(values.view(torch.uint8), _CHUNK_WORDS * _WORD_BYTES) if len(values) else ():
        if len(chunk) % _WORD_BYTES or chunk.storage_offset() % _WORD_BYTES:
            chunk = torch.cat([chunk, chunk.new_zeros(-len(chunk) % _WORD_BYTES)])
        words = chunk.view(torch.int64)
        words = words * _factors(values.device)[: len(words)]
        # Without this step, two changes of a sign bit would cancel out.
        words ^= words >> 29
        total = words.sum().add_(total, alpha=_ODD_FACTOR)
    return total


class ChangeWatch:
    """Watches one shard. It compares contents, since writes through `.data` leave no trace."""

    def __init__(self, record: Any) -> None:
        self._record = record
        self._restart(self._fingerprint())

    def _fingerprint(self) -> Tensor:
        return fingerprint(self._record._sharded_param_data).to(self._record.device)

    def _restart(self, present: Tensor) -> None:
        self._taken = present  # As of the last take().
        self._expected = present  # As of that, or of a later update.
        self._version = self._record.sharded_param._version
        self._is_edited = torch.zeros_like(present, dtype=torch.bool)

    def look(self) -> Tensor:
        """Notes an edit, and returns the present fingerprint. Call it before an update."""
        present = self._fingerprint()
        is_written = self._record.sharded_param._version != self._version
        self._is_edited = self._is_edited | (present != self._expected) | is_written
        return present

    def has_changed(self) -> Tensor:
        """Returns whether the shard has other values than at the last take()."""
        return self._fingerprint() != self._taken

    def accept_update(self) -> None:
        self._expected = self._fingerprint()
        self._version = self._record.sharded_param._version

    def take(self) -> tuple[Tensor, Tensor]:
        """Returns whether the shard has other values than at the last call, and whether it was edited since."""
        present = self.look()
        found = present != self._taken, self._is_edited
        self._restart(present)
        return found
