# SPDX-License-Identifier: Apache-2.0
"""A model under DDP or HSDP: its parameters, the start of its backward pass, and the switch in its all-reduce.

Nothing here keeps a model alive, or becomes a part of it that pickle or TorchScript would see.
"""

from __future__ import annotations

import abc
import itertools
import sys
import time
import weakref
from collections.abc import Callable
from typing import Any

import torch
import torch.distributed as dist
from torch import Tensor, nn
from torch._compile import _disable_dynamo
from torch.utils._pytree import tree_leaves

from .._base.dtensor import is_fsdp, is_sharded, reshard
from .ranks import Ranks, is_known


def eager(function: Callable[..., Any]) -> Any:
    """As torch.compiler.disable, but the compiler is imported only at the first call."""
    return _disable_dynamo(lambda *args: function(*args))  # it needs an object that takes attributes


class Wrapped(abc.ABC):
    """Attributes:
    serial: equal on all ranks; -1 until it has trained.
    ranks: all that train it.
    copies: those among them that hold the same values as this one.
    shard_group: the ranks of this replica, if it is sharded.
    is_local: its gradients are averaged only within the replica.
    has_reduced: within the replica, in the present backward pass.
    norms: of this replica's last gradients and of the mean of all, if they differ.
    blocked_seconds: in all-reduces that the backward pass has waited for at once.
    trains_in: the values that `module.training` has had in backward passes.
    """

    _serials = itertools.count()

    def __init__(self, module: nn.Module, parameters: list[Tensor], group: Any) -> None:
        self.module: Any = weakref.ref(module)
        self.parameters, self.serial, self.created = parameters, -1, time.monotonic_ns()
        self.ranks = self.copies = Ranks(group, parameters[0].device)
        self.shard_group: list[int] | None = None
        self.is_local, self.trains_in = False, set[bool]()
        self.has_reduced = False
        self.norms: tuple[float, float] | None = None
        self.blocked_seconds = 0.0
        self._on_backward: Callable[[Wrapped], None] | None = None

    def number(self) -> None:
        """Call when all ranks train it."""
        self.serial = next(self._serials) if self.serial < 0 else self.serial

    def obstacle(self) -> str:
        if self.ranks.size < dist.get_world_size():
            return "the model's process group has only some of the ranks"
        if not is_known(self.ranks.group) or self.ranks.device.type not in ("cpu", "cuda"):
            return "init_process_group() has named neither nccl nor gloo"
        if len({parameter.device for parameter in self.parameters}) > 1:
            return "one process has parameters on several devices"
        for dtype in {each.dtype for each in self.parameters} - {torch.float32, torch.bfloat16, torch.float16}:
            return f"the model has parameters of {dtype}"
        device = self.ranks.device
        if device.type == "cuda" and torch.cuda.current_stream(device) != torch.cuda.default_stream(device):
            return "the program trains on a side stream, as it would for a CUDA graph"
        if getattr(sys.modules.get("torch._dynamo.config"), "compiled_autograd", False):
            return "the backward pass runs under compiled autograd"
        return ""

    def watch(self, on_backward: Callable[[Wrapped], None] | None) -> None:
        """It is called at least once in each backward pass, before the first all-reduce."""
        self._on_backward = on_backward

    def _in_backward(self, *_: object) -> None:
        if self._on_backward:
            self._on_backward(self)

    def release(self) -> None:
        self.watch(None)
        self.parameters = []

    def before_write(self) -> None:  # noqa: B027
        """To the parameters."""

    @abc.abstractmethod
    def make_local(self, replica_group: Any) -> None:
        """Sets `is_local`. The group is None for a replica of one process."""


