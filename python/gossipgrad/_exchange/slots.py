# SPDX-License-Identifier: Apache-2.0
"""Serves the gossip of one view: fills and reads the worker's slots, while the script's next step computes.

With a GPU, one thread reports each finished download, and another uploads a message as soon as it has arrived.
"""

from __future__ import annotations

import contextlib
import mmap
import os
import queue
import socket
import struct
import threading
from typing import Any

import torch

from .._base.errors import JobError
from .._protocol.messages import Message
from .bus import Bus
from .codec import Codec

_ARRIVAL = struct.Struct("<3Q")  # its number, slot and bytes
_THREAD_SECONDS = 60
_POLL_SECONDS = 0.0002


class Slots:
    def __init__(self, codec: Codec, bus: Bus, descriptor: int, attach: Message, leads: bool) -> None:
        """Borrows the `descriptor` of the socket for notices. Only the process that `leads` a group fills slots."""
        self._codec, self._bus, self._leads, self._awaited = codec, bus, leads, attach["awaited"] and leads
        self._notices = socket.socket(fileno=os.dup(descriptor))
        self._notices.settimeout(None)
        self._slots: dict[int, torch.Tensor] = {}
        # The two messages on the device. On the CPU they are the slots themselves.
        size = max(codec.sizes) if bus.is_cuda or not leads else 0
        self._own, self._theirs = (torch.zeros(size, dtype=torch.uint8, device=bus.device) for _ in range(2))
        self._encoded: int | None = None  # the fragment in _own
        self._downloaded = self._uploaded = self._consumed = bus.mark()
        self._changed = threading.Condition()  # guards _slots, _uploaded and the next two
        self._heard = self._taken = attach["arrivals"]
        self._loaded = 0  # the arrival in _theirs
        self._downloads: queue.SimpleQueue[tuple[Any, torch.Tensor] | None] = queue.SimpleQueue()
        targets = (self._report_downloads, self._upload_arrivals) if bus.is_cuda and leads else ()
        self._threads = [threading.Thread(target=target, name="gossipgrad", daemon=True) for target in targets]
        for thread in self._threads:
            thread.start()

    def close(self) -> None:
        self._downloads.put(None)
        if self._leads:
            self._notices.shutdown(socket.SHUT_RD)
        for thread in self._threads:
            thread.join(_THREAD_SECONDS)
        self._notices.close()
        self._keep_only([])

    def end_step(self) -> None:
        """Waits while the partner's message is missing and the device is busy: the worker must not blame the link."""
        if not self._awaited or self._encoded is None:
            return
        end = self._bus.mark()
        with self._changed:
            while self._heard == self._taken and not end.query():
                self._changed.wait(_POLL_SECONDS)

    def serve(self, keys: Message, descriptor: int) -> None:
        action, fragment = keys["action"], keys["fragment"]
        slot = self._map(keys, descriptor)[: self._codec.sizes[fragment]]
        if action in ("encode", "pull"):
            self._fill(slot, keys)
        else:
            self._take(slot, keys["arrival"] if self._leads else 0)
            if action == "subtract":
                self._codec.subtract(fragment, self._theirs)
            elif action == "replace":
                self._codec.replace(fragment, self._theirs)
            elif action == "mix" and self._encoded == fragment:  # else it was sent before the script's restart
                self._codec.mix(fragment, self._theirs, self._own)
                self._encoded = None
        if action != "encode":
            self._consumed = self._bus.mark()

    def _map(self, keys: Message, descriptor: int) -> torch.Tensor:
        with self._changed:
            self._keep_only(keys["slots"])
            if keys["slot"] not in self._slots:
                self._slots[keys["slot"]] = torch.frombuffer(mmap.mmap(descriptor, 0), dtype=torch.uint8)
                self._bus.pin(self._slots[keys["slot"]])
            return self._slots[keys["slot"]]

    def _keep_only(self, live: list[int]) -> None:
        for number in self._slots.keys() - live:
            self._bus.unpin(self._slots.pop(number))

    def _fill(self, slot: torch.Tensor, keys: Message) -> None:
        if not self._bus.is_cuda and self._leads:
            self._own = slot
        self._bus.wait(self._downloaded)
        if keys["action"] == "encode":
            self._codec.encode(keys["fragment"], keys["draw"], self._own)
            self._encoded = keys["fragment"]
        else:
            self._codec.pull(keys["fragment"], self._theirs, keys["share"], self._own)
        if not self._leads:
            return
        if self._bus.is_cuda:
            self._downloaded = self._bus.download([(self._own[: len(slot)], slot)])
            self._downloads.put((self._downloaded, slot))
        else:
            self._offer(slot)

    def _report_downloads(self) -> None:
        while download := self._downloads.get():
            download[0].synchronize()
            self._offer(download[1])

    def _offer(self, slot: torch.Tensor) -> None:
        """From here on the worker reads `slot`. It knows the order."""
        with contextlib.suppress(OSError):  # the view is over
            self._notices.send(b"f", socket.MSG_NOSIGNAL)

    def _upload_arrivals(self) -> None:
        with contextlib.suppress(ConnectionError):
            while notice := self._notices.recv(_ARRIVAL.size):
                arrival, number, size = _ARRIVAL.unpack(notice)
                with self._changed:
                    if number in self._slots:
                        self._upload(self._slots[number][:size], arrival)
                    self._heard = arrival
                    self._changed.notify_all()

    def _upload(self, slot: torch.Tensor, arrival: int) -> None:
        self._uploaded = self._bus.upload([(self._theirs[: len(slot)], slot)], after=self._consumed)
        self._loaded = arrival

    def _take(self, slot: torch.Tensor, arrival: int) -> None:
        if not self._bus.is_cuda:
            self._theirs = slot
            return
        with self._changed:
            if not self._changed.wait_for(lambda: self._heard >= arrival, _THREAD_SECONDS):
                raise JobError(f"the thread that copies messages to {self._bus.device} has stopped; its error is above")
            if not arrival or self._loaded != arrival:
                self._upload(slot, arrival)
            self._taken = self._heard
        self._uploaded.synchronize()  # the worker reuses the slot after the reply
