# SPDX-License-Identifier: Apache-2.0
"""Finds the addresses at which the machines reach each other, from the connections that torch has made."""

from __future__ import annotations

import collections
import contextlib
import ipaddress
import os
import struct
from collections.abc import Iterator, Sequence
from pathlib import Path

_ESTABLISHED = "01"

Sighting = tuple[str, list[tuple[str, str]]]  # A rank's host, and the two ends of each of its connections.


def host_id() -> str:
    """Returns a text that is equal for processes that share a loopback interface."""
    return Path("/proc/sys/kernel/random/boot_id").read_text().strip() + os.readlink("/proc/self/ns/net")


def own_sighting() -> Sighting:
    return host_id(), sorted(set(_connections()))


def _ends(sightings: Sequence[Sighting], rank: int) -> tuple[list[str], list[str]]:
    """Returns the addresses from which that rank's machine connects, and those to which the others do."""
    host = sightings[rank][0]
    if all(other == host for other, _ in sightings):
        return ["127.0.0.1"], ["127.0.0.1"]
    own = [here for other, pairs in sightings if other == host for here, _ in pairs]
    return own, [there for other, pairs in sightings if other != host for _, there in pairs]


def _most_common(addresses: list[str]) -> str | None:
    return collections.Counter(addresses).most_common(1)[0][0] if addresses else None


def confirmed_address(sightings: Sequence[Sighting], rank: int) -> str | None:
    """Returns an address of that rank's machine that others are connected to. Behind NAT there is none."""
    own, reached = _ends(sightings, rank)
    return _most_common(list(filter(set(own).__contains__, reached)))


def likely_address(sightings: Sequence[Sighting], rank: int) -> str | None:
    """Also serves before NCCL's first call, when the ranks are connected only to the store on the first machine."""
    own, reached = _ends(sightings, rank)
    is_first = sightings[rank][0] == sightings[0][0]
    return confirmed_address(sightings, rank) or _most_common(reached if is_first and not own else own)


def _connections() -> Iterator[tuple[str, str]]:
    """The two addresses of each TCP connection that leads from this process to another machine."""
    files = set()
    for descriptor in Path("/proc/self/fd").iterdir():
        with contextlib.suppress(OSError):
            files.add(os.readlink(descriptor))
    for table in Path("/proc/self/net").glob("tcp*"):
        for row in map(str.split, table.read_text().splitlines()[1:]):
            if row[3] == _ESTABLISHED and f"socket:[{row[9]}]" in files:
                here, there = map(_address, row[1:3])
                if here != there and not there.is_loopback:
                    yield str(here), str(there)


def _address(text: str) -> ipaddress.IPv4Address | ipaddress.IPv6Address:
    """The kernel prints 32-bit words in the host's byte order."""
    words = [int(text[at : at + 8], 16) for at in range(0, text.index(":"), 8)]
    address = ipaddress.ip_address(struct.pack(f"={len(words)}I", *words))
    return getattr(address, "ipv4_mapped", None) or address
