# SPDX-License-Identifier: Apache-2.0
"""Keeps many collectives under way at once, so that a step pays for the link's delay only a few times."""

from __future__ import annotations

import abc
import dataclasses
from collections.abc import Callable, Sequence
from concurrent.futures import Future

import torch
from torch import Tensor

from ..._base.streams import Mark, SideStream, borrowed
from ..._coded.mean import Stage
from ..._coded.schedule import Hop

MAX_BATCH_BYTES = 1 << 26
MAX_BATCHES = 16  # In a step, unless they would be larger than that.


@dataclasses.dataclass(eq=False)
class Call:
    """One collective. Its functions run on the pipeline's stream, and possibly on its threads."""

    begin: Callable[[], Tensor]  # It returns the rows of the first hop.
    stages: Sequence[Stage]
    end: Callable[[Tensor], object]  # It takes the rows of the last hop.
    widths: Sequence[int]  # The bytes of a row in each hop.
    total_bytes: int  # This and the next are equal on all machines.
    step_share: float  # Its part of all that the pipeline carries in a step.


class Batch:
    """Calls that travel as one: their rows lie side by side."""

    def __init__(self) -> None:
        self.calls: list[Call] = []
        self.starts: list[Mark] = []
        self.total_bytes = 0
        self.done: Future[Mark] = Future()

    def width(self, hop: int) -> int:
        return sum(call.widths[hop] for call in self.calls)

    def _split(self, hop: int, rows: Tensor) -> list[tuple[Call, Tensor]]:
        return list(zip(self.calls, torch.split(rows, [call.widths[hop] for call in self.calls], 1)))

    def begin(self) -> Tensor:
        pieces = []
        for call, start in zip(self.calls, self.starts):
            start.wait()
            pieces.append(borrowed(call.begin()))
        return joined(pieces, 1)

    def advance(self, hop: int, received: Tensor) -> Tensor:
        """Returns the rows of the hop after that one."""
        return joined([call.stages[hop](rows.contiguous()) for call, rows in self._split(hop, received)], 1)

    def end(self, received: Tensor) -> None:
        for call, rows in self._split(-1, received):
            call.end(rows.contiguous())
        self.calls = []
        self.done.set_result(Mark(received.device))


def joined(pieces: list[Tensor], dim: int = 0) -> Tensor:
    return pieces[0] if len(pieces) == 1 else torch.cat(pieces, dim)


class RowOrder:
    """Puts the rows of one hop into the order in which they travel, and back."""

    def __init__(self, hop: Hop, device: torch.device) -> None:
        self.hop = hop
        self._sent = self._index(hop.sent_rows, device)
        self._received = self._index(hop.order, device)

    @staticmethod
    def _index(rows: list[int], device: torch.device) -> Tensor | None:
        return None if rows == list(range(len(rows))) else torch.tensor(rows, device=device)

    def outgoing(self, rows: Tensor) -> Sequence[Tensor]:
        """Returns the rows for each machine."""
        return torch.split(rows if self._sent is None else rows.index_select(0, self._sent), self.hop.sent_counts)

    def result(self, arrived: Tensor) -> Tensor:
        return arrived if self._received is None else arrived.index_select(0, self._received)


@dataclasses.dataclass
class Traffic:
    """What this rank has sent. Sizes are in bytes."""

    messages: int = 0  # This and the next are what torch has carried since the last report.
    size: int = 0
    total_size: int = 0  # Since the start, on any route.

    def count(self, sizes: list[int]) -> None:
        """Notes messages that torch carries."""
        self.messages += sum(map(bool, sizes))
        self.size += sum(sizes)
        self.total_size += sum(sizes)


class Pipeline(abc.ABC):
    """Runs calls that have the same hops. The rank on each machine must make the same calls of its methods."""

    def __init__(self, device: torch.device) -> None:
        self.batches_in_step = MAX_BATCHES
        self._device = device
        self._stream = SideStream(device)
        self._open = Batch()

    def start(self, call: Call) -> Batch:
        """Queues the call after the current stream's work. It may wait for later ones until flush() or wait()."""
        batch = self._open
        batch.calls.append(call)
        batch.starts.append(Mark(self._device))
        batch.total_bytes += call.total_bytes
        is_due = sum(each.step_share for each in batch.calls) * self.batches_in_step >= 1
        if is_due or batch.total_bytes >= MAX_BATCH_BYTES:
            self.flush()
        return batch

    def flush(self) -> None:
        batch = self._open
        if batch.calls:
            self._open = Batch()
            self._launch(batch)

    def wait(self, batch: Batch) -> None:
        """Makes the current stream wait for that batch and all earlier ones. Raises what torch's collectives raise."""
        if batch is self._open:
            self.flush()
        self._complete(batch)
        batch.done.result().wait()

    @abc.abstractmethod
    def _launch(self, batch: Batch) -> None:
        """Begins the batch's first hop."""

    @abc.abstractmethod
    def _complete(self, batch: Batch) -> None:
        """Returns when the batch has ended."""


class Pending:
    """A call whose first rows are ready, and whose caller takes the last rows itself."""

    def __init__(
        self, pipeline: Pipeline, rows: Tensor, stages: Sequence[Stage], widths: Sequence[int], size: int, share: float
    ) -> None:
        self._pipeline = pipeline
        self._rows = [rows]  # It is empty while they travel.
        self._batch = pipeline.start(Call(self._rows.pop, stages, self._rows.append, widths, size, share))

    def take(self) -> Tensor:
        """Returns the last rows for the current stream. Call it once."""
        self._pipeline.wait(self._batch)
        return borrowed(self._rows.pop())
