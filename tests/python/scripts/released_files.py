# SPDX-License-Identifier: Apache-2.0
"""A script that accumulates and saves files. The recorded clusters hold a job of it, so its results must stay."""

import json
import os
import time
from pathlib import Path

import torch
from torch import nn

import gossipgrad

torch.manual_seed(0)
x = torch.randn(64, 4)
model = nn.Linear(4, 1)
optimizer = torch.optim.SGD(model.parameters(), lr=0.02, momentum=0.9)
schedule = torch.optim.lr_scheduler.ExponentialLR(optimizer, 0.9)  # The job finds it without job.track.
job = gossipgrad.join(model, optimizer)
machine = os.environ.get("MACHINE", "alone")
first_machine = job.agree(machine)
data = torch.utils.data.TensorDataset(x, x.sum(1, keepdim=True))
loader = job.loader(data, batch_size=4, global_batch=8, epochs=3, shuffle=False)
for epoch in job.epochs():
    for inputs, targets in loader:
        (nn.functional.mse_loss(model(inputs), targets) / loader.batches_in_step).backward()
        if loader.is_last_of_step:
            optimizer.step()
            optimizer.zero_grad()
            schedule.step()
            time.sleep(float(os.environ.get("STEP_SECONDS", 0)))
    Path(f"epoch-{epoch}.txt").write_text(machine)
    print(f"saved epoch {epoch}", flush=True)
job.finish()
values = torch.nn.utils.parameters_to_vector(model.parameters()).tolist()
Path("result.json").write_text(json.dumps({"first_machine": first_machine, "values": values}))
