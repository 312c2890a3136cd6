# SPDX-License-Identifier: Apache-2.0
"""Programs that ggrun leaves as they are. The arguments and the output are those of unchanged.py."""

import sys

import torch
import torch.distributed as dist
from unchanged import Run, run_cases

STEPS = 8


def fsdp1(**options):
    from torch.distributed.fsdp import FullyShardedDataParallel

    run = Run(wrap=FullyShardedDataParallel, device_id=torch.device("cpu"), **options)
    for _ in range(STEPS):
        run.step()
    return run


def fsdp1_with_original_parameters():
    return fsdp1(use_orig_params=True)


def zero2(stage=2):
    import deepspeed

    deepspeed.ops.__compatible_ops__["deepspeed_shm_comm"] = False  # It would be compiled first.
    run = Run(wrap=lambda model: model)
    sizes = dict.fromkeys(["reduce_bucket_size", "allgather_bucket_size"], 100_000)
    config = {"train_micro_batch_size_per_gpu": 16, "zero_optimization": {"stage": stage, **sizes}}
    run.ddp, *_ = deepspeed.initialize(model=run.model, optimizer=run.optimizer, config=config)
    for _ in range(STEPS):
        run.ddp.backward(run.loss())
        run.ddp.step()
    weights = torch.cat([deepspeed.utils.safe_get_full_fp32_param(each).flatten() for each in run.model.parameters()])
    run.weights = weights.detach
    return run


def zero3():
    return zero2(stage=3)


def torchs_collectives():
    def step():
        run.backward()
        for each in run.model.parameters():
            dist.all_reduce(each.grad)
        run.optimizer.step()

    run = Run(wrap=lambda model: model)
    return run.train(step, STEPS)


if __name__ == "__main__":
    run_cases([globals()[name] for name in sys.argv[2:]])
