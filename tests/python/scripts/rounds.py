# SPDX-License-Identifier: Apache-2.0
"""Trains in rounds, and writes down what it has read and what it held at the end of each round."""

import json
import os
import signal
import sys

import torch

import gossipgrad

out, victim_step = sys.argv[1], int(sys.argv[2])
torch.manual_seed(int(os.environ["GOSSIPGRAD_LOCAL_RANK"]))
model = torch.nn.Sequential(torch.nn.Linear(1, 4), torch.nn.BatchNorm1d(4), torch.nn.Linear(4, 1))
optimizer = torch.optim.SGD(model.parameters(), lr=0.01)
job = gossipgrad.join(model, optimizer)
victim = job.is_writer and victim_step >= 0
loader = job.loader(range(1200), batch_size=4, global_batch=24, steps=50, round_steps=15)
with open(f"{out}/log-{os.getpid()}", "w", buffering=1) as log:
    for _ in job.rounds():
        for ids in loader:
            if victim and job.step >= victim_step:
                os.kill(os.getpid(), signal.SIGKILL)
            x = ids[:, None] / 1200
            ((model(x) - x).square().mean() / loader.batches_in_step).backward()
            if loader.is_last_of_step:
                optimizer.step()
                optimizer.zero_grad()
            print(json.dumps({"ids": ids.tolist()}), file=log)
        models = job.gather([tensor.tolist() for tensor in model.state_dict().values()])
        end = {"step": job.step, "equal": all(each == models[0] for each in models), "first": job.agree(job.rank)}
        if job.is_writer:
            print(json.dumps(end), file=log)
job.finish()
