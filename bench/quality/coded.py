# SPDX-License-Identifier: Apache-2.0
"""Measures the loss of the coded all-reduce above the exact one, with the real kernels in one process.

Under ggrun it trains on the real ranks instead, and prints their loss.
"""

import argparse
import os
import statistics

import torch
import torch.distributed as dist
from models import FINE_TUNING, MODELS, Model, gpt
from torch import Tensor, nn

from gossipgrad._coded.mean import CodedMean, Place
from gossipgrad._coded.noise import Noise
from gossipgrad._coded.tiles import matrix_of
from gossipgrad._compression.decision.review import is_due

EXACT_STEPS = 2  # ggrun's first steps are DDP's.


class Machines:
    """Does for a model of one bucket what ggrun's ranks do."""

    def __init__(self, weights: list[nn.Parameter], count: int, bits: int) -> None:
        self.noise = Noise()
        self._weights = weights
        matrices = [matrix_of(each) for each in weights]
        self._ranks = [CodedMean(matrices, bits, Place(index, count), weights[0].device) for index in range(count)]
        for rank in self._ranks:
            rank.set_feedback(True)

    def mean(self, serial: int, gradients: list[Tensor]) -> Tensor:
        pairs = list(zip(self._ranks, gradients, strict=True))
        received = torch.stack([rank.encode(serial, own) for rank, own in pairs], 1)
        if len(received) > 1:  # The parts have owners.
            received = torch.stack([rank.answer(serial, received[i], own) for i, (rank, own) in enumerate(pairs)], 1)
        for rank, own in pairs if is_due(serial - 1) else pairs[:1]:  # All decode alike, but each measures its noise.
            rank.decode(serial, received[:1], own)
        if is_due(serial):
            sums = torch.tensor([rank.take_squares() for rank in self._ranks]).sum(0).tolist()
            for weight, row in zip(self._weights, sums, strict=True):
                self.noise.record(id(weight), *row)
        return gradients[0]


def train(task: Model, steps: int, replicas: int, bits: int | None, seed: int, muon: bool) -> float:
    """Returns the validation loss. Without bits, the mean is exact."""
    training = task.build(seed, [task.rate * gpt.schedule(step / steps) for step in range(steps)])
    model = training.model
    named = {name: each for name, each in model.named_parameters() if each.requires_grad}
    weights = list(named.values())
    hidden = [named.pop(name) for name, each in list(named.items()) if muon and "blocks" in name and each.dim() == 2]
    optimizers = [training.optimizer(list(named.values()))]
    if hidden:
        optimizers.append(torch.optim.Muon(hidden, adjust_lr_fn="match_rms_adamw"))
    machines = Machines(weights, replicas, bits or 8)

    def gradient(rows: Tensor) -> Tensor:
        return nn.utils.parameters_to_vector(torch.autograd.grad(model(rows), weights))

    for step, rate in enumerate(training.rates, 1):
        (rows,) = training.batches(step - 1)
        if bits and step > EXACT_STEPS:
            mean = machines.mean(step - EXACT_STEPS, [gradient(own) for own in rows.chunk(replicas)])
        else:
            mean = gradient(rows)
        for weight, own in zip(weights, torch.split(mean, [each.numel() for each in weights]), strict=True):
            weight.grad = own.view_as(weight)
        growth = machines.noise.growth(weights)
        nn.utils.clip_grad_norm_(weights, training.max_norm * growth)
        for optimizer in optimizers:
            optimizer.param_groups[0]["lr"] = rate
            optimizer.step()
            machines.noise.correct_adam(optimizer, weights)
    with torch.no_grad():
        return task.evaluate(model.eval())


def train_on_ranks(task: Model, steps: int, seed: int) -> float:
    """Is the same training as a plain DDP program."""
    training = task.build(seed, [task.rate * gpt.schedule(step / steps) for step in range(steps)])
    model = nn.parallel.DistributedDataParallel(training.model)
    optimizer = training.optimizer(list(model.parameters()))
    for step, rate in enumerate(training.rates):
        (rows,) = training.batches(step)
        optimizer.zero_grad()
        model(rows.chunk(dist.get_world_size())[dist.get_rank()]).backward()
        nn.utils.clip_grad_norm_(model.parameters(), training.max_norm)
        optimizer.param_groups[0]["lr"] = rate
        optimizer.step()
    with torch.no_grad():
        return task.evaluate(training.model.eval())


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--steps", type=int)
    parser.add_argument("--replicas", type=int, nargs="+", default=[8], choices=[2, 4, 8, 16, 32, 64])
    parser.add_argument("--bits", type=int, nargs="+", default=[1, 2], choices=[1, 2, 4, 8])
    parser.add_argument("--seeds", type=int, default=3)
    parser.add_argument("--muon", action="store_true")
    parser.add_argument("--fine-tune", action="store_true", help="train distilgpt2, which it downloads")
    args = parser.parse_args()
    torch.set_num_threads(1)
    task = FINE_TUNING if args.fine_tune else MODELS["transformer"]
    steps = args.steps or task.short_steps
    seeds = range(1, args.seeds + 1)
    if "RANK" in os.environ:
        dist.init_process_group("gloo")
        losses = [train_on_ranks(task, steps, seed) for seed in seeds]
        if dist.get_rank() == 0:
            print("real ranks:", *(f"{loss:.3f}" for loss in losses))
        return dist.destroy_process_group()
    print(f"untrained: {train(task, 0, 2, None, 1, args.muon):.3f}")
    exact = {seed: train(task, steps, 2, None, seed, args.muon) for seed in seeds}
    print("all-reduce:", *(f"{loss:.3f}" for loss in exact.values()), flush=True)
    for replicas in args.replicas:
        for bits in args.bits:
            above = [train(task, steps, replicas, bits, seed, args.muon) - loss for seed, loss in exact.items()]
            each = ", ".join(f"{loss:+.3f}" for loss in above)
            print(f"{replicas} replicas, {bits} bits: {statistics.mean(above):+.3f} ({each})", flush=True)


if __name__ == "__main__":
    main()
