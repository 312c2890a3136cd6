# SPDX-License-Identifier: Apache-2.0
"""Writes and mixes the messages of fresh gossip on the weights' device, as worker/exchange/fresh/messages.h does.

Messages are uint8 tensors on that device. All processes of a group make the same calls. Under FSDP, only process 0
gets the whole of a written message. worker/exchange/fresh/README.md has the format.
"""

from __future__ import annotations

import random
import struct
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

import torch
from torch import Tensor

from .._base import staging
from .._base.seeds import derive
from .._optim.momentum import MOMENTS, Momentum
from .._protocol.messages import BucketLayout
from .._replica.replica import Replica
from . import fresh_blocks as code
from .chunks import BLOCK, SPLIT, Chunk, Rows, Shards, Span, blocks_of, cut, get_rows, in_a_row, put_rows
from .flat_weights import NOISE, Rounding

HEADER = struct.Struct("<f4xI")  # a message's norm, and its length in floats
UPDATES_IN_STEP = 8  # Two neighbouring codes may be so many typical updates apart.
FIRST_UPDATE = 1e-5  # stands for the typical one until that is measured
_MAX_WIDTH = 4  # bytes of a weight, and so rows of 64 bytes of a block


class _Section(NamedTuple):
    """Byte offsets in a message, and the bits of a value."""

    scales_at: int
    codes_at: int
    bits: int


class _Bucket:
    """The layout of one bucket's messages, and how finely its weights must travel."""

    def __init__(self, layout: BucketLayout, spans: list[Span], chunks: list[Chunk], device: torch.device) -> None:
        self.layout, self.chunks, self.blocks = layout, chunks, spans[-1].end
        self.weights, self.update = _Section(*layout["weights"]), _Section(*layout["update"])
        self.first, self.second = _Section(*layout["first"]), _Section(*layout["second"])
        counts = [blocks_of(span.last - span.first) for span in spans]
        self.counts = torch.tensor(counts, device=device)  # of each span's blocks
        # One value stands for each block. It moves through the columns, but not into the zeros of a last block.
        columns = [torch.arange(count, device="cpu") % BLOCK for count in counts]
        for span, own in zip(spans, columns):
            own[-1].clamp_(max=(span.last - 1) % BLOCK)
        self.columns = torch.cat(columns).to(torch.uint8).to(device)
        self.samples = torch.zeros(self.blocks, dtype=torch.float32, device=device)
        self.max_steps = self.samples.new_full((len(spans),), UPDATES_IN_STEP * FIRST_UPDATE)  # by span

    def by_block(self, by_span: Tensor) -> Tensor:
        return by_span.repeat_interleave(self.counts, output_size=self.blocks)

    def sample(self, values: Tensor, rows: Rows) -> Tensor:
        return values.gather(1, get_rows(self.columns, rows).long()[:, None])[:, 0]

    def measure(self, changes: Tensor) -> None:
        """Takes the change of each block's sample. A span that has not moved keeps its last figure."""
        spans = self.by_block(torch.arange(len(self.counts), device=changes.device))
        squares = self.max_steps.double().zero_().index_add_(0, spans, changes.double().square_())
        steps = (squares / self.counts).sqrt_().mul_(UPDATES_IN_STEP).float()
        self.max_steps = torch.where((steps > 0) & steps.isfinite(), steps, self.max_steps)

    def shorts(self, message: Tensor, at: int) -> Tensor:
        return message[at : at + 2 * self.blocks].view(torch.int16)

    def codes(self, message: Tensor, section: _Section) -> Tensor:
        length = self.blocks * BLOCK * section.bits // 8
        return message[section.codes_at : section.codes_at + length].view(self.blocks, -1)

    def write(self, message: Tensor, section: _Section, rows: Rows, scales: Tensor, codes: Tensor) -> None:
        put_rows(self.shorts(message, section.scales_at), rows, scales)
        put_rows(self.codes(message, section), rows, codes)

    def read(self, message: Tensor, section: _Section, rows: Rows) -> tuple[Tensor, Tensor]:
        """Returns the scales and the codes of these blocks."""
        return get_rows(self.shorts(message, section.scales_at), rows), get_rows(self.codes(message, section), rows)

    def read_linear(self, message: Tensor, section: _Section, rows: Rows) -> Tensor:
        return code.decode_linear(*self.read(message, section, rows), section.bits)

    def read_moments(self, message: Tensor, rows: Rows) -> dict[str, Tensor]:
        moments = {"first": self.read_linear(message, self.first, rows)} if self.first.bits else {}
        if self.second.bits:
            tops, codes = self.read(message, self.second, rows)
            steps = get_rows(self.shorts(message, self.layout["second_steps"]), rows)
            moments["second"] = code.decode_logarithmic(tops, steps, codes, self.second.bits)
            if self.first.bits:
                moments["first"].mul_(code.roots_of(moments["second"], tops))
        return moments


