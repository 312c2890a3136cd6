# SPDX-License-Identifier: Apache-2.0
"""The replicas of a script job in one process. tests/python/test_quality.py holds it against real workers.

All replicas are rows of one parameter, so the optimizer must treat each value by itself, as SGD and Adam do.
"""

from collections.abc import Callable, Iterator
from dataclasses import dataclass

import torch
from sign_mean import SignMean
from torch import Tensor, nn
from torch.func import functional_call, vmap
from torch.nn.attention import SDPBackend, sdpa_kernel

from gossipgrad._optim.adam_correction import SecondMoment, workers_to_match

Batch = tuple[Tensor, ...]


@dataclass(frozen=True)
class Training:
    """`model` returns the loss of a batch. Replica r gets every p-th sample of a step's batch, from the r-th."""

    model: nn.Module
    optimizer: Callable[[list[nn.Parameter]], torch.optim.Optimizer]
    batches: Callable[[int], Batch]
    rates: list[float]  # by step
    max_norm: float = torch.inf


@dataclass(frozen=True)
class Exchange:
    """The defaults are a script job's: gossip-grad with `overlap: step`."""

    replicas: int
    all_reduce: bool = False
    signs: bool = False  # sign-mean, which reads only `fragments`
    plain_adam: bool = False
    rotate: bool = True
    overlap: bool = True
    partners: int = 0
    fragments: int = 1  # real ones begin at a turn that the seed draws
    int8: bool = False  # a real job rounds by other random numbers, and spares small tensors

    @property
    def partner_count(self) -> int:
        by_size = 1 if self.replicas <= 8 else 3 if self.replicas <= 32 else 4
        return self.partners or (by_size if self.overlap and self.fragments == 1 else 1)


def sources(exchange: Exchange) -> Iterator[Tensor]:
    """For each step of the schedule `dissemination`, the rank that each rank receives from."""
    size, generator = exchange.replicas, torch.Generator().manual_seed(0)
    ranks, rounds = torch.arange(size), 1
    while True:
        for stage in [*range(max(1, (size - 1).bit_length()))] * rounds:
            yield ranks[(ranks.argsort() + 2**stage) % size]
        if exchange.rotate:
            ranks, rounds = torch.randperm(size, generator=generator), 1 if size < 18 else 16


def in_int8(rows: Tensor) -> Tensor:
    """Blocks of 64 values share a power of two, and all replicas round by the same random numbers."""
    blocks = nn.functional.pad(rows, (0, -rows.shape[1] % 64)).view(len(rows), -1, 64)
    scales = (blocks.abs().amax(2, keepdim=True) / 127).clamp(min=1e-30).log2().ceil().exp2()
    return (blocks / scales).add_(torch.rand(blocks.shape[1:])).floor_().mul_(scales).flatten(1)[:, : rows.shape[1]]


def train(training: Training, exchange: Exchange) -> float:
    """Leaves the job's final model in `training.model`. Returns sign-mean's bits a parameter and step, else 0."""
    model, size = training.model, exchange.replicas
    named = dict(model.named_parameters())
    weights = nn.Parameter(nn.utils.parameters_to_vector(named.values()).detach().repeat(size, 1))
    buffers = {name: torch.stack([buffer] * size) for name, buffer in model.named_buffers()}
    optimizer = training.optimizer([weights])
    if not (exchange.all_reduce or exchange.plain_adam):
        mix_steps = exchange.fragments / (4 if exchange.signs else exchange.partner_count)
        SecondMoment(optimizer).workers = workers_to_match(size, mix_steps)
    sizes = [weight.numel() for weight in named.values()]
    signs = SignMean(weights.detach(), sizes, exchange.fragments) if exchange.signs else None

    def loss(flat: Tensor, own_buffers: dict[str, Tensor], batch: Batch) -> Tensor:
        parts = torch.split(flat, sizes)
        own = {name: part.view(weight.shape) for (name, weight), part in zip(named.items(), parts, strict=True)}
        result: Tensor = functional_call(model, (own, own_buffers), batch)
        return result

    def difference(values: Tensor, source: Tensor) -> Tensor:
        sent = in_int8(values) if exchange.int8 else values
        return sent.index_select(0, source).sub_(sent)

    schedule, fragments = sources(exchange), weights.detach().tensor_split(exchange.fragments, dim=1)
    for step, rate in enumerate(training.rates):
        if step % exchange.fragments == 0:
            first, *later = (next(schedule) for _ in range(exchange.partner_count))
        batch = tuple(part.view(-1, size, *part.shape[1:]).transpose(0, 1) for part in training.batches(step))
        with sdpa_kernel(SDPBackend.MATH):  # the others have no rule for vmap
            (gradient,) = torch.autograd.grad(vmap(loss)(weights, buffers, batch).sum(), weights)
        if exchange.all_reduce:
            gradient = gradient.mean(0).repeat(size, 1)
        norms = torch.linalg.vector_norm(gradient, dim=1, keepdim=True)
        weights.grad = gradient.mul_((training.max_norm / (norms + 1e-6)).clamp(max=1))
        optimizer.param_groups[0]["lr"] = rate
        if signs:
            optimizer.step()
            signs.exchange(step)
            continue
        fragment = fragments[step % exchange.fragments]
        early = difference(fragment, first) if exchange.overlap else None
        optimizer.step()
        fragment.add_(difference(fragment, first) if early is None else early, alpha=0.5)
        for source in later if step and not exchange.all_reduce else ():
            fragment.add_(difference(fragment, source), alpha=0.5)

    if signs:
        signs.exchange(None)
    nn.utils.vector_to_parameters(weights.detach().mean(0), named.values())
    for name, buffer in model.named_buffers():
        buffer.copy_(buffers[name][0] if exchange.all_reduce else buffers[name].double().mean(0))
    return signs.bits / len(training.rates) if signs else 0
