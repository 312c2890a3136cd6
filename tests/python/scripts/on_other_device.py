# SPDX-License-Identifier: Apache-2.0
"""on_other_device.py DIRECTORY WAY: trains on a GPU, and fails if a tensor leaves it."""

import gc
import json
import os
import signal
import sys
import time
from pathlib import Path

import devices
import job_gpu
import torch
import torch.distributed as dist
from torch.utils.data import DataLoader

import gossipgrad

OUT, WAY = Path(sys.argv[1]), sys.argv[2]
if WAY in ("accelerate", "transformers", "folds"):
    import accelerate
    from transformers import Trainer, TrainingArguments

    import gossipgrad.accelerate
    import gossipgrad.transformers
elif WAY != "group":
    import lightning.pytorch as pl

    import gossipgrad.lightning

DEVICE = job_gpu.select()
torch.manual_seed(0)
X = torch.randn(128, 32)
net = torch.nn.Linear(32, 32, bias=False).to(DEVICE)
optimizer = torch.optim.SGD(net.parameters(), 2.0)


def loss_of(batch):
    return (net(batch) - batch).square().mean()


class Average:
    """Keeps the tensors that it is given."""

    def __init__(self):
        self.values = {"weight": net.weight.detach().clone()}

    def state_dict(self):
        return self.values

    def load_state_dict(self, values):
        self.values = values

    def update(self, is_main):
        assert self.values["weight"].device == DEVICE
        self.values["weight"].lerp_(net.weight.detach(), 0.1 * is_main)


def group():
    dist.init_process_group("nccl")
    job = gossipgrad.join(net, optimizer)
    job.track(average := Average())
    loader = job.loader(X, 2, epochs=3)
    for _ in job.rounds():
        for batch in loader:
            optimizer.zero_grad()
            loss_of(batch.to(DEVICE)).backward()
            dist.all_reduce(net.weight.grad.div_(dist.get_world_size()))
            optimizer.step()
            average.update(job.is_writer)
        with torch.inference_mode():
            assert job.agree(loss_of(X.to(DEVICE))).device == DEVICE
    job.finish()
    dist.destroy_process_group()


def with_accelerate():
    accelerator = accelerate.Accelerator()
    accelerator.register_for_checkpointing(average := Average())
    parts = net, optimizer, DataLoader(X, 4), DataLoader(X[:10], 4)
    _, stepper, loader, held_out = gossipgrad.accelerate.prepare(accelerator, *parts, epochs=3)
    for _ in loader.epochs():
        for batch in loader:
            stepper.zero_grad()
            accelerator.backward(loss_of(batch))
            stepper.step()
            average.update(accelerator.is_main_process)
        assert torch.cat([accelerator.gather_for_metrics(rows) for rows in held_out]).equal(X[:10].to(DEVICE))
    accelerator.end_training()


def folds():
    """Trains a new model three times, and returns what the later trainings have left behind."""
    accelerator = accelerate.Accelerator()
    held_bytes = []
    for _ in range(3):
        model = torch.nn.Linear(32, 4096)
        parts = model, torch.optim.SGD(model.parameters(), 0.1), DataLoader(X, 16)
        model, stepper, loader = gossipgrad.accelerate.prepare(accelerator, *parts, epochs=1)
        for _ in loader.epochs():
            for batch in loader:
                accelerator.backward(model(batch).square().mean())
                stepper.step()
                stepper.zero_grad()
        accelerator.free_memory()
        gc.collect()
        held_bytes.append(torch.cuda.memory_allocated())
    accelerator.end_training()
    added_models = round((held_bytes[-1] - held_bytes[0]) / model.weight.nbytes)
    return {"added_models": added_models, "registered_bytes": devices.counts()["registered_bytes"]}


class Graphs:
    """A batch that only its own to() can move."""

    def __init__(self, rows):
        self.rows = torch.stack(list(rows))

    def to(self, device, non_blocking=False):
        return Graphs(self.rows.to(device))


def with_transformers():
    class Own(Trainer):
        def compute_loss(self, model, inputs, **_):
            return loss_of(inputs["graphs"].rows)

    settings = {"save_strategy": "no", "lr_scheduler_type": "constant", "remove_unused_columns": False}
    args = TrainingArguments(
        OUT, per_device_train_batch_size=4, dataloader_pin_memory=False, logging_steps=5, **settings
    )
    trainer = Own(net, args, lambda rows: {"graphs": Graphs(rows)}, list(X), optimizers=(optimizer, None))
    gossipgrad.transformers.prepare(trainer).train()


def with_lightning():
    class Module(pl.LightningModule):
        def __init__(self):
            super().__init__()
            self.net = net

        def training_step(self, batch, index):
            if WAY == "preempted" and index == 4:  # within an accumulation
                with open(f"/proc/{os.getppid()}/stat") as supervisor:
                    os.kill(int(supervisor.read().split()[3]), signal.SIGTERM)
                time.sleep(1)
            return loss_of(batch)

        def validation_step(self, batch):
            self.log("score", loss_of(batch), sync_dist=True)

        def on_validation_end(self):
            assert self.trainer.strategy.broadcast(self.trainer.callback_metrics["score"]).device == DEVICE

        def configure_optimizers(self):
            return optimizer

    how = {"strategy": gossipgrad.lightning.Strategy(), "logger": False, "enable_checkpointing": False}
    pl.Trainer(max_epochs=3, accumulate_grad_batches=2, **how).fit(Module(), DataLoader(X, 2), DataLoader(X[:10], 4))
    net.to(DEVICE)


if WAY == "folds":
    result = folds()
else:
    {"group": group, "accelerate": with_accelerate, "transformers": with_transformers}.get(WAY, with_lightning)()
    uploads = devices.counts()["upload_bytes"] / net.weight.nbytes / 48
    result = {"uploads": uploads, "loss": loss_of(X.to(DEVICE)).item()}
(OUT / f"result-{os.getpid()}").write_text(json.dumps(result))
