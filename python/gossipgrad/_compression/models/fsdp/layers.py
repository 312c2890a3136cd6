# SPDX-License-Identifier: Apache-2.0
"""Finds the layers of an FSDP2 model, and enters FSDP's hooks. A *layer* is what one fully_shard() call has made.

Those hooks get only flat buffers, so this also reads FSDP's private *records* of the parameters in them.
"""

from __future__ import annotations

import dataclasses
import functools
import gc
import sys
from collections.abc import Callable
from typing import Any

import torch
import torch.distributed as dist
from torch import Tensor

from ...._base.dtensor import is_fsdp
from ...._base.wrapping import wrap
from .copied_layer import CopiedLayer, gathered_dtype


def groups_of(module: Any) -> list[Any]:
    state = module._get_fsdp_state()
    groups = state._fsdp_param_groups if hasattr(state, "_fsdp_param_groups") else [state._fsdp_param_group]
    return [group for group in groups if group]


def modules_by_group(root: Any) -> dict[Any, Any]:
    return {group: module for module in filter(is_fsdp, root.modules()) for group in groups_of(module)}


def sharded_parameters(root: Any) -> list[Any]:
    """Returns them also while the model's own attributes are gathered ones."""
    return [record.sharded_param for group in modules_by_group(root) for record in group.fsdp_params]


def find_roots(parameter_ids: list[int]) -> list[Any]:
    """Returns the models of an optimizer's parameters that have run a pass, in the same order on all ranks.

    fully_shard() has no hook that would announce a model. If the parameters are master weights, it returns the only
    model that can train.
    """
    gc.collect()  # Otherwise some ranks would still find a dropped model.
    kind = getattr(sys.modules.get("torch.distributed.fsdp"), "FSDPModule", ())
    roots = [each for each in gc.get_objects() if issubclass(type(each), kind) and each._get_fsdp_state()._is_root]
    root_of = {id(each): root for root in roots for each in sharded_parameters(root) if each.requires_grad}
    trainable = set(root_of.values())
    owners = dict.fromkeys(root_of[each] for each in parameter_ids if each in root_of)
    return list(trainable if len(trainable) == 1 else owners)


def has_replicas(root: Any) -> bool:
    return any(getattr(group.mesh_info, "replicate_mesh_size", 1) > 1 for group in modules_by_group(root))


def shard_ranks(group: Any) -> list[int]:
    return dist.get_process_group_ranks(group.mesh_info.shard_process_group)


def find_obstacle(root: Any) -> str:
    """Returns why a model without replicas cannot be served, or an empty text."""
    if not hasattr(root, "set_custom_all_gather"):
        return f"torch {torch.__version__} cannot replace FSDP's collectives: upgrade to 2.9 or later"
    if max(each.device_mesh.size() for each in sharded_parameters(root)) < dist.get_world_size():
        return "FSDP's mesh has only some of the ranks, as under pipeline parallelism"
    modules = modules_by_group(root)
    for group, module in modules.items():
        if len(groups_of(module)) > 1 or shard_ranks(group) != shard_ranks(next(iter(modules))):
            return "the layers are sharded over different ranks, as under expert parallelism"
        kinds = type(group._all_gather_comm).__name__, type(group._reduce_scatter_comm).__name__
        if kinds != ("DefaultAllGather", "DefaultReduceScatter") or group._all_reduce_hook:
            return "the program has given FSDP collectives of its own"
    return ""


@dataclasses.dataclass
class _Collective:
    """Has the form of FSDP's AllGather and ReduceScatter. `serve` returns False to leave a call to FSDP's own."""

    original: Any
    serve: Callable[..., bool]
    records: list[Any] = dataclasses.field(default_factory=list)  # Of the gradients in the next reduce-scatter.

    def allocate(self, *args: Any, **kwargs: Any) -> Any:
        return self.original.allocate(*args, **kwargs)

    def __call__(self, output_tensor: Tensor, input_tensor: Tensor, group: Any, **options: Any) -> Any:
        if self.serve(output_tensor, input_tensor, *([options["op"]] if "op" in options else [])):
            return None
        return self.original(output_tensor, input_tensor, group, **options)


def _note_records(original: Any, records: list[Any], *args: Any, **kwargs: Any) -> Any:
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

    def __init__(self, module: Any, group: Any, gather: Callable[..., bool], reduce: Callable[..., bool]) -> None:
        self.group = group
        self.copied: CopiedLayer | None = None
        self.bucket: Any = None
        self.bucket_key: object = None  # What the bucket was made for.
        self.reduction = _Collective(group._reduce_scatter_comm, functools.partial(reduce, self))
        _watch_reductions(type(group).__module__)
        module.set_custom_all_gather(_Collective(group._all_gather_comm, functools.partial(gather, self)))
        module.set_custom_reduce_scatter(self.reduction)

    @property
    def is_plain(self) -> bool:
        """Says whether FSDP gathers the shards as they are. Float8 and 4-bit weights have a form of their own."""
        return all(
            type(record._sharded_param_data) is Tensor
            and len(record._sharded_param_data) == record.padded_sharded_param_size.numel()
            and not hasattr(record._sharded_local_tensor, "fsdp_pre_all_gather")
            for record in self.group.fsdp_params
        )

    @property
    def shard_values(self) -> int:
        return sum(each.padded_sharded_param_size.numel() for each in self.group.fsdp_params)

    @property
    def shard_bytes(self) -> int:
        return sum(len(each._sharded_param_data) * gathered_dtype(each).itemsize for each in self.group.fsdp_params)
