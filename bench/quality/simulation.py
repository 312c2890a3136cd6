# SPDX-License-Identifier: Apache-2.0
"""The replicas of a script job in one process. tests/python/test_quality.py holds it against real workers.

All replicas are rows of one parameter, so the optimizer must treat each value by itself, as SGD and Adam do.
"""

import itertools
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace

import torch
from fresh_partners import FreshPartners
from sign_mean import SignMean
from torch import Tensor, nn
from torch.func import functional_call, vmap
from torch.nn.attention import SDPBackend, sdpa_kernel

from gossipgrad._optim.adam_correction import SecondMoment

Batch = tuple[Tensor, ...]


@dataclass(frozen=True)
class Training:
    """`model` returns the loss of a batch. Of p equal replicas, r gets every p-th sample from the r-th."""

    model: nn.Module
    optimizer: Callable[[list[nn.Parameter]], torch.optim.Optimizer]
    batches: Callable[[int], Batch]
    rates: list[float]  # by step
    max_norm: float = torch.inf


@dataclass(frozen=True)
class Exchange:
    """What is None or 0 is as a script job has it by default (core/spec/exchange/defaults.h)."""

    replicas: int
    all_reduce: bool = False
    signs: bool = False  # sign-mean, which reads only `fragments`
    plain_adam: bool = False
    rotate: bool = True
    weights_only: bool = False  # as under `payload: weights`, which the next two imply
    overlap: bool | None = None  # The first partner's message is a step old, as under `overlap: step`.
    fragments: int = 1  # real ones begin at a turn that the seed draws
    partners: int = 0
    exact: bool = False  # Fresh partners get their messages in fp32.
    lost: float = 0  # the share of the exchanges that fail
    sites: int = 1  # of equal size
    samples: tuple[int, ...] = ()  # that each replica takes of a step; empty = equally many

    @property
    def is_fresh(self) -> bool:
        return not (self.all_reduce or self.signs or self.weights_only or self.overlap or self.fragments > 1)

    @property
    def is_late(self) -> bool:
        return not self.is_fresh and self.overlap is not False

    @property
    def partner_count(self) -> int:
        if self.partners or self.overlap is not None or self.fragments > 1:
            return self.partners or 1
        if self.is_fresh:
            return 1 if self.replicas <= 4 else 2
        return 1 if self.replicas <= 8 else 3 if self.replicas <= 32 else 4

    @property
    def matched_workers(self) -> float:
        """The p of Adam's correction, as WorkersToMatch in core/spec/exchange/plan.h has it."""
        if self.is_fresh:
            return self.replicas
        mix_steps = self.fragments / (4 if self.signs else self.partner_count)
        return max(1, min(self.replicas, 8 / mix_steps))


def sources(exchange: Exchange) -> Iterator[Tensor]:
    """For each step of the schedule `dissemination`, the rank that each rank receives from."""
    size, generator = exchange.replicas, torch.Generator().manual_seed(0)
    ranks, rounds = torch.arange(size), 1
    while True:
        for stage in [*range(max(1, (size - 1).bit_length()))] * rounds:
            yield ranks[(ranks.argsort() + 2**stage) % size]
        if exchange.rotate:
            ranks, rounds = torch.randperm(size, generator=generator), 1 if size < 18 else 16


def sources_by_site(exchange: Exchange) -> Iterator[Tensor]:
    """Does what sources() does, as core/schedule/by_site.h has it: only a site's first replica sends to another."""
    size = exchange.replicas // exchange.sites
    within = sources(replace(exchange, replicas=size))
    between = sources(replace(exchange, replicas=exchange.sites))
    own_site = torch.arange(exchange.sites)
    for place, other_site in zip(within, between, strict=True):
        yield (torch.where(place == 0, other_site[:, None], own_site[:, None]) * size + place).flatten()


