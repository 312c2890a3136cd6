# SPDX-License-Identifier: Apache-2.0
"""Spoils the training under test as TEST_FAULT says, and leaves its oracle alone. test_comparisons.py sets it."""

import os

import torch
import torch.distributed as dist
from torch.optim.optimizer import register_optimizer_step_post_hook, register_optimizer_step_pre_hook

IS_JOB = "GOSSIPGRAD_LINK" in os.environ


def rank():
    return int(os.environ["GOSSIPGRAD_LOCAL_RANK"]) if IS_JOB else dist.get_rank()


def scale_losses(factor):
    backward = torch.Tensor.backward
    torch.Tensor.backward = lambda loss, *args, **kwargs: backward(loss * factor(), *args, **kwargs)


def scale_rates(optimizer, factor):
    for group in optimizer.param_groups:
        group["lr"] *= factor


match os.environ["TEST_FAULT"]:
    case "no-exchange" if not IS_JOB:  # All ranks copy rank 0. A job gets the algorithm `none` instead.
        scale_losses(lambda: dist.get_world_size() * (rank() == 0))
    case "dropped-share":
        scale_losses(lambda: rank() != 1)
    case "halved-steps":
        register_optimizer_step_pre_hook(lambda optimizer, *_: scale_rates(optimizer, 0.5))
        register_optimizer_step_post_hook(lambda optimizer, *_: scale_rates(optimizer, 2))
