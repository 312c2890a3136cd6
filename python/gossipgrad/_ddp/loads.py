# SPDX-License-Identifier: Apache-2.0
"""Finds out whether a program has loaded saved state before its first step."""

from __future__ import annotations

import functools
import multiprocessing
import sys
from typing import Any

import torch
import torch.distributed as dist

from .._base.imports import after_import
from .._base.wrapping import wrap
from .._protocol.messages import Request

# These may read a checkpoint, but also data or pretrained weights.
_READERS = {
    "json": ("load",),
    "numpy": ("load", "loadtxt", "fromfile"),
    "pickle": ("load",),
    "torch": ("load",),
    "torch.distributed.checkpoint": ("load", "load_state_dict"),
    "torch.jit": ("load",),
}
_UNWATCHED_READERS = ("safetensors", "h5py", "joblib", "dill")


class Loads:
    """Watches the functions through which a program can load its state."""

    def __init__(self) -> None:
        self.optimizer_loads = 0
        self._has_read = False

    def install(self) -> None:
        wrap(torch.optim.Optimizer, "load_state_dict", self._load_optimizer)
        wrap(torch.nn.Module, "load_state_dict", self._read)
        for module, names in _READERS.items():
            after_import(module, functools.partial(self._watch, names))

    def _watch(self, names: tuple[str, ...], module: Any) -> None:
        for name in names:
            if hasattr(module, name):
                wrap(module, name, self._read)
                getattr(module, name).__module__ = module.__name__  # Pickle finds a function by its name.

    def _read(self, original: Any, /, *args: Any, **kwargs: Any) -> Any:
        result = original(*args, **kwargs)
        self._has_read = True
        return result

    def _load_optimizer(self, original: Any, /, *args: Any, **kwargs: Any) -> Any:
        self.optimizer_loads += 1
        return self._read(original, *args, **kwargs)

    def start_request(self, optimizer: Any) -> Request:
        """Returns the `start` of a program whose optimizer is about to take its first step. It omits what is unsure."""
        states = [state for state in optimizer.state.values() if isinstance(state, dict) and state]
        counts = [state.get("step") for state in states]
        steps = [int(each) for each in counts if each is not None and _is_count(each)]
        if any(steps):
            return {"op": "start", "loaded": True, "first_step": max(steps)}
        if states and self.optimizer_loads and not steps:
            return {"op": "start", "loaded": True}
        if states or self._may_have_loaded():
            return {"op": "start"}
        return {"op": "start", "loaded": False}

    def _may_have_loaded(self) -> bool:
        """A process may also get its weights from rank 0, or from the parent that has spawned it."""
        is_served = multiprocessing.parent_process() is not None or (dist.is_initialized() and dist.get_rank() > 0)
        return self._has_read or is_served or any(name in sys.modules for name in _UNWATCHED_READERS)


def _is_count(value: object) -> bool:
    return isinstance(value, (int, float)) or (isinstance(value, torch.Tensor) and value.numel() == 1)
