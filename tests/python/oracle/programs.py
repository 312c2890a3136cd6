# SPDX-License-Identifier: Apache-2.0
"""Draws a training program from a seed. The same seed gives the same program in every process."""

import random
from dataclasses import dataclass, fields

STEPS = 64
GLOBAL_BATCH = 128

OPTIMIZERS = ("sgd", "sgd-momentum", "adam", "adam", "adamw", "adamw", "muon", "rmsprop")
LEARNING_RATES = (1e-6, 1e-5, 1e-4, 1e-3, 1e-2)
# Every model also has the part `dense`. tasks.py defines the parts, and training.py the habits.
PARTS = ("rows", "columns", "experts", "periodic", "unused", "forbidden", "outlier", "tiny", "binary")
HABITS = ("clamp", "two-passes", "torch.func", "deepcopy", "closure")


@dataclass(frozen=True)
class Program:
    """Describes one training.

    Attributes:
        skipped_by_all: The steps in which no worker calls backward() or optimizer.step().
        skipped_by_one: The steps that only the worker `odd_rank` skips.
        nan_step: The step in which one value of the gradient of `odd_rank` is NaN, if any.
        kept_mix: Spoils a program with plain SGD: the workers keep only this share of each mix.
        kept_update: Spoils a program: the workers multiply each update by this.
    """

    seed: int
    workers: int
    optimizer: str
    learning_rate: float
    dtype: str = "float32"
    parts: tuple[str, ...] = ()
    habits: tuple[str, ...] = ()
    skipped_by_all: tuple[int, ...] = ()
    skipped_by_one: tuple[int, ...] = ()
    nan_step: int | None = None
    odd_rank: int = 0
    kept_mix: float = 1
    kept_update: float = 1

    def __str__(self):
        """Names only the fields that differ from their defaults."""
        changed = [field.name for field in fields(self)[1:] if getattr(self, field.name) != field.default]
        return " ".join(f"{name}={getattr(self, name)}" for name in changed)


def draw(seed):
    generator = random.Random(seed)

    def some_steps(probability):
        steps = sorted(generator.sample(range(STEPS), 4))
        return tuple(steps) if generator.random() < probability else ()

    workers = 16 if seed % 10 == 9 else 8
    optimizer = generator.choice(OPTIMIZERS)
    learning_rate = generator.choice(LEARNING_RATES)
    dtype = "bfloat16" if generator.random() < 0.2 else "float32"
    if dtype == "bfloat16":  # One process would round smaller updates away.
        learning_rate = max(LEARNING_RATES)
    if optimizer == "rmsprop":  # Its first steps are ten times the learning rate.
        learning_rate = min(learning_rate, 3e-3)
    return Program(
        seed,
        workers,
        optimizer,
        learning_rate,
        dtype,
        parts=tuple(sorted(generator.sample(PARTS, 2))),
        habits=tuple(habit for habit in HABITS if generator.random() < 0.2),
        skipped_by_all=some_steps(0.15),
        skipped_by_one=some_steps(0.15),
        nan_step=generator.randrange(4, STEPS // 4) if generator.random() < 0.1 else None,
        odd_rank=generator.randrange(workers),
    )
