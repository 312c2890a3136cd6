# SPDX-License-Identifier: Apache-2.0
"""Refuses a moving average of the weights that the job could not store, such as one in a dict of tensors.

In the job's first steps, a TorchFunctionMode follows the weights through the script's arithmetic between the update and
the step's end. A blend is a tensor to which a weight, or a share of one, has been added. An average is a blend of an
earlier step that is blended again.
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

_WATCHED_STEPS = 32
_SCALINGS = ("mul", "rmul", "div", "truediv")
_COPIES = ("clone", "copy", "to", "cpu", "float", "double")
_SUMS = ("add", "radd", "sub", "lerp")


class _Kind(enum.IntEnum):
    PLAIN = enum.auto()  # A weight, a copy, or a difference from one.
    SCALED = enum.auto()
    BLEND = enum.auto()
    AVERAGE = enum.auto()


class _Origin(NamedTuple):
    kind: _Kind
    weight: str
    step: int  # In which it has got that kind.
    storage: weakref.ref[torch.UntypedStorage]
    dtype: torch.dtype
    layout: tuple[int, torch.Size, tuple[int, ...]]  # Its offset, shape and strides.

    def tensor(self) -> torch.Tensor | None:
        """Returns None if the script has freed it."""
        if (storage := self.storage()) is None:
            return None
        return torch.empty(0, dtype=self.dtype, device=storage.device).set_(storage, *self.layout)


def _is_dense(value: object) -> bool:
    return type(value) in (torch.Tensor, torch.nn.Parameter) and getattr(value, "layout", None) == torch.strided


class _Follower(TorchFunctionMode):
    """Notes by address which tensors stem from which weight."""

    def __init__(self, weights: Mapping[str, torch.Tensor]) -> None:
        super().__init__()
        self._shapes = {name: weight.shape for name, weight in weights.items()}
        self.origins: dict[int, _Origin] = {}
        self.step = 0
        for name, weight in weights.items():
            self._note(weight, _Kind.PLAIN, name, 0)

    def __torch_function__(self, func: Callable[..., Any], _: Any, args: Any = (), kwargs: Any = None) -> Any:
        result = func(*args, **(kwargs or {}))
        if not torch.compiler.is_compiling():
            name = getattr(func, "__name__", "").removeprefix("_foreach_")
            if name.strip("_") in (*_SCALINGS, *_COPIES, *_SUMS):
                with contextlib.suppress(RuntimeError):  # The tensors inside torch.func have no address.
                    self._follow(name, args, result, (kwargs or {}).get("alpha"))
        return result

    def _follow(self, name: str, args: Sequence[Any], result: Any, factor: float | None) -> None:
        operation, is_in_place = name.strip("_"), name.endswith("_") and not name.startswith("_")
        for output, *operands in _by_tensor(args[0] if is_in_place else result, *args[:2]):
            tensors = [each for each in operands if _is_dense(each) and each.shape == output.shape]
            origins = [origin for each in tensors if (origin := self._origin(each))]
            if not origins:
                continue
            kind, weight, step, *_ = max(origins, key=lambda origin: origin.kind)
            if operation in _SCALINGS and len(tensors) == 1:
                kind = max(kind, _Kind.SCALED)
            elif operation in _SUMS and len(tensors) == 2:
                is_share = kind is _Kind.SCALED or operation == "lerp" or abs(factor or 1) < 1
                is_sum = name == "add_" and factor is None
                if kind is _Kind.BLEND and step < self.step and len(origins) == 2:
                    kind = _Kind.AVERAGE
                elif kind < _Kind.BLEND and len(origins) == 1 and (is_share or is_sum):
                    kind, step = _Kind.BLEND, self.step
            self._note(output, kind, weight, step)

    def _origin(self, tensor: torch.Tensor) -> _Origin | None:
        origin = self.origins.get(tensor.data_ptr())
        return origin if origin and origin.storage() is not None else None

    def _note(self, tensor: torch.Tensor, kind: _Kind, weight: str, step: int) -> None:
        if _is_dense(tensor) and tensor.shape == self._shapes[weight]:
            storage = weakref.ref(tensor.untyped_storage())
            layout = (int(tensor.storage_offset()), tensor.shape, tensor.stride())
            self.origins[tensor.data_ptr()] = _Origin(kind, weight, step, storage, tensor.dtype, layout)


def _by_tensor(outputs: Any, *operands: Any) -> Iterator[tuple[Any, ...]]:
    """Yields each output with its operands. A _foreach_ operation has lists of them."""
    for index, output in enumerate(outputs if isinstance(outputs, (list, tuple)) else [outputs]):
        if _is_dense(output):
            yield output, *(each[index] if isinstance(each, (list, tuple)) else each for each in operands)


class WeightBlends:
    """Call watch() in the first step, and then pause() and refuse_untracked() at the end of each."""

    def __init__(self, model: Model, tracked: Sequence[Stateful], found: Callable[[], list[torch.Tensor]]) -> None:
        """`found` returns further tensors that the job stores."""
        self._model = model
        self._tracked = tracked
        self._found = found
        self._follower: _Follower | None = None
        self._to_step: set[int] = set()
        self._hooks = contextlib.ExitStack()
        self._mode = contextlib.ExitStack()

    def watch(self) -> None:
        self._follower = _Follower(self._model.weights)
        self.pause()
        for optimizer in self._model.optimizers:
            self._hooks.callback(optimizer.register_step_post_hook(eager(self._after_update)).remove)

    def _after_update(self, optimizer: torch.optim.Optimizer, *_: object) -> None:
        self._to_step.discard(id(optimizer))
        # A mode of the script's might end before this one, and modes must end in the reverse order of their starts.
        if self._follower and not (self._to_step or has_torch_function((torch.empty(0),))):
            self._mode.enter_context(self._follower)

    def pause(self) -> None:
        self._mode.close()
        self._to_step = set(map(id, self._model.optimizers))

    def stop(self) -> None:
        self.pause()
        self._hooks.close()
        self._follower = None

    def refuse_untracked(self) -> None:
        """Raises UsageError if most weights have an average that lies outside the job's state."""
        if (follower := self._follower) is None:
            return
        follower.step += 1
        averages = [origin for origin in follower.origins.values() if origin.kind is _Kind.AVERAGE and origin.storage()]
        has_average = self._covers_most(averages)
        if has_average or follower.step == _WATCHED_STEPS:
            self.stop()
        if has_average and self._covers_most(self._unstored(averages)):
            raise UsageError(
                "the script keeps a moving average of the weights in tensors that the job cannot store, so it would "
                "start again after a join or a resume. Make it a torch.optim.swa_utils.AveragedModel before the loop, "
                "or give it a state_dict() and a load_state_dict(), and pass it to job.track()"
            )

    def _covers_most(self, averages: list[_Origin]) -> bool:
        weights = self._model.weights
        values = sum(weights[name].numel() for name in {average.weight for average in averages})
        return 2 * values > sum(weight.numel() for weight in weights.values())

    def _unstored(self, averages: list[_Origin]) -> list[_Origin]:
        """Compares values, since a state_dict() may return copies."""
        tracked: dict[str, torch.Tensor] = {}
        safetensors.pack([item.state_dict() for item in self._tracked], "", tracked)
        states = [state for optimizer in self._model.optimizers for state in optimizer.state.values()]
        of_optimizers = [value for state in states for value in state.values()]
        stored: dict[torch.Size, list[torch.Tensor]] = {}
        for tensor in (*tracked.values(), *self._found(), *tensors_of(self._model.module).values(), *of_optimizers):
            if _is_dense(tensor):
                stored.setdefault(tensor.shape, []).append(tensor)

        def is_stored(average: torch.Tensor | None) -> bool:
            if average is None:
                return True
            candidates = stored.get(average.shape, [])
            has_address = average.data_ptr() in map(torch.Tensor.data_ptr, candidates)
            return has_address or any(each.equal(average.to(each)) for each in candidates)

        return [average for average in averages if not is_stored(average.tensor())]
