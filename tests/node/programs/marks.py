# SPDX-License-Identifier: Apache-2.0
"""Trains one weight for each sample, for one epoch. A weight stays 0 unless its sample has reached the final model.

Every step adds a line to DIRECTORY/HOST.steps, and takes 0.1 s until DIRECTORY/hurry exists.
"""

import pathlib
import socket
import sys
import time

import torch

import gossipgrad

SAMPLES = 64_000
directory = pathlib.Path(sys.argv[1])
model = torch.nn.Embedding.from_pretrained(torch.zeros(SAMPLES, 1), freeze=False)
optimizer = torch.optim.SGD(model.parameters(), lr=1)
job = gossipgrad.join(model, optimizer)
loader = job.loader(range(SAMPLES), batch_size=32, epochs=1)
with open(directory / f"{socket.gethostname()}.steps", "a", buffering=1) as record:
    for _ in job.epochs():
        for samples in loader:
            optimizer.zero_grad()
            (-model(samples).sum()).backward()
            if not (directory / "hurry").exists():
                time.sleep(0.1)
            optimizer.step()
            print(time.time(), job.size, len(samples), file=record)
job.finish()
