# SPDX-License-Identifier: Apache-2.0
"""What the coded collectives of DDP and FSDP share: the present width, and the accounts of traffic and noise."""

from __future__ import annotations

import abc
import dataclasses
from typing import Any, Generic, TypeVar

import torch
import torch.distributed as dist

from .._coded.mean import CodedMean
from .._coded.noise import Noise
from .._coded.shards import CodedScatter
from .memory import Grant
from .ranks import Ranks
from .relay import Relay
from .tuner import DDP_BITS

MAX_FEEDBACK_BITS = 4  # With more, the noise is too small to be worth the memory.

_Mean = TypeVar("_Mean", CodedMean, CodedScatter)


@dataclasses.dataclass(eq=False)
class Bucket(Generic[_Mean]):
    """The state of one bucket at one width. Its model owns it."""

    parameter_ids: list[int]
    mean: _Mean


class Compressor(abc.ABC):
    """Every rank must make the same calls in the same order. `bits` may change between two backward passes."""

    def __init__(self, ranks: Ranks, replicas: list[list[int]]) -> None:
        self.ranks = ranks
        self.replicas = replicas
        self.bits = DDP_BITS
        self.relay: Relay | None = None
        self.has_lost_relay = False
        self.feedback = Grant(ranks.device, "feedback (none with GOSSIPGRAD_BITS=8)")
        self._stream: Any = None
        if ranks.device.type == "cuda":
            self._stream = torch.cuda.Stream(ranks.device, priority=-1)  # type: ignore[no-untyped-call]
        self._serial = 0
        self._sent_messages = 0
        self._sent_bytes = 0
        self._measured: dict[Bucket[Any], None] = {}  # Those that have run since the last review, in that order.

    @abc.abstractmethod
    def plan_feedback(self, values: int) -> None:
        """Decides whether a model of so many values gets feedback."""

    def take_traffic(self) -> tuple[int, int]:
        """Returns the messages and bytes that this machine has sent through torch since the last call."""
        traffic = self._sent_messages, self._sent_bytes
        self._sent_messages = 0
        self._sent_bytes = 0
        return traffic

    def restart(self) -> None:
        """Returns to DDP's all-reduce. The random signs begin again, so a result does not depend on earlier models."""
        self.bits = DDP_BITS
        self._serial = 0
        self.feedback.take(0)
        self._measured.clear()

    def measure_noise(self, noise: Noise) -> float:
        """Records the noise of the buckets that have run since the last call, and returns its share of all squares."""
        buckets = list(self._measured)
        self._measured.clear()
        if not buckets:
            return 0.0
        own = [row for bucket in buckets for row in bucket.mean.take_squares()]
        sums = torch.tensor(own, dtype=torch.float64, device=self.ranks.device)
        dist.all_reduce(sums, group=self.ranks.group)
        rows = sums.tolist()
        for parameter_id, row in zip((each for bucket in buckets for each in bucket.parameter_ids), rows):
            noise.record(parameter_id, *row)
        squares, noise_squares = map(sum, zip(*rows))
        return float(noise_squares / squares) if squares > 0 else 0.0
