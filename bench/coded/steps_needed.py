# SPDX-License-Identifier: Apache-2.0
"""Counts the steps that each method takes to DDP's validation loss. One process simulates all machines.

The learning rate is constant after its warm-up, and a running average of the weights is evaluated. So one run gives
the loss after any number of steps.
"""

import argparse
import functools
import importlib
import itertools
import json
import sys
from collections.abc import Callable, Iterator

import torch
from recipe import (
    ACCUMULATED,
    DDP_STEPS,
    EXACT_STEPS,
    LOCAL_PERIODS,
    MACHINES,
    POWER_SGD_RANKS,
    ROOT,
    ROWS,
    STEPS_FILE,
    WIDTH,
)
from torch import Tensor, nn

sys.path.append(str(ROOT / "bench/quality"))
models = importlib.import_module("models")
Machines = importlib.import_module("coded").Machines
in_int8 = importlib.import_module("simulation").in_int8

RATE = 0.004
WARM_UP_STEPS = 30
AVERAGED_SHARE = 0.1  # Of the steps so far.
VALIDATION_ROWS = 256
EVALUATION_SPACING = 1.15
MAX_SAMPLES = 3  # Times DDP's.
Steps = Iterator[Tensor]  # A method yields its weights after each step.


class Replica:
    def __init__(self, seed: int, rate: float = RATE) -> None:
        torch.manual_seed(seed)
        self.model = models.gpt.GPT(width=WIDTH)
        self.weights = list(self.model.parameters())
        self.flat = nn.utils.parameters_to_vector(self.weights).detach()
        nn.utils.vector_to_parameters(self.flat, self.weights)  # They become views of it.
        self.optimizer = torch.optim.AdamW(self.weights, betas=(0.9, 0.95), weight_decay=0.1, fused=True)
        self._rates = (rate * min(1, step / WARM_UP_STEPS) for step in itertools.count(1))

    def gradients(self, rows: Tensor) -> list[Tensor]:
        return list(torch.autograd.grad(self.model(rows), self.weights))

    def update(self, gradients: list[Tensor], max_norm: float = 1) -> Tensor:
        for weight, gradient in zip(self.weights, gradients, strict=True):
            weight.grad = gradient.view_as(weight)
        nn.utils.clip_grad_norm_(self.weights, max_norm)
        self.optimizer.param_groups[0]["lr"] = next(self._rates)
        self.optimizer.step()
        return self.flat


