# SPDX-License-Identifier: Apache-2.0
"""Switches one process group between DDP's all-reduce and the coded one. All ranks switch in the same step.

The ranks decide only in *reviews*. These follow the 1st, 2nd, 4th, 8th and 16th backward pass after a change, and then
every 32nd. A model that trains for the first time returns all to DDP, and the measurement begins again.
"""

from __future__ import annotations

import contextlib
import sys
import time
import weakref
from collections.abc import Iterable, Iterator
from typing import Any

import torch
import torch.distributed as dist
from torch import Tensor

from ..._base.dtensor import local
from ..._coded.mean import SITE_BITS
from ..._coded.noise import Noise
from ..._coded.tiles import WIDTHS
from ..._protocol.messages import Request
from .. import variants
from ..memory import Grant, account_of
from ..models.backward import BackwardPasses
from ..models.model import Wrapped
from ..setting import (
    ROUTE_VARIABLE,
    ROUTES,
    VARIABLE,
    Unavailable,
    fixed_bits,
    mode,
    refuse_plain_text,
    route,
    say,
    site_label,
)
from ..timing import StepTimer
from ..transport.compressor import Compressor
from ..transport.groups import communicator_bytes
from ..transport.layout import OneMachine
from ..transport.ranks import absent, are_all_present
from ..transport.workers import Workers
from . import review, short_start
from .optimizers import UNCORRECTED_BITS, GradientUse, has_lbfgs
from .status import Status, say_sites
from .tuner import DDP_BITS, Step, Tuner

