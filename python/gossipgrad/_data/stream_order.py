# SPDX-License-Identifier: Apache-2.0
"""Tests whether a stream repeats its order. Its samples may still differ, as random augmentation makes them."""

from __future__ import annotations

import hashlib
import io
import pickle
from collections.abc import Callable, Iterable
from itertools import islice
from typing import Any

import torch

from .._base.fingerprint import fingerprint

_FEW, _MANY = 8, 256  # samples. Two draws of so many from a shuffle of 10,000 have about six in common


class _Pickler(pickle.Pickler):
    def persistent_id(self, value: Any) -> Any:
        return repr(fingerprint(value)) if isinstance(value, torch.Tensor) else None  # its pickle has its address


def _identity(sample: Any) -> object:
    file = io.BytesIO()
    try:
        _Pickler(file).dump(sample.get("__key__", sample) if isinstance(sample, dict) else sample)
    except Exception:  # a sample may be anything
        return object()
    return hashlib.sha256(file.getbuffer()).digest()


def changes_order(open: Callable[[], Iterable[Any]]) -> bool:
    """True only if most samples that can be recognized have moved."""
    for count in (_FEW, _MANY):
        first, second = (list(map(_identity, islice(open(), count))) for _ in range(2))
        if first == second:
            return False
    moved = [second.index(each) != at for at, each in enumerate(first) if first.count(each) == second.count(each) == 1]
    return 2 * sum(moved) > len(moved)
