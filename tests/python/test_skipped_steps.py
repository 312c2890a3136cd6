# SPDX-License-Identifier: Apache-2.0
"""A tracked schedule ends with the job on a worker that skips some of its steps."""

from collections.abc import Container

import pytest
import torch
from fake_worker import Worker
from test_pacing import CHANGES, changing


def advances(
    worker: Worker, skipped: Container[int], every: int = 1, active: range = range(999), pace: bool | None = None
) -> int:
    """Returns where the schedule ends. The script updates in `every` step, and advances it in the `active` ones."""
    with worker:
        model = torch.nn.Linear(1, 1)
        optimizer = torch.optim.SGD(model.parameters(), 1.0)
        job = worker.join(model, optimizer)
        job.track(schedule := torch.optim.lr_scheduler.ExponentialLR(optimizer, 0.99), pace=pace)
        for count, _ in enumerate(job.loader(range(120 * worker.size)), 1):
            if count in skipped or count % every:
                continue
            optimizer.step()
            if count in active:
                schedule.step()
    return schedule.last_epoch


@pytest.mark.parametrize("skipped", [(7, 8, 31), (1, 2, 4), (119, 120), range(10, 80), range(9, 120, 3)], ids=str)
def test_skipped_steps_advance_the_schedule(skipped: Container[int]) -> None:
    assert advances(Worker(), skipped) == 120


def test_a_skipped_update_counts_once_with_accumulation_by_hand() -> None:
    assert advances(Worker(), (21, 40, 60, 64), every=4) == 30


@pytest.mark.parametrize("change", CHANGES)
def test_skipped_steps_advance_it_after_a_change_of_members(change: str) -> None:
    assert advances(changing(change, 12), (20, 21, 30, 41)) == 120


def test_a_schedule_that_rests_or_is_not_paced_stays() -> None:
    assert advances(Worker(), (5, 50, 100), active=range(41, 61)) == 20
    assert advances(Worker(), (5, 50), pace=False) == 118
