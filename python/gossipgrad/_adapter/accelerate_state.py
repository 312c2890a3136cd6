# SPDX-License-Identifier: Apache-2.0
"""Shows the job's world to Accelerate, on which Trainer builds too. Accelerate would keep its first size and rank."""

from __future__ import annotations

import functools
from collections.abc import Callable
from typing import Any

import accelerate
import torch
from accelerate import Accelerator, DistributedType, PartialState
from accelerate.data_loader import BatchSamplerShard
from accelerate.state import AcceleratorState

from .._base.device import has_chosen_gpu, select_device
from .._base.imports import after_import
from .._base.wrapping import wrap
from .._session import adapter_hint
from . import collectives, member
from .world import Scope, world


@functools.cache
def enter() -> None:
    """Call when Accelerate has its state."""
    member.enter()
    member.check_version(accelerate)
    if world.session.worker.is_absent:
        return
    adapter_hint.expect_accelerate()
    for state in (PartialState, AcceleratorState):
        state.num_processes = _live("num_processes", lambda: world.size)
        state.process_index = _live("process_index", lambda: world.rank)
        _distribute(state._shared_state)
    world.session.device = PartialState._shared_state.get("device", world.session.device)
    _narrow("is_local_main_process", lambda: world.leads_machine)
    PartialState.use_distributed = property(lambda self: self.num_processes > 1 or self.process_index > 0)
    Accelerator.num_processes = property(lambda self: _stated(self.state.num_processes))
    wrap(PartialState, "__init__", _init_state)
    wrap(Accelerator, "init_trackers", _init_trackers)
    for name in ("prepare", "prepare_model"):
        wrap(Accelerator, name, _prepare)
    wrap(accelerate.accelerator, "prepare_data_loader", _prepare_loader)
    after_import("transformers.trainer", _adapt_transformers)


def _live(name: str, value: Callable[[], int]) -> property:
    def get(self: Any) -> Any:
        return value() if world.is_shown else vars(self).get(name)

    return property(get, lambda self, own: vars(self).update({name: own}))


def _narrow(name: str, condition: Callable[[], bool]) -> None:
    of_worker = getattr(PartialState, name).fget
    setattr(PartialState, name, property(lambda self: of_worker(self) and (not world.is_shown or condition())))


def _stated(size: int) -> int:
    if world.plans and world.spans_job:
        world.early_size = world.planned_size
        return world.planned_size
    if world.scales_loss:
        return world.planned_size
    return size


def _init_state(init: Callable[..., None], state: Any, *args: Any, **kwargs: Any) -> None:
    with world.within(Scope.WORKER):
        init(state, *args, **kwargs)
    _distribute(vars(state))


def _distribute(state: dict[str, Any]) -> None:
    """Without --processes, Accelerate believes that it runs alone, and would skip its collectives."""
    if world.is_entered and state.get("distributed_type") == DistributedType.NO:
        collectives.init_group_of_one()
        state.update(distributed_type=DistributedType.MULTI_CPU, backend="gloo", is_single=True)
        if state["device"] == torch.device("cuda") and not has_chosen_gpu():
            state["device"] = select_device()


def _init_trackers(init: Callable[..., None], accelerator: Any, *args: Any, **kwargs: Any) -> None:
    accelerator.gossipgrad_trackers = args, kwargs  # for the main process's successor
    init(accelerator, *args, **kwargs)


def _prepare(prepare: Callable[..., Any], accelerator: Any, *args: Any, **kwargs: Any) -> Any:
    """DDP and FSDP span this worker. The wrapper of one process stays for its `.module`, and copies no gradient."""
    state, kind = accelerator.state, accelerator.distributed_type
    state.distributed_type = DistributedType.NO if "is_single" in vars(state) else kind
    try:
        with world.within(Scope.WORKER):
            prepared = prepare(accelerator, *args, **kwargs)
    finally:
        state.distributed_type = kind
    model = getattr(prepared, "_orig_mod", prepared)
    if isinstance(model, torch.nn.parallel.DistributedDataParallel) and not model.static_graph:
        model.require_backward_grad_sync = world.session.worker.group.size > 1
    return prepared


class _Share(BatchSamplerShard):  # type: ignore[misc]  # it has no types
    """Follows the world."""

    num_processes = property(lambda _: world.size)
    process_index = property(lambda _: world.shard)
    even_batches = property(
        lambda self: vars(self)["even_batches"] and world.size > 1, lambda self, on: vars(self).update(even_batches=on)
    )


def _prepare_loader(prepare: Callable[..., Any], loader: Any, *args: Any, **kwargs: Any) -> Any:
    if not world.is_entered:
        return prepare(loader, *args, **kwargs)
    is_stream = isinstance(loader.dataset, torch.utils.data.IterableDataset)
    with world.within(Scope.JOB):  # with one process, Accelerate would make no share that could grow
        place = {"num_processes": world.size if is_stream else max(2, world.size), "process_index": world.rank}
    prepared = prepare(loader, *args, **{**kwargs, **place, "torch_device_mesh": None})
    for sampler in (prepared.sampler, prepared.batch_sampler):
        if type(sampler) is BatchSamplerShard:
            sampler.__class__ = _Share
    return prepared


def _adapt_transformers(module: Any) -> None:
    def train(inner: Callable[..., Any], trainer: Any, *args: Any, **kwargs: Any) -> Any:
        with world.within(Scope.JOB if hasattr(trainer, "gossipgrad") else Scope.WORKER):
            return inner(trainer, *args, **kwargs)

    def init(inner: Callable[..., None], *args: Any, **kwargs: Any) -> None:
        world.plans = False
        inner(*args, **kwargs)

    wrap(module.Trainer, "train", train)
    wrap(module.Trainer, "__init__", init)
    wrap(module.Trainer, "is_local_process_zero", lambda inner, trainer: inner(trainer) and world.leads_machine)
    size = module.TrainingArguments.world_size.fget
    module.TrainingArguments.world_size = property(lambda args: _stated(size(args)))