class _Weights:
    """A message of weights. Its codes are rows of 64 bytes, of which a block takes as many as its width."""

    def __init__(self, bucket: _Bucket, message: Tensor) -> None:
        at = bucket.layout["widths"]
        self._widths = message[at : at + bucket.blocks]
        self._scales = bucket.shorts(message, bucket.weights.scales_at)
        self._table = message[bucket.weights.codes_at :].view(torch.int64).view(-1, BLOCK // 8)
        self._starts = self._widths.cumsum(0) - self._widths
        self._within = torch.arange(_MAX_WIDTH, device=message.device)

    def read(self, rows: Rows) -> Tensor:
        places = (get_rows(self._starts, rows)[:, None] + self._within).clamp_(max=len(self._table) - 1)
        codes = self._table.index_select(0, places.flatten()).view(torch.uint8).view(len(places), -1)
        return code.decode_weights(codes, get_rows(self._scales, rows), get_rows(self._widths, rows))

    def write(self, rows: Rows, values: Tensor) -> None:
        """The message must have a spare row at its end, which takes the bytes that the blocks do not need."""
        widths = get_rows(self._widths, rows)
        codes = code.encode_weights(values, get_rows(self._scales, rows), widths)
        places = get_rows(self._starts, rows)[:, None] + self._within
        places.masked_fill_(self._within >= widths[:, None], len(self._table) - 1)
        self._table.index_copy_(0, places.flatten(), codes.view(torch.int64).view(-1, BLOCK // 8))


class FreshCodec:
    def __init__(
        self, replica: Replica, momentum: Momentum, layouts: Sequence[BucketLayout], seed: int, rank: int
    ) -> None:
        self._replica, self._momentum, weights = replica, momentum, replica.model.weights
        first = next(iter(weights.values()))
        spans = [in_a_row(replica.spans(*layout["range"])) for layout in layouts]
        size = min(staging.piece_size(first), BLOCK * max(each[-1].end for each in spans))
        rounding = Rounding(size, first.device, derive(seed))
        self._buckets = [_Bucket(*pair, cut(weights, pair[1], rounding), first.device) for pair in zip(layouts, spans)]
        self._scratch = torch.empty_like(rounding.scratch)
        self._random = random.Random(derive(seed, rank))
        self.shards = Shards(weights.values())

    def write_weights(self, index: int) -> Tensor:
        """Waits for the device, since the message's length depends on the weights."""
        bucket, masters = self._buckets[index], self._replica.followers()[0]
        largest = torch.zeros_like(bucket.samples)
        for chunk, rows in self._walk(bucket):
            values = self._read_weights(chunk, masters)
            put_rows(largest, rows, code.largest_of(values))
            put_rows(bucket.samples, rows, bucket.sample(values, rows))
        self.shards.max_(largest.view(torch.int32))

        max_steps = bucket.by_block(bucket.max_steps)
        widths = torch.full_like(largest, _MAX_WIDTH, dtype=torch.uint8)
        scales = torch.zeros_like(largest, dtype=torch.int16)
        for bits in (bits for bits in (16, 8) if bits >= bucket.weights.bits):
            fits = largest <= max_steps * code.largest_code(bits)
            widths.masked_fill_(fits, bits // 8)
            scales = torch.where(fits, code.scales_for(largest * (1 / code.largest_code(bits))), scales)

        length = bucket.weights.codes_at + BLOCK * int(widths.sum())
        message = self._new_message(length + BLOCK)
        message[bucket.layout["widths"] :][: bucket.blocks].copy_(widths)
        bucket.shorts(message, bucket.weights.scales_at).copy_(scales)
        writer = _Weights(bucket, message)
        for chunk, rows in self._walk(bucket):
            writer.write(rows, self._read_weights(chunk, masters))
        return self._complete(message[:length], largest)

    def write_moments(self, index: int) -> Tensor:
        bucket = self._buckets[index]
        message = self._new_message(bucket.layout["moments_bytes"])
        largest = torch.zeros_like(bucket.samples)
        for chunk, rows in self._walk(bucket):
            roots = None
            if bits := bucket.second.bits:
                second = self._read_state(chunk, self._momentum.tensors("second", chunk.names))
                put_rows(largest, rows, code.largest_of(second))
                tops, steps, codes = code.encode_logarithmic(second, bits)
                bucket.write(message, bucket.second, rows, tops, codes)
                put_rows(bucket.shorts(message, bucket.layout["second_steps"]), rows, steps)
                roots = code.roots_of(code.decode_logarithmic(tops, steps, codes, bits), tops)
            if bits := bucket.first.bits:
                first = self._read_state(chunk, self._momentum.tensors("first", chunk.names))
                if roots is not None:
                    first.div_(roots.masked_fill_(roots == 0, torch.inf))
                own = code.largest_of(first)
                bucket.write(message, bucket.first, rows, *code.encode_linear(first, own, bits))
                put_rows(largest, rows, torch.maximum(get_rows(largest, rows), own))
        self.shards.max_(largest.view(torch.int32))
        return self._complete(message, largest.mul_(0))

    def write_update(self, index: int, sent: Tensor, is_first: bool) -> Tensor:
        """`is_first`: no partner's weights have been mixed in since write_weights()."""
        bucket, masters = self._buckets[index], self._replica.followers()[0]
        message, known = self._new_message(bucket.layout["update_bytes"]), _Weights(bucket, sent)
        tables = bucket.samples.new_zeros(2, bucket.blocks)
        largest, changes = tables
        for chunk, rows in self._walk(bucket):
            values = self._read_weights(chunk, masters)
            if is_first:
                put_rows(changes, rows, (bucket.sample(values, rows) - get_rows(bucket.samples, rows)).abs_())
            of_weights = code.largest_of(values)
            own = code.largest_of(values.sub_(known.read(rows)))
            bucket.write(message, bucket.update, rows, *code.encode_linear(values, own, bucket.update.bits))
            put_rows(largest, rows, of_weights.add_(own * 0).abs_())
        self.shards.max_(tables.view(-1).view(torch.int32))
        if is_first:
            bucket.measure(changes)
        return self._complete(message, largest)

    def mix_moments(self, index: int, messages: Sequence[Tensor]) -> None:
        """`messages` has ours and then theirs, for each partner."""
        bucket, shift = self._buckets[index], self._random.randrange(NOISE)
        for chunk, rows in self._walk(bucket):
            changes: dict[str, Tensor] = {}
            for ours, theirs in zip(messages[::2], messages[1::2]):
                own = bucket.read_moments(ours, rows)
                for name, other in bucket.read_moments(theirs, rows).items():
                    other.sub_(own[name]).mul_(0.5)
                    changes[name] = changes[name].add_(other) if name in changes else other
            for kind in (kind for kind in MOMENTS if kind in changes):
                state, change = self._momentum.tensors(kind, chunk.names), changes[kind].view(-1)
                if kind == "second":  # The script may have reset its optimizer since it wrote its message.
                    torch.maximum(change, chunk.read_state(self._scratch[: chunk.size], state).neg_(), out=change)
                chunk.weights.add_to_state(change, state, shift + chunk.position, 1)

    def mix_weights(self, index: int, messages: Sequence[Tensor]) -> None:
        """`messages` has our weights and theirs, and then our update and theirs."""
        bucket, followers, shift = self._buckets[index], self._replica.followers(), self._random.randrange(NOISE)
        ours, theirs = (_Weights(bucket, message) for message in messages[:2])
        for chunk, rows in self._walk(bucket):
            our_update, their_update = (bucket.read_linear(message, bucket.update, rows) for message in messages[2:])
            change = theirs.read(rows).sub_(ours.read(rows)).add_(their_update.sub_(our_update))
            chunk.weights.add(change.view(-1), followers, shift + chunk.position, 0.5)

    def _walk(self, bucket: _Bucket) -> Iterator[tuple[Chunk, Rows]]:
        return ((chunk, chunk.rows()) for chunk in bucket.chunks)

    def _read_weights(self, chunk: Chunk, masters: Mapping[str, Tensor]) -> Tensor:
        return self._whole_blocks(chunk, chunk.read_weights(self._scratch[: chunk.size], masters))

    def _read_state(self, chunk: Chunk, state: Mapping[str, Tensor]) -> Tensor:
        return self._whole_blocks(chunk, chunk.read_state(self._scratch[: chunk.size], state))

    def _whole_blocks(self, chunk: Chunk, values: Tensor) -> Tensor:
        if chunk.holders == SPLIT:
            self.shards.sum_(values)
        return values.view(-1, BLOCK)

    def _new_message(self, length: int) -> Tensor:
        return self._scratch.new_zeros(length, dtype=torch.uint8)

    def _complete(self, message: Tensor, largest: Tensor) -> Tensor:
        """Writes the header. `largest` has the largest magnitude of each block."""
        self.shards.merge_(message)
        norm = torch.linalg.vector_norm(largest.double())
        norm = torch.where(norm.isfinite(), norm.clamp(max=torch.finfo(torch.float32).max), norm)
        message[:4].view(torch.float32).copy_(norm)
        message[8:12].view(torch.int32).fill_(len(message) // 4)
        return message
