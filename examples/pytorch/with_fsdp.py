# SPDX-License-Identifier: Apache-2.0
"""Shards the small GPT of gpt.py over the processes of each worker, and gossips between the workers.

ggctl local run --workers 2 --processes 2 --set model.output=gpt.safetensors -- python with_fsdp.py
"""

import pydoc_data.topics
from pathlib import Path

import torch
import torch.distributed as dist
from gpt import GPT, read
from torch.distributed.device_mesh import init_device_mesh
from torch.distributed.fsdp import fully_shard

import gossipgrad


def main() -> None:
    device = gossipgrad.select_device()
    dist.init_process_group("nccl" if device.type == "cuda" else "gloo")
    train, held_out = (rows.long() for rows in read(Path(pydoc_data.topics.__file__)))
    torch.manual_seed(1)
    model, mesh = GPT(), init_device_mesh(device.type, (dist.get_world_size(),))
    for part in (*model.blocks, model):
        fully_shard(part, mesh=mesh)
    optimizer = torch.optim.AdamW(model.parameters(), 3e-3)

    job = gossipgrad.join(model, optimizer)
    loader = job.loader(train, batch_size=4, global_batch=16, steps=100, round_steps=50)
    for _ in job.rounds():
        for batch in loader:
            loss = model(batch.to(device))
            (loss / loader.batches_in_step).backward()  # a worker with fewer or faster processes has more batches
            job.log(loss=loss)
            if loader.is_last_of_step:
                optimizer.step()
                optimizer.zero_grad()
        with torch.no_grad():
            job.log(val_loss=model(held_out.to(device)))
    job.finish()
    dist.destroy_process_group()


if __name__ == "__main__":
    main()
