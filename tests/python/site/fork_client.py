# SPDX-License-Identifier: Apache-2.0
"""Hands this process's program to fork_server.py, which has torch loaded, and stands in for it until it ends.

The stand-in passes signals on, and ends with the program's status. If the stand-in is killed, so is the program.
"""

import contextlib
import importlib.util
import marshal
import os
import signal
import socket
import sys

LAUNCHERS = ("torch.distributed.run", "gossipgrad.run")
FORWARDED = (signal.SIGHUP, signal.SIGINT, signal.SIGQUIT, signal.SIGTERM, signal.SIGUSR1, signal.SIGUSR2)
FORWARDED += (signal.SIGRTMIN + 3,)  # A worker asks a stalled program for its stack.


def loads_torch(arguments):
    match arguments:
        case [first, *_] if "MOCK_CUDA_BUILD" in os.environ:  # The mock loads torch into every program.
            return first in ("-m", "-c") or not first.startswith("-")
        case ["-m", module, *_]:
            return module in LAUNCHERS
        case ["-c", code, *_]:
            return "torch, gossipgrad" in code
        case [path, *_]:
            return path.endswith(".py") and os.path.isfile(path) and importlib.util.find_spec("torch") is not None
    return False


def open_descriptors():
    return [int(name) for name in os.listdir("/proc/self/fd") if os.path.exists(f"/proc/self/fd/{name}")]


def run_in_server(addresses):
    """Returns only if the program has to run in this process."""
    arguments = sys.orig_argv[2:] if sys.orig_argv[1:2] == ["-u"] else sys.orig_argv[1:]
    if not loads_torch(arguments):
        return
    descriptors = open_descriptors()
    # Neighbouring ranks take different servers, so that their hash seeds and addresses differ, as on real machines.
    rank = sum(int(os.environ.get(name, 0)) for name in ("LOCAL_RANK", "GOSSIPGRAD_LOCAL_RANK"))
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as server:
        if server.connect_ex(addresses[rank % len(addresses)]):
            sys.exit("the fork server is gone; mark a test `plain` if its script signals its parent")
        request = {
            "arguments": arguments,
            "command": sys.orig_argv,
            "cpus": os.sched_getaffinity(0),
            "descriptors": descriptors,
            "directory": os.getcwd(),
            "environment": dict(os.environ),
            "path": sys.path,
            "pid": os.getpid(),
        }
        lifeline, _held_until_exit = os.pipe()
        signal.pthread_sigmask(signal.SIG_BLOCK, FORWARDED)
        socket.send_fds(server, [marshal.dumps(request)], [lifeline, *descriptors])
        for descriptor in descriptors:
            if descriptor > 2:
                os.close(descriptor)
        pid = int(server.recv(32))
        with open("/proc/self/comm", "w") as name:  # script_cluster.py finds the program by it.
            name.write(f"fork:{pid}")
        forward_signals(pid)
        exit_with(int(server.recv(32) or -signal.SIGKILL))  # Without an answer, the tests have ended.


def forward_signals(pid):
    def forward(number, _frame):
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)

    for number in FORWARDED:
        signal.signal(number, forward)
    signal.pthread_sigmask(signal.SIG_UNBLOCK, FORWARDED)


def exit_with(code):
    """A negative code is a signal."""
    if code < 0:
        if -code != signal.SIGKILL:
            signal.signal(-code, signal.SIG_DFL)
        os.kill(os.getpid(), -code)
    os._exit(code)
