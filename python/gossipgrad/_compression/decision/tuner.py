# SPDX-License-Identifier: Apache-2.0
"""Chooses the bits of a coded value, or DDP's all-reduce, from the times of real steps.

It reads no clock, so ranks that give it the same figures make the same choice. A forecast only decides what to try: the
time that was measured with a width replaces its forecast, until the link or the program changes.
"""

from __future__ import annotations

import collections
import math
import statistics
from collections.abc import Sequence

from ..setting import DDP_BITS
from ..timing import Step

WINDOW = 16  # The steps that a decision looks back on.

# A step counts as so much longer. That is more than the steps that noise costs, so that it needs a clear gain.
_PRICES = {DDP_BITS: 0.97, 8: 1.0, 4: 1.03, 2: 1.08, 1: 1.35}
_FIRST_DDP_PRICE = 0.9  # The first compressed step ends the equality with DDP's result.
_FIRST_STEPS = 8  # These are timed under DDP, unless fewer leave no doubt.
_TRIAL_STEPS = 4
_FAILED_TRIAL_STEPS = 2  # These end a trial that is
_FAILED_TRIAL_LOSS = 1.15  # so many times as costly as a width that has been measured.
_CLEAR_WAIT_SECONDS = 2.0
_CLEAR_GAIN = 2.0
_CHANGES = (1.25, 3.0)  # The factors by which a step, or its wait, must differ to outdate what was measured.
_MIN_WAIT_SHARE = 0.01  # Of a step. Shorter waits count as equal.
_TRIAL_SHARE = 0.01  # Of the time, for trials of more bits that no forecast favours.
_HIDDEN_SHARE = 0.5  # Of the computing, during which the link can work.
_SCALE_BITS = 0.2  # These travel with each value.
_GATHERED_BITS = 32  # FSDP usually gathers 16-bit weights twice in a step.
_WEIGHT_BITS = 4  # The bound on their error often keeps coded weights at this width.


class Tuner:
    """`bits` is the present choice. `step_seconds` and `wait_seconds` describe the steps before the last choice."""

    def __init__(self, gradient_bits: int, codec_seconds: float, sends_weights: bool = False) -> None:
        self.bits = DDP_BITS
        self.step_seconds = 0.0
        self.wait_seconds = 0.0
        self.has_decided = False
        self.delay_seconds = 0.0  # The part of a compressed step's wait that is the link's delay.
        self.awaited_bits: int | None = None  # The last choice would have been these, if they were ready.
        self._gradient_bits = gradient_bits
        self._codec_seconds = codec_seconds
        self._sends_weights = sends_weights
        self._has_compressed = False
        self._steps = collections.deque[Step](maxlen=WINDOW)
        self._measured: dict[int, float] = {}  # The seconds of a step, by its bits.
        self._reference: tuple[float, float] | None = None  # A step and its wait, as first timed with these bits.
        self._seconds_since_change = 0.0

    def choose(self, steps: Sequence[Step], allowed: Sequence[int], unready: Sequence[int] = ()) -> int:
        """Takes the steps since the last call. Returns an allowed width that is ready, or else DDP_BITS."""
        self._steps.extend(steps)
        self._summarize()
        self._seconds_since_change += len(steps) * self.step_seconds
        if self.bits in allowed and not self._has_enough_steps(allowed):
            return self.bits
        self.has_decided = True
        self._remember()
        best = self._best(allowed)
        self.awaited_bits = best if best in unready else None
        if self.awaited_bits:
            best = self._best([bits for bits in allowed if bits not in unready] or [DDP_BITS])
        if best != self.bits:
            self.bits = best
            self._has_compressed = True
            self._steps.clear()
            self._reference = None
            self._seconds_since_change = 0.0
        return best

    def _best(self, allowed: Sequence[int]) -> int:
        wider = min((bits for bits in allowed if bits > self.bits), default=self.bits)
        # The forecast for more bits is too hopeful, since the backward pass hides only so much.
        best = min((bits for bits in allowed if bits <= wider or bits in self._measured), key=self._cost)
        return wider if best == self.bits and self._affords_trial(wider) else best

    def _summarize(self) -> None:
        """Takes medians, which ignore a single evaluation or a save. Leaving DDP first takes a wait in every step."""
        self.step_seconds = 0.0
        self.wait_seconds = 0.0
        infers_often = sum(step.infers for step in self._steps) > 1
        by_kind = collections.defaultdict(list)
        for step in self._steps:
            by_kind[step.kind, step.infers and infers_often].append(step)
        for steps in by_kind.values():
            waits = [step.wait_seconds for step in steps]
            wait = statistics.median_low(waits) if self._has_compressed else min(waits)
            computing = statistics.median_low(step.seconds - step.wait_seconds for step in steps)
            self.wait_seconds += wait * len(steps) / len(self._steps)
            self.step_seconds += (computing + wait) * len(steps) / len(self._steps)

    def _has_enough_steps(self, allowed: Sequence[int]) -> bool:
        if len(self._steps) >= (_TRIAL_STEPS if self._has_compressed else _FIRST_STEPS):
            return True
        if len(self._steps) >= _FAILED_TRIAL_STEPS and self._has_compressed:
            known = [self._cost(bits) for bits in allowed if bits in self._measured]
            if self._cost(self.bits) > _FAILED_TRIAL_LOSS * min(known, default=math.inf):
                return True
        has_waited_long = self.wait_seconds * len(self._steps) > _CLEAR_WAIT_SECONDS
        return has_waited_long and self._cost(self.bits) > _CLEAR_GAIN * min(map(self._cost, allowed))

    def _remember(self) -> None:
        now = self.step_seconds, max(self.wait_seconds, _MIN_WAIT_SHARE * self.step_seconds)
        self._reference = self._reference or now
        if any(max(new, old) > factor * min(new, old) for new, old, factor in zip(now, self._reference, _CHANGES)):
            self._measured.clear()
            self._reference = now
        self._measured[self.bits] = self.step_seconds

    def _affords_trial(self, bits: int) -> bool:
        lost_seconds = _TRIAL_STEPS * max(self._seconds(bits) - self.step_seconds, self.step_seconds)
        return lost_seconds < _TRIAL_SHARE * self._seconds_since_change

    def _cost(self, bits: int) -> float:
        is_untouched = bits == DDP_BITS and not self._has_compressed
        return self._seconds(bits) * (_FIRST_DDP_PRICE if is_untouched else _PRICES[bits])

    def _seconds(self, bits: int) -> float:
        if bits == self.bits:
            return self.step_seconds
        if bits in self._measured:
            return self._measured[bits]
        fixed = self._codec_seconds + self.delay_seconds  # Fewer bits shorten neither.
        link = self.wait_seconds
        if self.bits != DDP_BITS:
            fixed = min(fixed, self.wait_seconds)
            link -= fixed
        ratio = self._wire_bits(bits) / self._wire_bits(self.bits)
        # Fewer bits also shorten the part of the transfer that the backward pass hides.
        hidden = _HIDDEN_SHARE * (self.step_seconds - self.wait_seconds) if bits < self.bits < DDP_BITS else 0
        link = max((link + hidden) * ratio - hidden, link * ratio**2 if hidden else 0)
        return self.step_seconds - self.wait_seconds + link + (self.delay_seconds if bits == DDP_BITS else fixed)

    def _wire_bits(self, bits: int) -> float:
        if bits == DDP_BITS:
            return self._gradient_bits + (_GATHERED_BITS if self._sends_weights else 0)
        return bits + _SCALE_BITS + (max(bits, _WEIGHT_BITS) + _SCALE_BITS if self._sends_weights else 0)
