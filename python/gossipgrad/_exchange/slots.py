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
from dataclasses import dataclass
from typing import Any

import torch

from .._base.errors import JobError
from .._protocol.messages import Message
from .bus import Bus
from .codec import Codec

_ARRIVAL = struct.Struct("<3Q")  # its number, slot and bytes
_THREAD_SECONDS = 60
_POLL_SECONDS = 0.0002
_UNANNOUNCED = -1  # stands for the arrival of a message that came without a notice


@dataclass
class _Lane:
    """The two messages of an exchange, on the device. On the CPU they are the slots themselves."""

    own: torch.Tensor
    theirs: torch.Tensor
    # These events follow the last download of `own`, and the last upload and use of `theirs`.
    downloaded: Any
    uploaded: Any
    consumed: Any
    encoded: int | None = None  # the fragment in `own`
    loaded: int = 0  # the arrival in `theirs`, until it is used


class Slots:
    def __init__(self, codec: Codec, bus: Bus, descriptor: int, attach: Message, leads: bool) -> None:
        """Borrows the `descriptor` of the socket for notices. Only the process that `leads` a group fills slots."""
        self._codec, self._bus, self._leads, self._awaited = codec, bus, leads, attach["awaited"] and leads
        self._notices = socket.socket(fileno=os.dup(descriptor))
        self._notices.settimeout(None)
        self._slots: dict[int, torch.Tensor] = {}
        room = max(codec.sizes) if bus.is_cuda or not leads else 0
        own, theirs = (torch.zeros(room, dtype=torch.uint8, device=bus.device) for _ in range(2))
        self._lane = _Lane(own, theirs, *[bus.mark()] * 3)
        self._changed = threading.Condition()  # guards _slots, the next two, and what the lane says of `theirs`
        self._heard = self._taken = attach["arrivals"]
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

    def await_device(self) -> None:
        """Waits while the partner's message is missing and the device is busy: the worker must not blame the link."""
        if not self._awaited:
            return
        end = self._bus.mark()
        with self._changed:
            while self._lane.encoded is not None and self._heard == self._taken and not end.query():
                self._changed.wait(_POLL_SECONDS)

    def serve(self, keys: Message, descriptor: int) -> None:
        action, fragment = keys["action"], keys["fragment"]
        lane = self._lane
        slot = self._map(keys, descriptor)[: self._codec.sizes[fragment]]
        if action == "encode":
            self._fill(lane, slot, keys)
            return
        self._take(lane, slot, keys)
        if lane.encoded == fragment:  # else it was sent before the script's restart
            self._codec.mix(fragment, lane.theirs, lane.own, keys.get("share", 0.5))
            lane.encoded = None
        with self._changed:
            lane.consumed = self._bus.mark()
            lane.loaded = 0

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

    def _fill(self, lane: _Lane, slot: torch.Tensor, keys: Message) -> None:
        if not self._bus.is_cuda and self._leads:
            lane.own = slot
        self._bus.wait(lane.downloaded)
        self._codec.encode(keys["fragment"], keys["draw"], lane.own)
        lane.encoded = keys["fragment"]
        if not self._leads:
            return
        if self._bus.is_cuda:
            lane.downloaded = self._bus.download([(lane.own[: len(slot)], slot)])
            self._downloads.put((lane.downloaded, slot))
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
                    if number in self._slots and not self._lane.loaded:
                        self._upload(self._lane, self._slots[number][:size], arrival)
                    self._heard = arrival
                    self._changed.notify_all()

    def _upload(self, lane: _Lane, slot: torch.Tensor, arrival: int) -> None:
        lane.uploaded = self._bus.upload([(lane.theirs[: len(slot)], slot)], after=lane.consumed)
        lane.loaded = arrival

    def _take(self, lane: _Lane, slot: torch.Tensor, keys: Message) -> None:
        if not self._bus.is_cuda:
            lane.theirs = slot
            return
        arrival = keys["arrival"] if self._leads else 0
        with self._changed:
            if not self._changed.wait_for(lambda: self._heard >= arrival, _THREAD_SECONDS):
                raise JobError(f"the thread that copies messages to {self._bus.device} has stopped; its error is above")
            if not arrival or lane.loaded != arrival:
                self._upload(lane, slot, arrival or _UNANNOUNCED)
            self._taken = self._heard
        lane.uploaded.synchronize()  # the worker reuses the slot after the reply
