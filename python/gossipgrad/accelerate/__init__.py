# SPDX-License-Identifier: Apache-2.0
"""A loop with Accelerate as a worker of a job. The manual is docs/frameworks.md.

model, optimizer, loader = gossipgrad.accelerate.prepare(accelerator, model, optimizer, loader, epochs=3)
"""

from __future__ import annotations

from typing import Any

import torch
from torch.optim.lr_scheduler import LRScheduler, ReduceLROnPlateau
from torch.utils.data import DataLoader

from .._adapter import accelerate_state
from .._adapter.member import Member, Opaque, Part, refuse
from .._adapter.world import world
from .._base.device import require_own_gpu
from .._base.errors import UsageError, require_count
from ._accelerator import AcceleratorState, Replica, watch_constructor
from ._evaluation import Evaluations
from ._loader import Loader, Scheduler

__all__ = ["prepare"]


def prepare(
    accelerator: Any, *objects: Any, epochs: int, pace: bool | None = None, reduction: str | None = None, **options: Any
) -> tuple[Any, ...]:
    """Takes the place of accelerator.prepare(), and begins a training of the job.

    Args:
        accelerator: It is changed in place.
        *objects: The model, the optimizer, the DataLoaders and the schedulers. The first DataLoader is for training.
        epochs: The length of the job.
        pace: As for job.track(), for schedulers that do not step with the optimizer.
        reduction: As for job.loader(): whether a batch's loss is the "mean" or the "sum" of its samples' losses.
        **options: The keyword arguments of gossipgrad.join(), such as `adam_correction`.

    Returns:
        The prepared objects, in their order. Loop over `epochs()` of the training loader.

    Raises:
        UsageError: An object is missing, or a setting such as `split_batches` or DeepSpeed cannot be used in a job.
        LaunchError: As for gossipgrad.join(), like VersionError and JobError.
    """
    require_count("epochs", epochs)
    member = Member(pace, options, reduction)
    kinds: Any = (torch.nn.Module, torch.optim.Optimizer, DataLoader, (LRScheduler, ReduceLROnPlateau))
    models, optimizers, loaders, schedulers = ([each for each in objects if isinstance(each, kind)] for kind in kinds)
    if not (models and optimizers and loaders):
        raise UsageError("gossipgrad.accelerate.prepare() needs the model, the optimizer and the DataLoader at once")
    require_own_gpu(accelerator.device)
    refuse({"split_batches": accelerator.split_batches})
    refuse({"DeepSpeed or Megatron": accelerator.distributed_type in ("DEEPSPEED", "MEGATRON_LM")})
    accelerate_state.enter()
    if not hasattr(accelerator, "gossipgrad"):
        accelerator.__class__ = type(type(accelerator).__name__, (Replica, type(accelerator)), {})
    accelerator.gossipgrad = loader = Loader(accelerator, member, loaders[0], epochs, evaluations := Evaluations())
    others = [each for each in objects if each is not loaders[0]]
    prepared = dict(zip(map(id, others), accelerator.prepare(*others)))
    tracked, paces = [], []
    for scheduler in schedulers:
        wrapper = prepared[id(scheduler)]
        if wrapper is not scheduler:
            wrapper.__class__, wrapper.loader = Scheduler, loader
            wrapper.step_with_optimizer &= not isinstance(scheduler, ReduceLROnPlateau)
            paces.append(Part("pace", wrapper.pace, wrapper.load_pace))
        tracked.append(_state_of(scheduler) if getattr(wrapper, "step_with_optimizer", False) else scheduler)
    model = models[0] if len(models) == 1 else torch.nn.ModuleList(models)
    member.adopt(model, optimizers, [*tracked, accelerator.scaler], schedulers)
    member.track(*paces)
    evaluations.watch([*models, *(prepared[id(each)] for each in models)], optimizers)
    if not world.session.worker.is_absent:
        loader.before_start = lambda: AcceleratorState(accelerator, member, [*objects, *prepared.values()])
    if not world.is_main:
        accelerator.trackers = []  # any that it has started before the job was known
    return tuple(prepared.get(id(each), loader) for each in objects)


def _state_of(scheduler: Any) -> Opaque:
    state = Opaque(scheduler.state_dict, scheduler.load_state_dict)
    vars(state)["optimizer"] = scheduler.optimizer  # which so counts as having a tracked scheduler
    return state


watch_constructor()
