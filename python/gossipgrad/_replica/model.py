# SPDX-License-Identifier: Apache-2.0
"""Sorts a model's tensors into trained, averaged, frozen and other ones, and refuses what a job cannot train."""

import functools
import gc
import hashlib
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import chain
from typing import Any, Optional

import torch

from .._base import dtensor, files
from .._base.errors import UsageError, require_flag
from .._protocol.group import Group

Optimizers = Sequence[torch.optim.Optimizer]
_REFUSED = {
    "FullyShardedDataParallel": "use torch.distributed.fsdp.fully_shard() instead",
    "SyncBatchNorm": "it would wait for all workers in every layer. Use BatchNorm or GroupNorm",
    "UninitializedTensorMixin": "a lazy module has no shape yet. Run one forward pass before the training loop",
}


def plain(name: str) -> str:
    """The name that a tensor has without torch.compile."""
    return name.replace("_orig_mod.", "")


@dataclass(frozen=True)
class Overrides:
    """The keyword arguments of gossipgrad.join(), which the adapters take too.

    docs/reference/script-rules.md#guesses explains them.
    """

    reseed: bool = True
    adam_correction: bool = True
    weight_copies: Optional[Sequence[str]] = None
    keep_zeros: bool = True

    def __post_init__(self) -> None:
        require_flag("adam_correction", self.adam_correction)
        require_flag("keep_zeros", self.keep_zeros)
        keys = () if self.weight_copies is None else self.weight_copies
        if not isinstance(keys, (list, tuple)) or not all(isinstance(key, str) for key in keys):
            raise UsageError(f"weight_copies must be None or a list of keys of optimizer.state, not {keys!r}")


