# SPDX-License-Identifier: Apache-2.0
"""Decides, together with the other ranks, whether the gradients are all-reduced or the weights exchanged.

The ranks vote at the end of each backward pass that DDP would average, and all act on the same table of votes.
"""

from __future__ import annotations

import enum
import time
from typing import Any, NamedTuple

import torch
from torch import Tensor

from .._base.dtensor import local
from .._base.errors import Error
from .._optim.adam_correction import workers_to_match
from .._protocol.logged_numbers import number
from . import forecast, optimizers
from .backward import BackwardPasses
from .channel import Channel, count_step
from .exchange import Exchange, worker_computes
from .layout import find_replicas
from .models import Wrapped
from .ranks import Ranks, absent, collectives_so_far
from .setting import VARIABLE, Obstacle, mode, say
from .weights import checksum, values_of

_MOMENTUM_STEPS = 16  # between two comparisons
_MIN_GRACE_SECONDS = 3
_RETRIES = 3  # after an exchange has failed


class Phase(enum.Enum):
    MEASURING = enum.auto()  # under DDP, as are all but COMPRESSING
    DECIDED = enum.auto()  # the exchange takes over after this update
    COMPRESSING = enum.auto()
    UNEVEN = enum.auto()  # it takes over again when all ranks have left Join
    PLAIN = enum.auto()  # without votes, until another model trains


class _Vote(NamedTuple):
    has_obstacle: float
    has_failed: float
    is_outdated: float  # the program trains other parameters than at the takeover
    has_joined: float
    overflows: float
    edit: float
    view: float
    updates: float  # since the last vote
    seconds: float  # since the last vote that followed an update, as is the next
    waited: float


