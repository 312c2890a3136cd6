# SPDX-License-Identifier: Apache-2.0
"""Starts fork_server.py, without loading torch into this process."""

import os
import socket
import subprocess
import sys
from pathlib import Path


def start_fork_server(address, **variables):
    """Returns the process, which ends when its standard input is closed. Clients may connect at once."""
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as listener:
        listener.bind(address)
        listener.listen()
        command = [sys.executable, "-u", Path(__file__).with_name("fork_server.py"), str(listener.fileno())]
        environment = dict(os.environ, TEST_TOKEN="-" * 64, **variables)
        return subprocess.Popen(command, stdin=subprocess.PIPE, pass_fds=[listener.fileno()], env=environment)
