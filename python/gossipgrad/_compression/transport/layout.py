# SPDX-License-Identifier: Apache-2.0
"""Finds which ranks form a replica, and which of them exchange values."""

from __future__ import annotations

import collections
import math
import os
from collections.abc import Sequence
from typing import NamedTuple

from ..setting import Unavailable, is_job
from .addresses import host_id
from .ranks import Ranks


class Layout(NamedTuple):
    """Arranges all ranks. Those of a *row* work together inside a machine, and those of a *column* across the link."""

    replicas: list[list[int]]
    rows: list[list[int]]
    columns: list[list[int]]

    @classmethod
    def of_replicas(cls, replicas: list[list[int]]) -> Layout:
        return cls(replicas, replicas, [list(column) for column in zip(*replicas)])

    @classmethod
    def of_shards(cls, machines: list[list[int]], groups: list[list[int]]) -> Layout:
        """Takes each rank's shard group, of which tensor parallelism has several. Raises Unavailable."""
        grids = [shard_rows(group, machines) for group in sorted(set(map(tuple, groups)))]
        if len(set(map(len, grids))) > 1:
            raise Unavailable("FSDP's groups span unequally many machines")
        columns = [list(column) for grid in grids for column in zip(*grid)]
        return cls(machines, [row for grid in grids for row in grid], columns)


def shard_rows(group: Sequence[int], machines: list[list[int]]) -> list[list[int]]:
    """Returns the ranks that a shard group has on each machine. Raises Unavailable."""
    rows = [[rank for rank in machine if rank in group] for machine in machines]
    rows = [row for row in rows if row]
    if len(rows) == 1:
        raise Unavailable("FSDP shards inside each machine, and other traffic uses the link")
    if len(set(map(len, rows))) > 1:
        raise Unavailable("the machines hold unequally many of FSDP's shards")
    return rows


class OneMachine(Unavailable):
    """No link lies between the ranks."""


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
