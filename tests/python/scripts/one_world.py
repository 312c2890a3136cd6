# SPDX-License-Identifier: Apache-2.0
"""one_world.py KIND: scripts that rely on their framework's world and state. Run it in an empty directory."""

import importlib
import itertools
import os
import sys
import time
from pathlib import Path

import torch
import torch.distributed as dist
from torch.distributed import all_gather_object
from torch.utils.data import DataLoader

import gossipgrad

importlib.import_module("gossipgrad." + sys.argv[1].split("_")[0].replace("trainer", "transformers"))
torch.manual_seed(0)
X, net = torch.randn(48, 4), torch.nn.Sequential(torch.nn.Linear(4, 4), torch.nn.Linear(4, 4))


def note(name, *words):
    with open(name, "a") as file:
        file.write(" ".join(map(str, words)) + "\n")


def loss_of(batch):
    return (net(batch) - batch).square().mean()


def dies_once():
    if not Path("died").exists():
        Path("died").touch()
        os.kill(os.getpid(), 9)


def weight_averaging(pl):
    """Returns that callback in a list, which is empty before Lightning 2.6."""
    return [] if pl.__version__.startswith(("2.4.", "2.5.")) else [pl.callbacks.WeightAveraging()]


def check_collectives(rank, size):
    assert (dist.get_rank(), dist.get_world_size()) == (rank, size)
    dist.all_reduce(largest := torch.tensor(rank), dist.ReduceOp.MAX, async_op=True).get_future().wait()
    all_gather_object(names := [None] * size, Path(str(rank)), group=dist.new_group(backend="gloo"))
    dist.broadcast(last := torch.tensor([rank]), size - 1)
    dist.all_to_all_single(column := torch.empty(size), torch.arange(float(size)) + 10 * rank)
    assert column.tolist() == [rank + 10 * each for each in range(size)]
    assert largest == last == size - 1 and names == [Path(str(each)) for each in range(size)]


def accelerate_loses_its_main_process():
    from accelerate import Accelerator, tracking, utils

    class Tracker(tracking.GeneralTracker):
        name, requires_logging_directory, tracker = "notes", False, None

        def log(self, values, step):
            note("log", step, *values.values())

    project = utils.ProjectConfiguration("project", automatic_checkpoint_naming=True)
    accelerator = Accelerator(cpu=True, log_with=Tracker(), project_config=project)
    if not Path("died").exists():
        check_collectives(accelerator.process_index, accelerator.num_processes)
    with accelerator.local_main_process_first():
        if not Path("cache").exists():
            time.sleep(0.5)
            note("cache", accelerator.num_processes)
    if accelerator.is_main_process:
        accelerator.init_trackers("run")
    parts = net, torch.optim.SGD(net.parameters(), 0.05), DataLoader(X, 2), DataLoader(X[:11], 2)
    model, optimizer, loader, held_out = gossipgrad.accelerate.prepare(accelerator, *parts, epochs=4)
    for epoch in loader.epochs():
        for index, batch in enumerate(loader):
            accelerator.backward((model(batch) - batch).square().mean())
            optimizer.step()
            optimizer.zero_grad()
            if (epoch, index) == (0, 3):
                with torch.no_grad():
                    note("scores", loss_of(X).item())
            if (epoch, index) == (2, 3) and accelerator.is_main_process:
                dies_once()
        rows = torch.cat([accelerator.gather_for_metrics(batch) for batch in held_out])
        accelerator.log({"is_whole": rows.equal(X[:11])}, epoch)
        accelerator.save_state()
    accelerator.end_training()


def accelerate_peeks_and_ends_its_epochs_early():
    from accelerate import Accelerator

    accelerator, optimizer = Accelerator(cpu=True), torch.optim.SGD(net.parameters(), 0.05)
    parts = net, optimizer, DataLoader(X, 2), torch.optim.lr_scheduler.ExponentialLR(optimizer, 0.99)
    _, optimizer, loader, scheduler = gossipgrad.accelerate.prepare(accelerator, *parts, epochs=3)
    assert next(iter(loader)).shape == (2, 4)
    (first,) = itertools.islice(loader, 1)
    for epoch in loader.epochs():
        for index, batch in enumerate(loader):
            assert index or batch.equal(first)
            accelerator.backward(loss_of(batch))
            optimizer.step()
            scheduler.step()
            if index == 4:
                break
        accelerator.wait_for_everyone()
        note("result", epoch, scheduler.last_epoch, loss_of(X).item())


