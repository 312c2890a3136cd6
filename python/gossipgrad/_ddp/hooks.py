# SPDX-License-Identifier: Apache-2.0
"""Every place at which the package enters torch for an unchanged program. They only pass events on to a Training."""

from __future__ import annotations

import atexit
import functools
import gc
import os
import sys
import weakref
from collections.abc import Callable
from typing import Any

import torch
import torch.distributed as dist
from torch import nn
from torch.distributed.algorithms.join import Join
from torch.nn.parallel import DistributedDataParallel
from torch.optim.optimizer import register_optimizer_step_pre_hook

from .._base.dtensor import is_sharded
from .._session import connection
from . import optimizers, ranks, setting
from .early_calls import EarlyCalls
from .models import DdpModel, HsdpModel, Wrapped, eager
from .setting import say
from .training import Training

_UNSERVED_STEPS = 4  # of optimizers, before a program without DDP is told


def _wrap(owner: Any, name: str, around: Callable[..., Any]) -> None:
    """`around` gets the method that it replaces, and then its arguments."""
    original = getattr(owner, name)

    @functools.wraps(original)
    def method(*args: Any, **kwargs: Any) -> Any:
        return around(original, *args, **kwargs)

    setattr(owner, name, method)


class _Hooks:
    def __init__(self) -> None:
        self._training = Training()
        self._world: Any = lambda: None  # a weak reference to its default process group
        self._models = weakref.WeakKeyDictionary[Any, Wrapped]()  # those that may be served, by their wrapper
        self._seen = weakref.WeakSet[Any]()  # wrappers and optimizers
        self._searched = weakref.WeakSet[Any]()  # optimizers
        self._readers: list[Any] = []  # the handles of hooks that last until the next step
        self._early_calls = EarlyCalls(self._is_ours, lambda: self._training.models.begin_step())
        self._in_forward = self._unserved_steps = 0
        self._in_step = self._stepped_in_forward = self._wraps_readers = False

    def _is_active(self) -> bool:
        return dist.is_initialized() and self._world() is dist.group.WORLD and not connection.has_joined()

    def _notice(self, wrapper: Any, kind: Callable[[Any], Wrapped]) -> None:
        if wrapper in self._seen or not dist.is_initialized() or dist.get_world_size() == 1:
            return
        if self._world() is not dist.group.WORLD:
            self._training.models.show_anchor()
            self.close()
            self._training, self._world = Training(), weakref.ref(dist.group.WORLD)
        self._seen.add(wrapper)
        try:
            self._models[wrapper] = model = kind(wrapper)
        except (AttributeError, IndexError, TypeError) as error:
            return say(f"staying on DDP: this model or torch {torch.__version__} is not supported ({error!r})")
        weakref.finalize(wrapper, self._training.models.drop, model).atexit = False
        ranks.announce()

    def _model(self, wrapper: Any) -> Wrapped | None:
        model = self._models.get(wrapper) if self._is_active() else None
        if model and model.serial < 0 and torch.is_grad_enabled() and (obstacle := model.obstacle()):
            say(f"staying on {'DDP' if isinstance(model, DdpModel) else 'FSDP'}: {obstacle}")
            self._models.pop(wrapper).watch(None)
            return None
        return model

    def construct(self, original: Any, ddp: Any, /, *args: Any, **kwargs: Any) -> None:
        self._show_anchor()  # DDP broadcasts the weights
        original(ddp, *args, **kwargs)
        self._notice(ddp, DdpModel)

    def before_forward(self, wrapper: Any, *_: object) -> None:
        self._in_forward += 1
        if torch.is_grad_enabled():
            self._early_calls.before_wrapper()
        self._notice(wrapper, DdpModel)  # a copy of a DDP is not constructed
        if self._in_forward == 1 or torch.is_grad_enabled():
            self._remove_readers()
            if model := self._model(wrapper):
                self._training.before_forward(model)

    def after_forward(self, *_: object) -> None:
        self._in_forward -= 1
        if self._stepped_in_forward and not self._in_forward:
            self._stepped_in_forward = False
            self._show_anchor()
        if self._training.exchange and not self._in_forward:
            self._add_readers()

    def _add_readers(self) -> None:
        """For a program that evaluates or saves between a forward pass and its step."""
        if not self._wraps_readers:
            self._wraps_readers = True
            for name in ("state_dict", "load_state_dict", "eval", "__getstate__"):
                _wrap(nn.Module, name, self._read)
        for model in self._training.models if self._training.models.in_step else ():
            module = model.module()
            if isinstance(model, DdpModel) and module is not None and not isinstance(module, torch.jit.ScriptModule):
                self._readers.append(module.register_forward_pre_hook(_call_unwrapped, prepend=True))

    def _remove_readers(self) -> None:
        while self._readers:
            self._readers.pop().remove()

    def _is_ours(self, module: nn.Module) -> bool:
        return any(module is wrapper for wrapper in self._models) or not self._training.models.ids.isdisjoint(
            map(id, module.parameters())
        )

    def _read(self, original: Any, module: nn.Module, *args: Any, **kwargs: Any) -> Any:
        if not torch.compiler.is_compiling() and self._training.models.in_step and self._is_ours(module):
            self._show_anchor(discards=original.__name__ == "load_state_dict")
        return original(module, *args, **kwargs)

    def call_unwrapped(self, module: nn.Module, *_: object) -> None:
        if not any(model.module() is module and self._training.models.trains(model) for model in self._training.models):
            self._show_anchor()

    def _show_anchor(self, discards: bool = False) -> None:
        if not (self._in_forward or self._in_step):
            self._remove_readers()
            self._training.models.show_anchor(discards)

    def register_comm_hook(self, original: Any, ddp: Any, state: object, hook: Any) -> None:
        model = self._models.get(ddp)
        if isinstance(model, DdpModel) and model.is_hooked and not model.own_hook:
            model.own_hook = functools.partial(hook, state)
            self._training.obstacle = model.obstacle()
        else:
            original(ddp, state, hook)

    def enter_join(self, original: Any, join: Any) -> Any:
        """A rank that has run out of inputs shadows the others' collectives, and so also their votes."""
        training, wrappers = self._training, join._joinables
        models = [*filter(None, map(self._model, wrappers))] if join._enable else []
        if models and (len(wrappers) > 1 or not wrappers[0]._divide_by_initial_world_size):
            training.give_up("Join has several participants, or divide_by_initial_world_size=False")
            for wrapper in filter(self._models.__contains__, wrappers):
                self._models.pop(wrapper).watch(None)
        elif models and not any(isinstance(hook, _JoinHook) for hook in join._join_hooks):
            join._join_hooks.append(_JoinHook(training, wrappers[0], models[0]))
        return original(join)

    def before_step(self, optimizer: Any, args: tuple[Any, ...], kwargs: dict[str, Any]) -> None:
        if not dist.is_initialized() or dist.get_world_size() == 1 or connection.has_joined():
            return
        if optimizer not in self._seen:
            self._seen.add(optimizer)
            # Before the program's own hooks, which may read or edit the weights.
            hook = optimizer.register_step_post_hook(eager(self._after_step))
            hook.hooks_dict_ref().move_to_end(hook.id, last=False)
        if self._trains_ours(optimizer):
            self._in_step = True
            self._training.before_step(optimizer, any(map(callable, [*args[1:], kwargs.get("closure")])))

    def _trains_ours(self, optimizer: Any) -> bool:
        parameters = (id(each) for group in optimizer.param_groups for each in group["params"])
        return self._is_active() and not self._training.models.ids.isdisjoint(parameters)

    def _after_step(self, optimizer: Any, *_: object) -> None:
        self._in_step = False
        if self._trains_ours(optimizer):
            self._training.after_step(optimizer)
            self._stepped_in_forward = self._in_forward > 0  # as in Lightning's manual optimization
            self._show_anchor()
            if self._training.exchange and not self._in_forward:
                self._early_calls.after_step()
        elif dist.is_initialized() and not connection.has_joined():
            self._look_for_fsdp(optimizer)
            self._unserved_steps += not (any(self._training.models) or setting.last_said)
            if self._unserved_steps == _UNSERVED_STEPS:
                say("leaving this training as it is: neither DistributedDataParallel nor FSDP2 averages its gradients")

    def _look_for_fsdp(self, optimizer: Any) -> None:
        """fully_shard() has no hook that would announce a model."""
        if optimizer in self._searched or not any(map(is_sharded, optimizers.trained(optimizer)[:1])):
            return
        self._searched.add(optimizer)
        kind, first = (
            getattr(sys.modules.get("torch.distributed.fsdp"), "FSDPModule", ()),
            optimizers.trained(optimizer)[0],
        )
        for root in (each for each in gc.get_objects() if issubclass(type(each), kind)):
            if root._get_fsdp_state()._is_root and root not in self._seen and id(first) in map(id, root.parameters()):
                self._notice(root, HsdpModel)
                root.register_forward_pre_hook(_before_forward, prepend=True)
                root.register_forward_hook(_after_forward, always_call=True)

    def total_norm(self, original: Any, tensors: Any, norm_type: float = 2.0, *args: Any, **kwargs: Any) -> Any:
        tensors = [tensors] if torch.is_tensor(tensors) else list(tensors)
        norm = original(tensors, norm_type, *args, **kwargs)
        if torch.compiler.is_compiling() or not tensors or float(norm_type) != 2:
            return norm
        return self._training.norm.as_under_ddp(norm, tensors[0])

    def close(self) -> None:
        self._training.close(is_clean=not hasattr(sys, "last_value"))


