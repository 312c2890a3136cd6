# SPDX-License-Identifier: Apache-2.0
"""Serves the worker's calls for sign-mean, and copies their messages between the device and the shared memory.

worker/script/protocol/README.md#signs has the calls and the slots. Under FSDP a process keeps the blocks of its own
shards, and reads and writes only those in the slots. A *row* is a block that this process keeps.
"""

from __future__ import annotations

import concurrent.futures
import mmap
from collections.abc import Iterator, Sequence
from typing import Any

import torch
from torch import Tensor

from .._base.dtensor import first_value, is_sharded, local, shard_size
from .._base.errors import UsageError, warn
from .._protocol.messages import Message, Request
from .._replica.replica import Replica
from . import sign_self_test
from .bus import Bus
from .flat_weights import Entry
from .sign_fused import FusedStep
from .sign_rule import BLOCK
from .sign_state import RECORD, Blocks, Chunk, SignState

STATE_BYTES = 6.5  # a parameter
_SCRATCH_BYTES = 200e6
_FUSED_ROWS = 1 << 19  # One launch takes so many. Their answers are 38 MB of the scratch.
_COMPILER_SECONDS = 300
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


def _slot(memory: Tensor, blocks: int) -> Blocks:
    records = memory[: blocks * RECORD].view(blocks, RECORD)
    return Blocks(records, memory[blocks * RECORD :].view(torch.bfloat16).view(-1, BLOCK))


