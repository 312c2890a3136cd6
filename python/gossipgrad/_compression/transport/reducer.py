# SPDX-License-Identifier: Apache-2.0
"""Runs the coded all-reduce of each bucket beside the backward pass."""

from __future__ import annotations

import functools
from collections.abc import Callable, Sequence

import torch
import torch.distributed as dist
from torch import Tensor

from ..._base.streams import borrowed
from ..._coded.mean import CodedMean, Place
from ..._coded.schedule import mean_schedule
from ..._coded.tiles import Matrix
from .compressor import MAX_FEEDBACK_BITS, Bucket, Compressor
from .network import Collective, Network
from .pipeline import Call, Pending


class Reducer(Compressor):
    """Averages the buckets of DDP and HSDP. A `step_share` is a bucket's part of all values of a step."""

    def __init__(self, network: Network, is_sharded: bool) -> None:
        super().__init__(network)
        replicas = self.replicas
        own = [self.ranks.rank] if is_sharded else replicas[network.machine]
        self._place = Place(network.machine, len(replicas), own.index(self.ranks.rank), len(own), network.topology)

    def plan_feedback(self, values: int) -> None:
        """Decides on this rank alone whether a model of so many values gets feedback."""
        schedule = mean_schedule(self._place.topology, self._place.machine)
        coded = (len(schedule.relayed) + len(schedule.owned) * schedule.has_owners) / schedule.part_count
        self.feedback.request(2 * coded * values / len(self.replicas[0]) * (self.bits <= MAX_FEEDBACK_BITS))

    def new_bucket(self, parameters: Sequence[Tensor], matrices: Sequence[Matrix]) -> Bucket[CodedMean]:
        mean = CodedMean(matrices, self.bits, self._place, self.ranks.device)
        return Bucket([id(each) for each in parameters], mean)

    def _prepare(self, bucket: Bucket[CodedMean]) -> int:
        try:
            bucket.mean.set_feedback(self.feedback.size > 0)
        except torch.cuda.OutOfMemoryError:
            bucket.mean.set_feedback(False)
        return self._next_serial(bucket)

    def start(self, bucket: Bucket[CodedMean], values: Tensor, step_share: float) -> Callable[[], None]:
        """Begins to replace the values by their mean over all ranks.

        The result makes the current stream wait for this mean and all earlier ones, and raises what torch would.
        """
        serial = self._prepare(bucket)
        mean = bucket.mean
        in_machine = None
        if self._place.shares > 1:
            in_machine = dist.all_reduce(values.div_(self._place.shares), group=self.network.grid.row, async_op=True)

        def begin() -> Tensor:
            if in_machine is not None:
                in_machine.wait()
            return mean.encode(serial, values)

        def end(rows: Tensor) -> None:
            mean.decode(serial, self.network.share(rows), values)

        pipeline = self.network.pipeline(Collective.ALL_REDUCE)
        call = Call(begin, mean.stages(serial, lambda: values), end, mean.widths, mean.total_bytes, step_share)
        return functools.partial(pipeline.wait, pipeline.start(call))

    def start_apart(
        self, bucket: Bucket[CodedMean], values: Tensor, step_share: float
    ) -> tuple[Callable[[], Tensor], int]:
        """Begins the mean of values that it may overwrite, and does not keep.

        Returns a function that waits for that mean, and the bytes that it holds.
        """
        if self._place.shares > 1:
            wait = self.start(bucket, copy := values.clone(), step_share)

            def averaged_copy() -> Tensor:
                wait()
                return borrowed(copy)

            return averaged_copy, copy.nbytes
        serial = self._prepare(bucket)
        mean = bucket.mean
        scratch = functools.partial(torch.empty, len(values), dtype=values.dtype, device=values.device)
        pipeline = self.network.pipeline(Collective.ALL_REDUCE)
        rows = mean.encode(serial, values)
        pending = Pending(pipeline, rows, mean.stages(serial, scratch), mean.widths, mean.total_bytes, step_share)

        def result() -> Tensor:
            mean.decode(serial, pending.take(), averaged := scratch())
            return averaged

        return result, mean.total_bytes
