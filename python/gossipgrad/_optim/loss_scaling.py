# SPDX-License-Identifier: Apache-2.0
"""Finds out how a script's loss follows the size of its batch, and the number of batches in its step.

The last operations of a loss give each of its terms a weight. The weights of a mean add up to the same total for every
batch, and those of a sum grow with it. So the totals before and after a change of size tell the two apart. Where they
also follow the lengths of sequences, only a difference beyond that noise counts.
"""

from __future__ import annotations

import itertools
import math
import operator
import statistics
from collections import deque
from typing import Any, NamedTuple

import torch
from torch import Tensor

from .._base import made

_SUM = 2  # torch's number for reduction="sum"
_LINEAR = ("Add", "Sub", "Rsub", "Neg", "Sum", "Clone", "ToCopy")
_SCALING = ("Mul", "Div")  # These are linear if only one of their inputs has a gradient.
_MAX_NODES = 64
_MAX_COMPARISONS = 64
_MAX_LOOKS = 32  # at each size of a comparison. Each may wait for a GPU.
_MIN_LOOKS = 6  # at both sizes together, to know their noise
_NOISE_FACTOR = 4  # The standard errors that noise may explain.
_ROUNDING = 0.005  # of a total in 16 bits
_DOUBT = 0.01  # The squared error by which evidence must outweigh the first guess.


class Sizes(NamedTuple):
    """The samples of a batch, and the batches and samples that this process has in its step."""

    batch: float
    batches: int
    step: float


class Scaling(NamedTuple):
    """Attributes:
    is_summed: the loss of a batch grows with its samples.
    divides: it is divided by the number of batches in the step.
    normalizes: it is divided by the samples or tokens of the step.
    """

    is_summed: bool
    divides: bool
    normalizes: bool = False

    def weight(self, sizes: Sizes) -> float:
        """Returns what a batch counts for in a step, up to a constant factor."""
        divisor = sizes.step if self.normalizes else sizes.batches if self.divides else 1
        return (sizes.batch if self.is_summed else 1) / divisor


_SCALINGS = (*itertools.starmap(Scaling, itertools.product((False, True), repeat=2)), Scaling(True, False, True))


class _Look(NamedTuple):
    sizes: Sizes
    total: Tensor  # of the terms' weights
    peak: Tensor | None  # the largest weight of a term that a sum has added up; None without a sum
    operations: int  # that were followed. It differs where a step has further terms, as for another task.


class LossScaling:
    """Compares the first losses of batches with the latest ones that had the same terms and other sizes.

    Attributes:
    errors: of each possible scaling, over the comparisons so far. A joining worker takes the others'.
    """

    def __init__(self) -> None:
        self.errors = [0.0] * len(_SCALINGS)
        self._last: _Look | None = None
        self._totals: dict[int, dict[Sizes, deque[Tensor]]] = {}  # by operations, with the latest sizes last
        self._counted: dict[frozenset[Sizes], list[float]] = {}  # Each comparison's part of `errors`.
        self._settled: set[frozenset[Sizes]] = set()
        self._is_plain_sum: bool | None = None

    def note(self, loss: Tensor, sizes: Sizes, divisor: int) -> None:
        """Call before the backward pass. It waits for the device only for a while after a new change of sizes."""
        if len(self._settled) >= _MAX_COMPARISONS:
            return
        self._last = look = _Look(sizes, *_weights_in(loss, int(sizes.batch), divisor))
        series = self._totals.setdefault(look.operations, {})
        totals = series.pop(sizes, deque(maxlen=_MAX_LOOKS))
        totals.append(look.total)
        before, series[sizes] = next(reversed(series), None), totals
        if before is None or (pair := frozenset((before, sizes))) in self._settled:
            return
        errors, is_settled = _compare(before, series[before], sizes, totals)
        former = self._counted.get(pair, [0.0] * len(_SCALINGS))
        self.errors = [each - old + new for each, old, new in zip(self.errors, former, errors)]
        self._counted[pair] = errors
        if is_settled:
            self._settled.add(pair)

    def best(self, divides: bool) -> Scaling:
        """Returns what fits the losses so far. `divides` is the guess until the number of batches has changed."""
        look = self._last
        if look is None or look.peak is None:
            return self._nearest(Scaling(False, divides), [each for each in _SCALINGS if not each.is_summed])
        if self._is_plain_sum is None:  # This is the guess until the size of a batch has changed.
            unit = 1 / look.sizes.batches if divides else 1
            has_all_terms = float(look.total) > unit * (look.sizes.batch - 0.5)
            self._is_plain_sum = has_all_terms and math.isclose(float(look.peak), unit, rel_tol=0.01)
        # A term that only some steps have changes a sum too, and must not pass for a number that the script lacks.
        candidates = [each for each in _SCALINGS if divides or not each.divides]
        if self._is_plain_sum:
            candidates = [each for each in candidates if not each.normalizes]
        return self._nearest(Scaling(self._is_plain_sum, divides), candidates)

    def _nearest(self, guess: Scaling, candidates: list[Scaling]) -> Scaling:
        errors = dict(zip(_SCALINGS, self.errors))
        return min(candidates, key=lambda each: errors[each] + _DOUBT * sum(map(operator.ne, each, guess)))


