# SPDX-License-Identifier: Apache-2.0
"""Keeps the anchor and the drift of sign-mean beside the weights, and serves the worker's passes over them.

docs/formats/script-protocol.md#signs has the calls and the slots. Under FSDP a process keeps the blocks of its own
shards, and reads and writes only those in the slots. A *row* is a block that this process keeps.
"""

from __future__ import annotations

import functools
import mmap
from collections.abc import Iterator, Sequence
from typing import Any

import torch
from torch import Tensor

from .._base import staging
from .._base.dtensor import first_value, is_sharded, local, shard_size
from .._base.errors import UsageError
from .._protocol.messages import Message, Request
from .._replica.replica import Replica
from . import sign_rule as rule
from .flat_weights import Entry, FlatWeights, Rounding
from .sign_rule import BLOCK

_PLANE = BLOCK // 8  # bytes
_RECORD = 2 * _PLANE + 8  # of a block in a slot: both planes, scale and share
_SCALE, _SHARE = slice(16, 17), slice(17, 18)  # in its float32 view
_PRUNED = -0x8000  # the bits of -0.0, which marks an exact value as pruned
_MIN_POSITIVE_TENSOR = 16  # values; fewer may be positive by chance
STATE_BYTES = 6.5  # a parameter
_SCRATCH_BYTES = 200e6
_PEAK_MARGIN = 1.1  # for what the allocator cannot use


def cuts(weight: Any) -> list[int]:
    """The values at which the shards of a weight begin."""
    if not is_sharded(weight):
        return []
    step = shard_size(weight)
    return list(range(step, weight.numel(), step or 1))


def room(replica: Replica) -> Request:
    """Whether a GPU could hold the state beside the script's peak so far. Empty for any other device."""
    weights = replica.model.weights.values()
    device = next(iter(weights)).device
    if device.type != "cuda":
        return {}
    return {"has_room": has_room(device, STATE_BYTES * sum(local(weight).numel() for weight in weights))}


def has_room(gpu: torch.device, state_bytes: float) -> bool:
    cuda: Any = torch.cuda
    spare = cuda.mem_get_info(gpu)[0] + cuda.memory_reserved(gpu) - _PEAK_MARGIN * cuda.max_memory_allocated(gpu)
    return bool(state_bytes + _SCRATCH_BYTES <= spare)


