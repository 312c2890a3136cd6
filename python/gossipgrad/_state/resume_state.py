# SPDX-License-Identifier: Apache-2.0
"""The state that a joining or resumed worker needs besides the weights, as one safetensors file."""

import json
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Optional, Protocol

import torch

from .._base import files, safetensors
from .._base.dtensor import is_sharded, local
from .._base.errors import StateError
from .._replica.buffers_and_frozen import Unmixed
from .._replica.model import Model
from .._replica.replica import require_shapes
from .optimizer_state import add_groups, load_own_state, of_other_processes, of_this_process, own_state

KEY = "gossipgrad.extra.1"  # in the file's metadata; the number is the format's version
FOUND = "untracked "  # begins the name of a part that the job has found by itself
_LARGE_BYTES = 1 << 16
_Read = Callable[[str, bool], torch.Tensor]


class Stateful(Protocol):
    def state_dict(self) -> Any: ...

    def load_state_dict(self, state: Any, /) -> Any: ...


class Kept:
    """Holds the state of an object that only rank 0 tracks, for checkpoints and for rank 0's successor."""

    def __init__(self, name: str) -> None:
        self.name = name
        self._state: Any = None

    def state_dict(self) -> Any:
        return self._state

    def load_state_dict(self, state: Any, /) -> None:
        self._state = state


@dataclass(eq=False)
class Part:
    """State that is stored by its name, so that a checkpoint may lack it. It may differ between the workers."""

    name: str
    state_dict: Callable[[], Any]
    load_state_dict: Callable[[Any], Any]
    owner: object = None  # where to look for schedulers
    before_load: Optional[Callable[[Any], None]] = None  # gets the state of a file, with tensors that have no values


