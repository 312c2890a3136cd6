# SPDX-License-Identifier: Apache-2.0
"""This worker's unread part of an epoch or round, and the batches that this process makes of it."""

from __future__ import annotations

import array
import copy
import time
from collections.abc import Callable, Iterator
from itertools import groupby
from typing import Any

from torch.utils.data import DataLoader, IterableDataset

from .._base.errors import UsageError
from .._protocol.messages import Frame
from .._session.data_traits import FirstSamples
from .._session.session import Session
from .order import Sampled, Shuffled, order_of
from .streams import ENDLESS, Stream

OF_PROCESSES = ("num_workers", "worker_init_fn", "multiprocessing_context", "timeout", "prefetch_factor")


def _whole(stream: Any) -> Any:
    """Returns the stream as it was before split_dataset_by_node() of the datasets library."""
    if getattr(stream, "_distributed", None):
        stream = copy.copy(stream)
        vars(stream)["_distributed"] = None
    return stream


class Shard:
    """The orders of all epochs of the data form one sequence, of which the job's epoch or round is a slice.

    Attributes:
    samples: the positions of an epoch of the data.
    offset_of: where an epoch or round of the job begins in that sequence.
    interleaved: so many batches take turns in it, so that each of as many processes reads neighbouring samples.
    whole_steps: a short step has as many batches as any other.
    pace: own steps for each of the job's.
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
            self._order = dataset = Stream(_whole(dataset), shuffle, processes)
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
        self.epoch, self.pace, self.whole_steps = -1, 1.0, False
        self.offset_of: Callable[[int], int] = lambda epoch: epoch * self.samples
        self.interleaved = 1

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

    def look(self) -> FirstSamples | None:
        """Returns what the processes must compare before they share out a stream; None for other data."""
        worker = self._session.worker
        return self._order.look() if isinstance(self._order, Stream) and worker.replicas * worker.width > 1 else None

    def deal(self, step: Frame, is_prefetched: bool) -> bool:
        """Returns whether that `step` brings other positions."""
        if not (keys := step.keys).get("deal"):
            return False
        dealt = (keys["epoch"], array.array("I", step.blob), keys["batch_size"])
        if is_prefetched and self.left and not self._session.clock.disturbed:
            dealt[1][-1] = self._positions[-1]  # a checkpoint changes only which sample evens out the shards
        if dealt == (self.epoch, self._positions[self._read :], self._step):
            return False
        (self.epoch, self._positions, self._step), self._read, self._first, self._batches = dealt, 0, 0, None
        ahead = (self.epoch + 1) * keys["steps_per_epoch"] - keys["step"]
        self.pace = self.steps_left / max(1, ahead) if keys.get("no_wait") else 1.0
        return True

    def begin_step(self) -> int:
        """Returns its number of batches."""
        self._first, self._read = self._read, self._read + self._step
        return len(self._split(self._positions[self._first : self._read]))

    def fetch(self, otherwise: object) -> Any:
        began = time.perf_counter()
        if self._batches is None:
            if isinstance(self._order, Stream):
                self._order.readers = self._session.state.readers
                self._order.is_own = self._session.state.own_streams
            self._batches = iter(self.loader)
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
        return (self._keys(offset, batch) for each in steps for batch in self._split(each))

    def batches_of(self, positions: int) -> int:
        return -(-positions // (self._batch_size * self._group.size))

    def _split(self, step: array.array[int]) -> list[array.array[int]]:
        """All processes of a group get equally many batches, so some positions may come twice."""
        size, count = self._group.size, self.batches_of(self._step if self.whole_steps else len(step))
        each = max(count, -(-len(step) // size))
        own = (step + step[-1:] * (each * size - len(step)))[self._group.rank :: size]
        if size == self._session.worker.width and not self.whole_steps:
            return [own[start : start + self._batch_size] for start in range(0, each, self._batch_size)]
        return [own[index * each // count : (index + 1) * each // count] for index in range(count)]

    def _keys(self, offset: int, batch: array.array[int]) -> list[Any]:
        places = [divmod(offset + at, self.samples) for at in batch]
        while self.fill and len(places) < self._batch_size:
            places.append((places[-1][0], places[-1][1] + 1))
        if (count := self.interleaved) > 1:
            size, block = self._batch_size, count * self._batch_size
            places = [(epoch, at - at % block + at % count * size + at % block // count) for epoch, at in places]
        order, seed = self._order, self._session.state.order_seed
        runs = groupby(places, key=lambda place: place[0])
        return [key for epoch, run in runs for key in order.keys(seed, epoch, [at % order.length for _, at in run])]
