# SPDX-License-Identifier: Apache-2.0
"""A replica without a worker, and a count of the kernels that a GPU would launch for it."""

import mmap
from itertools import accumulate

import torch
from torch.utils._python_dispatch import TorchDispatchMode

from gossipgrad._protocol.group import Group
from gossipgrad._replica.model import Model, Overrides
from gossipgrad._replica.replica import Replica


def replica_of(model: torch.nn.Module, **overrides: bool) -> Replica:
    replica = Replica(Model(model, [torch.optim.SGD(model.parameters())], Group(), Overrides(**overrides)))
    *offsets, size = accumulate((4 * weight.numel() for weight in model.parameters()), initial=0)
    replica.share(mmap.mmap(-1, size), offsets, [])
    return replica


def is_fused(name: str, first: list[torch.Tensor], second: list[torch.Tensor]) -> bool:
    """The conditions of ATen/native/ForeachUtils.h, and for a copy those of cuda/ForeachBinaryOpList.cu."""
    alike = [first, second] if name == "_foreach_copy_" else [first + second]
    return (
        all(len({tensor.dtype for tensor in tensors}) == 1 for tensors in alike)
        and len({tensor.device for tensor in first + second}) == 1
        and all(a.shape == b.shape and a.stride() == b.stride() == (1,) for a, b in zip(first, second, strict=True))
    )


class Kernels(TorchDispatchMode):
    """Also fails on an operation that would wait for a GPU."""

    def __init__(self) -> None:
        super().__init__()
        self.count = 0
        self.collectives: list[str] = []

    def __torch_dispatch__(self, function, types, args=(), kwargs=None):
        if any(hasattr(kind, "placements") for kind in types):
            return NotImplemented  # DTensor then dispatches its local operations and collectives
        name = function.overloadpacket.__name__
        assert name not in ("_local_scalar_dense", "nonzero", "equal")
        if "c10d" in function.namespace:
            self.collectives.append(name)
        elif name.startswith("_foreach"):
            self.count += 1 if is_fused(name, *args[:2]) else len(args[0])
        elif not function.is_view and "empty" not in name:
            self.count += 1
        return function(*args, **(kwargs or {}))
