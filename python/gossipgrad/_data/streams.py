# SPDX-License-Identifier: Apache-2.0
"""Streams as data sets with positions.

A stream is cut into lanes, and position p is record p // lanes of lane p % lanes. The job deals positions in turn, so
each process follows one lane. After a fault it opens others too, and skips what has been read.

Each open lane has its own state of the global generators, so a stream that shuffles by them has one order everywhere.
"""

from __future__ import annotations

import bisect
import functools
import hashlib
import io
import itertools
import math
import pickle
import random
import sys
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any

import torch
from torch.utils.data import DataLoader, IterableDataset, get_worker_info

from .._base.errors import UsageError
from .._base.fingerprint import fingerprint
from .._base.seeds import derive, global_seed, save_generators, seed_generators
from .._session import data_traits
from .load_timer import timed_batches

ENDLESS = 2**62
_MIN_SHARDS_OF_UNEVEN_LANE = 16  # the records of a shorter lane come round more often
_END = object()
_FEW, _MANY = 8, 256  # samples. Two draws of so many from a shuffle of 10,000 have about six in common


class Shards(IterableDataset[Any]):
    """A stream in files, whose samples job.loader() accounts for.

    Args:
        names: Of the shards, such as paths or URLs.
        open: `open(name, seed)` returns the samples of one shard, in the same order whenever it gets the same seed.
        counts: The number of samples of each shard, or one number for all. Without it, the job's length must be given
            in steps.

    Raises:
        UsageError: `names` is empty or a string, or `counts` has another length. A wrong count raises when it is read.
    """

    def __init__(
        self, names: Iterable[Any], open: Callable[[Any, int], Iterable[Any]], counts: Sequence[int] | int | None = None
    ) -> None:
        self.names, self.open = list(names), open
        counts = [counts] * len(self.names) if isinstance(counts, int) else counts
        self.counts = None if counts is None else list(counts)
        if isinstance(names, str) or not self.names:
            raise UsageError(f"Shards takes a list of at least one name, not {names!r}")
        if self.counts is not None and len(self.counts) != len(self.names):
            raise UsageError(f"Shards has {len(self.names)} names, but {len(self.counts)} counts")

    def __iter__(self) -> Iterator[Any]:
        return (sample for name in self.names for sample in self.open(name, 0))


def stream_length(stream: Any) -> int:
    if isinstance(stream, Shards):
        return ENDLESS if stream.counts is None else sum(stream.counts)
    try:
        return len(stream)
    except TypeError:
        return ENDLESS


def _shard_count(stream: Any) -> int:
    """0 if the stream is not known to repeat its order."""
    if isinstance(stream, Shards):
        return len(stream.names)
    datasets = sys.modules.get("datasets")
    return int(stream.num_shards) if datasets and isinstance(stream, datasets.IterableDataset) else 0


def _unchanged(sample: Any) -> Any:
    return sample


class _Opened(IterableDataset[Any]):
    def __init__(self, shards: Shards, index: int, seed: int) -> None:
        self._shards, self._index, self._seed = shards, index, seed

    def __iter__(self) -> Iterator[Any]:
        return iter(self._shards.open(self._shards.names[self._index], self._seed))


def _start_process(own: Callable[[int], object] | None, number: int) -> None:
    """Runs the script's worker_init_fn, and takes back the seeds that it may have derived from the rank."""
    if own is not None:
        own(number)
    if info := get_worker_info():
        seed_generators(derive(info.seed))


@dataclass
class _Cursor:
    """An open lane."""

    source: object  # What is open.
    record: int  # The next one.
    samples: Iterator[Any]
    restore_generators: Callable[[], None]


