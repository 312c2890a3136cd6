# SPDX-License-Identifier: Apache-2.0
"""A DataLoader over the samples that the job gives this worker, and the loop over its epochs or rounds."""

from __future__ import annotations

import array
from collections.abc import Iterator
from dataclasses import dataclass, fields
from itertools import groupby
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
_DEFAULT_ROUNDS = 10  # of a job whose length is given in steps


@dataclass(frozen=True)
class Length:
    """The arguments of job.loader() that say how long steps, rounds and the job are."""

    epochs: int | None
    steps: int | None
    round_steps: int | None
    batch_size: int
    accumulate: int
    global_batch: int | None

    def __post_init__(self) -> None:
        for field in fields(self):
            if getattr(self, field.name) is not None or field.name in ("batch_size", "accumulate"):
                require_count(field.name, getattr(self, field.name))
        if self.epochs and self.steps:
            raise Error("job.loader() takes epochs= or steps=, not both")
        if self.global_batch and self.accumulate > 1:
            raise Error("job.loader() takes global_batch= or accumulate=, not both: the first sets the second")
        if self.global_batch and self.global_batch % self.batch_size:
            raise Error(f"global_batch={self.global_batch} must be a multiple of batch_size={self.batch_size}")

    @property
    def sliced(self) -> bool:
        """Rounds are slices of the sample order instead of epochs."""
        return bool(self.steps or self.round_steps)

    def step_samples(self, workers: int) -> int:
        return self.global_batch or workers * self.batch_size * self.accumulate

    def plan(self, samples: int, workers: int) -> tuple[dict[str, Any], int, int]:
        """Returns the keys for `open`, and the planned steps of the job and of an epoch or round."""
        batch = self.step_samples(workers)
        plan = {"samples": samples, "batch_size": self.batch_size * self.accumulate, "epochs": self.epochs or 1}
        if self.global_batch:
            plan["global_batch"] = self.global_batch
        if not self.sliced:
            return plan, -(-samples // batch) * plan["epochs"], -(-samples // batch)
        total = self.steps * batch if self.steps else samples * plan["epochs"]
        steps = -(-total // batch)
        round_steps = self.round_steps or -(-steps // _DEFAULT_ROUNDS)
        rounds = -(-steps // round_steps)
        last = total - (rounds - 1) * round_steps * batch
        plan.update(samples=round_steps * batch, last_samples=last, epochs=rounds, dataset=samples)
        return plan, steps, round_steps


class _Shard:
    """This worker's unread part of an epoch or round. It is the DataLoader's batch sampler.

    The orders of all epochs of the data form one sequence, of which the job's epoch or round is a slice.
    """

    def __init__(self, length: int, samples: int, batch_size: int, shuffle: bool, fill: bool) -> None:
        """An epoch of the data is the first `samples` of an order of `length`."""
        self._length, self._samples, self._batch_size = length, samples, batch_size
        self._shuffle, self._fill = shuffle, fill
        self._order: tuple[int, torch.Tensor] | None = None  # with its seed
        self.seed = 0
        self.slice = samples
        self.epoch = -1
        self.positions = array.array("I")
        self.read = 0  # positions whose batches the script has got; prefetching does not count

    def __iter__(self) -> Iterator[list[int]]:
        return self._batches(self.epoch * self.slice, self.positions[self.read :])

    def _batches(self, offset: int, positions: array.array[int]) -> Iterator[list[int]]:
        for start in range(0, len(positions), self._batch_size):
            places = [divmod(offset + at, self._samples) for at in positions[start : start + self._batch_size]]
            while self._fill and len(places) < self._batch_size:
                places.append((places[-1][0], (places[-1][1] + 1) % self._length))
            runs = groupby(places, key=lambda place: place[0])
            yield [index for epoch, run in runs for index in self._indices(epoch, [at for _, at in run])]

    def _indices(self, epoch: int, places: list[int]) -> list[int]:
        if not self._shuffle:
            return places
        seed = (self.seed + epoch) % 2**64
        if self._order is None or self._order[0] != seed:  # as DistributedSampler does
            generator = torch.Generator().manual_seed(seed)
            self._order = (seed, torch.randperm(self._length, generator=generator, device="cpu"))
        return list(self._order[1][places].tolist())


class Loader:
    """Made by job.loader(). Loop over it once in each of job.epochs() or job.rounds().

    Attributes:
        is_last_of_step: the present batch is the last of its step, so call optimizer.step() after it.
        batches_in_step: the batches of the present step: as `accumulate` or `global_batch` say, or fewer at the end.
    """

    def __init__(
        self, session: Session, dataset: Any, length: Length, shuffle: bool, drop_last: bool, options: dict[str, Any]
    ) -> None:
        batch_size = length.batch_size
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
        if not 0 < self._samples < 2**31:
            raise Error(
                f"the dataset has {len(dataset)} samples; it needs {batch_size if drop_last else 1} to 2**31 - 1"
            )
        self.dataset = dataset
        self.batch_size = batch_size
        self.is_last_of_step = True
        self.batches_in_step = length.accumulate
        self._session = session
        self._length = length
        self._shard = _Shard(len(dataset), self._samples, batch_size, shuffle, drop_last)
        self._loader: Any = DataLoader(dataset, batch_sampler=self._shard, **options)
        self._pending: Frame | None = None  # a step that has begun, but of which the script has no batch yet
        self._in_epochs = False  # job.epochs() has begun
        self._may_loop = False  # it has yielded an epoch whose loop has not begun
        self._looping = False  # a loop has begun and has not run to its end

    def _workers(self) -> int:
        """Slices must not depend on when a worker has joined."""
        return self._session.replicas if self._length.sliced else self._session.size

    def __len__(self) -> int:
        """The steps of a whole epoch with the present number of workers, times `accumulate`.

        While the job has a straggler, a fast worker's loop has more batches than this and a slow worker's fewer.
        """
        self._session.asked_length = True
        return -(-self._samples // self._length.step_samples(self._workers())) * self._length.accumulate

    def __iter__(self) -> Iterator[Any]:
        if not self._in_epochs:
            if self._length.sliced:
                raise Error(f"with steps= or round_steps=, put this loop inside `for _ in job.rounds()`. {_PLAIN}")
            if (self._length.epochs or 1) > 1:
                raise Error(
                    f"with epochs={self._length.epochs}, put this loop inside `for epoch in job.epochs()`. {_PLAIN}"
                )
            next(self.epochs(), None)
        elif self._looping:
            raise Error(_LEFT)
        elif not self._may_loop:
            raise Error(f"the loader can be read only once in each of job.epochs(). {_PLAIN}")
        self._may_loop, self._looping = False, True
        try:
            yield from self._batches()
        finally:
            self._session.note_trained()
        self._looping = False
        self._session.end_epoch()

    def epochs(self, start: int = 0) -> Iterator[int]:
        """The same as job.epochs()."""
        if self._length.sliced:
            raise Error("a loader with steps= or round_steps= has rounds instead of epochs: loop over job.rounds()")
        return self._loops(start, {})

    def rounds(self, start: int = 0) -> Iterator[int]:
        """The same as job.rounds()."""
        return self._loops(start, {"rounds": True})

    def _loops(self, start: int, kind: dict[str, Any]) -> Iterator[int]:
        require_count("start", start, 0)
        session = self._session
        if self._in_epochs:
            raise Error("a job has one loop over job.epochs() or job.rounds(), and it has begun already")
        self._in_epochs = True
        plan, steps, per_epoch = self._length.plan(self._samples, self._workers())
        self._shard.slice = plan["samples"]
        session.open({**plan, **kind}, steps, per_epoch, min(start, plan["epochs"]))
        state = session.state
        while not session.done:
            if self._looping:
                raise Error(_LEFT)
            if self._may_loop:
                raise Error(f"epoch {state.epoch} had no loop over the loader; to stop early, call job.finish()")
            answer = self._pending or session.next()
            if answer.keys["op"] == "step":
                self._pending, self._may_loop = answer, True
                state.epoch = max(state.epoch, answer.keys["epoch"])
                yield state.epoch
        session.finish()

    def _batches(self) -> Iterator[Any]:
        session, shard, clock = self._session, self._shard, self._session.clock
        batches = None  # local, so that the DataLoader's processes end when the loop is left
        while not session.done:
            answer, self._pending = self._pending or session.next(), None
            if answer.keys["op"] != "step":
                if session.done or answer.keys["epoch"] >= session.state.epoch:
                    return
                continue
            epoch = answer.keys["epoch"]
            if epoch > session.state.epoch:
                self._pending = answer
                return
            if answer.keys.get("deal"):
                positions = array.array("I", answer.blob)
                if epoch != shard.epoch or positions != shard.positions[shard.read :]:
                    batches, shard.epoch, shard.positions, shard.read = None, epoch, positions, 0
            left = len(shard.positions) - shard.read
            if left <= 0 or epoch != shard.epoch:
                raise Error(f"gg-worker began step {clock.step} without samples for it")
            if batches is None:
                shard.seed = session.state.order_seed
                batches = iter(self._loader)
            if answer.keys.get("no_wait"):  # shards differ in length
                progress = answer.keys["step"] / answer.keys["total_steps"]
            else:
                progress = (epoch + max(0.0, 1 - left * session.size / self._samples)) / clock.plan["epochs"]
            if not clock.in_rounds:
                clock.progress = max(clock.progress, progress)
            self.batches_in_step = -(-min(left, answer.keys["batch_size"]) // self.batch_size)
            for index in range(self.batches_in_step):
                if session.done:
                    return
                self.is_last_of_step = index == self.batches_in_step - 1
                batch = next(batches)
                shard.read += self.batch_size
                session.begin_batch(index == 0, self.is_last_of_step)
                yield batch
