# SPDX-License-Identifier: Apache-2.0
"""Which ranks form a replica, and at which addresses the machines reach each other."""

from __future__ import annotations

import collections
import contextlib
import ipaddress
import math
import os
import struct
from collections.abc import Iterator
from pathlib import Path

from ..setting import Unavailable, is_job
from .ranks import Ranks

_ESTABLISHED = "01"


class OneMachine(Unavailable):
    """No link lies between the ranks."""


def host_id() -> str:
    """Equal for processes that share a loopback interface."""
    return Path("/proc/sys/kernel/random/boot_id").read_text().strip() + os.readlink("/proc/self/ns/net")


def find_replicas(ranks: Ranks, shard_group: list[int] | None, is_forced: bool) -> list[list[int]]:
    """The ranks of each. All are equally large, so that each sample counts alike. Raises Unavailable."""
    node = os.environ.get("GROUP_RANK") or os.environ.get("NODE_RANK", "")
    found = ranks.everywhere(lambda: (host_id() + os.readlink("/proc/self/ns/pid") + node, shard_group))
    by_machine = collections.defaultdict(list)
    for rank, (machine, _) in enumerate(found):
        by_machine[machine].append(rank)
    machines = list(by_machine.values())
    if len(machines) == 1 and (is_job() or not is_forced):
        raise OneMachine("all ranks are on one machine")
    width = math.gcd(*map(len, machines)) if len(machines) > 1 else 1
    replicas = [machine[first : first + width] for machine in machines for first in range(0, len(machine), width)]
    if shard_group is not None:
        replicas = [group for rank, (_, group) in enumerate(found) if group[0] == rank]
        if any(len({found[rank][0] for rank in replica}) > 1 for replica in replicas):
            raise Unavailable("a replica of HSDP spans machines: shard inside each machine, or over all ranks")
    if is_job() and replicas != machines:
        raise Unavailable("each worker must hold one whole replica, with equally many processes")
    return replicas


def own_address(ranks: Ranks) -> str:
    """The one by which torch's own connections reach this machine. Raises Unavailable."""
    if len(set(ranks.everywhere(host_id))) == 1:
        return "127.0.0.1"
    found = ranks.everywhere(lambda: (host_id(), sorted(set(_connections()))))
    host = found[ranks.rank][0]
    own = {here for other, pairs in found if other == host for here, _ in pairs}
    seen = collections.Counter(there for other, pairs in found if other != host for _, there in pairs if there in own)

    def choose() -> str:
        if not seen:
            raise Unavailable("the other machines reach this one through NAT")
        return str(seen.most_common(1)[0][0])

    return str(ranks.everywhere(choose)[ranks.rank])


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
