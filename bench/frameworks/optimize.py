# SPDX-License-Identifier: Apache-2.0
"""optimize.py RESULT ddp|job|uncorrected: the held-out loss of a small byte model under several optimizers."""

import copy
import json
import sys
from pathlib import Path
from typing import Any

import schedulefree  # type: ignore[import-not-found]
import torch
from torch import nn

import gossipgrad

STEPS, BATCH, CONTEXT, WARM_UP = 400, 128, 8, 20
OPTIMIZERS: dict[str, Any] = {
    "Adafactor": lambda weights: torch.optim.Adafactor(weights, 0.04),
    "RMSprop": lambda weights: torch.optim.RMSprop(weights, 0.004),
    "Adam without momentum": lambda weights: torch.optim.Adam(weights, 0.008, betas=(0.0, 0.99)),
    "Schedule-Free AdamW": lambda weights: schedulefree.AdamWScheduleFree(weights, 0.016, warmup_steps=WARM_UP),
}


def loss_of(net: nn.Module, windows: torch.Tensor) -> Any:
    return nn.functional.cross_entropy(net(windows[:, :-1]), windows[:, -1])


torch.manual_seed(0)
text = b"".join(path.read_bytes() for path in sorted(Path("/usr/share/common-licenses").iterdir()))
windows = torch.tensor(list(text)).clamp(max=127).unfold(0, CONTEXT + 1, 1)[torch.randperm(len(text) - CONTEXT)]
first = nn.Sequential(nn.Embedding(128, 12), nn.Flatten(), nn.Linear(12 * CONTEXT, 96), nn.GELU(), nn.Linear(96, 128))
nets = nn.ModuleList(copy.deepcopy(first) for _ in OPTIMIZERS)
*scheduled, free = optimizers = [make(net.parameters()) for make, net in zip(OPTIMIZERS.values(), nets, strict=True)]
job = gossipgrad.join(nets, optimizers, adam_correction=sys.argv[2] == "job")
free.train()
for batch in job.loader(windows[: STEPS * BATCH], BATCH // job.size):
    for each in scheduled:
        each.param_groups[0]["lr"] = each.defaults["lr"] * min(1, (job.step + 1) / WARM_UP, 2 - 2 * job.progress)
    for net, optimizer in zip(nets, optimizers, strict=True):
        optimizer.zero_grad()
        loss_of(net, batch).backward()
        optimizer.step()
job.finish()
free.eval()
if job.is_writer:
    losses = {name: loss_of(net, windows[-8000:]).item() for name, net in zip(OPTIMIZERS, nets, strict=True)}
    Path(sys.argv[1]).write_text(json.dumps(losses))