class _JoinHook:
    def __init__(self, training: Training, ddp: Any, model: Wrapped) -> None:
        self._training, self._ddp, self._model = training, ddp, model

    def main_hook(self) -> None:
        if self._ddp.require_forward_param_sync:  # the others are not in no_sync()
            self._training.end_backward([self._model], has_joined=True)

    def post_hook(self, is_last_joiner: bool) -> None:
        self._training.end_join()


_hooks = _Hooks()
_before_forward, _after_forward = eager(_hooks.before_forward), eager(_hooks.after_forward)
_call_unwrapped = eager(_hooks.call_unwrapped)


def _forward(original: Any, ddp: Any, /, *args: Any, **kwargs: Any) -> Any:
    if ddp._use_python_reducer and torch.compiler.is_compiling():
        return original(ddp, *args, **kwargs)
    try:
        _before_forward(ddp)
        return original(ddp, *args, **kwargs)
    finally:
        _after_forward()


def _load_state(original: Any, optimizer: Any, *args: Any, **kwargs: Any) -> Any:
    if optimizers.is_standard(optimizer):
        optimizers.loaded[optimizer] = None
    return original(optimizer, *args, **kwargs)


def install() -> None:
    if setting.mode() == "off" or not dist.is_available():
        return
    _wrap(DistributedDataParallel, "__init__", _hooks.construct)
    _wrap(DistributedDataParallel, "forward", _forward)
    _wrap(DistributedDataParallel, "register_comm_hook", _hooks.register_comm_hook)
    _wrap(Join, "__enter__", _hooks.enter_join)
    _wrap(torch.optim.Optimizer, "load_state_dict", _load_state)
    if hasattr(nn.utils, "get_total_norm"):  # from torch 2.6 on
        _wrap(nn.utils, "get_total_norm", _hooks.total_norm)
        _wrap(nn.utils.clip_grad, "_get_total_norm", _hooks.total_norm)
    register_optimizer_step_pre_hook(eager(_hooks.before_step))
    atexit.register(_hooks.close)
    os.register_at_fork(after_in_child=lambda: atexit.unregister(_hooks.close))
