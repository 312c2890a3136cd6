# SPDX-License-Identifier: Apache-2.0
"""Runs a script's code in a forked child, so that the script sees none of its effects. It is no security boundary."""

from __future__ import annotations

import contextlib
import ctypes
import gc
import json
import mmap
import os
import signal
import socket
import sys
import warnings
from collections.abc import Callable
from typing import Any

import torch

_MAX_RESULT_BYTES = 1 << 16
_EFFECTS = ("os.remove", "os.rename", "os.mkdir", "os.fork", "os.system", "subprocess.Popen", "socket.connect")


def run(function: Callable[[], Any], seconds: float) -> Any:
    """Returns its result, which JSON must hold; None if it fails, is late, or tries to change what it shares."""
    with contextlib.suppress(OSError, RuntimeError, ValueError):
        ours, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
        with ours, theirs:
            with warnings.catch_warnings():
                warnings.simplefilter("ignore")  # of threads: the deadline covers a lock that one has held
                child = os.fork()
            if child == 0:
                try:
                    _isolate(theirs.fileno(), seconds)
                    theirs.send(json.dumps(function()).encode())
                finally:
                    os._exit(0)
            try:
                theirs.close()
                ours.settimeout(seconds)
                return json.loads(ours.recv(_MAX_RESULT_BYTES))
            finally:
                with contextlib.suppress(OSError):  # the script may reap children itself
                    os.kill(child, signal.SIGKILL)
                    os.waitpid(child, 0)
    return None


def _isolate(kept: int, seconds: float) -> None:
    gc.freeze()  # the parent's garbage may own temporary files or CUDA memory
    signal.signal(signal.SIGALRM, signal.SIG_DFL)
    signal.setitimer(signal.ITIMER_REAL, seconds)  # in case the parent is killed
    torch.set_num_threads(1)  # the pool's threads were not forked
    _detach_descriptors(kept)
    _protect_shared_memory()
    sys.dont_write_bytecode = True
    sys.addaudithook(_exit_before_effect)


def _detach_descriptors(kept: int) -> None:
    """A fork shares the offsets of files, and the contents of pipes and sockets."""
    descriptors, null = set(map(int, os.listdir("/proc/self/fd"))), os.open(os.devnull, os.O_RDWR)
    for descriptor in descriptors - {kept, null}:
        if descriptor > 2 and os.path.isfile(path := f"/proc/self/fd/{descriptor}"):
            with open(path, "rb", buffering=0) as own:
                own.seek(os.lseek(descriptor, 0, os.SEEK_CUR))
                os.dup2(own.fileno(), descriptor)
        else:
            os.dup2(null, descriptor)


def _protect_shared_memory() -> None:
    """A write to a shared counter, cache or lock then ends the child, without a core dump."""
    libc = ctypes.CDLL(None)
    for number in (signal.SIGSEGV, signal.SIGBUS, signal.SIGABRT):
        libc.signal(number, libc._exit)
    with open("/proc/self/maps", "rb") as maps:
        for span, rights, *_ in map(bytes.split, maps.readlines()):
            if rights == b"rw-s":
                begin, end = (int(address, 16) for address in span.split(b"-"))
                libc.mprotect(ctypes.c_void_p(begin), ctypes.c_size_t(end - begin), mmap.PROT_READ)


def _exit_before_effect(event: str, arguments: tuple[Any, ...]) -> None:
    """The deadline could leave half a file in a dataset's cache. The dataset might catch an exception."""
    if event in _EFFECTS or (event == "open" and arguments[2] & (os.O_WRONLY | os.O_RDWR)):
        os._exit(0)