class Stream:
    """Both the order and the data set of a loader. Its keys are (seed, epoch, position).

    Attributes:
    readers: the processes that the job was planned for.
    is_own: each process has another stream, and so reads all of it.
    """

    def __init__(
        self, stream: Any, shuffle: bool, processes: dict[str, Any], note_loading: Callable[[float], None]
    ) -> None:
        """`processes` are the DataLoader's arguments for them. `note_loading` gets the seconds that they take."""
        self._note_loading = note_loading
        start = functools.partial(_start_process, processes.get("worker_init_fn"))
        self._stream, self._shuffle, self._processes = stream, shuffle, {**processes, "worker_init_fn": start}
        self.length, self.readers, self._name = stream_length(stream), 1, type(stream).__name__
        self.is_own = False
        self._cursors: dict[int, _Cursor] = {}  # by lane
        self._active: _Cursor | None = None  # whose state the global generators have
        self._layout: tuple[int, list[int], list[int]] | None = None  # an epoch, its shards, and their ends
        self._unchecked = isinstance(stream, Shards)

    def keys(self, seed: int, epoch: int, places: list[int]) -> list[Any]:
        return [(seed, epoch, place) for place in places]

    def look(self) -> data_traits.FirstSamples:
        """Reads the first samples in forked children, so that the processes can compare them.

        Raises:
            UsageError: The stream has a length, and gives other samples each time.
        """
        is_plain = not _shard_count(self._stream)
        fields, repeats = data_traits.of_stream(self._stream)
        if is_plain and self.length != ENDLESS and not repeats:
            raise UsageError(
                f"the {self._name} gives other samples each time, so the workers' shares would overlap and leave some "
                "unread. Let it shuffle by set_epoch(), or by the global generators of torch, random or numpy"
            )
        return data_traits.FirstSamples(fields, may_differ=is_plain and self.length == ENDLESS)

    def __getitems__(self, keys: list[tuple[int, int, int]]) -> list[Any]:
        restore = save_generators()
        try:
            return [self[key] for key in keys]
        finally:
            self._activate(None)
            restore()

    def _activate(self, cursor: _Cursor | None) -> None:
        if cursor is not self._active:
            if self._active:
                self._active.restore_generators = save_generators()
            if cursor:
                cursor.restore_generators()
            self._active = cursor

    def __getitem__(self, key: tuple[int, int, int]) -> Any:
        seed, epoch, place = key
        stream, shards = self._stream, _shard_count(self._stream)
        if isinstance(stream, Shards) and stream.counts is not None:
            return self._counted(stream.counts, seed, epoch, place)
        if self.is_own:  # Only the first position counts: a resumed process skips its share of those before it.
            cursor = self._cursors.get(0)
            record = cursor.record if cursor else place // self.readers
            return self._read(0, epoch, record, derive(seed, place), lambda: self._cycle(seed, epoch, 0, 1))
        even = math.gcd(shards or 1, self.readers)
        lanes = self.readers if shards >= _MIN_SHARDS_OF_UNEVEN_LANE * self.readers else even
        record, lane = divmod(place, lanes)
        return self._read(lane, epoch, record, derive(seed, epoch, lane), lambda: self._cycle(seed, epoch, lane, lanes))

    def _counted(self, counts: list[int], seed: int, epoch: int, place: int) -> Any:
        if self._layout is None or self._layout[0] != epoch:
            order = self._ordered(range(len(counts)), seed, epoch)
            self._layout = (epoch, order, list(itertools.accumulate(counts[index] for index in order)))
        (_, order, ends), (record, lane) = self._layout, divmod(place, self.readers)
        record += lane * (self.length // self.readers) + min(lane, self.length % self.readers)
        at = bisect.bisect_right(ends, record)
        shard, left = order[at], ends[at] - record
        source, skipped = (epoch, shard), counts[shard] - left
        sample = self._read(lane, source, skipped, derive(seed, source), lambda: self._open(shard, seed, epoch))
        if sample is _END or (left == 1 and next(self._cursors[lane].samples, _END) is not _END):
            how = "fewer" if sample is _END else "more"
            raise UsageError(f"shard {self._stream.names[shard]} has {how} samples than its count of {counts[shard]}")
        return sample

    def _read(self, lane: int, source: object, record: int, seed: int, open: Callable[[], Iterator[Any]]) -> Any:
        """`seed` is for the global generators, if the source must be opened."""
        cursor = self._cursors.get(lane)
        if cursor is None or cursor.source != source or cursor.record > record:
            cursor = self._cursors[lane] = _Cursor(source, 0, iter(()), functools.partial(seed_generators, seed))
            self._activate(cursor)
            cursor.samples = open()
        self._activate(cursor)
        skipped, cursor.record = record - cursor.record, record + 1
        if skipped and self._unchecked:  # the order matters only if another reads what this one skips
            self._check_order()
        return next(itertools.islice(cursor.samples, skipped, None), _END)

    def _check_order(self) -> None:
        self._unchecked = False
        if _changes_order(lambda: self._stream.open(self._stream.names[0], 1)):
            raise UsageError(
                "open() of the Shards gives another order for the same seed, so some samples of a shard with several "
                "readers would stay unread, and others repeat. Shuffle only by the seed that open() gets"
            )

    def _cycle(self, seed: int, first: int, lane: int, lanes: int) -> Iterator[Any]:
        for epoch in itertools.count(first):
            sample = _END
            for sample in self._pass(seed, epoch, lane, lanes):
                yield sample
            if sample is _END:
                raise UsageError(f"the {self._name} gave no sample in pass {epoch + 1}; it must start again")

    def _pass(self, seed: int, epoch: int, lane: int, lanes: int) -> Iterator[Any]:
        if isinstance(self._stream, Shards):
            for shard in self._ordered(range(lane, len(self._stream.names), lanes), seed, epoch):
                yield from self._open(shard, seed, epoch)
            return
        part = self._stream.shard(lanes, lane) if lanes > 1 else self._stream
        if hasattr(part, "set_epoch"):
            part.set_epoch(epoch)
        yield from self._iterate(part, _shard_count(part) or ENDLESS)

    def _ordered(self, shards: range, seed: int, epoch: int) -> list[int]:
        return random.Random(derive(seed, epoch)).sample(shards, len(shards)) if self._shuffle else list(shards)

    def _open(self, shard: int, seed: int, epoch: int) -> Iterator[Any]:
        return self._iterate(_Opened(self._stream, shard, derive(seed, epoch, shard)), 1)

    def _iterate(self, part: Any, max_processes: int) -> Iterator[Any]:
        if not (count := min(self._processes.get("num_workers", 0), max_processes)):
            return itertools.chain(part)
        loader = DataLoader(part, None, collate_fn=_unchanged, **{**self._processes, "num_workers": count})
        return timed_batches(loader, self._note_loading)


class _Pickler(pickle.Pickler):
    def persistent_id(self, value: Any) -> Any:
        return repr(fingerprint(value)) if isinstance(value, torch.Tensor) else None  # its pickle has its address


def _identity(sample: Any) -> object:
    file = io.BytesIO()
    try:
        _Pickler(file).dump(sample.get("__key__", sample) if isinstance(sample, dict) else sample)
    except Exception:  # a sample may be anything
        return object()
    return hashlib.sha256(file.getbuffer()).digest()


def _identities(open: Callable[[], Iterable[Any]], count: int) -> list[object]:
    with global_seed(0):
        return list(map(_identity, itertools.islice(open(), count)))


def _changes_order(open: Callable[[], Iterable[Any]]) -> bool:
    """True only if most samples that can be recognized have moved. Random augmentation may change the samples."""
    for count in (_FEW, _MANY):
        first, second = (_identities(open, count) for _ in range(2))
        if first == second:
            return False
    moved = [second.index(each) != at for at, each in enumerate(first) if first.count(each) == second.count(each) == 1]
    return 2 * sum(moved) > len(moved)
