# SPDX-License-Identifier: Apache-2.0
"""A model that FSDP2 shards over several machines. FSDP's own collectives run until a Training attaches it."""

from __future__ import annotations

import contextlib
import functools
import weakref
from typing import Any

import torch
import torch.distributed as dist
from torch import Tensor

from ..layout import find_replicas
from ..models import Wrapped, eager
from ..timing import StepTimer
from ..tuner import DDP_BITS
from . import layers
from .collectives import ShardCollectives
from .gathering import Gathering, is_in_backward
from .weight_copy import CopiedTensor, shard_matrix

_WAITING_METHODS = ("unshard", "wait_for_unshard", "post_backward")  # In these, FSDP makes the computing wait.
# The first forecast of what the copy adds to a step: for each tensor, and as a factor on the codec's time.
_TENSOR_SECONDS = 0.001
_CODEC_PASSES = 2


class FsdpModel(Wrapped):
    """Codes FSDP's reduce-scatters, and lets a Gathering serve its all-gathers."""

    method = "FSDP"
    sends_weights = True
    recodes_sums = False

    def __init__(self, root: Any, timer: StepTimer) -> None:
        modules = layers.modules_by_group(root)
        first = next(iter(modules))
        device = first.device if first.device.type != "cpu" else torch.device("cpu")
        parameters = [each for each in layers.sharded_parameters(root) if each.requires_grad]
        super().__init__(root, parameters, dist.group.WORLD, timer, device)
        gathering = Gathering()
        self._gathering = weakref.ref(gathering)  # It leads to the model, whose hooks own it.
        self._collectives: ShardCollectives | None = None
        self._reductions = 0
        self._has_equal_layouts = True
        self._obstacle = layers.find_obstacle(root)
        if self._obstacle:
            return
        self.shard_group = layers.shard_ranks(first)
        for group, module in modules.items():
            gathering.layers.append(layers.Layer(module, group, gathering.gather, self._reduce_scatter))
            self.dtypes |= {each.reduce_dtype or each.param_dtype for each in group.fsdp_params} - {None}
            for name in _WAITING_METHODS:
                setattr(group, name, functools.partial(self._timed, getattr(group, name)))
        root.register_forward_pre_hook(eager(gathering.before_forward), prepend=True)
        root.register_forward_hook(eager(gathering.after_forward), always_call=True)
        root.register_forward_hook(eager(self._after_forward), prepend=True)

    def obstacle(self) -> str:
        if any(each.is_complex() for each in self.parameters):
            return "the model has complex parameters"
        return self._obstacle or super().obstacle()

    def find_replicas(self, is_forced: bool) -> list[list[int]]:
        return find_replicas(self.ranks, None, is_forced)

    def new_compressor(self, replicas: list[list[int]]) -> ShardCollectives:
        assert self.shard_group
        return ShardCollectives(self.ranks, replicas, self.shard_group)

    def codec_seconds(self, machine_ranks: int) -> float:
        return _CODEC_PASSES * super().codec_seconds(machine_ranks) + _TENSOR_SECONDS * len(self.parameters)

    def reductions(self) -> int:
        return self._reductions

    def equalize_loaded(self) -> None:
        """There is nothing to do, since each rank has a state of its own."""

    @property
    def is_attached(self) -> bool:
        return self._collectives is not None

    def attach(self, reducer: Any, exact: set[int]) -> None:
        # Each rank frees a dropped model at another time.
        gathering = self._gathering()
        if not (self.is_attached or all(self.ranks.gather(gathering is not None))) or gathering is None:
            return
        if not self.is_attached:
            layout = tuple(shard_matrix(record) for layer in gathering.layers for record in layer.group.fsdp_params)
            self._has_equal_layouts = len(set(self.ranks.gather(hash(layout)))) == 1
        gathering.attach(reducer)
        self._collectives = reducer

    def _copied(self, optimizer: Any) -> list[CopiedTensor]:
        stepped = {id(each) for group in optimizer.param_groups for each in group["params"]}
        tensors = gathering.tensors() if (gathering := self._gathering()) else []
        return [tensor for tensor in tensors if id(tensor.record.sharded_param) in stepped]

    def before_update(self, optimizer: Any) -> None:
        for tensor in self._copied(optimizer):
            tensor.watch.look()

    def after_update(self, optimizer: Any) -> None:
        for tensor in self._copied(optimizer):
            tensor.watch.accept_update()
            tensor.is_trained |= tensor.record.sharded_param.requires_grad

    def remark(self) -> str:
        gathering = self._gathering()
        if not (gathering and gathering.copy_bytes and self._collectives):
            return ""
        machine = self._collectives.place.machine
        norms = [each.norms(each.shard, machine) for each in gathering.tensors() if not (each.is_exact or each.is_new)]
        if not norms:
            return ". The weights travel exactly: they are small, pruned, or changed outside optimizer.step()"
        error = max(lag / size if size else 0 for lag, size in torch.stack(norms).tolist())
        return f". The copy of the weights is within {100 * error:.2g}% of each of this rank's shards"

    def _timed(self, method: Any, *args: Any, **kwargs: Any) -> Any:
        trains = self._on_backward and (torch.is_grad_enabled() or is_in_backward()) and not self._is_captured()
        with self._timer.waiting() if trains else contextlib.nullcontext():
            return method(*args, **kwargs)

    def _is_exact(self, record: Any) -> bool:
        """Ranks that hold the same shard add the same noise only if it has the same place in their buckets."""
        parameter = record.sharded_param
        is_replicated = any(place.is_replicate() for place in parameter.placements)
        return not self._has_equal_layouts and (is_replicated or parameter.device_mesh.size() < self.ranks.size)

    def _reduce_scatter(self, layer: layers.Layer, output: Tensor, gradients: Tensor, op: Any) -> bool:
        if is_in_backward():
            self._in_backward()
        self._reductions += 1
        collectives = self._collectives
        if not collectives or not self._on_backward or collectives.bits == DDP_BITS or self._is_captured():
            layer.bucket = None
            return False
        records = layer.reduction.records
        if not 0 < len(output) == sum(record.padded_sharded_param_size.numel() for record in records):
            return False
        key = collectives.bits, list(map(id, records))
        if layer.bucket is None or layer.bucket_key != key:
            shards = [shard_matrix(record)._replace(is_exact=self._is_exact(record)) for record in records]
            layer.bucket = collectives.new_bucket([record.sharded_param for record in records], shards)
            layer.bucket_key = key
        if op == dist.ReduceOp.AVG:
            divisor = len(gradients) // len(output)
        else:
            divisor = 1 if op == dist.ReduceOp.SUM else layer.group.gradient_divide_factor
        self.has_coded = True
        with torch.autocast(output.device.type, enabled=False):
            collectives.reduce_scatter(layer.bucket, output, gradients, 1 / divisor)
        return True
