# SPDX-License-Identifier: Apache-2.0
"""Tells a program that has neither DDP nor FSDP2 what to switch to."""

from __future__ import annotations

import sys
import weakref

from torch.optim import Optimizer

from ..decision.optimizers import trained
from ..setting import refuse_plain_text, say

_STEPS = 4  # Of one optimizer. Loading a checkpoint takes a step before the first pass.


def _advice(optimizer: Optimizer) -> str:
    """Returns an empty text if gossipgrad.distributed has that task."""
    if any(hasattr(each, mark) for each in trained(optimizer) for mark in ("_is_flat_param", "_fsdp_flattened")):
        return "Switch from FSDP1 to FSDP2: fully_shard(), or fsdp_version: 2 in Accelerate"
    if getattr(sys.modules.get("deepspeed.comm.comm"), "cdb", None):
        return "Switch from DeepSpeed to FSDP2 (for ZeRO-2 and 3), or to DDP with ZeroRedundancyOptimizer"
    if "gossipgrad.distributed" in sys.modules:
        return ""
    return "For collectives of your own on gradients, call those of gossipgrad.distributed"


class Unserved:
    """Counts the steps of a program until `is_settled`, which is once it has a model or has taken enough of them."""

    def __init__(self) -> None:
        self.is_settled = False
        self._steps = weakref.WeakKeyDictionary[Optimizer, int]()

    def count_step(self, optimizer: Optimizer) -> None:
        if self.is_settled:
            return
        self._steps[optimizer] = self._steps.get(optimizer, 0) + 1
        self.is_settled = self._steps[optimizer] == _STEPS
        if self.is_settled and (advice := _advice(optimizer)):
            reason = f"neither DistributedDataParallel nor FSDP2 averages its gradients. {advice}"
            refuse_plain_text(reason)
            say(f"leaving this training as it is: {reason}")
