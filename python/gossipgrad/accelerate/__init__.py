# SPDX-License-Identifier: Apache-2.0
"""A loop with Accelerate as a worker of a job. The manual is docs/frameworks.md.

model, optimizer, loader = gossipgrad.accelerate.prepare(accelerator, model, optimizer, loader, epochs=3)
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

import torch
from accelerate.utils import send_to_device
from torch.optim.lr_scheduler import LRScheduler, ReduceLROnPlateau
from torch.utils.data import DataLoader

from .._adapter.feed import Feed, Opaque
from .._base.device import is_on_first_workers_gpu
from .._base.errors import Error, require_count, require_flag
from .._base.overrides import Overrides
from .._data.loader import COUNTS_EPOCHS
from .._session.connection import connect
from .._session.session import Session

__all__ = ["prepare"]


def prepare(accelerator: Any, *objects: Any, epochs: int, pace: bool | None = None, **options: Any) -> tuple[Any, ...]:
    """Takes the place of accelerator.prepare(). The first DataLoader has the training data, for so many `epochs`."""
    require_count("epochs", epochs)
    require_flag("pace", pace, optional=True)
    overrides = Overrides(**options)
    kinds: Any = (torch.nn.Module, torch.optim.Optimizer, DataLoader, (LRScheduler, ReduceLROnPlateau))
    models, optimizers, loaders, schedulers = ([each for each in objects if isinstance(each, kind)] for kind in kinds)
    if not (models and optimizers and loaders):
        raise Error("gossipgrad.accelerate.prepare() needs the model, the optimizer and the DataLoader at once")
    # Outside torch.distributed, Accelerate takes the current GPU, which is the first one in every worker.
    if accelerator.device == torch.device("cuda") and is_on_first_workers_gpu():
        raise Error("this machine's workers would all use its first GPU: pass --processes, the GPUs of a worker")
    session = connect(wrapped=True)
    if accelerator.split_batches or accelerator.distributed_type in ("DEEPSPEED", "MEGATRON_LM"):
        raise Error("split_batches, DeepSpeed and Megatron cannot be used in a GossipGraD job")
    feed = Feed(session, loaders[0], accelerator.gradient_accumulation_steps)
    if not feed.epoch_steps:
        raise Error("the training data has no length: use gossipgrad.Shards with counts, or job.loader(steps=)")
    accelerator.gradient_accumulation_steps = feed.per_step
    ours: dict[int, Any] = {id(loaders[0]): _Loader(accelerator, session, feed, loaders[0], epochs)}
    for scheduler in schedulers:
        paced = accelerator.step_scheduler_with_optimizer and not isinstance(scheduler, ReduceLROnPlateau)
        ours[id(scheduler)] = _Scheduler(accelerator, session, feed, scheduler) if paced else scheduler
        session.tracked.append(_state_of(scheduler) if paced else scheduler)
        session.paces[id(scheduler)] = pace
        accelerator.register_for_checkpointing(scheduler)
    theirs = iter(accelerator.prepare(*(each for each in objects if id(each) not in ours)))
    session.adopt(models[0] if len(models) == 1 else torch.nn.ModuleList(models), optimizers, overrides)
    session.tracked += filter(None, [accelerator.scaler])
    accelerator.gossipgrad = session
    accelerator.__class__ = type(type(accelerator).__name__, (_Replica, type(accelerator)), {})
    if session.rank:
        accelerator.log_with, accelerator.trackers = [], []
    return tuple(ours[id(each)] if id(each) in ours else next(theirs) for each in objects)


def _state_of(scheduler: Any) -> Opaque:
    state = Opaque(scheduler.state_dict, scheduler.load_state_dict)
    vars(state)["optimizer"] = scheduler.optimizer  # which so counts as having a tracked scheduler
    return state


def _on_first_worker(name: str) -> Callable[..., Any]:
    return lambda self, *args, **kwargs: None if self.gossipgrad.rank else getattr(self._base, name)(*args, **kwargs)


class _Replica:
    """Comes before the accelerator's own class."""

    gossipgrad: Session

    @property
    def _base(self) -> Any:
        return super()

    @property
    def is_main_process(self) -> bool:
        return self.gossipgrad.rank == 0 and self._base.is_main_process

    is_local_main_process = is_main_process

    def on_main_process(self, function: Callable[..., Any]) -> Callable[..., Any]:
        return lambda *args, **kwargs: function(*args, **kwargs) if self.is_main_process else None

    on_local_main_process = on_main_process

    def wait_for_everyone(self) -> None:
        self.gossipgrad.end_loop()
        self._base.wait_for_everyone()

    print, save, save_model, save_state = map(_on_first_worker, ("print", "save", "save_model", "save_state"))

    def load_state(self, *_: Any, **__: Any) -> None:
        raise Error("load_state() cannot be used in a GossipGraD job: set checkpoint.folder and checkpoint.resume_from")

    def end_training(self) -> None:
        self.gossipgrad.end_loop()
        if self.gossipgrad.clock.plan:
            self.gossipgrad.finish(called=True)
        self._base.end_training()


