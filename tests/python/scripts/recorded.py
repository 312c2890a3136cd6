# SPDX-License-Identifier: Apache-2.0
"""recorded.py DIRECTORY FRAMEWORK ddp|job SEED...

Trains once for each seed, with settings drawn from it, and then again from one of the framework's own checkpoints.
The main process writes down every hook, with all that a script can read there.
"""

import gc
import importlib
import inspect
import json
import logging
import os
import random
import sys
import warnings
from pathlib import Path

import torch
import torch.distributed as dist
from torch.utils.data import DataLoader

import gossipgrad

OUT, FRAMEWORK, IS_JOB = Path(sys.argv[1]), sys.argv[2], sys.argv[3] == "job"
if IS_JOB:
    importlib.import_module(f"gossipgrad.{FRAMEWORK}")
torch.manual_seed(0)
X = torch.randn(100, 4)
DATA = [{"x": x, "labels": x.sum() + torch.randn(())} for x in X]
TIMES = ("runtime", "second", "preparation_time")
# Under DDP on CPUs, an older Trainer loads its optimizer to "cpu:0", which torch does not know.
torch.serialization.register_package(0, lambda _: None, lambda storage, where: storage if where == "cpu:0" else None)


class Net(torch.nn.Linear):
    main_input_name = "x"

    def __init__(self):
        torch.manual_seed(1)
        super().__init__(4, 1)

    def forward(self, x, labels):
        guess = super().forward(x)[:, 0]
        return {"loss": (guess - labels).square().mean(), "logits": guess}


class Run:
    def __init__(self, seed, resumed_from=None):
        self.draw, self.resumed_from, self.net = random.Random(seed).choice, resumed_from, Net()
        self.directory = OUT / f"{seed}{'-resumed' * bool(resumed_from)}"
        self.data, self.held_out = DATA[: self.draw(range(30, 100))], DATA[: self.draw(range(5, 20))]
        self.batch, self.accumulate, self.epochs = self.draw([2, 3, 4]), self.draw([1, 2, 3]), self.draw([2, 3])
        self.drop_last, self.steps = self.draw([False, True]), self.draw([-1, self.draw(range(5, 25))])
        self.stop_at = self.draw([None, None, self.draw(range(4, 15))])
        self.lines, self.has_weights = [], True

    def note(self, hook, *facts, **numbers):
        """The numbers follow from the weights, so they equal DDP's only with allreduce."""
        numbers = {name: float(value) for name, value in numbers.items() if not name.endswith(TIMES)}
        values = [*self.net.weight[0].tolist(), *(numbers[name] for name in sorted(numbers))]
        facts = [round(fact, 9) if isinstance(fact, float) else fact for fact in facts]
        self.lines.append([[hook, *facts, sorted(numbers)], values * self.has_weights])

    def hooks(self, base, record):
        names = [name for name in vars(base) if name.startswith("on_") and name != "on_load_checkpoint"]
        methods = {name: lambda _, *args, hook=name, **more: record(hook, *args, **more) for name in names}
        return type("Recorder", (base,), methods)()


def with_transformers(run):
    import transformers

    def record(hook, args, state, control, optimizer=None, logs=None, metrics=None, train_dataloader=None, **_):
        control.should_training_stop |= hook == "on_step_end" and state.global_step == run.stop_at
        flags = control.should_log, control.should_evaluate, control.should_save, control.should_training_stop
        place = state.global_step, float(state.epoch or 0), state.max_steps, state.num_input_tokens_seen
        rate = optimizer and optimizer.param_groups[0]["lr"]
        run.note(hook, *place, rate, flags, args.world_size, len(train_dataloader or ()), **(logs or metrics or {}))

    kinds = ("logging", "eval", "save")
    settings = {f"{kind}_strategy": run.draw(["steps", "steps", "epoch"]) for kind in kinds}
    settings |= {f"{kind}_steps": run.draw([1, 2, 3, 5, 7, 0.3]) for kind in kinds}
    args = transformers.TrainingArguments(
        run.directory, use_cpu=True, disable_tqdm=True, report_to="none", learning_rate=0.05, warmup_steps=2,
        num_train_epochs=run.epochs - run.draw([0, 0.4]), max_steps=run.steps, per_device_train_batch_size=run.batch,
        per_device_eval_batch_size=2, gradient_accumulation_steps=run.accumulate, dataloader_drop_last=run.drop_last,
        eval_on_start=run.draw([False, True]), eval_delay=run.draw([0, 2]), logging_first_step=run.draw([False, True]),
        include_num_input_tokens_seen="all", ddp_find_unused_parameters=False, **settings,
    )  # fmt: skip
    trainer = transformers.Trainer(
        run.net, args, train_dataset=run.data, eval_dataset=run.held_out,
        callbacks=[run.hooks(transformers.TrainerCallback, record)],
        compute_metrics=lambda found: {"rows": len(found.predictions), "last": found.predictions[-1]},
    )  # fmt: skip
    (gossipgrad.transformers.prepare(trainer) if IS_JOB else trainer).train(run.resumed_from)
    # From the last step, a Trainer would take one more.
    return set(run.directory.glob("checkpoint-*")) - {run.directory / f"checkpoint-{trainer.state.max_steps}"}


