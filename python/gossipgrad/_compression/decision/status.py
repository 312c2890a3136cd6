# SPDX-License-Identifier: Apache-2.0
"""The lines that tell the user how the gradients travel. They state only what was measured."""

from __future__ import annotations

from ..._coded.schedule import Topology
from ..setting import DDP_BITS, VARIABLE, say
from .tuner import Tuner


def _width(bits: int) -> str:
    return "1 bit a value" if bits == 1 else f"{bits} bits a value"


def say_sites(topology: Topology) -> None:
    names = ["+".join(map(str, site)) for site in topology.sites]
    if any(len(site) > 1 for site in topology.sites):
        say(f"the machines form {len(names)} sites ({', '.join(names)}), and a value leaves each only once")
    if weak := [names[site] for site in topology.weak_sites]:
        say(f"the link of machine {', '.join(weak)} is less than half as fast as the others")


class Status:
    """Announces the first choice at once, and a later one when it has lasted, so that trials print nothing."""

    def __init__(self, method: str = "DDP") -> None:
        self._method = method
        self.has_compressed = False
        self.is_probed = False  # No step has run without compression.
        self._announced: int | None = None
        self._ddp_seconds = 0.0

    def _finding(self, tuner: Tuner) -> str:
        subject = f"By a probe, {self._method} would wait" if self.is_probed else f"{self._method} waits"
        return f"{subject} for the link for {tuner.wait_seconds / tuner.step_seconds:.0%} of each step"

    def fall_back(self, reason: str) -> None:
        say(f"{'returning to' if self.has_compressed else 'staying on'} {self._method}: {reason}")
        self._announced = DDP_BITS

    def on_ddp(self, tuner: Tuner, obstacle: str, has_lasted: bool) -> None:
        self.is_probed = False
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

    def compressing(self, tuner: Tuner, demand: str, has_lasted: bool, feedback_bytes: float, remark: str = "") -> None:
        if not self.has_compressed:
            self.has_compressed = True
            self._announced = None
            self._ddp_seconds = tuner.step_seconds
            how = f"as {demand} asks" if demand else f"{VARIABLE}=off keeps {self._method}"
            finding = "" if self.is_probed and demand else f". {self._finding(tuner)}"
            say(f"compressing gradients to {_width(tuner.bits)} ({how}){finding}")
        elif has_lasted and self._announced != tuner.bits:
            self._announced = tuner.bits
            former = "" if self.is_probed else f", where {self._method}'s took {self._ddp_seconds:.3g} s"
            times = f"a step takes {tuner.step_seconds:.3g} s{former}"
            memory = f". Feedback takes {feedback_bytes / 1e6:,.0f} MB on this rank" if feedback_bytes >= 1e6 else ""
            say(f"with {_width(tuner.bits)}, {times}{memory}{remark}")
