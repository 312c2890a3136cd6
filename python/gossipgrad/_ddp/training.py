# SPDX-License-Identifier: Apache-2.0
"""Switches one process group between DDP's all-reduce and the coded one. All ranks switch in the same step.

The ranks decide only in *reviews*. These follow the 1st, 2nd, 4th, 8th and 16th backward pass after a change, and then
every 32nd. A model that trains for the first time returns all to DDP, and the measurement begins again.
"""

from __future__ import annotations

import sys
import weakref
from collections.abc import Iterable
from typing import Any

import torch
import torch.distributed as dist
from torch import Tensor

from .._base.dtensor import local
from .._coded.noise import Noise
from .._coded.tiles import WIDTHS
from .._protocol.messages import Request
from . import review, variants
from .backward import BackwardPasses
from .compressor import Compressor
from .groups import communicator_bytes
from .memory import Grant, account_of
from .models import Wrapped
from .optimizers import GradientUse
from .ranks import absent
from .setting import VARIABLE, Unavailable, fixed_bits, mode, say, wants_relay
from .status import Status
from .timing import StepTimer
from .tuner import DDP_BITS, Tuner
from .workers import Workers

_CODEC_STEP_SECONDS = 0.004  # The first forecast of what the codec adds to a step of any size.
_SEGMENT_BYTES = 1 << 26  # The allocator rounds up what each of our streams takes.
_OPTIMIZER_BYTES = 12  # For each value, Adam allocates two moments and a temporary.
_NEEDS_EXACT = "the program needs exact gradients, for LBFGS or because those of its machines cancel out"
_LACKS_ROOM = "a GPU has no room for the codec's buffers and communicators at the program's peak"


def _kind(model: Wrapped) -> tuple[object, ...]:
    """Models of one kind can share a Compressor."""
    return model.method, model.ranks.device, tuple(model.shard_group or ())