def with_lightning(run):
    import lightning.pytorch as pl
    import torchmetrics

    logging.getLogger("lightning.pytorch").setLevel(logging.ERROR)
    warnings.filterwarnings("ignore", module="lightning")
    is_manual = run.draw([False, False, True])

    class Module(pl.LightningModule):
        def __init__(self):
            super().__init__()
            self.net, self.error, self.automatic_optimization = run.net, torchmetrics.MeanAbsoluteError(), not is_manual

        def training_step(self, batch, index):
            loss = self.net(**batch)["loss"]
            self.log("loss", loss, on_epoch=True, sync_dist=True)
            self.trainer.should_stop |= self.global_step == run.stop_at
            if not is_manual:
                return loss
            self.manual_backward(loss)
            if (index + 1) % run.accumulate == 0 or self.trainer.is_last_batch:
                self.optimizers().step()
                self.optimizers().zero_grad()
                self.lr_schedulers()[self.trainer.is_last_batch].step()
            return None

        def validation_step(self, batch):
            found = self.net(**batch)
            self.error.update(found["logits"], batch["labels"])
            self.log_dict({"score": found["loss"], "error": self.error}, sync_dist=True)

        def configure_optimizers(self):
            optimizer, schedulers = torch.optim.Adam(self.parameters(), 0.05), torch.optim.lr_scheduler
            linear = schedulers.LinearLR(optimizer, 1, 0.1, self.trainer.estimated_stepping_batches)
            return [optimizer], [{"scheduler": linear, "interval": "step"}, schedulers.ExponentialLR(optimizer, 0.9)]

    def complete_batch(_, checkpoint):
        """Lightning 2.4 would repeat the batch that ended in the save. A job does not, like later releases."""
        progress = checkpoint["loops"]["fit_loop"]["epoch_loop.batch_progress"]
        for counts in (progress["current"], progress["total"]):
            counts["completed"] = counts["processed"]

    if pl.__version__.startswith("2.4.") and not IS_JOB:
        Module.on_load_checkpoint = complete_batch

    class Logger(pl.loggers.logger.DummyLogger):
        def log_metrics(self, metrics, step):
            run.note("log", step, **metrics)

    def record(hook, trainer, _, *args, **more):
        bound = inspect.signature(getattr(pl.Callback, hook)).bind(None, trainer, None, *args, **more)
        place = trainer.global_step, trainer.current_epoch, bound.arguments.get("batch_idx"), trainer.is_last_batch
        sizes = trainer.world_size, trainer.num_training_batches, trainer.num_val_batches
        run.note(hook, *place, trainer.optimizers[0].param_groups[0]["lr"], *sizes)

    saves = pl.callbacks.ModelCheckpoint(
        run.directory, "{step:03}", save_top_k=-1, every_n_train_steps=run.draw([None, 3, 4])
    )
    interval, every = run.draw([(1.0, 1), (1.0, 2), (0.5, 1), (0.3, 1), (2, 1), (5, None), (11, None)])
    how = {"strategy": "ddp", "devices": int(os.environ.get("WORLD_SIZE", 1))}
    trainer = pl.Trainer(
        max_epochs=run.epochs, max_steps=run.steps, accumulate_grad_batches=1 if is_manual else run.accumulate,
        val_check_interval=interval, check_val_every_n_epoch=every, limit_train_batches=run.draw([1.0, 1.0, 0.8, 5]),
        log_every_n_steps=run.draw([1, 2, 5]), logger=Logger(), callbacks=[run.hooks(pl.Callback, record), saves],
        enable_progress_bar=False, enable_model_summary=False, accelerator="cpu",
        **({"strategy": gossipgrad.lightning.Strategy()} if IS_JOB else how),
    )  # fmt: skip
    if run.resumed_from:  # within an epoch, Lightning reads its first batches again, and a job reads the unread ones
        loop = torch.load(run.resumed_from)["loops"]["fit_loop"]
        run.has_weights = loop["epoch_progress"]["current"]["processed"] == loop["epoch_progress"]["current"]["started"]
    loader = DataLoader(run.data, run.batch, shuffle=True, drop_last=run.drop_last)
    trainer.fit(Module(), loader, DataLoader(run.held_out, 2), ckpt_path=run.resumed_from)
    return run.directory.glob("*.ckpt")


