# SPDX-License-Identifier: Apache-2.0
"""Finds the advances of a schedule that a script has missed because it skipped a step, as with `continue`."""

from collections import Counter, deque

_GAPS_KEPT = 16
_MIN_EQUAL_GAPS = 3


class Skips:
    """Learns how many steps usually lie between two advances of one schedule.

    Only a step without an update can have missed one. A schedule that rests while the script trains is left alone.
    """

    def __init__(self) -> None:
        self._gaps = deque[int](maxlen=_GAPS_KEPT)
        self._open = deque[tuple[int, int]](maxlen=_GAPS_KEPT)  # Steps and skips of the gaps yet to be judged.
        self._steps = self._skips = self._made_up = 0  # Since the script's last advance.
        self._usual = 0  # 0 until it is known.

    def missed(self, advanced: bool, updated: bool, disturbed: bool) -> int:
        """Call after each step. Returns the advances to make up for now."""
        self._steps += 1
        if not advanced:
            self._skips += not updated
            is_missed = self._usual == 1 and self._skips == self._steps
            self._made_up += is_missed
            return int(is_missed)
        if updated:  # Otherwise the updates cannot be seen, as in a CUDA graph.
            self._gaps.append(self._steps)
            self._open.append((self._steps - self._made_up, self._skips - self._made_up))
            gap, count = Counter(self._gaps).most_common(1)[0]
            self._usual = gap if count >= _MIN_EQUAL_GAPS else 0
        self._steps = self._skips = self._made_up = 0
        missed = 0
        while self._usual and self._open:
            steps, skips = self._open.pop()
            if self._usual == 1:
                missed += skips if skips == steps - 1 else 0
            elif steps % self._usual == 0 and not disturbed:  # Gaps that follow the job's position vary.
                missed += min(skips, steps // self._usual - 1)
        return missed