class Training:
    """That of one default process group.

    Attributes:
    models: those that the votes are about.
    obstacle: one that this rank has found, for the next vote.
    """

    _ranks: Ranks  # set with the first model, as is the next
    _copies: Ranks

    def __init__(self) -> None:
        self.phase, self.obstacle, self._is_outdated = Phase.PLAIN, "", False
        self.models: list[Wrapped] = []
        self.parameter_ids: set[int] = set()
        self.exchange: Exchange | None = None
        self.passes = BackwardPasses(self._begin_backward, self.end_backward)
        self._optimizers, self._forecast = optimizers.Optimizers(), forecast.Forecast()
        self._channel: Channel | None = None
        self._replicas: list[list[int]] = []
        self._passes = self._last_stepped = self._updates = self._collectives = self._first_checksum = 0
        self._since, self._retries = 0.0, _RETRIES
        self._is_forced = self._forward_had_own = self._has_told = False

    @property
    def needs_own(self) -> bool:
        """Whether a step has begun with this replica's weights."""
        return self.exchange is not None and (self._forward_had_own or self.exchange.shows_own)

    def show_anchor(self, to_read: bool = False) -> None:
        if self.exchange and self.exchange.shows_own:
            self._before_write()
            self.exchange.show_anchor(to_read)

    def _show_own(self) -> None:
        if self.exchange and not self.exchange.shows_own:
            self._before_write()
            self.exchange.show_own()

    def _before_write(self) -> None:
        for model in self.models:
            model.before_write()

    def before_forward(self, model: Wrapped) -> None:
        self.passes.forget_failed()
        trains = model.is_local and torch.is_grad_enabled() and model.module().training == model.trains_in
        if torch.is_grad_enabled():
            self._forward_had_own = trains
        if trains:
            self._show_own()
        elif model.is_local:
            self.show_anchor(to_read=True)
        elif torch.is_grad_enabled():
            self.watch(model)

    def watch(self, model: Wrapped) -> None:
        if model not in self.models:
            model.watch(self.passes.reach)

    def _begin_backward(self) -> None:
        if self._forward_had_own:  # an evaluation may have come in between
            self._show_own()

    def end_backward(self, reduced: list[Wrapped], has_joined: bool = False) -> None:
        """On all ranks. One that `has_joined` has no more inputs, and so no gradients."""
        self._passes += 1
        for model in reduced:
            model.trains_in = getattr(model.module(), "training", True)
        try:
            with torch.no_grad():
                if new := [model for model in reduced if model not in self.models]:
                    self._adopt(new, has_joined)
                elif self.phase not in (Phase.PLAIN, Phase.UNEVEN):
                    self._vote(has_joined)
        except Obstacle as obstacle:
            self.give_up(str(obstacle), has_joined)
        self._collectives = collectives_so_far()

    def _adopt(self, new: list[Wrapped], has_joined: bool) -> None:
        """A model that has never trained begins another training, unless this one has just begun."""
        continues = self.phase in (Phase.MEASURING, Phase.DECIDED) or all(model.serial >= 0 for model in new)
        self._hand_back(has_joined)
        new.sort(key=lambda model: model.created)
        taken = {id(parameter) for model in new for parameter in model.parameters}
        for model in self.models:
            model.watch(None)
        kept = [model for model in self.models if continues and taken.isdisjoint(map(id, model.parameters))]
        self.models = [*kept, *new]
        self.parameter_ids = set(map(id, self._parameters()))
        self._ranks, self._copies = new[0].ranks, new[0].copies
        for model in self.models:
            model.number()
        self._measure()
        if others := absent():
            speaker = min(set(range(self._ranks.size)).difference(others))
            say(f"staying on DDP: rank {others[0]} was started without ggrun, or with {VARIABLE}=off", speaker)
            return self._stop_voting()
        optimizers.equalize_loaded(self._copies, self._named())
        self._is_forced = "compress" in self._ranks.gather(mode())
        self._replicas = find_replicas(self._ranks, new[0].shard_group, self._is_forced)
        self._first_checksum = checksum(values_of(self._parameters()))
        self._since = time.monotonic()

    def _measure(self) -> None:
        self.phase, self._forecast, self._is_outdated = Phase.MEASURING, forecast.Forecast(), False
        self._since, self.passes.waited, self._updates = time.monotonic(), 0, 0
        self._optimizers.forget_order()
        for model in self.models:
            model.watch(self.passes.reach)

    def _parameters(self) -> list[Tensor]:
        return list({id(each): each for model in self.models for each in model.parameters}.values())

    def _vote(self, has_joined: bool) -> None:
        self._show_own()
        exchange, now = self.exchange, time.monotonic()
        sums = [model.sums.pop() for model in self.models for _ in list(model.sums)]
        if self._first_checksum and self._first_checksum != checksum(values_of(self._parameters())):
            self.obstacle = "the program updates its weights without a torch.optim.Optimizer of its parameters"
        overflows = bool(sums) and not torch.stack(sums).isfinite().all()
        edit, view, failure = (exchange.edit, exchange.view, exchange.failure) if exchange else (0, 0, "")
        flags = bool(self.obstacle), bool(failure), self._is_outdated, has_joined, overflows
        own = _Vote(*flags, edit, view, self._updates, now - self._since, self.passes.waited)
        votes = [_Vote(*row) for row in self._ranks.rows(torch.tensor(own, dtype=torch.float32)).tolist()]
        low, high = (_Vote(*map(extreme, zip(*votes))) for extreme in (min, max))
        if high.updates:
            self._since, self.passes.waited, self._updates = now, 0, 0
        if high.has_obstacle:
            raise Obstacle(next(filter(None, self._ranks.gather(self.obstacle))))
        if low.updates != high.updates and not high.has_joined:
            raise Obstacle("only some ranks have called optimizer.step(), so the program needs averaged gradients")
        if high.has_failed:
            self.give_up(next(filter(None, self._ranks.gather(failure))), has_joined)
            self._retries -= 1
            if self._retries >= 0:
                self._measure()
        elif high.has_joined:
            self.phase = Phase.MEASURING if self.phase is Phase.MEASURING else Phase.UNEVEN
            self._hand_back(has_joined)
        elif high.is_outdated:
            self._hand_back()
            self._measure()
        elif exchange:
            if high.edit and not self._agree([vote.edit for vote in votes]):
                raise Obstacle("the ranks have changed their weights in different ways; all continue with rank 0's")
            exchange.follow(is_edited=high.edit > 0, regroups=low.view == high.view > 0)
            if high.overflows:  # DDP's gradients then, so that all ranks skip the step
                self._average_gradients()
                self.show_anchor()
            if high.updates and exchange.steps % (_MOMENTUM_STEPS if exchange.steps > _MOMENTUM_STEPS else 4) == 0:
                self._optimizers.compare_momenta(self._copies)
        elif high.updates and self.phase is Phase.MEASURING:
            self._decide(high.seconds, low.waited)

    def _agree(self, by_rank: list[Any]) -> bool:
        """Whether the ranks that hold the same values have said the same."""
        is_sharded = self.models[0].shard_group is not None
        groups: Any = zip(*self._replicas) if is_sharded else [range(len(by_rank))]
        return all(by_rank[rank] == by_rank[group[0]] for group in groups for rank in group)

    def _decide(self, seconds: float, waited: float) -> None:
        values = values_of(self._parameters())
        each = forecast.GPU_SECONDS if values[0].is_cuda else forecast.CPU_SECONDS
        each = forecast.WORKER_SECONDS if worker_computes(values, len(self._replicas[0])) else each
        extra = self._ranks.rows(torch.tensor([each * sum(map(Tensor.numel, values))], dtype=torch.float32)).max()
        self._forecast.add(seconds, waited)
        pays = self._forecast.pays(len(self._replicas), 8 * values[0].element_size(), float(extra))
        if pays or self._is_forced:
            self.phase = Phase.DECIDED
        elif pays is not None:
            raise Obstacle(f"compression would save under a tenth of the time. {self._forecast.finding()}")

    def _follows_backward(self, optimizer: Any) -> bool:
        """Any other step is the program's own business, like an edit."""
        known = self._optimizers.known.get(optimizer)
        return self._passes > (known.after_pass if known else self._last_stepped if self.exchange else 0)

    def before_step(self, optimizer: Any, has_closure: bool) -> None:
        if self.exchange and (has_closure or self._follows_backward(optimizer)):
            known = self._optimizers.known.get(optimizer)
            if known is None or known.trained != set(map(id, optimizers.trained(optimizer))):
                self._is_outdated = True
                if not has_closure:  # else its backward pass brings a vote
                    self._hand_back()
                    self._measure()
            else:
                self._optimizers.correct(optimizer, workers_to_match(len(self._replicas), self.exchange.mix_steps))
                if self._follows_backward(optimizer):
                    self._show_own()
        if self.phase is not Phase.PLAIN:
            self._collectives = collectives_so_far()

    def after_step(self, optimizer: Any) -> None:
        self._optimizers.stop_correcting()
        self._first_checksum = 0
        if self.phase is not Phase.PLAIN and not self._follows_backward(optimizer):
            return
        known = self._optimizers.add(optimizer)
        if self.phase in (Phase.MEASURING, Phase.DECIDED):
            known.trained = set(map(id, optimizers.trained(optimizer)))
            self._examine(optimizer)
        known.after_pass = self._last_stepped = self._passes
        self._forward_had_own = False
        if not self._optimizers.ends_update(known):
            return
        self._updates += 1
        rate = optimizer.param_groups[0].get("lr")
        rate = number(rate if isinstance(rate, float) else 0.0)
        if self.exchange:
            self._before_write()
            self.exchange.step(rate)
            return
        count_step(rate)
        if self.phase is Phase.DECIDED:
            self.take_over()

    def _examine(self, optimizer: Any) -> None:
        name = type(optimizer).__name__
        try:
            self.obstacle = self.obstacle or optimizers.obstacle(optimizer, self.parameter_ids, self._is_forced)
        except Error:
            self.obstacle = f"{name} may need averaged gradients"
        if collectives_so_far() != self._collectives and not optimizers.is_standard(optimizer):
            self.obstacle = f"{name} shares its work between the ranks, so it needs averaged gradients"

    def _require_fit(self) -> None:
        for obstacle in filter(None, [self.obstacle, *(model.obstacle() for model in self.models)]):
            raise Obstacle(obstacle)
        if len({(type(model), model.ranks.device) for model in self.models}) > 1:
            raise Obstacle("the models are on several devices, or under both DDP and FSDP")

    def take_over(self) -> None:
        """On all ranks, between two updates."""
        exchange = None
        try:
            self._ranks.everywhere(self._require_fit)
            self._equalize_weights()  # after Join, the optimizers' states differ
            if self._channel is None or self._channel.replicas != self._replicas:
                self.close(is_clean=False)
                self._channel = Channel(self._ranks, self._replicas)
            exchange = Exchange(self._channel, self._parameters())
            exchange.open(self._ranks, self._forecast.ddp_seconds)
        except Obstacle as obstacle:
            if exchange:
                exchange.close()
            return self.give_up(str(obstacle))
        self.phase, self.exchange, self._updates = Phase.COMPRESSING, exchange, 0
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

    def _named(self) -> dict[str, Tensor]:
        return {f"{model.serial} {i}": each for model in self.models for i, each in enumerate(model.parameters)}

    def _equalize_weights(self) -> None:
        weights = {name: local(each) for name, each in self._named().items()}
        if len(set(self._copies.gather(checksum(list(weights.values()))))) > 1:
            self._copies.equalize(weights, averages=False)

    def _average_gradients(self, has_joined: bool = False) -> None:
        found = {name: torch.zeros_like(each) if has_joined else each.grad for name, each in self._named().items()}
        self._copies.equalize({name: local(each) for name, each in found.items() if each is not None}, averages=True)

    def _hand_back(self, has_joined: bool = False) -> None:
        """On all ranks. Makes equal all that DDP keeps equal."""
        if self.exchange is None:
            return
        self.show_anchor()
        self.exchange.close()
        self.exchange = None
        for model in self.models:
            model.is_local, model.sums = False, []
        self._equalize_weights()
        self._average_gradients(has_joined)
        self._optimizers.stop_correcting()
        self._optimizers.equalize(self._copies)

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

    def drop(self, model: Wrapped) -> None:
        """The program no longer has it. This may run at any time, and on each rank at another."""
        if self.exchange and not any(each.parameters for each in self.models if each is not model):
            self.show_anchor()
            self.exchange.release()
        model.release()
        self.parameter_ids = set(map(id, self._parameters()))

    def close(self, is_clean: bool) -> None:
        """Ends the daemons. Needs no other rank."""
        if self._channel:
            self._channel.close(max(_MIN_GRACE_SECONDS, self._forecast.ddp_seconds) * is_clean)
            self._channel = None
