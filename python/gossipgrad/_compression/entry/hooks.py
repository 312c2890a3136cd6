# SPDX-License-Identifier: Apache-2.0
"""Registers each model where torch sets it up, and passes torch's events on to a Training."""

from __future__ import annotations

import functools
import sys
import types
import weakref
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

import torch
import torch.distributed as dist
import torch.distributed.utils
from torch import Tensor
from torch.distributed.algorithms.join import Join, JoinHook
from torch.nn.parallel import DistributedDataParallel
from torch.optim import Optimizer
from torch.optim.optimizer import register_optimizer_step_pre_hook

from ..._base.imports import after_import
from ..._base.wrapping import Original, wrap
from ..._coded import clipping
from .. import setting, torch_private
from ..decision import optimizers
from ..decision.training import Training
from ..models import resume
from ..models.ddp import DdpModel
from ..models.fsdp.model import FsdpModel
from ..models.hsdp import HsdpModel, has_replicas
from ..models.model import Model, Role
from ..models.sharded import states_by_group
from ..torch_private import eager
from ..transport import groups, ranks
from ..transport.ledger import Ledger
from ..transport.workers import Workers
from . import broadcast
from .unserved import Unserved

if TYPE_CHECKING:
    from ..models.fsdp.torch_types import FSDPState

# The second is its name before torch 2.6.
_FSDP_MODULES = ("torch.distributed.fsdp._fully_shard._fsdp_state", "torch.distributed._composable.fsdp._fsdp_state")


