# SPDX-License-Identifier: Apache-2.0
"""Finds the addresses at which the machines of a job reach each other. A failure raises LaunchError."""

from __future__ import annotations

import contextlib
import ipaddress
import socket
import time

from .._base.errors import LaunchError
from .messages import say

_RESOLVE_SECONDS = 0.5  # between two attempts


def any_port(ip: str) -> str:
    return f"[{ip}]:0" if ":" in ip else f"{ip}:0"


def coordinator_host(address: str) -> str:
    host, _, port = address.rpartition(":")
    if not host or not port.isdecimal():
        raise LaunchError(f"GOSSIPGRAD_COORDINATOR must be HOST:PORT, not {address!r}")
    return host.strip("[]")


def resolve(host: str, variable: str, timeout: int = 0) -> str:
    """An IP address of the host, IPv4 if it has one. A Pod's name may take a while to appear."""
    deadline, told = time.monotonic() + timeout, False
    while True:
        try:
            found = socket.getaddrinfo(host, None, type=socket.SOCK_STREAM)
            return str(min(found, key=lambda entry: entry[0] != socket.AF_INET)[4][0])
        except OSError as error:
            failure = f"{variable}: cannot resolve {host}: {error}"
        if time.monotonic() >= deadline:
            raise LaunchError(failure)
        if not told:
            say(f"{failure}; trying for {timeout} s (GOSSIPGRAD_LAUNCH_TIMEOUT)")
        told = True
        time.sleep(_RESOLVE_SECONDS)


def is_loopback(ip: str) -> bool:
    return ipaddress.ip_address(ip).is_loopback


def _probe(ip: str) -> socket.socket:
    return socket.socket(socket.AF_INET6 if ":" in ip else socket.AF_INET, socket.SOCK_DGRAM)


def own_ip(peer_ip: str) -> str:
    """This machine's address on its route to another."""
    with _probe(peer_ip) as probe:
        try:
            probe.connect((peer_ip, 1))  # sends nothing
        except OSError as error:
            raise LaunchError(f"no route to {peer_ip}, a machine of this job: {error}") from None
        return str(probe.getsockname()[0])


def listen_ip(master_ips: list[str], rank_ips: list[str]) -> str:
    """Of rank 0's coordinator, from what MASTER_ADDR is to each rank, and from the other ranks' own addresses."""
    ip = min(master_ips, key=is_loopback)  # a machine's own name often resolves to loopback there
    with _probe(ip) as probe, contextlib.suppress(OSError):
        probe.bind((ip, 0))
        return ip
    return own_ip(min(rank_ips, key=is_loopback))  # it is a Service or a floating address
