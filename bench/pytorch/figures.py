# SPDX-License-Identifier: Apache-2.0
"""The figures that follow from the workers' events. Each function takes one list of events per worker."""

import statistics
from collections.abc import Sequence

from recipe import BATCH, WORKERS
from runs import Event, Failed

WINDOW = 10  # steps. Gossip's steps are uneven, so that the median of single steps would flatter it


def step_seconds(workers: Sequence[list[Event]]) -> float:
    """The median over windows of steps, without each worker's first window."""
    ends = [[event["at"] for event in events[WINDOW::WINDOW]] for events in workers]
    return statistics.median((times[i] - times[i - 1]) / WINDOW for times in ends for i in range(1, len(times)))


def seconds_until(workers: Sequence[list[Event]], steps: float) -> float:
    """From the end of the first step until all workers have taken so many."""
    begin = min(events[0]["at"] for events in workers)
    return max(next((e for e in events if e["step"] + 1 >= steps), events[-1])["at"] for events in workers) - begin


def steps_to(target: float, marks: Sequence[int], losses: Sequence[float]) -> float:
    """Where the loss falls below the target for good, by linear interpolation between snapshots."""
    above = [i for i, loss in enumerate(losses) if not loss <= target]
    if not above:
        return marks[0]
    i = above[-1]
    if i == len(losses) - 1:
        raise Failed(f"ended at a loss of {losses[-1]:.3f}, above the target of {target:.3f}")
    return marks[i] + (marks[i + 1] - marks[i]) * (losses[i] - target) / (losses[i] - losses[i + 1])


def pace(workers: Sequence[list[Event]], begin: float, end: float) -> float:
    """Steps per second and worker between two times."""
    return sum(begin < event["at"] <= end for events in workers for event in events) / len(workers) / (end - begin)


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
