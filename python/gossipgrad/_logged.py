# SPDX-License-Identifier: Apache-2.0
"""The numbers that a script has logged since its last request."""

from __future__ import annotations

import math
import re
from typing import Any

import torch

from ._errors import Error

_MAX_NAMES = 32
_NAME = re.compile(r"[A-Za-z0-9_./-]{1,63}")


def number(value: float) -> float | str:
    """As the protocol writes it."""
    return value if math.isfinite(value) else repr(value)


class Logged:
    def __init__(self) -> None:
        self._names: set[str] = set()
        self._values: dict[str, list[Any]] = {}

    def add(self, name: str, value: Any) -> None:
        if isinstance(value, torch.Tensor):
            if value.numel() != 1:
                raise Error(f"job.log: {name} has shape {list(value.shape)}; log one number, such as its mean")
            # Reading a GPU's value now would wait for its kernels.
            value = float(value.detach()) if value.is_cpu else value.detach().clone()
        elif hasattr(value, "__float__"):
            value = float(value)
        else:
            raise Error(f"job.log: {name} is a {type(value).__name__}, not a number")
        if name not in self._names:
            if not _NAME.fullmatch(name):
                raise Error(f"job.log: the name {name!r} must be 1 to 63 characters of A-Z a-z 0-9 _ . / -")
            if len(self._names) == _MAX_NAMES:
                raise Error(f"job.log: a job has at most {_MAX_NAMES} names, and {name!r} is one more")
            self._names.add(name)
        self._values.setdefault(name, []).append(value)

    def take(self) -> dict[str, float | str]:
        """Returns the mean for each name, and forgets the values."""
        taken, self._values = self._values, {}
        return {name: number(sum(map(float, values)) / len(values)) for name, values in taken.items()}
