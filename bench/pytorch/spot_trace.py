# SPDX-License-Identifier: Apache-2.0
"""The losses and returns of a pool's machines, from the spot trace in spot/."""

import collections
import csv
from pathlib import Path
from typing import NamedTuple

TRACE = Path(__file__).with_name("spot") / "p3-window.csv"
PLACES = 32  # The trace begins with so many machines, and never has more.


class Change(NamedTuple):
    seconds: float  # of the trace, from its beginning
    slot: int
    is_loss: bool  # or else a return


def changes(workers: int) -> list[Change]:
    """Returns the changes of a pool that has evenly spaced places of the trace's, in the order of their times.

    A new machine takes the place that has been empty for longest.
    """
    rows = [(int(at) / 1000, kind, node) for at, kind, node in csv.reader(TRACE.read_text().splitlines())]
    place_of = {node: place for place, (_, _, node) in enumerate(rows[:PLACES])}
    empty: collections.deque[int] = collections.deque()
    found = []
    for at, kind, node in rows[PLACES:]:
        if kind == "add":
            place_of[node] = empty.popleft()
        else:
            empty.append(place_of[node])
        slot, offset = divmod(place_of[node], PLACES // workers)
        if offset == 0:
            found.append(Change(at - rows[0][0], slot, kind == "remove"))
    return found
