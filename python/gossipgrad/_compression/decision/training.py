# SPDX-License-Identifier: Apache-2.0
"""Follows the passes and updates of one process group, and switches it between torch's collectives and the coded ones.

All ranks switch in the same step. A model that trains for the first time returns all to torch, and starts a new Tuning.
"""

from __future__ import annotations

import contextlib
import enum
import sys
import weakref
from collections.abc import Iterable, Iterator

import torch
import torch.distributed as dist
from torch import Tensor
from torch.optim import Optimizer

from ..._coded.mean import SITE_BITS
from ..._coded.noise import Noise
from ..._protocol.messages import Request
from .. import variants
from ..models import resume
from ..models.backward import BackwardPasses
from ..models.fsdp.model import FsdpModel
from ..models.model import Model, Needs, Observers, Role
from ..setting import DDP_BITS, VARIABLE, Unavailable, fixed_bits, mode, refuse_plain_text, route, say, site_label
from ..timing import Step, StepTimer
from ..transport.layout import OneMachine
from ..transport.ledger import Ledger
from ..transport.ranks import absent
from ..transport.workers import Workers
from . import review
from .compressors import Compressors
from .first_pass import FirstPass
from .optimizers import UNCORRECTED_BITS, GradientUse
from .status import Status
from .tuning import Agreement, Tuning, largest

_COMPILE_SECONDS = 30  # A step of torch that takes longer than this would outlast the compiler.


class Phase(enum.Enum):
    UNPROBED = enum.auto()
    PROBED = enum.auto()  # The probe has left doubt, and no model has averaged its gradients yet.
    FIRST_PASS = enum.auto()  # The tuning has begun inside the present backward pass.
    TUNING = enum.auto()
    STOPPED = enum.auto()  # Until another model trains.


