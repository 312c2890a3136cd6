# SPDX-License-Identifier: Apache-2.0
"""Draws a pool of unequal machines from a seed, with the program and the loop that train on it."""

import dataclasses
import itertools
import random
from dataclasses import dataclass

from .programs import GLOBAL_BATCH, STEPS, Program, draw

EPOCHS = 2
# The sleep of a machine of speed 1 in a step with equal shares. It must outweigh the computing on shared cores.
STEP_SECONDS = 0.08
SPEEDS = (1, 0.55, 0.37, 0.25)
ALGORITHMS = ("gossip-grad", "allreduce")
# Each is an argument of job.loader() or job.steps(), except for `single`, whose steps have one batch.
STYLES = ("global_batch", "global_batch", "accumulate", "micro_batches", "single")
# train_in_pool.py defines the losses.
LOSSES = ("mean", "mean/constant", "sum", "token-mean", "token-sum")
CHANGES = (None, None, "join", "drain", "kill")
ACCUMULATED = 2  # The batches of a step with equal shares, under `accumulate` and `micro_batches`.


@dataclass(frozen=True)
class Pool:
    """Describes the machines of a job, and how its script gets its batches.

    Attributes:
        speeds: By machine. One more machine follows the program's workers, and trains only if it joins.
        batch_sizes: By machine, as `speeds`.
        loop: `epochs` or `rounds`, unless the style has no loader.
        schedule: The learning rate comes from a `scheduler` of torch, or from the job's `progress`.
        change: What happens to the members once the job has passed `change_step`.
        leaving: The machine that is drained or killed.
    """

    program: Program
    algorithm: str
    style: str
    loss: str
    speeds: tuple[float, ...]
    batch_sizes: tuple[int, ...]
    loop: str = "epochs"
    schedule: str = "scheduler"
    change: str | None = None
    change_step: int = STEPS // 4
    leaving: int = 0

    @property
    def seed(self) -> int:
        return self.program.seed

    @property
    def has_constant_steps(self) -> bool:
        return self.style != "single"

    @property
    def loses_samples(self) -> bool:
        """Tells whether a machine leaves with updates that the others may lack, so that they read its samples again."""
        return self.change == "kill" or (self.change == "drain" and self.algorithm != "allreduce")

    @property
    def is_exact(self) -> bool:
        """Tells whether the job must have DDP's arithmetic."""
        return self.algorithm == "allreduce" and not self.loses_samples

    def seconds_per_sample(self, machine: int) -> float:
        return STEP_SECONDS * self.program.workers / GLOBAL_BATCH / self.speeds[machine]

    def __str__(self) -> str:
        own = (f"{field.name}={getattr(self, field.name)}" for field in dataclasses.fields(self)[1:])
        return " ".join([str(self.program), *own])


def for_allreduce(program: Program) -> Program:
    """Removes what DDP cannot train either: a NaN, and gradients that a closure sets without backward()."""
    habits = tuple(habit for habit in program.habits if habit != "closure" or "torch.func" not in program.habits)
    return dataclasses.replace(program, nan_step=None, habits=habits)


def _amplifies_rounding(program: Program) -> bool:
    """Muon computes in bfloat16, a sign may flip, and a weight holds few bits of a small update."""
    has_few_bits = program.dtype == "bfloat16" or program.optimizer == "muon" or program.learning_rate < 1e-3
    return has_few_bits or "binary" in program.parts


def _losses_of(style: str, algorithm: str) -> tuple[str, ...]:
    """Returns the losses that suit a style. job.steps() asks for a mean, and a token sum for a constant step.

    A short single batch makes a sum smaller, which the oracle's mean follows only within the tolerances of gossip.
    """
    match style:
        case "accumulate":
            return *LOSSES, "mean/constant"  # Only this style has that one.
        case "global_batch":
            return "mean", "sum", "token-mean", "token-sum"
        case "single" if algorithm != "allreduce":
            return "mean", "sum", "token-mean"
    return "mean", "token-mean"


def draw_pool(seed: int) -> Pool:
    generator = random.Random(f"pool {seed}")
    algorithm = ALGORITHMS[seed % 2]
    programs = (draw(generator.randrange(2**20)) for _ in itertools.count())
    if algorithm == "allreduce":
        programs = map(for_allreduce, itertools.filterfalse(_amplifies_rounding, programs))
    program = next(programs)
    workers = generator.choice((4, 8))
    program = dataclasses.replace(program, seed=seed, workers=workers, skipped_by_one=(), nan_step=None, odd_rank=0)

    speeds = [max(SPEEDS), min(SPEEDS), *generator.choices(SPEEDS, k=workers - 2)]
    generator.shuffle(speeds)
    style = generator.choice(STYLES)
    even = GLOBAL_BATCH // workers
    if style == "global_batch":
        sizes = (5, even // 2, even // 2 + 3, even, 3 * even)
    elif style == "single":
        sizes = (even,)
    else:
        sizes = (even // ACCUMULATED,)
    pool = Pool(
        program,
        algorithm,
        style,
        loss=generator.choice(_losses_of(style, algorithm)),
        speeds=(*speeds, generator.choice(SPEEDS)),
        batch_sizes=tuple(generator.choices(sizes, k=workers + 1)),
        loop=generator.choice(("epochs", "rounds")),
        schedule=generator.choice(("scheduler", "progress")),
        change=generator.choice(CHANGES),
        change_step=generator.randrange(4, STEPS // 2),
        leaving=generator.randrange(workers),
    )
    # The job weighs a batch in its backward pass. Without one, it can neither tell a sum nor weigh batches apart.
    has_uneven_batches = pool.is_exact and style in ("global_batch", "accumulate")
    if has_uneven_batches or pool.loss not in ("mean", "token-mean"):
        habits = tuple(habit for habit in program.habits if habit != "torch.func")
        return dataclasses.replace(pool, program=dataclasses.replace(program, habits=habits))
    return pool
