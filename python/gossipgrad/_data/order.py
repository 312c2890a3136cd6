# SPDX-License-Identifier: Apache-2.0
"""The order of an epoch of a data set with indices. All workers compute the same."""

from __future__ import annotations

import functools
import random
from collections.abc import Iterator, Sized
from typing import Any, cast

import torch
from torch.utils.data import DistributedSampler

from .._base.errors import UsageError, Warn
from .._base.seeds import derive, global_seed

_MAX_PADDING = 0.05  # of an epoch: the number of batches of equal length varies a little


class Shuffled:
    """As DistributedSampler.

    Attributes:
    length: the positions of an epoch.
    """

    def __init__(self, length: int, shuffle: bool) -> None:
        self.length, self._shuffle = length, shuffle

    def keys(self, seed: int, epoch: int, places: list[int]) -> list[Any]:
        return _permutation(self.length, (seed + epoch) % 2**64)[places].tolist() if self._shuffle else places


@functools.lru_cache(maxsize=1)
def _permutation(length: int, seed: int) -> torch.Tensor:
    return torch.randperm(length, generator=torch.Generator().manual_seed(seed), device="cpu")


class Sampled:
    """A position is one draw of the script's sampler, or with `batches` one batch."""

    def __init__(self, sampler: Any, batches: bool, warn: Warn) -> None:
        self._sampler, self._batches, self._warn, self._name = sampler, batches, warn, type(sampler).__name__
        if isinstance(sampler, Iterator):
            raise UsageError(f"the sampler is a {self._name}, which can be read only once: pass a list, or a Sampler")
        if any((getattr(part, "num_replicas", None) or 1) > 1 for part in _parts(sampler)):
            raise UsageError(f"the job does the sharding, so give this {self._name} num_replicas=1, rank=0")
        self.length = len(sampler) if hasattr(sampler, "__len__") else len(self._unroll(0, 0))
        self._order: tuple[tuple[int, int], list[Any]] | None = None

    def keys(self, seed: int, epoch: int, places: list[int]) -> list[Any]:
        if self._order is None or self._order[0] != (seed, epoch):
            draws = self._unroll(seed, epoch)
            if not draws:
                raise UsageError(f"the {self._name} gave nothing in epoch {epoch}")
            if self._order is None and repr(draws[:100]) != repr(self._unroll(seed, epoch)[:100]):
                raise UsageError(
                    f"the {self._name} does not repeat its order, so the job would skip or repeat samples when it "
                    "shares them out or resumes. Let the order depend only on set_epoch(), or on the global generators "
                    "of torch, random or numpy"
                )
            if len(draws) > self.length:
                self._warn(f"the {self._name} gives more than its length of {self.length}, and the rest stays unread")
            elif len(draws) < (1 - _MAX_PADDING) * self.length:
                self._warn(f"the {self._name} gives fewer than its first length of {self.length}, so some come twice")
            self._order = ((seed, epoch), draws)
        picked = [self._order[1][place % len(self._order[1])] for place in places]
        return [key for batch in picked for key in batch] if self._batches else picked

    def _unroll(self, seed: int, epoch: int) -> list[Any]:
        seed = derive(seed, epoch)
        with global_seed(seed):
            for part in _parts(self._sampler):
                for value in getattr(part, "__dict__", {}).values():
                    _reseed(value, seed)
                if hasattr(part, "set_epoch"):
                    part.set_epoch(epoch)
            return list(self._sampler)


def _parts(sampler: Any) -> Iterator[Any]:
    while sampler is not None:
        yield sampler
        sampler = getattr(sampler, "sampler", None)


def _reseed(value: Any, seed: int) -> None:
    if isinstance(value, torch.Generator):
        value.manual_seed(seed)
    elif isinstance(value, random.Random) or type(value).__name__ == "RandomState":
        value.seed(seed)
    elif hasattr(type(value), "bit_generator"):
        value.bit_generator.state = type(value.bit_generator)(seed).state


def order_of(dataset: Any, shuffle: bool, sampler: Any, batch_sampler: Any, warn: Warn) -> Shuffled | Sampled:
    if batch_sampler is not None:
        return Sampled(batch_sampler, True, warn)
    if type(sampler) is DistributedSampler:
        return Shuffled(len(cast(Sized, sampler.dataset)), sampler.shuffle)
    if sampler is not None:
        return Sampled(sampler, False, warn)
    if not hasattr(dataset, "__len__"):
        raise UsageError(f"job.loader() takes a sized data set or an IterableDataset, not a {type(dataset).__name__}")
    return Shuffled(len(dataset), shuffle)
