# SPDX-License-Identifier: Apache-2.0
"""The float32 twins, in the shared memory, of tensors that cannot live there. Only what the worker uses is copied."""

from __future__ import annotations

import sys
from collections.abc import Iterator

import torch

from . import _staging

_Range = tuple[int, int]  # floats from the start of the shared memory
_ALL = (0, sys.maxsize)


def needs_twin(tensor: torch.Tensor) -> bool:
    return _staging.device_type(tensor) != "cpu" or tensor.dtype != torch.float32


class Mirror:
    def __init__(self, staging: _staging.Staging) -> None:
        self._staging = staging
        self._twins: list[tuple[int, torch.Tensor, torch.Tensor]] = []
        self._current: list[_Range] = []  # disjoint, as is the next
        self._written: list[_Range] = []

    def add(self, offset: int, tensor: torch.Tensor, twin: torch.Tensor) -> None:
        self._twins.append((offset, tensor, twin))

    def fetch(self, wanted: _Range = _ALL, writes: bool = False) -> None:
        """Brings that part of the twins up to date, once until flush()."""
        missing = _without(wanted, self._current)
        for part in self._parts(missing):
            for piece, twin in _staging.pieces(*part):
                _refresh(twin, self._staging.read(piece))
        self._current += missing
        if writes:
            self._written += _without(wanted, self._written)

    def note_overwritten(self) -> None:
        self._current, self._written = [_ALL], [_ALL]

    def flush(self) -> None:
        """Copies back what was written. Call before the script continues."""
        for part in self._parts(self._written):
            self._staging.upload(*part)
        self._current, self._written = [], []

    def _parts(self, ranges: list[_Range]) -> Iterator[tuple[torch.Tensor, torch.Tensor, int, int]]:
        for begin, end in ranges:
            for offset, tensor, twin in self._twins:
                if begin < offset + twin.numel() and offset < end:
                    yield tensor, twin, max(0, begin - offset), min(twin.numel(), end - offset)


def _without(wanted: _Range, known: list[_Range]) -> list[_Range]:
    (begin, end), rest = wanted, []
    for first, last in sorted([*known, (end, end)]):
        if begin < min(first, end):
            rest.append((begin, min(first, end)))
        begin = max(begin, last)
    return rest


def _refresh(twin: torch.Tensor, value: torch.Tensor) -> None:
    if value.dtype == torch.float32:
        twin.copy_(value)
        return
    # Keep what flush() rounded away, or mixing by less than one 16-bit step would be lost. But no more than
    # rounding could take from the new value: a weight that the script has set to zero stays zero.
    wide = value.float()
    limit = wide.abs().mul_(torch.finfo(value.dtype).eps / 2)
    twin.sub_(twin.to(value.dtype)).nan_to_num_(0.0, 0.0, 0.0).clamp_(-limit, limit).add_(wide)