def train(training: Training, exchange: Exchange) -> float:
    """Leaves the job's final model in `training.model`. Returns the bits that were sent a parameter and step.

    They are 0 unless the partners are fresh, or signs travel.
    """
    model, size = training.model, exchange.replicas
    named = dict(model.named_parameters())
    weights = nn.Parameter(nn.utils.parameters_to_vector(named.values()).detach().repeat(size, 1))
    buffers = {name: torch.stack([buffer] * size) for name, buffer in model.named_buffers()}
    optimizer = training.optimizer([weights])
    if not (exchange.all_reduce or exchange.plain_adam):
        correction = SecondMoment(optimizer)
        correction.workers, correction.is_mixed = exchange.matched_workers, exchange.is_fresh
    sizes = [weight.numel() for weight in named.values()]
    signs = SignMean(weights.detach(), sizes, exchange.fragments) if exchange.signs else None

    def loss(flat: Tensor, own_buffers: dict[str, Tensor], batch: Batch) -> Tensor:
        parts = torch.split(flat, sizes)
        own = {name: part.view(weight.shape) for (name, weight), part in zip(named.items(), parts, strict=True)}
        result: Tensor = functional_call(model, (own, own_buffers), batch)
        return result

    def mean_gradients(batch: Batch) -> Tensor:
        """Returns each replica's gradient of the mean loss of its samples. Neighbours with equally many go together."""
        losses, first_replica, first_sample = [], 0, 0
        for count, group in itertools.groupby(exchange.samples or [len(batch[0]) // size] * size):
            replicas = len(list(group))
            own_batch = tuple(rows.narrow(0, first_sample, count * replicas) for rows in batch)
            own_batch = tuple(torch.unflatten(rows, 0, (count, replicas)).transpose(0, 1) for rows in own_batch)
            own_buffers = {name: rows.narrow(0, first_replica, replicas) for name, rows in buffers.items()}
            with sdpa_kernel(SDPBackend.MATH):  # the others have no rule for vmap
                losses.append(vmap(loss)(weights.narrow(0, first_replica, replicas), own_buffers, own_batch))
            first_replica += replicas
            first_sample += count * replicas
        return torch.autograd.grad(torch.cat(losses).sum(), weights)[0]

    def moments() -> dict[str, Tensor]:
        keys = {"exp_avg": "first", "momentum_buffer": "first", "exp_avg_sq": "second"}
        return {keys[key]: value for key, value in optimizer.state[weights].items() if key in keys}

    def part(fragment: int) -> Tensor:
        return weights.detach().tensor_split(exchange.fragments, dim=1)[fragment]

    def difference(fragment: int, source: Tensor) -> Tensor:
        found = part(fragment).index_select(0, source).sub_(part(fragment))
        return found.mul_(torch.rand(size, 1) >= exchange.lost) if exchange.lost else found

    fresh = FreshPartners(weights.detach(), sizes, not exchange.exact, exchange.lost) if exchange.is_fresh else None
    partners: list[Tensor] = []
    schedule = sources_by_site(exchange)
    samples = torch.tensor(exchange.samples or [1] * size)[:, None]
    sample_weights = samples * size / samples.sum()
    for step, rate in enumerate(training.rates):
        if step % exchange.fragments == 0:
            earlier, partners = partners, [next(schedule) for _ in range(exchange.partner_count)]
            first, *later = partners if step else partners[:1]  # A job's first step has one partner.
        gradient = mean_gradients(training.batches(step))
        if exchange.all_reduce:
            gradient = gradient.mul_(sample_weights).mean(0).repeat(size, 1)
        norms = torch.linalg.vector_norm(gradient, dim=1, keepdim=True)
        clipping = (training.max_norm / (norms + 1e-6)).clamp(max=1)
        weights.grad = gradient.mul_(clipping if exchange.all_reduce else clipping * sample_weights)
        optimizer.param_groups[0]["lr"] = rate
        if signs:
            optimizer.step()
            signs.exchange(step)
            continue
        if fresh:
            fresh.before_update(moments(), [first, *later], earlier or partners)
            optimizer.step()
            fresh.after_update()
            continue
        fragment = step % exchange.fragments
        early = difference(fragment, first) if exchange.is_late else None
        optimizer.step()
        part(fragment).add_(difference(fragment, first) if early is None else early, alpha=0.5)
        for source in later if not exchange.all_reduce else ():
            part(fragment).add_(difference(fragment, source), alpha=0.5)

    if signs:
        signs.exchange(None)
    nn.utils.vector_to_parameters(weights.detach().mean(0), named.values())
    for name, buffer in model.named_buffers():
        buffer.copy_(buffers[name][0] if exchange.all_reduce else buffers[name].double().mean(0))
    return (signs.bits if signs else fresh.bits if fresh else 0) / len(training.rates)
