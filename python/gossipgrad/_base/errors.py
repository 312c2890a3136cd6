# SPDX-License-Identifier: Apache-2.0
"""The package's exceptions, and its warnings."""

import sys
import traceback
import warnings
from collections.abc import Callable

Warn = Callable[[str], None]  # gives each warning once, here and as an event of the job


class Error(RuntimeError):
    """The base of the package's exceptions. The message says what to change.

    A job that is stopped, or whose `gg-worker` dies, raises SystemExit instead, so that `except Exception` does not
    keep the script running.
    """


class UsageError(Error):
    """The script passes a bad argument, or does something that a job cannot serve."""


class LaunchError(Error):
    """The script cannot start or reach its worker, its coordinator or the other ranks."""


class VersionError(Error):
    """The package does not fit the version of `gg-worker`, or that of a framework."""


class JobError(Error):
    """The job has failed or was cancelled, or the link to a running job has broken down."""


class StateError(Error):
    """State cannot be stored, sent or loaded: it needs pickle, is corrupt, or does not fit this script.

    If the worker has asked for a checkpoint to be loaded, the job fails with the message instead.
    """


class ScriptWarning(UserWarning):
    """The category of the package's warnings. Most also become `ScriptWarning` events of the job."""


for _kind in (Error, *Error.__subclasses__(), ScriptWarning):
    _kind.__module__ = "gossipgrad"  # in tracebacks and pickles


def warn(message: str) -> None:
    """Points at the script's line."""
    frames = [frame.f_globals.get("__name__", "").split(".")[0] for frame, _ in traceback.walk_stack(sys._getframe())]
    level = next((i for i, package in enumerate(frames, 1) if package not in ("gossipgrad", "contextlib")), 1)
    warnings.warn(f"gossipgrad: {message}", ScriptWarning, stacklevel=level)


def require_count(name: str, value: object, least: int = 1) -> None:
    if isinstance(value, bool) or not isinstance(value, int) or value < least:
        raise UsageError(f"{name} must be an int of at least {least}, not {value!r}")


def require_flag(name: str, value: object, optional: bool = False) -> None:
    if not (isinstance(value, bool) or (optional and value is None)):
        raise UsageError(f"{name} must be {'None, ' * optional}True or False, not {value!r}")
