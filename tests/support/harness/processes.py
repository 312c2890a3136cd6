# SPDX-License-Identifier: Apache-2.0
"""Starts child processes that end with their parent, even if the parent is killed."""

import contextlib
import ctypes
import signal
import subprocess
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any

PR_SET_PDEATHSIG = 1
LIBC = ctypes.CDLL(None, use_errno=True)
TIMED_OUT = 124  # the exit code of timeout(1)

Process = subprocess.Popen[Any]


def _die_with_parent() -> None:
    LIBC.prctl(PR_SET_PDEATHSIG, signal.SIGKILL)


def start(command: Sequence[object], log: Path | None = None, own_session: bool = True, **options: Any) -> Process:
    """Starts a child, and appends its output to `log`. `options` are those of Popen.

    In its own session the child does not see Ctrl-C, so the caller can end its children in order.
    The kernel then kills the child when the calling thread ends.
    """
    if own_session:
        options.update(start_new_session=True, preexec_fn=_die_with_parent)
    with contextlib.ExitStack() as files:
        if log is not None:
            options.update(stdout=files.enter_context(log.open("ab")), stderr=subprocess.STDOUT)
        return subprocess.Popen([str(word) for word in command], stdin=subprocess.DEVNULL, **options)


def end(processes: Sequence[Process], grace_seconds: float = 5) -> None:
    """Sends SIGTERM, and SIGKILL after the grace period. Without a grace period it only kills."""
    for process in processes:
        process.send_signal(signal.SIGTERM if grace_seconds else signal.SIGKILL)
    deadline = time.monotonic() + grace_seconds
    for process in processes:
        try:
            process.wait(max(0, deadline - time.monotonic()))
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()


def output(command: Sequence[object], timeout: float, **options: Any) -> tuple[int, str, str]:
    """Runs a command, and returns its exit code (or TIMED_OUT), stdout and stderr."""
    process = start(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, **options)
    try:
        out, err = process.communicate(timeout=timeout)
        return process.returncode, out, err
    except subprocess.TimeoutExpired:
        return TIMED_OUT, "", f"still running after {timeout} s"
    finally:
        end([process])
