# SPDX-License-Identifier: Apache-2.0
"""Holds the reviews of one set of models, from the time at which the newest of them has begun to train.

The ranks decide only in *reviews*. These follow the 1st, 2nd, 4th, 8th and 16th backward pass after a change of the
width, and then every 32nd.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import NamedTuple

import torch

from ..._base.dtensor import local
from ..._coded.mean import SITE_BITS
from ..._coded.noise import Noise
from ..._coded.tiles import WIDTHS
from .. import variants
from ..memory import Grant, account_of
from ..models import resume
from ..models.model import Model, Needs, Role
from ..setting import DDP_BITS, ROUTE_VARIABLE, ROUTES, VARIABLE, fixed_bits, mode, refuse_plain_text, route
from ..transport.network import Network
from ..transport.ranks import Ranks
from . import review
from .compressors import Compressors
from .status import Status
from .tuner import Tuner

_CODEC_STEP_SECONDS = 0.004  # The first forecast of what the codec adds to a step of any size.
_SEGMENT_BYTES = 1 << 26  # The allocator rounds up what each of our streams takes.
_OPTIMIZER_BYTES = 12  # For each value, Adam allocates two moments and a temporary.
_BACKWARD_GROWTH = 0.5  # A first backward pass is taken to add so much to what its forward pass has left.
_NEEDS_EXACT = "the program needs exact gradients, for LBFGS or because those of its machines cancel out"
_LACKS_ROOM = "a GPU has no room for the codec's buffers and communicators at the program's peak"


class Agreement(NamedTuple):
    """The settings of all ranks together."""

    is_forced: bool
    fixed_bits: int | None
    route: str
    has_loaded: bool  # An optimizer has loaded its state.

    @classmethod
    def among(cls, ranks: Ranks) -> Agreement:
        """Every rank must call this."""
        modes, widths, routes, loads = zip(*ranks.gather((mode(), fixed_bits(), route(), resume.has_loaded())))
        return cls(
            "compress" in modes, max(filter(None, widths), default=None), max(routes, key=ROUTES.index), any(loads)
        )

    @property
    def demand(self) -> str:
        """The setting that forces compression, if any."""
        if self.route == "tls":
            return f"{ROUTE_VARIABLE}=tls"
        return f"{VARIABLE}=compress" if self.is_forced else ""


def largest(models: Collection[Model]) -> Model:
    return max(models, key=lambda model: (model.role is Role.TRAINED, model.value_count))


class Tuning:
    """Chooses the width in each review, and applies it. `alive` are the models that this rank has not freed yet."""

    def __init__(
        self, models: list[Model], alive: Collection[Model], agreement: Agreement, compressors: Compressors
    ) -> None:
        main = largest(models)
        codec_seconds = _CODEC_STEP_SECONDS + sum(model.codec_seconds() for model in models)
        self.agreement = agreement
        self.tuner = Tuner(8 * max(dtype.itemsize for dtype in main.dtypes), codec_seconds, main.sends_weights)
        self.status = Status(main.method)
        self.passes = 0  # Since the width has changed.
        self.has_updated = False
        self.device = main.ranks.device
        self._alive = alive
        self._compressors = compressors
        self._floor = review.BitsFloor(any(model.recodes_sums for model in models))
        self._scratch = Grant(self.device, "messages (none with GOSSIPGRAD_DDP=off)", is_essential=True)
        self._network: Network | None = None  # That of the largest model, when compression began.

    @property
    def is_review_due(self) -> bool:
        return review.is_due(self.passes) or (bool(self.tuner.awaited_bits) and self.tuner.bits == DDP_BITS)

    def _trained(self) -> list[Model]:
        return [model for model in self._alive if model.role is Role.TRAINED]

    def variants(self, bits: int) -> set[variants.Variant]:
        found = set()
        for model in self._trained():
            found |= model.variants(bits) | model.variants(SITE_BITS if len(model.layout.replicas) > 2 else bits)
        return found

    def _scratch_bytes(self, bits: int) -> float:
        return _SEGMENT_BYTES + sum(model.scratch_bytes(bits) for model in self._trained())

    def compiling(self) -> list[int]:
        """Returns the widths whose kernels this rank lacks."""
        return [bits for bits in WIDTHS if not variants.are_ready(self.variants(bits))]

    def too_large(self) -> list[int]:
        """Returns the widths for which this rank's device has no room."""
        stateless = [] if self.has_updated else [each for model in self._trained() for each in model.parameters]
        expected: float = _OPTIMIZER_BYTES * sum(local(each).numel() for each in stateless)
        if not self.passes and self.device.type == "cuda":
            expected += _BACKWARD_GROWTH * torch.cuda.memory_allocated(self.device)
        account_of(self.device).expected_bytes = expected
        room = self._scratch.room() - self._compressors.communicator_bytes(self._trained())
        return [bits for bits in WIDTHS if self._scratch_bytes(bits) > room]

    def decide(self, report: review.Report, models: dict[Model, Needs], noise: Noise) -> None:
        """Takes the report of all ranks. Every rank must call this, and all may raise Unavailable."""
        tuner = self.tuner
        noise_share = self._compressors.measure_noise(noise)
        floor = self._floor.update(report, tuner.bits, noise_share) if self.passes else report.min_bits
        widths = (
            [self.agreement.fixed_bits] if self.agreement.fixed_bits else [bits for bits in WIDTHS if bits >= floor]
        )
        fitting = [bits for bits in widths if bits not in report.too_large]
        allowed = fitting if fitting and self.agreement.demand else [DDP_BITS, *fitting]
        former_bits = tuner.bits
        if tuner.choose(report.steps, allowed, report.compiling) != former_bits:
            self.passes = 0
            self._compressors.turn_off()
        if tuner.awaited_bits:
            variants.prepare(self.variants(tuner.awaited_bits))
        if not fitting:
            for model in models:
                model.detach()
        if tuner.bits != DDP_BITS:
            return self._compress(models, report.has_lost_worker)
        obstacle = _LACKS_ROOM if widths else _NEEDS_EXACT
        refuse_plain_text("the codec has not compiled" if fitting else obstacle)
        self.status.on_ddp(tuner, "" if fitting else obstacle, self.passes >= review.INTERVAL)

    def _compress(self, models: dict[Model, Needs], has_lost_worker: bool) -> None:
        tuner = self.tuner
        main = largest(models)
        if self.passes == 0 or not all(model.is_attached for model in models):
            main.ranks.everywhere(lambda: variants.check(self.variants(tuner.bits)))
        self._scratch.take(self._scratch_bytes(tuner.bits))
        self._compressors.turn_on(tuner.bits, models, tuner.step_seconds - tuner.wait_seconds)
        has_lasted = self.passes >= review.INTERVAL
        remark = main.remark() if has_lasted else ""
        self.status.compressing(tuner, self.agreement.demand, has_lasted, self._compressors.feedback_bytes(), remark)
        self._network = self._network or self._compressors.network_of(main)
        tuner.delay_seconds = self._network.delay_seconds * main.round_trips
        self._compressors.connect(self._network, list(models), self.agreement.route, has_lost_worker)