def lightning_has_a_slow_main_process_and_then_loses_it():
    import lightning.pytorch as pl

    class Module(pl.LightningModule):
        def training_step(self, batch):
            time.sleep(len(batch) * (0.1 if self.trainer.is_global_zero else 0.05))
            note(f"steps-{self.global_rank}")
            self.manual_backward(loss_of(batch))
            self.optimizers().step()
            for scheduler in self.lr_schedulers()[: 1 + self.trainer.is_last_batch]:
                scheduler.step()

        def validation_step(self, _):
            counts = [each.last_epoch for each in self.lr_schedulers()]
            updates = int(averages[0]._average_model.n_averaged) if averages else self.global_step
            note("result", *counts, updates, loss_of(X).item())

        def predict_step(self, batch):
            return dies_once() or batch if self.trainer.is_global_zero else batch

        def configure_optimizers(self):
            optimizer = torch.optim.SGD(net.parameters(), 0.001)
            return [optimizer], [torch.optim.lr_scheduler.ExponentialLR(optimizer, 0.99) for _ in range(2)]

    module, averages = Module(), weight_averaging(pl)
    module.net, module.automatic_optimization = net, False
    trainer = pl.Trainer(max_epochs=4, strategy="gossipgrad", logger=False, num_sanity_val_steps=0, callbacks=averages)
    trainer.fit(module, DataLoader(X, 2), DataLoader(X, 48))
    note("predicted", torch.cat(trainer.predict(module, DataLoader(X, 4))).equal(X))


def lightning_keeps_state_in_hooks():
    import pytorch_lightning as pl

    class Data(pl.LightningDataModule):
        def prepare_data(self):
            time.sleep(0.5)
            note("cache", "filled")

        def train_dataloader(self):
            assert Path("cache").exists()
            return DataLoader(X, 4)

    class Unfreeze(pl.callbacks.BaseFinetuning):
        def freeze_before_training(self, _):
            self.freeze(net[0])

        def finetune_function(self, _, epoch, optimizer):
            if epoch == 1:
                self.unfreeze_and_add_param_group(net[0], optimizer)

    class Module(pl.LightningModule):
        batches = 0

        def training_step(self, batch):
            self.batches += 1
            return self.all_gather(loss_of(batch), sync_grads=True).mean()

        def on_save_checkpoint(self, checkpoint):
            checkpoint["batches"] = self.batches

        def on_load_checkpoint(self, checkpoint):
            self.batches = checkpoint["batches"]

        def configure_optimizers(self):
            return torch.optim.Adam(net[1].parameters(), 0.05)

    pl.utilities.rank_zero_only(note)("first", "line")
    module, callbacks = Module(), [Unfreeze(), *weight_averaging(pl)]
    module.net = net
    trainer = pl.Trainer(max_epochs=4, strategy=gossipgrad.lightning.Strategy(), logger=False, callbacks=callbacks)
    trainer.fit(module, Data())
    check_collectives(trainer.global_rank, 2)
    note("result", module.batches, *(f"{weight.sum():.4f}" for weight in net.parameters()))


def trainer_loses_its_main_process_in_a_second_training():
    from transformers import Trainer, TrainingArguments

    class Model(torch.nn.Sequential):
        def forward(self, labels):
            if stage == 1 and trainer.state.global_step == 5 and not self.training and args.should_save:
                dies_once()
            return {"loss": loss_of(labels), "logits": labels}

    data = [{"labels": row} for row in X]
    for stage in range(2):
        net[0].requires_grad_(stage == 1)
        settings = {"eval_strategy": "steps", "eval_steps": 5, "save_steps": 5, "load_best_model_at_end": True}
        args = TrainingArguments(f"stage-{stage}", use_cpu=True, max_steps=10, learning_rate=0.05, **settings)
        trainer = Trainer(Model(net), args, None, data, data, compute_metrics=lambda p: {"sum": p.predictions.sum()})
        gossipgrad.transformers.prepare(trainer).train()
    sums = [line["eval_sum"] - X.sum().item() for line in trainer.state.log_history if "eval_sum" in line]
    note("result", trainer.state.global_step, *(abs(error) < 1e-4 for error in sums))


def trainer_scales_its_loss_by_the_world_size():
    from transformers import Trainer, TrainingArguments

    class Model(torch.nn.Sequential):
        def forward(self, labels, **counts):
            if trainer.state.global_step == 5 and args.should_save:
                dies_once()
            batch_mean = 1 + 0 * loss_of(labels)  # BERT's classifiers ignore the count like this.
            token_mean = labels.numel() / counts["num_items_in_batch"]
            return {"loss": batch_mean + token_mean, "logits": labels}

    data = [{"labels": row} for row in X]
    args = TrainingArguments("out", use_cpu=True, max_steps=12, eval_strategy="steps", eval_steps=3, logging_steps=3)
    trainer = Trainer(Model(net), args, None, data, data)
    gossipgrad.transformers.prepare(trainer).train()
    for name in ("loss", "eval_loss"):
        losses = [line[name] for line in trainer.state.log_history if name in line]
        note("result", name, round(losses[0], 3), round(losses[-1], 3))
    own_args = TrainingArguments("own", use_cpu=True, max_steps=1, save_strategy="no")
    own_args.average_tokens_across_devices = True
    note("result", "unprepared", round(Trainer(Model(net), own_args, None, data).train().training_loss, 3))


globals()[sys.argv[1]]()
