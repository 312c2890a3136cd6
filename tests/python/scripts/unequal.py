# SPDX-License-Identifier: Apache-2.0
"""Fits a line on workers of unequal speed, and writes down each batch and the final weights.

unequal.py OUT accumulating|told_length|loses_a_worker|loses_in_a_round|smaller_batches|own_data|slow_data SPEED,...
"""

import functools
import json
import os
import pathlib
import signal
import sys
import time

import torch

import gossipgrad

SAMPLES, GLOBAL_BATCH, EPOCHS = 600, 24, 2
SECONDS_PER_SAMPLE = 0.008


def make():
    """Returns the model, its optimizer and the data."""
    torch.manual_seed(0)
    model, inputs = torch.nn.Linear(4, 1), torch.randn(SAMPLES, 4)
    targets = inputs.sum(1, keepdim=True) + torch.randn(SAMPLES, 1)
    data = torch.utils.data.TensorDataset(torch.arange(SAMPLES), inputs, targets)
    return model, torch.optim.SGD(model.parameters(), lr=0.02, momentum=0.5), data


def load_slowly(samples, speed):
    time.sleep(2 * SECONDS_PER_SAMPLE * len(samples) / speed)
    return torch.utils.data.default_collate(samples)


def main(out, loop, speeds):
    model, optimizer, data = make()
    job = gossipgrad.join(model, optimizer)
    speed, records, ends, biases = float(speeds.split(",")[job.rank]), [], [], []

    def train(ids, inputs, targets, **more):
        time.sleep(0 if loop == "slow_data" else SECONDS_PER_SAMPLE * len(ids) / speed)
        ((model(inputs) - targets).square().mean() / job.batches_in_step).backward()
        records.append({"step": job.step, "ids": ids.tolist(), **more})

    def update():
        optimizer.step()
        optimizer.zero_grad()

    if loop == "own_data":
        for _ in job.steps(EPOCHS * SAMPLES // GLOBAL_BATCH, micro_batches=GLOBAL_BATCH // 2):
            for _ in range(job.batches_in_step):
                train(*data[torch.randint(SAMPLES, (2,))])
            update()
    else:
        sizes = {"batch_size": 5 if speed == 1 else 3, "global_batch": GLOBAL_BATCH}
        sizes = {"batch_size": 8} if loop == "smaller_batches" else sizes
        if loop == "slow_data":
            sizes |= {"batch_size": 24, "num_workers": 1, "collate_fn": functools.partial(load_slowly, speed=speed)}
        loader, loses = job.loader(data, epochs=EPOCHS, shuffle=False, **sizes), loop.startswith("loses")
        for epoch in job.rounds() if loop == "loses_in_a_round" else job.epochs():
            length = len(loader) if loses or loop == "told_length" else None
            for batch in loader:
                train(*batch, epoch=epoch, length=length)
                if loader.is_last_of_step:
                    update()
                if loses and (job.rank, job.step) == (2, 5):
                    os.kill(os.getpid(), signal.SIGKILL)
            ends.append(job.gather(job.step))
            biases.append(job.gather(model.bias.item()))
    job.finish()
    weights = torch.cat([model.weight[0], model.bias]).tolist()
    result = {"speed": speed, "batches": records, "ends": ends, "biases": biases, "weights": weights}
    pathlib.Path(out, f"worker-{os.getpid()}").write_text(json.dumps(result))


if __name__ == "__main__":
    main(*sys.argv[1:])
