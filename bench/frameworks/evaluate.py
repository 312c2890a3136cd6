# SPDX-License-Identifier: Apache-2.0
"""evaluate.py RESULT ddp|job FRAMEWORK: the median seconds of the evaluation after each epoch."""

import importlib
import statistics
import sys
import time
from pathlib import Path
from typing import Any

import torch
from torch.utils.data import DataLoader

import gossipgrad

IS_JOB, EPOCHS, BATCH, BATCH_SECONDS = sys.argv[2] == "job", 5, 8, 0.03
if IS_JOB:
    importlib.import_module(f"gossipgrad.{sys.argv[3]}")
DATA: Any = [{"labels": row} for row in torch.randn(4 * 25 * BATCH, 64, generator=torch.Generator().manual_seed(0))]
marks: list[float] = []  # the start and the end of each evaluation


def mark(*_: object, **__: object) -> None:
    marks.append(time.monotonic())


class Net(torch.nn.Linear):
    def forward(self, labels: torch.Tensor) -> Any:
        time.sleep(BATCH_SECONDS)  # as while a GPU computes
        logits = super().forward(labels)
        return {"loss": (logits - labels).square().mean(), "logits": logits}


def with_transformers(net: Net) -> None:
    import transformers

    args = transformers.TrainingArguments(
        ".", use_cpu=True, num_train_epochs=EPOCHS, eval_strategy="epoch", save_strategy="no"
    )
    timer = type("Timer", (transformers.TrainerCallback,), {"on_epoch_end": mark, "on_evaluate": mark})
    trainer = transformers.Trainer(net, args, None, DATA[:64], DATA, compute_metrics=lambda _: {}, callbacks=[timer])
    (gossipgrad.transformers.prepare(trainer) if IS_JOB else trainer).train()


def with_lightning(net: Net) -> None:
    import lightning.pytorch as pl

    methods = {
        "training_step": lambda _, batch: net(**batch)["loss"],
        "validation_step": lambda self, batch: self.log("loss", net(**batch)["loss"], sync_dist=True),
        "configure_optimizers": lambda _: torch.optim.SGD(net.parameters()),
    }
    module = type(
        "Module", (pl.LightningModule,), {**methods, "on_validation_start": mark, "on_validation_end": mark}
    )()
    module.net = net
    how = {"strategy": gossipgrad.lightning.Strategy()} if IS_JOB else {"strategy": "ddp", "devices": 4}
    trainer = pl.Trainer(max_epochs=EPOCHS, num_sanity_val_steps=0, logger=False, enable_checkpointing=False, **how)
    trainer.fit(module, DataLoader(DATA[:64], BATCH), DataLoader(DATA, BATCH))


def with_accelerate(net: Net) -> None:
    import accelerate

    accelerator = accelerate.Accelerator(cpu=True)
    parts = net, torch.optim.SGD(net.parameters()), DataLoader(DATA[:64], BATCH), DataLoader(DATA, BATCH)
    model, optimizer, loader, held_out = (
        gossipgrad.accelerate.prepare(accelerator, *parts, epochs=EPOCHS) if IS_JOB else accelerator.prepare(*parts)
    )
    for _ in range(EPOCHS):
        for batch in loader:
            accelerator.backward(model(**batch)["loss"])
            optimizer.step()
        mark()
        with torch.no_grad():
            for batch in held_out:
                accelerator.gather_for_metrics(model(**batch)["logits"])
        mark()
    accelerator.end_training()


globals()[f"with_{sys.argv[3]}"](Net(64, 64))
with Path(sys.argv[1]).open("a") as result:
    print(statistics.median(end - begin for begin, end in zip(marks[::2], marks[1::2], strict=True)), file=result)
