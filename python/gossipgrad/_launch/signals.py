# SPDX-License-Identifier: Apache-2.0
"""Lets the worker write its checkpoint before SIGTERM or Ctrl-C ends the script (docs/stops.md#sigterm).

The script's own handler runs at once. What would end the script (an exception from that handler, or the default action)
is held while the worker still needs the script. Everything runs in the main thread, except `_watch`.
"""

from __future__ import annotations

import _thread
import math
import os
import signal
import threading
import time
from dataclasses import dataclass
from types import FrameType
from typing import Any, Callable

from .._protocol.link import SocketLink, Stopped
from .attach import signal_worker

_SIGNALS = (signal.SIGINT, signal.SIGTERM)
_WAKE = signal.SIGURG  # from the worker: it is ending. From `_watch`: the hold is over
_SKEW_SECONDS = 1  # within which one signal reaches all processes, some of them twice
_INTERRUPT_SECONDS = 10  # how long Ctrl-C waits for the end of a step
_POLL_SECONDS = 0.1
_GRACE_SECONDS = 30  # As torchrun's. A worker that has started the script enforces its own grace period.


@dataclass(eq=False)
class _Handler:
    """Takes the place of `own`, the script's handler or SIG_DFL."""

    signals: Signals
    own: Any

    def __call__(self, number: int, frame: FrameType | None) -> None:
        installed = signal.getsignal(number) is self
        if installed:
            self.signals.handle(number, frame, self.own)
        elif callable(self.own):  # a later handler of the script calls its predecessor
            self.own(number, frame)


@dataclass(eq=False)
class _ChildHandler:
    """Takes the place of torch's handler of SIGCHLD, which raises when a DataLoader's process has died."""

    signals: Signals
    own: Callable[[int, FrameType | None], Any]

    def __call__(self, number: int, frame: FrameType | None) -> None:
        try:
            self.own(number, frame)
        except RuntimeError:
            if not self.signals.explains_death():
                raise


class Signals:
    """Acts from the first request on, and only if the script trains in its main thread."""

    def __init__(self, link: SocketLink, trains: Callable[[], bool], leave: Callable[[], None]) -> None:
        """`trains`: whether the loop has yet to end. `leave`: called when a signal ends the job here."""
        self.worker_ends, self._due, self._last_request = False, False, 0.0
        self._link, self._trains, self._leave = link, trains, leave
        self._received: dict[int, float] = {}  # when each signal last came
        self._held: tuple[int, BaseException | None] | None = None  # None: the default action
        self._owns_worker = False  # The script has started it, and passed a signal on.
        link.before_send, link.on_end = self._before_send, self._on_end
        os.register_at_fork(after_in_child=self._uninstall)

    def handle(self, number: int, frame: FrameType | None, own: Any) -> None:
        now = time.monotonic()
        if number in self._received and (
            now - self._received[number] < _SKEW_SECONDS or (number == signal.SIGTERM and self.worker_ends)
        ):
            return  # the same one, passed on by a launcher or by the worker
        self._received[number] = now
        self._link.pass_on(number)  # a worker signals only process 0, and a handler may wait for the others
        if self._held:
            if number == signal.SIGINT:  # the user does not want to wait
                self._release()
            return
        if self._link.ended or not self._trains():
            if callable(own):
                own(number, frame)
            else:
                _die(number)
            return
        self._owns_worker = signal_worker(number)
        self.worker_ends |= self._owns_worker
        if self.worker_ends:
            self._link.pass_on(_WAKE)
        self._watch_children()
        try:
            if callable(own):
                own(number, frame)
                return
            self._held = number, None
        except BaseException as error:
            self._held = number, error
        # threading.Thread takes locks that the interrupted code may hold.
        _thread.start_new_thread(self._watch, (self._held, now))

    def grace_ends(self) -> float | None:
        """Returns when the script's loop must end if SIGTERM is ending its worker, and otherwise None."""
        if (received := self._received.get(signal.SIGTERM)) is None:
            return None
        if not _comes_within_skew(lambda: self.worker_ends, received):
            return None
        return received + _GRACE_SECONDS if self._owns_worker else math.inf

    def explains_death(self) -> bool:
        """Returns whether a signal to all processes has ended a child. It may reach the script a moment later."""
        now = time.monotonic()

        def is_ending() -> bool:
            latest = max(self._received.values(), default=-math.inf)
            return bool(self._held) or self.worker_ends or latest > now - _SKEW_SECONDS

        return _comes_within_skew(is_ending, now)

    def drop_held(self) -> None:
        """For a script that is exiting already."""
        self._held = None

    def _before_send(self) -> None:
        self._last_request = time.monotonic()
        if threading.current_thread() is not threading.main_thread():
            return
        self._watch_children()
        for number in _SIGNALS:  # every time, because the script may set a handler whenever it likes
            own = signal.getsignal(number)
            if not isinstance(own, _Handler) and own not in (signal.SIG_IGN, None):
                signal.signal(number, _Handler(self, own))
                signal.signal(_WAKE, self._on_wake)

    def _watch_children(self) -> None:
        if callable(own := signal.getsignal(signal.SIGCHLD)) and not isinstance(own, _ChildHandler):
            signal.signal(signal.SIGCHLD, _ChildHandler(self, own))

    def _uninstall(self) -> None:
        self._held, self._received = None, {}
        for number in _SIGNALS:
            if isinstance(handler := signal.getsignal(number), _Handler):
                signal.signal(number, handler.own)

    def _watch(self, held: tuple[int, BaseException | None], since: float) -> None:
        """An ending worker closes the link within its grace period, so each hold has a deadline."""
        while self._held is held:
            now = time.monotonic()
            if (
                self._link.hung_up()
                or (not self.worker_ends and now > since + _SKEW_SECONDS)
                or (held[0] == signal.SIGINT and now > max(since, self._last_request) + _INTERRUPT_SECONDS)
            ):
                self._due = True  # and again each time: a signal just before a blocking call does not end it
                signal.pthread_kill(threading.main_thread().ident or 0, _WAKE)
            time.sleep(_POLL_SECONDS)

    def _on_wake(self, _number: int, _frame: FrameType | None) -> None:
        if self._due:
            self._due = False
            self._release()
        else:
            self.worker_ends = True
            self._link.pass_on(_WAKE)

    def _release(self) -> None:
        """Ends the hold before the script has read the worker's `stop`."""
        if not self._held:
            return
        number, error = self._held
        if self.worker_ends:
            self._link.end(f"the job is over on this worker: {signal.Signals(number).name}")
        self._held = None
        if error:
            raise error
        _die(number)

    def _on_end(self) -> None:
        held, self._held = self._held, None
        if not held and not (self._received and self.worker_ends):
            return
        if held or signal.SIGTERM not in self._received:  # Otherwise the script's grace period begins.
            self._leave()
        if held is None:
            raise Stopped(f"gossipgrad: {self._link.ended}") from None
        if held[1]:
            raise held[1] from None


def _comes_within_skew(condition: Callable[[], bool], since: float) -> bool:
    while not condition() and time.monotonic() < since + _SKEW_SECONDS:
        time.sleep(_POLL_SECONDS)
    return condition()


def _die(number: int) -> None:
    signal.signal(number, signal.SIG_DFL)
    signal.raise_signal(number)