class Count(dict):
    state_dict, load_state_dict = dict.copy, dict.update


def with_accelerate(run):
    import accelerate

    loading = accelerate.DataLoaderConfiguration(use_seedable_sampler=True, data_seed=3)
    accelerator = accelerate.Accelerator(
        cpu=True, gradient_accumulation_steps=run.accumulate, dataloader_config=loading
    )
    accelerator.gradient_accumulation_steps = run.accumulate  # an earlier Accelerator's would stay in place of 1
    optimizer, count = torch.optim.Adam(run.net.parameters(), 0.05), Count(steps=0, epoch=0, batches=0)
    scheduler = torch.optim.lr_scheduler.LinearLR(optimizer, 1, 0.1, 30 * accelerator.num_processes)
    loader = DataLoader(run.data, run.batch, shuffle=True, drop_last=run.drop_last)
    parts, intervals = (run.net, optimizer, loader, DataLoader(run.held_out, 2), scheduler), [2, 3, 5]
    model, optimizer, loader, held_out, scheduler = (
        gossipgrad.accelerate.prepare(accelerator, *parts, epochs=run.epochs) if IS_JOB else accelerator.prepare(*parts)
    )
    accelerator.register_for_checkpointing(count)
    evaluate_every, save_every = run.draw(intervals), run.draw(intervals)
    if run.resumed_from:
        accelerator.load_state(run.resumed_from)
    for epoch in loader.epochs() if IS_JOB else range(count["epoch"], run.epochs):
        loader.set_epoch(epoch)
        rest = accelerator.skip_first_batches(loader, count["batches"]) if count["batches"] else loader
        rest.set_epoch(epoch)  # An older Accelerate does not pass it on.
        for batch in rest:
            with accelerator.accumulate(model):
                accelerator.backward(loss := model(**batch)["loss"])
                optimizer.step()
                scheduler.step()
                optimizer.zero_grad()
            count["steps"] += accelerator.sync_gradients
            count["epoch"], count["batches"] = divmod(epoch * len(loader) + count["batches"] + 1, len(loader))
            flags = accelerator.sync_gradients, accelerator.gradient_state.end_of_dataloader
            facts = count["steps"], epoch, len(loader), scheduler.get_last_lr()[0], flags, accelerator.num_processes
            run.note("batch", *facts, loss=accelerator.reduce(loss.detach(), "mean"))
            if accelerator.sync_gradients and count["steps"] % evaluate_every == 0:
                with torch.no_grad():
                    found = torch.cat([accelerator.gather_for_metrics(model(**rows)["logits"]) for rows in held_out])
                run.note("evaluation", len(held_out), len(found), last=found[-1])
            if accelerator.sync_gradients and count["steps"] % save_every == 0:
                accelerator.save_state(run.directory / f"state-{count['steps']}")
            if count["steps"] == run.stop_at:
                break
        if count["steps"] == run.stop_at:
            break
    accelerator.wait_for_everyone()
    global end
    end = accelerator.end_training
    return run.directory.glob("state-*")


def train(run):
    saved = globals()[f"with_{FRAMEWORK}"](run)
    dist.barrier()
    gc.freeze()  # a Trainer collects all garbage at its start
    if dist.get_rank() == 0:
        run.directory.with_suffix(".json").write_text(json.dumps(run.lines))
    return sorted(saved)


end = dist.destroy_process_group
for seed in map(int, sys.argv[4:]):
    if (saved := train(Run(seed))) and not os.environ.get("ONCE"):
        train(Run(seed, str(random.Random(seed).choice(saved))))
end()
