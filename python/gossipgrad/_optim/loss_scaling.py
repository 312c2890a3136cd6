# SPDX-License-Identifier: Apache-2.0
"""Finds out how a script's loss follows the size of its batch, and the number of batches in its step.

The last operations of a loss give each of its terms a weight. The weights of a mean add up to the same total for every
batch, and those of a sum grow with it. So the totals before and after a change of size tell the two apart.
"""

from __future__ import annotations

import itertools
import math
from typing import Any, NamedTuple

import torch
from torch import Tensor

from .._base import made

_SUM = 2  # torch's number for reduction="sum"
_LINEAR = ("Add", "Sub", "Rsub", "Neg", "Sum", "Clone", "ToCopy")
_SCALING = ("Mul", "Div")  # These are linear if only one of their inputs has a gradient.
_MAX_NODES = 64
_MAX_COMPARISONS = 32  # Each may wait for a GPU.
_DOUBT = 0.01  # The squared error by which evidence must outweigh the first guess.


class Scaling(NamedTuple):
    """Attributes:
    is_summed: the loss of a batch grows with its samples.
    divides: it is divided by the number of batches in the step.
    """

    is_summed: bool
    divides: bool

    def weight(self, samples: float, batches: float) -> float:
        """Returns what a batch of so many samples counts for in a step, up to a constant factor."""
        return (samples if self.is_summed else 1) / (batches if self.divides else 1)


class _Look(NamedTuple):
    samples: int
    batches: int
    total: Tensor  # of the terms' weights
    peak: Tensor | None  # the largest weight of a term that a sum has added up; None without a sum


class LossScaling:
    """Compares the first loss of each step with that of the step before."""

    def __init__(self) -> None:
        self._errors = {Scaling(*flags): 0.0 for flags in itertools.product((False, True), repeat=2)}
        self._last: _Look | None = None
        self._comparisons = 0
        self._is_plain_sum: bool | None = None

    def note(self, loss: Tensor, samples: int, batches: int, divisor: int = 1) -> None:
        """Call before the backward pass. It waits for the device only when a size has changed."""
        if self._comparisons >= _MAX_COMPARISONS:
            return
        before, self._last = self._last, (look := _Look(samples, batches, *_weights_in(loss, samples, divisor)))
        if before is None or (before.samples, before.batches) == (samples, batches):
            return
        self._comparisons += 1
        growth = float(look.total / before.total)
        for scaling in self._errors if 0 < growth < math.inf else ():
            expected = scaling.weight(samples, batches) / scaling.weight(before.samples, before.batches)
            self._errors[scaling] += math.log(growth / expected) ** 2

    def best(self, divides: bool) -> Scaling:
        """Returns what fits the losses so far. `divides` is the guess until the number of batches has changed."""
        look = self._last
        if look is None or look.peak is None:
            candidates = [scaling for scaling in self._errors if not scaling.is_summed]
            return min(candidates, key=lambda each: self._errors[each] + _DOUBT * (each.divides != divides))
        if self._is_plain_sum is None:  # A worker that has joined may know only one size.
            unit = 1 / look.batches if divides else 1
            has_all_terms = float(look.total) > unit * (look.samples - 0.5)
            self._is_plain_sum = has_all_terms and math.isclose(float(look.peak), unit, rel_tol=0.01)
        guess = Scaling(self._is_plain_sum, divides)
        # A term that only some steps have changes a sum too, and must not pass for a number that the script lacks.
        candidates = [scaling for scaling in self._errors if divides or not scaling.divides]
        return min(candidates, key=lambda each: self._errors[each] + _DOUBT * sum(map(bool.__ne__, each, guess)))


@torch.no_grad()
def _weights_in(loss: Tensor, samples: int, divisor: int) -> tuple[Tensor, Tensor | None]:
    """Passes a gradient of 1 back through the loss's linear operations. That runs no hook, and frees nothing."""
    one = torch.full_like(loss, divisor, dtype=torch.float32)
    for scaler in made.alive(torch.amp.GradScaler):  # Its factor changes by itself.
        one = one / scaler.scale(torch.ones_like(one))
    total, peak = torch.zeros_like(one).sum(), None
    pending: list[tuple[Any, Tensor, bool]] = [(loss.grad_fn, one, False)]
    for visited in itertools.count():
        if not pending:
            break
        node, weights, is_summed = pending.pop()
        if visited < _MAX_NODES and _is_linear(node):
            results = node(weights)
            inputs = zip(node.next_functions, results if isinstance(results, tuple) else [results])
            is_summed |= node.name().startswith("Sum")
            pending += [(source, each, is_summed) for (source, _), each in inputs if source is not None]
            continue
        sums_itself = getattr(node, "_saved_reduction", None) == _SUM
        total = total + weights.abs().sum() * (samples if sums_itself else 1)
        if (is_summed or sums_itself) and weights.numel():
            peak = weights.abs().max() if peak is None else peak.maximum(weights.abs().max())
    return total, peak


def _is_linear(node: Any) -> bool:
    operation = node.name().partition("Backward")[0]
    if isinstance(node, torch.autograd.function.BackwardCFunction):
        return False
    sources = [source is not None for source, _ in node.next_functions]
    is_scaling = operation in _SCALING and sum(sources) == 1 and (operation == "Mul" or sources[0])
    return operation in _LINEAR or is_scaling
