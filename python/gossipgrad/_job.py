# SPDX-License-Identifier: Apache-2.0
"""What a script calls. Use a job from one thread."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import AbstractContextManager
from typing import Any, SupportsFloat

from ._errors import Error, require_count
from ._extras import Stateful
from ._loader import Loader
from ._session import Session

_ONE_LOOP = "a job has one job.loader() or one job.steps(). To validate, use a plain DataLoader"


class Job:
    """This script's part in a training job. Made by gossipgrad.join()."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self._loader: Loader | None = None

    @property
    def rank(self) -> int:
        """From 0. It changes when workers come and go."""
        return self._session.rank

    @property
    def size(self) -> int:
        """The present number of workers."""
        return self._session.size

    @property
    def local_rank(self) -> int:
        """This worker's number on its machine, to choose a GPU by."""
        return int(os.environ.get("GOSSIPGRAD_LOCAL_RANK") or os.environ.get("LOCAL_RANK") or 0)

    @property
    def seed(self) -> int:
        """For the script's own generators. It differs by worker, also from those before a join or a resume."""
        return self._session.seed

    @property
    def step(self) -> int:
        """The job's position, from 0. While the job has a straggler, numbers may repeat or be skipped."""
        return self._session.step

    @property
    def progress(self) -> float:
        """The share of the job that was done before the present step, from 0 to 1, whatever the number of workers."""
        return self._session.progress

    def loader(
        self,
        dataset: Any,
        batch_size: int = 1,
        *,
        epochs: int = 1,
        shuffle: bool = True,
        drop_last: bool = False,
        accumulate: int = 1,
        **dataloader_kwargs: Any,
    ) -> Loader:
        """Takes the place of DataLoader and DistributedSampler.

        `batch_size` is per worker, and a step is `accumulate` batches. With `drop_last`, all batches are full.
        """
        if self._loader is not None or self._session.plan:
            raise Error(_ONE_LOOP)
        self._loader = Loader(
            self._session, dataset, batch_size, epochs, shuffle, drop_last, accumulate, dataloader_kwargs
        )
        return self._loader

    def epochs(self) -> Iterator[int]:
        """Yields rising epoch numbers. A joining or resumed worker starts where the job is."""
        if self._loader is None:
            raise Error("call job.loader(dataset, batch_size=, epochs=) before job.epochs(), or use job.steps(n)")
        return self._loader.epochs()

    def steps(self, n: int, epochs: int = 10) -> Iterator[int]:
        """Yields step numbers below `n`, for a script that draws its own batches.

        A straggler skips numbers, but not the last one. `epochs` only sets the intervals of reports and checkpoints.
        """
        require_count("the number of steps", n)
        require_count("epochs", epochs)
        session = self._session
        if self._loader is not None or session.plan:
            raise Error(_ONE_LOOP)
        per_epoch = -(-n // epochs)
        session.open({"steps": n, "epochs": -(-n // per_epoch)}, n)  # no epoch is empty
        while not session.done:
            if session.next().keys["op"] == "step":
                session.progress = session.step / n
                session.begin_batch(first=True, last=True)
                yield session.step

    def track(self, *objects: Stateful) -> None:
        """Adds the state of schedulers, scalers and the like to checkpoints, and hands it to joining workers."""
        if self._session.plan:
            raise Error("call job.track() before the training loop: a joining worker gets its state when that begins")
        for item in objects:
            if not (hasattr(item, "state_dict") and hasattr(item, "load_state_dict")):
                raise Error(f"job.track(): a {type(item).__name__} has no state_dict() and load_state_dict()")
            if not any(item is known for known in self._session.tracked):
                self._session.tracked.append(item)

    def log(self, /, **numbers: SupportsFloat) -> None:
        """Reports numbers or one-element tensors. Several values of one name in one step count as their mean."""
        for name, value in numbers.items():
            self._session.logged.add(name, value)
        if self._session.done:
            self._session.send_logged()

    def averaged(self) -> AbstractContextManager[None]:
        """Inside the block the model is the mean of all workers' models. All must enter it at the same step.

        A call inside a step, rather than between epochs, keeps the job in lock step: it then waits for stragglers.
        """
        return self._session.averaged()

    def finish(self) -> None:
        """Ends training, early if the loop was left. The model then has the final weights."""
        if not self._session.plan:
            raise Error("job.finish() came before any loop over job.loader() or job.steps()")
        self._session.finish()
