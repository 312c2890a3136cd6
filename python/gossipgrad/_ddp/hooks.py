# SPDX-License-Identifier: Apache-2.0
"""Enters torch for an unchanged program, and passes its events on to a Training and to the reports of progress."""

from __future__ import annotations

import atexit
import functools
import os
import sys
import weakref
from typing import Any

import torch
import torch.distributed as dist
import torch.distributed.utils
from torch.distributed.algorithms.join import Join
from torch.nn.parallel import DistributedDataParallel
from torch.optim.optimizer import register_optimizer_step_pre_hook

from .._base.dtensor import is_sharded
from .._base.imports import after_import
from .._base.wrapping import wrap
from .._coded import clipping
from .._compression import setting, torch_private
from .._compression.decision import optimizers, short_start
from .._compression.decision.training import Training
from .._compression.models import resume
from .._compression.models.fsdp import layers
from .._compression.models.fsdp.model import FsdpModel
from .._compression.models.model import DdpModel, HsdpModel, Wrapped, eager
from .._compression.setting import say
from .._compression.transport import groups, ranks
from .._compression.transport.workers import Workers
from .._session import connection
from . import launchers
from .loads import Loads
from .progress import Progress

_UNSERVED_STEPS = 4  # of optimizers, before a program without DDP is told


def _why_unserved(optimizer: Any) -> str:
    """Returns what to tell a program without DDP or FSDP2. It is empty if gossipgrad.distributed has that task."""
    reason = "neither DistributedDataParallel nor FSDP2 averages its gradients"
    marks = "_is_flat_param", "_fsdp_flattened"
    if any(hasattr(each, mark) for each in optimizers.trained(optimizer) for mark in marks):
        return f"{reason}. Switch from FSDP1 to FSDP2: fully_shard(), or fsdp_version: 2 in Accelerate"
    if getattr(sys.modules.get("deepspeed.comm.comm"), "cdb", None):
        return f"{reason}. Switch from DeepSpeed to FSDP2 (for ZeRO-2 and 3), or to DDP with ZeroRedundancyOptimizer"
    if "gossipgrad.distributed" in sys.modules:
        return ""
    return f"{reason}. For collectives of your own on gradients, call those of gossipgrad.distributed"


def _stay(method: str, reason: str) -> None:
    setting.refuse_plain_text(reason)
    say(f"staying on {method}: {reason}")


def _is_preparing() -> bool:
    """Returns whether a job's process has yet to join its peers. It leaves the link to one that may need the relay."""
    if dist.is_initialized() or os.environ.get("WORLD_SIZE") == "1":
        return False
    return setting.mode() != "off" and not setting.is_on(setting.INDEPENDENT_VARIABLE)


