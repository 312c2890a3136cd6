# SPDX-License-Identifier: Apache-2.0
"""Hugging Face's Trainer, or a subclass, as a worker of a job. The manual is docs/frameworks.md.

gossipgrad.transformers.prepare(trainer).train()
"""

from __future__ import annotations

import copy
import inspect
import math
import os
from typing import Any, TypeVar

import transformers
from transformers import DefaultFlowCallback

from .._adapter import accelerate_state
from .._adapter.feed import Feed
from .._adapter.member import Member, check_version, refuse, runs_alone
from .._adapter.world import Scope, world
from .._base.device import require_own_gpu
from .._base.errors import UsageError, VersionError
from ._accumulation import Accumulation, EpochBatches
from ._callbacks import Flow, StepEnd

__all__ = ["prepare"]

_Trainer = TypeVar("_Trainer")
_ENDLESS = 2**40  # steps of an epoch, as far as the Trainer knows: the job ends each
_GENERATING = {"GRPOTrainer", "RLOOTrainer", "PPOTrainer"}


def prepare(trainer: _Trainer, *, pace: bool | None = None, reduction: str | None = None, **options: Any) -> _Trainer:
    """Makes a Trainer a worker of the job. A script that runs alone keeps it as it is.

    The job then shares out the data, each evaluation sees the workers' mean model, and only rank 0 logs and saves.

    Args:
        trainer: A `transformers.Trainer` or a subclass, before train(). It is changed in place.
        pace: As for job.track(), for the Trainer's scheduler.
        reduction: As for job.loader(): whether a batch's loss is the "mean" or the "sum" of its samples' losses.
        **options: The keyword arguments of gossipgrad.join(), such as `adam_correction`.

    Returns:
        `trainer`.

    Raises:
        UsageError: A setting cannot be used in a job, such as `deepspeed`.
        VersionError: Transformers is too old, or `gg-worker` is from another release.
        LaunchError: As for gossipgrad.join(), like JobError.
    """
    member = Member(pace, options, reduction)
    own: Any = trainer
    if not isinstance(own, transformers.Trainer):
        raise UsageError(f"gossipgrad.transformers.prepare() takes a Trainer, not a {type(trainer).__name__}")
    if not hasattr(own, "gossipgrad") and not runs_alone():
        _adapt(own, member)
    return trainer


def _adapt(trainer: Any, member: Member) -> None:
    args = trainer.args
    accelerate_state.enter()
    refused = {
        "deepspeed": args.deepspeed,
        "auto_find_batch_size": args.auto_find_batch_size,
        "save_on_each_node": args.save_on_each_node,
        "train_sampling_strategy='batch_rebalance'": getattr(args, "train_sampling_strategy", "") == "batch_rebalance",
        "a trainer that generates its samples": any(kind.__name__ in _GENERATING for kind in type(trainer).__mro__),
    }
    refuse(refused)
    if args.n_gpu > 1:
        raise UsageError(f"DataParallel would span {args.n_gpu} GPUs here: pass --processes, the GPUs of a worker")
    require_own_gpu(args.device)
    if len(inspect.signature(trainer.set_initial_training_values).parameters) != 2:
        raise VersionError(f"transformers {transformers.__version__} is too old: install 'gossipgrad[transformers]'")
    check_version(transformers)
    trainer.gossipgrad, world.plans = Flow(trainer, member), False
    trainer.__class__ = type(type(trainer).__name__, (_Replica, Accumulation, type(trainer)), {})
    trainer.gossipgrad.show_rank()
    for callback in trainer.callback_handler.callbacks:
        if manager := getattr(callback, "jit_manager", None):
            _save_notice_on_first(manager)


def _save_notice_on_first(manager: Any) -> None:
    """Keeps the other workers from leaving empty checkpoints of their own steps, which a resume would pick."""
    save = manager.execute_jit_checkpoint

    def execute() -> None:
        if world.leads or world.session.grace_ends() is None:
            save()

    manager.execute_jit_checkpoint = execute


def _in_worker(name: str, only_first: bool) -> Any:
    """A method whose collectives, such as those of FSDP, span one worker."""

    def method(self: _Replica, *args: Any, **kwargs: Any) -> Any:
        with world.within(Scope.WORKER):
            return getattr(self._base, name)(*args, **kwargs) if world.leads or not only_first else None

    return method


