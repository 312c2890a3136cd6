# SPDX-License-Identifier: Apache-2.0
"""All workers save to one directory with torch.distributed.checkpoint, and write down whose moments they load."""

import json
import os
import pathlib
import sys
import time

import torch
import torch.distributed.checkpoint as dcp
from torch import nn

import gossipgrad


class SlowPlanner(dcp.DefaultSavePlanner):
    """Rank 0 stalls in the middle of its save, and rank 1 begins its own then."""

    def resolve_data(self, write_item):
        if job.rank == 0 and write_item.index.fqn == "2.exp_avg":
            time.sleep(0.5)
        return super().resolve_data(write_item)


out = pathlib.Path(sys.argv[1])
model = nn.Sequential(*(nn.Linear(64, 64, bias=False) for _ in range(4)))
optimizer = torch.optim.Adam(model.parameters())
job = gossipgrad.join(model, optimizer)
for _ in job.steps(3):
    optimizer.zero_grad()
    model(torch.randn(8, 64)).square().mean().backward()
    optimizer.step()

states = optimizer.state_dict()["state"]
own = {f"{number}.{key}": state[key] for number, state in states.items() for key in ("exp_avg", "exp_avg_sq")}
by_rank = job.gather(own)


def save_and_find_owners(directory, **options):
    dcp.save(own, checkpoint_id=directory, **options)
    job.gather(None)
    loaded = {name: torch.empty_like(moment) for name, moment in own.items()}
    dcp.load(loaded, checkpoint_id=directory)
    return [rank for rank, moments in enumerate(by_rank) if any(loaded[name].equal(moments[name]) for name in own)]


time.sleep(0.2 * job.rank)
owners = {"no group": save_and_find_owners(out / "shared", planner=SlowPlanner())}
owners["own directory"] = save_and_find_owners(out / f"rank-{job.rank}")
os.environ["GLOO_SOCKET_IFNAME"] = "lo"
torch.distributed.init_process_group("gloo", f"file://{out}/store", rank=job.rank, world_size=job.size)
owners["one group"] = save_and_find_owners(out / "group")
torch.distributed.destroy_process_group()
(out / f"final-{job.rank}").write_text(json.dumps(owners))
