# SPDX-License-Identifier: Apache-2.0
"""Decides, together with the other ranks, whether the gradients are all-reduced or the weights exchanged."""

from __future__ import annotations

import enum
import time
import uuid
from typing import Any

import torch
from torch import Tensor

from .._optim.adam_correction import workers_to_match
from .._protocol.logged_numbers import number
from . import forecast, gradient_norm, optimizers
from .backward import BackwardPasses
from .channel import Channel, count_step, describe
from .exchange import Exchange, worker_computes
from .layout import find_replicas
from .model_set import ModelSet
from .models import Wrapped
from .ranks import absent, all_come, collectives_so_far
from .setting import VARIABLE, Obstacle, mode, say
from .vote import Tally, Vote
from .weights import values_of

_MOMENTUM_STEPS = 16  # between two comparisons
_MIN_GRACE_SECONDS, _MIN_DEADLINE_SECONDS = 3, 10
_BY_HAND = "the program updates its weights without a torch.optim.Optimizer of its parameters"
_RETRIES = 3  # of a takeover, after an obstacle that may pass


class Phase(enum.Enum):
    MEASURING = enum.auto()  # under DDP, as are all but COMPRESSING
    DECIDED = enum.auto()  # the exchange takes over after this update
    COMPRESSING = enum.auto()
    UNEVEN = enum.auto()  # it takes over again when all ranks have left Join
    PLAIN = enum.auto()  # without votes, until another model trains


