# SPDX-License-Identifier: Apache-2.0
"""Starts fork_server.py, without loading torch into this process."""

import os
import socket
import subprocess
import sys
from pathlib import Path


class ForkServer(subprocess.Popen):
    def __exit__(self, *error):
        # A process that the test has forked, such as a DataLoader's, keeps the standard input open.
        self.kill()
        super().__exit__(*error)


def start_fork_server(address, python=sys.executable, **variables):
    """Returns the process, which ends with its `with` block, or with this one. Clients may connect at once."""
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as listener:
        listener.bind(address)
        listener.listen()
        command = [python, "-u", Path(__file__).with_name("fork_server.py"), str(listener.fileno())]
        environment = dict(os.environ, TEST_TOKEN="-" * 64, **variables)
        return ForkServer(command, stdin=subprocess.PIPE, pass_fds=[listener.fileno()], env=environment)
