# SPDX-License-Identifier: Apache-2.0
"""What the adapters shard: a framework's DataLoader as the steps of a job in rounds."""

from __future__ import annotations

import functools
import math
from collections.abc import Callable, Iterator, Sequence
from typing import Any

import torch
from torch.utils.data import BatchSampler, DataLoader, IterableDataset, RandomSampler, SequentialSampler

from .._base import safetensors
from .._base.errors import UsageError
from .._data.length import Length
from .._data.loader import Loader
from .._data.shard import OF_PROCESSES, Shard
from .._data.streams import ENDLESS
from .._session.session import Session

_COPIED = ("collate_fn", "pin_memory", "persistent_workers", *OF_PROCESSES)


def shard_of(session: Session, loader: Any) -> tuple[Shard, int]:
    """Returns the job's share of what `loader` would read, and the positions of a batch."""
    if not isinstance(loader, DataLoader) or type(loader).__iter__ is not DataLoader.__iter__:
        raise UsageError(f"the training data must come from one plain DataLoader, not from a {type(loader).__name__}")
    options = {name: getattr(loader, name) for name in _COPIED}
    sampler: Any = loader.sampler
    size, fill, batches = 1, False, loader.batch_sampler
    if type(batches) is BatchSampler:
        sampler, size, fill = batches.sampler, batches.batch_size, batches.drop_last
    elif batches is None:  # each sample is a batch
        options["collate_fn"] = functools.partial(_only, loader.collate_fn)
    else:
        options["batch_sampler"] = batches
    is_whole = getattr(sampler, "data_source", None) is loader.dataset and len(sampler) == len(sampler.data_source)
    is_plain = type(sampler) in (RandomSampler, SequentialSampler) and not getattr(sampler, "replacement", False)
    if not ((is_whole and is_plain) or isinstance(loader.dataset, IterableDataset)):
        options["sampler"] = sampler
    return Shard(session, loader.dataset, size, type(sampler) is not SequentialSampler, fill, options), size


def _only(convert: Callable[[Any], Any], samples: list[Any]) -> Any:
    return convert(samples[0])


class Opaque:
    """Tracks a framework's own records, which may differ between the workers."""

    def __init__(self, get: Callable[[], Any], set: Callable[[Any], None]) -> None:
        self._get, self._set = get, set

    def state_dict(self) -> dict[str, torch.Tensor]:
        return {"file": torch.frombuffer(safetensors.dumps(self._get()), dtype=torch.uint8)}

    def load_state_dict(self, state: dict[str, torch.Tensor]) -> None:
        self._set(safetensors.loads(bytearray(state["file"].tolist())))


class Feed:
    """Attributes:
    batches: of the step that has begun; none between rounds, and at the end.
    per_step: their number.
    replicas: the workers that steps are planned for.
    epoch_steps: of one pass over the data, as under DDP; 0 for a stream without a length.
    """

    def __init__(self, session: Session, loader: Any, accumulate: int) -> None:
        self._session, self._dataset, self._accumulate, worker = session, loader.dataset, accumulate, session.worker
        self.replicas, self._processes = worker.replicas, worker.replicas * worker.width
        self._shard, self._batch_size = shard_of(session, loader)
        self._shard.whole_steps = True  # a framework counts batches to find a step's end
        self._all = self._processes * self._batch_size  # positions of one batch in each process
        self.global_batch, self.per_step = self._all * accumulate, -(-worker.width * accumulate // worker.group.size)
        if loader.drop_last and self._all <= self._shard.samples < ENDLESS:
            self._shard.samples -= self._shard.samples % self._all
        self.batches: list[Any] = []
        self._is_left = False

    @property
    def epoch_batches(self) -> int:
        return 0 if self._shard.samples == ENDLESS else -(-self._shard.samples // self._all)

    @property
    def epoch_steps(self) -> int:
        return -(-self.epoch_batches // self._accumulate)

    @property
    def step(self) -> int:
        """In the framework's steps. The job keeps counting in those of the run that it has resumed."""
        clock = self._session.clock
        return clock.step * self._planned // clock.planned

    @property
    def epoch(self) -> int:
        return self._session.state.epoch

    def scheduler_goal(self, taken: int) -> int:
        """For a scheduler that takes one step for each process of the job, and has `taken` so many."""
        self._session.clock.consulted = True
        return taken + self._processes if self._session.clock.between_rounds else (self.step + 1) * self._processes

    def leave(self) -> None:
        """Call when the script breaks out of its loop. If that is in the last step, what it saves must be the mean."""
        if self._session.clock.in_last_step:
            self.advance()
        self._is_left = bool(self.batches)

    def finish_if_left(self) -> None:
        if not self._is_left:
            return
        if self._session.clock.disturbed:
            self._session.worker.warn(
                "the script has left its loop before the job's end, so samples stay unread. If it stops by a count of "
                "its own steps, remove that: a worker takes more of them when another is slow or lost"
            )
        self._is_left, self.batches = False, []
        self._session.finish()

    def limit(self, batches: int) -> None:
        """Before start(): an epoch has no more."""
        self._shard.samples = min(self._shard.samples, batches * self._all)

    def start(self, steps: int, intervals: Sequence[int], order_seed: int | None = None) -> None:
        """Begins the first step. A round ends at each multiple of the `intervals`."""
        shard, script, per_epoch = self._shard, self._session.script, self.epoch_steps
        self._planned, script.asked_length, script.order_seed = steps, True, order_seed
        round_steps = math.gcd(*(each for each in intervals if each < steps)) or min(per_epoch or steps, steps)
        sizes = (self._batch_size, self._accumulate, None, self._session.worker.width)
        if round_steps == per_epoch and steps % per_epoch == 0:
            length = Length(steps // per_epoch, None, None, *sizes)
        else:
            shard.samples = per_epoch * self.global_batch or ENDLESS  # an epoch's last step is filled up
            length = Length(None, steps, round_steps, *sizes)
        self._events = self._steps(Loader(self._session, self._dataset, length, shard))
        self.advance()

    def advance(self) -> None:
        """Ends the present step, or the time between two rounds."""
        self.batches = next(self._events, [])

    def resume(self) -> list[Any]:
        while not self.batches and not self._session.done:
            self.advance()
        return self.batches

    def begin_batch(self, index: int) -> None:
        self._session.begin_batch(first=False, last=index + 1 == self.per_step)

    def _steps(self, loader: Loader) -> Iterator[list[Any]]:
        for _ in loader.rounds():
            batches = []
            for batch in loader:
                batches.append(batch)
                if loader.is_last_of_step:
                    yield batches
                    batches = []
            yield []
