# SPDX-License-Identifier: Apache-2.0
"""The numbers that a script has logged since its last request."""

from __future__ import annotations

import math
import re
from typing import Any

import torch

from .._base import staging
from .._base.dtensor import gathered
from .._base.errors import UsageError
from .messages import Request

_MAX_NAMES = 32
_NAME = re.compile(r"[A-Za-z0-9_./-]{1,63}")


def number(value: float) -> float | str:
    """As the protocol writes it."""
    return value if math.isfinite(value) else repr(value)


class _OnItsWay:
    """A GPU's number. Reading it waits only for the kernels before it."""

    def __init__(self, value: torch.Tensor) -> None:
        with torch.cuda.device(value.device):
            self._host = torch.empty(value.shape, dtype=value.dtype, device="cpu").pin_memory()
        self._host.copy_(value, non_blocking=True)
        self._copied = staging.record(value.device)

    def __float__(self) -> float:
        self._copied.synchronize()
        return float(self._host)


class Logged:
    def __init__(self) -> None:
        self._names: set[str] = set()
        self._values: dict[str, list[Any]] = {}
        self.held: dict[str, list[Any]] = {}  # of the step before
        self.data_seconds = 0.0  # that the present step has waited for its batches
        self.loading_seconds = 0.0  # that the loader's processes have taken for them, side by side

    def add_loading(self, seconds: float) -> None:
        self.loading_seconds += seconds

    def take_times(self) -> Request:
        """Returns the keys of `next` for the present step's times, and begins the next step's."""
        keys: Request = {"data_seconds": self.data_seconds, "loading_seconds": self.loading_seconds}
        self.data_seconds = self.loading_seconds = 0.0
        return keys

    def add(self, name: str, value: Any) -> None:
        if isinstance(value, torch.Tensor):
            if value.numel() != 1:
                raise UsageError(f"job.log: {name} has shape {list(value.shape)}; log one number, such as its mean")
            kind, value = staging.device_type(value), gathered(value)
            value = _OnItsWay(value) if kind == "cuda" else float(value) if kind == "cpu" else value.clone()
        elif hasattr(value, "__float__"):
            value = float(value)
        else:
            raise UsageError(f"job.log: {name} is a {type(value).__name__}, not a number")
        if name not in self._names:
            if not _NAME.fullmatch(name):
                raise UsageError(f"job.log: the name {name!r} must be 1 to 63 characters of A-Z a-z 0-9 _ . / -")
            if len(self._names) == _MAX_NAMES:
                raise UsageError(f"job.log: a job has at most {_MAX_NAMES} names, and {name!r} is one more")
            self._names.add(name)
        self._values.setdefault(name, []).append(value)

    def take(self, late: bool) -> list[dict[str, float | str]]:
        """Returns the mean for each name, step by step. With `late`, a step with a GPU's numbers waits for the next."""
        steps, self.held, self._values = [self.held, self._values], {}, {}
        if late and any(isinstance(value, _OnItsWay) for values in steps[-1].values() for value in values):
            self.held = steps.pop()
        return [{name: number(sum(map(float, v)) / len(v)) for name, v in step.items()} for step in steps if step]
