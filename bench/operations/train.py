# SPDX-License-Identifier: Apache-2.0
"""Trains one square layer as a job, and then saves small files if it is asked to."""

import argparse
import os
import time
from pathlib import Path

import torch  # type: ignore[import-not-found]

import gossipgrad

BATCH = 32
FILE_BYTES = 4096

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--width", type=int, default=16)
parser.add_argument("--steps", type=int, default=1)
parser.add_argument("--files", type=int, default=0)
parser.add_argument("--mark", type=Path, help="gets the Unix time at which the save began")
options = parser.parse_args()

model = torch.nn.Linear(options.width, options.width)
optimizer = torch.optim.AdamW(model.parameters())
job = gossipgrad.join(model, optimizer)
for _ in job.steps(options.steps):
    model(torch.randn(BATCH, options.width)).square().mean().backward()
    optimizer.step()
    optimizer.zero_grad()
job.finish()

if options.files and job.is_writer:
    options.mark.write_text(str(time.time()))
    Path("save").mkdir()
    for number in range(options.files):
        Path("save", f"{number}.bin").write_bytes(os.urandom(FILE_BYTES))  # Equal files would be sent once.
