# SPDX-License-Identifier: Apache-2.0
"""Measures how long a DataLoader's processes take for each batch.

They read ahead while the script waits for other workers. So the script's own waits for data understate what its loader
costs, and a worker whose loader is only slightly faster than the others' would seem to have no such cost at all.
"""

from __future__ import annotations

import functools
import time
from collections import deque
from collections.abc import Callable, Iterator
from typing import Any

from torch.utils.data import DataLoader, get_worker_info


def _collate_with_time(collate: Callable[[Any], Any], samples: Any) -> tuple[Any, int, float]:
    """Runs in a loader process. All processes of a machine share the monotonic clock."""
    info = get_worker_info()
    return collate(samples), info.id if info else 0, time.monotonic()


class _TimedBatches(Iterator[Any]):
    def __init__(self, loader: DataLoader[Any], note_seconds: Callable[[float], None]) -> None:
        asked_at = time.monotonic()
        collate = loader.collate_fn
        loader.collate_fn = functools.partial(_collate_with_time, collate)
        try:
            self._batches = iter(loader)
        finally:
            loader.collate_fn = collate
        self._note_seconds = note_seconds
        self._processes = loader.num_workers
        # A DataLoader keeps so many batches on order, and orders another whenever it hands one out.
        self._ordered_at = deque([asked_at] * (self._processes * (loader.prefetch_factor or 1)))
        self._free_since: dict[int, float] = {}  # by process

    def __next__(self) -> Any:
        asked_at = time.monotonic()  # Afterwards is too late: the process may already be at work on the new order.
        batch, process, ready_at = next(self._batches)
        self._ordered_at.append(max(asked_at, ready_at))
        # The first batch of a process includes its start, and does not count.
        began_at = max(self._ordered_at.popleft(), self._free_since.get(process, ready_at))
        self._free_since[process] = ready_at
        self._note_seconds(max(0.0, ready_at - began_at) / self._processes)
        return batch


def timed_batches(loader: DataLoader[Any], note_seconds: Callable[[float], None]) -> Iterator[Any]:
    """Returns iter(loader), which tells `note_seconds` each batch's loading time, divided by the loader's processes.

    A loader without processes reads nothing ahead, and tells nothing.
    """
    return _TimedBatches(loader, note_seconds) if loader.num_workers else iter(loader)
