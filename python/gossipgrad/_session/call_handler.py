# SPDX-License-Identifier: Apache-2.0
"""Replies to what the worker asks of a script that waits for an answer."""

from __future__ import annotations

import os

import torch

from .._base.errors import Error, JobError, UsageError
from .._exchange.bus import Bus
from .._exchange.codec import Codec
from .._exchange.fresh_codec import FreshCodec
from .._exchange.fresh_slots import FreshSlots
from .._exchange.signs import Signs
from .._exchange.slots import Slots
from .._protocol.messages import Frame, Message, Request
from .._state.script_state import State


class Calls:
    def __init__(self, state: State, rank: int) -> None:
        self._state, self._rank = state, rank
        self.slots: Slots | None = None
        self.fresh: FreshSlots | None = None
        self.signs: Signs | None = None

    def detach(self) -> None:
        self.detach_fresh()
        for part in (self.slots, self.signs):
            if part:
                part.close()
        self.slots = self.signs = None

    def detach_fresh(self) -> None:
        if self.fresh:
            self.fresh.close()
        self.fresh = None

    def await_device(self) -> None:
        """Call before the worker waits for a partner, or it would blame the link for the GPU's time."""
        for part in (self.slots, self.fresh, self.signs):
            if part:
                part.await_device()

    def reply(self, call: Frame) -> tuple[Request, bytearray | None]:
        op = call.keys["op"]
        try:
            # What is allocated here outlives the script's present mode.
            with torch.inference_mode(False):
                if op == "get_state":
                    return {"op": "state"}, self._state.get(call.keys["what"])
                return {"op": "state", **self._serve(op, call)}, None
        except Exception as error:  # load_state_dict() is the user's code
            if op not in ("set_state", "load", "locate") and not (op == "save" and isinstance(error, OSError)):
                raise
            message = str(error) if isinstance(error, (Error, OSError)) else repr(error)
            return {"op": "refused", "message": message}, None
        finally:
            if call.descriptor is not None:
                os.close(call.descriptor)

    def _serve(self, op: str, call: Frame) -> Request:
        keys, state, mirror = call.keys, self._state, self._state.replica.mirror
        if op == "fetch":
            mirror.fetch((keys["begin"], keys["end"]), keys["writes"])
        elif op == "evict":
            mirror.evict()
        elif op == "measure":
            return {"bytes": state.measure(keys["what"])}
        elif op == "locate":
            return state.locate(keys["epoch"], keys["read"])
        elif op == "set_state":
            state.set(keys["what"], call.blob)
        elif op == "signs" and keys["action"] != "attach":
            if self.signs is None:
                return {"detached": True}
            mirror.evict()
            self.signs.serve(keys)
        elif op == "fresh" and keys["action"] != "map":
            return self._serve_fresh(keys)
        elif call.descriptor is None:
            raise JobError("a file did not arrive from gg-worker; the script may have too many open files")
        elif op == "save":
            state.save(keys["what"], call.descriptor)
        elif op == "load":
            state.load(keys["what"], call.descriptor, keys["check"])
        elif op == "attach":
            return {"bytes": self._attach(keys, call.descriptor)}
        elif op == "signs":
            self.detach()
            mirror.evict()
            self.signs = Signs(state.replica, keys, call.descriptor)
        elif op == "fresh":
            if self.fresh:
                self.fresh.map(keys["slot"], call.descriptor)
        elif self.slots is None:
            return {"detached": True}
        else:
            mirror.evict()
            self.slots.serve(keys, call.descriptor)
        return {}

    def _serve_fresh(self, keys: Message) -> Request:
        replica = self._state.replica
        if keys["action"] == "attach":
            self.detach()
            codec = FreshCodec(replica, self._state.momentum, keys["buckets"], keys["seed"], self._rank)
            bus = Bus(next(iter(replica.model.weights.values())))
            self.fresh = FreshSlots(codec, bus, leads=replica.model.group.rank == 0)
        elif self.fresh is None:
            return {"detached": True}
        else:
            replica.mirror.evict()
            self.fresh.serve(keys)
        return {}

    def _attach(self, keys: Message, descriptor: int) -> list[int]:
        if self.slots or self.signs:
            self.detach()
        replica = self._state.replica
        contents, momentum = keys.get("contents", ()), self._state.momentum
        codec = Codec(replica, keys["fragments"], keys["encoding"], keys["seed"], self._rank, contents, momentum)
        bus = Bus(next(iter(replica.model.weights.values())))
        try:
            self.slots = Slots(codec, bus, descriptor, keys, leads=replica.model.group.rank == 0)
        except torch.cuda.OutOfMemoryError:
            raise UsageError(
                f"{bus.device} has no room for two messages of {max(codec.sizes) / 1e9:.2f} GB: raise "
                "exchange.fragments, or set exchange.encoding to int8"
            ) from None
        return codec.sizes
