# SPDX-License-Identifier: Apache-2.0
"""Finds the moments that gossip mixes along with the weights. worker/exchange/README.md#momentum has the reasons.

A first moment is an average of gradients, and a second moment an average or a sum of their squares.
"""

from __future__ import annotations

import enum
import weakref
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Literal, NamedTuple

import torch
from torch import Tensor
from torch.optim import Optimizer

from .adam_correction import corrects
from .later import innermost

Moment = Literal["first", "second"]
MOMENTS: tuple[Moment, ...] = ("first", "second")


class Mixed(enum.Enum):
    """What fresh partners mix of an optimizer."""

    NOTHING = enum.auto()
    FIRST = enum.auto()  # its only moment
    BOTH = enum.auto()
    AVERAGE = enum.auto()  # its second moment, and the moving average of its gradients


class _Keys(NamedTuple):
    """The keys of an optimizer's state under which it has the moments."""

    first: str = ""
    second: str = ""


_AVERAGE = "average"  # The optimizer has no first moment, so the moving average of smoothing.py stands in.
# Torch's optimizers, by name, since older releases lack some. Another class may use the same keys in another way.
_KEYS = {
    **dict.fromkeys(("Adam", "AdamW", "NAdam", "RAdam"), _Keys("exp_avg", "exp_avg_sq")),
    **dict.fromkeys(("SGD", "Muon"), _Keys(first="momentum_buffer")),
    "RMSprop": _Keys(_AVERAGE, "square_avg"),
    "Adagrad": _Keys(_AVERAGE, "sum"),
}


def _keys_of(optimizer: Optimizer, group: dict[str, Any]) -> _Keys:
    name = type(optimizer).__name__
    keys = _KEYS.get(name, _Keys()) if type(optimizer) is getattr(torch.optim, name, None) else _Keys()
    lacks_momentum = keys.first == "momentum_buffer" and not group["momentum"]
    # A centered RMSprop takes the root of a difference of its moments, which a mix could make negative.
    return _Keys() if lacks_momentum or group.get("centered") else keys


class Momentum:
    """Looks the tensors up each time, since they appear with the first update, and load_state_dict() replaces them.

    Attributes:
        kinds: the moments that the job's messages have room for.
        late_names: the weights whose first moment may travel alone, to a partner that is not fresh.
        averages: by weight, the moving averages of gradients that stand in for a first moment.
        places: where each moment of each weight must lie, if the worker mixes it in the shared memory.
    """

    def __init__(self, weights: Mapping[str, Tensor], optimizers: Sequence[Optimizer], is_corrected: bool) -> None:
        """`is_corrected`: whether Adam gets its correction, which bounds the steps of a partner's first moment."""
        self._weights = weights
        self._names = {id(weight): name for name, weight in weights.items()}
        self._owners = weakref.WeakValueDictionary[str, Optimizer]()
        self._keys: dict[str, _Keys] = {}
        self._shared: dict[tuple[Moment, str], Tensor] = {}  # the tensors that lie in their places
        self._updates_ago = 2  # in steps, since an update that ran the hooks
        self.averages: dict[Tensor, Tensor] = {}
        self.places: dict[Moment, Mapping[str, Tensor]] = {}
        self.kinds = MOMENTS
        self.late_names: set[str] = set()
        for inner in (each for optimizer in optimizers for each in innermost(optimizer)):
            self.adopt(inner)
            for group in inner.param_groups:
                keys = _keys_of(inner, group)
                is_bounded = is_corrected and corrects(inner, group) and not group.get("capturable")
                if keys.first and (is_bounded or not keys.second):
                    self.late_names.update(self._names_in(group))
        self.kinds = tuple(kind for kind in MOMENTS if any(getattr(keys, kind) for keys in self._keys.values()))

    def adopt(self, optimizer: Optimizer) -> None:
        """Lets an optimizer that wraps no other take over its weights. Its moments are mixed together or not at all."""
        for group in optimizer.param_groups:
            keys = _keys_of(optimizer, group)
            has_room = all(kind in self.kinds for kind in MOMENTS if getattr(keys, kind))
            for name in self._names_in(group):
                self._owners[name] = optimizer
                self._keys[name] = keys if has_room else _Keys()

    def forgo(self) -> None:
        """From here on no moment is mixed."""
        self.kinds = ()
        self._keys.clear()
        self.late_names.clear()

    def describe(self) -> str:
        """Returns a text that is equal for scripts which mix the same moments."""
        return repr([(*map(bool, self._keys.get(name, _Keys())), name in self.late_names) for name in self._weights])

    def mixed_for(self, optimizer: Optimizer) -> Mixed:
        own = {keys for name, keys in self._keys.items() if self._owners.get(name) is optimizer}
        if any(keys.first == _AVERAGE for keys in own):
            return Mixed.AVERAGE
        if any(keys.second for keys in own):
            return Mixed.BOTH
        return Mixed.FIRST if any(keys.first for keys in own) else Mixed.NOTHING

    def note_update(self) -> None:
        """Call from a hook of optimizer.step(). A CUDA graph's update runs none, and so is not corrected."""
        self._updates_ago = 0

    def begin_step(self) -> None:
        self._updates_ago += 1

    @property
    def is_corrected(self) -> bool:
        """Whether the updates run their hooks, as far as the last step shows."""
        return self._updates_ago <= 1

    def tensors(self, kind: Moment, names: Iterable[str]) -> dict[str, Tensor]:
        """Returns that moment of those among these weights that have one by now."""
        found = {}
        for name in names:
            if (optimizer := self._owners.get(name)) is None or name not in self._keys:
                continue
            weight, key = self._weights[name], getattr(self._keys[name], kind)
            value = self.averages.get(weight) if key == _AVERAGE else optimizer.state.get(weight, {}).get(key)
            if isinstance(value, Tensor) and value.layout == torch.strided:
                found[name] = value
        return found

    def share(self) -> None:
        """Moves each moment into its place, if there are places. Call before the worker reads those."""
        with torch.inference_mode(False):
            for kind, places in self.places.items():
                present = self.tensors(kind, places)
                for name, place in places.items():
                    tensor = present.get(name)
                    if (old := self._shared.get((kind, name))) is not None and old is not tensor:
                        self._shared.pop((kind, name)).data = old.clone()
                        place.zero_()
                    if tensor is not None and tensor.dtype == place.dtype and tensor.data_ptr() != place.data_ptr():
                        tensor.data = place.copy_(tensor)
                        self._shared[kind, name] = tensor

    def _names_in(self, group: dict[str, Any]) -> list[str]:
        return [self._names[id(weight)] for weight in group["params"] if id(weight) in self._names]