class Extras:
    def __init__(self, model: Model, tracked: list[Any], stored: list[Part], unmixed: Unmixed, is_first: bool) -> None:
        """Unless the script has run as rank 0, load() adds to `tracked` what that has tracked beyond it.

        The `stored` parts are read only for a checkpoint or a joining worker.
        """
        self._model, self._all_tracked, self._stored = model, tracked, stored
        self._unmixed, self._is_first = unmixed, is_first

    @property
    def _tracked(self) -> list[Stateful]:
        return [item for item in self._all_tracked if not isinstance(item, Part)]

    @property
    def _parts(self) -> list[Part]:
        return [item for item in self._all_tracked if isinstance(item, Part)]

    @property
    def _objects(self) -> list[Stateful]:
        return [*self._tracked, *self._model.optimizers]

    def verify(self) -> None:
        """Fails if something cannot be stored. Copies no tensor."""
        self._model.verify()
        self._pack({})

    def content(self, loop: dict[str, Any]) -> tuple[dict[str, torch.Tensor], dict[str, str]]:
        """The file's tensors, uncopied, and metadata. `loop` is the package's own state, as JSON."""
        tensors: dict[str, torch.Tensor] = {}
        state = {**self._pack(tensors), **self._pack_unmixed(tensors), "loop": loop}
        state["parts"].update(_pack_parts(self._stored, tensors))
        others = [of_other_processes(optimizer, self._model.group) for optimizer in self._model.optimizers]
        state["processes"] = safetensors.pack(others, "processes", tensors)
        return tensors, {KEY: json.dumps(state)}

    def load(self, file: files.Reader, check: bool, joins: bool) -> dict[str, Any]:
        """Returns `loop`. Changes nothing if `check` is set, or if names, shapes or classes differ."""
        if KEY not in file.metadata:
            raise StateError("the file holds no optimizer state that this release can read")
        saved = json.loads(file.metadata[KEY])
        parts = ["list", [saved.get("rest", ["dict", []]), saved["buffers"], saved["modules"], *saved["states"]]]
        rest, buffers, modules, *states = safetensors.unpack(parts, lambda name, _: file.shapes[name])
        if not self._is_first:
            self._keep_surplus(saved["classes"][: -len(self._model.optimizers)])
        if saved["classes"] != self._classes():
            raise StateError(
                f"this script tracks {self._classes()}, but the state of {saved['classes']} was saved: "
                "track the same objects in the same order, or start without this checkpoint"
            )
        added = self._added_groups(saved, states[len(self._tracked) :])
        self._compare(saved, states, added)
        self._take_own(saved, states, lambda name, _: file.shapes[name], check=True)
        own_buffers, own_modules = self._model.other_buffers(), self._model.with_extra_state()
        # Shapes are for load_state_dict() to judge, and a buffer may be None until the first forward pass.
        for name in sorted(buffers.keys() ^ own_buffers.keys()):
            if name in own_buffers or name not in self._unmixed.slots:
                where = "this script" if name in own_buffers else "the saved state"
                raise StateError(f"the model's buffers: only {where} has {name}")
        if "constants" in saved:
            self._unmixed.require_constants(saved["constants"], rest)
        frozen = {name: tensor for name, tensor in self._unmixed.frozen.items() if name in rest}
        require_shapes("the frozen parameters", {name: rest[name] for name in frozen}, frozen)
        if modules.keys() != own_modules.keys():
            raise StateError(f"modules with extra state are {list(own_modules)} here, but {list(modules)} were saved")
        if not check:
            for optimizer, groups in zip(self._model.optimizers, added):
                add_groups(optimizer, groups)
            for part in self._parts:
                if part.before_load and part.name in saved.get("parts", {}):
                    part.before_load(safetensors.unpack(saved["parts"][part.name], lambda name, _: file.shapes[name]))
            read = self._reader(file, self._owners(states))
            rest, buffers, modules, *states = safetensors.unpack(parts, read)
            self._take_own(saved, states, lambda name, _: file.read(name), check=False)
            self._load_unmixed(saved, {**buffers, **rest}, joins)
            for name, module in own_modules.items():
                module.set_extra_state(modules[name])
            for index, item in enumerate(self._objects):
                if isinstance(item, torch.optim.Optimizer):
                    load_own_state(item, states[index], keep_types=saved.get("types") == self._types())
                else:
                    item.load_state_dict(states[index])
            self._load_parts(saved.get("parts", {}), read)
        return dict(saved["loop"])

    def _load_parts(self, saved: dict[str, Any], read: _Read) -> None:
        own = {part.name: part for part in (*self._parts, *self._stored)}
        for name, state in saved.items():
            if name not in own and not self._is_first:
                kept = Kept(name)
                self._all_tracked.append(own.setdefault(name, Part(name, kept.state_dict, kept.load_state_dict)))
            if name in own:
                own[name].load_state_dict(safetensors.unpack(state, read))

    def _take_own(self, saved: dict[str, Any], states: list[Any], read: _Read, check: bool) -> None:
        by_optimizer = safetensors.unpack(saved.get("processes", ["list", []]), read)
        for optimizer, state, others in zip(self._model.optimizers, states[len(self._tracked) :], by_optimizer):
            if others:
                own = of_this_process(optimizer, state["state"], others, self._model.group)
                state["state"] = state["state"] if check else own

    def _added_groups(self, saved: dict[str, Any], states: list[Any]) -> list[list[list[torch.Tensor]]]:
        """By optimizer, the parameters of each saved group beyond its own."""
        by_name: dict[str, Any] = {self._model.names[id(each)]: each for each in self._model.module.parameters()}
        names, added = (line.rpartition(" [")[0] for line in saved["groups"]), []
        for optimizer, state in zip(self._model.optimizers, states):
            groups = [[next(names, "") for _ in group["params"]] for group in state.get("param_groups", ())]
            added.append(
                [[by_name[n] for n in group if n in by_name] for group in groups[len(optimizer.param_groups) :]]
            )
        return added

    def _owners(self, states: list[Any]) -> dict[int, torch.Tensor]:
        """The sharded parameters, by the id of each saved state of theirs that is to be sharded alike."""
        owners = {}
        for optimizer, saved in zip(self._model.optimizers, states[len(self._tracked) :]):
            for number, parameter in enumerate(p for group in optimizer.param_groups for p in group["params"]):
                values = _tensors(saved["state"].get(number, {})).values() if is_sharded(parameter) else ()
                owners.update({id(value): parameter for value in values if value.shape == parameter.shape})
        return owners

    def _reader(self, file: files.Reader, owners: dict[int, torch.Tensor]) -> _Read:
        """Reads a large tensor into the one that it is to replace, so that no device holds the state twice."""
        own: dict[str, torch.Tensor] = {}
        self._pack(own)
        safetensors.pack({n: t for n, t in self._unmixed.frozen.items() if t.dtype in safetensors.DTYPES}, "rest", own)
        uses = Counter(local(tensor).data_ptr() for tensor in [*own.values(), *self._model.weights.values()])

        def read(name: str, on_device: bool) -> torch.Tensor:
            saved, old = file.shapes[name], own.get(name)
            if old is None and id(saved) in owners:
                old = torch.empty_like(owners[id(saved)], dtype=saved.dtype)
            if old is not None and is_sharded(old):
                return file.read_into(name, old)
            if old is not None and (old.shape, old.dtype) == (saved.shape, saved.dtype) and saved.nbytes > _LARGE_BYTES:
                is_free = uses[old.data_ptr()] == 1 and 0 not in old.stride() and not old.is_inference()
                return file.read_into(name, old) if is_free else file.read(name, old.device)
            return file.read(name, self._model.device if on_device else "cpu")

        return read

    def _pack(self, tensors: dict[str, torch.Tensor]) -> dict[str, Any]:
        modules = {name: module.get_extra_state() for name, module in self._model.with_extra_state().items()}
        return {
            "classes": self._classes(),
            "groups": self._groups([[]] * len(self._model.optimizers)),
            "types": self._types(),
            "states": [safetensors.pack(own_state(o), type(o).__name__, tensors) for o in self._objects],
            "parts": _pack_parts(self._parts, tensors),
            "buffers": safetensors.pack(self._model.other_buffers(), "buffers", tensors),
            "modules": safetensors.pack(modules, "get_extra_state()", tensors),
        }

    def _pack_unmixed(self, tensors: dict[str, torch.Tensor]) -> dict[str, Any]:
        unmixed, persistent = self._unmixed, self._model.other_buffers()
        rest = {name: buffer for name, buffer in unmixed.buffers().items() if name not in persistent}
        rest.update(unmixed.changed_frozen())
        rest.update({name: tensor for name, tensor in unmixed.frozen.items() if name in unmixed.unshared})
        names = {"changed": sorted(unmixed.changed), "unshared": sorted(unmixed.unshared)}
        return {"rest": safetensors.pack(rest, "rest", tensors), "constants": unmixed.constants(), **names}

    def _load_unmixed(self, saved: dict[str, Any], values: dict[str, torch.Tensor], joins: bool) -> None:
        unmixed = self._unmixed
        unmixed.changed.update(saved.get("changed", ()))
        unmixed.unshared.update(saved.get("unshared", ()))
        # Like load_state_dict(), a resume leaves alone the buffers that the script computes from its settings.
        varying = unmixed.changed | unmixed.unshared
        unmixed.load({n: value for n, value in values.items() if joins or n in varying or unmixed.is_persistent(n)})

    def _classes(self) -> list[str]:
        return [item.name if isinstance(item, Kept) else type(item).__name__ for item in self._objects]

    def _keep_surplus(self, saved: list[str]) -> None:
        own = self._classes()[: len(self._tracked)]
        if [name for name in saved if name in own] == own:  # else it is unclear which is which
            rest = iter(self._tracked)
            self._all_tracked[:] = [*(next(rest) if name in own else Kept(name) for name in saved), *self._parts]

    def _types(self) -> list[str]:
        return [str(weight.dtype) for weight in self._model.weights.values()]

    def _groups(self, added: list[list[list[torch.Tensor]]]) -> list[str]:
        """Optimizers match state to parameters by position, so the positions must mean the same."""
        return [
            f"{self._model.names[id(parameter)]} {list(parameter.shape)} in group {index}"
            for optimizer, more in zip(self._model.optimizers, added)
            for index, group in enumerate([*(group["params"] for group in optimizer.param_groups), *more])
            for parameter in group
        ]

    def _compare(self, saved: dict[str, Any], states: list[Any], added: list[list[list[torch.Tensor]]]) -> None:
        theirs = [*saved["groups"], "nothing more"]
        for index, own in enumerate([*self._groups(added), "nothing more"]):
            if own != theirs[index]:
                raise StateError(f"the optimizer has {own} where the saved one has {theirs[index]}")
        for index, item in enumerate(self._objects):
            if isinstance(item, torch.nn.Module):
                require_shapes(type(item).__name__, _tensors(states[index]), _tensors(item.state_dict()))


def _pack_parts(parts: list[Part], tensors: dict[str, torch.Tensor]) -> dict[str, Any]:
    return {part.name: safetensors.pack(part.state_dict(), part.name, tensors) for part in parts}


def _tensors(state: dict[str, Any]) -> dict[str, torch.Tensor]:
    return {key: value for key, value in state.items() if isinstance(value, torch.Tensor)}
