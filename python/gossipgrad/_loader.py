# SPDX-License-Identifier: Apache-2.0
"""A DataLoader over the samples that the job gives this worker, and the loop over its epochs."""

from __future__ import annotations

import array
from collections.abc import Iterator
from typing import Any

import torch
from torch.utils.data import DataLoader, IterableDataset

from ._errors import Error, require_count
from ._link import Frame
from ._session import Session

_OWN_BATCHES = "To draw your own batches, loop over job.steps(n) instead"
_PLAIN = "To validate or to look at a batch, use a plain DataLoader"
_LEFT = (
    "the loop over the loader was left early, or is nested in itself. The other workers count on this one to read "
    f"its share of the epoch: to stop early, leave both loops and call job.finish(). {_PLAIN}"
)


class _Shard:
    """This worker's unread part of an epoch. It is the DataLoader's batch sampler."""

    def __init__(self, length: int, batch_size: int, shuffle: bool, fill: bool, seed: int) -> None:
        self._length, self._batch_size, self._shuffle, self._fill, self._seed = length, batch_size, shuffle, fill, seed
        self.epoch = -1
        self.positions = array.array("I")
        self.read = 0  # positions whose batches the script has got; prefetching does not count

    def __iter__(self) -> Iterator[list[int]]:
        return self._batches(self.epoch, self.positions[self.read :])

    def _batches(self, epoch: int, positions: array.array[int]) -> Iterator[list[int]]:
        order = None
        if self._shuffle:  # as DistributedSampler does
            generator = torch.Generator().manual_seed((self._seed + epoch) % 2**64)
            order = torch.randperm(self._length, generator=generator, device="cpu")
        for start in range(0, len(positions), self._batch_size):
            batch = positions[start : start + self._batch_size].tolist()
            while self._fill and len(batch) < self._batch_size:
                batch.append((batch[-1] + 1) % self._length)
            yield batch if order is None else order[batch].tolist()


class Loader:
    """Made by job.loader(). Loop over it once in each of job.epochs().

    Attributes:
        is_last_of_step: the present batch is the last of its step, so call optimizer.step() after it.
        batches_in_step: the batches of the present step: `accumulate`, or fewer at the end of an epoch.
    """

    def __init__(
        self,
        session: Session,
        dataset: Any,
        batch_size: int,
        epochs: int,
        shuffle: bool,
        drop_last: bool,
        accumulate: int,
        options: dict[str, Any],
    ) -> None:
        for name, count in (("batch_size", batch_size), ("epochs", epochs), ("accumulate", accumulate)):
            require_count(name, count)
        if isinstance(dataset, DataLoader):
            raise Error("job.loader() takes the place of the DataLoader: pass it the dataset")
        if isinstance(dataset, IterableDataset) or not hasattr(dataset, "__len__"):
            raise Error(f"job.loader() needs a dataset with a length and indices, no IterableDataset. {_OWN_BATCHES}")
        for name in ("sampler", "batch_sampler"):
            if options.pop(name, None) is not None:
                raise Error(f"job.loader() takes no {name}=, since the job shards the samples. {_OWN_BATCHES}")
        if not options.get("in_order", True):
            raise Error("job.loader() needs in_order=True to know which samples were read")
        self._samples = len(dataset) - (len(dataset) % batch_size if drop_last else 0)
        if not 0 < self._samples < 2**32:
            raise Error(
                f"the dataset has {len(dataset)} samples; it needs {batch_size if drop_last else 1} to 2**32 - 1"
            )
        self.dataset = dataset
        self.batch_size = batch_size
        self.is_last_of_step = True
        self.batches_in_step = accumulate
        self._session = session
        self._epochs = epochs
        self._accumulate = accumulate
        self._shard = _Shard(len(dataset), batch_size, shuffle, drop_last, session.job_seed)
        self._loader: Any = DataLoader(dataset, batch_sampler=self._shard, **options)
        self._pending: Frame | None = None  # a step that has begun, but of which the script has no batch yet
        self._in_epochs = False  # job.epochs() has begun
        self._may_loop = False  # it has yielded an epoch whose loop has not begun
        self._looping = False  # a loop has begun and has not run to its end

    def __len__(self) -> int:
        """The steps of a whole epoch with the present number of workers, times `accumulate`.

        While the job has a straggler, a fast worker's loop has more batches than this and a slow worker's fewer.
        """
        return -(-self._samples // (self._session.size * self.batch_size * self._accumulate)) * self._accumulate

    def __iter__(self) -> Iterator[Any]:
        if not self._in_epochs:
            if self._epochs > 1:
                raise Error(f"with epochs={self._epochs}, put this loop inside `for epoch in job.epochs()`. {_PLAIN}")
            next(self.epochs(), None)
        elif self._looping:
            raise Error(_LEFT)
        elif not self._may_loop:
            raise Error(f"the loader can be read only once in each of job.epochs(). {_PLAIN}")
        self._may_loop, self._looping = False, True
        yield from self._batches()
        self._looping = False
        self._session.end_epoch()

    def epochs(self) -> Iterator[int]:
        """The same as job.epochs()."""
        session = self._session
        if self._in_epochs:
            raise Error("a job has one loop over job.epochs(), and it has begun already")
        self._in_epochs = True
        plan = {"samples": self._samples, "batch_size": self.batch_size * self._accumulate, "epochs": self._epochs}
        session.open(plan, len(self) // self._accumulate * self._epochs)
        while not session.done:
            if self._looping:
                raise Error(_LEFT)
            if self._may_loop:
                raise Error(f"epoch {session.epoch} had no loop over the loader; to stop early, call job.finish()")
            answer = self._pending or session.next()
            if answer.keys["op"] == "step":
                self._pending, self._may_loop = answer, True
                session.epoch = max(session.epoch, answer.keys["epoch"])
                yield session.epoch

    def _batches(self) -> Iterator[Any]:
        session, shard = self._session, self._shard
        batches = None  # local, so that the DataLoader's processes end when the loop is left
        while not session.done:
            answer, self._pending = self._pending or session.next(), None
            if answer.keys["op"] != "step":
                if session.done or answer.keys["epoch"] >= session.epoch:
                    return
                continue
            epoch = answer.keys["epoch"]
            if epoch > session.epoch:
                self._pending = answer
                return
            if answer.keys.get("deal"):
                positions = array.array("I", answer.blob)
                if epoch != shard.epoch or positions != shard.positions[shard.read :]:
                    batches, shard.epoch, shard.positions, shard.read = None, epoch, positions, 0
            left = len(shard.positions) - shard.read
            if left <= 0 or epoch != shard.epoch:
                raise Error(f"gg-worker began step {session.step} without samples for it")
            if batches is None:
                batches = iter(self._loader)
            if session.no_wait:  # shards differ in length
                progress = session.step / session.total_steps
            else:
                progress = (epoch + max(0.0, 1 - left * session.size / self._samples)) / self._epochs
            session.progress = max(session.progress, progress)
            self.batches_in_step = min(self._accumulate, -(-left // self.batch_size))
            for index in range(self.batches_in_step):
                if session.done:
                    return
                self.is_last_of_step = index == self.batches_in_step - 1
                batch = next(batches)
                shard.read += self.batch_size
                session.begin_batch(index == 0, self.is_last_of_step)
                yield batch
