# SPDX-License-Identifier: Apache-2.0
"""What a script calls. Use a job from one thread."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager
from typing import Any, Literal, SupportsFloat, TypeVar, cast

import torch
from torch.nn.parallel import DistributedDataParallel

from ._adapter.world import world
from ._base.device import local_rank
from ._base.dtensor import is_fsdp, is_sharded
from ._base.errors import UsageError, require_count, require_flag
from ._data.length import Length
from ._data.loader import Loader
from ._data.shard import Shard
from ._protocol.messages import Plan, share_of
from ._replica.model import Overrides
from ._session.connection import connect
from ._session.session import Session
from ._state.resume_state import Stateful

_Value = TypeVar("_Value")
_Callback = TypeVar("_Callback", bound=Callable[[], object])
_ONE_LOOP = "a job has one job.loader() or one job.steps(). To validate, use a plain DataLoader"


class Job:
    """This script's part in a training job. Made by gossipgrad.join().

    Whatever waits for the worker raises SystemExit if the job is stopped or `gg-worker` dies, and JobError
    if the link to it fails in another way.
    """

    def __init__(self, session: Session) -> None:
        self._session = session
        self._loader: Loader | None = None
        self._micro_batches = 1  # of this process in the present step of steps()

    @property
    def rank(self) -> int:
        """This worker's number, from 0, equal in all its processes. It changes when workers come and go."""
        self._session.knows_rank = True
        return self._read_rank()

    def _read_rank(self) -> int:
        self._session.succession.reads.note(self, in_set_up=not self._session.clock.plan)
        return self._session.worker.rank

    @property
    def is_writer(self) -> bool:
        """True in one process, which logs and saves. If its worker is lost, it becomes true on another."""
        return self._read_rank() == 0 and self._session.worker.group.rank == 0

    @property
    def size(self) -> int:
        """The present number of workers."""
        return self._session.worker.size

    @property
    def local_rank(self) -> int:
        """This worker's number on its machine, to choose a GPU by."""
        return local_rank()

    @property
    def seed(self) -> int:
        """For the script's own generators. It differs by worker, also from those before a join or a resume."""
        self._session.knows_rank = True
        return self._session.seed()

    @property
    def step(self) -> int:
        """The job's step, from 0, equal on all workers. In rounds it counts global batches and never goes back.

        After a loss, or where a loader has no global batch, a number may repeat or be skipped: test job.every(n)
        instead of `job.step % n`.
        """
        clock = self._session.clock
        clock.consulted |= clock.in_rounds
        return clock.step

    @property
    def batches_in_step(self) -> int:
        """The batches of this process in the present step. A faster machine has more. Divide the loss by it."""
        return self._micro_batches if self._loader is None else self._loader.batches_in_step

    @property
    def local_step(self) -> int:
        """The steps that this replica has taken, also before it was handed to this worker."""
        return self._session.clock.local_step

    @property
    def progress(self) -> float:
        """The share of the job that was done before the present step, from 0 to 1, whatever the number of workers."""
        self._session.clock.consulted = True
        return self._session.clock.progress

    def loader(
        self,
        dataset: Any,
        batch_size: int = 1,
        *,
        epochs: int | None = None,
        steps: int | None = None,
        round_steps: int | None = None,
        global_batch: int | None = None,
        shuffle: bool = True,
        drop_last: bool = False,
        accumulate: int = 1,
        prefetched: int | None = None,
        cap_at_len: bool | None = None,
        reduction: Literal["mean", "sum"] | None = None,
        **dataloader_kwargs: Any,
    ) -> Loader:
        """Takes the place of DataLoader and DistributedSampler.

        Args:
            dataset: One with a length, an `IterableDataset`, or `gossipgrad.Shards`.
            batch_size: The most samples of a batch in each process. A slow machine may get fewer. With `global_batch`,
                each machine may have its own.
            epochs: The length of the job; 1 by default.
            steps: The length of the job in global batches, instead of `epochs`. Needs job.rounds().
            round_steps: The length of one of job.rounds(). By default that is an epoch, or a tenth of `steps`.
            global_batch: The samples of all workers in a step, whichever come, go or slow down. Each worker takes as
                many batches as its speed earns it.
            shuffle: Each epoch has another order, that of `DistributedSampler` with rank 0's seed. A `sampler` or
                `batch_sampler` takes its place.
            drop_last: An epoch is cut to a multiple of `batch_size`, and all batches have that size.
            accumulate: Above 1, it sets `global_batch` to so many batches for each process of the planned workers.
            prefetched: The batches that a wrapper of the loader holds beyond the one in training. By default, the first
                reads tell.
            cap_at_len: Whether a loop ends at the `len(loader)` that was last asked for, so that samples left by a
                fault move to the next loop. By default it does, unless a progress bar has asked.
            reduction: `"mean"` if the gradient of a step is a mean over its samples, and `"sum"` if the loss of a batch
                is a sum over them. By default, the losses tell.
            **dataloader_kwargs: Further arguments of `DataLoader`, such as `num_workers`, `collate_fn` or `sampler`.

        Returns:
            The loader. Each loop over it is the job's next epoch or round.

        Raises:
            UsageError: An argument is wrong or contradicts another, or the job has a loader or job.steps() already.
        """
        if self._loader is not None or self._session.clock.plan:
            raise UsageError(_ONE_LOOP)
        sizes = (batch_size, accumulate, global_batch, self._session.worker.width)
        length = Length(epochs, steps, round_steps, *sizes, prefetched, cap_at_len)
        if global_batch and dataloader_kwargs.get("batch_sampler") is not None:
            raise UsageError("the batches of a batch_sampler= have no fixed size: use accumulate=, not global_batch=")
        if reduction not in (None, "mean", "sum"):
            raise UsageError(f'reduction must be "mean" or "sum", not {reduction!r}')
        if reduction:
            self._session.weights.is_summed = reduction == "sum"
            self._session.weights.divides = True if reduction == "mean" else None
        shard = Shard(self._session, dataset, batch_size, shuffle, drop_last, dataloader_kwargs)
        self._loader = Loader(self._session, dataset, length, shard)
        return self._loader

    def epochs(self, start: int = 0) -> Iterator[int]:
        """Yields rising epoch numbers from `start`. A joining or resumed worker starts where the job is.

        Args:
            start: The first epoch, for a script that has loaded a checkpoint of its own.

        Raises:
            UsageError: The job has no loader or cannot train the model, or the loops do not follow the plan.
            StateError: The optimizer or a tracked object has a state that would need pickle.
        """
        return self._own_loader("epochs").epochs(start)

    def rounds(self, start: int = 0) -> Iterator[int]:
        """As epochs(), but after each loop over the loader all workers hold the mean model and the same job.step.

        Args:
            start: The first round, for a script that has loaded a checkpoint of its own.

        Raises:
            UsageError: The job has no loader or cannot train the model, or the loops do not follow the plan.
            StateError: The optimizer or a tracked object has a state that would need pickle.
        """
        return self._own_loader("rounds").rounds(start)

    def _own_loader(self, method: str) -> Loader:
        if self._loader is None:
            raise UsageError(f"call job.loader(dataset, ...) before job.{method}(), or use job.steps(n)")
        return self._loader

    def steps(
        self, n: int, epochs: int = 10, *, start: int = 0, micro_batches: int | None = None, gaps: bool = False
    ) -> Iterator[int]:
        """Yields each step number from `start` to below `n` once, for a script that draws its own batches.

        Args:
            n: The length of the job.
            epochs: Only sets the intervals of reports and checkpoints.
            start: The first step, for a script that has loaded a checkpoint of its own.
            micro_batches: The batches of all processes in a step, whichever workers come, go or slow down. Each process
                draws job.batches_in_step of them. Without it, all machines keep the slowest one's pace.
            gaps: After a loss, a worker skips the steps that the others have passed, instead of catching up.

        Raises:
            UsageError: A number is out of range, the model cannot be trained in a job, or the job has a loop already.
            StateError: The optimizer or a tracked object has a state that would need pickle.
        """
        require_count("the number of steps", n)
        require_count("epochs", epochs)
        require_count("start", start, 0)
        session = self._session
        if self._loader is not None or session.clock.plan:
            raise UsageError(_ONE_LOOP)
        per_epoch = -(-n // epochs)
        plan: Plan = {"steps": n, "epochs": -(-n // per_epoch)}  # no epoch is empty
        if micro_batches is not None:
            require_count("micro_batches", micro_batches)
            width = session.worker.width
            plan.update({"global_batch": micro_batches, "batch_size": width, "width": width})
        session.open(plan, n, 0, min(start, n))
        session.clock.consulted = True
        due = n  # the number after the last one yielded
        while not session.done:
            if (keys := session.next().keys)["op"] == "step":
                own = keys["batch_size"]
                self._micro_batches = -(-own // session.worker.group.size) if micro_batches else 1
                try:
                    if due < session.clock.step and not gaps:
                        yield from session.catch_up(due)
                    if micro_batches:
                        session.weights.is_summed, session.weights.divides = False, True
                        session.weights.begin_step([1], None, share_of(keys, own, keys.get("view_samples")))
                    if session.updates.gradients:
                        session.updates.gradients.early_passes = self._micro_batches - 1
                    session.begin_batch(first=True, last=True)
                    due = session.clock.step + 1
                    yield session.clock.step
                except GeneratorExit:
                    session.note_trained()
                    raise
        session.finish()

    def every(self, n: int) -> bool:
        """True in the one step, or at the one end of a round, in which job.step reaches or passes a multiple of `n`.

        Args:
            n: The interval in steps.

        Raises:
            UsageError: `n` is no int of at least 1.
        """
        require_count("n", n)
        return self._session.clock.every(n)

    def gather(self, value: _Value) -> list[_Value]:
        """Collects a value from each worker. All must call it at the same step.

        Args:
            value: Numbers, strings, small tensors, or plain containers of them.

        Returns:
            The values by rank, the same on all workers. That of a worker which is lost meanwhile may be missing.

        Raises:
            UsageError: Another worker has continued without the call.
            StateError: The value would need pickle.
        """
        return self._session.gather(value)

    def agree(self, value: _Value) -> _Value:
        """Gives all workers the writer's value, so that they decide alike. All must call it at the same step.

        Args:
            value: Numbers, strings, small tensors, or plain containers of them.

        Returns:
            The writer's value, or its successor's if the writer is lost meanwhile. Before the loop, a joining or
            resumed worker gets the value of the job's first start.

        Raises:
            UsageError: Another worker has continued without the call.
            StateError: The value would need pickle.
        """
        return cast(_Value, self._session.gather(value, "agree")[0])

    def track(self, *objects: Stateful, pace: bool | None = None) -> None:
        """Adds the state of objects to checkpoints, and hands it to joining workers.

        The job finds schedulers, scalers and further modules, such as an EMA model, without this call.

        Args:
            *objects: Each has `state_dict()` and `load_state_dict()`, with a state that needs no pickle.
            pace: Whether they are schedules, which the job advances or holds back so that both end together. True
                moves the whole-number attributes of any class, and False leaves even a torch scheduler alone. By
                default, what they hold and how the script steps them decides.

        Raises:
            UsageError: The training loop has begun, an object lacks those methods, or `pace` is wrong.
        """
        if self._session.clock.plan:
            raise UsageError("call job.track() before the training loop: a joining worker gets its state there")
        require_flag("pace", pace, optional=True)
        for item in objects:
            if not (hasattr(item, "state_dict") and hasattr(item, "load_state_dict")):
                raise UsageError(f"job.track(): a {type(item).__name__} has no state_dict() and load_state_dict()")
            if pace and not hasattr(item, "__dict__"):
                raise UsageError(f"job.track(pace=True): a {type(item).__name__} has no attributes to advance")
            if not any(item is known for known in self._session.script.tracked):
                self._session.script.tracked.append(item)
            if pace is not None:
                self._session.script.paces[id(item)] = pace

    def on_writer(self, callback: _Callback) -> _Callback:
        """Sets up what only the writer needs, such as a log. A script that calls this never restarts as a successor.

        Args:
            callback: Runs once, without arguments: at once in the writer, or between two steps when this process
                succeeds it. It must not call agree(), gather() or averaged(), which need all workers.

        Returns:
            `callback`, so that this can be a decorator.

        Raises:
            UsageError: `callback` cannot be called.
        """
        if not callable(callback):
            raise UsageError(f"job.on_writer() takes a function without arguments, not {callback!r}")
        self._session.succession.on_writer(callback)
        return callback

    def log(self, /, **numbers: SupportsFloat) -> None:
        """Reports numbers to the job. Several values of one name in one step count as their mean.

        Args:
            **numbers: Numbers or one-element tensors. A name has 1 to 63 characters of `A-Za-z0-9_./-`.

        Raises:
            UsageError: A name or value is wrong, or the job would have more than 32 names.
        """
        for name, value in numbers.items():
            self._session.logged.add(name, value)
        if self._session.done:
            self._session.send_logged()

    def averaged(self) -> AbstractContextManager[None]:
        """Replaces the model by the mean of all workers' models. All must enter the block at the same step.

        Returns:
            A context manager, which undoes the script's changes to the model on exit. Training continues from the mean.

        Raises:
            UsageError: The script trains or finishes inside the block, or another worker has not entered it.
        """
        return self._session.averaged()

    def finish(self) -> None:
        """Ends training, early if the loop was left. All workers call it, and then hold the same final model.

        Raises:
            UsageError: No loop has begun, or the call is inside job.averaged().
        """
        if not self._session.clock.plan:
            raise UsageError("job.finish() came before any loop over job.loader() or job.steps()")
        self._session.end_loop()
        self._session.finish(called=True)


def join(
    model: torch.nn.Module,
    optimizer: torch.optim.Optimizer | Sequence[torch.optim.Optimizer],
    *,
    reseed: bool = True,
    adam_correction: bool = True,
    weight_copies: list[str] | tuple[str, ...] | None = None,
    keep_zeros: bool = True,
) -> Job:
    """Joins the job that this script was started for. Started alone, the script trains alone.

    The model gets the parameters and buffers of rank 0, and is not wrapped. Under DDP or FSDP, the processes of
    one machine are one worker. The parameters must be final when the training loop begins.

    Args:
        model: All modules that train, such as a `ModuleDict`.
        optimizer: One optimizer of its parameters, or a list of them.
        reseed: False leaves the random generators as the script has seeded them. Otherwise each worker derives its own
            streams when training begins.
        adam_correction: False keeps the step sizes that an adaptive optimizer has on one worker, instead of DDP's.
        weight_copies: The keys of `optimizer.state` whose tensors stand for the weights, and move when those are mixed.
            By default they are found by their values.
        keep_zeros: False treats a weight that is exactly 0 like any other, instead of as pruned.

    Returns:
        The job. Use it from one thread.

    Raises:
        UsageError: An argument is wrong, or the process has joined already.
        LaunchError: The worker or the coordinator cannot be started or reached.
        VersionError: `gg-worker` is from another release.
        JobError: Under torchrun or srun, the job has failed or was cancelled already.
    """
    wrapped = isinstance(model, torch.nn.Module) and any(
        isinstance(layer, DistributedDataParallel) or any(map(is_sharded, layer.parameters(False))) or is_fsdp(layer)
        for layer in model.modules()
    )
    session = world.release() or connect(wrapped)
    session.adopt(model, _optimizers(model, optimizer), Overrides(reseed, adam_correction, weight_copies, keep_zeros))
    return Job(session)


def _optimizers(model: object, optimizer: object) -> list[torch.optim.Optimizer]:
    if not isinstance(model, torch.nn.Module):
        raise UsageError(f"gossipgrad.join() takes one nn.Module, such as a ModuleDict, not a {type(model).__name__}")
    optimizers = list(optimizer) if isinstance(optimizer, (list, tuple)) else [optimizer]
    known = [item for item in optimizers if isinstance(item, torch.optim.Optimizer)]
    if not known or len(known) != len(optimizers):
        raise UsageError(f"gossipgrad.join() takes a torch.optim.Optimizer or a list of them, not {optimizer!r}")
    return known
