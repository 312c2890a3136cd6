# SPDX-License-Identifier: Apache-2.0
"""Trains the program of DIRECTORY/pool.pickle as the machine ORACLE_MACHINE, with the documented calls only.

    train_in_pool.py DIRECTORY

It appends each batch to DIRECTORY/batches-MACHINE before it trains on it, and ends by writing DIRECTORY/MACHINE.pt.
"""

import dataclasses
import functools
import json
import os
import pickle
import sys
import time
from collections.abc import Iterator
from pathlib import Path

import torch
from torch import Tensor

import gossipgrad

sys.path.insert(0, str(Path(__file__).parents[1]))
from oracle.pool_training import SAMPLES, Batch, BatchTraining, learning_rate_factor, tokens_of
from oracle.pools import ACCUMULATED, EPOCHS, Pool
from oracle.programs import GLOBAL_BATCH, STEPS
from oracle.tasks import Task

# Added to each step while a change of members is due, so that the job does not end before it.
WAITING_SECONDS = 0.5


class FreshSamples(torch.utils.data.Sampler):
    """Gives each epoch samples of its own."""

    epoch = 0

    def set_epoch(self, epoch: int) -> None:
        self.epoch = epoch

    def __len__(self) -> int:
        return SAMPLES // EPOCHS

    def __iter__(self) -> Iterator[int]:
        return iter(range(self.epoch * len(self), (self.epoch + 1) * len(self)))


def loader_options(pool: Pool) -> dict[str, object]:
    """Overrides a guess only where docs/reference/script-rules.md#guesses says that the job cannot tell."""
    options: dict[str, object] = {}
    if pool.style == "global_batch":
        options["global_batch"] = GLOBAL_BATCH
    if pool.style == "accumulate":
        options["accumulate"] = ACCUMULATED
    if "torch.func" in pool.program.habits:  # Without a backward pass, batches_of() looks like a prefetcher.
        options["prefetched"] = 0
    # A scaled sum looks like a mean in a job's first batch, which matters where that has not the planned size.
    if pool.loss in ("sum", "token-sum") and pool.style == "global_batch":
        options["reduction"] = "sum"
    return options


def batches_of(job: gossipgrad.Job, pool: Pool, batch_size: int) -> Iterator[tuple[Tensor, int, bool]]:
    """Yields each batch with the number of batches that its loss is divided by, and whether it ends its step."""
    if pool.style == "micro_batches":
        generator = torch.Generator().manual_seed(job.seed)
        for _ in job.steps(STEPS, EPOCHS, micro_batches=GLOBAL_BATCH // batch_size):
            count = job.batches_in_step
            for number in range(count):
                yield torch.randint(SAMPLES, (batch_size,), generator=generator), count, number == count - 1
        return
    loader = job.loader(range(SAMPLES), batch_size, epochs=EPOCHS, sampler=FreshSamples(), **loader_options(pool))
    for _ in getattr(job, pool.loop)():
        for samples in loader:
            if pool.style == "single":
                yield samples, 1, True
            else:  # The job notices whether a script reads batches_in_step.
                divides = pool.loss in ("mean", "token-mean")
                yield samples, loader.batches_in_step if divides else 1, loader.is_last_of_step


def loss_of(pool: Pool, tokens: Tensor, batches_in_step: int, errors: Tensor) -> Tensor:
    """Is written as for DDP on the planned workers. A token sum is divided when the step's tokens are known."""
    match pool.loss:
        case "mean":
            return errors.mean() / batches_in_step
        case "mean/constant":
            return errors.mean() / ACCUMULATED
        case "token-mean":
            return (errors * tokens).sum() / tokens.sum() / batches_in_step
        case "sum":
            return errors.sum() / (GLOBAL_BATCH / pool.program.workers)
        case "token-sum":
            return (errors * tokens).sum() * pool.program.workers


class TokenCount:
    """Divides the gradients by the tokens that all workers have in the step, just before the update."""

    def __init__(self, job: gossipgrad.Job) -> None:
        self._job = job
        self.own = 0

    def divide(self, model: torch.nn.Module) -> None:
        total = sum(self._job.gather(self.own))
        for weight in model.parameters():
            if weight.grad is not None:
                weight.grad /= total


def main(directory: Path, machine: int) -> None:
    pool: Pool = pickle.loads((directory / "pool.pickle").read_bytes())
    training = BatchTraining(Task(pool.program))
    job = gossipgrad.join(training.model, training.optimizers)
    scheduled = training.optimizers if pool.schedule == "scheduler" else []
    schedulers = [torch.optim.lr_scheduler.LambdaLR(optimizer, learning_rate_factor) for optimizer in scheduled]
    tokens = TokenCount(job)
    if pool.loss == "token-sum":
        training.before_update = functools.partial(tokens.divide, training.model)

    with (directory / f"batches-{machine}").open("a", buffering=1) as record:
        for samples, batches_in_step, is_last in batches_of(job, pool, pool.batch_sizes[machine]):
            step = job.step if pool.has_constant_steps else job.local_step
            if not schedulers:
                training.set_learning_rate(pool.program.learning_rate * learning_rate_factor(job.progress * STEPS))
            batch = Batch(machine, step, job.size, training.optimizers[0].param_groups[0]["lr"], samples.tolist())
            print(json.dumps(dataclasses.asdict(batch)), file=record)
            time.sleep(len(samples) * pool.seconds_per_sample(machine))
            if is_last and pool.change and step > pool.change_step and job.size == pool.program.workers:
                time.sleep(WAITING_SECONDS)
            tokens.own += int(tokens_of(samples).sum())
            reduce = functools.partial(loss_of, pool, tokens_of(samples), batches_in_step)
            training.take_batch(step, samples, reduce, is_last)
            if is_last:
                tokens.own = 0
                replica = training.weights()
                for scheduler in schedulers:
                    scheduler.step()
    job.finish()
    results = {"replica": replica, "final": training.weights()}
    results |= {"changes": training.witness.changes, "hooked_copies": training.hooked_copies}
    torch.save(results, directory / f"{machine}.pt")


if __name__ == "__main__":
    main(Path(sys.argv[1]), int(os.environ["ORACLE_MACHINE"]))
