# SPDX-License-Identifier: Apache-2.0
"""The lines that tell the user how the gradients travel. They state only what was measured."""

from __future__ import annotations

from .setting import VARIABLE, say
from .tuner import DDP_BITS, Tuner


def _width(bits: int) -> str:
    return "1 bit a value" if bits == 1 else f"{bits} bits a value"


class Status:
    """Announces the first choice at once, and a later one when it has lasted, so that trials print nothing."""

    def __init__(self, method: str = "DDP") -> None:
        self._method = method
        self.has_compressed = False
        self._announced: int | None = None
        self._ddp_seconds = 0.0

    def _finding(self, tuner: Tuner) -> str:
        return f"{self._method} waits for the link for {tuner.wait_seconds / tuner.step_seconds:.0%} of each step"

    def fall_back(self, reason: str) -> None:
        say(f"{'returning to' if self.has_compressed else 'staying on'} {self._method}: {reason}")
        self._announced = DDP_BITS

    def on_ddp(self, tuner: Tuner, obstacle: str, has_lasted: bool) -> None:
        if tuner.awaited_bits:
            return say(f"compiling the codec in the background, while {self._method} continues")
        if self._announced == DDP_BITS:
            return
        if obstacle:
            self.fall_back(obstacle)
        elif tuner.has_decided and not self.has_compressed:
            self.fall_back(f"compression would save under a tenth of the time. {self._finding(tuner)}")
        elif has_lasted:
            self.fall_back(f"compression saves no time. {self._finding(tuner)}")

    def compressing(
        self, tuner: Tuner, is_forced: bool, has_lasted: bool, feedback_bytes: float, remark: str = ""
    ) -> None:
        if not self.has_compressed:
            self.has_compressed = True
            self._announced = None
            self._ddp_seconds = tuner.step_seconds
            how = f"as {VARIABLE}=compress asks" if is_forced else f"{VARIABLE}=off keeps {self._method}"
            say(f"compressing gradients to {_width(tuner.bits)} ({how}). {self._finding(tuner)}")
        elif has_lasted and self._announced != tuner.bits:
            self._announced = tuner.bits
            times = f"a step takes {tuner.step_seconds:.3g} s, where {self._method}'s took {self._ddp_seconds:.3g} s"
            memory = f". Feedback takes {feedback_bytes / 1e6:,.0f} MB on this rank" if feedback_bytes >= 1e6 else ""
            say(f"with {_width(tuner.bits)}, {times}{memory}{remark}")
