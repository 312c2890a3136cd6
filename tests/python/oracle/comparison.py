# SPDX-License-Identifier: Apache-2.0
"""Compares what the workers have trained with the oracle: one process on the global batch.

tests/README.md gives the reasons for the tolerances.
"""

import math
from dataclasses import dataclass

import torch

from .programs import STEPS
from .tasks import FORBIDDEN
from .training import Training

# Of each part, as a share of the loss that the oracle has removed.
MAX_EXCESS_LOSS = 0.1
# A tensor's movement is its last value minus its first. These compare its norm and direction with the oracle's.
MOVEMENT_RATIOS = (2 / 3, 4 / 3)
MIN_COSINE = 0.9
# The distance of a replica from the final model, as a share of the oracle's movement of that part.
MAX_SPREAD = 0.1
# The oracle must remove so much of each part's first loss, or a share of its gain would be mere noise.
MIN_GAIN = 0.3
# Of an unused tensor's norm. A sum over 16 equal replicas rounds.
MAX_UNUSED_MOVEMENT = 16 * torch.finfo(torch.float32).eps
# A tensor's distance from the oracle's, as a share of its movement, where the arithmetic is DDP's.
MAX_ROUNDING_ERROR = 1e-3


@dataclass(frozen=True)
class Figure:
    kind: str
    subject: str
    value: float
    lowest: float = -math.inf
    highest: float = math.inf

    @property
    def is_tolerated(self):
        return self.lowest <= self.value <= self.highest  # NaN is not.

    def __str__(self):
        return f"{self.kind} of {self.subject}: {self.value:.3g} (allowed: {self.lowest:.3g} to {self.highest:.3g})"


def train_oracle(task):
    training = Training(task, range(task.program.workers))
    for step in range(STEPS):
        training.take_step(step)
    return training.weights()


def compare(task, oracle, final, replicas, is_exact=False):
    """Returns the figures for a job's `final` weights, and for its `replicas` before the final average.

    If the job `is_exact`, only rounding may part its weights from those of the `oracle`.
    """
    start = task.start.state_dict()
    first_losses, oracle_losses, losses = map(task.evaluate, (start, oracle, final))

    def difference(weights, others, names):
        """Skips the forbidden entries, whose weight decay would outweigh all that the others learn."""
        return torch.cat([(weights[name] - others[name])[start[name] > FORBIDDEN / 2] for name in names]).double()

    figures = []
    for part, module in task.start.items():
        names = [name for name, _ in module.named_parameters(prefix=part)]
        if part == "unused":
            moved = max(difference(weights, start, names).norm() for weights in (final, *replicas))
            size = torch.nn.utils.parameters_to_vector(module.parameters()).detach().norm()
            figures.append(Figure("relative change", part, float(moved / size), highest=MAX_UNUSED_MOVEMENT))
            continue
        gain = first_losses[part] - oracle_losses[part]
        excess = (losses[part] - oracle_losses[part]) / gain
        distances = torch.stack([difference(replica, final, names).norm() for replica in replicas])
        spread = float(distances.max() / difference(oracle, start, names).norm())
        figures.append(Figure("oracle's gain", part, gain / first_losses[part], lowest=MIN_GAIN))
        figures.append(Figure("excess loss", part, excess, highest=MAX_EXCESS_LOSS))
        figures.append(Figure("spread", part, spread, highest=MAX_SPREAD))
        for name in names:
            moved = difference(final, start, [name])
            expected = difference(oracle, start, [name])
            ratio = float(moved.norm() / expected.norm())
            cosine = float(moved @ expected / (moved.norm() * expected.norm()))
            figures.append(Figure("movement", name, ratio, *MOVEMENT_RATIOS))
            figures.append(Figure("cosine", name, cosine, lowest=MIN_COSINE))
            if is_exact:
                error = float((moved - expected).norm() / expected.norm())
                figures.append(Figure("error", name, error, highest=MAX_ROUNDING_ERROR))
    return figures
