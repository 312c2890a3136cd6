# SPDX-License-Identifier: Apache-2.0
"""The sign-mean exchange of a set of parameters, from one takeover until DDP's all-reduce returns."""

from __future__ import annotations

import collections
import contextlib
import mmap
import os

import torch
from torch import Tensor, nn

from .._base import staging
from .._base.dtensor import is_sharded
from .._exchange import signs
from .._protocol.group import Group
from .._protocol.messages import Frame, Request
from .._replica.model import Model, Overrides
from .._replica.replica import Replica
from .channel import Channel
from .ranks import Ranks
from .setting import Obstacle
from .weights import Weights, values_of

# After a takeover or an edit, so many steps wait for their own mean: one update is still a large part of the progress.
WAITING_STEPS = 16
_STATE_BYTES = signs.STATE_BYTES + 4  # a parameter, with the replica's own weights


def worker_computes(values: list[Tensor], processes: int) -> bool:
    """Its loops are much faster than torch's operations on a CPU."""
    return staging.device_type(values[0]) == "cpu" and processes == 1


class Exchange:
    """Attributes:
    edit: the checksum of the program's edits since follow(); 0 for none.
    view: the number of one with another tuning, which the worker has been offered; 0 for none.
    mix_steps: as in the worker's answer.
    waited: the seconds by which its traffic has held up the votes of an update.
    failure: why it has stopped. The parameters then keep this replica's weights.
    """

    def __init__(self, channel: Channel, parameters: list[Tensor]) -> None:
        self._channel = channel
        self._parameters = [each for each, values in zip(parameters, values_of(parameters)) if values.numel()]
        self._weights: Weights | None = None
        self._signs: signs.Signs | None = None
        self._replica: Replica | None = None
        self._own: list[Tensor] = []
        self._anchors: list[Tensor] = []
        self.edit = self.view = self.steps = 0
        self.mix_steps, self.waited, self.failure = 0.0, 0.0, ""
        self._waits_until, self._regroups = WAITING_STEPS, False
        self._edited_at = collections.deque([-WAITING_STEPS] * 2, maxlen=2)  # steps

    def open(self, ranks: Ranks, deadline: float) -> None:
        """On all ranks, whose parameters are equal. Raises Obstacle."""
        channel, values = self._channel, values_of(self._parameters)
        sizes, first = [each.numel() for each in values], 0
        if channel.group and is_sharded(self._parameters[0]):  # each shard is a tensor of its own
            by_process = Ranks(channel.group, ranks.device).gather(sizes)
            sizes, first = [size for own in by_process for size in own], sum(map(len, by_process[: channel.index]))
        ranks.everywhere(lambda: self._declare(values, sizes, first, deadline))
        ranks.everywhere(lambda: self._request({"op": "restart"}))
        own, anchors = ([flat.view(v.shape) for flat, v in zip(flats, values)] for flats in (self._own, self._anchors))
        self._weights = Weights(self._parameters, own, anchors)

    def _declare(self, values: list[Tensor], sizes: list[int], first: int, deadline: float) -> None:
        channel, device, count = self._channel, values[0].device, sum(each.numel() for each in values)
        on_worker = worker_computes(values, len(channel.replica))
        copies = len(channel.replica) * count / sum(sizes)
        request: Request = {"op": "open", "mirrored": not on_worker, "deadline": deadline}
        request["weights"] = [{"name": str(index), "shape": [size]} for index, size in enumerate(sizes)]
        request["host_bytes"] = (_STATE_BYTES * copies + 4 * on_worker) * (device.type == "cpu")
        opened = channel.request(request)
        if opened.descriptor is None:
            raise Obstacle("the shared memory did not arrive from gg-worker: there may be too many open files")
        with open(opened.descriptor, "r+b") as file:
            memory = torch.frombuffer(mmap.mmap(file.fileno(), 0), dtype=torch.float32)
        if on_worker:
            self._own, self._anchors = (
                [memory.narrow(0, offset // 4, size) for offset, size in zip(offsets, sizes)]
                for offsets in (opened.keys["weights"], opened.keys["gradients"])
            )
        elif staging.device_type(values[0]) == "cuda" and not signs.has_room(device, _STATE_BYTES * count):
            raise Obstacle(f"{device} lacks the {_STATE_BYTES * count / 1e9:.2g} GB of free memory for the exchange")
        else:
            self._own = [each.new_empty(each.numel(), dtype=torch.float32) for each in values]
            group = Group()
            group.rank = 0 if is_sharded(self._parameters[0]) else channel.index  # one of equal copies fills the slot
            self._replica = Replica(Model(nn.ParameterList(self._own), [], group, Overrides()))
            offsets = opened.keys["weights"][first : first + len(values)]
            self._replica.offsets = {str(index): offset // 4 for index, offset in enumerate(offsets)}
        for own, each in zip(self._own, values):
            own.view(each.shape).copy_(each)

    def _serve(self, call: Frame) -> None:
        if self._replica and call.descriptor is not None:
            held = set(self._replica.offsets.values())
            call.keys["segments"] = [segment for segment in call.keys["segments"] if segment[0] in held]
            self._signs = signs.Signs(self._replica, call.keys, call.descriptor)
            os.close(call.descriptor)
            self._anchors = [*map(self._signs.anchors().__getitem__, self._replica.offsets)]
        elif self._signs:
            self._signs.serve(call.keys)
        else:
            raise Obstacle("the shared memory did not arrive from gg-worker: there may be too many open files")

    def _request(self, keys: Request) -> None:
        answer = self._channel.request(keys, self._serve).keys
        self.view, self.mix_steps = answer["view"], answer["mix_steps"]

    def _try(self, keys: Request) -> None:
        try:
            self._request(keys)
        except Obstacle as error:
            self.failure = f"the exchange has stopped: {error}"
            self.release()

    @property
    def shows_own(self) -> bool:
        return self._weights is not None and self._weights.are_own

    def is_overwritten(self) -> bool:
        """Whether the program has changed the replica's own weights since they were shown."""
        return self._weights is not None and self.shows_own and self._weights.are_overwritten()

    def show_own(self) -> None:
        if self._weights and not self.shows_own:
            self.edit = self._weights.show_own(self._edits_are_usual()) or self.edit

    def show_anchor(self, discards: bool) -> None:
        """Other values that the program has put there, such as an average, stay unless it `discards` them."""
        if self._weights and self.shows_own and (discards or not self.is_overwritten()):
            self._weights.keep_own()
            self._weights.show_anchor()

    def keep_update(self) -> None:
        """After the step of an optimizer that is not the last."""
        if self._weights and self.shows_own:
            self._weights.keep_own()

    def _edits_are_usual(self) -> bool:
        return self.steps - self._edited_at[0] < WAITING_STEPS

    def follow(self, is_edited: bool, regroups: bool) -> None:
        """On all ranks, with what holds for all of them."""
        self.edit, self._regroups = 0, regroups
        if is_edited:
            if not self._edits_are_usual():  # what is under way belongs to the weights that are gone
                self._try({"op": "restart"})
            self._edited_at.append(self.steps)
            self._waits_until = self.steps + WAITING_STEPS

    def step(self, learning_rate: float | str) -> None:
        """Sends the update, and shows the new anchor."""
        self.show_own()
        if self._weights:
            self._weights.keep_own()
            waits, regroups, self._regroups = self.steps < self._waits_until, self._regroups, False
            facts: Request = {"learning_rate": learning_rate, "waited": self.waited}
            self._try({"op": "next", "waits": waits, "regroups": regroups, **facts})
        if self._weights:
            self._weights.show_anchor()
        self.steps += 1

    def release(self) -> None:
        """Frees the memory. Needs no other process."""
        if self._signs:
            self._signs.close()
        self._weights = self._signs = self._replica = None
        self._parameters, self._own, self._anchors = [], [], []

    def close(self) -> None:
        self.release()
        with contextlib.suppress(Obstacle):
            self._channel.request({"op": "close"})
