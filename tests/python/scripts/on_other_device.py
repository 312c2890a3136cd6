# SPDX-License-Identifier: Apache-2.0
"""on_other_device.py DIRECTORY WAY: trains on the stand-in of other_device.py, and fails if a tensor leaves it."""

import json
import os
import signal
import sys
import time
from pathlib import Path

import torch
import torch.distributed as dist
from torch.utils.data import DataLoader

import gossipgrad

OUT, WAY = Path(sys.argv[1]), sys.argv[2]
if WAY in ("accelerate", "transformers"):
    import accelerate
    from transformers import Trainer, TrainingArguments
elif WAY != "group":
    import lightning.pytorch as pl
from other_device import DEVICE, copied  # noqa: E402 (last, since the frameworks would take it for a real one)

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
    dist.init_process_group("gloo")
    job = gossipgrad.join(net, optimizer)
    job.track(average := Average())
    loader = job.loader(X, 2, epochs=3)
    for _ in job.rounds():
        for batch in loader:
            optimizer.zero_grad()
            loss_of(batch.to(DEVICE)).backward()
            dist.all_reduce(net.weight.grad.host.div_(dist.get_world_size()))
            optimizer.step()
            average.update(job.is_writer)
        with torch.inference_mode():
            assert job.agree(loss_of(X.to(DEVICE))).device == DEVICE
    job.finish()
    dist.destroy_process_group()


def with_accelerate():
    os.environ["ACCELERATE_TORCH_DEVICE"] = str(DEVICE)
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

    os.environ["ACCELERATE_TORCH_DEVICE"] = str(DEVICE)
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

    gossipgrad.lightning.select_device = lambda: DEVICE
    pl.accelerators.CPUAccelerator.setup_device = lambda *_: None
    how = {"strategy": gossipgrad.lightning.Strategy(), "logger": False, "enable_checkpointing": False}
    pl.Trainer(max_epochs=3, accumulate_grad_batches=2, **how).fit(Module(), DataLoader(X, 2), DataLoader(X[:10], 4))
    net.to(DEVICE)


{"group": group, "accelerate": with_accelerate, "transformers": with_transformers}.get(WAY, with_lightning)()
result = {"uploads": copied["up"] / net.weight.nbytes / 48, "loss": loss_of(X.to(DEVICE)).item()}
(OUT / f"result-{os.getpid()}").write_text(json.dumps(result))
