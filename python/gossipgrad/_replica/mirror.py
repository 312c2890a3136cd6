# SPDX-License-Identifier: Apache-2.0
"""The float32 twins, in the shared memory, of tensors that cannot live there. Only what the worker uses is copied."""

import mmap
from collections.abc import Callable, Iterator

import torch

from .._base import staging
from .._base.dtensor import first_value, is_sharded, local, part_of
from .._protocol.group import Group

_Range = tuple[int, int]  # floats from the start of the shared memory
Followers = tuple[dict[str, torch.Tensor], dict[str, list[torch.Tensor]]]  # by weight: its master; its iterates
_PAGE = mmap.PAGESIZE // torch.float32.itemsize


def needs_twin(tensor: torch.Tensor) -> bool:
    return staging.device_type(tensor) != "cpu" or tensor.dtype != torch.float32


class Mirror:
    def __init__(self, staging: staging.Staging, followers: Callable[[], Followers], group: Group) -> None:
        """In a group, each process fills the twins of its shards, and process 0 all others. All read them."""
        self._staging, self._followers, self._group = staging, followers, group
        self._fetched = False  # by any process, since evict()
        self._twins: dict[str, tuple[int, torch.Tensor, torch.Tensor]] = {}
        self._current: list[_Range] = []  # disjoint, as is the next
        self._written: list[_Range] = []
        self._resident: set[str] = set()  # the other twins are zeros that take no memory

    def add(self, name: str, memory: mmap.mmap, offset: int, tensor: torch.Tensor, twin: torch.Tensor) -> None:
        self._memory, self._twins[name] = memory, (offset + first_value(tensor), tensor, part_of(twin, tensor))

    def fetch(self, wanted: _Range, writes: bool) -> None:
        """Brings that part of the twins up to date, once until flush()."""
        missing = _without(wanted, self._current)
        masters = self._followers()[0] if missing else {}
        self._fetched = True
        for name, tensor, part in self._parts(missing):
            if self._group.rank and not is_sharded(self._twins[name][1]):
                continue
            for piece, twin in staging.pieces(_finer(tensor, masters.get(name, tensor)), *part):
                (_refresh if name in self._resident else torch.Tensor.copy_)(twin, self._staging.read(piece))
            self._resident.add(name)
        self._current += missing
        if writes:
            self._written += _without(wanted, self._written)

    def flush(self) -> None:
        """Copies back what was written. Call before the script continues."""
        masters, iterates = self._followers() if self._written else ({}, {})
        for name, tensor, part in self._parts(self._written):
            for iterate in iterates.get(name, ()):
                values, at = staging.flat(staging.lay_out_like(part[0], iterate)), part[1]
                for old, new in staging.pieces(_finer(tensor, masters.get(name, tensor)), *part):
                    values[at : at + len(old)].add_((new.to(old) - old).to(values.device))
                    at += len(old)
            if name in masters:
                self._staging.upload(masters[name], *part)
            self._staging.upload(tensor, *part)
        self._current, self._written = [], []

    def evict(self) -> None:
        """Also frees the twins' memory, and with it what was rounded away."""
        self.flush()
        if self._fetched:
            self._fetched = False
            self._group.gather(None)  # all have read them
        while self._resident:
            offset, _, twin = self._twins[self._resident.pop()]
            values, head = staging.flat(twin), -offset % _PAGE
            if paged := max(0, len(values) - head) // _PAGE * _PAGE:
                self._memory.madvise(mmap.MADV_REMOVE, (offset + head) * twin.itemsize, paged * twin.itemsize)
            values[:head], values[head + paged :] = 0, 0

    def _parts(self, ranges: list[_Range]) -> Iterator[tuple[str, torch.Tensor, tuple[torch.Tensor, int, int]]]:
        for begin, end in ranges:
            for name, (offset, tensor, twin) in self._twins.items():
                if max(begin, offset) < min(end, offset + twin.numel()):
                    yield name, local(tensor), (twin, max(0, begin - offset), min(twin.numel(), end - offset))


def _finer(weight: torch.Tensor, master: torch.Tensor) -> torch.Tensor:
    return master if master.element_size() > weight.element_size() else weight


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
