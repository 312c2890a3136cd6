# SPDX-License-Identifier: Apache-2.0
"""Serves the worker's calls for fresh gossip (worker/script/protocol/README.md#fresh-partners).

A message stays in its slot, and visits the device for each call that needs it. So the device holds the messages of
one bucket at a time. Every copy is complete when its call returns.
"""

from __future__ import annotations

import mmap

import torch
from torch import Tensor

from .._protocol.messages import Message
from .bus import Bus
from .fresh_codec import HEADER, FreshCodec

_PIN_MARGIN = 1.125  # A message of weights changes its length a little in each step.


class FreshSlots:
    def __init__(self, codec: FreshCodec, bus: Bus, leads: bool) -> None:
        """Only the process that `leads` a group fills slots."""
        self._codec, self._bus, self._leads = codec, bus, leads
        self._slots: dict[int, Tensor] = {}
        self._pinned: dict[int, int] = {}  # The bytes of each slot; its rest takes no memory until it is used.

    def close(self) -> None:
        while self._pinned:
            self._bus.unpin(self._slots[self._pinned.popitem()[0]])
        self._slots.clear()

    def await_device(self) -> None:
        self._bus.mark().synchronize()

    def map(self, number: int, descriptor: int) -> None:
        self._slots[number] = torch.frombuffer(mmap.mmap(descriptor, 0), dtype=torch.uint8)

    def serve(self, keys: Message) -> None:
        action, bucket, numbers, codec = keys["action"], keys["bucket"], keys["slots"], self._codec
        if action == "mix_moments":
            codec.mix_moments(bucket, [self._load(number) for number in numbers])
        elif action == "mix_weights":
            codec.mix_weights(bucket, [self._load(number) for number in numbers])
        elif self._leads or codec.shards.group is not None:
            if action == "write_weights":
                message = codec.write_weights(bucket)
            elif action == "write_moments":
                message = codec.write_moments(bucket)
            else:
                message = codec.write_update(bucket, self._load(numbers[0]), is_first=action == "write_update")
            if self._leads:
                self._start(numbers[-1], len(message)).copy_(message)

    def _load(self, number: int) -> Tensor:
        _, floats = HEADER.unpack(bytes(self._slots[number][: HEADER.size].tolist()))
        return self._start(number, 4 * floats).to(self._bus.device)

    def _start(self, number: int, length: int) -> Tensor:
        """Returns the slot's first bytes, which are pinned."""
        slot = self._slots[number]
        if length > self._pinned.get(number, 0):
            self._bus.unpin(slot)
            self._pinned[number] = int(length * _PIN_MARGIN)
            self._bus.pin(slot[: self._pinned[number]])
        return slot[:length]