def batches(seed: int, rows: int = MACHINES * ROWS) -> Iterator[Tensor]:
    for step in range(MAX_SAMPLES * DDP_STEPS * MACHINES * ROWS // rows):
        yield models.gpt.draw(models.text()[0], rows, seed * 10**6 + step)


def exact(seed: int, batch_factor: float = 1) -> Steps:
    """The learning rate grows with the root of the batch, as is usual for Adam."""
    replica = Replica(seed, RATE * batch_factor**0.5)
    for rows in batches(seed, round(MACHINES * ROWS * batch_factor)):
        yield replica.update(replica.gradients(rows))


def coded(seed: int, bits: int) -> Steps:
    replica = Replica(seed)
    machines = Machines(replica.weights, MACHINES, bits)
    for step, rows in enumerate(batches(seed), 1):
        if step <= EXACT_STEPS:
            yield replica.update(replica.gradients(rows))
            continue
        own = [nn.utils.parameters_to_vector(replica.gradients(each)) for each in rows.chunk(MACHINES)]
        mean = machines.mean(step - EXACT_STEPS, own).split([each.numel() for each in replica.weights])
        yield replica.update(mean, machines.noise.growth(replica.weights))
        machines.noise.correct_adam(replica.optimizer, replica.weights)


def power_sgd(seed: int, rank: int) -> Steps:
    """The method is linear, so it gives the same on the mean gradient as on the machines' own."""
    replica = Replica(seed)
    errors = {index: torch.zeros_like(each) for index, each in enumerate(replica.weights) if each.dim() == 2}
    rights = {index: torch.randn(error.shape[1], rank) for index, error in errors.items()}
    for step, rows in enumerate(batches(seed), 1):
        gradients = replica.gradients(rows)
        for index, error in errors.items() if step > EXACT_STEPS else ():
            error.add_(gradients[index])
            left = torch.linalg.qr(error @ torch.linalg.qr(rights[index]).Q).Q
            rights[index] = error.T @ left
            gradients[index] = left @ rights[index].T
            error.sub_(gradients[index])
        yield replica.update(gradients)


def local_sgd(seed: int, period: int) -> Steps:
    """The mean of a period's updates travels in int8 during the next period, and then replaces each machine's own."""
    replicas = [Replica(seed) for _ in range(MACHINES)]
    common = replicas[0].flat.clone()
    sent = [torch.zeros_like(common) for _ in replicas]
    mean = torch.zeros_like(common)
    for step, rows in enumerate(batches(seed), 1):
        total = torch.zeros_like(common)
        for replica, own in zip(replicas, rows.chunk(MACHINES), strict=True):
            total += replica.update(replica.gradients(own))
        if step % period == 0:
            common += mean
            for replica, update in zip(replicas, sent, strict=True):
                torch.sub(replica.flat.add_(mean).sub_(update), common, out=update)
            mean = in_int8(functools.reduce(torch.add, sent)[None] / MACHINES)[0]
        yield total / MACHINES


METHODS: dict[str, Callable[[int], Steps]] = {
    **{f"coded {bits}": functools.partial(coded, bits=bits) for bits in (1, 2, 4, 8)},
    **{f"PowerSGD {rank}": functools.partial(power_sgd, rank=rank) for rank in POWER_SGD_RANKS},
    **{f"local {period}": functools.partial(local_sgd, period=period) for period in LOCAL_PERIODS},
    "alone": functools.partial(exact, batch_factor=1 / MACHINES),
    "accumulated": functools.partial(exact, batch_factor=ACCUMULATED),
}


def averaged(steps: Steps) -> Steps:
    average = next(steps).clone()
    yield average
    for step, weights in enumerate(steps, 2):
        yield average.lerp_(weights, min(1, 1 / (AVERAGED_SHARE * step)))


@torch.no_grad()
def loss_of(weights: Tensor) -> float:
    model = models.gpt.GPT(width=WIDTH)
    nn.utils.vector_to_parameters(weights, model.parameters())
    rows = models.gpt.draw(models.text()[1], VALIDATION_ROWS, 0)
    return float(torch.stack([model(each) for each in rows.chunk(16)]).mean())


def steps_until(target: float, steps: Steps) -> float:
    """Interpolates between two evaluations. It returns infinity if the method does not get there."""
    last_step = 0
    last_loss = loss_of(Replica(0).flat)
    for step, weights in enumerate(averaged(steps), 1):
        if step < max(DDP_STEPS / ACCUMULATED, EVALUATION_SPACING * last_step):
            continue
        loss = loss_of(weights)
        if loss <= target:
            return last_step + (step - last_step) * (last_loss - target) / (last_loss - loss)
        last_step = step
        last_loss = loss
    return torch.inf


def main() -> None:
    parser = argparse.ArgumentParser(description=f"{__doc__} Runs that {STEPS_FILE} has are skipped.")
    parser.add_argument("--seeds", type=int, default=3)
    parser.add_argument("--methods", nargs="+", choices=METHODS, default=list(METHODS))
    args = parser.parse_args()
    torch.set_num_threads(1)
    results = json.loads(STEPS_FILE.read_text()) if STEPS_FILE.exists() else {}
    STEPS_FILE.parent.mkdir(parents=True, exist_ok=True)
    for seed in range(1, args.seeds + 1):
        found = results.setdefault(str(seed), {"DDP": DDP_STEPS})
        if "target" not in found:
            found["target"] = loss_of(next(itertools.islice(averaged(exact(seed)), DDP_STEPS - 1, None)))
        for name in args.methods:
            if name not in found:
                found[name] = steps_until(found["target"], METHODS[name](seed))
                STEPS_FILE.write_text(json.dumps(results, indent=1))
            print(f"seed {seed}, {name}: {found[name]:.0f} steps to {found['target']:.3f}", flush=True)


if __name__ == "__main__":
    main()