class Training:
    """Serves the models of one default process group."""

    def __init__(self, workers: Workers) -> None:
        self.timer = StepTimer()
        self.use = GradientUse()
        self.has_begun = False
        self._workers = workers
        self._passes = BackwardPasses(self.timer, self.end_backward)
        self._status = Status()
        self._models = weakref.WeakSet[Wrapped]()  # Each rank frees one at another time.
        self._reducers: dict[object, Compressor] = {}  # They are kept, because torch never frees their groups.
        self._reducer: Compressor | None = None  # The one that the workers are connected to.
        self._tuner: Tuner | None = None  # None while there are no reviews.
        self._noise = Noise()
        self._passes_since_change = 0
        self._recent: dict[Wrapped, None] = {}  # The models that have trained since the last review, on all ranks.
        self._updates = 0  # Since the last review.
        self._awaits_update = False
        self._wait_seconds = 0.0  # In a step, as of the last review.
        self._value_count = 0
        self._scratch: Grant | None = None
        self._has_updated = False  # Since the newest model has begun to train.

    def prepare(self, model: Wrapped) -> None:
        """Compiles before the training if compression is forced, so that it begins in the same step of every run."""
        if mode() == "compress":
            variants.prepare(model.variants(fixed_bits() or max(WIDTHS)), waits=True)

    def before_forward(self, model: Wrapped) -> None:
        self._passes.forget_failed()
        if torch.is_grad_enabled():
            if model.serial < 0:
                model.watch(self._passes.reach)
            self._awaits_update |= self._tuner is None

    def end_backward(self, reduced: list[Wrapped], has_joined: bool = False) -> None:
        """Every rank must call this after a pass that has averaged these models, also one that `has_joined`."""
        reduced.sort(key=lambda model: model.created)
        self._awaits_update = not has_joined
        if self._passes_since_change == 0:  # The last step has still had the gradients of the former width.
            self._noise = Noise()
        try:
            with torch.no_grad(), torch.autocast(reduced[0].ranks.device.type, enabled=False):
                if any(model.serial < 0 for model in reduced):
                    self._begin(reduced)
                elif self._tuner:
                    self._count_pass(self._tuner, reduced)
        except Unavailable as error:
            self.give_up(str(error))

    def before_step(self, optimizer: Any) -> None:
        self.use.optimizers.add(optimizer)
        for model in self._models:
            model.before_update(optimizer)

    def after_step(self, optimizer: Any) -> bool:
        """Returns whether this is the first update since gradients were averaged, and so a step of the program."""
        for model in self._models:
            model.after_update(optimizer)
            if self._tuner and not self._tuner.has_decided:  # The program may reset the peak after each step.
                account_of(model.ranks.device).note_peak()
        self._has_updated = True
        self._noise.correct_adam(optimizer, self._coded())
        if self._tuner is None:
            self._noise = Noise()
        if not self._awaits_update:
            return False
        self._awaits_update = False
        self._updates += 1
        return self.has_begun

    @property
    def counts_next_step(self) -> bool:
        return self.has_begun and self._awaits_update

    def norm_growth(self, gradients: list[Tensor]) -> float:
        """Returns the factor by which to divide a norm that torch computes for the program."""
        wanted = set(map(id, gradients))
        self.use.clipped.update(
            id(each) for model in self._models for each in model.parameters if id(each.grad) in wanted
        )
        return self._noise.growth(each for each in self._coded() if id(each.grad) in wanted)

    def _coded(self) -> Iterable[Tensor]:
        """Returns the parameters whose last backward pass was coded. One under no_sync() is not."""
        return {id(each): each for model in self._models if model.has_coded for each in model.parameters}.values()

    def give_up(self, reason: str) -> None:
        """Returns to DDP until another model trains. Every rank must call this between the same two passes."""
        self._status.fall_back(reason)
        self._stop()

    def _stop(self) -> None:
        self._return_to_ddp()
        self._tuner = None
        self._scratch = None
        for model in self._models:
            model.watch(None)

    def _return_to_ddp(self) -> None:
        self._passes_since_change = 0
        if self._reducer:
            self._reducer.restart()

    def _begin(self, reduced: list[Wrapped]) -> None:
        first = reduced[0]
        new = [model for model in reduced if model.serial < 0]
        for model in new:
            model.number()
            model.watch(self._passes.reach)  # A rank that has joined may have had no forward pass.
        self.has_begun = True
        self._has_updated = False
        self._models.update(new)
        self._status = Status(first.method)
        self._return_to_ddp()
        self._workers.join_job(first.ranks.device, first.ranks.timeout)
        if others := absent():
            speaker = min(set(range(first.ranks.size)).difference(others))
            say(
                f"staying on {first.method}: rank {others[0]} was started without ggrun, or with {VARIABLE}=off",
                speaker,
            )
            return self._stop()
        for model in new:
            model.equalize_loaded()
        modes, widths, relays = zip(*first.ranks.gather((mode(), fixed_bits(), wants_relay())))
        self._is_forced = "compress" in modes
        self._fixed_bits = max(filter(None, widths), default=None)
        self._relays = any(relays)
        self._kind = _kind(first)
        self._replicas = first.find_replicas(self._is_forced)
        codec_seconds = _CODEC_STEP_SECONDS + sum(model.codec_seconds(self._replicas) for model in reduced)
        self._tuner = Tuner(8 * max(dtype.itemsize for dtype in first.dtypes), codec_seconds, first.sends_weights)
        self._scratch = Grant(first.ranks.device, "messages (none with GOSSIPGRAD_DDP=off)", is_essential=True)
        self._floor = review.BitsFloor(first.recodes_sums)
        self._restart_window(first.ranks.device)

    def _restart_window(self, device: torch.device) -> None:
        self._recent = {}
        self._updates = 0
        self.timer.restart(device)

    def _count_pass(self, tuner: Tuner, reduced: list[Wrapped]) -> None:
        self.timer.end_step(reduced[0].serial)
        self._recent.update(dict.fromkeys(reduced))
        self._passes_since_change += 1
        if review.is_due(self._passes_since_change) or (tuner.awaited_bits and tuner.bits == DDP_BITS):
            self._review(tuner, list(self._recent))
            self._restart_window(reduced[0].ranks.device)

    def _own_report(self, tuner: Tuner, models: list[Wrapped]) -> review.Report:
        steps = self.timer.steps()
        for model in models:
            if model.syncs_in_backward and tuner.bits == DDP_BITS:
                steps = review.with_probed_waits(steps, model)
        obstacle = max(model.obstacle() for model in models)
        if any(_kind(model) != self._kind for model in models):
            obstacle = "the models are on several devices, or sharded in different ways"
        min_bits = max(self.use.min_bits(model.parameters) for model in models)
        exact = [model.needs_exact(self.use.stepped_ids()) for model in models]
        compiling = [bits for bits in WIDTHS if not variants.are_ready(self._variants(bits))]
        has_lost_worker = self._workers.has_lost_worker
        too_large = self._too_large(models[0])
        return review.Report(steps, self._updates, min_bits, exact, has_lost_worker, obstacle, compiling, too_large)

    def _variants(self, bits: int) -> set[variants.Variant]:
        return {variant for model in self._models for variant in model.variants(bits)}

    def _scratch_bytes(self, bits: int) -> float:
        return _SEGMENT_BYTES + sum(model.scratch_bytes(bits, self._replicas) for model in self._models)

    def _too_large(self, first: Wrapped) -> list[int]:
        """Returns the widths for which this rank's device has no room."""
        assert self._scratch
        stateless = [] if self._has_updated else [each for model in self._models for each in model.parameters]
        account = account_of(first.ranks.device)
        account.expected_bytes = _OPTIMIZER_BYTES * sum(local(each).numel() for each in stateless)
        room = self._scratch.room()
        if self._kind not in self._reducers:
            room -= communicator_bytes(first.ranks, self._replicas)
        return [bits for bits in WIDTHS if self._scratch_bytes(bits) > room]

    def _widths(self, floor: int) -> list[int]:
        return [self._fixed_bits] if self._fixed_bits else [bits for bits in WIDTHS if bits >= floor]

    def _review(self, tuner: Tuner, models: list[Wrapped]) -> None:
        ranks = models[0].ranks
        report = review.merge(ranks, self._own_report(tuner, models))
        if report.obstacle:
            raise Unavailable(report.obstacle)
        noise_share = self._reducer.measure_noise(self._noise) if self._reducer else 0.0
        widths = self._widths(self._floor.update(report, tuner.bits, noise_share))
        fitting = [bits for bits in widths if bits not in report.too_large]
        allowed = fitting if fitting and self._is_forced else [DDP_BITS, *fitting]
        former_bits = tuner.bits
        if tuner.choose(report.steps, allowed, report.compiling) != former_bits:
            self._return_to_ddp()
        if tuner.awaited_bits:
            variants.prepare(self._variants(tuner.awaited_bits))
        if not fitting:
            for model in models:
                model.detach()
        self._wait_seconds = tuner.wait_seconds
        self._value_count = sum(model.value_count for model in models)
        has_lasted = self._passes_since_change >= review.INTERVAL
        if tuner.bits == DDP_BITS:
            obstacle = _LACKS_ROOM if widths else _NEEDS_EXACT
            return self._status.on_ddp(tuner, "" if fitting else obstacle, has_lasted)
        reducer = self._compress(tuner.bits, models, report.exact)
        self._status.compressing(tuner, self._is_forced, has_lasted, reducer.feedback.size, models[0].remark())
        if reducer is not self._reducer or reducer.has_lost_relay or report.has_lost_worker:
            reducer.has_lost_relay = False
            self._workers.connect(reducer, self._relays, is_retry=reducer is self._reducer)
            self._reducer = reducer

    def _compress(self, bits: int, models: list[Wrapped], exact: list[list[int]]) -> Compressor:
        first = models[0]
        if self._passes_since_change == 0 or not all(model.is_attached for model in models):
            first.ranks.everywhere(lambda: variants.check(self._variants(bits)))
        assert self._scratch
        self._scratch.take(self._scratch_bytes(bits))
        if self._kind not in self._reducers:
            self._reducers[self._kind] = first.new_compressor(self._replicas)
        reducer = self._reducers[self._kind]
        reducer.bits = bits
        reducer.feedback.take(0)  # The copy of FSDP's weights saves more, and so comes first.
        for model, indices in zip(models, exact):
            if new := set(indices) - model.exact:
                late = f", after up to {review.INTERVAL} steps with noise" if model.is_attached else ""
                say(f"sending {len(new)} of the gradients exactly{late}: they have a hook, or nothing clears them")
            model.attach(reducer, model.exact | new)
        reducer.plan_feedback(self._value_count)
        return reducer

    def take_traffic(self) -> Request:
        """Returns a `next` that says how the gradients have travelled since the last call."""
        messages, size = self._reducer.take_traffic() if self._reducer else (0, 0)
        keys: Request = {
            "op": "next",
            "waited": self._wait_seconds,
            "parameters": self._value_count,
            "messages": messages,
            "bytes": size,
        }
        is_by_hand = not self.has_begun and "gossipgrad.distributed" in sys.modules  # Each call has its own width.
        if dist.is_initialized() and dist.get_world_size() > 1 and not is_by_hand:
            keys["bits"] = self._reducer.bits if self._reducer else DDP_BITS
        return keys
