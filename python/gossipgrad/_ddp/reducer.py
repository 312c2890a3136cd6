# SPDX-License-Identifier: Apache-2.0
"""Runs the coded all-reduce of each bucket beside the backward pass.

Under NCCL the caller's thread queues all work on a side stream, so the host waits for nothing, and all ranks launch
their collectives in one order. Gloo and the relay block, so they run on threads.
"""

from __future__ import annotations

import contextlib
import dataclasses
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any

import torch
import torch.distributed as dist
from torch import Tensor

from .._coded.mean import CodedMean, Place
from .._coded.tiles import Matrix
from .compressor import MAX_FEEDBACK_BITS, Bucket, Compressor
from .groups import Grid, new_group
from .ranks import Ranks
from .relay import Relay
from .setting import say
from .transport import GroupTransport
from .worker_link import WorkerLink

_THREADS = 2  # One bucket is on the link while the next is coded.


@dataclasses.dataclass
class _Call:
    """One all-reduce that is under way."""

    mean: CodedMean
    serial: int
    values: Tensor
    wait_for_values: Callable[[], object]
    task: Future[None] | None = None
    messages: Tensor | None = None  # Of the first hop. They are kept for another try if a worker fails.


class Reducer(Compressor):
    """Averages the buckets of DDP and HSDP."""

    def __init__(self, ranks: Ranks, replicas: list[list[int]], is_sharded: bool, grid: Grid | None = None) -> None:
        super().__init__(ranks, replicas)
        machine = next(index for index, replica in enumerate(replicas) if ranks.rank in replica)
        self._place = Place(machine, len(replicas))
        if not is_sharded:
            self._place = Place(machine, len(replicas), replicas[machine].index(ranks.rank), len(replicas[machine]))
        self._has_nccl = ranks.has_nccl
        grids = [grid or Grid(ranks, replicas) for _ in range(1 if self._has_nccl else _THREADS)]
        self._machine_group = None
        if not is_sharded:
            self._machine_group = grids[0].row if self._has_nccl else new_group(ranks, replicas)
        self._host_group: Any = None
        self._transports = [GroupTransport(each) for each in grids]
        self._threads = [ThreadPoolExecutor(1, "gossipgrad-reducer") for _ in self._transports]
        self._calls: list[_Call] = []

    @property
    def blocks_host(self) -> bool:
        return self.relay is not None or not self._has_nccl

    def open_relay(self, link: WorkerLink | None) -> None:
        self._host_group = self._host_group or new_group(self.ranks, self.replicas, "gloo")
        self.relay = Relay(self.ranks, self.replicas, self._host_group, link)

    def plan_feedback(self, values: int) -> None:
        """Decides on this rank alone whether a model of so many values gets feedback."""
        hops = 1 + (self._place.machines > 2) / self._place.machines
        self.feedback.request(2 * hops * values / len(self.replicas[0]) * (self.bits <= MAX_FEEDBACK_BITS))

    def new_bucket(self, parameters: Sequence[Tensor], matrices: Sequence[Matrix]) -> Bucket[CodedMean]:
        mean = CodedMean(matrices, self.bits, self._place, self.ranks.device)
        return Bucket([id(each) for each in parameters], mean)

    def start(self, bucket: Bucket[CodedMean], values: Tensor) -> None:
        """Begins to replace the values by their mean over all ranks. They are not to be touched before `finish`."""
        try:
            bucket.mean.set_feedback(self.feedback.size > 0)
        except torch.cuda.OutOfMemoryError:
            bucket.mean.set_feedback(False)
        self._measured[bucket] = None
        self._serial += 1
        call = _Call(bucket.mean, self._serial, values, self._reduce_in_machine(values))
        self._calls.append(call)
        lane = 0 if self.relay else self._serial % len(self._threads)
        if self.blocks_host:
            call.task = self._threads[lane].submit(self._run, call, self.relay or self._transports[lane])
        else:
            self._run(call, self._transports[lane])
        if not self.relay:
            messages = (1 + bucket.mean.has_owners) * (len(self.replicas) - 1) * len(self.replicas[0])
            self._sent_messages += messages
            self._sent_bytes += messages * bucket.mean.message_bytes

    def _reduce_in_machine(self, values: Tensor) -> Callable[[], object]:
        """Returns a function after which its caller's stream may read the machine's exact mean."""
        ready: Any = None
        if self._machine_group is not None:
            ready = dist.all_reduce(values.div_(self._place.shares), group=self._machine_group, async_op=True)
        elif self._stream is not None:
            ready = torch.cuda.current_stream(self.ranks.device).record_event()
        return lambda: ready is None or ready.wait()

    @contextlib.contextmanager
    def _on_side_stream(self) -> Iterator[None]:
        with contextlib.ExitStack() as stack:
            stack.enter_context(torch.no_grad())
            if self._stream is not None:
                torch.cuda.set_device(self.ranks.device)  # A new thread would otherwise make a context on GPU 0.
                stack.enter_context(torch.cuda.stream(self._stream))
            yield

    def _run(self, call: _Call, transport: GroupTransport | Relay) -> None:
        with self._on_side_stream():
            messages = call.messages
            if messages is None:
                call.wait_for_values()
                messages = call.mean.encode(call.serial, call.values)
                call.messages = messages if self.relay else None
            received = transport.exchange(messages)
            if call.mean.has_owners:
                received = transport.exchange(call.mean.answer(call.serial, received, call.values))
            shares = transport.share(received) if self._place.shares > 1 else received[None]
            call.mean.decode(call.serial, shares, call.values)

    def finish(self) -> None:
        """Makes the current stream wait for all means that have begun. Raises what torch's collectives raise."""
        calls = self._calls
        self._calls = []
        for call in calls:
            if call.task:
                call.task.result()
        if self.relay and self.ranks.rows(torch.tensor([len(self.relay.failure)], device="cpu")).any():
            say(f"sending through torch, without TLS: {next(filter(None, self.ranks.gather(self.relay.failure)))}")
            self.relay = None
            self.has_lost_relay = True
            for call in calls:
                self._run(call, self._transports[0])
        if self._stream is not None:
            torch.cuda.current_stream(self.ranks.device).wait_stream(self._stream)
