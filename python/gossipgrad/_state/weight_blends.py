# SPDX-License-Identifier: Apache-2.0
"""Refuses a moving average of the weights that the job could not store, such as one in a dict of tensors.

From the job's first update to the end of that step, a TorchFunctionMode follows the weights through the script's
arithmetic. A blend is a tensor to which a weight, or a share of one, has been added.
"""

from __future__ import annotations

import contextlib
import enum
import weakref
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

import torch
from torch.overrides import TorchFunctionMode, has_torch_function

from .._base import safetensors
from .._base.errors import UsageError
from .._optim.hooks import eager
from .._replica.broadcast import tensors_of
from .._replica.model import Model
from .resume_state import Stateful

_SCALINGS = ("mul", "rmul", "div", "truediv")
_COPIES = ("clone", "copy", "to", "cpu", "float", "double")
_SUMS = ("add", "radd", "sub", "lerp")


class _Kind(enum.IntEnum):
    PLAIN = enum.auto()  # A weight, a copy, or a difference from one.
    SCALED = enum.auto()
    BLEND = enum.auto()


class _Origin(NamedTuple):
    kind: _Kind
    weight: str
    storage: weakref.ref[torch.UntypedStorage]


def _is_dense(value: object) -> bool:
    return type(value) in (torch.Tensor, torch.nn.Parameter) and getattr(value, "layout", None) == torch.strided


class _Follower(TorchFunctionMode):
    """Notes by address which tensors stem from which weight."""

    def __init__(self, weights: Mapping[str, torch.Tensor]) -> None:
        super().__init__()
        self._shapes = {name: weight.shape for name, weight in weights.items()}
        self.origins: dict[int, _Origin] = {}
        for name, weight in weights.items():
            self._note(weight, _Kind.PLAIN, name)

    def __torch_function__(self, func: Callable[..., Any], _: Any, args: Any = (), kwargs: Any = None) -> Any:
        result = func(*args, **(kwargs or {}))
        if not torch.compiler.is_compiling():
            name = getattr(func, "__name__", "").removeprefix("_foreach_")
            if name.strip("_") in (*_SCALINGS, *_COPIES, *_SUMS):
                with contextlib.suppress(RuntimeError):  # The tensors inside torch.func have no address.
                    self._follow(name, args, result, "alpha" in (kwargs or ()))
        return result

    def _follow(self, name: str, args: Sequence[Any], result: Any, has_factor: bool) -> None:
        operation, is_in_place = name.strip("_"), name.endswith("_") and not name.startswith("_")
        for output, *operands in _by_tensor(args[0] if is_in_place else result, *args[:2]):
            tensors = [each for each in operands if _is_dense(each) and each.shape == output.shape]
            origins = [origin for each in tensors if (origin := self._origin(each))]
            if not origins:
                continue
            kind = max(origin.kind for origin in origins)
            if operation in _SCALINGS and len(tensors) == 1:
                kind = max(kind, _Kind.SCALED)
            elif operation in _SUMS and len(origins) < len(tensors):
                is_share = kind is _Kind.SCALED or has_factor or operation == "lerp"
                kind = _Kind.BLEND if is_share or name == "add_" else kind
            self._note(output, kind, origins[0].weight)

    def _origin(self, tensor: torch.Tensor) -> _Origin | None:
        origin = self.origins.get(tensor.data_ptr())
        return origin if origin and origin.storage() is not None else None

    def _note(self, tensor: torch.Tensor, kind: _Kind, weight: str) -> None:
        if _is_dense(tensor) and tensor.shape == self._shapes[weight]:
            self.origins[tensor.data_ptr()] = _Origin(kind, weight, weakref.ref(tensor.untyped_storage()))


def _by_tensor(outputs: Any, *operands: Any) -> Iterator[tuple[Any, ...]]:
    """Yields each output with its operands. A _foreach_ operation has lists of them."""
    for index, output in enumerate(outputs if isinstance(outputs, (list, tuple)) else [outputs]):
        if _is_dense(output):
            yield output, *(each[index] if isinstance(each, (list, tuple)) else each for each in operands)


class WeightBlends:
    """Call watch_next_update() in the first step, and then stop() and refuse_untracked() at the end of each."""

    def __init__(self, model: Model, tracked: Sequence[Stateful]) -> None:
        self._model = model
        self._tracked = tracked
        self._follower: _Follower | None = None
        self._to_step: set[int] = set()
        self._undo = contextlib.ExitStack()

    def watch_next_update(self) -> None:
        self._to_step = set(map(id, self._model.optimizers))
        for optimizer in self._model.optimizers:
            self._undo.callback(optimizer.register_step_post_hook(eager(self._after_update)).remove)

    def _after_update(self, optimizer: torch.optim.Optimizer, *_: object) -> None:
        self._to_step.discard(id(optimizer))
        # A mode of the script's might end before this one, and modes must end in the reverse order of their starts.
        if not (self._to_step or self._follower or has_torch_function((torch.empty(0),))):
            self._follower = _Follower(self._model.weights)
            self._undo.enter_context(self._follower)

    def stop(self) -> None:
        self._undo.close()

    def refuse_untracked(self) -> None:
        """Raises UsageError if most weights have a blend that lies outside the job's state."""
        follower, self._follower = self._follower, None
        if follower is None:
            return
        states = [state for optimizer in self._model.optimizers for state in optimizer.state.values()]
        stored = [*tensors_of(self._model.module).values(), *(each for state in states for each in state.values())]
        known = {tensor.data_ptr() for tensor in stored if _is_dense(tensor)}
        blended = {
            origin.weight
            for address, origin in follower.origins.items()
            if origin.kind is _Kind.BLEND and origin.storage() is not None and address not in known
        }
        values = sum(self._model.weights[name].numel() for name in blended)
        is_most = 2 * values > sum(weight.numel() for weight in self._model.weights.values())
        if is_most and 2 * self._tracked_values() < values:
            raise UsageError(
                "the script keeps a moving average of the weights in tensors that the job cannot store, so it would "
                "start again after a join or a resume. Make it a torch.optim.swa_utils.AveragedModel before the loop, "
                "or give it a state_dict() and a load_state_dict(), and pass it to job.track()"
            )

    def _tracked_values(self) -> int:
        """Counts values, since a state_dict() may return copies."""
        tensors: dict[str, torch.Tensor] = {}
        safetensors.pack([item.state_dict() for item in self._tracked], "", tensors)
        return sum(tensor.numel() for tensor in tensors.values())