class _Scheduler:
    """As under Accelerate, a step of the optimizer moves it once for each process of the job."""

    def __init__(self, accelerator: Any, session: Session, feed: Feed, scheduler: Any) -> None:
        self._feed = feed
        self._accelerator, self._session, self.scheduler = accelerator, session, scheduler

    def __getattr__(self, name: str) -> Any:
        return getattr(self.scheduler, name)

    def step(self) -> None:
        session, scheduler = self._session, self.scheduler
        processes, session.clock.consulted = session.replicas * session.width, True
        goal = scheduler.last_epoch + processes if session.clock.between_rounds else (self._feed.step + 1) * processes
        goal = min(goal, getattr(scheduler, "total_steps", goal))
        while self._accelerator.sync_gradients and scheduler.last_epoch < goal:
            scheduler.step()


class _Loader:
    """Each loop is the job's next epoch, after which all workers hold the mean model."""

    def __init__(self, accelerator: Any, session: Session, feed: Feed, loader: Any, epochs: int) -> None:
        self._accelerator, self._session, self._feed, self._epochs = accelerator, session, feed, epochs
        self.dataset, self.batch_size, self._loops = loader.dataset, loader.batch_size, 0
        self._left = self._counts_itself = False

    def __len__(self) -> int:
        return self._feed.epoch_steps * self._feed.per_step

    def set_epoch(self, _: int) -> None:
        """The job knows it."""

    def epochs(self) -> Iterator[int]:
        """Takes the place of range(epochs): a joining or resumed worker starts where the job is."""
        while self._resume():
            self._loops = self._session.state.epoch
            yield self._loops

    def _resume(self) -> list[Any]:
        if not self._session.clock.plan:
            self._feed.start(self._epochs * self._feed.epoch_steps, [])
            self._session.end_loop = self._stop_if_left
            if self._counts_itself and self._feed.step == 0 and self._session.size > 1:
                self._session.gather(None, "gather")  # which keeps the job in lock step, and such counts equal
        self._stop_if_left()
        return self._feed.resume()

    def __iter__(self) -> Iterator[Any]:
        accelerator, session, feed, self._counts_itself = self._accelerator, self._session, self._feed, True
        if self._loops >= self._epochs:
            raise Error(f"the script reads its training data more often than epochs={self._epochs} of prepare() says")
        if self._resume() and session.state.epoch > self._loops:
            session.warn(COUNTS_EPOCHS.format("loader"))
        while feed.batches:
            for index, batch in enumerate(feed.batches):
                feed.begin_batch(index)
                try:
                    yield send_to_device(batch, accelerator.device) if accelerator.device_placement else batch
                except GeneratorExit:
                    self._leave()
                    raise
            feed.advance()
        self._loops += 1

    def _leave(self) -> None:
        """Scripts often count their steps, and `break` in the last. What they save then must be the mean."""
        if self._session.clock.in_last_step:
            self._feed.advance()
        self._left = bool(self._feed.batches)

    def _stop_if_left(self) -> None:
        if not self._left:
            return
        if self._session.clock.disturbed:
            self._session.warn(
                "the script has left its loop before the job's end, so samples stay unread. If it stops by a count of "
                "its own steps, remove that: a worker takes more of them when another is slow or lost"
            )
        self._left, self._feed.batches = False, []
        self._session.finish()
