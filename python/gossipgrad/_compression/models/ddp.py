# SPDX-License-Identifier: Apache-2.0
"""A model under DistributedDataParallel, or under the replicate() that is built on it."""

from __future__ import annotations

import math
import weakref
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

import torch
import torch.distributed as dist
from torch import Tensor
from torch.futures import Future
from torch.optim import Optimizer
from torch.utils.hooks import RemovableHandle

from ..._coded.tiles import Matrix, matrix_of
from .. import torch_private
from ..transport.compressor import Compressor
from ..transport.ledger import Part
from ..transport.ranks import Ranks
from .model import Needs, Observers, Role
from .replicated import ReplicatedModel

if TYPE_CHECKING:
    from torch._C._distributed_c10d import GradBucket

_GLOO_THREADS = 2  # So many buckets travel at once.
_UNSERVED_OPTIONS = (
    "_use_python_reducer",
    "_delay_all_reduce_params",
    "_require_manual_backward_finalization",
    "skip_all_reduce_unused_params",
)


def is_zero(optimizer: Optimizer) -> bool:
    return type(optimizer).__module__ == "torch.distributed.optim.zero_redundancy_optimizer"


class DdpModel(ReplicatedModel):
    """Takes DDP's one place for a communication hook when compression begins, and then sets `is_hooked`.

    `own_hook` is a hook that the program has registered after that.
    """

    def __init__(self, ddp: Any, observers: Observers) -> None:
        parameters, is_sparse = ddp._build_params_for_reducer()
        super().__init__(ddp.module, Ranks(ddp.process_group, parameters[0].device), observers)
        self._add_parameters(parameters)
        self.is_hooked = False
        self.own_hook: Callable[[GradBucket], Future[Tensor]] | None = None
        largest = ddp.bucket_bytes_cap // 2 + max(each.numel() for each in parameters)
        self._max_bucket_values = min(largest, self.value_count)
        sizes = [each.numel() * each.itemsize for each in parameters]
        self._bucket_count = math.ceil(sum(min(size / max(ddp.bucket_bytes_cap, 1), 1) for size in sizes))
        self._gradient_bytes: int = sum(sizes)
        self._buffer_bytes = sum(each.numel() * each.itemsize for each in ddp.modules_buffers)
        self._uncleared: set[int] = set()  # The ids of the parameters that had a gradient when the step began.
        self._ddp: Callable[[], Any] = weakref.ref(ddp)
        self._is_sparse = any(is_sparse)
        self._accumulators = [torch.autograd.graph.get_gradient_edge(each).node for each in parameters]
        self._handles: list[RemovableHandle] = []
        self._will_average = False

    def obstacle(self) -> str:
        if (ddp := self._ddp()) is None:
            return ""
        for option in _UNSERVED_OPTIONS:
            if getattr(ddp, option, None):
                return f"DDP runs with {option.lstrip('_')}"
        if any(hasattr(each, "_in_backward_optimizers") for each in self.parameters):
            return "DDP itself steps the optimizers, in a communication hook"
        if self.own_hook or ddp._get_ddp_logging_data().get("comm_hook"):
            return "the program has a communication hook of its own"
        if self._is_sparse or any(type(parameter.data) is not Tensor for parameter in self.parameters):
            return "the model has sparse gradients, or parameters that are no plain tensors"
        return super().obstacle()

    def needs(self, stepped_ids: set[int]) -> Needs:
        # A hook may mask single values, which noise would fill. A gradient that nothing clears would be coded again in
        # each step, until its noise overflows.
        is_stepped = not stepped_ids.isdisjoint(map(id, self.parameters))
        growing = self._uncleared - stepped_ids if is_stepped else set()
        exact = [
            index
            for index, each in enumerate(self.parameters)
            if each._backward_hooks or each._post_accumulate_grad_hooks or id(each) in growing
        ]
        return Needs(self.obstacle(), exact)

    def torch_load(self) -> tuple[float, float]:
        return self._gradient_bytes, max(self._bucket_count / _GLOO_THREADS, 1)

    def attach(self, compressor: Compressor, needs: Needs) -> None:
        super().attach(compressor, needs)
        if not self.is_hooked and (ddp := self._ddp()) is not None:
            torch_private.set_comm_hook(ddp, self._reduce)
            self.is_hooked = True

    def _unhook(self) -> None:
        self._accumulators = []
        while self._handles:
            self._handles.pop().remove()

    def leave(self) -> None:
        super().leave()
        self._unhook()

    def release(self) -> None:
        super().release()
        self._unhook()

    def before_forward(self) -> None:
        if self._buffer_bytes and self._ddp().will_sync_module_buffers():
            self._ledger.note_torch(Part.BUFFERS, self._buffer_bytes)
        if torch.is_grad_enabled():
            self._will_average = self._ddp().require_backward_grad_sync
            self._handles = self._handles or [node.register_prehook(self._in_backward) for node in self._accumulators]

    def may_begin_in_pass(self) -> bool:
        ddp = self._ddp()
        return self._will_average and not (self.syncs_in_backward or ddp.static_graph or ddp._join_config.enable)

    def begin_step(self) -> None:
        self._uncleared = {id(each) for each in self.parameters if each.grad is not None}
        if not self.is_hooked:
            self._ledger.note_torch(Part.GRADIENTS, self._ring_bytes(self._gradient_bytes))

    def reductions(self) -> int:
        return torch_private.collectives_so_far(self.ranks.group) or 0

    def after_update(self, optimizer: Optimizer) -> None:
        if is_zero(optimizer) and self.role is Role.TRAINED:
            stepped = {id(each) for group in optimizer.param_groups for each in group["params"]}
            self._ledger.note_torch(Part.WEIGHTS, sum(each.nbytes for each in self.parameters if id(each) in stepped))

    def _matrices(self, parameters: list[Tensor]) -> list[Matrix]:
        exact = {id(self.parameters[index]) for index in self._exact}
        return [matrix_of(each, id(each) in exact) for each in parameters]

    def _reduce(self, _: None, bucket: GradBucket) -> Future[Tensor]:
        gradients = bucket.buffer()
        reducer = self._active_reducer()
        if self.own_hook or not reducer:
            self.has_coded = False
            return self.own_hook(bucket) if self.own_hook else self._reduce_as_ddp(gradients)
        state = self._bucket(reducer, bucket.index(), bucket.parameters(), gradients)
        wait = reducer.start(state, gradients, len(gradients) / self.value_count)
        if bucket.is_last():  # DDP reads no result before that.
            with self._timer.waiting():
                wait()
        done: Future[Tensor] = Future()
        done.set_result(gradients)
        return done

    def _reduce_as_ddp(self, gradients: Tensor) -> Future[Tensor]:
        self._ledger.note_torch(Part.GRADIENTS, self._ring_bytes(gradients.nbytes))
        ddp = self._ddp()
        divisor: Tensor | int = self.ranks.size
        if ddp._join_config.enable and not ddp._divide_by_initial_world_size:
            divisor = gradients.new_full((1,), torch_private.is_in_backward())  # It is 0 on a rank that has joined.
            dist.all_reduce(divisor, group=self.ranks.group)
        work = dist.all_reduce(gradients.div_(divisor), group=self.ranks.group, async_op=True)
        reduced: Future[Tensor] = work.get_future().then(lambda future: future.value()[0])
        return reduced
