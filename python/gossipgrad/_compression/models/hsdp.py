# SPDX-License-Identifier: Apache-2.0
"""A model of FSDP2 that has replicas: HSDP, or the replicate() that is built on FSDP2."""

from __future__ import annotations

import contextlib
import functools
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

import torch
import torch.distributed as dist
from torch import Tensor

from ..._base.wrapping import wrap
from ..._coded.tiles import Matrix
from ..transport.compressor import Compressor
from ..transport.ledger import Part
from ..transport.network import Collective
from ..transport.ranks import Ranks
from .fsdp.shard import shard_matrix
from .model import Needs, Observers
from .replicated import ReplicatedModel
from .sharded import ShardedModel, groups_of, ranks_along, states_by_group

if TYPE_CHECKING:
    from .fsdp.torch_types import FSDPParam, FSDPState

    _Gradients = tuple[list[FSDPParam], list[Tensor]]


def has_replicas(root: FSDPState) -> bool:
    return any(getattr(group.mesh_info, "replicate_mesh_size", 1) > 1 for group in states_by_group(root))


def _find_obstacle(root: FSDPState) -> str:
    states = states_by_group(root)
    first = next(iter(states))
    if not hasattr(root._modules[0], "set_custom_all_reduce"):
        return f"torch {torch.__version__} cannot replace the all-reduce of HSDP, as 2.16 can"
    for group, state in states.items():
        if any(ranks_along(group, kind) != ranks_along(first, kind) for kind in ("replicate", "shard")):
            return "the layers are replicated over different ranks"
        if len(ranks_along(group, "replicate")) * len(ranks_along(group, "shard")) < dist.get_world_size():
            return "with replicas, only a mesh of the shape (machines, GPUs of each) can be compressed"
        if any(record.sharded_param.device.type != group.device.type for record in group.fsdp_params):
            return "the model has replicas, and its parameters are offloaded"
        if not hasattr(group, "_take_unsharded_grads_to_reduce"):
            return f"the HSDP of torch {torch.__version__} is not supported"
        is_default = type(group._all_reduce_comm).__name__ == "DefaultAllReduce"
        if len(groups_of(state)) > 1 or group._all_reduce_hook or not is_default:
            return "the program has an all-reduce of its own"
    return ""


class HsdpModel(ShardedModel, ReplicatedModel):
    """Replaces the all-reduce that FSDP2 calls between the replicas, with each layer as a bucket."""

    def __init__(self, root: FSDPState, observers: Observers) -> None:
        super().__init__(root, observers)
        states = states_by_group(root)
        self._layer_count = len(states)
        self._reducing: list[FSDPParam] = []  # The parameters of the next all-reduce.
        self._obstacle = _find_obstacle(root)
        if self._obstacle:
            return
        first = next(iter(states))
        self.peers = Ranks(first._all_reduce_process_group, self.ranks.device)
        self._shard_group = ranks_along(first, "shard") if self._machine_shards() > 1 else None
        self._watch_passes(root)
        for index, (group, state) in enumerate(states.items()):
            module: Any = state._modules[0]
            module.set_custom_all_reduce(functools.partial(self._all_reduce, index))
            wrap(group, "_take_unsharded_grads_to_reduce", self._take_gradients)
            values = sum(each.padded_sharded_param_size.numel() for each in group.fsdp_params)
            self._max_bucket_values = max(self._max_bucket_values, self._machine_shards() * values)

    def _machine_shards(self) -> int:
        return self.ranks.size // self.peers.size

    def torch_load(self) -> tuple[float, float]:
        value_bytes = min(dtype.itemsize for dtype in self.dtypes)
        return value_bytes * self.value_count / self._machine_shards(), self._layer_count

    def may_begin_in_pass(self) -> bool:
        return bool(self.parameters) and self._will_reduce() and not self.syncs_in_backward

    def attach(self, compressor: Compressor, needs: Needs) -> None:
        super().attach(compressor, needs)
        self._allow_late_terms(needs, compressor.network, Collective.ALL_REDUCE)

    def _take_gradients(self, original: Callable[[], _Gradients]) -> _Gradients:
        """FSDP's hook gets only a flat buffer, which lacks the parameters that the pass has not used."""
        taken = original()
        self._reducing = taken[0]
        return taken

    def _matrices(self, parameters: list[Tensor]) -> list[Matrix]:
        return [shard_matrix(each) for each in self._reducing]

    def _all_reduce(
        self, index: int, tensor: Tensor, group: dist.ProcessGroup, op: Any, async_op: bool = False
    ) -> dist.Work | None:
        self._before_reduction()
        reducer = self._active_reducer() if op in (dist.ReduceOp.AVG, dist.ReduceOp.SUM) else None
        is_exposed = reducer.network.blocks_host if reducer else tensor.is_cpu
        work = None
        with self._timer.waiting() if is_exposed else contextlib.nullcontext():
            if reducer:
                bucket = self._bucket(reducer, index, [each.sharded_param for each in self._reducing], tensor)
                mean, size = reducer.start_apart(
                    bucket, tensor, len(tensor) * self._machine_shards() / self.value_count
                )
                factor = group.size() if op == dist.ReduceOp.SUM else 1
                self._late.add(self._reducing, tensor.zero_(), mean, factor, size)
            else:
                self._ledger.note_torch(Part.GRADIENTS, self._ring_bytes(tensor.nbytes))
                work = dist.all_reduce(tensor, op, group, async_op)
        self._reducing = []
        return work
