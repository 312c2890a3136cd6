# SPDX-License-Identifier: Apache-2.0
"""Waits for a script's job to begin and to end, and tells the user why it does not."""

from __future__ import annotations

import contextlib
import json
import os
import socket
import subprocess
import sys
from typing import Any

from .._base.errors import JobError, LaunchError
from .._protocol.link import LENGTHS
from . import programs
from .daemons import Daemons
from .messages import say, within
from .programs import PROGRAM_SECONDS, Cluster, Process, ggctl, polls

_STATUS_SECONDS = 2  # between two questions to the coordinator
_EXIT_FAILED = 8  # of ggctl
_EXIT_CANCELLED = 9


def raise_if_over(name: str, status: dict[str, Any]) -> None:
    again = f"to train again, run `ggctl delete job {name}` or give the job another name"
    if status.get("state") == "Succeeded":
        say(f"job {name} has already succeeded; {again}")
        raise SystemExit(0)
    if status.get("state") in ("Failed", "Cancelled"):
        raise JobError(f"job {name} is over ({status['state']}: {status['reason']}); {again}")


def await_hello(link: socket.socket, worker: Process, cluster: Cluster, name: str, timeout: int) -> None:
    status: dict[str, Any] = {}
    for _ in polls(timeout):
        if programs.readable(link, _STATUS_SECONDS):
            break
        status = cluster.job(name)
        raise_if_over(name, status)
    else:
        state = f"{status['state']}: {status['reason']}" if status else "the coordinator does not show it"
        raise LaunchError(f"job {name} at {cluster.address} did not take this worker {within(timeout)}; {state}")
    if (first := _peek_message(link)) is None:
        raise_if_over(name, cluster.job(name))
        raise LaunchError(f"gg-worker ended with status {_reap(worker)} before job {name} began; its log is above")
    if first["op"] == "hello" and first["job"] != name:
        raise LaunchError(
            f"the coordinator at {cluster.address} gave this worker to job {first['job']}, not to {name}: "
            "upgrade the coordinator, or give each torchrun job one of its own"
        )


def _peek_message(link: socket.socket) -> dict[str, Any] | None:
    """The first message, which stays unread; None if the worker has gone."""
    for _ in polls(PROGRAM_SECONDS):
        data = b""
        with contextlib.suppress(ConnectionError):
            data = link.recv(1 << 16, socket.MSG_PEEK)
        if not data:
            return None
        header, text = data[: LENGTHS.size], data[LENGTHS.size :]
        if text and len(text) >= (length := LENGTHS.unpack(header)[0]):
            return dict(json.loads(text[:length]))
    raise LaunchError(f"gg-worker did not complete its first message within {PROGRAM_SECONDS} s")


def _reap(process: Process) -> int:
    try:
        return process.wait(PROGRAM_SECONDS)
    except subprocess.TimeoutExpired:
        say(f"killing process {process.pid}, which did not exit within {PROGRAM_SECONDS} s")
        process.kill()
        return process.wait()


def detach(link: socket.socket, daemons: Daemons, name: str, timeout: int) -> None:
    """Runs when the script exits. Slurm kills what a task leaves behind, so the task waits for its processes."""
    assert daemons.worker
    with contextlib.suppress(OSError):
        link.shutdown(socket.SHUT_RDWR)  # also for the copies in forked children
    finished = _reap(daemons.worker) == 0 and not hasattr(sys, "last_value")
    if not daemons.has_coordinator:
        daemons.stop()
        return
    if not finished:  # exit at once, so that the launcher learns of it
        if (status := daemons.cluster.job(name)).get("state") in ("Failed", "Cancelled"):
            say(f"job {name}: {status['state']}: {status['reason']}")
        daemons.stop()
        return
    wait = ["wait", name, "--timeout", str(timeout)]
    outcome = ggctl(*daemons.cluster.client_flags(), *wait, check=False, seconds=timeout + PROGRAM_SECONDS)
    if outcome.returncode != 0:
        say(outcome.stderr.strip())
    daemons.stop(job_is_over=outcome.returncode in (0, _EXIT_FAILED, _EXIT_CANCELLED))
    if outcome.returncode in (_EXIT_FAILED, _EXIT_CANCELLED):
        sys.stdout.flush()
        os._exit(outcome.returncode)  # the only way for an exit handler to change the status
