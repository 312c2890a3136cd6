# SPDX-License-Identifier: Apache-2.0
"""Where a script reads its rank, which tells whether it would notice that it has succeeded rank 0."""

from __future__ import annotations

import functools
import linecache
import re
import sys
import traceback

_READS_RANK = re.compile(r"[^#]*(\.is_writer|job\.rank)\b")


@functools.cache
def _places(file: str) -> set[tuple[str, int]]:
    return {(file, number) for number, line in enumerate(linecache.getlines(file), 1) if _READS_RANK.match(line)}


class RankUses:
    """Attributes:
    early: the files and lines through which the script has read it before its loop.
    late: it has read it since.
    """

    def __init__(self) -> None:
        self.early: set[tuple[str, int]] = set()
        self.late = False

    def note(self, in_set_up: bool) -> None:
        self.late |= not in_set_up
        for frame, line in traceback.walk_stack(sys._getframe()) if in_set_up else ():
            if frame.f_globals.get("__package__") not in ("gossipgrad", __package__):
                self.early.add((frame.f_code.co_filename, line))

    def keeps_first_rank(self) -> bool:
        """Not if its source has a read that is still to come: a needless restart would lose untracked variables."""
        return not self.late and all(_places(file) <= self.early for file, _ in self.early)
