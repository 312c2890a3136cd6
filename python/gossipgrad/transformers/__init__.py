# SPDX-License-Identifier: Apache-2.0
"""Hugging Face's Trainer, or a subclass, as a worker of a job. The manual is docs/frameworks.md.

gossipgrad.transformers.prepare(trainer).train()
"""

from __future__ import annotations

import copy
import inspect
import math
from typing import Any, TypeVar

import transformers
from transformers import DefaultFlowCallback

from .._adapter.member import Member, refuse
from .._base.errors import UsageError, VersionError
from ._callbacks import Flow, Gate

__all__ = ["prepare"]

_Trainer = TypeVar("_Trainer")
_ENDLESS = 2**40  # steps of an epoch, as far as the Trainer knows: the job ends each
_GENERATING = {"GRPOTrainer", "RLOOTrainer", "PPOTrainer"}


def prepare(trainer: _Trainer, *, pace: bool | None = None, **options: Any) -> _Trainer:
    """Makes a Trainer a worker of the job. A script that runs alone keeps it as it is.

    The job then shares out the training data, each evaluation sees the workers' mean model, and only rank 0 logs and
    saves.

    Args:
        trainer: A `transformers.Trainer` or a subclass, before train(). It is changed in place.
        pace: As for job.track(), for the Trainer's scheduler.
        **options: The keyword arguments of gossipgrad.join(), such as `adam_correction`.

    Returns:
        `trainer`.

    Raises:
        UsageError: A setting cannot be used in a job, such as `deepspeed`, or `resume_from_checkpoint` in train().
        VersionError: Transformers is too old, or `gg-worker` is from another release.
        LaunchError: As for gossipgrad.join(), like JobError.
    """
    member = Member(pace, options)
    own: Any = trainer
    if not isinstance(own, transformers.Trainer):
        raise UsageError(f"gossipgrad.transformers.prepare() takes a Trainer, not a {type(trainer).__name__}")
    if not hasattr(own, "gossipgrad") and not member.runs_alone():
        _adapt(own, member.connect())
    return trainer


def _adapt(trainer: Any, member: Member) -> None:
    args = trainer.args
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
    if len(inspect.signature(trainer.set_initial_training_values).parameters) != 2:
        raise VersionError(f"transformers {transformers.__version__} is too old: install 'gossipgrad[transformers]'")
    trainer.gossipgrad = Flow(trainer, member)
    trainer.__class__ = type(type(trainer).__name__, (_Replica, type(trainer)), {})
    trainer.state.is_world_process_zero = trainer.is_world_process_zero()
    _keep_to_writer(type(args), "should_save", member)
    for name in ("is_main_process", "is_local_main_process"):
        _keep_to_writer(type(trainer.accelerator), name, member)


def _keep_to_writer(owner: type, name: str, member: Member) -> None:
    """In the class itself, since a Trainer pickles its arguments, and a process has one job."""
    of_group = getattr(owner, name).fget
    setattr(owner, name, property(lambda self: member.status.leads and of_group(self)))


class _Replica:
    """Comes before the trainer's own class."""

    gossipgrad: Flow
    accelerator: Any
    callback_handler: Any

    @property
    def _base(self) -> Any:
        return super()

    def train(self, resume_from_checkpoint: Any = None, *args: Any, **kwargs: Any) -> Any:
        if resume_from_checkpoint:
            raise UsageError(
                "resume_from_checkpoint cannot be used in a GossipGraD job, since a Trainer's checkpoint lacks the "
                "record of the samples read: set checkpoint.folder in the job, and resume with checkpoint.resume_from"
            )
        if self.gossipgrad.member.status.started:
            raise UsageError("a job is one call of train(): start a job for each")
        others = [each for each in self.callback_handler.callbacks if type(each) is not DefaultFlowCallback]
        self.callback_handler.callbacks = [self.gossipgrad, *others, Gate(self.gossipgrad)]
        output = self._base.train(None, *args, **kwargs)
        return type(output)(output.global_step, output.metrics["train_loss"], output.metrics)

    def get_train_dataloader(self) -> Any:
        self.accelerator.prepare_data_loader = lambda loader, *_, **__: loader  # the job shares it out
        try:
            self._whole_loader = self._base.get_train_dataloader()
        finally:
            del self.accelerator.prepare_data_loader
        unread = copy.copy(self._whole_loader)
        unread.num_workers = unread.timeout = 0  # the Trainer opens it in each epoch
        return unread

    def set_initial_training_values(self, args: Any, dataloader: Any) -> tuple[Any, ...]:
        examples = self._base.set_initial_training_values(args, dataloader)[2]
        flow = self.gossipgrad
        flow.feed = feed = flow.member.feed(self._whole_loader, args.gradient_accumulation_steps)
        args.gradient_accumulation_steps = feed.per_step
        steps = args.max_steps if args.max_steps > 0 else math.ceil(args.num_train_epochs * feed.epoch_steps)
        epochs = -(-steps // (feed.epoch_steps or steps))
        return epochs, _ENDLESS, examples, steps * feed.global_batch, feed.global_batch, _ENDLESS * feed.per_step, steps

    def get_batch_samples(self, _: object, __: int, device: Any) -> Any:
        batches = self.gossipgrad.take_batches()
        return self._base.get_batch_samples(iter(batches), len(batches), device)

    def training_step(self, *args: Any, **kwargs: Any) -> Any:
        self.gossipgrad.begin_batch()
        loss = self._base.training_step(*args, **kwargs)
        self.gossipgrad.add_loss(loss)
        return loss

    def log(self, logs: dict[str, float], *args: Any, **kwargs: Any) -> None:
        self.gossipgrad.correct(logs)
        self._base.log(logs, *args, **kwargs)

    def is_world_process_zero(self) -> bool:
        return self.gossipgrad.member.status.leads and self._base.is_world_process_zero()

    def is_local_process_zero(self) -> bool:
        return self.is_world_process_zero()

    def save_model(self, *args: Any, **kwargs: Any) -> None:
        if self.gossipgrad.member.status.leads:
            self._base.save_model(*args, **kwargs)