class _Replica:
    """Comes before the trainer's own class."""

    gossipgrad: Flow
    accelerator: Any
    callback_handler: Any
    args: Any
    state: Any
    control: Any
    _globalstep_last_logged: int

    _save_optimizer_and_scheduler = _in_worker("_save_optimizer_and_scheduler", only_first=True)
    _load_from_checkpoint = _in_worker("_load_from_checkpoint", only_first=False)
    _load_optimizer_and_scheduler = _in_worker("_load_optimizer_and_scheduler", only_first=False)

    @property
    def _base(self) -> Any:
        return super()

    def train(self, resume_from_checkpoint: Any = None, *args: Any, **kwargs: Any) -> Any:
        handler, settings = self.callback_handler, self.args
        others = [each for each in handler.callbacks if type(each) not in (DefaultFlowCallback, Flow, StepEnd)]
        handler.callbacks = [self.gossipgrad, *others, StepEnd(self.gossipgrad)]
        eval_on_start = settings.eval_on_start
        try:  # a joining worker gets a newer state, and that checkpoint may be gone
            return self._base.train(None if world.joins else resume_from_checkpoint, *args, **kwargs)
        finally:
            settings.eval_on_start = eval_on_start

    def get_train_dataloader(self) -> Any:
        if not getattr(self, "is_in_train", False):
            return self._base.get_train_dataloader()
        self.accelerator.prepare_data_loader = lambda loader, *_, **__: loader  # the job shares it out
        try:
            with world.within(Scope.WORKER):
                self._whole_loader = self._base.get_train_dataloader()
        finally:
            del self.accelerator.prepare_data_loader
        unread = copy.copy(self._whole_loader)
        unread.num_workers = unread.timeout = 0  # the Trainer opens it in each epoch
        # An older Trainer resumes with a new DataLoader of these settings, which must be valid without processes.
        vars(unread).update(persistent_workers=False, prefetch_factor=None)
        unread.multiprocessing_context = None
        return unread

    def get_resumed_dataloader(self, dataloader: Any, _: int) -> Any:
        return dataloader

    def set_initial_training_values(self, args: Any, dataloader: Any) -> tuple[Any, ...]:
        examples = self._base.set_initial_training_values(args, dataloader)[2]
        self.gossipgrad.feed = feed = Feed(self._whole_loader, args.gradient_accumulation_steps, even_batches=True)
        if feed.epoch_batches:
            dataloader.__class__ = type("DataLoader", (type(dataloader),), {"__len__": lambda _: feed.epoch_batches})
        steps = args.max_steps if args.max_steps > 0 else math.ceil(args.num_train_epochs * feed.epoch_steps)
        epochs = -(-steps // (feed.epoch_steps or steps))
        batches = EpochBatches(_ENDLESS * feed.accumulate)
        batches.trainer = self
        return epochs, _ENDLESS, examples, steps * feed.global_batch, feed.global_batch, batches, steps

    def _init_training_state(self, steps: int, _: int, *args: Any) -> Any:
        return self._base._init_training_state(steps, self.gossipgrad.feed.epoch_steps or steps, *args)

    def _maybe_log_save_evaluate(self, loss: Any, *args: Any, **kwargs: Any) -> Any:
        steps = self.state.global_step - self._globalstep_last_logged
        if self.control.should_log and steps > 0:
            loss.copy_(self.gossipgrad.take_mean_loss() * steps)
        return self._base._maybe_log_save_evaluate(loss, *args, **kwargs)

    def save_model(self, *args: Any, **kwargs: Any) -> None:
        if world.session.done:
            world.write(lambda: self._base.save_model(*args, **kwargs))
        else:
            _in_worker("save_model", only_first=True)(self, *args, **kwargs)

    def evaluation_loop(self, *args: Any, **kwargs: Any) -> Any:
        return world.evaluate(lambda: self._base.evaluation_loop(*args, **kwargs), alone=Scope.WORKER)

    def _save_checkpoint(self, *args: Any, **kwargs: Any) -> None:
        with world.within(Scope.JOB if world.unite() else Scope.ALONE):
            led = world.leads
            if led or world.spans_job:  # the others add only their random states
                self._base._save_checkpoint(*args, **kwargs)
            world.collect("barrier", None)
        if world.leads and not led:  # the writer was lost meanwhile
            with world.within(Scope.WORKER):
                self._base._save_checkpoint(*args, **kwargs)

    def _load_best_model(self) -> None:
        """The others get it from rank 0."""
        if os.path.exists(os.path.join(self.state.best_model_checkpoint, "trainer_state.json")):
            _in_worker("_load_best_model", only_first=True)(self)
        elif world.leads:
            self.state.best_model_checkpoint = None
