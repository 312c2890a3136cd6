# SPDX-License-Identifier: Apache-2.0
"""A model that FSDP2 shards over several machines. FSDP's own collectives run until a Training attaches it."""

from __future__ import annotations

import contextlib
import functools
import itertools
import weakref
from collections.abc import Callable, Hashable
from typing import TYPE_CHECKING, Any

import torch
import torch.distributed as dist
from torch import Tensor
from torch.optim import Optimizer

from ...._base.wrapping import wrap
from ...._coded.tiles import WIDTHS
from ...setting import copy_place
from ...transport.compressor import Compressor
from ...transport.layout import Layout, find_replicas
from ...transport.ledger import Part
from ...transport.network import Collective, Network
from ...transport.ranks import Ranks
from ...variants import Variant
from ..model import Needs, Observers, Role
from ..sharded import ShardedModel, states_by_group
from . import layers
from .changes import ChangeWatch
from .collectives import ShardCollectives
from .copied_layer import CopiedLayer
from .gathering import Gathering
from .shard import shard_matrix
from .weight_copy import MIN_BITS

if TYPE_CHECKING:
    from .torch_types import FSDPParam, FSDPState

_WAITING_METHODS = ("unshard", "wait_for_unshard", "post_backward")  # In these, FSDP makes the computing wait.
# The first forecast of what the copy adds to a step: for each layer, and as a factor on the codec's time.
_LAYER_SECONDS = 0.002
_CODEC_PASSES = 2


def _stepped_ids(optimizer: Optimizer) -> set[int]:
    return {id(each) for group in optimizer.param_groups for each in group["params"]}


