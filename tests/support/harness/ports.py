# SPDX-License-Identifier: Apache-2.0
"""Reserves ports for servers that cannot take one from the kernel, or that restart on the same one."""

import socket

_holders: list[socket.socket] = []


def reserve_port() -> int:
    """Returns a loopback port that the kernel gives to no other program while this process lives.

    A socket stays bound to the port without listening, so a server with SO_REUSEADDR can still listen there.
    """
    holder = socket.socket()
    holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    holder.bind(("127.0.0.1", 0))
    _holders.append(holder)
    return int(holder.getsockname()[1])
