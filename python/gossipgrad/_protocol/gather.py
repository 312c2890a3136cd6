# SPDX-License-Identifier: Apache-2.0
"""job.gather() and job.agree().

Between rounds the worker repeats a request until it succeeds, also with other members. Some of them may have got the
answer already, so each call is numbered, and they pass its result on to a member that is one call behind. A member
that is further behind gets only the values of those who are at its own call.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from .._base import safetensors

_FINISHING = b"gossipgrad.finish"


def _finishes(part: object) -> bool:
    return isinstance(part, bytes) and part == _FINISHING


class Gathers:
    def __init__(self, request: Callable[[bytearray], list[Any] | None]) -> None:
        """`request` returns the members' parts by rank, None for an empty one; or None if they could not meet."""
        self._request, self.why_alone = request, ""  # `request` sets the reason for its None
        self.came_late = False  # to the last call between rounds, whose result the others had forgotten
        self._call = (0, 0)  # the round, and the number within its end
        self._settled: tuple[tuple[int, int], list[Any]] | None = None

    def plain(self, value: Any) -> list[Any] | None:
        while (parts := self._request(safetensors.dumps(value))) and any(map(_finishes, parts)):
            pass  # only some workers have called job.finish()
        return parts

    def all_finish(self) -> bool:
        parts = self._request(safetensors.dumps(_FINISHING))
        return parts is not None and all(map(_finishes, parts))

    def end_round(self, number: int) -> None:
        self._call, self._settled = (number, 0), None

    def settled(self) -> bytearray | None:
        """For the request that follows the round's last call."""
        settled, self._settled = self._settled, None
        return settled and safetensors.dumps({"call": None, "settled": settled})

    def between_rounds(self, value: Any, first_only: bool) -> list[Any]:
        call = self._call = (self._call[0], self._call[1] + 1)
        helps = self.came_late = False
        while True:
            answer = self.plain({"call": call, "value": value, "settled": self._settled if helps else None}) or []
            parts = [part for part in answer if part]
            self.came_late = not answer
            values = next((p["settled"][1] for p in parts if p["settled"] and p["settled"][0] == call), None)
            if values is None and any(part["call"] and part["call"] != call for part in parts):
                ahead = [part for part in parts if part["call"] and part["call"] > call]
                # A member remembers only its last call, and none of an earlier round.
                is_forgotten = any(part["call"][0] > call[0] or (helps and part["settled"]) for part in ahead)
                if not is_forgotten:
                    helps = True
                    continue
                self.came_late = True
            values = values or [part["value"] for part in parts if part["call"] == call]
            self._settled = (call, values[:1] if first_only else values)
            return list(values)