def _held(replica: Replica, segments: list[list[int]]) -> tuple[list[Entry], list[range]]:
    """This process's segments, one behind the other in whole rows, and the runs of blocks that those rows are."""
    entries, runs, rows = [], list[range](), 0
    for offset, count, block in segments:
        name, first, _ = next(replica.spans(offset, offset + count))
        weight, end = replica.model.weights[name], block - (-count // BLOCK)
        if 0 <= first - first_value(weight) < local(weight).numel():
            entries.append(Entry(name, first, count, rows * BLOCK))
            runs.append(range(runs.pop().start if runs and runs[-1].stop == block else block, end))
            rows += end - block
    return entries, runs


class _Slot:
    """A message of all blocks in the shared memory."""

    def __init__(self, memory: Tensor, blocks: int) -> None:
        self.records = memory[: blocks * _RECORD].view(blocks, _RECORD)
        self.exact = memory[blocks * _RECORD :].view(torch.bfloat16).view(-1, BLOCK)


class _PositiveTensors:
    """Keeps a tensor without negative values so, since the script may take its root or logarithm.

    A tensor may span chunks, so a pass goes by the values that the last one has seen.
    """

    def __init__(self, entries: list[Entry], device: torch.device) -> None:
        lengths = torch.tensor([entry.length for entry in entries], dtype=torch.int64, device="cpu")
        self._tensor_of = torch.repeat_interleave(-(-lengths // BLOCK)).to(device)  # by row
        self._start = torch.where(lengths < _MIN_POSITIVE_TENSOR, -1, 0).to(device, torch.float32)
        self._least = self._start.new_full(self._tensor_of.shape, -1)

    def begin_pass(self) -> None:
        least = self._start.scatter_reduce(0, self._tensor_of, self._least, "amin")
        self._above = least.masked_fill_(least < 0, torch.inf)[self._tensor_of, None]

    def spare(self, rows: slice, weights: Tensor, move: Tensor) -> Tensor:
        """Drops each move that takes over half of a value of such a tensor."""
        torch.amin(weights, 1, out=self._least[rows])
        return move.masked_fill_((weights > self._above[rows]) & (weights.add(move, alpha=2) < 0), 0)


class Signs:
    def __init__(self, replica: Replica, attach: Message, descriptor: int) -> None:
        self._replica, self._copies = replica, replica.staging
        halves = torch.frombuffer(mmap.mmap(descriptor, 0), dtype=torch.uint8).view(2, -1)
        self._own_slot, self._answer_slot = (_Slot(half, attach["blocks"]) for half in halves)
        self._entries, self._runs = _held(replica, attach["segments"])
        self._rows, self._exact_rows = self._row(attach["blocks"]), self._row(attach["exact_blocks"])
        self._writes = replica.model.group.rank == 0 or replica.model.is_sharded
        weight = next(iter(replica.model.weights.values()))
        self._device, self._is_cuda = weight.device, staging.device_type(weight) == "cuda"
        self._chunk = staging.piece_size(weight) // BLOCK  # rows
        try:
            self._allocate()
        except torch.cuda.OutOfMemoryError:
            raise UsageError(
                f"{self._device} has no room for the {STATE_BYTES * BLOCK * self._rows / 1e9:.2f} GB that sign-mean "
                "keeps beside the weights: use a smaller batch, or set exchange.algorithm to gossip-grad"
            ) from None
        self._flat = functools.cache(self._make_flat)
        self._reset([[0, attach["blocks"]]])

    def _allocate(self) -> None:
        def rows(count: int, width: int, dtype: torch.dtype = torch.float32) -> Tensor:
            return torch.zeros(count, width, dtype=dtype, device=self._device)

        self._anchor, self._drift = rows(self._rows, BLOCK), rows(self._rows, BLOCK, torch.bfloat16)
        self._own, self._own_exact = (
            rows(self._rows, _RECORD, torch.uint8),
            rows(self._exact_rows, BLOCK, torch.bfloat16),
        )
        self._old = rows(self._rows, _PLANE, torch.uint8)
        self._gain, self._level = rows(self._rows, 1), rows(self._rows, 1)
        self._positive = _PositiveTensors(self._entries, self._device)
        self._shifts = torch.arange(8, dtype=torch.uint8, device=self._device).view(8, 1)
        # To the nearest: random rounding would feed the exchange, and never let 16-bit weights come to rest.
        self._rounding = Rounding(min(self._rows, self._chunk) * BLOCK, self._device, seed=None)

    def close(self) -> None:
        del self._flat  # it refers to this object, whose memory must be free at once

    def end_step(self) -> None:
        """Waits for the device, so that the worker does not take the rest of its step for the link's time."""
        if self._is_cuda:
            staging.record(self._device).synchronize()

    @torch.no_grad()
    def serve(self, keys: Message) -> None:
        with torch.autocast(self._device.type, enabled=False):
            if keys["action"] == "step":
                self._step(keys)
            elif keys["action"] == "reset":
                self._reset(keys["anchored"])
            elif keys["action"] == "adopt":
                self._adopt()
            else:
                self._digest()

    def _row(self, block: int) -> int:
        """The first row from that block on."""
        return sum(len(range(run.start, min(run.stop, block))) for run in self._runs)

    def _chunks(self, begin: int, end: int, borders: Sequence[int] = ()) -> Iterator[slice]:
        """Rows that fit into the scratch, are all exact or none, and have no border among them."""
        ends = sorted({row for row in (*borders, self._exact_rows, end) if begin < row <= end})
        for first, last in zip([begin, *ends], ends):
            yield from (slice(row, min(last, row + self._chunk)) for row in range(first, last, self._chunk))

    def _make_flat(self, first_row: int, end_row: int) -> FlatWeights:
        begin, end, entries = first_row * BLOCK, end_row * BLOCK, []
        for name, first, length, offset in self._entries:
            if (start := max(begin, offset)) < (stop := min(end, offset + length)):
                entries.append(Entry(name, first + start - offset, stop - start, start - begin))
        return FlatWeights(self._replica.model.weights, entries, self._rounding)

    def _read(self, rows: slice, masters: dict[str, Tensor]) -> Tensor:
        weights = torch.zeros_like(self._anchor[rows])
        self._flat(rows.start, rows.stop).read(weights.view(-1), masters)
        return weights

    def _places(self, slot: Tensor, rows: slice) -> list[Tensor]:
        places, first = [], 0
        for run in self._runs:
            if blocks := run[max(0, rows.start - first) : max(0, rows.stop - first)]:
                places.append(slot[blocks.start : blocks.stop])
            first += len(run)
        return places

    def _upload(self, slot: Tensor, rows: slice) -> Tensor:
        part = torch.cat(self._places(slot, rows))
        self._copies.upload(there := torch.empty(part.shape, dtype=part.dtype, device=self._device), part)
        return there

    def _download(self, part: Tensor, slot: Tensor, rows: slice) -> None:
        if self._writes:
            self._copies.download(part, here := slot.new_empty(part.shape))
            places = self._places(slot, rows)
            torch._foreach_copy_(places, torch.split(here, [len(place) for place in places]))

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

    def _step(self, keys: Message) -> None:
        answered, sent = (range(*map(self._row, keys[name])) for name in ("answered", "sent"))
        followers = self._replica.followers()
        self._positive.begin_pass()
        for rows in self._chunks(0, self._rows, [answered.start, answered.stop, sent.start, sent.stop]):
            is_answered, is_sent, is_exact = rows.start in answered, rows.start in sent, rows.start < self._exact_rows
            if not (is_answered or is_sent or keys["decay"] != 1):
                continue
            weights, anchor = self._read(rows, followers[0]), self._anchor[rows]
            is_zero = weights == 0
            drift = self._drift[rows].float().mul_(keys["decay"])
            move = drift.masked_fill(is_zero, 0) if keys["decay"] != 1 else torch.zeros_like(drift)
            if is_answered or is_sent:
                last, marked = self._decode(self._own[rows], self._own_exact[rows] if is_exact else None)
            if not is_answered:
                is_pruned = is_zero.logical_and(anchor)
            else:
                records = self._upload(self._answer_slot.records, rows)
                exact = self._upload(self._answer_slot.exact, rows) if is_exact else None
                answer, cleared = self._decode(records, exact)
                share = records.view(torch.float32)[:, _SHARE]
                included = share.sign()
                anchor.masked_fill_(cleared, 0)
                last.masked_fill_(cleared, 0)
                # A new zero stays until its mark is answered. If the owner has declined it, it follows the others.
                is_pruned = is_zero.logical_and(anchor).masked_fill_(marked.logical_and_(included), False)
                anchor += answer
                apart = (answer * included).addcmul_(last, share, value=-1)
                drift.add_(apart, alpha=keys["pull"])
                move.addcmul_(apart, rule.haste(self._gain[rows]), value=keys["pull"])
                move += answer.addcmul_(last, included, value=-1)
            self._drift[rows] = drift
            self._positive.spare(rows, weights, move.masked_fill_(is_pruned, 0))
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
            gain = self._gain[rows]
            rule.guard(lead, sizes, last_signs, self._bits(self._old[rows]), gain)
            if keys["renews"]:
                self._old[rows] = self._plane(last_signs < 0)
            wide = rule.has_jumped(sizes.typical, self._level[rows]) | masked
        if rows.start < self._exact_rows:
            # Adding 0 turns a lead of -0.0 into 0.0.
            self._own_exact[rows].copy_(lead.mul_(gain)).add_(0).masked_fill_(is_pruned, -0.0)
            self._download(self._own_exact[rows], self._own_slot.exact, rows)
            return
        signs, scale = rule.quantize(lead, sizes, wide, rule.SEND_BOOST)
        own = self._own[rows]
        own[:, : 2 * _PLANE] = self._plane(torch.stack([signs > 0, signs < 0], 1) | is_pruned.unsqueeze(1))
        own.view(torch.float32)[:, _SCALE] = scale.mul_(gain).bfloat16()
        self._download(own, self._own_slot.records, rows)

    @torch.no_grad()
    def _reset(self, anchored: list[list[int]]) -> None:
        for state in (self._drift, self._own, self._own_exact, self._old, self._level):
            state.zero_()
        self._gain.fill_(1)
        masters = self._replica.followers()[0]
        for begin, end in anchored:
            for rows in self._chunks(self._row(begin), self._row(end)):
                self._anchor[rows] = self._read(rows, masters)

    def _adopt(self) -> None:
        followers = self._replica.followers()
        for rows in self._chunks(0, self._rows):
            for _ in range(2):  # the first difference may be rounded, and the second is exact
                weights = self._read(rows, followers[0])
                change = self._positive.spare(rows, weights, self._anchor[rows] - weights)
                self._flat(rows.start, rows.stop).add(change.view(-1), followers, 0)

    def _digest(self) -> None:
        for rows in self._chunks(0, self._rows):
            anchor, records = self._anchor[rows], torch.zeros_like(self._own[rows])
            records.view(torch.int32)[:, 0] = anchor.view(torch.int32).sum(1, dtype=torch.int32)
            records.view(torch.float32)[:, _SCALE] = anchor.square().sum(1, keepdim=True)
            self._download(records, self._answer_slot.records, rows)
