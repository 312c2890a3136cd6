# SPDX-License-Identifier: Apache-2.0
"""The anchor and the drift of sign-mean, kept beside the weights, and its passes over them in torch's operations.

A *row* is a block that this process keeps. Nothing here waits for the device.
"""

from __future__ import annotations

import functools
from collections.abc import Mapping
from typing import NamedTuple

import torch
from torch import Tensor

from .._base import staging
from .._base.dtensor import shard
from .._protocol.messages import Message
from .._replica.mirror import Followers
from . import sign_rule as rule
from .flat_weights import Entry, FlatWeights, Rounding
from .sign_rule import BLOCK

_PLANE = BLOCK // 8  # bytes
RECORD = 2 * _PLANE + 8  # of a block in a slot: both planes, scale and share
_SCALE, _SHARE = slice(16, 17), slice(17, 18)  # in its float32 view
_PRUNED = -0x8000  # the bits of -0.0, which marks an exact value as pruned
_MIN_POSITIVE_TENSOR = 16  # values; fewer may be positive by chance
_HASH_FACTOR = 0x61C88647


def hashes(rows: Tensor) -> Tensor:
    """Returns an int32 hash of each float32 row. It must equal the worker's BlockHash()."""
    bits = rows.view(torch.int32)
    mixed = (bits >> 16).bitwise_xor_(bits)
    mixed *= torch.arange(1, 2 * BLOCK, 2, dtype=torch.int32, device=rows.device) * _HASH_FACTOR
    mixed ^= mixed >> 16
    return mixed.sum(1, dtype=torch.int32)


class Blocks(NamedTuple):
    """A message, or a part of one. It has RECORD bytes for each block, and the values of the exact ones."""

    records: Tensor
    exact: Tensor


class Chunk(NamedTuple):
    """Rows that a step treats alike. They are all exact, or none is."""

    rows: slice
    is_answered: bool
    is_sent: bool


