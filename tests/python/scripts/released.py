# SPDX-License-Identifier: Apache-2.0
"""A script that every release can run: released.py RESULT. The checkpoints in ../releases are its, so it must stay."""

import json
import sys
from pathlib import Path

import torch
from torch import nn

import gossipgrad

torch.manual_seed(0)
x = torch.randn(32, 4)
model = nn.Sequential(nn.Linear(4, 6), nn.BatchNorm1d(6), nn.Linear(6, 3).requires_grad_(False), nn.Linear(3, 1))
model[0].register_parameter("bias", None)  # its gradient would be rounding noise, which Adam amplifies
optimizer = torch.optim.AdamW([p for p in model.parameters() if p.requires_grad], lr=0.05)
schedule = torch.optim.lr_scheduler.ExponentialLR(optimizer, 0.9)
job = gossipgrad.join(model, optimizer)
job.track(schedule)
loader = job.loader(torch.utils.data.TensorDataset(x, x.sum(1, keepdim=True)), batch_size=8, epochs=3, shuffle=False)
epochs = []
for epoch in job.epochs():
    epochs.append(epoch)
    for inputs, targets in loader:
        optimizer.zero_grad()
        nn.functional.mse_loss(model(inputs), targets).backward()
        optimizer.step()
        schedule.step()
job.finish()
values = torch.cat([tensor.flatten().float() for tensor in model.state_dict().values()])
Path(sys.argv[1]).write_text(json.dumps({"epochs": epochs, "values": values.tolist()}))
