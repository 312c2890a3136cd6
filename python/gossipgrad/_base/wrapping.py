# SPDX-License-Identifier: Apache-2.0
"""Replaces a function of a framework for which it has no hook."""

import functools
from collections.abc import Callable
from typing import Any

Original = Callable[..., Any]  # A function that has been replaced.


def wrap(owner: Any, name: str, around: Callable[..., Any]) -> None:
    """`around` gets the method that it replaces, and then its arguments."""
    original = getattr(owner, name)

    @functools.wraps(original)
    def method(*args: Any, **kwargs: Any) -> Any:
        return around(original, *args, **kwargs)

    setattr(owner, name, method)
