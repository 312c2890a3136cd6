# SPDX-License-Identifier: Apache-2.0
"""Sends the requests of job.gather(), job.agree() and job.averaged(), which outlast a change of members or tuning.

The worker answers `again` when such a change interrupts a call, and completes the call in the next view. Until then it
may mix the weights or save them, so the model must hold the weights that training continues with.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator

import torch

from .._protocol.messages import Frame, Message, Request
from .._replica.replica import Replica
from .worker import Worker


class CollectiveCalls:
    """Every worker must make the same calls in the same order, after its loop has begun and outside a round's end."""

    def __init__(self, worker: Worker, replica: Callable[[], Replica]) -> None:
        self._worker = worker
        self._replica = replica
        self._restore_other: Callable[[], None] | None = None  # Restores the weights that are not in the model.

    @property
    def is_averaging(self) -> bool:
        """Whether the script is inside keeping_own_weights()."""
        return self._restore_other is not None

    @contextlib.contextmanager
    def keeping_own_weights(self) -> Iterator[None]:
        """Undoes on exit whatever has been done to the model, since keep_weights() if that was called."""
        self._restore_other = self._replica().backup()
        try:
            yield
        finally:
            restore, self._restore_other = self._restore_other, None
            restore()

    def keep_weights(self) -> None:
        """Makes the present weights this worker's own. Call it inside keeping_own_weights()."""
        self._restore_other = lambda: None  # Frees the old copy first.
        self._restore_other = self._replica().backup()

    def average(self) -> Message:
        """Puts the workers' mean into the model, unless it returns `alone`. Call it inside keeping_own_weights()."""
        replica = self._replica()
        request: Request = {"op": "average", "repeats": True}
        restore_own = self._restore_other
        assert restore_own is not None
        restore_attempt = restore_own
        while True:
            replica.publish()
            answer = self._worker.request(request, "ok", "alone", "again").keys
            replica.adopt()
            if answer["op"] != "again":
                break
            restore_attempt = replica.backup()  # This may be the mean with which others have gone on.
            restore_own()
        if answer["op"] == "alone":
            restore_own()  # A part may be the mean.
        elif answer.get("kept"):
            restore_attempt()
        return answer

    def gather(self, file: bytearray) -> Frame:
        """Returns `gathered` with the files of the workers, or `alone`."""
        request: Request = {"op": "gather", "repeats": True}
        answer = self._worker.request(request, "gathered", "alone", "again", blob=file)
        if answer.keys["op"] != "again":
            return answer
        self._swap_weights()
        try:
            with self._replica().mixed_in_step():
                answer = self._worker.request(request, "gathered", "alone", blob=file)
                self._replica().mirror.flush()
        finally:
            self._swap_weights()
        return answer

    def _swap_weights(self) -> None:
        if (restore := self._restore_other) is not None:
            with torch.inference_mode(False):
                self._restore_other = self._replica().backup()
                restore()
