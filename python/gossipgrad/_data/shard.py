# SPDX-License-Identifier: Apache-2.0
"""This worker's unread part of an epoch or round, and the batches that this process makes of it."""

from __future__ import annotations

import array
import copy
import time
from collections.abc import Callable, Iterator
from itertools import groupby
from typing import Any

import torch
from torch.utils.data import DataLoader, IterableDataset

from .._base import made
from .._base.errors import UsageError
from .._protocol.messages import Frame, Message, Plan, share_of
from .._session.data_traits import FirstSamples
from .._session.session import Session
from .load_timer import timed_batches
from .order import Sampled, Shuffled, order_of
from .streams import ENDLESS, Stream

OF_PROCESSES = ("num_workers", "worker_init_fn", "multiprocessing_context", "timeout", "prefetch_factor")
_LEAST_NORMALIZED_BATCH = 4  # The statistics of fewer samples spoil batch norm.


def _whole(stream: Any) -> Any:
    """Returns the stream as it was before split_dataset_by_node() of the datasets library."""
    if getattr(stream, "_distributed", None):
        stream = copy.copy(stream)
        vars(stream)["_distributed"] = None
    return stream


def _is_compiled(module: torch.nn.Module) -> bool:
    """Returns whether another batch size would compile it again."""
    return "_orig_mod" in module._modules or module._compiled_call_impl is not None