class FsdpModel(ShardedModel):
    """Codes FSDP's reduce-scatters, and lets a Gathering serve its all-gathers."""

    method = "FSDP"
    sends_weights = True
    recodes_sums = False
    round_trips = 2
    _numbers = itertools.count()

    def __init__(self, root: FSDPState, observers: Observers) -> None:
        super().__init__(root, observers)
        states = states_by_group(root)
        self._layer_count = len(states)
        gathering = Gathering(self.ranks, self._ledger)
        self._gathering = weakref.ref(gathering)  # It leads to the model, whose hooks own it.
        self._collectives: ShardCollectives | None = None
        self._has_equal_layouts = True
        self._stepped: set[int] = set()  # The ids of the parameters that torch's optimizers have stepped.
        self._obstacle = layers.find_obstacle(root)
        if self._obstacle:
            return
        self.number = next(self._numbers)  # It is equal on all ranks.
        self.peers = Ranks(next(iter(states))._all_gather_process_group, self.ranks.device)
        self._shard_group = layers.shard_ranks(next(iter(states)))
        for group, state in states.items():
            gathering.layers.append(layers.Layer(state._modules[0], group, gathering.gather, self._reduce_scatter))
            for name in _WAITING_METHODS:
                setattr(group, name, functools.partial(self._timed, getattr(group, name)))
        self._max_bucket_values = self.peers.size * max(layer.shard_values for layer in gathering.layers)
        self._watch_passes(root)
        wrap(root, "_register_pre_backward_hook", self._end_forward)
        module: Any = root._modules[0]
        module.register_load_state_dict_post_hook(self._after_load)

    def obstacle(self) -> str:
        if any(each.is_complex() for each in self.parameters):
            return "the model has complex parameters"
        return super().obstacle()

    def _find_layout(self, is_forced: bool) -> Layout:
        return Layout.of_shards(find_replicas(self.ranks, None, is_forced), self.ranks.gather(self._shard_group))

    @property
    def kind(self) -> Hashable:
        return ShardCollectives, tuple(self._shard_group)

    def new_compressor(self, network: Network) -> ShardCollectives:
        return ShardCollectives(network, self._shard_group)

    def torch_load(self) -> tuple[float, float]:
        """An all-gather and a reduce-scatter each cost half an all-reduce. The backward pass may need no all-gather."""
        gathering = self._gathering()
        gathered = sum(gathering.used.values()) if gathering else 0
        reduced = min(dtype.itemsize for dtype in self.dtypes) * self.value_count * self.peers.size / self.ranks.size
        return (gathered + reduced) / 2, self._layer_count

    def may_begin_in_pass(self) -> bool:
        return bool(self.parameters) and not self.syncs_in_backward

    def take_use(self) -> bool:
        """Returns whether it has gathered weights since the last call."""
        if (gathering := self._gathering()) and gathering.has_gathered:
            gathering.has_gathered = False
            return True
        return False

    def before_forward(self) -> None:
        super().before_forward()
        self._timer.has_inferred |= not torch.is_grad_enabled()
        if gathering := self._gathering():
            gathering.before_forward()

    def _end_forward(self, original: Callable[[object], object], output: object) -> object:
        self._settle_copy()
        return original(output)

    def _settle_copy(self) -> None:
        if gathering := self._gathering():
            gathering.after_forward()

    def _after_load(self, *_: object) -> None:
        self._settle_copy()  # The last forward pass may have raised.
        for tensor in (each for copied in self._copies() for each in copied.tensors):
            tensor.shard.awaits_update = False

    def codec_seconds(self) -> float:
        return _CODEC_PASSES * super().codec_seconds() + _LAYER_SECONDS * self._layer_count

    def variants(self, bits: int) -> set[Variant]:
        widths = [each for each in WIDTHS if each >= max(bits, MIN_BITS) and copy_place() != "off"]
        return super().variants(bits) | {Variant(self.ranks.device, torch.float32, each) for each in widths}

    def scratch_bytes(self, bits: int) -> float:
        reordered = self._max_bucket_values * max(dtype.itemsize for dtype in self.dtypes)
        return reordered + super().scratch_bytes(bits)

    def detach(self) -> None:
        self._collectives = None
        if gathering := self._gathering():
            gathering.detach()

    @property
    def is_attached(self) -> bool:
        return self._collectives is not None

    def attach(self, compressor: Compressor, needs: Needs) -> None:
        assert isinstance(compressor, ShardCollectives)
        # Each rank frees a dropped model at another time.
        gathering = self._gathering()
        if not self.is_attached:
            records = [record for layer in gathering.layers for record in layer.group.fsdp_params] if gathering else []
            layouts = set(self.ranks.gather(hash(tuple(map(shard_matrix, records))) if gathering else None))
            if None in layouts:
                return
            self._has_equal_layouts = len(layouts) == 1
        if gathering:
            gathering.attach(compressor, self.role is Role.TRAINED)
        self._allow_late_terms(needs, compressor.network, Collective.REDUCE_SCATTER)
        self._collectives = compressor

    def _copies(self) -> list[CopiedLayer]:
        return gathering.copies() if (gathering := self._gathering()) else []

    def _watches(self, stepped: set[int]) -> list[ChangeWatch]:
        watches = [watch for copied in self._copies() for watch in copied.watches]
        return [watch for watch in watches if any(id(each.record.sharded_param) in stepped for each in watch.shards)]

    def before_update(self, optimizer: Optimizer) -> None:
        self._settle_copy()  # The last forward pass may have raised.
        for watch in self._watches(_stepped_ids(optimizer)):
            watch.before_update()

    def after_update(self, optimizer: Optimizer) -> None:
        stepped = _stepped_ids(optimizer)
        self._stepped |= stepped
        for watch in self._watches(stepped):
            watch.after_update()
            for shard in watch.shards:
                shard.awaits_update &= id(shard.record.sharded_param) not in stepped

    def whole(self, parameter: Tensor) -> Tensor | None:
        """Returns the result of its full_tensor(), or None to leave that to torch."""
        return gathering.whole(parameter) if (gathering := self._gathering()) else None

    def norm_of(self, gradients: list[Any]) -> Tensor | None:
        """Returns the 2-norm of gradients of its own, or None to leave that to torch. Every rank must call this.

        It takes one hop, where torch's all-reduce would go round a ring of all ranks.
        """
        collectives = self._collectives
        if not (collectives and self.has_coded and collectives.network.blocks_host and gradients):
            return None
        own = {id(each.grad) for each in self.parameters}
        if not all(id(each) in own and [place.is_shard() for place in each.placements] == [True] for each in gradients):
            return None
        dtype = functools.reduce(torch.promote_types, {each.dtype for each in gradients})
        with torch.no_grad():
            shards = [each.to_local() for each in gradients]
            norms = torch.stack(torch._foreach_norm(shards, 2, torch.promote_types(dtype, torch.float32)))
            squares = collectives.total(norms.double().square().sum().to(self.ranks.device))
            norm: Tensor = gradients[0].from_local(squares.sqrt().to(dtype), gradients[0].device_mesh, run_check=False)
            return norm.to(shards[0].device)

    def remark(self) -> str:
        gathering = self._gathering()
        if not (gathering and gathering.copy_bytes and self._collectives):
            return ""
        pairs = [each for copied in self._copies() for each in copied.norms().items()]
        norms = [norm for tensor, pair in pairs if not (tensor.is_exact or tensor.is_new) for norm in pair]
        if not norms:
            return ". The weights travel exactly: they are small, pruned, or edited in each step"
        error = max(lag / size if size else 0 for lag, size in torch.stack(norms).view(-1, 2).tolist())
        return f". The copy of the weights is within {100 * error:.2g}% of each of this rank's shards"

    def _timed(self, method: Any, *args: Any, **kwargs: Any) -> Any:
        with contextlib.nullcontext() if self.role is Role.LEFT or self._is_captured() else self._timer.waiting():
            return method(*args, **kwargs)

    def _is_exact(self, record: FSDPParam) -> bool:
        """Ranks that hold the same shard add the same noise only if it has the same place in their buckets."""
        spec = record._sharding_spec
        is_replicated = any(place.is_replicate() for place in spec.placements)
        return not self._has_equal_layouts and (is_replicated or spec.mesh.size() < self.ranks.size)

    def _reduce_scatter(self, layer: layers.Layer, output: Tensor, gradients: Tensor, op: Any) -> bool:
        self._before_reduction()
        records = layer.reduction.records
        for shard in layer.shards:
            if shard.record in records:
                shard.is_trained = True
                shard.awaits_update = id(shard.record.sharded_param) not in self._stepped
        collectives = self._collectives
        is_known = 0 < len(output) == sum(record.padded_sharded_param_size.numel() for record in records)
        if not (collectives and self._codes_with(collectives) and is_known):
            layer.bucket = None
            self._ledger.note_torch(Part.GRADIENTS, output.nbytes * self.ranks.size)
            return False
        key = collectives.bits, list(map(id, records))
        if layer.bucket is None or layer.bucket_key != key:
            shards = [shard_matrix(record)._replace(is_exact=self._is_exact(record)) for record in records]
            layer.bucket = collectives.new_bucket([record.sharded_param for record in records], shards)
            layer.bucket_key = key
        if op == dist.ReduceOp.AVG:
            divisor: float = len(gradients) // len(output)
        else:
            divisor = 1 if op == dist.ReduceOp.SUM else layer.group.gradient_divide_factor or 1
        self.has_coded = True
        self._ledger.note_replaced(output.nbytes * self.ranks.size)
        self._ledger.note_exact(Part.EXACT_GRADIENTS, layer.bucket.exact_bytes * self.ranks.size)
        with torch.autocast(output.device.type, enabled=False):
            share = len(output) * self.ranks.size / max(self.value_count, 1)
            rest, size = collectives.reduce_scatter(layer.bucket, output, gradients, 1 / divisor, share)
            self._late.add(records, output, rest, 1, size)
        return True
