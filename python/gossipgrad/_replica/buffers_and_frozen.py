# SPDX-License-Identifier: Apache-2.0
"""The tensors of a model that no exchange mixes: buffers and frozen parameters. Those that change come from rank 0."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

import torch

from .._base.dtensor import assign, gathered
from .._base.errors import StateError
from .._base.fingerprint import fingerprint, is_plain
from .model import Model, plain

_SCAN_EVERY = 16  # steps, after as many first ones. Writes through `.data` show only in the values.
_CHEAP_VALUES = 64  # a buffer of this size is read in every step


class Unmixed:
    """Attributes:
    unshared: names of tensors that differed between the first workers, so that a new process cannot rebuild them.
    slots: the module and key of each buffer.
    changed: names of tensors that have changed since training began, here or on rank 0.
    """

    def __init__(self, model: Model, mixes_statistics: bool, unshared: Iterable[str]) -> None:
        self._model, self._mixes_statistics = model, mixes_statistics
        self.unshared, self.changed = set(unshared), set[str]()
        self.frozen = {name: tensor for name, tensor in model.frozen.items() if is_plain(tensor)}
        self._frozen_prints = {name: fingerprint(gathered(tensor)) for name, tensor in self.frozen.items()}
        self._steps = 0
        self.slots = self._find_slots()
        self.began_with_buffers = bool(self.slots)
        self._seen = {name: _look(layer._buffers[key]) for name, (layer, key) in self.slots.items()}

    def _find_slots(self, counters: bool = False) -> dict[str, tuple[torch.nn.Module, str]]:
        skipped = {"running_mean", "running_var", *(() if counters else ("num_batches_tracked",))}
        return {
            plain(f"{prefix}.{key}" if prefix else key): (layer, key)
            for prefix, layer in self._model.module.named_modules()
            for key in layer._buffers
            if not (self._mixes_statistics and key in skipped and getattr(layer, "track_running_stats", False))
        }

    def buffers(self) -> dict[str, torch.Tensor]:
        return _values(self._find_slots(counters=True))

    def is_persistent(self, name: str) -> bool:
        layer, key = self.slots.get(name, (None, ""))
        return layer is None or key not in layer._non_persistent_buffers_set

    def end_step(self, after_epoch: bool) -> bool:
        """Returns whether any buffer is one that changes."""
        self._steps += 1
        scan = after_epoch or self._steps <= _SCAN_EVERY or self._steps % _SCAN_EVERY == 0
        if self._steps & (self._steps - 1) == 0:  # a forward pass may register buffers
            self.slots = self._find_slots()
        for name, (layer, key) in self.slots.items():
            tensor = layer._buffers.get(key)
            if name in self.changed or tensor is None:
                continue
            stamp, shape, bits = self._seen.get(name) or _look(None)
            if scan or stamp != _stamp(tensor) or (tensor.is_cpu and tensor.numel() <= _CHEAP_VALUES):
                self._seen[name] = now = _look(tensor)
                # One that is not persistent and changes its shape is a cache, such as of rotary embeddings.
                if now[2] != bits and (now[1] == shape or self.is_persistent(name)):
                    self.changed.add(name)
        return not self.changed.isdisjoint(self.slots)

    def changing_buffers(self) -> dict[str, torch.Tensor]:
        return _values({name: slot for name, slot in self.slots.items() if name in self.changed})

    def changed_frozen(self) -> dict[str, torch.Tensor]:
        """Reads all frozen parameters."""
        for name, tensor in self.frozen.items():
            if name not in self.changed and fingerprint(gathered(tensor)) != self._frozen_prints[name]:
                self.changed.add(name)
        return {name: tensor for name, tensor in self.frozen.items() if name in self.changed}

    def untouched(self, name: str) -> bool:
        """Whether the script has left this frozen parameter as it began, or as it was last loaded."""
        return name in self.frozen and fingerprint(gathered(self.frozen[name])) == self._frozen_prints[name]

    def constants(self) -> dict[str, int]:
        """Fingerprints of the frozen parameters that every process builds by itself. Call after changed_frozen()."""
        varying = self.changed | self.unshared
        return {name: bits for name, bits in self._frozen_prints.items() if name not in varying}

    def require_constants(self, saved: Mapping[str, int], carried: Iterable[str]) -> None:
        for name in sorted((self.frozen.keys() - set(carried)) | saved.keys()):
            if saved.get(name) != self._frozen_prints.get(name):
                raise StateError(
                    f"the frozen parameter {name} is not the one that the job was trained with; build the model from "
                    "the same pretrained weights and seed"
                )

    def load(self, values: Mapping[str, torch.Tensor], resize: bool = True) -> None:
        """A buffer of another shape gets it if `resize` is set, and load_state_dict() allows it."""
        slots = self.slots if values.keys() <= self.slots.keys() else self._find_slots(counters=True)
        resized = {}
        for name, value in values.items():
            layer, key = slots.get(name, (None, ""))
            own = self.frozen.get(name) if layer is None else layer._buffers.get(key)
            if own is not None and own.shape == value.shape:
                with torch.inference_mode(own.is_inference()), torch.no_grad():
                    assign(own, value)
                if layer is None:
                    self._frozen_prints[name] = fingerprint(gathered(own))
            elif resize and self.is_persistent(name):
                if own is None and layer is not None:  # registered as None, and filled by the first forward pass
                    layer._buffers[key] = value.to(next(iter(self._model.weights.values())).device)
                else:
                    resized[name] = value
        if resized:
            state = self._model.module.state_dict()  # it carries the versions of the modules
            state.update({key: resized[plain(key)] for key in state if plain(key) in resized})
            try:
                self._model.module.load_state_dict(state)
            except RuntimeError as error:
                raise StateError(" ".join(str(error).split())) from None


def _values(slots: Mapping[str, tuple[torch.nn.Module, str]]) -> dict[str, torch.Tensor]:
    tensors = {name: layer._buffers.get(key) for name, (layer, key) in slots.items()}
    return {name: tensor for name, tensor in tensors.items() if tensor is not None and is_plain(tensor)}


def _stamp(tensor: torch.Tensor) -> tuple[int, int]:
    return id(tensor), 0 if tensor.is_inference() else tensor._version


def _look(tensor: torch.Tensor | None) -> tuple[object, object, int | None]:
    if tensor is None:
        return None, None, None
    return _stamp(tensor), tensor.shape, fingerprint(tensor) if is_plain(tensor) else None