class Hooks:
    """Serves one process. It rests while `is_displaced()`, and tells `on_step` of each step of a served program."""

    def __init__(
        self, workers: Workers, is_displaced: Callable[[], bool], on_step: Callable[[Optimizer], None]
    ) -> None:
        self._workers = workers
        self._is_displaced = is_displaced
        self._on_step = on_step
        self._ledger = Ledger("for gradients and weights")
        self.training = Training(workers, self._ledger)
        self._world: Callable[[], object] = lambda: None  # A weak reference to its default process group.
        self._models = weakref.WeakKeyDictionary[object, Model]()  # By DDP, or by FSDP's root state.
        self._seen = weakref.WeakSet[object]()  # Those, also if they are not served, and optimizers.
        self._unserved = Unserved()
        self._is_constructing = False  # A DDP.
        self._before_eager_forward = eager(self._before_ddp_forward)

    def install(self) -> None:
        """Raises LaunchError if a setting is invalid."""
        setting.fixed_bits()
        setting.copy_place()
        setting.site_label()
        groups.order_launches()
        wrap(DistributedDataParallel, "__init__", self._construct_ddp)
        wrap(DistributedDataParallel, "_pre_forward", self._ddp_pre_forward)
        wrap(DistributedDataParallel, "register_comm_hook", self._register_comm_hook)
        wrap(Join, "__enter__", self._enter_join)
        wrap(Optimizer, "load_state_dict", _load_state)
        wrap(torch.optim.LBFGS, "__init__", optimizers.note_lbfgs)
        if hasattr(torch.distributed.utils, "_sync_params_and_buffers"):
            wrap(torch.distributed.utils, "_sync_params_and_buffers", self._broadcast_states)
        for name in _FSDP_MODULES:
            after_import(name, self._enter_fsdp)
        if hasattr(torch.nn.utils, "get_total_norm"):
            wrap(torch.nn.utils, "get_total_norm", self._total_norm)
            wrap(torch.nn.utils.clip_grad, "_get_total_norm", self._total_norm)
        clipping.correct_by(self._norm_growth)
        register_optimizer_step_pre_hook(eager(self._before_step))

    @property
    def sees_all_steps(self) -> bool:
        return self.training.has_begun and not self._ledger.omits_a_model

    def _has_peers(self) -> bool:
        return dist.is_initialized() and dist.get_world_size() > 1 and not self._is_displaced()

    def _is_active(self) -> bool:
        return self._has_peers() and self._world() is dist.group.WORLD

    def _register(self, owner: Any, kind: type[DdpModel | HsdpModel | FsdpModel]) -> None:
        if owner in self._seen or not self._has_peers():
            return
        if self._world() is not dist.group.WORLD:
            self._workers.stop_daemons(is_clean=True)
            self.training = Training(self._workers, self._ledger)
            self._world = weakref.ref(dist.group.WORLD)
        self._seen.add(owner)
        self._unserved.is_settled = True
        if reason := torch_private.missing():
            return self._stay(kind.method, reason)
        try:
            self._models[owner] = model = kind(owner, self.training.observers)
        except (AttributeError, IndexError, TypeError) as error:
            return self._stay(kind.method, f"this model or torch {torch.__version__} is not supported ({error!r})")
        weakref.finalize(owner, model.release).atexit = False
        ranks.announce()
        self.training.add(model)

    def _stay(self, method: str, reason: str) -> None:
        setting.refuse_plain_text(reason)
        setting.say(f"staying on {method}: {reason}")
        self._ledger.omits_a_model = True

    def _model(self, owner: object) -> Model | None:
        model = self._models.get(owner) if self._is_active() else None
        may_train = model and model.role is Role.NEW and model.parameters and torch.is_grad_enabled()
        if model and may_train and (obstacle := model.obstacle()):
            self.training.leave(model, obstacle)
        return model

    def _before_forward(self, owner: object) -> None:
        if model := self._model(owner):
            self.training.before_forward(model)

    # DistributedDataParallel.

    def _construct_ddp(self, original: Original, ddp: DistributedDataParallel, /, *args: Any, **kwargs: Any) -> None:
        self._is_constructing = self._has_peers() and not torch_private.missing()
        if self._is_constructing:
            ranks.announce()
        try:
            original(ddp, *args, **kwargs)
        finally:
            self._is_constructing = False
        self._register(ddp, DdpModel)

    def _broadcast_states(
        self, original: Original, group: dist.ProcessGroup, tensors: list[Tensor], *args: Any, **kwargs: Any
    ) -> None:
        original(group, broadcast.differing(group, tensors) if self._is_constructing else tensors, *args, **kwargs)

    def _ddp_pre_forward(self, original: Original, ddp: DistributedDataParallel, /, *args: Any, **kwargs: Any) -> Any:
        if not (ddp._use_python_reducer and torch.compiler.is_compiling()):
            self._before_eager_forward(ddp)
        return original(ddp, *args, **kwargs)

    def _before_ddp_forward(self, ddp: DistributedDataParallel) -> None:
        self._register(ddp, DdpModel)  # A copy of a DDP is not constructed.
        self._before_forward(ddp)

    def _register_comm_hook(
        self, original: Original, ddp: DistributedDataParallel, state: object, hook: Original
    ) -> None:
        setting.refuse_plain_text("the program has a communication hook of its own")
        model = self._models.get(ddp)
        if isinstance(model, DdpModel) and model.is_hooked and not model.own_hook:
            model.own_hook = functools.partial(hook, state)
        else:
            original(ddp, state, hook)

    def _enter_join(self, original: Original, join: Join) -> Any:
        """A rank that has run out of inputs shadows the others' collectives, and so also their reviews."""
        joinables: list[Any] = join._joinables
        models = [
            model
            for model in map(self._model, joinables if join._enable else [])
            if model and model.role is not Role.LEFT
        ]
        if models and (len(joinables) > 1 or not joinables[0]._divide_by_initial_world_size):
            for model in models:
                self.training.leave(model, "Join has several participants, or divide_by_initial_world_size=False")
        elif models and not any(isinstance(hook, _ShadowReviews) for hook in join._join_hooks):
            join._join_hooks.append(_ShadowReviews(self.training, joinables[0], models[0]))
        return original(join)

    # FSDP2.

    def _enter_fsdp(self, module: types.ModuleType) -> None:
        if hasattr(state := getattr(module, "FSDPState", None), "_root_pre_forward"):
            wrap(state, "_root_pre_forward", self._fsdp_pre_forward)
            if tensor_kind := getattr(sys.modules.get("torch.distributed.tensor"), "DTensor", None):
                wrap(tensor_kind, "full_tensor", self._full_tensor)

    def _sharded_models(self) -> list[FsdpModel]:
        if torch.compiler.is_compiling() or not self._is_active():
            return []
        return [model for model in self._models.values() if isinstance(model, FsdpModel)]

    def _full_tensor(self, original: Original, tensor: Tensor, /, **options: object) -> Any:
        for model in self._sharded_models():
            if (whole := model.whole(tensor)) is not None:
                return whole
        return original(tensor, **options)

    def _fsdp_pre_forward(self, original: Original, state: FSDPState, /, *args: Any, **kwargs: Any) -> Any:
        """FSDP calls this before the all-gathers of any forward method. The first call sets the model up."""
        inputs = original(state, *args, **kwargs)
        if state._is_root and not torch.compiler.is_compiling():
            if state not in self._seen and states_by_group(state):
                self._register(state, HsdpModel if has_replicas(state) else FsdpModel)
            self._before_forward(state)
        return inputs

    # Optimizers.

    def _before_step(self, optimizer: Optimizer, *_: object) -> None:
        if not self._has_peers():
            return
        if optimizer not in self._seen:
            self._seen.add(optimizer)
            # It comes before the program's own hooks, which may clear the gradients or save the state.
            hook: Any = optimizer.register_step_post_hook(eager(self._after_step))
            hook.hooks_dict_ref().move_to_end(hook.id, last=False)
        self.training.before_step(optimizer)

    def _after_step(self, optimizer: Optimizer, *_: object) -> None:
        if self._is_active() and self.training.after_step(optimizer):
            self._on_step(optimizer)
        if self._has_peers():
            self._unserved.count_step(optimizer)

    def _total_norm(
        self,
        original: Original,
        tensors: list[Tensor],
        norm_type: float = 2.0,
        error_if_nonfinite: bool = False,
        *args: Any,
        **kwargs: Any,
    ) -> Any:
        if float(norm_type) == 2 and not error_if_nonfinite and isinstance(tensors, list):
            for model in self._sharded_models():
                if (norm := model.norm_of(tensors)) is not None:
                    return norm
        return original(tensors, norm_type, error_if_nonfinite, *args, **kwargs)

    def _norm_growth(self, gradients: list[Tensor]) -> float:
        return self.training.norm_growth(gradients)


class _ShadowReviews(JoinHook):
    def __init__(self, training: Training, ddp: DistributedDataParallel, model: Model) -> None:
        self._training = training
        self._ddp = ddp
        self._model = model

    def main_hook(self) -> None:
        if self._ddp.require_forward_param_sync:  # The others are not in no_sync().
            self._training.end_backward([self._model], has_joined=True)


def _load_state(original: Original, optimizer: Optimizer, *args: Any, **kwargs: Any) -> Any:
    resume.note_load(optimizer)
    return original(optimizer, *args, **kwargs)
