# SPDX-License-Identifier: Apache-2.0
"""Finds models that consist in good part of rarely used rows, such as embeddings.

An adaptive optimizer moves such a row as under DDP only if fresh partners mix its moments. python/README.md#adam has
the reason.
"""

from __future__ import annotations

from typing import Any

import torch

from .._base.dtensor import shard
from .hooks import register_first_post_hook

LINEAR = (torch.optim.SGD, torch.optim.ASGD)  # The mean of their updates is the update of the mean gradient.
_MAX_USED = 0.25  # of a tensor's values, in one batch
# The transformers of docs/benchmarks/quality.md#sign-mean lie on either side of this share of the parameters.
_MIN_SHARE = 0.2
_LOOKS = (1, 2, 4, 8)  # A layer that begins at zero hides the gradients of others for some updates.


@torch.no_grad()
def rare_share(optimizer: Any) -> float:
    """Returns the share of its parameters that lie in matrices with a gradient for few values. Waits for the device."""
    weights = [weight for group in optimizer.param_groups for weight in group["params"] if weight.requires_grad]
    gradients = [shard(weight.grad) for weight in weights if weight.grad is not None and not weight.grad.is_sparse]
    matrices = [gradient for gradient in gradients if gradient.dim() > 1]
    rare = sum(each.numel() for each in matrices if 0 < each.count_nonzero() < _MAX_USED * each.numel())
    return rare / max(1, sum(shard(weight).numel() for weight in weights))


class RareRows:
    """Looks at the gradients of the first updates of each optimizer.

    Attributes:
        are_many: an adaptive optimizer has so many that the job should keep its fresh partners.
    """

    def __init__(self) -> None:
        self.are_many = False

    def watch(self, optimizer: torch.optim.Optimizer) -> None:
        updates = 0

        def look(optimizer: Any, *_: object) -> None:
            nonlocal updates
            updates += 1
            if updates in _LOOKS and not self.are_many:
                self.are_many = rare_share(optimizer) > _MIN_SHARE

        if not isinstance(optimizer, LINEAR):
            register_first_post_hook(optimizer, look)
