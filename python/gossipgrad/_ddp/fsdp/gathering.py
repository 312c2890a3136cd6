# SPDX-License-Identifier: Apache-2.0
"""Decides where a model's copy of the weights lies, and when it must be compared with the shards."""

from __future__ import annotations

import contextlib
import functools
import math
from collections.abc import Iterator

import torch
from torch import Tensor

from ..compressor import check_kernels
from ..memory import spare_bytes
from ..setting import COPY_VARIABLE, copy_place, say
from .collectives import ShardCollectives
from .layers import Layer
from .weight_copy import CopiedTensor, WeightCopy, gathered_dtype

_HOST = torch.device("cpu")
_CAREFUL_PASSES = 2  # These show whether a program edits weights inside its forward pass.
_SCRATCH_LAYERS = 4  # The buffers of a message take up to so many times the largest gathered layer.


def is_in_backward() -> bool:
    return torch._C._current_graph_task_id() >= 0


def _fits_host(collectives: ShardCollectives, size: int) -> bool:
    return size * len(collectives.replicas[0]) <= spare_bytes(_HOST)


class Gathering:
    """Serves the all-gathers of one model. Only they communicate, since a pass without any may be one rank's own."""

    def __init__(self) -> None:
        self.layers: list[Layer] = []
        self.copy_bytes = 0  # On this rank.
        self._used: dict[Layer, None] = {}  # In the order of their first all-gather.
        self._collectives: ShardCollectives | None = None
        self._copy: WeightCopy | None = None
        self._home = _HOST
        self._is_in_forward = False
        self._is_fresh = False  # The present forward pass has refreshed all layers.
        self._passes = 0  # That have done so.
        self._is_evaluating = False

    def before_forward(self, *_: object) -> None:
        self._is_in_forward = True
        self._is_evaluating = not torch.is_grad_enabled()
        self._is_fresh = False

    def after_forward(self, *_: object) -> None:
        """Leaves no message under way, since the shards may change from here on."""
        self._is_in_forward = False
        if self._copy and self._is_fresh:
            with self._working():
                self._copy.finish()

    def tensors(self) -> list[CopiedTensor]:
        return [tensor for layer in self.layers for tensor in layer.copied]

    @contextlib.contextmanager
    def _working(self) -> Iterator[None]:
        """Tensors that are made in inference mode could not be written in a later pass."""
        assert self._collectives
        no_autocast = torch.autocast(self._collectives.ranks.device.type, enabled=False)
        with torch.inference_mode(False), torch.no_grad(), no_autocast, self._collectives.on_own_stream():
            yield

    def attach(self, collectives: ShardCollectives) -> None:
        """Makes the copy at the first call, and later moves it off a GPU that fills up. Every rank must call this."""
        if self._collectives is None:
            self._begin(collectives)
        is_crowded = self._home != _HOST and copy_place() == "auto" and spare_bytes(self._home) < 0
        if is_crowded and _fits_host(collectives, self.copy_bytes):
            self._home = _HOST
            with self._working():
                for tensor in self.tensors():
                    tensor.rows = tensor.rows.cpu().pin_memory()

    def _begin(self, collectives: ShardCollectives) -> None:
        ranks = collectives.ranks
        for bits in (2, 4, 8):
            ranks.everywhere(functools.partial(check_kernels, ranks.device, {torch.float32}, bits))
        self._collectives = collectives
        verdicts = zip(*ranks.gather([layer.is_plain for layer in self.layers]))
        plain = [layer for layer, verdict in zip(self.layers, verdicts) if all(verdict)]
        if others := len(self.layers) - len(plain):
            say(f"the weights of {others} layers travel as under FSDP: they are quantized, or padded in their columns")
        size = collectives.place.machines * sum(layer.shard_bytes for layer in plain)
        megabytes = math.ceil(size / 1e6)
        home = self._find_home(collectives, size)
        homes, places = zip(*ranks.gather((home and home.type, copy_place())))
        if home is None or None in homes:
            lack = f"rank {homes.index(None)} has no room for {megabytes:,} MB of the copy of the weights"
            return say(f"compressing only gradients: {f'{COPY_VARIABLE}=off' if 'off' in places else lack}")
        self._home = home
        self.copy_bytes = size
        where = "host memory" if home == _HOST else "GPU memory"
        say(f"sending only changes of the weights, to a copy that takes {megabytes:,} MB of this rank's {where}")
        with self._working():
            self._copy = WeightCopy(collectives)
            for layer in plain:
                self._allocate(layer)

    def _find_home(self, collectives: ShardCollectives, size: int) -> torch.device | None:
        device = collectives.ranks.device
        if copy_place() != "auto":
            return {"device": device, "host": _HOST}.get(copy_place())
        shards = collectives.place.machines * collectives.place.shares
        scratch = _SCRATCH_LAYERS * shards * max(layer.shard_bytes for layer in self.layers)
        if device != _HOST and size + scratch <= spare_bytes(device):
            return device
        return _HOST if _fits_host(collectives, size) else None

    def _allocate(self, layer: Layer) -> None:
        assert self._collectives
        machines = self._collectives.place.machines
        layer.copied = [CopiedTensor(record, machines, self._home) for record in layer.group.fsdp_params]

    def gather(self, layer: Layer, output: Tensor, shard: Tensor) -> bool:
        """Fills the output from the copy, or returns False if FSDP must gather it."""
        self._used[layer] = None
        # With a number as reshard_after_forward, the backward pass gathers pieces of the forward pass's weights.
        if not (self._collectives and self._copy and layer.copied) or layer.group.is_sharded_post_forward:
            return False
        if shard.nbytes != layer.shard_bytes or (shard.is_cuda and torch.cuda.is_current_stream_capturing()):
            return False
        with self._working():
            if any(tensor.rows.dtype != gathered_dtype(tensor.record) for tensor in layer.copied):
                self._allocate(layer)
            self._refresh(self._copy, layer)
            column = self._copy.column(layer.copied, output.dtype)
        with self._collectives.on_own_stream():
            self._collectives.assemble(column, output)
        return True

    def _refresh(self, copy: WeightCopy, layer: Layer) -> None:
        """Refreshes all layers at the start of a forward pass. Where that may not do, each is refreshed at its use."""
        had_found_stale = copy.has_found_stale
        if self._is_in_forward and not self._is_fresh:
            copy.refresh([each.copied for each in self._used])
            self._is_fresh = True
            self._passes += 1
            if copy.has_found_stale and not had_found_stale:
                say("an edit of weights inside the last forward pass did not affect that pass; further ones will")
            return
        is_due = copy.has_found_stale or layer.copied[0].is_new
        if self._is_in_forward and not is_due:
            copy.check(layer.copied)
            is_due = self._is_evaluating or self._passes <= _CAREFUL_PASSES
        if is_due or not (self._is_in_forward or is_in_backward()):
            copy.refresh([layer.copied])