class Signs:
    """All processes of a worker must make it together. It pins the slots until close()."""

    def __init__(self, replica: Replica, attach: Message, descriptor: int) -> None:
        self._replica = replica
        self._memory = torch.frombuffer(mmap.mmap(descriptor, 0), dtype=torch.uint8)
        self._own_slot, self._answer_slot = (_slot(half, attach["blocks"]) for half in self._memory.view(2, -1))
        entries, self._runs = _held(replica, attach["segments"])
        self._rows, self._exact_rows = self._row(attach["blocks"]), self._row(attach["exact_blocks"])
        self._writes = replica.model.group.rank == 0 or replica.model.is_sharded
        self._bus = Bus(next(iter(replica.model.weights.values())))
        self._self_test = sign_self_test.start(self._bus.device) if self._bus.is_cuda else None
        try:
            self._state = state = SignState(replica.model.weights, entries, self._exact_rows)
            max_rows = max(_FUSED_ROWS, state.max_rows) if self._self_test else state.max_rows
            self._answers = state.new_blocks(min(self._rows, max_rows), min(self._exact_rows, state.max_rows))
        except torch.cuda.OutOfMemoryError:
            raise UsageError(
                f"{self._bus.device} has no room for the {STATE_BYTES * BLOCK * self._rows / 1e9:.2f} GB that "
                "sign-mean keeps beside the weights: use a smaller batch, or set exchange.algorithm to gossip-grad"
            ) from None
        self._fused: FusedStep | None = None
        self._fuse_when_ready()
        self._reset([[0, attach["blocks"]]])
        self._bus.pin(self._memory)

    def _fuse_when_ready(self) -> None:
        """Takes the kernel once it has passed its self-test. Until then, torch's operations take the steps.

        The kernel rounds in its own way. So all processes of a worker switch in the same step, and a script that has
        asked torch for repeatable results waits for the compiler.
        """
        if self._self_test is None:
            return
        if torch.are_deterministic_algorithms_enabled():
            concurrent.futures.wait([self._self_test], _COMPILER_SECONDS)
        group = self._replica.model.group
        results = group.gather(self._self_test.result() if self._self_test.done() else None)
        if failure := next(filter(None, results), ""):
            self._self_test = None
            if group.rank == 0:
                warn(f"sign-mean takes slower steps, because its Triton kernel has failed its self-test: {failure}")
        elif None not in results:
            self._self_test = None
            self._fused = FusedStep(self._state)

    def close(self) -> None:
        self._bus.unpin(self._memory)
        self._state.close()

    def await_device(self) -> None:
        """Waits for the device, so that the worker does not take the rest of its step for the link's time."""
        self._bus.mark().synchronize()

    @torch.no_grad()
    def serve(self, keys: Message) -> None:
        with torch.autocast(self._bus.device.type, enabled=False):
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

    def _chunks(self, begin: int, end: int, borders: Sequence[int] = (), is_fused: bool = False) -> Iterator[slice]:
        """Rows that fit into the scratch, are all exact or none, and have no border among them."""
        ends = sorted({row for row in (*borders, self._exact_rows, end) if begin < row <= end})
        for first, last in zip([begin, *ends], ends):
            size = _FUSED_ROWS if is_fused and first >= self._exact_rows else self._state.max_rows
            yield from (slice(row, min(last, row + size)) for row in range(first, last, size))

    def _pairs(self, part: Tensor, slot: Tensor, rows: slice) -> list[tuple[Tensor, Tensor]]:
        """Splits `part`, which holds those rows, and gives each piece its place in the slot."""
        places, first = [], 0
        for run in self._runs:
            if blocks := run[max(0, rows.start - first) : max(0, rows.stop - first)]:
                places.append(slot[blocks.start : blocks.stop])
            first += len(run)
        return list(zip(torch.split(part, [len(place) for place in places]), places))

    def _step(self, keys: Message) -> None:
        answered, sent = (range(*map(self._row, keys[name])) for name in ("answered", "sent"))
        followers = self._replica.followers()
        self._fuse_when_ready()
        fused = self._fused if self._fused and self._fused.locate(followers) else None
        if keys["unites"] or (keys["decay"] == 1 and not sent):  # between two steps, so after the script's clamp
            self._state.positive.look()
        self._state.positive.begin_pass()
        borders = [answered.start, answered.stop, sent.start, sent.stop]
        for rows in self._chunks(0, self._rows, borders, is_fused=fused is not None):
            chunk = Chunk(rows, rows.start in answered, rows.start in sent)
            if not (chunk.is_answered or chunk.is_sent or keys["decay"] != 1):
                continue
            answers = self._upload_answers(rows) if chunk.is_answered else self._answers
            if fused:
                fused.step(chunk, answers, keys)
            else:
                self._state.step(chunk, answers, keys, followers)
            if chunk.is_sent and self._writes:
                self._download_own(rows)
        self._bus.download([]).synchronize()  # This follows all kernels and copies. Then the slots are the worker's.

    def _upload_answers(self, rows: slice) -> Blocks:
        answers = Blocks(*(part[: rows.stop - rows.start] for part in self._answers))
        pairs = self._pairs(answers.records, self._answer_slot.records, rows)
        if rows.start < self._exact_rows:
            pairs += self._pairs(answers.exact, self._answer_slot.exact, rows)
        self._bus.wait(self._bus.upload(pairs, after=self._bus.mark()))
        return answers

    def _download_own(self, rows: slice) -> None:
        if rows.start < self._exact_rows:
            self._bus.download(self._pairs(self._state.own.exact[rows], self._own_slot.exact, rows))
        else:
            self._bus.download(self._pairs(self._state.own.records[rows], self._own_slot.records, rows))

    @torch.no_grad()
    def _reset(self, anchored: list[list[int]]) -> None:
        self._state.reset()
        masters = self._replica.followers()[0]
        for begin, end in anchored:
            for rows in self._chunks(self._row(begin), self._row(end)):
                self._state.anchor[rows] = self._state.read(rows, masters)

    def _adopt(self) -> None:
        followers = self._replica.followers()
        for rows in self._chunks(0, self._rows):
            self._state.adopt(rows, followers)

    def _digest(self) -> None:
        for rows in self._chunks(0, self._rows) if self._writes else ():
            records = self._state.digest(rows)
            self._bus.download(self._pairs(records, self._answer_slot.records, rows)).synchronize()
