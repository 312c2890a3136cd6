# SPDX-License-Identifier: Apache-2.0
"""Says which machine sends which rows to which, for every coded collective. It knows no tensor and no transport.

A buffer is cut into *parts*, and a message has a row for each. A part has a *gateway* in each site, which is the only
machine there that sends it over a slow link, and one of its gateways *owns* it. The collectives consist of four hops:

    collect   Each machine to its site's gateway.      answer   The owner to each gateway.
    send      Each gateway to the owner.               spread   Each gateway to the machines of its site.
"""

from __future__ import annotations

import functools
import math
from collections.abc import Callable, Sequence
from typing import NamedTuple

_MAX_SLICES = 12  # Of an owner's values. Beyond this, the gateways of a site get unequally many.


class Topology(NamedTuple):
    """The machines of each site. Weak sites have a much slower link than the others, and own no part of a mean."""

    sites: tuple[tuple[int, ...], ...]
    weak_sites: tuple[int, ...] = ()

    @classmethod
    def flat(cls, machines: int) -> Topology:
        return cls(tuple((machine,) for machine in range(machines)))

    def site_of(self, machine: int) -> int:
        return next(index for index, site in enumerate(self.sites) if machine in site)


class Hop(NamedTuple):
    """One machine's view of an exchange. Rows travel, and arrive, in the order of the machines, itself included."""

    sent_rows: list[int]
    sent_counts: list[int]  # By machine.
    received_counts: list[int]
    order: list[int]  # Each row of the result is this row of those that have arrived.


class Schedule:
    """One machine's hops. `gateways` names a machine for each part and site. Without `owners`, all gateways own."""

    def __init__(self, topology: Topology, machine: int, gateways: list[list[int]], owners: list[int] | None) -> None:
        self.part_count = len(gateways)
        self.site_count = len(topology.sites)
        self.site = topology.site_of(machine)
        self.neighbours = topology.sites[self.site]  # They include this machine.
        self.has_owners = owners is not None
        self._machine = machine
        self._machines = range(sum(map(len, topology.sites)))
        self.has_sites = self.site_count < len(self._machines)
        parts = range(self.part_count)
        site_of = [topology.site_of(each) for each in self._machines]
        relayed = [[part for part in parts if gateways[part][site_of[each]] == each] for each in self._machines]
        owned = [[part for part in relayed[each] if not owners or owners[part] == each] for each in self._machines]
        self.relayed = relayed[machine]  # The parts whose gateway it is.
        self.owned = owned[machine]

        collect = self._hop(
            parts, lambda to: [(by, part) for part in relayed[to] for by in topology.sites[site_of[to]]]
        )
        send = self._hop(self.relayed, lambda to: [(by, part) for part in owned[to] for by in gateways[part]])
        spread = self._hop(self.relayed, lambda to: [(gateways[part][site_of[to]], part) for part in parts])
        self.to_owners = [collect, send] if self.has_sites else [send]
        self.from_owners = [spread] if self.has_sites else []
        if owners:
            self.from_owners.insert(0, self._hop(self.owned, lambda to: [(owners[part], part) for part in relayed[to]]))

    def _hop(self, held: Sequence[int], needs: Callable[[int], list[tuple[int, int]]]) -> Hop:
        """This machine holds these parts. `needs` returns the sender and the part of each row of a machine's result."""
        sent = [[held.index(part) for by, part in needs(to) if by == self._machine] for to in self._machines]
        senders = [by for by, _ in needs(self._machine)]
        arriving = sorted(range(len(senders)), key=senders.__getitem__)
        return Hop(
            [row for rows in sent for row in rows],
            [len(rows) for rows in sent],
            [senders.count(each) for each in self._machines],
            sorted(range(len(senders)), key=arriving.__getitem__),
        )


@functools.cache
def mean_schedule(topology: Topology, machine: int) -> Schedule:
    """Returns the schedule of an all-reduce. Two sites need no owner, since both can decode both messages."""
    sizes = [len(site) for site in topology.sites]
    slices = math.lcm(*sizes) if math.lcm(*sizes) <= _MAX_SLICES else max(sizes)
    has_owners = len(sizes) > 2
    owning = [site for site in range(len(sizes)) if site not in topology.weak_sites] if has_owners else [0]
    gateways = [[site[part % len(site)] for site in topology.sites] for part in range(len(owning) * slices)]
    owners = [machines[owning[part // slices]] for part, machines in enumerate(gateways)]
    return Schedule(topology, machine, gateways, owners if has_owners else None)


@functools.cache
def shard_schedule(topology: Topology, machine: int) -> Schedule:
    """Returns the schedule of a reduce-scatter and of an all-gather, in which machine i owns part i."""
    by_site = [each for site in topology.sites for each in site]
    owners = sorted(by_site)
    gateways = [
        [owner if owner in site else site[by_site.index(owner) % len(site)] for site in topology.sites]
        for owner in owners
    ]
    return Schedule(topology, machine, gateways, owners)
