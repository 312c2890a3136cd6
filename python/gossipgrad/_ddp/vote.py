# SPDX-License-Identifier: Apache-2.0
"""What each rank tells the others at the end of a backward pass. All act on the same table of these."""

from __future__ import annotations

import time
from typing import NamedTuple

import torch

from .ranks import Ranks


class Vote(NamedTuple):
    has_obstacle: float
    has_failed: float  # its exchange
    is_outdated: float  # the program trains other parameters than at the takeover
    has_joined: float  # it has no more inputs
    asks_norm: float
    norm: float  # of the gradients; infinite after an overflow
    edit: float  # as in Exchange, as is the next
    view: float
    updates: float  # since the last vote
    seconds: float  # since the last vote that followed an update, as is the next
    waited: float


class Tally:
    """Attributes:
    low, high: the least and the greatest of each field.
    seconds: that this rank has waited for it.
    """

    def __init__(self, ranks: Ranks, own: Vote, sketch: list[float]) -> None:
        """On all ranks."""
        begin = time.monotonic()
        table = ranks.rows(torch.tensor([*own, *sketch], dtype=torch.float32))
        self.seconds = time.monotonic() - begin
        self.by_rank = [Vote(*row[: len(own)]) for row in table.tolist()]
        self.low, self.high = (Vote(*map(extreme, zip(*self.by_rank))) for extreme in (min, max))
        self.norms, self.sketches = table[:, Vote._fields.index("norm")], table[:, len(own) :]
