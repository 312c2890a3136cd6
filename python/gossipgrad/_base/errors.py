# SPDX-License-Identifier: Apache-2.0
"""The package's exception, and its warnings."""

import sys
import traceback
import warnings
from collections.abc import Callable

Warn = Callable[[str], None]  # gives each warning once, here and as an event of the job


class Error(RuntimeError):
    """The script does something that a job cannot serve. The message says what to change."""

    __module__ = "gossipgrad"


def warn(message: str) -> None:
    """Points at the script's line."""
    frames = [frame.f_globals.get("__name__", "").split(".")[0] for frame, _ in traceback.walk_stack(sys._getframe())]
    level = next((i for i, package in enumerate(frames, 1) if package not in ("gossipgrad", "contextlib")), 1)
    warnings.warn(f"gossipgrad: {message}", stacklevel=level)


def require_count(name: str, value: object, least: int = 1) -> None:
    if isinstance(value, bool) or not isinstance(value, int) or value < least:
        raise Error(f"{name} must be an int of at least {least}, not {value!r}")


def require_flag(name: str, value: object, optional: bool = False) -> None:
    if not (isinstance(value, bool) or (optional and value is None)):
        raise Error(f"{name} must be {'None, ' * optional}True or False, not {value!r}")
