# SPDX-License-Identifier: Apache-2.0
"""A DDP program that needs only torch, not even NumPy. It fails unless all ranks learn the same good weights."""

import time

import torch
import torch.distributed as dist

dist.init_process_group("gloo")
torch.manual_seed(0)
teacher, student = torch.nn.Linear(128, 128), torch.nn.Linear(128, 128)
model = torch.nn.parallel.DistributedDataParallel(student)
optimizer = torch.optim.Adam(model.parameters(), lr=0.005)
torch.manual_seed(1 + dist.get_rank())
losses = []
for inputs in torch.randn(100, 64, 128):
    optimizer.zero_grad()
    loss = (model(inputs) - teacher(inputs).detach()).square().mean()
    loss.backward()
    optimizer.step()
    losses.append(loss.item())
assert losses[-1] < losses[0] / 20, losses

of_rank_0 = student.weight.detach().clone()
dist.broadcast(of_rank_0, 0)
assert torch.equal(student.weight, of_rank_0)
# Torch 2.4 deadlocks if a group ends while its thread waits for the GIL to free the last collective's tensors.
time.sleep(0.2)
dist.destroy_process_group()