class Training:
    """That of one default process group.

    Attributes:
    obstacle: one that this rank has found, for the next vote.
    """

    def __init__(self) -> None:
        self.phase, self.obstacle, self._is_outdated = Phase.PLAIN, "", False
        self.models = ModelSet()
        self.passes = BackwardPasses(self.models.begin_backward, self.end_backward)
        self.norm = gradient_norm.GradientNorm(self.models)
        self._optimizers, self._forecast = optimizers.Optimizers(), forecast.Forecast()
        self._channel: Channel | None = None
        self._name, self._retries = "", _RETRIES
        self._is_forced = self._has_told = self._in_closure = False
        # Numbers of backward passes: the last, that before the last step, and that before the last all_come().
        self._passes = self._last_stepped = self._met_at = 0
        self._updates, self._since = 0, 0.0  # for the next vote
        self._collectives = 0  # before the present step
        self._first_checksum = self._written_passes = 0  # which show updates by hand

    @property
    def exchange(self) -> Exchange | None:
        return self.models.exchange

    def before_forward(self, model: Wrapped) -> None:
        self.passes.forget_failed()
        if model.is_local:
            self.models.before_forward(model)
        elif torch.is_grad_enabled() and model not in self.models:
            model.watch(self.passes.reach)

    def end_backward(self, reduced: list[Wrapped], has_joined: bool = False) -> None:
        """On all ranks. One that `has_joined` has no more inputs, and so no gradients."""
        self._passes += 1
        for model in reduced:
            model.trains_in.add(getattr(model.module(), "training", True))
        try:
            with torch.no_grad(), torch.autocast(reduced[0].ranks.device.type, enabled=False):
                if new := [model for model in reduced if model not in self.models]:
                    self._adopt(new, has_joined)
                elif self.phase not in (Phase.PLAIN, Phase.UNEVEN):
                    self._vote(reduced, has_joined)
        except Obstacle as obstacle:
            self.give_up(str(obstacle), has_joined)
        self._collectives = collectives_so_far()

    def _adopt(self, new: list[Wrapped], has_joined: bool) -> None:
        """A model that has never trained begins another training, unless this one has just begun."""
        describe(new[0].ranks.device)
        continues = self.phase in (Phase.MEASURING, Phase.DECIDED) or all(model.serial >= 0 for model in new)
        if self._end_exchange():
            self.models.average_gradients(has_joined)
        new.sort(key=lambda model: model.created)
        taken = {id(parameter) for model in new for parameter in model.parameters}
        kept = [model for model in self.models if continues and taken.isdisjoint(map(id, model.parameters))]
        self.models.replace([*kept, *new])
        for model in self.models:
            model.number()
        self._measure()
        if others := absent():
            speaker = min(set(range(self.models.ranks.size)).difference(others))
            say(f"staying on DDP: rank {others[0]} was started without ggrun, or with {VARIABLE}=off", speaker)
            return self._stop_voting()
        optimizers.equalize_loaded(self.models.copies, self.models.named())
        modes, names = zip(*self.models.ranks.gather((mode(), uuid.uuid4().hex)))
        self._is_forced, self._name = "compress" in modes, names[0]  # the store outlives a restart
        self.models.replicas = find_replicas(self.models.ranks, new[0].shard_group, self._is_forced)
        self._first_checksum = self.models.checksum()
        self._since = time.monotonic()

    def _measure(self) -> None:
        self.phase, self._forecast, self._is_outdated = Phase.MEASURING, forecast.Forecast(), False
        self._since, self.passes.waited, self._updates = time.monotonic(), 0, 0
        self._optimizers.forget_order()
        for model in self.models:
            model.watch(self.passes.reach)

    def _tally(self, reduced: list[Wrapped], has_joined: bool) -> Tally:
        exchange, now = self.exchange, time.monotonic()
        is_written = exchange and not self._updates and exchange.is_overwritten()
        self._written_passes = self._written_passes + 1 if is_written else 0  # once may be a perturbation, as in SAM
        if self._written_passes > 2 or (self._first_checksum and self._first_checksum != self.models.checksum()):
            self.obstacle = _BY_HAND
        norm, sketch = self.norm.describe(reduced if exchange and not has_joined else [], self._passes)
        edit, view, failure = (exchange.edit, exchange.view, exchange.failure) if exchange else (0, 0, "")
        flags = bool(self.obstacle), bool(failure), self._is_outdated, has_joined, self.norm.is_asked
        own = Vote(*flags, norm, edit, view, self._updates, now - self._since, self.passes.waited)
        tally = Tally(self.models.ranks, own, sketch)
        self.norm.is_sketched = tally.high.asks_norm > 0
        if tally.high.updates:
            self._since, self.passes.waited, self._updates = now, 0, 0
        if exchange:
            exchange.waited = tally.low.waited if tally.high.updates else exchange.waited
            self.passes.waited += tally.seconds
        return tally

    def _vote(self, reduced: list[Wrapped], has_joined: bool) -> None:
        self.models.show_own()
        tally = self._tally(reduced, has_joined)
        exchange, low, high = self.exchange, tally.low, tally.high
        if high.has_obstacle:
            raise Obstacle(next(filter(None, self.models.ranks.gather(self.obstacle))))
        if low.updates != high.updates and not high.has_joined:
            raise Obstacle("only some ranks have called optimizer.step(), so the program needs averaged gradients")
        if high.has_failed and exchange:
            self.give_up(next(filter(None, self.models.ranks.gather(exchange.failure))), has_joined)
            self._retry()
        elif high.has_joined:
            self.phase = Phase.MEASURING if self.phase is Phase.MEASURING else Phase.UNEVEN
            self._hand_back(has_joined)
        elif high.is_outdated:
            self._hand_back()
            self._measure()
        elif exchange:
            if high.edit and not self.models.agree([vote.edit for vote in tally.by_rank]):
                raise Obstacle(
                    "the ranks have changed their weights in different ways, and all continue with rank 0's. If the "
                    f"program keeps something that it has computed from .grad, such as a mask, set {VARIABLE}=off"
                )
            exchange.follow(is_edited=high.edit > 0, regroups=low.view == high.view > 0)
            if not self.norm.is_outlier(high.norm):
                self.norm.estimate(reduced, tally)
            else:  # DDP's gradients then, so that all ranks skip the step or none
                self.models.average_gradients()
                if not self._in_closure:
                    self.models.show_anchor()
            if high.updates and exchange.steps % (_MOMENTUM_STEPS if exchange.steps > _MOMENTUM_STEPS else 4) == 0:
                self._optimizers.compare_momenta(self.models.copies)
        elif high.updates and self.phase is Phase.MEASURING:
            self._decide(high.seconds, low.waited)

    def _retry(self) -> None:
        self._retries -= 1
        if self._retries >= 0:
            self._measure()

    def _deadline(self) -> float:
        return max(_MIN_DEADLINE_SECONDS, 2 * self._forecast.ddp_seconds)

    def _decide(self, seconds: float, waited: float) -> None:
        values = values_of(self.models.parameters())
        each = forecast.GPU_SECONDS if values[0].is_cuda else forecast.CPU_SECONDS
        each = forecast.WORKER_SECONDS if worker_computes(values, len(self.models.replicas[0])) else each
        extra = self.models.ranks.rows(torch.tensor([each * sum(map(Tensor.numel, values))], dtype=torch.float32)).max()
        self._forecast.add(seconds, waited)
        pays = self._forecast.pays(len(self.models.replicas), 8 * values[0].element_size(), float(extra))
        if pays or self._is_forced:
            self.phase = Phase.DECIDED
        elif pays is not None:
            raise Obstacle(f"compression would save under a tenth of the time. {self._forecast.finding()}")

    def _follows_backward(self, optimizer: Any) -> bool:
        """Any other step is the program's own business, like an edit."""
        known = self._optimizers.known.get(optimizer)
        return self._passes > (known.after_pass if known else self._last_stepped if self.exchange else 0)

    def _step_outside_ddp(self, optimizer: Any) -> None:
        """The program may average the gradients itself, which needs equal states. Or this rank may train alone."""
        self.models.show_anchor()
        if optimizer in self._optimizers.known and self._met_at < self._passes:
            self._met_at = self._passes
            if all_come(f"{self._name}/{self._passes}", self._deadline()):
                self._end_exchange()
                self.models.equalize_weights()
                self.give_up("the program steps with gradients that DDP has not averaged")
                self._retry()

    def before_step(self, optimizer: Any, has_closure: bool) -> None:
        self._in_closure = has_closure
        if self.exchange and (has_closure or self._follows_backward(optimizer)):
            known = self._optimizers.known.get(optimizer)
            if known is None or known.trained != set(map(id, optimizers.trained(optimizer))):
                self._is_outdated = True
                if not has_closure:  # else its backward pass brings a vote
                    self._hand_back()
                    self._measure()
            else:
                self._optimizers.correct(
                    optimizer, workers_to_match(len(self.models.replicas), self.exchange.mix_steps)
                )
                if self._follows_backward(optimizer):
                    self.models.show_own()
        elif self.exchange and any(each.grad is not None for each in optimizers.trained(optimizer)):
            self._step_outside_ddp(optimizer)
        if self.phase is not Phase.PLAIN:
            self._collectives = collectives_so_far()

    def after_step(self, optimizer: Any) -> None:
        self._optimizers.stop_correcting()
        self._first_checksum = 0
        self._in_closure = False
        self.models.end_step()
        if self.phase is not Phase.PLAIN and not self._follows_backward(optimizer):
            if self.exchange and self.exchange.is_overwritten():  # after a closure
                self._step_outside_ddp(optimizer)
            return
        known = self._optimizers.add(optimizer)
        if self.phase in (Phase.MEASURING, Phase.DECIDED):
            known.trained = set(map(id, optimizers.trained(optimizer)))
            self._examine(optimizer)
        known.after_pass = self._last_stepped = self._passes
        if not self._optimizers.ends_update(known):
            if self.exchange:
                self.exchange.keep_update()
            return
        self._updates += 1
        rate = optimizer.param_groups[0].get("lr")
        rate = number(rate if isinstance(rate, float) else 0.0)
        if self.exchange:
            self.models.before_write()
            self.exchange.step(rate)
            return
        count_step(rate)
        if self.phase is Phase.DECIDED:
            self.take_over()

    def _examine(self, optimizer: Any) -> None:
        name = type(optimizer).__name__
        try:
            self.obstacle = self.obstacle or optimizers.obstacle(optimizer, self.models.ids, self._is_forced)
        except Exception:  # its state may be of any kind
            self.obstacle = f"{name} may need averaged gradients"
        if collectives_so_far() != self._collectives and not optimizers.is_standard(optimizer):
            self.obstacle = f"{name} shares its work between the ranks, so it needs averaged gradients"

    def _fit_models(self) -> list[int]:
        """The serials of those that this rank still has. Raises Obstacle."""
        for obstacle in filter(None, [self.obstacle, *(model.obstacle() for model in self.models)]):
            raise Obstacle(obstacle)
        if len({(type(model), model.ranks.device) for model in self.models}) > 1:
            raise Obstacle("the models are on several devices, or under both DDP and FSDP")
        return [model.serial for model in self.models if model.parameters]

    def take_over(self) -> None:
        """On all ranks, between two updates."""
        exchange = None
        try:
            serials = self.models.ranks.everywhere(self._fit_models)
            if not (alive := [model for model in self.models if all(model.serial in own for own in serials)]):
                raise Obstacle("the program has dropped its DDP wrapper")
            self.models.replace(alive)
            self.models.equalize_weights()  # after Join, the optimizers' states differ
            if self._channel is None or self._channel.replicas != self.models.replicas:
                self.close(is_clean=False)
                self._channel = Channel(self.models.ranks, self.models.replicas)
            exchange = Exchange(self._channel, self.models.parameters())
            exchange.open(self.models.ranks, self._deadline())
        except Obstacle as obstacle:
            if exchange:
                exchange.close()
            return self.give_up(str(obstacle))
        self.phase, self.models.exchange, self._updates = Phase.COMPRESSING, exchange, 0
        for model in self.models:
            model.make_local(self._channel.group)
        if not self._has_told:
            self._has_told, found = True, self._forecast
            how = f"as {VARIABLE}=compress asks" if self._is_forced else f"{VARIABLE}=off keeps DDP"
            say(f"compressing to two bits a parameter ({how}). {found.finding()}. {found.promise()}")
            if self._channel.daemons.how_to_watch:
                say(f"watch it at {self._channel.daemons.how_to_watch}")

    def end_join(self) -> None:
        """On all ranks. Those that joined early have missed updates."""
        self._updates = self._first_checksum = 0
        if self.phase is Phase.UNEVEN:
            self.take_over()

    def _end_exchange(self) -> bool:
        """On all ranks. Returns whether there was one."""
        if self.exchange is None:
            return False
        self.models.show_anchor()
        self.exchange.close()
        self.models.exchange = None
        for model in self.models:
            model.is_local, model.norms = False, None
        self._optimizers.stop_correcting()
        self._optimizers.equalize(self.models.copies)
        return True

    def _hand_back(self, has_joined: bool = False) -> None:
        """On all ranks. Makes equal all that DDP keeps equal."""
        if self._end_exchange():
            self.models.equalize_weights()
            self.models.average_gradients(has_joined)

    def give_up(self, reason: str, has_joined: bool = False) -> None:
        """On all ranks."""
        say(f"{'returning to' if self._has_told else 'staying on'} DDP: {reason}")
        self._hand_back(has_joined)
        self._stop_voting()
        self.close(is_clean=False)

    def _stop_voting(self) -> None:
        self.phase, self.obstacle, self._has_told = Phase.PLAIN, "", False
        for model in self.models:
            model.watch(None)

    def close(self, is_clean: bool) -> None:
        """Ends the daemons. Needs no other rank."""
        if self._channel:
            self._channel.close(max(_MIN_GRACE_SECONDS, self._forecast.ddp_seconds) * is_clean)
            self._channel = None
