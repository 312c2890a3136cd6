# SPDX-License-Identifier: Apache-2.0
"""Finds the schedulers, scalers and moving averages that the script has not passed to job.track().

Each becomes a part of the job's state. Its name is the same in every process that has made the same objects, and ends
with the number of its like. So a process that has made one more never loads a state into the wrong one.
"""

from __future__ import annotations

import functools
import gc
import json
from collections import Counter
from collections.abc import Sequence
from typing import Any

import torch
from torch.optim import Optimizer
from torch.optim.lr_scheduler import LRScheduler

from .._base import made, safetensors
from .._base.errors import Warn
from .._base.traits import digest
from .._optim.later import with_inner
from .._optim.pacing import nested
from .._optim.schedulers import drives, schedulers_in
from .._replica.broadcast import tensors_of
from .._replica.model import Model
from .found_states import ModuleState, ObjectState, address, own_tensors
from .resume_state import FOUND, Part, Stateful

_Named = tuple[str, Any]  # An object, after what tells it from those of another kind.


class FoundObjects:
    """Holds what the script has made beside its model when the loop begins.

    Attributes:
        parts: Their states, to be tracked.
        schedules: Those that the job may advance or hold back, as it does with tracked ones.
    """

    def __init__(self, warn: Warn) -> None:
        self.parts: list[Part] = []
        self.schedules: list[object] = []
        self._states: list[ModuleState | ObjectState] = []
        self._warn = warn

    def find(self, model: Model, tracked: Sequence[Stateful], covered: Sequence[object]) -> None:
        """Skips the `tracked` objects, and the `covered` ones, whose state a framework's adapter stores."""
        found = _untracked(model, tracked, covered)
        if len(dict(found)) < len(found):  # Garbage must not count, since another process may have collected it.
            del found
            gc.collect()
            found = _untracked(model, tracked, covered)
        counts, numbers = Counter(name for name, _ in found), Counter[str]()
        known = _addresses(model, tracked) if found else set()
        for name, item in found:
            numbers[name] += 1
            is_module = isinstance(item, torch.nn.Module)
            state = ModuleState(item, known, model.group) if is_module else ObjectState(item)
            label = f"{FOUND}{name}, {numbers[name]} of {counts[name]}"
            owner = None if is_module else item
            self.parts.append(Part(label, state.state_dict, state.load_state_dict, owner, state.before_load))
            self._states.append(state)
            if not is_module and hasattr(item, "optimizer"):
                self.schedules.append(item)
        # The job cannot undo the step of a scheduler whose state holds other objects, such as further schedulers.
        if not all(safetensors.is_storable(each.state_dict()) for each in schedulers_in(self.schedules)):
            self.schedules = []

    def module_tensors(self) -> list[torch.Tensor]:
        """Returns those of the found modules, whether they have changed or not."""
        modules = [state for state in self._states if isinstance(state, ModuleState)]
        return [tensor for state in modules for tensor in state.tensors().values()]

    def note_inherited(self) -> None:
        """Call when a trained state is loaded. That of an earlier release, or of another script, may lack some."""
        for state in self._states:
            message = (
                f"the state that this worker has loaded lacks the script's {state.kind}, which therefore starts "
                "again. Pass it to job.track() on all workers"
            )
            state.if_not_loaded(functools.partial(self._warn, message))


def _untracked(model: Model, tracked: Sequence[Stateful], covered: Sequence[object]) -> list[_Named]:
    given = [*tracked, *covered, *(item.owner for item in tracked if isinstance(item, Part))]
    given += [scheduler for item in given for scheduler in schedulers_in(item)]
    scalers = [scaler for scaler in made.alive(torch.amp.GradScaler) if scaler.is_enabled()]
    found = [(type(item).__name__, item) for item in (*scalers, *made.averages())]
    found += [*_schedulers(model.optimizers, given), *_modules(model, tracked, given)]
    inner = [part for item in (*given, *(item for _, item in found)) for part in nested(item)]
    skipped = set(map(id, (*given, *inner)))
    return [(name, item) for name, item in found if id(item) not in skipped]


def _schedulers(optimizers: Sequence[Optimizer], given: Sequence[object]) -> list[_Named]:
    candidates: list[object] = [*made.alive(LRScheduler)]
    # The schedulers of other libraries share no class, but leave this key. So may a script's own formula.
    marked = [each for each in optimizers if any("initial_lr" in group for group in each.param_groups)]
    if undriven := [each for each in marked if not any(drives(item, each) for item in given)]:
        known = set(map(id, candidates))
        objects = gc.get_objects()
        kinds = set(filter(_is_scheduler, set(map(type, objects))))
        named = [item for item in objects if type(item) in kinds and id(item) not in known]
        others = [item for item in named if any(drives(item, each) for each in undriven)]
        del objects  # It may hold this frame's variables, and so keep everything alive.
        candidates += sorted(others, key=lambda item: json.dumps(_packed(ObjectState(item))))
    found: dict[int, _Named] = {}
    for index, optimizer in enumerate(optimizers):
        for item in candidates:
            if any(drives(item, each) for each in with_inner(optimizer)):
                found[id(item)] = (f"{type(item).__name__} of optimizer {index}", item)
    return list(found.values())


def _is_scheduler(kind: type) -> bool:
    is_other = kind.__module__ == "builtins" or issubclass(kind, (Optimizer, torch.nn.Module))
    return not is_other and any("Schedule" in base.__name__ for base in kind.__mro__)


def _modules(model: Model, tracked: Sequence[Stateful], given: Sequence[object]) -> list[_Named]:
    """Returns the outermost modules that have tensors beside those of the model and the tracked objects."""
    taken = [model.module, *(item for item in given if isinstance(item, torch.nn.Module))]
    skipped = {id(layer) for module in taken for layer in module.modules()}
    others = [module for module in made.alive(torch.nn.Module) if id(module) not in skipped]
    skipped.update(id(child) for module in others for child in module.children())
    roots = [module for module in others if id(module) not in skipped]
    known = _addresses(model, tracked) if roots else set()
    found = []
    for module in roots:
        if layout := [(name, list(tensor.shape)) for name, tensor in own_tensors(module, known).items()]:
            found.append((f"{type(module).__name__} {digest(layout)}", module))
    return found


def _addresses(model: Model, tracked: Sequence[Stateful]) -> set[int]:
    """Returns where the tensors lie that the job stores anyway."""
    tensors = tensors_of(model.module)
    for item in tracked:
        _packed(item, tensors)
    return set(map(address, tensors.values()))


def _packed(item: Stateful, tensors: dict[str, torch.Tensor] | None = None) -> Any:
    name = item.name if isinstance(item, Part) else type(item).__name__
    return safetensors.pack(item.state_dict(), name, {} if tensors is None else tensors)
