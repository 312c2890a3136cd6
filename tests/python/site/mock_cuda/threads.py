# SPDX-License-Identifier: Apache-2.0
"""Passes a thread's clock on when it hands work to another thread.

That covers the start and end of a thread, queues, and all that builds on a Condition, such as events and futures.
A bare lock passes nothing on.
"""

import itertools
import queue
import threading

from .runtime import library

_mailboxes = itertools.count()


def _mailbox(owner):
    return vars(owner).setdefault("_mock_mailbox", next(_mailboxes))


def _send_before(kind, name):
    inner = getattr(kind, name)

    def method(self, *args, **kwargs):
        library.mock_send_clock(_mailbox(self))
        return inner(self, *args, **kwargs)

    setattr(kind, name, method)


def _receive_after(kind, name):
    inner = getattr(kind, name)

    def method(self, *args, **kwargs):
        result = inner(self, *args, **kwargs)
        library.mock_receive_clock(_mailbox(self))
        return result

    setattr(kind, name, method)


def _watch_threads():
    inner = threading.Thread._bootstrap_inner

    def bootstrap(thread):
        library.mock_begin_thread()
        library.mock_receive_clock(_mailbox(thread))
        inner(thread)
        library.mock_send_clock(_mailbox(thread))

    threading.Thread._bootstrap_inner = bootstrap
    _send_before(threading.Thread, "start")
    _receive_after(threading.Thread, "join")


class _SimpleQueue(queue.SimpleQueue):
    """Unlike the built-in class, it lets its methods be replaced."""


def install():
    _watch_threads()
    _send_before(threading.Condition, "notify")
    _receive_after(threading.Condition, "__enter__")
    _receive_after(threading.Condition, "wait")
    for suffix in ("", "_nowait"):
        _send_before(_SimpleQueue, f"put{suffix}")
        _receive_after(_SimpleQueue, f"get{suffix}")
    queue.SimpleQueue = _SimpleQueue
