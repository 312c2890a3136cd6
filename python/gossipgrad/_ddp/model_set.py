# SPDX-License-Identifier: Apache-2.0
"""The models that train together: which weights their parameters show, and how the ranks make them equal."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import torch
from torch import Tensor

from .._base.dtensor import local
from .exchange import Exchange
from .models import Wrapped
from .ranks import Ranks
from .weights import checksum, values_of


class ModelSet:
    """Attributes:
    ids: of the parameters.
    replicas: the ranks of each.
    exchange: None under DDP's all-reduce.
    """

    ranks: Ranks  # set with the first model, as is the next
    copies: Ranks

    def __init__(self) -> None:
        self._models: list[Wrapped] = []
        self.ids: set[int] = set()
        self.replicas: list[list[int]] = []
        self.exchange: Exchange | None = None
        self._forward_had_own = self._awaits_backward = False

    def __iter__(self) -> Iterator[Wrapped]:
        return iter(self._models)

    def replace(self, models: list[Wrapped]) -> None:
        for model in self:
            if model not in models:
                model.watch(None)
        self._models, self.ranks, self.copies = models, models[-1].ranks, models[-1].copies
        self.ids = set(map(id, self.parameters()))

    def drop(self, model: Wrapped) -> None:
        """The program no longer has it. This may run at any time, and on each rank at another."""
        if self.exchange and not any(each.parameters for each in self if each is not model):
            self.show_anchor()
            self.exchange.release()
        model.release()
        self.ids = set(map(id, self.parameters()))

    def parameters(self) -> list[Tensor]:
        return list({id(each): each for model in self for each in model.parameters}.values())

    def named(self) -> dict[str, Tensor]:
        return {f"{model.serial} {index}": each for model in self for index, each in enumerate(model.parameters)}

    def checksum(self) -> int:
        return checksum(values_of(self.parameters()))

    @property
    def shards(self) -> int:
        """Of a replica."""
        return len(self.replicas[0]) if self._models[0].shard_group else 1

    def agree(self, by_rank: list[Any]) -> bool:
        """Whether the ranks that hold the same values have said the same."""
        first = self.replicas[0]
        places = ((rank, index % self.shards) for replica in self.replicas for index, rank in enumerate(replica))
        return all(by_rank[rank] == by_rank[first[shard]] for rank, shard in places)

    @property
    def in_step(self) -> bool:
        """Whether one has begun with this replica's weights."""
        return self.exchange is not None and (self._forward_had_own or self.exchange.shows_own)

    def show_anchor(self, discards: bool = False) -> None:
        if self.exchange and self.exchange.shows_own:
            self.before_write()
            self.exchange.show_anchor(discards)

    def show_own(self) -> None:
        if self.exchange and not self.exchange.shows_own:
            self.before_write()
            self.exchange.show_own()

    def before_write(self) -> None:
        for model in self:
            model.before_write()

    def trains(self, model: Wrapped) -> bool:
        """Whether a forward pass that begins now belongs to a step."""
        return torch.is_grad_enabled() and (self._awaits_backward or model.module().training in model.trains_in)

    def before_forward(self, model: Wrapped) -> None:
        if self.trains(model):
            self.begin_step()
        else:
            self._forward_had_own &= not torch.is_grad_enabled()
            self.show_anchor()

    def begin_step(self) -> None:
        self._forward_had_own = self._awaits_backward = self.exchange is not None
        self.show_own()

    def begin_backward(self) -> None:
        self._awaits_backward = False
        if self._forward_had_own:  # an evaluation may have come in between
            self.show_own()

    def end_step(self) -> None:
        self._forward_had_own = self._awaits_backward = False

    def equalize_weights(self) -> None:
        """On all ranks."""
        if len(set(self.copies.gather(self.checksum()))) > 1:
            self.copies.equalize({name: local(each) for name, each in self.named().items()}, averages=False)

    def average_gradients(self, has_joined: bool = False) -> None:
        """On all ranks. One that `has_joined` has no more inputs, and so no gradients."""
        for model in self:
            model.norms = None
        found = {name: torch.zeros_like(each) if has_joined else each.grad for name, each in self.named().items()}
        self.copies.equalize({name: local(each) for name, each in found.items() if each is not None}, averages=True)
