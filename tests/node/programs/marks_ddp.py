# SPDX-License-Identifier: Apache-2.0
"""Has the model, the pace and the records of marks.py, as a plain DDP program:   marks_ddp.py DIRECTORY CHECKPOINTS

It saves every ten steps, resumes from that, and writes the final weights to marks.json.
"""

import json
import pathlib
import socket
import sys
import time

import torch
import torch.distributed as dist

SAMPLES = 64_000
directory = pathlib.Path(sys.argv[1])
checkpoint = pathlib.Path(sys.argv[2]) / "last.pt"
dist.init_process_group("gloo")
rank = dist.get_rank()
size = dist.get_world_size()
state = torch.load(checkpoint) if checkpoint.exists() else {"read": 0, "weight": torch.zeros(SAMPLES, 1)}
table = torch.nn.Embedding.from_pretrained(state["weight"], freeze=False)
model = torch.nn.parallel.DistributedDataParallel(table)
optimizer = torch.optim.SGD(model.parameters(), lr=1)
with open(directory / f"{socket.gethostname()}.steps", "a", buffering=1) as record:
    for step, batch in enumerate(torch.arange(state["read"], SAMPLES).split(32 * size), start=1):
        samples = batch[rank::size]
        optimizer.zero_grad()
        (-model(samples).sum()).backward()
        if not (directory / "hurry").exists():
            time.sleep(0.1)
        optimizer.step()
        print(time.time(), size, len(samples), file=record)
        if rank == 0 and step % 10 == 0:
            checkpoint.parent.mkdir(exist_ok=True)
            torch.save({"read": int(batch[-1]) + 1, "weight": table.weight.data}, checkpoint.with_suffix(".new"))
            checkpoint.with_suffix(".new").rename(checkpoint)
if rank == 0:
    pathlib.Path("marks.json").write_text(json.dumps(table.weight.flatten().tolist()))
dist.destroy_process_group()