def _compare(before: Sizes, earlier: deque[Tensor], after: Sizes, later: deque[Tensor]) -> tuple[list[float], bool]:
    """Returns each scaling's squared error beyond the noise, and whether more totals would tell nothing more."""
    old, new = (torch.stack(list(totals)).log().tolist() for totals in (earlier, later))
    nothing, looks = [0.0] * len(_SCALINGS), len(old) + len(new)
    if not all(map(math.isfinite, old + new)):
        return nothing, len(new) == _MAX_LOOKS
    growth = statistics.fmean(new) - statistics.fmean(old)
    misses = [abs(growth - math.log(each.weight(after) / each.weight(before))) for each in _SCALINGS]
    squares = sum(len(logs) * statistics.pvariance(logs) for logs in (old, new))
    deviation = math.sqrt(squares / max(1, looks - 2))
    is_steady = deviation < _ROUNDING
    if is_steady and min(misses) < _ROUNDING:  # An exact fit refutes the others, also where the sizes differ little.
        return [0.0 if miss < 2 * _ROUNDING else max(miss**2, 2 * _DOUBT) for miss in misses], looks >= _MIN_LOOKS
    if looks < _MIN_LOOKS:
        return nothing, False
    noise = _NOISE_FACTOR * deviation * math.sqrt(1 / len(old) + 1 / len(new))
    is_settled = len(new) == _MAX_LOOKS or is_steady
    return [max(0.0, miss - noise) ** 2 for miss in misses], is_settled


@torch.no_grad()
def _weights_in(loss: Tensor, samples: int, divisor: int) -> tuple[Tensor, Tensor | None, int]:
    """Passes a gradient of 1 back through the loss's linear operations. That leaves the graph as it is."""
    one = torch.full_like(loss, divisor, dtype=torch.float32)
    for scaler in made.alive(torch.amp.GradScaler):  # Its factor changes by itself.
        one = one / scaler.scale(torch.ones_like(one))
    total, peak = torch.zeros_like(one).sum(), None
    pending: list[tuple[Any, Tensor, bool]] = [(loss.grad_fn, one, False)]
    for visited in itertools.count():
        if not pending:
            break
        node, weights, is_summed = pending.pop()
        if visited < _MAX_NODES and _is_linear(node) and (results := _passed_through(node, weights)):
            inputs = zip(node.next_functions, results)
            is_summed |= node.name().startswith("Sum")
            pending += [(source, each, is_summed) for (source, _), each in inputs if source is not None]
            continue
        sums_itself = getattr(node, "_saved_reduction", None) == _SUM
        total = total + weights.abs().sum() * (samples if sums_itself else 1)
        if (is_summed or sums_itself) and weights.numel():
            peak = weights.abs().max() if peak is None else peak.maximum(weights.abs().max())
    return total, peak, visited


def _passed_through(node: Any, weights: Tensor) -> tuple[Tensor, ...]:
    """Returns nothing for a sum whose result was broadcast, since only torch's engine folds its weights back."""
    try:
        results = node(weights)
    except RuntimeError:
        return ()
    return results if isinstance(results, tuple) else (results,)


def _is_linear(node: Any) -> bool:
    operation = node.name().partition("Backward")[0]
    if isinstance(node, torch.autograd.function.BackwardCFunction):
        return False
    sources = [source is not None for source, _ in node.next_functions]
    is_scaling = operation in _SCALING and sum(sources) == 1 and (operation == "Mul" or sources[0])
    return operation in _LINEAR or is_scaling
