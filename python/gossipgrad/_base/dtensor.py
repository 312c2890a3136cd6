# SPDX-License-Identifier: Apache-2.0
"""The rows of a DTensor that this process holds. Each function takes a plain tensor too."""

import math
import sys
from typing import Any, cast

import torch

from .errors import UsageError, VersionError


def is_sharded(tensor: object) -> bool:
    return isinstance(tensor, torch.Tensor) and hasattr(tensor, "placements")


def is_fsdp(module: torch.nn.Module) -> bool:
    return isinstance(module, getattr(sys.modules.get("torch.distributed.fsdp"), "FSDPModule", ()))


def reshard(module: torch.nn.Module) -> None:
    """After a forward pass alone, FSDP's root has other parameters, and ignores writes to its shards."""
    if "torch.distributed.fsdp" in sys.modules:
        layer: Any
        for layer in filter(is_fsdp, module.modules()):
            layer.reshard()


def require_rows(name: str, tensor: Any) -> None:
    if is_sharded(tensor) and torch.__version__ < "2.6":
        raise VersionError(f"{name} is a DTensor, which needs torch 2.6 or newer in a job, not {torch.__version__}")
    if is_sharded(tensor) and not (len(tensor.placements) == 1 and tensor.placements[0].is_shard(0)):
        raise UsageError(f"{name} is placed as {tensor.placements}, but a group takes only fully_shard() on a 1-D mesh")


def local(tensor: Any) -> torch.Tensor:
    return cast(torch.Tensor, tensor.detach().to_local() if is_sharded(tensor) else tensor.detach())


def shard(tensor: Any) -> Any:
    """local() without its detach(), which DTensor dispatches slowly. Under no_grad() this is only a look-up."""
    return tensor.to_local() if is_sharded(tensor) else tensor


def shard_size(tensor: Any) -> int:
    """The values in a full shard. The last ones may have fewer."""
    processes = tensor.device_mesh.size() if is_sharded(tensor) else 1
    return int(-(-tensor.shape[0] // processes) * math.prod(tensor.shape[1:]))


def first_value(tensor: Any) -> int:
    """Where local() begins in the whole, in row-major order."""
    if not is_sharded(tensor) or not tensor.placements[0].is_shard(0):
        return 0
    return int(min(tensor.numel(), shard_size(tensor) * tensor.device_mesh.get_local_rank()))


def part_of(whole: torch.Tensor, tensor: torch.Tensor) -> torch.Tensor:
    """The values of `whole` that local(tensor) stands for."""
    if not is_sharded(tensor):
        return whole
    return whole.reshape(-1).narrow(0, first_value(tensor), local(tensor).numel()).view(local(tensor).shape)


def gathered(tensor: Any) -> torch.Tensor:
    """All processes of the group must call it."""
    if not is_sharded(tensor):
        return cast(torch.Tensor, tensor.detach())
    # NCCL cannot gather the shards of a CPUOffloadPolicy where they are.
    return cast(torch.Tensor, tensor.detach().to(tensor.device_mesh.device_type).full_tensor())


def assign(tensor: torch.Tensor, whole: torch.Tensor) -> torch.Tensor:
    local(tensor).copy_(local(whole) if is_sharded(whole) else part_of(whole, tensor))
    return tensor
