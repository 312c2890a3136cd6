# SPDX-License-Identifier: Apache-2.0
"""Enters the collectives of an FSDP2 model's layers. A *layer* is what one fully_shard() call has made.

Those hooks get only flat buffers, so this also reads FSDP's private *records* of the parameters in them.
"""

from __future__ import annotations

import dataclasses
import functools
import sys
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

import torch
import torch.distributed as dist
from torch import Tensor

from ...._base.wrapping import Original, wrap
from ..sharded import groups_of, ranks_along, states_by_group
from .copied_layer import CopiedLayer
from .shard import Shard

if TYPE_CHECKING:
    from ...._coded.shards import CodedScatter
    from ...transport.compressor import Bucket
    from .torch_types import FSDPParam, FSDPParamGroup, FSDPState


def shard_ranks(group: FSDPParamGroup) -> list[int]:
    return ranks_along(group, "shard")


def find_obstacle(root: FSDPState) -> str:
    """Returns why a model without replicas cannot be served, or an empty text."""
    if not hasattr(root._modules[0], "set_custom_all_gather"):
        return f"torch {torch.__version__} cannot replace FSDP's collectives: upgrade to 2.9 or later"
    states = states_by_group(root)
    if max(each._sharding_spec.mesh.size() for group in states for each in group.fsdp_params) < dist.get_world_size():
        return "FSDP's mesh has only some of the ranks, as under pipeline parallelism"
    for group, state in states.items():
        if len(groups_of(state)) > 1 or shard_ranks(group) != shard_ranks(next(iter(states))):
            return "the layers are sharded over different ranks, as under expert parallelism"
        if len(shard_ranks(group)) == 1:
            return "FSDP shards over one rank, and other traffic uses the link"
        kinds = type(group._all_gather_comm).__name__, type(group._reduce_scatter_comm).__name__
        if kinds != ("DefaultAllGather", "DefaultReduceScatter") or group._all_reduce_hook:
            return "the program has given FSDP collectives of its own"
    return ""


@dataclasses.dataclass
class _Collective:
    """Has the form of FSDP's AllGather and ReduceScatter. `serve` returns False to leave a call to FSDP's own."""

    original: Any
    serve: Callable[..., bool]
    records: list[FSDPParam] = dataclasses.field(default_factory=list)  # Of the gradients in the next reduce-scatter.

    def allocate(self, *args: Any, **kwargs: Any) -> Any:
        return self.original.allocate(*args, **kwargs)

    def __call__(self, output_tensor: Tensor, input_tensor: Tensor, group: dist.ProcessGroup, **options: Any) -> Any:
        if self.serve(output_tensor, input_tensor, *([options["op"]] if "op" in options else [])):
            return None
        return self.original(output_tensor, input_tensor, group, **options)


def _note_records(original: Original, records: list[FSDPParam], *args: Any, **kwargs: Any) -> Any:
    for argument in (*args, *kwargs.values()):
        if isinstance(argument, _Collective):
            argument.records = records
    return original(records, *args, **kwargs)


@functools.cache
def _watch_reductions(module_name: str) -> None:
    """A reduce-scatter lacks the parameters that its pass has not used, and only its caller knows which."""
    wrap(sys.modules[module_name], "foreach_reduce", _note_records)


class Layer:
    """The state for one layer. FSDP owns it through the hooks, so it ends with the model."""

    def __init__(
        self, module: Any, group: FSDPParamGroup, gather: Callable[..., bool], reduce: Callable[..., bool]
    ) -> None:
        self.group = group
        self.copied: CopiedLayer | None = None
        self.shards: list[Shard] = []  # It is empty unless the layer is to have a copy.
        self.bucket: Bucket[CodedScatter] | None = None
        self.bucket_key: object = None  # What the bucket was made for.
        self.reduction = _Collective(group._reduce_scatter_comm, functools.partial(reduce, self))
        _watch_reductions(type(group).__module__)
        module.set_custom_all_gather(_Collective(group._all_gather_comm, functools.partial(gather, self)))
        module.set_custom_reduce_scatter(self.reduction)

    @property
    def shard_values(self) -> int:
        return sum(each.padded_sharded_param_size.numel() for each in self.group.fsdp_params)

    @property
    def shard_bytes(self) -> int:
        return sum(shard.gathered_bytes for shard in self.shards)
