# SPDX-License-Identifier: Apache-2.0
"""Keeps a mix from the weights of an optimizer until that has stepped too.

In a GAN, the discriminator's update may come between the generator's forward and backward pass.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Sequence
from typing import Any

import torch
from torch import Tensor

from .._base.dtensor import shard


def weights_of(optimizer: Any) -> Iterator[Tensor]:
    return (weight for group in optimizer.param_groups for weight in group["params"])


@torch.no_grad()
def _values(weight: Tensor) -> Tensor:
    """A write through this does not invalidate a backward pass that has saved the weight."""
    values: Tensor = shard(weight).data
    return values


class HeldBackMix:
    def __init__(self) -> None:
        self._changes: dict[int, Tensor] = {}  # by the weight's id

    @contextlib.contextmanager
    def holding(self, weights: Sequence[Tensor]) -> Iterator[None]:
        """Takes what the block adds to these weights out of them again."""
        before = {id(weight): (_values(weight), _values(weight).clone()) for weight in weights if weight.requires_grad}
        yield
        for key, (values, old) in before.items():
            self._changes[key] = values - old
            values.copy_(old)

    def release(self, optimizer: Any) -> None:
        for weight in weights_of(optimizer) if self._changes else ():
            if (change := self._changes.pop(id(weight), None)) is not None:
                _values(weight).add_(change)

    def drop(self) -> None:
        """Call at the end of a step. The next mix finds the same differences again."""
        self._changes.clear()
