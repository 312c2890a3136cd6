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
from .._adapter.member import Member
from .._base.device import local_rank
from .._base.errors import UsageError, require_count
from .._data.loader import COUNTS_EPOCHS

__all__ = ["prepare"]


def prepare(accelerator: Any, *objects: Any, epochs: int, pace: bool | None = None, **options: Any) -> tuple[Any, ...]:
    """Takes the place of accelerator.prepare(), and joins the job.

    Args:
        accelerator: It is changed in place, so that only the job's writer is the main process.
        *objects: The model, the optimizer, the DataLoaders and the schedulers. The first DataLoader is for training.
        epochs: The length of the job.
        pace: As for job.track(), for schedulers that do not step with the optimizer.
        **options: The keyword arguments of gossipgrad.join(), such as `adam_correction`.

    Returns:
        The prepared objects, in their order. Loop over `epochs()` of the training loader.

    Raises:
        UsageError: An object is missing, or a setting such as `split_batches` or DeepSpeed cannot be used in a job.
        LaunchError: As for gossipgrad.join(), like VersionError and JobError.
    """
    require_count("epochs", epochs)
    member = Member(pace, options)
    kinds: Any = (torch.nn.Module, torch.optim.Optimizer, DataLoader, (LRScheduler, ReduceLROnPlateau))
    models, optimizers, loaders, schedulers = ([each for each in objects if isinstance(each, kind)] for kind in kinds)
    if not (models and optimizers and loaders):
        raise UsageError("gossipgrad.accelerate.prepare() needs the model, the optimizer and the DataLoader at once")
    # Outside torch.distributed, Accelerate takes the current GPU, which is the first one in every worker.
    on_first_gpu = accelerator.device == torch.device("cuda") and torch.cuda.current_device() == 0
    if on_first_gpu and local_rank() % torch.cuda.device_count():
        raise UsageError("this machine's workers would all use its first GPU: pass --processes, the GPUs of a worker")
    member.connect()
    if accelerator.split_batches or accelerator.distributed_type in ("DEEPSPEED", "MEGATRON_LM"):
        raise UsageError("split_batches, DeepSpeed and Megatron cannot be used in a GossipGraD job")
    feed = member.feed(loaders[0], accelerator.gradient_accumulation_steps)
    if not feed.epoch_steps:
        raise UsageError("the training data has no length: use gossipgrad.Shards with counts, or job.loader(steps=)")
    accelerator.gradient_accumulation_steps = feed.per_step
    ours: dict[int, Any] = {id(loaders[0]): _Loader(accelerator, member, feed, loaders[0], epochs)}
    tracked = []
    for scheduler in schedulers:
        paced = accelerator.step_scheduler_with_optimizer and not isinstance(scheduler, ReduceLROnPlateau)
        ours[id(scheduler)] = _Scheduler(accelerator, feed, scheduler) if paced else scheduler
        tracked.append(_state_of(scheduler) if paced else scheduler)
        accelerator.register_for_checkpointing(scheduler)
    theirs = iter(accelerator.prepare(*(each for each in objects if id(each) not in ours)))
    model = models[0] if len(models) == 1 else torch.nn.ModuleList(models)
    member.adopt(model, optimizers, [*tracked, accelerator.scaler], schedulers)
    accelerator.__class__ = type(type(accelerator).__name__, (_Replica, type(accelerator)), {})
    accelerator.gossipgrad, accelerator._feed = member, feed
    if not member.status.leads:
        accelerator.log_with, accelerator.trackers = [], []
    return tuple(ours[id(each)] if id(each) in ours else next(theirs) for each in objects)


def _state_of(scheduler: Any) -> Opaque:
    state = Opaque(scheduler.state_dict, scheduler.load_state_dict)
    vars(state)["optimizer"] = scheduler.optimizer  # which so counts as having a tracked scheduler
    return state


def _on_first_worker(name: str) -> Callable[..., Any]:
    return lambda self, *args, **kw: getattr(self._base, name)(*args, **kw) if self.gossipgrad.status.leads else None


class _Replica:
    """Comes before the accelerator's own class."""

    gossipgrad: Member
    _feed: Feed

    @property
    def _base(self) -> Any:
        return super()

    @property
    def is_main_process(self) -> bool:
        return self.gossipgrad.status.leads and self._base.is_main_process

    is_local_main_process = is_main_process

    def on_main_process(self, function: Callable[..., Any]) -> Callable[..., Any]:
        return lambda *args, **kwargs: function(*args, **kwargs) if self.is_main_process else None

    on_local_main_process = on_main_process

    def wait_for_everyone(self) -> None:
        self._feed.finish_if_left()
        self._base.wait_for_everyone()

    print, save, save_model, save_state = map(_on_first_worker, ("print", "save", "save_model", "save_state"))

    def load_state(self, *_: Any, **__: Any) -> None:
        raise UsageError("load_state() cannot be used in a job: set checkpoint.folder and checkpoint.resume_from")

    def end_training(self) -> None:
        self._feed.finish_if_left()
        if self.gossipgrad.status.started:
            self.gossipgrad.finish(called=True)
        self._base.end_training()


class _Scheduler:
    """As under Accelerate, a step of the optimizer moves it once for each process of the job."""

    def __init__(self, accelerator: Any, feed: Feed, scheduler: Any) -> None:
        self._accelerator, self._feed, self.scheduler = accelerator, feed, scheduler

    def __getattr__(self, name: str) -> Any:
        return getattr(self.scheduler, name)

    def step(self) -> None:
        scheduler, goal = self.scheduler, self._feed.scheduler_goal(self.scheduler.last_epoch)
        goal = min(goal, getattr(scheduler, "total_steps", goal))
        while self._accelerator.sync_gradients and scheduler.last_epoch < goal:
            scheduler.step()


class _Loader:
    """Each loop is the job's next epoch, after which all workers hold the mean model."""

    def __init__(self, accelerator: Any, member: Member, feed: Feed, loader: Any, epochs: int) -> None:
        self._accelerator, self._member, self._feed, self._epochs = accelerator, member, feed, epochs
        self.dataset, self.batch_size, self._loops = loader.dataset, loader.batch_size, 0
        self._counts_itself = False

    def __len__(self) -> int:
        return self._feed.epoch_steps * self._feed.per_step

    def set_epoch(self, _: int) -> None:
        """The job knows it."""

    def epochs(self) -> Iterator[int]:
        """Takes the place of range(epochs): a joining or resumed worker starts where the job is."""
        while self._resume():
            self._loops = self._feed.epoch
            yield self._loops

    def _resume(self) -> list[Any]:
        if not self._member.status.started:
            self._feed.start(self._epochs * self._feed.epoch_steps, [])
            if self._counts_itself and self._feed.step == 0 and self._member.status.size > 1:
                self._member.gather(None)  # which keeps the job in lock step, and such counts equal
        self._feed.finish_if_left()
        return self._feed.resume()

    def __iter__(self) -> Iterator[Any]:
        accelerator, member, feed, self._counts_itself = self._accelerator, self._member, self._feed, True
        if self._loops >= self._epochs:
            raise UsageError(f"the script reads its data more often than epochs={self._epochs} of prepare() says")
        if self._resume() and feed.epoch > self._loops:
            member.warn(COUNTS_EPOCHS.format("loader"))
        while feed.batches:
            for index, batch in enumerate(feed.batches):
                feed.begin_batch(index)
                try:
                    yield send_to_device(batch, accelerator.device) if accelerator.device_placement else batch
                except GeneratorExit:
                    feed.leave()
                    raise
            feed.advance()
        self._loops += 1
