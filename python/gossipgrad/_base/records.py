# SPDX-License-Identifier: Apache-2.0
"""Objects that only hold values, taken apart and put together without pickle.

A class must be imported already and be of one of the kinds here, and no constructor of the script's runs.
"""

from __future__ import annotations

import argparse
import collections
import dataclasses
import datetime
import enum
import functools
import pathlib
import sys
import types
from typing import Any

import torch

from .errors import StateError

_NAMESPACES = (argparse.Namespace, types.SimpleNamespace, collections.UserDict)


def _kind(cls: Any) -> str:
    if not isinstance(cls, type):
        return ""
    if issubclass(cls, torch.Tensor):
        return "wrapper" if hasattr(cls, "__tensor_flatten__") else ""
    if issubclass(cls, tuple):
        return "tuple" if hasattr(cls, "_fields") else ""
    if issubclass(cls, _NAMESPACES) or dataclasses.is_dataclass(cls):
        return "fields"
    if cls is getattr(sys.modules.get("numpy"), "ndarray", None):
        return "array"
    if cls in (datetime.date, datetime.datetime):
        return "date"
    texts = dict.fromkeys([pathlib.PosixPath, pathlib.PurePosixPath, torch.device], "text")
    return "enum" if issubclass(cls, enum.Enum) else {collections.deque: "deque", **texts}.get(cls, "")


def take_apart(value: Any) -> list[Any] | None:
    """The names of its module and class, and its content; None if it is no record."""
    cls, kind = type(value), _kind(type(value))
    content: Any
    if not kind or _find(cls.__module__, cls.__qualname__) is not cls:
        return None
    if kind == "wrapper":
        names, context = value.__tensor_flatten__()
        content = [{name: getattr(value, name) for name in names}, context, value.shape, value.stride()]
    elif kind == "array":
        values = torch.from_numpy(value.copy()) if value.dtype.kind in "biufc" else value.ravel().tolist()
        content = [values, value.dtype.str, value.shape]
    elif kind == "fields":
        content = {name: getattr(value, name) for name in getattr(value, "__dict__", getattr(cls, "__slots__", ()))}
    elif kind in ("tuple", "deque"):
        content = [list(value), value.maxlen if kind == "deque" else None]
    else:
        content = value.name if kind == "enum" else str(value)
    return [cls.__module__, cls.__qualname__, content]


def put_together(module: str, name: str, content: Any) -> Any:
    """A record of meta tensors may become a meta tensor. Raises StateError."""
    cls = _find(module, name)
    if not (kind := _kind(cls)):
        raise StateError(f"the saved state has a {module}.{name}, which this script has not imported")
    if kind == "wrapper":
        is_meta = any(part.is_meta for part in content[0].values())
        return torch.empty(content[2], device="meta") if is_meta else cls.__tensor_unflatten__(*content)
    if kind == "array":
        values, dtype, shape = content
        if isinstance(values, torch.Tensor):
            return values if values.is_meta else values.numpy()
        return sys.modules["numpy"].fromiter(values, dtype, len(values)).reshape(shape)
    if kind == "fields":
        record = cls.__new__(cls)
        for field, value in content.items():
            object.__setattr__(record, field, value)
        return record
    if kind in ("tuple", "deque"):
        return cls(*content) if kind == "deque" else tuple.__new__(cls, content[0])
    if kind == "date":
        return cls.fromisoformat(content)
    return cls[content] if kind == "enum" else cls(content)


def _find(module: str, name: str) -> Any:
    scope: Any = sys.modules.get(module)
    return functools.reduce(lambda outer, part: getattr(outer, "__dict__", {}).get(part), name.split("."), scope)
