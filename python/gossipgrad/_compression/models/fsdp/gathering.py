# SPDX-License-Identifier: Apache-2.0
"""Decides where a model's copy of the weights lies, and when it must be compared with the shards."""

from __future__ import annotations

import collections
import contextlib
import math
from collections.abc import Iterator

import torch
from torch import Tensor

from ...memory import Grant, account_of
from ...setting import COPY_VARIABLE, copy_place, refuse_plain_text, say
from ...torch_private import is_in_backward
from ...transport.ledger import Ledger, Part
from ...transport.ranks import Ranks
from .changes import CHUNK_BYTES
from .collectives import ShardCollectives
from .copied_layer import CopiedLayer
from .layers import Layer, shard_ranks
from .shard import Shard, can_be_copied, is_plain
from .weight_copy import WINDOW_BYTES, WeightCopy

_HOST = torch.device("cpu")
_CAREFUL_PASSES = (
    2  # With gradients, and as many without. These show whether a program edits weights inside its forward pass.
)
_SCRATCH_COLUMNS = 6  # While a message is applied, so many copies of a layer's column exist, and one in float32.
_HASH_COPIES = 4  # Of the bytes that are hashed at once.


def _fits_host(collectives: ShardCollectives, size: int) -> bool:
    return size * len(collectives.replicas[0]) <= account_of(_HOST).spare_bytes()


