# SPDX-License-Identifier: Apache-2.0
"""Trains on batches of any size, as the machines of a pool do, and repeats their steps in one process.

A sample's number is its place in DDP's order, so step S of DDP has the GLOBAL_BATCH numbers from S * GLOBAL_BATCH.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass

import torch
from torch import Tensor

from .pools import Pool
from .programs import GLOBAL_BATCH, STEPS
from .tasks import Task
from .training import Training

SAMPLES = STEPS * GLOBAL_BATCH
MAX_TOKENS = 7


@dataclass(frozen=True)
class Batch:
    """Is a machine's record of one batch.

    Attributes:
        step: job.step if the steps are constant, and otherwise job.local_step.
        workers: job.size.
    """

    machine: int
    step: int
    workers: int
    learning_rate: float
    samples: list[int]


def tokens_of(samples: Tensor) -> Tensor:
    return 1 + samples % MAX_TOKENS


def learning_rate_factor(step: float) -> float:
    return 1 - step / STEPS


class BatchTraining(Training):
    """Accumulates a step's gradient over batches.

    Attributes:
        before_update: Runs after the last backward pass of a step, and may change the gradients.
    """

    def __init__(self, task: Task) -> None:
        super().__init__(task, range(task.program.workers))
        self.before_update: Callable[[], None] = lambda: None
        self._is_last = True  # The latest batch has ended its step.
        self._is_trained = False

    def take_batch(self, step: int, samples: Tensor, reduce: Callable[[Tensor], Tensor], is_last: bool) -> None:
        """`reduce` makes the batch's loss of the samples' losses."""
        self._samples = samples
        self._reduce = reduce
        if self._is_last:
            self._is_trained = self._begin_step(step)
        self._is_last = is_last
        if self._is_trained and is_last:
            self._update(step)
        elif self._is_trained:
            self._compute_gradients(step)

    def _compute_gradients(self, step: int) -> Tensor:
        loss = super()._compute_gradients(step)
        if self._is_last:
            self.before_update()
        return loss

    def _batch_of(self, values: Tensor, step: int) -> Tensor:
        return values.flatten(0, 1)[self._samples]

    def _loss(self, outputs: dict[str, Tensor], step: int) -> Tensor:
        return self._reduce(self._errors(outputs, step))


def repeat_in_one_process(pool: Pool, task: Task, steps: dict[int, list[Batch]]) -> dict[str, Tensor]:
    """Returns the weights after one pass over all the samples of each step."""
    training = BatchTraining(task)
    for step, batches in sorted(steps.items()):
        samples = [torch.tensor(batch.samples) for batch in batches]
        weights = _sample_weights(pool.loss, samples)
        training.set_learning_rate(batches[0].learning_rate)
        training.take_batch(step, torch.cat(samples), weights.dot, is_last=True)
    return training.weights()


def _sample_weights(loss: str, batches: Sequence[Tensor]) -> Tensor:
    """Returns what each sample counts in its step. Under `token-mean`, a batch counts by its samples."""
    match loss:
        case "token-sum":
            weights = [tokens_of(batch) for batch in batches]
        case "token-mean":
            weights = [tokens_of(batch) * len(batch) / tokens_of(batch).sum() for batch in batches]
        case _:
            weights = [torch.ones(len(batch)) for batch in batches]
    return torch.cat(weights) / torch.cat(weights).sum()