class Training:
    """Serves the models of one default process group."""

    def __init__(self, workers: Workers, ledger: Ledger) -> None:
        self._workers = workers
        self._timer = StepTimer()
        self._passes = BackwardPasses(self._timer, self._begin_backward, self.end_backward)
        self.observers = Observers(self._passes, self._timer, ledger)
        self._phase = Phase.UNPROBED
        self._first_pass = FirstPass(self._timer)
        self._tuning: Tuning | None = None  # It exists in the phases FIRST_PASS and TUNING.
        self._compressors = Compressors(workers, ledger)
        self._models = weakref.WeakSet[Model]()  # Each rank frees one at another time.
        self._use = GradientUse()
        self._noise = Noise()
        self._recent: dict[Model, None] = {}  # The models that have trained since the last review, on all ranks.
        self._updates = 0  # Since the last review.
        self._awaits_update = False
        self._value_count = 0

    @property
    def bits(self) -> int:
        return self._compressors.bits

    @property
    def has_begun(self) -> bool:
        return self._phase not in (Phase.UNPROBED, Phase.PROBED)

    @property
    def counts_next_step(self) -> bool:
        return self.has_begun and self._awaits_update

    def add(self, model: Model) -> None:
        """Compiles before the training if compression is forced, so that it begins in the same step of every run."""
        self._models.add(model)
        if model.parameters and (mode() == "compress" or route() == "tls"):
            variants.prepare(model.variants(fixed_bits() or SITE_BITS) | model.variants(SITE_BITS), waits=True)

    def leave(self, model: Model, reason: str) -> None:
        """Leaves one model to torch. Every rank that has it must call this between the same two passes."""
        refuse_plain_text(reason)
        others = any(each.role is Role.TRAINED and each is not model for each in self._models)
        which = f" (a model that trains {model.value_count:,} parameters)" if others else ""
        say(f"{'returning to' if model.is_attached else 'staying on'} {model.method}: {reason}{which}")
        self.observers.ledger.omits_a_model = True
        model.leave()

    def before_forward(self, model: Model) -> None:
        self._passes.forget_failed()
        model.before_forward()
        if torch.is_grad_enabled() and model.parameters:
            self._awaits_update |= self._tuning is None or model.role is Role.LEFT
            if self._phase is Phase.UNPROBED and model.role is Role.NEW:
                self._first_pass.note_forward(model.ranks.device)

    @contextlib.contextmanager
    def _deciding(self, model: Model) -> Iterator[None]:
        try:
            with torch.no_grad(), torch.autocast(model.ranks.device.type, enabled=False):
                yield
        except Unavailable as error:
            if not isinstance(error, OneMachine):
                refuse_plain_text(str(error))
            (self._tuning.status if self._tuning else Status(model.method)).fall_back(str(error))
            self._stop()

    def _begin_backward(self, model: Model) -> None:
        """Compresses already the first backward pass, if a probe leaves no doubt or the user demands TLS."""
        if self._phase is not Phase.UNPROBED or not model.may_begin_in_pass():
            return
        self._phase = Phase.PROBED
        with self._deciding(model):
            if (step := self._first_pass.probe(model)) and (tuning := self._begin([model])):
                self._phase = Phase.FIRST_PASS
                tuning.status.is_probed = True
                bits = tuning.agreement.fixed_bits or UNCORRECTED_BITS
                variants.prepare(tuning.variants(bits), waits=step.wait_seconds > _COMPILE_SECONDS)
                self._review(tuning, [model], [step])

    def end_backward(self, reduced: list[Model], has_joined: bool = False) -> None:
        """Every rank must call this after a pass that has averaged these models, also one that `has_joined`."""
        self._awaits_update = not has_joined
        reduced = sorted((model for model in reduced if model.role is not Role.LEFT), key=lambda model: model.created)
        if not reduced:
            return
        if not (self._tuning and self._tuning.passes):  # The last step has still had the gradients of the former width.
            self._noise = Noise()
        with self._deciding(largest(reduced)):
            if any(model.role is Role.NEW for model in reduced):
                self._begin(reduced)
            elif self._tuning and self._phase is Phase.FIRST_PASS:
                self._restart_window(self._tuning)
            elif self._tuning:
                self._count_pass(self._tuning, reduced)

    def _in_order(self) -> list[Model]:
        return sorted(self._models, key=lambda model: model.created)

    def before_step(self, optimizer: Optimizer) -> None:
        self._use.optimizers.add(optimizer)
        for model in self._in_order():
            model.complete_gradients()  # The step may be inside a backward pass.
            model.before_update(optimizer)

    def after_step(self, optimizer: Optimizer) -> bool:
        """Returns whether this is the first update since gradients were averaged, and so a step of the program."""
        for model in self._in_order():
            model.after_update(optimizer)
        self._noise.correct_adam(optimizer, self._coded())
        if self._tuning:
            self._tuning.has_updated = True
        else:
            self._noise = Noise()
        if not self._awaits_update:
            return False
        self._awaits_update = False
        self._updates += 1
        return self.has_begun

    def norm_growth(self, gradients: list[Tensor]) -> float:
        """Returns the factor by which to divide a norm that torch computes for the program."""
        wanted = set(map(id, gradients))
        self._use.clipped.update(
            id(each) for model in self._models for each in model.parameters if id(each.grad) in wanted
        )
        return self._noise.growth(each for each in self._coded() if id(each.grad) in wanted)

    def _coded(self) -> Iterable[Tensor]:
        """Returns the parameters whose last backward pass was coded. One under no_sync() is not."""
        return {id(each): each for model in self._models if model.has_coded for each in model.parameters}.values()

    def _stop(self) -> None:
        self._phase = Phase.STOPPED
        self._tuning = None
        self._timer.is_running = False
        self._compressors.turn_off()
        for model in self._models:
            if model.role is Role.TRAINED:
                model.leave()

    def _locate(self, models: list[Model], agreement: Agreement) -> list[Model]:
        """Returns the models whose layout can be served. Raises OneMachine."""
        for model in models:
            try:
                model.locate(agreement.is_forced)
            except OneMachine:
                raise
            except Unavailable as error:
                self.leave(model, str(error))
        return [model for model in models if model.role is not Role.LEFT]

    def _begin(self, reduced: list[Model]) -> Tuning | None:
        main = largest(reduced)
        new = [model for model in reduced if model.role is Role.NEW]
        for model in new:
            model.role = Role.TRAINED
        self._workers.join_job(main.ranks.device, main.ranks.timeout)
        if others := absent():
            refuse_plain_text(f"rank {others[0]} was started without ggrun")
            reason = f"rank {others[0]} was started without ggrun, or with {VARIABLE}=off"
            say(f"staying on {main.method}: {reason}", min(set(range(main.ranks.size)).difference(others)))
            self._stop()
            return None
        agreement = Agreement.among(main.ranks)
        for model in new:
            if agreement.has_loaded and not model.sends_weights:
                resume.equalize_loaded(model.peers, model.parameters)
        if located := self._locate(reduced, agreement):
            self._compressors.turn_off()
            self._tuning = Tuning(located, self._models, agreement, self._compressors)
            self._restart_window(self._tuning)
        elif not self._tuning:
            self._stop()
        return self._tuning

    def _restart_window(self, tuning: Tuning) -> None:
        self._phase = Phase.TUNING
        self._recent = {}
        self._updates = 0
        self._timer.restart(tuning.device)

    def _count_pass(self, tuning: Tuning, reduced: list[Model]) -> None:
        self._timer.end_step(reduced[0].created)
        self._recent.update(dict.fromkeys(reduced))
        tuning.passes += 1
        if tuning.is_review_due:
            self._review(tuning, [model for model in self._recent if model.role is Role.TRAINED], self._timer.steps())
            self._restart_window(tuning)

    def _review(self, tuning: Tuning, trained: list[Model], steps: list[Step]) -> None:
        for model in trained:
            if model.syncs_in_backward and self.bits == DDP_BITS:
                steps = review.with_probed_waits(steps, model)
        sharded = [model for model in self._models if isinstance(model, FsdpModel) and model.role is Role.NEW]
        untrained = {model.number: model for model in sharded if model.take_use() and not model.obstacle()}
        own = review.Report(
            steps,
            self._updates,
            max(self._use.min_bits(model.parameters) for model in trained),
            [model.needs(self._use.stepped_ids()) for model in trained],
            list(untrained),
            self._workers.has_lost_worker,
            tuning.compiling(),
            tuning.too_large(),
        )
        report = review.merge(trained[0].ranks, own)
        served = {}
        for model, needs in zip(trained, report.needs):
            if needs.obstacle:
                self.leave(model, needs.obstacle)
            else:
                served[model] = needs
        if served:
            self._value_count = sum(model.value_count for model in served)
            readers = self._locate([untrained[number] for number in report.untrained], tuning.agreement)
            tuning.decide(report, served | dict.fromkeys(readers, Needs()), self._noise)

    def take_traffic(self) -> Request:
        """Returns a `next` that says how the gradients have travelled since the last call."""
        messages, size = self._compressors.take_traffic()
        keys: Request = {
            "op": "next",
            "waited": self._tuning.tuner.wait_seconds if self._tuning else 0.0,
            "parameters": self._value_count,
            "messages": messages,
            "bytes": size,
        }
        if (network := self._compressors.connected) and len(network.topology.sites) < network.machine_count:
            keys["site"] = site_label() or f"site-{network.topology.site_of(network.machine)}"
        is_by_hand = not self.has_begun and "gossipgrad.distributed" in sys.modules  # Each call has its own width.
        if dist.is_initialized() and dist.get_world_size() > 1 and not is_by_hand:
            keys["bits"] = self.bits if any(model.role is Role.TRAINED for model in self._models) else DDP_BITS
        return keys
