# SPDX-License-Identifier: Apache-2.0
"""Holds SIGTERM back from a training process and its loader processes, until the training has saved."""

from __future__ import annotations

import contextlib
import functools
import multiprocessing.resource_tracker
import os
import signal
import threading
import time
from typing import Any, NoReturn

from torch.utils.data import DataLoader

from ..._base.wrapping import wrap

EXIT_STATUS = 128 + signal.SIGTERM
_PARENT_POLL_SECONDS = 0.5


class Notice:
    """A context in which SIGTERM is only recorded. The process exits at its end if one has come."""

    def __init__(self) -> None:
        self.received_at: float | None = None  # On the monotonic clock.
        self.can_listen = threading.current_thread() is threading.main_thread()
        self._own_handler: Any = signal.SIG_DFL  # The program's.
        self._is_exiting = False

    def __enter__(self) -> Notice:
        self.listen()
        os.register_at_fork(after_in_child=self._restore)
        return self

    def __exit__(self, kind: object, *_: object) -> None:
        if self._is_exiting:  # A launcher sends SIGTERM again when its first rank has exited.
            return
        if self.received_at is not None and kind is None:
            self.exit()
        self._restore()

    def listen(self) -> None:
        """Takes the place of the program's handler. Call it again wherever the program may have set one."""
        if self.can_listen and signal.getsignal(signal.SIGTERM) != self._record:
            self._own_handler = signal.signal(signal.SIGTERM, self._record) or signal.SIG_DFL

    def _record(self, *_: object) -> None:
        self.received_at = self.received_at or time.monotonic()

    def _restore(self) -> None:
        if signal.getsignal(signal.SIGTERM) == self._record:
            signal.signal(signal.SIGTERM, self._own_handler)

    def exit(self) -> NoReturn:
        """Runs the program's own handler, and raises SystemExit. Every rank does, since a handler may wait for all."""
        self._is_exiting = True
        if callable(self._own_handler):
            with contextlib.suppress(SystemExit):
                self._own_handler(signal.SIGTERM, None)
        raise SystemExit(EXIT_STATUS)


def shield_loaders() -> None:
    """Makes the processes of each DataLoader ignore SIGTERM, unless the loader itself sends it."""
    wrap(DataLoader, "__iter__", _start_loader)


def _start_loader(original: Any, loader: Any) -> Any:
    if not loader.num_workers:
        return original(loader)
    if (loader.multiprocessing_context or multiprocessing).get_start_method() != "fork":
        multiprocessing.resource_tracker.ensure_running()  # Its start would unblock the signal.
    own_init = loader.worker_init_fn
    loader.worker_init_fn = functools.partial(_init_loader_process, os.getpid(), own_init)
    mask = signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])  # The processes inherit this.
    try:
        return original(loader)
    finally:
        loader.worker_init_fn = own_init
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)


def _init_loader_process(owner_pid: int, own_init: Any, index: int) -> None:
    os.setpgid(0, 0)  # A signal from the owner to its whole group would look like one from the loader.
    threading.Thread(target=_end_with_owner, args=(owner_pid, os.getppid()), daemon=True).start()
    if own_init:
        own_init(index)


def _end_with_owner(owner_pid: int, parent_pid: int) -> None:
    while os.getppid() == parent_pid:
        received = signal.sigtimedwait([signal.SIGTERM], _PARENT_POLL_SECONDS)
        if received and received.si_pid == owner_pid:
            break
    os._exit(0)
