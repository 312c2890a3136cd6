# SPDX-License-Identifier: Apache-2.0
"""Notes the modules, schedulers, scalers and moving averages that the script makes, without keeping them alive."""

from __future__ import annotations

import functools
import weakref
from typing import Any, TypeVar

import torch
from torch.nn.modules import module as torch_module
from torch.optim import lr_scheduler

from .imports import after_import
from .wrapping import Original, wrap

_Kind = TypeVar("_Kind")
# The last three do not call the constructor of the first.
_SCHEDULERS = ("LRScheduler", "ReduceLROnPlateau", "SequentialLR", "ChainedScheduler")
# The moving averages of other libraries that are no modules, by the module that defines them.
_AVERAGES = {"diffusers.training_utils": "EMAModel", "torch_ema.ema": "ExponentialMovingAverage"}

_objects = weakref.WeakValueDictionary[int, Any]()  # By id, in the order in which they were made.
_average_classes: list[type[Any]] = []


@functools.cache
def watch() -> None:
    """Begins to note them. Call it before the script makes any."""
    torch_module.register_module_parameter_registration_hook(_note)
    torch_module.register_module_buffer_registration_hook(_note)
    torch_module.register_module_module_registration_hook(_note)
    wrap(torch.nn.Module, "__setstate__", _call_and_note)  # A deep copy registers nothing.
    for kind in (torch.amp.GradScaler, *(getattr(lr_scheduler, name) for name in _SCHEDULERS)):
        wrap(kind, "__init__", _call_and_note)
    for module, name in _AVERAGES.items():
        after_import(module, functools.partial(_watch_average, name))


def alive(kind: type[_Kind]) -> list[_Kind]:
    """Returns the noted objects of that class, oldest first. Other threads may make more meanwhile."""
    objects = [reference() for reference in _objects.valuerefs()]
    return [item for item in objects if isinstance(item, kind)]


def averages() -> list[Any]:
    """Returns the moving averages of other libraries that are no modules."""
    return [item for kind in _average_classes for item in alive(kind)]


def _watch_average(name: str, module: Any) -> None:
    if kind := getattr(module, name, None):
        _average_classes.append(kind)
        wrap(kind, "__init__", _call_and_note)


def _note(item: object, *_: object) -> None:
    if not torch.compiler.is_compiling():
        _objects[id(item)] = item


def _call_and_note(method: Original, item: object, /, *args: Any, **kwargs: Any) -> None:
    method(item, *args, **kwargs)
    _note(item)
