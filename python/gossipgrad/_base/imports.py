# SPDX-License-Identifier: Apache-2.0
"""Acts on other libraries' modules, whether the script imports them before or after this package."""

from __future__ import annotations

import importlib.machinery
import importlib.util
import sys
from collections.abc import Callable
from typing import Any


def after_import(name: str, callback: Callable[[Any], object]) -> None:
    """`callback` gets the module, at once if that is loaded."""
    if module := sys.modules.get(name):
        callback(module)
    else:
        sys.meta_path.insert(0, _Finder(name, callback))


class _Finder:
    def __init__(self, name: str, callback: Callable[[Any], object]) -> None:
        self._name, self._callback = name, callback

    def find_spec(self, name: str, *_: object, **__: object) -> importlib.machinery.ModuleSpec | None:
        if name != self._name:
            return None
        self._name = ""  # for the search by the other finders
        try:
            spec = importlib.util.find_spec(name)
        finally:
            self._name = name
        if spec is not None and spec.loader is not None:
            load = spec.loader.exec_module
            spec.loader.exec_module = lambda module: (load(module), self._callback(module))[0]  # type: ignore[method-assign]
        return spec