class Model:
    """The model as it is when training begins."""

    def __init__(self, module: torch.nn.Module, optimizers: Optimizers, group: Group, overrides: Overrides) -> None:
        self.module, self.optimizers, self.group, self.overrides = module, optimizers, group, overrides
        self.is_sharded = any(map(dtensor.is_fsdp, module.modules()))
        self.reshard()
        for name, part in chain(module.named_modules(), module.named_parameters(), module.named_buffers()):
            dtensor.require_rows(name, part)
            for kind in type(part).__mro__:
                if kind.__name__ in _REFUSED and not (kind is torch.nn.SyncBatchNorm and group.size > 1):
                    raise UsageError(f"{name or 'the model'} is a {type(part).__name__}: {_REFUSED[kind.__name__]}")
        self._parameters = {plain(name): parameter for name, parameter in module.named_parameters()}
        self.names = {id(parameter): name for name, parameter in self._parameters.items()}
        self.weights = {name: p for name, p in self._parameters.items() if p.requires_grad and p.numel()}
        if not self.weights:
            raise UsageError("the model has no parameter with requires_grad=True")
        self.frozen = {name: p for name, p in self._parameters.items() if name not in self.weights and p.numel()}
        self._owners = {
            plain(f"{prefix}.{key}" if prefix else key): (layer, key)
            for prefix, layer in module.named_modules()
            for key in ("running_mean", "running_var")
            if getattr(layer, "track_running_stats", False) and getattr(layer, key, None) is not None
        }
        self.statistics = {name: getattr(layer, key) for name, (layer, key) in self._owners.items()}
        self._refuse_overlaps()
        self.verify()

    @property
    def device(self) -> torch.device:
        return next(iter(self.weights.values())).device

    @functools.cached_property
    def wrappers(self) -> list[Any]:
        """Each DistributedDataParallel around a part of it. They cannot be reached from the model."""
        if not (torch.distributed.is_available() and torch.distributed.is_initialized()):
            return []
        found = [item for item in gc.get_objects() if issubclass(type(item), torch.nn.parallel.DistributedDataParallel)]
        return [item for item in found if any(id(parameter) in self.names for parameter in item.parameters())]

    def reshard(self) -> None:
        if self.is_sharded:
            dtensor.reshard(self.module)

    def verify(self) -> None:
        """Fails if the script trains anything that the job does not know of."""
        self.reshard()
        if {id(parameter) for parameter in self.module.parameters()} != self.names.keys():
            present = {id(p): plain(name) for name, p in self.module.named_parameters()}
            named = {**self.names, **present}
            raise _replaced(next(name for key, name in named.items() if (key in present) != (key in self.names)))
        for name, (layer, key) in self._owners.items():
            if getattr(layer, key) is not self.statistics[name]:
                raise _replaced(name)
        for name, parameter in self.frozen.items():
            if parameter.requires_grad:
                raise UsageError(
                    f"{name} was unfrozen after training began, and frozen parameters are not exchanged. "
                    "Leave it trainable until the loop has begun, and freeze it inside the loop"
                )
        for optimizer in self.optimizers:
            for index, group in enumerate(optimizer.param_groups):
                for parameter in group["params"]:
                    if id(parameter) not in self.names:
                        raise UsageError(
                            f"group {index} of {type(optimizer).__name__} has a parameter of shape "
                            f"{list(parameter.shape)} that is not in the model, so it would not be exchanged. "
                            "Pass all modules to gossipgrad.join() in one torch.nn.ModuleDict"
                        )

    def checksum(self, frozen: bool) -> str:
        """Covers the layouts, which must agree since workers mix memory, and on request the frozen parameters."""
        digest = hashlib.sha256()
        for name, parameter in self.frozen.items() if frozen else ():
            for part in files.content(_storable({name: parameter})):
                digest.update(part)
        for name, weight in self.weights.items():
            if not weight.is_contiguous():
                digest.update(f"{name}{weight.stride()}".encode())
        return digest.hexdigest()

    def whole(self) -> dict[str, torch.Tensor]:
        return _storable({plain(name): value for name, value in self.module.state_dict().items()})

    def other_buffers(self) -> dict[str, torch.Tensor]:
        """Without those of persistent=False, which torch does not count as state either."""
        state = self.module.state_dict(keep_vars=True)
        averaged = {id(tensor) for tensor in self.statistics.values()}
        return {plain(name): b for name, b in self.module.named_buffers() if name in state and id(b) not in averaged}

    def with_extra_state(self) -> dict[str, torch.nn.Module]:
        default = torch.nn.Module.get_extra_state
        return {plain(f"{n}."): m for n, m in self.module.named_modules() if type(m).get_extra_state is not default}

    def _refuse_overlaps(self) -> None:
        """Moving two parameters on the same memory would untie them."""
        spans = []
        for name, p in {**self.weights, **self.frozen}.items():
            if p.is_meta:
                raise UsageError(f"{name} is on the meta device: load the model before the training loop")
            if p.layout == torch.strided and not dtensor.is_sharded(p) and p.data_ptr():
                length = 1 + sum((size - 1) * p.stride(i) for i, size in enumerate(p.shape))
                spans.append((str(p.device), p.data_ptr(), p.data_ptr() + length * p.element_size(), name))
        last = ("", 0, "")
        for device, start, end, name in sorted(spans):
            if device == last[0] and start < last[1] and (name in self.weights or last[2] in self.weights):
                raise UsageError(
                    f"{last[2]} and {name} are different Parameters on the same memory. "
                    "Tie them by assigning the Parameter itself, as in `head.weight = embedding.weight`"
                )
            last = max(last, (device, end, name))


def _replaced(name: str) -> UsageError:
    return UsageError(
        f"{name} was added, removed or replaced after training began, for example by load_state_dict(assign=True) "
        "or .to(). Do that before the training loop"
    )


def _storable(state: dict[str, Any]) -> dict[str, torch.Tensor]:
    tensors = {name: value.detach() for name, value in state.items() if isinstance(value, torch.Tensor)}
    dense = {name: t if t.layout == torch.strided else t.to_dense() for name, t in tensors.items()}
    return {name: torch.view_as_real(t) if t.dtype == torch.complex128 else t for name, t in dense.items()}
