# SPDX-License-Identifier: Apache-2.0
"""What the coded collectives of DDP and FSDP share: the present width, and the account of noise."""

from __future__ import annotations

import abc
import dataclasses
import functools
from typing import Any, Generic, TypeVar

import torch

from ..._coded.mean import CodedMean
from ..._coded.noise import Noise
from ..._coded.shards import CodedScatter
from ..memory import Grant
from ..setting import DDP_BITS
from .network import Network

MAX_FEEDBACK_BITS = 4  # With more, the noise is too small to be worth the memory.

_Mean = TypeVar("_Mean", CodedMean, CodedScatter)


@dataclasses.dataclass(eq=False)
class Bucket(Generic[_Mean]):
    """The state of one bucket at one width. Its model owns it."""

    parameter_ids: list[int]
    mean: _Mean

    @functools.cached_property
    def exact_bytes(self) -> int:
        """The size of its values that travel without coding."""
        return 4 * sum(each.rows * each.columns for each in self.mean.matrices if not each.is_coded)


class Compressor(abc.ABC):
    """Every rank must make the same calls in the same order. `bits` may change between two backward passes."""

    def __init__(self, network: Network) -> None:
        self.network = network
        self.ranks = network.ranks
        self.replicas = network.layout.replicas
        self.bits = DDP_BITS
        self.feedback = Grant(self.ranks.device, "feedback (none with GOSSIPGRAD_BITS=8)")
        self._serial = 0
        self._measured: dict[Bucket[Any], None] = {}  # Those that have run since the last review, in that order.

    @property
    def is_on(self) -> bool:
        return self.bits != DDP_BITS

    @abc.abstractmethod
    def plan_feedback(self, values: int) -> None:
        """Decides whether a model of so many values gets feedback."""

    def _next_serial(self, bucket: Bucket[Any]) -> int:
        if bucket.parameter_ids:
            self._measured[bucket] = None
        self._serial += 1
        return self._serial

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
        rows = self.ranks.total(torch.tensor(own, dtype=torch.float64, device="cpu").flatten()).view(-1, 2).tolist()
        for parameter_id, row in zip((each for bucket in buckets for each in bucket.parameter_ids), rows):
            noise.record(parameter_id, *row)
        squares, noise_squares = map(sum, zip(*rows))
        return float(noise_squares / squares) if squares > 0 else 0.0