class DdpModel(Wrapped):
    """Attributes:
    is_hooked: DDP's one place for a communication hook is taken.
    own_hook: one that the program has registered after that.
    """

    def __init__(self, ddp: Any) -> None:
        parameters, is_sparse = ddp._build_params_for_reducer()
        super().__init__(ddp.module, parameters, ddp.process_group)
        self._ddp: Any = weakref.ref(ddp)
        self._is_sparse, self.is_hooked = any(is_sparse), False
        self.own_hook: Callable[[Any], Any] | None = None
        self._accumulators = [torch.autograd.graph.get_gradient_edge(each).node for each in parameters]
        self._handles: list[Any] = []

    def obstacle(self) -> str:
        if (ddp := self._ddp()) is None:
            return ""
        for option in ("_use_python_reducer", "_delay_all_reduce_params", "_require_manual_backward_finalization"):
            if getattr(ddp, option, None):
                return f"DDP runs with {option[1:]}"
        if self.own_hook or ddp._get_ddp_logging_data().get("comm_hook"):
            return "the program has a communication hook of its own"
        if self._is_sparse or any(type(parameter.data) is not Tensor for parameter in self.parameters):
            return "the model has sparse gradients, or parameters that are no plain tensors"
        return super().obstacle()

    def watch(self, on_backward: Callable[[Wrapped], None] | None) -> None:
        super().watch(on_backward)
        if on_backward and not self._handles:
            self._handles = [node.register_prehook(self._in_backward) for node in self._accumulators]
        while self._handles and not on_backward:
            self._handles.pop().remove()

    def release(self) -> None:
        super().release()
        self._accumulators = []

    def make_local(self, replica_group: Any) -> None:
        self.is_local, self._replica_group = True, replica_group
        if not self.is_hooked and (ddp := self._ddp()) is not None:
            # What register_comm_hook() does, without the entry that a pickled DDP would keep.
            torch._C._distributed_c10d._register_comm_hook(ddp.reducer, None, self._reduce)
            self.is_hooked = True

    def _reduce(self, _: None, bucket: Any) -> Any:
        if self.own_hook:
            return self.own_hook(bucket)
        gradients, group, ddp = bucket.buffer(), self.ranks.group, self._ddp()
        divisor: Any = self.ranks.size
        if self.is_local:
            self.has_reduced = True
            group = self._replica_group
            if group is None:
                done: torch.futures.Future[Tensor] = torch.futures.Future()
                done.set_result(gradients)
                return done
            divisor = group.size()
        elif ddp._join_config.enable and not ddp._divide_by_initial_world_size:
            divisor = gradients.new_full((1,), torch._C._current_graph_task_id() >= 0)  # 0 on a rank that has joined
            dist.all_reduce(divisor, group=group)
        work = dist.all_reduce(gradients.div_(divisor), group=group, async_op=True)
        return work.get_future().then(lambda reduced: reduced.value()[0])


class HsdpModel(Wrapped):
    """It is also the all-reduce that FSDP calls between the replicas."""

    def __init__(self, root: nn.Module) -> None:
        reshard(root)
        parameters: list[Any] = [each for each in root.parameters() if each.requires_grad]
        super().__init__(root, parameters, dist.group.WORLD)
        layers: list[Any] = [*filter(is_fsdp, root.modules())]
        self._obstacle = _hsdp_obstacle(layers, parameters)
        if not self._obstacle:
            mesh = parameters[0].device_mesh
            self.copies = Ranks(mesh.get_group(0), self.ranks.device)
            self.shard_group = dist.get_process_group_ranks(mesh.get_group(1))
            root.register_forward_hook(eager(self._after_forward), prepend=True)
            for layer in layers:
                layer.set_custom_all_reduce(self)

    def obstacle(self) -> str:
        return self._obstacle or super().obstacle()

    def before_write(self) -> None:
        if (root := self.module()) is not None:
            reshard(root)

    def make_local(self, replica_group: Any) -> None:
        self.is_local = True

    def _after_forward(self, _module: object, _inputs: object, output: object) -> None:
        for leaf in tree_leaves(output) if self._on_backward else ():
            if getattr(leaf, "grad_fn", None):
                leaf.register_hook(self._in_backward)

    def __call__(self, tensor: Tensor, group: Any, op: Any, async_op: bool = False) -> Any:
        self._in_backward()
        if self.is_local:
            self.has_reduced = True
            if op != dist.ReduceOp.AVG:
                tensor.mul_(group.size())
            return None
        begin = time.monotonic()
        work = dist.all_reduce(tensor, op, group, async_op)
        self.blocked_seconds += time.monotonic() - begin
        return work


def _hsdp_obstacle(layers: list[Any], parameters: list[Any]) -> str:
    for each in parameters:
        is_hybrid = is_sharded(each) and [place.is_replicate() for place in each.placements] == [True, False]
        if not is_hybrid or each.device_mesh != parameters[0].device_mesh or each.device_mesh.size(0) == 1:
            return "FSDP has no replicas: only a mesh of the shape (machines, GPUs of each) can be compressed"
        if each.device_mesh.size() < dist.get_world_size() or each.device.type != each.device_mesh.device_type:
            return "FSDP's mesh has only some of the ranks, or its parameters are offloaded"
    if not hasattr(layers[0], "set_custom_all_reduce"):
        return f"torch {torch.__version__} cannot replace the all-reduce of HSDP, as 2.16 can"
    for groups in (layer._get_fsdp_state()._fsdp_param_groups for layer in layers):
        for group in groups:
            if len(groups) > 1 or group._all_reduce_hook or type(group._all_reduce_comm).__name__ != "DefaultAllReduce":
                return "the program has an all-reduce of its own"
    return ""