class _PositiveTensors:
    """Keeps a tensor without negative values so, since the script may take its root or logarithm.

    A tensor may span chunks, so a pass goes by the values that the last one has seen.
    """

    def __init__(self, weights: Mapping[str, Tensor], entries: list[Entry], device: torch.device) -> None:
        self._weights = [weights[entry.name] for entry in entries]
        lengths = torch.tensor([entry.length for entry in entries], dtype=torch.int64, device="cpu")
        self.tensor_of = torch.repeat_interleave(-(-lengths // BLOCK)).to(device)  # by row
        self._start = torch.where(lengths < _MIN_POSITIVE_TENSOR, -1, 0).to(device, torch.float32)
        self.least = self._start.new_full(self.tensor_of.shape, -1)

    def look(self) -> None:
        """Makes the next pass go by the present values."""
        if self._weights:
            least = torch.stack([shard(weight).amin().float() for weight in self._weights])
            torch.index_select(least, 0, self.tensor_of, out=self.least)

    def begin_pass(self) -> None:
        least = self._start.scatter_reduce(0, self.tensor_of, self.least, "amin")
        self.above = least.masked_fill_(least < 0, torch.inf)[self.tensor_of, None]

    def spare(self, rows: slice, weights: Tensor, move: Tensor) -> Tensor:
        """Drops each move that takes over half of a value of such a tensor."""
        torch.amin(weights, 1, out=self.least[rows])
        return move.masked_fill_((weights > self.above[rows]) & (weights.add(move, alpha=2) < 0), 0)


class SignState:
    """Its methods take at most `max_rows` rows at a time, and need torch.no_grad()."""

    def __init__(self, weights: Mapping[str, Tensor], entries: list[Entry], exact_rows: int) -> None:
        """The entries follow each other, and each begins a row."""
        weight = next(iter(weights.values()))
        self.weights = weights
        self.entries = entries
        self.device = weight.device
        self.rows = sum(-(-entry.length // BLOCK) for entry in entries)
        self.exact_rows = exact_rows
        self.max_rows = staging.piece_size(weight) // BLOCK
        self.anchor = self._zeros(self.rows, BLOCK)
        self.drift = self._zeros(self.rows, BLOCK, torch.bfloat16)
        self.own = self.new_blocks(self.rows, exact_rows)
        self.old = self._zeros(self.rows, _PLANE, torch.uint8)
        self.gain = self._zeros(self.rows, 1)
        self.level = self._zeros(self.rows, 1)
        self.positive = _PositiveTensors(weights, self.entries, self.device)
        self._shifts = torch.arange(8, dtype=torch.uint8, device=self.device).view(8, 1)
        # To the nearest: random rounding would feed the exchange, and never let 16-bit weights come to rest.
        self._rounding = Rounding(min(self.rows, self.max_rows) * BLOCK, self.device, seed=None)
        self._flat = functools.cache(self._make_flat)

    def close(self) -> None:
        del self._flat  # it refers to this object, whose memory must be free at once

    def new_blocks(self, rows: int, exact_rows: int) -> Blocks:
        return Blocks(self._zeros(rows, RECORD, torch.uint8), self._zeros(exact_rows, BLOCK, torch.bfloat16))

    def _zeros(self, rows: int, width: int, dtype: torch.dtype = torch.float32) -> Tensor:
        return torch.zeros(rows, width, dtype=dtype, device=self.device)

    def _make_flat(self, first_row: int, end_row: int) -> FlatWeights:
        begin, end, entries = first_row * BLOCK, end_row * BLOCK, []
        for name, first, length, offset in self.entries:
            if (start := max(begin, offset)) < (stop := min(end, offset + length)):
                entries.append(Entry(name, first + start - offset, stop - start, start - begin))
        return FlatWeights(self.weights, entries, self._rounding)

    def read(self, rows: slice, masters: dict[str, Tensor]) -> Tensor:
        weights = torch.zeros_like(self.anchor[rows])
        self._flat(rows.start, rows.stop).read(weights.view(-1), masters)
        return weights

    def _bits(self, planes: Tensor) -> Tensor:
        return (planes.unsqueeze(-2) >> self._shifts).bitwise_and_(1).flatten(-2).view(torch.int8)

    def _plane(self, bits: Tensor) -> Tensor:
        shifted = bits.view(torch.uint8).view(len(bits), -1, 8, _PLANE) << self._shifts
        return shifted.sum(2, dtype=torch.uint8).flatten(1)

    def _decode(self, records: Tensor, exact: Tensor | None) -> tuple[Tensor, Tensor]:
        """Returns the values, and which of them are marked as pruned."""
        if exact is not None:
            return exact.float(), exact.view(torch.int16) == _PRUNED
        positive, negative = self._bits(records[:, : 2 * _PLANE].view(-1, 2, _PLANE)).unbind(1)
        return (positive - negative) * records.view(torch.float32)[:, _SCALE], (positive & negative).view(torch.bool)

    def step(self, chunk: Chunk, answers: Blocks, keys: Message, followers: Followers) -> None:
        """Applies the chunk's `answers` if it is answered, and writes its rows of `own` if it is sent."""
        rows, is_answered, is_sent = chunk
        is_exact = rows.start < self.exact_rows
        weights, anchor = self.read(rows, followers[0]), self.anchor[rows]
        is_zero = weights == 0
        drift = self.drift[rows].float().mul_(keys["decay"])
        move = drift.masked_fill(is_zero, 0) if keys["decay"] != 1 else torch.zeros_like(drift)
        if is_answered or is_sent:
            last, marked = self._decode(self.own.records[rows], self.own.exact[rows] if is_exact else None)
        if not is_answered:
            is_pruned = is_zero.logical_and(anchor)
        else:
            answer, cleared = self._decode(answers.records, answers.exact if is_exact else None)
            share = answers.records.view(torch.float32)[:, _SHARE]
            included = share.sign()
            anchor.masked_fill_(cleared, 0)
            last.masked_fill_(cleared, 0)
            # A new zero stays until its mark is answered. If the owner has declined it, it follows the others.
            is_pruned = is_zero.logical_and(anchor).masked_fill_(marked.logical_and_(included), False)
            anchor += answer
            apart = (answer * included).addcmul_(last, share, value=-1)
            drift.add_(apart, alpha=keys["pull"])
            move.addcmul_(apart, rule.haste(self.gain[rows]), value=keys["pull"])
            move += answer.addcmul_(last, included, value=-1)
        self.drift[rows] = drift
        self.positive.spare(rows, weights, move.masked_fill_(is_pruned, 0))
        self._flat(rows.start, rows.stop).add(move.view(-1), followers, 0)
        if is_sent:
            lead = weights.add_(move).sub_(anchor).masked_fill_(is_pruned, 0)
            self._encode(rows, lead, is_zero.any(1, keepdim=True), is_pruned, last.sign_(), keys)

    def _encode(
        self, rows: slice, lead: Tensor, masked: Tensor, is_pruned: Tensor, last_signs: Tensor, keys: Message
    ) -> None:
        sizes = rule.magnitudes(lead)
        gain: Tensor | float = 1.0
        wide: Tensor | bool = True
        if not keys["unites"]:
            gain = self.gain[rows]
            rule.guard(lead, sizes, last_signs, self._bits(self.old[rows]), gain)
            if keys["renews"]:
                self.old[rows] = self._plane(last_signs < 0)
            wide = rule.has_jumped(sizes.typical, self.level[rows]) | masked
        if rows.start < self.exact_rows:
            # Adding 0 turns a lead of -0.0 into 0.0.
            self.own.exact[rows].copy_(lead.mul_(gain)).add_(0).masked_fill_(is_pruned, -0.0)
            return
        signs, scale = rule.quantize(lead, sizes, wide, rule.SEND_BOOST)
        own = self.own.records[rows]
        own[:, : 2 * _PLANE] = self._plane(torch.stack([signs > 0, signs < 0], 1) | is_pruned.unsqueeze(1))
        own.view(torch.float32)[:, _SCALE] = scale.mul_(gain).bfloat16()

    def reset(self) -> None:
        """Forgets all but the anchor."""
        for state in (self.drift, *self.own, self.old, self.level):
            state.zero_()
        self.gain.fill_(1)

    def adopt(self, rows: slice, followers: Followers) -> None:
        """Sets the weights to the anchor."""
        for _ in range(2):  # the first difference may be rounded, and the second is exact
            weights = self.read(rows, followers[0])
            change = self.positive.spare(rows, weights, self.anchor[rows] - weights)
            self._flat(rows.start, rows.stop).add(change.view(-1), followers, 0)

    def digest(self, rows: slice) -> Tensor:
        """Returns records with the sum of the bits, the hash and the squared norm of each row of the anchor."""
        anchor, records = self.anchor[rows], torch.zeros_like(self.own.records[rows])
        records.view(torch.int32)[:, 0] = anchor.view(torch.int32).sum(1, dtype=torch.int32)
        records.view(torch.int32)[:, 1] = hashes(anchor)
        records.view(torch.float32)[:, _SCALE] = anchor.square().sum(1, keepdim=True)
        return records