class Shard:
    """The orders of all epochs of the data form one sequence, of which the job's epoch or round is a slice.

    Attributes:
    samples: the positions of an epoch of the data.
    offset_of: where an epoch or round of the job begins in that sequence.
    interleaved: so many batches of that size take turns in it, so that each process reads neighbouring samples.
    whole_steps: a short step has as many batches as any other.
    view_samples: of all present workers in a whole step; 0 before the first.
    """

    def __init__(
        self, session: Session, dataset: Any, batch_size: int, shuffle: bool, fill: bool, options: dict[str, Any]
    ) -> None:
        self.samplers = sampler, batch_sampler = options.pop("sampler", None), options.pop("batch_sampler", None)
        if isinstance(dataset, DataLoader):
            raise UsageError("job.loader() takes the place of the DataLoader: pass it the dataset")
        if not options.get("in_order", True):
            raise UsageError("job.loader() needs in_order=True to know which samples were read")
        if batch_sampler is not None and (batch_size != 1 or sampler is not None or fill):
            raise UsageError("batch_sampler= takes the place of batch_size=, sampler= and drop_last=")
        self._order: Shuffled | Sampled | Stream
        if isinstance(dataset, IterableDataset):
            if sampler is not None or batch_sampler is not None:
                raise UsageError("an IterableDataset has no indices, so it takes no sampler= or batch_sampler=")
            if session.worker.group.size > 1 and type(dataset).__module__.startswith("webdataset"):
                raise UsageError("a WebDataset would split itself among a worker's processes: use gossipgrad.Shards")
            processes = {name: options.pop(name) for name in OF_PROCESSES if name in options}
            processes["prefetch_factor"] = (processes.get("prefetch_factor") or 2) * batch_size
            options.pop("persistent_workers", None)
            self._order = dataset = Stream(_whole(dataset), shuffle, processes, session.logged.add_loading)
        else:
            self._order = order_of(dataset, shuffle, sampler, batch_sampler, session.worker.warn)
        self.records = length = self._order.length
        self.samples = length - (length % batch_size if fill and length != ENDLESS else 0)
        if not 0 < self.samples < 2**31 and length != ENDLESS:
            raise UsageError(f"the dataset has {length} samples; it needs {batch_size if fill else 1} to 2**31 - 1")
        self._session, self._group, self._batch_size, self.fill = session, session.worker.group, batch_size, fill
        self.loader: Any = DataLoader(dataset, batch_sampler=self, **options)
        self._batches: Iterator[Any] | None = None
        self._positions = array.array("I")
        self._step = batch_size  # positions
        self._read = self._first = 0  # positions of the steps that have begun; of those before the present one
        self.epoch, self.view_samples, self.whole_steps = -1, 0, False
        self._keys_of_step: Message = {}
        self._global_batch = 0
        self._has_fixed_shape = fill or batch_sampler is not None
        self.offset_of: Callable[[int], int] = lambda epoch: epoch * self.samples
        self.interleaved = 1, batch_size

    @property
    def left(self) -> int:
        return max(0, len(self._positions) - self._read)

    @property
    def steps_left(self) -> int:
        return -(-self.left // self._step)

    @property
    def step_batches(self) -> int:
        return self.batches_of(self._step)

    @property
    def batches_left(self) -> int:
        steps, rest = divmod(self.left, self._step)
        return steps * self.step_batches + self.batches_of(rest)

    def share_plan(self, global_batch: int) -> Plan:
        """Returns the keys for `open` that say how a step may be divided. `global_batch` is 0 without accumulation."""
        layers, width = list(self._session.script.module.modules()), self._session.worker.width
        self._global_batch = global_batch
        self._has_fixed_shape |= any(map(_is_compiled, [*layers, *made.alive(torch.nn.Module)]))
        normalizes = any(isinstance(layer, torch.nn.modules.batchnorm._BatchNorm) for layer in layers)
        least = 0 if self._has_fixed_shape else width * (_LEAST_NORMALIZED_BATCH if normalizes else 1)
        return {
            "batch_size": width * self._batch_size,
            "global_batch": global_batch,
            "least_batch": least,
            "width": width,
        }

    def look(self) -> FirstSamples | None:
        """Returns what the processes must compare before they share out a stream; None for other data."""
        worker = self._session.worker
        return self._order.look() if isinstance(self._order, Stream) and worker.replicas * worker.width > 1 else None

    def deal(self, step: Frame, is_prefetched: bool) -> bool:
        """Returns whether that `step` brings other positions."""
        self._keys_of_step = keys = step.keys
        self.view_samples = keys.get("view_samples") or keys["batch_size"] * keys["size"]
        if not keys.get("deal"):
            return False
        dealt = (keys["epoch"], array.array("I", step.blob), keys["batch_size"])
        if is_prefetched and self.left and not self._session.clock.disturbed:
            dealt[1][-1] = self._positions[-1]  # a checkpoint changes only which sample evens out the shards
        if dealt == (self.epoch, self._positions[self._read :], self._step):
            return False
        (self.epoch, self._positions, self._step), self._read, self._first, self._batches = dealt, 0, 0, None
        return True

    def begin_step(self) -> int:
        """Returns its number of batches."""
        self._first, self._read = self._read, self._read + self._step
        step, keys = self._positions[self._first : self._read], self._keys_of_step
        sizes = [self._batch_size if self.fill else len(batch) for batch in self._split(step)]
        planned = None if self._is_planned else (self._planned_samples(len(step)), self._batch_size)
        self._session.weights.begin_step(sizes, planned, share_of(keys, len(step), keys.get("step_samples")))
        return len(sizes)

    @property
    def _is_planned(self) -> bool:
        """Whether this worker's steps have the batches that a process has under DDP."""
        worker = self._session.worker
        batch = worker.width * self._batch_size
        is_whole = self._step * worker.replicas == self._global_batch and self._step % batch == 0
        return self._group.size == worker.width and (is_whole if self._global_batch else self._step == batch)

    def _planned_samples(self, own: int) -> float:
        """Returns what a process would have under DDP in the present step, which gives this worker `own` positions."""
        worker = self._session.worker
        if not self._global_batch:
            return self._batch_size * own / self._step
        of_all = self._keys_of_step.get("step_samples") or own * self._keys_of_step["size"]
        return min(of_all, self._global_batch) / (worker.replicas * worker.width)

    def fetch(self, otherwise: object) -> Any:
        began = time.perf_counter()
        if self._batches is None:
            if isinstance(self._order, Stream):
                self._order.readers = self._session.state.readers
                self._order.is_own = self._session.state.own_streams
            self._batches = timed_batches(self.loader, self._session.logged.add_loading)
        batch = next(self._batches, otherwise)
        self._session.logged.data_seconds += time.perf_counter() - began
        return batch

    def fetch_again(self) -> Any:
        """After the last batch. It reads one again, since the script may have changed the earlier ones in place."""
        self.release()
        return self.fetch(None)

    def release(self) -> None:
        """Between steps. Ends the DataLoader's processes."""
        self._batches = None

    def __iter__(self) -> Iterator[list[Any]]:
        """As the DataLoader's batch sampler."""
        offset, positions, step = self.offset_of(self.epoch), self._positions[self._first :], self._step
        steps = (positions[start : start + step] for start in range(0, len(positions), step))
        if isinstance(self._order, Stream):  # It cannot go back for the positions that a slow worker has given up.
            steps = (array.array("I", sorted(each)) for each in steps)
        return (self._keys(offset, batch) for each in steps for batch in self._split(each))

    def batches_of(self, positions: int) -> int:
        return -(-positions // (self._batch_size * self._group.size))

    def _split(self, step: array.array[int]) -> list[array.array[int]]:
        """All processes of a group get equally many batches, so some positions may come twice."""
        size, count = self._group.size, self.batches_of(self._step if self.whole_steps else len(step))
        each = max(count, -(-len(step) // size))
        own = (step + step[-1:] * (each * size - len(step)))[self._group.rank :: size]
        keeps_shape = self._has_fixed_shape and size == self._session.worker.width
        if (self._is_planned or keeps_shape) and not self.whole_steps:
            return [own[start : start + self._batch_size] for start in range(0, each, self._batch_size)]
        return [own[index * each // count : (index + 1) * each // count] for index in range(count)]

    def _keys(self, offset: int, batch: array.array[int]) -> list[Any]:
        places = [divmod(offset + at, self.samples) for at in batch]
        while self.fill and len(places) < self._batch_size:
            places.append((places[-1][0], places[-1][1] + 1))
        count, size = self.interleaved
        if count > 1:
            block = count * size
            places = [(epoch, at - at % block + at % count * size + at % block // count) for epoch, at in places]
        order, seed = self._order, self._session.state.order_seed
        runs = groupby(places, key=lambda place: place[0])
        return [key for epoch, run in runs for key in order.keys(seed, epoch, [at % order.length for _, at in run])]
