# SPDX-License-Identifier: Apache-2.0
"""Names the missing line at the first update of a Trainer that a worker has started without its adapter.

It only prints, since a script may train something by itself before it joins. gossipgrad.pth imports this module for a
script that never imports the package.
"""

import os
import sys
import traceback

import torch
from torch.optim.optimizer import register_optimizer_step_pre_hook

_LIGHTNING = ("lightning.pytorch.trainer.trainer", "pytorch_lightning.trainer.trainer")
_REMEDIES = dict.fromkeys(_LIGHTNING, "pass `strategy=gossipgrad.lightning.Strategy()` to it")
_REMEDIES["transformers.trainer"] = "call `gossipgrad.transformers.prepare(trainer)` before train()"


def _tell(*_: object) -> None:
    if not is_outside_job or torch.compiler.is_compiling():
        return
    for frame, _line in reversed(list(traceback.walk_stack(sys._getframe()))):
        if remedy := _REMEDIES.get(frame.f_globals.get("__name__", "")):
            _REMEDIES.clear()  # once is enough
            print(f"\ngossipgrad: this model trains alone, outside the job. To join, {remedy}", file=sys.stderr)


def expect_accelerate() -> None:
    """Call when Accelerate shares out its loaders. Otherwise a script may use it beside gossipgrad.join()."""
    _REMEDIES["accelerate.optimizer"] = "pass it to `gossipgrad.accelerate.prepare()`"


is_outside_job = True  # the session keeps it up
if "GOSSIPGRAD_FD" in os.environ and "GOSSIPGRAD_DDP_JOB" not in os.environ:
    register_optimizer_step_pre_hook(_tell)
