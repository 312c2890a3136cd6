# SPDX-License-Identifier: Apache-2.0
"""group.py OUT KINDS DTYPE EPOCHS WIDTH: worker k wraps its model as the k-th of KINDS says: plain, ddp or fsdp.

The kind `offloaded` is FSDP with its shards on the host.
"""

import json
import os
import sys
import time

import torch
import torch.distributed as dist
from torch import nn
from torch.distributed.device_mesh import init_device_mesh
from torch.distributed.fsdp import CPUOffloadPolicy, OffloadPolicy, fully_shard

import gossipgrad

out, kinds, dtype, epochs = sys.argv[1], sys.argv[2].split(","), getattr(torch, sys.argv[3]), int(sys.argv[4])
worker = int(os.environ.get("GOSSIPGRAD_LOCAL_RANK", 0))
kind = kinds[worker % len(kinds)]


def note(*values):
    with open(f"{out}/notes-{os.getpid()}", "a") as file:
        print(json.dumps(values), file=file)


device = gossipgrad.select_device()
torch.manual_seed(0)
x = torch.randn(240, 16).to(device, dtype)
y = (x @ torch.randn(16, 2).to(device, dtype) / 4).tanh()
torch.manual_seed(worker)
# An odd number of rows splits unevenly, and 2 rows leave a third process an empty shard.
width = int(sys.argv[5])
model = nn.Sequential(nn.Linear(16, width), nn.Tanh(), nn.Linear(width, 2)).to(device, dtype)
model[0].bias.requires_grad_(False)
if kind != "plain":
    dist.init_process_group("nccl" if device.type == "cuda" else "gloo")
if kind in ("fsdp", "offloaded"):
    policy = CPUOffloadPolicy() if kind == "offloaded" else OffloadPolicy()
    for layer in (model[0], model):
        fully_shard(layer, mesh=init_device_mesh(device.type, (dist.get_world_size(),)), offload_policy=policy)
elif kind == "ddp":
    model = nn.parallel.DistributedDataParallel(model)
optimizer = torch.optim.AdamW(model.parameters(), 0.01)
job = gossipgrad.join(model, optimizer)
loader = job.loader(range(len(x)), 12 if kind == "plain" else 6, epochs=epochs)
for epoch in job.rounds():
    for ids in loader:
        ((model(x[ids]) - y[ids]).square().mean() / loader.batches_in_step).backward()
        note("read", epoch, *ids.tolist())
        if loader.is_last_of_step:
            optimizer.step()
            optimizer.zero_grad()
            time.sleep(0.3 * os.path.exists(f"{out}/slow"))
    with torch.no_grad():
        loss = job.agree((model(x) - y).square().mean().item())
    if job.is_writer:
        job.log(loss=loss)
        note("evaluated", epoch, loss)
job.finish()
with torch.no_grad():
    note("final", *model(x[:8]).flatten().tolist())
if kind != "plain":
    dist.destroy_process_group()
