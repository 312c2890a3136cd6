# SPDX-License-Identifier: Apache-2.0
"""What the ranks compare every few steps, and the limits on the bits that follow from it."""

from __future__ import annotations

import dataclasses
import time
from collections.abc import Sequence
from typing import NamedTuple

import torch
import torch.distributed as dist

from ..models.model import Model, Needs
from ..setting import DDP_BITS
from ..timing import Step
from ..transport.ranks import Ranks
from .optimizers import UNCORRECTED_BITS

INTERVAL = 32  # Backward passes.
_PROBE_VALUES = 1 << 22
_MAX_WAIT_SHARE = 0.9
_MAX_PASSES_PER_UPDATE = 1.25  # With fewer than UNCORRECTED_BITS. It leaves room for GradScaler's skips.
_MAX_RECODINGS = 8  # With UNCORRECTED_BITS.
_MIN_PASSES = 8  # Fewer do not show a habit.
_MAX_NOISE_SHARES = {1: 0.85, 2: 0.6}  # Of a gradient's squares, by the fewest bits that the program allows.
_MAX_UNCORRECTED_NOISE_SHARE = 0.15
_NOISY_REVIEWS = 2  # In a row.


def is_due(passes: int) -> bool:
    """Returns whether a review follows so many backward passes with the same bits."""
    return passes in (1, 2, 4, 8, 16) or passes % INTERVAL == 0


class Report(NamedTuple):
    """One rank's account of the steps since the last review, or that of all ranks."""

    steps: list[Step]
    updates: int  # The backward passes that an optimizer's step has followed.
    min_bits: int
    needs: Sequence[Needs] = ()  # Of each model that has trained.
    untrained: Sequence[int] = ()  # The numbers of the FSDP models that have only gathered weights.
    has_lost_worker: bool = False
    compiling: Sequence[int] = ()  # The widths whose kernels are not ready.
    too_large: Sequence[int] = ()  # Those for which a GPU has no room.


def _merged_needs(by_rank: Sequence[Needs]) -> Needs:
    # A hook on one rank alone is a logger's.
    exact = sorted(set.intersection(*(set(each.exact) for each in by_rank)))
    return Needs(max(each.obstacle for each in by_rank), exact, any(each.reads_early for each in by_rank))


def merge(ranks: Ranks, own: Report) -> Report:
    """Returns the same report on all ranks. Every rank must call this after the same backward pass."""
    gathered = ranks.gather((own._replace(needs=()), [dataclasses.astuple(each) for each in own.needs]))
    reports = [Report(*fields)._replace(needs=[Needs(*each) for each in needs]) for fields, needs in gathered]
    # The least wait is the link's, since the other ranks have also waited for the slowest.
    by_step = zip(*(report.steps for report in reports))
    steps = [min((Step(*fields) for fields in each), key=lambda step: step.wait_seconds) for each in by_step]
    steps = [step._replace(kind=first[0]) for step, first in zip(steps, reports[0].steps)]
    return Report(
        steps,
        max(report.updates for report in reports),
        max(report.min_bits for report in reports),
        [_merged_needs(each) for each in zip(*(report.needs for report in reports))],
        sorted(set.intersection(*(set(report.untrained) for report in reports))),
        any(report.has_lost_worker for report in reports),
        [bits for report in reports for bits in report.compiling],
        [bits for report in reports for bits in report.too_large],
    )


def with_probed_waits(steps: list[Step], model: Model) -> list[Step]:
    """Times an all-reduce for a model whose own collectives queue behind DDP's, and so hide the wait for the link.

    Every rank must call this after the same backward pass.
    """
    shard = model.value_count * model.peers.size / model.ranks.size
    probe = torch.zeros(min(int(shard) + 1, _PROBE_VALUES), dtype=min(model.dtypes, key=str), device=model.ranks.device)
    probe[0].item()
    begin = time.monotonic()
    dist.all_reduce(probe, group=model.peers.group)
    probe[0].item()
    seconds = (time.monotonic() - begin) * shard / len(probe)
    return [
        step._replace(wait_seconds=max(step.wait_seconds, min(seconds, _MAX_WAIT_SHARE * step.seconds)))
        for step in steps
    ]


class BitsFloor:
    """Finds the fewest bits that a program bears. A limit that noise itself has caused holds for good."""

    def __init__(self, recodes_sums: bool = True) -> None:
        self._recodes_sums = recodes_sums
        self._lasting = 1
        self._noisy_reviews = 0
        self._reports: list[Report] = []

    def _count(self, report: Report) -> tuple[int, int]:
        """Returns the recent passes and updates. The reviews after a change are too close to show their ratio."""
        self._reports.append(report)
        while sum(len(each.steps) for each in self._reports[1:]) >= INTERVAL:
            del self._reports[0]
        return sum(len(each.steps) for each in self._reports), sum(each.updates for each in self._reports)

    def update(self, report: Report, bits: int, noise_share: float) -> int:
        """The steps of the report have run with those bits, and that share of their gradients' squares was noise."""
        floor = report.min_bits
        passes, updates = self._count(report)
        # The program skips steps by a rule of its own, or accumulates without no_sync(), which codes a sum again.
        if passes > _MAX_PASSES_PER_UPDATE * updates:
            recodes_often = self._recodes_sums and passes > _MAX_RECODINGS * max(updates, 1)
            floor = max(floor, 8 if recodes_often else UNCORRECTED_BITS)
            if bits < UNCORRECTED_BITS and passes >= _MIN_PASSES:
                self._lasting = max(self._lasting, UNCORRECTED_BITS)
        # The noise follows each machine's gradient, so it is large where those cancel out.
        is_noisy = noise_share > _MAX_NOISE_SHARES.get(floor, _MAX_UNCORRECTED_NOISE_SHARE)
        self._noisy_reviews = self._noisy_reviews + 1 if is_noisy else 0
        if self._noisy_reviews >= _NOISY_REVIEWS:
            self._lasting = DDP_BITS if bits == 8 else 2 * bits
            self._noisy_reviews = 0
        return max(floor, self._lasting)
