# SPDX-License-Identifier: Apache-2.0
"""Measures what the trainings of unchanged.py and sharded.py cost on a GPU. It is run like them.

Their loops check each step on the host. These loops do not, so that each wait is torch's or gossipgrad's.
"""

import os
import sys
from unittest import mock

import devices
import torch
import torch.distributed as dist
import unchanged
from devices import DEVICE, mock_cuda, randn
from torch import nn
from torch.distributed.fsdp import MixedPrecisionPolicy, fully_shard

STEPS = 16
COUNTED_STEPS = 4  # These are the last. They lie between the reviews after 8 and 16 compressed steps.
LAYERS = 2


def network(depth=1, width=96):
    """Each of its inner layers has `depth` matrices and as many biases."""
    inner = [nn.Sequential(*(nn.Linear(width, width) for _ in range(depth)), nn.Tanh()) for _ in range(LAYERS)]
    return nn.Sequential(nn.Linear(16, width), *inner, nn.Linear(width, 4))


def shard(model, replicas=1, **options):
    shape = (replicas, dist.get_world_size() // replicas)
    mesh = dist.init_device_mesh(DEVICE, shape, mesh_dim_names=("replicate", "shard"))
    for layer in (*model[1:-1], model):
        fully_shard(layer, mesh=mesh if replicas > 1 else mesh["shard"], **options)
    return model


class Run(unchanged.Run):
    def __init__(self, *arguments, scales=False, activation_mb=0, busy_seconds=0, **options):
        super().__init__(*arguments, **options)
        self.optimizer = torch.optim.AdamW(self.model.parameters(), 1e-4, fused=scales or None)
        self.scaler = torch.amp.GradScaler(DEVICE, enabled=scales)
        self.batch = randn(4, 16, generator=self.data)
        self.activation_mb = activation_mb
        self.busy_seconds = busy_seconds
        self.counts = []

    def loss(self):
        """Also takes memory that stands for activations, until the backward pass has begun."""
        activations = [torch.empty(self.activation_mb * 10**6, dtype=torch.uint8, device=DEVICE)]
        mock_cuda.compute_for(self.busy_seconds)
        loss = (self.ddp(self.batch) - self.batch[:, :4]).square().mean()
        loss.register_hook(lambda _: activations.clear())
        return loss

    def step(self):
        self.optimizer.zero_grad()
        self.scaler.scale(self.loss()).backward()
        self.scaler.unscale_(self.optimizer)
        nn.utils.clip_grad_norm_(self.model.parameters(), 1)
        self.scaler.step(self.optimizer)
        self.scaler.update()

    def train(self, step=None, steps=STEPS):
        for _ in range(steps):
            before = devices.counts()
            (step or self.step)()
            self.counts.append(devices.counts() - before)
        return self

    def figure(self):
        free, total = torch.cuda.mem_get_info()
        peak_bytes = total - free - torch.cuda.memory_reserved() + torch.cuda.max_memory_reserved()
        most = {name: max(step[name] for step in self.counts[-COUNTED_STEPS:]) for name in devices.counts()}
        return {**most, "peak_mb": peak_bytes / 1e6}


def ddp():
    return Run(network(), bucket_cap_mb=0.02).train()


def ddp_with_a_planted_wait():
    def encode_and_wait(*arguments):
        torch.cuda.current_stream().synchronize()
        return encode(*arguments)

    from gossipgrad._coded import gpu

    encode = gpu.encode
    with mock.patch.object(gpu, "encode", encode_and_wait):
        return ddp()


def ddp_without_stream_waits():
    with mock.patch.multiple(torch.cuda.Stream, wait_stream=mock.DEFAULT, wait_event=mock.DEFAULT):
        return Run(network()).train(steps=4)


def ddp_with_64_buckets():
    return Run(network(depth=32, width=40), bucket_cap_mb=0.001, busy_seconds=0.2).train()


def grad_scaler():
    return Run(network(), scales=True).train()


def hsdp():
    return Run(network(), shard, replicas=2).train()


def fsdp():
    return Run(network(), shard).train()


def fsdp_with_many_tensors():
    return Run(network(depth=5), shard).train()


def fsdp_in_mixed_precision():
    return Run(network(), shard, mp_policy=MixedPrecisionPolicy(torch.bfloat16, torch.float32)).train()


def fsdp_with_the_copy_on_the_host():
    with mock.patch.dict(os.environ, GOSSIPGRAD_WEIGHT_COPY="host"):
        return fsdp()


def large(*wrap):
    run = Run(network(width=int(os.environ["WIDTH"])), *wrap, activation_mb=int(os.environ["ACTIVATION_MB"]))
    return run.train(steps=6)


def large_ddp():
    return large()


def ddp_that_resets_its_peak():
    """Its peak comes between two steps, as in an evaluation."""

    def step():
        run.step()
        torch.empty(int(os.environ["ACTIVATION_MB"]) * 10**6, dtype=torch.uint8, device=DEVICE)
        figures.append(Run.figure(run) if run.counts else None)
        torch.cuda.empty_cache()
        torch.cuda.reset_peak_memory_stats()

    figures = []
    run = Run(network())
    run.figure = figures.pop
    return run.train(step, 6)


def large_fsdp():
    return large(shard)


def beside_a_slow_compiler(*wrap):
    """Takes four steps while a compilation is held up, and then continues until all ranks compress."""

    def train_until(counter):
        for _ in range(100):
            least = torch.tensor(mock_cuda.count(counter), device=DEVICE)
            dist.all_reduce(least, dist.ReduceOp.MIN)
            if least:
                return
            run.train(steps=1)
        raise AssertionError(f"there are no {counter}")

    with mock_cuda.compiler.held():
        run = Run(network(), *wrap, busy_seconds=0.05)
        train_until("compilations")
        run.train(steps=4)
    train_until("codec_calls")
    return run.train(steps=2)


def ddp_beside_a_slow_compiler():
    return beside_a_slow_compiler()


def fsdp_beside_a_slow_compiler():
    return beside_a_slow_compiler(shard)


def ddp_with_compiled_kernels():
    run = Run(network()).train(steps=4)
    assert mock_cuda.count("compiled_launches") >= mock_cuda.count("codec_calls") > 0
    return run


if __name__ == "__main__":
    unchanged.run_cases([globals()[name] for name in sys.argv[2:]])