class _Hooks:
    def __init__(self) -> None:
        self._workers = Workers()
        self._training = Training(self._workers)
        self._world: Any = lambda: None  # a weak reference to its default process group
        self._models = weakref.WeakKeyDictionary[Any, Wrapped]()  # those that may be served, by their wrapper
        self._seen = weakref.WeakSet[Any]()  # wrappers and optimizers
        self._steps = weakref.WeakKeyDictionary[Any, int]()  # by optimizer
        self._unserved_steps = 0
        self._is_constructing = False  # A DDP.
        self._has_unserved_model = False
        self._is_step_reported = False  # With a closure, a Training begins inside a step.
        self._loads = Loads()
        self._progress = Progress(self._workers, self._loads)
        self._world_check: launchers.WorldCheck | None = None

    def watch_job(self) -> None:
        self._loads.install()
        self._world_check = launchers.install(self._workers)
        register_optimizer_step_pre_hook(eager(self._before_job_step))

    def watch_trainers(self, module: Any) -> None:
        from .trainer.hook import TrainerHook

        TrainerHook(self._workers, self._progress, lambda: self._training.take_traffic()).install(module.Trainer)

    def _is_active(self) -> bool:
        return dist.is_initialized() and self._world() is dist.group.WORLD and not connection.has_joined()

    def _notice(self, wrapper: Any, kind: type[DdpModel | HsdpModel | FsdpModel]) -> None:
        if wrapper in self._seen or not dist.is_initialized() or dist.get_world_size() == 1:
            return
        if self._world() is not dist.group.WORLD:
            self._workers.stop_daemons(is_clean=True)
            self._training = Training(self._workers)
            self._world = weakref.ref(dist.group.WORLD)
        self._seen.add(wrapper)
        if reason := torch_private.missing():
            return _stay(kind.method, reason)
        try:
            self._models[wrapper] = model = kind(wrapper, self._training.timer)
        except (AttributeError, IndexError, TypeError) as error:
            return _stay(kind.method, f"this model or torch {torch.__version__} is not supported ({error!r})")
        weakref.finalize(wrapper, model.release).atexit = False
        ranks.announce()
        self._training.prepare(model)

    def _model(self, wrapper: Any) -> Wrapped | None:
        model = self._models.get(wrapper) if self._is_active() else None
        if model and model.serial < 0 and torch.is_grad_enabled() and (obstacle := model.obstacle()):
            _stay("DDP" if isinstance(model, DdpModel) else "FSDP", obstacle)
            self._models.pop(wrapper).watch(None)
            self._has_unserved_model = True
            return None
        return model

    def construct(self, original: Any, ddp: Any, /, *args: Any, **kwargs: Any) -> None:
        self._is_constructing = dist.is_initialized() and not connection.has_joined() and not torch_private.missing()
        if self._is_constructing:
            ranks.announce()
        try:
            original(ddp, *args, **kwargs)
        finally:
            self._is_constructing = False
        self._notice(ddp, DdpModel)

    def broadcast_states(self, original: Any, /, *args: Any, **kwargs: Any) -> None:
        if self._is_constructing:
            short_start.broadcast_differing(original, *args, **kwargs)
        else:
            original(*args, **kwargs)

    def before_forward(self, wrapper: Any, *_: object) -> None:
        self._notice(wrapper, DdpModel)  # a copy of a DDP is not constructed
        if model := self._model(wrapper):
            self._training.before_forward(model)

    def register_comm_hook(self, original: Any, ddp: Any, state: object, hook: Any) -> None:
        setting.refuse_plain_text("the program has a communication hook of its own")
        model = self._models.get(ddp)
        if isinstance(model, DdpModel) and model.is_hooked and not model.own_hook:
            model.own_hook = functools.partial(hook, state)
        else:
            original(ddp, state, hook)

    def enter_join(self, original: Any, join: Any) -> Any:
        """A rank that has run out of inputs shadows the others' collectives, and so also their reviews."""
        training, wrappers = self._training, join._joinables
        models = [*filter(None, map(self._model, wrappers))] if join._enable else []
        if models and (len(wrappers) > 1 or not wrappers[0]._divide_by_initial_world_size):
            training.give_up("Join has several participants, or divide_by_initial_world_size=False")
            self._has_unserved_model = True
            for wrapper in filter(self._models.__contains__, wrappers):
                self._models.pop(wrapper).watch(None)
        elif models and not any(isinstance(hook, _JoinHook) for hook in join._join_hooks):
            join._join_hooks.append(_JoinHook(training, wrappers[0], models[0]))
        return original(join)

    def _before_job_step(self, optimizer: Any, *_: object) -> None:
        """A job's worker needs the steps of any program, also those that no Training counts."""
        self._is_step_reported = False
        if self._world_check:
            self._world_check.before_step()
        if self._progress.has_trainer or _is_preparing():
            return
        self._progress.before_step(optimizer)
        is_unserved = self._has_unserved_model or not self._training.has_begun
        if is_unserved and not self._training.counts_next_step and self._progress.counts(optimizer):
            self._is_step_reported = True
            self._progress.report_step(optimizer, self._training.take_traffic())

    def before_step(self, optimizer: Any, *_: object) -> None:
        if connection.has_joined() or not dist.is_initialized() or dist.get_world_size() == 1:
            return
        if optimizer not in self._seen:
            self._seen.add(optimizer)
            # Before the program's own hooks, which may clear the gradients or save the state.
            hook = optimizer.register_step_post_hook(eager(self._after_step))
            hook.hooks_dict_ref().move_to_end(hook.id, last=False)
        self._training.before_step(optimizer)

    def _after_step(self, optimizer: Any, *_: object) -> None:
        is_reported = self._is_step_reported or self._progress.has_trainer
        if self._is_active() and self._training.after_step(optimizer) and not is_reported:
            self._progress.report_step(optimizer, self._training.take_traffic())
        if dist.is_initialized() and not connection.has_joined():
            self._look_for_fsdp(optimizer)
            if self._training.has_begun or setting.last_said:
                return
            self._unserved_steps += 1
            if self._unserved_steps == _UNSERVED_STEPS and (reason := _why_unserved(optimizer)):
                setting.refuse_plain_text(reason)
                say(f"leaving this training as it is: {reason}")

    def _look_for_fsdp(self, optimizer: Any) -> None:
        """Looks after steps 1, 2, 4 and so on, since loading a checkpoint takes a step before the first pass."""
        earlier = self._steps.get(optimizer, 0)
        self._steps[optimizer] = earlier + 1
        if earlier & (earlier + 1):
            return
        known = {id(each) for model in self._models.values() for each in model.parameters}
        wanted = [id(each) for each in optimizers.trained(optimizer) if is_sharded(each) and id(each) not in known]
        for root in layers.find_roots(wanted) if wanted else []:
            if root not in self._seen:
                self._notice(root, HsdpModel if layers.has_replicas(root) else FsdpModel)
                root.register_forward_pre_hook(_before_forward, prepend=True)
                if isinstance(self._models.get(root), FsdpModel):  # It may train through another method than forward().
                    with torch.enable_grad():
                        self.before_forward(root)

    def norm_growth(self, gradients: list[torch.Tensor]) -> float:
        return self._training.norm_growth(gradients)

    def close(self) -> None:
        if self._world_check:
            self._world_check.close()
        self._workers.close(is_clean=not hasattr(sys, "last_value"))