class Gathering:
    """Serves the all-gathers of one model. Only they communicate, since a pass without any may be one rank's own."""

    def __init__(self, ranks: Ranks, ledger: Ledger) -> None:
        device = ranks.device
        self.has_gathered = False  # Since the last review.
        self._ranks = ranks
        self._ledger = ledger
        self._grant = Grant(device, f"the copy of the weights (none with {COPY_VARIABLE}=host)")
        self._scratch = Grant(device, f"messages of weights (none with {COPY_VARIABLE}=off)", is_essential=True)
        self.layers: list[Layer] = []
        self.copy_bytes = 0  # On this rank.
        self.used: dict[Layer, int] = {}  # The bytes of each one's all-gather, in the order of their first.
        self._collectives: ShardCollectives | None = None
        self._copy: WeightCopy | None = None
        self._home = _HOST
        self._is_in_forward = False
        self._is_fresh = False  # The present forward pass has refreshed all layers.
        self._passes = collections.Counter[bool]()  # Those that have done so, by whether they evaluated.
        self._is_evaluating = False

    def before_forward(self) -> None:
        self._is_in_forward = True
        self._is_evaluating = not torch.is_grad_enabled()
        self._is_fresh = False

    def after_forward(self) -> None:
        """Leaves no message under way, since the shards may change from here on."""
        self._is_in_forward = False
        if self._copy and self._is_fresh:
            self._is_fresh = False
            with self._working():
                self._copy.finish()

    def copies(self) -> list[CopiedLayer]:
        return [layer.copied for layer in self.layers if layer.copied]

    @contextlib.contextmanager
    def _working(self) -> Iterator[None]:
        """Tensors that are made in inference mode could not be written in a later pass."""
        assert self._collectives
        no_autocast = torch.autocast(self._collectives.ranks.device.type, enabled=False)
        with torch.inference_mode(False), torch.no_grad(), no_autocast, self._collectives.on_own_stream():
            yield

    def attach(self, collectives: ShardCollectives, is_trained: bool) -> None:
        """Makes the copy at the first call, and later moves it off a GPU that fills up. Every rank must call this."""
        if self._collectives is None:
            self._begin(collectives, is_trained)
        if self._home == _HOST or copy_place() != "auto" or self._grant.request(self.copy_bytes):
            return
        if not _fits_host(collectives, self.copy_bytes):
            return self._grant.take(self.copy_bytes)
        self._home = _HOST
        with self._working():
            for copied in self.copies():
                copied.move_to_host()

    def detach(self) -> None:
        """Drops the copy. Every rank must call this between the same two passes."""
        self._collectives = None
        self._copy = None
        self._home = _HOST
        self.copy_bytes = 0
        self._grant.take(0)
        self._scratch.take(0)
        for layer in self.layers:
            layer.copied = None

    def _choose_layers(self) -> list[Layer]:
        """Returns those that can have a copy, and gives them their shards. Every rank must call this."""
        layers = [layer for layer in self.layers if all(map(can_be_copied, layer.group.fsdp_params))]
        if others := len(self.layers) - len(layers):
            refuse_plain_text("some layers are quantized for each pass")
            say(f"the weights of {others} layers travel as under FSDP: they are quantized for each pass")
        records = [record for layer in layers for record in layer.group.fsdp_params]
        found = self._ranks.gather([index for index, record in enumerate(records) if not is_plain(record)])
        packed = {records[index] for indices in found for index in indices}
        for layer in layers:
            layer.shards = [Shard(record, record in packed) for record in layer.group.fsdp_params]
        return layers

    def _begin(self, collectives: ShardCollectives, is_trained: bool) -> None:
        ranks = collectives.ranks
        self._collectives = collectives
        if not (plain := self._choose_layers()):
            return
        size = collectives.place.machines * sum(layer.shard_bytes for layer in plain)
        megabytes = math.ceil(size / 1e6)
        home = self._find_home(collectives, size)
        homes, places = zip(*ranks.gather((home and home.type, copy_place())))
        if home is None or None in homes:
            self._grant.take(0)
            self._scratch.take(0)
            lack = f"rank {homes.index(None)} has no room for {megabytes:,} MB of the copy of the weights"
            refuse_plain_text("FSDP's weights have no copy")
            effect = "compressing only gradients" if is_trained else "a model that does not train travels as under FSDP"
            return say(f"{effect}: {f'{COPY_VARIABLE}=off' if 'off' in places else lack}")
        self._home = home
        self.copy_bytes = size
        where = "host memory" if home == _HOST else "GPU memory"
        whose = "" if is_trained else " of a model that does not train"
        say(f"sending only changes of the weights{whose}, to a copy that takes {megabytes:,} MB of this rank's {where}")
        with self._working():
            self._copy = WeightCopy(collectives, self._ledger)
            for layer in plain:
                layer.copied = CopiedLayer(layer.shards, collectives, home)

    def _scratch_bytes(self, collectives: ShardCollectives, size: int) -> int:
        place = collectives.place
        shard_bytes = max(layer.shard_bytes for layer in self.layers)
        float_bytes = 4 * max(layer.shard_values for layer in self.layers)
        gathered = 2 * place.shares if place.shares > 1 else 0
        layer = place.machines * ((_SCRATCH_COLUMNS + gathered) * shard_bytes + float_bytes)
        return layer + 3 * min(size, WINDOW_BYTES) + _HASH_COPIES * min(float_bytes, CHUNK_BYTES)

    def _find_home(self, collectives: ShardCollectives, size: int) -> torch.device | None:
        device = collectives.ranks.device
        scratch = self._scratch_bytes(collectives, size)
        if copy_place() != "auto":
            self._scratch.request(scratch)
            self._grant.take(size * (copy_place() == "device"))
            return {"device": device, "host": _HOST}.get(copy_place())
        if not self._scratch.request(scratch):
            return None
        if device != _HOST and self._grant.request(size):
            return device
        return _HOST if _fits_host(collectives, size) else None

    def gather(self, layer: Layer, output: Tensor, shard: Tensor) -> bool:
        """Fills the output from the copy, or returns False if FSDP must gather it."""
        # With a number as reshard_after_forward, the backward pass gathers pieces of the forward pass's weights.
        if layer.group.is_sharded_post_forward:
            return False
        self.has_gathered = True
        self.used[layer] = output.nbytes
        if is_served := self._fill(layer, output, shard):
            self._ledger.note_replaced(shard.nbytes * self._ranks.size)
        else:
            self._ledger.note_torch(Part.WEIGHTS, shard.nbytes * self._ranks.size)
        return is_served

    def _fill(self, layer: Layer, output: Tensor, shard: Tensor) -> bool:
        if shard.nbytes != layer.shard_bytes or not self._has_copy(layer):
            return False
        self._assemble(layer, 0, output)
        return True

    def whole(self, parameter: Tensor) -> Tensor | None:
        """Serves full_tensor() of a frozen parameter inside a forward pass, as TRL calls it on a model's head."""
        for layer in self.layers if self._is_in_forward else ():
            for index, record in enumerate(layer.group.fsdp_params):
                if record.sharded_param is parameter:
                    return self._whole(layer, index, parameter)
        return None

    def _whole(self, layer: Layer, index: int, parameter: Tensor) -> Tensor | None:
        size = parameter.numel() * parameter.itemsize
        if not (self._has_copy(layer) and layer.shards[index].is_frozen_rows):
            self._ledger.note_torch(Part.WEIGHTS, size)
            return None
        self._ledger.note_replaced(size)
        self.used.setdefault(layer, size)
        shard = layer.shards[index]
        output = shard.values().new_empty(shard.value_count * len(shard_ranks(layer.group)))
        self._assemble(layer, sum(each.gathered_bytes for each in layer.shards[:index]), output)
        return output[: parameter.numel()].view(parameter.shape)

    def _has_copy(self, layer: Layer) -> bool:
        is_captured = self._ranks.device.type == "cuda" and torch.cuda.is_current_stream_capturing()
        return layer.copied is not None and not is_captured

    def _assemble(self, layer: Layer, first_byte: int, output: Tensor) -> None:
        """Fills the output with each rank's input to the layer's all-gather, from that byte on."""
        assert self._collectives and self._copy and layer.copied
        place = self._collectives.place
        size = output.nbytes // (place.machines * place.shares)
        with self._working():
            if layer.copied.is_outdated:
                layer.copied = CopiedLayer(layer.shards, self._collectives, self._home)
            self._refresh(self._copy, layer.copied)
            column = self._copy.column(layer.copied)
            if size < layer.shard_bytes:
                column = column.view(torch.uint8).narrow(1, first_byte, size).contiguous()
        with self._collectives.on_own_stream():
            self._collectives.assemble(column.view(output.dtype), output)

    def _refresh(self, copy: WeightCopy, layer: CopiedLayer) -> None:
        """Refreshes all layers at the start of a forward pass. Where that may not do, each is refreshed at its use."""
        had_found_stale = copy.has_found_stale
        if self._is_in_forward and not self._is_fresh:
            copy.refresh([each.copied for each in self.used if each.copied and not each.copied.is_outdated])
            self._is_fresh = True
            self._passes[self._is_evaluating] += 1
            if copy.has_found_stale and not had_found_stale:
                say("an edit of weights inside the last forward pass did not affect that pass; further ones will")
            return
        is_due = copy.has_found_stale or layer.tensors[0].is_new
        if self._is_in_forward and not is_due:
            copy.check(layer)
            is_due = self._passes[self._is_evaluating] <= _CAREFUL_PASSES
        if is_due or not (self._is_in_forward or is_in_backward()):
            copy.refresh([layer])
