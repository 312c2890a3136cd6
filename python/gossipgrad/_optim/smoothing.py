# SPDX-License-Identifier: Apache-2.0
"""Gives any optimizer the step sizes that it has under DDP. python/README.md#other-optimizers has the reasons.

Under DDP an optimizer sees the mean of p workers' gradients. Here it sees a moving average of this worker's, which has
the same expectation, the same noise, and a gradient for a rarely used parameter equally often.
"""

from __future__ import annotations

import math
from collections import deque
from typing import Any

import torch

from .._base.dtensor import shard
from .._base.errors import Warn
from .adam_correction import NADAM_SMOOTHED_WORKERS, corrects
from .hooks import after_gradients, eager
from .momentum import Mixed
from .rare_rows import LINEAR, rare_share

# Parameters that a schedule turns on and off are unused on all workers at once. Chance gives pauses of many lengths.
_MIN_PAUSE_LENGTHS = 4
# Mixing takes the noise of older gradients out of an average, so the newest one's alone must match DDP's. That calls
# for a share of 1 / sqrt(p); this factor makes up for the noise that mixing leaves.
_MIXED_SHARE = 0.75
_ROWS_STEP = 8  # at which it looks for tables with few used rows
_MOST_WEIGHTS = 0.8


class Smoothing:
    """Hooks into an optimizer, before SecondMoment does.

    Attributes:
    workers: the p to match.
    averages: by parameter. They fill within p steps, so no checkpoint has them.
    """

    def __init__(
        self, optimizer: torch.optim.Optimizer, warn: Warn, averages: dict[torch.Tensor, torch.Tensor] | None = None
    ) -> None:
        """`averages` is the dictionary in which gossip finds them, if it may mix them."""
        self.workers, self._warn = 1.0, warn
        self.averages = {} if averages is None else averages
        self._dtype = torch.bfloat16 if averages is None else torch.float32
        self._max_workers = NADAM_SMOOTHED_WORKERS if type(optimizer) is torch.optim.NAdam else math.inf
        self._steps, self._searches = 0, False
        self._mixed: Mixed | None = None
        self._used_at: dict[torch.Tensor, int] = {}
        self._rare: set[torch.Tensor] = set()  # have had steps without a gradient
        self._pauses: set[int] = set()
        self._windows: dict[torch.Tensor, deque[torch.Tensor]] = {}  # the last p sparse gradients
        self._lent: list[torch.Tensor] = []  # parameters whose gradient is only the average
        is_for_replicas = type(optimizer).__module__ == "gossipgrad.optim"
        if not (isinstance(optimizer, (*LINEAR, torch.optim.LBFGS)) or is_for_replicas):
            optimizer.register_step_pre_hook(eager(self._before_step))
            optimizer.register_step_post_hook(eager(self._after_step))

    def begin_step(self, workers: float, mixed: Mixed | None) -> None:
        """`mixed` is None if the step has no fresh partners."""
        # A mixed momentum that nothing divides, as Muon's, holds the other workers' gradients already.
        self.workers = 1 if mixed is Mixed.FIRST else min(workers, self._max_workers)
        self._mixed = mixed

    def _before_step(self, optimizer: Any, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
        # With `found_inf`, a GradScaler leaves it to the optimizer to skip gradients that are not finite.
        if self.workers == 1 or self._searches or hasattr(optimizer, "found_inf"):
            return None
        steps = self._steps

        def smooth_once() -> None:
            self._searches |= self._steps > steps  # a line search needs the gradient of its loss
            if not self._searches:
                self._smooth(optimizer)

        return after_gradients(args, kwargs, smooth_once)

    @torch.no_grad()
    def _smooth(self, optimizer: Any) -> None:
        self._steps += 1
        if self._steps == _ROWS_STEP and self._mixed in (None, Mixed.NOTHING):
            self._look_at_rows(optimizer)
        weights = []
        for group in optimizer.param_groups:
            takes_all = not corrects(optimizer, group)
            weights += [weight for weight in group["params"] if self._takes(weight, takes_all)]
        if weights:
            share = max(2 / (self.workers + 1), 1 / self._steps)
            if self._mixed is Mixed.AVERAGE:
                share = _MIXED_SHARE / math.sqrt(self.workers)
            gradients, averages = [shard(w.grad) for w in weights], [self.averages[w] for w in weights]
            torch._foreach_mul_(gradients, share)
            torch._foreach_add_(gradients, averages, alpha=1 - share)
            torch._foreach_copy_(averages, gradients)
            for average in averages:  # A NaN would outlive the recovery of the replica.
                average.nan_to_num_(0.0, 0.0, 0.0)

    def _takes(self, weight: torch.Tensor, always: bool) -> bool:
        pause = self._steps - self._used_at.get(weight, 0)
        if weight.grad is not None:
            if pause > 1:
                self._pauses.add(pause)
                self._rare.add(weight)
            self._used_at[weight] = self._steps
        # With fresh partners, missed_updates.py knows what this guesses.
        is_rare = self._mixed is None and len(self._pauses) >= _MIN_PAUSE_LENGTHS and weight in self._rare
        if (
            weight.grad is None
            and is_rare
            and pause < self.workers
            and weight.requires_grad
            and weight in self.averages
        ):
            weight.grad = torch.zeros_like(weight)
            self._lent.append(weight)
        if weight.grad is not None and weight.grad.is_sparse:
            is_mixed = self._mixed is Mixed.AVERAGE  # That average has the partners' rows too.
            weight.grad = weight.grad.to_dense() if is_mixed else self._mean_of_window(weight, weight.grad)
        if weight.grad is None or weight.grad.layout != torch.strided or not (always or is_rare):
            return False
        if weight not in self.averages:
            self.averages[weight] = torch.zeros_like(shard(weight.grad), dtype=self._dtype)
        return True

    def _mean_of_window(self, weight: torch.Tensor, gradient: torch.Tensor) -> torch.Tensor:
        """Returns the mean of the last p sparse gradients, which has each row as often as DDP's gradient has it."""
        window = self._windows.setdefault(weight, deque())
        window.append(gradient.coalesce().nan_to_num(0.0, 0.0, 0.0))
        while len(window) > self.workers:
            window.popleft()
        indices = torch.cat([each.indices() for each in window], dim=1)
        values = torch.cat([each.values() for each in window]) / len(window)
        return torch.sparse_coo_tensor(indices, values, weight.shape, check_invariants=False)

    def _after_step(self, *_: object) -> None:
        while self._lent:
            self._lent.pop().grad = None

    def _look_at_rows(self, optimizer: Any) -> None:
        if rare_share(optimizer) > _MOST_WEIGHTS:
            self._warn(
                f"{type(optimizer).__name__} mostly trains embedding rows that few batches use, and those learn more "
                "slowly than under DDP. To avoid that, set exchange.algorithm to allreduce"
            )
