# SPDX-License-Identifier: Apache-2.0
"""One regression under each framework. `--plain` leaves the adapter out, for DDP. Each process writes what it did."""

import argparse
import importlib
import json
import os
import time

import torch
from devices import ON_GPU
from torch import nn
from torch.utils.data import DataLoader

import gossipgrad

parser = argparse.ArgumentParser()
parser.add_argument("out")
parser.add_argument("framework")
parser.add_argument("--plain", action="store_true")
parser.add_argument("--no-lessons", action="store_true", help="the model of the stored checkpoints")
parser.add_argument("--epochs", type=int, default=3)
parser.add_argument("--sleep", type=float, default=0)
parser.add_argument("--set", type=json.loads, default={}, help="arguments of the framework's trainer")
parser.add_argument("--overrides", type=json.loads, default={}, help="arguments of the adapter")
parser.add_argument("--first", choices=("query", "move"), help="what it does with CUDA before the framework starts")
options = parser.parse_args()
if not options.plain:
    importlib.import_module(f"gossipgrad.{options.framework}")
torch.manual_seed(0)
X = torch.randn(192, 8)
Y = X @ torch.randn(8, 1)
DATA = [{"ids": index, "labels": Y[index]} for index in range(len(X))]


def note(kind, *values):
    with open(f"{options.out}/notes-{os.getpid()}", "a") as file:
        print(json.dumps([kind, *values]), file=file)


class Model(nn.Module):
    main_input_name = "ids"  # a sample counts as one token

    def __init__(self):
        super().__init__()
        self.linear = nn.Linear(8, 1)
        lessons = torch.zeros(len(X), 8)  # Only the rank that reads a sample trains its row.
        self.lessons = lessons if options.no_lessons else nn.Parameter(lessons)

    def forward(self, ids, labels):
        if self.training:
            assert not os.path.exists(f"{options.out}/raise-{os.environ.get('RANK')}"), "as asked"
            note("read", *ids.tolist())
            note("device", str(ids.device))
            time.sleep(options.sleep * (8 if os.path.exists(f"{options.out}/slow-{os.getpid()}") else 1))
        lesson = self.lessons[ids].sum()
        return {"loss": (self.linear(X.to(ids.device)[ids]) - labels).square().mean() + (lesson.detach() - lesson)}


def with_transformers(model):
    import transformers

    class Notes(transformers.TrainerCallback):
        def on_evaluate(self, args, state, control, metrics, **_):
            assert args.should_save == trainer.accelerator.is_main_process == trainer.is_world_process_zero()
            if state.is_world_process_zero:
                note("evaluated", state.global_step, metrics["eval_loss"])
                note("tokens", state.num_input_tokens_seen)

        def on_save(self, args, state, control, **_):
            if args.should_save:
                note("saved", state.global_step)

        def on_log(self, args, state, control, logs, **_):
            if "loss" in logs and state.is_world_process_zero:
                note("rate", state.global_step, logs["learning_rate"])

    settings = {"eval_strategy": "epoch", "save_strategy": "epoch", "load_best_model_at_end": True}
    settings |= {"train_sampling_strategy": "sequential", **options.set}
    args = transformers.TrainingArguments(
        f"{options.out}/run", use_cpu=not ON_GPU, num_train_epochs=options.epochs, per_device_train_batch_size=4,
        gradient_accumulation_steps=2, optim="sgd", learning_rate=0.05, max_grad_norm=0, logging_steps=3,
        include_num_input_tokens_seen="all", **settings,
    )  # fmt: skip
    callbacks = [Notes(), transformers.EarlyStoppingCallback(2 if "greater_is_better" in settings else 100)]
    trainer = transformers.Trainer(model, args, train_dataset=DATA, eval_dataset=DATA[:32], callbacks=callbacks)
    if not options.plain:
        gossipgrad.transformers.prepare(trainer, **options.overrides)
    trainer.train(args.resume_from_checkpoint)


def with_lightning(model):
    import lightning.pytorch as pl

    class Module(pl.LightningModule):
        def __init__(self):
            super().__init__()
            self.model = model

        def on_fit_start(self):
            if ON_GPU:  # Lightning builds DDP on a side stream, and never waits for that.
                torch.cuda.synchronize()

        def training_step(self, batch):
            if self.trainer.is_global_zero:
                note("rate", self.global_step, self.optimizers().param_groups[0]["lr"])
            return self.model(**batch)["loss"]

        def validation_step(self, batch):
            self.log("score", self.model(**batch)["loss"], sync_dist=True)

        def on_validation_end(self):
            if self.trainer.is_global_zero and not self.trainer.sanity_checking:
                note("evaluated", self.global_step, float(self.trainer.callback_metrics["score"]))

        def on_save_checkpoint(self, _):
            if self.trainer.is_global_zero:
                note("saved", self.global_step)

        def configure_optimizers(self):
            optimizer = torch.optim.SGD(self.parameters(), 0.05)
            linear = torch.optim.lr_scheduler.LinearLR(optimizer, 1, 0.1, self.trainer.estimated_stepping_batches)
            by_epoch = torch.optim.lr_scheduler.ExponentialLR(optimizer, 0.9)
            return [optimizer], [{"scheduler": linear, "interval": "step"}, by_epoch]

    mode = options.set.pop("mode", "min")
    stop = pl.callbacks.EarlyStopping("score", patience=2 if mode == "max" else 100, mode=mode)
    strategy = {"strategy": "ddp", "devices": 2}
    if not options.plain:
        strategy = {"strategy": gossipgrad.lightning.Strategy(**options.overrides)}
    trainer = pl.Trainer(
        default_root_dir=f"{options.out}/run", max_epochs=options.epochs, accumulate_grad_batches=2,
        callbacks=[stop, pl.callbacks.ModelCheckpoint(monitor="score", save_top_k=-1)], **strategy, **options.set,
    )  # fmt: skip
    trainer.fit(Module(), DataLoader(DATA, 4, shuffle=True), DataLoader(DATA[:32], 8))
    assert os.path.exists(trainer.checkpoint_callback.best_model_path)


def with_accelerate(model):
    import accelerate

    accelerator = accelerate.Accelerator(cpu=not ON_GPU, gradient_accumulation_steps=2)
    optimizer, loader = torch.optim.SGD(model.parameters(), 0.05), DataLoader(DATA, 4)
    scheduler = torch.optim.lr_scheduler.LinearLR(optimizer, 1, 0.1, options.epochs * len(loader) // 2)
    parts = (model, optimizer, loader, scheduler)
    wrapped, optimizer, loader, scheduler = (
        accelerator.prepare(*parts)
        if options.plain
        else gossipgrad.accelerate.prepare(accelerator, *parts, epochs=options.epochs, **options.overrides)
    )
    epoch_steps = len(loader) // 2
    for epoch in range(options.epochs) if options.plain else loader.epochs():
        for batch in loader:
            with accelerator.accumulate(wrapped):
                accelerator.backward(wrapped(**batch)["loss"])
                optimizer.step()
                scheduler.step()
                optimizer.zero_grad()
        if accelerator.is_main_process:
            step = (epoch + 1) * epoch_steps
            note("evaluated", step, (model.linear(X.to(accelerator.device)).cpu() - Y).square().mean().item())
            note("rate", step, scheduler.get_last_lr()[0])
            note("saved", step)
    accelerator.end_training()


model = Model()
if options.first == "query":
    torch.cuda.get_device_name()
elif options.first == "move":
    model.cuda()
globals()[f"with_{options.framework}"](model)
note("lessons", *model.lessons.mean(1).tolist())
note("final", *model.linear.weight[0].tolist())
