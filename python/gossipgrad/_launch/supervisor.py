# SPDX-License-Identifier: Apache-2.0
"""A process that owns a rank's temporary directory and coordinator, and so cleans up even after a SIGKILL.

`Supervisor` runs this file as a program. It imports only the standard library, because the package would load torch.
"""

from __future__ import annotations

import contextlib
import ctypes
import json
import os
import select
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

_PR_SET_PDEATHSIG = 1
_POLL_SECONDS = 0.2
_LIST_INTERVAL_SECONDS = 0.5
_LIST_TIMEOUT_SECONDS = 60


def die_with_parent() -> None:
    ctypes.CDLL(None).prctl(_PR_SET_PDEATHSIG, ctypes.c_ulong(signal.SIGKILL))


class Supervisor:
    """Starts the process and sends it commands, from one thread at a time. Starting and commands raise OSError.

    Attributes:
        directory: A new directory that only this user can read.
        exit_report: A pipe that gets the coordinator's exit status, if the coordinator ends by itself.
    """

    def __init__(self, environment: dict[str, str], survives_exec: bool) -> None:
        self.directory = Path(tempfile.mkdtemp(prefix="gossipgrad-"))
        command = [sys.executable, "-I", "-S", __file__, str(os.getpid()), str(self.directory)]
        pipe = subprocess.PIPE
        try:
            # Its own session keeps it from the signals that torchrun and the terminal send to the rank's group.
            self._process = subprocess.Popen(
                command, bufsize=0, stdin=pipe, stdout=pipe, env=environment, start_new_session=True
            )
        except OSError:
            self.directory.rmdir()
            raise
        assert self._process.stdin and self._process.stdout
        self._commands = self._process.stdin
        self.exit_report = self._process.stdout
        os.set_inheritable(self._commands.fileno(), survives_exec)

    def run_coordinator(self, command: list[str], log: Path | None) -> None:
        """Starts the coordinator. Without a log file, it writes to this process's standard error."""
        self._send(op="run", command=command, log=log and str(log))

    def outlive_workers(self, list_workers: list[str]) -> None:
        """Delays the clean-up for as long as that ggctl command lists a live worker."""
        self._send(op="outlive", command=list_workers)

    def kill_if_orphaned(self, pid: int) -> None:
        """Has that child killed if this process ends without calling release()."""
        self._send(op="adopt", pid=pid)

    def release(self, wait_seconds: float) -> None:
        """Lets the supervisor clean up, and waits at most so long for it."""
        # Closing is not enough, because forked children keep the pipe open.
        with contextlib.suppress(OSError), self._commands, self.exit_report:
            self._send(op="release")
        with contextlib.suppress(subprocess.TimeoutExpired):
            if self._process.wait(wait_seconds) < 0:  # A signal has kept it from cleaning up.
                shutil.rmtree(self.directory, ignore_errors=True)

    def _send(self, **message: Any) -> None:
        self._commands.write(json.dumps(message).encode() + b"\n")


class _Server:
    """Carries out the commands in the supervisor's process."""

    def __init__(self, cleanup: contextlib.ExitStack) -> None:
        self._cleanup = cleanup
        self._coordinator: subprocess.Popen[bytes] | None = None
        self._list_workers: list[str] = []
        self._adopted: list[int] = []

    def serve(self, parent: int) -> None:
        """Returns when neither the parent nor any worker needs the coordinator and the directory."""
        if not self._wait_for_release(parent):
            for pid in self._adopted:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGKILL)
        # A worker ends with its script, and one that hangs loses its lease.
        while self._has_workers():
            time.sleep(_LIST_INTERVAL_SECONDS)

    def _wait_for_release(self, parent: int) -> bool:
        """Returns False if the parent has gone without releasing this process."""
        with open(sys.stdin.fileno(), "rb", buffering=0, closefd=False) as commands:
            while True:
                self._report_exit()
                if not select.select([commands], [], [], _POLL_SECONDS)[0]:
                    if os.getppid() != parent:
                        return False
                    continue
                if not (line := commands.readline()):
                    return False
                message = json.loads(line)
                if message["op"] == "run":
                    self._run(message["command"], message["log"])
                elif message["op"] == "outlive":
                    self._list_workers = message["command"]
                elif message["op"] == "adopt":
                    self._adopted.append(message["pid"])
                elif message["op"] == "release":
                    return True

    def _run(self, command: list[str], log: str | None) -> None:
        null = subprocess.DEVNULL
        with open(log, "wb") if log else contextlib.nullcontext() as errors:
            child = subprocess.Popen(command, stdin=null, stdout=null, stderr=errors, preexec_fn=die_with_parent)
        self._cleanup.callback(child.wait)
        self._cleanup.callback(child.kill)
        self._coordinator = child

    def _report_exit(self) -> None:
        if self._coordinator and (status := self._coordinator.poll()) is not None:
            self._coordinator = None
            with contextlib.suppress(BrokenPipeError):
                os.write(sys.stdout.fileno(), b"%d\n" % status)

    def _has_workers(self) -> bool:
        if not self._list_workers or not self._coordinator or self._coordinator.poll() is not None:
            return False
        null = subprocess.DEVNULL
        try:
            listed = subprocess.check_output(self._list_workers, stdin=null, stderr=null, timeout=_LIST_TIMEOUT_SECONDS)
        except subprocess.SubprocessError:
            return False
        return any(worker["state"].lower() != "lost" for worker in json.loads(listed)["items"])


def _main(parent: int, directory: str) -> None:
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))
    # A scheduler may send these to every process of a job that is to continue.
    for number in (signal.SIGHUP, signal.SIGINT, signal.SIGUSR1, signal.SIGUSR2):
        signal.signal(number, lambda *_: None)
    with contextlib.ExitStack() as cleanup:
        cleanup.callback(shutil.rmtree, directory, ignore_errors=True)
        try:
            _Server(cleanup).serve(parent)
        except OSError as error:
            sys.exit(f"gossipgrad: {error}")


if __name__ == "__main__":
    _main(int(sys.argv[1]), sys.argv[2])