_CODEC_STEP_SECONDS = 0.004  # The first forecast of what the codec adds to a step of any size.
_SEGMENT_BYTES = 1 << 26  # The allocator rounds up what each of our streams takes.
_OPTIMIZER_BYTES = 12  # For each value, Adam allocates two moments and a temporary.
_COMPILE_SECONDS = 30  # A step of DDP that takes longer than this would outlast the compiler.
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
        self._passes = BackwardPasses(self.timer, self._begin_backward, self.end_backward)
        self._forward_times: list[float] = []  # The beginnings of the forward passes of the first step.
        self._has_probed = False
        self._is_first_pass = False  # Compression has begun inside the present pass.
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
        # The ranks agree on these whenever a model trains for the first time.
        self._route = "auto"
        self._demand = ""  # The setting that forces compression.
        self._fixed_bits: int | None = None
        self._kind: tuple[object, ...] = ()
        self._replicas: list[list[int]] = []
        self._floor = review.BitsFloor()
        self._has_updated = False  # Since the newest model has begun to train.

    def prepare(self, model: Wrapped) -> None:
        """Compiles before the training if compression is forced, so that it begins in the same step of every run."""
        if mode() == "compress" or route() == "tls":
            variants.prepare(model.variants(fixed_bits() or SITE_BITS) | model.variants(SITE_BITS), waits=True)

    def before_forward(self, model: Wrapped) -> None:
        self._passes.forget_failed()
        if torch.is_grad_enabled():
            if model.serial < 0:
                model.watch(self._passes.reach)
            self._awaits_update |= self._tuner is None
            model.before_forward()
            self._forward_times[1:] = [time.monotonic()]

    @contextlib.contextmanager
    def _deciding(self, model: Wrapped) -> Iterator[None]:
        try:
            with torch.no_grad(), torch.autocast(model.ranks.device.type, enabled=False):
                yield
        except OneMachine as error:
            self._status.fall_back(str(error))
            self._stop()
        except Unavailable as error:
            self.give_up(str(error))

    def _begin_backward(self, model: Wrapped) -> None:
        """Compresses already the first backward pass, if a probe leaves no doubt or the user demands TLS."""
        if self.has_begun or self._has_probed or not model.may_begin_in_pass():
            return
        self._has_probed = True
        with self._deciding(model):
            if step := self._probed_step(model):
                self._begin([model])
                assert self._tuner
                self._status.is_probed = True
                self._is_first_pass = True
                waits = step.wait_seconds > _COMPILE_SECONDS
                variants.prepare(self._variants(self._fixed_bits or UNCORRECTED_BITS), waits)
                self._review(self._tuner, [model], [step._replace(kind=model.serial)])

    def _probed_step(self, model: Wrapped) -> Step | None:
        """Returns a forecast of DDP's step if compression is to begin at once. Every rank must call this."""
        torch.zeros(1, device=model.ranks.device).item()  # The device has then run the forward pass.
        now = time.monotonic()
        backward = 2 * (now - self._forward_times[-1])
        if not are_all_present():
            return None
        is_free = mode() == "auto" and not has_lbfgs() and short_start.has_room(model.ranks.device)
        own = now - self._forward_times[0] + backward, is_free, route()
        times, are_free, routes = zip(*model.ranks.gather(own))
        computing = min(times)  # The other ranks may have waited for this one.
        if "tls" in routes:
            return Step(0, computing, 0)
        with contextlib.suppress(Unavailable):  # The end of the pass reports it.
            model.find_replicas(is_forced=False)
            if all(are_free) and (seconds := short_start.clearly_slow_seconds(model, computing)):
                return Step(0, computing + seconds, seconds)
        return None

    def end_backward(self, reduced: list[Wrapped], has_joined: bool = False) -> None:
        """Every rank must call this after a pass that has averaged these models, also one that `has_joined`."""
        reduced.sort(key=lambda model: model.created)
        self._awaits_update = not has_joined
        if self._passes_since_change == 0:  # The last step has still had the gradients of the former width.
            self._noise = Noise()
        with self._deciding(reduced[0]):
            if any(model.serial < 0 for model in reduced):
                self._begin(reduced)
            elif self._is_first_pass:
                self._restart_window(reduced[0].ranks.device)
            elif self._tuner:
                self._count_pass(self._tuner, reduced)
        self._is_first_pass = False

    def before_step(self, optimizer: Any) -> None:
        self.use.optimizers.add(optimizer)
        for model in self._models:
            model.complete_gradients()  # The step may be inside a backward pass.
            model.before_update(optimizer)

    def after_step(self, optimizer: Any) -> bool:
        """Returns whether this is the first update since gradients were averaged, and so a step of the program."""
        for model in self._models:
            model.after_update(optimizer)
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
        refuse_plain_text(reason)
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
            refuse_plain_text(f"rank {others[0]} was started without ggrun")
            speaker = min(set(range(first.ranks.size)).difference(others))
            say(
                f"staying on {first.method}: rank {others[0]} was started without ggrun, or with {VARIABLE}=off",
                speaker,
            )
            return self._stop()
        for model in new:
            model.equalize_loaded()
        modes, widths, routes = zip(*first.ranks.gather((mode(), fixed_bits(), route())))
        self._route = max(routes, key=ROUTES.index)
        self._demand = f"{VARIABLE}=compress" if "compress" in modes else ""
        if self._route == "tls":
            self._demand = f"{ROUTE_VARIABLE}=tls"
        self._fixed_bits = max(filter(None, widths), default=None)
        self._kind = _kind(first)
        self._replicas = first.find_replicas("compress" in modes)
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
            self._review(tuner, list(self._recent), self.timer.steps())
            self._restart_window(reduced[0].ranks.device)

    def _own_report(self, tuner: Tuner, models: list[Wrapped], steps: list[Step]) -> review.Report:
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
        widths = {bits, SITE_BITS} if len(self._replicas) > 2 else {bits}
        return {variant for model in self._models for width in widths for variant in model.variants(width)}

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

    def _review(self, tuner: Tuner, models: list[Wrapped], steps: list[Step]) -> None:
        ranks = models[0].ranks
        report = review.merge(ranks, self._own_report(tuner, models, steps))
        if report.obstacle:
            raise Unavailable(report.obstacle)
        noise_share = self._reducer.measure_noise(self._noise) if self._reducer else 0.0
        floor = report.min_bits if self._is_first_pass else self._floor.update(report, tuner.bits, noise_share)
        widths = self._widths(floor)
        fitting = [bits for bits in widths if bits not in report.too_large]
        allowed = fitting if fitting and self._demand else [DDP_BITS, *fitting]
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
            refuse_plain_text("the codec has not compiled" if fitting else obstacle)
            return self._status.on_ddp(tuner, "" if fitting else obstacle, has_lasted)
        reducer = self._compress(tuner.bits, models, report.exact)
        self._status.compressing(tuner, self._demand, has_lasted, reducer.feedback.size, models[0].remark())
        reducer.network.set_computing_seconds(tuner.step_seconds - tuner.wait_seconds)
        tuner.delay_seconds = reducer.network.delay_seconds * models[0].round_trips
        if reducer is not self._reducer:
            say_sites(reducer.network.topology)
        if reducer is not self._reducer or report.has_lost_worker:
            self._workers.connect(reducer, self._route, is_retry=reducer is self._reducer)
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
        if self._reducer and len((network := self._reducer.network).topology.sites) < len(self._replicas):
            keys["site"] = site_label() or f"site-{network.topology.site_of(network.machine)}"
        is_by_hand = not self.has_begun and "gossipgrad.distributed" in sys.modules  # Each call has its own width.
        if dist.is_initialized() and dist.get_world_size() > 1 and not is_by_hand:
            keys["bits"] = self._reducer.bits if self._reducer else DDP_BITS
        return keys