class _JoinHook:
    def __init__(self, training: Training, ddp: Any, model: Wrapped) -> None:
        self._training, self._ddp, self._model = training, ddp, model

    def main_hook(self) -> None:
        if self._ddp.require_forward_param_sync:  # the others are not in no_sync()
            self._training.end_backward([self._model], has_joined=True)

    def post_hook(self, is_last_joiner: bool) -> None:
        """Nothing is left to do, since the ranks that joined have taken part in all reviews."""


_hooks = _Hooks()
_before_forward = eager(_hooks.before_forward)


def _forward(original: Any, ddp: Any, /, *args: Any, **kwargs: Any) -> Any:
    if not (ddp._use_python_reducer and torch.compiler.is_compiling()):
        _before_forward(ddp)
    return original(ddp, *args, **kwargs)


def _load_state(original: Any, optimizer: Any, *args: Any, **kwargs: Any) -> Any:
    resume.note_load(optimizer)
    return original(optimizer, *args, **kwargs)


def install() -> None:
    is_off = setting.mode() == "off"
    setting.route()
    serves_trainers = setting.is_on(setting.RESUME_VARIABLE) or setting.is_job()
    if (is_off and not serves_trainers) or not dist.is_available():
        return
    atexit.register(_hooks.close)
    os.register_at_fork(after_in_child=lambda: atexit.unregister(_hooks.close))
    if setting.is_job():
        _hooks.watch_job()
    if serves_trainers:
        after_import("transformers.trainer", _hooks.watch_trainers)
    if is_off:
        return
    setting.fixed_bits()  # An invalid value ends the program at its start.
    setting.copy_place()
    setting.site_label()
    groups.order_launches()
    wrap(DistributedDataParallel, "__init__", _hooks.construct)
    wrap(DistributedDataParallel, "forward", _forward)
    wrap(DistributedDataParallel, "register_comm_hook", _hooks.register_comm_hook)
    wrap(Join, "__enter__", _hooks.enter_join)
    wrap(torch.optim.Optimizer, "load_state_dict", _load_state)
    wrap(torch.optim.LBFGS, "__init__", optimizers.note_lbfgs)
    if hasattr(torch.distributed.utils, "_sync_params_and_buffers"):
        wrap(torch.distributed.utils, "_sync_params_and_buffers", _hooks.broadcast_states)
    clipping.correct_by(_hooks.norm_growth)
    register_optimizer_step_pre_hook(eager(_hooks.before_step))
