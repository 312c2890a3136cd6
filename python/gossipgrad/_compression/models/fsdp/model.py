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

from ...._coded.tiles import WIDTHS
from ...decision.tuner import DDP_BITS
from ...setting import copy_place
from ...timing import StepTimer
from ...torch_private import is_in_backward
from ...transport.layout import find_replicas
from ...transport.network import Collective
from ...variants import Variant
from ..model import ShardedModel, eager
from . import layers
from .changes import ChangeWatch
from .collectives import ShardCollectives
from .copied_layer import CopiedLayer, shard_matrix
from .gathering import Gathering
from .weight_copy import MIN_BITS

_WAITING_METHODS = ("unshard", "wait_for_unshard", "post_backward")  # In these, FSDP makes the computing wait.
# The first forecast of what the copy adds to a step: for each layer, and as a factor on the codec's time.
_LAYER_SECONDS = 0.002
_CODEC_PASSES = 2


def _stepped_ids(optimizer: Any) -> set[int]:
    return {id(each) for group in optimizer.param_groups for each in group["params"]}


class FsdpModel(ShardedModel):
    """Codes FSDP's reduce-scatters, and lets a Gathering serve its all-gathers."""

    method = "FSDP"
    sends_weights = True
    recodes_sums = False
    round_trips = 2

    def __init__(self, root: Any, timer: StepTimer) -> None:
        modules = layers.modules_by_group(root)
        first = next(iter(modules))
        device = first.device if first.device.type != "cpu" else torch.device("cpu")
        parameters = [each for each in layers.sharded_parameters(root) if each.requires_grad]
        super().__init__(root, parameters, dist.group.WORLD, timer, device)
        self._layer_count = len(modules)
        gathering = Gathering(device)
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
        self._max_bucket_values = len(self.shard_group) * max(layer.shard_values for layer in gathering.layers)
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

    def codec_seconds(self, machines: list[list[int]]) -> float:
        return _CODEC_PASSES * super().codec_seconds(machines) + _LAYER_SECONDS * self._layer_count

    def variants(self, bits: int) -> set[Variant]:
        widths = [each for each in WIDTHS if each >= max(bits, MIN_BITS) and copy_place() != "off"]
        return super().variants(bits) | {Variant(self.ranks.device, torch.float32, each) for each in widths}

    def scratch_bytes(self, bits: int, machines: list[list[int]]) -> float:
        reordered = self._max_bucket_values * max(dtype.itemsize for dtype in self.dtypes)
        return reordered + super().scratch_bytes(bits, machines)

    def detach(self) -> None:
        self._collectives = None
        if gathering := self._gathering():
            gathering.detach()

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
        self._allow_late_terms(reducer.network, Collective.REDUCE_SCATTER)
        self._collectives = reducer

    def _copies(self) -> list[CopiedLayer]:
        return gathering.copies() if (gathering := self._gathering()) else []

    def _watches(self, stepped: set[int]) -> list[ChangeWatch]:
        watches = [watch for copied in self._copies() for watch in copied.watches]
        return [watch for watch in watches if any(id(record.sharded_param) in stepped for record in watch.records)]

    def before_update(self, optimizer: Any) -> None:
        for watch in self._watches(_stepped_ids(optimizer)):
            watch.before_update()

    def after_update(self, optimizer: Any) -> None:
        stepped = _stepped_ids(optimizer)
        for watch in self._watches(stepped):
            watch.after_update()
        for tensor in (each for copied in self._copies() for each in copied.tensors):
            parameter = tensor.record.sharded_param
            tensor.is_trained |= id(parameter) in stepped and parameter.requires_grad

    def remark(self) -> str:
        gathering = self._gathering()
        if not (gathering and gathering.copy_bytes and self._collectives):
            return ""
        pairs = [each for copied in self._copies() for each in copied.norms().items()]
        norms = [norm for tensor, pair in pairs if not (tensor.is_exact or tensor.is_new) for norm in pair]
        if not norms:
            return ". The weights travel exactly: they are small, pruned, or changed outside optimizer.step()"
        error = max(lag / size if size else 0 for lag, size in torch.stack(norms).view(-1, 2).tolist())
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
            share = len(output) * self.ranks.size / max(self.value_count, 1)
            rest, size = collectives.reduce_scatter(layer.bucket, output, gradients, 1 / divisor, share)
            self._late.add(records, output, rest, 1, size)
        return True
