# SPDX-License-Identifier: Apache-2.0
"""Lets the tests' scripts fork from a process that has torch loaded.

A forked script has another pid and parent than its launcher sees. So the scripts of a test marked `plain` or `long`
start as a user's do, and so do all with TEST_PLAIN=1. With an empty TEST_PLAIN, all fork. These names lack the
prefix GG_, because a worker hides such variables from its script.
"""

import contextlib
import os
import socket
import subprocess
import sys
from pathlib import Path

import pytest


def pytest_configure(config):
    config.addinivalue_line("markers", "long: runs in `scripts/test scripts`")
    config.addinivalue_line("markers", "plain: its scripts do not fork from a server")


def start_fork_server(address):
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as listener:
        listener.bind(address)
        listener.listen()
        command = [sys.executable, "-u", Path(__file__).with_name("fork_server.py"), str(listener.fileno())]
        environment = dict(os.environ, GG_TEST_TOKEN="-" * 64)
        return subprocess.Popen(command, stdin=subprocess.PIPE, pass_fds=[listener.fileno()], env=environment)


@pytest.fixture(scope="session", autouse=True)
def fork_servers(tmp_path_factory):
    with contextlib.ExitStack() as stack:
        if not os.environ.get("TEST_PLAIN") and "TEST_FORK_SERVERS" not in os.environ:
            addresses = [str(tmp_path_factory.mktemp("fork") / "socket") for _ in range(2)]
            for address in addresses:
                stack.enter_context(start_fork_server(address))
            os.environ["TEST_FORK_SERVERS"] = os.pathsep.join(addresses)
            os.environ["TEST_FORK_NETWORK"] = os.readlink("/proc/self/ns/net")
        yield


@pytest.fixture(autouse=True)
def plain_processes(request, monkeypatch):
    is_marked = request.node.get_closest_marker("plain") or request.node.get_closest_marker("long")
    if is_marked and "TEST_PLAIN" not in os.environ:
        monkeypatch.setenv("TEST_PLAIN", "1")
