# SPDX-License-Identifier: Apache-2.0
"""The figures that follow from the workers' events. Each function takes one list of events per worker."""

import itertools
import statistics
from collections.abc import Sequence

from recipe import BATCH, WORKERS
from runs import Event

WINDOW = 10  # steps. Gossip's steps are uneven, so that the median of single steps would flatter it


def step_seconds(workers: Sequence[list[Event]]) -> float:
    """The median over windows of steps, without each worker's first window."""
    ends = [[event["at"] for event in events[WINDOW::WINDOW]] for events in workers]
    return statistics.median((times[i] - times[i - 1]) / WINDOW for times in ends for i in range(1, len(times)))


def steps_lost(workers: Sequence[list[Event]]) -> float:
    """Returns the time, in steps, by which the job's steps took longer than the median of those around them.

    A step that is repeated counts where it first ended.
    """
    ends: dict[int, float] = {}
    for event in sorted((event for events in workers for event in events), key=lambda event: event["at"]):
        ends.setdefault(event["step"], event["at"])
    times = [later - earlier for earlier, later in itertools.pairwise(ends.values())]
    usual = (statistics.median(times[max(0, at - WINDOW) : at + WINDOW + 1]) for at in range(len(times)))
    return sum(time / median - 1 for time, median in zip(times, usual, strict=True))


def cost_of_kill(workers: Sequence[list[Event]], killed_at: float, steps: int) -> dict[str, float]:
    """Of one pass over the data, against a pass that keeps the pace from before the kill."""
    before = [[event for event in events if event["at"] <= killed_at] for events in workers]
    left = steps - sum(map(len, before)) / len(workers)
    end = max(events[-1]["at"] for events in workers)
    samples = [sample for events in workers for event in events for sample in event["samples"]]
    return {
        "seconds_lost": end - killed_at - left * step_seconds(before),
        "samples_unread": steps * WORKERS * BATCH - len(set(samples)),
        "samples_repeated": len(samples) - len(set(samples)),
    }
