# SPDX-License-Identifier: Apache-2.0
"""Finds which machines form a site. It reads no clock, so ranks that give it the same figures find the same."""

from __future__ import annotations

import statistics
from collections.abc import Sequence

from ..._coded.schedule import Topology

SITE_SPEEDUP = 8  # Inside a site, values travel with up to so many times the bits.
_WEAK_SLOWDOWN = 2


def find_topology(labels: Sequence[str], seconds: Sequence[Sequence[float]] | None) -> Topology:
    """Takes each machine's label, which may be empty, and the time of one transfer between each two, if known."""
    machines = range(len(labels))
    slowest = max(map(max, seconds)) if seconds else 0

    def is_near(first: int, second: int) -> bool:
        if labels[first] or labels[second] or not seconds:
            return labels[first] == labels[second] != ""
        return SITE_SPEEDUP * seconds[first][second] < slowest

    sites: list[list[int]] = []
    for machine in machines:
        if site := next((each for each in sites if all(is_near(machine, other) for other in each)), None):
            site.append(machine)
        else:
            sites.append([machine])
    if len(sites) == 1:
        sites = [[machine] for machine in machines]
    return Topology(tuple(map(tuple, sites)), _weak_sites(sites, seconds) if seconds else ())


def _weak_sites(sites: list[list[int]], seconds: Sequence[Sequence[float]]) -> tuple[int, ...]:
    """All pairs have sent at once, so the link of a larger site has carried more."""
    times = []
    for site in sites:
        far = [each for machine in site for other, each in enumerate(seconds[machine]) if other not in site]
        times.append(statistics.median_low(far) / len(far))
    usual = statistics.median_low(times)
    return tuple(index for index, each in enumerate(times) if each > _WEAK_SLOWDOWN * usual)
