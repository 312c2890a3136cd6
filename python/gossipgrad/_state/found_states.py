# SPDX-License-Identifier: Apache-2.0
"""The state of an object that the script has not tracked, and so has not prepared for being stored."""

from __future__ import annotations

import io
import weakref
from collections import OrderedDict
from collections.abc import Callable, Collection, Iterator
from typing import Any

import torch

from .._base import safetensors
from .._base.dtensor import assign, is_sharded, local, reshard
from .._base.errors import StateError
from .._base.fingerprint import fingerprint, is_plain
from .._protocol.group import Group

_REBUILT = "gossipgrad.rebuilt"  # Stands for a value that the script builds in every process, such as a function.


class ObjectState:
    """Stores what needs no pickle of an object's state_dict(), or else of its attributes."""

    def __init__(self, item: Any) -> None:
        """Raises StateError if the object keeps its position in an iterator, which cannot be stored."""
        self.kind = type(item).__name__
        self._is_loaded = False
        self._unloaded: tuple[str, Callable[[], None]] | None = None  # Its first state, and whom to tell of a change.
        has_methods = hasattr(item, "state_dict") and hasattr(item, "load_state_dict")
        attributes: dict[str, Any] = getattr(item, "__dict__", {})
        self._get = item.state_dict if has_methods else attributes.copy
        self._set = item.load_state_dict if has_methods else attributes.update
        state = self._get()
        for key, value in state.items() if isinstance(state, dict) else ():
            if isinstance(value, Iterator) and not isinstance(value, io.IOBase):
                raise StateError(
                    f"the script's {self.kind} keeps its position in the iterator `{key}`, so it could not continue "
                    "after a join or a resume. Give it a state_dict() of numbers and a load_state_dict(), and pass it "
                    "to job.track()"
                )

    def state_dict(self) -> Any:
        state = _storable(self._get())
        if self._unloaded and _numbers(state) != self._unloaded[0]:
            self._unloaded[1]()
        return state

    def before_load(self, _: Any) -> None:
        self._is_loaded = True

    def load_state_dict(self, state: Any) -> None:
        self._set(_restored(state, self._get()))

    def if_not_loaded(self, report: Callable[[], None]) -> None:
        """Reports once the object changes: one that the script has discarded has lost nothing."""
        if not self._is_loaded:
            self._unloaded = (_numbers(_storable(self._get())), report)


def _numbers(state: Any) -> str:
    """Returns the state without the values of its tensors."""
    return repr(safetensors.pack(state, "", {}))


def _storable(value: Any) -> Any:
    # A reference to the optimizer's groups must stay one.
    if isinstance(value, torch.nn.Parameter) or (isinstance(value, dict) and "params" in value):
        return _REBUILT
    if type(value) in (dict, OrderedDict):
        return {key: _storable(item) for key, item in value.items() if safetensors.is_storable(key)}
    if type(value) in (list, tuple):
        return type(value)(map(_storable, value))
    return value if safetensors.is_storable(value) else _REBUILT


def _restored(saved: Any, own: Any) -> Any:
    if isinstance(saved, str) and saved == _REBUILT:
        return own
    if type(saved) is dict and isinstance(own, dict):
        return {**own, **{key: _restored(item, own.get(key)) for key, item in saved.items()}}
    if type(saved) in (list, tuple) and type(own) is type(saved) and len(own) == len(saved):
        items = list(map(_restored, saved, own))
        return own if all(new is old for new, old in zip(items, own)) else type(own)(items)
    return saved


def own_tensors(module: torch.nn.Module, known: Collection[int]) -> dict[str, torch.Tensor]:
    """Returns the parameters and persistent buffers that hold values, and lie at none of the `known` addresses."""
    reshard(module)
    tensors: dict[str, torch.Tensor] = dict(module.named_parameters())
    for prefix, layer in module.named_modules():
        for key, buffer in layer.named_buffers(recurse=False):
            if key not in layer._non_persistent_buffers_set:
                tensors[f"{prefix}.{key}" if prefix else key] = buffer
    plain = {name: t for name, t in tensors.items() if is_plain(t) and t.dtype in safetensors.DTYPES and t.numel()}
    return {name: tensor for name, tensor in plain.items() if address(tensor) and address(tensor) not in known}


def address(tensor: torch.Tensor) -> int:
    """Returns where its values lie, or 0 if a library has freed them. An empty shard has an address too."""
    values = local(tensor)
    return values.data_ptr() if values.numel() else id(values.untyped_storage())


class ModuleState:
    """Stores the tensors of a module that have changed since the loop began.

    So a moving average continues, and a frozen teacher costs no space. If the module is sharded, all processes of the
    worker must call state_dict() together.
    """

    def __init__(self, module: torch.nn.Module, known: Collection[int], group: Group) -> None:
        """`known` are the addresses of tensors that the job stores anyway."""
        self.kind = type(module).__name__
        self._module = weakref.ref(module)  # The script may delete it to free its memory.
        self._group = group
        tensors = own_tensors(module, known)
        self._is_sharded = any(map(is_sharded, tensors.values()))
        self._at_start = {name: fingerprint(tensor) for name, tensor in tensors.items()}
        self._changed: set[str] = set()
        self._is_loaded = False
        self._on_change: Callable[[], None] = lambda: None

    def state_dict(self) -> dict[str, Any]:
        tensors = self.tensors()
        for name, tensor in tensors.items():
            if name not in self._changed and fingerprint(tensor) != self._at_start[name]:
                self._changed.add(name)
        if self._is_sharded:
            self._changed.update(*self._group.gather(sorted(self._changed)))
        changed = {name: tensor for name, tensor in tensors.items() if name in self._changed}
        if not changed:
            return {"tensors": {}, "counts": {}}
        self._on_change()
        counts = {name: value for name, value in vars(self._module()).items() if type(value) in (int, float)}
        return {"tensors": changed, "counts": counts}

    def before_load(self, state: dict[str, Any]) -> None:
        """Lets state_dict() list the saved tensors, so that they are read in place."""
        self._is_loaded = True
        self._changed.update(state["tensors"])

    def load_state_dict(self, state: dict[str, Any]) -> None:
        self._changed.update(state["tensors"])
        for name, tensor in self.tensors().items():
            if (saved := state["tensors"].get(name)) is None:
                continue
            if saved.shape == tensor.shape:
                assign(tensor, saved)
            else:  # It is a buffer that grows.
                tensor.data = saved.to(tensor.device)
        if (module := self._module()) is not None:
            vars(module).update(state["counts"])

    def if_not_loaded(self, report: Callable[[], None]) -> None:
        """Reports once the module changes: a constant one has lost nothing."""
        if not self._is_loaded:
            self._on_change = report

    def tensors(self) -> dict[str, torch.Tensor]:
        module = self._module()
        tensors = {} if module is None else own_tensors(module, ())
        return {name: tensor for name, tensor in tensors.items() if name in self._at_start}
